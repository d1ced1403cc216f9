# Sourced by the scripts beside it. `step COMMAND` runs a command in the project's root. The script ends at the
# first step that fails, and prints the time of each step.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
took=$(mktemp) signal=

step() {
    local TIMEFORMAT="took %0R %0U %0S $*" status=0
    [[ -z $signal ]] || return "$signal"
    echo "==> $*"
    { time "$@" 2>&3 3>&- || status=$?; } 3>&2 2>>"$took"
    return "${signal:-$status}"
}

report() {
    local status=$? word wall user system command
    # Such as the shell's notice that a command was killed.
    grep -v '^took ' "$took" >&2 || true
    printf '\n%s\n' "  min:s   CPU s  step"
    while read -r word wall user system command; do
        [[ $word == took ]] || continue
        printf '%4d:%02d %7d  %s\n' $((wall / 60)) $((wall % 60)) $((user + system)) "$command"
    done <"$took"
    rm -f "$took"
    printf '%4d:%02d %7s  %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "" "all, with exit code $status"
}
trap report EXIT
# The shell handles a signal once its step has ended, so that step is in the report.
trap 'signal=129' HUP
trap 'signal=130' INT
trap 'signal=143' TERM

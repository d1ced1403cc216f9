# Sourced by the scripts beside it. `step COMMAND` runs a command in the project's root. The script ends at the
# first step that fails, and prints the time of each step.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
took=$(mktemp)

step() {
    local TIMEFORMAT="%0R %0U %0S $*" status=0
    echo "==> $*"
    { time "$@" 2>&3 3>&- || status=$?; } 3>&2 2>>"$took"
    return "$status"
}

report() {
    local status=$? wall user system command
    printf '\n%s\n' "  min:s   CPU s  step"
    while read -r wall user system command; do
        printf '%4d:%02d %7d  %s\n' $((wall / 60)) $((wall % 60)) $((user + system)) "$command"
    done <"$took"
    rm -f "$took"
    printf '%4d:%02d %7s  %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "" "all, with exit code $status"
}
trap report EXIT

"""Build the image, push it, install or upgrade the chart, and wait until etcd is protected.

`make deploy` passes its variables as the flags of the same names. Standard library only.
"""

import argparse
import json
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Collection, Sequence
from pathlib import Path

from scripts.distribution import image, image_archive
from scripts.distribution.deploy_cluster import CannotDeploy, Cluster, Release
from scripts.distribution.deploy_mode import describe_mode
from scripts.distribution.deploy_progress import Object, Outcome, has_failed, progress
from scripts.distribution.image_archive import CannotBuild
from scripts.distribution.registry import Registry, RegistryError
from tests.controlplane.build import ProgramUnavailable

CHART = image.ROOT / "deploy/chart/etcdmaint"
# Time for the operator to read the Job's measurements.
_SETTLE_SECONDS = 60
_PAUSE_SECONDS = 2.0


def profiles() -> dict[str, str]:
    """The chart's profiles, and the role of the nodes on which each runs its Job."""
    text = (CHART / "files/profiles.yaml").read_text()
    return dict(re.findall(r"(?m)^([\w-]+):\n(?:  .*\n)*?  role: (\S+)$", text))


def job_nodes(nodes: Sequence[Object], profile: str, node_name: str = "") -> list[str]:
    """The nodes on which the profile's Job may run."""
    role = f"node-role.kubernetes.io/{profiles().get(profile)}"
    return [
        metadata["name"]
        for metadata in (node["metadata"] for node in nodes)
        if (metadata["name"] == node_name if node_name else role in metadata.get("labels", {}))
    ]


def node_selector(nodes: Sequence[Object], architecture: str, needed: Sequence[str]) -> list[str]:
    """Helm's flags that keep the operator on nodes that can run the image.

    Raises CannotDeploy where no node can, or one of those that are needed cannot.
    """
    labels = {node["metadata"]["name"]: node["metadata"].get("labels", {}) for node in nodes}
    others = {
        name: platform
        for name, own in labels.items()
        if (platform := f"{own.get('kubernetes.io/os')}/{own.get('kubernetes.io/arch')}")
        != f"linux/{architecture}"
    }
    if not labels:
        raise CannotDeploy("the cluster has no nodes")
    hosts = labels if len(others) == len(labels) else needed
    if wrong := [name for name in hosts if name in others]:
        raise CannotDeploy(
            f"the image is for linux/{architecture}, but node {wrong[0]} is {others[wrong[0]]}. "
            "Run `make image` on a machine of that kind, and pass its archive as ARCHIVE=FILE."
        )
    if not others:
        return []
    wanted = {"os": "linux", "arch": architecture}
    return [rf"--set-string=nodeSelector.kubernetes\.io/{key}={wanted[key]}" for key in wanted]


def check_upgrade(release: Release, version: str) -> None:
    """Raises CannotDeploy unless the installed release can be upgraded to this version."""

    def numbers(text: str) -> list[int]:
        return [int(part) for part in re.findall(r"\d+", text)[:3]]

    if release.status not in ("deployed", "failed"):
        remedy = "rollback" if re.search("upgrade|rollback", release.status) else "uninstall"
        raise CannotDeploy(
            f"release {release} is {release.status}: another Helm command is running, or was killed. "
            f"If none is running, run `helm {remedy} --namespace {release.namespace} {release.name}`, "
            "and repeat this command."
        )
    # The chart has the CRDs, and an older CRD drops the fields that it does not know.
    if numbers(release.version) > numbers(version):
        raise CannotDeploy(
            f"release {release} has version {release.version}, and this checkout has the older "
            f"{version}. Update the checkout."
        )


def project_of(remote: str) -> str | None:
    """The address of a repository's page, from that of a Git remote. A login in it is left out."""
    host, path = r"([\w-]+(?:\.[\w-]+)+)", r"((?:[\w.-]+/)+[\w.-]+?)(?:\.git)?/?"
    for form in (rf"(?:https|ssh)://(?:[^/]*@)?{host}(?::22|:443)?/", rf"[\w.-]+@{host}:"):
        if found := re.fullmatch(form + path, remote):
            return f"https://{found[1]}/{found[2]}"
    return None


def _origin() -> str:
    if not shutil.which("git"):
        return ""
    command = ["git", "remote", "get-url", "origin"]
    done = subprocess.run(command, cwd=image.ROOT, capture_output=True, text=True, check=False)
    return done.stdout.strip()


def deploy(options: argparse.Namespace) -> None:
    """Check all that can be checked, ask, and only then push and change the cluster."""
    if not options.registry:
        raise CannotDeploy(
            "set REGISTRY to a registry that you can push to and the nodes can reach"
        )
    registry = Registry.parse(options.registry)
    choice = f"set PROFILE to one of {', '.join(profiles())}"
    if options.profile not in (None, *profiles()):
        raise CannotDeploy(f"there is no profile {options.profile!r}: {choice}")
    if options.mode not in (None, "observe", "protect", "off"):
        raise CannotDeploy(
            f"there is no mode {options.mode!r}: set MODE to observe, protect or off"
        )
    if options.values and not options.values.is_file():
        raise CannotDeploy(f"VALUES: {options.values} is not a file")
    if (
        options.values
        and options.pull_secret
        and b"imagePullSecrets" in options.values.read_bytes()
    ):
        raise CannotDeploy(
            f"PULL_SECRET would replace the imagePullSecrets of {options.values}: list it there instead"
        )
    if not re.fullmatch(r"[a-z0-9.-]*", options.pull_secret or ""):
        raise CannotDeploy("PULL_SECRET must be the name of one Secret")
    built = image_archive.read(options.archive) if options.archive else None
    architecture = built.architecture if built else image.architecture()

    cluster = Cluster.find(options.context)
    try:
        nodes = cluster.items("nodes")
    except CannotDeploy as error:
        raise CannotDeploy(f"cannot read the nodes of {cluster}\n{error}") from None
    release = cluster.release(options.release, options.namespace)
    if release.installed:
        check_upgrade(release, image.version())
    elif not (options.profile or options.values):
        raise CannotDeploy(choice)
    earlier = cluster.values(release)
    connect = earlier.get("connect", {})
    profile = options.profile or connect.get("profile", "")
    hosts = job_nodes(nodes, profile, connect.get("nodeName", "")) if profile else []
    flags = node_selector(nodes, architecture, hosts)
    # A values file may name another node.
    if profile and not hosts and not options.values:
        raise CannotDeploy(
            f"no node has the role {profiles().get(profile)}, or connect.nodeName names no node: profile "
            f"{profile} reads etcd's certificates there. A managed control plane gives no access to etcd."
        )

    planned = _planned_connect(options, cluster, release, earlier)
    action = "upgrade, keeping its values" if release.installed else "install"
    print(f"Cluster:  {cluster}\nRelease:  {release} ({action})")
    print(f"Profile:  {planned.get('profile') or 'not set'}")
    print(f"Image:    {registry.host}/{registry.repository}, for linux/{architecture}")
    print(f"Mode:     {describe_mode(planned, connect)}", flush=True)
    if flags:
        print("Some nodes cannot run this image. A nodeSelector keeps the operator off them.")
    if not options.yes:
        _confirm()

    built = built or image_archive.read(image.archive())
    # A kubelet that has pulled an image refuses the same ID under an imported name, which gateways use.
    built = built.labelled("org.opencontainers.image.ref.name", f"{registry}/etcdmaint")
    if project := project_of(_origin()):
        built = built.labelled(image_archive.SOURCE, project)
    # Each content has its own tag, so Pods restart exactly when the image has changed.
    tag = f"{image.version()}-{image_archive.digest(built.manifest)[7:19]}"
    print(f"Pushing {registry.image(tag)}", flush=True)
    digest = registry.push([built], tag)
    # An earlier digest would win over the tag.
    digest = digest if earlier.get("image", {}).get("digest") else ""
    source = {"registry": registry.host, "repository": registry.repository, "tag": tag}
    flags += _settings(options, earlier, source | {"digest": digest})
    flags += [f"--values={options.values}"] if options.values else []
    earlier_pods, notes = _install(cluster, release, flags)
    name = registry.image(tag) + (f"@{digest}" if digest else "")
    _wait(cluster, release, name, earlier_pods, options.timeout)
    for paragraph in (*job_warnings(cluster, release), *advice(notes, release)):
        print(f"\n{paragraph}")


def job_warnings(cluster: Cluster, release: Release) -> list[str]:
    """A paragraph with the warnings in the connect Job's log, such as that of another CronJob."""
    try:
        log = cluster.connect_log(release)
    except CannotDeploy as error:
        return [
            (
                "Suspend any other CronJob that defragments this etcd. The connect Job warns of one, but "
                f"its log cannot be read: {_printable(str(error))}"
            )
        ]
    found = re.findall(r"(?m)^etcdmaint: warning: (.*)", _printable(log))
    return ["\n  ".join(("WARNING from the connect Job:", *found))] if found else []


def advice(notes: str, release: Release) -> list[str]:
    """The paragraphs of the chart's notes that still ask for an action when etcd is protected."""
    upgrade = f"helm upgrade -n {release.namespace} {release.name} {CHART.relative_to(image.ROOT)}"
    return [
        re.sub(r", upgrade with (\S+)\.$", rf":\n  {upgrade} --reuse-values --set \1", paragraph)
        for paragraph in notes.split("\n\n")
        if paragraph.startswith(("WARNING:", "Brakes ", "Prometheus "))
        or "Its alerts need them." in paragraph
    ]


def _printable(text: str) -> str:
    """Pods and etcd choose these words."""
    return re.sub(r"[\x00-\x09\x0b-\x1f\x7f-\x9f]", "?", text)


def _settings(options: argparse.Namespace, earlier: Object, source: dict[str, str]) -> list[str]:
    """Helm's flags for the values that change. All others stay."""
    settings = {f"image.{key}": value for key, value in source.items()}
    if source.get("registry") == image.REPOSITORY.partition("/")[0]:
        # The chart takes this host for its default, which that value would replace.
        settings["global.imageRegistry"] = ""
    if earlier.get("image", {}).get("pullPolicy") == "Never":
        settings["image.pullPolicy"] = "IfNotPresent"
    if options.profile:
        settings["connect.profile"] = options.profile
    if options.mode:
        settings["connect.mode"] = options.mode
    if options.pull_secret:
        names = [secret.get("name") for secret in earlier.get("imagePullSecrets") or ()]
        for index, name in enumerate(dict.fromkeys([*names, options.pull_secret])):
            settings[f"imagePullSecrets[{index}].name"] = name
    return [f"--set-string={key}={value}" for key, value in settings.items()]


def _planned_connect(
    options: argparse.Namespace, cluster: Cluster, release: Release, earlier: Object
) -> Object:
    """The values below `connect` that the release has after this command."""
    if options.values:
        flags = [*_settings(options, earlier, {}), f"--values={options.values}"]
        # Only Helm can say how it reads the file, and merges it with the earlier values.
        planned = json.loads(_upgrade(cluster, release, [*flags, "--dry-run", "--output=json"]))
        base = planned["chart"]["values"]
        given = planned.get("config", {}).get("connect") or {}
    else:
        base = earlier
        given = {name: value for name in ("profile", "mode") if (value := getattr(options, name))}
    return {**base.get("connect", {}), **given}


def _confirm() -> None:
    print("Change this cluster? [y/N] ", end="", flush=True)
    answer = sys.stdin.readline()
    if not answer or not sys.stdin.isatty():
        print()
    if answer.strip().lower() not in ("y", "yes"):
        raise CannotDeploy("nothing was changed" + ("" if answer else "; YES=1 skips the question"))


def _install(cluster: Cluster, release: Release, flags: Sequence[str]) -> tuple[set[str], str]:
    """Run Helm. Returns the UIDs of the Pods that were there before, and what Helm has printed."""
    _, job, pods = cluster.workloads(release)
    if job and has_failed(job):
        # A Job runs once. Helm makes it again if it is missing.
        cluster.kubectl("delete", "job", "--namespace=kube-system", job["metadata"]["name"])
    print(f"{'Upgrading' if release.installed else 'Installing'} release {release}", flush=True)
    return {pod["metadata"]["uid"] for pod in pods}, _upgrade(cluster, release, flags)


def _upgrade(cluster: Cluster, release: Release, flags: Sequence[str]) -> str:
    """What `helm upgrade --install` prints."""
    where = (f"--namespace={release.namespace}", "--create-namespace")
    return cluster.helm(
        "upgrade", "--install", release.name, str(CHART), *where, "--reuse-values", *flags
    )


def _wait(
    cluster: Cluster, release: Release, name: str, earlier_pods: Collection[str], seconds: int
) -> None:
    deadline, shown = time.monotonic() + seconds, ""
    settled_at = deadline
    while True:
        try:
            outcome, text = progress(cluster.read(release), name, earlier_pods)
        except CannotDeploy as error:
            # An API server stands still while its member of etcd is defragmented.
            outcome, text = Outcome.WAIT, str(error)
        text = _printable(text)
        if outcome is Outcome.SETTLE:
            settled_at = min(settled_at, time.monotonic() + _SETTLE_SECONDS)
            if time.monotonic() >= settled_at:
                outcome = Outcome.DONE
            else:
                text = "the operator does not know the sizes of etcd's hosts"
        if outcome is Outcome.DONE:
            print(text)
            return
        stays = f"Release {release} stays installed. Repeat this command when the cause is fixed."
        if outcome is Outcome.FAIL:
            raise CannotDeploy(f"{text}\n{stays}")
        if outcome is Outcome.WAIT and time.monotonic() >= deadline:
            raise CannotDeploy(
                f"after {seconds} s, {text}\n"
                f"Release {release} stays installed. Repeat this command to go on waiting."
            )
        if text != shown:
            print(f"Waiting: {(shown := text)}", flush=True)
        time.sleep(_PAUSE_SECONDS)


def main(arguments: Sequence[str] | None = None) -> int:
    """The command."""
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--registry", help="HOST[:PORT][/ACCOUNT] to push the image to")
    parser.add_argument("--profile", help="how etcd is installed; default: the release's profile")
    parser.add_argument("--mode", help="observe, protect or off; default: the release's mode")
    parser.add_argument("--context", help="of the kubeconfig; default: its current one")
    parser.add_argument("--namespace", help="default: that of the installed release, or etcdmaint")
    parser.add_argument("--release", help="default: the installed one, or etcdmaint")
    parser.add_argument("--values", type=Path, help="a file with more values for the chart")
    parser.add_argument("--pull-secret", help="the Secret with which the nodes log in")
    parser.add_argument("--archive", type=Path, help="an image that `make image` has built")
    parser.add_argument("--timeout", type=int, default=300, help="seconds to wait; default: 300")
    parser.add_argument("--yes", action="store_true", help="do not ask")
    try:
        deploy(parser.parse_args(arguments))
    except (CannotDeploy, CannotBuild, RegistryError, ProgramUnavailable) as error:
        print(f"deploy: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print("\ndeploy: interrupted; the command can be repeated", file=sys.stderr)
        return 130
    return 0


if __name__ == "__main__":
    raise SystemExit(main())

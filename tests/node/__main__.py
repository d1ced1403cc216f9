"""A node for a person: `python -m tests.node` starts one and keeps it until Ctrl-C.

With `--demo` it first goes through docs/getting-started.md. `--prepare` only installs and builds what the
tests need, or what `--demo` needs. It says in one line why this machine can have no node.
"""

import argparse
import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from scripts.distribution import image
from tests.controlplane import build, haproxy
from tests.node import machine
from tests.node.guide import commands
from tests.node.node import PROGRAMS, ROOT, Node, pause_program
from tests.release import registry


def prepare(*, for_tests: bool) -> int:
    """Make everything ready; 1 where a node is required and cannot be had."""
    if machine.obstacle() is None and machine.required():
        machine.install_packages(with_browser=for_tests)
    if reason := machine.missing():
        what = "cannot run" if machine.required() else "are skipped"
        print(f"node: the tests on a real node {what}: {reason}", flush=True)
        return int(machine.required())
    for name in PROGRAMS.values():
        build.program(name)
    pause_program()
    registry.program()
    if for_tests:
        haproxy.program()
    image.archive()
    return 0


def show(node: Node) -> None:
    """Go through the guide, command by command. Raises CalledProcessError at the first that fails."""
    say("etcd gets 150 MB, and two thirds of it are deleted again")
    node.fill(live=50_000_000, deleted=100_000_000)
    for section in ("Install", "Connect", "Read the dry run", "End the trial", "Defragment"):
        say(section)
        for command in commands(section):
            typed = node.with_own_registry(command)
            print(f"$ {typed}", flush=True)
            subprocess.run([node.entrance, "sh", "-c", typed], cwd=ROOT, input=b"y\n", check=True)


def say(words: str) -> None:
    """What comes now."""
    print(f"\n==> {words}", flush=True)


def main() -> int:
    """Start a node, use it, and end it with this process."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.node", description=__doc__.split("\n")[0]
    )
    parser.add_argument("--prepare", action="store_true", help="install and build what it needs")
    parser.add_argument(
        "--demo", action="store_true", help="show the guide; KEEP=1 stays afterwards"
    )
    options = parser.parse_args()
    if options.prepare:
        return prepare(for_tests=not options.demo)
    if reason := machine.missing():
        print(reason, file=sys.stderr)
        return 1
    # A shell has what it starts with `&` ignore Ctrl-C, so both are asked for.
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    folder = Path(tempfile.mkdtemp(prefix="etcdmaint-node-"))
    try:
        archive = image.archive()
        say("A node: kubelet, containerd, three API servers and three members of etcd (1 min)")
        with Node(folder) as node:
            if options.demo:
                show(node)
            node.load_image(archive)
            if not options.demo or os.environ.get("KEEP") == "1":
                say(f"It stays until Ctrl-C. {node.entrance} gives you a shell on the node")
                while node.server.running:
                    time.sleep(0.5)
        say("Done: everything that was started has been ended")
    except KeyboardInterrupt:
        return 130
    except subprocess.CalledProcessError as error:
        print(f"this failed ({error.returncode}): {error.cmd[-1]}", file=sys.stderr)
        return 1
    finally:
        with contextlib.suppress(OSError):
            shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())

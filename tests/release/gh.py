"""A stand-in for `gh release`, because GitHub cannot run here. The release is the folder ~/release.

Its file `state` has the notes and flags, and `files/` the assets. An empty asset is an upload that broke off.
~/calls has the token and the arguments of each call.
"""

import json
import os
import shlex
import shutil
import sys
from pathlib import Path


def install(tools):
    command = shlex.join([sys.executable, "-IS", __file__])
    (tools / "gh").write_text(f'#!/bin/sh\nexec {command} "$@"\n')
    (tools / "gh").chmod(0o755)


def write(home, *, body="", draft=False, immutable=False):
    (home / "release/files").mkdir(parents=True, exist_ok=True)
    state = {"body": body, "draft": draft, "immutable": immutable}
    (home / "release/state").write_text(json.dumps(state))


def read(home):
    return json.loads((home / "release/state").read_text())


def files(home):
    return {path.name: path for path in (home / "release/files").iterdir()}


def calls(home):
    return [json.loads(line) for line in (home / "calls").read_text().splitlines()]


def main(home, verb, arguments):
    flags = dict(each[2:].partition("=")[::2] for each in arguments if each.startswith("--"))
    if (home / "release").exists() == (verb == "create"):
        sys.exit("HTTP 422: tag_name already exists" if verb == "create" else "release not found")
    if verb == "create":
        write(home, body=flags["notes"])
    state = read(home)
    if verb == "view":
        whole = [name for name, path in files(home).items() if path.stat().st_size]
        answers = {"assets": "\n".join(whole), "body": state["body"]}
        print((answers | {"isDraft": json.dumps(state["draft"])})[flags["json"]])
    elif verb == "edit":
        draft = state["draft"] and flags.get("draft") != "false"
        write(home, **state | {"body": flags.get("notes", state["body"]), "draft": draft})
    elif verb == "download":
        shutil.copy(files(home)[flags["pattern"]], flags["dir"])
    for path in (Path(each) for each in arguments if not each.startswith("--")):
        if state["immutable"] and not state["draft"]:
            sys.exit("HTTP 422: Cannot upload assets to an immutable release.")
        if path.name in files(home) and "clobber" not in flags:
            sys.exit("asset under the same name already exists")
        shutil.copy(path, home / "release/files")


if __name__ == "__main__":
    with (Path.home() / "calls").open("a") as log:
        print(json.dumps([os.environ.get("GH_TOKEN"), *sys.argv[1:]]), file=log)
    main(Path.home(), sys.argv[2], sys.argv[4:])

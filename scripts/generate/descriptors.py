"""Generate src/etcdmaint/objects/descriptors from the Go modules that the tested API servers pin.

The .proto files give numbers and types. How a field appears in JSON is only in the Go source: its tag, and
whether it is a pointer. Comments are not copied. The older releases add the kinds and fields that the newest
has removed, because their snapshots have them. With `--check`, only say whether the files are up to date.

Run it with the Python that proto.py describes, which has the protobuf compiler.
"""

import functools
import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from google.protobuf.descriptor_pb2 import FieldDescriptorProto, FileDescriptorSet

from tests.controlplane.gomodules import module_folder

ROOT = Path(__file__).resolve().parents[2]
TARGET = ROOT / "src/etcdmaint/objects/descriptors"
# CustomResourceDefinitions and APIServices come from other modules, and are stored as JSON.
MODULES = ("k8s.io/api", "k8s.io/apimachinery")
SERVERS = ("kube-apiserver-1.38", "kube-apiserver-1.37", "kube-apiserver-1.34")
"""Programs of tests/controlplane, the newest first."""
GO_FIELD = re.compile(r"^\t(?:\w+\s+)?(\S+)\s+`(.*protobuf:\"\w+,(\d+).*)`", re.MULTILINE)
NOTICE = """\
scripts/generate/descriptors.py generates the files in this folder. Do not edit them.

kubernetes.binpb  A FileDescriptorSet: the names, numbers and types of the Kubernetes API, without comments.
mapping.json      How each field appears in JSON; see ../schema.py.

Source: {sources}
Copyright The Kubernetes Authors.
Licensed under the Apache License, Version 2.0: http://www.apache.org/licenses/LICENSE-2.0
"""


def compile_protos(server: str) -> FileDescriptorSet:
    """Compile every API group with its imports. The compiler leaves comments out."""
    api = module_folder(MODULES[0], server)
    protos = sorted(f"{MODULES[0]}/{p.relative_to(api)}" for p in api.rglob("generated.proto"))
    with tempfile.NamedTemporaryFile() as output:
        subprocess.run(
            [
                *(sys.executable, "-m", "grpc_tools.protoc", "--include_imports"),
                *(f"-I{module}={module_folder(module, server)}" for module in MODULES),
                *(f"--descriptor_set_out={output.name}", *protos),
            ],
            check=True,
        )
        return FileDescriptorSet.FromString(Path(output.name).read_bytes())


@functools.cache
def go_source(server: str, package: str) -> str:
    """Return the Go source of a package, without tests and generated code."""
    module = next(each for each in MODULES if package.startswith(f"{each}/"))
    files = sorted(
        (module_folder(module, server) / package.removeprefix(f"{module}/")).glob("*.go")
    )
    return "\n".join(p.read_text() for p in files if not re.search("generated|_test", p.name))


def go_fields(server: str, package: str, name: str) -> dict[int, tuple[str, str]]:
    """Return the Go type and the tags of each field of a struct, by its protobuf number."""
    source = go_source(server, package)
    if other := re.search(rf"^type {name} (?:= )?(\w+)\.(\w+)$", source, re.MULTILINE):
        (imported,) = set(re.findall(rf'\b{other[1]} "(k8s.io/.+)"', source))
        return go_fields(server, imported, other[2])
    (body,) = re.findall(
        rf"^type {name} struct ?\{{(\}}|.*?^\}})", source, re.MULTILINE | re.DOTALL
    )
    return {int(number): (kind, tags) for kind, tags, number in GO_FIELD.findall(body)}


def json_rule(field: FieldDescriptorProto, go_type: str, tags: str) -> tuple[str, str]:
    """Return a field's name in JSON, and the `schema.Rule` by which Go's encoding/json prints it."""
    name, *options = re.findall(r'json:"([^"]*)"', tags)[0].split(",")
    repeated = field.label == field.LABEL_REPEATED
    if not name:
        return field.name, "inline"
    if go_type.startswith("*"):
        return name, "optional" if "omitempty" in options else "nullable"
    if field.type == field.TYPE_MESSAGE and not repeated:
        # omitempty has no effect on a struct.
        return name, "omitempty" if "omitzero" in options else "always"
    if "omitempty" in options:
        return name, "omitempty"
    return name, "nullable" if repeated or field.type == field.TYPE_BYTES else "always"


def message_mapping(server: str, package: str, message: str, fields: list[Any]) -> list[str]:
    """Return `list`, `custom`, or `NUMBER:RULE[:NAME]` for each field that is not plain `omitempty`."""
    source = go_source(server, package)
    if re.search(rf"^type {message} \[\]", source, re.MULTILINE):
        return ["list"]
    if re.search(rf"^func \(\w+ \*?{message}\) MarshalJSON", source, re.MULTILINE):
        return ["custom"]
    declared, words = go_fields(server, package, message), []
    for field in fields:
        name, rule = json_rule(field, *declared[field.number])
        if name != field.name:
            words.append(f"{field.number}:{rule}:{name}")
        elif rule != "omitempty":
            words.append(f"{field.number}:{rule}")
    return words


def restore_raw_field(files: FileDescriptorSet) -> None:
    """Add field 1 of FieldsV1: from 1.38 on, the .proto omits it, but the Go code still writes it."""
    (message,) = (m for file in files.file for m in file.message_type if m.name == "FieldsV1")
    if not message.field:
        message.field.add(name="Raw", number=1, label="LABEL_OPTIONAL", type="TYPE_BYTES")


def prune(files: FileDescriptorSet) -> None:
    """Remove what decoding does not need: JSON names, and the messages that no kind contains."""
    messages = {f".{file.package}.{m.name}": m for file in files.file for m in file.message_type}
    waiting = [
        name
        for name, message in messages.items()
        if name.startswith(".k8s.io.api.")
        and any(field.type_name.endswith(".ObjectMeta") for field in message.field)
    ]
    needed = set()
    while waiting:
        if (name := waiting.pop()) in messages and name not in needed:
            needed.add(name)
            for message in (messages[name], *messages[name].nested_type):
                for field in message.field:
                    field.ClearField("json_name")
                    waiting.append(field.type_name)
    for file in files.file:
        for message in list(file.message_type):
            if f".{file.package}.{message.name}" not in needed:
                file.message_type.remove(message)


def named(items: Any, name: str) -> Any:
    """Return the file or message of this name in a repeated field, to which it is added if it is missing."""
    return next((each for each in items if each.name == name), None) or items.add(name=name)


def add_fields(merged: Any, message: Any) -> list[Any]:
    """Add the fields whose numbers are new to a message, and return them."""
    numbers, names = {f.number for f in merged.field}, {f.name for f in merged.field}
    added = [field for field in message.field if field.number not in numbers]
    for field in added:
        if field.name in names:
            field.name += f"_{field.number}"
        for entry in message.nested_type:
            if field.type_name.endswith(f".{message.name}.{entry.name}"):
                merged.nested_type.append(entry)
    merged.field.extend(added)
    return added


def link(files: FileDescriptorSet, packages: dict[str, Any]) -> None:
    """Give each file the imports that its fields need, and note its place in the set."""
    for index, file in enumerate(files.file):
        messages = [each for m in file.message_type for each in (m, *m.nested_type)]
        used = {f.type_name[1:].rpartition(".")[0] for each in messages for f in each.field}
        imports = [each for each in files.file if each.package in used - {file.package}]
        file.dependency.extend(each.name for each in imports)
        packages[file.package] |= {"index": index, "imports": [each.package for each in imports]}


def generate() -> dict[str, bytes]:
    """Return the content of each generated file."""
    files, versions, packages = FileDescriptorSet(), {}, {}
    for server in SERVERS:
        release = compile_protos(server)
        restore_raw_field(release)
        prune(release)
        for file in filter(lambda each: each.message_type, release.file):
            package = file.name.removesuffix("/generated.proto")
            if package.startswith("k8s.io/api/"):
                (group,) = re.findall(r'\bGroupName += "(.*)"', go_source(server, package))
                versions[f"{group}/{Path(package).name}".lstrip("/")] = file.package
            merged = named(files.file, file.name)
            merged.package = file.package
            rules = packages.setdefault(file.package, {"messages": {}})["messages"]
            for message in file.message_type:
                added = add_fields(named(merged.message_type, message.name), message)
                if added and (words := message_mapping(server, package, message.name, added)):
                    rules[message.name] = " ".join([*rules.get(message.name, "").split(), *words])
    link(files, packages)
    sources = [f"k8s.io/{module_folder(m, server).name}" for server in SERVERS for m in MODULES]
    mapping = {
        "generatedBy": "scripts/generate/descriptors.py",
        "sources": sources,
        "license": "Apache-2.0, Copyright The Kubernetes Authors",
        "release": "1." + sources[0].rpartition("@")[2].split(".")[1],
        "apiVersions": versions,
        "packages": packages,
    }
    return {
        "kubernetes.binpb": files.SerializeToString(deterministic=True),
        "mapping.json": f"{json.dumps(mapping, indent=1)}\n".encode(),
        "NOTICE": NOTICE.format(sources="\n        ".join(sources)).encode(),
    }


def main(arguments: list[str]) -> int:
    """Write the files; with `--check`, return 1 if one of them would change."""
    for name, content in generate().items():
        if "--check" not in arguments:
            (TARGET / name).write_bytes(content)
        elif (TARGET / name).read_bytes() != content:
            print(f"{TARGET / name} is out of date")
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

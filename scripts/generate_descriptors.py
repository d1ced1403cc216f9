#!/usr/bin/env python3
"""Generate src/etcdmaint/objects/descriptors from the Go modules that the newest kube-apiserver pins.

The .proto files give numbers and types. How a field appears in JSON is only in the Go source: its tag, and
whether it is a pointer. Comments are not copied. With `--check`, only say whether the files are up to date.

Run it with the Python that generate_proto.py describes, which has the protobuf compiler.
"""

from __future__ import annotations

import functools
import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from google.protobuf.descriptor_pb2 import FieldDescriptorProto, FileDescriptorSet

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT))

from tests.controlplane.gomodules import module_folder  # noqa: E402 - needs the path

TARGET = ROOT / "src/etcdmaint/objects/descriptors"
# CustomResourceDefinitions and APIServices come from other modules, and are stored as JSON.
MODULES = ("k8s.io/api", "k8s.io/apimachinery")
GO_FIELD = re.compile(r"^\t(?:\w+\s+)?(\S+)\s+`(.*protobuf:\"\w+,(\d+).*)`", re.MULTILINE)
NOTICE = """\
scripts/generate_descriptors.py generates the files in this folder. Do not edit them.

kubernetes.binpb  A FileDescriptorSet: the names, numbers and types of the Kubernetes API, without comments.
mapping.json      How each field appears in JSON; see ../schema.py.

Source: {sources}
Copyright The Kubernetes Authors.
Licensed under the Apache License, Version 2.0: http://www.apache.org/licenses/LICENSE-2.0
"""


def compile_protos() -> FileDescriptorSet:
    """Compile every API group with its imports. The compiler leaves comments out."""
    api = module_folder(MODULES[0])
    protos = sorted(f"{MODULES[0]}/{p.relative_to(api)}" for p in api.rglob("generated.proto"))
    with tempfile.NamedTemporaryFile() as output:
        subprocess.run(
            [
                *(sys.executable, "-m", "grpc_tools.protoc", "--include_imports"),
                *(f"-I{module}={module_folder(module)}" for module in MODULES),
                *(f"--descriptor_set_out={output.name}", *protos),
            ],
            check=True,
        )
        return FileDescriptorSet.FromString(Path(output.name).read_bytes())


@functools.cache
def go_source(package: str) -> str:
    """Return the Go source of a package, without tests and generated code."""
    module = next(each for each in MODULES if package.startswith(f"{each}/"))
    files = sorted((module_folder(module) / package.removeprefix(f"{module}/")).glob("*.go"))
    return "\n".join(p.read_text() for p in files if not re.search("generated|_test", p.name))


def go_fields(package: str, name: str) -> dict[int, tuple[str, str]]:
    """Return the Go type and the tags of each field of a struct, by its protobuf number."""
    source = go_source(package)
    if other := re.search(rf"^type {name} (?:= )?(\w+)\.(\w+)$", source, re.MULTILINE):
        (imported,) = set(re.findall(rf'\b{other[1]} "(k8s.io/.+)"', source))
        return go_fields(imported, other[2])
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


def message_mapping(package: str, message: Any) -> str:
    """Return `list`, `custom`, or `NUMBER:RULE[:NAME]` for each field that is not plain `omitempty`."""
    source = go_source(package)
    if re.search(rf"^type {message.name} \[\]", source, re.MULTILINE):
        return "list"
    if re.search(rf"^func \(\w+ \*?{message.name}\) MarshalJSON", source, re.MULTILINE):
        return "custom"
    fields, words = go_fields(package, message.name), []
    for field in message.field:
        name, rule = json_rule(field, *fields[field.number])
        if name != field.name:
            words.append(f"{field.number}:{rule}:{name}")
        elif rule != "omitempty":
            words.append(f"{field.number}:{rule}")
    return " ".join(words)


def restore_raw_field(files: FileDescriptorSet) -> None:
    """Add field 1 of FieldsV1: from 1.38 on, the .proto omits it, but the Go code still writes it."""
    (message,) = (m for file in files.file for m in file.message_type if m.name == "FieldsV1")
    if not message.field:
        message.field.add(name="Raw", number=1, label="LABEL_OPTIONAL", type="TYPE_BYTES")


def prune(files: FileDescriptorSet) -> None:
    """Remove what decoding does not need: options, and the messages that no kind contains."""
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
        file.ClearField("options")
        for message in list(file.message_type):
            if f".{file.package}.{message.name}" not in needed:
                file.message_type.remove(message)


def generate() -> dict[str, bytes]:
    """Return the content of each generated file."""
    files = compile_protos()
    restore_raw_field(files)
    prune(files)
    sources = [f"k8s.io/{module_folder(module).name}" for module in MODULES]
    names = {file.name: file.package for file in files.file}
    versions, packages = {}, {}
    for index, file in enumerate(files.file):
        package = file.name.removesuffix("/generated.proto")
        if package.startswith("k8s.io/api/"):
            (group,) = re.findall(r'\bGroupName += "(.*)"', go_source(package))
            versions[f"{group}/{Path(package).name}".lstrip("/")] = file.package
        mapped = {each.name: message_mapping(package, each) for each in file.message_type}
        packages[file.package] = {
            "index": index,
            "imports": [names[each] for each in file.dependency],
            "messages": {name: words for name, words in mapped.items() if words},
        }
    mapping = {
        "generatedBy": "scripts/generate_descriptors.py",
        "sources": sources,
        "license": "Apache-2.0, Copyright The Kubernetes Authors",
        "release": "1." + sources[0].rpartition("@")[2].split(".")[1],
        "apiVersions": versions,
        "packages": packages,
    }
    return {
        "kubernetes.binpb": files.SerializeToString(deterministic=True),
        "mapping.json": f"{json.dumps(mapping, indent=1)}\n".encode(),
        "NOTICE": NOTICE.format(sources=", ".join(sources)).encode(),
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

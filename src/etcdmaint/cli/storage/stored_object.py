"""Decodes a stored value: what `storage get`, `decode` and `encode` share.

A value has at most three *layers*: encryption, a compressed frame, and the object. The package `compression`
recognizes them. The data of a Secret is hidden without --show-secrets, wherever the value comes from.
"""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from etcdmaint.cli import console
from etcdmaint.cli.exits import ExitCode, exit_code_for
from etcdmaint.cli.options import KEY, option, option_group, with_other_help
from etcdmaint.cli.source.scanning import encryption_config, storage_prefix
from etcdmaint.compression import frame
from etcdmaint.compression.other_keys import only_looks_framed
from etcdmaint.compression.stored_value import (
    ENCRYPTED_MAGIC,
    PROTOBUF_MAGIC,
    ValueContent,
    identify,
)
from etcdmaint.errors import DecryptionFailed, EncryptionKeyMissing, InvalidInput
from etcdmaint.files import MAX_VALUE_BYTES, decode_utf8, read_whole
from etcdmaint.objects import decoding

if TYPE_CHECKING:
    from etcdmaint.compression.encryption.chain import EncryptionChain, ResourceChain
    from etcdmaint.compression.resources import Keyspace

CODES_OF_VALUES = (
    "\b\nExit codes besides 0, 1, 2 and 130; of several the lowest:\n"
    "  10  damaged\n  11  written by a newer release\n  12  intact, but malformed\n"
    "  13  no encryption key for the value"
)
"""For the help of a command that reads values."""


@dataclass(frozen=True, slots=True)
class DecodedValue(console.CommandResult):
    """A decoded value: its layers from the outside in, the object if it is readable, and any `fault`.

    `warning` says what the object lacks although the value is intact.
    """

    layers: list[dict[str, Any]]
    object: dict[str, Any] | None = None
    exit_code: int = 0
    fault: str = ""
    warning: str = ""

    def print_for_people(self, *, wide: bool) -> None:
        """Print the layers as a table, and below them the object in YAML."""
        rows = []
        for layer in self.layers:
            content, size, *more = layer.items()
            rows.append([content[1], str(size[1]), " ".join(f"{k}={v}" for k, v in more)])
        console.print_table(
            ["LAYER", "SIZE", "DETAILS"], rows, numbers=frozenset({"SIZE"}), reason="DETAILS"
        )
        if self.object is not None:
            console.print_line()
            console.print_document(self.object, console.YAML)


def show_decoded(decoded: DecodedValue, style: str) -> int:
    """Write the layers and the object, then what is wrong; return the exit code."""
    console.show(decoded, style)
    if note := decoded.fault or decoded.warning:
        console.print_note(note)
    return decoded.exit_code


@dataclass(frozen=True, slots=True)
class ValueDecoder:
    """Decrypts, decompresses and prints stored values.

    `chain` has the encryption keys, if any. `show_secrets` allows showing the data of Secrets, and
    `to_terminal` allows writing raw bytes to a terminal.
    """

    keyspace: Keyspace
    chain: EncryptionChain | None
    show_secrets: bool
    to_terminal: bool = False

    def chain_at(self, key: bytes) -> ResourceChain | None:
        """Return the encryption of the resource that a key belongs to, if both are known."""
        resource = self.keyspace.resource(key)
        return self.chain.for_stored_resource(*resource) if self.chain and resource else None

    def layers_of(self, value: bytes, key: bytes, *, keep_frame: bool = False) -> Iterator[bytes]:
        """Yield the value, then the decrypted value, then the decompressed one.

        Raises FrameError and EncryptionError.
        """
        yield value
        # Another application's value may begin with a zero byte, as a frame does.
        if key and only_looks_framed(self.keyspace, key, value):
            return
        if value.startswith(ENCRYPTED_MAGIC):
            chain = self.chain_at(key)
            if chain is None:
                raise EncryptionKeyMissing(
                    "encrypted: decrypting needs --encryption-config and the etcd key of a known resource"
                )
            value, _ = chain.from_storage(value, key)
            yield value
        if frame.is_framed(value) and not keep_frame:
            yield frame.decode(value)

    def plaintext(self, stored: bytes, key: bytes) -> bytes:
        """Decrypt and decompress a value. Raises FrameError and EncryptionError."""
        *_, value = self.layers_of(stored, key)
        return value

    def decode(self, stored: bytes, key: bytes) -> DecodedValue:
        """Decode all layers of a value. Raises KmsUnavailable."""
        if key and only_looks_framed(self.keyspace, key, stored):
            return DecodedValue([{"content": ValueContent.OPAQUE.value, "size": len(stored)}])
        layers: list[dict[str, Any]] = []
        try:
            for value in self.layers_of(stored, key):
                layers.append(_layer(value))
        except (frame.FrameError, DecryptionFailed, EncryptionKeyMissing) as error:
            return DecodedValue(layers, None, exit_code_for(error), str(error))
        # `value` is now the innermost layer.
        parsed = decoding.decode(value)
        if parsed is None:
            # Neither the key nor the first bytes show that it should be an object, so this is no damage.
            if self.keyspace.resource(key) is None and not value.startswith(PROTOBUF_MAGIC):
                return DecodedValue(layers)
            fault = "damaged: the value is not a complete Kubernetes object"
            return DecodedValue(layers, None, ExitCode.CORRUPT, fault)
        document = parsed.document
        if self.hides(value, key):
            identity = identify(value)
            document = {
                "apiVersion": identity.api_version,
                "kind": identity.kind,
                "metadata": {"namespace": identity.namespace, "name": identity.name},
                "hidden": "--show-secrets shows the data of a Secret",
            }
        if parsed.damaged:
            return DecodedValue(layers, document, ExitCode.CORRUPT, f"damaged: {parsed.warning}")
        return DecodedValue(layers, document, warning=parsed.warning)

    def print_bytes(self, value: bytes, key: bytes, *, as_hex: bool = False) -> None:
        """Write the bytes. Raises InvalidInput for a Secret's data and, unless `as_hex`, for a terminal."""
        if self.hides(value, key):
            raise InvalidInput("--show-secrets", "is required to write the data of a Secret")
        if as_hex:
            console.print_line(value.hex())
        elif sys.stdout.isatty() and not self.to_terminal:
            raise InvalidInput(
                "standard output", "is a terminal: redirect raw bytes, or use -o hex"
            )
        else:
            console.print_bytes(value)

    def hides(self, value: bytes, key: bytes) -> bool:
        """Whether the data of a Secret can be read out of these bytes, and is not to be shown.

        If the value is too damaged to identify and no key is given, any value that contains "Secret" counts.
        """
        if self.show_secrets or value.startswith(ENCRYPTED_MAGIC):
            return False
        with contextlib.suppress(frame.FrameError):
            value = frame.decode(value)
        resource = self.keyspace.resource(key)
        identity = identify(value)
        unsure = resource is None and identity.content in (ValueContent.OPAQUE, ValueContent.FRAME)
        return resource == ("", "secrets") or identity.is_secret or (unsure and b"Secret" in value)


def _decoder(**values: Any) -> ValueDecoder:
    decoder = ValueDecoder(**values)
    if decoder.chain is not None:
        # Each KMS v1 value takes a call to the plugin, so a scan skips them. These commands decrypt only a few.
        decoder.chain.reads_kms_v1 = True
    return decoder


with_decoder = option_group(
    "decoder",
    _decoder,
    storage_prefix,
    with_other_help(
        encryption_config, "kube-apiserver's --encryption-provider-config, which has the keys."
    ),
    option("--show-secrets", "Show the data of Secrets.", is_flag=True),
    option("--to-terminal", "Write raw bytes even if the output is a terminal.", is_flag=True),
)
"""The options that a Decoder is made of."""


def input_name(file: str) -> str:
    """Return what errors call the argument FILE."""
    return "standard input" if file == "-" else file


def _given(file: str, is_hex: bool, etcd_key: bytes) -> tuple[bytes, bytes]:
    """Read FILE, and return its bytes, decoded from hex if --hex is set, and the key of --etcd-key."""
    name = input_name(file)
    data = read_whole(
        sys.stdin.buffer if file == "-" else Path(file), field=name, max_bytes=MAX_VALUE_BYTES
    )
    if not is_hex:
        return data, etcd_key
    digits = decode_utf8(data, field=name).replace("\\x", "")
    try:
        return bytes.fromhex(digits), etcd_key
    except ValueError:
        # Not quoted: it may be a Secret's.
        raise InvalidInput(name, "must consist of pairs of hex digits") from None


with_value = option_group(
    "given",
    _given,
    click.Argument(["file"], default="-", type=click.Path(dir_okay=False)),
    option("--hex", "FILE contains hex digits.", name="is_hex", is_flag=True),
    option(
        "--etcd-key",
        "The value's key in etcd. Encryption depends on it.",
        type=KEY,
        default="",
        show_default=False,
    ),
)
"""Passes a command the argument `given`: the bytes in FILE, and their key in etcd."""


def _layer(value: bytes) -> dict[str, Any]:
    """Describe a layer; content and size come first."""
    details = asdict(identify(value))
    if frame.is_framed(value):
        header = frame.describe(value)
        checksum = header.stored_checksum
        names = {int(each): each.name.lower() for each in frame.Algorithm}
        details |= {
            "algorithm": names.get(header.algorithm or 0, header.algorithm),
            "checksum": None if checksum is None else f"{checksum:08x}",
            "intact": header.intact,
            "declared_length": header.declared_length,
        }
    return {
        console.camel_case(name): console.to_json_data(each)
        for name, each in details.items()
        if each not in ("", None)
    }

"""`etcdmaint storage identify`, `show`, `frame`, `unframe`, `decrypt`, `encrypt` and `render`.

Unlike with `storage decode`, --hex is the value itself, and connection flags read the value from etcd.

A *frame* is a value in its compressed form.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from click.core import ParameterSource

from etcdmaint.cli import console
from etcdmaint.cli.commands.storage_validate import validate
from etcdmaint.cli.exits import ExitCode, code_for, one_line
from etcdmaint.cli.options import KEY, grouped, output_option
from etcdmaint.cli.signals import run
from etcdmaint.cli.source.connection import CONNECTION_OPTIONS, ConnectionOptions, with_connection
from etcdmaint.cli.values.stored_object import CODES_OF_VALUES, Decoder, with_decoder
from etcdmaint.compression import frame
from etcdmaint.compression.resources import shown
from etcdmaint.compression.stored_value import Content, identify
from etcdmaint.errors import DecryptionFailed, EncryptionKeyMissing, InvalidInput
from etcdmaint.files import MOST_OF_A_VALUE, read_whole

if TYPE_CHECKING:
    from etcdmaint.compression.encryption.chain import ResourceChain

_Action = Callable[[Decoder, bytes, bytes, str], bytes | int]
"""Takes a value, its key and the output format; returns bytes to write, or an exit code."""


def _connection(**values: Any) -> ConnectionOptions | None:
    """Connect only for flags on the command line: ETCDCTL_* variables must not override FILE."""
    context = click.get_current_context()
    if ParameterSource.COMMANDLINE not in map(context.get_parameter_source, values):
        return None
    build: Callable[..., ConnectionOptions] = with_connection(lambda connection, **_: connection)
    return build(**values, keyspace=context.params["keyspace"])


async def _from_etcd(connection: ConnectionOptions, key: bytes) -> bytes | None:
    from etcdmaint.cli.source.key_reader import MemberKeyReader

    if not key:
        raise InvalidInput("--etcd-key", "is required to read from etcd")
    async with await connection.open() as cluster:
        reader = await MemberKeyReader.find(cluster, key, connection.command_timeout)
        found = await reader.read(key)
    return found.value if found else None


def _from_input(file: str, digits: str | None) -> bytes:
    if digits is not None:
        try:
            return bytes.fromhex(digits)
        except ValueError:
            raise InvalidInput("--hex", "must consist of pairs of hex digits") from None
    if file == "-":
        return read_whole(sys.stdin.buffer, field="standard input", most=MOST_OF_A_VALUE)
    return read_whole(Path(file), field=file, most=MOST_OF_A_VALUE)


def _on_a_value(*styles: str) -> Callable[[_Action], click.Command]:
    """Return a decorator that makes a command of an action on one value, with these output formats.

    The command reads the value from FILE, --hex or etcd. The action's docstring becomes its help.
    """

    def decorate(action: _Action) -> click.Command:
        @click.command(help=action.__doc__, epilog=CODES_OF_VALUES)
        @click.argument("file", default="-", type=click.Path(dir_okay=False))
        @click.option("--hex", "digits", help="The value itself, as hex digits.")
        @click.option("--etcd-key", type=KEY, default="", help="The value's key in etcd.")
        @grouped("etcd", _connection, *CONNECTION_OPTIONS)
        @with_decoder
        @output_option(*styles)
        def command(
            file: str,
            digits: str | None,
            etcd_key: bytes,
            etcd: ConnectionOptions | None,
            decoder: Decoder,
            style: str,
        ) -> int:
            if sum((file != "-", digits is not None, etcd is not None)) > 1:
                raise click.UsageError("give only one of FILE, --hex and --endpoints")
            value = run(_from_etcd(etcd, etcd_key)) if etcd else _from_input(file, digits)
            if value is None:
                console.print_note(f"{shown(etcd_key)} does not exist")
                return ExitCode.NO_SUCH_KEY
            result = action(decoder, value, etcd_key, style)
            if isinstance(result, int):
                return result
            decoder.print_bytes(result, etcd_key, as_hex=style == "hex")
            return ExitCode.DONE

        return command

    return decorate


@_on_a_value("text", "json", "yaml")
def identify_value(decoder: Decoder, value: bytes, key: bytes, style: str) -> int:
    """Describe the layers of a value without showing its content."""
    layers = []
    code = ExitCode.DONE
    try:
        for each in decoder.layers_of(value, key):
            layers.append(_described(each))
            if decoder.chain is None and layers[-1]["form"] == Content.ENCRYPTED:
                break
    except (frame.FrameError, DecryptionFailed, EncryptionKeyMissing) as error:
        layers[-1]["fault"] = f"{error.reason}: {error}"
        code = code_for(error)
    if layers[-1]["form"] in (Content.OPAQUE, Content.EMPTY) and decoder.keyspace.locate(key):
        layers[-1]["fault"] = "damaged: not a Kubernetes object"
        code = ExitCode.CORRUPT
    if style != "text":
        console.print_document(layers, style)
        return code
    for depth, layer in enumerate(layers):
        for name, detail in layer.items():
            print(f"{'  ' * depth}{name}: {one_line(str(detail))}")
    return code


@_on_a_value("yaml", "json", "raw", "hex")
def show(decoder: Decoder, value: bytes, key: bytes, style: str) -> bytes | int:
    """Show the object in a value."""
    *_, plaintext = decoder.layers_of(value, key)
    if style in ("raw", "hex"):
        return plaintext
    decoded = decoder.decode(plaintext, key)
    if decoder.hides(plaintext, key):
        document = _described(plaintext) | {"hidden": "--show-secrets shows the data of a Secret"}
    else:
        document = decoded.object or _described(plaintext) | {"hex": plaintext.hex()}
    console.print_document(document, style)
    if decoded.fault:
        console.print_note(decoded.fault)
    return decoded.exit_code


@_on_a_value("raw", "hex")
def frame_value(_decoder: Decoder, value: bytes, _key: bytes, _style: str) -> bytes:
    """Compress a value into a frame."""
    try:
        return frame.encode(value)
    except frame.PlaintextTooLarge as error:
        raise InvalidInput("", str(error)) from None


@_on_a_value("raw", "hex")
def unframe(_decoder: Decoder, value: bytes, _key: bytes, _style: str) -> bytes:
    """Decompress a frame. Any other value is written unchanged."""
    return frame.decode(value)


@_on_a_value("raw", "hex")
def decrypt(decoder: Decoder, value: bytes, key: bytes, _style: str) -> bytes:
    """Decrypt a value without decompressing it."""
    return _chain(decoder, key).from_storage(value, key)[0]


@_on_a_value("raw", "hex")
def encrypt(decoder: Decoder, value: bytes, key: bytes, _style: str) -> bytes:
    """Encrypt a value with the first provider of its resource."""
    return _chain(decoder, key).to_storage(value, key)


@click.command(params=[each for each in validate.params if each.name not in ("render", "style")])
def render(**values: Any) -> Any:
    """Write the file that the operator publishes for a StorageCompressionConfiguration."""
    return click.get_current_context().invoke(validate, **values, render=True)


def _chain(decoder: Decoder, key: bytes) -> ResourceChain:
    if decoder.chain is None:
        raise EncryptionKeyMissing("--encryption-config and --etcd-key are required")
    if (chain := decoder.chain_at(key)) is None:
        raise InvalidInput("--etcd-key", "must be the key of a known resource")
    return chain


def _described(value: bytes) -> dict[str, Any]:
    """Return the fields that `storage identify` shows for one layer of a value."""
    fields = asdict(identify(value))
    fields = {"form": str(fields.pop("content")), **fields}
    if frame.is_framed(value):
        header = frame.describe(value)
        names = {each.value: each.name.lower() for each in frame.Algorithm}
        sums = {"checksum": header.stored_checksum, "computed_checksum": header.computed_checksum}
        fields |= {
            "algorithm": None
            if header.algorithm is None
            else names.get(header.algorithm, "unknown"),
            "algorithm_id": header.algorithm,
            **{name: f"{each:08x}" for name, each in sums.items() if each is not None},
            "declared_length": header.declared_length,
            "body_length": header.body_length,
        }
    return {name: each for name, each in fields.items() if each not in ("", None)}

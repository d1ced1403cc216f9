"""Extracts the key and the value from the output of `etcdctl get`, for `storage decode`.

The form is detected from the content: `simple` (also with --hex and --print-value-only), `json`, `fields` or
`protobuf`. Source: the printers in go.etcd.io/etcd/etcdctl/v3/ctlv3/command.
"""

from __future__ import annotations

import base64
import codecs
import json
import re

from etcdmaint.cli import console
from etcdmaint.cli.exits import ExitCode
from etcdmaint.cli.storage.stored_object import ValueDecoder
from etcdmaint.compression import cbor, protobuf
from etcdmaint.compression.resources import printable_text
from etcdmaint.compression.stored_value import ENCRYPTED_MAGIC, PROTOBUF_MAGIC
from etcdmaint.errors import InvalidInput
from etcdmaint.files import NOT_TEXT

Pairs = list[tuple[bytes, bytes]]
"""Keys and their values. A key is empty if etcdctl did not print it."""

# The first bytes of a binary stored value, and (_STORED) of any stored value, JSON included.
_BINARY = (PROTOBUF_MAGIC, ENCRYPTED_MAGIC, b"\0k8s", cbor.SELF_DESCRIBED)
_STORED = (*_BINARY, b'{"')
_KEY_LINE = re.compile(rb"([/\w][^\0-\x1f]*)(\r?)\n")
_NEXT_KEY = re.compile(rb"\n/[^\0-\x1f]+\n(?=%b)" % b"|".join(map(re.escape, _STORED)))
_FIELD = re.compile(rb'^"(Key|Value)" : "(.*)"\s*$', re.MULTILINE)
# Text in UTF-16. As any bytes may be a value, it would pass for one, and -o raw would print its Secret.
_WIDE_TEXT = re.compile(rb"(?:\xff\xfe|\xfe\xff)?\0?(?:[\t-~]\0){8}")
_GO_ESCAPE = re.compile(rb'\\(x[0-9a-f]{2}|u[0-9a-f]{4}|U[0-9a-f]{8}|[abfnrtv\\"])')


def stored_value(
    data: bytes, key: bytes, decoder: ValueDecoder, name: str
) -> tuple[bytes, bytes] | None:
    """Return the value and its key, or None if etcdctl found no key. Other input is the value itself.

    It tries the forms that mark where a value ends, and then `simple`. `decoder` only helps to recognize keys
    and whole values. `key` is that of --etcd-key, and `name` is the input's. Raises InvalidInput.
    """
    if _WIDE_TEXT.match(data):
        raise InvalidInput(name, f"{NOT_TEXT}. If it is the value itself, use --exact")
    try:
        pairs = _encoded(data)
    except UnicodeDecodeError:
        raise InvalidInput(name, NOT_TEXT) from None
    except (ValueError, TypeError, LookupError, RecursionError):
        # Not chained: the cause may quote a Secret.
        raise InvalidInput(name, "is output of etcdctl, but incomplete or altered") from None
    if pairs is None:
        pairs = _simple(data, key, decoder, name)
    if pairs is None:
        return _without_newline(data, key, decoder), key
    if not pairs:
        return None
    chosen = [pair for pair in pairs if not key or pair[0] in (key, b"")]
    if not chosen:
        raise InvalidInput(
            "--etcd-key", f"is not in {name}, which has {printable_text(pairs[0][0])}"
        )
    if len(chosen) > 1:
        raise InvalidInput(name, f"has {len(chosen)} keys: choose one with --etcd-key")
    printed_key, value = chosen[0]
    if not value:
        raise InvalidInput(
            name,
            f"has no value for {printable_text(printed_key)}: it is empty, or --keys-only was used",
        )
    return value, printed_key or key


def _encoded(data: bytes) -> Pairs | None:
    """Read the forms that mark where a value ends; None for other input."""
    text = data.removeprefix(codecs.BOM_UTF8).lstrip()
    if _is_json_response(text):
        return [
            (base64.b64decode(each["key"]), base64.b64decode(each.get("value", ""), validate=True))
            for each in json.loads(text).get("kvs") or ()
        ]
    if text.startswith(b'"ClusterID" :'):
        if '\n"Count" :' not in text.decode():
            raise ValueError("the last line is missing")
        return _paired([_GO_ESCAPE.sub(_unescape, each) for _, each in _FIELD.findall(text)])
    if re.fullmatch(rb"\\x[\\x0-9a-f\s]+", text):
        # --hex prints each key and each value on a line. With --keys-only or --print-value-only, there are no
        # pairs.
        lines = [bytes.fromhex(each.replace(b"\\x", b"").decode()) for each in text.split()]
        if len(lines) > 1 and not lines[0].startswith(_STORED):
            return _paired(lines)
        return [(each, b"") if each.startswith(b"/") else (b"", each) for each in lines]
    if _is_range_response(data):
        # Field 2 of a RangeResponse is `kvs`. Fields 1 and 5 of a KeyValue are its key and its value.
        entries = (each for number, each in protobuf.fields(data) if number == 2)
        return _paired(
            [
                part
                for kv in entries
                if isinstance(kv, bytes)
                for part in protobuf.last_field_values(kv, 1, 5)
            ]
        )
    return None


def _is_json_response(text: bytes) -> bool:
    """Whether this is the output of -w json, also after a program such as jq has sorted its keys."""
    if not text.startswith(b"{") or b'"cluster_id"' not in text:
        return False
    try:
        document = json.loads(text)
    except (ValueError, RecursionError):
        return b'"kvs"' in text and b'"apiVersion"' not in text
    return "header" in document and "kind" not in document


def _paired(parts: list[bytes]) -> Pairs:
    return list(zip(parts[::2], parts[1::2], strict=True))


def _unescape(escape: re.Match[bytes]) -> bytes:
    """Undo one escape of Go's %q, in which `x` gives a byte and `u` a character."""
    letter = codecs.decode(escape[0], "unicode_escape")
    return letter.encode("latin-1" if escape[1].startswith(b"x") else "utf-8")


def _is_range_response(data: bytes) -> bool:
    """Whether the data begins with a ResponseHeader: cluster, member, revision and term."""
    try:
        header = protobuf.spans(data[2 : 2 + data[1]])
        # 0x0A begins field 1, the header, and the next byte is its length. Its fields 1 to 4 are varints (type
        # 0).
        return data[0] == 0x0A and [each[:2] for each in header] == [(n, 0) for n in (1, 2, 3, 4)]
    except (ValueError, IndexError):
        return False


def _simple(data: bytes, key: bytes, decoder: ValueDecoder, name: str) -> Pairs | None:
    """Read the default form, which is the key, a newline, the value and a newline; None for other input."""
    line = _KEY_LINE.match(data)
    if line is None or data.startswith(_BINARY):
        return None
    printed_key = line[1]
    value = data[line.end() :].removesuffix(b"\n")
    is_key = printed_key == key or decoder.keyspace.resource(printed_key)
    # A first line that is no known key may be part of a bare value. It counts as a key only if a stored value
    # follows: a binary one, or also JSON if the line begins with a slash.
    if not (is_key or value.startswith(_STORED if data.startswith(b"/") else _BINARY)):
        return None
    # `line[2]` is a carriage return after the key. Only JSON survives such line ends.
    if line[2] and not value.startswith(b"{"):
        raise InvalidInput(
            name,
            "has CRLF line ends, so a terminal or an editor has altered the value: run kubectl exec, "
            "docker exec or ssh without -t, or use etcdctl -w json",
        )
    # One value may contain bytes that look like a next key, so refuse only if it does not decode as a whole.
    if _NEXT_KEY.search(value) and not _is_whole(value, printed_key, decoder):
        raise InvalidInput(name, "has several keys: get one, or use etcdctl -w json and --etcd-key")
    return [(printed_key, value)]


def _without_newline(data: bytes, key: bytes, decoder: ValueDecoder) -> bytes:
    """Remove the newline of --print-value-only, unless it is the last byte of the value itself."""
    if (
        data.startswith(_BINARY)
        and data.endswith(b"\n")
        and not _is_whole(data, key, decoder)
        and _is_whole(data[:-1], key, decoder)
    ):
        console.print_note("ignoring the last newline, which etcdctl adds; --exact keeps it")
        return data[:-1]
    return data


def _is_whole(value: bytes, key: bytes, decoder: ValueDecoder) -> bool:
    """Whether nothing shows that the value is damaged."""
    decoded = decoder.decode(value, key)
    if decoded.exit_code == ExitCode.CORRUPT:
        return False
    # It is an object, or fails for another reason such as a missing key, or its outer layer could be removed.
    return bool(decoded.object or decoded.exit_code or len(decoded.layers) > 1)

"""Reads etcd's write-ahead log, and checks that of a stopped member as etcd does when it starts.

A segment is a row of frames: a length of eight bytes, a record, and padding. Each record has a CRC-32C of all
data so far. Source: etcd's storage/wal (decoder.go, ValidSnapshotEntries).
"""

from __future__ import annotations

import math
import re
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import google_crc32c

_SEGMENT: Final = re.compile(r"([0-9a-f]{16})-([0-9a-f]{16})\.wal")
_NUMBER: Final = rb"([\x80-\xff]{0,9}[\x00-\x7f])"
# The record's type, its CRC, and the length of its data.
_RECORD: Final = re.compile(rb"\x08([\x01-\x05])\x10%b(?:\x1a%b|\Z)" % (_NUMBER, _NUMBER))
_NUMBER_FIELD: Final = re.compile(rb"([\x08\x10\x18])" + _NUMBER)
_METADATA, _ENTRY, _STATE, _CRC, _SNAPSHOT = range(1, 6)
_FRAME_HEADER = 8
# A record has its own fields, and an entry's type, term and index, within so many bytes.
_RECORD_HEAD = 64
_SECTOR = 512


@dataclass(slots=True)
class WriteAheadLog:
    """What was read up to the first `fault`, which is "" for a log that etcd accepts.

    `commit_index` is the last raft index that is known to be committed.
    `snapshot_indexes` has those of raft's snapshots.
    """

    member_id: int = 0
    commit_index: int = 0
    snapshot_indexes: set[int] = field(default_factory=set)
    fault: str = ""


def read_wal(folder: Path) -> WriteAheadLog | None:
    """Read every segment in a folder; None if there is none. Raises OSError."""
    names = sorted(path.name for path in folder.iterdir()) if folder.is_dir() else []
    segments = [
        match for name in names if (match := _SEGMENT.fullmatch(name)) and (folder / name).is_file()
    ]
    if not segments:
        return None
    log = WriteAheadLog()
    crc = 0
    # A segment's name has its sequence number (group 1), and the index of its first entry (group 2).
    first = int(segments[0][1], 16)
    for sequence, segment in enumerate(segments, start=first):
        if int(segment[1], 16) != sequence:
            log.fault = f"the segment before {segment[0]} is missing"
        else:
            crc = _read_segment(folder / segment[0], log, crc, last=segment is segments[-1])
        if log.fault:
            return log
    # etcd reads from its newest snapshot on, and needs the segment that has that index.
    if int(segments[0][2], 16) > max(log.snapshot_indexes, default=0):
        log.fault = f"the segment before {segments[0][0]} is missing"
    elif not log.member_id:
        log.fault = f"{segments[0][0]} is empty"
    return log


def read_ids(segment: Path) -> tuple[int, int] | None:
    """Return the IDs of the cluster and the member, with which every segment begins. Raises OSError."""
    with segment.open("rb") as file:
        head = file.read(_SECTOR)
    while header := int.from_bytes(head[:_FRAME_HEADER], "little"):
        length, padding = _frame_sizes(header)
        end = _FRAME_HEADER + length
        if (record := _RECORD.match(head[:end], _FRAME_HEADER)) and record[1][0] == _METADATA:
            ids = _numbers(head[record.end() : end])
            return ids.get(2, 0), ids.get(1, 0)
        head = head[end + padding :]
    return None


def first_index(segment: Path) -> int | None:
    """Return the index with which a segment begins; None if the file is no segment."""
    return int(name[2], 16) if (name := _SEGMENT.fullmatch(segment.name)) else None


def bytes_up_to(segment: Path, index: int) -> int:
    """Return how many bytes of a segment come before its first entry above `index`. Raises OSError."""
    end = 0
    with segment.open("rb") as file:
        while header := int.from_bytes(file.read(_FRAME_HEADER), "little"):
            length, padding = _frame_sizes(header)
            if not (record := _RECORD.match(head := file.read(min(length, _RECORD_HEAD)))):
                break
            # Field 3 of an entry is its index.
            if record[1][0] == _ENTRY and _numbers(head[record.end() :]).get(3, math.inf) > index:
                break
            end = file.seek(end + _FRAME_HEADER + length + padding)
    return end


def _frame_sizes(header: int) -> tuple[int, int]:
    """Return the lengths of a record and of its padding."""
    # The low 56 bits are the record's length. If the top bit is set, bits 56 to 58 are that of the padding.
    return header & (1 << 56) - 1, header >> 56 & 7 if header >> 63 else 0


def _read_segment(path: Path, log: WriteAheadLog, crc: int, *, last: bool) -> int:
    """Record in `log` what a segment has, and return the CRC at its end."""
    end = 0
    size = path.stat().st_size
    state = b""
    with path.open("rb") as file:
        while header := int.from_bytes(file.read(_FRAME_HEADER), "little"):
            length, padding = _frame_sizes(header)
            begin = end
            end = end + _FRAME_HEADER + length + padding
            frame = file.read(length + padding) if end <= size else b""
            if record := _RECORD.match(frame, 0, length):
                kind = record[1][0]
                stated = _varint(record[2])
                data = frame[record.end() : length]
                # A CRC record carries the sum over from the segment before. In the first segment, it gives the
                # start value.
                crc = (crc or stated) if kind == _CRC else google_crc32c.extend(crc, data)
            if not record or crc != stated:
                # etcd cuts off a last record that a crash has left unfinished.
                if not (last and (end > size or _is_torn(frame, begin + _FRAME_HEADER))):
                    log.fault = f"{path.name} has a damaged record at byte {begin}"
                break
            # Field 1 is the member's ID in the metadata, and the index in a snapshot. Field 3 of the state is
            # the commit index.
            if kind == _STATE:
                state = data
            elif kind == _METADATA:
                log.member_id = _numbers(data).get(1, 0)
            elif kind == _SNAPSHOT:
                log.snapshot_indexes.add(_numbers(data).get(1, 0))
    log.commit_index = _numbers(state).get(3, log.commit_index)
    return crc


def _is_torn(frame: bytes, offset: int) -> bool:
    """Whether the part of a frame in some sector of the disk is all zeros."""
    starts = range(-(offset % _SECTOR), len(frame), _SECTOR)
    return any(not any(frame[max(start, 0) : start + _SECTOR]) for start in starts)


def _numbers(message: bytes) -> dict[int, int]:
    """Return the numbers with which a protobuf message begins, by field."""
    numbers = {}
    position = 0
    while match := _NUMBER_FIELD.match(message, position):
        numbers[match[1][0] >> 3] = _varint(match[2])
        position = match.end()
    return numbers


def _varint(encoded: bytes) -> int:
    number = 0
    for byte in reversed(encoded):
        number = number << 7 | byte & 127
    return number

"""Lays out live data as a treemap: a rectangle for each resource, divided among its namespaces. Pure.

The layout is the squarified one: a row of rectangles grows for as long as that makes them more square.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from etcdmaint.diagnosis.findings import Evidence

_RESOURCES, _NAMESPACES = 20, 12


class Rectangle(NamedTuple):
    """A place inside another rectangle, in percent of that one's sides."""

    left: float = 0
    top: float = 0
    width: float = 100
    height: float = 100


@dataclass(frozen=True, slots=True)
class Tile:
    """A resource with its namespaces as `parts`, or one namespace. The area is proportional to `bytes`."""

    name: str
    objects: int
    bytes: int
    parts: tuple[Tile, ...] = ()
    rest: bool = False
    """Whether it stands for all smaller ones."""
    place: Rectangle = field(default_factory=Rectangle)


def treemap(stored: Iterable[Evidence], aspect: float) -> tuple[Tile, ...]:
    """Fill a picture that is `aspect` times as wide as high. The smallest tiles are joined, not dropped."""
    resources: dict[str, list[Tile]] = {}
    for each in stored:
        if each.bytes:
            resources.setdefault(each.resource, []).append(
                Tile(each.namespace, each.objects, each.bytes)
            )
    tiles = (
        replace(_joined(name, parts), parts=_largest(parts, _NAMESPACES))
        for name, parts in resources.items()
    )
    return _placed(_largest(tiles, _RESOURCES), aspect)


def _joined(name: str, tiles: Sequence[Tile]) -> Tile:
    return Tile(name, sum(each.objects for each in tiles), sum(each.bytes for each in tiles))


def _largest(tiles: Iterable[Tile], most: int) -> tuple[Tile, ...]:
    ranked = sorted(tiles, key=lambda each: (-each.bytes, each.name))
    if len(ranked) > most + 1:
        ranked[most:] = [
            replace(_joined(f"{len(ranked) - most:,} others", ranked[most:]), rest=True)
        ]
    return tuple(ranked)


def _placed(tiles: Sequence[Tile], aspect: float) -> tuple[Tile, ...]:
    places = _squarified([each.bytes for each in tiles], aspect)
    return tuple(
        replace(tile, place=at, parts=_placed(tile.parts, aspect * at.width / at.height))
        for tile, at in zip(tiles, places, strict=True)
    )


def _squarified(sizes: list[int], aspect: float) -> Iterator[Rectangle]:
    left, top, width, height = Rectangle()
    while sizes:
        shape, total, count = aspect * width / height, sum(sizes), 1
        # The area of a square on the shorter side, in the unit of `sizes`.
        square = total / max(shape, 1 / shape)
        while count < len(sizes) and _worst(sizes[: count + 1], square) <= _worst(
            sizes[:count], square
        ):
            count += 1
        row, sizes, start = sizes[:count], sizes[count:], 0.0
        share, rest = sum(row) / total, sum(sizes) / total
        for size in row:
            part = size / sum(row)
            if shape >= 1:
                yield Rectangle(left, top + start * height, share * width, part * height)
            else:
                yield Rectangle(left + start * width, top, part * width, share * height)
            start += part
        if shape >= 1:
            left, width = left + share * width, rest * width
        else:
            top, height = top + share * height, rest * height


def _worst(row: list[int], square: float) -> float:
    """The largest ratio of sides in this row."""
    ideal = sum(row) ** 2 / square
    return max(max(row) / ideal, ideal / min(row))

"""Lets a model say what only its CRD needs. `scripts/generate/crds.py` writes crds/ from the models.

The first paragraph of a field's docstring is its description in the CRD, so users read it. If the field is a
model and has no docstring, the model's is used. Nothing here changes what a model accepts. This imports no
models, so that `brake.py` can use it.

The CEL rules need Kubernetes 1.30: 1.29 has quantity(), but estimates these rules above its cost limit. Each
text is matched before quantity() or duration() reads it. The API server computes for minutes on a quantity such
as 1e-999999999, and evaluates rules even after a pattern has failed.
"""

from typing import Final

type Rule = dict[str, object]


class InCrd:
    """Keywords of a schema: an annotation of a field, or the class variable `in_crd` of a model.

    A keyword replaces what the generator derives, and None removes it. `_KEYWORDS` there lists them.
    """

    def __init__(self, **keywords: object) -> None:
        self.keywords = keywords


STORED_DEFAULT: Final = InCrd()
"""Annotates a field whose default the API server stores in each object. Other defaults stay out of the CRD."""

_NUMBER: Final = r"([0-9]+(\\.[0-9]*)?|\\.[0-9]+)"
MATCHES_DURATION: Final = rf"matches('^\\+?({_NUMBER}(ns|us|µs|μs|ms|s|m|h))+$')"
MAX_DURATION_LENGTH: Final = 32


def cel(rule: str, message: str, field_path: str = "", **more: object) -> Rule:
    """Return a rule that the API server checks. `{field}` in the message stands for the field's name."""
    path = {"fieldPath": field_path} if field_path else {}
    return {"rule": rule, "message": message, **path, **more}


def keyed_by(key: str) -> InCrd:
    """Return the schema of a list whose rows the API server tells apart, and merges, by this field."""
    return InCrd(list_type="map", list_map_keys=[key])


def duration_schema(example: str) -> InCrd:
    """Return the schema of a Go duration from 1s to 24h."""
    rule = cel(
        _is_duration("1s", "24h"), f"{{field}} must be a duration such as {example}, from 1s to 24h"
    )
    return InCrd(type="string", max_length=MAX_DURATION_LENGTH, rules=[rule])


def interval_schema(example: str, least: str, most: str) -> InCrd:
    """Return the schema of a Go duration within limits, or 0 for off."""
    rule = cel(
        f"string(self) in ['0', '0s'] || (type(self) == string && {_is_duration(least, most)})",
        f"{{field}} must be a duration such as {example}, from {least} to {most}, or 0 for off",
    )
    return InCrd(int_or_string=True, max_length=MAX_DURATION_LENGTH, rules=[rule])


def _is_duration(least: str, most: str) -> str:
    limits = f"duration(self) >= duration('{least}') && duration(self) <= duration('{most}')"
    return f"self.{MATCHES_DURATION} && {limits}"


def size_schema(least_in_cel: str, words: str) -> InCrd:
    """Return the schema of a quantity up to 1Ei. `words` gives an example and the limits in the message.

    A stored size passes while it is unchanged. Before Kubernetes 1.33, a spec that breaks a rule also blocks
    the status that would report it.
    """
    rule = cel(
        "oldSelf.hasValue() && oldSelf.value() == self || "
        f"string(self).matches('^[+-]?{_NUMBER}([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{{1,3}})?$') && "
        f"quantity(string(self)).compareTo(quantity({least_in_cel})) >= 0 && "
        "quantity(string(self)).compareTo(quantity('1Ei')) <= 0",
        f"{{field}} must be a quantity {words}, and m means thousandths of a byte",
        optionalOldSelf=True,
    )
    return InCrd(int_or_string=True, max_length=64, rules=[rule])

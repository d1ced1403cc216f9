"""How a model is parsed, and how pydantic's errors become ours.

A spec is read strictly: a field that this release does not know may be one that makes the run
harmless, so it is refused and not skipped. A status is read with tolerance: any client with the
subresource may have written it, so what cannot be understood counts as not there.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Self, TypeVar

from pydantic import (
    BaseModel,
    BeforeValidator,
    ConfigDict,
    ModelWrapValidatorHandler,
    ValidationError,
    model_validator,
)
from pydantic.alias_generators import to_camel
from pydantic_core import ErrorDetails

from etcdmaint.errors import InvalidInput


def wire_name(name: str) -> str:
    """A field's name in the Kubernetes API: `member_id` is `memberID` there, `db_size` `dbSize`."""
    camel = to_camel(name)
    return f"{camel[:-2]}ID" if name.endswith("_id") else camel


class Model(BaseModel):
    """Named as on the wire, where unknown fields are ignored."""

    model_config = ConfigDict(
        frozen=True,
        strict=True,
        extra="ignore",
        alias_generator=wire_name,
        hide_input_in_errors=True,
    )


class Spec(Model):
    """What a person writes: unknown fields and wrong types are refused."""

    model_config = ConfigDict(extra="forbid")

    @model_validator(mode="before")
    @classmethod
    def _null_is_absent(cls, value: object) -> object:
        # As the API server does for a field that is not nullable, and none of ours is.
        if not isinstance(value, dict):
            return value
        return {name: given for name, given in value.items() if given is not None}


class Status(Model):
    """What a program wrote: a field that is unknown or cannot be read counts as not there.

    Python names of fields are taken too.
    """

    model_config = ConfigDict(validate_by_name=True, validate_by_alias=True)

    @model_validator(mode="wrap")
    @classmethod
    def _unreadable_is_absent(cls, value: Any, read: ModelWrapValidatorHandler[Self]) -> Self:
        try:
            return read(value)
        except ValidationError as error:
            if not isinstance(value, dict):
                raise
            unreadable = {details["loc"][0] for details in error.errors() if details["loc"]}
            return read({k: v for k, v in value.items() if k not in unreadable})

    def to_wire(self) -> dict[str, Any]:
        """As the Kubernetes API has it: camelCase, RFC 3339 times, nothing that is unknown."""
        return self.model_dump(mode="json", by_alias=True, exclude_none=True)


ModelT = TypeVar("ModelT", bound=BaseModel)


def parse(model: type[ModelT], value: object) -> ModelT:
    """Validate a JSON value, whatever it is.

    Raises InvalidInput and nothing else, naming the first field at fault.
    """
    try:
        return model.model_validate(dict(value) if isinstance(value, Mapping) else value)
    except ValidationError as error:
        details = error.errors(include_url=False)[0]
        fault = _fault(details)
        field = _join(*details["loc"])
        if isinstance(fault, InvalidInput):
            raise InvalidInput(_join(field, fault.field), fault.fault) from None
        raise InvalidInput(field, fault) from None


def _objects(value: object) -> tuple[Any, ...]:
    items = value if isinstance(value, (list, tuple)) else ()
    return tuple(item for item in items if isinstance(item, dict))


OBJECTS = BeforeValidator(_objects)
"""In an annotation of a tuple of dicts: what is no object is left out."""


def readable(model: type[BaseModel], key: str, *more: str) -> BeforeValidator:
    """In an annotation of a tuple: the items that can be read, the first of each `key` and `more`."""

    def read(value: object) -> tuple[BaseModel, ...]:
        found: dict[object, BaseModel] = {}
        for item in value if isinstance(value, (list, tuple)) else ():
            try:
                row = model.model_validate(item)
            except ValidationError:
                continue
            found.setdefault(tuple(getattr(row, name) for name in (key, *more)), row)
        return tuple(found.values())

    return BeforeValidator(read)


def _join(*steps: str | int) -> str:
    path = ""
    for step in steps:
        if isinstance(step, int):
            path += f"[{step}]"
        elif step:
            path += f".{step}" if path else step
    return path


def _fault(details: ErrorDetails) -> str | InvalidInput:
    match details["type"]:
        case "value_error" if isinstance(details["ctx"]["error"], InvalidInput):
            return details["ctx"]["error"]
        case "missing":
            return "is required"
        case "extra_forbidden":
            return "is not a field that this release knows"
        case _:
            return details["msg"]

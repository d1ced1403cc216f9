"""Defines the chart's values as its Job gets them, and the Job's *record* of what it has applied.

The record is an annotation on each object, and later releases read it. A *field* is a path below `spec`, such
as `schedule.cron`.
"""

from __future__ import annotations

import json
from enum import StrEnum
from typing import Annotated, Self

from pydantic import BaseModel, ConfigDict, Field, ValidationError
from pydantic.alias_generators import to_camel

from etcdmaint.api.objects import nested_mapping
from etcdmaint.api.schema import parse
from etcdmaint.chart.fields import Json, Owner, SpecFields
from etcdmaint.errors import InvalidInput

CHART_MANAGER = "etcdmaint-chart"
RECORD_ANNOTATION = "etcdmaint.io/applied-values"

_Map = Annotated[Json, Field(default_factory=dict)]


class ConnectMode(StrEnum):
    """The chart's `connect.mode`."""

    UNSET = ""
    OBSERVE = "observe"
    PROTECT = "protect"
    OFF = "off"

    @property
    def is_passive(self) -> bool:
        """Whether the operator must not change etcd by itself."""
        return self in (ConnectMode.OBSERVE, ConnectMode.OFF)


class ChartRevision(BaseModel):
    """The operator's Deployment, and the `hash` that labels it in the chart's revision that has made this Job.

    With `custom_roles`, the user provides the Job's rights.
    """

    model_config = ConfigDict(frozen=True, extra="forbid", alias_generator=to_camel)

    namespace: str = Field(min_length=1)
    name: str = Field(min_length=1)
    hash: str
    custom_roles: bool = False


class OverriddenField(BaseModel):
    """Another owner's setting that `off` has replaced."""

    model_config = ConfigDict(frozen=True)

    value: bool | str
    owners: list[Owner]


class ChartValues(BaseModel):
    """The values below `connect` that are settings of the objects."""

    model_config = ConfigDict(frozen=True, extra="forbid", alias_generator=to_camel)

    policy: bool
    """False for the deprecated `connect.policy: false`. Without a mode, the Job then creates no policy."""
    mode: ConnectMode = ConnectMode.UNSET
    connection: _Map
    events_connection: _Map
    defrag_policy: _Map
    force_conflicts: bool = False
    revision: ChartRevision | None = None

    @classmethod
    def read(cls, text: str, *, policy: bool) -> Self:
        """Parse `--values`. Raises InvalidInput."""
        try:
            given = json.loads(text)
            if isinstance(given, dict):
                return parse(cls, {"policy": policy} | given)
        except (ValueError, RecursionError) as error:
            raise InvalidInput("--values", str(error)) from None
        raise InvalidInput("--values", "must be a JSON object")


class LastAppliedRecord(BaseModel):
    """The record on each object. By it, the next Job sees which value has changed, and undoes a removed one."""

    model_config = ConfigDict(frozen=True)

    mode: ConnectMode = ConnectMode.UNSET
    policy: bool | None = None
    """`connect.policy` when `connect.mode` was last unset, and None if every Job has had a mode.

    Unless it is true, a Job of 0.12.0 without a mode turns everything on. So a trial records true as well.
    """
    trial: bool = False
    """Whether the installation is unprotected without a mode, although `policy` is true."""
    values: SpecFields = {}
    replaced: SpecFields = {}
    """What each field would be without the mode and the values; None for unset."""
    on_request: bool = False
    """Whether this policy would not exist without the mode or the values."""
    found: SpecFields = {}
    """The fields that were read from the host, such as the endpoints."""
    inherited: SpecFields = {}
    """What `connect` or an earlier release's Job had set before the first record."""
    flags: SpecFields = {}
    """The fields that `connect.extraArgs` had before the first record. They are not applied again."""
    applied_flags: SpecFields = {}
    """The other fields of `connect.extraArgs`, which count as values."""
    overridden: dict[str, OverriddenField] = {}
    """The settings of other owners that the mode `off` has replaced."""
    host_pending: bool = False
    """`off` wrote the first record before the host was read, so `found` and `flags` are not known."""

    @classmethod
    def from_annotation(cls, obj: Json) -> Self | None:
        """Read an object's record. One that is damaged counts as none, which keeps every setting."""
        try:
            return cls.model_validate_json(
                nested_mapping(obj, "metadata", "annotations").get(RECORD_ANNOTATION, "")
            )
        except ValidationError:
            return None

    @property
    def protects_without_mode(self) -> bool:
        """Whether the installation is a protected one once its values name no mode."""
        if self.policy is None:
            return self.mode is ConnectMode.PROTECT
        return self.policy and not self.trial

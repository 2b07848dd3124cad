"""Reads the configuration map of a procedure. As in GDS, keys are case-insensitive."""

import difflib
from typing import Annotated, Any, Literal

import msgspec
from msgspec.structs import fields

from samyama._engine.procedures import Map, ProcedureError

__all__ = [
    "Count",
    "Fraction",
    "JobConfig",
    "Config",
    "Name",
    "Names",
    "NodeId",
    "NonNegative",
    "Positive",
    "as_list",
    "as_map",
    "parse_names",
    "read",
    "read_all",
]

Count = Annotated[int, msgspec.Meta(ge=0, le=2**31 - 1)]
Positive = Annotated[int, msgspec.Meta(ge=1, le=2**31 - 1)]
NonNegative = Annotated[float, msgspec.Meta(ge=0.0, le=1e150)]
Fraction = Annotated[float, msgspec.Meta(ge=0.0, le=1.0)]
#: The engine replaces a node with its id.
NodeId = Annotated[int, msgspec.Meta(ge=0, le=2**63 - 1)]
Name = Annotated[str, msgspec.Meta(min_length=1, max_length=1_000)]
Names = Name | list[Name]


class Config(msgspec.Struct, rename="camel", kw_only=True):
    """Base class for configurations. Its fields are the keys."""


class JobConfig(Config, kw_only=True):
    """The keys that every procedure has."""

    #: Each of these limits the thread count. By default, all free cores are used.
    concurrency: Positive | None = None
    read_concurrency: Positive | None = None
    write_concurrency: Positive | None = None
    #: The name in ``gds.listProgress``.
    job_id: Name | None = None
    log_progress: bool = True
    #: Skipping the memory check and using others' projections are unsupported. Clients send these keys with their
    #: defaults.
    sudo: bool = False
    username: Literal[""] = ""
    write_to_result_store: bool = False

    def __post_init__(self) -> None:
        if self.sudo or self.write_to_result_store:
            raise ValueError("`sudo` and `writeToResultStore` must be false")


def read_all(config: Map | None, *kinds: type[Config]) -> list[Any]:
    """Returns an instance of each class. Null selects the default, and unknown keys are rejected."""
    known = {
        field.encode_name.lower(): (kind, field.encode_name)
        for kind in kinds
        for field in fields(kind)
    }
    parts: dict[type[Config], dict[str, Any]] = {kind: {} for kind in kinds}
    for key, value in (config or {}).items():
        if key.lower() not in known:
            names = sorted(name for _, name in known.values())
            similar = difflib.get_close_matches(key[:100], names, 1)
            advice = (
                f"Did you mean {similar[0]}?" if similar else f"Valid keys are {', '.join(names)}"
            )
            raise ProcedureError(f"Unexpected configuration key: {key[:100]}. {advice}")
        kind, name = known[key.lower()]
        if name in parts[kind]:
            raise ProcedureError(f"duplicate configuration key `{name}`")
        if value is not None:
            parts[kind][name] = value
    try:
        # JavaScript sends whole numbers as floats.
        return [msgspec.convert(parts[kind], kind, strict=False) for kind in kinds]
    except msgspec.ValidationError as error:
        raise ProcedureError(f"invalid configuration: {str(error)[:500]}") from None


def read[K: Config](config: Map | None, kind: type[K]) -> K:
    keys: K = read_all(config, kind)[0]
    return keys


def as_map(*parts: Config) -> dict[str, Any]:
    """Returns the configuration with its defaults, for the column ``configuration``."""
    return {key: value for part in parts for key, value in msgspec.to_builtins(part).items()}


def as_list(nodes: int | list[int]) -> list[int]:
    return nodes if isinstance(nodes, list) else [nodes]


def parse_names(config: object, what: str) -> list[str]:
    """Returns a name or a list of names as a list without duplicates."""
    try:
        names = msgspec.convert(config, Names)
    except msgspec.ValidationError:
        raise ProcedureError(f"{what} must be a name or a list of names") from None
    return [names] if isinstance(names, str) else list(dict.fromkeys(names))

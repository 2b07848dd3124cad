"""Checks the configuration map of a procedure. A key is obeyed or rejected, never ignored."""

import msgspec

from samyama._engine.procedures import Map, ProcedureError

__all__ = ["Options", "read_options"]


class Options(msgspec.Struct, rename="camel", forbid_unknown_fields=True):
    """Base class for options. Its fields are the configuration keys."""


def read_options[T: Options](config: Map | None, kind: type[T]) -> T:
    try:
        # JavaScript sends whole numbers as floats.
        return msgspec.convert(dict(config or {}), kind, strict=False)
    except msgspec.ValidationError as error:
        keys = ", ".join(field.encode_name for field in msgspec.structs.fields(kind))
        raise ProcedureError(f"invalid `config`: {error}. Valid keys are {keys}") from None

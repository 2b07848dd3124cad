"""Reads the layers of the configuration, merges them key by key, and checks the result against the schema.

A layer is a nested dictionary ``{section: {key: value}}``. Later layers win. The origin of each
value is kept, so that ``samyama config show --origin`` can name the file, variable or flag that set
it.
"""

import difflib
import os
import re
import tomllib
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any

import msgspec

from samyama._engine.config.schema import Settings, choices
from samyama._engine.config.validation import find_violations

__all__ = ["ENVIRONMENT_PREFIX", "ConfigError", "LoadedConfig", "from_mapping", "load"]

ENVIRONMENT_PREFIX = "SAMYAMA_"

Layer = dict[str, dict[str, Any]]


class ConfigError(Exception):
    """The configuration is wrong; the message names the key, where it was set, and the expected value."""


class LoadedConfig(msgspec.Struct, frozen=True):
    """The checked settings, and the origin of the value of each ``section.key``."""

    settings: Settings
    origins: dict[str, str]


def load(
    file: Path | None = None,
    environment: Mapping[str, str] | None = None,
    flags: Mapping[str, Any] | None = None,
) -> LoadedConfig:
    """Merge all layers and check them.

    Args:
        file: A TOML file. None means ``samyama.toml`` in the current directory, if there is one.
        environment: Environment variables. Defaults to ``os.environ``.
        flags: Values by ``section.key``; those that are None are ignored.

    Raises:
        ConfigError: there is an unknown key, a wrong type, a value out of bounds, or a
            conflict between settings.

    Example:
        >>> load(environment={}, flags={"listen.bolt": "127.0.0.1:17687"}).settings.listen.bolt
        '127.0.0.1:17687'
    """
    environment = os.environ if environment is None else environment
    given = {name: value for name, value in (flags or {}).items() if value is not None}
    return _merge(
        _file_layer(file), _environment_layer(environment), _mapping_layer(given, "command line")
    )


def from_mapping(values: Mapping[str, Any]) -> Settings:
    """Return the defaults with these values, by ``section.key``. Raises: ConfigError."""
    return _merge(_mapping_layer(values, "settings")).settings


def _merge(*layers: tuple[Layer, Any]) -> LoadedConfig:
    merged: Layer = {}
    origins = {f"{section}.{key}": "default" for section, keys in _known().items() for key in keys}
    for layer, origin in layers:
        for section, values in layer.items():
            for key, value in values.items():
                _require_known(section, key, origin(section, key))
                merged.setdefault(section, {})[key] = value
                origins[f"{section}.{key}"] = origin(section, key)
    try:
        settings = msgspec.convert(merged, Settings)
    except msgspec.ValidationError as error:
        raise ConfigError(_explain(str(error), origins)) from None
    for violation in find_violations(settings):
        raise ConfigError(violation)
    return LoadedConfig(settings, origins)


def _file_layer(file: Path | None) -> tuple[Layer, Any]:
    path = Path("samyama.toml") if file is None else file
    if file is None and not path.is_file():
        return {}, lambda *_: str(path)
    try:
        data = tomllib.loads(path.read_text("utf-8"))
    except OSError as error:
        raise ConfigError(f"{path}: cannot be read: {error.strerror}") from None
    except (tomllib.TOMLDecodeError, UnicodeDecodeError) as error:
        raise ConfigError(f"{path}: not valid TOML: {error}") from None
    for section, values in data.items():
        if not isinstance(values, dict):
            raise ConfigError(
                f"{path}: `{section}` is outside a section; write it as [section] and key = value"
            )
    return data, lambda *_: str(path)


def _environment_layer(environment: Mapping[str, str]) -> tuple[Layer, Any]:
    layer: Layer = {}
    for name, text in environment.items():
        if not name.startswith(ENVIRONMENT_PREFIX) or "__" not in name:
            continue
        section, key = name.removeprefix(ENVIRONMENT_PREFIX).lower().split("__", 1)
        _require_known(section, key, f"environment variable {name}")
        layer.setdefault(section, {})[key] = _parse_text(section, key, text)
    return layer, lambda section, key: f"{ENVIRONMENT_PREFIX}{section.upper()}__{key.upper()}"


def _mapping_layer(values: Mapping[str, Any], origin: str) -> tuple[Layer, Any]:
    layer: Layer = {}
    for name, value in values.items():
        section, key = name.split(".", 1)
        layer.setdefault(section, {})[key] = value
    return layer, lambda *_: origin


@cache
def _known() -> dict[str, dict[str, msgspec.inspect.Field]]:
    known: dict[str, dict[str, msgspec.inspect.Field]] = {}
    for section in msgspec.structs.fields(Settings):
        kind = msgspec.inspect.type_info(section.type)
        inner = kind.type if isinstance(kind, msgspec.inspect.Metadata) else kind
        assert isinstance(inner, msgspec.inspect.StructType), (
            f"section {section.name} is not a struct"
        )
        known[section.name] = {field.name: field for field in inner.fields}
    return known


def _require_known(section: str, key: str, origin: str) -> None:
    known = _known()
    if section not in known:
        similar = difflib.get_close_matches(section, known, 1)
        hint = (
            f"; did you mean `{similar[0]}`?"
            if similar
            else f"; valid sections are {', '.join(known)}"
        )
        raise ConfigError(f"{origin}: no section `{section}`{hint}")
    if key not in known[section]:
        similar = difflib.get_close_matches(key, known[section], 1)
        hint = (
            f"; did you mean `{section}.{similar[0]}`?"
            if similar
            else f"; valid keys are {', '.join(known[section])}"
        )
        raise ConfigError(f"{origin}: no key `{section}.{key}`{hint}")


def _parse_text(section: str, key: str, text: str) -> Any:
    """Convert the text of a variable to the type of the key: as TOML if that works, else as a string."""
    kind = _known()[section][key].type
    inner = kind.type if isinstance(kind, msgspec.inspect.Metadata) else kind
    if isinstance(inner, msgspec.inspect.StrType):
        return text
    try:
        return tomllib.loads(f"value = {text}")["value"]
    except tomllib.TOMLDecodeError:
        return text


def _explain(message: str, origins: dict[str, str]) -> str:
    """Turn msgspec's message into one with the name of the key and the origin of its value.

    msgspec's messages end in a path such as ``- at `$.raft.heartbeat_interval_ms` ``.
    """
    path = message.rpartition("`$.")[2].rstrip("`")
    name = ".".join(path.split("[")[0].split(".")[:2])
    what = message.split(" - at ")[0]
    if found := re.search(r"matching regex '(.*)'$", what):
        # List the allowed values instead of showing the regular expression.
        allowed = choices(found[1])
        what = f"write {' or '.join(allowed)}" if allowed else "write HOST:PORT"
    return f"{name}: {what} (set by {origins.get(name, 'default')})"

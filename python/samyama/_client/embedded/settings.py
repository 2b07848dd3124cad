"""The settings of an embedded database, whose defaults suit a single user's machine."""

from collections.abc import Iterator, Mapping
from os import PathLike, fspath
from pathlib import Path
from typing import Any, Literal

from msgspec.structs import replace

from samyama import _core
from samyama._base.directory import node_id_of
from samyama._engine.config.history_limits import read_history_limits
from samyama._engine.config.load import ConfigError, from_mapping
from samyama._engine.config.paths import with_absolute_paths
from samyama._engine.config.schema import RETENTION_MS_MAX, History, Listen, Settings

__all__ = ["LogLevel", "Options", "Overrides"]

LogLevel = Literal["off", "error", "warn", "info", "debug", "trace"]
Overrides = Settings | Mapping[str, Any] | None

_HISTORY_BYTES = 32 << 20
#: The prefixes of the settings that do not apply, and what to use instead.
_SERVER_SETTINGS = {
    ("node.id", "node.data_directory"): "the path",
    ("listen.", "advertise."): "Database.serve()",
    ("log.level",): "log_level",
    ("cluster.",): "`samyama server`",
}


class Options:
    """The validated arguments of :func:`samyama.open`, with absolute paths. Raises: ValueError."""

    def __init__(
        self, path: str | Path | None, settings: Overrides, read_only: bool, log_level: LogLevel
    ) -> None:
        self.path = Path(path).expanduser().absolute() if path and path != ":memory:" else None
        if read_only and self.path is None:
            raise ValueError("read_only needs the path of a database")
        self.read_only, self.log_level = read_only, log_level
        #: The history settings that default to those of the directory.
        self._inherited: list[str] = []
        if not isinstance(settings, Settings):
            overrides = dict(_flatten(settings or {}))
            self._inherited = [
                key for key in History.__struct_fields__ if f"history.{key}" not in overrides
            ]
            settings = _with_defaults(overrides)
        # After a fork, a child of a process that has used RocksDB hangs when it exits.
        if settings.storage.log != "files":
            raise ValueError(
                "storage.log does not apply to an embedded database; use `samyama log move --to files`"
            )
        self.settings = with_absolute_paths(settings)

    def settings_for(self, directory: Path | None) -> Settings:
        """Return the complete settings of a node in ``directory``, or in memory."""
        settings = self.settings
        node, history = replace(settings.node, id=1, data_directory=""), settings.history
        if directory:
            node = replace(
                node, id=node_id_of(directory) or 1, data_directory=str(directory.resolve())
            )
            defaults = _history_defaults(directory).items()
            history = replace(
                history,
                **{key: value for key, value in defaults if key in self._inherited},
            )
        listen = Listen(bolt="", peer="127.0.0.1:0", http="")
        log = replace(settings.log, level=self.log_level)
        return replace(settings, node=node, history=history, listen=listen, log=log)


def _flatten(settings: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    for name, value in settings.items():
        if "." in name:
            yield name, fspath(value) if isinstance(value, PathLike) else value
        elif isinstance(value, Mapping):
            yield from _flatten({f"{name}.{key}": item for key, item in value.items()})
        else:
            raise ValueError(
                f"settings: `{name}` needs its section, as in `limits.query_timeout_ms`"
            )


def _with_defaults(overrides: dict[str, Any]) -> Settings:
    for name in overrides:
        for prefixes, alternative in _SERVER_SETTINGS.items():
            if name.startswith(prefixes):
                raise ValueError(
                    f"{name} does not apply to an embedded database; use {alternative}"
                )
    try:
        settings = from_mapping(overrides)
    except ConfigError as error:
        raise ValueError(str(error)) from None
    if "limits.query_memory_bytes_max" in overrides:
        return settings
    query_bytes = _core.memory_limit_bytes(settings.limits.memory_bytes_max) // 2
    return replace(settings, limits=replace(settings.limits, query_memory_bytes_max=query_bytes))


def _history_defaults(directory: Path) -> dict[str, int]:
    """Opening a directory must not evict the history that a server, or an earlier open, has kept."""
    bytes_max, unarchived_bytes_max = read_history_limits(directory) or (0, 0)
    return {
        "bytes_max": max(bytes_max, _HISTORY_BYTES),
        "unarchived_bytes_max": max(unarchived_bytes_max, History().unarchived_bytes_max),
        "retention_ms": RETENTION_MS_MAX,
    }

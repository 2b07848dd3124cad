"""Resolves the paths in the settings once, so that a later change of the working directory cannot redirect them."""

import os
from pathlib import Path
from typing import Any

from msgspec.structs import asdict, replace

from samyama._engine.config.schema import Settings

__all__ = ["with_absolute_paths"]


def with_absolute_paths(settings: Settings) -> Settings:
    """Return the settings with absolute paths. The name of such a setting ends in ``file`` or ``directory``."""
    sections = {
        name: replace(
            section, **{key: _resolve_section(key, value) for key, value in asdict(section).items()}
        )
        for name, section in asdict(settings).items()
    }
    return replace(settings, **sections)


def _resolve_section(key: str, value: Any) -> Any:
    match key.rpartition("_")[2]:
        case "directory" if value:
            return os.path.realpath(value)
        case "file" if value:
            # Symlinks are not resolved: certificates and secrets are rotated by retargeting them.
            return str(Path(value).absolute())
        case "modules":
            return tuple(os.path.realpath(name) if name.endswith(".py") else name for name in value)
    return value

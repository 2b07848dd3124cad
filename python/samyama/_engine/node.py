"""Starts the node of a server or of an embedded database."""

from pathlib import Path

import msgspec

from samyama._base.directory import check_not_foreign
from samyama._core import Node
from samyama._engine import CONSOLE
from samyama._engine.config.history_limits import write_history_limits
from samyama._engine.config.schema import Settings

__all__ = ["start_node"]


def start_node(
    settings: Settings, procedures: object, compilers: object = None, *, read_only: bool = False
) -> Node:
    """Raises: ValueError: the settings are invalid. OSError: the data directory or a port cannot be used."""
    if directory := settings.node.data_directory:
        check_not_foreign(Path(directory))
    document = msgspec.json.encode(settings).decode()
    node = Node.start(document, procedures, CONSOLE, compilers, read_only=read_only)
    if directory and not read_only:
        try:
            write_history_limits(Path(directory), settings.history)
        except OSError:
            node.stop(False)
            raise
    return node

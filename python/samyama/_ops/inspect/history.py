"""Verifies the checksums of a history file (``docs/format/history.md``)."""

from pathlib import Path

from samyama._ops.inspect.corruption import Corruption
from samyama._ops.inspect.cursor import Cursor

__all__ = ["verify_history_file"]


def verify_history_file(file: Path) -> None:
    """Raises: Corruption."""
    cursor = Cursor(file.read_bytes(), file, 0)

    if cursor.block("the header").take(9) != b"SAMYHSEG\x01":
        raise Corruption(file, 0, "not a history file in a supported format")
    for _ in range(cursor.block("the table").u32()):
        cursor.block("a segment")

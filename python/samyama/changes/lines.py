"""Prints each change as a line of JSON."""

import os
import stat
from pathlib import Path
from typing import BinaryIO

from samyama._base.directory import create_durable, sync_directory, sync_file
from samyama._client.convert.json_values import encode_json
from samyama.changes.change import Change

__all__ = ["LinesSink"]


class LinesSink:
    """Delivers at least once: the position is stored after the lines are written."""

    def __init__(self, out: BinaryIO, position_file: Path | None) -> None:
        self._out, self._file = out, position_file

    def stored_position(self) -> str | None:
        if self._file is None or not self._file.exists():
            return None
        return self._file.read_text("ascii", "replace").strip()

    def write(self, changes: list[Change], position: str) -> None:
        for id, tx_id, seq, metadata, event in changes:
            line = {"id": id, "txId": tx_id, "seq": seq, "metadata": metadata, "event": event}
            self._out.write(encode_json(line) + b"\n")
        self._out.flush()
        if self._file is None:
            return
        if stat.S_ISREG(os.fstat(self._out.fileno()).st_mode):
            sync_file(self._out.fileno())
        temporary = self._file.with_name(f"{self._file.name}.part")
        with create_durable(temporary, may_exist=True) as file:
            file.write(f"{position}\n".encode())
        temporary.replace(self._file)
        sync_directory(self._file.parent)

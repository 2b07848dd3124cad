"""Decides what happens to the rows that an import rejects."""

import json
import threading
from collections.abc import Collection
from io import TextIOWrapper
from pathlib import Path
from typing import IO

from samyama._base.directory import create_private
from samyama._transfer.errors import BadInput

__all__ = ["Rejects", "RejectsFile"]

#: A failing import continues for this many rejected rows, so that several errors can be fixed at once.
EXCESS_MAX = 1000


class Rejects:
    """Fails the import at the first rejected row."""

    def add(self, path: Path, row: int, reason: str, content: object, kind: str = "other") -> bool:  # noqa: ARG002
        """Record a row, and return whether the import should continue."""
        raise BadInput(_describe(path, row, reason))

    def check(self) -> None:
        """Raises: BadInput: more rows were rejected than are tolerated."""


class RejectsFile(Rejects):
    """A thread-safe log of rejected rows, as JSON lines. The file is created on the first one.

    Rows whose reason is of a kind in ``skipped_kinds`` are listed, but do not count against ``tolerated``.
    """

    def __init__(self, path: Path, tolerated: int, skipped_kinds: Collection[str]) -> None:
        self.path, self.tolerated, self._skipped_kinds = path, tolerated, skipped_kinds
        #: The number of logged rows, and how many count against ``tolerated``.
        self.count = self._bad = 0
        self._first = ""
        self._file: IO[str] | None = None
        self._lock = threading.Lock()

    def add(self, path: Path, row: int, reason: str, content: object, kind: str = "other") -> bool:
        record = {"file": str(path), "row": row, "reason": reason, "content": content}
        with self._lock:
            if self._file is None:
                self._file = TextIOWrapper(create_private(self.path, may_exist=True), "utf-8")
            print(json.dumps(record, ensure_ascii=False, default=_text), file=self._file)
            self.count += 1
            if kind not in self._skipped_kinds:
                self._bad += 1
                self._first = self._first or _describe(path, row, reason)
            return self._bad < self.tolerated + EXCESS_MAX

    def check(self) -> None:
        if self._bad > self.tolerated:
            more = " or more" if self._bad >= self.tolerated + EXCESS_MAX else ""
            raise BadInput(
                f"{self._first}\nRejected rows: {self._bad:,}{more}, listed in {self.path}."
                f" --bad-tolerance allows {self.tolerated:,}"
            )

    def close(self) -> None:
        if self._file is not None:
            self._file.close()


def _describe(path: Path, row: int, reason: str) -> str:
    return f"{path}, row {row}: {reason}"


def _text(value: object) -> str:
    return value.decode("utf-8", "backslashreplace") if isinstance(value, bytes) else str(value)

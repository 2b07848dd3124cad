"""The exceptions for unreadable files."""

from pathlib import Path

from samyama.errors import CheckFailed, Rejected

__all__ = ["Corruption", "UnsupportedVersion"]


class Corruption(CheckFailed):
    """A file does not conform to its format.

    Attributes: file, offset (bytes from the start of the file), what (a description).
    """

    def __init__(self, file: Path | str, offset: int, what: str) -> None:
        super().__init__(f"{file}, offset {offset}: {what}")
        self.file, self.offset, self.what = Path(file), offset, what

    def __reduce__(self) -> tuple[type[Corruption], tuple[Path, int, str]]:
        return type(self), (self.file, self.offset, self.what)


class UnsupportedVersion(Rejected):
    """A file is intact, but another release wrote it."""

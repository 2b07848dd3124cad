"""The errors that several sources and sinks share."""

from samyama.errors import CheckFailed

__all__ = ["ChecksumMismatch", "CorruptBackup", "BadInput"]


class CorruptBackup(CheckFailed):
    """A backup or an archive is corrupt or incomplete."""


class BadInput(CheckFailed):
    """The source contains data that cannot be loaded."""


class ChecksumMismatch(CorruptBackup):
    """A file was damaged after it was written."""

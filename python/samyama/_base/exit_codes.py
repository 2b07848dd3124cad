"""The exit codes of all commands. ``docs/reference/cli.md`` lists them with their meanings."""

from __future__ import annotations

from enum import IntEnum

__all__ = ["Exit"]


class Exit(IntEnum):
    """The exit codes; ``MEANINGS`` explains each."""

    DONE = 0
    NO = 1
    WRONG_USE = 2
    UNREACHABLE = 3
    REFUSED = 4
    UNKNOWN = 5
    DISK_FAILED = 6
    BUG = 70


MEANINGS = {
    Exit.DONE: "Success.",
    Exit.NO: "A check failed (unhealthy, different, corrupt), or the command timed out or was interrupted.",
    Exit.WRONG_USE: "Invalid option, argument or configuration.",
    Exit.UNREACHABLE: "A server is unreachable.",
    Exit.REFUSED: "Rejected: a login or statement failed, or a directory is corrupt or in use.",
    Exit.UNKNOWN: "The outcome is unknown or incomplete. Check before you retry.",
    Exit.DISK_FAILED: "The node stopped because its disk failed.",
    Exit.BUG: "Internal error. Please report it.",
}

"""The exit codes of all commands. ``docs/reference/cli.md`` lists them with their meanings."""

from enum import IntEnum

__all__ = ["Exit"]


class Exit(IntEnum):
    """The exit codes; ``MEANINGS`` explains each."""

    OK = 0
    FAILED = 1
    USAGE = 2
    UNREACHABLE = 3
    REJECTED = 4
    UNKNOWN = 5
    DISK_FAILED = 6
    BUG = 70


MEANINGS = {
    Exit.OK: "Success.",
    Exit.FAILED: "A check failed (unhealthy, different, corrupt), or the command timed out or was interrupted.",
    Exit.USAGE: "Invalid option, argument or configuration.",
    Exit.UNREACHABLE: "A server is unreachable.",
    Exit.REJECTED: "Rejected: a login or statement failed, or a directory is corrupt or in use.",
    Exit.UNKNOWN: "The outcome is unknown or incomplete. Check before you retry.",
    Exit.DISK_FAILED: "The node stopped because its disk failed, or its data conflicts with the cluster's.",
    Exit.BUG: "Internal error. Please report it.",
}

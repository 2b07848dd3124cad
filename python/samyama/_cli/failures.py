"""Maps exceptions to exit codes. Commands raise, and the root command reports."""

import traceback
from collections.abc import Iterator
from contextlib import contextmanager

from samyama._base.exit_codes import Exit
from samyama._cli.output import echo
from samyama._engine.config import ConfigError
from samyama.errors import CheckFailed, OutcomeUnknown, SamyamaError

__all__ = ["DiskFailed", "NodeFailed", "describe", "exit_code", "on_failure", "report"]


class DiskFailed(Exception):
    """A running node stopped because of an I/O error."""


class NodeFailed(Exception):
    """A running node stopped because of a bug in the engine. Its log has the backtrace."""


#: The first match wins. Any other exception is a bug.
_EXIT_CODES: dict[type[BaseException], Exit] = {
    DiskFailed: Exit.DISK_FAILED,
    NodeFailed: Exit.BUG,
    OutcomeUnknown: Exit.UNKNOWN,
    ConnectionError: Exit.UNREACHABLE,
    CheckFailed: Exit.FAILED,
    TimeoutError: Exit.FAILED,
    KeyboardInterrupt: Exit.FAILED,
    ConfigError: Exit.USAGE,
    FileExistsError: Exit.USAGE,
    SamyamaError: Exit.REJECTED,
    OSError: Exit.REJECTED,
}


def exit_code(error: BaseException) -> Exit:
    return next((code for kind, code in _EXIT_CODES.items() if isinstance(error, kind)), Exit.BUG)


def report(command: str | None, error: BaseException) -> Exit:
    """Print the error that ends a command, and return its exit code."""
    message = describe(error)
    if not isinstance(error, tuple(_EXIT_CODES)):
        echo("".join(traceback.format_exception(error)), err=True, nl=False)
        message = "this is a bug; please report it with the lines above and the command"
    echo(f"samyama {command}: {message}", err=True)
    return exit_code(error)


def describe(error: BaseException) -> str:
    """Return the message of an expected error, with its notes."""
    lines = [str(error) or "interrupted", *getattr(error, "__notes__", ())]
    if isinstance(error, OSError) and error.strerror:
        lines[0] = (
            error.strerror if error.filename is None else f"{error.filename}: {error.strerror}"
        )
    if (
        isinstance(error, SamyamaError)
        and error.retryable
        and not isinstance(error, ConnectionError)
    ):
        lines.append(f"The command may succeed if you run it again ({error.code}).")
    return "\n".join(lines)


@contextmanager
def on_failure(note: str) -> Iterator[None]:
    """Add a note such as "Nothing was imported." to any error whose outcome is known."""
    try:
        yield
    except BaseException as error:
        if exit_code(error) not in (Exit.UNKNOWN, Exit.BUG):
            error.add_note(note)
        raise

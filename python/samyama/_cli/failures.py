"""Maps exceptions to exit codes. Commands raise, and the root command reports."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from samyama._base.exit_codes import Exit
from samyama._engine.config import ConfigError
from samyama.errors import CheckFailed, OutcomeUnknown, SamyamaError

__all__ = ["describe", "exit_code", "on_failure"]

#: The first match wins. Any other exception is a bug.
_EXIT_CODES: dict[type[BaseException], Exit] = {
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

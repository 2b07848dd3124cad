"""Reads the shell's input from a terminal, with prompt, history, completion and Ctrl-C."""

from __future__ import annotations

import os
import re
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from samyama._base.directory import make_private_directory
from samyama._base.escaping import printable
from samyama._cli.shell.commands import COMMANDS, ExitShell
from samyama._cli.shell.completion import complete
from samyama._cli.shell.shell import Shell, StatementFailed
from samyama._cypher.passwords import may_set_password
from samyama._cypher.statements import Splitter
from samyama.errors import SamyamaError

if TYPE_CHECKING:
    from types import ModuleType

__all__ = ["history_file", "run_terminal"]

HISTORY_LINES_MAX = 10_000
#: Matches an entry that mentions a password, or sets a parameter: any parameter may be used as a password later.
_PRIVATE = re.compile(r"""passw|=>|\bparams?\s*\{|:param\s|^\s*:(?!auto|source).*['"{]""", re.I)


def history_file() -> Path:
    """Return ``$XDG_STATE_HOME/samyama/shell_history``, by default below ``~/.local/state``."""
    state = os.environ.get("XDG_STATE_HOME")
    return (Path(state) if state else Path.home() / ".local/state") / "samyama/shell_history"


def run_terminal(shell: Shell) -> None:
    """Read and run statements until the user exits."""
    lines = _LineEditor(shell)
    shell.history = lines if lines.can_edit else None
    splitter = Splitter()
    entry = ""
    while True:
        try:
            if not splitter.pending:
                shell.choose_database()
            line = input(_prompt(shell, splitter))
        except EOFError:
            print()
            return
        except KeyboardInterrupt:
            print()
            splitter.drop()
            entry = ""
            continue
        entry = f"{entry}\n{line}" if entry else line
        try:
            for statement in splitter.feed(line + "\n"):
                shell.run(statement)
        except StatementFailed:
            # Already reported. Skip the rest of the line.
            splitter.drop()
        except KeyboardInterrupt:
            # Ctrl-C came between two statements of one line.
            shell.warn("cancelled")
            splitter.drop()
        except ExitShell:
            lines.add_history(entry)
            return
        if not splitter.pending:
            lines.add_history(entry)
            entry = ""


def _prompt(shell: Shell, splitter: Splitter) -> str:
    sign = "#" if shell.transaction is not None else ">"
    as_of = "" if shell.as_of is None else f"@{shell.as_of}"
    prompt = f"{printable((shell.database or '') + as_of)}{sign} "
    return prompt if not splitter.pending else " " * (len(prompt) - 2) + "| "


class _LineEditor:
    """Line editing and history, if the platform has them. A multi-line statement is one history entry."""

    def __init__(self, shell: Shell) -> None:
        self._shell = shell
        self._file = history_file()
        self._found: list[str] = []
        self._readline = self._set_up()

    def _set_up(self) -> ModuleType | None:
        try:
            import readline
        except ImportError:
            return None
        try:
            make_private_directory(self._file.parent)
            readline.read_history_file(self._file)
        except OSError:
            pass  # There is no history yet, or it cannot be stored. The shell works without it.
        readline.set_history_length(HISTORY_LINES_MAX)
        readline.set_auto_history(False)
        readline.set_completer_delims(" \t\n()[]{},;=<>+-*/%^")
        readline.set_completer(self._complete)
        is_libedit = "libedit" in (readline.__doc__ or "")
        readline.parse_and_bind("bind ^I rl_complete" if is_libedit else "tab: complete")
        return readline

    @property
    def can_edit(self) -> bool:
        """True if this platform has line editing, and so a history."""
        return self._readline is not None

    def entries(self) -> list[str]:
        """Return the history, the oldest entry first."""
        if self._readline is None:
            return []
        count = self._readline.get_current_history_length()
        return [self._readline.get_history_item(at + 1) for at in range(count)]

    def clear(self) -> None:
        """Clear the history and its file."""
        if self._readline is not None:
            self._readline.clear_history()
            with suppress(OSError):
                self._readline.write_history_file(self._file)

    def add_history(self, entry: str) -> None:
        """Add an entry to the history, and save it unless it may contain a password."""
        if self._readline is None or not entry.strip():
            return
        if may_set_password(entry) or _PRIVATE.search(entry):
            return
        self._readline.add_history(" ".join(entry.split("\n")))
        try:
            self._readline.write_history_file(self._file)
            self._file.chmod(0o600)
        except OSError:
            pass  # The shell works without a stored history.

    def _complete(self, _: str, state: int) -> str | None:
        assert self._readline is not None, "readline calls this"
        if state == 0:
            before = self._readline.get_line_buffer()[: self._readline.get_endidx()]
            word = before[self._readline.get_begidx() :]
            try:
                found = complete(before, self._shell.names(), COMMANDS)
            except SamyamaError, OSError:
                found = []
            # Readline has its own word boundaries, so it may replace more or less than the completed word.
            self._found = _fit(word, found)
        return self._found[state] if state < len(self._found) else None


def _fit(word: str, found: list[str]) -> list[str]:
    """Adapt candidates to readline's word boundaries, for example ``p:Per`` when a label is completed.

    >>> _fit("p:Per", ["Person"])
    ['p:Person']
    """
    for cut in range(len(word) + 1):
        tail = word[cut:]
        if found and all(match.lower().startswith(tail.lower()) for match in found):
            return [word[:cut] + match for match in found]
    return found

"""Splits input into Cypher statements, which end with ``;``, and commands, which are lines that begin with ``:``.

There are two exceptions. ``exit``, ``quit`` and ``help`` need no colon, and ``:auto`` is followed
by a Cypher statement and ends with it.

A semicolon inside a string, a quoted name or a comment does not end a statement. This module does no other parsing.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass

__all__ = ["Splitter", "Statement"]

#: The start of a string, quoted name or comment, which may contain a semicolon, or a semicolon that
#: ends a statement.
_OPENING = re.compile(r"['\"`;]|//|/\*")
_CLOSING = {
    "'": re.compile(r"(?:[^'\\]|\\.)*'", re.DOTALL),
    '"': re.compile(r'(?:[^"\\]|\\.)*"', re.DOTALL),
    "`": re.compile(r"[^`]*`"),
    "//": re.compile(r"[^\r\n]*[\r\n]"),
    "/*": re.compile(r".*?\*/", re.DOTALL),
}
#: The spaces and comments that may precede a statement.
_LEADING_TRIVIA = re.compile(r"(?:\s|//[^\r\n]*[\r\n]|/\*.*?\*/)*", re.DOTALL)
_BARE_COMMAND = re.compile(r"(exit|quit|help)\s*;?\s*\Z", re.IGNORECASE)
_PREFIX = re.compile(r":auto\b")
_NOTHING = re.compile(r"(?:\s|//[^\r\n]*(?:[\r\n]|\Z)|/\*.*?\*/)*\Z", re.DOTALL)


@dataclass(frozen=True)
class Statement:
    """A statement without its semicolon. ``line`` is the line on which it begins in the whole input, counted from 1."""

    text: str
    line: int
    is_command: bool = False


class Splitter:
    """Receives text in pieces and returns each statement when it is complete.

    >>> splitter = Splitter()
    >>> [s.text for s in splitter.feed("RETURN ';' AS x; RETURN 2")]
    ["RETURN ';' AS x"]
    >>> splitter.pending
    True
    >>> [s.text for s in splitter.feed("; ")]
    ['RETURN 2']
    """

    def __init__(self) -> None:
        self._text = ""
        self._line = 1

    @property
    def pending(self) -> bool:
        """True if a statement has begun and is not complete."""
        return _NOTHING.match(self._text) is None

    def feed(self, text: str) -> Iterator[Statement]:
        """Add text, and yield the statements that are complete now."""
        self._text += text
        while (found := self._next()) is not None:
            if found.text:
                yield found

    def finish(self) -> Statement | None:
        """End the input. Return what is left as a statement that lacks its semicolon, or None if nothing is left."""
        rest, self._text = self._text, ""
        if _NOTHING.match(rest):
            return None
        begin = self._begin(rest)
        if (command := _command(rest[begin:])) is not None:
            return Statement(command, self._line + rest.count("\n", 0, begin), True)
        return Statement(rest.strip(), self._line_of(rest))

    def drop(self) -> None:
        """Discard the incomplete statement."""
        self._text = ""

    def _next(self) -> Statement | None:
        begin = self._begin(self._text)
        line, newline, _ = self._text[begin:].partition("\n")
        if (command := _command(line)) is not None and not _PREFIX.match(command):
            if not newline:
                return None
            at = self._line + self._text.count("\n", 0, begin)
            self._take(begin + len(line) + 1)
            return Statement(command, at, True)
        end = self._end()
        if end is None:
            return None
        text, at = self._text[: end - 1], self._line_of(self._text)
        self._take(end)
        if (command := _command(text[begin:])) is not None:
            return Statement(command, at, True)
        return Statement("" if _NOTHING.match(text) else text.strip(), at)

    def _take(self, end: int) -> None:
        self._line += self._text.count("\n", 0, end)
        self._text = self._text[end:]

    @staticmethod
    def _begin(text: str) -> int:
        """Return the offset after the spaces and comments at the start of ``text``."""
        before = _LEADING_TRIVIA.match(text)
        return before.end() if before else 0

    def _line_of(self, text: str) -> int:
        return self._line + text[: len(text) - len(text.lstrip())].count("\n")

    def _end(self) -> int | None:
        """Return the offset after the semicolon that ends the first statement, or None if there is none."""
        at = 0
        while opening := _OPENING.search(self._text, at):
            if opening[0] == ";":
                return opening.end()
            closing = _CLOSING[opening[0]].match(self._text, opening.end())
            if closing is None:
                return None
            at = closing.end()
        return None


def _command(text: str) -> str | None:
    """Return the command in ``text``, with its colon, or None if it is Cypher.

    >>> _command(":begin;"), _command("exit"), _command("MATCH (exit)")
    (':begin', ':exit', None)
    """
    text = text.strip()
    if word := _BARE_COMMAND.match(text):
        return f":{word[1].lower()}"
    return text.rstrip(";").rstrip() if text.startswith(":") else None

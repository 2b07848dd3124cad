"""Escapes names and other data, so that they cannot act as code in a statement or on a terminal."""

from __future__ import annotations

import re

__all__ = ["printable", "quoted_name"]

#: The control characters except tab and line feed, and those that change the direction of the text behind them.
_CONTROLS = r"\x00-\x08\x0b-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069"
_ON_A_TERMINAL = re.compile(f"[{_CONTROLS}]")
_IN_A_NAME = re.compile(rf"[{_CONTROLS}\t\n\\]")


def _escape(found: re.Match[str]) -> str:
    return f"\\u{ord(found[0]):04X}"


def printable(text: str) -> str:
    r"""Return the text with escapes in place of control characters. JSON and Cypher keep their meaning.

    >>> print(printable("\x1b[2J"))
    \u001B[2J
    """
    return _ON_A_TERMINAL.sub(_escape, text)


def quoted_name(name: str) -> str:
    r"""Return a name between backticks, so that it is read as that one name whatever it contains.

    Backslashes are escaped, because Neo4j reads ``\u0060`` as a backtick that ends the name.

    >>> print(quoted_name(r"a`\u0060"))
    `a``\u005Cu0060`
    """
    return "`" + _IN_A_NAME.sub(_escape, name).replace("`", "``") + "`"

"""Escapes names and other data, so that they cannot act as code in a statement or on a terminal."""

__all__ = ["printable", "quoted_name"]

#: Control characters other than tab and line feed, and bidirectional text controls.
_CONTROLS = (
    *range(0x09),
    *range(0x0B, 0x20),
    *range(0x7F, 0xA0),
    *range(0x202A, 0x202F),
    *range(0x2066, 0x206A),
)


def _escapes(*codes: int) -> dict[int, str]:
    """Return a table for ``str.translate``, which unlike ``re.sub`` makes no object for each escape."""
    return {code: f"\\u{code:04X}" for code in codes}


_TERMINAL_ESCAPES = _escapes(*_CONTROLS)
_NAME_ESCAPES = _escapes(*_CONTROLS, *b"\t\n\\") | {ord("`"): "``"}


def printable(text: str) -> str:
    r"""Return the text with escapes in place of control characters. JSON and Cypher keep their meaning.

    >>> print(printable("\x1b[2J"))
    \u001B[2J
    """
    return text.translate(_TERMINAL_ESCAPES)


def quoted_name(name: str) -> str:
    r"""Return a name between backticks, so that it is read as that one name whatever it contains.

    Backslashes are escaped, because Neo4j reads ``\u0060`` as a backtick that ends the name.

    >>> print(quoted_name(r"a`\u0060"))
    `a``\u005Cu0060`
    """
    return f"`{name.translate(_NAME_ESCAPES)}`"

"""Validates the quoting of a CSV file, as neo4j-admin does.

pyarrow accepts any quotes: it reads ``"a"b`` as ``ab``, and an unterminated quote consumes the rest of the file.
"""

import codecs
import re
from typing import IO

from samyama._transfer.errors import BadInput

__all__ = ["check_quotes"]


def check_quotes(
    stream: IO[bytes], delimiter: str, quote: str, *, multiline: bool, block_bytes: int
) -> bytes:
    """Read the whole stream, and return its last two bytes. A quoted field may be ``block_bytes`` long.

    Raises: BadInput: a quoted field is unterminated, continues after its closing quote, or has a line break although
        ``multiline`` is false. The message names the line on which it begins.
    """
    q, ends = re.escape(quote), re.escape(delimiter) + r"\r\n"
    inside = f"[^{q}]*+" if multiline else rf"[^{q}\r\n]*+"
    opened = f"{q}{inside}(?:{q}{q}{inside})*"
    # A quote that does not begin a field is an ordinary character.
    valid = re.compile(f"(?:[^{q}]++|(?<![{ends}]){q}|{opened}{q}(?=[{ends}]))*".encode())
    open_quote = re.compile(opened.encode())
    # The first byte of `text` has been checked already. It determines whether a field begins after it.
    text, line, block = b"\n", 1, stream.read(block_bytes).removeprefix(codecs.BOM_UTF8)
    ending = b""
    while True:
        ending = (ending + block[-2:])[-2:]
        text += block or b"\n"
        at = _end(valid, text, 1) if quote.encode() in text else len(text)
        line += _line_breaks(text[:at]) - _line_breaks(text[:1])
        text = text[at - 1 :]
        if len(text) > 1:
            after = text[_end(open_quote, text, 1) :][:2]
            if after.startswith((b"\r", b"\n")):
                reason = "a field has a line break: close its quote, or use --multiline-fields"
                raise BadInput(f"line {line}: {reason}")
            if len(after) == 2:
                reason = "a field continues after its closing quote: escape a quote by doubling it"
                raise BadInput(f"line {line}: {reason}")
            if not block or len(text) > block_bytes:
                raise BadInput(f"line {line}: unterminated quoted field")
        if not block:
            return ending
        block = stream.read(block_bytes)


def _end(pattern: re.Pattern[bytes], text: bytes, start: int) -> int:
    found = pattern.match(text, start)
    return found.end() if found else start


def _line_breaks(text: bytes) -> int:
    return text.count(b"\n") + text.count(b"\r") - text.count(b"\r\n")

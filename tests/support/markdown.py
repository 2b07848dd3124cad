"""Runs the fenced blocks of Markdown pages as tests.

An executable block, such as a query, is followed by its result blocks. `with_results` runs a page and replaces the
results, preserving everything else byte for byte. `compare` checks that output against the page, or saves it with
``--update``.
"""

import difflib
import re
import textwrap
from collections.abc import Callable, Collection
from dataclasses import dataclass
from pathlib import Path

__all__ = ["Block", "blocks", "compare", "read", "statements", "with_results"]

_BLOCK = re.compile(r"^( *)```([\w-]*)([^\n]*)\n(.*?)^\1```$", re.MULTILINE | re.DOTALL)
_OPENING = re.compile(r"^ *```", re.MULTILINE)


@dataclass(frozen=True)
class Block:
    """A fenced block. Its text has no indentation, and each of its lines ends with a newline."""

    language: str
    text: str
    #: The text after the language, for example `` file=shop.py``.
    options: str = ""
    indentation: str = ""
    #: The number of the first line of the text in the page, from 1.
    line: int = 0

    def __str__(self) -> str:
        return f"```{self.language}{self.options}\n{self.text}```"


def read(path: Path) -> list[str | Block]:
    """Splits a page into prose and blocks.

    Raises: ValueError: a block is not terminated.
    """
    page = path.read_text("utf-8")
    parts: list[str | Block] = []
    offset = 0
    for match in _BLOCK.finditer(page):
        indentation, language, options, text = match.groups()
        text = re.sub(f"^{indentation}", "", text, flags=re.MULTILINE)
        line = page.count("\n", 0, match.start(4)) + 1
        block = Block(language, text, options, indentation, line)
        parts += [page[offset : match.start()], block]
        offset = match.end()
    if opening := _OPENING.search(page, offset):
        line = page.count("\n", 0, opening.start()) + 1
        raise ValueError(f"{path}:{line}: unterminated block")
    return [*parts, page[offset:]]


def blocks(path: Path, language: str) -> list[str]:
    """Returns the contents of all blocks of a page in one language."""
    return [
        part.text for part in read(path) if isinstance(part, Block) and part.language == language
    ]


def statements(text: str) -> list[str]:
    """Splits the text of a block into Cypher statements. Each ends with a semicolon at the end of a line."""
    parts = re.split(r";\s*$", text, flags=re.MULTILINE)
    return [part.strip() for part in parts if part.strip()]


def with_results(path: Path, results: Collection[str], run: Callable[[Block], list[Block]]) -> str:
    """Runs the blocks of a page, and returns the updated page.

    `run` returns the block and its new results. `results` lists the languages of result blocks.
    """
    parts: list[str] = []
    for part in read(path):
        if isinstance(part, str):
            parts.append(part)
        elif part.language in results and not parts[-1].strip():
            parts.pop()
        else:
            text = "\n".join(map(str, run(part)))
            parts.append(textwrap.indent(text, part.indentation))
    return "".join(parts)


def compare(path: Path, actual: str, update: bool) -> None:
    """Fails with a diff if the page is out of date. With `update`, rewrites the page instead."""
    if update:
        path.write_text(actual, "utf-8")
        return
    original = path.read_text("utf-8")
    difference = difflib.unified_diff(
        original.splitlines(), actual.splitlines(), "expected", "actual", lineterm=""
    )
    assert actual == original, (
        f"{path.name} has changed; if this is intended, run `make fix` and review the diff\n"
        + "\n".join(difference)
    )

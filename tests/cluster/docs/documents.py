"""Parses documentation pages into executable blocks and commands.

A fenced block is run by its language:

- ``python``: executed, all blocks of a page in one namespace, in an empty directory.
- ``console``: lines that begin with ``$ `` are commands; what follows is their output, in which ``...`` stands for
  anything. Without output only success is checked. ``# exit N`` after a command: it exits with that code.
- ``cypher``: executed on a separate database for each page.
- ``toml``: has to be a valid configuration; ``json`` has to parse.
- ``sh``: not executed (it runs on other machines, or does not end); its ``samyama`` commands and options must exist.
- anything else, or nothing: ignored.

``file=NAME`` after the language: the block is written to that file in the page's directory, and not run.

A page declares what it needs in a comment, ``<!-- needs: node -->`` or ``<!-- needs: cluster -->``: a real one, whose
addresses replace those that the page shows (ports 7687 and 7474; 7697 and 7484, 7707 and 7494 for the nodes two and
three). ``<!-- run by: PATH -->`` leaves a page to that test, which provides more than a cluster.
``<!-- not run: REASON -->`` before a block skips it.
"""

import re
from dataclasses import dataclass, field
from pathlib import Path

from tests.support import markdown

__all__ = ["PORTS", "Block", "Page"]

#: The Bolt and HTTP ports that pages use for nodes 1, 2 and 3.
PORTS = (("7687", "7474"), ("7697", "7484"), ("7707", "7494"))

_FILE = re.compile(r" file=(\S+)")
_NEEDS = re.compile(r"<!-- needs: (node|cluster) -->")
_RUN_BY = re.compile(r"<!-- run by: (\S+) -->")
_NOT_RUN = re.compile(r"<!-- not run: (.+) -->")


@dataclass(frozen=True)
class Block:
    """A fenced block. ``line`` is its first line, from 1, and ``file`` is where it is written."""

    language: str
    text: str
    line: int
    skip_reason: str | None = None
    file: str | None = None


@dataclass
class Page:
    """A Markdown file."""

    path: Path
    blocks: list[Block] = field(default_factory=list)
    needs: str | None = None
    run_by: str | None = None

    @classmethod
    def read(cls, path: Path) -> Page:
        """Raises: ValueError: a fence is not closed."""
        page = cls(path)
        prose = ""
        for part in markdown.read(path):
            if isinstance(part, str):
                prose = part
                if needs := _NEEDS.search(prose):
                    page.needs = needs[1]
                if run_by := _RUN_BY.search(prose):
                    page.run_by = run_by[1]
                continue
            skip, file = _NOT_RUN.search(prose), _FILE.match(part.options)
            page.blocks.append(
                Block(
                    part.language,
                    part.text,
                    part.line,
                    skip[1] if skip else None,
                    file[1] if file else None,
                )
            )
        return page


@dataclass(frozen=True)
class ConsoleCommand:
    """A console command and its expected output."""

    line: str
    expected: str
    exit_code: int
    line_number: int


def commands(block: Block) -> list[ConsoleCommand]:
    """The commands of a ``console`` block; a ``\\`` continues a line."""
    parsed: list[ConsoleCommand] = []
    output: list[str] = []
    current: tuple[str, int] | None = None

    def close() -> None:
        nonlocal current
        if current is not None:
            line, line_number = current
            code = re.search(r"\s+# exit (\d+)$", line)
            text = line[: code.start()] if code else line
            parsed.append(
                ConsoleCommand(text, "\n".join(output), int(code[1]) if code else 0, line_number)
            )
        output.clear()
        current = None

    lines = iter(enumerate(block.text.splitlines(), block.line))
    for line_number, line in lines:
        if line.startswith("$ "):
            close()
            text = line[2:]
            while text.endswith("\\"):
                text = text[:-1] + next(lines)[1].removeprefix("> ").lstrip()
            current = (text, line_number)
        elif current is not None:
            output.append(line)
        else:
            raise ValueError(f"line {line_number}: output without a command")
    close()
    return parsed

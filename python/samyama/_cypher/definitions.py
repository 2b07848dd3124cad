"""Reads the files in which built-in functions and procedures are defined in Cypher.

Empty lines separate the definitions. Each has a description in comments, a line with its signature, and a body::

    // Twice a number.
    example.twice(number :: INTEGER) :: INTEGER
        2 * number
"""

from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

__all__ = ["Definition", "read_definitions"]


class Definition(NamedTuple):
    description: str
    signature: str
    #: The flags after `` -- `` on the signature line, such as ``WRITE``.
    flags: str
    body: str


def read_definitions(directory: Path) -> Iterator[Definition]:
    for path in sorted(directory.glob("*.cypher")):
        for block in path.read_text("utf-8").split("\n\n"):
            comments = [line[3:] for line in block.splitlines() if line.startswith("//")]
            if lines := [line for line in block.splitlines() if not line.startswith("//")]:
                signature, _, flags = lines[0].partition(" -- ")
                yield Definition(" ".join(comments), signature, flags, "\n".join(lines[1:]))

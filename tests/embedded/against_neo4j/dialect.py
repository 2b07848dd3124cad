"""What Neo4j's Cypher 5 refuses and Samyama takes, written as both take it, so that the rest of a query is compared.

Each way of writing is tried when Neo4j has named it in an error.
"""

from __future__ import annotations

import re
from collections.abc import Callable

__all__ = ["rewritten"]

_OFFSET = re.compile(r"\(offset: (\d+)\)\)")
_EXISTS = re.compile(r"exists\((\w+\.\w+)\)")
_DYNAMIC = re.compile(r"\$(any)?\((\[[^]]*\]|'[^']*')\)")
_WRITES = re.compile(r"\s*(ON (CREATE|MATCH) )?(SET|REMOVE|CREATE|MERGE)")


def rewritten(query: str, message: str) -> str | None:
    """The query without what the error message speaks of; None if it speaks of something else."""
    for words, rewrite in _REWRITES.items():
        if words in message:
            found = rewrite(query, message)
            return None if found == query else found
    return None


def _with_between(query: str, message: str) -> str:
    place = _OFFSET.search(message)
    assert place is not None, "a syntax error has a place"
    at = int(place[1])
    return f"{query[:at]}WITH *\n{query[at:]}"


def _without_exists(query: str, _: str) -> str:
    return _EXISTS.sub(r"(\1 IS NOT NULL)", query)


def _static_labels(query: str, _: str) -> str:
    """``n:$any(['A', 'B'])`` as ``n:(A|B)``, but where it is set."""

    def static(match: re.Match[str]) -> str:
        joint = "|" if match[1] else "&"
        return f"({joint.join(re.findall(r'[A-Z]+', match[2]))})"

    lines = query.split("\n")
    return "\n".join(line if _WRITES.match(line) else _DYNAMIC.sub(static, line) for line in lines)


_REWRITES: dict[str, Callable[[str, str], str]] = {
    "WITH is required between": _with_between,
    "property existence syntax": _without_exists,
    "Dynamic Label and Types are only allowed": _static_labels,
}

"""Rewrites syntax that only Samyama accepts, so that the rest of a query can be compared with Neo4j 5.

Each rewrite is triggered by a Neo4j error message.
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
    """Rewrite the construct that the error mentions. Return None if no rewrite applies."""
    for words, rewrite in _REWRITES.items():
        if words in message:
            found = rewrite(query, message)
            return None if found == query else found
    return None


def _with_between(query: str, message: str) -> str:
    place = _OFFSET.search(message)
    assert place is not None, "a syntax error has a position"
    at = int(place[1])
    return f"{query[:at]}WITH *\n{query[at:]}"


def _without_exists(query: str, _: str) -> str:
    return _EXISTS.sub(r"(\1 IS NOT NULL)", query)


def _static_labels(query: str, _: str) -> str:
    """Rewrite ``n:$any(['A', 'B'])`` as ``n:(A|B)``, except where labels are set."""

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

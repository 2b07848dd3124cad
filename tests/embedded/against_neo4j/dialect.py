"""Rewrites syntax that only Samyama accepts, so that the rest of a query can be compared with Neo4j 5.

Each rewrite is triggered by a Neo4j error message.
"""

import re
from collections.abc import Callable

__all__ = ["rewrite_query"]

_OFFSET = re.compile(r"\(offset: (\d+)\)\)")
_EXISTS = re.compile(r"exists\((\w+\.\w+)\)")
_DYNAMIC = re.compile(r"\$(any)?\((\[[^]]*\]|'[^']*')\)")
_WRITES = re.compile(r"\s*(ON (CREATE|MATCH) )?(SET|REMOVE|CREATE|MERGE)")


def rewrite_query(query: str, message: str) -> str | None:
    """Rewrite the construct that the error mentions. Return None if no rewrite applies."""
    for fragment, rewrite in _REWRITES.items():
        if fragment in message:
            result = rewrite(query, message)
            return None if result == query else result
    return None


def _insert_with(query: str, message: str) -> str:
    match = _OFFSET.search(message)
    assert match is not None, "a syntax error has a position"
    offset = int(match[1])
    return f"{query[:offset]}WITH *\n{query[offset:]}"


def _without_exists(query: str, _: str) -> str:
    return _EXISTS.sub(r"(\1 IS NOT NULL)", query)


def _static_labels(query: str, _: str) -> str:
    """Rewrite ``n:$any(['A', 'B'])`` as ``n:(A|B)``, except where labels are set."""

    def static(match: re.Match[str]) -> str:
        operator = "|" if match[1] else "&"
        return f"({operator.join(re.findall(r'[A-Z]+', match[2]))})"

    lines = query.split("\n")
    return "\n".join(line if _WRITES.match(line) else _DYNAMIC.sub(static, line) for line in lines)


_REWRITES: dict[str, Callable[[str, str], str]] = {
    "WITH is required between": _insert_with,
    "property existence syntax": _without_exists,
    "Dynamic Label and Types are only allowed": _static_labels,
}

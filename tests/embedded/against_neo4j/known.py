"""The allow-list of differences from Neo4j, ``known.toml``.

The outcome of a statement decides which section may allow it:

- ``both_fail``, ``only_samyama_fails`` and ``only_neo4j_fails`` have patterns, in which ``*`` matches anything. An
  expression is matched with its values, ``abs(1)``, and with their types, ``abs(INTEGER)``.
- ``different`` is the only section for two different values, and for a null where Neo4j reports a user error. It has no
  patterns, and each entry needs one of three justifications.
"""

import re
from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import msgspec

__all__ = ["Difference", "KnownDifferences"]

ALLOW_LIST = Path(__file__).with_name("known.toml")


@dataclass(frozen=True)
class Difference:
    """A mismatch. ``kind`` groups those with a likely common cause; ``exemption`` is its allow-list entry, if any."""

    statement: str
    kind: str
    ours: str
    theirs: str
    exemption: str | None


class _Failure(msgspec.Struct, forbid_unknown_fields=True):
    """Statements on which at least one database fails."""

    why: str
    statements: tuple[str, ...]
    here: tuple[str, ...] = ("*",)
    neo4j: tuple[str, ...] = ("*",)

    def matches(self, statement: str, ours: str, theirs: str) -> bool:
        return (
            _matches(self.statements, statement)
            and _matches(self.here, ours)
            and _matches(self.neo4j, theirs)
        )


class _Extension(_Failure):
    """Statements that only Samyama can run.

    An error code alone does not distinguish a Neo4j limitation from a user error. So only an entry that quotes
    Neo4j's message may cover every statement, or a result that contains null.
    """

    def __post_init__(self) -> None:
        if not self._quotes_messages() and "*" in self.statements:
            raise ValueError("name the statements, or quote Neo4j's message")

    def _quotes_messages(self) -> bool:
        return all(re.match(r"error \w+: .*\w+ \w+", pattern) for pattern in self.neo4j)

    def matches(self, statement: str, ours: str, theirs: str) -> bool:
        return ("null" not in ours or self._quotes_messages()) and super().matches(
            statement, ours, theirs
        )


class _DifferentValue(msgspec.Struct, forbid_unknown_fields=True):
    """Exact statements that succeed here with a different result from Neo4j's."""

    #: A statement, our result and Neo4j's. Unspecified results of a feature script can vary between runs and may be
    #: omitted, because the script itself pins ours.
    cases: frozenset[tuple[str, ...]]
    #: The feature file and the name of the scenario that requires our result.
    tck: str = ""
    #: What is unspecified or approximate.
    unspecified: str = ""
    #: The evidence that Neo4j is wrong.
    neo4j_bug: str = ""

    def __post_init__(self) -> None:
        if sum(map(bool, (self.tck, self.unspecified, self.neo4j_bug))) != 1:
            raise ValueError("give exactly one of `tck`, `unspecified` and `neo4j_bug`")
        for statement, *results in self.cases:
            may_omit = self.unspecified and re.match(r"\w+\.md ", statement)
            if len(results) != 2 and (results or not may_omit):
                raise ValueError(f"give both results of `{statement}`")

    def matches(self, statement: str, ours: str, theirs: str) -> bool:
        both_succeed = not (_is_error(ours) or _is_error(theirs))
        return (statement, ours, theirs) in self.cases or (
            both_succeed and (statement,) in self.cases
        )


class _Entries(msgspec.Struct, forbid_unknown_fields=True):
    different: dict[str, _DifferentValue] = {}
    both_fail: dict[str, _Failure] = {}
    only_samyama_fails: dict[str, _Failure] = {}
    only_neo4j_fails: dict[str, _Extension] = {}

    def for_outcome(self, ours: str, theirs: str) -> Mapping[str, _Failure | _DifferentValue]:
        if _is_error(ours):
            return self.both_fail if _is_error(theirs) else self.only_samyama_fails
        return {**self.different, **self.only_neo4j_fails} if _is_error(theirs) else self.different


class KnownDifferences:
    """``used``: how often each entry has matched a difference."""

    def __init__(self, toml: str | None = None) -> None:
        self.entries = msgspec.toml.decode(toml or ALLOW_LIST.read_bytes(), type=_Entries)
        self.used: Counter[str] = Counter()

    def exemption(self, statements: tuple[str, ...], ours: str, theirs: str) -> str | None:
        """The name of the entry that allows this difference. ``statements`` are variants of one statement."""
        for name, entry in self.entries.for_outcome(ours, theirs).items():
            if any(entry.matches(statement, ours, theirs) for statement in statements):
                self.used[name] += 1
                return name
        return None

    @property
    def unused(self) -> list[str]:
        """Entries that matched nothing. After a full run, they can be deleted."""
        sections = msgspec.structs.astuple(self.entries)
        return [name for section in sections for name in section if not self.used[name]]


def _is_error(result: str) -> bool:
    return re.match("error [A-Z]", result) is not None


def _matches(patterns: tuple[str, ...], text: str) -> bool:
    return any(
        re.fullmatch(".*".join(map(re.escape, pattern.split("*"))), text, re.DOTALL)
        for pattern in patterns
    )

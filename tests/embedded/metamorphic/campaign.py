"""Runs a seeded sequence of checks on generated graphs.

A case's number determines its graph, check and query. Each query runs on several graphs, so its cached plan must be
correct for all of them. A failing case is shrunk and reported to the caller.
"""

import dataclasses
import time
import traceback
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from tests.embedded.differential.results import LIMIT_ERRORS, StepLimitExceeded
from tests.embedded.metamorphic.catalogue import CHECKS
from tests.embedded.metamorphic.check import Check, Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.other_plans import small_chunks
from tests.support.generators.choices import Choices, Recorded, Seeded
from tests.support.generators.graphs import GraphSpec, generate_graph
from tests.support.generators.queries import Query
from tests.support.generators.reduce import reduce_graph, reduce_query

__all__ = ["LARGE_ROUND", "SMALL_ROUND", "Campaign", "Finding", "Round", "Tally"]


@dataclass(frozen=True)
class Round:
    """Each of ``queries`` queries is checked on each of ``graphs`` graphs.

    Generating and planning a query, or loading a graph, costs as much as ten checks. So large rounds are faster.
    """

    queries: int
    graphs: int

    @property
    def cases(self) -> int:
        return self.queries * self.graphs

    def first_with_same_query(self, number: int) -> int:
        """Return the first case with the query of this one."""
        return number - number % self.cases + number % self.queries


SMALL_ROUND, LARGE_ROUND = Round(48, 8), Round(384, 32)
#: Each aspect of a case has its own random stream, so that they stay independent.
GRAPH_SALT, CHECK_SALT, QUERY_SALT, RUN_SALT = 1, 2, 3, 4


@dataclass
class Finding:
    """A failing case, with its minimized graph and query."""

    number: int
    check: str
    graph: GraphSpec
    query: Query
    violation: Violation

    @property
    def signature(self) -> tuple[str, str, str]:
        """The key for deduplicating findings."""
        first = self.violation.executed[0][1] if self.violation.executed else None
        return self.check, self.violation.kind, "" if first is None else first.message[:30]


@dataclass
class Tally:
    checks: Counter[str] = field(default_factory=Counter)
    inconclusive: Counter[str] = field(default_factory=Counter)
    results: int = 0
    nonempty_results: int = 0
    differences: Counter[str] = field(default_factory=Counter)

    def add(self, other: Tally) -> None:
        self.checks += other.checks
        self.inconclusive += other.inconclusive
        self.results += other.results
        self.nonempty_results += other.nonempty_results
        self.differences += other.differences


def _choices(seed: int, number: int, salt: int) -> Choices:
    # Large odd factors keep the streams of neighbouring numbers apart.
    return Choices(
        Seeded((seed * 0x9E3779B97F4A7C15 + number * 0xBF58476D1CE4E5B9 + salt) & (1 << 63) - 1)
    )


class Campaign:
    """``only`` selects checks by name; empty means all."""

    def __init__(
        self,
        seed: int,
        only: Sequence[str] = (),
        *,
        on_finding: Callable[[Finding], None],
        reductions: int = 40,
        round: Round = LARGE_ROUND,
    ) -> None:
        self.round = round
        #: The checks and queries of the current round, by their first case.
        self._generated: dict[int, tuple[Check, Query]] = {}
        #: Queries of the current round that have reached a limit. They are skipped on its other graphs.
        self._too_slow: set[str] = set()
        self.seed, self.on_finding, self.reductions = seed, on_finding, reductions
        self.checks: list[tuple[int, Check]] = [
            (check.weight, check) for check in CHECKS.values() if check.weight
        ]
        if only:
            # A check selected by name runs even if its weight is zero.
            self.checks = [(max(1, CHECKS[name].weight), CHECKS[name]) for name in only]
        self.tally = Tally()
        self.harness = Harness()
        # A startup failure aborts the campaign instead of becoming a finding.
        assert self.harness.engine.run_query("RETURN 1").error is None, "the engine responds"
        self._seen: Counter[tuple[str, str, str]] = Counter()

    def close(self) -> None:
        self.harness.close()

    def run(self, first: int, last: int, deadline: float = float("inf")) -> int:
        """Run cases ``first`` to ``last``, or until the monotonic deadline. Return the next case number."""
        assert first % self.round.queries == 0, "cases on one graph stay together"
        number = first
        while number < last and time.monotonic() < deadline:
            if number % self.round.cases == 0:
                self._generated.clear()
                self._too_slow.clear()
            self.harness.load(generate_graph(_choices(self.seed, number, GRAPH_SALT)))
            for _ in range(min(self.round.queries, last - number)):
                self.case(number)
                number += 1
        results, with_rows = self.harness.take_counts()
        self.tally.results += results
        self.tally.nonempty_results += with_rows
        return number

    def run_one(self, number: int) -> None:
        """Run one case by number."""
        first = number - number % self.round.queries
        self.harness.load(generate_graph(_choices(self.seed, first, GRAPH_SALT)))
        self.case(number)

    def case(self, number: int) -> Violation | None:
        """Run one check on the loaded graph."""
        first_case = self.round.first_with_same_query(number)
        if first_case not in self._generated:
            check = _choices(self.seed, first_case, CHECK_SALT).weighted(*self.checks)
            self._generated[first_case] = (
                check,
                check.make(_choices(self.seed, first_case, QUERY_SALT)),
            )
        check, query = self._generated[first_case]
        choices = _choices(self.seed, first_case, RUN_SALT)
        try:
            if query.text in self._too_slow:
                raise Inconclusive
            violation = self._attempt(check, query, choices)
        except Inconclusive:
            self.tally.inconclusive[check.name] += 1
            return None
        self.tally.checks[check.name] += 1
        if violation is not None:
            self.tally.differences[check.name] += 1
            self._report(number, check, query, choices.decisions, violation)
        return violation

    def _attempt(self, check: Check, query: Query, choices: Choices) -> Violation | None:
        try:
            with small_chunks():
                return check.run(self.harness, query, choices)
        except Inconclusive:
            raise
        except StepLimitExceeded:
            self._too_slow.add(query.text)
            raise Inconclusive from None
        except Exception as error:
            # The limits also apply to loading and inspecting a graph.
            if getattr(error, "code", None) in LIMIT_ERRORS:
                raise Inconclusive from None
            return Violation("exception: " + traceback.format_exc(limit=-2))

    def _report(
        self, number: int, check: Check, query: Query, decisions: list[int], violation: Violation
    ) -> None:
        finding = Finding(number, check.name, self.harness.spec, query, violation)
        self._seen[finding.signature] += 1
        if self._seen[finding.signature] <= 3 and self.reductions > 0:
            self.reductions -= 1
            graph = self.harness.spec
            finding = self._reduce(finding, check, decisions)
            self.harness.load(graph)
        self.on_finding(finding)

    def _reduce(self, finding: Finding, check: Check, decisions: list[int]) -> Finding:
        signature = finding.signature

        def recheck(graph: GraphSpec, query: Query) -> Violation | None:
            self.harness.load(graph)
            try:
                violation = self._attempt(check, query, Choices(Recorded(decisions)))
            except Inconclusive:
                return None
            if violation is None:
                return None
            is_same = dataclasses.replace(finding, violation=violation).signature == signature
            return violation if is_same else None

        graph, query = finding.graph, finding.query
        if recheck(graph, query) is None:
            return finding
        # Shrink the graph first, which speeds up the rest.
        graph = reduce_graph(graph, lambda candidate: recheck(candidate, query) is not None)
        if not (query.writes and len(query.clauses) == 2 and check.name == "equivalent_writes"):
            text = reduce_query(
                query.text,
                lambda candidate: (
                    recheck(graph, dataclasses.replace(query, clauses=[candidate])) is not None
                ),
            )
            smaller = dataclasses.replace(query, clauses=[text])
            query = smaller if recheck(graph, smaller) is not None else query
        graph = reduce_graph(graph, lambda candidate: recheck(candidate, query) is not None)
        violation = recheck(graph, query)
        assert violation is not None, "the reduced case still fails"
        return Finding(finding.number, finding.check, graph, query, violation)

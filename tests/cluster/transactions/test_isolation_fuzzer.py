"""A short run of the isolation fuzzer, and tests that it detects violations."""

from collections.abc import Iterator

import pytest
from tests.cluster.transactions.isolation_fuzzer import Campaign, IsolationFinding
from tests.cluster.transactions.pairs import IsolationHarness, Race, StaleReadCase, WriteSkew
from tests.support.generators.graphs import GraphSpec, NodeSpec
from tests.support.generators.queries import Query

SEED, CHECKS = 3, 2_000


def test_no_conflict_is_missed() -> None:
    findings: list[IsolationFinding] = []
    campaign = Campaign(SEED, findings.append)
    number = 0
    while campaign.checks < CHECKS:
        campaign.round(number)
        number += 1
    assert not findings, "\n\n".join(finding.script for finding in findings)
    # The run must cover changed results, unchanged results and transaction pairs.
    assert campaign.counts["rejected"] > CHECKS / 20
    assert campaign.counts["kept"] > CHECKS / 4
    assert campaign.counts["skew rejected"] > CHECKS / 50


@pytest.fixture
def harness() -> Iterator[IsolationHarness]:
    harness = IsolationHarness([])
    harness.load(GraphSpec([NodeSpec(["A"], {"k": "1"})]))
    yield harness
    harness.close()


@pytest.mark.parametrize(
    ("ending", "kind"),
    [
        ("again", "non-repeatable read"),
        ("again and commit", "non-repeatable read"),
        ("commit", "missed conflict"),
    ],
)
def test_a_non_repeatable_read_is_detected(
    harness: IsolationHarness, ending: str, kind: str
) -> None:
    case = StaleReadCase(Query(["RETURN rand() AS number"]), ("CREATE (:A)",), ending)
    ((_, violation),) = harness.stale_reads([case])
    assert violation.kind == kind


def test_a_pair_without_an_abort_is_detected(harness: IsolationHarness) -> None:
    no_op = Query(["RETURN 1 AS one"])
    violation = harness.skew(WriteSkew((no_op, no_op), (("CREATE (:A)",), ("CREATE (:A)",))))
    assert violation is not None
    assert violation.kind == "write skew"


def test_write_skew_is_rejected(harness: IsolationHarness) -> None:
    count = Query(["MATCH (n:A) RETURN count(n)"])
    assert harness.skew(WriteSkew((count, count), (("CREATE (:A)",), ("CREATE (:A)",)))) is None
    assert harness.counts["skew rejected"] == 1


def test_interleaved_commits_match_a_serial_order(harness: IsolationHarness) -> None:
    graph = GraphSpec([NodeSpec(["A"], {"k": "1"})])
    add = "MATCH (n:A) SET n.k = n.k + 1"
    assert harness.race(graph, Race(((add, add), ("MATCH (n:A) SET n.k = n.k * 10",)))) is None
    assert harness.counts["race"] + harness.counts["race, rejected"] == 1
    # A random value matches neither serial order.
    nondeterministic = "CREATE (:B {k: rand()})"
    violation = harness.race(graph, Race(((nondeterministic,), (add,))))
    assert violation is not None
    assert violation.kind == "not serializable"

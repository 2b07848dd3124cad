"""The anomalies of Adya's "Weak Consistency" (1999) and of Bailis et al. (2014), at both isolation levels."""

import pytest
from tests.cluster.transactions.schedules import play
from tests.support.paths import ROOT

PREVENTED = {
    "G0, dirty write": """
        a: @x SET x.v = 11
        b: @x SET x.v = 12 -> waits
        a: @y SET y.v = 21
        a: commit
        b: ...
        b: @y SET y.v = 22
        b: commit
        auto: @x @y RETURN [x.v, y.v] -> [[12, 22]]
    """,
    "G1a, aborted read": """
        a: @x SET x.v = 11
        b: @x RETURN x.v -> [10]
        a: rollback
        b: @x RETURN x.v -> [10]
        b: commit
    """,
    "G1b, intermediate read": """
        a: @x SET x.v = 11
        b: @x RETURN x.v -> [10]
        a: @x SET x.v = 12
        a: commit
        b: @x RETURN x.v -> [10]
        b: commit
    """,
    "G1c, circular information flow": """
        a: @x SET x.v = 11
        b: @x RETURN x.v -> [10]
        b: @y SET y.v = 21
        c: @x @y RETURN [x.v, y.v] -> [[10, 20]]
        b: commit
        a: @y RETURN y.v -> [21]
        a: commit
    """,
    "OTV, observed transaction vanishes": """
        auto: @x @y SET x.v = 11, y.v = 21
        a: @x RETURN x.v -> [11]
        auto: @x @y SET x.v = 12, y.v = 22
        a: @y RETURN y.v -> [21]
        a: commit
    """,
    "PMP, predicate-many-preceders": """
        a: MATCH (n:T {v: 40}) RETURN n.id -> []
        auto: CREATE (:T {id: 4, v: 40})
        a: MATCH (n:T) WHERE n.v > 35 RETURN n.id -> []
        a: commit
    """,
    "P4, lost update": """
        a: @x RETURN x.v -> [10]
        b: @x RETURN x.v -> [10]
        a: @x SET x.v = 11
        b: @x SET x.v = 11 -> waits
        a: commit
        b: ... -> !changed the property `v` of node 0
    """,
    "G-single, read skew": """
        a: @x RETURN x.v -> [10]
        auto: @x @y SET x.v = 5, y.v = 25
        a: @y RETURN y.v -> [20]
        a: MATCH (n:T {v: 20}) DELETE n -> !Outdated
    """,
    "duplicate MERGE": """
        a: MERGE (:T {id: 4})
        b: MERGE (:T {id: 4}) -> waits
        a: commit
        b: ...
        b: commit
        auto: MATCH (n:T) RETURN count(n) -> [4]
    """,
}
#: The last statement completes the anomaly.
ONLY_SNAPSHOT = {
    "G2-item, write skew": """
        a: @x @y RETURN x.v + y.v -> [30]
        b: @x @y RETURN x.v + y.v -> [30]
        a: @x SET x.v = 0
        a: commit
        b: @y SET y.v = 0
    """,
    "G2, anti-dependency cycle": """
        a: MATCH (n:T) WHERE n.v > 35 RETURN n.id -> []
        b: MATCH (n:T) WHERE n.v > 35 RETURN n.id -> []
        a: CREATE (:T {v: 40})
        a: commit
        b: CREATE (:T {v: 50})
    """,
}
#: What commits after a snapshot was taken, and the write that must then fail.
STALE_WRITES = {
    "duplicate node": ("MERGE (:T {id: 4})", "MERGE (:T {id: 4})"),
    "duplicate node by a procedure": (
        "CALL apoc.merge.node(['T'], {id: 4}) YIELD node RETURN 1",
        "CALL apoc.merge.node(['T'], {id: 4}) YIELD node RETURN 1",
    ),
    "duplicate relationship": ("@x @y MERGE (x)-[:R]->(y)", "@x @y MERGE (y)-[:R]-(x)"),
    "relationship to a deleted node": ("@y DELETE y", "@x @y CREATE (x)-[:R]->(y)"),
    "deleted node with a new relationship": ("@x @y CREATE (x)-[:R]->(y)", "@y DETACH DELETE y"),
    "new constraint, CREATE": (
        "CREATE CONSTRAINT FOR (n:T) REQUIRE n.v IS NOT NULL",
        "CREATE (:T)",
    ),
    "new constraint, REMOVE": (
        "CREATE CONSTRAINT FOR (n:T) REQUIRE n.v IS NOT NULL",
        "@x REMOVE x.v",
    ),
    "new constraint, label": ("CREATE CONSTRAINT FOR (n:U) REQUIRE n.w IS NOT NULL", "@x SET x:U"),
    "new constraint, relationship": (
        "CREATE CONSTRAINT FOR ()-[r:R]-() REQUIRE r.w IS NOT NULL",
        "@x CREATE (x)-[:R]->(x)",
    ),
    "label and property of one node": ("@x SET x:U", "@x REMOVE x.v"),
}


@pytest.mark.parametrize("isolation", ["serializable", "snapshot"])
@pytest.mark.parametrize("name", PREVENTED)
def test_both_levels_prevent(name: str, isolation: str) -> None:
    play(PREVENTED[name], isolation)


@pytest.mark.parametrize("name", ONLY_SNAPSHOT)
def test_only_snapshot_isolation_allows(name: str) -> None:
    default = "auto: ALTER DATABASE neo4j SET OPTION defaultIsolation 'snapshot'"
    aborts, commits = (
        ONLY_SNAPSHOT[name].rstrip() + " -> !Outdated",
        ONLY_SNAPSHOT[name] + "b: commit",
    )
    play(aborts)
    play(commits, "snapshot")
    play(default + commits)
    play(default + aborts, "serializable")


@pytest.mark.parametrize("name", STALE_WRITES)
def test_an_old_snapshot_cannot_break_an_invariant(name: str) -> None:
    committed, stale = STALE_WRITES[name]
    schedule = f"""
        a: @z RETURN z.v
        auto: @z SET z.v = 0
        auto: {committed}
        a: CREATE (:Harmless {{fresh: 1}})
        a: {stale} -> !Outdated
    """
    play(schedule, "snapshot")


def test_an_unknown_level_is_rejected() -> None:
    play("a: RETURN 1 -> !must be `serializable` or `snapshot`", "read committed")
    play("auto: ALTER DATABASE neo4j SET OPTION defaultIsolation 'x' -> !'serializable' or")


def test_the_manual_has_this_table() -> None:
    page = (ROOT / "docs/concepts/transactions.md").read_text()
    for name in PREVENTED | ONLY_SNAPSHOT:
        assert f"| {name} | no | {'no' if name in PREVENTED else '**possible**'} |" in page

"""Every member builds the approximate part of a vector index by itself, and hides from a user what is hidden."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.cluster.security.test_authentication import PASSWORD, ask, with_authentication

pytestmark = pytest.mark.cluster

SEARCH = "CALL db.index.vector.queryNodes('near', 3, [100.1, 0]) YIELD node RETURN node.i"
READER = ("ann", "the password of ann")
STATEMENTS = [
    "CREATE VECTOR INDEX near FOR (p:P) ON p.v OPTIONS {indexConfig: {`vector.similarity_function`: 'euclidean'}}",
    "UNWIND range(0, 5999) AS i CREATE (:P {i: i, v: [i, 0]})",
    "MATCH (p:P) WHERE p.i % 2 = 0 SET p:Hidden",
    "MATCH (p:P {i: 101}) SET p:Private",
    "MATCH (p:P {i: 99}) DELETE p",
    f"CREATE USER ann SET PASSWORD '{READER[1]}' CHANGE NOT REQUIRED",
    "GRANT ROLE reader TO ann",
    "DENY TRAVERSE ON GRAPH * NODES Hidden TO reader",
    "DENY READ {v} ON GRAPH * NODES Private TO reader",
]


def test_all_members_answer_alike_also_after_a_restart(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SAMYAMA_PASSWORD", PASSWORD)
    with with_authentication(3, tmp_path) as cluster:
        for statement in STATEMENTS:
            ask(cluster.nodes[0], statement)
        restarted = cluster.nodes[2]
        restarted.restart()
        assert ask(restarted, SEARCH) == [100, 101, 102]
        for node in cluster:
            ask(node, "CALL db.awaitIndexes()")
            assert ask(node, SEARCH) == [100, 101, 102]
            assert ask(node, SEARCH, READER) == [103, 97, 105]

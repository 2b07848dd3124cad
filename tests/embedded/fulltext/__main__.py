"""``make long NAME=fulltext``: compares generated full-text searches with Neo4j's.

Seed 0 also records Neo4j's results for the tests.
"""

import argparse
import json
import math
import sys
from collections import Counter
from typing import Any

from tests.embedded.against_neo4j.neo4j import CURRENT, Neo4j
from tests.embedded.fulltext.searches import (
    DEFAULT_ANALYZER,
    RECORDED,
    SEARCH,
    digest,
    is_fuzzy,
    queries,
    setup,
)

from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection, BoltFailure

SEARCHES, RECORDED_SEARCHES = 1_000, 300


def _results(address: str, seed: int, analyzer: str) -> dict[str, list[Any] | None]:
    results: dict[str, list[Any] | None] = {}
    with BoltConnection(address, timeout_s=300) as connection:
        for statement in setup(seed, analyzer):
            connection.run(*statement)
        for text in queries(seed, SEARCHES):
            try:
                results[text] = connection.run(SEARCH, {"text": text}).rows
            except BoltFailure:
                results[text] = None
    return results


def _agreement(ours: list[Any] | None, theirs: list[Any] | None) -> dict[str, bool]:
    """Neo4j does not order equal scores, so any of its best hits counts as the first."""
    if not ours or not theirs:
        return dict.fromkeys(("nodes", "first hit", "scores"), ours == theirs)
    our_scores, their_scores = dict(ours), dict(theirs)
    return {
        "nodes": our_scores.keys() == their_scores.keys(),
        "first hit": math.isclose(their_scores.get(ours[0][0], -1), theirs[0][1], rel_tol=1e-6),
        "scores": all(
            math.isclose(our_scores.get(id_, -1), score, rel_tol=1e-4) for id_, score in theirs
        ),
    }


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.embedded.fulltext", description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--analyzer", default=DEFAULT_ANALYZER)
    arguments = parser.parse_args()
    seed, analyzer, same = arguments.seed, arguments.analyzer, Counter[str]()
    with Cluster(1) as cluster, Neo4j(version=CURRENT) as neo4j:
        ours, theirs = (
            _results(address, seed, analyzer) for address in (cluster.nodes[0].bolt, neo4j.address)
        )
    mismatches = 0
    for text, rows in theirs.items():
        agreement = _agreement(ours[text], rows)
        same.update(name for name, agrees in agreement.items() if agrees)
        if not (agreement["nodes"] if is_fuzzy(text) else all(agreement.values())):
            mismatches += 1
            print(f"{text}\n  here {digest(ours[text])}, in Neo4j {digest(rows)}")
    if (seed, analyzer) == (0, DEFAULT_ANALYZER):
        lines = [
            json.dumps([text, digest(rows)], ensure_ascii=False) + "\n"
            for text, rows in theirs.items()
        ]
        RECORDED.write_text("".join(lines[:RECORDED_SEARCHES]), "utf-8")
    results = [*theirs.values()]
    print(
        f"{len(results)} searches; Neo4j rejects {results.count(None)}, and finds nothing for {results.count([])}"
    )
    print(f"Matching: {dict(same)}")
    return int(mismatches > 0 or same["first hit"] < 0.95 * len(results))


if __name__ == "__main__":
    sys.exit(main())

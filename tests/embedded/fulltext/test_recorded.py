"""Full-text hits and scores match Neo4j's, as recorded by ``make long NAME=fulltext SEED=0``."""

import json

import pytest
from tests.embedded.fulltext.searches import RECORDED, SEARCH, digest, is_fuzzy, setup

import samyama
from samyama.errors import ClientError


def test_hits_and_scores_match_neo4j() -> None:
    with samyama.open() as database:
        for statement in setup(0):
            database.execute(*statement).consume()
        for text, expected in map(json.loads, RECORDED.read_text("utf-8").splitlines()):
            if expected is None:
                with pytest.raises(ClientError, match="full-text quer"):
                    database.execute(SEARCH, text=text).fetch_all()
            else:
                actual = digest([tuple(row) for row in database.execute(SEARCH, text=text)])
                compared = 2 if is_fuzzy(text) else None
                assert actual is not None
                assert actual[:compared] == pytest.approx(expected[:compared], abs=2e-3), text


def test_a_fuzzy_word_finds_itself_before_a_rare_neighbour() -> None:
    with samyama.open() as database:
        database.execute(
            "UNWIND ['Smyth', 'Smith', 'Smith', 'Simth', 'Smithers'] AS name CREATE (:N {id: name})"
        ).consume()
        database.execute("CREATE FULLTEXT INDEX texts FOR (n:N) ON EACH [n.id]").consume()
        assert database.execute(SEARCH, text="smith~1").value() == [
            "Smith",
            "Smith",
            "Smyth",
            "Simth",
        ]

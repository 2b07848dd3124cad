"""``make long NAME=applications`` notices each way in which an application can do worse here than on Neo4j."""

from __future__ import annotations

from tests.long.libraries.verdict import Outcome, complaints, differences


def test_a_failure_another_answer_and_a_missing_step_differ() -> None:
    reference = dict.fromkeys(("same", "fails", "other", "missing"), Outcome(None, [1]))
    ours = {"same": Outcome(None, [1]), "fails": Outcome("no"), "other": Outcome(None, [2])}
    assert list(differences(reference, ours)) == ["fails", "other", "missing"]


def test_what_fails_on_neo4j_is_not_compared() -> None:
    assert not differences({"step": Outcome("no")}, {"step": Outcome("another error")})


def test_the_list_of_expected_differences_must_be_exact() -> None:
    found = complaints({"new": "no", "known": "no"}, ["known", "mended"])
    assert [line.split()[0] for line in found] == ["new", "mended"]

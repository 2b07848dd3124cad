"""``make long NAME=applications`` detects each way in which an application can do worse here than on Neo4j."""

from tests.long.libraries.verdict import Outcome, differences, find_problems


def test_failures_wrong_results_and_missing_steps_are_differences() -> None:
    reference = dict.fromkeys(("same", "fails", "other", "missing"), Outcome(None, [1]))
    ours = {"same": Outcome(None, [1]), "fails": Outcome("no"), "other": Outcome(None, [2])}
    assert list(differences(reference, ours)) == ["fails", "other", "missing"]


def test_steps_that_fail_on_neo4j_are_not_compared() -> None:
    assert not differences({"step": Outcome("no")}, {"step": Outcome("another error")})


def test_the_list_of_expected_differences_must_be_exact() -> None:
    actual = find_problems({"new": "no", "known": "no"}, ["known", "fixed"])
    assert [line.split()[0] for line in actual] == ["new", "fixed"]

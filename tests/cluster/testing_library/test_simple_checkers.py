"""The serial, bookmark and monotonic read checkers, and the checkers' doctests."""

import doctest

import pytest

from samyama.testing.checkers import (
    BookmarkRead,
    Observation,
    check_bookmarks,
    check_monotonic_reads,
    check_serials,
    linearizability,
    list_append,
    serials,
    sessions,
)


@pytest.mark.parametrize("module", [linearizability, list_append, serials, sessions])
def test_doctests_pass(module: object) -> None:
    result = doctest.testmod(module)  # type: ignore[arg-type]
    assert result.attempted > 0
    assert result.failed == 0


def test_each_serial_violation_is_classified() -> None:
    def check(*actual: int) -> dict[str, list[int]]:
        report = check_serials(actual, acknowledged=[1, 2], unknown=[3], rejected=[4])
        names = ("lost", "duplicated", "resurrected", "phantom")
        violations = {name: getattr(report, name) for name in names if getattr(report, name)}
        assert report.passed == (not violations)
        return violations

    assert check(1, 2) == {}
    assert check(1, 2, 3) == {}
    assert check(1) == {"lost": [2]}
    assert check(1, 2, 2) == {"duplicated": [2]}
    assert check(1, 2, 3, 3) == {"duplicated": [3]}
    assert check(1, 2, 4) == {"resurrected": [4]}
    assert check(1, 2, 5) == {"phantom": [5]}


def test_a_serial_used_twice_is_a_writer_bug() -> None:
    with pytest.raises(AssertionError, match="writers are broken"):
        check_serials([1], acknowledged=[1], unknown=[1], rejected=[])


def test_monotonic_reads_are_checked_per_observer() -> None:
    observations = [
        Observation("a", 1, 0.0),
        Observation("b", 0, 1.0),
        Observation("a", 1, 2.0),
        Observation("b", 2, 3.0),
    ]
    assert check_monotonic_reads(observations) == []
    regressed = [*observations, Observation("b", 1, 4.0), Observation("b", 1, 5.0)]
    assert len(check_monotonic_reads(regressed)) == 2, (
        "reads are compared with the highest value seen"
    )


def test_a_bookmark_is_a_lower_bound() -> None:
    assert check_bookmarks([BookmarkRead(3, 3, 1, 0.0), BookmarkRead(3, 9, 1, 0.0)]) == []
    assert check_bookmarks([BookmarkRead(3, 2, 1, 0.0)])

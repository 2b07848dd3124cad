"""The history checker detects each kind of violation injected into a valid history."""

from collections.abc import Callable

import pytest
from tests.cluster.chaos.histories import check_history
from tests.cluster.chaos.registers import RegisterOperation


def record(
    kind: str, key: int, value: object, timestamp: int, **overrides: object
) -> RegisterOperation:
    """Called at ``timestamp``, returning half a second later."""
    fields: dict[str, object] = {
        "client": "a", "node": 1, "connection": 1, "outcome": "acknowledged", "code": "",
        "called_ns": timestamp * 10**9, "returned_ns": timestamp * 10**9 + 5 * 10**8, **overrides,
    }  # fmt: skip
    return RegisterOperation(kind, key, value, **fields)  # type: ignore[arg-type]


def valid_history() -> list[RegisterOperation]:
    return [
        record("write", 1, 10, 0),
        record("read", 1, 10, 1),
        record("write", 1, 11, 2, outcome="unknown", code="ConnectionLost"),
        record("write", 1, 12, 2, outcome="rejected", code="Neo.TransientError.X"),
        record("read", 1, 11, 4),
        record("cas", 1, (11, 13, True), 5),
        record("read", 1, 13, 6),
        record("add", 2, (1, 1), 0),
        record("add", 2, (1, 2), 1),
        record("get", 2, 2, 2),
        record("stale", 2, 1, 3),
        record("stale", 2, 2, 4),
        record("stale", 2, 1, 5, connection=2),
        record("bookmark", 2, (2, 2), 5),
        record("read", 1, None, 5, outcome="unknown", code="ConnectionLost"),
    ]


def find_violations(records: list[RegisterOperation]) -> list[str]:
    return check_history("injected", 0, records, [], 1.0).violations


def test_a_valid_history_is_accepted() -> None:
    assert find_violations(valid_history()) == []


INJECTED: dict[str, tuple[str, Callable[[], list[RegisterOperation]]]] = {
    "a stale read": ("not linearizable", lambda: [record("read", 1, 10, 8)]),
    "a lost write": ("not linearizable", lambda: [record("write", 1, 20, 7), record("read", 1, 13, 8)]),
    "a visible rejected write": ("not linearizable", lambda: [record("read", 1, 12, 7)]),
    "a phantom value": ("not linearizable", lambda: [record("read", 1, 99, 7)]),
    "a conditional write that wrongly succeeded": ("not linearizable", lambda: [record("cas", 1, (10, 21, True), 7)]),
    "a conditional write that wrongly failed": ("not linearizable", lambda: [record("cas", 1, (13, 21, False), 7)]),
    "a lost increment": ("not linearizable", lambda: [record("add", 2, (1, 2), 7)]),
    "a duplicated increment": ("not linearizable", lambda: [record("get", 2, 3, 7)]),
    "a read older than its bookmark": ("with a bookmark of 2 saw 1", lambda: [record("bookmark", 2, (2, 1), 7)]),
    "a non-monotonic stale read": ("went back from 2 to 1", lambda: [record("stale", 2, 1, 7)]),
}  # fmt: skip


@pytest.mark.parametrize("name", INJECTED)
def test_an_injected_violation_is_detected(name: str) -> None:
    message, inject = INJECTED[name]
    violations = find_violations(valid_history() + inject())
    assert len(violations) == 1
    assert message in violations[0]

"""The list-append checker has no false positives, and detects and classifies every injected anomaly."""

from dataclasses import replace
from typing import Any

import pytest
from tests.cluster.testing_library.history_generator import HistoryGenerator

from samyama.testing.checkers import Anomaly, Transaction, check_list_append

SEEDS = range(40)


@pytest.mark.parametrize("seed", SEEDS)
def test_a_serial_history_is_accepted(seed: int) -> None:
    history, final = HistoryGenerator(seed).transactions(400, keys=8)
    assert check_list_append(history, final) == []
    assert check_list_append(history) == []


def txn(
    number: int, *operations: tuple[str, Any, Any], timestamp: float = 0.0, **fields: Any
) -> Transaction:
    """All overlap in time unless ``timestamp`` differs."""
    fields = {"outcome": "committed", "ended": timestamp + 0.5, **fields}
    return Transaction(number, operations, timestamp, **fields)


def append(key: str, value: int) -> tuple[str, str, int]:
    return ("append", key, value)


def read(key: str, *values: int) -> tuple[str, str, list[int]]:
    return ("read", key, list(values))


def kinds(anomalies: list[Anomaly]) -> set[str]:
    return {anomaly.kind for anomaly in anomalies}


INJECTED: dict[str, tuple[set[str], list[Transaction], dict[str, list[int]] | None]] = {
    "a phantom value": ({"phantom"}, [txn(1, read("x", 9))], None),
    "an aborted value is read": (
        {"G1a"},
        [txn(1, append("x", 1), outcome="aborted"), txn(2, read("x", 1))],
        None,
    ),
    "an intermediate value is read": (
        {"G1b", "G-single"},
        [txn(1, append("x", 1), append("x", 2)), txn(2, read("x", 1))],
        {"x": [1, 2]},
    ),
    "a write is duplicated": ({"duplicate"}, [txn(1, append("x", 1))], {"x": [1, 1]}),
    "two orders of the same writes": (
        {"incompatible-order", "G-single", "G2", "G1c"},
        [
            txn(1, append("x", 1)),
            txn(2, append("x", 2)),
            txn(3, read("x", 1, 2)),
            txn(4, read("x", 2, 1)),
        ],
        None,
    ),
    "an acknowledged append is lost": (
        {"lost-append"},
        [txn(1, append("x", 1)), txn(2, append("x", 2))],
        {"x": [2]},
    ),
    "an in-doubt transaction is partially applied": (
        {"torn"},
        [txn(1, append("x", 1), append("y", 2), outcome="unknown")],
        {"x": [1], "y": []},
    ),
    "a transaction does not see its own append": (
        {"internal"},
        [txn(1, append("x", 1), read("x"))],
        {"x": [1]},
    ),
    "a key changes under a transaction": (
        {"internal", "G1c", "G-single"},
        [txn(1, read("x"), read("x", 1)), txn(2, append("x", 1))],
        {"x": [1]},
    ),
    "writes of two transactions interleave (G0)": (
        {"G0"},
        [txn(1, append("x", 1), append("y", 1)), txn(2, append("x", 2), append("y", 2))],
        {"x": [1, 2], "y": [2, 1]},
    ),
    "each sees the other (G1c)": (
        {"G1c"},
        [txn(1, append("x", 1), read("y", 2)), txn(2, append("y", 2), read("x", 1))],
        {"x": [1], "y": [2]},
    ),
    "a lost update (G-single)": (
        {"G-single"},
        [txn(1, read("x"), append("x", 1)), txn(2, read("x"), append("x", 2))],
        {"x": [1, 2]},
    ),
    "read skew (G-single)": (
        {"G-single"},
        [txn(1, append("x", 1), append("y", 1)), txn(2, read("x"), read("y", 1))],
        {"x": [1], "y": [1]},
    ),
    "write skew (G2)": (
        {"G2"},
        [txn(1, read("x"), append("y", 1)), txn(2, read("y"), append("x", 2))],
        {"x": [2], "y": [1]},
    ),
    "a stale read (real time)": (
        {"G-single-realtime"},
        [txn(1, append("x", 1), timestamp=0.0), txn(2, read("x"), timestamp=1.0)],
        {"x": [1]},
    ),
    "a stale read that no final read reveals": (
        {"G-single-realtime"},
        [txn(1, append("x", 1), timestamp=0.0), txn(2, read("x"), timestamp=1.0)],
        None,
    ),
    "writes in the wrong order (real time)": (
        {"G0-realtime"},
        [txn(1, append("x", 1), timestamp=0.0), txn(2, append("x", 2), timestamp=1.0)],
        {"x": [2, 1]},
    ),
    "a read from the future (real time)": (
        {"G1c-realtime"},
        [txn(1, read("x", 1), timestamp=0.0), txn(2, append("x", 1), timestamp=1.0)],
        {"x": [1]},
    ),
    "the long fork, seen by two readers (G2)": (
        {"G2"},
        [
            txn(1, append("x", 1)),
            txn(2, append("y", 2)),
            txn(3, read("x", 1), read("y")),
            txn(4, read("x"), read("y", 2)),
        ],
        {"x": [1], "y": [2]},
    ),
    "write skew over real time": (
        {"G2-realtime"},
        [
            txn(1, read("x"), timestamp=1.0),
            txn(2, read("y"), append("x", 1), timestamp=0.2, ended=2.0),
            txn(3, append("y", 2), timestamp=0.0),
        ],
        {"x": [1], "y": [2]},
    ),
}


@pytest.mark.parametrize("name", INJECTED)
def test_an_injected_anomaly_is_found(name: str) -> None:
    allowed, history, final = INJECTED[name]
    anomalies = kinds(check_list_append(history, final))
    assert anomalies, f"nothing was found in {name}"
    assert anomalies <= allowed, f"{name}: found {anomalies}, expected only {allowed}"


@pytest.mark.parametrize("name", INJECTED)
@pytest.mark.parametrize("seed", range(5))
def test_an_anomaly_is_found_among_hundreds_of_valid_transactions(name: str, seed: int) -> None:
    valid, lists = HistoryGenerator(seed).transactions(300, keys=6)
    allowed, injected, final = INJECTED[name]
    base, late = len(valid), max(transaction.ended for transaction in valid) + 1.0
    shifted = [
        replace(
            transaction,
            number=transaction.number + base,
            began=transaction.began + late,
            ended=transaction.ended + late,
        )
        for transaction in injected
    ]
    anomalies = check_list_append(
        [*valid, *shifted], {**lists, **final} if final is not None else None
    )
    assert kinds(anomalies) & allowed, f"{name} was not detected"
    assert all(
        min(anomaly.transactions) > base or anomaly.transactions[0] == 0 for anomaly in anomalies
    ), f"valid transactions were flagged: {anomalies}"


@pytest.mark.parametrize("seed", SEEDS)
def test_a_lost_append_in_the_middle_is_found(seed: int) -> None:
    history, final = HistoryGenerator(seed, unknown=0.0).transactions(400, keys=8)
    # One value is lost midway, so later reads and the final state lack it.
    key = max(final, key=lambda key: len(final[key]))
    lost = final[key][len(final[key]) // 2]
    writer = next(
        transaction for transaction in history if ("append", key, lost) in transaction.operations
    )

    def drop_value(transaction: Transaction) -> Transaction:
        if transaction.number <= writer.number + 20:
            return transaction
        operations = tuple(
            (kind, k, [v for v in value if v != lost] if kind == "read" and k == key else value)
            for kind, k, value in transaction.operations
        )
        return replace(transaction, operations=operations)

    final[key].remove(lost)
    anomalies = kinds(
        check_list_append([drop_value(transaction) for transaction in history], final)
    )
    assert "lost-append" in anomalies


@pytest.mark.parametrize("seed", SEEDS)
def test_a_snapshot_that_is_too_old_is_found(seed: int) -> None:
    history, final = HistoryGenerator(seed, unknown=0.0).transactions(400, keys=3)
    # A read-only transaction at the end sees all keys in an old state.
    stale = {key: values[: len(values) // 2] for key, values in final.items()}
    late = max(transaction.ended for transaction in history) + 1.0
    operations = tuple(("read", key, values) for key, values in stale.items())
    anomalies = check_list_append(
        [*history, Transaction(9_999, operations, late, late + 1, "committed")], final
    )
    assert kinds(anomalies) <= {"G-single-realtime", "G2-realtime", "G-single", "G2", "G1b"}
    assert anomalies

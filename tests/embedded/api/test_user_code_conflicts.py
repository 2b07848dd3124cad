"""No decorator option lets user code return a stale result from an earlier call or attempt."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

import samyama
from samyama.types import Node


class Balance(samyama.Row):
    balance: int


def next_balance(_: samyama.ProcedureContext, accounts: list[Node]) -> Iterator[Balance]:
    yield Balance(accounts[0]["balance"] + 1)


def scalar(account: Node) -> int:
    return int(account["balance"]) + 1


def vectorized(accounts: list[Node]) -> list[int]:
    return list(map(scalar, accounts))


CALL = "CALL bank.next([a]) YIELD balance SET a.balance = balance"
SET = "SET a.balance = bank.next(a)"
CASES = {
    "procedure": (samyama.procedure("bank.next")(next_balance), CALL),
    "is_deterministic": (samyama.procedure("bank.next", is_deterministic=True)(next_balance), CALL),
    "mode": (samyama.procedure("bank.next", mode="WRITE")(next_balance), CALL),
    "privileges": (samyama.procedure("bank.next", privileges=["show_index"])(next_balance), CALL),
    "function": (samyama.function("bank.next")(scalar), SET),
    "vectorized": (samyama.function("bank.next", vectorized=True)(vectorized), SET),
}


@pytest.mark.parametrize(("code", "increment"), CASES.values(), ids=CASES)
def test_no_increment_is_lost(db: samyama.Database, code: Any, increment: str) -> None:
    db.register(code)
    db.execute("CREATE (:Account {balance: 0})")
    three_increments = " WITH a ".join([increment] * 3)
    assert db.execute(f"MATCH (a:Account) {three_increments} RETURN a.balance").value() == [3]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(db.execute_query, [f"MATCH (a:Account) {increment}"] * 40))
    assert db.execute("MATCH (a:Account) RETURN a.balance").value() == [43]

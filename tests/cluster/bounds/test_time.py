"""Clients cannot exceed the configured time limits."""

import pytest

import samyama
from samyama._engine.config.schema import Limits, Settings
from samyama.errors import SamyamaError

TIMED_OUT = "Neo.ClientError.Transaction.TransactionTimedOut"
#: Finishes after a few seconds, so that a broken limit fails the test instead of hanging it.
SLOW = "CALL apoc.util.sleep(5000)"
#: Setting this many properties on one node takes far longer than 20 ms.
NAMES = "[i IN range(1, 60000) | toString(i)]"


@pytest.mark.parametrize(
    ("text", "timeout_s", "code"),
    [
        (SLOW, 0, TIMED_OUT),
        (SLOW, 600, TIMED_OUT),
        (SLOW, 0.05, f"{TIMED_OUT}ClientConfiguration"),
        (f"{SLOW} CALL () {{ CREATE () }} IN TRANSACTIONS", None, TIMED_OUT),
        (
            f"CREATE (n) SET n += apoc.map.fromLists({NAMES}, {NAMES})",
            0.02,
            f"{TIMED_OUT}ClientConfiguration",
        ),
    ],
)
def test_a_client_can_only_lower_the_limit(text: str, timeout_s: float | None, code: str) -> None:
    with samyama.open(settings=Settings(limits=Limits(query_timeout_ms=200))) as db:
        with pytest.raises(SamyamaError) as failed:
            db.execute(samyama.Query(text, timeout=timeout_s)).consume()
        assert failed.value.code == code

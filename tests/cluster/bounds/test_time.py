"""The operator's time limits hold, whatever a client asks for."""

from __future__ import annotations

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import samyama
from samyama.config.schema import Limits, Settings
from samyama.errors import SamyamaError

TIMED_OUT = "Neo.ClientError.Transaction.TransactionTimedOut"
#: Ends by itself after some seconds, so that a limit that does not hold fails the test and does not hang it.
SLOW = "CALL apoc.util.sleep(5000)"
#: To set so many properties of one node takes several seconds.
NAMES = "[i IN range(1, 20000) | toString(i)]"


@pytest.mark.parametrize(
    ("text", "timeout_s", "code"),
    [
        (SLOW, 0, TIMED_OUT),
        (SLOW, 600, TIMED_OUT),
        (SLOW, 0.05, f"{TIMED_OUT}ClientConfiguration"),
        (f"{SLOW} CALL () {{ CREATE () }} IN TRANSACTIONS", None, TIMED_OUT),
        (f"CREATE (n) SET n += apoc.map.fromLists({NAMES}, {NAMES})", None, TIMED_OUT),
    ],
)
def test_a_client_can_only_lower_the_limit(text: str, timeout_s: float | None, code: str) -> None:
    with samyama.open(settings=Settings(limits=Limits(query_timeout_ms=200))) as db:
        with pytest.raises(SamyamaError) as failed:
            db.execute(samyama.Query(text, timeout=timeout_s)).consume()
        assert failed.value.code == code


def test_a_write_that_always_conflicts_keeps_the_others_waiting_only_so_long() -> None:
    long_write = """
        MATCH (c:Counter) UNWIND range(1, 1000000) AS i WITH c, sum(i + c.n) AS total
        SET c.total = total
    """
    with samyama.open(settings=Settings(limits=Limits(exclusive_write_timeout_ms=1))) as db:
        db.execute("CREATE (:Counter {n: 0})").consume()
        has_begun, is_over = threading.Event(), threading.Event()

        def count() -> None:
            while not is_over.is_set():
                db.execute("MATCH (c:Counter) SET c.n = c.n + 1").consume()
                has_begun.set()

        with ThreadPoolExecutor(1) as threads:
            counting = threads.submit(count)
            try:
                assert has_begun.wait(60)
                with pytest.raises(SamyamaError, match="exclusive_write_timeout_ms") as failed:
                    db.execute(long_write).consume()
            finally:
                is_over.set()
            counting.result()
        assert failed.value.code == TIMED_OUT
        assert db.execute("MATCH (c:Counter) RETURN c.total").value() == [None]

"""The asynchronous API mirrors the blocking one, and never blocks the event loop or another session."""

import asyncio
import gc
import inspect
import time
from typing import Any

import pytest

import samyama
from samyama.errors import QueryError, ResultError, TransientError

PAIRS = [
    (samyama.Database, samyama.AsyncDatabase),
    (samyama.Session, samyama.AsyncSession),
    (samyama.Transaction, samyama.AsyncTransaction),
    (samyama.Result, samyama.AsyncResult),
]
#: Opening replays the log, so it is separate from the asynchronous constructor.
ONLY_ASYNC = {"open"}
#: These methods do no I/O.
NOT_AWAITED = {"session", "keys", "closed"}


def public(kind: type) -> dict[str, Any]:
    return {n: m for n, m in inspect.getmembers_static(kind, callable) if not n.startswith("_")}


@pytest.mark.parametrize(("sync_class", "async_class"), PAIRS, ids=lambda kind: kind.__name__)
def test_the_async_api_has_the_same_names_and_parameters(
    sync_class: type, async_class: type
) -> None:
    ours, theirs = public(sync_class), public(async_class)
    assert set(theirs) - ONLY_ASYNC == set(ours)
    for name, method in ours.items():
        counterpart = theirs[name]
        assert list(inspect.signature(counterpart).parameters) == list(
            inspect.signature(method).parameters
        ), name
        assert inspect.iscoroutinefunction(counterpart) == (name not in NOT_AWAITED), name


def test_end_to_end_usage() -> None:
    async def main() -> None:
        async with samyama.AsyncDatabase() as db:
            await db.execute("CREATE (:A {n: 1})")
            records, _, keys = await db.execute_query("MATCH (a:A) RETURN a.n AS n")
            assert ([r["n"] for r in records], keys) == ([1], ["n"])
            async with db.session(fetch_size=3) as session:
                result = await session.run("UNWIND range(1, 10) AS x RETURN x")
                assert [record["x"] async for record in result] == list(range(1, 11))
                assert (await result.consume()).query_type == "r"

                async def work(tx: samyama.AsyncTransaction, n: int) -> int:
                    await tx.run("CREATE (:A {n: $n})", n=n)
                    counted = await tx.run("MATCH (a:A) RETURN count(a)")
                    return int((await counted.single(strict=True))[0])

                assert await session.execute_write(work, 2) == 2
            async with await db.begin() as transaction:
                await transaction.run("CREATE (:A {n: 3})")
            with pytest.raises(QueryError):
                await db.execute("RETURN nothing")
            assert await (await db.execute("MATCH (a:A) RETURN sum(a.n)")).value() == [6]

    asyncio.run(main())


def test_a_transformer_error_does_not_repeat_a_committed_write() -> None:
    async def main() -> None:
        async with samyama.AsyncDatabase() as db:

            async def cause_conflict(_: samyama.AsyncResult) -> None:
                async with await db.begin() as transaction:
                    await transaction.run("MATCH (c:Counter) RETURN c.n")
                    await db.execute("MATCH (c:Counter) SET c.n = c.n + 1")
                    await transaction.run("MATCH (c:Counter) SET c.n = c.n + 1")

            with pytest.raises(TransientError):
                await db.execute_query(
                    "CREATE (:Counter {n: 0})", result_transformer_=cause_conflict
                )
            assert await (await db.execute("MATCH (c:Counter) RETURN count(c)")).value() == [1]

    asyncio.run(main())


def test_waiting_calls_do_not_starve_the_commit() -> None:
    """Every statement that waits for the lock, and the commit that releases it, must get a thread.

    A commit without a thread would wait until the idle timeout, and fail in every attempt. On a slow
    machine the first attempts may fail too, because starting the threads takes that long. Later attempts reuse them.
    """

    async def attempt(db: samyama.AsyncDatabase) -> bool:
        await db.execute("MATCH (c:C) SET c.n = 0")
        transaction = await db.begin()
        await transaction.run("MATCH (c:C) SET c.n = c.n + 1")
        waiting = [
            asyncio.create_task(db.execute("MATCH (c:C) SET c.n = c.n + 1")) for _ in range(100)
        ]
        await asyncio.sleep(0)
        is_committed = True
        try:
            await transaction.commit()
        except TransientError:
            is_committed = False
        await asyncio.gather(*waiting)
        assert await (await db.execute("MATCH (c:C) RETURN c.n")).value() == [100 + is_committed]
        return is_committed

    async def main() -> None:
        async with samyama.AsyncDatabase() as db:
            await db.execute("CREATE (:C)")
            for _ in range(5):
                if await attempt(db):
                    return
            pytest.fail("the commit was too late five times")

    asyncio.run(main())


def test_a_session_is_usable_after_cancellation(
    caplog: pytest.LogCaptureFixture,
) -> None:
    long = (
        "UNWIND range(1, 10000) AS a UNWIND range(1, 10000) AS b UNWIND range(1, 10000) AS c"
        " WITH a WHERE a < 0 RETURN count(a)"
    )

    async def main() -> None:
        async with samyama.AsyncDatabase() as db, db.session() as session:
            task = asyncio.create_task(session.run(samyama.Query(long, timeout=300.0)))
            while not await _is_running(db, "UNWIND range"):
                assert not task.done()
                await asyncio.sleep(0.01)
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
            assert not await _is_running(db, "UNWIND range")
            assert await (await session.run("RETURN 1")).value() == [1]

    asyncio.run(asyncio.wait_for(main(), 120))
    gc.collect()
    assert "never retrieved" not in caplog.text


async def _is_running(db: samyama.AsyncDatabase, text: str) -> bool:
    rows = await db.execute("SHOW TRANSACTIONS YIELD currentQuery RETURN currentQuery AS q")
    return any(text in q for q in await rows.value())


def test_errors_after_close_match_the_blocking_api() -> None:
    async def main() -> None:
        async with samyama.AsyncDatabase() as db:
            session, fetched = db.session(), await db.execute("CREATE () RETURN 1")
        assert await fetched.value() == [1]
        with pytest.raises(RuntimeError, match="the database or the session is closed"):
            await session.run("RETURN 1")

    asyncio.run(main())


def test_the_database_must_be_opened_first() -> None:
    async def main() -> None:
        db = samyama.AsyncDatabase()
        with pytest.raises(RuntimeError, match="not open"):
            db.session()
        await (await db.open()).execute("RETURN 1")
        await db.close()
        await db.close()

    asyncio.run(main())


def test_a_read_that_is_cancelled_too_late_does_not_leave_an_empty_result() -> None:
    async def main() -> None:
        async with samyama.AsyncDatabase() as db:
            result = await db.execute("UNWIND [1, 2] AS x RETURN x")
            with pytest.raises(KeyError):
                await result.values("y")
            assert [row["x"] for row in await result.fetch(1)] == [1], (
                "a conversion that fails keeps the rows"
            )
            reading = asyncio.ensure_future(result.values())
            await asyncio.sleep(0)
            reading.cancel()
            with pytest.raises(asyncio.CancelledError):
                await reading
            with pytest.raises(ResultError):
                await result.values()

    asyncio.run(main())


def test_a_transaction_whose_statement_is_cancelled_twice_cannot_commit() -> None:
    async def main() -> None:
        async with samyama.AsyncDatabase() as db, db.session() as session:
            transaction = await session.begin_transaction()
            await transaction.run("CREATE (:Debit)")
            task = asyncio.ensure_future(transaction.run("CREATE (:Credit)"))
            for _ in range(2):
                await asyncio.sleep(0)
                task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
            with pytest.raises(RuntimeError):
                await transaction.commit()
            assert await (await session.run("MATCH (n) RETURN count(n)")).value() == [0]

    asyncio.run(main())


def test_an_iterator_does_not_end_after_an_error_or_a_cancel() -> None:
    async def main() -> None:
        async with samyama.AsyncDatabase() as db, db.session(fetch_size=1) as session:
            rows = aiter(await session.run("UNWIND [1, 0] AS x RETURN 1 / x"))
            await anext(rows)
            for error in (QueryError, ResultError, ResultError):
                with pytest.raises(error):
                    await anext(rows)
            rows = aiter(await session.run("UNWIND range(1, 9) AS x RETURN x"))
            await anext(rows)
            reading = asyncio.ensure_future(anext(rows))
            await asyncio.sleep(0)
            reading.cancel()
            with pytest.raises(asyncio.CancelledError):
                await reading
            with pytest.raises(ResultError):
                _ = [row async for row in rows]

    asyncio.run(main())


def test_concurrent_statements_in_one_session_get_their_own_rows() -> None:
    async def main() -> None:
        async with samyama.AsyncDatabase() as db, db.session() as session:
            results = await asyncio.gather(
                *(session.run("CREATE (a:A {n: $n}) RETURN a.n", n=n) for n in range(50))
            )
            assert [await result.value() for result in results] == [[n] for n in range(50)]
            assert await (await session.run("MATCH (a:A) RETURN count(a)")).value() == [50]

    asyncio.run(main())


@pytest.mark.parametrize("blocked_s", [0, 0.5])
def test_a_statement_that_is_cancelled_before_its_turn_ends_the_transaction(
    blocked_s: float,
) -> None:
    async def main() -> None:
        async with samyama.AsyncDatabase() as db, db.session() as session:
            transaction = await session.begin_transaction()
            calls = (transaction.run("CREATE (:Debit)"), transaction.run("CREATE (:Credit)"))
            tasks = [asyncio.ensure_future(call) for call in (*calls, transaction.commit())]
            await asyncio.sleep(0)
            # With a blocked loop, the first statement has ended, and no call is left to interrupt.
            time.sleep(blocked_s)
            tasks[1].cancel()
            *_, commit = await asyncio.gather(*tasks, return_exceptions=True)
            assert isinstance(commit, Exception)
            assert await (await session.run("MATCH (n) RETURN count(n)")).value() == [0]

    asyncio.run(main())

"""SHOW TRANSACTIONS and TERMINATE TRANSACTIONS on statements that really run."""

import threading
import time

import pytest

import samyama
from samyama.errors import SamyamaError

LONG = (
    "UNWIND range(1, 100000) AS x UNWIND range(1, 100000) AS y WITH x * y AS z RETURN max(z) AS m"
)
DEADLINE_S = 20.0


def _id_of(db: samyama.Database, start: str) -> str:
    deadline = time.monotonic() + DEADLINE_S
    while time.monotonic() < deadline:
        show_query = "SHOW TRANSACTIONS YIELD transactionId AS id, currentQuery AS text"
        query = f"{show_query} WHERE text STARTS WITH $start RETURN id"
        result = [row[0] for row in db.execute(query, start=start)]
        if result:
            assert len(result) == 1, "exactly one statement matches"
            return str(result[0])
        time.sleep(0.01)
    raise AssertionError("the statement was not shown among the transactions")


def test_a_long_query_is_shown_and_terminated() -> None:
    with samyama.open() as db:
        errors: list[SamyamaError] = []

        def run() -> None:
            try:
                db.execute(LONG).consume()
            except SamyamaError as error:
                errors.append(error)

        thread = threading.Thread(target=run)
        thread.start()
        transaction_id = _id_of(db, LONG)
        row = db.execute("TERMINATE TRANSACTION $id", id=transaction_id).single(strict=True)
        assert row["message"] == "Transaction terminated."
        thread.join(DEADLINE_S)
        assert not thread.is_alive(), "the query continued after termination"
        assert [error.code for error in errors] == ["Neo.ClientError.Transaction.Terminated"]


def test_a_session_is_usable_after_its_idle_transaction_is_terminated() -> None:
    with samyama.open() as db:
        session = db.session()
        transaction = session.begin_transaction()
        transaction.run("CREATE (:Doomed)").consume()
        transaction_id = _id_of(db, "CREATE (:Doomed)")
        db.execute("TERMINATE TRANSACTIONS [$id]", id=transaction_id).consume()
        with pytest.raises(SamyamaError, match="was terminated: the client"):
            transaction.run("CREATE (:Doomed)").consume()
        assert db.execute("MATCH (n:Doomed) RETURN count(n)").value() == [0], (
            "nothing was committed"
        )
        assert session.run("RETURN 1 AS one").value() == [1], "the session is usable again"


def test_call_in_transactions_is_rejected_inside_a_transaction() -> None:
    with samyama.open() as db, db.begin() as transaction:
        with pytest.raises(SamyamaError, match="implicit transaction"):
            transaction.run("UNWIND [1] AS x CALL (x) { CREATE (:N) } IN TRANSACTIONS").consume()
        transaction.rollback()
        assert db.execute("MATCH (n) RETURN count(n)").value() == [0], "nothing was written"


@pytest.mark.parametrize("command", ["CREATE OR REPLACE", "DROP", "STOP"])
def test_a_transaction_cannot_commit_to_an_offline_database(command: str) -> None:
    with samyama.open() as db:
        db.execute("CREATE DATABASE films WAIT")
        transaction = db.session(database="films").begin_transaction()
        transaction.run("CREATE ()").consume()
        db.execute(f"{command} DATABASE films")
        with pytest.raises(samyama.errors.TransientError, match="`films` was closed"):
            transaction.commit()
        db.execute("CREATE DATABASE films IF NOT EXISTS")
        db.execute("START DATABASE films WAIT")
        db.execute("USE films CREATE ()")
        assert db.execute("USE films RETURN COUNT { () }").value() == [1]

"""Failing statements and disconnecting clients. Neither may change data or leak resources."""

from tests.long.campaign.generators import draw_address, draw_batch, draw_write, new_batch
from tests.long.campaign.registry import operation
from tests.long.campaign.run import Run

from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import FAILURE, PULL, RECORD, RESET, RUN, SUCCESS

#: Statements with their errors. Those that write fail after they have changed something.
FAILING = {
    "UNWIND [1, 0] AS x CREATE (:Item {batch: -1 / x})": "ArithmeticError",
    "CREATE (n:Item {batch: -1}) WITH n UNWIND [1, {}] AS x SET n.version = x": "TypeError",
    "CREATE (n:Item {batch: -1})-[:OF]->(:Item) DELETE n": "ConstraintValidationFailed",
    "UNWIND range(5000, 0, -1) AS x RETURN 1 / x": "ArithmeticError",
    "CREATE (:Item {batch: $missing})": "ParameterMissing",
    "CREATE (:Item {batch: unknown})": "SyntaxError",
}


@operation(3)
def fail(run: Run) -> None:
    for database in run.model.writable():
        (use, extra), query = draw_address(run, database), run.pick(FAILING)
        run.expect_failure(FAILING[query], run.statement(use + query, **extra))


@operation()
def fail_in_a_transaction(run: Run) -> None:
    database = run.pick(run.model.writable())
    address, query = draw_address(run, database), run.pick(FAILING)
    write = draw_write(run, database, address)

    def transaction(connection: BoltConnection) -> None:
        connection.begin(**address[1])
        run.statement(write.query, write.parameters)(connection)
        run.statement(address[0] + query)(connection)
        connection.commit()

    run.expect_failure(FAILING[query], transaction)
    write.record("rejected")


@operation()
def leave_before_the_response(run: Run) -> None:
    """The write may or may not take effect, but must be atomic."""
    write = draw_write(run, is_large=run.pick([False, True]))
    run.trace(f"{write.query} {write.batch} {write.extra}")
    run.send(lambda c: c.send((RUN, write.query, write.parameters, write.extra), (PULL, {"n": -1})))


@operation()
def leave_a_transaction(run: Run) -> None:
    write = draw_write(run)

    def begin(connection: BoltConnection) -> None:
        connection.begin(**write.extra)
        run.statement(write.query, write.parameters)(connection)

    run.send(begin)
    write.record("rejected")


@operation()
def leave_a_large_result(run: Run) -> None:
    use, extra = draw_address(run, run.pick(run.model.started()))
    query = use + "UNWIND range(1, 100000) AS i UNWIND range(1, 100000) AS k RETURN i, k"

    def read_partially(connection: BoltConnection) -> None:
        connection.send((RUN, query, {}, extra), (PULL, {"n": 10}))
        connection.summary()
        connection.summary([])

    run.trace(f"{query} {extra}")
    run.send(read_partially)


def _is_executed(connection: BoltConnection) -> bool:
    """Read the response to one request. Return false if it is IGNORED. Raises: BoltFailure."""
    while (message := connection.receive()).tag == RECORD:
        pass
    if message.tag == FAILURE:
        raise BoltFailure(dict(message.fields[0]))
    return message.tag == SUCCESS


@operation()
def reset_after_pipelined_writes(run: Run) -> None:
    """RESET arrives while the writes run. An IGNORED write must have no effect."""
    waiting = [draw_write(run) for _ in range(run.magnitude(2, 10))]

    def send_and_reset(connection: BoltConnection) -> None:
        run.trace(f"pipelined: {[(w.query[:24], w.batch, w.extra) for w in waiting]}")
        pairs = [((RUN, w.query, w.parameters, w.extra), (PULL, {"n": -1})) for w in waiting]
        connection.send(*(message for pair in pairs for message in pair))
        connection.summary()
        connection.send((RESET,))
        while _is_executed(connection):
            waiting.pop(0).record("acknowledged")
            if not waiting or not _is_executed(connection):
                break

    status = run.send(send_and_reset).status
    for write in waiting:
        write.record("rejected" if status == "acknowledged" else status)


def _terminate(run: Run, marker: int) -> None:
    """Terminate the transaction with this metadata marker. Only its own node can, so try all nodes."""
    find = "SHOW TRANSACTIONS YIELD transactionId, metaData WHERE metaData.mark = $mark RETURN transactionId"

    def terminate(operator: BoltConnection) -> None:
        for [id] in operator.run(find, {"mark": marker}, db="system").rows:
            operator.run("TERMINATE TRANSACTIONS $id", {"id": id}, db="system")

    for node in run.cluster:
        run.send(terminate, nodes=[node])


@operation()
def terminate_a_write(run: Run) -> None:
    """An administrator terminates an auto-commit write while it runs, is replicated, or its rows wait to be read."""
    database, marker = run.pick(run.model.writable()), run.model.number()
    batch = draw_batch(run, database, is_large=run.pick([False, True]))
    write = new_batch(run, database, batch, draw_address(run, database))
    extra = {**write.extra, "tx_metadata": {"mark": marker}}

    def send_and_terminate(connection: BoltConnection) -> None:
        statement = (RUN, write.query + " RETURN i", write.parameters, extra)
        connection.send(statement, (PULL, {"n": 1}))
        _terminate(run, marker)
        connection.summary()
        if connection.summary([]).get("has_more"):
            connection.send((PULL, {"n": -1}))
            connection.summary([])

    run.trace(f"{write.query} {write.batch} {extra}")
    write.record(run.send(send_and_terminate, expected="Terminated").status)


@operation()
def terminate_a_transaction(run: Run) -> None:
    write, marker = draw_write(run), run.model.number()

    def transaction(connection: BoltConnection) -> None:
        connection.begin(**write.extra, tx_metadata={"mark": marker})
        run.statement(write.query, write.parameters)(connection)
        _terminate(run, marker)
        connection.commit()

    write.record(run.send(transaction, expected="Terminated").status)

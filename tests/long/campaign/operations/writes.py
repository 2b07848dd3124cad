"""Writes, small and large, in every way in which a client can send them; and reads of what they have written."""

import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from neo4j.exceptions import DriverError, Neo4jError
from tests.cluster.query_api.client import QueryConnection
from tests.cluster.sockets.web_socket import WebConnection
from tests.long.campaign.check import check_all, check_rows
from tests.long.campaign.generators import CREATE, draw_address, draw_batch, draw_write, new_batch
from tests.long.campaign.model import ADMIN, CONTENT, Batch, Write
from tests.long.campaign.registry import operation
from tests.long.campaign.run import Run, Skip

from samyama.testing import classify_error
from samyama.testing.bolt import BoltConnection


@operation(2)
def write(run: Run) -> None:
    run.write(draw_write(run))


@operation(2)
def write_large(run: Run) -> None:
    run.write(draw_write(run, is_large=True))


@operation(0.5)
def fill_every_database(run: Run) -> None:
    for database in run.model.writable():
        run.write(new_batch(run, database, draw_batch(run, database), draw_address(run, database)))


@operation(2)
def write_pipelined(run: Run) -> None:
    run.write_pipelined([draw_write(run) for _ in range(run.magnitude(2, 40))])


@operation(2)
def write_in_a_transaction(run: Run) -> None:
    """An explicit transaction is committed or rolled back."""
    database = run.pick(run.model.writable())
    address, commits = draw_address(run, database), run.random.random() < 0.8
    sizes = [run.random.random() < 0.1 for _ in range(run.magnitude(1, 5))]
    writes = [draw_write(run, database, address, is_large=is_large) for is_large in sizes]
    isolation = {"samyama.isolation": run.pick(["serializable", "snapshot"])}

    def transaction(connection: BoltConnection) -> None:
        connection.begin(**address[1], tx_metadata=isolation)
        for pending in writes:
            run.statement(pending.query, pending.parameters)(connection)
        connection.commit() if commits else connection.rollback()

    outcome = run.send(
        transaction, kind=run.pick([BoltConnection, BoltConnection, QueryConnection])
    )
    for pending in writes:
        pending.record(outcome.status if commits else "rejected")


@operation(0.5)
def write_after_a_statement_for_another_database(run: Run) -> None:
    """A write without USE is rejected, or it takes effect in the database that BEGIN has named."""
    database = run.pick(run.model.writable())
    # USE needs a node that hosts both databases.
    other = run.pick(db for db in run.model.writable() if db is database or not db.topology)
    write = draw_write(run, database, ("", {"db": database.name}))
    first = run.pick(
        [f"USE {other.name} RETURN 1", "DROP ROLE nobody IF EXISTS", "USE system SHOW USERS"]
    )
    first = run.pick(["", "EXPLAIN "]) + first

    def transaction(connection: BoltConnection) -> None:
        connection.begin(**write.extra)
        run.statement(first)(connection)
        run.statement(write.query, write.parameters)(connection)
        connection.commit()

    write.record(run.send(transaction, expected="AccessMode").status)


@operation()
def write_in_batches(run: Run) -> None:
    """Each batch is a separate transaction, so any of them may be committed after an error."""
    database = run.pick(run.model.writable())
    batch, address = draw_batch(run, database), ("", {"db": database.name})
    writes = [new_batch(run, database, batch, address) for _ in range(run.magnitude(2, 10))]
    inner = CREATE.replace("$batch", "batch")
    write = f"CALL (batch) {{ WITH batch WHERE NOT EXISTS {{ (:Item {{batch: batch}}) }} {inner} }}"
    batched = f"{write} IN TRANSACTIONS OF 1 ROW" + run.pick(["", " ON ERROR RETRY FOR 1 SECOND"])
    # The first stage writes one batch, and the second one finds it and writes the others.
    tail = "WITH count(*) AS done UNWIND $batches AS batch"
    query = run.pick(
        [
            f"UNWIND $batches AS batch {batched}",
            f"WITH $batches[0] AS batch {batched} {tail} {batched}",
            f"WITH $batches[0] AS batch {write} {tail} {batched}",
        ]
    )
    parameters = writes[0].parameters | {"batches": [pending.batch for pending in writes]}
    if run.send(run.statement(query, parameters, db=database.name)).status == "acknowledged":
        for pending in writes:
            pending.record("acknowledged")


@operation(0.5)
def iterate(run: Run) -> None:
    """A Python procedure commits the batches. The statement also succeeds if some of them fail."""
    database = run.pick(run.model.writable())
    batch, address = draw_batch(run, database), ("", {"db": database.name})
    writes = [new_batch(run, database, batch, address) for _ in range(run.magnitude(2, 10))]
    query = (
        "CALL apoc.periodic.iterate('UNWIND $batches AS batch RETURN batch', $action, {batchSize: 1, params: $params})"
        " YIELD failedBatches RETURN failedBatches"
    )
    parameters = {
        "action": "WITH batch WHERE NOT EXISTS { (:Item {batch: batch}) } "
        + CREATE.replace("$batch", "batch"),
        "params": writes[0].parameters | {"batches": [pending.batch for pending in writes]},
    }
    response = run.send(run.statement(query, parameters, db=database.name))
    if response.status == "acknowledged" and response.value[0][0] == 0:
        for pending in writes:
            pending.record("acknowledged")


@operation(0.5)
def load_csv(run: Run) -> None:
    database = run.pick(run.model.writable())
    batch, number = draw_batch(run, database), run.model.number()
    rows = [f'{i},"{"x" * batch.characters}"\n' for i in range(batch.nodes)]
    (run.directory / "csv" / f"{number}.csv").write_text("".join(rows))
    query = (
        "LOAD CSV FROM $url AS row CREATE (n:Item {batch: $batch, number: toInteger(row[0]),"
        " version: 0, text: row[1], title: 'batch' + $batch, at: point({x: $batch, y: 1})})-[:OF]->(n)"
    )
    parameters = {"url": f"file:///{number}.csv", "batch": number}
    run.write(Write(database, number, None, batch, query, parameters, {"db": database.name}))


@operation(0.5)
def write_from_a_web_page(run: Run) -> None:
    run.write(draw_write(run), kind=WebConnection)


@operation()
def write_over_http(run: Run) -> None:
    run.write(draw_write(run), kind=QueryConnection)


@operation()
def write_with_the_driver(run: Run) -> None:
    """Neo4j's driver uses routing tables and retries rejected writes."""
    if run.has_fault:
        raise Skip  # The driver would wait for a paused node for minutes.
    database = run.pick(run.model.writable())
    pending = draw_write(run, database, ("", {}))
    options = {"auth": (ADMIN.name, ADMIN.password), "max_transaction_retry_time": 5}
    with run.cluster.driver(**options) as driver:
        try:
            driver.execute_query(pending.query, pending.parameters, database_=database.name)
            pending.record("acknowledged")
        except (DriverError, Neo4jError) as error:
            run.trace(repr(error))
            pending.record(classify_error(error)[0])


@operation()
def write_in_the_background(run: Run) -> None:
    """Another client creates batches during the next steps, whatever they do to its database."""
    database, stop = run.pick(run.model.writable()), threading.Event()
    # As during a fault, this client tolerates any error and nodes that exit.
    other = replace(run, has_fault=True, may_be_down=set(range(100)), trace=lambda _: None)

    def keep_writing() -> None:
        while not stop.wait(0.03):
            other.write(new_batch(other, database, Batch(2, 10), ("", {"db": database.name})))

    thread = run.cleanup.enter_context(ThreadPoolExecutor(1))
    run.cleanup.callback(stop.set)
    write_future = thread.submit(keep_writing)
    run.keep_active(lambda: (stop.set(), write_future.result()))


@operation()
def read(run: Run) -> None:
    """A linearizable read, or one under a lease, shows all that was acknowledged."""
    database = run.pick(run.model.started())
    use, extra = draw_address(run, database)
    level = {"samyama.read": run.pick(["linearizable", "lease"])}
    before = database.batches.copy()
    rows = run.read(use + CONTENT, **extra, tx_metadata=level)
    # A background write may have overlapped the read.
    batches = {n: states | before.get(n, {None}) for n, states in database.batches.copy().items()}
    check_rows(replace(database, batches=batches), rows, "in a read")


@operation()
def check(run: Run) -> None:
    check_all(run)

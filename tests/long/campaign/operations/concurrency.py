"""Transactions that are open at the same time."""

from tests.long.campaign.generators import UPDATES, draw_batch, new_batch
from tests.long.campaign.registry import operation
from tests.long.campaign.run import Finding, Run, Skip

from samyama.testing.bolt import BoltConnection, BoltFailure

#: With low values of these, a transaction may be aborted without a true conflict.
_IMPRECISE = {"limits.read_set_entries_max", "limits.memory_bytes_max"}


@operation(2)
def interleave_disjoint_transactions(run: Run) -> None:
    """The progress oracle: without a fault, a transaction neither blocks nor conflicts with a write of other data."""
    if run.has_fault or run.ongoing or _IMPRECISE & run.settings.keys():
        raise Skip
    database = run.pick(run.model.writable())
    address = ("", {"db": database.name})
    batch_write = new_batch(run, database, draw_batch(run, database), address)
    update = run.statement(run.pick(UPDATES), {"batch": batch_write.batch})
    lock = "MATCH (n:Item {batch: $batch}) CALL apoc.lock.nodes([n]) SET n.version = 0"

    def transaction(connection: BoltConnection) -> None:
        connection.begin(**batch_write.extra)
        try:
            for step in (
                run.statement(batch_write.query, batch_write.parameters),
                update,
                run.statement(lock, batch_write.parameters),
            ):
                step(connection)
                run.write(new_batch(run, database, draw_batch(run, database), address))
            connection.commit()
        except BoltFailure as error:
            if any(
                cause in str(error)
                for cause in ("which conflicts", "idle_in_transaction", "Deadlock")
            ):
                raise Finding("needless abort", str(error)) from None
            raise

    batch_write.record(run.send(transaction).status)


@operation(0.5)
def set_the_default_isolation(run: Run) -> None:
    name, level = run.pick(run.model.started()).name, run.pick(["serializable", "snapshot"])
    run.administer(
        "ALTER DATABASE $name SET OPTION defaultIsolation $level", name=name, level=level
    )

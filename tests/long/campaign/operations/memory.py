"""Deletions that make the nodes defragment their graphs."""

from contextlib import suppress

from tests.long.campaign.generators import DELETE, new_batch
from tests.long.campaign.model import Batch, Database, Write
from tests.long.campaign.registry import operation
from tests.long.campaign.run import Run

from samyama.errors import SamyamaError

BATCHES, BATCH = 40, Batch(nodes=30, characters=200)
#: In larger graphs, the purge would not free the tenth that a pass requires.
NODES_MAX, CHARACTERS_MAX = 2_000, 500_000


def _passes(run: Run, database: Database) -> dict[int, float]:
    """Return the number of passes of each node that hosts the database. Raises: Unreachable."""
    return {
        node.id: node.metrics()["samyama_defragmentation_passes_total"]
        for node, status in zip(run.cluster, run.statuses(), strict=True)
        if any(replica.name == database.name for replica in status.databases)
    }


def _expects_pass(run: Run) -> bool:
    sizes = [database.size() for database in run.model.started()]
    nodes, characters = map(sum, zip(*sizes, strict=True))
    is_enabled = run.settings["limits.defragmentation_bytes_min"] > 0
    return is_enabled and not run.ongoing and nodes <= NODES_MAX and characters <= CHARACTERS_MAX


@operation()
def purge(run: Run) -> None:
    """Three of every four new batches are deleted. On a quiet cluster, every host then defragments."""
    database, before = run.pick(run.model.writable()), {}
    extra = {"db": database.name}
    expects_pass = _expects_pass(run)
    writes = [new_batch(run, database, BATCH, ("", extra)) for _ in range(BATCHES)]
    run.write_pipelined(writes)
    known = database.known_batches()
    purged = [write.batch for i, write in enumerate(writes) if i % 4 and write.batch in known]
    if expects_pass:
        with suppress(SamyamaError):
            before = _passes(run, database)
    run.write_pipelined(
        [Write(database, batch, BATCH, None, DELETE, {"batch": batch}, extra) for batch in purged]
    )

    def find_idle_hosts() -> str | None:
        passes = _passes(run, database)
        idle = [id for id, count in before.items() if passes.get(id) == count]
        return f"nodes {idle} have completed no pass" if idle else None

    if before and purged and all(database.batches[batch] == {None} for batch in purged):
        run.wait("no defragmentation", find_idle_hosts)

"""Writes through ``samyama.connect``, which retries across failovers."""

from __future__ import annotations

from tests.long.campaign.drawing import draw_batch, new_batch
from tests.long.campaign.model import ADMIN
from tests.long.campaign.operations.tables import server_for
from tests.long.campaign.registry import operation
from tests.long.campaign.run import Run

import samyama
from samyama.errors import TransientError


@operation(2)
def write_with_the_client(run: Run) -> None:
    """A write is applied at most once, with or without an idempotency key, and never after a transient error."""
    database = run.pick(run.model.writable())
    with (
        server_for(run, database) as server,
        samyama.connect(
            server.uri, auth=(ADMIN.name, ADMIN.password), retry_s=server.retry_s
        ) as client,
    ):
        for _ in range(run.magnitude(1, 8)):
            write = new_batch(run, database, draw_batch(run, database), ("", {}))
            metadata = run.pick([{}, {"samyama.idempotency_key": f"client {write.batch}"}])
            run.trace(f"batch {write.batch} into {database.name}, with the client: {metadata}")
            try:
                client.execute_query(
                    samyama.Query(write.query, metadata), write.parameters, database_=database.name
                )
            except TransientError:
                write.record("rejected")
                raise
            write.record("acknowledged")

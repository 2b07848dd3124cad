"""Writes through ``samyama.connect``, which retries across failovers."""

from collections.abc import Iterator
from contextlib import contextmanager

from tests.long.campaign.generators import draw_batch, new_batch
from tests.long.campaign.model import ADMIN, Database
from tests.long.campaign.operations.tables import server_for
from tests.long.campaign.registry import operation
from tests.long.campaign.run import Finding, Run

import samyama
from samyama._base import codes
from samyama.errors import ClientError, TransientError


@contextmanager
def _connect(run: Run, database: Database) -> Iterator[samyama.Client]:
    with (
        server_for(run, database) as server,
        samyama.connect(
            server.uri, auth=(ADMIN.name, ADMIN.password), retry_s=server.retry_s
        ) as client,
    ):
        yield client


@operation(2)
def write_with_the_client(run: Run) -> None:
    """A write is applied at most once, with or without an idempotency key, and never after a transient error."""
    database = run.pick(run.model.writable())
    with _connect(run, database) as client:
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


@operation()
def read_own_writes_with_the_client(run: Run) -> None:
    """USE is routed to a host of the database, and a bookmark read in another session sees the write."""
    database = run.pick(run.model.writable())
    use = f"USE {database.name} "
    with _connect(run, database) as client:
        write = new_batch(run, database, batch := draw_batch(run, database), (use, {}))
        run.trace(f"batch {write.batch} with the client: {use}")
        client.execute_query(write.query, write.parameters, database_="system")
        write.record("acknowledged")
        count = use + "MATCH (n:Item {batch: $batch}) RETURN count(n)"
        query = samyama.Query(count, {"samyama.read": "bookmark"})
        [[found]] = client.execute_query(query, write.parameters, "r", "system").records
        if found != batch.nodes:
            raise Finding("stale read", f"read {found} of the {batch.nodes} nodes just written")


@operation(0.3)
def read_with_an_obsolete_bookmark(run: Run) -> None:
    """A bookmark from before a restore is rejected once, and the client keeps its other bookmarks."""
    database = run.pick(run.model.started())
    with _connect(run, database) as client:
        bookmarks = client._bookmarks
        assert bookmarks is not None
        client.execute_query("RETURN 1", None, "r", database.name)
        current = bookmarks.merged.rpartition(":")[0]
        obsolete = run.pick([f"{current}:{1 << 40}", f"samyama:{database.name}/{1 << 30}:1"])
        bookmarks.add(f"{obsolete},samyama:other/1:7", sent="")
        run.trace(f"reading {database.name} with {bookmarks.merged}")
        try:
            # The default level may be `stale`, which ignores bookmarks.
            query = samyama.Query("RETURN 1", {"samyama.read": "bookmark"})
            client.execute_query(query, None, "r", database.name)
        except ClientError as error:
            if error.code != codes.INVALID_BOOKMARK:
                raise
        if obsolete in bookmarks.merged or "samyama:other/1:7" not in bookmarks.merged:
            raise Finding("wrong bookmarks", f"{bookmarks.merged} after sending {obsolete}")
        client.execute_query("RETURN 1", None, "r", database.name)

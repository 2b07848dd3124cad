"""Downloads a snapshot from the cluster into the archive."""

from collections.abc import Callable, Collection

from samyama._base.directory import scratch_directory
from samyama._client.admin import Member
from samyama._ops.inspect.snapshot import GraphFile
from samyama._transfer.archive.follower import check_snapshot
from samyama._transfer.archive.layout import (
    Database,
    SnapshotFile,
    short_fingerprint,
)
from samyama._transfer.archive.store import Store
from samyama._transfer.archive.verifier import check_stored
from samyama._transfer.backup.cluster.download import Download
from samyama.errors import Unavailable

__all__ = ["take_snapshot"]


def take_snapshot(
    store: Store,
    members: list[Member],
    timeout_s: float,
    database: Database,
    stopped_us: int | None,
    end: tuple[int, int | None] | None,
    now_us: Callable[[], int],
    stored: Collection[SnapshotFile] = (),
) -> SnapshotFile:
    """Store a snapshot that continues the archive. ``end`` is :meth:`Follower.committed_end`.

    It overwrites any of the ``stored`` ones that has the same state, and may be corrupt.
    """
    with scratch_directory() as directory:
        download = Download(
            *database, directory / "graph", timeout_s, lambda _: None, end and end[0]
        )
        # Retry in a later round, so that this database does not block the others.
        download.run(members, retries=False)
        # Only an ordinary snapshot shows that a copy, whose numbers continue its source's, lacks no transactions.
        commit_us = 0 if download.is_initial and not stored else download.commit_us
        if (time_us := stopped_us if commit_us is None else commit_us) is None:
            raise Unavailable("the database has just been stopped")
        with GraphFile(download.path) as graph:
            file = SnapshotFile(
                graph.header.transaction_number,
                time_us,
                short_fingerprint(graph.header.fingerprint),
                commit_us is None,
                graph.bytes,
                now_us(),
            )
            if end is not None:
                is_at_end = file.number == end[0]
                fingerprint = (
                    graph.header.fingerprint if is_at_end else download.earlier_fingerprint
                )
                check_snapshot(end, file.number, fingerprint)
        file = next(
            (file._replace(taken_us=old.taken_us) for old in stored if old[:4] == file[:4]), file
        )
        store.write(file.name(database), download.path)
    check_stored(store, database, file)
    return file

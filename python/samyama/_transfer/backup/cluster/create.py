"""Takes the backup of a running cluster."""

from collections.abc import Collection, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

from samyama import __version__
from samyama._base.database_names import SYSTEM_DATABASE
from samyama._base.directory import staged_directory
from samyama._client.admin import DatabaseGone, Member, list_members
from samyama._client.client import Client
from samyama._engine.admin.cluster import DatabaseNode
from samyama._transfer.backup.cluster.catalog import Catalog
from samyama._transfer.backup.cluster.directory import BackupDirectory, graph_path, write_manifest
from samyama._transfer.backup.cluster.download import Download, NoReplica
from samyama._transfer.pipeline import Progress
from samyama.errors import Rejected

__all__ = ["create_backup"]

#: The maximum number of passes to pick up databases that were created during the backup.
ROUNDS_MAX = 10


def create_backup(
    client: Client,
    target: Path,
    names: Sequence[str],
    progress: Progress,
    timeout_s: float,
    lost: Collection[int] = (),
) -> tuple[BackupDirectory, list[str]]:
    """Copy ``system``, and the databases with these names or else all, into a new directory.

    The directory appears atomically. It omits the databases that no member can send, whose errors are returned.
    It ignores the replicas on the ``lost`` members, so a stopped database may lack their writes.

    Raises: FileExistsError: ``target`` exists. Rejected: no database can be copied. SamyamaError, OSError.
    """
    began = datetime.now(UTC)
    with staged_directory(target) as directory:
        databases, errors = _copy_all(client, directory, names, progress, timeout_s, lost)
        if errors and not databases:
            raise Rejected("\n".join(errors))
        progress("syncing the files")
        write_manifest(directory, [SYSTEM_DATABASE, *databases], f"samyama {__version__}", began)
    return BackupDirectory(target), errors


def _copy_all(
    client: Client,
    directory: Path,
    names: Sequence[str],
    progress: Progress,
    timeout_s: float,
    lost: Collection[int],
) -> tuple[list[str], list[str]]:
    """Copy the databases, and last a ``system`` that lists them. Returns the names of the copies, and the errors."""
    system = graph_path(directory, SYSTEM_DATABASE)
    # A database is copied again if it was replaced, started or stopped, because its replicas may have moved meanwhile.
    copied: dict[str, tuple[int | None, int]] = {}
    members: list[Member] = []
    errors: dict[str, str] = {}
    for _ in range(ROUNDS_MAX):
        current = [member for member in list_members(client) if member.id not in lost]
        if set(current) != set(members):
            members = current
        Download(SYSTEM_DATABASE, 0, system, timeout_s, progress).run(members)
        selected = _select_databases(Catalog.read(system), names)
        missing = [
            database
            for database in selected.values()
            if copied.get(database.name) != (database.group, database.changed_millis)
        ]
        if not missing:
            saved = [name for name in selected if name not in errors]
            for name in {path.stem for path in directory.iterdir()} - {SYSTEM_DATABASE, *saved}:
                graph_path(directory, name).unlink()
            return saved, [errors[name] for name in selected if name in errors]
        for database in missing:
            if not {*database.primaries, *database.secondaries} <= {
                *lost,
                *(member.id for member in members),
            }:
                continue  # The members have changed, and the next round knows the new ones.
            with suppress(DatabaseGone):
                path = graph_path(directory, database.name)
                try:
                    Download(database.name, database.group or 0, path, timeout_s, progress).run(
                        members
                    )
                    errors.pop(database.name, None)
                except NoReplica as error:
                    errors[database.name] = error.message
                copied[database.name] = (database.group, database.changed_millis)
    raise Rejected(
        "databases or members change faster than they are copied: select some with --database"
    )


def _select_databases(catalog: Catalog, names: Sequence[str]) -> dict[str, DatabaseNode]:
    """Return the databases with these names, or all if there are no names."""
    requested = {name.lower() for name in names}
    if unknown := requested - {SYSTEM_DATABASE, *catalog.standard}:
        raise Rejected(
            f"`{min(unknown)}` is not a standard database;"
            f" expected one of {', '.join([SYSTEM_DATABASE, *catalog.standard])}"
        )
    return {
        name: database
        for name, database in catalog.standard.items()
        if name in requested or not requested
    }

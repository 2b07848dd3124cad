"""Restores a whole cluster, or one database, from a backup.

Each database is seeded from its file, and stays read-only until the last step. An interrupted restore has therefore
accepted no writes, and running it again continues with the missing databases.
"""

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import partial

from msgspec.structs import replace

from samyama._base.database_names import DEFAULT_DATABASE, SYSTEM_DATABASE
from samyama._client.client import Client
from samyama._client.session import Transaction
from samyama._engine.admin.cluster import DatabaseNode
from samyama._engine.admin.placement import Placement, place
from samyama._ops.cluster.seeding import Seed, Seeder, Unfinished, check_database_name
from samyama._transfer.backup.cluster.catalog import Catalog
from samyama._transfer.backup.cluster.commands import (
    Command,
    access_revocations,
    catalog_commands,
    denials,
    expected_privileges,
    has_built_in_roles,
    language_clause,
    nested_composites,
    replacement_commands,
    without,
)
from samyama._transfer.backup.cluster.directory import BackupDirectory
from samyama._transfer.backup.cluster.download import download_catalog
from samyama._transfer.backup.cluster.guard import require_unchanged
from samyama._transfer.cypher_sink import NotEmpty, require_empty
from samyama._transfer.pipeline import Progress
from samyama.errors import Rejected, SamyamaError

__all__ = ["Restore"]


class Restore:
    """One restore into a running cluster, a majority of which must be reachable.

    The constructor and the methods raise CorruptBackup, SamyamaError or OSError if nothing
    was changed, and Unfinished otherwise.
    """

    def __init__(
        self,
        backup: BackupDirectory,
        client: Client,
        progress: Progress,
        timeout_s: float,
    ) -> None:
        self._backup, self._client, self._progress = backup, client, progress
        self._timeout_s = timeout_s
        self._run_system = partial(client.execute_query, database_=SYSTEM_DATABASE)
        self._saved = backup.catalog
        self._seeder = Seeder(client, timeout_s)
        self._has_changed = False
        #: Warnings about differences from the backup.
        self.notes: list[str] = []

    def whole_cluster(self) -> None:
        """Give a new cluster the databases, aliases, users, roles and privileges of the backup."""
        seeds = {name: self._checked_seed(name) for name in self._backup.databases}
        absent = self._saved.standard.keys() - seeds.keys()
        saved, current = without(self._saved, absent), self._current_catalog()
        self._check_version(current)
        unfinished = self._check_new(saved, current, seeds)
        self._dry_run_catalog(saved, current, unfinished)
        with self._report_unfinished():
            if DEFAULT_DATABASE in current.databases.keys() - unfinished:
                self._drop_default(current.databases[DEFAULT_DATABASE])
            self._commit(access_revocations())
            # Placement balances by count, so large databases are only spread out if they are created first.
            for name, seed in sorted(seeds.items(), key=lambda item: -item[1].size_bytes):
                if name not in unfinished:
                    database = saved.databases[name]
                    self._commit([self._upload(name, database, seed, uuid=database.uuid)])
                self._wait(name, seed)
            self._progress("users, roles and privileges")
            current = self._current_catalog()
            self._check_new(saved, current, seeds)
            # Afterwards the password of this user may be different.
            self._warn_about_capacity(current, saved.databases)
            self._commit(catalog_commands(saved, current), expected_privileges(saved, current))
        for name in sorted(absent):
            self.notes.append(
                f"The backup has no graph of `{name}`, so its aliases and privileges were skipped."
            )
        for alias in nested_composites(saved):
            self.notes.append(
                f"The alias `{alias['name']}` was skipped, because it nests composite databases."
            )
        for name in current.users.keys() - saved.users.keys():
            self.notes.append(
                f"The backup has no user `{name}`. The user of the new cluster stays, with its roles."
            )

    def database(self, source: str, name: str) -> None:
        """Create the database ``name`` with the graph that ``source`` has in the backup."""
        check_database_name(name)
        seed, saved = self._checked_seed(source), self._saved.databases[source]
        current = self._current_catalog()
        self._check_version(current)
        if any(alias["name"] == name for alias in current.aliases):
            raise Rejected(f"an alias has the name `{name}`: choose another one with --as")
        old = current.databases.get(name)
        # An unreplicated database is read-only, so replacing it loses no write.
        is_lost = old is not None and old.unreplicated and self._seeder.has_lost(old.group)
        if old and not (is_lost or self._is_unfinished(old, seed)):
            raise Rejected(_exists_error(old))
        # A GRANT on all databases applies to the copy, so it must have the DENYs of its source.
        denied, skipped = denials(
            [self._saved, *self._backup.other_catalogs], current, source, name
        )
        with self._report_unfinished():
            if old is None or is_lost:
                is_free = all(
                    database.uuid != saved.uuid for database in current.databases.values()
                )
                needed_bytes = self._check_memory(name, saved, seed, without(current, [name]))
                uuid = saved.uuid if is_free and name == source else None
                create = self._upload(name, saved, seed, needed_bytes, uuid=uuid)
                commands = (
                    replacement_commands(self._current_catalog(), name, create) if old else [create]
                )
                self._commit([*commands, *((denial, {}) for denial in denied)], unchanged=old)
            self._finish(name, saved, seed)
        if denied:
            self.notes.append(f"`{name}` has the DENYs of `{source}`, and none of its GRANTs.")
        self.notes += [f"Skipped, because the role does not exist: {denial}" for denial in skipped]

    def replace(self, name: str, lost_hosts: set[int]) -> None:
        """Replace a stopped database with its saved graph. Privileges, aliases and the files of ``lost_hosts`` stay."""
        seed, saved = self._checked_seed(name), self._saved.databases[name]
        self._check_memory(name, saved, seed, self._saved)
        abandons = [[saved.group, host] for host in sorted(lost_hosts)]
        create = self._upload(name, saved, seed, abandons=abandons)
        commands = replacement_commands(self._current_catalog(), name, create)
        with self._report_unfinished(
            f"`samyama restore {self._backup.location} --to URI --database {name}`"
        ):
            self._commit(commands, unchanged=saved)
            self._finish(name, saved, seed)

    def _check_memory(self, name: str, saved: DatabaseNode, seed: Seed, current: Catalog) -> int:
        """The hosts of a database that is being replaced have shown that it fits."""
        self._progress(f"{name}: estimating its memory")
        old = current.databases.get(name, DatabaseNode(name))
        new = self._future_placement(self._fit_topology(name, saved), current)
        return self._seeder.check_memory(
            seed, {*new.primaries, *new.secondaries} - {*old.primaries, *old.secondaries}
        )

    def _finish(self, name: str, saved: DatabaseNode, seed: Seed) -> None:
        self._wait(name, seed)
        self._warn_about_capacity(self._current_catalog(), {name: saved})
        self._run_system(
            f"ALTER DATABASE $name SET ACCESS READ {'ONLY' if saved.read_only else 'WRITE'}",
            name=name,
        )

    def _checked_seed(self, name: str) -> Seed:
        self._progress(f"checking the file of {name}")
        return self._backup.seed(name)

    def _current_catalog(self) -> Catalog:
        return download_catalog(self._seeder.members, self._timeout_s)

    def _check_version(self, current: Catalog) -> None:
        """Reject a backup that may use features that a member, or a rollback, would not know."""
        if current.cluster_version < self._saved.cluster_version:
            raise Rejected(
                f"the backup has cluster version {self._saved.cluster_version}, but this cluster has only"
                f" {current.cluster_version}: upgrade it, and run `samyama cluster finalize` first"
            )

    def _is_unfinished(self, database: DatabaseNode, seed: Seed) -> bool:
        """Return whether an earlier restore has created a database from this seed, and nobody has used it since."""
        return bool(database.seeding) and self._seeder.has_copy(database.name, seed.fingerprint)

    def _check_new(self, saved: Catalog, current: Catalog, seeds: dict[str, Seed]) -> set[str]:
        """Reject a cluster that is not empty. Returns the databases that this restore has created before."""
        unfinished = set()
        for name, database in current.databases.items():
            if name in seeds and database.uuid == saved.databases[name].uuid and database.seeding:
                if not self._is_unfinished(database, seeds[name]):
                    raise Rejected(_exists_error(database))
                unfinished.add(name)
            elif name == DEFAULT_DATABASE and database.group == 1 and not database.stopped:
                self._check_default_is_empty()
            else:
                raise _not_new_error(f"it has the database `{name}`")
        if len(current.users) > 1 or current.aliases or not has_built_in_roles(current):
            raise _not_new_error("it has users, roles, privileges or aliases of its own")
        for name in current.users:
            if saved.users.get(name, {}).get("suspended"):
                raise Rejected(
                    f"the user `{name}` is suspended in the backup, and nobody can suspend themselves:"
                    " rename the new cluster's user with RENAME USER"
                )
        return unfinished

    def _dry_run_catalog(self, saved: Catalog, current: Catalog, unfinished: set[str]) -> None:
        """Run the last transaction with empty databases and roll it back, so that it cannot fail hours later."""
        self._progress("validating users, roles and privileges")
        dropped, created = current.databases.keys() - unfinished, saved.standard.keys() - unfinished
        commands: list[Command] = [("DROP DATABASE $name", {"name": name}) for name in dropped]
        commands += [("CREATE DATABASE $name", {"name": name}) for name in created]
        commands += catalog_commands(saved, current)
        with self._transaction(commands, expected_privileges(saved, current)) as transaction:
            transaction.rollback()

    def _check_default_is_empty(self) -> None:
        try:
            with self._client.session(database=DEFAULT_DATABASE) as session:
                require_empty(session)
                [latest] = session.run("CALL samyama.history.range() YIELD latest").value()
        except NotEmpty as error:
            raise _not_new_error(f"`{DEFAULT_DATABASE}`: {error}") from None
        # It may have been emptied by the very mistake that this restore is meant to undo.
        if latest:
            raise _not_new_error(
                f"`{DEFAULT_DATABASE}` is empty, but has a history (see `samyama history`), which"
                f" DROP DATABASE {DEFAULT_DATABASE} would discard"
            )

    def _drop_default(self, database: DatabaseNode) -> None:
        """Drop the empty database of a new cluster, unless a client writes to it at the last moment."""
        name, frozen = {"name": database.name}, replace(database, read_only=True)
        # Without WAIT, a commit in progress could be acknowledged after the check.
        self._commit([("ALTER DATABASE $name SET ACCESS READ ONLY WAIT", name)], unchanged=database)
        try:
            self._check_default_is_empty()
        except Rejected:
            self._commit([("ALTER DATABASE $name SET ACCESS READ WRITE", name)], unchanged=frozen)
            self._has_changed = False
            raise
        self._commit([("DROP DATABASE $name", name)], unchanged=frozen)

    def _upload(
        self, name: str, saved: DatabaseNode, seed: Seed, needed_bytes: int = 0, **options: object
    ) -> Command:
        """Send a seed to a future host, so that no other member needs memory for it.

        Returns the command that creates the database, with those of the ``options`` that are not None.
        """
        new, down = self._fit_topology(name, saved), {member.id for member in self._seeder.down}
        placement = self._future_placement(new, self._current_catalog())
        host = min({*placement.primaries} - down, default=None)
        id = self._seeder.send(seed, lambda text: self._progress(f"{name}: {text}"), host)
        options = {key: value for key, value in options.items() if value is not None} | {
            "seed": id,
            "seedMemoryBytes": needed_bytes,
            "txLogEnrichment": saved.tx_log_enrichment or "OFF",
            "defaultIsolation": saved.default_isolation or "serializable",
        }
        entries = ", ".join(f"{key}: ${key}" for key in options)
        statement = (
            f"CREATE DATABASE $name {language_clause(saved)} {_topology(new)} OPTIONS {{{entries}}}"
        )
        return statement, {"name": name, **options}

    def _fit_topology(self, name: str, saved: DatabaseNode) -> DatabaseNode:
        """Return a new database with the saved topology, reduced if this cluster is too small."""
        if saved.primaries_count is None:
            return DatabaseNode(name)
        members = self._seeder.members
        primaries = min(saved.primaries_count, sum(member.is_voter for member in members))
        secondaries = min(saved.secondaries_count or 0, len(members) - primaries)
        return DatabaseNode(name, primaries_count=primaries, secondaries_count=secondaries)

    def _future_placement(self, new: DatabaseNode, current: Catalog) -> Placement:
        """Return where the cluster will place a new database."""
        others = without(current, [new.name]).standard.values()
        by_age = sorted(others, key=lambda database: database.group or 0)
        votes = {member.id: member.is_voter for member in self._seeder.members}
        requests = [database.placement_request() for database in (*by_age, new)]
        return place(requests, votes, down={member.id for member in self._seeder.down})[-1]

    def _warn_about_capacity(self, current: Catalog, saved: dict[str, DatabaseNode]) -> None:
        """Warn if the cluster has too few members or too little memory. ``saved`` is keyed by the new names."""
        for name, created in current.databases.items():
            if name in saved and _topology(created) != _topology(saved[name]):
                self.notes.append(
                    f"`{name}` has {_topology(created)}, because this cluster is too small for its original topology."
                )
        self.notes += [
            f"The memory of node {id} is full, so its databases reject writes. Raise limits.memory_bytes_max."
            for id in self._seeder.full_members()
        ]
        self.notes += self._seeder.describe_down()

    def _wait(self, name: str, seed: Seed) -> None:
        self._has_changed = True
        self._seeder.wait_for_replicas(
            name, seed.fingerprint, lambda text: self._progress(f"{name}: {text}")
        )

    @contextmanager
    def _transaction(
        self,
        commands: Iterable[Command],
        privileges: set[str] | None,
        unchanged: DatabaseNode | None = None,
    ) -> Iterator[Transaction]:
        """Run commands. If ``privileges`` are given, raise Rejected unless the cluster then has exactly these."""
        with (
            self._client.session(database=SYSTEM_DATABASE) as session,
            session.begin_transaction() as transaction,
        ):
            if unchanged:
                require_unchanged(transaction, unchanged)
            for statement, parameters in commands:
                transaction.run(statement, parameters).consume()
            if privileges is not None:
                shown = transaction.run("SHOW PRIVILEGES AS COMMANDS YIELD command").value()
                if different := privileges ^ set(shown):
                    raise Rejected(f"this privilege cannot be restored: {min(different)}")
            yield transaction

    def _commit(
        self,
        commands: Iterable[Command],
        privileges: set[str] | None = None,
        *,
        unchanged: DatabaseNode | None = None,
    ) -> None:
        with self._transaction(commands, privileges, unchanged) as transaction:
            self._has_changed = True
            transaction.commit()

    @contextmanager
    def _report_unfinished(self, command: str = "the same command again") -> Iterator[None]:
        """Turn a failure after the first change into Unfinished."""
        try:
            yield
        except (SamyamaError, OSError, KeyboardInterrupt) as error:
            if not self._has_changed:
                raise
            raise Unfinished(
                f"{str(error) or 'interrupted'}\nThe restore may be incomplete. Its databases are read-only until"
                f" its last step. Run {command} to resume."
            ) from None


def _topology(database: DatabaseNode) -> str:
    """Return the clause of CREATE DATABASE, which is empty if all members host the database."""
    primaries, secondaries = database.primaries_count, database.secondaries_count
    return "" if primaries is None else f"TOPOLOGY {primaries} PRIMARIES {secondaries} SECONDARIES"


def _not_new_error(reason: str) -> Rejected:
    return Rejected(
        f"the cluster is not new: {reason}. A restore replaces nothing."
        " Use a new cluster, or restore one database with --database and --as"
    )


def _exists_error(database: DatabaseNode) -> str:
    if database.seeding:
        return (
            f"the database `{database.name}` is left over from an unfinished restore, import or promotion, and no"
            " member has the graph of this backup in it. It may be stopped, still be opening, or have NEWER data."
            " To keep it, make it writable or choose another name with --as. To discard it, and only if no other"
            f" restore is running, run DROP DATABASE `{database.name}`"
        )
    return f"the database `{database.name}` exists, and a restore replaces nothing: choose another name with --as"

"""Replaces a database that has lost its quorum with a copy of a surviving replica.

The copy gets a new Raft group. A forced membership change of the old group would let returning primaries
form a second majority.
"""

from contextlib import suppress
from pathlib import Path

from samyama._base.database_names import SYSTEM_DATABASE
from samyama._base.quorum import is_quorum
from samyama._client.admin import Member, list_members
from samyama._client.client import Client
from samyama._client.session import Transaction
from samyama._engine.admin.cluster import DatabaseNode
from samyama._ops.cluster.change import Members
from samyama._ops.cluster.databases import DatabaseState, by_database
from samyama._ops.cluster.state import ClusterState
from samyama._transfer.backup.cluster.catalog import Catalog
from samyama._transfer.backup.cluster.create import create_backup
from samyama._transfer.backup.cluster.download import download_catalog
from samyama._transfer.backup.cluster.guard import require_unchanged
from samyama._transfer.backup.cluster.restore import Restore
from samyama._transfer.pipeline import Progress
from samyama.errors import Rejected, SamyamaError

__all__ = ["Promotion"]


class Promotion:
    """Selects the most advanced reachable replica. Raises: Rejected: there is none, or the database has a quorum."""

    def __init__(self, members: Members, name: str) -> None:
        self._members, self._name = members, name
        database, self._lost = self._lost_database()
        self.node, self.replica = max(
            database.replicas.items(), key=lambda item: item[1].transaction_number
        )

    def _lost_database(self) -> tuple[DatabaseState, set[int]]:
        """Return the database, and the hosts whose replicas are given up."""
        name, state = self._name, self._members.wait_for(lambda state, _: state)
        database = next((entry for entry in by_database(state) if entry.name == name), None)
        if database is None or database.is_stopped:
            raise Rejected(
                f"there is no running database `{name}`; a stopped one needs START DATABASE"
            )
        if database.is_unreplicated:
            raise Rejected(
                f"`{name}` has not reached its primaries, so it has accepted no writes:"
                " drop it, and repeat the copy, import or restore. After a promotion, restore the backup that it made"
            )
        if database.is_seeding and database.has_quorum:
            raise Rejected(
                f"an earlier promotion or restore has replaced `{name}`: {database.seeding_advice}"
            )
        _require_no_quorum(database, state)
        hosts, survivors = _hosts(database), _survivors(database, state)
        if not database.replicas:
            raise Rejected(_describe_no_replica(database, hosts & survivors))
        return database, hosts - survivors

    def _current_survivors(self, database: DatabaseState) -> set[int]:
        return _survivors(database, self._members.wait_for(lambda state, _: state))

    def describe_loss(self) -> str:
        lost, number = " or ".join(map(str, sorted(self._lost))), self.replica.transaction_number
        return (
            f"Node {self.node} has `{self._name}` up to transaction {number}.\n"
            f"Any later transaction that only node {lost} has will be LOST from the database. If that node returns,"
            " it moves its replica to quarantine/, for `samyama log salvage`. If you replace the node first,"
            " salvage its data directory instead. An archive may have more: see `samyama history --until TIME`.\n"
            "Privileges, aliases and options stay. The history, change feed cursors and idempotency keys do not."
        )

    def run(self, client: Client, backup: Path, progress: Progress, timeout_s: float) -> list[str]:
        """Save the replica in the new directory ``backup``, and restore it from there. Returns the report."""
        name, members = self._name, list_members(client)

        def same_database(catalog: Catalog, *, is_stopped: bool) -> DatabaseNode:
            found = catalog.databases.get(name)
            if not found or (found.group, found.stopped) != (self.replica.group, is_stopped):
                raise Rejected(f"`{name}` has changed meanwhile, and was not replaced")
            return found

        def switch(verb: str) -> None:
            current = same_database(
                download_catalog(members, timeout_s), is_stopped=verb == "START"
            )
            with client.session(database=SYSTEM_DATABASE) as session:
                session.execute_write(_run_if_unchanged, f"{verb} DATABASE $name", current)

        progress("verifying the replica")
        [source] = (member for member in members if member.id == self.node)
        _verify_files(source, name, timeout_s)
        # That takes long, so the hosts are checked afterwards. The STOP hides which replicas are quarantined.
        before, lost_hosts = self._lost_database()
        if failed := lost_hosts - self._lost:
            raise Rejected(f"node {min(failed)} has failed meanwhile, so `{name}` was not replaced")
        members.sort(key=lambda member: member.id not in before.replicas)
        # A member that is down must not block the backup, unless it is a host that was expected to survive.
        down = {member.id for member in members} - self._current_survivors(before) - _hosts(before)
        # This fences a primary that returns now, and frees the memory of the old replicas. The backup of a
        # stopped database also has the entries whose commit its survivors were not told of.
        has_stopped = False
        try:
            switch("STOP")
            has_stopped = True
            saved, _ = create_backup(client, backup, [name], progress, timeout_s, lost_hosts | down)
            same_database(saved.catalog, is_stopped=True)
            number = saved.graphs[name].transaction_number
            if number < self.replica.transaction_number:
                raise Rejected(
                    f"node {self.node} has lost its replica, so `{name}` was not replaced"
                )
            # A host that has returned may have acknowledged writes that the backup lacks.
            if returned := lost_hosts & self._current_survivors(before):
                raise Rejected(
                    f"node {min(returned)} is back, so `{name}` was not replaced: run the command again"
                )
            (restore := Restore(saved, client, progress, timeout_s)).replace(name, lost_hosts)
        except BaseException as error:
            # After a rejected STOP, the database may belong to another promotion.
            if has_stopped or not isinstance(error, Rejected):
                with suppress(SamyamaError):
                    switch("START")
            raise
        return [
            f"`{name}` is available again, at transaction {number}. {backup} has a backup of it.",
            *restore.notes,
        ]


def _verify_files(source: Member, name: str, timeout_s: float) -> None:
    """After the STOP only the files remain. Until then, a scrub makes the node rewrite them from memory."""
    problems = source.admin.scrub(name, timeout_s)
    # The log is shared, so it is scrubbed with `system`. A snapshot of all applied entries replaces it.
    log_problems = source.admin.scrub(SYSTEM_DATABASE, timeout_s)
    replica = source.admin.status(timeout_s).for_database(name)
    if replica.snapshot_index < replica.applied_index:
        problems += log_problems
    if problems:
        raise Rejected(
            f"node {source.id} is repairing `{name}`, so run the command again: {problems[0]}"
        )


def _describe_no_replica(database: DatabaseState, responding_hosts: set[int]) -> str:
    name, last_resort = database.name, "restore a backup under another name with --as"
    if responding_hosts:
        return f"node {min(responding_hosts)} has not opened `{name}` yet: retry. If it never had it, {last_resort}"
    if database.quarantined:
        return f"the replica of `{name}` on node {min(database.quarantined)} is quarantined: see `samyama log salvage`"
    return f"no reachable member has a replica of `{name}`: {last_resort}"


def _hosts(database: DatabaseState) -> set[int]:
    members = (member.id for member in database.members)
    return {*database.primaries, *database.secondaries, *members, *database.replicas}


def _survivors(database: DatabaseState, state: ClusterState) -> set[int]:
    """A member that responds without serving its replica may still be opening it."""
    return state.addresses.keys() - database.quarantined.keys()


def _require_no_quorum(database: DatabaseState, state: ClusterState) -> None:
    if is_quorum(_survivors(database, state), database.voters):
        raise Rejected(
            f"a majority of the primaries of `{database.name}` is up, so it recovers without losing data"
            " once they can reach their peers. To give up on one, stop its process first"
        )


def _run_if_unchanged(transaction: Transaction, command: str, database: DatabaseNode) -> None:
    require_unchanged(transaction, database)
    transaction.run(command, name=database.name).consume()

"""Replaces a database that has lost its quorum with a copy of a surviving replica.

The copy gets a new Raft group. A forced membership change of the old group would let returning primaries
form a second majority.
"""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from samyama._base.database_names import SYSTEM_DATABASE
from samyama._base.quorum import is_quorum
from samyama._client.admin import list_members
from samyama._client.client import Client
from samyama._ops.cluster.change import Members
from samyama._ops.cluster.databases import DatabaseState, by_database
from samyama._transfer.backup.cluster.create import create_backup
from samyama._transfer.backup.cluster.restore import Restore
from samyama._transfer.pipeline import Progress
from samyama.errors import Rejected, SamyamaError

__all__ = ["Promotion"]


class Promotion:
    """Selects the most advanced reachable replica. Raises: Rejected: there is none, or the database has a quorum."""

    def __init__(self, members: Members, name: str) -> None:
        self._members, self._name = members, name
        database = self._lost_database()
        self._lost = [id for id in database.voters if id not in database.replicas]
        self.node, self.replica = max(
            database.replicas.items(), key=lambda item: item[1].transaction_number
        )

    def _lost_database(self) -> DatabaseState:
        name, state = self._name, self._members.wait_for(lambda state, _: state)
        database = next((entry for entry in by_database(state) if entry.name == name), None)
        if database is None or database.is_stopped:
            raise Rejected(
                f"there is no running database `{name}`; a stopped one needs START DATABASE"
            )
        # A primary that responds, and is not quarantined, is still opening its replica.
        if is_quorum(state.addresses.keys() - database.quarantined.keys(), database.voters):
            raise Rejected(
                f"a majority of the primaries of `{name}` is up, so it recovers without losing data"
                " once they can reach their peers. To give up on one, stop its process first"
            )
        if not database.replicas:
            raise Rejected(
                f"no reachable member has a replica of `{name}`: drop it, and restore a backup"
            )
        return database

    def describe_loss(self) -> str:
        lost, number = " and ".join(map(str, self._lost)), self.replica.transaction_number
        return (
            f"Node {self.node} has `{self._name}` up to transaction {number}.\n"
            f"Any later transaction that only node {lost} has will be LOST. If that node returns, its replica"
            " is deleted, so copy its directory first. An archive may have more:"
            " see `samyama history --until TIME`.\n"
            "Privileges, aliases and options stay. The history, change feed cursors and idempotency keys do not."
        )

    def run(self, client: Client, backup: Path, progress: Progress, timeout_s: float) -> list[str]:
        """Save the replica in the new directory ``backup``, and restore it from there. Returns the report."""
        name, survivors = self._name, self._lost_database().replicas
        if survivors.get(self.node) is None or survivors[self.node].group != self.replica.group:
            raise Rejected(f"`{name}` has changed meanwhile, and was not replaced")
        lost = {member.id for member in list_members(client)} - survivors.keys()
        # This fences a primary that returns now, and frees the memory of the old replicas. The backup of a
        # stopped database also has the entries whose commit its survivors were not told of.
        client.execute_query("STOP DATABASE $name", name=name, database_=SYSTEM_DATABASE)
        try:
            saved, _ = create_backup(client, backup, [name], progress, timeout_s, lost)
            (restore := Restore(saved, client, progress, timeout_s)).replace(name)
        except BaseException:
            with suppress(SamyamaError):
                client.execute_query("START DATABASE $name", name=name, database_=SYSTEM_DATABASE)
            raise
        number = saved.graphs[name].transaction_number
        return [
            f"`{name}` is available again, at transaction {number}. {backup} has a backup of it.",
            *restore.notes,
        ]

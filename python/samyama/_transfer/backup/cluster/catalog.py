"""The content of a snapshot of ``system`` (``docs/format/system.md``)."""

from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec

from samyama._base.database_names import DEFAULT_DATABASE
from samyama._core import LoadedGraph
from samyama._engine.admin.cluster import DatabaseNode

__all__ = ["Catalog"]


@dataclass(frozen=True)
class Catalog:
    """The nodes of ``system``. Users and privileges are their properties, with the names of their ``roles``."""

    #: All but ``system``, by name.
    databases: dict[str, DatabaseNode]
    aliases: list[dict[str, Any]]
    users: dict[str, dict[str, Any]]
    #: The former names of each role, by its current name.
    roles: dict[str, list[str]]
    privileges: list[dict[str, Any]]
    #: The highest Raft group that any database has had.
    last_group: int
    cluster_version: int

    @classmethod
    def read(cls, file: Path) -> Catalog:
        """Read a graph in the format of ``docs/format/snapshot_content.md``. Raises: OSError: it is corrupt."""
        nodes = LoadedGraph.read(file).system_nodes
        databases = msgspec.convert(nodes("Database"), list[DatabaseNode])
        return cls(
            {
                database.name: database
                for database in sorted(databases, key=lambda database: database.name)
            },
            nodes("Alias"),
            {user["name"]: user for user in nodes("User")},
            {role["name"]: role.get("formerNames", []) for role in nodes("Role")},
            nodes("Privilege"),
            max((cluster["lastGroup"] for cluster in nodes("Cluster")), default=0),
            max((cluster.get("version", 1) for cluster in nodes("Cluster")), default=1),
        )

    @property
    def standard(self) -> dict[str, DatabaseNode]:
        """The databases that have a graph, which composite ones do not."""
        return {
            name: database
            for name, database in self.databases.items()
            if database.group is not None
        }

    @property
    def homes(self) -> set[str]:
        """The databases that ``HOME`` in a privilege resolves to for at least one user."""
        return {self.home_of(user) for user in ({}, *self.users.values())}

    def home_of(self, user: dict[str, Any]) -> str:
        """Return the name of a user's home database, resolving aliases."""
        name = user.get("home", "").lower() or DEFAULT_DATABASE
        targets = (alias["database"] for alias in self.aliases if alias["name"] == name)
        return str(next(targets, name))

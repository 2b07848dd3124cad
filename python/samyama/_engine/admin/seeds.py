"""Gives a new database its seed, if all of its hosts have the memory for it."""

import sys
from typing import Any

from samyama._engine.admin.cluster import Cluster, DatabaseNode
from samyama._engine.admin.command import Operation
from samyama._engine.procedures import Context

__all__ = ["SeedAdmission"]


class SeedAdmission:
    """The catalog reserves memory until a host has loaded the database, so concurrent commands cannot overcommit."""

    def __init__(self, context: Context, operation: Operation, cluster: Cluster) -> None:
        self._context, self._operation = context, operation
        self._database = cluster.databases[operation.name]
        self._database.initial_members = []
        cluster.place()
        self._reports = context.call("engine.seedReports")
        self._spare_bytes = {
            report["node"]: max(0, report["spareBytes"] - _reserved_bytes(cluster, report))
            for report in self._reports
            if _is_host(self._database, report["node"])
        }

    def admit_upload(self, needed_bytes: int) -> None:
        if needed_bytes < 0:
            raise self._operation.failed("The option `seedMemoryBytes` must not be negative.")
        seed = self._database.seed
        node = next((report["node"] for report in self._reports if seed in report["seeds"]), None)
        # The holder has loaded it already.
        self._spare_bytes.pop(node, None)
        self._reserve(node, needed_bytes)

    def admit_copy(self, source: str, as_of: object) -> None:
        bytes_max = min(self._spare_bytes.values(), default=sys.maxsize)
        [copy] = self._context.call("engine.seedFrom", source, as_of, bytes_max)
        self._database.seed = copy["seed"]
        self._reserve(copy["node"], copy["bytes"])

    def _reserve(self, holder: int | None, needed_bytes: int) -> None:
        for node, spare_bytes in self._spare_bytes.items():
            if spare_bytes < needed_bytes:
                raise self._operation.failed(
                    f"It needs about {needed_bytes / 1e6:,.0f} MB of memory, but node {node} can spare"
                    f" {spare_bytes / 1e6:,.0f} MB, counting the databases that it is still loading."
                    " Raise limits.memory_bytes_max, or stop a database."
                )
        self._database.seed_node, self._database.seed_memory_bytes = holder, needed_bytes


def _is_host(database: DatabaseNode, node: int) -> bool:
    return not database.stopped and node in database.primaries + database.secondaries


def _reserved_bytes(cluster: Cluster, report: dict[str, Any]) -> int:
    return sum(
        database.seed_memory_bytes or 0
        for database in cluster.databases.values()
        if _is_host(database, report["node"])
        and database.seed_node != report["node"]
        and database.group not in report["onlineGroups"]
    )

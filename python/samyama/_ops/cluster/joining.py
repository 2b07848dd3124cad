"""Prepares the first start of a node that joins a cluster: finds out the cluster's id, and checks the node's own id."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import msgspec

from samyama._client.admin import Admin
from samyama._client.retry import Poll
from samyama._client.status import NodeStatus
from samyama._engine.config.schema import Settings
from samyama.errors import Rejected, Unavailable

__all__ = ["resolve_join"]


def resolve_join(settings: Settings, timeout_s: float = 10.0) -> Settings:
    """Return the settings with ``cluster.id`` filled in, if the node joins a cluster and starts for the first time.

    At later starts the id is read from the data directory, and no member is asked.

    Raises: Rejected: no member answers, or the node's id was used before.
    """
    cluster, node = settings.cluster, settings.node
    if not cluster.join or cluster.id or (Path(node.data_directory) / "IDENTITY").exists():
        return settings
    status = _ask(cluster.join, timeout_s)
    if node.id < status.next_id:
        raise Rejected(
            f"node.id = {node.id}: ids are used once, and this one is no new one in the cluster: give the node an id of"
            f" {status.next_id} or higher (--id)"
        )
    found = msgspec.structs.replace(cluster, id=status.cluster_id)
    return msgspec.structs.replace(settings, cluster=found)


def _ask(addresses: Sequence[str], timeout_s: float) -> NodeStatus:
    for _ in Poll(timeout_s):
        failures = []
        for address in addresses:
            try:
                status = Admin(address).status()
            except Unavailable as error:
                failures.append(str(error))
                continue
            if status.membership_state == "member":
                return status
            failures.append(f"{address}: that node is no member itself ({status.membership_state})")
    raise Rejected(
        f"no member answers ({'; '.join(failures)}): cluster.join takes HTTP addresses (listen.http) of members"
    )

"""Prepares the first start of a node that joins a cluster: finds out the cluster's id, and checks the node's own id."""

from __future__ import annotations

import time
from collections.abc import Sequence
from pathlib import Path

import msgspec

from samyama._engine.config.schema import Settings
from samyama._ops.cluster.client import NodeStatus, NodeUnreachable, fetch_status

__all__ = ["CannotJoin", "resolve_join"]

_PAUSE_S = 0.2


class CannotJoin(Exception):
    """No member answers, or the cluster cannot accept this node. The message says what to do."""


def resolve_join(settings: Settings, timeout_s: float = 10.0) -> Settings:
    """Return the settings with ``cluster.id`` filled in, if the node joins a cluster and starts for the first time.

    At later starts the id is read from the data directory, and no member is asked.

    Raises: CannotJoin: no member answers, or the node's id was used before.
    """
    cluster, node = settings.cluster, settings.node
    if not cluster.join or cluster.id or (Path(node.data_directory) / "IDENTITY").exists():
        return settings
    status = _ask(cluster.join, timeout_s)
    if node.id < status.next_id:
        raise CannotJoin(
            f"node.id = {node.id}: ids are used once, and this one is no new one in the cluster: give the node an id of"
            f" {status.next_id} or higher (--id)"
        )
    found = msgspec.structs.replace(cluster, id=status.cluster_id)
    return msgspec.structs.replace(settings, cluster=found)


def _ask(addresses: Sequence[str], timeout_s: float) -> NodeStatus:
    deadline = time.monotonic() + timeout_s
    while True:
        failures = []
        for address in addresses:
            try:
                status = fetch_status(address)
            except NodeUnreachable as error:
                failures.append(str(error))
                continue
            if status.membership_state == "member":
                return status
            failures.append(f"{address}: that node is no member itself ({status.membership_state})")
        if time.monotonic() > deadline:
            raise CannotJoin(
                f"no member answers ({'; '.join(failures)}): cluster.join takes HTTP addresses (listen.http) of members"
            )
        time.sleep(_PAUSE_S)

"""Prepares a node's first start: it either joins a cluster, or may bootstrap one."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import msgspec

from samyama._base.directory import is_data_directory
from samyama._client.admin import Admin
from samyama._client.retry import Poll
from samyama._client.status import NodeStatus
from samyama._engine.config.schema import Settings
from samyama.errors import Rejected, Unavailable

__all__ = ["check_bootstrap", "resolve_join"]


def check_bootstrap(settings: Settings, *, is_requested: bool) -> None:
    """Keep a wiped first node from serving an empty database. Only a node with a secret can have added members.

    Raises: Rejected: ``--bootstrap`` is required and missing, or must not be given.
    """
    cluster, directory = settings.cluster, Path(settings.node.data_directory)
    starts_alone = len(cluster.members) <= 1 and not cluster.join and not cluster.id
    if is_requested and (not starts_alone or (directory / "PEERS").exists()):
        raise Rejected(
            "remove --bootstrap: it creates a single-node cluster, and this node has peers"
        )
    is_empty = bool(settings.node.data_directory) and not is_data_directory(directory)
    if starts_alone and cluster.secret_file and is_empty and not is_requested:
        raise Rejected(
            f"{directory} has no database. To create a new cluster, start once with --bootstrap. If this node"
            " belonged to a cluster, mount its disk, or replace it with a new node (samyama cluster replace)"
        )


def resolve_join(settings: Settings, timeout_s: float = 10.0) -> Settings:
    """Fill in ``cluster.id`` on a joining node's first start. Later starts read it from the data directory.

    Raises: Rejected: no member responds, or the node id has been used before.
    """
    cluster, node = settings.cluster, settings.node
    if not cluster.join or cluster.id or (Path(node.data_directory) / "IDENTITY").exists():
        return settings
    status = _member_status(cluster.join, timeout_s)
    if node.id < status.next_id:
        raise Rejected(
            f"node.id = {node.id}: ids cannot be reused: choose {status.next_id} or higher (--id)"
        )
    found = msgspec.structs.replace(cluster, id=status.cluster_id)
    return msgspec.structs.replace(settings, cluster=found)


def _member_status(addresses: Sequence[str], timeout_s: float) -> NodeStatus:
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
            failures.append(f"{address}: not a member ({status.membership_state})")
    raise Rejected(
        f"no member responds ({'; '.join(failures)}): cluster.join takes HTTP addresses (listen.http) of members"
    )

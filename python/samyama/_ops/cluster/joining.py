"""Prepares a node's first start: it either joins a cluster, or may bootstrap one."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import msgspec
from msgspec.structs import replace

from samyama._base.directory import is_data_directory
from samyama._client.admin import Admin
from samyama._client.login import Login
from samyama._client.retry import Poll
from samyama._client.status import NodeStatus
from samyama._engine.config.schema import Settings
from samyama._ops.inspect.corruption import Corruption
from samyama._ops.inspect.identity import read_identity
from samyama.errors import Rejected, SamyamaError, Unavailable

__all__ = ["check_bootstrap", "resolve_join", "resolve_rejoin"]

#: A node's later ids differ from its configured one by multiples of this, so that two nodes never pick the same.
ID_STEP = 100


class _RunningCluster(msgspec.Struct):
    id: str
    next_node_id: int


class _Discovery(msgspec.Struct):
    samyama_cluster: _RunningCluster | None = None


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
    found = replace(cluster, id=status.cluster_id)
    return replace(settings, cluster=found)


def resolve_rejoin(settings: Settings) -> Settings:
    """Apply ``cluster.rejoin``: give a node that has lost its directory a new id, and keep that id afterwards."""
    id, directory = settings.node.id, Path(settings.node.data_directory)
    if not settings.cluster.rejoin:
        return settings
    if (directory / "IDENTITY").exists():
        # The engine reports a directory that is corrupt, or that belongs to another node.
        with suppress(Corruption):
            found = read_identity(directory)
            if not found.initial_member and (found.node - id) % ID_STEP == 0:
                return _as_joining(settings, found.node, found.cluster_id)
        return settings
    if not (clusters := _running_clusters(settings)):
        return settings
    if len({cluster.id for cluster in clusters}) > 1:
        raise Rejected("cluster.rejoin: these nodes belong to different clusters")
    while id < max(cluster.next_node_id for cluster in clusters):
        id += ID_STEP
    return _as_joining(settings, id, clusters[0].id)


def _running_clusters(settings: Settings) -> list[_RunningCluster]:
    """The answers need no trust: a node can only be added if it has the secret of that cluster."""
    scheme, found = "https+ssc://" if settings.tls.certificate_file else "", []
    for address in settings.cluster.rejoin:
        with suppress(SamyamaError, msgspec.DecodeError):
            _, page = Admin(scheme + address.rpartition("://")[2], Login()).get("/")
            found.append(msgspec.json.decode(page, type=_Discovery).samyama_cluster)
    return [cluster for cluster in found if cluster is not None]


def _as_joining(settings: Settings, id: int, cluster_id: str) -> Settings:
    advertise = settings.advertise
    for own in (member for member in settings.cluster.members if member.id == settings.node.id):
        kinds = (kind for kind in ("bolt", "peer", "http") if not getattr(advertise, kind))
        advertise = replace(advertise, **{kind: getattr(own, kind) for kind in kinds})
    cluster = replace(settings.cluster, id=cluster_id, members=[])
    return replace(
        settings, node=replace(settings.node, id=id), advertise=advertise, cluster=cluster
    )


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

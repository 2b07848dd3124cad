"""Prepares a node's first start: it either joins a cluster, or may bootstrap one."""

import shutil
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

import msgspec
from msgspec.structs import replace

from samyama._base.directory import engine_entries, is_data_directory, shared_lock
from samyama._client.admin import Admin
from samyama._client.login import Login
from samyama._client.retry import Poll
from samyama._client.status import NodeStatus
from samyama._core import ID_STEP
from samyama._engine.config.schema import Settings
from samyama._ops.cluster.empty_node import serves_tls, serving_as_empty
from samyama._ops.inspect.corruption import Corruption, UnsupportedVersion
from samyama._ops.inspect.identity import read_identity
from samyama.errors import Rejected, SamyamaError, Unavailable

__all__ = ["IdentityWatch", "check_bootstrap", "resolve_identity"]

_ASK_INTERVAL_S = 0.5
#: What a node writes before it has data, in the order of their removal (``docs/format/identity.md``).
_IDENTITY_FILES = ("PEERS", "GENERATIONS", "REPLICAS", "PROMISES", "CLOCK", "VERSION", "IDENTITY")


class _RunningCluster(msgspec.Struct):
    id: str
    next_node_id: int
    #: The members, without those that are known to have lost their disks.
    usable_node_ids: list[int]

    def rejects(self, id: int) -> bool:
        return id < self.next_node_id and id not in self.usable_node_ids


class _Discovery(msgspec.Struct):
    samyama_cluster: _RunningCluster | None


_DISCOVERY = msgspec.json.Decoder(_Discovery)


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


def resolve_identity(settings: Settings, on_wait: Callable[[str], None]) -> Settings:
    """Apply ``cluster.rejoin`` and ``cluster.join``. With ``rejoin``, a first start waits for the other nodes.

    Raises: Rejected: the node cannot join. OSError: it cannot listen.
    """
    directory = Path(settings.node.data_directory)
    if not settings.cluster.rejoin:
        return _resolve_join(settings)
    if (directory / "IDENTITY").exists():
        return _with_stored_id(settings, directory)
    with serving_as_empty(settings):
        clusters = _await_clusters(settings, on_wait)
        return _with_new_id(settings, clusters) if clusters else _resolve_join(settings)


def _resolve_join(settings: Settings, timeout_s: float = 10.0) -> Settings:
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


def _with_stored_id(settings: Settings, directory: Path) -> Settings:
    # The engine reports a directory that is corrupt, or that belongs to another node or release.
    with suppress(Corruption, UnsupportedVersion):
        found = read_identity(directory)
        if not found.initial_member and (found.node - settings.node.id) % ID_STEP == 0:
            return _as_joining(settings, found.node, found.cluster_id)
    return settings


def _await_clusters(settings: Settings, on_wait: Callable[[str], None]) -> list[_RunningCluster]:
    """Wait until a node reports a cluster, or all have reported none. A silent one may have the only data."""
    silent = dict.fromkeys(settings.cluster.rejoin, "")
    while True:
        clusters, failures = _ask(settings)
        reported = silent
        silent = {address: failures[address] for address in silent if address in failures}
        if clusters or not silent:
            return clusters
        if silent != reported:
            on_wait(
                f"this node has no data: waiting for {', '.join(silent)} to report whether the cluster exists"
                f" ({'; '.join(silent.values())})"
            )
        time.sleep(_ASK_INTERVAL_S)


def _with_new_id(settings: Settings, clusters: list[_RunningCluster]) -> Settings:
    id = settings.node.id
    if len({cluster.id for cluster in clusters}) > 1:
        raise Rejected("cluster.rejoin: these nodes belong to different clusters")
    while id < max(cluster.next_node_id for cluster in clusters):
        id += ID_STEP
    return _as_joining(settings, id, clusters[0].id)


class IdentityWatch:
    """Notices if a running node has no data, and its cluster will never accept its id.

    The id of a waiting node expires when a higher one is added.
    """

    def __init__(self, settings: Settings, is_empty: Callable[[], bool]) -> None:
        self._settings, self._is_empty = settings, is_empty
        self._directory = Path(settings.node.data_directory)
        self.is_rejected = False
        if settings.cluster.rejoin and settings.node.data_directory and not self._has_replicas():
            self._identity = read_identity(self._directory)
            threading.Thread(target=self._watch, name="identity watch", daemon=True).start()

    def _has_replicas(self) -> bool:
        return any(self._directory.glob("groups/*"))

    def _watch(self) -> None:
        while self._is_empty():
            clusters, _ = _ask(self._settings)
            own = (cluster for cluster in clusters if cluster.id == self._identity.cluster_id)
            # A removed node is rejected too, so this node must still be empty after the answer.
            if any(cluster.rejects(self._identity.node) for cluster in own) and self._is_empty():
                self.is_rejected = True
                return
            time.sleep(_ASK_INTERVAL_S)

    def discard_identity(self) -> None:
        """Reset the directory of the stopped node, so that it takes a new id at its next start.

        Raises: Rejected: the path now leads to other files, for example on a volume that was mounted late.
        """
        directory = self._directory
        changed = Rejected(
            f"{directory} was replaced while the node was waiting: start the node again"
        )
        with shared_lock(directory, changed):
            if self._has_replicas() or read_identity(directory) != self._identity:
                raise changed
            # The directories themselves stay, because they may be mount points.
            for entry in engine_entries(directory):
                if entry.is_dir():
                    shutil.rmtree(entry)
                else:
                    entry.unlink()
            for name in _IDENTITY_FILES:
                (directory / name).unlink(missing_ok=True)


def _ask(settings: Settings) -> tuple[list[_RunningCluster], dict[str, str]]:
    """Return the clusters that the nodes report, and the error at each address without an answer.

    The certificates are not verified, because only a cluster with the secret can add this node.
    """
    scheme, failures = "https+ssc://" if serves_tls(settings) else "", {}
    clusters: list[_RunningCluster] = []
    for address in settings.cluster.rejoin:
        try:
            found = Admin(scheme + address.rpartition("://")[2], Login()).get_json("/", _DISCOVERY)
        except SamyamaError as error:
            failures[address] = str(error)
        else:
            clusters += filter(None, [found.samyama_cluster])
    return clusters, failures


def _as_joining(settings: Settings, id: int, cluster_id: str) -> Settings:
    advertise = settings.advertise
    for own in (member for member in settings.cluster.members if member.id == settings.node.id):
        kinds = (kind for kind in ("bolt", "peer", "http") if not getattr(advertise, kind))
        advertise = replace(advertise, **{kind: getattr(own, kind) for kind in kinds})
    cluster = replace(settings.cluster, id=cluster_id)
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

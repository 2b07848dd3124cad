"""Runs a local multi-process cluster with its own ports and directories."""

from __future__ import annotations

import base64
import os
import secrets
import shutil
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING, Any

from samyama._base.database_names import DEFAULT_DATABASE, SYSTEM_DATABASE
from samyama._client.login import Login
from samyama._client.status import DatabaseStatus, NodeStatus
from samyama._ops.cluster.change import Members, add_member, remove_member
from samyama.testing.links import Links
from samyama.testing.node import Node, wait_until
from samyama.testing.ports import PortBlock
from samyama.testing.reaper import Reaper

if TYPE_CHECKING:
    import neo4j

__all__ = ["Cluster"]

#: The host name that stands for all nodes in the address given to a routed driver.
CLUSTER_NAME = "samyama.cluster"


class Cluster:
    """A cluster of 1, 3, 5 or 7 nodes, to which more can be added.

    Nodes authenticate each other with a generated shared secret. To disable it, pass
    ``{"cluster": {"secret_file": ""}}`` in ``settings``.

    Use it as a context manager: it starts all nodes, waits until they are ready, and kills all their processes when
    it is closed. If the test's own process is killed, a reaper process kills them.

    Each database elects its own leader. Methods that take a ``database`` default to ``neo4j``.

    If ``SAMYAMA_TESTING_KEEP`` is set in the environment, the directory is kept when an exception
    leaves the block.

    Args:
        size: The number of nodes.
        spares: The number of extra nodes, which do not run and belong to no cluster yet. :meth:`join`
            adds one of them.
        links: Run every connection between nodes through a proxy that can cut, delay or break it
            (:attr:`links`).
        settings: Configuration for every node, such as ``{"raft": {"snapshot_log_entries": 100}}``.
        directory: Holds the files of the nodes, and is kept. None means a temporary directory that is
            removed at the end.
        seed: The seed for link jitter and loss.

    Examples:
        >>> with Cluster(1, spares=2) as growing:
        ...     growing.join().id, growing.quorum_size()
        ...     growing.remove(2).id, growing.quorum_size()
        ...     growing.start_spare().id
        (2, 2)
        (2, 1)
        3
    """

    def __init__(
        self,
        size: int = 3,
        *,
        spares: int = 0,
        links: bool = False,
        settings: Mapping[str, Mapping[str, Any]] | None = None,
        directory: Path | None = None,
        seed: int = 0,
    ) -> None:
        self._owns_directory = directory is None
        self.directory = (
            Path(tempfile.mkdtemp(prefix="samyama-")) if directory is None else directory
        ).absolute()
        self.settings = {section: dict(values) for section, values in (settings or {}).items()}
        self.directory.mkdir(parents=True, exist_ok=True)
        #: The shared secret for peer authentication.
        self.secret_file = self.directory / "secret"
        if not self.secret_file.exists():
            self.secret_file.touch(0o600)
            self.secret_file.write_bytes(base64.b64encode(secrets.token_bytes(32)) + b"\n")
        self._reaper = Reaper()
        self._ports = PortBlock((size + spares) * 3)
        ports = self._ports.ports
        nodes = [
            Node(
                i + 1,
                self.directory / f"node-{i + 1}",
                *(f"127.0.0.1:{ports[3 * i + k]}" for k in range(3)),
                reaper=self._reaper,
            )
            for i in range(size + spares)
        ]
        #: All nodes: members, spares, and those that were removed.
        self.all_nodes = nodes
        #: The members of the cluster, including those that are not running.
        self.nodes = nodes[:size]
        #: The nodes that were not added yet.
        self.spares = nodes[size:]
        self._initial_members = nodes[:size]
        nodes[0].bootstraps = size == 1
        self._links = Links({n.id: n.peer for n in nodes}, seed) if links else None
        tls = self.settings.get("tls", {})
        for node in nodes:
            node.directory.mkdir(exist_ok=True)
            node.requires_tls = bool(tls) and tls.get("clients", "required") == "required"
            self.write_config(node)

    # ------------------------------------------------------------------------------------------------- lifecycle

    def __enter__(self) -> Cluster:
        try:
            self.start()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if kind is not None and os.environ.get("SAMYAMA_TESTING_KEEP"):
            self._owns_directory = False
            print(f"cluster directory kept: {self.directory}", file=sys.stderr)
        self.close()

    def start(self, timeout_s: float = 60.0) -> None:
        """Start every node that is not running, and wait until all are ready.

        Args:
            timeout_s: The timeout for each step, in seconds.

        Raises:
            StartFailed: A process exited before it was ready.
            Timeout: A node was not ready in time.

        Examples:
            >>> cluster.followers()[0].kill()
            >>> cluster.start()
            >>> [node.alive for node in cluster]
            [True, True, True]
        """
        for node in self.nodes:
            if not node.alive:
                node.start()
        for node in self.nodes:
            node.wait_ready(timeout_s)

    def close(self) -> None:
        """Kill the processes that still run, and remove the directory if it is temporary.

        Examples:
            >>> unused = Cluster(3)
            >>> unused.close()
            >>> unused.directory.exists()
            False
        """
        with ExitStack() as stack:
            if self._owns_directory:
                stack.callback(shutil.rmtree, self.directory, ignore_errors=True)
            if self._links is not None:
                stack.callback(self._links.close)
            stack.callback(self._ports.close)
            stack.callback(self._reaper.close)
            for node in self.all_nodes:
                stack.callback(node.kill)

    def panics(self) -> list[str]:
        """Return the panics and crashes of all nodes, as :meth:`Node.panics` does for one.

        Examples:
            >>> cluster.panics()
            []
        """
        return [line for node in self.all_nodes for line in node.panics()]

    def start_spare(self, timeout_s: float = 60.0) -> Node:
        """Start the next spare node, which then waits to be added.

        Args:
            timeout_s: The timeout, in seconds.

        Returns:
            The node.

        Raises:
            IndexError: No spare node is left.
        """
        node = self.spares[0]
        self._initial_members[0].bootstraps = False
        self.write_config(node)
        node.start()

        def responds() -> bool:
            node.check_alive()
            return node.try_status() is not None

        wait_until(f"node {node.id} to respond", responds, timeout_s)
        return node

    def join(self, *, replaces: int | None = None, timeout_s: float = 60.0) -> Node:
        """Start the next spare node, add it as a member, and wait until it has its database replicas.

        Args:
            replaces: The id of the member that it replaces, if any.
            timeout_s: The timeout for each step, in seconds.

        Returns:
            The new member.

        Raises:
            IndexError: No spare node is left.
        """
        node = self.start_spare(timeout_s)
        members = [member.http_url for member in self.nodes if member.alive and not member.paused]
        add_member(Members(members, Login.resolve(), timeout_s), node.http_url, replaces)
        self.refresh_members()
        return node

    def remove(self, id: int, timeout_s: float = 60.0) -> Node:
        """Remove a member. Its process keeps running, but serves no clients.

        Args:
            id: The id of the member, from 1.
            timeout_s: The timeout for each step, in seconds.

        Returns:
            The former member.

        Raises:
            KeyError: No member has this id.
        """
        node = self.node(id)
        members = [member.http_url for member in self.nodes if member.alive and not member.paused]
        remove_member(Members(members, Login.resolve(), timeout_s), id)
        self.refresh_members()
        return node

    def refresh_members(self) -> None:
        """Update :attr:`nodes` from the leader, after a membership change that was not made through this object.

        Examples:
            >>> cluster.refresh_members()
            >>> [node.id for node in cluster.nodes]
            [1, 2, 3]
        """
        by_id = {node.id: node for node in self.all_nodes}

        def member_ids() -> set[int] | None:
            statuses = (node.try_status(SYSTEM_DATABASE) for node in self.all_nodes)
            leading = [
                s for s in statuses if s and (s.role, s.membership_state) == ("leader", "member")
            ]
            leader = max(leading, key=lambda status: status.term, default=None)
            return None if leader is None else {member.id for member in leader.members}

        ids = wait_until("a leader that reports the members", member_ids)
        self.nodes = [by_id[id] for id in sorted(ids)]
        self.spares = [node for node in self.spares if node.id not in ids]

    def write_config(self, node: Node) -> None:
        """Write the file ``samyama.toml`` of one node.

        Args:
            node: The node, which reads the file at its next start.

        Examples:
            >>> cluster.write_config(cluster.node(1))
            >>> cluster.node(1).config_file.read_text().splitlines()[:2]
            ['[node]', 'id = 1']
        """
        layers: dict[str, dict[str, Any]] = {
            "node": {"id": node.id, "data_directory": str(node.directory / "data")},
            "listen": {"bolt": node.bolt, "peer": node.peer, "http": node.http},
            "cluster": {"secret_file": str(self.secret_file)},
        }
        for section, values in self.settings.items():
            layers.setdefault(section, {}).update(values)
        if node not in self._initial_members:
            layers["cluster"]["join"] = [member.http_url for member in self.nodes]
        lines: list[str] = []
        for section, values in layers.items():
            lines += [f"[{section}]", *(f"{key} = {_toml(value)}" for key, value in values.items())]
        if self._links is not None:
            dial = self._links.dial_addresses(node.id)
            lines += ["[cluster.dial]", *(f'"{id}" = "{address}"' for id, address in dial.items())]
        for member in self._initial_members if node in self._initial_members else []:
            lines += ["[[cluster.members]]", f"id = {member.id}"]
            lines += [f'{key} = "{getattr(member, key)}"' for key in ("peer", "bolt", "http")]
        node.config_file.write_text("\n".join(lines) + "\n", "utf-8")

    # ------------------------------------------------------------------------------------------------ status

    def __iter__(self) -> Iterator[Node]:
        return iter(self.nodes)

    def node(self, id: int) -> Node:
        """Return the node with this id.

        Args:
            id: The id of the member, from 1.

        Raises:
            KeyError: No member has this id.

        Examples:
            >>> cluster.node(2).id
            2
        """
        for node in self.nodes:
            if node.id == id:
                return node
        raise KeyError(id)

    @property
    def uri(self) -> str:
        """The ``neo4j://`` address of the first running node, or of the first node if none runs."""
        return next((node for node in self.nodes if node.alive), self.nodes[0]).neo4j_uri

    def driver(self, node: Node | None = None, **options: Any) -> neo4j.Driver:
        """Return Neo4j's driver, routed over the cluster, or connected directly to ``node`` if that is given.

        A routed driver gets a single host name that resolves to all nodes, as an application would
        have it from DNS or from its own resolver. It uses the addresses in routing tables
        unchanged.

        Args:
            node: The only node to connect to, if any.
            **options: Options of ``neo4j.GraphDatabase.driver``, such as ``auth``.

        Examples:
            >>> with cluster.driver() as driver:
            ...     driver.execute_query("RETURN 1 AS x").records
            [<Record x=1>]
        """
        import neo4j

        if node is not None:
            return neo4j.GraphDatabase.driver(node.bolt_uri, **options)

        def resolve(address: neo4j.Address) -> list[neo4j.Address]:
            if address.host != CLUSTER_NAME:
                return [address]
            hosts = (node.bolt.rsplit(":", 1) for node in self.nodes)
            return [neo4j.Address((host, int(port))) for host, port in hosts]

        return neo4j.GraphDatabase.driver(
            f"neo4j{'+s' * self.nodes[0].requires_tls}://{CLUSTER_NAME}:7687",
            **{"resolver": resolve, **options},
        )

    def statuses(self, database: str = DEFAULT_DATABASE) -> dict[int, NodeStatus]:
        """Return the status of every node that responds, by id.

        Args:
            database: The name of a database, or ``system`` for the Raft group of the cluster itself.

        Examples:
            >>> wait_until("all nodes to respond", lambda: sorted(cluster.statuses()) == [1, 2, 3])
            True
        """
        return {node.id: status for node in self.nodes if (status := node.try_status(database))}

    def leader(self, timeout_s: float = 60.0, *, database: str = DEFAULT_DATABASE) -> Node:
        """Return the leader that a majority follows.

        Args:
            timeout_s: The timeout, in seconds.
            database: The name of a database, or ``system`` for the Raft group of the cluster itself.

        Raises:
            Timeout: No such leader was elected in time.

        Examples:
            >>> cluster.leader()
            <Node ... bolt=127.0.0.1:...>
        """
        return self.wait_for_leader(timeout_s=timeout_s, database=database)

    def wait_for_leader(
        self,
        other_than: int | None = None,
        timeout_s: float = 60.0,
        *,
        database: str = DEFAULT_DATABASE,
    ) -> Node:
        """Wait for a leader that a majority follows.

        Args:
            other_than: The id of a node to exclude, such as the former leader.
            timeout_s: The timeout, in seconds.
            database: The name of a database, or ``system`` for the Raft group of the cluster itself.

        Returns:
            The leader.

        Raises:
            Timeout: No such leader was elected in time.

        Examples:
            >>> old = cluster.leader()
            >>> cluster.isolate(old.id)
            >>> cluster.wait_for_leader(other_than=old.id) is old
            False
        """

        def found() -> Node | None:
            leader = self._find_leader(database)
            return leader if leader is not None and leader.id != other_than else None

        return wait_until(f"a {'new ' * bool(other_than)}leader of {database}", found, timeout_s)

    def _find_leader(self, database: str) -> Node | None:
        """Return the node that leads and that a majority (including itself) follows.

        A node that has lost leadership may still report that it leads, but no majority follows it.
        """
        statuses = self.statuses(database).values()
        for status in sorted(statuses, key=lambda s: s.term, reverse=True):
            if status.role == "leader":
                voters = {member.id for member in status.members if member.voter}
                following = {
                    s.id for s in statuses if (s.term, s.leader) == (status.term, status.id)
                }
                return self.node(status.id) if 2 * len(following & voters) > len(voters) else None
        return None

    def database_leaders(self) -> dict[str, int]:
        """Return the id of the node that leads each database, except ``system`` and those without a leader.

        Examples:
            >>> with cluster.driver() as driver:
            ...     _ = driver.execute_query("CREATE DATABASE films WAIT")
            ...     leader = wait_until("a leader", lambda: cluster.database_leaders().get("films"))
            ...     _ = driver.execute_query("DROP DATABASE films WAIT")
            >>> leader in (1, 2, 3)
            True
        """
        return {
            database.name: status.id
            for status in self.statuses().values()
            for database in status.databases
            if database.role == "leader"
        }

    def quorum_size(self) -> int:
        """Return the number of nodes that make a majority."""
        return len(self.nodes) // 2 + 1

    def followers(self, database: str = DEFAULT_DATABASE) -> list[Node]:
        """Return the running nodes other than the leader.

        Args:
            database: The name of a database, or ``system`` for the Raft group of the cluster itself.

        Examples:
            >>> len(cluster.followers())
            2
        """
        leader = self.leader(database=database)
        return [node for node in self.nodes if node.alive and node.id != leader.id]

    def wait_converged(
        self, timeout_s: float = 60.0, *, database: str = DEFAULT_DATABASE
    ) -> dict[int, NodeStatus]:
        """Wait until all running nodes have applied the same log index and have the same graph, for each database.

        Args:
            timeout_s: The timeout, in seconds.
            database: The database that the returned statuses describe. All databases are compared.

        Returns:
            The status of each running node, by id.

        Raises:
            AssertionError: Two graphs differ at the same log index.
            Timeout: A node does not catch up.

        Examples:
            >>> len({status.fingerprint for status in cluster.wait_converged().values()})
            1
        """

        def converged() -> dict[int, NodeStatus] | None:
            statuses = list(self.statuses(SYSTEM_DATABASE).values())
            running = [node for node in self.nodes if node.alive and not node.paused]
            if len(statuses) < len(running) or not _have_equal_databases(statuses):
                return None
            return {status.id: status.for_database(database) for status in statuses}

        return wait_until("all nodes to converge", converged, timeout_s)

    # ------------------------------------------------------------------------------------------------ faults

    @property
    def has_links(self) -> bool:
        """True if link faults can be injected, which requires ``links=True``."""
        return self._links is not None

    @property
    def links(self) -> Links:
        """The links between nodes, for fault injection. Requires ``links=True``."""
        assert self._links is not None, "link faults require Cluster(links=True)"
        return self._links

    def partition(self, *groups: Sequence[int]) -> None:
        """Cut the connections between different groups, in both directions. Nodes in no group are cut off from all.

        Args:
            *groups: The ids of the nodes in each group.

        Raises:
            AssertionError: The cluster was created without ``links=True``.

        Examples:
            >>> cluster.partition([1], [2, 3])
            >>> new_leader = cluster.wait_for_leader(other_than=1)
            >>> cluster.heal()
        """
        group_of = {id: number for number, group in enumerate(groups) for id in group}
        for source, target in self.links.by_pair:
            if source not in group_of or group_of.get(source) != group_of.get(target):
                self.links.cut(source, target)

    def isolate(self, id: int) -> None:
        """Cut one node off from all others, in both directions.

        Args:
            id: The id of the node.

        Raises:
            AssertionError: The cluster was created without ``links=True``.

        Examples:
            >>> old = cluster.leader()
            >>> cluster.isolate(old.id)
            >>> cluster.wait_for_leader(other_than=old.id) is old
            False
        """
        self.partition([id], [node.id for node in self.all_nodes if node.id != id])

    def heal(self) -> None:
        """Clear all link faults.

        Examples:
            >>> cluster.partition([1], [2, 3])
            >>> new_leader = cluster.wait_for_leader(other_than=1)
            >>> cluster.heal()
        """
        if self._links is not None:
            self._links.heal_all()


def _have_equal_databases(statuses: Sequence[NodeStatus]) -> bool:
    """Return whether all assigned replicas of each running database are served, and have applied the same index.

    Raises: AssertionError: the graphs at the same index differ.
    """
    replicas_by_name: dict[str, list[DatabaseStatus]] = {}
    for status in statuses:
        served = {database.group for database in status.databases}
        assigned = (db for db in status.placements if status.id in db.primaries + db.secondaries)
        if not all(db.group in served or db.is_stopped or db.quarantined for db in assigned):
            return False
        for database in (status.system, *status.databases):
            replicas_by_name.setdefault(database.name, []).append(database)
    for name, replicas in replicas_by_name.items():
        index = replicas[0].applied_index
        if not all(r.applied_index == r.last_log_index == index for r in replicas):
            return False
        fingerprints = {replica.fingerprint for replica in replicas}
        assert len(fingerprints) == 1, f"the graphs of {name} differ at the same index: {replicas}"
    return True


def _toml(value: object) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, int | float):
        return repr(value)
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(_toml, value))}]"
    if isinstance(value, dict):
        return f"{{ {', '.join(f'{_toml(key)} = {_toml(item)}' for key, item in value.items())} }}"
    assert isinstance(value, str), f"cannot encode {value!r} as TOML"
    return '"' + value.replace("\\", "\\\\").replace('"', '\\"') + '"'

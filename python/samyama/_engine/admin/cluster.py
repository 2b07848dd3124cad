"""The cluster's databases, as loaded, modified and saved by one command."""

from uuid import uuid4

import msgspec

from samyama._core import now_us
from samyama._engine.admin.command import nodes
from samyama._engine.admin.placement import Placement, PlacementRequest, place
from samyama._engine.procedures import Context

_SAVE = """
    MERGE (cluster:Cluster) SET cluster = $cluster
    FOREACH (item IN $changed | MERGE (database:Database {name: item.name}) SET database = item)"""


def now_ms() -> int:
    return now_us() // 1_000


class DatabaseNode(msgspec.Struct, rename="camel"):
    """The properties of a node with the label ``Database``."""

    name: str
    #: Its Raft group, which is never reused. A composite database has none.
    group: int | None = None
    uuid: str = msgspec.field(default_factory=lambda: str(uuid4()))
    #: Its seed id, and whether a restore or import is in progress (until its access mode is next set).
    seed: str | None = None
    seeding: bool | None = None
    #: The member that held the seed, and the memory that the other hosts reserve until they have loaded it.
    seed_node: int | None = None
    seed_memory_bytes: int | None = None
    #: Whether the seed, which begins in the memory of one node, has yet to reach a quorum of the primaries.
    unreplicated: bool | None = None
    #: While unreplicated, the group of the database that it is a copy of.
    source_group: int | None = None
    stopped: bool = False
    read_only: bool = False
    #: ``DIFF`` or ``FULL`` if its change feed is on.
    tx_log_enrichment: str | None = None
    default_isolation: str | None = None
    #: Informational only, because one grammar serves both versions of Cypher. None means ``CYPHER 5``.
    default_language: str | None = None
    created_millis: int = msgspec.field(default_factory=now_ms)
    #: When it was last started or stopped.
    changed_millis: int = msgspec.field(default_factory=now_ms)
    #: Its TOPOLOGY. By default all members host it, and all cluster voters are primaries.
    primaries_count: int | None = None
    secondaries_count: int | None = None
    #: Its :class:`Placement`.
    primaries: list[int] = []
    secondaries: list[int] = []
    leader: int | None = None
    #: The members in the first entry of its log, with their addresses. There are none if it begins with a seed.
    initial_members: list[int] | None = None
    initial_peer: list[str] = []
    initial_bolt: list[str] = []
    initial_http: list[str] = []

    def placement_request(self) -> PlacementRequest:
        placement = Placement(self.primaries, self.secondaries, self.leader)
        return PlacementRequest(self.primaries_count, self.secondaries_count, placement)


class Cluster:
    """The members, databases and aliases. Changes to ``databases`` take effect with :meth:`save`."""

    def __init__(self, context: Context) -> None:
        self._context = context
        (stored,) = nodes(context, "Cluster") or [{"lastGroup": 0, "voters": []}]
        self._placed_voters = set(stored["voters"])
        self.last_group: int = stored["lastGroup"]
        self.version: int | None = stored.get("version")
        #: The group and node of each replica that a promotion has given up on. The node keeps its files.
        self.abandoned: set[tuple[int, int]] = set(
            zip(stored.get("abandonedGroups", ()), stored.get("abandonedNodes", ()), strict=True)
        )
        self.members = {member["id"]: member for member in context.call("engine.members")}
        self.voters = sorted(id for id, member in self.members.items() if member["voter"])
        self.databases = {
            db.name: db for db in msgspec.convert(nodes(context, "Database"), list[DatabaseNode])
        }
        self._before = msgspec.to_builtins(self.databases)
        self.aliases = {alias["name"]: alias for alias in nodes(context, "Alias")}

    def create(self, name: str, *, is_composite: bool = False, seed: str | None = None) -> None:
        """Adds a database."""
        database = self.databases[name] = DatabaseNode(name)
        if not is_composite:
            database.group = self.last_group = self.last_group + 1
        if seed is not None:
            # No member may begin with an empty graph.
            database.seed, database.initial_members = seed, []

    def is_composite(self, name: str) -> bool:
        return name in self.databases and self.databases[name].group is None

    def resolve(self, name: str) -> str:
        """Returns the target of an alias, and any other name unchanged."""
        return self.aliases[name]["database"] if name in self.aliases else name

    def aliases_for(self, name: str) -> list[str]:
        return sorted(alias for alias, entry in self.aliases.items() if entry["database"] == name)

    def constituents(self, name: str) -> list[str]:
        """Returns the aliases in a composite database, such as ``shop.europe`` for ``shop``."""
        return sorted(
            alias
            for alias in self.aliases
            if self.is_composite(name) and alias.startswith(f"{name}.")
        )

    def save(self) -> None:
        """Places all databases on the current members, and writes what has changed."""
        self.place()
        after = msgspec.to_builtins(self.databases)
        for name in self._before.keys() - after.keys():
            self._context.run("MATCH (database:Database {name: $name}) DELETE database", name=name)
        learners = sorted(self.members.keys() - self.voters)
        cluster = {
            "lastGroup": self.last_group,
            "voters": self.voters,
            "learners": learners,
            "version": self.version,
        }
        if abandoned := sorted(pair for pair in self.abandoned if pair[1] in self.members):
            groups, hosts = map(list, zip(*abandoned, strict=True))
            cluster |= {"abandonedGroups": groups, "abandonedNodes": hosts}
        changed = [db for name, db in after.items() if db != self._before.get(name)]
        self._context.run(_SAVE, cluster=cluster, changed=changed)

    def place(self) -> None:
        """Assigns the hosts of all databases."""
        by_age = sorted((db.group, db) for db in self.databases.values() if db.group)
        requests = [db.placement_request() for _, db in by_age]
        votes = {id: member["voter"] for id, member in self.members.items()}
        down = {id for id, member in self.members.items() if member["isDown"]}
        placements = place(requests, votes, set(self.voters) - self._placed_voters, down)
        for (_, db), new in zip(by_age, placements, strict=True):
            db.primaries, db.secondaries, db.leader = new.primaries, new.secondaries, new.leader
            if db.initial_members is None:
                db.initial_members = new.primaries
                db.initial_peer, db.initial_bolt, db.initial_http = (
                    [self.members[id][port] for id in new.primaries]
                    for port in ("peer", "bolt", "http")
                )

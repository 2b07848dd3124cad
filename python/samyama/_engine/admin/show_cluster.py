"""The rows of SHOW for databases, aliases, servers and settings."""

from collections import defaultdict
from collections.abc import Iterator
from datetime import UTC, datetime

from msgspec import field

from samyama._base.database_names import DEFAULT_DATABASE, SYSTEM_DATABASE
from samyama._engine.admin.cluster import Cluster, DatabaseNode
from samyama._engine.admin.databases import ALIAS_PROPERTY
from samyama._engine.procedures import Context, Map, Row, procedure


class DatabaseRow(Row, kw_only=True):
    name: str
    type: str
    aliases: list[str]
    access: str
    address: str | None
    role: str | None
    writer: bool
    requested_status: str
    current_status: str
    status_message: str
    default: bool
    home: bool
    constituents: list[str]
    database_id: str = field(name="databaseID")
    server_id: str | None = field(name="serverID")
    requested_primaries_count: int | None
    requested_secondaries_count: int | None
    creation_time: str | None
    last_start_time: str | None
    last_stop_time: str | None
    store: str | None = None
    last_committed_txn: int | None = None
    replication_lag: int | None
    default_language: str
    options: Map = {}


def _accessible(context: Context) -> set[str]:
    return {SYSTEM_DATABASE, *(row["name"] for row in context.call("engine.accessibleDatabases"))}


def _time(ms: int) -> str | None:
    return f"{datetime.fromtimestamp(ms // 1000, UTC):%FT%T}.{ms % 1000:03}Z" if ms else None


def _status(replica: Map, *, is_stopped: bool, has_leader: bool) -> tuple[str, str]:
    """Returns the status of the replica on one node, and a message that explains it."""
    match state := replica.get("state", "in memory"):
        case "unknown":
            return state, "the node is not responding"
        case "quarantined":
            return state, replica["problem"]
        case _ if is_stopped:
            return "stopping" if state in ("online", "starting") else "offline", ""
        case "online" if not has_leader:
            return state, "the database has no leader"
        case "online" | "in memory":
            return "online", ""
        case "absent":
            return "starting", "the node has no replica yet"
    return "starting", replica["problem"] or "the node is opening or receiving it"


@procedure("show.databases", is_internal=True)
def databases(context: Context, names: list[str], kinds: list[str]) -> Iterator[DatabaseRow]:
    """Yields a row for each database that the user may access, on each of its members."""
    cluster, replicas = Cluster(context), defaultdict(list)
    for found in sorted(context.call("engine.replicas"), key=lambda row: row["bolt"]):
        replicas[found["database"]].append(found)

    homes = (user["home"] for user in context.call("engine.currentUser"))
    home, default = map(cluster.resolve, (next(homes, None) or DEFAULT_DATABASE, DEFAULT_DATABASE))
    selected = [home] if "HOME" in kinds else [default] if "DEFAULT" in kinds else names
    known = cluster.databases | {
        SYSTEM_DATABASE: DatabaseNode(SYSTEM_DATABASE, created_millis=0, changed_millis=0)
    }
    accessible = _accessible(context)
    for name in sorted(
        accessible & known.keys() & {str(requested).lower() for requested in selected or known}
    ):
        db, has_leader = known[name], any(replica["leader"] for replica in replicas[name])
        constituents = [
            alias for alias in cluster.constituents(name) if cluster.resolve(alias) in accessible
        ]
        for replica in replicas[name] or [{}]:
            status, message = _status(replica, is_stopped=db.stopped, has_leader=has_leader)
            yield DatabaseRow(
                name=name,
                type=SYSTEM_DATABASE
                if name == SYSTEM_DATABASE
                else "standard"
                if db.group
                else "composite",
                aliases=cluster.aliases_for(name),
                access="read-only" if db.read_only else "read-write",
                address=replica.get("bolt"),
                role=("primary" if replica["voter"] else "secondary") if replica else None,
                writer=replica.get("leader", False),
                requested_status="offline" if db.stopped else "online",
                current_status=status,
                status_message=message,
                default=name == default,
                home=name == home,
                constituents=constituents,
                database_id=replica.get("uuid", db.uuid),
                server_id=str(replica["id"]) if replica else None,
                requested_primaries_count=db.primaries_count,
                requested_secondaries_count=db.secondaries_count,
                creation_time=_time(db.created_millis),
                last_start_time=None if db.stopped else _time(db.changed_millis),
                last_stop_time=_time(db.changed_millis) if db.stopped else None,
                last_committed_txn=replica.get("lastTransaction"),
                replication_lag=replica.get("lag"),
                default_language=db.default_language or "CYPHER 5",
                options={
                    name: value
                    for name, value in (
                        ("txLogEnrichment", db.tx_log_enrichment),
                        ("defaultIsolation", db.default_isolation),
                    )
                    if value
                },
            )


class AliasRow(Row):
    name: str
    composite: str | None
    database: str
    location: str = "local"
    url: str | None = None
    user: str | None = None
    driver: Map | None = None
    properties: Map = {}


@procedure("show.aliases", is_internal=True)
def aliases(context: Context, names: list[str], kinds: list[str]) -> Iterator[AliasRow]:
    cluster = Cluster(context)
    for name in sorted(
        cluster.aliases.keys() & {str(requested).lower() for requested in names or cluster.aliases}
    ):
        alias, prefix = cluster.aliases[name], name.partition(".")[0]
        keys = [key for key in alias if key.startswith(ALIAS_PROPERTY)]
        properties = {key.removeprefix(ALIAS_PROPERTY): alias[key] for key in keys}
        composite = prefix if cluster.is_composite(prefix) else None
        yield AliasRow(name, composite, alias["database"], properties=properties)


class ServerRow(Row):
    name: str
    address: str
    state: str
    health: str
    hosting: list[str]
    http_address: str
    role: str


@procedure("show.servers", is_internal=True)
def servers(context: Context, names: list[str], kinds: list[str]) -> Iterator[ServerRow]:
    replicas, accessible = context.call("engine.replicas"), _accessible(context)
    for member in (replica for replica in replicas if replica["database"] == SYSTEM_DATABASE):
        id = member["id"]
        hosting = sorted(
            accessible & {replica["database"] for replica in replicas if replica["id"] == id}
        )
        health = "Unavailable" if member["state"] == "unknown" else "Available"
        role = "leader" if member["leader"] else "follower" if member["voter"] else "learner"
        yield ServerRow(str(id), member["bolt"], "Enabled", health, hosting, member["http"], role)


class SettingRow(Row):
    name: str
    value: str
    is_dynamic: bool = False
    default_value: str | None = None
    description: str = ""
    startup_value: str = ""
    is_explicitly_set: bool | None = None
    valid_values: str | None = None
    is_deprecated: bool = False


@procedure("show.settings", is_internal=True)
def settings(context: Context, names: list[str], kinds: list[str]) -> Iterator[SettingRow]:
    for setting in sorted(context.call("samyama.settings"), key=lambda row: row["name"]):
        if not names or setting["name"] in names:
            yield SettingRow(setting["name"], setting["value"], startup_value=setting["value"])

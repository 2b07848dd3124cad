"""Database and alias commands. They only modify ``system``; members then converge on it."""

from typing import Any, Literal
from uuid import UUID

from samyama._base import codes
from samyama._base.database_names import DEFAULT_DATABASE, SYSTEM_DATABASE, name_error
from samyama._engine.admin.cluster import Cluster, now_ms
from samyama._engine.admin.command import (
    Mode,
    Operation,
    command,
    is_skipped,
    nodes,
    verb_of,
)
from samyama._engine.admin.seeds import SeedAdmission
from samyama._engine.procedures import Context

NOT_FOUND = (codes.DATABASE_NOT_FOUND, "22N51")
DATABASE_EXISTS = (codes.EXISTING_DATABASE_FOUND, "42N11")
ALIAS_EXISTS = (codes.EXISTING_ALIAS_FOUND, "42N11")
#: The key prefix under which an alias node stores its PROPERTIES.
ALIAS_PROPERTY = "property."

_NOT_SEEDED = "is stopped, or still being copied to its primaries. Run START DATABASE ... WAIT on it, or drop it."
_DROP_ALIASES = "MATCH (alias:Alias) WHERE alias.name IN $names DELETE alias RETURN 1"
_COPY_DENIALS = """
    MATCH (denial:Privilege {denied: true})-[:OF_ROLE]->(role:Role) WHERE denial.graph IN $graphs
    WITH DISTINCT role, denial {.*, graph: $name} AS copied
    CREATE (copy:Privilege)-[:OF_ROLE]->(role) SET copy = copied"""


def _check_new_name(operation: Operation) -> None:
    if reason := name_error(operation.name):
        raise operation.failed(reason)


def _check_existing(operation: Operation, cluster: Cluster, *, is_composite: bool = False) -> None:
    if operation.name == SYSTEM_DATABASE:
        raise operation.failed(
            "Every cluster has this database, which contains its users and databases."
        )
    if operation.name not in cluster.databases:
        raise operation.failed("Database does not exist.", NOT_FOUND)
    if is_composite and not cluster.is_composite(operation.name):
        raise operation.failed("It is not a composite database.", NOT_FOUND)


def _check_topology(
    operation: Operation, cluster: Cluster, primaries: int, secondaries: int
) -> None:
    voters, members = len(cluster.voters), len(cluster.members)
    if cluster.is_composite(operation.name):
        reason = "It is a composite database, which has no data."
    elif primaries < 1:
        reason = "It needs at least one primary."
    elif secondaries < 0:
        reason = "The number of secondaries must not be negative."
    elif primaries > voters:
        reason = f"It would need {primaries} voting members, but there are {voters}."
    elif primaries + secondaries > members:
        reason = f"It would need {primaries + secondaries} members, but there are {members}."
    else:
        return
    raise operation.failed(reason, (codes.ARGUMENT_ERROR, "51N53"))


def _unused_id(
    operation: Operation, cluster: Cluster, key: Literal["seed", "uuid"], text: str
) -> str:
    try:
        id = str(UUID(text))
    except ValueError:
        raise operation.failed(f"The option `{key}` must be a UUID.") from None
    if any(getattr(db, key) == id for db in cluster.databases.values()):
        raise operation.failed(f"Another database has this {key}.")
    return id


def _option(
    operation: Operation, cluster: Cluster, name: str, value: str, choices: tuple[str, ...]
) -> str | None:
    """Returns the value to store, which is None for the first choice, the default."""
    if cluster.is_composite(operation.name):
        raise operation.failed("It is a composite database, which has no data.")
    if value not in choices:
        *others, last = map(repr, choices)
        raise operation.failed(f"The option {name} must be {', '.join(others)} or {last}.")
    return None if value == choices[0] else value


def _copy(
    context: Context, operation: Operation, cluster: Cluster, source: str, as_of: object
) -> None:
    """Seeds a new database with the graph of ``source``. The copy gets its DENYs, since GRANTs on ``*`` apply."""
    for action in ("server_management", "backup"):
        context.call("engine.require", action)
    if source not in cluster.databases.keys() - {operation.name} or cluster.is_composite(source):
        raise operation.failed(f"There is no standard database '{source}'.", NOT_FOUND)
    homes = [DEFAULT_DATABASE, *(user.get("home", "") for user in nodes(context, "User"))]
    is_home = source in (cluster.resolve(home.lower()) for home in homes)
    context.run(_COPY_DENIALS, graphs=[source] + ["HOME"] * is_home, name=operation.name)
    cluster.databases[operation.name].source_group = cluster.databases[source].group
    SeedAdmission(context, operation, cluster).admit_copy(source, as_of)


def _abandon(operation: Operation, cluster: Cluster, replicas: list[tuple[int, int]]) -> None:
    in_use = {database.group for database in cluster.databases.values()}
    if any(group in in_use or not 0 < group <= cluster.last_group for group, _ in replicas):
        raise operation.failed("The option `abandons` must list replicas of dropped databases.")
    cluster.abandoned.update(replicas)


def _drop(context: Context, operation: Operation, cluster: Cluster, aliases: list[str]) -> None:
    """Drops a database with its privileges, its constituents and these aliases.

    The syntax does not reveal whether a composite database or alias is affected, so those privileges are checked here.
    """
    name = operation.name
    for copy in cluster.databases.values():
        if copy.source_group and copy.source_group == cluster.databases[name].group:
            raise operation.failed(f"Its copy '{copy.name}' {_NOT_SEEDED}")
    if cluster.is_composite(name):
        context.call("engine.require", "drop_composite_database")
    if names := aliases + cluster.constituents(name):
        context.call("engine.require", "drop_alias")
        context.run(_DROP_ALIASES, names=names)
    context.run("MATCH (privilege:Privilege {graph: $name}) DETACH DELETE privilege", name=name)
    del cluster.databases[name]


@command("DefineDatabase")
def define_database(
    context: Context,
    *,
    mode: Mode,
    name: str,
    is_composite: bool,
    primaries: int | None = None,
    secondaries: int = 0,
    is_read_only: bool | None = None,
    seed: str | None = None,
    seed_memory_bytes: int = 0,
    uuid: str | None = None,
    abandons: list[tuple[int, int]] | None = None,
    capture_mode: str | None = None,
    default_isolation: str | None = None,
    copy_of: str | None = None,
    as_of: object = None,
    default_language: str | None = None,
) -> int:
    name, cluster = name.lower(), Cluster(context)
    operation = Operation(verb_of(mode), "composite " * is_composite + "database", name)
    exists = name in (*cluster.databases, SYSTEM_DATABASE)
    if operation.verb == "alter" and name in cluster.aliases:
        raise operation.failed(f"It is an alias of '{cluster.resolve(name)}'.", NOT_FOUND)
    if is_skipped(mode, exists=exists):
        return 0
    if mode == "create" and exists:
        raise operation.failed("Database already exists.", DATABASE_EXISTS)
    if mode == "alter" or exists:
        _check_existing(operation, cluster, is_composite=is_composite)
    if operation.verb == "create":
        _check_new_name(operation)
        if name in cluster.aliases:
            raise operation.failed("An alias has this name.", ALIAS_EXISTS)
        if seed is not None:
            # With an unknown seed the database never opens.
            context.call("engine.require", "server_management")
            seed = _unused_id(operation, cluster, "seed", seed)
        _abandon(operation, cluster, abandons or [])
        if exists:
            _drop(context, operation, cluster, [])
        cluster.create(name, is_composite=is_composite, seed=seed)
    database = cluster.databases[name]
    if primaries is not None:
        _check_topology(operation, cluster, primaries, secondaries)
        database.primaries_count, database.secondaries_count = primaries, secondaries
    if capture_mode is not None:
        database.tx_log_enrichment = _option(
            operation, cluster, "txLogEnrichment", capture_mode.upper(), ("OFF", "DIFF", "FULL")
        )
    if default_isolation is not None:
        database.default_isolation = _option(
            operation,
            cluster,
            "defaultIsolation",
            default_isolation.lower(),
            ("serializable", "snapshot"),
        )
    database.default_language = default_language or database.default_language
    if uuid is not None:
        database.uuid = _unused_id(operation, cluster, "uuid", uuid)
    if copy_of is not None:
        _copy(context, operation, cluster, cluster.resolve(copy_of.lower()), as_of)
    if seed is not None:
        SeedAdmission(context, operation, cluster).admit_upload(seed_memory_bytes)
        database.seeding = True
    if seed is not None or copy_of is not None:
        # No write may be acknowledged while there is only one replica.
        database.read_only = database.unreplicated = True
    elif is_read_only is not None:
        if database.unreplicated:
            raise operation.failed(f"It {_NOT_SEEDED}")
        database.read_only, database.seeding = is_read_only, None
    cluster.save()
    return 1


@command("DropDatabase")
def drop_database(
    context: Context, *, name: str, if_exists: bool, is_composite: bool, drops_aliases: bool
) -> int:
    name, cluster = name.lower(), Cluster(context)
    operation = Operation("delete", "composite " * is_composite + "database", name)
    if if_exists and name not in (*cluster.databases, SYSTEM_DATABASE):
        return 0
    _check_existing(operation, cluster, is_composite=is_composite)
    if (aliases := cluster.aliases_for(name)) and not drops_aliases:
        advice = "Drop the alias first, or write CASCADE ALIASES."
        raise operation.failed(f"The alias '{aliases[0]}' refers to it. {advice}")
    _drop(context, operation, cluster, aliases)
    cluster.save()
    return 1


@command("RunDatabase")
def start_or_stop(context: Context, *, name: str, is_stopped: bool) -> int:
    name, cluster = name.lower(), Cluster(context)
    operation = Operation("stop" if is_stopped else "start", "database", name)
    _check_existing(operation, cluster)
    if cluster.is_composite(name):
        raise operation.failed("It is a composite database, which has no data.")
    if (database := cluster.databases[name]).stopped == is_stopped:
        return 0
    database.stopped, database.changed_millis = is_stopped, now_ms()
    cluster.save()
    return 1


@command("DefineAlias")
def define_alias(
    context: Context,
    *,
    mode: Mode,
    name: str,
    target: str | None = None,
    properties: dict[str, Any] | None = None,
) -> int:
    name, cluster = name.lower(), Cluster(context)
    operation, before = (
        Operation(verb_of(mode), "database alias", name),
        cluster.aliases.get(name, {}),
    )
    if is_skipped(mode, exists=bool(before)):
        return 0
    if mode == "create" and before:
        raise operation.failed("Database alias already exists.", ALIAS_EXISTS)
    if mode == "alter" and not before:
        raise operation.failed("Database alias does not exist.", NOT_FOUND)
    if name in (*cluster.databases, SYSTEM_DATABASE):
        raise operation.failed("A database has this name.", DATABASE_EXISTS)
    _check_new_name(operation)
    target = before["database"] if target is None else target.lower()
    if target not in cluster.databases:
        raise operation.failed(f"There is no database '{target}'.", NOT_FOUND)
    if cluster.is_composite(target) and cluster.is_composite(name.partition(".")[0]):
        raise operation.failed("A composite database cannot be part of another one.")
    changes = {ALIAS_PROPERTY + key: value for key, value in (properties or {}).items()}
    if mode == "replace" or properties is not None:
        changes = {key: None for key in before if key.startswith(ALIAS_PROPERTY)} | changes
    query = "MERGE (alias:Alias {name: $name}) SET alias += $changes, alias.database = $target"
    context.run(query, name=name, changes=changes, target=target)
    return 1


@command("DropAlias")
def drop_alias(context: Context, *, name: str, if_exists: bool) -> int:
    operation = Operation("delete", "database alias", name.lower())
    if not (dropped := context.run(_DROP_ALIASES, names=[operation.name])) and not if_exists:
        raise operation.failed("Database alias does not exist.", NOT_FOUND)
    return len(dropped)

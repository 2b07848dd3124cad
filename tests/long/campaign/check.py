"""Compares every database replica, and the catalog in ``system``, with the model."""

from typing import Any

from tests.long.campaign.model import ADMIN, CONTENT, DEFAULT, Database
from tests.long.campaign.run import LINEARIZABLE, Finding, Run

from samyama._client.admin import Admin
from samyama.testing import Node

__all__ = ["check_all", "check_rows"]

#: Reads from the local replica of the node.
LOCAL = {"mode": "r", "tx_metadata": {"samyama.read": "stale"}}
SCHEMA = (
    "WITH 'LOOKUP' AS builtin SHOW INDEXES YIELD name, type WHERE type <> builtin RETURN name",
    "SHOW CONSTRAINTS YIELD name",
)


def check_all(run: Run) -> None:
    """End all faults, let the cluster settle, and compare it with the model. Raises: Finding."""
    run.recover()
    _check_catalog(run)
    _check_system(run)
    run.wait("leftover replicas", lambda: _leftovers(run))
    for database in run.model.started():
        _wait_until_settled(run, database)
        # This read needs a leader, and ensures that it has applied all acknowledged writes.
        rows = _read_rows(run, CONTENT, db=database.name, **LINEARIZABLE)
        check_rows(database, rows, "through its leader")
        for node in _wait_until_settled(run, database):
            _check_replica(run, database, node)
    run.wait("wrong readiness", lambda: _readiness_problem(run))


def check_rows(database: Database, rows: list[list[Any]], where: str) -> None:
    """Check the rows of ``CONTENT``. Raises: Finding."""
    if differences := list(database.differences(rows)):
        listed = "; ".join(differences[:5])
        raise Finding("wrong content", f"{database.name} {where}: {listed}")


def _replica_statuses(run: Run, database: Database) -> dict[int, Any]:
    """Return the status of each open replica, by node id. Raises: Unreachable."""
    return {
        status.id: replica
        for status in run.statuses()
        for replica in status.databases
        if replica.name == database.name
    }


def _check_system(run: Run) -> None:
    """Every member is a voter of ``system``, and all its replicas are equal."""

    def find_problem() -> str | None:
        replicas = {status.id: status.system for status in run.statuses()}
        return _convergence_problem(Database("system"), replicas, len(replicas))

    run.wait("database does not converge", find_problem)


def _readiness_problem(run: Run) -> str | None:
    """Every node is ready, and a database's probe succeeds exactly on its hosts."""
    for node in run.cluster:
        hosted = {replica.name for replica in node.status(database="system").databases}
        probes = {f"?database={name}": name in hosted for name in run.model.databases}
        for query, is_ready in ({"": True, "?database=*": True} | probes).items():
            status, reason = Admin(node.http_url).get(f"/health/ready{query}")
            if (status == 200) != is_ready:
                return f"/health/ready{query} on node {node.id}: {status} {reason}"
    return None


def _leftovers(run: Run) -> str | None:
    started = {database.name for database in run.model.started()} | {*run.model.composites}
    replicas = [(s.id, replica.name) for s in run.statuses() for replica in s.databases]
    leftovers = [(id, name) for id, name in replicas if name not in started]
    return f"stopped or dropped, and still open: {leftovers}" if leftovers else None


def _wait_until_settled(run: Run, database: Database) -> list[Node]:
    """Wait for the expected number of replicas to converge and elect a leader. Return their nodes."""
    replicas: dict[int, Any] = {}

    def find_problem() -> str | None:
        nonlocal replicas
        replicas = _replica_statuses(run, database)
        return _convergence_problem(database, replicas, len(run.cluster.nodes))

    run.wait("database does not converge", find_problem)
    return [run.cluster.node(id) for id in replicas]


def _convergence_problem(database: Database, replicas: dict[int, Any], members: int) -> str | None:
    primaries, secondaries = database.topology or (members, 0)
    roles = [replica.role for replica in replicas.values()]
    indexes = {
        i for replica in replicas.values() for i in (replica.applied_index, replica.last_log_index)
    }
    if (
        len(replicas) != min(members, primaries + secondaries)
        or len(replicas) - roles.count("learner") != min(members, primaries)
        or roles.count("leader") != 1
        or len(indexes) != 1
    ):
        summary = {
            id: (c.role, f"term {c.term}", f"index {c.applied_index}", f"{c.nodes} nodes")
            for id, c in replicas.items()
        }
        return f"{database.name} should have {primaries} primaries and {secondaries} secondaries, and has {summary}"
    if len({replica.fingerprint for replica in replicas.values()}) != 1:
        raise Finding("wrong content", f"{database.name} differs at the same index: {replicas}")
    return None


def _check_replica(run: Run, database: Database, node: Node) -> None:
    def rows_of(query: str) -> Any:
        return _read_rows(run, query, [node], db=database.name, **LOCAL)

    check_rows(database, rows_of(CONTENT), f"on node {node.id}")
    names = {name for query in SCHEMA for [name] in rows_of(query)}
    _compare(f"the schema of {database.name} on node {node.id}", names, {*database.schema})


def _check_catalog(run: Run) -> None:
    model = run.model
    databases = {(db.name, db.is_stopped, db.is_read_only) for db in model.databases.values()}
    listings = {
        "SHOW DATABASES YIELD name, type, requestedStatus, access WHERE type = 'standard'"
        " RETURN name, requestedStatus = 'offline', access = 'read-only'": databases,
        "SHOW DATABASES YIELD name, type WHERE type = 'composite' RETURN name": {
            (name,) for name in model.composites
        },
        "SHOW ALIASES FOR DATABASE YIELD name, database": {*model.aliases.items()},
        f"SHOW USERS YIELD user, home, suspended WHERE user <> '{ADMIN.name}'"
        f" RETURN user, coalesce(home, '{DEFAULT}'), suspended": {
            (user.name, user.home, user.is_suspended) for user in model.users
        },
        "SHOW ROLES WITH USERS YIELD role, member WHERE role STARTS WITH 'role'"
        " RETURN role, coalesce(member, '')": {
            (role, name)
            for role in model.roles
            for name in [user.name for user in model.users if role in user.roles] or [""]
        },
        "SHOW PRIVILEGES YIELD role, action, graph, access WHERE role STARTS WITH 'role'"
        " RETURN role, action, graph, access = 'DENIED'": {
            (role, privilege.action, getattr(privilege.target, "name", "*"), privilege.is_denied)
            for role in model.roles
            for privilege in model.privileges([role])
        },
    }
    for node in run.cluster:
        for query, expected in listings.items():
            rows = _read_rows(run, query, [node], db="system")
            _compare(f"`{query}` on node {node.id}", {*map(tuple, rows)}, expected)


def _compare(description: str, actual: set[Any], expected: set[Any]) -> None:
    if actual != expected:
        details = f"{description} lacks {sorted(expected - actual)}, and has unexpected {sorted(actual - expected)}"
        raise Finding("wrong list", details)


def _read_rows(run: Run, query: str, nodes: list[Node] | None = None, **extra: Any) -> Any:
    """Return the rows of a read. Retry if a randomized limit rejects it, so that no check is skipped."""
    rows = []

    def rejection() -> str:
        outcome = run.send(lambda connection: connection.run(query, **extra).rows, nodes=nodes)
        rows.append(outcome.value)
        return outcome.error and f"`{query}` with {extra}: {outcome.error}"

    run.wait("unavailable", rejection)
    return rows[-1]

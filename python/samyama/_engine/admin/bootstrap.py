"""Commands that the ``system`` leader issues automatically (``crates/session/src/controller.rs``)."""

from samyama._base.database_names import DEFAULT_DATABASE
from samyama._engine.admin.cluster import Cluster
from samyama._engine.admin.roles import PUBLIC
from samyama._engine.procedures import Context, Map, procedure


def _grants(
    actions: str, segments: str = "database", resource: str = "database", graph: str = "*"
) -> list[Map]:
    common = {"denied": False, "graph": graph, "pattern": "*", "resource": resource, "part": "*"}
    return [
        common | {"action": action, "segment": segment}
        for action in actions.split()
        for segment in segments.split()
    ]


_LOAD = _grants("load", resource="all_data")
_MATCH = _grants("match", "NODE RELATIONSHIP", "property")
_READER = _MATCH + _grants("access show_constraint show_index")
_EDITOR = _READER + _grants("write", "NODE RELATIONSHIP", "graph")
_ARCHITECT = _EDITOR + _grants("token index constraint")
_OPERATOR = _grants("start_database stop_database dbms_actions") + _LOAD

#: The roles of a new cluster, with the names and privileges that Neo4j gives them.
BUILT_IN_ROLES = {
    PUBLIC: _grants("access", graph="HOME") + _grants("execute", "PROCEDURE FUNCTION") + _LOAD,
    "reader": _READER,
    "editor": _EDITOR,
    "publisher": _EDITOR + _grants("token"),
    "architect": _ARCHITECT,
    "admin": _ARCHITECT + _OPERATOR + _grants("transaction_management", "USER"),
}


@procedure("admin.reconcile", mode="WRITE", is_internal=True)
def reconcile(
    context: Context, seed: str | None, replicated: list[int], version: int | None
) -> None:
    """Places the databases on the current members. A new cluster first gets its roles and its default database.

    ``replicated`` lists the groups whose seeds have reached a quorum. ``version`` is that of a new cluster.
    """
    cluster = Cluster(context)
    if cluster.last_group == 0:
        query = """
            UNWIND keys($roles) AS name CREATE (role:Role {name: name})
            FOREACH (item IN $roles[name] | CREATE (privilege:Privilege)-[:OF_ROLE]->(role) SET privilege = item)"""
        context.run(query, roles=BUILT_IN_ROLES)
        cluster.create(DEFAULT_DATABASE, seed=seed)
        cluster.version = version
    for database in cluster.databases.values():
        if database.group in replicated:
            database.unreplicated = database.source_group = None
    cluster.save()


@procedure("admin.raiseVersion", mode="WRITE", is_internal=True)
def raise_version(context: Context, version: int) -> None:
    """Finalizes an upgrade. The caller has checked that all members support the version."""
    query = "MATCH (cluster:Cluster) WHERE coalesce(cluster.version, 0) < $version SET cluster.version = $version"
    context.run(query, version=version)


@procedure("admin.createFirstUser", mode="WRITE", is_internal=True)
def create_first_user(context: Context, name: str, password: str, must_change: bool) -> None:
    """Creates an administrator with this password hash, unless a user already exists."""
    query = """
        MATCH (role:Role {name: 'admin'}) WHERE NOT EXISTS { (:User) }
        CREATE (:User {id: randomUUID(), name: $name, password: $password,
          passwordChangeRequired: $must_change, suspended: false})-[:HAS_ROLE]->(role)"""
    context.run(query, name=name, password=password, must_change=must_change)


@procedure("admin.registerArchive", mode="WRITE", is_internal=True)
def register_archive(context: Context, id: str, previous: str | None) -> None:
    """Makes the members retain their history for an archive, unless one other than ``previous`` is registered."""
    query = """
        MERGE (archive:Archive) WITH archive WHERE archive.id IS NULL OR archive.id = $previous
        SET archive.id = $id"""
    context.run(query, id=id, previous=previous)

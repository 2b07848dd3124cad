"""Commands that the ``system`` leader issues automatically (``crates/session/src/controller.rs``)."""

from samyama._base.database_names import DEFAULT_DATABASE
from samyama._engine.admin.cluster import Cluster
from samyama._engine.admin.roles import PUBLIC
from samyama._engine.procedures import Context, Map, procedure


def _granted(
    actions: str, segments: str = "database", resource: str = "database", graph: str = "*"
) -> list[Map]:
    common = {"denied": False, "graph": graph, "pattern": "*", "resource": resource, "part": "*"}
    return [
        common | {"action": action, "segment": segment}
        for action in actions.split()
        for segment in segments.split()
    ]


_LOAD = _granted("load", resource="all_data")
_MATCH = _granted("match", "NODE RELATIONSHIP", "property")
_READER = _MATCH + _granted("access show_constraint show_index")
_EDITOR = _READER + _granted("write", "NODE RELATIONSHIP", "graph")
_ARCHITECT = _EDITOR + _granted("token index constraint")
_OPERATOR = _granted("start_database stop_database dbms_actions") + _LOAD

#: The roles of a new cluster, with the names and privileges that Neo4j gives them.
BUILT_IN_ROLES = {
    PUBLIC: _granted("access", graph="HOME") + _granted("execute", "PROCEDURE FUNCTION") + _LOAD,
    "reader": _READER,
    "editor": _EDITOR,
    "publisher": _EDITOR + _granted("token"),
    "architect": _ARCHITECT,
    "admin": _ARCHITECT + _OPERATOR + _granted("transaction_management", "USER"),
}


@procedure("admin.reconcile", mode="WRITE", is_internal=True)
def reconcile(context: Context, seed: str | None) -> None:
    """Places the databases on the present members. A new cluster first gets its roles and its default database."""
    cluster = Cluster(context)
    if cluster.last_group == 0:
        query = """
            UNWIND keys($roles) AS name CREATE (role:Role {name: name})
            FOREACH (one IN $roles[name] | CREATE (privilege:Privilege)-[:OF_ROLE]->(role) SET privilege = one)"""
        context.run(query, roles=BUILT_IN_ROLES)
        cluster.create(DEFAULT_DATABASE, seed=seed)
    cluster.save()


@procedure("admin.createFirstUser", mode="WRITE", is_internal=True)
def create_first_user(context: Context, name: str, password: str, must_change: bool) -> None:
    """Creates an administrator with this hash of a password, unless there is any user."""
    query = """
        MATCH (role:Role {name: 'admin'}) WHERE NOT EXISTS { (:User) }
        CREATE (:User {id: randomUUID(), name: $name, password: $password,
          passwordChangeRequired: $must_change, suspended: false})-[:HAS_ROLE]->(role)"""
    context.run(query, name=name, password=password, must_change=must_change)

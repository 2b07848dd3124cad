"""A privilege applies to the object that it names, to no other one, and for as long as that object exists."""

from collections.abc import Iterator
from contextlib import ExitStack
from itertools import count
from typing import Any

import neo4j
import pytest
from neo4j.exceptions import ClientError, Forbidden
from tests.cluster.security.tenants import PASSWORD, secure_cluster

from samyama.testing import Node

pytestmark = pytest.mark.cluster

COUNT = "MATCH (n) RETURN count(n)"
#: The bodies of user-defined procedures, each with the privilege that it needs.
BODIES = {
    "schema": ("CALL apoc.schema.nodes() YIELD name", "SHOW INDEX ON DATABASE *"),
    "server": ("CALL samyama.node() YIELD id", "SHOW SERVERS ON DBMS"),
    "users": ("CALL apoc.cypher.run('SHOW USERS', {}) YIELD value", "SHOW USER ON DBMS"),
    "files": ("LOAD CSV FROM 'file:///rows.csv' AS row", "LOAD ON ALL DATA"),
    "calls": ("CALL db.labels() YIELD label", "EXECUTE PROCEDURE db.labels ON DBMS"),
}
_numbers = count()


class Client:
    """A user with a role of the same name."""

    def __init__(self, node: Node, stack: ExitStack, name: str = "neo4j") -> None:
        self.node, self.stack, self.name = node, stack, name
        driver = neo4j.GraphDatabase.driver(node.bolt_uri, auth=(name, PASSWORD))
        self.driver = stack.enter_context(driver)

    def query(self, query: str, database: str = "neo4j", acting_as: str | None = None) -> list[Any]:
        """Return the first value of each row."""
        with self.driver.session(database=database, impersonated_user=acting_as) as session:
            return [row[0] for row in session.run(query)]

    def is_rejected(
        self, query: str, database: str = "neo4j", acting_as: str | None = None
    ) -> bool:
        try:
            self.query(query, database, acting_as)
        except Forbidden:
            return True
        return False

    def user(self, *privileges: str, name: str = "") -> Client:
        name = name or f"user{next(_numbers)}"
        self.query(f"CREATE USER {name} SET PASSWORD '{PASSWORD}' CHANGE NOT REQUIRED")
        self.query(f"CREATE OR REPLACE ROLE {name}")
        for privilege in (f"GRANT ROLE {name}", *privileges):
            self.query(f"{privilege} TO {name}")
        return Client(self.node, self.stack, name)

    def database(self, kind: str = "") -> str:
        name = f"database{next(_numbers)}"
        self.query(f"CREATE {kind} DATABASE {name} WAIT")
        return name

    def begin(self, database: str, query: str = "RETURN 1") -> neo4j.Transaction:
        session = self.stack.enter_context(self.driver.session(database=database))
        transaction = session.begin_transaction()
        transaction.run(query).consume()
        return transaction

    def transactions_of(self, user: Client, column: str = "database") -> list[str]:
        return self.query(
            f"SHOW TRANSACTIONS YIELD * WHERE username = '{user.name}' RETURN {column}"
        )


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    directory, files = tmp_path_factory.mktemp("objects"), tmp_path_factory.mktemp("files")
    (files / "rows.csv").write_text("1\n", "utf-8")
    definitions = (
        f'[[procedure]]\nsignature = "own.{name}() :: (n :: INTEGER)"\nbody = "{body} RETURN count(*) AS n"\n'
        for name, (body, _) in BODIES.items()
    )
    (files / "own.toml").write_text("".join(definitions), "utf-8")
    settings: dict[str, dict[str, Any]] = {
        "procedures": {"file": str(files / "own.toml")},
        "load": {"csv_directory": str(files)},
        "log": {"slow_query_ms": 50},
    }
    with secure_cluster(1, directory, **settings) as cluster, ExitStack() as stack:
        admin = Client(cluster.nodes[0], stack)
        admin.query("CREATE DATABASE theirs WAIT")
        admin.query("CREATE COMPOSITE DATABASE whole WAIT")
        admin.query("CREATE ALIAS nickname FOR DATABASE theirs")
        admin.query("CREATE ALIAS whole.shard FOR DATABASE theirs")
        admin.query("CREATE (:Secret)", "theirs")
        yield cluster.nodes[0]


@pytest.fixture
def admin(node: Node) -> Iterator[Client]:
    with ExitStack() as stack:
        yield Client(node, stack)


def test_transactions_are_shown_only_for_the_named_database(admin: Client) -> None:
    manager = admin.user("GRANT TRANSACTION MANAGEMENT ON DATABASE neo4j")
    other = admin.user("GRANT ROLE reader")
    other.begin("neo4j")
    other.begin("theirs")
    other.begin("neo4j", "USE theirs RETURN 1")
    assert manager.transactions_of(other) == ["neo4j"]


def test_transactions_are_terminated_only_in_the_named_database(admin: Client) -> None:
    manager = admin.user("GRANT TRANSACTION MANAGEMENT ON DATABASE neo4j")
    other = admin.user("GRANT ROLE reader")
    other.begin("neo4j")
    unaffected = other.begin("theirs")
    ids = ", ".join(map(repr, admin.transactions_of(other, "transactionId")))
    messages = manager.query(f"TERMINATE TRANSACTIONS {ids} YIELD message RETURN message")
    assert messages == ["Transaction terminated.", "Transaction not found."]
    unaffected.commit()


def test_transactions_are_shown_for_the_named_users_and_to_their_owners(admin: Client) -> None:
    other = admin.user()
    other.begin("neo4j")
    privilege = f"SHOW TRANSACTION ({other.name}) ON DATABASE *"
    assert admin.user("GRANT ROLE admin", f"DENY {privilege}").transactions_of(other) == []
    assert admin.user(f"GRANT {privilege}").transactions_of(other) == ["neo4j"]
    assert other.query("SHOW TRANSACTIONS YIELD username RETURN username") == [other.name] * 2


def test_the_manager_of_one_database_sees_no_connections_of_others(admin: Client) -> None:
    manager = admin.user("GRANT TRANSACTION MANAGEMENT ON DATABASE neo4j")
    query = "CALL dbms.listConnections() YIELD username RETURN DISTINCT username"
    assert manager.query(query) == [manager.name]
    assert manager.name in admin.query(query)


def test_slow_statements_are_shown_only_for_the_named_database(admin: Client) -> None:
    replaced, other = admin.database(), admin.user("GRANT ROLE reader")
    for database in ("neo4j", "theirs", replaced):
        other.query("CALL apoc.util.sleep(60)", database)
    admin.query(f"CREATE OR REPLACE DATABASE {replaced} WAIT")
    manager = admin.user(f"GRANT SHOW TRANSACTION ON DATABASES neo4j, {replaced}")
    query = f"CALL samyama.slowStatements() YIELD database, username WHERE username = '{other.name}' RETURN database"
    assert manager.query(query) == ["neo4j"]
    assert admin.query(query) == [replaced, "theirs", "neo4j"]


def test_settings_are_shown_by_their_names(admin: Client) -> None:
    user = admin.user("GRANT SHOW SETTING * ON DBMS", "DENY SHOW SETTING listen.* ON DBMS")
    expected = [name for name in admin.query("SHOW SETTINGS") if not name.startswith("listen.")]
    assert user.query("SHOW SETTINGS") == user.query("CALL dbms.listConfig()") == expected


@pytest.mark.parametrize("verb", ["STOP", "START"])
def test_start_and_stop_need_the_privilege_on_their_target(admin: Client, verb: str) -> None:
    target = f"DATABASE {admin.database()}"
    assert admin.user(f"GRANT {verb} ON DATABASE neo4j").is_rejected(f"{verb} {target}")
    assert admin.user("GRANT ROLE admin", f"DENY {verb} ON {target}").is_rejected(
        f"{verb} {target}"
    )
    admin.user(f"GRANT {verb} ON {target}").query(f"{verb} {target}")


def test_a_composite_database_does_not_replace_a_standard_one(admin: Client) -> None:
    name, user = admin.database(), admin.user("GRANT ROLE admin", "DENY DROP DATABASE ON DBMS")
    admin.query("CREATE ()", name)
    for verb in ("CREATE OR REPLACE", "DROP"):
        with pytest.raises(ClientError):
            user.query(f"{verb} COMPOSITE DATABASE {name}")
    assert admin.query(COUNT, name) == [1]


@pytest.mark.parametrize("verb", ["CREATE OR REPLACE", "DROP"])
def test_a_composite_database_is_dropped_only_with_its_privilege(admin: Client, verb: str) -> None:
    user = admin.user("GRANT ROLE admin", "DENY DROP COMPOSITE DATABASE ON DBMS")
    assert user.is_rejected(f"{verb} DATABASE {admin.database('COMPOSITE')}")


def test_aliases_are_dropped_with_a_database_only_with_their_privilege(admin: Client) -> None:
    standard, composite = admin.database(), admin.database("COMPOSITE")
    admin.query(f"CREATE ALIAS {composite}.shard FOR DATABASE {standard}")
    user = admin.user("GRANT DATABASE MANAGEMENT ON DBMS")
    assert user.is_rejected(f"DROP DATABASE {standard} CASCADE ALIASES")
    assert user.is_rejected(f"CREATE OR REPLACE COMPOSITE DATABASE {composite}")


@pytest.mark.parametrize("alias", ["nickname", "whole.shard"])
def test_a_privilege_that_names_an_alias_applies_to_its_target(admin: Client, alias: str) -> None:
    user = admin.user("GRANT ROLE reader", f"DENY TRAVERSE ON GRAPH {alias}")
    assert user.query(COUNT, "nickname") == user.query(f"USE whole.shard {COUNT}", "whole") == [0]
    assert set(admin.query(f"SHOW ROLE {user.name} PRIVILEGES YIELD graph")) == {"theirs"}
    admin.query(f"REVOKE TRAVERSE ON GRAPH {alias} FROM {user.name}")
    assert user.query(COUNT, "theirs") == [1]


@pytest.mark.parametrize(
    ("privilege", "reason"),
    [
        ("TRAVERSE ON GRAPH whole", "composite database"),
        ("INDEX MANAGEMENT ON DATABASE whole", "composite database"),
        ("ACCESS ON DATABASE later", "does not exist"),
        ("ACCESS ON DATABASE system", "Every user has access"),
    ],
)
def test_a_deny_without_effect_is_rejected(admin: Client, privilege: str, reason: str) -> None:
    with pytest.raises(ClientError, match=reason):
        admin.user(f"DENY {privilege}")


@pytest.mark.parametrize("name", ["whole", "whole.shard"])
def test_a_constituent_needs_access_to_both_databases(admin: Client, name: str) -> None:
    user = admin.user("GRANT ROLE reader", f"DENY ACCESS ON DATABASE {name}")
    assert user.is_rejected(f"USE whole.shard {COUNT}", "whole")


@pytest.mark.parametrize("verbs", [["DROP", "CREATE"], ["CREATE OR REPLACE"]], ids=" ".join)
def test_privileges_are_dropped_with_their_database(admin: Client, verbs: list[str]) -> None:
    name = admin.database()
    tenant = admin.user(f"GRANT ACCESS ON DATABASE {name}", f"GRANT ALL ON GRAPH {name}")
    assert tenant.query(COUNT, name) == [0]
    for verb in verbs:
        admin.query(f"{verb} DATABASE {name} WAIT")
    assert tenant.is_rejected(COUNT, name)
    assert admin.query(f"SHOW ROLE {tenant.name} PRIVILEGES") == []


def test_impersonation_is_case_sensitive(admin: Client) -> None:
    admin.user(name="bob")
    admin.user(name="Bob")
    user = admin.user("GRANT IMPERSONATE (bob) ON DBMS")
    assert user.query("SHOW CURRENT USER", acting_as="bob") == ["bob"]
    assert user.is_rejected("RETURN 1", acting_as="Bob")


def test_privileges_are_dropped_with_their_target_user(admin: Client) -> None:
    name = admin.user().name
    user = admin.user(f"GRANT IMPERSONATE ({name}) ON DBMS")
    admin.query(f"DROP USER {name}")
    admin.user(name=name)
    assert user.is_rejected("RETURN 1", acting_as=name)


def test_privileges_follow_a_renamed_user(admin: Client) -> None:
    name = admin.user().name
    user = admin.user("GRANT ROLE admin", f"DENY IMPERSONATE ({name}) ON DBMS")
    with_both = admin.user(f"GRANT IMPERSONATE ({name}, renamed) ON DBMS")
    user.query(f"RENAME USER {name} TO renamed")
    assert user.is_rejected("RETURN 1", acting_as="renamed")
    assert admin.query(f"SHOW ROLE {with_both.name} PRIVILEGES YIELD segment") == ["USER(renamed)"]


def test_no_administration_command_runs_under_impersonation(admin: Client) -> None:
    other = admin.user("GRANT ROLE admin").name
    user = admin.user(f"GRANT IMPERSONATE ({other}) ON DBMS")
    for command in (
        f"GRANT ROLE admin TO {user.name}",
        f"ALTER CURRENT USER SET PASSWORD FROM '{PASSWORD}' TO 'another password'",
        "CREATE DATABASE another",
    ):
        assert user.is_rejected(command, acting_as=other), command
    assert other in user.query("SHOW USERS", acting_as=other)


@pytest.mark.parametrize("name", BODIES)
def test_the_body_of_a_procedure_needs_the_callers_privileges(admin: Client, name: str) -> None:
    assert admin.user("GRANT ROLE admin", f"DENY {BODIES[name][1]}").is_rejected(
        f"CALL own.{name}()"
    )
    assert admin.query(f"CALL own.{name}()")


def test_loading_files_is_not_a_dbms_privilege(admin: Client) -> None:
    user = admin.user("GRANT ALL DBMS PRIVILEGES ON DBMS")
    admin.query("REVOKE LOAD ON ALL DATA FROM PUBLIC")
    admin.stack.callback(admin.query, "GRANT LOAD ON ALL DATA TO PUBLIC")
    assert user.is_rejected("LOAD CSV FROM 'file:///rows.csv' AS row RETURN row")


@pytest.mark.parametrize(
    ("query", "hint"),
    [
        ("MATCH (n:Patiend) RETURN n", "`Patient`"),
        ("MATCH ()-[r:TREATZ]->() RETURN r", "`TREATS`"),
        ("MATCH (n) RETURN n.diagnosys", "`diagnosis`"),
        ("UNWIND [0] AS i MATCH (n:Patient {diagnosis: i}) RETURN n", "CREATE INDEX"),
    ],
)
def test_warnings_reveal_nothing_about_hidden_data(admin: Client, query: str, hint: str) -> None:
    def warnings(client: Client) -> str:
        return str(client.driver.execute_query(f"EXPLAIN {query}").summary.metadata["statuses"])

    admin.query("UNWIND range(1, 1000) AS i CREATE (n:Patient {diagnosis: i})-[:TREATS]->(n)")
    user = admin.user("GRANT MATCH {name} ON GRAPH * NODES Visitor")
    assert hint in warnings(admin)
    assert hint not in warnings(user)


@pytest.mark.parametrize(
    "call",
    [
        f"apoc.cypher.run('USE theirs {COUNT}', {{}})",
        "apoc.cypher.doIt('CALL () { USE theirs CREATE () }', {})",
        "apoc.periodic.iterate('USE theirs MATCH (n) RETURN n', 'RETURN 1', {})",
    ],
)
def test_use_in_the_query_of_a_procedure_is_rejected(admin: Client, call: str) -> None:
    with pytest.raises(ClientError, match="USE"):
        admin.query(f"CALL {call}")


def test_show_executable_lists_what_the_user_may_run(admin: Client) -> None:
    user = admin.user(
        "DENY EXECUTE PROCEDURE db.l* ON DBMS", "DENY EXECUTE FUNCTION apoc.coll.s* ON DBMS"
    )
    for kind, names in (
        ("PROCEDURES", ["db.labels", "db.ping"]),
        ("FUNCTIONS", ["apoc.coll.sum", "apoc.coll.toSet"]),
    ):
        tail = f"YIELD name WHERE name IN {names}"
        assert (
            user.query(f"SHOW {kind} {tail}")
            == admin.query(f"SHOW {kind} EXECUTABLE {tail}")
            == names
        )
        assert user.query(f"SHOW {kind} EXECUTABLE BY CURRENT USER {tail}") == names[1:]
    assert user.is_rejected("RETURN apoc.coll.sum([1])")


def test_a_read_session_can_explain_a_write_and_not_profile_it(admin: Client) -> None:
    with admin.driver.session(default_access_mode=neo4j.READ_ACCESS) as session:
        assert session.run("EXPLAIN CREATE (:Explained)").consume().query_type == "w"
        with pytest.raises(ClientError, match="read"):
            session.run("PROFILE CREATE (:Explained)").consume()
    assert admin.query("MATCH (n:Explained) RETURN count(n)") == [0]


@pytest.mark.parametrize(
    "call",
    [
        "setType(r, 'S')",
        "invert(r)",
        "from(r, b)",
        "to(r, a)",
        "extractNode(r, [], 'O', 'I')",
        "mergeNodes([a, b])",
        "normalizeAsBoolean(b, 'secret', [1], [])",
    ],
)
def test_refactoring_loses_no_property_that_is_hidden_from_the_user(
    admin: Client, call: str
) -> None:
    admin.query("MERGE (:Refactored)-[:R {secret: 1}]->({secret: 1})")
    user = admin.user("GRANT ROLE publisher", "DENY READ {secret} ON GRAPH *")
    end = "" if "Boolean" in call else "YIELD node" if "merge" in call else "YIELD output"
    with pytest.raises(ClientError, match="hidden properties would be lost"):
        user.query(f"MATCH (a:Refactored)-[r]->(b) CALL apoc.refactor.{call} {end} RETURN 1")

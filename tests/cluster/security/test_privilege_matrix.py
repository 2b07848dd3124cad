"""Every command, procedure and HTTP route runs with exactly the privileges of its row in ``privilege_rows.py``.

A cell of the matrix is a row, what the user holds, how the databases are named, and the path of the statement.
``make long NAME=privileges`` tries all cells. CI tries each row with everything that the user can hold, and
rotates through the names and paths.
"""

import http.client
import json
import re
from collections.abc import Iterator
from contextlib import ExitStack, closing
from itertools import product
from pathlib import Path
from typing import Any

import pytest
from tests.cluster.security.privilege_rows import ROWS, SETUP, Row
from tests.cluster.security.tenants import PASSWORD, basic_auth, connect, secure_cluster
from tests.support.paths import ROOT

from samyama._cypher.privileges import COMMANDS
from samyama._cypher.procedures.show import SHOW_COMMANDS
from samyama._engine.procedures import built_in
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

#: How privileges and statements name a database: by its name, by an alias, and as a constituent.
NAME_FORMS = ("{}", "alias.{}", "whole.{}")
PATHS = ("directly", "in a procedure", "under impersonation", "through a follower")
OBJECT = re.compile(r"<(.*?)\|(.*?)>")
SLOW_MS = 20


def privilege_sets(row: Row) -> Iterator[tuple[set[str], bool]]:
    """Yield sets of GRANT and DENY, each with whether it allows the row.

    The set that allows it comes last, so that it fails if a rejected statement has created or dropped its object.
    """
    required = {"GRANT " + OBJECT.sub(r"\1", requirement) for requirement in row.needs}
    denied_elsewhere = set()
    for requirement in row.needs:
        privilege = OBJECT.sub(r"\1", requirement)
        rest = required - {f"GRANT {privilege}"}
        yield rest, False
        for match in OBJECT.finditer(requirement):
            other = OBJECT.sub(r"\1", requirement.replace(match[0], match[2]))
            yield rest | {f"GRANT {other}"}, False
            if match[1] != "*":
                denied_elsewhere.add(f"DENY {other}")
        yield required | {f"DENY {privilege}"}, False
    yield required | denied_elsewhere, True


def prerequisites(row: Row) -> set[str]:
    """Return the prerequisite privileges, except those that the row tests."""
    result = {"ACCESS ON DATABASE whole", "EXECUTE PROCEDURE body.* ON DBMS"}
    if not any(" ON GRAPH " in requirement for requirement in row.needs):
        result |= {"ACCESS ON DATABASE mine", "ALL ON GRAPH mine"}
    if not row.name.startswith("apoc.cypher."):
        result.add("EXECUTE PROCEDURE apoc.cypher.* ON DBMS")
    return {f"GRANT {privilege}" for privilege in result}


def is_possible(row: Row, path: str) -> bool:
    """Return whether any privilege can allow a row on this path."""
    if path == "in a procedure":
        return row.kind in ("read", "write", "show")
    return (row.kind, path) != ("administration", "under impersonation")


class Matrix:
    """A cluster with the user ``tested``, whom ``actor`` may impersonate, and who may be allowed to see ``victim``."""

    def __init__(self, cluster: Cluster, stack: ExitStack) -> None:
        self.cluster, self.stack = cluster, stack
        self.connections: dict[tuple[str, int], BoltConnection] = {}
        self.grants: set[str] = set()
        self.administer("CREATE COMPOSITE DATABASE whole")
        for name in ("mine", "theirs"):
            self.administer(f"CREATE DATABASE {name} WAIT")
            for name_form in NAME_FORMS[1:]:
                self.administer(f"CREATE ALIAS {name_form.format(name)} FOR DATABASE {name}")
        for user, role in {"tested": "tested", "actor": "admin", "victim": "reader"}.items():
            self.administer(f"CREATE USER {user} SET PASSWORD '{PASSWORD}' CHANGE NOT REQUIRED")
            self.administer(f"CREATE ROLE {role} IF NOT EXISTS")
            self.administer(f"GRANT ROLE {role} TO {user}")
        for (command,) in self.administer("SHOW ROLE PUBLIC PRIVILEGES AS REVOKE COMMANDS"):
            self.administer(command)
        self.administer("GRANT EXECUTE PROCEDURE * ON DBMS TO reader")
        for statement in SETUP:
            self.administer(statement, "mine")

    def connection(self, user: str, node: Node) -> BoltConnection:
        if (user, node.id) not in self.connections:
            self.connections[user, node.id] = self.stack.enter_context(connect(node, user))
        return self.connections[user, node.id]

    def administer(self, statement: str, database: str = "system") -> list[list[Any]]:
        return self.connection("neo4j", self.cluster.nodes[0]).run(statement, db=database).rows

    def leader(self, row: Row) -> Node:
        name = "system" if row.kind in ("administration", "http") else "mine"
        query = "CALL samyama.cluster() YIELD id, role WHERE role = 'leader' RETURN id"
        result = wait_until(f"a leader of {name}", lambda: self.administer(query, name))
        return self.cluster.node(result[0][0])

    def set_privileges(self, privileges: set[str]) -> None:
        for privilege in self.grants - privileges:
            self.administer(f"REVOKE {privilege} FROM tested")
        for privilege in privileges - self.grants:
            self.administer(f"{privilege} TO tested")
        self.grants = privileges

    def check(
        self, row: Row, grants: set[str], name_form: str, path: str, *, is_sufficient: bool
    ) -> None:
        named = {
            re.sub("mine|theirs", name_form.format(r"\g<0>"), privilege) for privilege in grants
        }
        self.set_privileges(prerequisites(row) | named)
        node = self.leader(row)
        if path == "through a follower":
            node = next(other for other in self.cluster if other is not node)
        if row.kind == "http":
            assert (http_status(node, row, None) == 401) == bool(row.needs)
            status = http_status(node, row, "tested")
            assert status != 401
            is_allowed = status != 403
        else:
            is_allowed = self.is_allowed(node, row, name_form, path)
        if is_allowed and row.undo:
            self.administer(row.undo, "mine")
        cell = f"{row.text}: in {name_form.format('mine')}, {path}, with {sorted(named)}"
        assert is_allowed == (is_sufficient and is_possible(row, path)), cell

    def is_allowed(self, node: Node, row: Row, name_form: str, path: str) -> bool:
        text, database = row.text, name_form.format("mine")
        if any("victim" in requirement for requirement in row.needs):
            text = text.replace("$id", self.begin_as_victim(node))
        if path == "in a procedure" and row.kind in ("read", "write"):
            text = f"CALL body.row{ROWS.index(row)}()"
        elif path == "in a procedure":
            procedure = "run" if row.kind == "show" else "doIt"
            text = f"CALL apoc.cypher.{procedure}({json.dumps(text)}, {{}})"
        if database.startswith("whole."):
            is_command = row.kind == "administration" and path != "in a procedure"
            text = text if is_command else f"USE {database} {text}"
            database = "whole"
        options = {"imp_user": "tested"} if path == "under impersonation" else {}
        connection = self.connection("actor" if options else "tested", node)
        try:
            reply = connection.run(text, {}, db=database, **options)
        except BoltFailure as failure:
            is_unsupported = not is_possible(row, path) and "its query cannot" in failure.message
            if failure.code.endswith(".Forbidden") or is_unsupported:
                return False
            failure.add_note(f"{text}: in {database}, {path}")
            raise
        finally:
            self.connection("victim", node).reset()
        return bool(reply.rows) or not reply.fields

    def begin_as_victim(self, node: Node) -> str:
        """Open a transaction with a slow statement, and return its id."""
        victim = self.connection("victim", node)
        victim.begin(db="theirs", mode="r")
        victim.run(f"CALL apoc.util.sleep({SLOW_MS})")
        return str(victim.run("SHOW TRANSACTIONS YIELD transactionId").value)


def http_status(node: Node, row: Row, user: str | None) -> int:
    method, path = row.text.split()
    headers = {"X-Samyama-Request": "1"}
    if user is not None:
        headers["Authorization"] = basic_auth(user)
    with closing(http.client.HTTPConnection(node.http, timeout=60)) as connection:
        connection.request(method, path, headers=headers)
        return connection.getresponse().status


def write_procedures(path: Path) -> None:
    """Define a procedure for each query. Commands cannot be bodies, so they are passed as strings."""
    definitions = (
        f'[[procedure]]\nsignature = "body.row{number}() :: (found :: INTEGER)"\n'
        f'mode = "{row.kind.upper()}"\nbody = {json.dumps(row.text)}\n'
        for number, row in enumerate(ROWS)
        if row.kind in ("read", "write")
    )
    path.write_text("".join(definitions), "utf-8")


@pytest.fixture(scope="module")
def matrix(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Matrix]:
    files = tmp_path_factory.mktemp("files")
    (files / "one").write_text("{}\n", "utf-8")
    (files / "empty.json").write_text("", "utf-8")
    (files / "empty.graphml").write_text("<graphml/>", "utf-8")
    write_procedures(files / "bodies.toml")
    settings: dict[str, dict[str, Any]] = {
        "procedures": {"file": str(files / "bodies.toml")},
        "load": {"csv_directory": str(files)},
        "log": {"slow_query_ms": SLOW_MS},
    }
    cluster = secure_cluster(3, tmp_path_factory.mktemp("matrix"), **settings)
    with cluster, ExitStack() as stack:
        yield Matrix(cluster, stack)


def name_forms_and_paths(row: Row) -> list[tuple[str, str]]:
    if row.kind == "http":
        return [(NAME_FORMS[0], "directly"), (NAME_FORMS[0], "through a follower")]
    # The compiler rejects procedures that commit on a composite database.
    return list(product(NAME_FORMS[:2] if row.kind == "commits" else NAME_FORMS, PATHS))


def test_every_command_procedure_and_route_has_a_row() -> None:
    source = (ROOT / "crates/server/src/http/routes.rs").read_text("utf-8")
    routes = {
        f"{method.upper()} {path}"
        for path, method in re.findall(r'"(/\S*)",\s+(\w+)Route::', source)
    }
    assert routes == {row.name for row in ROWS if row.kind == "http"}
    # One function declares all of `gds.*`, with no further privileges. `test_projections.py` tests what they show.
    assert not any(
        procedure.privileges for procedure in built_in().all() if procedure.name.startswith("gds.")
    )
    procedures = (name for name in built_in().names() if not name.startswith("gds."))
    assert {*COMMANDS, *SHOW_COMMANDS, *procedures} - {row.name for row in ROWS} == set()


@pytest.mark.parametrize("row", ROWS, ids=lambda row: row.name)
def test_a_row_needs_exactly_its_privileges(matrix: Matrix, row: Row) -> None:
    possible = [
        (name_form, path) for name_form, path in name_forms_and_paths(row) if is_possible(row, path)
    ]
    for index, (grants, is_sufficient) in enumerate(privilege_sets(row), ROWS.index(row)):
        matrix.check(row, grants, *possible[index % len(possible)], is_sufficient=is_sufficient)


@pytest.mark.long
@pytest.mark.parametrize("row", ROWS, ids=lambda row: row.name)
def test_privileges_apply_to_every_name_and_path(matrix: Matrix, row: Row) -> None:
    for (grants, is_sufficient), (name_form, path) in product(
        privilege_sets(row), name_forms_and_paths(row)
    ):
        matrix.check(row, grants, name_form, path, is_sufficient=is_sufficient)

"""Every kind of privilege can be granted, shown as a command, and granted and revoked again by that command."""

import re
from pathlib import Path
from typing import Any

import pytest

import samyama
from samyama._cypher.compile import compile_plan
from samyama._cypher.privileges import COMMANDS, PRIVILEGES, Privilege
from samyama._cypher.procedures import show
from samyama._engine.procedures import built_in

#: The qualifiers that follow each kind of privilege. Some names need backticks.
QUALIFIERS = {
    "properties": "{name, `first name`}",
    "labels": "Person, `Old ``Person`",
    "users": "(ada, `o'neil`)",
    "PROCEDURE": "db.*, `my proc`.?",
    "FUNCTION": "apoc.coll.max",
    "SETTING": "listen.*",
}
SCOPES = {
    "GRAPH": ("GRAPH *", "HOME GRAPH", "GRAPHS films, `my-graph`"),
    "DATABASE": ("DATABASE *", "HOME DATABASE", "DATABASES films, `my-graph`"),
    "DBMS": ("DBMS",),
    "DATA": ("ALL DATA",),
}


def grants(privilege: Privilege) -> list[str]:
    """The commands that grant a privilege in each scope, with and without element names."""
    qualifier = "".join(
        text for kind, text in QUALIFIERS.items() if kind in privilege.argument_kinds
    )
    elements = ["", "NODES Person, `Old Person`", "ELEMENTS *"]
    return [
        f"GRANT {privilege.words} {qualifier} ON {scope} {element} TO tested"
        for scope in SCOPES[privilege.on]
        for element in (elements if "entities" in privilege.argument_kinds else [""])
    ]


def rows(db: samyama.Database) -> list[dict[str, Any]]:
    return [row.data() for row in db.execute("SHOW ROLE tested PRIVILEGES")]


def commands(db: samyama.Database, mode: str) -> list[str]:
    return [row[0] for row in db.execute(f"SHOW ROLE tested PRIVILEGES AS {mode}")]


def test_every_privilege_is_shown_as_the_command_that_grants_it() -> None:
    with samyama.open() as db, samyama.open() as copy:
        for database in (db, copy):
            database.execute("CREATE ROLE tested")
            database.execute("CREATE DATABASE films")
            database.execute("CREATE DATABASE `my-graph`")
        for privilege in PRIVILEGES:
            before = len(rows(db))
            for command in grants(privilege):
                db.execute(command)
            assert len(rows(db)) > before, f"nothing was granted by {grants(privilege)}"
        db.execute("DENY ACCESS ON DATABASE films TO tested")
        for command in commands(db, "COMMANDS"):
            copy.execute(command)
        assert rows(copy) == rows(db)
        for command in commands(db, "REVOKE COMMANDS"):
            db.execute(command)
        assert rows(db) == []


def test_requirements_refer_to_existing_names() -> None:
    """Each action can be granted, and each command and procedure of the tables exists."""
    granted = {privilege.action for privilege in PRIVILEGES}
    show_requirements = {target: entry.requires for target, entry in show.SHOW_COMMANDS.items()}
    for table in (
        COMMANDS,
        {procedure.name: procedure.privileges for procedure in built_in().all()},
        show_requirements,
    ):
        assert {action for actions in table.values() for action in actions} <= granted


@pytest.mark.parametrize(
    ("text", "requires"),
    [
        ("MATCH (n) SET n.x = 1", []),
        ("CALL db.labels()", [("execute", "db.labels")]),
        ("CALL samyama.node()", [("execute", "samyama.node"), ("show_server", "")]),
        ("RETURN apoc.coll.MAX([1])", [("execute_function", "apoc.coll.max")]),
        ("RETURN COUNT { CALL db.labels() YIELD label RETURN label }", [("execute", "db.labels")]),
        (
            "UNWIND [1] AS x CALL (x) { LOAD CSV FROM 'a' AS r CREATE () } IN TRANSACTIONS",
            [("load", "")],
        ),
        ("SHOW INDEXES", [("show_index", "")]),
        ("SHOW CURRENT USER", []),
        ("CREATE OR REPLACE ROLE r", [("create_role", ""), ("drop_role", "")]),
        ("ALTER USER a SET STATUS ACTIVE", [("set_user_status", "")]),
        (
            "CALL apoc.periodic.iterate('CALL db.labels() YIELD label RETURN label', 'CREATE ()', {})",
            [("execute", "apoc.periodic.iterate")],
        ),
    ],
)
def test_plans_list_their_required_privileges(text: str, requires: list[tuple[str, str]]) -> None:
    assert compile_plan(text, registry=built_in()).requires == requires


def test_the_engine_knows_every_action_that_can_be_denied() -> None:
    """The engine skips a privilege whose action it does not know."""
    source = (Path(__file__).parents[3] / "crates/graph/src/security/actions.rs").read_text("utf-8")
    known = set(re.findall(r"^    (\w+),$", source, re.MULTILINE))
    assert {privilege.action.title().replace("_", "") for privilege in PRIVILEGES} <= known

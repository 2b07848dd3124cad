"""Command output is safe: files are private, passwords are hidden, and names are escaped."""

import json
import os
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner
from tests.support.paths import ROOT

import samyama
from samyama._cli import main
from samyama._cypher import CypherError
from samyama._cypher.parser import parse

#: The tests of the console read these, too.
SECRETS = json.loads((ROOT / "console/tests/secrets.json").read_text("utf-8"))
NAMES = ["x\\u0060) DETACH DELETE n //", "\\\\u0060`", "C:\\users\\", "\\\x1b]0;title\x07\x9b2J"]
CONTROL = re.compile("[\x07\x1b\x9b]")


def run(*arguments: object, code: int = 0) -> str:
    """``color`` keeps click from removing escape sequences, as on a terminal."""
    result = CliRunner().invoke(main, [*map(str, arguments)], color=True)
    assert result.exit_code == code, result.output
    return result.output


@pytest.fixture(scope="module")
def data(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Each of the names is a label, a type, a key and a value, and has an index."""
    path = tmp_path_factory.mktemp("traces") / "data"
    with samyama.open(path) as database:
        for name in NAMES:
            parameters = {"name": name, "map": {name: name}, "index": {name: [name]}}
            database.execute("CREATE (n:$($name) $map)-[:$($name)]->(n)", parameters)
            database.execute("CALL apoc.schema.assert($index, {}, false)", parameters).consume()
    return path


@pytest.fixture
def no_umask() -> Iterator[None]:
    before = os.umask(0)
    yield
    os.umask(before)


@pytest.mark.usefixtures("no_umask")
def test_data_files_are_accessible_only_to_their_owner(data: Path, tmp_path: Path) -> None:
    nodes, rejects = data.with_name("nodes.csv"), tmp_path / "rejects"
    nodes.write_text(":ID,age:int\n1,1\n2,old\n")
    rejects.write_text("of an earlier import")
    run("backup", "--path", data, "--to", tmp_path / "backup")
    run("dump", "--path", data, "--to", tmp_path / "dump")
    run("restore", tmp_path / "backup", "--to", tmp_path / "restored")
    options = ["--bad-tolerance", 1, "--rejects", rejects]
    run("import", "--nodes", nodes, "--to", tmp_path / "imported", *options)
    modes = {path.name: path.stat().st_mode & 0o077 for path in tmp_path.iterdir()}
    assert modes == dict.fromkeys(["backup", "dump", "restored", "imported", "rejects"], 0)


def typos(text: str) -> Iterator[str]:
    """Yield the text with each character deleted, replaced and preceded by another, and each word deleted."""
    for i in range(len(text)):
        yield from (text[:i] + new + text[i + 1 :] for new in ("", "x", "'", ";", " " + text[i]))
    yield from (text[: word.start()] + text[word.end() :] for word in re.finditer(r"\w+", text))


def test_no_error_shows_a_password() -> None:
    statements = [
        *SECRETS["mistyped"],
        *(variant for text in SECRETS["right"] for variant in typos(text)),
    ]
    leaks = []
    for text in statements:
        try:
            parse(text)
        except CypherError as error:
            leaks += [error.message] * bool(re.search("hunt|er22", f"{error!r}{error.message}"))
    assert not leaks


def test_other_errors_keep_their_excerpt() -> None:
    for text in (*SECRETS["harmless"], "MATCH (u:User {password: 'x'}) SET u.password = 'y'"):
        with pytest.raises(CypherError, match=re.escape(text)):
            parse(f"{text} )")


@pytest.mark.parametrize("text", ["p => 'hunter22", "{p 'hunter22'}", "p => hunter22"])
def test_no_error_shows_a_parameter_of_the_shell(text: str) -> None:
    assert "hunter22" not in run("shell", "--path", "MEMORY", "--param", text, code=2)


def test_a_dump_parses_identically_in_neo4j(data: Path, tmp_path: Path) -> None:
    """Neo4j replaces each Unicode escape before it looks for the end of a name."""
    run("dump", "--path", data, "--to", script := tmp_path / "dump")
    assert not re.search(r"(?<!\\)(\\\\)*\\u0060", script.read_text())
    run("shell", "--path", tmp_path / "copy", "--file", script)
    with samyama.open(tmp_path / "copy") as copy:
        for query in (
            "MATCH (n)-[r]->() RETURN labels(n) + keys(n) + type(r) + n[type(r)]",
            "SHOW RANGE INDEXES YIELD labelsOrTypes, properties RETURN labelsOrTypes + properties",
        ):
            assert sorted([*{*row}] for row in copy.execute(query).value()) == sorted(
                [name] for name in NAMES
            )


def test_generated_commands_escape_their_names() -> None:
    name = "`a``\\u005Cu0060\\u001B`"
    with samyama.open() as database, database.session(database="system") as system:
        system.run(command := f"DENY TRAVERSE ON GRAPH * NODE {name} TO `reader`").consume()
        assert command in system.run("SHOW ROLE reader PRIVILEGES AS COMMANDS").value()
        assert database.execute(f"RETURN 1 AS {name}").keys() == ["a`\\u0060\x1b"]


def test_a_procedure_escapes_the_names_of_parameters() -> None:
    with samyama.open() as database:
        parameters = {"map": {NAMES[0]: 1}}
        assert database.execute("CALL apoc.cypher.run('RETURN 1 AS x', $map)", parameters).value()


def test_no_command_prints_control_characters(data: Path, tmp_path: Path) -> None:
    name, shell = f"`{NAMES[-1]}`", ["shell", "--path", data, "--summary"]
    query = f"PROFILE MATCH (n:{name}) RETURN n AS {name}, n.`\x1b[2J`"
    (nodes := tmp_path / "nodes.csv").write_text(f":ID,a:{NAMES[-1]}\n")
    outputs = {
        **{form: run(*shell, "--format", form, "-c", query) for form in ("table", "plain", "json")},
        "error": run(*shell, "-c", f"RETURN {name}", code=4),
        "dump": run("dump", "--path", data),
        "log": run("log", "show", data),
        "log as JSON": run("log", "show", data, "--json"),
        "import": run("import", "--nodes", nodes, "--to", tmp_path / "new", code=1),
    }
    assert [label for label, text in outputs.items() if CONTROL.search(text)] == []

"""The interactive shell."""

import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.embedded.shell.terminal import Terminal

from samyama.testing import Cluster, wait_until

LONG = (
    "UNWIND range(1, 10000) AS a UNWIND range(1, 10000) AS b UNWIND range(1, 10000) AS c"
    " WITH a WHERE a < 0 RETURN count(a);"
)

#: Precedes a slow statement on the same line. Its row shows that the line was read.
START_MARKER = "RETURN 'begun' AS now; "


def open_shell(home: Path, *arguments: str, pager: str = "") -> Terminal:
    environment = {k: v for k, v in os.environ.items() if not k.startswith("SAMYAMA_")}
    environment |= {
        "XDG_STATE_HOME": str(home),
        "TERM": "xterm",
        "COLUMNS": "100",
        "INPUTRC": "/dev/null",
        "PAGER": pager,
    }
    return Terminal([sys.executable, "-m", "samyama", "shell", *arguments], environment)


@pytest.fixture
def terminal(tmp_path: Path) -> Iterator[Terminal]:
    with open_shell(tmp_path, "--path", "MEMORY") as terminal:
        terminal.expect("neo4j> ")
        yield terminal


def test_a_statement_over_several_lines_gives_a_table_and_a_summary(terminal: Terminal) -> None:
    terminal.type("CREATE (:Person {name: 'Ada; Lovelace'}),\n")
    terminal.expect("| ")
    terminal.type("(:Person {name: 'Bob'});\n")
    terminal.expect("Created 2 nodes, set 2 properties, added 2 labels")
    terminal.expect("log index 2, term 1")
    terminal.expect("neo4j> ")
    terminal.type("MATCH (p:Person) RETURN p.name AS name ORDER BY name;\n")
    output = terminal.expect("2 rows")
    assert "│ 'Ada; Lovelace' │" in output
    assert "━" in output


def test_an_error_shows_its_position_and_the_shell_continues(terminal: Terminal) -> None:
    terminal.type("MATCH (n) RETURN m;\n")
    output = terminal.expect("Neo.ClientError.Statement.SyntaxError")
    assert "Variable `m` not defined" in output
    lines = output.splitlines()
    caret = next(i for i, line in enumerate(lines) if line.strip() == "^")
    assert lines[caret - 1][lines[caret].index("^")] == "m", "the caret points at the variable"
    terminal.expect("neo4j> ")
    terminal.type("RETURN 7 AS seven;\n")
    terminal.expect("│ 7     │")


def test_transactions_are_shown_in_the_prompt(terminal: Terminal) -> None:
    terminal.type(":begin\n")
    terminal.expect("neo4j# ")
    terminal.type("CREATE (:T);\n")
    terminal.expect("neo4j# ")
    terminal.type(":rollback\n")
    terminal.expect("Rolled back.")
    terminal.expect("neo4j> ")
    terminal.type(":begin\n")
    terminal.expect("neo4j# ")
    terminal.type("RETURN 1 / 0;\n")
    terminal.expect("The transaction was rolled back.")
    terminal.expect("neo4j> ")
    terminal.type("MATCH (t:T) RETURN count(t) AS n;\n")
    terminal.expect("│ 0 │")


def test_ctrl_c_cancels_a_statement_and_clears_the_input(terminal: Terminal) -> None:
    terminal.type(START_MARKER + LONG + "\n")
    terminal.expect("│ 'begun' │")
    terminal.interrupt("cancelled")
    terminal.expect("neo4j> ")
    terminal.type("MATCH (half\n")
    terminal.expect("| ")
    terminal.interrupt("neo4j> ")
    terminal.type("RETURN 'on' AS x;\n")
    terminal.expect("'on'")
    terminal.expect("neo4j> ")
    terminal.type("\x04")
    assert terminal.wait() == 0


def test_parameters_and_commands(terminal: Terminal) -> None:
    terminal.type(":param age => 40 + 2\n")
    terminal.expect("neo4j> ")
    terminal.type(":params\n")
    terminal.expect(":param age => 42")
    terminal.type("RETURN $age AS a;\n")
    terminal.expect("│ 42 │")
    terminal.type(":hlep\n")
    terminal.expect("unknown command :hlep")
    terminal.type(":comm\n")
    terminal.expect("did you mean :commit?")
    terminal.type(":help\n")
    terminal.expect(":source FILE")
    terminal.type(":exit\n")
    assert terminal.wait() == 0


def test_commands_from_other_shells(terminal: Terminal) -> None:
    terminal.type("help\n")
    terminal.expect(":source FILE")
    terminal.type(":auto UNWIND [1, 2] AS i\n")
    terminal.expect("| ")
    terminal.type("CALL (i) { CREATE (:A {i: i}) } IN TRANSACTIONS;\n")
    terminal.expect("Created 2 nodes")
    terminal.type(":history\n")
    terminal.expect("1  help")
    terminal.expect("2  :auto UNWIND [1, 2] AS i CALL (i)")
    terminal.type(":history clear\n")
    terminal.expect("neo4j> ")
    terminal.type(":history\n")
    assert "help" not in terminal.expect("neo4j> ").replace(":history", "")
    terminal.type("quit\n")
    assert terminal.wait() == 0


def test_long_output_uses_the_pager(tmp_path: Path) -> None:
    with open_shell(tmp_path, "--path", "MEMORY", pager="sed 's/^/in the pager: /'") as terminal:
        terminal.expect("neo4j> ")
        terminal.type("RETURN 'short' AS text;\n")
        assert "in the pager" not in terminal.expect("1 row")
        terminal.type("UNWIND range(1, 300) AS i RETURN i;\n")
        terminal.expect("in the pager: │ 300 │")
        terminal.expect("300 rows")


def test_quitting_the_pager_skips_the_remaining_rows(tmp_path: Path) -> None:
    with open_shell(tmp_path, "--path", "MEMORY", pager="head -5") as terminal:
        terminal.expect("neo4j> ")
        terminal.type("UNWIND range(1, 2000000) AS i RETURN i;\n")
        terminal.expect("remaining rows skipped", 60)
        terminal.type("RETURN 'on' AS x;\n")
        terminal.expect("│ 'on' │")


def test_tab_completes_labels_and_keywords(terminal: Terminal) -> None:
    terminal.type("CREATE (:Vegetable {colour: 'green'});\n")
    terminal.expect("neo4j> ")
    terminal.type("MATCH (v:Veg\t) RETU\tv.colo\t;\n")
    terminal.expect("'green'")


def test_the_history_is_kept_and_has_whole_statements(tmp_path: Path) -> None:
    with open_shell(tmp_path, "--path", "MEMORY") as first:
        first.expect("neo4j> ")
        first.type("RETURN 'kept'\n")
        first.expect("| ")
        first.type("AS word;\n")
        first.expect("1 row")
        first.expect("neo4j> ")
        first.type(":exit\n")
        assert first.wait() == 0
    with open_shell(tmp_path, "--path", "MEMORY") as second:
        second.expect("neo4j> ")
        second.type("\x1b[A\x1b[A")
        second.expect("RETURN 'kept' AS word;")
        second.type("\n")
        second.expect("│ 'kept' │")
    assert (tmp_path / "samyama/shell_history").stat().st_mode & 0o077 == 0


def test_no_password_reaches_the_history(terminal: Terminal, tmp_path: Path) -> None:
    for entry in (
        "CREATE USER ada SET PASSWORD\n'hunter22';",
        "CRAETE USR ada ST PASSWROD 'hunter22';",
        "ALTER USER ada SET PASSWORD 'hunter22;\n';",
        "CREATE (:Account {password: 'hunter22'});",
        ":param p => 'hunter22'",
        ":parm {p: 'hunter22'}",
        "param p => 'hunter22';",
        "RETURN $p;",
    ):
        terminal.type(f"{entry}\n")
        terminal.expect("neo4j> ")
    history = tmp_path / "samyama/shell_history"
    assert "RETURN" in history.read_text()
    assert "hunter22" not in history.read_text()
    assert history.parent.stat().st_mode & 0o077 == 0


def test_csv_sends_no_escape_sequence_to_a_terminal(terminal: Terminal) -> None:
    terminal.type(":format csv\nRETURN '\\u001b' + '[2J' AS text;\n")
    assert "\\u001B[2J" in terminal.expect("1 row")


@pytest.mark.cluster
def test_server_warnings_are_shown(tmp_path: Path) -> None:
    with Cluster(1) as cluster, open_shell(tmp_path, cluster.nodes[0].bolt_uri) as terminal:
        terminal.expect("neo4j> ")
        terminal.type("MATCH (p:Persn) RETURN p;\n")
        assert "`Persn`" in terminal.expect("0 rows")


@pytest.mark.cluster
def test_the_shell_follows_a_leader_change(tmp_path: Path) -> None:
    with Cluster(3) as cluster, open_shell(tmp_path, cluster.followers()[0].neo4j_uri) as terminal:
        leader = cluster.leader()
        terminal.expect(f"Connected to {leader.bolt}")
        terminal.expect("neo4j> ")
        terminal.type("CREATE (:Here);\n")
        terminal.expect("Created 1 node")
        terminal.expect("neo4j> ")
        terminal.type(START_MARKER + LONG + "\n")
        terminal.expect("│ 'begun' │")
        terminal.interrupt("cancelled")
        terminal.expect("neo4j> ")
        leader.kill()
        new = cluster.wait_for_leader(other_than=leader.id)
        terminal.type("MATCH (h:Here) RETURN count(h) AS n;\n")
        terminal.expect("│ 1 │")
        terminal.expect("neo4j> ")
        terminal.type(":status\n")
        terminal.expect(f"leader {new.bolt}")


@pytest.mark.cluster
def test_a_user_without_a_home_database_changes_the_password_and_begins_in_system(
    tmp_path: Path,
) -> None:
    with Cluster(1, settings={"security": {"authentication": "on"}}) as cluster:
        (node,) = cluster
        match = wait_until("login", lambda: re.search(r"with the password (\S+)", node.log_text()))
        with cluster.driver(node, auth=("neo4j", match[1])) as driver:
            for command in (
                "ALTER CURRENT USER SET PASSWORD FROM $old TO 'of the admin'",
                "CREATE USER ada SET PASSWORD 'only at first'",
                "DROP DATABASE neo4j",
            ):
                driver.execute_query(command, old=match[1], database_="system")
        (tmp_path / "password").write_text("only at first")
        login = ("--user", "ada", "--password-file", str(tmp_path / "password"))
        with open_shell(tmp_path, node.neo4j_uri, *login) as terminal:
            terminal.expect("> ")
            terminal.type(
                "ALTER CURRENT USER SET PASSWORD FROM 'only at first' TO 'from now on';\n"
            )
            terminal.expect("system> ")
            terminal.type("SHOW DATABASES YIELD name;\n")
            terminal.expect("│ 'system' │")

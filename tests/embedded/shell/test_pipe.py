"""The non-interactive shell: rows on stdout, diagnostics on stderr, and meaningful exit codes."""

import csv
import io
import json
import subprocess
import sys
from pathlib import Path

import pytest
from tests.support.command import samyama_command

from samyama.testing import Cluster


def shell(*arguments: str, stdin: str | None = None) -> subprocess.CompletedProcess[str]:
    return samyama_command("shell", *arguments, stdin=stdin, timeout_s=60)


MEMORY = ("--path", "MEMORY")


def test_statements_are_read_from_stdin() -> None:
    result = shell(
        *MEMORY,
        stdin="CREATE (:A {x: 1});\n// a comment; with a semicolon\nMATCH (a:A) RETURN a.x AS x",
    )
    assert (result.returncode, result.stdout, result.stderr) == (0, "x\n1\n", "")


def test_a_new_database_is_announced_and_never_created_among_other_files(tmp_path: Path) -> None:
    assert "creating a new one" in shell("--path", str(tmp_path / "graph"), "-c", "RETURN 1").stderr
    rejected = shell("--path", str(tmp_path), "-c", "RETURN 1")
    assert (rejected.returncode, [path.name for path in tmp_path.iterdir()]) == (4, ["graph"])


def test_diagnostics_go_to_stderr() -> None:
    result = shell(*MEMORY, "--summary", "-c", "CREATE (:A) RETURN 1 AS one")
    assert result.stdout == "one\n1\n"
    assert "Created 1 node, added 1 label, 1 row" in result.stderr


def test_the_first_failure_stops_the_script_and_is_located() -> None:
    result = shell(*MEMORY, stdin="RETURN 1 AS x;\n\nRETURN\n  y;\nRETURN 2 AS x;")
    assert result.returncode == 4
    assert result.stdout == "x\n1\n"
    assert "Variable `y` not defined" in result.stderr
    assert "standard input, line 3: stopped here" in result.stderr


@pytest.mark.parametrize(
    ("arguments", "code", "message"),
    [
        (("bolt://127.0.0.1:1", "-c", "RETURN 1"), 3, "127.0.0.1:1"),
        (("http://127.0.0.1", "-c", "RETURN 1"), 2, "neo4j:// or bolt://"),
        (("bolt+tls://127.0.0.1", "-c", "RETURN 1"), 2, "for TLS neo4j+s://"),
        (("bolt://me:secret@127.0.0.1",), 2, "must not contain credentials"),
        (("bolt://127.0.0.1,127.0.0.2",), 2, "bolt:// takes one server"),
        (("neo4j://127.0.0.1:x",), 2, "Port could not be cast"),
        (("neo4j://127.0.0.1:1,127.0.0.1:2",), 3, "127.0.0.1:2: Connection refused"),
        (("neo4j://",), 2, "the host is missing"),
        (("neo4j://127.0.0.1/db",), 2, "must not have a path"),
        ((*MEMORY, "bolt://127.0.0.1"), 2, "not both"),
        (("--path", "/proc/nothing", "-c", "RETURN 1"), 4, "/proc/nothing"),
        ((*MEMORY, "--database", "other", "-c", "RETURN 1"), 4, "no database `other`"),
        ((*MEMORY, "-c", ":param x\n"), 2, "usage: :param"),
        ((*MEMORY, "-c", ":graph\n"), 2, "only a server has a console"),
        ((*MEMORY, "-c", ":use nowhere\n"), 4, "no database `nowhere`"),
        ((*MEMORY, "-c", "RETURN $x", "--param", "x => "), 2, "usage: :param"),
    ],
)
def test_exit_codes_identify_the_failure(
    arguments: tuple[str, ...], code: int, message: str
) -> None:
    result = shell(*arguments)
    assert result.returncode == code, result.stderr
    assert message in result.stderr
    assert "Traceback" not in result.stderr


def test_secrets_in_a_uri_are_not_echoed() -> None:
    assert "hunter2" not in shell("bolt://me:hunter2@127.0.0.1").stderr


QUERY = (
    "RETURN 1 AS i, 1.5 AS f, 'a,\"b' AS s, null AS n, [1, 'x'] AS l, {k: true} AS m,"
    " datetime('2026-01-02T03:04:05.000000006+02:00') AS t, duration('P1M2DT3S') AS d"
)


def test_csv_is_read_back_by_a_csv_reader() -> None:
    result = shell(*MEMORY, "--format", "csv", "-c", QUERY)
    header, row = csv.reader(io.StringIO(result.stdout))
    assert header == ["i", "f", "s", "n", "l", "m", "t", "d"]
    assert row == [
        "1",
        "1.5",
        'a,"b',
        "",
        "[1, 'x']",
        "{k: true}",
        "2026-01-02T03:04:05.000000006+02:00",
        "P1M2DT3S",
    ]


def test_json_is_one_object_per_row() -> None:
    result = shell(*MEMORY, "--format", "json", "-c", f"UNWIND [1, 2] AS row {QUERY}")
    rows = [json.loads(line) for line in result.stdout.splitlines()]
    assert len(rows) == 2
    assert rows[0]["l"] == [1, "x"]
    assert rows[0]["n"] is None
    assert rows[0]["m"] == {"k": True}
    assert rows[0]["t"] == "2026-01-02T03:04:05.000000006+02:00"


def test_json_of_entities_names_their_ends() -> None:
    result = shell(
        *MEMORY, "--format", "json", "-c", "CREATE p = (a:A {x: 1})-[:R]->(b:B) RETURN p, a"
    )
    row = json.loads(result.stdout)
    relationship = row["p"]["relationships"][0]
    assert row["a"]["labels"] == ["A"]
    assert row["a"]["properties"] == {"x": 1}
    ids = [node["elementId"] for node in row["p"]["nodes"]]
    assert [relationship["startNodeElementId"], relationship["endNodeElementId"]] == ids


def test_comments_are_accepted() -> None:
    script = "// the lowest\n:param low => 1 + 1 // two\n/* and\nnow */ RETURN $low AS low;\nexit\nRETURN 2;"
    result = shell(*MEMORY, stdin=script)
    assert (result.returncode, result.stdout) == (0, "low\n2\n")


def test_a_large_result_streams() -> None:
    result = shell(*MEMORY, "-c", "UNWIND range(1, 20000) AS x RETURN x")
    assert result.stdout.splitlines() == ["x", *map(str, range(1, 20_001))]


@pytest.mark.parametrize("end", ["", ":exit\n"])
def test_an_uncommitted_script_is_reported(tmp_path: Path, end: str) -> None:
    local = ("--path", str(tmp_path / "graph"))
    result = shell(*local, stdin=f":begin\nCREATE (:A);\n{end}")
    assert result.returncode == 1
    assert "rolled back: the script ended without :commit" in result.stderr
    assert shell(*local, "-c", "MATCH (a:A) RETURN a").stdout == "a\n"
    result = shell(*local, stdin=f":begin\nCREATE (:A);\n:commit\n{end}")
    assert result.returncode == 0
    assert "rolled back" not in result.stderr
    assert shell(*local, "-c", "MATCH (a:A) RETURN 1 AS one").stdout == "one\n1\n"


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="not run: there is no /dev/full here")
def test_a_full_output_device_is_not_reported_as_a_bug() -> None:
    command = [sys.executable, "-m", "samyama", "shell", *MEMORY, "-c", "RETURN 1"]
    with open("/dev/full", "w") as full:
        result = subprocess.run(command, stdout=full, stderr=subprocess.PIPE, text=True, timeout=60)
    assert (result.returncode, result.stderr) == (4, "samyama shell: No space left on device\n")


def test_a_closed_pipe_exits_silently() -> None:
    line = f"{sys.executable} -m samyama shell --path MEMORY -c 'UNWIND range(1, 100000) AS x RETURN x' | head -2"
    result = subprocess.run(["bash", "-c", line], capture_output=True, text=True, timeout=60)
    assert (result.stdout, result.stderr) == ("x\n1\n", "")


def test_files_run_against_a_persistent_directory(tmp_path: Path) -> None:
    script = tmp_path / "script.cypher"
    script.write_text(":param n => 3\nUNWIND range(1, $n) AS i\nCREATE (:N {i: i});\n")
    graph = str(tmp_path / "graph")
    assert shell("--path", graph, "-f", str(script)).returncode == 0
    result = shell("--path", graph, "-c", "MATCH (n:N) RETURN sum(n.i) AS sum", "-c", ":schema\n")
    assert result.stdout.startswith("sum\n6\n")
    outer = tmp_path / "outer.cypher"
    outer.write_text(f":source '{script}'\nMATCH (n:N) RETURN count(n) AS c;\n")
    assert shell("--path", graph, "-f", str(outer)).stdout == "c\n6\n"


@pytest.mark.cluster
def test_all_value_types_print_the_same_over_bolt_and_embedded() -> None:
    query = QUERY + (
        ", point({x: 1, y: 2}) AS p2, point({latitude: 1, longitude: 2, height: 3}) AS p3, date('-12345-01-02') AS y,"
        " localtime('01:02:03.000000004') AS lt, time('01:02+03:04') AS zt, localdatetime('2026-01-01T00:00') AS ldt,"
        " datetime('2025-10-26T02:30:00+01:00[Europe/Stockholm]') AS z, [p = (:A {x: 1})-[:R]->(:B)] AS none"
    ).replace(", [p = (:A {x: 1})-[:R]->(:B)] AS none", "")
    graph = "CREATE p = (a:A {x: [1, 2]})-[r:R {w: 'x'}]->(:`B C`)<-[:S]-(a) RETURN p, r, a, [a, r] AS both"
    with Cluster(1) as cluster:
        uri = cluster.nodes[0].bolt_uri
        for text in (query, graph):
            local, remote = shell(*MEMORY, "-c", text), shell(uri, "-c", text)
            assert local.returncode == remote.returncode == 0, local.stderr + remote.stderr
            assert local.stdout == remote.stdout
        # A named zone as a parameter: the server has to know it.
        zoned = shell(
            uri,
            "-c",
            "RETURN $t AS t",
            "--param",
            "t => datetime('2026-07-01T00:00[Europe/Stockholm]')",
        )
        assert zoned.stdout == "t\n2026-07-01T00:00:00+02:00[Europe/Stockholm]\n"


@pytest.mark.cluster
def test_the_last_query_opens_in_the_console_unless_it_has_a_secret() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        result = shell(
            node.bolt_uri,
            "--param",
            "secret => 'hunter2'",
            stdin="MATCH (n) WHERE n.x <> $secret RETURN n;\nCREATE (:N {x: 'hunter2'});\n:schema\n:graph\n",
        )
    fragment = "query=MATCH+%28n%29+WHERE+n.x+%3C%3E+%24secret+RETURN+n&database=neo4j"
    assert result.stdout.splitlines()[-1] == f"http://{node.http}/console/#{fragment}", (
        result.stderr
    )

"""Whatever a client makes Python do, the server stays within its memory limit and serves its administrator."""

import itertools
import re
import tracemalloc
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any
from uuid import uuid4

import psutil
import pytest
from tests.cluster.security.tenants import administer, connect, create_user, secure_cluster

from samyama._cypher import CypherError, compile
from samyama._cypher.lexer import tokenize
from samyama._engine.workers.compiler import CompilerPool
from samyama.testing import Node, wait_until
from samyama.testing.bolt import BoltFailure
from samyama.testing.bolt.connection import RUN

pytestmark = pytest.mark.cluster

LIMIT_BYTES = 400 << 20
NO_MEMORY = "OutOfMemoryError"


def names(prefix: str, count: int) -> str:
    return ", ".join(f"{prefix}{number}" for number in range(count))


def doubled(start: str, times: int) -> str:
    return f"reduce(s = {start}, i IN range(1, {times}) | s + s)"


DASHES = f"`{'-' * 16_000}x`"
GRANT = f"GRANT READ {{{names('p', 600)}}} ON GRAPH {names('g', 600)} NODES {names('L', 600)} TO r"
#: The description of each label test repeats the name.
LARGE_PLAN = f"EXPLAIN MATCH ({'a' * 7_000}{':A' * 2_000}) RETURN 1"
#: A statement, its parameters and its error.
ATTACKS: dict[str, tuple[str, dict[str, Any], str]] = {
    "position of a name": (
        f"WITH 1 AS {DASHES} MATCH (/* {'-' * 6_000_000} */ {DASHES}) RETURN 1",
        {},
        "SyntaxError",
    ),
    # Its compilation reserves 120 MB, which fits regardless of what earlier attacks have not yet returned.
    "unclosed comments": ("RETURN 1 " + "/* " * 100_000, {}, "Unterminated comment"),
    "many literals": (f"RETURN [{'1,' * 4_000_000}1]", {}, NO_MEMORY),
    "large plan": (LARGE_PLAN, {}, f"{NO_MEMORY}|TimedOut"),
    "product of privileges": (GRANT, {}, "216000000 combinations"),
    "product of roles": (f"GRANT ROLE {names('r', 600)} TO {names('u', 600)}", {}, "combinations"),
    "command as an action": (
        "CALL apoc.periodic.iterate('RETURN 1 AS a', $q)",
        {"q": GRANT},
        "Invalid input",
    ),
    "arguments of open calls": (
        f"WITH {doubled('[$s]', 8)} AS v "
        + " ".join(
            f"CALL apoc.meta.nodeTypeProperties({{includeLabels: ['Wide'], excludeLabels: v}}) YIELD mandatory AS m{i}"
            for i in range(25)
        )
        + " RETURN 1 LIMIT 1",
        {"s": "x" * 100_000},
        NO_MEMORY,
    ),
    "ends of relationships": (
        f"MATCH (n:Large)-[r]->() CALL apoc.meta.data({{a: n, b: {doubled('[r]', 10)}}}) YIELD label RETURN 1",
        {},
        NO_MEMORY,
    ),
    "case of a wide string": (
        f"CALL dbms.listConfig({doubled('$s', 15)} + '😀')",
        {"s": "x" * 900},
        NO_MEMORY,
    ),
    "rows that a procedure keeps": (
        "CALL apoc.meta.data() YIELD label RETURN count(*)",
        {},
        NO_MEMORY,
    ),
}


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    limits = {"memory_bytes_max": LIMIT_BYTES, "query_memory_bytes_max": 128 << 20}
    with secure_cluster(1, tmp_path_factory.mktemp("interpreter"), limits=limits) as cluster:
        for user in ("eve", "mallory", "trudy"):
            create_user(cluster.nodes[0], user, "editor")
        with connect(cluster.nodes[0]) as connection:
            connection.run(
                "CREATE (n:Large {text: $text})-[:R]->(n), (:Wide $short), (:$($labels) $long)",
                {
                    "text": "x" * 300_000,
                    "short": {f"k{i}": 1 for i in range(200)},
                    "long": {f"{i:016000}": 1 for i in range(200)},
                    "labels": [f"L{i}" for i in range(150)],
                },
            )
        yield cluster.nodes[0]


def check_health(node: Node) -> None:
    assert administer(node, f"SHOW USERS YIELD user AS u{uuid4().hex} RETURN count(*)").value == 4
    status = Path(f"/proc/{node.pid}/status").read_text()
    assert int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) << 10 < 1.1 * LIMIT_BYTES


@pytest.mark.parametrize("name", ATTACKS)
def test_an_attack_fails_within_the_limit(node: Node, name: str) -> None:
    query, parameters, error = ATTACKS[name]
    with connect(node, "eve") as connection, pytest.raises(BoltFailure, match=error):
        connection.run(query, parameters)
    check_health(node)


def test_the_memory_of_python_objects_returns_to_the_system(node: Node) -> None:
    with connect(node) as connection, pytest.raises(BoltFailure, match=NO_MEMORY):
        connection.run(*ATTACKS["arguments of open calls"][:2])
    process = psutil.Process(node.pid)
    wait_until(
        "the memory to return",
        lambda: (memory := process.memory_info()).rss - memory.shared < 160 << 20,
        60,
    )


def test_workers_that_hang_do_not_block_an_administrator_and_end_with_their_clients(
    node: Node,
) -> None:
    def busy_workers() -> list[psutil.Process]:
        children = [
            worker for worker in psutil.Process(node.pid).children() if worker not in earlier
        ]
        # Until it calls exec, a child blocks the thread that spawned it.
        children = [
            worker for worker in children if "samyama._engine.workers.compiler" in worker.cmdline()
        ]
        for worker in children:
            worker.suspend()
        return children if len(children) >= 2 else []

    for worker in (earlier := psutil.Process(node.pid).children()):
        worker.kill()
    wait_until(
        "idle workers to die",
        lambda: all(
            not worker.is_running() or (worker.status(), worker.num_threads()) == ("zombie", 1)
            for worker in earlier
        ),
    )
    with ExitStack() as stack:
        for user in ("eve", "mallory", "trudy"):
            stack.callback((connection := connect(node, user)).abort)
            connection.send((RUN, f"WITH 1 AS {user} RETURN [{f'{user} + 1, ' * 10_000}1]", {}, {}))
        workers = wait_until("two workers", busy_workers)
        check_health(node)
        # This is slow to compile, because the plan contains the table.
        assert administer(node, "SHOW PROCEDURES YIELD *").rows
    wait_until(
        "the workers to be killed", lambda: not any(worker.is_running() for worker in workers)
    )


def test_a_worker_compiles_like_the_server_within_its_memory(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    started: list[int] = []
    pool, query = CompilerPool(started.append), f"WITH 1 AS a RETURN [{'a + a, ' * 3_000}a]"
    assert pool.compile((query,), 1 << 18, lambda: False) is None
    assert pool.compile((query,), 1 << 28, lambda: False) == compile(query)
    with pytest.raises(CypherError) as expected:
        compile("RETURN\n nobody")
    with pytest.raises(Exception, match="nobody") as actual:
        pool.compile(("RETURN\n nobody",), 1 << 28, lambda: False)
    assert vars(actual.value) == {
        name: getattr(expected.value, name) for name in vars(actual.value)
    }
    assert psutil.pid_exists(started[-1])
    monkeypatch.setattr("samyama._engine.workers.compiler.IDLE_TIMEOUT_S", 0)
    pool.end_idle_workers()
    assert not any(map(psutil.pid_exists, started))


#: Each kind of token, as its start, a part that can be repeated, and its end.
TOKENS = [
    ("", " ", ""),
    ("", "/**/", ""),
    ("", "//\n", ""),
    ("/*", "/* ", "*/"),
    ("", "a", ""),
    ("1", "_1", ""),
    ("0x", "f", ""),
    ("1.", "1", "e1"),
    ("'", "\\n", "'"),
    ('"', '\\"', '"'),
    ("`", "``", "`"),
    ("$`", "a", "`"),
]


@pytest.mark.parametrize(("start", "part", "end"), TOKENS)
def test_a_long_token_needs_no_memory_for_backtracking(start: str, part: str, end: str) -> None:
    for text in (start + part * 20_000, start + part * 20_000 + end):
        tracemalloc.start()
        with suppress(CypherError):
            tokenize(text)
        peak_bytes = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        assert peak_bytes < 12 * len(text)


def composed_attacks() -> Iterator[tuple[str, dict[str, Any]]]:
    """Yields every attack and every long token in several places, directly and as an inner query."""
    templates = (
        "RETURN {0}",
        "WITH 1 AS {0} MATCH ({0}) RETURN 1",
        "ALTER USER a SET {0} PASSWORD {0}",
        "SHOW USER {0} PRIVILEGES",
    )
    tokens = (
        (template.format(start + part * (size // len(part)) + end), dict[str, Any]())
        for (start, part, end), template, size in itertools.product(
            TOKENS, templates, (8_000, 3_000_000)
        )
    )
    for query, parameters in itertools.chain((attack[:2] for attack in ATTACKS.values()), tokens):
        yield query, parameters
        for call in ("cypher.doIt($q, $p)", "periodic.iterate('RETURN 1 AS a', $q, {params: $p})"):
            yield f"CALL apoc.{call}", {"q": query, "p": parameters}


@pytest.mark.long
def test_composed_attacks_of_several_users(node: Node) -> None:
    def attack(user: str) -> None:
        for query, parameters in composed_attacks():
            code = ""
            try:
                with connect(node, user) as connection:
                    connection.run(f"{query} // {user}", parameters, tx_timeout=3_000)
            except BoltFailure as failure:
                code = failure.code
            assert "DatabaseError" not in code, query[:200]
            check_health(node)

    with ThreadPoolExecutor() as threads:
        list(threads.map(attack, ("eve", "mallory", "trudy")))

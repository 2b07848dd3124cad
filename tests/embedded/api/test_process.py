"""The engine inside a host process: logging, directory locking, forks and exit."""

import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import samyama


def python(code: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-c", code, *arguments], capture_output=True, text=True, timeout=60
    )


def test_an_embedded_database_is_quiet_by_default(tmp_path: Path) -> None:
    code = "import samyama, sys\nwith samyama.open(sys.argv[1]{}) as db: db.execute('CREATE ()')"
    quiet = python(code.format(""), str(tmp_path / "a"))
    assert (quiet.returncode, quiet.stdout, quiet.stderr) == (0, "", "")
    verbose = python(code.format(", log_level='info'"), str(tmp_path / "b"))
    assert "INFO" in verbose.stderr


def test_a_second_owner_is_rejected_and_the_first_is_not_disturbed(tmp_path: Path) -> None:
    with samyama.open(tmp_path / "graph") as db:
        db.execute("CREATE (:A)")
        second = python("import samyama, sys; samyama.open(sys.argv[1])", str(tmp_path / "graph"))
        assert f"OSError: {tmp_path}/graph is locked" in second.stderr
        assert db.execute("MATCH (a:A) RETURN count(a)").value() == [1]
    with samyama.open(tmp_path / "graph") as db:
        assert db.execute("MATCH (a:A) RETURN count(a)").value() == [1]


def test_the_directory_is_free_when_either_of_two_closes_returns(tmp_path: Path) -> None:
    db = samyama.open(tmp_path)
    with ThreadPoolExecutor(1) as threads:
        for _ in range(10):
            threads.submit(db.close)
            time.sleep(0)
            db.close()
            db = samyama.open(tmp_path)
    db.close()


FORK = """
import os, sys, warnings
import samyama
db = samyama.open(sys.argv[1] or None)
session = db.session()
db.execute("CREATE ()")
warnings.simplefilter("ignore")
child = os.fork()
if child == 0:
    for call in (lambda: db.execute("RETURN 1"), lambda: session.run("RETURN 1"), db.close):
        try:
            call()
        except RuntimeError as error:
            print(error, flush=True)
    # With many new threads, the child is likely to hit stale state of its parent's parked threads.
    with samyama.open() as mine, samyama.open(), samyama.open(), samyama.open():
        print(mine.execute("RETURN 1").value(), flush=True)
    del session, db
    sys.exit(7)
_, status = os.waitpid(child, 0)
print(os.waitstatus_to_exitcode(status), db.execute("MATCH (n) RETURN count(n)").value())
db.close()
"""


@pytest.mark.parametrize("durable", [False, True])
def test_a_forked_child_must_open_its_own_database(tmp_path: Path, durable: bool) -> None:
    result = python(FORK, str(tmp_path / "graph") if durable else "")
    assert result.returncode == 0, result.stderr
    lines = result.stdout.splitlines()
    assert (
        lines[:3]
        == ["the database was opened before this process was forked: open it in the child"] * 3
    )
    assert lines[3:] == ["[1]", "7 [1]"], "the child exits, and the parent continues"


CONCURRENT_CLOSE = """
import samyama, threading, time
from concurrent.futures import ThreadPoolExecutor
db, running = samyama.open(), threading.Event()

@samyama.procedure("test.wait")
def wait(context: samyama.ProcedureContext) -> None:
    running.set()
    while True:
        time.sleep(0.01)

db.register(wait)
with ThreadPoolExecutor() as pool:
    call = pool.submit(lambda: db.execute("CALL test.wait()").consume())
    running.wait()
    db.close()
    print(call.exception())
"""


def test_closing_ends_the_statement_of_another_thread_without_a_panic() -> None:
    result = python(CONCURRENT_CLOSE)
    assert (result.stdout, result.stderr) == ("the database or the session is closed\n", "")


#: Each program exits while Python code is called by the engine. The sleeps give Python time to end that thread.
EXIT = """
import atexit, itertools, sys, threading, time
atexit.register(lambda: print(db.execute("RETURN 'an uncached query'").value()))
import samyama, samyama.types

class Slow:
    def __del__(self, sleep=time.sleep):
        sleep(0.2)

def pause_in(module, name, steps):
    original = getattr(module, name)
    def paused(*arguments):
        setattr(module, name, original)
        inside.set()
        for _ in steps:
            time.sleep(0.01)
        return original(*arguments)
    setattr(module, name, paused)

db, inside, sys.modules["slow"] = samyama.open(), threading.Event(), Slow()
{}
threading.Thread(target=work, daemon=True).start()
inside.wait()
"""
LONG_QUERY = "work = lambda: db.execute('RETURN 1' + ' ' * 20_000)"


@pytest.mark.parametrize(
    "work",
    [
        f"pause_in(sys.modules['samyama._cypher.compile'], 'parse', itertools.count()); {LONG_QUERY}",
        "pause_in(samyama.types, 'to_parts', range(10)); work = lambda: db.execute('RETURN $x', x=samyama.Duration())",
        "pause_in(samyama._engine.procedures.host, 'queries', range(10)); work = samyama.open",
    ],
    ids=["compiling", "converting", "opening"],
)
def test_a_program_can_exit_while_another_thread_uses_a_database(work: str) -> None:
    result = python(EXIT.format(work))
    assert (result.returncode, result.stdout) == (0, "['an uncached query']\n"), result.stderr


@pytest.mark.parametrize(
    ("program", "expected"),
    [
        ("inside_a_function", "returned\nflushed\n"),
        ("while_a_library_reads_ahead", "interrupted\n"),
        ("from_a_signal_handler", "[1]\n"),
        ("after_a_fork", "[1]\n"),
    ],
)
def test_program_exit_leaks_nothing(program: str, expected: str, tmp_path: Path) -> None:
    result = python(
        Path(__file__).with_name("exit_programs.py").read_text(), program, str(tmp_path)
    )
    assert (result.returncode, result.stdout, result.stderr) == (0, expected, "")


#: The planner interrupts the compilation of such queries, because they are slow, and compiles them again later.
PROFILED = """
import sys, samyama
with samyama.open() as db:
    for steps in range(80, 100):
        path = ", ".join(f"(a{i})-[r{i}]->(a{i + 1} {{x: a{i}.y}})" for i in range(steps))
        sums = ", ".join(f"a{i % steps}.x + {i} AS c{i}" for i in range(500))
        db.execute(f"MATCH {path} RETURN {sums}").consume()
    sys.setprofile(lambda *_: None)
    db.execute("RETURN 1").consume()
    sys.setprofile(None)
"""


def test_a_program_can_be_profiled_after_slow_compilations() -> None:
    """An exception that was set for a thread and never raised would hang profiled programs."""
    subprocess.run([sys.executable, "-c", PROFILED], check=True, timeout=300)


#: The first compilation makes msgspec evaluate the annotations of ``Procedure``. One of them lets a second thread run.
FIRST_COMPILATIONS = """
import msgspec
from concurrent.futures import ThreadPoolExecutor
from samyama._cypher.compile import compile
from samyama._cypher.procedures import signature

procedures = msgspec.msgpack.encode([signature.Procedure("a.b", (), (), "")])

def after_another_thread():
    signature.annotation = lambda: str
    with ThreadPoolExecutor() as pool:
        pool.submit(compile, "CALL a.b()", procedures=procedures).result()
    print("second")
    return str

signature.annotation = after_another_thread
signature.Field.__annotations__["name"] = "annotation()"
compile("CALL a.b()", procedures=procedures)
print("first")
"""


def test_the_first_two_compilations_may_overlap() -> None:
    """With msgspec 0.22 the second one read a type that was half built, and the process crashed."""
    result = python(FIRST_COMPILATIONS)
    assert (result.returncode, result.stdout) == (0, "second\nfirst\n"), result.stderr


def test_a_directory_with_unrelated_files_is_rejected_untouched(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    (folder := tmp_path / "snapshots").mkdir()
    (folder / "a.tmp").touch()
    with pytest.raises(OSError, match="is not a database, but contains snapshots/a"):
        samyama.open("~")
    assert sorted(tmp_path.rglob("*")) == [folder, folder / "a.tmp"]

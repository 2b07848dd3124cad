"""Changes to the host process's state do not affect a database's files or results."""

import asyncio
import json
import os
import random
import stat
import subprocess
import sys
from pathlib import Path

import pytest
from tests.embedded.api import host_program
from tests.embedded.api.host_program import CHANGES, QUERIES, WRITES

import samyama

FUNCTION = "import os, samyama\n@samyama.function('host.{}')\ndef function() -> int: return {}"
FILES = {
    "one.csv": "one\n",
    "by_path.py": FUNCTION.format("answer", "42"),
    "by_name.py": FUNCTION.format("crash", "os._exit(1)"),
}
QUICK = [
    ["open", *CHANGES],
    ["close_streams", "open_umask", "time_zone", "socket_timeout", "warnings", "open"],
]
LONG = [
    *(["open", name] for name in CHANGES),
    *(["open", *random.Random(seed).sample(list(CHANGES), 4)] for seed in range(6)),
]


def content(directory: Path) -> dict[Path, int]:
    return {path: hash(path.is_file() and path.read_bytes()) for path in directory.rglob("*")}


@pytest.mark.parametrize(
    "steps",
    [*QUICK, *(pytest.param(steps, marks=pytest.mark.long) for steps in LONG)],
    ids="-".join,
)
def test_process_state_changes_do_not_affect_the_database(tmp_path: Path, steps: list[str]) -> None:
    for name in ("real", "elsewhere/graph"):
        with samyama.open(tmp_path / name) as db:
            db.execute("CREATE DATABASE old WAIT")
    (tmp_path / "graph").symlink_to("real")
    (tmp_path / "files").mkdir()
    for name, text in FILES.items():
        (tmp_path / "files" / name).write_text(text)
    untouched = content(tmp_path / "elsewhere")

    subprocess.run(
        [sys.executable, host_program.__file__, *steps],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": "files"},
        check=True,
        timeout=100,
    )

    assert json.loads((tmp_path / "report.json").read_text()) == QUERIES
    assert content(tmp_path / "elsewhere") == untouched
    data = tmp_path / ("moved" if "rename" in steps else "real")
    modes = {stat.filemode(path.stat().st_mode) for path in data.rglob("*")}
    assert modes == {"drwx------", "-rw-------"}
    with samyama.open(data) as db:
        assert db.execute("MATCH (n:Written) RETURN count(n)").value() == [WRITES]
        assert db.execute("USE new MATCH (n) RETURN count(n)").value() == [1]


def test_an_async_database_resolves_its_path_at_construction(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def use() -> None:
        monkeypatch.chdir(tmp_path)
        database = samyama.AsyncDatabase("graph")
        (tmp_path / "elsewhere").mkdir()
        monkeypatch.chdir("elsewhere")
        async with database:
            assert (tmp_path / "graph/IDENTITY").exists()

    asyncio.run(use())


@pytest.mark.parametrize("stack_kib", [64, 128])
def test_a_deep_result_does_not_overflow_a_small_thread_stack(stack_kib: int) -> None:
    program = f"""
import threading, samyama
with samyama.open() as db:
    threading.stack_size({stack_kib} * 1024)
    query = "RETURN reduce(a = 1, i IN range(1, 250) | [a])"
    thread = threading.Thread(target=lambda: print(db.execute(query).value()))
    thread.start()
    thread.join()
"""
    result = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True
    )
    assert "[[1]]" in result.stdout or "raise threading.stack_size()" in result.stderr

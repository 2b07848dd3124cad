"""A program that changes its process while it uses a database. ``test_host.py`` prepares its working directory.

Its arguments name the changes in order, with ``open`` among them. It writes what it has observed to ``report.json``.
"""

import json
import os
import signal
import socket
import sys
import time
import traceback
import warnings
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import msgspec

import samyama
from samyama._engine.config.schema import Settings

HOME = Path.cwd()
WRITES = 40
SETTINGS = {
    "storage": {"segment_bytes": 1 << 20},
    "raft": {"snapshot_log_bytes": 1 << 20},
    "load": {"csv_directory": "files"},
    "procedures": {"modules": ["files/by_path.py", "by_name"]},
}
#: Queries with their results.
QUERIES = {
    "LOAD CSV FROM 'file:///one.csv' AS row RETURN row": [["one"]],
    "RETURN host.answer()": [42],
    "RETURN toString(datetime('2020-06-01T12:00')) + datetime().timezone": [
        "2020-06-01T12:00:00ZZ"
    ],
    f"RETURN {'(' * 100}1{')' * 100}": [1],
}


def rename() -> None:
    (HOME / "real").rename(HOME / "moved")
    (HOME / "real").symlink_to(HOME / "elsewhere/graph")


def relink() -> None:
    (HOME / "graph").unlink()
    (HOME / "graph").symlink_to(HOME / "elsewhere/graph")


def environment() -> None:
    os.environ.clear()
    os.environ.update(TMPDIR="/nowhere", HOME="/nowhere", PYTHONHOME="/nowhere")


def time_zone() -> None:
    os.environ["TZ"] = "XYZ-11"
    time.tzset()


CHANGES: dict[str, Callable[[], object]] = {
    "chdir": lambda: os.chdir(HOME / "elsewhere"),
    "rename": rename,
    "relink": relink,
    "environment": environment,
    "time_zone": time_zone,
    "open_umask": lambda: os.umask(0),
    "closed_umask": lambda: os.umask(0o777),
    "recursion_limit": lambda: sys.setrecursionlimit(60),
    "close_streams": lambda: os.closerange(0, 3),
    "socket_timeout": lambda: socket.setdefaulttimeout(0),
    "sigpipe": lambda: signal.signal(signal.SIGPIPE, signal.SIG_DFL),
    "sigchld": lambda: signal.signal(signal.SIGCHLD, signal.SIG_IGN),
    "warnings": lambda: warnings.simplefilter("error"),
}


def use(db: samyama.Database) -> dict[str, object]:
    """Make the engine create and remove files and directories, and replace its worker process."""
    for _ in range(WRITES):
        db.execute("CREATE (:Written {text: $text})", text="x" * 100_000)
        for stream in (1, 2):
            with suppress(OSError):
                os.write(stream, b"output of the host program\n")
    db.execute("DROP DATABASE old WAIT")
    db.execute("CREATE DATABASE new WAIT")
    db.execute("USE new CREATE ()")
    with suppress(samyama.errors.SamyamaError):
        db.execute("RETURN host.crash()").consume()
    return {query: db.execute(query).value() for query in QUERIES}


def main(steps: list[str]) -> object:
    open_index = steps.index("open")
    for name in steps[:open_index]:
        CHANGES[name]()
    with samyama.open("graph", settings=msgspec.convert(SETTINGS, Settings)) as db:
        for name in steps[open_index + 1 :]:
            CHANGES[name]()
        return use(db)


if __name__ == "__main__":
    with (HOME / "report.json").open("w") as report:
        try:
            json.dump(main(sys.argv[1:]), report)
        except Exception:
            json.dump(traceback.format_exc(), report)

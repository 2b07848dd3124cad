"""Runs every hostile query on an embedded database, and prints a JSON line for each.

It is a separate process, so that the test can observe a crash: ``python -m tests.cluster.hostile.victim``.
"""

import json
import sys
import time

import psutil
from tests.cluster.hostile.queries import (
    GRAPH,
    HOSTILE,
    LONG_TIMEOUT_S,
    QUERY_MEMORY_BYTES,
    HostileQuery,
    check_outcome,
)

import samyama
from samyama._engine.config.schema import Limits, Log, Settings
from samyama.errors import SamyamaError

__all__ = ["state"]

SETTINGS = Settings(
    limits=Limits(query_memory_bytes_max=QUERY_MEMORY_BYTES),
    log=Log(level="error"),
)


def _execute(database: samyama.Database, text: str) -> samyama.Result:
    return database.execute(samyama.Query(text, timeout=LONG_TIMEOUT_S))


def state(database: samyama.Database) -> list[int]:
    """Counts that no hostile query may change."""
    nodes = _execute(database, "MATCH (n) RETURN count(n), count(n.i), count(n.never)").single()
    relationships = _execute(database, "MATCH ()-[r]->() RETURN count(r)").single()
    assert nodes is not None, "expected one row"
    assert relationships is not None, "expected one row"
    return [*nodes.values(), *relationships.values()]


def _attempt(database: samyama.Database, query: HostileQuery) -> dict[str, object]:
    try:
        limited = samyama.Query(query.text, timeout=query.timeout_s)
        database.execute(limited, query.parameters).fetch_all()
        return {"code": None, "problem": check_outcome(query, None)}
    except SamyamaError as error:
        problem = check_outcome(query, error.code)
        return {"code": error.code, "message": error.message[:200], "problem": problem}


def main() -> None:
    selected = sys.argv[1:]
    with samyama.open(settings=SETTINGS) as database:
        for statement in GRAPH:
            _execute(database, statement).consume()
        before = state(database)
        process = psutil.Process()
        for query in HOSTILE:
            if selected and query.name not in selected:
                continue
            print(json.dumps({"begins": query.name}), flush=True)
            started = time.monotonic()
            report = _attempt(database, query)
            report |= {
                "name": query.name,
                "seconds": round(time.monotonic() - started, 2),
                "unchanged": state(database) == before,
                "resident_mib": process.memory_info().rss >> 20,
            }
            print(json.dumps(report), flush=True)


if __name__ == "__main__":
    main()

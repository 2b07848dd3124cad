"""Loads a graph from DataFrames and reads it back, in Samyama and in Ladybug, each on disk and in its own process."""

import multiprocessing
import resource
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

import numpy as np
import pandas as pd

NODES, RELATIONSHIPS, SLICE_ROWS = 200_000, 2_000_000, 100_000
CONSTRAINT = "CREATE CONSTRAINT FOR (p:P) REQUIRE p.id IS UNIQUE"
QUERY = "MATCH (a:P)-[k:K]->(b:P) RETURN a.id AS a, b.id AS b, k.weight AS weight"
#: Yields after opening, after loading, and then the result.
System = Callable[[str, Any, Any], Iterator[Any]]


def _import(path: str, nodes: Any, pairs: Any) -> Iterator[Any]:
    import samyama
    from samyama.tables import import_tables

    yield None
    header = {"id": "id:ID", "a": ":START_ID", "b": ":END_ID"}
    import_tables(path, {"P": nodes.rename(columns=header)}, {"K": pairs.rename(columns=header)})
    with samyama.open(path) as db:
        yield db.execute(CONSTRAINT)
        yield db.execute(QUERY).to_df()


def _unwind(path: str, nodes: Any, pairs: Any) -> Iterator[Any]:
    import samyama

    with samyama.open(path) as db:
        yield db.execute(CONSTRAINT)
        link = (
            "MATCH (a:P {id: row.a}), (b:P {id: row.b}) CREATE (a)-[:K {weight: row.weight}]->(b)"
        )
        for frame, clause in ((nodes, "CREATE (p:P) SET p = row"), (pairs, link)):
            for first in range(0, len(frame), SLICE_ROWS):
                db.execute(f"UNWIND $rows AS row {clause}", rows=frame[first : first + SLICE_ROWS])
        yield None
        yield db.execute(QUERY).to_df()


def _ladybug(path: str, nodes: Any, pairs: Any) -> Iterator[Any]:
    import ladybug

    db: Any = ladybug.Connection(ladybug.Database(path))
    db.execute("CREATE NODE TABLE P(id INT64 PRIMARY KEY, name STRING)")
    yield db.execute("CREATE REL TABLE K(FROM P TO P, weight DOUBLE)")
    db.execute("COPY P FROM $frame", {"frame": nodes.astype({"name": object})})
    yield db.execute("COPY K FROM $frame", {"frame": pairs})
    yield db.execute(QUERY).get_as_df()


def _measure(system: System) -> str:
    random = np.random.default_rng(1)
    nodes = pd.DataFrame({"id": np.arange(NODES), "name": [f"name {i}" for i in range(NODES)]})
    pairs = pd.DataFrame({end: random.integers(NODES, size=RELATIONSHIPS) for end in "ab"})
    pairs["weight"] = random.random(RELATIONSHIPS)
    with tempfile.TemporaryDirectory() as directory:
        steps = [(time.perf_counter(), step) for step in system(f"{directory}/graph", nodes, pairs)]
    (opened_s, _), (loaded_s, _), (read_s, result) = steps
    peak_mib = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss >> 10
    assert np.array_equal(result.sort_values("weight"), pairs.sort_values("weight"))
    return f"in {loaded_s - opened_s:6.2f} s, out {read_s - loaded_s:5.2f} s, peak {peak_mib:,} MiB"


def main() -> None:
    with multiprocessing.get_context("spawn").Pool(1, maxtasksperchild=1) as pool:
        systems = {"import_tables": _import, "UNWIND": _unwind, "Ladybug": _ladybug}
        for name, system in [*systems.items()] * 2:
            print(f"{name:14}{pool.apply(_measure, [system])}")


if __name__ == "__main__":
    main()

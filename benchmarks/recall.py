"""Measures the default vector search on real embeddings, before and after changes, and compares it with LanceDB.

The chunks are paragraphs from the docstrings of Python, NumPy, SciPy, pandas and NetworkX. A short query is the
first four words of a paragraph that is not indexed. Short queries lie far from all chunks, which makes them hard.
"""

import importlib
import os
import random
import re
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import lancedb
import numpy as np
import pyarrow as pa
from examples.retrieval.embedding import Embedder
from lancedb.index import HnswSq

import samyama

CHUNKS, UPDATES, DELETIONS, QUERIES = 40_000, 5_000, 8_300, 300
WORDS_MIN, WORDS_MAX = 8, 40
CACHE = Path("target/recall-embeddings.npy")
SEARCH = "CALL db.index.vector.queryNodes('near', 10, $query) YIELD node RETURN node.i"


def _paragraphs() -> list[str]:
    found: dict[str, None] = {}
    libraries = map(importlib.import_module, ("numpy", "scipy", "pandas", "networkx"))
    for root in (Path(str(module.__file__)).parent for module in (*libraries, os)):
        for file in sorted(root.rglob("*.py")):
            for docstring in re.findall(r'"""(.*?)"""', file.read_text("latin-1"), re.DOTALL):
                for paragraph in docstring.split("\n\n"):
                    if len(words := re.findall(r"[A-Za-z]{2,}", paragraph)) >= WORDS_MIN:
                        found[" ".join(words[:WORDS_MAX])] = None
    return list(found)


def _embeddings() -> list[Any]:
    """Return the chunks, their replacements, long queries and short queries."""
    if not CACHE.exists():
        texts = _paragraphs()
        chosen = random.Random(0).sample(range(len(texts)), CHUNKS + UPDATES + QUERIES)
        # Applications load one document after the other.
        texts = [texts[i] for i in (*sorted(chosen[:CHUNKS]), *chosen[CHUNKS:])]
        texts += [" ".join(text.split()[:4]) for text in texts[-QUERIES:]]
        print(f"embedding {len(texts):,} texts, which takes several minutes")
        embed = Embedder().embed
        vectors = np.stack([np.array(embed(text), np.float32) for text in texts])
        np.save(CACHE, vectors / np.linalg.norm(vectors, axis=1, keepdims=True))
    return np.split(np.load(CACHE), np.cumsum([CHUNKS, UPDATES, QUERIES]))


def _table(ids: Any, vectors: Any) -> Any:
    return pa.table(
        {"i": ids, "vector": pa.FixedSizeListArray.from_arrays(vectors.ravel(), vectors.shape[1])}
    )


def _report(name: str, search: Callable[[Any], list[int]], vectors: Any, sets: list[Any]) -> None:
    line = f"{name:32}"
    for queries in sets:
        search(queries[0])
        started_s = time.perf_counter()
        found = np.array([search(query) for query in queries])
        elapsed_ms = (time.perf_counter() - started_s) * 1_000 / len(queries)
        scores = queries @ vectors.T
        # Chunks with equal scores are interchangeable.
        hits = np.take_along_axis(scores, found, 1) >= np.sort(scores)[:, [-10]]
        line += f"{hits.mean():14.3f}{elapsed_ms:8.2f}"
    print(line)


def _searcher(db: samyama.Database) -> Callable[[Any], list[int]]:
    while db.execute("SHOW VECTOR INDEXES YIELD populationPercent").value() != [100]:
        time.sleep(0.2)
    return lambda query: db.execute(SEARCH, query=query).value()


def _write(db: samyama.Database, clause: str, table: Any) -> None:
    for batch in table.to_batches(2_000):
        db.execute(f"UNWIND $rows AS row {clause}", rows=batch)


def _measure_lancedb(directory: str, vectors: Any, queries: list[Any]) -> None:
    table = lancedb.connect(directory).create_table("chunks", _table(np.arange(CHUNKS), vectors))
    table.create_index("vector", config=HnswSq(distance_type="cosine"))

    def search(query: Any) -> list[int]:
        return list(table.search(query).select(["i", "_distance"]).to_arrow()["i"].to_pylist())

    _report("LanceDB, IVF_HNSW_SQ", search, vectors, queries)


def main() -> None:
    vectors, replacements, *queries = _embeddings()
    report = partial(_report, vectors=vectors, sets=queries)
    print(f"{'recall@10':32}{'long queries':>14}{'ms':>8}{'short queries':>14}{'ms':>8}")
    with tempfile.TemporaryDirectory() as ours, tempfile.TemporaryDirectory() as theirs:
        _measure_lancedb(theirs, vectors, queries)
        with samyama.open(ours) as db:
            db.execute("CREATE INDEX FOR (c:Chunk) ON c.i")
            db.execute("CREATE VECTOR INDEX near FOR (c:Chunk) ON c.vector")
            _write(db, "CREATE (c:Chunk) SET c = row", _table(np.arange(CHUNKS), vectors))
            report("Samyama", _searcher(db))
            updated = np.random.default_rng(0).choice(range(DELETIONS, CHUNKS), UPDATES, False)
            vectors[:DELETIONS], vectors[updated] = 0, replacements
            _write(db, "MATCH (c:Chunk {i: row.i}) SET c = row", _table(updated, replacements))
            db.execute("MATCH (c:Chunk) WHERE c.i < $count DELETE c", count=DELETIONS)
            report("after a third has changed", _searcher(db))
        with samyama.open(ours) as db:
            report("after reopening", _searcher(db))


if __name__ == "__main__":
    main()

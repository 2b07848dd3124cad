"""Compares the full-text index of an embedded database with tantivy, on the same documents.

The documents use synthetic words with English endings, whose frequencies follow Zipf's law. Both sides stem them as
English. All times are CPU times of the whole process, and include the call from Python.
"""

import itertools
import os
import random
import time
from collections.abc import Callable, Iterator
from typing import Any

import click
import tantivy

import samyama
from benchmarks.bulk import memory_bytes

__all__ = ["measure_fulltext"]

WORDS_PER_DOCUMENT = 50
VOCABULARY = 20_000
BATCH_ROWS = 1_000
#: Each query is repeated for this long.
QUERY_S = 0.2
INDEX = (
    "CREATE FULLTEXT INDEX words FOR (t:Text) ON EACH [t.text]"
    " OPTIONS {indexConfig: {`fulltext.analyzer`: 'english'}}"
)
SEARCH = "CALL db.index.fulltext.queryNodes('words', $text, {limit: $limit}) YIELD node RETURN count(node)"


def _documents(count: int) -> tuple[list[str], list[str]]:
    """Return the stems, the most frequent first, and the documents."""
    rng = random.Random(0)
    letters = itertools.product("bdfgkmpt", "aiou", "bdfgkmpt", "aiou", "lmnrs", "bfkp")
    stems = rng.sample(["".join(stem) for stem in letters], VOCABULARY)
    words = [stem + suffix for stem in stems for suffix in ("", "s", "ing")]
    weights = list(itertools.accumulate(1 / rank for rank in range(1, len(words) + 1)))
    documents = [
        rng.choices(words, cum_weights=weights, k=WORDS_PER_DOCUMENT) for _ in range(count)
    ]
    return stems, [" ".join(text) for text in documents]


def _mean_ms(work: Callable[..., object], *arguments: object) -> float:
    started, count = time.process_time(), 0
    while time.process_time() - started < QUERY_S:
        work(*arguments)
        count += 1
    return (time.process_time() - started) * 1000 / count


def _settled_bytes() -> int:
    """Return the resident memory, after the allocator has released freed memory."""
    time.sleep(3)
    return memory_bytes(os.getpid(), "VmRSS")


def _build_tantivy(documents: list[str]) -> Any:
    schema = tantivy.SchemaBuilder()
    schema.add_text_field("text", tokenizer_name="en_stem")
    index = tantivy.Index(schema.build())
    writer = index.writer(num_threads=1)
    for text in documents:
        writer.add_document(tantivy.Document(text=text))
    writer.commit()
    writer.wait_merging_threads()
    index.reload()
    return index


def _queries(stems: list[str], index: Any) -> Iterator[tuple[str, str, Any]]:
    """Yield the name of each query, its text, and the same query for tantivy."""
    queries = {
        "no match": "absent",
        "a rare word": stems[5_000],
        "a frequent word": stems[5],
        "three words, OR": f"{stems[50]} {stems[200]}s {stems[1_000]}ing",
        "two words, AND": f"{stems[20]} AND {stems[100]}",
        "a phrase": f'"{stems[10]} {stems[20]}"',
        "a range": "text:[bab TO bad]",
    }
    for name, text in queries.items():
        yield name, text, index.parse_query(text, ["text"])
    yield "a prefix", "kom*", tantivy.Query.regex_query(index.schema, "text", "kom.*")
    fuzzy = tantivy.Query.fuzzy_term_query(index.schema, "text", stems[500])
    yield "a fuzzy word", f"{stems[500]}~1", fuzzy


def measure_fulltext(count: int) -> Iterator[str]:
    """Yield the lines of the report as they are measured."""
    stems, documents = _documents(count)
    yield f"{count:,} synthetic documents of {WORDS_PER_DOCUMENT} words. CPU times in ms; a search returns the top 10."
    yield f"{'':20}{'Samyama':>10}{'tantivy':>10}   total matches"
    with samyama.open() as db, db.session() as session:
        for first in range(0, count, BATCH_ROWS):
            db.execute(
                "UNWIND $all AS t CREATE (:Text {text: t})",
                all=documents[first : first + BATCH_ROWS],
            )
        before_bytes = _settled_bytes()
        started = time.process_time()
        db.execute(INDEX).consume()
        midpoint = time.process_time()
        index_bytes = _settled_bytes() - before_bytes
        index = _build_tantivy(documents)
        yield f"{'the build':20}{(midpoint - started) * 1000:10.0f}{(time.process_time() - midpoint) * 1000:10.0f}"
        yield f"{'index / texts, bytes':20}{index_bytes / sum(map(len, documents)):10.2f}"
        searcher = index.searcher()

        def search(text: str, limit: int) -> int:
            return int(session.run(SEARCH, text=text, limit=limit).value()[0])

        for name, text, query in _queries(stems, index):
            matches = f"{search(text, count)}, {searcher.search(query, 1).count}"
            ours, theirs = _mean_ms(search, text, 10), _mean_ms(searcher.search, query, 10, False)
            yield f"{name:20}{ours:10.3f}{theirs:10.3f}   {matches}"
        writer = index.writer(num_threads=1)

        def commit() -> None:
            writer.add_document(tantivy.Document(text=documents[0]))
            writer.commit()
            index.reload()

        ours = _mean_ms(lambda: session.run("CREATE (:Text {text: $t})", t=documents[0]).consume())
        yield f"{'commit one text':20}{ours:10.3f}{_mean_ms(commit):10.3f}"


@click.command()
@click.option(
    "--count", default=20_000, type=click.IntRange(1), show_default=True, help="Document count."
)
def main(count: int) -> None:
    """Measure a full-text index against the library tantivy."""
    for line in measure_fulltext(count):
        click.echo(line)


if __name__ == "__main__":
    main()

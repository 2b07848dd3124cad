"""Generates documents and full-text queries, with the words and punctuation on which search engines tend to differ."""

import re
from collections.abc import Callable, Iterator
from itertools import islice
from pathlib import Path
from random import Random
from typing import Any

__all__ = ["DEFAULT_ANALYZER", "RECORDED", "SEARCH", "digest", "is_fuzzy", "queries", "setup"]

#: Neo4j's recorded results for seed 0.
RECORDED = Path(__file__).with_name("neo4j.jsonl")
SEARCH = "CALL db.index.fulltext.queryNodes('texts', $text) YIELD node, score RETURN node.id, score"
DEFAULT_ANALYZER = "standard-no-stop-words"
_WORDS = Path(__file__).with_name("words.txt").read_text("utf-8").split()
_WEIGHTS = [1 / (4 + rank) for rank in range(len(_WORDS))]


def _documents(seed: int) -> list[dict[str, Any]]:
    rng = Random(seed)

    def word() -> str:
        random_word = "".join(rng.choices("abcemst", k=rng.randint(2, 6)))
        return random_word if rng.random() < 0.15 else rng.choices(_WORDS, _WEIGHTS)[0]

    def text(maximum: int) -> str:
        return "".join(
            word() + rng.choice((*" " * 12, ", ", ". ", "-", "/", ""))
            for _ in range(rng.randint(1, maximum))
        )

    return [
        {
            "id": number,
            "title": text(6),
            "body": rng.choice((text(150), text(30), [text(5), text(5)], None, 7)),
        }
        for number in range(400)
    ]


def setup(seed: int, analyzer: str = DEFAULT_ANALYZER) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the statements that create the documents: half of them before the index, and half afterwards."""
    create, documents = "UNWIND $texts AS text CREATE (n:Text) SET n = text", _documents(seed)
    yield create, {"texts": documents[:200]}
    yield (
        "CREATE FULLTEXT INDEX texts FOR (n:Text) ON EACH [n.title, n.body] OPTIONS $options",
        {"options": {"indexConfig": {"fulltext.analyzer": analyzer}}},
    )
    yield "CALL db.awaitIndexes()", {}
    yield create, {"texts": documents[200:]}


def queries(seed: int, count: int) -> list[str]:
    rng, titles = Random(seed), [text["title"].split() for text in _documents(seed)]

    def word() -> str:
        selected = rng.choice(rng.choice((_WORDS, rng.choice(titles))))
        return "".join(
            "\\" * (char in "+-:/()[]?" and rng.random() < 0.9) + char for char in selected
        )

    def mutate_word(mutation: Callable[[str], str]) -> str:
        original = word().replace("\\", "")
        offset = rng.randrange(len(original))
        return original[:offset] + mutation(original[offset : offset + 2]) + original[offset + 2 :]

    def phrase() -> str:
        words = rng.choice((rng.choice(titles)[:3], rng.choices(_WORDS[:12], k=rng.randint(2, 3))))
        return '"' + " ".join(words) + '"' + rng.choice(("", "", "~1", "~2", "~5"))

    forms: list[Callable[[], str]] = [
        *(word, word, word, phrase, phrase),
        lambda: (
            mutate_word(lambda pair: rng.choice((pair[::-1], pair[1:], pair + "e")))
            + rng.choice(("~", "~1", "~2", "~0.7"))
        ),
        lambda: mutate_word(lambda pair: rng.choice(("*", "?" + pair[1:]))),
        lambda: word()[: rng.randint(1, 8)] + "*",
        lambda: rng.choice(
            (
                "/sm[iy]th.?/",
                "/[0-9.]+/",
                "/(gra|dat).*/",
                "/a{1,2}b?c/",
                "/[^a-z]+/",
                r"/\w+\d/",
                "*:*",
            )
        ),
        lambda: f"{rng.choice('[{')}{rng.choice(('*', word()))} TO {word()}{rng.choice(']}')}",
        lambda: f"({query()})",
    ]

    def clause() -> str:
        sign, field = (
            rng.choice((*[""] * 9, "+", "-", "NOT ")),
            rng.choice((*[""] * 6, "title:", "body:")),
        )
        return sign + field + rng.choice(forms)() + rng.choice((*[""] * 9, "^2", "^0.5"))

    def query() -> str:
        return clause() + "".join(
            rng.choice((" ", " ", " ", " AND ", " OR ", " && ", " - ")) + clause()
            for _ in range(rng.choice((0, 0, 1, 1, 2)))
        )

    return [*islice(dict.fromkeys(query() for _ in range(2 * count)), count)]


def is_fuzzy(query: str) -> bool:
    """Only the scores of such queries may differ from Neo4j's: see docs/cypher/differences.md."""
    return re.search(r'[^"]~', query) is not None


def digest(rows: list[Any] | None) -> list[float] | None:
    """Return the number of hits, the sum of their ids, the first score and the sum of all. None stands for an error."""
    if rows is None:
        return None
    scores = [score for _, score in rows]
    return [
        len(rows),
        sum(id_ for id_, _ in rows),
        round(sum(scores[:1]), 4),
        round(sum(scores), 4),
    ]

"""Generates documents and full-text queries, with the words and punctuation on which search engines tend to differ."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from itertools import islice
from pathlib import Path
from random import Random
from typing import Any

__all__ = ["RECORDED", "SEARCH", "digest", "is_fuzzy", "queries", "setup"]

#: Neo4j's recorded results for seed 0.
RECORDED = Path(__file__).with_name("neo4j.jsonl")
SEARCH = "CALL db.index.fulltext.queryNodes('texts', $text) YIELD node, score RETURN node.id, score"
_WORDS = Path(__file__).with_name("words.txt").read_text("utf-8").split()
_WEIGHTS = [1 / (4 + rank) for rank in range(len(_WORDS))]


def _documents(seed: int) -> list[dict[str, Any]]:
    draw = Random(seed)

    def word() -> str:
        random_word = "".join(draw.choices("abcemst", k=draw.randint(2, 6)))
        return random_word if draw.random() < 0.15 else draw.choices(_WORDS, _WEIGHTS)[0]

    def text(maximum: int) -> str:
        return "".join(
            word() + draw.choice((*" " * 12, ", ", ". ", "-", "/", ""))
            for _ in range(draw.randint(1, maximum))
        )

    return [
        {
            "id": offset,
            "title": text(6),
            "body": draw.choice((text(150), text(30), [text(5), text(5)], None, 7)),
        }
        for offset in range(400)
    ]


def setup(seed: int) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the statements that create the documents: half of them before the index, and half afterwards."""
    create, documents = "UNWIND $texts AS text CREATE (n:Text) SET n = text", _documents(seed)
    yield create, {"texts": documents[:200]}
    yield "CREATE FULLTEXT INDEX texts FOR (n:Text) ON EACH [n.title, n.body]", {}
    yield "CALL db.awaitIndexes()", {}
    yield create, {"texts": documents[200:]}


def queries(seed: int, count: int) -> list[str]:
    draw, titles = Random(seed), [text["title"].split() for text in _documents(seed)]

    def word() -> str:
        selected = draw.choice(draw.choice((_WORDS, draw.choice(titles))))
        return "".join(
            "\\" * (sign in "+-:/()[]?" and draw.random() < 0.9) + sign for sign in selected
        )

    def mutate_word(middle: Callable[[str], str]) -> str:
        original = word().replace("\\", "")
        offset = draw.randrange(len(original))
        return original[:offset] + middle(original[offset : offset + 2]) + original[offset + 2 :]

    def phrase() -> str:
        words = draw.choice(
            (draw.choice(titles)[:3], draw.choices(_WORDS[:12], k=draw.randint(2, 3)))
        )
        return '"' + " ".join(words) + '"' + draw.choice(("", "", "~1", "~2", "~5"))

    forms: list[Callable[[], str]] = [
        *(word, word, word, phrase, phrase),
        lambda: (
            mutate_word(lambda two: draw.choice((two[::-1], two[1:], two + "e")))
            + draw.choice(("~", "~1", "~2", "~0.7"))
        ),
        lambda: mutate_word(lambda two: draw.choice(("*", "?" + two[1:]))),
        lambda: word()[: draw.randint(1, 8)] + "*",
        lambda: draw.choice(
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
        lambda: f"{draw.choice('[{')}{draw.choice(('*', word()))} TO {word()}{draw.choice(']}')}",
        lambda: f"({query()})",
    ]

    def clause() -> str:
        sign, field = (
            draw.choice((*[""] * 9, "+", "-", "NOT ")),
            draw.choice((*[""] * 6, "title:", "body:")),
        )
        return sign + field + draw.choice(forms)() + draw.choice((*[""] * 9, "^2", "^0.5"))

    def query() -> str:
        return clause() + "".join(
            draw.choice((" ", " ", " ", " AND ", " OR ", " && ", " - ")) + clause()
            for _ in range(draw.choice((0, 0, 1, 1, 2)))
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

"""Reads the queries of ``queries.cypher``, and draws values for their parameters."""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from random import Random
from typing import Any

from tests.long.cliffs.known import KNOWN, PARAMETERS

from benchmarks.against_neo4j import network
from benchmarks.against_neo4j.network import DAY_MS, DAYS, START_MS, Sizes

#: Both databases get these indexes. Neo4j also keeps its two token lookup indexes.
SCHEMA = [
    *(
        f"CREATE CONSTRAINT FOR (n:{label}) REQUIRE n.id IS UNIQUE"
        for label in ("Person", "Message", "Forum")
    ),
    *(f"CREATE INDEX FOR (n:{label}) ON (n.name)" for label in ("Country", "Tag", "TagClass")),
    "CREATE INDEX FOR (n:City) ON (n.id)",
    "CREATE INDEX FOR (n:Person) ON (n.firstName)",
    "CREATE INDEX FOR (n:Message) ON (n.creationDate)",
    "CREATE TEXT INDEX FOR (n:Forum) ON (n.title)",
    "CREATE FULLTEXT INDEX titles FOR (n:Forum) ON EACH [n.title]",
    "CALL db.awaitIndexes(3600)",
]

#: Ids that no node has yet.
_NEW_IDS = count(10**12)


@dataclass(frozen=True)
class Query:
    name: str
    text: str

    @property
    def writes(self) -> bool:
        return self.name.startswith("update.")

    @property
    def ordered(self) -> bool:
        return "ORDER BY" in self.text.rpartition("RETURN")[2]

    def parameters(self, sizes: Sizes) -> Iterator[dict[str, Any]]:
        """Yield an endless, deterministic stream of values. A parameter's name, without digits, selects its kind."""
        kinds = _kinds(Random(self.name), sizes)
        names = sorted(set(re.findall(r"\$(\w+)", self.text)))
        while True:
            yield {
                name: PARAMETERS.get(name) or kinds[name.rstrip("0123456789")]() for name in names
            }


def read_queries() -> list[Query]:
    text = Path(__file__).with_suffix(".cypher").read_text("utf-8")
    entries = re.findall(r"^// (\w+\.\w+)\n(.*?);$", text, re.MULTILINE | re.DOTALL)
    return [Query(name, statement) for name, statement in entries]


def cliff_queries() -> list[Query]:
    return [Query(f"cliff.{name}", known.text) for name, known in KNOWN.items()]


def _kinds(random: Random, sizes: Sizes) -> dict[str, Callable[[], Any]]:
    randrange = random.randrange
    return {
        "person": lambda: randrange(sizes.people),
        "people": lambda: [randrange(sizes.people) for _ in range(100)],
        "forum": lambda: randrange(sizes.forums),
        "post": lambda: randrange(sizes.posts),
        "message": lambda: randrange(sizes.messages),
        "city": lambda: randrange(network.CITIES),
        "country": lambda: f"Country{randrange(2, network.COUNTRIES)}",
        "tag": lambda: f"Tag{randrange(5, 40)}",
        "tagClass": lambda: f"TagClass{randrange(1, network.TAG_CLASSES)}",
        "name": lambda: network.NAMES[randrange(50)],
        "word": lambda: network.WORDS[randrange(5, 200)],
        "date": lambda: START_MS + randrange(DAYS // 3, 2 * DAYS // 3) * DAY_MS,
        "day": lambda: DAY_MS,
        "month": lambda: randrange(1, 13),
        "year": lambda: randrange(2005, 2012),
        "new": lambda: next(_NEW_IDS),
    }

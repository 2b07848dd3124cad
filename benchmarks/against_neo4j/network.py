"""Generates a social network with the schema of the LDBC Social Network Benchmark, as CSV in neo4j-admin's form.

This is not LDBC's generator, and results on it are not LDBC results. The shares of the relationship types are similar.
A few people, forums, tags and messages have many relationships, and most have few. Most friends live near each other,
so the graph has triangles. Instants are milliseconds since 1970. The id of a node is its row number; posts and
comments are numbered together.
"""

from dataclasses import dataclass
from itertools import product
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
import pyarrow.csv
from numpy.typing import NDArray

Numbers = NDArray[np.int64]

#: Increment this when the network changes, so that cached stores are rebuilt.
VERSION = 1
RELATIONSHIPS_MIN = 20_000
DAY_MS = 86_400_000
#: The network is active for three years from the beginning of 2010.
START_MS, DAYS = 1_262_304_000_000, 1095
CONTINENTS, COUNTRIES, CITIES, TAG_CLASSES, UNIVERSITIES, COMPANIES = 5, 40, 400, 30, 200, 400
_SYLLABLES = [consonant + vowel for vowel, consonant in product("aeiou", "dklmr")]
WORDS = ["".join(parts) for parts in product(_SYLLABLES, repeat=3)][::3]
NAMES = ["".join(parts).title() for parts in product(_SYLLABLES, repeat=2)]
BROWSERS = ["Firefox", "Chrome", "Safari", "Opera", "Edge"]
LANGUAGES = ["en", "zh", "es", "hi", "de", "ar"]


@dataclass(frozen=True)
class Sizes:
    """The numbers of nodes that grow with the network."""

    people: int
    forums: int
    posts: int
    messages: int
    tags: int

    @classmethod
    def of(cls, relationships: int) -> Sizes:
        people = relationships // 500
        return cls(people, 3 * people, 25 * people, 75 * people, min(people, 16_000))


def generate(directory: Path, relationships: int, seed: int) -> None:
    """Write a network with exactly this number of relationships. :func:`import_arguments` names its files."""
    network = _Network(directory, Sizes.of(relationships), seed)
    network.write_places_and_tags()
    network.write_people()
    network.write_forums()
    network.write_messages()
    network.write_likes(relationships - network.relationships)


def import_arguments(directory: Path) -> list[str]:
    """Return the arguments with which neo4j-admin and ``samyama import`` read the network."""
    arguments = ["--id-type=integer"]
    for file in sorted(directory.glob("*.csv")):
        _, option, names, _ = file.name.split(".")
        arguments.append(f"--{option}={names.replace('-', ':')}={file}")
    return arguments


class _Network:
    def __init__(self, directory: Path, sizes: Sizes, seed: int) -> None:
        self.directory, self.sizes = directory, sizes
        self.random = np.random.default_rng(seed)
        self.files = self.relationships = 0
        #: The people, from the most active to the least active.
        self.by_activity = self.random.permutation(sizes.people)
        #: People with similar ids live in the same city.
        self.city = np.sort(self.skewed(CITIES, sizes.people, 1.5))
        self.moderator = self.active_people(sizes.forums)
        self.created_ms = np.zeros(sizes.messages, np.int64)

    def skewed(self, bound: int, count: int, power: float = 2.0) -> Numbers:
        """Draw numbers whose frequencies follow a power law: the smaller, the more frequent."""
        return (bound * self.random.random(count) ** power).astype(np.int64)

    def uniform(self, bound: int, count: int) -> Numbers:
        return self.random.integers(bound, size=count)

    def active_people(self, count: int) -> Numbers:
        return self.by_activity[self.skewed(self.sizes.people, count, 1.6)]

    def acquaintances(self, people: Numbers) -> Numbers:
        """Pick an acquaintance for each person: usually a nearby one, otherwise an active one."""
        count = len(people)
        near = (people + self.random.laplace(0, 25, count).astype(np.int64)) % self.sizes.people
        return np.where(self.random.random(count) < 0.65, near, self.active_people(count))

    def instants(self, count: int) -> Numbers:
        return START_MS + self.uniform(DAYS * DAY_MS, count)

    def choices(self, options: list[str], count: int) -> Any:
        return pa.array(options).take(self.skewed(len(options), count))

    def sentences(self, count: int, words_max: int) -> Any:
        offsets = np.append(0, np.cumsum(1 + self.skewed(words_max, count)))
        words = self.choices(WORDS, int(offsets[-1]))
        return pc.binary_join(pa.ListArray.from_arrays(offsets, words), " ")

    def origins(self, count: int) -> dict[str, Any]:
        parts = [pa.array(self.uniform(256, count)).cast("string") for _ in range(4)]
        address = pc.binary_join_element_wise(*parts, ".")
        return {"locationIP": address, "browserUsed": self.choices(BROWSERS, count)}

    def write(self, name: str, columns: dict[str, Any]) -> None:
        self.files += 1
        with (self.directory / f"{self.files:02}.{name}.csv").open("wb") as file:
            file.write(",".join(columns).encode() + b"\n")
            options = pyarrow.csv.WriteOptions(include_header=False)
            pyarrow.csv.write_csv(pa.table(columns), file, options)

    def write_named(self, labels: str, count: int) -> None:
        label = labels.partition("-")[0]
        names = [f"{label}{number}" for number in range(count)]
        self.write(f"nodes.{labels}", {f"id:ID({label})": np.arange(count), "name": names})

    def link(self, pattern: str, starts: Numbers, ends: Numbers, **properties: Numbers) -> None:
        start, type_name, end = pattern.split()
        columns = {f":START_ID({start})": starts, f":END_ID({end})": ends}
        columns |= {f"{key}:long": values for key, values in properties.items()}
        self.write(f"relationships.{type_name}", columns)
        self.relationships += len(starts)

    def link_each(self, pattern: str, ends: Numbers, **properties: Numbers) -> None:
        self.link(pattern, np.arange(len(ends)), ends, **properties)

    def link_tags(self, pattern: str, nodes: int, count: int) -> None:
        tags = self.skewed(self.sizes.tags, count)
        self.link(pattern, *_distinct(self.uniform(nodes, count), tags))

    def write_places_and_tags(self) -> None:
        self.write_named("Continent-Place", CONTINENTS)
        self.write_named("Country-Place", COUNTRIES)
        self.write_named("City-Place", CITIES)
        self.write_named("University-Organisation", UNIVERSITIES)
        self.write_named("Company-Organisation", COMPANIES)
        self.write_named("TagClass", TAG_CLASSES)
        self.write_named("Tag", self.sizes.tags)
        self.link_each("Country IS_PART_OF Continent", np.arange(COUNTRIES) % CONTINENTS)
        self.link_each("City IS_PART_OF Country", np.arange(CITIES) * COUNTRIES // CITIES)
        self.link_each("University IS_LOCATED_IN City", self.uniform(CITIES, UNIVERSITIES))
        self.link_each("Company IS_LOCATED_IN Country", np.arange(COMPANIES) % COUNTRIES)
        self.link_each("Tag HAS_TYPE TagClass", self.uniform(TAG_CLASSES, self.sizes.tags))
        classes = np.arange(1, TAG_CLASSES)
        self.link("TagClass IS_SUBCLASS_OF TagClass", classes, (classes - 1) // 3)

    def write_people(self) -> None:
        count = self.sizes.people
        columns = {
            "id:ID(Person)": np.arange(count),
            "firstName": self.choices(NAMES, count),
            "lastName": self.choices(NAMES[::-1], count),
            "gender": pa.array(["female", "male"]).take(self.uniform(2, count)),
            "birthday:long": (3652 + self.uniform(3652, count)) * DAY_MS,
            "creationDate:long": self.instants(count),
            "email:string[]": [f"p{id}@example.org;p{id}@example.com" for id in range(count)],
            "speaks:string[]": self.choices(["en", "en;zh", "es;en", "hi", "de;en;ar"], count),
        }
        self.write("nodes.Person", columns | self.origins(count))
        self.link_each("Person IS_LOCATED_IN City", self.city)
        sources = self.active_people(17 * count)
        targets = self.acquaintances(sources)
        sources, targets = sources[sources != targets], targets[sources != targets]
        sources, targets = _distinct(np.minimum(sources, targets), np.maximum(sources, targets))
        self.link("Person KNOWS Person", sources, targets, creationDate=self.instants(len(sources)))
        self.link_tags("Person HAS_INTEREST Tag", count, 15 * count)
        universities, years = self.skewed(UNIVERSITIES, count), 2000 + self.uniform(12, count)
        self.link_each("Person STUDY_AT University", universities, classYear=years)
        sources, targets = _distinct(
            self.uniform(count, 2 * count), self.skewed(COMPANIES, 2 * count)
        )
        self.link(
            "Person WORK_AT Company",
            sources,
            targets,
            workFrom=2000 + self.uniform(13, len(sources)),
        )

    def write_forums(self) -> None:
        count = self.sizes.forums
        columns = {"title": self.sentences(count, 6), "creationDate:long": self.instants(count)}
        self.write("nodes.Forum", {"id:ID(Forum)": np.arange(count)} | columns)
        self.link_each("Forum HAS_MODERATOR Person", self.moderator)
        self.link_tags("Forum HAS_TAG Tag", count, 2 * count)
        forums = self.skewed(count, 22 * count, 1.5)
        forums, members = _distinct(forums, self.acquaintances(self.moderator[forums]))
        self.link("Forum HAS_MEMBER Person", forums, members, joinDate=self.instants(len(forums)))

    def write_messages(self) -> None:
        count = self.sizes.messages
        posts, comments = np.split(np.arange(count), [self.sizes.posts])
        forums = self.skewed(self.sizes.forums, len(posts), 1.5)
        creator, parent = np.zeros(count, np.int64), np.zeros(count, np.int64)
        creator[posts] = self.acquaintances(self.moderator[forums])
        self.created_ms[posts] = np.sort(self.instants(len(posts)))
        # Half of the comments reply to posts, a quarter to those comments, and so on.
        previous_level = posts
        for level in np.split(comments, [len(comments) - (len(comments) >> n) for n in (1, 2, 3)]):
            sampled = self.random.permutation(previous_level)[
                self.skewed(len(previous_level), len(level), 1.5)
            ]
            parent[level] = parents = np.sort(sampled)
            creator[level] = self.acquaintances(creator[parents])
            self.created_ms[level] = self.created_ms[parents] + self.uniform(DAY_MS, len(level))
            previous_level = level
        for label, ids, words_max in (("Post", posts, 40), ("Comment", comments, 16)):
            content = self.sentences(len(ids), words_max)
            columns = {"id:ID(Message)": ids, "creationDate:long": self.created_ms[ids]}
            columns |= {"content": content, "length:int": pc.binary_length(content)}
            if label == "Post":
                columns["language"] = self.choices(LANGUAGES, len(ids))
            self.write(f"nodes.{label}-Message", columns | self.origins(len(ids)))
        self.link("Forum CONTAINER_OF Message", forums, posts)
        self.link("Message REPLY_OF Message", comments, parent[comments])
        self.link_each("Message HAS_CREATOR Person", creator)
        home, abroad = self.city[creator] * COUNTRIES // CITIES, self.uniform(COUNTRIES, count)
        countries = np.where(self.random.random(count) < 0.85, home, abroad)
        self.link_each("Message IS_LOCATED_IN Country", countries)
        self.link_tags("Message HAS_TAG Tag", count, count * 4 // 3)

    def write_likes(self, count: int) -> None:
        by_popularity = self.random.permutation(self.sizes.messages)
        messages = by_popularity[self.skewed(self.sizes.messages, 2 * count)]
        people, messages = _distinct(self.active_people(2 * count), messages)
        selected = np.sort(self.random.choice(len(people), count, replace=False))
        timestamp = self.created_ms[messages[selected]] + self.uniform(7 * DAY_MS, count)
        self.link(
            "Person LIKES Message", people[selected], messages[selected], creationDate=timestamp
        )


def _distinct(starts: Numbers, ends: Numbers) -> tuple[Numbers, Numbers]:
    """Return each pair once, in sorted order."""
    pairs = np.sort(starts << 32 | ends)
    pairs = pairs[np.append(True, pairs[1:] != pairs[:-1])]
    return pairs >> 32, pairs & 0xFFFF_FFFF

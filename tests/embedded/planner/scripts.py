"""Golden tests of the planner rules: the plans with and without a rule, given statistics and a query.

A script is a Markdown page named after its rule: `# rule`, a sentence, then blocks. `statistics` defines the
catalogue for the following queries, one fact per line:

    nodes 1000; relationships 5000      the totals
    :Person 800                         nodes of a label
    [:KNOWS] 5000                       relationships of a type
    (:Person)[:KNOWS] 4000/3000         those that start, and end, at nodes of a label
    index :Person(name) 800/700         a range index: entries / distinct keys; optional `unique`; [:T](key) on a type

Then pairs or triples: `cypher` (one query), `before` (the plan made without the rule), `after` (the plan with it),
or only `same` where the rule must not apply. `--update` regenerates the plans; review the diff.
"""

import re
from functools import cache
from pathlib import Path

from tests.support import markdown
from tests.support.markdown import Block

from samyama._cypher.catalog import Catalog, IndexInfo
from samyama._cypher.compile import compile_plan
from samyama._cypher.explain import render
from samyama._cypher.procedures import Field, Procedure, Registry
from samyama._engine.procedures import built_in

__all__ = ["HERE", "plan_text", "run", "scripts"]

HERE = Path(__file__).parent
_ENDS = re.compile(r"\(:(\w+)\)\[:(\w+)\] (\d+)/(\d+)")
_INDEX = re.compile(
    r"index (?:\[:(?P<type>\w+)\]|:(?P<label>\w+))\((?P<keys>[\w, ]+)\) "
    r"(?P<entries>\d+)/(?P<distinct>\d+)(?P<unique> unique)?"
)


def scripts() -> list[Path]:
    return sorted(HERE.glob("*.md"))


def catalog_of(text: str) -> Catalog:
    totals = {"nodes": 0, "relationships": 0}
    labels: dict[str, int] = {}
    types: dict[str, int] = {}
    patterns: dict[str, dict[str, tuple[int, int]]] = {}
    indexes: list[IndexInfo] = []
    for line in re.split(r"[;\n]\s*", text.strip()):
        if index := _INDEX.fullmatch(line):
            name = index["type"] or index["label"]
            indexes.append(
                IndexInfo(
                    name=f"index{len(indexes)}",
                    entity="relationship" if index["type"] else "node",
                    label=name,
                    keys=index["keys"].split(", "),
                    unique=bool(index["unique"]),
                    entries=int(index["entries"]),
                    distinct=int(index["distinct"]),
                )
            )
            continue
        if ends := _ENDS.fullmatch(line):
            patterns.setdefault(ends[1], {})[ends[2]] = int(ends[3]), int(ends[4])
            continue
        name, number = line.rsplit(" ", 1)
        if name in totals:
            totals[name] = int(number)
        elif name.startswith(":"):
            labels[name[1:]] = int(number)
        else:
            assert name.startswith("[:"), f"no statistics: {line}"
            types[name[2:-1]] = int(number)
    return Catalog(patterns=patterns, labels=labels, types=types, indexes=indexes, **totals)


@cache
def registry() -> Registry:
    """Returns the built-in procedures, and the function ``own.f`` of a user."""
    function = Procedure(
        "own.f", (Field("x", "ANY"),), (Field("return", "ANY"),), "", is_function=True
    )
    return Registry([*built_in().all(), *built_in().internal.values(), function])


def plan_text(query: str, catalog: Catalog, *disabled_rules: str) -> str:
    return render(
        compile_plan(
            query, catalog=catalog, registry=registry(), disabled=frozenset(disabled_rules)
        ).root
    )


def run(path: Path) -> str:
    """Return the script with current plans."""
    catalog = Catalog()

    def plans(block: Block) -> list[Block]:
        nonlocal catalog
        if block.language == "statistics":
            catalog = catalog_of(block.text)
        if block.language != "cypher":
            return [block]
        query = block.text.strip()
        before = plan_text(query, catalog, path.stem) + "\n"
        after = plan_text(query, catalog) + "\n"
        if before == after:
            return [block, Block("same", after)]
        return [block, Block("before", before), Block("after", after)]

    return markdown.with_results(path, ["before", "after", "same"], plans)

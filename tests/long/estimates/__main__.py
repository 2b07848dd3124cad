"""``python -m tests.long.estimates``: finds cardinality misestimates.

Runs the queries of the feature pages, of an example set and random ones with PROFILE, and lists the steps that have
ten times more or fewer rows than estimated, the worst of each kind first. It changes nothing, and always exits with
0.
"""

import re
from collections import defaultdict
from collections.abc import Iterator

import click
from tests.embedded.features.scripts import SETTINGS, load_all, parameters_of
from tests.long.estimates.examples import QUERIES, SETUP
from tests.long.estimates.steps import Misestimate, misestimates
from tests.support import markdown
from tests.support.generators.choices import Choices, Seeded
from tests.support.generators.graphs import generate_graph
from tests.support.generators.queries import generate_query

import samyama
from samyama.errors import SamyamaError

#: The size of random graphs. In smaller ones, no step can be wrong by much.
NODES_MAX, RELATIONSHIPS_MAX = 100, 300
QUERIES_PER_GRAPH = 50
#: Queries that would produce billions of rows time out and are skipped.
TIMEOUT_S = 2.0


@click.command()
@click.option("--random", "count", default=1_000, help="Number of random queries.")
@click.option("--seed", default=1, help="Seed for the query generator.")
@click.option("--show", default=5, help="How many steps of each kind are listed.")
def main(count: int, seed: int, show: int) -> None:
    """List the plan steps whose row estimates are off by more than a factor of ten."""
    for name, misses in (
        ("Feature pages", _features()),
        ("Example set", _examples()),
        ("Random queries", _random(count, seed)),
    ):
        _report(name, misses, show)


def _report(name: str, profiles: Iterator[list[Misestimate]], show: int) -> None:
    queries, by_kind = 0, defaultdict[str, list[Misestimate]](list)
    for misses in profiles:
        queries += 1
        for step in misses:
            by_kind[step.operator].append(step)
    total = sum(map(len, by_kind.values()))
    click.echo(f"== {name}: {queries:,} queries, {total:,} misestimated steps")
    for kind, steps in sorted(by_kind.items(), key=lambda item: -len(item[1])):
        click.echo(f"  {kind}: {len(steps)}")
        for step in sorted(steps, key=lambda step: -step.factor)[:show]:
            click.echo(f"  {step}")


def _profile(
    database: samyama.Database, query: str, parameters: dict[str, object]
) -> list[Misestimate] | None:
    """Returns the misestimated steps of a query, or None if it has no profile: it fails, or is a command."""
    try:
        profiled = samyama.Query(f"PROFILE {query}", timeout=TIMEOUT_S)
        profile = database.session().run(profiled, parameters).consume().profile
    except SamyamaError:
        return None
    return misestimates(profile, query) if profile else None


def _features() -> Iterator[list[Misestimate]]:
    for script in load_all():
        with samyama.open(settings=SETTINGS) as database:
            for block in markdown.blocks(script.path, "cypher"):
                statements, expressions = parameters_of(block)
                for statement in markdown.statements(statements):
                    try:
                        values = {
                            name: database.execute(f"RETURN {text}").single(strict=True)[0]
                            for name, text in expressions.items()
                        }
                    except SamyamaError:
                        continue
                    plain = re.sub(r"^\s*(PROFILE|EXPLAIN)\b", "", statement, flags=re.IGNORECASE)
                    misses = _profile(database, plain, values)
                    if misses is not None:
                        yield misses


def _examples() -> Iterator[list[Misestimate]]:
    with samyama.open() as database:
        for statement in markdown.statements(SETUP):
            database.execute(statement).consume()
        for query in QUERIES:
            misses = _profile(database, query, {})
            assert misses is not None, f"a query of the example set fails: {query}"
            yield misses


def _random(count: int, seed: int) -> Iterator[list[Misestimate]]:
    for first in range(0, count, QUERIES_PER_GRAPH):
        choices = Choices(Seeded(seed * 1_000_003 + first))
        graph = generate_graph(choices, NODES_MAX, RELATIONSHIPS_MAX)
        with samyama.open() as database:
            database.execute(graph.create()).consume()
            for _ in range(min(QUERIES_PER_GRAPH, count - first)):
                misses = _profile(database, generate_query(choices).text, {})
                if misses is not None:
                    yield misses


if __name__ == "__main__":
    main()

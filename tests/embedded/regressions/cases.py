"""Regression cases: one Markdown page each, with a setup, a query and the expected result.

    # What it is about
    A sentence or two: what was wrong, and where it was found.

Then fenced blocks: ``setup`` (statements that end in ``;``), ``query``, ``result`` (as
``tests.embedded.differential.render`` writes it; errors by type and phase). Lines before them: ``Ordered: yes`` (the
query says so), ``Bags: a, b`` (columns of lists whose order is unspecified), ``Open: ...`` (not fixed yet, and why;
such a case must fail, so that the line is removed with the fix). A test checks the expected result against the
reference interpreter.
"""

import re
from dataclasses import dataclass
from pathlib import Path

from tests.embedded.differential.compare import compare
from tests.embedded.differential.render import table
from tests.embedded.differential.results import Engine, Oracle, QueryResult
from tests.support.generators.graphs import GraphSpec
from tests.support.generators.queries import Query
from tests.support.markdown import Block, read, statements
from tests.support.reference.interpreter import run

__all__ = ["HERE", "Regression", "load_all", "page"]

HERE = Path(__file__).parent / "cypher"
_LINE = re.compile(r"^(Ordered|Bags|Open): (.*)$", re.MULTILINE)
_SCHEMA = re.compile(
    r"\s*(CREATE|DROP)\s+(INDEX|CONSTRAINT|RANGE|TEXT|POINT|UNIQUE)", re.IGNORECASE
)


@dataclass
class Regression:
    path: Path
    setup: list[str]
    query: Query
    result: str
    open: str = ""

    @classmethod
    def read(cls, path: Path) -> Regression:
        parts = read(path)
        blocks = {part.language: part.text for part in parts if isinstance(part, Block)}
        lines = dict(_LINE.findall("".join(part for part in parts if isinstance(part, str))))
        bags = {name.strip(): "bag of any" for name in lines.get("Bags", "").split(",")}
        query = Query(
            [blocks["query"].strip()],
            bags,
            ordered="Ordered" in lines,
            writes=_writes(blocks["query"]),
        )
        setup = statements(blocks.get("setup", ""))
        return cls(path, setup, query, blocks["result"], lines.get("Open", ""))

    def reference(self) -> QueryResult:
        """Run the case on the reference interpreter, which ignores indexes."""
        oracle = Oracle(GraphSpec())
        for statement in self.setup:
            if not _SCHEMA.match(statement):
                oracle.graph = run(oracle.graph, statement).graph
        oracle.number_by_id()
        return oracle.run_query(self.query.text, writes=self.query.writes)

    def engine(self) -> QueryResult:
        engine = Engine()
        try:
            for statement in self.setup:
                engine.database.execute(statement).consume()
            engine.number_by_id()
            if self.query.writes:
                return engine.write(self.query.text)
            return engine.run_query(self.query.text)
        finally:
            engine.close()

    def difference(self) -> str | None:
        """Return how the engine differs from the reference, or None."""
        engine, reference = self.engine(), self.reference()
        result = compare(self.query, engine, reference)
        if result is None:
            return None
        ours, theirs = table(engine, ordered=self.query.ordered), self.result
        return f"{result.kind}\nengine: {engine.message}\n{ours}\nexpected:\n{theirs}"


def _writes(text: str) -> bool:
    return bool(re.search(r"\b(CREATE|MERGE|SET|DELETE|REMOVE|FOREACH)\b", text, re.IGNORECASE))


def load_all() -> list[Regression]:
    return [Regression.read(path) for path in sorted(HERE.glob("*.md"))]


def page(
    title: str, description: str, setup: list[str], query: Query, reference: QueryResult
) -> str:
    """The text of a new case."""
    lines = [f"# {title}", description, ""]
    if query.ordered:
        lines.append("Ordered: yes")
    if query.bags:
        lines.append(f"Bags: {', '.join(query.bags)}")
    blocks = [
        Block("query", f"{query.text}\n"),
        Block("result", table(reference, ordered=query.ordered)),
    ]
    if setup:
        blocks.insert(0, Block("setup", "".join(f"{statement};\n" for statement in setup)))
    return "\n".join([*lines, *map(str, blocks)]) + "\n"

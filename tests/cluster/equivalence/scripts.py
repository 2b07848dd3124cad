"""The scripts that are sent along every path: the feature pages, and generated ones."""

import re
from dataclasses import dataclass, field
from itertools import takewhile

from tests.embedded.differential.results import LIMIT_ERRORS
from tests.embedded.features import scripts as features
from tests.support import markdown
from tests.support.generators.choices import Choices, Seeded
from tests.support.generators.graphs import generate_graph
from tests.support.generators.queries import generate_query
from tests.support.generators.writes import generate_write

import samyama
from samyama.errors import SamyamaError

__all__ = ["Script", "Statement", "feature_scripts", "generated_script"]

#: The most rows and entities of a generated script.
SIZE_MAX = 10_000
_ADMINISTRATION = re.compile(
    r"^(GRANT|DENY|REVOKE|(CREATE|ALTER|DROP)( OR REPLACE)? (USER|ROLE|ALIAS|COMPOSITE|DATABASE))\b"
)


@dataclass(frozen=True)
class Statement:
    """One statement of a script.

    Attributes:
        text: The statement. If there are ``subqueries``, it is what follows them.
        parameters: Cypher expressions by name.
        subqueries: The bodies of leading ``CALL (*) { }`` clauses. A composite database sends each to its graph.
        uses_test_database: False if it goes to the default database, which the script otherwise leaves alone.
    """

    text: str
    parameters: dict[str, str] = field(default_factory=dict)
    subqueries: tuple[str, ...] = ()
    uses_test_database: bool = True

    def full_text(self, use: str = "") -> str:
        """Return the text to send, with ``use`` before each part that works on the graph."""
        if not self.subqueries:
            return use + self.text
        return "".join(f"CALL (*) {{ {use}{body} }}\n" for body in self.subqueries) + self.text


@dataclass(frozen=True)
class Script:
    name: str
    statements: list[Statement]

    @property
    def administers(self) -> bool:
        """Whether it changes users or databases, so that it needs a dedicated cluster."""
        return any(_ADMINISTRATION.match(statement.text) for statement in self.statements)


def feature_scripts() -> list[Script]:
    scripts = []
    for page in features.load_all():
        statements = []
        for block in markdown.blocks(page.path, "cypher"):
            queries, parameters = features.parameters_of(block)
            statements += [Statement(text, parameters) for text in markdown.statements(queries)]
        # The possible number of primaries depends on the cluster size.
        statements = [statement for statement in statements if "TOPOLOGY" not in statement.text]
        scripts.append(_with_other_writes(page.path.stem, statements, Choices(Seeded(0))))
    return scripts


def generated_script(seed: int, length: int = 30) -> Script:
    """Return a random graph and ``length`` random reads and writes, some of which fail."""
    choices = Choices(Seeded(seed))
    statements = [Statement(generate_graph(choices).create())]
    for _ in range(length):
        make = choices.weighted((4, _write), (2, _read), (1, _failing_write), (3, _subqueries))
        statements.append(make(choices))
    return _with_other_writes(f"seed-{seed}", _while_small(statements), choices)


def _while_small(statements: list[Statement]) -> list[Statement]:
    """End a script before its graph or a result grows so much that the limits of the paths differ."""
    with samyama.open(settings={"limits.query_memory_bytes_max": 1_000 * SIZE_MAX}) as db:

        def is_small(statement: Statement) -> bool:
            try:
                if len(db.execute(statement.full_text()).fetch(SIZE_MAX + 1)) > SIZE_MAX:
                    return False
            except SamyamaError as error:
                return error.code not in LIMIT_ERRORS
            return bool(
                db.execute("RETURN COUNT { () } + COUNT { ()-->() }").value()[0] <= SIZE_MAX
            )

        return list(takewhile(is_small, statements))


def _with_other_writes(name: str, statements: list[Statement], choices: Choices) -> Script:
    """Put writes to another database between the statements, so that one connection alternates between two."""
    mixed = []
    for i, statement in enumerate(statements):
        if choices.chance(40):
            mixed.append(Statement("CREATE (:Other {at: $at})", {"at": str(i)}, (), False))
        mixed.append(statement)
    return Script(name, mixed)


def _read(choices: Choices) -> Statement:
    return Statement(generate_query(choices, risky=True).text)


def _write(choices: Choices) -> Statement:
    return Statement(generate_write(choices).text)


def _failing_write(choices: Choices) -> Statement:
    """Return a write that fails after it has changed something, in its first row or in a later one."""
    last = choices.pick([0, 2, 1_500])
    return Statement(f"UNWIND range({last}, 0, -1) AS x CREATE (:Failed {{v: 1 / x}}) RETURN x")


def _subqueries(choices: Choices) -> Statement:
    """Return a statement whose subqueries read and write the same nodes. Each has to see what those before it did."""
    bodies = []
    for i in range(choices.between(2, 4)):
        reads = [
            f"MATCH (n:Counted) RETURN count(n) AS c{i}",
            f"UNWIND [1, 2] AS i OPTIONAL MATCH (n:Counted) RETURN i + count(n) AS c{i}",
        ]
        writes = [
            "CREATE (:Counted {v: 0})",
            f"CREATE (n:Counted {{v: 0}}) RETURN n.v AS c{i}",
            "MATCH (n:Counted) SET n.v = n.v + 1",
        ]
        bodies.append(choices.pick(choices.pick([reads, writes])))
    columns = [f"c{i}" for i, body in enumerate(bodies) if "RETURN" in body]
    return Statement("RETURN " + ", ".join(["1 AS one", *columns]), subqueries=tuple(bodies))

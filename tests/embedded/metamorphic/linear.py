"""Linear queries, in which each output row derives from a single input row.

Such a query distributes over the concatenation of its inputs. Relations that partition the rows of a MATCH rely on
this.
"""

import functools
import pickle
from collections.abc import Callable

from tests.embedded.differential.canonical import as_bag, rows_differ
from tests.embedded.differential.results import QueryResult
from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Queries, Query
from tests.support.generators.scope import Scope
from tests.support.reference.tree import aggregates_in, replace, walk

from samyama._cypher import ast
from samyama._cypher.parser import parse

__all__ = [
    "Step",
    "run_all",
    "clauses_of",
    "differ",
    "first_step",
    "fresh_name",
    "linear_query",
    "linear_query_with",
    "replace_node",
    "require_linear",
    "tree_of",
]


def linear_query(choices: Choices, clauses: int = 3) -> Query:
    """A query without DISTINCT, grouping, ORDER BY, SKIP or LIMIT."""
    queries = Queries(choices)
    statements: list[str] = []
    scope = Scope()
    forms = ((50, queries.match), (20, queries.optional_match), (15, queries.unwind))
    for _ in range(choices.between(1, clauses)):
        text, scope = choices.weighted(*forms)(scope)
        statements.append(text)
    return append_return(queries, statements, scope)


def linear_query_with(markers: tuple[str, ...], choices: Choices) -> Query:
    """Try to generate a linear query that contains one of these strings."""
    for _ in range(6):
        query = linear_query(choices)
        if any(marker in query.text for marker in markers):
            break
    return query


Step = ast.RelationshipPattern | ast.Quantified


def first_step(
    clauses: list[ast.Clause], accept: Callable[[ast.PathPattern, Step], bool]
) -> Step | None:
    """Return the first suitable step of a non-optional MATCH."""
    for clause in clauses:
        if isinstance(clause, ast.Match) and not clause.optional:
            for path in clause.paths:
                for step in path.relationships:
                    if accept(path, step):
                        return step
    return None


def append_return(queries: Queries, clauses: list[str], scope: Scope) -> Query:
    """Append a plain RETURN to the clauses."""
    names = queries.choices.subset(list(scope.kinds), 3)
    columns = {name: scope.kinds[name] for name in names}
    items = list(columns)
    if not items or queries.choices.chance(50):
        kind = queries.choices.pick(("integer", "any", "string", "boolean", "float", "date"))
        name = queries.names.fresh("c")
        columns[name] = kind
        items.append(f"{queries.expressions.of(kind, scope)} AS {name}")
    return Query([*clauses, f"RETURN {', '.join(items)}"], columns)


def tree_of(query: Query) -> ast.Query:
    """Return a fresh syntax tree that the caller may modify."""
    body = pickle.loads(_pickled_tree(query.text))
    assert isinstance(body, ast.Query), "a query was generated"
    return body


@functools.lru_cache(maxsize=1024)
def _pickled_tree(text: str) -> bytes:
    """The same query runs on several graphs, and unpickling is faster than parsing."""
    return pickle.dumps(parse(text).body)


def clauses_of(query: Query) -> list[ast.Clause]:
    """The clauses of a query without UNION."""
    tree = tree_of(query)
    if len(tree.parts) != 1:
        raise Inconclusive
    return tree.parts[0].clauses


def require_linear(clauses: list[ast.Clause]) -> None:
    """Raise Inconclusive if a clause depends on more than one row, or on the row count."""
    for clause in clauses:
        match clause:
            case ast.Match() | ast.Unwind():
                continue
            case ast.Projection():
                grouped = any(aggregates_in(item.expression) for item in clause.items)
                if not (grouped or clause.distinct or clause.order or clause.skip or clause.limit):
                    continue
        raise Inconclusive


def replace_node(tree: ast.Node, old: ast.Node, new: ast.Node) -> ast.Node:
    """Return a copy with ``old``, matched by identity, replaced by ``new``."""
    result = replace(tree, lambda node: new if node is old else None)
    assert isinstance(result, ast.Node), "a copy of a tree is a tree"
    return result


def fresh_name(tree: ast.Node, prefix: str) -> str:
    """Return a name that is unused in the tree."""
    used = {getattr(node, "variable", None) for node in walk(tree)}
    used |= {node.name for node in walk(tree) if isinstance(node, ast.Variable | ast.Item)}
    return next(name for number in range(1000) if (name := f"{prefix}{number}") not in used)


def differ(query: Query, left: QueryResult, right: QueryResult, *, ordered: bool = False) -> bool:
    """Return whether the rows differ, ignoring the order within bag columns."""
    bags = [query.columns.get(name, "").startswith("bag of") for name in left.columns]

    def rows(result: QueryResult) -> list[tuple[object, ...]]:
        return [
            tuple(as_bag(v) if bag else v for v, bag in zip(row, bags, strict=True))
            for row in result.rows
        ]

    return rows_differ(rows(left), rows(right), ordered=ordered, mixed=True)


def run_all(harness: Harness, queries: list[str]) -> list[QueryResult]:
    """Run all queries. Raise Inconclusive if they all fail."""
    results = [harness.engine.run_query(text) for text in queries]
    if all(result.error for result in results):
        raise Inconclusive
    return results


def check_equivalent(harness: Harness, query: Query, others: list[str]) -> Violation | None:
    """Check that every variant returns the same result as the query."""
    queries = [query.text, *others]
    results = run_all(harness, queries)
    executed = list(zip(queries, results, strict=True))
    for text, result in executed[1:]:
        if result.error or results[0].error:
            if result.error != results[0].error:
                return Violation("error", [executed[0], (text, result)])
        elif result.columns != results[0].columns:
            return Violation("columns", [executed[0], (text, result)])
        elif differ(query, results[0], result, ordered=query.ordered):
            return Violation("rows", [executed[0], (text, result)])
    return None


def compare_engines(query: Query, first: QueryResult, second: QueryResult) -> Violation | None:
    """Check that two databases return the same result.

    Raises: Inconclusive: both fail.
    """
    executed = [(query.text, first), (query.text, second)]
    if first.error and second.error:
        raise Inconclusive
    if first.error != second.error:
        return Violation("error", executed)
    return (
        Violation("rows", executed) if differ(query, first, second, ordered=query.ordered) else None
    )


def check_partition(harness: Harness, query: Query, parts: list[str]) -> Violation | None:
    """Check that the rows of the parts add up to the rows of the query."""
    queries = [query.text, *parts]
    results = run_all(harness, queries)
    executed = list(zip(queries, results, strict=True))
    if any(result.error for result in results):
        return Violation("error", executed)
    combined = QueryResult(
        results[0].columns, [row for result in results[1:] for row in result.rows]
    )
    return Violation("rows", executed) if differ(query, results[0], combined) else None

"""The planner: it turns a checked syntax tree into a plan, and chooses the cheapest way to match each pattern.

``plan_statement`` in ``statement.py`` is the entry point. A query passes through these modules:

- ``query.py`` takes the clauses in order. Each clause adds operators on top of those before it.
  Where a write and another clause could interfere with each other, it adds an Eager operator between them
  (``visibility.py``).
- ``patterns.py`` plans MATCH. ``pattern_reader.py`` first turns the patterns into a graph of nodes, relationships and
  predicates (``query_graph.py``). Then relationships are added one by one (``steps.py``, ``quantified.py``), cheapest
  first. ``access.py`` and ``estimates.py`` supply the costs.
- ``projection.py`` plans WITH and RETURN, ``writes.py`` the write clauses, ``procedures.py`` CALL, ``batches.py`` CALL
  { } IN TRANSACTIONS, and ``show.py`` SHOW.
- ``expressions.py`` translates expressions, for all of these.
- ``rules/`` contains the optimisations. Some make a choice while a pattern is planned, the others
  rewrite the finished plan.
- ``runtime.py`` decides whether the plan runs row by row or in chunks.
- ``annotations.py`` adds the descriptions and estimated rows that EXPLAIN shows.

``context.py`` holds the state that these modules share during one compilation.

Cypher fixes the order of clauses, so they are planned one after the other. The order is free only
within one MATCH, so all decisions about cost are made there or in the rules. Every rule can be
disabled by name. The tests use this to check that a plan gives the same rows with the rule
and without it.

The planner evaluates no expression and does not read the graph; it knows only the counts of the catalog. It reports
errors only for unsupported features. It does not search all join orders by dynamic programming, and has no statistics
about values. ``docs/architecture/planner.md`` lists all rules.
"""

from samyama._cypher.planner.statement import plan_statement

__all__ = ["plan_statement"]

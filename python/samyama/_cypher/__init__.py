"""The Cypher front end: it compiles the text of one statement to a plan, which the Rust executor runs.

The engine calls :func:`compile` when its plan cache (``crates/session/src/compile/plan_cache``) has no plan
for a query. The text passes through these modules in this order:

    text
      | lexer.py      splits the text into tokens
      | parser/       builds the syntax tree (ast.py) from the tokens
      | semantic/     resolves names, checks types and the order of clauses, completes the tree
      | planner/      chooses operators and their order, and builds the plan (plan.py)
      |   warnings/   adds notifications, for example about a label that the graph does not have
      v plan.py       encodes the plan as MessagePack
    bytes

Other modules serve several of these steps:

- ``compile.py`` runs the steps; ``depth.py`` raises Python's recursion limit for deeply nested
  queries.
- ``errors.py`` lists every error that compilation can report, with its status codes.
- ``passwords.py`` recognises the statements that errors and histories must not quote.
- ``tree.py`` walks, compares and rewrites syntax trees.
- ``catalog.py`` holds what the planner knows about the graph: names, counts and indexes.
- ``procedures/`` has the declarations of the procedures that CALL finds, and the tables that SHOW prints.
- ``explain.py`` writes the text that EXPLAIN and PROFILE show for an operator.

Each step reports its own kind of error, so a later step can rely on the earlier ones. The parser reports syntax
errors. The semantic analysis reports everything else that can be known without looking at the graph. The planner
reports only what is not supported. The plan is the only thing that Rust sees, so the syntax tree can change without a
change in Rust.

A *stripped literal* is a literal that the plan cache replaced by a placeholder in its key, so queries
that differ only in such literals share one plan. The front end still gets the original text,
and the positions of these literals. The plan refers to each of them by its number.

This package never evaluates an expression and never reads the graph. It also does not cache plans;
the engine does.
"""

from samyama._cypher.compile import compile
from samyama._cypher.errors import CypherError

__all__ = ["CypherError", "compile"]

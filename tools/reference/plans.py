"""Renders the page that explains the output of EXPLAIN and PROFILE, and the warnings about queries."""

import inspect
from typing import get_args

from samyama._cypher import plan as p

__all__ = ["render"]

_INTRODUCTION = """# Execution plans: EXPLAIN and PROFILE

`EXPLAIN` in front of a query shows its plan without running it. `PROFILE` runs the query, and shows for each operator
how many rows it returned, how often it accessed the graph, and how long it took. Read a plan from the bottom to the
top: each operator takes rows from those below it. Look for the operator with the most rows:

- A scan (`NodeByLabelScan`, `AllNodesScan`) below a `Filter` that leaves few rows needs an index.
- `HashJoin` on a property means that all nodes with the label are read once, because there is no index. That is quick
  enough for a single query. For a query that runs often, create the index.
- `EstimatedRows` is what the planner expected. If `rows` is very different, the planner may have chosen a bad order.
  `USING INDEX` and `USING SCAN` choose where it begins.

The top operator also names the [runtime](../architecture/executor.md). In a profile it has the number of `Threads`, and
the `SpilledBytes` that went to disk. The times of all threads are added up.

This page is generated from the code.

## Operators

`input`, `right` and `body` are the operators below. A slot is the place in a row that holds the value of a variable.

| operator | what it does |
| --- | --- |
"""

_WARNINGS = """
## Warnings

Warnings accompany the result as notifications and GQL statuses. Drivers can disable them.

| GQL status | category | when |
| --- | --- | --- |
| `03N90` | performance | The patterns of a `MATCH` are not connected, so all their rows are combined. |
| `03N91` | performance | A pattern of variable length has no upper bound. |
| `03N93` | performance | Each row of a list or file searches all nodes of a label. The text names the missing index. |
| `01N01` | deprecation | An old form is used. The text names the new one. |
| `01N30`, `01N31` | hint | A hint with `USING` cannot be followed. |
| `01N50`, `01N51`, `01N52` | unrecognized | The graph has no such label, relationship type or property key. |
"""


def render() -> str:
    """Returns the whole page as Markdown."""
    kinds = sorted(get_args(p.Operator), key=lambda kind: kind.__name__)
    rows = [f"| `{kind.__name__}` | {_first_paragraph(kind)} |\n" for kind in kinds]
    return _INTRODUCTION + "".join(rows) + _WARNINGS


def _first_paragraph(value: object) -> str:
    """Returns the first paragraph of a docstring as Markdown."""
    text = (inspect.getdoc(value) or "").split("\n\n")[0]
    return " ".join(text.split()).replace("``", "`").replace("|", "\\|")

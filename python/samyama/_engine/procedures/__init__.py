"""Procedures that are written in Python.

A procedure is a generator with type hints and the decorator :func:`procedure`. Every module in ``library`` is
loaded when a node starts, so a new procedure is one file there. ``host`` runs the calls, and ``defined`` has the
procedures that users define by a query. Procedures that work on each row or entity are written in Rust, in
``crates/procedures``.

User procedures use the same decorator. ``user_procedures`` collects them for a node, ``user_code`` calls them, and
``workers`` manages the processes in which a server runs them.
"""

from samyama._engine.procedures.context import Context, ProcedureError
from samyama._engine.procedures.declaration import EMPTY, Map, Row, procedure
from samyama._engine.procedures.defined import built_in

__all__ = ["EMPTY", "Context", "Map", "ProcedureError", "Row", "built_in", "procedure"]

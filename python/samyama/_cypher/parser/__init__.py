"""Builds the syntax tree from tokens.

The parser is a recursive descent parser. Each class adds one part of the grammar to the class
before it: ``cursor`` (position and errors), ``patterns`` and ``types``, ``atoms``, ``expressions``,
``clauses``, ``commands`` and ``query`` (whole statements). It looks a few tokens ahead to decide
what comes next. It backtracks only where that is not enough, for example after
``[x IN``.
"""

from samyama._cypher.parser.query import parse, parse_expression

__all__ = ["parse", "parse_expression"]

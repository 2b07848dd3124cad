"""Parses whole statements: queries, unions and commands, with EXPLAIN and PROFILE."""

from __future__ import annotations

from collections.abc import Sequence

from samyama.cypher import ast
from samyama.cypher import errors as e
from samyama.cypher.depth import with_room
from samyama.cypher.errors import CypherError
from samyama.cypher.lexer import EOF, tokenize
from samyama.cypher.parser.commands import Commands

__all__ = ["TOO_DEEP", "parse", "parse_expression"]

#: The error message if Python's recursion limit is reached before the parser's own limits.
TOO_DEEP = "The query nests too deep; split it into several clauses"


class Parser(Commands):
    """The complete parser."""

    def statement(self) -> ast.Statement:
        """Parses one statement. Of a prefix such as ``CYPHER 5 planner=cost``, only ``runtime`` has an effect."""
        start, mode, runtime = self.start(), "run", ""
        while True:
            if self.is_word("CYPHER") and not self.is_op("(", 1):
                runtime = self._prefix() or runtime
            elif self.accept_word("EXPLAIN"):
                mode = "explain"
            elif self.accept_word("PROFILE"):
                mode = "profile"
            else:
                break
        use = self._use()
        body: ast.Query | ast.Command | None = self.command()
        if body is None:
            body = self.query(use)
        elif use is not None and use.name is None:
            self.fail("A command needs the name of its graph behind USE", at=use.start)
        self.accept_op(";")
        if self.kinds[self.at] != EOF:
            self.fail_expected("a clause or the end of the query")
        database = None if use is None else use.name
        return ast.Statement(start, self.end(), mode, body, self.stripped, database, runtime)

    def _prefix(self) -> str:
        """Parses CYPHER with its options. Returns the runtime that they name, or an empty text."""
        runtime = ""
        self.at += 1
        if self.kinds[self.at] == 2:
            self.at += 1
        while self.is_name() and self.is_op("=", 1):
            is_runtime = self.is_word("RUNTIME")
            self.at += 2
            if is_runtime or self.kinds[self.at] == EOF:
                runtime = self.expect_name("the value of the option").lower()
            else:
                self.at += 1
        return runtime

    def _use(self) -> ast.Use | None:
        """Parses USE, if it stands here."""
        if not (self.is_word("USE") and self.is_name(1)):
            return None
        start = self.start()
        self.expect_word("USE")
        at = self.start()
        name = self.database_name()
        assert isinstance(name, ast.Literal), "a name stands here, not a parameter"
        graph = str(name.value)
        if not self.accept_op("("):
            return ast.Use(start, self.end(), graph)
        if graph not in ("graph.byname", "graph.byelementid"):
            message = f"USE takes a name, graph.byName() or graph.byElementId(), not {graph}()"
            self.fail(message, e.UNKNOWN_FUNCTION, at)
        argument = self.expression()
        self.expect_op(")")
        return ast.Use(start, self.end(), None, graph, argument)

    def query(self, use: ast.Use | None = None) -> ast.Query:
        """Parses a query. ``use`` is the USE at the beginning of the statement, which was read before."""
        start = self.start()
        parts, all_flags = [self._single_query(use)], []
        while self.accept_word("UNION"):
            all_flags.append(self.accept_word("ALL"))
            if not all_flags[-1]:
                self.accept_word("DISTINCT")
            parts.append(self._single_query())
        return ast.Query(start, self.end(), parts, all_flags)

    def _single_query(self, use: ast.Use | None = None) -> ast.SingleQuery:
        start = self.start()
        use = use or self._use()
        clauses: list[ast.Clause] = []
        while (clause := self.clause()) is not None:
            clauses.append(clause)
            at = self.start()
            if (later := self._use()) is not None:
                # Only the WITH that imports the variables of a subquery can stand before USE.
                if use is not None or len(clauses) > 1 or not _names_only(clause):
                    message = "USE can only appear at the beginning of a (sub-)query"
                    self.fail(message, e.MISPLACED_USE, at)
                use = later
        if not clauses:
            self.fail_expected("a clause such as MATCH, CREATE or RETURN")
        return ast.SingleQuery(start, self.end(), clauses, use)

    def subquery_body(self) -> ast.Query:
        """Parses the inside of EXISTS, COUNT or COLLECT, which is a query, or only patterns with WHERE."""
        start = self.start()
        if self.is_op("(") or (self.is_name() and self.is_op("=", 1)):
            paths = self.paths()
            where = self.expression() if self.accept_word("WHERE") else None
            match = ast.Match(start, self.end(), False, paths, where)
            return ast.Query(start, self.end(), [ast.SingleQuery(start, self.end(), [match])], [])
        return self.query()


def _names_only(clause: ast.Clause) -> bool:
    """Returns whether a clause is a WITH that only names variables."""
    if not isinstance(clause, ast.Projection) or clause.is_return:
        return False
    return all(isinstance(item.expression, ast.Variable) for item in clause.items)


def parse(text: str, literals: Sequence[tuple[int, int]] = ()) -> ast.Statement:
    """Parses one statement.

    Args:
        text: The statement.
        literals: The start and end of each literal that the plan cache stripped, in order.

    Raises: CypherError: the text is not valid Cypher.

    Example:
        >>> parse("RETURN 1 + 2 AS three").body.parts[0].clauses[0].items[0].name
        'three'
    """
    tokens = tokenize(text)
    if literals:
        # The plan cache has a lexer of its own. Where the two disagreed, the plan would contain the
        # literal's value and be reused for a text with another value.
        ends = dict(zip(tokens.starts, tokens.ends, strict=True))
        assert all(ends.get(start) == end for start, end in literals), "what is stripped is a token"
    numbers = {start: number for number, (start, _) in enumerate(literals)}
    try:
        return with_room(lambda: Parser(tokens, numbers).statement())
    except RecursionError:
        # The caller's own calls count too, so Python's limit can be reached before the parser's.
        raise CypherError(text, 0, TOO_DEEP, e.NESTED_TOO_DEEP) from None


def parse_expression(text: str) -> ast.Expr:
    """Parses a text that is one expression, such as the default value of an argument.

    Raises: CypherError: the text is not an expression.
    """
    parser = Parser(tokenize(text), {})
    found = parser.expression()
    if parser.kinds[parser.at] != EOF:
        parser.fail_expected("the end of the expression")
    return found

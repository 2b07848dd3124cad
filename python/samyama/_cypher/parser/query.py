"""Parses whole statements: queries, their composition by UNION, NEXT and WHEN, and commands."""

from collections.abc import Sequence

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.depth import with_deep_recursion
from samyama._cypher.lexer import EOF, FLOAT, INTEGER, QUOTED, tokenize
from samyama._cypher.parser.commands import Commands
from samyama._cypher.tree import pin_literals

__all__ = ["parse", "parse_expression"]

RUNTIMES = ("slotted", "interpreted", "legacy", "pipelined", "parallel", "default")
#: These options tune Neo4j's planner and runtime, and cannot change a result. In lower case.
TUNING_OPTIONS = (
    *("planner", "replan", "connectcomponentsplanner", "updatestrategy", "inferschemaparts"),
    *("expressionengine", "operatorengine", "interpretedpipesfallback", "cache"),
    *("parallelruntimesupport", "eageranalyzer", "statefulshortestplanningmode"),
)


class Parser(Commands):
    """The complete parser."""

    def statement(self) -> ast.Statement:
        """Parses one statement. Of a prefix such as ``CYPHER 5 planner=cost``, only ``runtime`` has an effect."""
        start, mode, runtime = self.start(), "run", ""
        versions: set[str] = set()
        while True:
            if self.is_word("CYPHER") and not self.is_op("(", 1):
                runtime = self._prefix(versions) or runtime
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
            # USE can also appear inside braces, or after `WITH *`.
            use = body.parts[0].use
        elif use is not None and use.name is None:
            self.fail("A command requires a literal graph name after USE", at=use.start)
        self.accept_op(";")
        if self.kinds[self.at] != EOF:
            self.fail_expected("a clause or the end of the query")
        database = None if use is None else use.name
        if self.inlined_literals or self._may_compare_literals_in_names():
            self.stripped.is_value_used = True
        return ast.Statement(start, self.end(), mode, body, self.stripped, database, runtime)

    def _may_compare_literals_in_names(self) -> bool:
        """Returns whether column name comparisons can depend on the values of stripped literals.

        ``RETURN 1, 2`` is valid and ``RETURN 1, 1`` is not. For the parts of a UNION it is the other way round.
        """
        shapes = [
            tuple(self.uppers[at] for at in column)
            for column in self.unaliased_columns
            if any(self.starts[at] in self.literals for at in column)
        ]
        if not shapes:
            return False
        return len(set(shapes)) < len(shapes) or any(
            kind == QUOTED and not str(value).isidentifier()
            for kind, value in zip(self.kinds, self.values, strict=True)
        )

    def _prefix(self, versions: set[str]) -> str:
        """Parses CYPHER with its options, and adds its version. Returns the runtime that it names, or an empty
        string.
        """
        runtime = ""
        self.at += 1
        if self.kinds[self.at] in (INTEGER, FLOAT):
            at = self.start()
            versions.add(self.version())
            if len(versions) > 1:
                self.fail("A statement can specify only one Cypher version", e.BAD_OPTION, at)
        while self.is_name() and self.is_op("=", 1):
            at, option = self.start(), self.expect_name().lower()
            self.at += 1
            value = self.expect_name("the value of the option").lower()
            if option == "runtime":
                if value not in RUNTIMES:
                    self.fail(f"Supported runtimes are {', '.join(RUNTIMES)}", e.BAD_OPTION, at)
                runtime = value
            elif option not in TUNING_OPTIONS:
                self.fail(f"Unsupported option `{option}`", e.BAD_OPTION, at)
        return runtime

    def _use(self) -> ast.Use | None:
        if not (self.is_word("USE") and self.is_name(1)):
            return None
        start = self.start()
        self.expect_word("USE")
        at = self.start()
        name = self.database_name()
        assert isinstance(name, ast.Literal), "expected a name, not a parameter"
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
        """Parses a query. ``use`` is the USE at the beginning of the statement, which was read before.

        Queries that are joined by NEXT become one list of clauses.
        """
        start, query = self.start(), self._union(use)
        if not self.is_word("NEXT"):
            return query
        clauses = self._as_clauses(query)
        while self.accept_word("NEXT"):
            clauses.append(ast.Next(self.starts[self.at - 1], self.end()))
            clauses += self._as_clauses(query := self._union())
        if len(query.parts) > 1:
            _alias_columns(query)
        return _query_from_clauses(start, self.end(), clauses)

    def _as_clauses(self, query: ast.Query) -> list[ast.Clause]:
        """Returns the clauses of a query that is an operand of NEXT or follows THEN."""
        if (use := _first_use(query)) is not None:
            message = "USE is not supported with NEXT or in WHEN; write USE name { ... } around the whole query"
            self.fail(message, e.NOT_SUPPORTED, use.start)
        return _unwrap(query).clauses

    def _union(self, use: ast.Use | None = None) -> ast.Query:
        """Parses the queries that UNION joins, which may be one, or a WHEN."""
        if use is None and self.is_word("WHEN"):
            return self._conditional()
        start = self.start()
        parts, all_flags = [self._single_query(use)], []
        while self.accept_word("UNION"):
            all_flags.append(self.accept_word("ALL"))
            if not all_flags[-1]:
                self.accept_word("DISTINCT")
            parts.append(self._single_query())
        return ast.Query(start, self.end(), parts, all_flags)

    def _conditional(self) -> ast.Query:
        """Parses ``WHEN a THEN x WHEN b THEN y ELSE z``.

        Each row runs this subquery, whose conditions see the writes of earlier rows, but not those of its own branch::

            LET branch = CASE WHEN a THEN 0 WHEN b THEN 1 ELSE 2 END
            { FILTER branch = 0 { x } UNION ALL FILTER branch = 1 { y } UNION ALL FILTER branch = 2 { z } }
        """
        start = self.start()
        name = f"\0branch{start}"
        choice = ast.Case(start, start, None, [], [], None)
        parts: list[ast.SingleQuery] = []
        while choice.otherwise is None and (self.is_word("WHEN") or self.is_word("ELSE")):
            at = self.start()
            number = ast.Literal(at, at, len(parts))
            if self.accept_word("ELSE"):
                choice.otherwise = number
            else:
                self.expect_word("WHEN")
                choice.whens.append(self.expression())
                choice.thens.append(number)
                self.expect_word("THEN")
            body = self._single_query()
            clauses = self._as_clauses(ast.Query(at, body.end, [body], []))
            test = ast.Comparison(at, at, [ast.Variable(at, at, name), number], ["="])
            chosen = ast.Projection(at, at, False, False, True, [], [], None, None, test)
            branch = ast.Operand(
                at, body.end, _query_from_clauses(at, body.end, clauses), per_row=True
            )
            parts.append(ast.SingleQuery(at, body.end, [chosen, branch]))
        end, item = self.end(), ast.Item(start, start, choice, name, True)
        choose = ast.Projection(
            start, start, False, False, True, [item], [], None, None, None, True
        )
        branches = ast.Query(start, end, parts, [True] * (len(parts) - 1))
        clauses = [choose, ast.Operand(start, end, branches, per_row=True)]
        whole = ast.Operand(start, end, _query_from_clauses(start, end, clauses), per_row=True)
        return _query_from_clauses(start, end, [whole])

    def _braces(self, use: ast.Use | None) -> ast.SingleQuery:
        start = self.start()
        self.expect_op("{")
        self.enter()
        inner = self.query()
        self.leave()
        self.expect_op("}")
        if use is None:
            return _unwrap(inner)
        if _first_use(inner) is None:
            part = _unwrap(inner)
            return ast.SingleQuery(part.start, part.end, part.clauses, use)
        return ast.SingleQuery(start, self.end(), [ast.Operand(start, inner.end, inner)], use)

    def _single_query(self, use: ast.Use | None = None) -> ast.SingleQuery:
        start = self.start()
        use = use or self._use()
        if self.is_op("{"):
            return self._braces(use)
        clauses: list[ast.Clause] = []
        while (clause := self.clause()) is not None:
            clauses.append(clause)
            at = self.start()
            if (later := self._use()) is not None:
                # Only the WITH that imports the variables of a subquery can precede USE.
                if use is not None or len(clauses) > 1 or not _names_only(clause):
                    message = (
                        "USE can only appear at the beginning of a (sub-)query,"
                        " or after a WITH that only lists variables"
                    )
                    self.fail(message, e.MISPLACED_USE, at)
                use = later
        if not clauses:
            self.fail_expected("a clause such as MATCH, CREATE or RETURN")
        return ast.SingleQuery(start, self.end(), clauses, use)

    def subquery_body(self) -> ast.Query:
        """Parses the inside of EXISTS, COUNT or COLLECT, which is a query, or only patterns with WHERE."""
        start = self.start()
        if self.is_op("(") or (self.is_name() and self.is_op("=", 1)) or self.begins_match_mode():
            paths = self.graph_pattern()
            where = self.optional_where()
            match = ast.Match(start, self.end(), False, paths, where)
            return ast.Query(start, self.end(), [ast.SingleQuery(start, self.end(), [match])], [])
        return self.query()


def _query_from_clauses(start: int, end: int, clauses: list[ast.Clause]) -> ast.Query:
    return ast.Query(start, end, [ast.SingleQuery(start, end, clauses)], [])


def _alias_columns(union: ast.Query) -> None:
    """Names the columns of a final UNION after their text. It runs as a subquery, which needs aliases."""
    for part in union.parts:
        for item in part.final_return.items if part.final_return else ():
            if not item.aliased:
                item.aliased = True
                pin_literals(item)


def _unwrap(query: ast.Query) -> ast.SingleQuery:
    """Returns the only part of a query, or a part that has the whole UNION as its only clause."""
    if len(query.parts) == 1:
        return query.parts[0]
    return ast.SingleQuery(query.start, query.end, [ast.Operand(query.start, query.end, query)])


def _first_use(query: ast.Query) -> ast.Use | None:
    """Returns a USE of the query itself. Subqueries are ignored."""
    for part in query.parts:
        inner = (
            _first_use(clause.query) for clause in part.clauses if isinstance(clause, ast.Operand)
        )
        if (use := part.use or next(filter(None, inner), None)) is not None:
            return use
    return None


def _names_only(clause: ast.Clause) -> bool:
    """Returns whether a clause is a WITH that only lists variables, and so changes no row."""
    if not isinstance(clause, ast.Projection) or clause.is_return or clause.has_modifiers:
        return False
    return all(item.is_passed_on for item in clause.items)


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
        # The plan cache has its own lexer. Where the two disagreed, the plan would contain the
        # literal's value and be reused for a query with another value.
        ends = dict(zip(tokens.starts, tokens.ends, strict=True))
        assert all(ends.get(start) == end for start, end in literals), "only tokens are stripped"
    numbers = {start: number for number, (start, _) in enumerate(literals)}
    return with_deep_recursion(text, lambda: Parser(tokens, numbers).statement())


def parse_expression(text: str) -> ast.Expr:
    """Parses a single expression, such as the default value of an argument.

    Raises: CypherError: the text is not an expression.
    """
    parser = Parser(tokenize(text), {})
    found = parser.expression()
    if parser.kinds[parser.at] != EOF:
        parser.fail_expected("the end of the expression")
    return found

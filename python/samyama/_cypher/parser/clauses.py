"""Parses clauses. Newer syntax is desugared to equivalent older clauses, such as LET to WITH."""

from collections.abc import Callable

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.lexer import FLOAT, INTEGER, NAME, PARAMETER
from samyama._cypher.parser.expressions import MAP_FROM_PAIRS
from samyama._cypher.parser.matching import Matching
from samyama._cypher.tree import label_parts

__all__ = ["Clauses"]

#: The default duration of ON ERROR RETRY, as in Neo4j.
RETRY_SECONDS_DEFAULT = 30


def _pair(target: ast.Index, value: ast.Expr) -> ast.Expr:
    """Returns the map with the single pair of ``n[key] = value``."""
    start, end = target.start, value.end
    pair = ast.ListLiteral(start, end, [target.index, value])
    return ast.Call(start, end, MAP_FROM_PAIRS, [ast.ListLiteral(start, end, [pair])])


class Clauses(Matching):
    def clause(self) -> ast.Clause | None:
        """Parses the next clause. Returns None if the next word does not begin one."""
        if self.kinds[self.at] != NAME:
            return None
        start, reader = self.start(), _PARSERS.get(self.uppers[self.at])
        if reader is None:
            return None
        clause = reader(self)
        clause.start, clause.end = start, self.end()
        return clause

    def _match(self) -> ast.Clause:
        if self.is_words("OPTIONAL", "CALL"):
            self.at += 2
            if self.is_op("{") or self.is_op("("):
                return self._call_subquery(optional=True)
            call = self.procedure_call()
            call.optional = True
            return call
        optional = self.accept_word("OPTIONAL")
        self.expect_word("MATCH")
        paths = self.graph_pattern()
        hints: list[ast.Hint] = []
        while self.is_word("USING"):
            hints.append(self._hint())
        search = self.search(paths)
        where = self.optional_where()
        return ast.Match(0, 0, optional, paths, where, hints, search or self.search(paths))

    def _hint(self) -> ast.Hint:
        """Parses a planner hint.

        The forms are ``USING [RANGE|TEXT|POINT] INDEX [SEEK] n:Label(key, ...)``,
        ``USING SCAN n:Label`` and ``USING JOIN ON n``.
        """
        start = self.start()
        self.expect_word("USING")
        if self.accept_word("JOIN"):
            self.expect_word("ON")
            variables = self.comma_separated(lambda: self.expect_name("a variable"))
            return ast.Hint(start, self.end(), "join", variables, "", [])
        if self.accept_word("SCAN"):
            kind, seek = "scan", False
        else:
            if any(self.is_word(word) for word in ("RANGE", "TEXT", "POINT", "BTREE")):
                self.at += 1
            self.expect_word("INDEX")
            kind, seek = "index", self.accept_word("SEEK")
        variable = self.expect_name("a variable")
        self.expect_op(":")
        name = self.expect_name("a label or type")
        keys: list[str] = []
        if kind == "index":
            self.expect_op("(")
            keys = self.comma_separated(lambda: self.expect_name("a property key"))
            self.expect_op(")")
        return ast.Hint(start, self.end(), kind, [variable], name, keys, seek)

    def _unwind(self) -> ast.Clause:
        self.expect_word("UNWIND")
        source = self.expression()
        self.expect_word("AS")
        return ast.Unwind(0, 0, source, self.expect_name("a variable"))

    def _for(self) -> ast.Clause:
        """Parses ``FOR x IN list``, which means ``UNWIND list AS x``."""
        self.expect_word("FOR")
        variable = self.expect_name("a variable")
        self.expect_word("IN")
        return ast.Unwind(0, 0, self.expression(), variable)

    def _finish(self) -> ast.Clause:
        self.expect_word("FINISH")
        return ast.Finish(0, 0)

    def _filter(self) -> ast.Clause:
        """Parses ``FILTER x``, which means ``WITH * WHERE x``."""
        self.expect_word("FILTER")
        self.accept_word("WHERE")
        return ast.Projection(0, 0, False, False, True, [], [], None, None, self.expression())

    def _let(self) -> ast.Clause:
        """Parses ``LET x = 1``, which means ``WITH *, 1 AS x``."""
        self.expect_word("LET")
        items: list[ast.Item] = []
        while True:
            start, name = self.start(), self.expect_name("a variable")
            self.expect_op("=")
            items.append(ast.Item(start, 0, self.expression(), name, True))
            items[-1].end = self.end()
            if not self.accept_op(","):
                return ast.Projection(0, 0, False, False, True, items, [], None, None, None, True)

    def _projection(self) -> ast.Clause:
        is_return = self.is_word("RETURN")
        self.at += 1
        distinct = self.accept_distinct()
        if self.is_word("ALL") and self.is_op("*", 1):
            # `ALL * 2` is a product.
            self.at += not (distinct or self.begins_operand(2))
        elif not distinct:
            self.accept_all()
        star = self.accept_op("*")
        items = self.comma_separated(self._item) if not star or self.accept_op(",") else []
        group_by = self.accept_words("GROUP", "BY") and self._grouping_keys()
        order, skip, limit = self.order_skip_limit()
        where = self.expression() if not is_return and self.accept_word("WHERE") else None
        clause = ast.Projection(0, 0, is_return, distinct, star, items, order, skip, limit, where)
        clause.is_with, clause.group_by = not is_return, group_by
        return clause

    def _grouping_keys(self) -> list[ast.Expr] | bool:
        if self.is_op("(") and self.is_op(")", 1):
            self.at += 2
            return []
        is_all = not self.is_op("(", 1) and self.accept_word("ALL")
        return is_all or self.comma_separated(self.expression)

    def order_skip_limit(self) -> tuple[list[ast.SortItem], ast.Expr | None, ast.Expr | None]:
        """Parses ``ORDER BY``, ``SKIP`` and ``LIMIT``, each of which may be missing."""
        order: list[ast.SortItem] = []
        if self.accept_word("ORDER"):
            self.expect_word("BY")
            order = self.comma_separated(self._sort_item)
        skip = self.expression() if self.accept_word("SKIP") or self.accept_word("OFFSET") else None
        limit = self.expression() if self.accept_word("LIMIT") else None
        return order, skip, limit

    def _standalone_order(self) -> ast.Clause:
        """Parses ORDER BY, SKIP and LIMIT between other clauses. ``LIMIT 1`` means ``WITH * LIMIT 1``."""
        order, skip, limit = self.order_skip_limit()
        return ast.Projection(0, 0, False, False, True, [], order, skip, limit, None)

    def _item(self) -> ast.Item:
        first, start = self.at, self.start()
        expression = self.expression()
        end = self.end()
        if self.accept_word("AS"):
            return ast.Item(start, end, expression, self.expect_name("a variable"), True)
        # A variable keeps its name. A map projection takes the name of its variable.
        named = expression.subject if isinstance(expression, ast.MapProjection) else expression
        if isinstance(named, ast.Variable):
            return ast.Item(start, end, expression, named.name, True)
        self.unaliased_columns.add(range(first, self.at))
        return ast.Item(start, end, expression, self.text[start:end], False)

    def _sort_item(self) -> ast.SortItem:
        start = self.start()
        expression = self.expression()
        descending = self.accept_word("DESC") or self.accept_word("DESCENDING")
        if not descending:
            self.accept_word("ASC") or self.accept_word("ASCENDING")
        return ast.SortItem(start, self.end(), expression, descending)

    def _create(self) -> ast.Clause:
        self.at += 1
        return ast.Create(0, 0, self.comma_separated(self.path_pattern))

    def _merge(self) -> ast.Clause:
        self.expect_word("MERGE")
        merge = ast.Merge(0, 0, self.path_pattern())
        while self.accept_word("ON"):
            if not (is_create := self.accept_word("CREATE")):
                self.expect_word("MATCH")
            (merge.on_create if is_create else merge.on_match).append(self._set())
        return merge

    def _set(self) -> ast.Set:
        self.expect_word("SET")
        return ast.Set(0, 0, self.comma_separated(self._set_item))

    def _set_item(self) -> ast.Node:
        start = self.start()
        target = self._postfix(self.atom())
        if isinstance(target, ast.HasLabels):
            return ast.SetLabels(start, self.end(), target.entity, *self._labels_of(target.labels))
        if self.accept_op("+="):
            return ast.SetProperties(start, self.end(), target, self.expression(), False)
        self.expect_op("=")
        value = self.expression()
        if isinstance(target, ast.Index):
            key = target.index
            if isinstance(key, ast.Literal) and isinstance(key.value, str):
                self.stripped.is_value_used |= key.auto is not None
                return ast.SetProperty(start, self.end(), target.container, key.value, value)
            return ast.SetProperties(
                start, self.end(), target.container, _pair(target, value), False
            )
        if isinstance(target, ast.Property):
            return ast.SetProperty(start, self.end(), target.entity, target.key, value)
        if not isinstance(target, ast.Variable):
            self.fail("SET takes a property, labels or a variable on its left side", at=start)
        return ast.SetProperties(start, self.end(), target, value, True)

    def _labels_of(self, labels: ast.LabelExpr) -> tuple[list[str], list[ast.Expr]]:
        """Returns the plain labels, and the expressions of the labels that are written ``$(...)``."""
        names, values, other = label_parts(labels)
        if other is not None:
            self.fail("Only plain labels and $(...) can be set, joined by ':'", at=labels.start)
        return names, values

    def _remove(self) -> ast.Clause:
        self.expect_word("REMOVE")
        items: list[ast.Node] = []
        while True:
            start = self.start()
            target = self._postfix(self.atom())
            if isinstance(target, ast.HasLabels):
                items.append(
                    ast.RemoveLabels(
                        start, self.end(), target.entity, *self._labels_of(target.labels)
                    )
                )
            elif isinstance(target, ast.Index):
                null = ast.Literal(start, start, None)
                items.append(
                    ast.SetProperties(
                        start, self.end(), target.container, _pair(target, null), False
                    )
                )
            elif isinstance(target, ast.Property):
                items.append(ast.RemoveProperty(start, self.end(), target.entity, target.key))
            else:
                self.fail("REMOVE takes a property or labels", at=start)
            if not self.accept_op(","):
                return ast.Set(0, 0, items)

    def _delete(self) -> ast.Clause:
        detach = self.accept_word("DETACH")
        self.accept_word("NODETACH")
        self.expect_word("DELETE")
        targets = self.comma_separated(self.expression)
        return ast.Delete(0, 0, targets, detach)

    def _foreach(self) -> ast.Clause:
        self.expect_word("FOREACH")
        self.expect_op("(")
        variable = self.expect_name("a variable")
        self.expect_word("IN")
        source = self.expression()
        self.expect_op("|")
        body: list[ast.Clause] = []
        self.enter()
        while (clause := self.clause()) is not None:
            if not isinstance(clause, ast.Create | ast.Merge | ast.Set | ast.Delete | ast.Foreach):
                self.fail(
                    "FOREACH can contain only updating clauses",
                    e.WRITES_ONLY,
                    clause.start,
                )
            body.append(clause)
        self.leave()
        self.expect_op(")")
        if not body:
            self.fail_expected("an updating clause")
        return ast.Foreach(0, 0, variable, source, body)

    def _load_csv(self) -> ast.Clause:
        self.expect_word("LOAD", "CSV")
        with_headers = self.accept_words("WITH", "HEADERS")
        self.expect_word("FROM")
        url = self.expression()
        self.expect_word("AS")
        variable = self.expect_name("a variable")
        delimiter = self.expression() if self.accept_word("FIELDTERMINATOR") else None
        return ast.LoadCsv(0, 0, url, variable, with_headers, delimiter)

    # ------------------------------------------------------------------------------------------------------- CALL

    def _call_clause(self) -> ast.Clause:
        self.expect_word("CALL")
        if self.is_op("{") or self.is_op("("):
            return self._call_subquery()
        return self.procedure_call()

    def procedure_call(self) -> ast.ProcedureCall:
        """Parses ``name(arguments) YIELD ... WHERE ...``."""
        name = self.expect_name("a procedure")
        while self.accept_op("."):
            name += "." + self.expect_name("a procedure")
        arguments: list[ast.Expr] | None = None
        if self.accept_op("("):
            arguments = [] if self.is_op(")") else self.comma_separated(self.expression)
            self.expect_op(")")
        call = ast.ProcedureCall(0, 0, name, arguments, None, False, None)
        if self.accept_word("YIELD"):
            call.star, call.yields = self.yields()
            call.where = self.optional_where()
        return call

    def yields(self) -> tuple[bool, list[tuple[str, str]]]:
        """Parses the columns after YIELD. Returns whether they are ``*``, and pairs of a column and its variable."""
        if self.accept_op("*"):
            return True, []
        pairs = []
        while True:
            column = self.expect_name("a column")
            pairs.append(
                (column, self.expect_name("a variable") if self.accept_word("AS") else column)
            )
            if not self.accept_op(","):
                return False, pairs

    def _call_subquery(self, optional: bool = False) -> ast.Clause:
        imports: list[str] | None = None
        import_all = False
        if self.accept_op("("):
            imports = []
            if self.accept_op("*"):
                import_all = True
            elif not self.is_op(")"):
                imports = self.comma_separated(lambda: self.expect_name("a variable"))
            self.expect_op(")")
        self.expect_op("{")
        self.enter()
        query = self.query()
        self.leave()
        self.expect_op("}")
        batches = self._batches() if self.is_word("IN") else None
        return ast.CallSubquery(
            0, 0, query, imports, import_all, batches is not None, optional, batches
        )

    def _batches(self) -> ast.Batches:
        """Parses ``IN [n CONCURRENT] TRANSACTIONS``, followed by OF, DISJOINT BY, ON ERROR and REPORT STATUS."""
        start = self.start()
        self.expect_word("IN")
        if is_concurrent := not self.is_word("TRANSACTIONS"):
            # The number is an upper limit, and the batches run sequentially.
            limit = None if self.is_word("CONCURRENT") else self.atom()
            if isinstance(limit, ast.Literal) and (type(limit.value) is not int or limit.value < 1):
                self.fail(
                    "The number of concurrent transactions must be a positive integer", e.WRONG_TYPE
                )
            self.expect_word("CONCURRENT")
        self.expect_word("TRANSACTIONS")
        batches = ast.Batches(start, 0)
        while True:
            if self.accept_word("OF"):
                batches.rows = self.atom()
                if not self.accept_word("ROW"):
                    self.expect_word("ROWS")
            elif self.accept_words("ON", "ERROR"):
                self._on_error(batches)
            elif self.accept_words("DISJOINT", "BY"):
                if not is_concurrent:
                    self.fail("DISJOINT BY can only be used with CONCURRENT TRANSACTIONS")
                if not (self.accept_word("AUTO") or self.accept_word("NONE")):
                    self.expect_op("(")
                    batches.disjoint_by += self.comma_separated(self.expression)
                    self.expect_op(")")
            elif self.accept_word("REPORT"):
                self.expect_word("STATUS", "AS")
                batches.report = self.expect_name("a variable")
            else:
                break
        if batches.report is not None and (batches.on_error, batches.retry_seconds) == (
            "fail",
            None,
        ):
            message = "REPORT STATUS can only be used with ON ERROR CONTINUE or ON ERROR BREAK"
            self.fail(message, e.STATUS_WITHOUT_ERROR_MODE)
        return batches

    def _on_error(self, batches: ast.Batches) -> None:
        """Parses ``[RETRY [[FOR] n SECONDS] [THEN]] CONTINUE | BREAK | FAIL``. After RETRY, the default is FAIL."""
        if self.accept_word("RETRY"):
            batches.retry_seconds = ast.Literal(self.end(), self.end(), RETRY_SECONDS_DEFAULT)
            if self.accept_word("FOR") or self.kinds[self.at] in (INTEGER, FLOAT, PARAMETER):
                batches.retry_seconds = self.expression()
                if not any(map(self.accept_word, ("SEC", "SECOND", "SECONDS"))):
                    self.fail_expected("SECONDS")
            if not self.accept_word("THEN"):
                return
        for word in ("CONTINUE", "BREAK", "FAIL"):
            if self.accept_word(word):
                batches.on_error = word.lower()
                return
        self.fail_expected("CONTINUE, BREAK or FAIL")

    def query(self) -> ast.Query:
        raise AssertionError("implemented by the query parser")


#: The method that parses a clause, by the clause's first word.
_PARSERS: dict[str, Callable[[Clauses], ast.Clause]] = {
    "MATCH": Clauses._match,
    "OPTIONAL": Clauses._match,
    "UNWIND": Clauses._unwind,
    "FOR": Clauses._for,
    "WITH": Clauses._projection,
    "RETURN": Clauses._projection,
    "CREATE": Clauses._create,
    "INSERT": Clauses._create,
    "MERGE": Clauses._merge,
    "SET": Clauses._set,
    "REMOVE": Clauses._remove,
    "DELETE": Clauses._delete,
    "DETACH": Clauses._delete,
    "NODETACH": Clauses._delete,
    "CALL": Clauses._call_clause,
    "FOREACH": Clauses._foreach,
    "LOAD": Clauses._load_csv,
    "FINISH": Clauses._finish,
    "FILTER": Clauses._filter,
    "LET": Clauses._let,
    "ORDER": Clauses._standalone_order,
    "SKIP": Clauses._standalone_order,
    "OFFSET": Clauses._standalone_order,
    "LIMIT": Clauses._standalone_order,
}

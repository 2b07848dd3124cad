"""Parses patterns: paths of nodes and relationships, and label expressions."""

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.lexer import FLOAT, INTEGER, NAME, OPERATOR, PARAMETER, QUOTED
from samyama._cypher.parser.cursor import Cursor

__all__ = ["Patterns"]


class Patterns(Cursor):
    def expression(self) -> ast.Expr:
        raise AssertionError("implemented by the expression parser")

    def map_literal(self) -> ast.MapLiteral:
        raise AssertionError("implemented by the expression parser")

    def optional_where(self) -> ast.Expr | None:
        return self.expression() if self.accept_word("WHERE") else None

    def looks_like_pattern(self, ahead: int) -> bool:
        """Returns whether the parenthesis at the token ``ahead`` is the first node of a pattern with a relationship."""
        position = self.at + ahead
        if self.uppers[position] != "(":
            return False
        depth, size = 0, len(self.kinds)
        inner = position + 1
        # In a node pattern, the parenthesis is followed by an optional name and then `)`, `:` or `{`.
        if inner < size and self.kinds[inner] in (NAME, QUOTED):
            inner += 1
        if (
            inner < size
            and not (self.kinds[inner] == OPERATOR and self.uppers[inner] in (")", ":", "{"))
            and self.uppers[inner] not in ("WHERE", "IS")
            and not self._begins_predicate(position + 1)
        ):
            return False
        while position < size:
            if self.kinds[position] == OPERATOR:
                if self.uppers[position] in ("(", "{", "["):
                    depth += 1
                elif self.uppers[position] in (")", "}", "]"):
                    depth -= 1
                    if depth == 0:
                        break
            position += 1
        rest = "".join(self.uppers[position + 1 : position + 4]) if position + 1 < size else ""
        if rest.startswith("-["):
            return True
        if rest.startswith("<-"):
            return rest[2:3] in ("-", "[")
        return rest.startswith(("--(", "-->"))

    def _begins_predicate(self, position: int) -> bool:
        """Returns whether `(WHERE x ...` begins a node without a name.

        It does not if an operator follows WHERE, which is then the name of a variable.
        """
        following = position + 1
        return (
            self.uppers[position] == "WHERE"
            and following < len(self.kinds)
            and self.kinds[following] != OPERATOR
        )

    def path_pattern(
        self, allow_variable: bool = True, allow_mode: bool = False
    ) -> ast.PathPattern:
        """Parses a path, with its selector or shortestPath(). ``allow_variable`` accepts ``p =`` before it.

        ``allow_mode`` accepts a path mode. The mode of the result is then the one that was written, or empty.
        """
        start = self.start()
        variable = None
        if allow_variable and self.is_name() and self.is_op("=", 1):
            variable = self.expect_name()
            self.expect_op("=")
        path = ast.PathPattern(start, 0, variable, [], [])
        path.selector = self._selector()
        if allow_mode:
            path.mode = self._path_mode()
        if (
            path.selector is not None
            or (allow_mode and path.mode)
            or self.uppers[self.at - 1] == "ALL"
        ):
            self.accept_word("PATH") or self.accept_word("PATHS")
        if path.selector is not None and (self.accept_word("GROUP") or self.accept_word("GROUPS")):
            path.selector.groups = True
        for word, kind in (("SHORTESTPATH", "one"), ("ALLSHORTESTPATHS", "all")):
            if self.is_word(word) and self.is_op("(", 1):
                self.at += 2
                path.shortest = kind
        self._elements(path)
        if path.shortest:
            self.expect_op(")")
            if len(path.relationships) != 1 or isinstance(path.relationships[0], ast.Quantified):
                self.fail("shortestPath() takes a pattern of one relationship", at=start)
        path.end = self.end()
        return path

    def _selector(self) -> ast.Selector | None:
        """Parses a path selector, and returns None if there is none.

        The forms are ``[ALL|ANY] SHORTEST``, ``SHORTEST k`` and ``ANY [k]``.
        ``ALL`` alone is the default, so it also gives None.
        """
        if self.uppers[self.at] not in ("ALL", "ANY", "SHORTEST"):
            return None
        start, default_count = self.start(), ast.Literal(self.start(), self.start(), 1)
        is_all, is_any = self.accept_word("ALL"), self.accept_word("ANY")
        is_shortest = self.accept_word("SHORTEST")
        count: ast.Expr = default_count
        if (
            not is_all
            and not (is_any and is_shortest)
            and self.kinds[self.at] in (INTEGER, PARAMETER)
        ):
            count = self.atom()
        elif is_shortest and not (is_all or is_any):
            self.fail_expected("the number of paths")
        if is_all and not is_shortest:
            return None
        return ast.Selector(start, self.end(), is_shortest, count, is_all)

    def _path_mode(self) -> str:
        return next(
            (word.lower() for word in ("WALK", "TRAIL", "ACYCLIC") if self.accept_word(word)), ""
        )

    def atom(self) -> ast.Expr:
        raise AssertionError("implemented by the expression parser")

    def _elements(self, path: ast.PathPattern) -> None:
        """Parses nodes, relationships and parenthesized paths into ``path``.

        Anonymous nodes are added around a parenthesized path as needed, so that nodes and relationships alternate.
        """
        while True:
            if self.is_op("(") and (self.is_op("(", 1) or self.is_op("=", 2)):
                self._parenthesized(path)
            elif self.is_op("("):
                if len(path.nodes) > len(path.relationships):
                    self.fail_expected("a relationship between the nodes")
                path.nodes.append(self.node_pattern())
            if not path.nodes and not path.relationships:
                self.fail_expected("'('")
            if self.is_op("-") or self.is_op("<"):
                if len(path.nodes) == len(path.relationships):
                    self.fail_expected("a node after the quantified pattern")
                path.relationships.append(self.relationship_pattern())
                if not self.is_op("("):
                    self.fail_expected("'('")
            elif not (
                self.is_op("(")
                and path.relationships
                and len(path.nodes) == len(path.relationships)
            ) and not (self.is_op("(") and self.is_op("(", 1)):
                break
        if len(path.nodes) == len(path.relationships):
            path.nodes.append(ast.NodePattern(self.end(), self.end(), None))

    def _parenthesized(self, path: ast.PathPattern) -> None:
        """Parses a path in parentheses, which is a quantified path pattern if a quantifier follows."""
        start = self.start()
        self.enter()
        self.expect_op("(")
        inner = self.path_pattern(allow_variable=True)
        where = self.optional_where()
        self.expect_op(")")
        self.leave()
        quantifier = self._quantifier_bounds()
        if quantifier is None:
            if path.nodes or path.relationships:
                self.fail(
                    "A path in parentheses needs a quantifier such as + or {1,3} here", at=start
                )
            path.nodes, path.relationships, path.where = inner.nodes, inner.relationships, where
            if not any(map(self.is_op, "-<(")):
                path.variable = path.variable or inner.variable
            return
        if not inner.relationships:
            self.fail("A quantified pattern needs at least one relationship", at=start)
        if (
            inner.variable
            or inner.selector
            or any(isinstance(r, ast.Quantified) for r in inner.relationships)
        ):
            message = "Nested quantified patterns and path variables inside them are not supported"
            self.fail(message, e.NOT_SUPPORTED, start)
        if len(path.nodes) == len(path.relationships):
            path.nodes.append(ast.NodePattern(start, start, None))
        low, high = quantifier
        path.relationships.append(ast.Quantified(start, self.end(), inner, where, low, high))

    def _quantifier_bounds(self) -> tuple[int, int | None] | None:
        """Parses ``+``, ``*``, ``{n}``, ``{n,m}``, ``{n,}`` or ``{,m}``, and returns None if there is none."""
        if self.accept_op("+"):
            return 1, None
        if self.accept_op("*"):
            return 0, None
        if not (self.is_op("{") and (self.kinds[self.at + 1] == INTEGER or self.is_op(",", 1))):
            return None
        self.at += 1
        low = self._bound()
        high: int | None = low
        if self.accept_op(","):
            high = self._bound()
        self.expect_op("}")
        return low or 0, high

    def node_pattern(self) -> ast.NodePattern:
        start = self.start()
        self.expect_op("(")
        variable = self._variable()
        labels = None
        if self.accept_op(":") or self.accept_word("IS"):
            labels = self.label_expression(colon_joins=True)
        properties = self.properties()
        where = self.optional_where()
        if not self.is_op(")"):
            self.fail_expected("')', a label or properties")
        self.expect_op(")")
        return ast.NodePattern(start, self.end(), variable, labels, properties, where)

    def _variable(self) -> str | None:
        """Parses the name of a node or relationship, and returns None if there is none.

        WHERE and IS can be such names, as in ``(where:A)`` and ``(is IS A)``.
        """
        if not self.is_name():
            return None
        if (
            self.is_word("IS")
            and self.is_name(1)
            and not (self.is_word("IS", 1) and self.is_name(2))
        ):
            return None
        if self.is_word("WHERE") and self.begins_operand(1) and not self.is_op("{", 1):
            return None
        return self.expect_name()

    def properties(self) -> ast.Expr | None:
        """Parses the properties of a pattern, a map or a parameter. Returns None if there are none."""
        if self.is_op("{"):
            return self.map_literal()
        return self.atom() if self.kinds[self.at] == PARAMETER else None

    def relationship_pattern(self) -> ast.RelationshipPattern:
        start = self.start()
        left = self.accept_op("<")
        self.expect_op("-")
        pattern = ast.RelationshipPattern(start, 0, None, None, "both")
        if self.accept_op("["):
            self._relationship_detail(pattern)
            self.expect_op("]")
        self.expect_op("-")
        right = self.accept_op(">")
        pattern.direction = "both" if left == right else ("in" if left else "out")
        if left and right:
            pattern.direction = "bidir"  # any direction in MATCH, an error in CREATE
        quantifier = self._quantifier_bounds()
        if quantifier is not None:
            if pattern.length is not None:
                self.fail("A relationship cannot have both a length and a quantifier", at=start)
            pattern.length = quantifier
        pattern.end = self.end()
        return pattern

    def _relationship_detail(self, pattern: ast.RelationshipPattern) -> None:
        pattern.variable = self._variable()
        if self.accept_op(":") or self.accept_word("IS"):
            pattern.types = self.label_expression(colon_joins=False)
        if self.accept_op("*"):
            pattern.length = self._length()
        elif self.is_op(".."):
            self.fail("A range of lengths needs '*' before it", e.BAD_RELATIONSHIP_PATTERN)
        pattern.properties = self.properties()
        pattern.where = self.optional_where()
        if not self.is_op("]"):
            self.fail_expected("']', a type, a length or properties")

    def _length(self) -> tuple[int, int | None]:
        """Parses the length after ``*``: ``n``, ``n..m``, ``n..``, ``..m`` or nothing."""
        if self.is_op("-"):
            self.fail("A length cannot be negative", e.BAD_RELATIONSHIP_PATTERN)
        low = self._bound()
        if self.accept_op(".."):
            return 1 if low is None else low, self._bound()
        return (1, None) if low is None else (low, low)

    def _bound(self) -> int | None:
        """Parses one limit of a length, and returns None if there is none."""
        # `*1..2` is read as `1`, `..` and `2`, so a float here is one that the user wrote.
        if self.kinds[self.at] == FLOAT:
            self.fail("A length must be an integer", e.BAD_RELATIONSHIP_PATTERN)
        if self.kinds[self.at] != INTEGER:
            return None
        value = self.values[self.at]
        assert isinstance(value, int), "an integer token holds an integer"
        self.at += 1
        return value

    # ----------------------------------------------------------------------------------------- label expressions

    def label_expression(self, colon_joins: bool) -> ast.LabelExpr:
        """Parses a label expression such as ``A|B&!C``.

        ``colon_joins`` means that a colon joins labels as ``&`` does, as in ``(n:A:B)``. In a
        relationship it does not.
        """
        left = self._label_and(colon_joins)
        if not self.is_joining_bar():
            return left
        operands = [left]
        while self.is_joining_bar() and (self.is_op(":", 1) or self.begins_label(1)):
            self.joining_bars.append(self.at)
            self.at += 1
            self.accept_op(":")
            operands.append(self._label_and(colon_joins))
        return operands[0] if len(operands) == 1 else ast.LabelOr(left.start, self.end(), operands)

    def _label_and(self, colon_joins: bool) -> ast.LabelExpr:
        left = self._label_not()
        operands = [left]
        while self.is_op("&") or (
            colon_joins and self.is_op(":") and (self.is_name(1) or self.begins_dynamic_label(1))
        ):
            self.at += 1
            operands.append(self._label_not())
        return operands[0] if len(operands) == 1 else ast.LabelAnd(left.start, self.end(), operands)

    def _label_not(self) -> ast.LabelExpr:
        start = self.start()
        if self.accept_op("!"):
            self.enter()
            operand = self._label_not()
            self.leave()
            return ast.LabelNot(start, 0, operand)
        if self.accept_op("%"):
            return ast.LabelAny(start, self.end())
        if self.accept_op("("):
            self.enter()
            inner = self.label_expression(colon_joins=False)
            self.leave()
            self.expect_op(")")
            return inner
        if self.begins_dynamic_label():
            return self._dynamic_label()
        return ast.LabelName(start, 0, self.expect_name("a label or type"))

    def begins_label(self, ahead: int = 0) -> bool:
        """Returns whether a label expression can begin at the token ``ahead``."""
        return (
            self.is_name(ahead)
            or any(self.is_op(sign, ahead) for sign in ("!", "%", "("))
            or self.begins_dynamic_label(ahead)
        )

    def begins_dynamic_label(self, ahead: int = 0) -> bool:
        return self.kinds[self.at + ahead] == PARAMETER or self.is_op("$", ahead)

    def _dynamic_label(self) -> ast.LabelExpr:
        """Parses ``$(value)``, ``$all(value)`` or ``$any(value)``."""
        start = self.start()
        word = "all" if self.is_op("$") else str(self.values[self.at]).lower()
        self.at += 1
        if word not in ("all", "any") or not self.is_op("("):
            self.fail("A dynamic label or type must be written as $(...)", at=start)
        self.at += 1
        value = self.expression()
        self.expect_op(")")
        return ast.DynamicLabel(start, self.end(), value, word == "any")

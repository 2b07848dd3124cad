"""Parses the parts of expressions that are not operators: literals, names, calls, lists, maps, CASE and subqueries."""

from dataclasses import dataclass
from functools import cached_property
from itertools import groupby

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.errors import CypherError
from samyama._cypher.lexer import (
    BAD_NUMBER,
    FLOAT,
    INTEGER,
    INTERPOLATION,
    NAME,
    OPERATOR,
    PARAMETER,
    QUOTED,
    STRING,
)
from samyama._cypher.parser.patterns import Patterns
from samyama._cypher.parser.types import Types
from samyama._cypher.tree import joined

__all__ = ["CONCATENATE", "Atoms"]

#: The function that stands for ``a || b || ...`` in the syntax tree.
CONCATENATE = "operator ||"
COMPARISONS = ("=", "<>", "<", "<=", ">", ">=")
QUANTIFIERS = ("ALL", "ANY", "NONE", "SINGLE")
#: Keywords that can start an expression.
ATOM_WORDS = {
    *(
        "TRUE",
        "FALSE",
        "NULL",
        "CASE",
        "EXISTS",
        "COUNT",
        "COLLECT",
        "REDUCE",
        "ALLREDUCE",
        "PROPERTY_EXISTS",
    ),
    *("SHORTESTPATH", "ALLSHORTESTPATHS", *QUANTIFIERS),
    *("NAN", "INF", "INFINITY"),
}
#: Words that are literals, unless a parenthesis follows.
WORD_VALUES: dict[str, bool | float | None] = {
    "TRUE": True,
    "FALSE": False,
    "NULL": None,
    "NAN": float("nan"),
    "INF": float("inf"),
    "INFINITY": float("inf"),
}
INTEGER_MAX = 2**63 - 1
#: A longer run of one arithmetic operator becomes a reduce().
RUN_MAX = 100
#: The function for each form of ``trim(BOTH 'x' FROM text)``.
TRIMS = {"BOTH": "btrim", "LEADING": "ltrim", "TRAILING": "rtrim"}
#: GQL aliases of functions.
GQL_NAMES = {
    "ceiling": "ceil",
    "collect_list": "collect",
    "duration_between": "duration.between",
    "ln": "log",
    "local_datetime": "localdatetime",
    "local_time": "localtime",
    "path_length": "length",
    "percentile_cont": "percentileCont",
    "percentile_disc": "percentileDisc",
    "stdev_pop": "stDevP",
    "stdev_samp": "stDev",
    "zoned_datetime": "datetime",
    "zoned_time": "time",
}
NORMAL_FORMS = ("NFC", "NFD", "NFKC", "NFKD")


@dataclass(slots=True)
class _When:
    """One WHEN condition of a CASE.

    ``is_test`` is true for a whole condition on the subject, such as ``> 3``. Otherwise ``value``
    is compared with the subject, or is a condition if there is no subject.
    """

    value: ast.Expr
    is_test: bool


def _any_of(whens: list[_When], subject: str) -> ast.Expr:
    """Returns the condition that the subject has one of these values or satisfies one of these tests."""
    tests: list[ast.Expr] = []
    for when in whens:
        value = when.value
        if not when.is_test:
            left = ast.Variable(value.start, value.start, subject)
            value = ast.Comparison(value.start, value.end, [left, value], ["="])
        tests.append(value)
    return tests[0] if len(tests) == 1 else joined("OR", tests)


def _all_reduce(reduce: ast.Reduce, predicate: ast.Expr, state: str) -> ast.Expr:
    """Returns the reduce() for ``allReduce(a = initial, x IN list | body, predicate)``.

    The variable ``state`` is the pair of ``a`` and the result so far. No step is computed after the first false one.
    """
    at, name = reduce.start, reduce.accumulator

    def item(container: ast.Expr | None, index: int) -> ast.Expr:
        return ast.Index(
            at, reduce.end, container or ast.Variable(at, at, state), ast.Literal(at, at, index)
        )

    def with_accumulator(value: ast.Expr, body: ast.Expr) -> ast.Expr:
        return item(
            ast.ListComprehension(at, at, name, ast.ListLiteral(at, at, [value]), None, body), 0
        )

    result = ast.Binary(at, at, "AND", item(None, 1), predicate)
    pair = ast.ListLiteral(at, at, [ast.Variable(at, at, name), result])
    step = with_accumulator(with_accumulator(item(None, 0), reduce.body), pair)
    has_failed = ast.Unary(at, at, "NOT", item(None, 1))
    body = ast.Case(at, at, None, [has_failed], [ast.Variable(at, at, state)], step)
    first = ast.ListLiteral(at, at, [reduce.initial, ast.Literal(at, at, True)])
    return item(ast.Reduce(at, at, state, first, reduce.variable, reduce.list, body), 1)


#: The keywords that vector functions accept, by function and argument position.
_METRICS = {
    ("vector_distance", 2): (
        "EUCLIDEAN",
        "EUCLIDEAN_SQUARED",
        "MANHATTAN",
        "COSINE",
        "DOT",
        "HAMMING",
    ),
    ("vector_norm", 1): ("EUCLIDEAN", "MANHATTAN"),
}


class Atoms(Patterns, Types):
    """Parses expressions without their operators."""

    def parse_test(self, subject: ast.Expr) -> ast.Expr:
        """Parses the operators after an already parsed operand. ``Expressions`` implements it."""
        raise AssertionError(f"the expression parser implements predicates on {subject}")

    def atom(self) -> ast.Expr:
        """Parses one part of an expression, without the operators around it."""
        kind = self.kinds[self.at]
        if kind == NAME:
            special = self._word_atom() if self.uppers[self.at] in ATOM_WORDS else None
            return special or self._name_atom()
        start = self.start()
        if kind in (INTEGER, FLOAT, STRING):
            value = self.values[self.at]
            if kind == INTEGER and value == INTEGER_MAX + 1:
                self.fail(f"integer is too large: '{value}'", e.INTEGER_OVERFLOW)
            self.at += 1
            assert isinstance(value, int | float | str), "a literal token holds its value"
            number = self.literals.get(start)
            self.inlined_literals.discard(start)
            stripped = None if number is None else self.stripped
            return ast.Literal(start, self.end(), value, number, stripped)
        if kind == PARAMETER:
            self.at += 1
            return ast.Parameter(start, self.end(), str(self.values[self.at - 1]))
        if kind == BAD_NUMBER:
            self.fail(f"Invalid number '{self.values[self.at]}'", e.BAD_NUMBER)
        if self.is_op("("):
            return self._parenthesis()
        if self.is_op("["):
            return self._bracket()
        if self.is_op("{"):
            return self.map_literal()
        if self.accept_op(INTERPOLATION):
            return self._interpolation(start)
        if kind != QUOTED:
            self.fail_expected("an expression")
        return self._name_atom()

    def _interpolation(self, start: int) -> ast.Expr:
        """Parses ``s"a{x}b"``, which means ``'a' + toString(x) + 'b'``."""
        parts = [self.atom()]
        while self.accept_op("{"):
            value = self.expression()
            self.expect_op("}")
            parts += [ast.Call(value.start, value.end, "toString", [value]), self.atom()]
        self.at += 1
        whole = joined("+", parts)
        whole.start, whole.end = start, self.end()
        return whole

    def _word_atom(self) -> ast.Expr | None:
        """Parses an expression that begins with one of ``ATOM_WORDS``. Returns None if the word is only a name."""
        start, word = self.start(), self.uppers[self.at]
        if word in WORD_VALUES and not self.is_op("(", 1):
            self.at += 1
            return ast.Literal(start, self.end(), WORD_VALUES[word])
        if word == "CASE" and self._begins_case():
            return self._case()
        if word in ("EXISTS", "COUNT", "COLLECT") and self.is_op("{", 1):
            return self._subquery(word)
        if word == "EXISTS" and self.is_op("(", 1) and self.looks_like_pattern(2):
            self.at += 2
            path = self.path_pattern(allow_variable=False)
            self.expect_op(")")
            return ast.PatternPredicate(start, self.end(), path, explicit=True)
        if word in QUANTIFIERS and self.is_op("(", 1) and self.is_name(2) and self.is_word("IN", 3):
            return self._quantifier(word)
        if (
            word.endswith("REDUCE")
            and self.is_op("(", 1)
            and self.is_name(2)
            and self.is_op("=", 3)
        ):
            return self._reduce(has_predicate=word == "ALLREDUCE")
        if word == "PROPERTY_EXISTS" and self.is_op("(", 1):
            return self._property_exists()
        if word in ("SHORTESTPATH", "ALLSHORTESTPATHS") and self.is_op("(", 1):
            return self._shortest(start)
        return None

    def _shortest(self, start: int) -> ast.Expr:
        """Parses ``shortestPath(...)``, which gives a path or null, or ``allShortestPaths(...)``, a list of paths."""
        path = self.path_pattern(allow_variable=False)
        path.variable = "\0shortest"
        found = ast.PatternComprehension(
            start, self.end(), path, None, ast.Variable(start, start, "\0shortest")
        )
        if path.shortest == "all":
            return found
        return ast.Index(start, self.end(), found, ast.Literal(start, start, 0))

    def _name_atom(self) -> ast.Expr:
        start, checkpoint = self.start(), self.at
        parts = [self.expect_name("an expression")]
        # A dotted name is a function only if a parenthesis follows, as in duration.between(...).
        while self.is_op(".") and self.is_name(1):
            self.at += 2
            parts.append(str(self.values[self.at - 1]))
        if self.is_op("("):
            name = ".".join(parts)
            return self._call(GQL_NAMES.get(name.lower(), name), start)
        self.at = checkpoint + 1
        return ast.Variable(start, self.end(), parts[0])

    def _trim(self, start: int) -> ast.Expr:
        """Parses the rest of ``trim(BOTH 'x' FROM text)``."""
        name = TRIMS[self.uppers[self.at]]
        self.at += 1
        what = [] if self.is_word("FROM") else [self.expression()]
        self.expect_word("FROM")
        text = self.expression()
        self.expect_op(")")
        return ast.Call(start, self.end(), name, [text, *what])

    def _normal_form(self) -> ast.Expr | None:
        """Parses the name of a Unicode normal form, and returns None if there is none."""
        start = self.start()
        for name in NORMAL_FORMS:
            if self.accept_word(name):
                return ast.Literal(start, self.end(), name)
        return None

    def _keyword(self, function: str, position: int) -> ast.Expr | None:
        """Parses an argument that is a word, such as FLOAT32, as a string.

        Returns None if an expression is expected at this position.
        """
        start = self.start()
        if function == "normalize" and self.is_op(")", 1):
            return self._normal_form()
        if (function, position) == ("vector", 2):
            name = self.coordinate_type()
            return ast.Literal(start, self.end(), name)
        metrics = _METRICS.get((function, position), ())
        for metric in metrics:
            if self.accept_word(metric):
                return ast.Literal(start, self.end(), metric)
        if metrics:
            self.fail_expected(f"one of {', '.join(metrics)}")
        return None

    def _call(self, name: str, start: int) -> ast.Expr:
        self.expect_op("(")
        if self.accept_op("*"):
            self.expect_op(")")
            return ast.Call(start, self.end(), name, [], star=True)
        if name.lower() == "trim" and any(self.is_word(word) for word in TRIMS):
            return self._trim(start)
        distinct = self.accept_distinct()
        if not distinct:
            self.accept_all()
        arguments: list[ast.Expr] = []
        if not self.is_op(")"):
            arguments.append(self.expression())
            if name.lower() == "trim" and self.accept_word("FROM"):
                text = self.expression()
                self.expect_op(")")
                return ast.Call(start, self.end(), TRIMS["BOTH"], [text, *arguments])
            while self.accept_op(","):
                arguments.append(self._keyword(name.lower(), len(arguments)) or self.expression())
        self.expect_op(")")
        return ast.Call(start, self.end(), name, arguments, distinct)

    def _parenthesis(self) -> ast.Expr:
        start = self.start()
        if self.looks_like_pattern(0):
            return ast.PatternPredicate(start, 0, self.path_pattern(allow_variable=False))
        self.expect_op("(")
        inner = self.expression()
        self.expect_op(")")
        inner.start, inner.end = start, self.end()
        return inner

    def _bracket(self) -> ast.Expr:
        start = self.start()
        if self.is_name(1) and self.is_word("IN", 2):
            comprehension = self._list_comprehension()
            if comprehension is not None:
                return comprehension
        if self.looks_like_pattern(1) or (
            self.is_name(1) and self.is_op("=", 2) and self.looks_like_pattern(3)
        ):
            return self._pattern_comprehension()
        self.expect_op("[")
        items = [] if self.is_op("]") else self.comma_separated(self.expression)
        self.expect_op("]")
        return ast.ListLiteral(start, self.end(), items)

    def _list_comprehension(self) -> ast.Expr | None:
        """Parses ``[x IN list WHERE .. | ..]``.

        Returns None if it is a list instead, whose first element is a test such as ``x IN list``.
        """
        start, checkpoint = self.start(), self.at
        self.at += 1
        variable = self.expect_name()
        self.at += 1
        source = self.expression()
        if not (self.is_word("WHERE") or self.is_op("|") or self.is_op("]")):
            self.at = checkpoint
            return None
        where = self._comprehension_where(variable, is_pattern=False)
        projection = self.expression() if self.accept_op("|") else None
        self.expect_op("]")
        return ast.ListComprehension(start, self.end(), variable, source, where, projection)

    def _comprehension_where(self, variable: str | None, is_pattern: bool) -> ast.Expr | None:
        """Parses the WHERE of a comprehension.

        In ``WHERE x:A | x.y`` the bar may join two labels or end the WHERE. It joins them if the
        text can be parsed that way, unless the comprehension's own variable follows the bar.

        So the condition is parsed with every bar as a joining one first. If that fails, the last
        such bar is marked as ending the WHERE, and the condition is parsed again.
        """
        if not self.accept_word("WHERE"):
            return None
        checkpoint, depth = self.at, self.depth
        while True:
            self.at, self.depth, self.joining_bars = checkpoint, depth, []
            try:
                where = self.expression()
                ends = self.is_op("|") or (self.is_op("]") and not is_pattern)
                if ends and not self._is_used_after_bar(variable, checkpoint):
                    return where
            except CypherError:
                if not self.joining_bars:
                    raise
            if not self.joining_bars:
                return where
            # Treating the last bar as a label operator caused a syntax error.
            self.ending_bars.add(self.joining_bars[-1])

    def _is_used_after_bar(self, variable: str | None, position: int) -> bool:
        """Returns whether the variable follows the last joining bar.

        A bar inside brackets of the condition cannot end the WHERE, so the result is false for it.
        """
        if not self.joining_bars:
            return False
        bar = self.joining_bars[-1]
        marks = [self.uppers[at] for at in range(position, bar) if self.kinds[at] == OPERATOR]
        is_inside = sum((mark in ("(", "[", "{")) - (mark in (")", "]", "}")) for mark in marks) > 0
        return not is_inside and self.kinds[bar + 1] != STRING and self.values[bar + 1] == variable

    def _pattern_comprehension(self) -> ast.Expr:
        start = self.start()
        self.expect_op("[")
        path = self.path_pattern(allow_variable=True)
        where = self._comprehension_where(None, is_pattern=True)
        self.expect_op("|")
        projection = self.expression()
        self.expect_op("]")
        return ast.PatternComprehension(start, self.end(), path, where, projection)

    def map_literal(self) -> ast.MapLiteral:
        start = self.start()
        keys: list[str] = []
        values: list[ast.Expr] = []
        self.enter()
        self.expect_op("{")
        if not self.is_op("}"):
            while True:
                keys.append(self.expect_name("a property key"))
                self.expect_op(":")
                values.append(self.expression())
                if not self.accept_op(","):
                    break
        self.expect_op("}")
        self.leave()
        return ast.MapLiteral(start, self.end(), keys, values)

    def _begins_case(self) -> bool:
        """Returns whether the word begins a CASE expression. Otherwise it is a variable with this name."""
        if self.is_word("WHEN", 1) or self.is_word("WHEN", 2):
            return not self.is_op(".", 2)
        if self.is_op("+", 1) or self.is_op("-", 1):
            # `case - 1` is a subtraction, unless a WHEN follows somewhere in the text.
            return self.at < self._last_when
        return self.begins_operand(1)

    @cached_property
    def _last_when(self) -> int:
        """The position of the last WHEN in the text, or -1."""
        return max((at for at, upper in enumerate(self.uppers) if upper == "WHEN"), default=-1)

    def _case(self) -> ast.Expr:
        """Parses ``CASE [subject] WHEN ... THEN ... END``, and its extended forms ``WHEN 1, 2`` and ``WHEN > 3``.

        An extended form becomes ``[s IN [subject] | CASE WHEN s = 1 OR s = 2 THEN ... END][0]``, so
        that the subject is evaluated once.
        """
        start = self.start()
        self.expect_word("CASE")
        subject = None if self.is_word("WHEN") else self.expression()
        name = "" if subject is None else self._subject_name
        branches: list[list[_When]] = []
        thens: list[ast.Expr] = []
        while self.accept_word("WHEN"):
            branches.append(self._whens(name))
            self.expect_word("THEN")
            thens.append(self.expression())
        if not branches:
            self.fail_expected("WHEN")
        otherwise = self.expression() if self.accept_word("ELSE") else None
        self.expect_word("END")
        end = self.end()
        if subject is None or all(len(whens) == 1 and not whens[0].is_test for whens in branches):
            values = [when.value for (when,) in branches]
            return ast.Case(start, end, subject, values, thens, otherwise)
        tests = [_any_of(whens, name) for whens in branches]
        searched = ast.Case(start, end, None, tests, thens, otherwise)
        source = ast.ListLiteral(subject.start, subject.end, [subject])
        found = ast.ListComprehension(start, end, name, source, None, searched)
        return ast.Index(start, end, found, ast.Literal(start, start, 0))

    def _whens(self, subject: str) -> list[_When]:
        """Parses the conditions between WHEN and THEN.

        Without a subject this is one condition. With a subject it is one or several values and
        tests, separated by commas.
        """
        found: list[_When] = []
        while not found or (subject and self.accept_op(",")):
            if subject and self._begins_test():
                left = ast.Variable(self.start(), self.start(), subject)
                found.append(_When(self.parse_test(left), is_test=True))
            else:
                found.append(_When(self.expression(), is_test=False))
        return found

    def _begins_test(self) -> bool:
        """Returns whether an operator follows whose left side is the subject.

        A word such as CONTAINS may also be the name of a variable. The next token decides.
        """
        word = self.uppers[self.at]
        if word in COMPARISONS or word == "=~":
            return True
        is_name = self.uppers[self.at + 1] in ("THEN", ",", ".", "[", "(")
        return word in ("IS", "CONTAINS", "STARTS", "ENDS") and not is_name

    @cached_property
    def _subject_name(self) -> str:
        """The name of the variable for the subject of an extended CASE. It does not occur in the text."""
        return self._free_name("subject")

    @cached_property
    def _sum_names(self) -> tuple[str, str]:
        """The two variables of a reduce() that replaces a long run: the result so far, and the next operand."""
        return self._free_name("sum"), self._free_name("next")

    def _free_name(self, name: str) -> str:
        """Returns a name that does not occur in the text."""
        while name in self.text:
            name += "_"
        return name

    def chain_operands(self, operands: list[ast.Expr], operators: list[str]) -> ast.Expr:
        """Joins operands from the left, as in ``a + b - c``. ``operators[i]`` precedes ``operands[i + 1]``.

        Two thousand additions would become a tree that is two thousand levels deep. So a long run
        of one operator becomes ``reduce(sum = a, next IN [b, c, ...] | sum + next)``, which means
        the same and is flat.
        """
        left, at, links = operands[0], 0, 0
        for operator, run in groupby(operators):
            length = len(list(run))
            run_operands = operands[at + 1 : at + length + 1]
            at += length
            if operator == "||":
                # A short chain stays nested, so that its prefix can match a projected expression.
                for group in (
                    [run_operands] if length > RUN_MAX else [[right] for right in run_operands]
                ):
                    left = ast.Call(left.start, group[-1].end, CONCATENATE, [left, *group])
                    links += 1
            elif length > RUN_MAX:
                left = self._fold_run(left, operator, run_operands)
                links += 1
            else:
                for right in run_operands:
                    left = ast.Binary(left.start, right.end, operator, left, right)
                links += length
        self.check_chain(links)
        return left

    def _fold_run(self, first: ast.Expr, operator: str, rest: list[ast.Expr]) -> ast.Expr:
        """Returns the reduce() that replaces a long run of one operator."""
        start, end = first.start, rest[-1].end
        total, following = self._sum_names
        items = ast.ListLiteral(rest[0].start, end, rest)
        both = ast.Variable(start, start, total), ast.Variable(start, start, following)
        body = ast.Binary(start, start, operator, *both)
        return ast.Reduce(start, end, total, first, following, items, body)

    def _quantifier(self, word: str) -> ast.Expr:
        start = self.start()
        self.at += 2
        variable = self.expect_name()
        self.expect_word("IN")
        source = self.expression()
        self.expect_word("WHERE")
        where = self.expression()
        self.expect_op(")")
        return ast.Quantifier(start, self.end(), word.lower(), variable, source, where)

    def _reduce(self, *, has_predicate: bool) -> ast.Expr:
        start = self.start()
        self.at += 2
        accumulator = self.expect_name()
        self.expect_op("=")
        initial = self.expression()
        self.expect_op(",")
        variable = self.expect_name()
        self.expect_word("IN")
        source = self.expression()
        self.expect_op("|")
        body = self.expression()
        predicate = None
        if has_predicate:
            self.expect_op(",")
            predicate = self.expression()
        self.expect_op(")")
        reduce = ast.Reduce(start, self.end(), accumulator, initial, variable, source, body)
        return reduce if predicate is None else _all_reduce(reduce, predicate, self._sum_names[0])

    def _property_exists(self) -> ast.Expr:
        """Parses ``PROPERTY_EXISTS(n, key)``, which is null if ``n`` is."""
        start = self.start()
        self.at += 2
        at, name = self.start(), self.expect_name("a variable")
        self.expect_op(",")
        value = ast.Property(at, at, ast.Variable(at, at, name), self.expect_name("a property key"))
        self.expect_op(")")
        tests = [
            ast.Unary(at, at, "IS NOT NULL", operand)
            for operand in (ast.Variable(at, at, name), value)
        ]
        return ast.Case(start, self.end(), None, [tests[0]], [tests[1]], None)

    def _subquery(self, word: str) -> ast.Expr:
        start = self.start()
        self.at += 1
        self.expect_op("{")
        self.enter()
        query = self.subquery_body()
        self.leave()
        self.expect_op("}")
        return ast.Subquery(start, self.end(), word.lower(), query)

    def subquery_body(self) -> ast.Query:
        """Parses the inside of EXISTS { }, COUNT { } or COLLECT { }. ``query.Parser`` implements it."""
        raise AssertionError("implemented by the query parser")

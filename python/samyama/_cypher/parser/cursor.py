"""The parser's position in the tokens: looking ahead, accepting tokens, and reporting syntax errors."""

from collections.abc import Callable
from typing import NoReturn

from samyama._cypher import ast
from samyama._cypher import errors as e
from samyama._cypher.errors import CypherError, Problem, did_you_mean
from samyama._cypher.lexer import EOF, INTERPOLATION, NAME, OPERATOR, QUOTED, TYPOGRAPHIC, Tokens

__all__ = ["CHAIN_MAX", "DEPTH_MAX", "Cursor"]


#: The maximum nesting depth of expressions, maps and subqueries. `(` counts as one level and `{a: ` as two.
DEPTH_MAX = 1_500
#: The maximum number of operators in a row that cannot be combined, such as `- 1 + 2 - 3` or `.a.b.c`.
CHAIN_MAX = 2_000
#: The keywords that an error message suggests for a misspelled word.
KEYWORDS = [
    "MATCH",
    "OPTIONAL",
    "RETURN",
    "WITH",
    "UNWIND",
    "CREATE",
    "MERGE",
    "SET",
    "REMOVE",
    "DELETE",
    "DETACH",
    "CALL",
    "YIELD",
    "WHERE",
    "ORDER",
    "BY",
    "SKIP",
    "LIMIT",
    "UNION",
    "ALL",
    "FOREACH",
    "LOAD",
    "DISTINCT",
    "AND",
    "OR",
    "XOR",
    "NOT",
    "IN",
    "STARTS",
    "ENDS",
    "CONTAINS",
    "IS",
    "NULL",
    "CASE",
    "WHEN",
    "THEN",
    "ELSE",
    "END",
    "EXISTS",
    "SHOW",
    "DROP",
]
#: Operators with which an expression can begin.
_FIRST_SET = ("(", "[", "{", "-", "+", "$", INTERPOLATION)
#: Keywords that can directly follow an expression.
_FOLLOW_SET = frozenset(
    [
        *("AND", "OR", "XOR", "IN", "IS", "STARTS", "ENDS", "CONTAINS", "AS", "WHEN", "THEN"),
        *("ELSE", "END", "ASC", "ASCENDING", "DESC", "DESCENDING", "ORDER", "SKIP", "OFFSET"),
        *("LIMIT", "WHERE", "UNION", "RETURN", "WITH", "MATCH", "OPTIONAL", "UNWIND", "CREATE"),
        *("MERGE", "SET", "REMOVE", "DELETE", "DETACH", "CALL", "FOREACH", "FROM", "NEXT"),
    ]
)


class Cursor:
    """The base class of the parser."""

    def __init__(self, tokens: Tokens, literals: dict[int, int]) -> None:
        self.text = tokens.text
        self.kinds, self.values, self.uppers = tokens.kinds, tokens.values, tokens.uppers
        self.starts, self.ends = tokens.starts, tokens.ends
        self.literals = literals  # the numbers of the stripped literals, by their start
        self.stripped = ast.StrippedLiterals()
        #: The starts of the stripped literals that have not become expressions. Their values are part of the plan.
        self.inlined_literals = set(literals)
        #: The token ranges of the result columns that are named by their text.
        self.unaliased_columns: set[range] = set()
        self.at = 0
        self.depth = 0
        #: In a comprehension such as ``[x IN l WHERE x:A | x.y]`` a `|` may join two labels or end
        #: the WHERE. These are the positions of those that end it, and of those that were read as
        #: joining two labels or types.
        self.ending_bars: set[int] = set()
        self.joining_bars: list[int] = []

    # ------------------------------------------------------------------------------------------- looking ahead

    def start(self) -> int:
        """Returns the position where the next token starts."""
        return self.starts[self.at]

    def end(self) -> int:
        """Returns the position where the last accepted token ends."""
        return self.ends[self.at - 1] if self.at else 0

    def is_word(self, word: str, ahead: int = 0) -> bool:
        """Compares a token with a keyword in upper case.

        ``ahead`` is at most ``LOOKAHEAD_MAX``. Only names have letters in ``uppers``, so the kind of
        the token need not be checked.
        """
        return self.uppers[self.at + ahead] == word

    def is_words(self, *words: str) -> bool:
        return self.uppers[self.at : self.at + len(words)] == list(words)

    def is_op(self, operator: str, ahead: int = 0) -> bool:
        """Compares a token with an operator. ``ahead`` is at most ``LOOKAHEAD_MAX``."""
        return self.uppers[self.at + ahead] == operator

    def begins_operand(self, ahead: int) -> bool:
        """Returns whether an expression can begin at the token ``ahead``.

        If not, a word such as NOT before it is the name of a variable. Examples are
        ``WHERE not IN [1]`` and ``RETURN not AS x``. In ``NOT in.x`` and ``NOT end`` the second
        word is the variable.
        """
        position = self.at + ahead
        kind, upper = self.kinds[position], self.uppers[position]
        if kind == OPERATOR:
            return upper in _FIRST_SET
        if kind != NAME or upper not in _FOLLOW_SET:
            return kind != EOF
        # A word such as IN is a variable here if the token after it can follow an expression.
        following = position + 1
        if self.kinds[following] == OPERATOR:
            return self.uppers[following] not in _FIRST_SET
        return self.kinds[following] == EOF or self.uppers[following] in _FOLLOW_SET

    def is_joining_bar(self) -> bool:
        """Returns whether the next token is a `|` that joins labels or types, as far as is known yet."""
        return self.is_op("|") and self.at not in self.ending_bars

    # ----------------------------------------------------------------------------------------------- accepting

    def accept_word(self, word: str) -> bool:
        if self.uppers[self.at] == word:
            self.at += 1
            return True
        return False

    def accept_words(self, *words: str) -> bool:
        """Accepts all of the words or none."""
        if self.is_words(*words):
            self.at += len(words)
            return True
        return False

    def accept_distinct(self) -> bool:
        """Accepts DISTINCT if an expression or `*` follows. Otherwise it is the name of a variable."""
        is_keyword = self.uppers[self.at] == "DISTINCT" and (
            self.is_op("*", 1) or self.begins_operand(1)
        )
        self.at += is_keyword
        return is_keyword

    def accept_all(self) -> None:
        """Accepts the ALL that is the opposite of DISTINCT. ``all + 1`` is a sum, and ``all(x IN`` a predicate."""
        if self.uppers[self.at] == "ALL" and self.uppers[self.at + 1] not in ("+", "-", "[", "{"):
            is_predicate = self.is_op("(", 1) and self.is_name(2) and self.is_word("IN", 3)
            self.at += self.begins_operand(1) and not is_predicate

    accept_op = accept_word

    def comma_separated[T](self, parse_item: Callable[[], T]) -> list[T]:
        items = [parse_item()]
        while self.accept_op(","):
            items.append(parse_item())
        return items

    def check_sign(self) -> None:
        """Rejects a typographic dash or angle bracket, which is accepted in patterns only."""
        sign = self.values[self.at]
        if sign in TYPOGRAPHIC:
            message = f"Invalid character '{sign}' (U+{ord(str(sign)):04X}): write '{TYPOGRAPHIC[str(sign)]}'"
            self.fail(message, e.INVALID_CHARACTER)

    def expect_word(self, *words: str) -> None:
        for word in words:
            if not self.accept_word(word):
                self.fail_expected(word)

    def expect_op(self, operator: str) -> None:
        if not self.accept_op(operator):
            self.fail_expected(f"'{operator}'")

    def expect_name(self, what: str = "a name") -> str:
        kind = self.kinds[self.at]
        if kind != NAME and kind != QUOTED:
            self.fail_expected(what)
        self.at += 1
        return str(self.values[self.at - 1])

    def is_name(self, ahead: int = 0) -> bool:
        return self.kinds[self.at + ahead] in (NAME, QUOTED)

    # -------------------------------------------------------------------------------------------------- errors

    def fail_expected(self, what: str) -> NoReturn:
        """Reports what was expected here instead of the next token, with a hint if that is a misspelled keyword."""
        kind = self.kinds[self.at]
        found = (
            "end of input" if kind == EOF else f"'{self.text[self.start() : self.ends[self.at]]}'"
        )
        hint = did_you_mean(self.uppers[self.at], KEYWORDS) if kind == NAME else ""
        self.fail(f"Invalid input {found}: expected {what}{hint}")

    def fail(
        self, message: str, problem: Problem = e.UNEXPECTED_SYNTAX, at: int | None = None
    ) -> NoReturn:
        """Reports an error at ``at``, or at the next token."""
        raise CypherError(self.text, self.start() if at is None else at, message, problem)

    def enter(self) -> None:
        self.depth += 1
        if self.depth > DEPTH_MAX:
            self.fail(
                f"The query nests more than {DEPTH_MAX} levels deep; split it into several clauses",
                e.NESTED_TOO_DEEP,
            )

    def leave(self) -> None:
        self.depth -= 1

    def check_chain(self, links: int) -> None:
        """Rejects a chain that is too long, because it becomes a tree that is as deep as the chain is long."""
        if links > CHAIN_MAX:
            self.fail(
                f"More than {CHAIN_MAX} operators in a row; split the expression with WITH",
                e.NESTED_TOO_DEEP,
            )

"""Compilation errors.

An error's text has Neo4j's layout: the message, the position, the line of the query, and a caret
under the error.

Every kind of error is one :class:`Problem` in the table below. Code that finds an error names its
problem and writes only the message.
"""

import difflib
from collections.abc import Iterable
from itertools import takewhile
from operator import eq
from typing import NamedTuple

from samyama._base import codes
from samyama._cypher.passwords import may_set_password

__all__ = ["CypherError", "Problem", "did_you_mean"]


class Problem(NamedTuple):
    """A kind of error."""

    #: The name of the error in the openCypher TCK, the conformance test suite, for example
    #: ``UndefinedVariable``.
    detail: str
    #: The status code of the GQL standard.
    gql_status: str
    #: The class of the error in the TCK.
    error_type: str = "SyntaxError"
    #: Neo4j's error code, which drivers read.
    code: str = codes.SYNTAX_ERROR


# Text and grammar.
UNEXPECTED_SYNTAX = Problem("UnexpectedSyntax", "42I06")
INVALID_CHARACTER = Problem("InvalidUnicodeCharacter", "42I06")
BAD_UNICODE_ESCAPE = Problem("InvalidUnicodeLiteral", "42I19")
UNCLOSED_STRING = Problem("UnexpectedSyntax", "42I19")
UNCLOSED_COMMENT = Problem("UnexpectedSyntax", "42I02")
BAD_NAME = Problem("UnexpectedSyntax", "42I11")
BAD_NUMBER = Problem("InvalidNumberLiteral", "42I07")
INTEGER_OVERFLOW = Problem("IntegerOverflow", "22003")
FLOAT_OVERFLOW = Problem("FloatingPointOverflow", "22003")
BAD_RELATIONSHIP_PATTERN = Problem("InvalidRelationshipPattern", "42I06")
NESTED_TOO_DEEP = Problem("NestingTooDeep", "51N37")
TOO_MANY_VARIABLES = Problem("TooManyVariables", "51N37")
TOO_MANY_COMBINATIONS = Problem("TooManyCombinations", "51N37")
NOT_SUPPORTED = Problem("NotSupported", "51N26")
BAD_OPTION = Problem("InvalidOption", "42I06", code=codes.ARGUMENT_ERROR)

# Variables.
UNDEFINED_VARIABLE = Problem("UndefinedVariable", "42N62")
INACCESSIBLE_VARIABLE = Problem("UndefinedVariable", "42N44")
NEW_VARIABLE_IN_PREDICATE = Problem("UndefinedVariable", "42N29")
OUT_OF_PATTERN = Problem("UndefinedVariable", "42I21")
CREATED_IN_SAME_CLAUSE = Problem("UndefinedVariable", "42I58")
ALREADY_BOUND = Problem("VariableAlreadyBound", "42N59")
SHADOWED_VARIABLE = Problem("VariableAlreadyBound", "42N07")
ALREADY_BOUND_NODE = Problem("VariableAlreadyBound", "42N78")
TYPE_CONFLICT = Problem("VariableTypeConflict", "22N27")
DUPLICATE_RELATIONSHIP = Problem("RelationshipUniquenessViolation", "42N68")

# Types of values.
WRONG_TYPE = Problem("InvalidArgumentType", "22N01")
NO_PROPERTIES = Problem("InvalidArgumentType", "22N01", "TypeError")
NEGATIVE_COUNT = Problem("NegativeIntegerArgument", "22N02")
NOT_CONSTANT = Problem("NonConstantExpression", "42N28")

# Functions and procedures.
UNKNOWN_FUNCTION = Problem("UnknownFunction", "42N48")
WRONG_ARGUMENT_COUNT = Problem("InvalidNumberOfArguments", "42I13")
DISTINCT_NOT_AGGREGATING = Problem("UnexpectedSyntax", "42I27")
PROCEDURE_NOT_FOUND = Problem(
    "ProcedureNotFound", "42N08", "ProcedureError", codes.PROCEDURE_NOT_FOUND
)
MISSING_PARAMETER = Problem(
    "MissingParameter", "42N51", "ParameterMissing", codes.PARAMETER_MISSING
)
NO_PARENTHESES = Problem("InvalidArgumentPassingMode", "42N36")
UNKNOWN_COLUMN = Problem("UndefinedVariable", "42N50")
YIELD_MISSING = Problem("UndefinedVariable", "42N25")
YIELD_STAR_INSIDE = Problem("UnexpectedSyntax", "42I43")
YIELD_OF_VOID = Problem("UnexpectedSyntax", "42I42")

# Aggregation.
MISPLACED_AGGREGATE = Problem("InvalidAggregation", "42I24")
AGGREGATE_NOT_PROJECTED = Problem("InvalidAggregation", "42N23")
AGGREGATE_NESTED = Problem("NestedAggregation", "22N34")
AGGREGATE_OF_RANDOM = Problem("NonConstantExpression", "22N32")
AMBIGUOUS_GROUPING = Problem("AmbiguousAggregationExpression", "42I18")

# Projections and the order of clauses.
NO_ALIAS = Problem("NoExpressionAlias", "42N39")
DUPLICATE_COLUMN = Problem("ColumnNameConflict", "42N38")
NOTHING_TO_RETURN = Problem("NoVariablesInScope", "42I37")
COLUMN_MISMATCH = Problem("DifferentColumnsInUnion", "42N39")
MIXED_UNION = Problem("InvalidClauseComposition", "42I40")
CLAUSE_AFTER_RETURN = Problem("InvalidClauseComposition", "42I38")
WRITE_IN_EXPRESSION = Problem("InvalidClauseComposition", "42N57")
NO_END = Problem("UnexpectedSyntax", "42N71")
ONE_COLUMN = Problem("UnexpectedSyntax", "42N22")
NESTED_BATCHES = Problem("InvalidClauseComposition", "42N58")
STATUS_WITHOUT_ERROR_MODE = Problem("UnexpectedSyntax", "42I36")
WRITES_ONLY = Problem("InvalidClauseComposition", "42I01")
BAD_IMPORT = Problem("UnexpectedSyntax", "42I28")

# Graphs.
MISPLACED_USE = Problem("InvalidClauseComposition", "42N73")
NESTED_GRAPH_MISMATCH = Problem("InvalidClauseComposition", "42N74")
MISPLACED_GRAPH_FUNCTION = Problem("UnexpectedSyntax", "42N75")
NO_GRAPH_SELECTED = Problem("", "42NA1", "SyntaxError", codes.UNSUPPORTED_OPERATION_ERROR)

# Patterns and updates.
PARAMETER_MAP = Problem("InvalidParameterUse", "42N32")
ONE_TYPE = Problem("NoSingleRelationshipType", "42I14")
NO_DIRECTION = Problem("RequiresDirectedRelationship", "42I56")
VARIABLE_LENGTH = Problem("CreatingVarLength", "42I41")
SELECTOR_NOT_ALONE = Problem("UnexpectedSyntax", "42I45")
PATTERN_AS_VALUE = Problem("UnexpectedSyntax", "42I34")
DELETE_OF_LABEL = Problem("InvalidDelete", "42I26")


class CypherError(Exception):
    """Raised when a statement does not compile.

    ``error_type``, ``phase`` and ``detail`` are the names that the openCypher TCK uses; ``code`` is
    Neo4j's. ``summary`` is the message without the position. ``offset`` counts characters from 0,
    ``line`` and ``column`` count from 1.
    """

    phase = "compile time"

    def __init__(self, text: str, offset: int, message: str, problem: Problem) -> None:
        offset = min(offset, len(text))
        self.offset = offset
        self.line = text.count("\n", 0, offset) + 1
        self.column = offset - text.rfind("\n", 0, offset)
        self.summary = message
        self.problem = problem
        self.detail, self.gql_status, self.error_type, self.code = problem
        self._text = text
        super().__init__(problem.code)

    @property
    def message(self) -> str:
        """What the client is shown. It quotes nothing of a statement that may contain a password."""
        text, offset = self._text, self.offset
        location = f"(line {self.line}, column {self.column} (offset: {offset}))"
        if may_set_password(text):
            before, quote, rest = self.summary.partition("'")
            # The longest prefix of the rest that occurs in the statement and is followed by a quote.
            common = sum(takewhile(bool, map(eq, rest, text[offset:], strict=False)))
            length = rest.rfind("'", 0, common + 1)
            return f"{before}{quote}{'***' + rest[length:] if length > 0 else rest} {location}"
        source = text[offset - self.column + 1 :].partition("\n")[0]
        return f'{self.summary} {location}\n"{source}"\n{" " * self.column}^'

    def __str__(self) -> str:
        return self.message


#: The similarity threshold: twice the number of common characters, divided by the combined length of both words.
_SIMILARITY = 0.7
#: The range of length ratios within which two words can reach the threshold.
_LENGTHS = _SIMILARITY / (2 - _SIMILARITY), (2 - _SIMILARITY) / _SIMILARITY
#: Comparison time is at least quadratic in the length, and nobody types longer names.
_NAME_CHARACTERS_MAX = 100


def did_you_mean(name: str, known: Iterable[str]) -> str:
    """Returns ``. Did you mean `x`?`` for the known name that is most similar to ``name``, or an empty string.

    Names are compared without regard to case, and the known name is shown as it is written.
    """
    if len(name) > _NAME_CHARACTERS_MAX:
        return ""
    # Comparing lengths first is cheap and excludes most words.
    min_length, max_length = len(name) * _LENGTHS[0], len(name) * _LENGTHS[1]
    by_lower = {
        candidate.lower(): candidate
        for candidate in known
        if min_length <= len(candidate) <= max_length
    }
    near = difflib.get_close_matches(name.lower(), by_lower, 1, _SIMILARITY)
    return f". Did you mean `{by_lower[near[0]]}`?" if near and by_lower[near[0]] != name else ""

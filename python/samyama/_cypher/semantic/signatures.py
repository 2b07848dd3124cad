"""The table of all functions: their arguments with types, their results, and a description of each.

The semantic analysis checks calls against this table. SHOW FUNCTIONS and the reference page print
it, and a test compares it with the functions that the executor implements.

Each function is one line: ``name | category | arguments | result | description``. An argument that is optional has its
default value. A sixth cell gives the volatility (:class:`Volatility`), and what the function reads of the graph when
its argument is an entity (:class:`Reads`). The planner moves a call, shares its result or looks it up in an index only
if the value is the same for every row, and separates a call that reads from a write clause.

The functions in the ``functions`` directory have a body in Cypher, which the planner inlines at each call.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from enum import Enum
from pathlib import Path

from samyama._cypher.definitions import read_definitions
from samyama._cypher.procedures.signature import Procedure
from samyama._cypher.semantic.types import ANY, LIST, NUMBER, Type, accepted_type, list_of, parse

__all__ = [
    "AGGREGATES",
    "BY_NAME",
    "CSV_POSITION",
    "DEFINED",
    "FUNCTIONS",
    "VOLATILE_FUNCTIONS",
    "READS",
    "Argument",
    "Function",
    "Reads",
    "Volatility",
    "find",
    "function_of",
]

_TABLE = r"""
avg | Aggregating | input :: INTEGER, FLOAT or DURATION | INTEGER, FLOAT or DURATION | Average of values.
collect | Aggregating | input :: ANY | LIST<ANY> | List of all values that are not null.
count | Aggregating | input :: ANY | INTEGER | Number of values that are not null; count(*) counts rows.
max | Aggregating | input :: ANY | ANY | Greatest value, using ORDER BY ordering.
min | Aggregating | input :: ANY | ANY | Least value, using ORDER BY ordering.
percentileCont | Aggregating | input :: FLOAT, percentile :: FLOAT | FLOAT | Percentile, with linear interpolation.
percentileDisc | Aggregating | input :: FLOAT, percentile :: FLOAT | FLOAT | Percentile, the nearest value.
stDev | Aggregating | input :: FLOAT | FLOAT | Standard deviation of a sample.
stDevP | Aggregating | input :: FLOAT | FLOAT | Standard deviation of a whole population.
sum | Aggregating | input :: INTEGER, FLOAT or DURATION | INTEGER, FLOAT or DURATION | Sum of values.
apoc.coll.avg | List | coll :: LIST<ANY> | FLOAT | Average of numbers; null for an empty list.
apoc.coll.contains | List | coll :: LIST<ANY>, value :: ANY | BOOLEAN | Whether the list contains the value; false for null.
apoc.coll.indexOf | List | coll :: LIST<ANY>, value :: ANY | INTEGER | Zero-based index of the first occurrence, or -1.
apoc.coll.intersection | List | list1 :: LIST<ANY>, list2 :: LIST<ANY> | LIST<ANY> | Distinct elements that are in both lists.
apoc.coll.max | List | values :: LIST<ANY> | ANY | Greatest value that is not null.
apoc.coll.min | List | values :: LIST<ANY> | ANY | Least value that is not null.
apoc.coll.pairs | List | list :: LIST<ANY> | LIST<ANY> | Pairs each element with the next; the last with null.
apoc.coll.pairsMin | List | list :: LIST<ANY> | LIST<ANY> | Pairs each element with the next.
apoc.coll.removeAll | List | list1 :: LIST<ANY>, list2 :: LIST<ANY> | LIST<ANY> | The first list without the elements of the second.
apoc.coll.runningTotal | List | list :: LIST<ANY> | LIST<ANY> | Cumulative sums; null for an empty list.
apoc.coll.sort | List | coll :: LIST<ANY> | LIST<ANY> | Sorted using ORDER BY ordering.
apoc.coll.subtract | List | list1 :: LIST<ANY>, list2 :: LIST<ANY> | LIST<ANY> | Distinct elements of the first list that are not in the second.
apoc.coll.sum | List | coll :: LIST<ANY> | FLOAT | Sum of numbers; null for an empty list.
apoc.coll.union | List | list1 :: LIST<ANY>, list2 :: LIST<ANY> | LIST<ANY> | Distinct elements that are in either list.
apoc.coll.unionAll | List | list1 :: LIST<ANY>, list2 :: LIST<ANY> | LIST<ANY> | Concatenation of two lists.
apoc.coll.flatten | List | coll :: LIST<ANY>, recursive = false :: BOOLEAN | LIST<ANY> | Flattens nested lists.
apoc.coll.toSet | List | coll :: LIST<ANY> | LIST<ANY> | Removes duplicates, keeping the first occurrence.
keys | List | input :: NODE, RELATIONSHIP or MAP | LIST<STRING> | Names of all properties. | PROPERTIES
labels | List | input :: NODE | LIST<STRING> | Labels of a node. | LABELS
nodes | List | input :: PATH | LIST<NODE> | Nodes of a path.
relationships | List | input :: PATH | LIST<RELATIONSHIP> | Relationships of a path.
range | List | start :: INTEGER, end :: INTEGER, step = 1 :: INTEGER | LIST<INTEGER> | Integers, both ends included.
reverse | List | input :: LIST<ANY> or STRING | LIST<ANY> or STRING | Reverses a list or string.
tail | List | input :: LIST<ANY> | LIST<ANY> | All but the first element.
toBooleanList | List | input :: LIST<ANY> | LIST<BOOLEAN> | Converts each element to Boolean; null where that is not possible.
toFloatList | List | input :: LIST<ANY> or VECTOR | LIST<FLOAT> | Converts each element to Float; null where that is not possible.
toIntegerList | List | input :: LIST<ANY> or VECTOR | LIST<INTEGER> | Converts each element to Integer; null where that is not possible.
toStringList | List | input :: LIST<ANY> | LIST<STRING> | Converts each element to String; null where that is not possible.
e | Logarithmic | | FLOAT | Base of the natural logarithm.
exp | Logarithmic | input :: FLOAT | FLOAT | e to the power of a number.
log | Logarithmic | input :: FLOAT | FLOAT | Natural logarithm.
log10 | Logarithmic | input :: FLOAT | FLOAT | Common logarithm.
sqrt | Logarithmic | input :: FLOAT | FLOAT | Square root.
abs | Numeric | input :: INTEGER or FLOAT | INTEGER or FLOAT | Absolute value.
ceil | Numeric | input :: FLOAT | FLOAT | Rounds up.
floor | Numeric | input :: FLOAT | FLOAT | Rounds down.
isNaN | Numeric | input :: INTEGER or FLOAT | BOOLEAN | Whether it is not a number.
rand | Numeric | | FLOAT | Random number from 0 up to 1. | ROW
round | Numeric | value :: FLOAT, precision = 0 :: INTEGER or FLOAT, mode = 'HALF_UP' :: STRING | FLOAT | Rounded.
sign | Numeric | input :: INTEGER or FLOAT | INTEGER | -1, 0 or 1.
all | Predicate | variable IN list WHERE predicate | BOOLEAN | Whether the predicate holds for all elements.
any | Predicate | variable IN list WHERE predicate | BOOLEAN | Whether the predicate holds for any element.
none | Predicate | variable IN list WHERE predicate | BOOLEAN | Whether the predicate holds for no element.
single | Predicate | variable IN list WHERE predicate | BOOLEAN | Whether the predicate holds for exactly one element.
exists | Predicate | input :: ANY | BOOLEAN | Whether a pattern has a match, or a property is not null.
apoc.util.validatePredicate | Predicate | predicate :: BOOLEAN, message :: STRING, params :: LIST<ANY> | BOOLEAN | Raises an error if the predicate is true or null; otherwise returns true.
isEmpty | Predicate | input :: LIST<ANY>, MAP or STRING | BOOLEAN | Whether it has no elements.
coalesce | Scalar | input :: ANY | ANY | The first value that is not null.
apoc.any.property | Scalar | entity :: ANY, key :: STRING | ANY | A property of a node, relationship or map, including virtual entities. | LABELS, PROPERTIES, RELATIONSHIPS
apoc.create.vNode | Scalar | labels :: LIST<STRING>, props = {} :: MAP | NODE | A virtual node, which is not stored in the graph. | ROW
apoc.create.vRelationship | Scalar | from :: NODE, relType :: STRING, props :: MAP, to :: NODE | RELATIONSHIP | A virtual relationship, which is not stored in the graph. | ROW
apoc.convert.fromJsonList | Scalar | list :: STRING | LIST<ANY> | Parses a JSON list.
apoc.convert.fromJsonMap | Scalar | map :: STRING | MAP | Parses a JSON object.
apoc.convert.toJson | Scalar | value :: ANY | STRING | A value as JSON; nodes and relationships with labels, type and properties. | LABELS, PROPERTIES
apoc.map.fromLists | Scalar | keys :: LIST<ANY>, values :: LIST<ANY> | MAP | A map of keys and values.
apoc.map.fromPairs | Scalar | pairs :: LIST<ANY> | MAP | A map built from key-value pairs.
apoc.map.merge | Scalar | map1 :: MAP, map2 :: MAP | MAP | Merges two maps; the second takes precedence.
apoc.map.mergeList | Scalar | maps :: LIST<ANY> | MAP | Merges maps; later ones take precedence.
apoc.map.flatten | Scalar | map :: MAP, delimiter = '.' :: STRING | MAP | Flattens nested maps, joining their keys.
apoc.map.setKey | Scalar | map :: MAP, key :: STRING, value :: ANY | MAP | The map with the key set to the value.
apoc.node.degree | Scalar | node :: NODE, relTypes = '' :: STRING | INTEGER | Number of relationships, of those types and directions: 'KNOWS>\|<LIKES'. | RELATIONSHIPS
apoc.node.degree.in | Scalar | node :: NODE, relTypes = '' :: STRING | INTEGER | Number of incoming relationships. | RELATIONSHIPS
apoc.node.degree.out | Scalar | node :: NODE, relTypes = '' :: STRING | INTEGER | Number of outgoing relationships. | RELATIONSHIPS
apoc.map.clean | Scalar | map :: MAP, keys :: LIST<STRING>, values :: LIST<ANY> | MAP | Removes nulls and the given keys and values.
elementId | Scalar | input :: NODE or RELATIONSHIP | STRING | The element id.
endNode | Scalar | input :: RELATIONSHIP | NODE | The end node.
head | Scalar | list :: LIST<ANY> | ANY | The first element.
id | Scalar | input :: NODE or RELATIONSHIP | INTEGER | The id as a number; prefer elementId.
last | Scalar | list :: LIST<ANY> | ANY | The last element.
length | Scalar | input :: PATH | INTEGER | Number of relationships of a path.
nullIf | Scalar | v1 :: ANY, v2 :: ANY | ANY | Null if the two are equal, else the first.
properties | Scalar | input :: NODE, RELATIONSHIP or MAP | MAP | All properties as a map. | PROPERTIES
db.nameFromElementId | Database | elementId :: STRING | STRING | The name of the database to which an element id belongs. | STATEMENT
graph.names | Graph | | LIST<STRING> | The graphs of a composite database that the user may use. | STATEMENT
graph.propertiesByName | Graph | graphName :: STRING | MAP | The properties of the alias for a graph of a composite database. | STATEMENT
randomUUID | Scalar | | STRING | A random version 4 UUID. | ROW
reduce | Scalar | accumulator = initial, variable IN list \| expression | ANY | Folds a list into one value.
size | Scalar | input :: LIST<ANY>, STRING or VECTOR | INTEGER | Number of elements, characters or coordinates.
startNode | Scalar | input :: RELATIONSHIP | NODE | The start node.
timestamp | Scalar | | INTEGER | Milliseconds since 1970-01-01, the same within a statement. | STATEMENT
toBoolean | Scalar | input :: ANY | BOOLEAN | Converts to Boolean.
toBooleanOrNull | Scalar | input :: ANY | BOOLEAN | Converts to Boolean, or null.
toFloat | Scalar | input :: ANY | FLOAT | Converts to Float.
toFloatOrNull | Scalar | input :: ANY | FLOAT | Converts to Float, or null.
toInteger | Scalar | input :: ANY | INTEGER | Converts to Integer.
toIntegerOrNull | Scalar | input :: ANY | INTEGER | Converts to Integer, or null.
type | Scalar | input :: RELATIONSHIP | STRING | Type of a relationship.
valueType | Scalar | input :: ANY | STRING | The most precise type of a value.
char_length | Scalar | input :: STRING | INTEGER | Number of characters.
character_length | Scalar | input :: STRING | INTEGER | Number of characters.
point | Spatial | input :: MAP, NODE or RELATIONSHIP | POINT | A point, from x, y and z or longitude, latitude and height. | PROPERTIES
point.distance | Spatial | from :: POINT, to :: POINT | FLOAT | Distance; in metres for WGS-84.
point.withinBBox | Spatial | point :: POINT, lowerLeft :: POINT, upperRight :: POINT | BOOLEAN | Whether the point is inside the bounding box.
apoc.text.join | String | texts :: LIST<ANY>, delimiter :: STRING | STRING | Joins strings with a delimiter.
gds.alpha.linkprediction.adamicAdar | Scalar | node1 :: NODE, node2 :: NODE, config = {} :: MAP | FLOAT | Sum of 1 / ln(degree) over the common neighbors. | RELATIONSHIPS
gds.alpha.linkprediction.commonNeighbors | Scalar | node1 :: NODE, node2 :: NODE, config = {} :: MAP | FLOAT | Number of common neighbors. `config`: `relationshipQuery`, `direction`. | RELATIONSHIPS
gds.alpha.linkprediction.preferentialAttachment | Scalar | node1 :: NODE, node2 :: NODE, config = {} :: MAP | FLOAT | Product of the degrees. | RELATIONSHIPS
gds.alpha.linkprediction.resourceAllocation | Scalar | node1 :: NODE, node2 :: NODE, config = {} :: MAP | FLOAT | Sum of 1 / degree over the common neighbors. | RELATIONSHIPS
gds.alpha.linkprediction.totalNeighbors | Scalar | node1 :: NODE, node2 :: NODE, config = {} :: MAP | FLOAT | Number of distinct neighbors of either node. | RELATIONSHIPS
gds.similarity.cosine | Scalar | vector1 :: LIST<ANY> or VECTOR, vector2 :: LIST<ANY> or VECTOR | FLOAT | Cosine of the angle between two vectors.
gds.similarity.euclideanDistance | Scalar | vector1 :: LIST<ANY> or VECTOR, vector2 :: LIST<ANY> or VECTOR | FLOAT | Euclidean distance between two vectors.
gds.similarity.jaccard | Scalar | vector1 :: LIST<ANY>, vector2 :: LIST<ANY> | FLOAT | Size of the intersection, divided by the size of the union.
gds.similarity.overlap | Scalar | vector1 :: LIST<ANY>, vector2 :: LIST<ANY> | FLOAT | Size of the intersection, divided by the size of the shorter list.
gds.similarity.pearson | Scalar | vector1 :: LIST<ANY> or VECTOR, vector2 :: LIST<ANY> or VECTOR | FLOAT | Pearson's correlation, or 0 if a vector is constant.
gds.util.asNode | Scalar | nodeId :: INTEGER \| FLOAT | NODE | The node with an id, or null. | LABELS, BY_ID
apoc.number.format | String | number :: ANY, pattern = '' :: STRING, language = '' :: STRING | STRING | Formats a number with a pattern such as `#,##0.00`, with the separators of a language such as `de`.
apoc.number.parseFloat | Numeric | text :: STRING, pattern = '' :: STRING, language = '' :: STRING | FLOAT | Parses a formatted number at the start of a string, or returns null.
apoc.number.parseInt | Numeric | text :: STRING, pattern = '' :: STRING, language = '' :: STRING | INTEGER | Like apoc.number.parseFloat, truncated to an integer.
apoc.text.base64Decode | String | text :: STRING | STRING | Decodes Base64.
apoc.text.base64Encode | String | text :: STRING | STRING | Encodes as Base64.
apoc.text.base64UrlDecode | String | url :: STRING | STRING | Decodes URL-safe Base64.
apoc.text.base64UrlEncode | String | url :: STRING | STRING | Encodes as URL-safe Base64.
apoc.text.charAt | String | text :: STRING, index :: INTEGER | INTEGER | The code point at a position, counted from 0.
apoc.text.code | String | codepoint :: INTEGER | STRING | The character with a code point up to 65535.
apoc.text.distance | String | text1 :: STRING, text2 :: STRING | INTEGER | The Levenshtein distance.
apoc.text.format | String | text :: STRING, params :: LIST<ANY> | STRING | Fills in %s, %d, %f, %x and %b as Java does.
apoc.text.jaroWinklerDistance | String | text1 :: STRING, text2 :: STRING | FLOAT | Jaro-Winkler distance, from 0 (equal) to 1.
apoc.text.regexGroups | String | text :: STRING, regex :: STRING | LIST<ANY> | For each match, a list of the matched string and its groups.
apoc.text.replace | String | text :: STRING, regex :: STRING, replacement :: STRING | STRING | Replaces each match; $1 refers to a group.
apoc.text.split | String | text :: STRING, regex :: STRING, limit = 0 :: INTEGER | LIST<STRING> | The parts between the matches.
apoc.text.urldecode | String | text :: STRING | STRING | Decodes a URL-encoded string.
apoc.text.urlencode | String | text :: STRING | STRING | URL-encodes a string.
apoc.util.md5 | String | values :: LIST<ANY> | STRING | MD5 of the joined values, in hexadecimal.
apoc.util.sha1 | String | values :: LIST<ANY> | STRING | SHA-1 of the joined values, in hexadecimal.
apoc.util.sha256 | String | values :: LIST<ANY> | STRING | SHA-256 of the joined values, in hexadecimal.
apoc.util.sha384 | String | values :: LIST<ANY> | STRING | SHA-384 of the joined values, in hexadecimal.
apoc.util.sha512 | String | values :: LIST<ANY> | STRING | SHA-512 of the joined values, in hexadecimal.
btrim | String | original :: STRING, characters = ' ' :: STRING | STRING | Trims the characters from both ends.
left | String | original :: STRING, length :: INTEGER | STRING | The first characters.
lower | String | original :: STRING | STRING | In lower case.
ltrim | String | original :: STRING, characters = ' ' :: STRING | STRING | Trims the characters from the start.
normalize | String | input :: STRING, normalForm = NFC :: STRING | STRING | Applies Unicode normalization: NFC, NFD, NFKC or NFKD.
replace | String | original :: STRING, search :: STRING, replacement :: STRING, limit = -1 :: INTEGER | STRING | Replaces each occurrence.
right | String | original :: STRING, length :: INTEGER | STRING | The last characters.
rtrim | String | original :: STRING, characters = ' ' :: STRING | STRING | Trims the characters from the end.
split | String | original :: STRING, delimiter :: STRING or LIST<STRING> | LIST<STRING> | Parts between delimiters.
substring | String | original :: STRING, start :: INTEGER, length = null :: INTEGER | STRING | A substring; the start is zero-based.
toLower | String | input :: STRING | STRING | In lower case.
toString | String | input :: ANY | STRING | Converts to String.
toStringOrNull | String | input :: ANY | STRING | Converts to String, or null.
toUpper | String | input :: STRING | STRING | In upper case.
trim | String | original :: STRING | STRING | Trims whitespace from both ends.
upper | String | original :: STRING | STRING | In upper case.
apoc.date.convertFormat | Temporal | temporal :: STRING, currentFormat :: STRING, convertTo = 'yyyy-MM-dd' :: STRING | STRING | Converts a temporal string from one ISO format to another, such as iso_zoned_date_time and iso_offset_date_time.
apoc.date.format | Temporal | time :: INTEGER, unit = 'ms' :: STRING, format = 'yyyy-MM-dd HH:mm:ss' :: STRING, timezone = '' :: STRING | STRING | Formats a Unix time with a Java date pattern.
apoc.date.parse | Temporal | time :: STRING, unit = 'ms' :: STRING, format = 'yyyy-MM-dd HH:mm:ss' :: STRING, timezone = '' :: STRING | INTEGER | Parses a string into a Unix time.
date | Temporal | input = now :: ANY, pattern = null :: STRING | DATE | A date, from a string, a map or another temporal value.
datetime | Temporal | input = now :: ANY, pattern = null :: STRING | ZONED DATETIME | A date and time with a zone.
datetime.fromEpoch | Temporal | seconds :: INTEGER, nanoseconds :: INTEGER | ZONED DATETIME | The datetime at this Unix time.
datetime.fromEpochMillis | Temporal | milliseconds :: INTEGER | ZONED DATETIME | The datetime at this Unix time.
format | Temporal | value :: DATE, LOCAL TIME, ZONED TIME, LOCAL DATETIME, ZONED DATETIME or DURATION, pattern = null :: STRING | STRING | Formats a value with a pattern such as dd.MM.yyyy.
duration | Temporal | input :: ANY, pattern = null :: STRING | DURATION | A duration, from a string or a map.
duration.between | Temporal | from :: ANY, to :: ANY | DURATION | The duration between two instants.
duration.inDays | Temporal | from :: ANY, to :: ANY | DURATION | The duration between two instants in whole days.
duration.inMonths | Temporal | from :: ANY, to :: ANY | DURATION | The duration between two instants in whole months.
duration.inSeconds | Temporal | from :: ANY, to :: ANY | DURATION | The duration between two instants in seconds.
localdatetime | Temporal | input = now :: ANY, pattern = null :: STRING | LOCAL DATETIME | A date and time without a zone.
localtime | Temporal | input = now :: ANY, pattern = null :: STRING | LOCAL TIME | A time of day without a zone.
time | Temporal | input = now :: ANY, pattern = null :: STRING | ZONED TIME | A time of day with an offset.
acos | Trigonometric | input :: FLOAT | FLOAT | Arc cosine, in radians.
asin | Trigonometric | input :: FLOAT | FLOAT | Arc sine, in radians.
atan | Trigonometric | input :: FLOAT | FLOAT | Arc tangent, in radians.
atan2 | Trigonometric | y :: FLOAT, x :: FLOAT | FLOAT | Arc tangent of y / x, in the right quadrant.
cos | Trigonometric | input :: FLOAT | FLOAT | Cosine.
cosh | Trigonometric | input :: FLOAT | FLOAT | Hyperbolic cosine.
cot | Trigonometric | input :: FLOAT | FLOAT | Cotangent.
coth | Trigonometric | input :: FLOAT | FLOAT | Hyperbolic cotangent.
degrees | Trigonometric | input :: FLOAT | FLOAT | Radians as degrees.
haversin | Trigonometric | input :: FLOAT | FLOAT | Half the versine.
pi | Trigonometric | | FLOAT | The ratio of a circle's circumference to its diameter.
radians | Trigonometric | input :: FLOAT | FLOAT | Degrees as radians.
sin | Trigonometric | input :: FLOAT | FLOAT | Sine.
sinh | Trigonometric | input :: FLOAT | FLOAT | Hyperbolic sine.
tan | Trigonometric | input :: FLOAT | FLOAT | Tangent.
tanh | Trigonometric | input :: FLOAT | FLOAT | Hyperbolic tangent.
vector.similarity.cosine | Vector | a :: LIST<FLOAT> or VECTOR, b :: LIST<FLOAT> or VECTOR | FLOAT | Cosine similarity, 0 to 1.
vector.similarity.euclidean | Vector | a :: LIST<FLOAT> or VECTOR, b :: LIST<FLOAT> or VECTOR | FLOAT | Euclidean similarity, 0 to 1.
vector | Vector | vectorValue :: LIST<FLOAT> or STRING, dimension :: INTEGER, coordinateType :: ANY | VECTOR | A vector; the type is a word such as FLOAT32 or INTEGER8.
vector_dimension_count | Vector | input :: VECTOR | INTEGER | Number of coordinates.
vector_distance | Vector | a :: VECTOR, b :: VECTOR, metric :: ANY | FLOAT | Distance by EUCLIDEAN, EUCLIDEAN_SQUARED, MANHATTAN, COSINE, DOT or HAMMING.
vector_norm | Vector | input :: VECTOR, metric :: ANY | FLOAT | Length by EUCLIDEAN or MANHATTAN.
uuid | Scalar | input = null :: STRING or INTEGER, leastSignificantBits = null :: INTEGER | UUID | A new UUID of version 7, or one from its text or its two halves. | ROW
uuid.leastSignificantBits | Scalar | uuid :: UUID | INTEGER | The last 64 bits.
uuid.mostSignificantBits | Scalar | uuid :: UUID | INTEGER | The first 64 bits.
file | Load CSV | | STRING | The file that LOAD CSV reads. | INPUT
linenumber | Load CSV | | INTEGER | The line from which LOAD CSV has read this row. | INPUT
"""

#: Functions with special syntax, which the parser knows.
SYNTAX = {"all", "any", "none", "single", "reduce"}
#: Functions that take any number of arguments.
VARIADIC = {"coalesce"}
#: Functions whose arguments are checked at run time, even if they are literals, as the TCK expects.
CHECKED_AT_RUNTIME = {"range", "percentilecont", "percentiledisc"}


class Volatility(Enum):
    """When a function's result can change for the same arguments."""

    NEVER = "never"
    #: The function depends on the time, which does not change while a statement runs.
    STATEMENT = "from statement to statement"
    #: The function depends on the LOAD CSV position, which is the same for all rows derived from one input row.
    INPUT = "with the input row"
    ROW = "with every call"


class Reads(Enum):
    """A part of the graph that a function reads. Immutable data, such as a relationship's type, is omitted."""

    LABELS = "labels of nodes"
    PROPERTIES = "properties of entities"
    RELATIONSHIPS = "relationships of nodes"


@dataclass(frozen=True, slots=True)
class Argument:
    """An argument of a function.

    ``type`` is shown to users, and ``expected_type`` is what is accepted. ``default`` is None if the
    argument must be given.
    """

    name: str
    type: str
    expected_type: Type
    default: str | None


@dataclass(frozen=True, slots=True)
class Function:
    """A function's signature and properties."""

    name: str
    category: str
    #: The arguments as users see them. For functions with special syntax this is not a list
    #: of arguments.
    written: str
    arguments: tuple[Argument, ...]
    result_text: str
    description: str
    result: Type
    volatility: Volatility = Volatility.NEVER
    reads: frozenset[Reads] = frozenset()
    #: The expression that replaces a call, or empty if the executor implements the function. In an aggregate's body,
    #: ``rows`` holds the argument list for each row of the group.
    body: str = ""
    #: Whether it looks up entities by id, which has a meaning only in one graph.
    is_by_id: bool = False

    @property
    def signature(self) -> str:
        return f"{self.name}({self.written}) :: {self.result_text}"

    @property
    def is_aggregating(self) -> bool:
        return self.category == "Aggregating"

    @property
    def min_arity(self) -> int:
        """The minimum number of arguments."""
        return sum(argument.default is None for argument in self.arguments)

    @property
    def max_arity(self) -> int | None:
        """The maximum number of arguments, or None if there is no limit."""
        return None if self.name in VARIADIC else len(self.arguments)

    def expected_type(self, position: int) -> Type:
        """Returns the type accepted at this argument position."""
        if self.name.lower() in CHECKED_AT_RUNTIME:
            return ANY
        return self.arguments[min(position, len(self.arguments) - 1)].expected_type

    def result_type(self, types: list[Type]) -> Type:
        """Returns the type of the result for arguments of these types."""
        exact = _EXACT.get(self.name)
        return exact(types) if exact is not None and types else self.result


def _numeric(types: list[Type]) -> Type:
    return types[0] if types[0].names <= NUMBER.names else ANY


def _same(types: list[Type]) -> Type:
    return types[0]


#: Functions whose result type depends on the types of their arguments.
_EXACT: dict[str, Callable[[list[Type]], Type]] = {
    "abs": _numeric,
    "collect": lambda types: list_of(types[0]),
    "head": lambda types: types[0].item,
    "last": lambda types: types[0].item,
    "max": _same,
    "min": _same,
    "nullIf": _same,
    "percentileDisc": _numeric,
    "reverse": _same,
    "sum": _numeric,
    "tail": lambda types: types[0] if types[0].names == LIST.names else LIST,
}


def _argument(text: str) -> Argument:
    name, _, kind = text.partition(" :: ")
    name, _, default = name.partition(" = ")
    return Argument(name.strip(), kind.strip(), accepted_type(kind), default.strip() or None)


def _split(text: str) -> list[str]:
    """Splits a list of arguments at its commas.

    A comma within a type does not count. No ``::`` follows it, as in ``x :: INTEGER, FLOAT``.
    """
    pieces: list[str] = []
    for piece in filter(None, text.split(", ")):
        if "::" in piece or not pieces:
            pieces.append(piece)
        else:
            pieces[-1] += ", " + piece
    return pieces


def _function(
    name: str, category: str, written: str, result: str, description: str, flags: str = ""
) -> Function:
    words = set(filter(None, flags.split(", ")))
    reads = frozenset(part for part in Reads if part.name in words)
    volatility = [member for member in Volatility if member.name in words]
    is_by_id = "BY_ID" in words
    assert len(reads) + len(volatility) + is_by_id == len(words), (
        f"{name}: unknown words in {flags}"
    )
    arguments = () if name in SYNTAX else tuple(map(_argument, _split(written)))
    if any(argument.default == "now" for argument in arguments):
        volatility = [Volatility.STATEMENT]
    kind = volatility[0] if volatility else Volatility.NEVER
    return Function(
        name,
        category,
        written,
        arguments,
        result,
        description,
        parse(result),
        kind,
        reads,
        is_by_id=is_by_id,
    )


def _clocks() -> list[Function]:
    """Returns the functions that exist for each temporal type, such as ``date.realtime`` and ``date.truncate``."""
    found = []
    kinds = {
        "date": "DATE",
        "datetime": "ZONED DATETIME",
        "localdatetime": "LOCAL DATETIME",
        "localtime": "LOCAL TIME",
        "time": "ZONED TIME",
    }
    clocks = {
        "realtime": "The current time, read from the system clock at each call.",
        "statement": "The current time, fixed for the whole statement.",
        "transaction": "The current time, fixed for the whole transaction.",
    }
    for name, result in kinds.items():
        for clock, description in clocks.items():
            arguments = "timezone = null :: ANY"
            call = f"{name}.{clock}"
            volatility = "ROW" if clock == "realtime" else "STATEMENT"
            found.append(_function(call, "Temporal", arguments, result, description, volatility))
        arguments = "unit :: STRING, input = now :: ANY, fields = null :: MAP"
        description = "Truncate to a unit; the fields override smaller components."
        found.append(_function(f"{name}.truncate", "Temporal", arguments, result, description))
    return found


#: The categories of the functions with a body, by their names or namespaces.
_CATEGORIES = {
    "gds.graph.project": "Aggregating",
    "apoc.agg": "Aggregating",
    "coll": "List",
    "string": "String",
}


def _read() -> tuple[Function, ...]:
    found = _clocks()
    for line in _TABLE.strip().splitlines():
        cells = [cell.strip().replace("\0", "|") for cell in line.replace(r"\|", "\0").split("|")]
        found.append(_function(*cells))
    for description, signature, flags, body in read_definitions(
        Path(__file__).parents[1] / "functions"
    ):
        head, _, result = signature.rpartition(") :: ")
        name, _, written = head.partition("(")
        category = _CATEGORIES.get(name) or _CATEGORIES.get(name.rpartition(".")[0], "Scalar")
        function = _function(name.strip("`"), category, written, result, description, flags)
        found.append(replace(function, body=body))
    # The Python client of GDS calls these without their tier.
    found += [
        _alias(function, function.name.replace(".alpha.", "."))
        for function in found
        if function.name.startswith("gds.alpha.linkprediction.")
    ]
    return tuple(sorted(found, key=lambda function: function.name.lower()))


def _alias(function: Function, name: str) -> Function:
    call = f"{function.name}({', '.join(argument.name for argument in function.arguments)})"
    return replace(function, name=name, description=f"An alias of {function.name}.", body=call)


_ALL = _read()
#: The functions that have a body, by lower-case name. Only bodies can call those with a space in their name.
DEFINED: dict[str, Function] = {func.name.lower(): func for func in _ALL if func.body}
FUNCTIONS: tuple[Function, ...] = tuple(func for func in _ALL if " " not in func.name)
#: All functions that can be called, by lower-case name.
BY_NAME: dict[str, Function] = {
    func.name.lower(): func for func in FUNCTIONS if func.name not in SYNTAX
}
AGGREGATES: frozenset[str] = frozenset(
    name for name, func in BY_NAME.items() if func.is_aggregating
)
#: The lower-case names of the volatile functions.
VOLATILE_FUNCTIONS: frozenset[str] = frozenset(
    name for name, func in BY_NAME.items() if func.volatility is Volatility.ROW
)
#: The hidden variable that LOAD CSV binds for each function that returns its position.
CSV_POSITION = {
    name: f"{name}()\0" for name, func in BY_NAME.items() if func.volatility is Volatility.INPUT
}
#: What each function reads from the graph, by lower-case name.
READS: dict[str, frozenset[Reads]] = {
    name: func.reads for name, func in BY_NAME.items() if func.reads
}


def find(name: str) -> Function | None:
    """Finds a function by name, ignoring case."""
    return BY_NAME.get(name.lower())


def function_of(declared: Procedure) -> Function:
    """Returns a user-defined function."""
    arguments = tuple(
        Argument(arg.name, arg.type, accepted_type(arg.type), arg.default)
        for arg in declared.arguments
    )
    result, written = declared.columns[0].type, ", ".join(arg.written for arg in declared.arguments)
    return Function(
        declared.name, "", written, arguments, result, declared.description, parse(result)
    )

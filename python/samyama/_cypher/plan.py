"""The plan: the document that the planner hands to the Rust executor.

A plan consists of typed ``msgspec`` structs and is encoded as MessagePack. Rust decodes and
validates it once, into the types of ``crates/exec/src/plan``. Every struct becomes a map with its
fields by name; operators and expressions carry their kind in the key ``op``.
``docs/format/plan.md`` describes the document.

Rows and slots: a row is a list of values, one for each slot, and all operators of a plan use the
same numbering of slots. An operator writes the slots that it names and leaves the others as they
are. Local variables of comprehensions have slots too.

``Argument`` returns the row that the enclosing operator passes in. At the top of a query that is
one row of nulls. On the right side of ``Apply`` and similar operators, and in a plan inside an
expression, it is the outer row.

Labels, types, property keys and functions appear in the plan by name. The executor looks up their numbers when it
starts a plan, so a plan stays valid when new names are created. A literal that the plan cache stripped is an
``AutoParameter``.

This module evaluates nothing: all arithmetic and comparison of Cypher values happens in Rust.
"""

from typing import Literal as Lit

import msgspec

__all__ = [
    "BOUNDING_BOX",
    "RELATIONSHIPS_BY_ID",
    "HAS_ALL_LABELS",
    "HAS_ANY_LABEL",
    "IR_VERSION",
    "MAP_PROJECTION",
    "Plan",
    "Column",
    "Notification",
    "UnknownName",
    "Operator",
    "Expression",
    "encode",
    "decode",
]

#: The version of the document. The executor rejects every other version.
IR_VERSION = 1
#: The aggregate that encodes the rows of a graph projection.
PROJECT_GRAPH = "gds.graph.project"

#: What a path may contain more than once: nodes, both nodes and relationships, or neither.
PathMode = Lit["trail", "walk", "acyclic"]
Direction = Lit["out", "in", "both"]


class Node_(msgspec.Struct, frozen=True, tag_field="op", forbid_unknown_fields=True, gc=False):
    """Base of everything that carries ``op``.

    A plan has no reference cycles, so Python's garbage collector does not need to track it
    (``gc=False``).
    """


# --------------------------------------------------------------------------------------------------- expressions


class Literal(Node_, tag="Literal", frozen=True):
    """A null, boolean, integer, float or string, in its native MessagePack encoding (NaN and infinities included)."""

    value: bool | int | float | str | None


class Parameter(Node_, tag="Parameter", frozen=True):
    """The value of a parameter that the client sent."""

    name: str


class AutoParameter(Node_, tag="AutoParameter", frozen=True):
    """The literal that the plan cache stripped from the text as number ``index``."""

    index: int


class Slot(Node_, tag="Slot", frozen=True):
    """The value of a slot."""

    slot: int


class Property(Node_, tag="Property", frozen=True):
    """``entity.key``, where the entity is a node, relationship, map, temporal value or point. It is null for null."""

    entity: Expression
    key: str


class Index(Node_, tag="Index", frozen=True):
    """``container[index]``: an element of a list, or a value of a map, node or relationship by its key."""

    container: Expression
    index: Expression


class Slice(Node_, tag="Slice", frozen=True):
    """``list[start..end]``."""

    list: Expression
    start: Expression | None
    end: Expression | None


class ListLiteral(Node_, tag="ListLiteral", frozen=True):
    items: list[Expression]


class MapLiteral(Node_, tag="MapLiteral", frozen=True):
    keys: list[str]
    values: list[Expression]


class Unary(Node_, tag="Unary", frozen=True):
    operator: Lit["not", "neg", "pos", "is_null", "is_not_null"]
    operand: Expression


class Binary(Node_, tag="Binary", frozen=True):
    operator: Lit[
        "add",
        "sub",
        "mul",
        "div",
        "mod",
        "pow",
        "xor",
        "in",
        "starts_with",
        "ends_with",
        "contains",
        "regex",
    ]
    left: Expression
    right: Expression


class And(Node_, tag="And", frozen=True):
    operands: list[Expression]


class Or(Node_, tag="Or", frozen=True):
    operands: list[Expression]


class Comparison(Node_, tag="Comparison", frozen=True):
    """``a < b = c``, which means ``a < b AND b = c`` with each operand evaluated once.

    There is one more operand than operators.
    """

    operands: list[Expression]
    operators: list[Lit["=", "<>", "<", "<=", ">", ">="]]


class HasLabels(Node_, tag="HasLabels", frozen=True):
    """Tests the labels of a node or the type of a relationship."""

    entity: Expression
    labels: LabelExpr


#: Functions that only the planner uses. The semantic analysis does not know them, so no query can
#: call them.
MAP_PROJECTION, HAS_ALL_LABELS, HAS_ANY_LABEL = "map projection", "has all labels", "has any label"
BOUNDING_BOX, RELATIONSHIPS_BY_ID = "box around", "relationships by id"


class Function(Node_, tag="Function", frozen=True):
    """A call of a built-in scalar function by its lower-case name, for example ``duration.between``."""

    name: str
    arguments: list[Expression]


class Case(Node_, tag="Case", frozen=True):
    """CASE. With a ``subject``, each WHEN is compared with it by ``=``; without one, each WHEN is a condition."""

    subject: Expression | None
    whens: list[Expression]
    thens: list[Expression]
    otherwise: Expression | None


class ListComprehension(Node_, tag="ListComprehension", frozen=True):
    """``[slot IN list WHERE predicate | projection]``."""

    slot: int
    list: Expression
    predicate: Expression | None
    projection: Expression | None


class Quantifier(Node_, tag="Quantifier", frozen=True):
    """``all``, ``any``, ``none`` or ``single`` ``(slot IN list WHERE predicate)``."""

    kind: Lit["all", "any", "none", "single"]
    slot: int
    list: Expression
    predicate: Expression


class Reduce(Node_, tag="Reduce", frozen=True):
    """``reduce(accumulator = initial, slot IN list | body)``."""

    accumulator: int
    initial: Expression
    slot: int
    list: Expression
    body: Expression


class PathBuild(Node_, tag="PathBuild", frozen=True):
    """Builds a path from the slots of its parts: node, relationship, node, and so on.

    The path is null if a part is null. A slot between two nodes may also hold a list of
    relationships. The executor then follows the list from the node before it, which shows the
    direction of each relationship.
    """

    slots: list[int]


class Once(Node_, tag="Once", frozen=True):
    """Caches an expression whose value is the same for many consecutive rows.

    It is computed at first use and kept in ``slot``. An operator below sets the slot to null whenever the value can
    change. A null is recomputed each time.
    """

    slot: int
    value: Expression


class Subplan(Node_, tag="Subplan", frozen=True):
    """Runs a plan for the current row.

    The result depends on ``kind``: whether the plan returns a row (``exists``), the number of rows
    (``count``), or the list of the values of ``slot`` (``collect``).
    """

    kind: Lit["exists", "count", "collect"]
    input: Operator
    slot: int | None = None


class LabelExpression(msgspec.Struct, frozen=True, tag_field="op"):
    """Base of label expressions."""


class LabelName(LabelExpression, tag="LabelName", frozen=True):
    name: str


class LabelAny(LabelExpression, tag="LabelAny", frozen=True):
    """``%``: at least one label."""


class LabelNot(LabelExpression, tag="LabelNot", frozen=True):
    operand: LabelExpr


class LabelAnd(LabelExpression, tag="LabelAnd", frozen=True):
    operands: list[LabelExpr]


class LabelOr(LabelExpression, tag="LabelOr", frozen=True):
    operands: list[LabelExpr]


LabelExpr = LabelName | LabelAny | LabelNot | LabelAnd | LabelOr


# ----------------------------------------------------------------------------------------------------- operators


class Info(msgspec.Struct, frozen=True):
    """What EXPLAIN shows for an operator. The executor passes it on unread."""

    #: A description of the operator.
    details: str = ""
    #: The estimated number of rows.
    rows: float = 0.0
    #: The variables of the statement. Only the root has them.
    identifiers: list[str] = []


class Operator_(Node_, kw_only=True, frozen=True):
    """Base of the operators. ``input`` is the operator whose rows it works on."""

    info: Info = Info()


class Argument(Operator_, tag="Argument", frozen=True):
    """Returns the row that the enclosing operator passes in."""


class IdBounds(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Inclusive bounds on the ids that a scan returns. They use no slots. A filter must follow."""

    lower: Expression | None
    upper: Expression | None


class AllNodesScan(Operator_, tag="AllNodesScan", frozen=True):
    """Writes every node into ``slot``, for each input row."""

    input: Operator
    slot: int
    ids: IdBounds | None = None


class NodeByLabelScan(Operator_, tag="NodeByLabelScan", frozen=True):
    """Writes every node with the label into ``slot``, for each input row."""

    input: Operator
    slot: int
    label: str
    ids: IdBounds | None = None


class DynamicLabelNodeLookup(Operator_, tag="DynamicLabelNodeLookup", frozen=True):
    """Finds nodes by dynamic labels, choosing an index or a label scan at run time.

    It returns at least the nodes with all ``labels`` whose properties ``keys`` equal ``values``. A filter must follow.
    """

    input: Operator
    slot: int
    labels: Expression
    keys: list[str]
    values: list[Expression]


class NodeByIdSeek(Operator_, tag="NodeByIdSeek", frozen=True):
    """Writes the nodes with these ids into ``slot``, for each input row.

    ``ids`` is an integer id, an element id (a string) or a list of them. Ids without a node are
    skipped.
    """

    input: Operator
    slot: int
    ids: Expression


class NodeIndexSeek(Operator_, tag="NodeIndexSeek", frozen=True):
    """Finds nodes of one label by an index.

    ``equal`` holds the values for the first keys of the index. The next key may have one further
    condition: a range, or a ``prefix``. ``in_list`` is only possible for an index with a single
    key; the executor looks up each distinct element of the list.

    The rows are exactly the nodes whose properties satisfy the conditions under Cypher's comparison. The plan names
    the label and the keys instead of the index, so it stays valid when the index is replaced by one with another
    name.
    """

    input: Operator
    slot: int
    label: str
    keys: list[str]
    equal: list[Expression] = []
    in_list: Expression | None = None
    lower: Expression | None = None
    lower_included: bool = False
    upper: Expression | None = None
    upper_included: bool = False
    prefix: Expression | None = None
    #: A string that the value should contain. The seek may return other rows too, so a filter must follow.
    fragment: Expression | None = None
    #: The two corners of a box in which the value should lie, as a list. A filter must follow.
    area: Expression | None = None
    #: If set, rows are ordered by the key after ``equal``. That key may have bounds, or a prefix if ascending.
    descending: bool | None = None


class RelationshipIndexSeek(Operator_, tag="RelationshipIndexSeek", frozen=True):
    """Finds relationships of one type by an index, as ``NodeIndexSeek`` finds nodes.

    With the direction ``both`` each relationship is returned twice, once from each end; a self-loop
    is returned once.
    """

    input: Operator
    relationship: int
    start: int
    end: int
    type: str
    direction: Direction
    keys: list[str]
    equal: list[Expression] = []
    in_list: Expression | None = None
    lower: Expression | None = None
    lower_included: bool = False
    upper: Expression | None = None
    upper_included: bool = False
    prefix: Expression | None = None
    #: A string that the value should contain. The seek may return other rows too, so a filter must follow.
    fragment: Expression | None = None
    #: The two corners of a box in which the value should lie, as a list. A filter must follow.
    area: Expression | None = None
    descending: bool | None = None


class RelationshipScan(Operator_, tag="RelationshipScan", frozen=True):
    """Returns every relationship of the types, with its two nodes. No types means all types.

    With the direction ``both`` each relationship is returned twice, once from each end; a self-loop
    is returned once.
    """

    input: Operator
    relationship: int
    start: int
    end: int
    types: list[str]
    direction: Direction
    ids: IdBounds | None = None


class Expand(Operator_, tag="Expand", frozen=True):
    """Follows single relationships from the node in ``from_`` to the node in ``to``.

    A null in ``from_`` gives no rows. ``into`` means that ``to`` already holds a node, at which the
    relationship must end. ``exclude`` names the slots of other relationships, or lists of
    relationships, of the same MATCH. These must not be used again.
    """

    input: Operator
    from_: int = msgspec.field(name="from")
    relationship: int
    to: int
    types: list[str]
    direction: Direction
    into: bool = False
    exclude: list[int] = []


class VarLengthExpand(Operator_, tag="VarLengthExpand", frozen=True):
    """Follows paths of ``min`` to ``max`` relationships from ``from_`` to ``to``.

    A ``max`` of None means that there is no limit. No path uses a relationship twice.
    ``relationships`` receives the list of the path's relationships. ``predicate`` must be true for
    each of them; it reads the relationship from the slot ``hop``.

    ``distinct_ends`` means that the query needs only the nodes that are reached, each once, and not
    the paths. The executor can then search breadth first.
    """

    input: Operator
    from_: int = msgspec.field(name="from")
    relationships: int
    to: int
    types: list[str]
    direction: Direction
    min: int
    max: int | None
    into: bool = False
    exclude: list[int] = []
    hop: int | None = None
    predicate: Expression | None = None
    distinct_ends: bool = False
    #: Upper limits for the length of a path, which all apply.
    longest: list[Expression] = []


class BoundRelationships(Operator_, tag="BoundRelationships", frozen=True):
    """Matches a pattern against a relationship that an earlier clause has found.

    With ``is_list`` it matches a list of relationships. The operator checks types and direction. It
    writes the two nodes into ``start`` and ``end``, or compares them with the nodes that are
    already there if ``start_bound`` or ``end_bound`` is true.
    """

    input: Operator
    relationship: int
    is_list: bool
    start: int
    start_bound: bool
    end: int
    end_bound: bool
    types: list[str]
    direction: Direction
    min: int = 1
    max: int | None = None
    exclude: list[int] = []


class Repeat(Operator_, tag="Repeat", frozen=True):
    """Matches a quantified path pattern: follows ``body`` repeatedly, starting at ``from_``.

    The number of repetitions is between ``min`` and ``max``. Before each one the operator writes
    the current node into ``inner_start``.
    A row of ``body`` has the next node in ``inner_end`` and the relationships it followed
    in ``inner_relationships``. With the mode ``acyclic``, only the nodes at which repetitions begin and end are
    compared.

    Afterwards each slot of ``groups`` holds a list of values. These are the values that the slot at
    the same index in ``inner`` had, one for each repetition.
    """

    input: Operator
    body: Operator
    from_: int = msgspec.field(name="from")
    to: int
    into: bool
    inner_start: int
    inner_end: int
    inner_relationships: list[int]
    relationships: int
    inner: list[int]
    groups: list[int]
    min: int
    max: int | None
    mode: PathMode = "trail"


class SelectPaths(Operator_, tag="SelectPaths", frozen=True):
    """Keeps the shortest paths of an input that is ordered by ``length``."""

    input: Operator
    length: Expression
    #: Receives the length of the first row, and null before that, so that the search below can stop.
    slot: int


class SegmentStep(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One relationship of a ``PathSegment``. ``predicate`` reads it and its nodes from the three slots."""

    start: int
    relationship: int
    end: int
    types: list[str]
    direction: Direction
    predicate: Expression | None = None


class PathSegment(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Steps that are repeated ``min`` to ``max`` times, and the node ``end`` after them.

    ``relationships`` receives a list if ``is_list`` is true, and else the only relationship. ``inner`` and ``groups``
    are as in ``Repeat``. ``predicate`` is a condition on several steps of each repetition.
    """

    steps: list[SegmentStep]
    min: int
    max: int | None
    relationships: int
    end: int
    is_list: bool = True
    inner: list[int] = []
    groups: list[int] = []
    predicate: Expression | None = None
    end_predicate: Expression | None = None


class StatefulShortestPath(Operator_, tag="StatefulShortestPath", frozen=True):
    """Finds a pattern's shortest paths from one node to every other, for selectors such as ``SHORTEST 3``.

    For each end node it returns ``count`` paths or, with ``groups``, all paths of ``count`` lengths. Paths for which
    ``predicate`` is not true do not count.
    """

    input: Operator
    from_: int = msgspec.field(name="from")
    #: In search order.
    segments: list[PathSegment]
    #: The end of the last segment already holds a node, at which the path must end.
    into: bool
    count: Expression
    groups: bool = False
    #: The search traverses the pattern backwards, so all lists are reversed.
    reversed: bool = False
    #: Only the end and the length of one shortest path are needed. The slot for the relationships of the only
    #: segment receives that length.
    lengths_only: bool = False
    predicate: Expression | None = None
    #: Upper limits for the length of a path, which all apply.
    longest: list[Expression] = []
    mode: PathMode = "trail"


class ShortestPath(Operator_, tag="ShortestPath", frozen=True):
    """Finds one shortest path, or all of them, between the nodes in ``from_`` and ``to``.

    ``relationships`` receives the list of the path's relationships. ``predicate`` must be true for
    each of them; it reads the relationship from the slot ``hop``.
    """

    input: Operator
    from_: int = msgspec.field(name="from")
    relationships: int
    to: int
    types: list[str]
    direction: Direction
    min: int
    max: int | None
    #: Return all shortest paths, not only one.
    all: bool
    hop: int | None = None
    predicate: Expression | None = None
    #: After the shortest paths, return the other paths too, shorter ones first.
    longer: bool = False
    #: Conditions on the other paths: each must be true for at least one relationship of the path.
    some: list[Expression] = []
    #: Upper limits for the length of a path, which all apply.
    longest: list[Expression] = []


class Filter(Operator_, tag="Filter", frozen=True):
    """Returns the rows for which the predicate is true."""

    input: Operator
    predicate: Expression


class Projection(Operator_, tag="Projection", frozen=True):
    """Evaluates all expressions on the input row, and then writes the results into the slots."""

    input: Operator
    slots: list[int]
    expressions: list[Expression]


class Aggregate(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One aggregate of an ``Aggregation``.

    ``function`` is one of
    ``count_star count sum avg min max collect percentilecont percentiledisc stdev stdevp``, or ``PROJECT_GRAPH``.
    """

    slot: int
    function: str
    arguments: list[Expression]
    distinct: bool = False


class Aggregation(Operator_, tag="Aggregation", frozen=True):
    """Groups the rows by the key expressions and computes the aggregates of each group.

    The groups are returned in the order in which they first appear, and each key has the value of
    the first row of its group. Afterwards only the slots of keys and aggregates, and those of the
    argument row, are valid.
    """

    input: Operator
    key_slots: list[int]
    keys: list[Expression]
    aggregates: list[Aggregate]


class Distinct(Operator_, tag="Distinct", frozen=True):
    """Drops rows whose values in ``slots`` an earlier row already had."""

    input: Operator
    slots: list[int]


class Sort(Operator_, tag="Sort", frozen=True):
    """Sorts rows stably by Cypher's value ordering. With ``limit`` only the first rows are kept."""

    input: Operator
    keys: list[Expression]
    descending: list[bool]
    limit: Expression | None = None
    #: The input is already sorted by the first key, so the sort can stop early.
    presorted: bool = False
    #: Slots that are never read again, and are dropped from buffered rows.
    dead: list[int] = []


class Skip(Operator_, tag="Skip", frozen=True):
    """Drops the first ``count`` rows."""

    input: Operator
    count: Expression


class Limit(Operator_, tag="Limit", frozen=True):
    """Returns the first ``count`` rows.

    ``exhaust`` is set if an operator below writes. All input rows are then read, so that all writes
    happen.
    """

    input: Operator
    count: Expression
    exhaust: bool = False


class Unwind(Operator_, tag="Unwind", frozen=True):
    """Writes each element of the list into ``slot``, for each input row."""

    input: Operator
    slot: int
    list: Expression


class Union(Operator_, tag="Union", frozen=True):
    """Returns the rows of all inputs, one input after the other.

    ``mappings[i][j]`` is the slot of input i that is copied to ``slots[j]``.
    """

    inputs: list[Operator]
    mappings: list[list[int]]
    slots: list[int]


class Apply(Operator_, tag="Apply", frozen=True):
    """Runs ``right`` for each input row, with that row as its argument, and returns the rows of ``right``."""

    input: Operator
    right: Operator


class SemiApply(Operator_, tag="SemiApply", frozen=True):
    """Returns the input rows for which ``right`` returns a row or, with ``anti``, those for which it returns none."""

    input: Operator
    right: Operator
    anti: bool = False


class OptionalApply(Operator_, tag="OptionalApply", frozen=True):
    """Works like ``Apply``, but returns an input row without a match once, with nulls in ``slots``."""

    input: Operator
    right: Operator
    slots: list[int]


class CartesianProduct(Operator_, tag="CartesianProduct", frozen=True):
    """Combines each row of ``input`` with each row of ``right``.

    Both sides get the same argument row. The right side is read once and kept in memory. A result
    is the row of ``input`` with the values of ``right_slots`` copied into it.
    """

    input: Operator
    right: Operator
    right_slots: list[int]


class HashJoin(Operator_, tag="HashJoin", frozen=True):
    """Combines the rows of both sides whose keys are equal under Cypher's ``=``; a null equals nothing.

    Both sides get the same argument row. The right side is read once and kept in memory. A result
    is the row of ``input`` with the values of ``right_slots`` copied into it.
    """

    input: Operator
    right: Operator
    left_keys: list[Expression]
    right_keys: list[Expression]
    right_slots: list[int]


class Eager(Operator_, tag="Eager", frozen=True):
    """Reads all input rows before it returns the first one."""

    input: Operator
    #: Slots that are never read again, and are dropped from buffered rows.
    dead: list[int] = []


class CreateNode(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A node that ``Create`` or ``Merge`` creates."""

    slot: int
    labels: list[str]
    properties: Expression | None
    #: Dynamic labels. Each expression evaluates to a name or a list of names.
    label_values: list[Expression] = []


class CreateRelationship(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A relationship that ``Create`` or ``Merge`` creates.

    Its type is either the name ``type`` or the result of the expression ``type_value``.
    """

    slot: int
    type: str | None
    start: int
    end: int
    properties: Expression | None
    type_value: Expression | None = None


class Create(Operator_, tag="Create", frozen=True):
    """Creates the nodes and then the relationships, each in order, for each input row.

    The properties of an entity can refer to the entities that were created before it.
    """

    input: Operator
    nodes: list[CreateNode]
    relationships: list[CreateRelationship]


class SetProperty(Node_, tag="SetProperty", frozen=True):
    """``entity.key = value``, for consecutive items on the same entity.

    All values are computed before the first property is set. Each key is a string, given as a ``Literal`` or an
    ``AutoParameter``.
    """

    entity: Expression
    keys: list[Expression]
    values: list[Expression]


class SetProperties(Node_, tag="SetProperties", frozen=True):
    """``entity = map`` if ``replace`` is true, else ``entity += map``."""

    entity: Expression
    value: Expression
    replace: bool


class SetLabels(Node_, tag="SetLabels", frozen=True):
    """Adds labels to a node. Each expression in ``values`` gives a name or a list of names."""

    entity: Expression
    labels: list[str]
    values: list[Expression] = []


class RemoveProperty(Node_, tag="RemoveProperty", frozen=True):
    entity: Expression
    key: str


class RemoveLabels(Node_, tag="RemoveLabels", frozen=True):
    """Removes labels from a node. ``values`` is as in ``SetLabels``."""

    entity: Expression
    labels: list[str]
    values: list[Expression] = []


SetItem = SetProperty | SetProperties | SetLabels | RemoveProperty | RemoveLabels


class Merge(Operator_, tag="Merge", frozen=True):
    """Returns the rows of ``right`` for each input row, or creates the pattern if there are none.

    ``on_match`` applies to each row that was found, and ``on_create`` to the row that was created.
    A null among the expressions ``not_null`` is an error (SemanticError, MergeReadOwnWrites),
    because MERGE cannot look for a null property.
    """

    input: Operator
    right: Operator
    nodes: list[CreateNode]
    relationships: list[CreateRelationship]
    on_match: list[SetItem]
    on_create: list[SetItem]
    not_null: list[Expression] = []


class Set(Operator_, tag="Set", frozen=True):
    """Applies the items of SET or REMOVE in order, for each input row."""

    input: Operator
    items: list[SetItem]


class Delete(Operator_, tag="Delete", frozen=True):
    """Deletes nodes, relationships and the parts of paths. A null is ignored.

    Without ``detach``, the statement fails at its end if a deleted node still has relationships.
    """

    input: Operator
    targets: list[Expression]
    detach: bool
    #: Slots that are never read again, and are dropped from buffered rows.
    dead: list[int] = []


class Foreach(Operator_, tag="Foreach", frozen=True):
    """Runs ``body`` for each element of the list, and then returns the input row unchanged.

    The argument row of ``body`` is the input row with the element in ``slot``.
    """

    input: Operator
    slot: int
    list: Expression
    body: Operator


class ProcedureCall(Operator_, tag="ProcedureCall", frozen=True):
    """Calls a procedure that the engine implements, for each input row.

    The column ``yield_columns[i]`` of each result row is written into ``yield_slots[i]``. A
    procedure without columns returns the input row.
    """

    input: Operator
    name: str
    arguments: list[Expression]
    yield_columns: list[str]
    yield_slots: list[int]
    #: The procedure is a function with one column. It is called for a batch of input rows, so the operator reads ahead.
    is_function: bool = False


class LoadCsv(Operator_, tag="LoadCsv", frozen=True):
    """Returns one row for each line of a CSV file, for each input row.

    A line is a list of strings or, with ``headers``, a map whose keys are the names in the first
    line.
    """

    input: Operator
    slot: int
    #: Receive the values of ``file()`` and ``linenumber()``.
    position_slots: list[int]
    url: Expression
    headers: bool
    delimiter: Expression | None = None


class RunOnGraph(Operator_, tag="RunOnGraph", frozen=True):
    """Runs a statement on another graph for each input row, and returns its rows.

    ``graph`` is the name of the graph or, with ``by_element_id``, the element id of something in it. A number in
    ``text`` stands for the stripped literal with this number. The statement gets the client's ``parameters`` and
    one parameter for each of the ``imports``, with the value from ``values``. Without ``slots``, the input row is
    returned once.
    """

    input: Operator
    graph: Expression
    by_element_id: bool
    text: list[str | int]
    parameters: list[str]
    imports: list[str]
    values: list[Expression]
    slots: list[int]
    #: The statement changes its graph.
    writes: bool = False
    #: The statement uses the projections of GDS, which the previous row may have changed.
    uses_projections: bool = False
    #: The result is the same for every input row.
    once: bool = False


class CountStore(Operator_, tag="CountStore", frozen=True):
    """Writes an exact count from the count store into ``slot``, without scanning.

    The count is the number of nodes with ``label``, or the number of relationships of ``types``
    between nodes with ``start_label`` and ``end_label``. At most one of the last two can be given.
    A missing label or type means any.
    """

    input: Operator
    slot: int
    kind: Lit["nodes", "relationships"]
    label: str | None = None
    types: list[str] = []
    start_label: str | None = None
    end_label: str | None = None


class CreateIndex(Operator_, tag="CreateIndex", frozen=True):
    """Creates an index. ``label`` is a label or a relationship type."""

    name: str | None
    kind: Lit["range", "text", "point", "lookup", "fulltext", "vector"]
    entity: Lit["node", "relationship"]
    label: str
    keys: list[str]
    if_not_exists: bool
    #: Additional labels or types of a full-text index.
    others: list[str] = []
    #: The settings that ``admin.indexOptions`` derived from OPTIONS.
    options: Expression | None = None
    #: Evaluates to the name at run time, if the name is a parameter.
    name_from: Expression | None = None


class SchemaDescriptor(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Identifies an index or constraint by its label and keys. ``kind`` is set for a constraint only."""

    entity: Lit["node", "relationship"]
    label: str
    keys: list[str]
    kind: Lit["unique", "exists", "key", "type"] | None = None


class DropIndex(Operator_, tag="DropIndex", frozen=True):
    """Drops an index, which is identified by ``name``, ``name_from`` or ``described``."""

    name: str
    if_exists: bool
    name_from: Expression | None = None
    described: SchemaDescriptor | None = None


class CreateConstraint(Operator_, tag="CreateConstraint", frozen=True):
    """Creates a constraint. ``value_type`` is the required type of a property, for the kind ``type``."""

    name: str | None
    kind: Lit["unique", "exists", "key", "type"]
    entity: Lit["node", "relationship"]
    label: str
    keys: list[str]
    if_not_exists: bool
    value_type: str | None = None
    name_from: Expression | None = None


class DropConstraint(Operator_, tag="DropConstraint", frozen=True):
    """Drops a constraint, which is identified by ``name``, ``name_from`` or ``described``."""

    name: str
    if_exists: bool
    name_from: Expression | None = None
    described: SchemaDescriptor | None = None


class ProduceResults(Operator_, tag="ProduceResults", frozen=True):
    """The top of every plan: the slots of the result's columns, in order.

    A statement without columns runs to completion, and its rows are dropped.
    """

    input: Operator
    slots: list[int]


Expression = (
    Literal
    | Parameter
    | AutoParameter
    | Slot
    | Property
    | Index
    | Slice
    | ListLiteral
    | MapLiteral
    | Unary
    | Binary
    | And
    | Or
    | Comparison
    | HasLabels
    | Function
    | Case
    | ListComprehension
    | Quantifier
    | Reduce
    | PathBuild
    | Once
    | Subplan
)


Operator = (
    Argument
    | AllNodesScan
    | NodeByLabelScan
    | DynamicLabelNodeLookup
    | NodeByIdSeek
    | NodeIndexSeek
    | RelationshipIndexSeek
    | RelationshipScan
    | Expand
    | VarLengthExpand
    | BoundRelationships
    | ShortestPath
    | Repeat
    | SelectPaths
    | StatefulShortestPath
    | Filter
    | Projection
    | Aggregation
    | Distinct
    | Sort
    | Skip
    | Limit
    | Unwind
    | Union
    | Apply
    | SemiApply
    | OptionalApply
    | CartesianProduct
    | HashJoin
    | Eager
    | Create
    | Merge
    | Set
    | Delete
    | Foreach
    | ProcedureCall
    | LoadCsv
    | RunOnGraph
    | CountStore
    | CreateIndex
    | DropIndex
    | CreateConstraint
    | DropConstraint
    | ProduceResults
)


# ---------------------------------------------------------------------------------------------------------- plan


class Column(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The name of a column, in pieces.

    A piece is a string, or the number of a stripped literal whose source text goes there.
    """

    name: list[str | int]


class UnknownName(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A label, relationship type or property key that the graph did not have when the plan was made."""

    kind: Lit["label", "type", "key"]
    name: str


class Notification(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A warning that is sent with every result of the plan.

    ``offset`` counts from 0, ``line`` and ``column`` from 1. ``unknown`` is set if the warning is about an unknown
    name. The engine omits the warning once the graph has that name.
    """

    code: str
    title: str
    description: str
    severity: Lit["WARNING", "INFORMATION"]
    category: str
    gql_status: str
    offset: int = 0
    line: int = 1
    column: int = 1
    unknown: UnknownName | None = None


class Batched(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One stage of a multi-transaction statement, such as ``CALL { } IN TRANSACTIONS`` and what precedes it.

    The rows of ``outer`` are split into batches of ``rows``. ``inner`` runs once for each batch, in its own
    transaction. It gets the batch in the parameter ``\\0rows``, as a list of rows, each of which is a list of its
    columns. It returns the columns of ``outer`` and then its own.

    The next stage, or the root of the plan, gets the rows of all batches in the same parameter. With ``status``
    each of these rows has one more column: a map that describes the result of its batch.
    """

    outer: Plan
    #: None if ``outer`` writes in a single transaction, or calls a procedure that commits its own. The stage then
    #: returns ``outer``'s rows.
    inner: Plan | None
    rows: Expression
    #: What to do when a batch fails: fail as well, continue with the next batch, or stop without an
    #: error.
    on_error: Lit["fail", "continue", "break"]
    status: bool
    #: How long a batch is retried after transient errors, before ``on_error`` applies.
    retry_seconds: Expression | None = None
    #: Whether ``outer`` runs once for each input row, so that it sees what was committed for the earlier ones.
    #: Consecutive stages of this kind form a pipeline.
    per_row: bool = False


class UsedGraph(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A graph named by USE, as written in the query."""

    name: str
    #: A function names the graph, which only composite databases allow.
    is_dynamic: bool


class Chunks(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """How the column runtime runs a plan."""

    #: The number of rows of a full chunk.
    rows: int
    #: When spare cores are used: never, if the work turns out to be large, or from the start.
    threads: Lit["one", "if_large", "always"]


class NamesRead(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """What a plan may read, for the read set of a transaction. None means any name."""

    keys: list[str] | None = None
    types: list[str] | None = None


class Administration(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The session's work before and after a command. All expressions are literals or parameters."""

    #: The session hashes it, unless it is encrypted, and passes the hash in the parameter ``\0password``.
    password: Expression | None = None
    is_encrypted: bool = False
    #: The session checks it, and passes the stored hash in ``\0old_password``, or null if it is wrong.
    old_password: Expression | None = None
    #: The span of each password in the text, from its opening quote to one past its end.
    secrets: list[tuple[int, int]] = []
    #: The command's target database, and how long the session waits for the members to apply the change.
    database: Expression | None = None
    wait_seconds: Expression | None = None
    #: Whether the wait fails unless the seed is replicated, and unless every primary votes.
    is_seeded: bool = False
    sets_topology: bool = False


class Plan(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A compiled statement."""

    version: int
    #: ``r`` reads; ``rw`` writes and returns columns; ``w`` writes and returns none; ``s`` changes
    #: the schema, or users, roles, privileges and databases.
    kind: Lit["r", "rw", "w", "s"]
    mode: Lit["run", "explain", "profile"]
    #: The number of slots of a row.
    slots: int
    columns: list[Column]
    #: The names of the parameters that the client must send.
    parameters: list[str]
    root: ProduceResults
    notifications: list[Notification] = []
    #: The plan cache may keep the plan for the next statement with the same text.
    cacheable: bool = True
    #: The plan is valid for other values of the stripped literals. False where the planner merged two of them into
    #: one expression because their values are equal.
    fits_other_literals: bool = True
    #: The privileges that a user needs to run the plan, as pairs of an action and the name of the procedure, function
    #: or user that it applies to (or an empty string). Privileges to read and change nodes and relationships are not
    #: listed, because the graph itself checks them.
    requires: list[tuple[str, str]] = []
    #: None unless the statement is a command that changes the database ``system``.
    administration: Administration | None = None
    #: The statement has a pattern or LOAD CSV, and so cannot run on ``system``.
    uses_graph: bool = False
    #: The statement reads ``system``, regardless of its own database.
    reads_system: bool = False
    #: The statement reads only the state of the node that runs it, so it need not wait for replication.
    is_node_local: bool = False
    #: The statement uses the graph projections of GDS, so it runs on the leader.
    uses_projections: bool = False
    #: The plans that run before this one, for ``CALL { } IN TRANSACTIONS``.
    stages: list[Batched] = []
    #: The database that the statement names with USE.
    database: str | None = None
    #: The graphs that USE names later in the statement. The plan is valid only if all of them are its own database.
    graphs: list[UsedGraph] = []
    #: None selects the row runtime, which also runs plans that write, have more than 128 slots, or nest more than 100
    #: levels deep.
    chunks: Chunks | None = None
    #: Only given with ``chunks``, because the column runtime records no reads.
    names_read: NamesRead | None = None


_encoder = msgspec.msgpack.Encoder()


def encode(plan: Plan) -> bytes:
    """Encodes a plan as MessagePack, which ``samyama._core`` reads."""
    # msgspec's `encode` crashes if it cannot grow its buffer, as under the memory limit of a worker.
    document = bytearray()
    _encoder.encode_into(plan, document)
    return bytes(document)


_decoder: msgspec.msgpack.Decoder[Plan] | None = None


def decode(data: bytes) -> Plan:
    """Decodes a plan.

    Raises: msgspec.ValidationError: a field is wrong; the message names it.
    """
    global _decoder
    if _decoder is None:
        _decoder = msgspec.msgpack.Decoder(Plan)
    return _decoder.decode(data)

"""The classes of the syntax tree.

Every node has the position of the text that it was read from: ``start`` and ``end`` count characters. The parser builds
the tree, and the semantic analysis completes it in place: afterwards every variable has a name that is unique in the
statement, and every ``*`` is expanded.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field

__all__: list[str] = []


@dataclass(slots=True)
class Node:
    """Base of all nodes."""

    start: int
    end: int


# ------------------------------------------------------------------------------------------------- expressions


@dataclass(slots=True)
class Expr(Node):
    """Base of expressions."""


@dataclass(slots=True)
class StrippedLiterals:
    """Tracks how a statement uses the literals that the plan cache stripped.

    ``is_value_used`` means that the plan is invalid for other values. This happens if a literal is not an expression
    (the dimension in a type), appears in a column name that is compared, or was merged with an equal one, as in
    ``RETURN sum(x * 2), sum(x * 2)``.
    """

    is_value_used: bool = False


@dataclass(slots=True)
class Literal(Expr):
    """A literal value. ``auto`` is its number if the plan cache stripped it; then ``stripped`` is set too."""

    value: bool | int | float | str | None
    auto: int | None = None
    stripped: StrippedLiterals | None = None


@dataclass(slots=True)
class Parameter(Expr):
    name: str


@dataclass(slots=True)
class Variable(Expr):
    name: str


@dataclass(slots=True)
class Property(Expr):
    entity: Expr
    key: str


@dataclass(slots=True)
class Index(Expr):
    """``container[index]``."""

    container: Expr
    index: Expr


@dataclass(slots=True)
class Slice(Expr):
    """``list[first..last]``."""

    list: Expr
    first: Expr | None
    last: Expr | None


@dataclass(slots=True)
class ListLiteral(Expr):
    items: list[Expr]


@dataclass(slots=True)
class MapLiteral(Expr):
    keys: list[str]
    values: list[Expr]


@dataclass(slots=True)
class Unary(Expr):
    """One of ``NOT``, ``-``, ``+``, ``IS NULL`` and ``IS NOT NULL``."""

    operator: str
    operand: Expr


@dataclass(slots=True)
class Binary(Expr):
    """One of ``AND OR XOR + - * / % ^ IN =~ STARTS WITH, ENDS WITH, CONTAINS``."""

    operator: str
    left: Expr
    right: Expr


@dataclass(slots=True)
class Comparison(Expr):
    """``a < b = c``: a chain of comparisons. There is one more operand than operators."""

    operands: list[Expr]
    operators: list[str]


@dataclass(slots=True)
class HasLabels(Expr):
    """``entity:Label``, a test of labels or of a relationship type."""

    entity: Expr
    labels: LabelExpr


@dataclass(slots=True)
class Call(Expr):
    """A call of a function. ``star`` is true for ``count(*)``."""

    name: str
    arguments: list[Expr]
    distinct: bool = False
    star: bool = False


@dataclass(slots=True)
class Case(Expr):
    """``CASE``. ``subject`` is None if each WHEN has a condition instead of a value."""

    subject: Expr | None
    whens: list[Expr]
    thens: list[Expr]
    otherwise: Expr | None


@dataclass(slots=True)
class ListComprehension(Expr):
    """``[variable IN list WHERE where | projection]``."""

    variable: str
    list: Expr
    where: Expr | None
    projection: Expr | None


@dataclass(slots=True)
class Quantifier(Expr):
    """``all``, ``any``, ``none`` or ``single`` ``(variable IN list WHERE where)``."""

    kind: str
    variable: str
    list: Expr
    where: Expr


@dataclass(slots=True)
class Reduce(Expr):
    """``reduce(accumulator = initial, variable IN list | body)``."""

    accumulator: str
    initial: Expr
    variable: str
    list: Expr
    body: Expr


@dataclass(slots=True)
class PatternComprehension(Expr):
    """``[path WHERE where | projection]``."""

    path: PathPattern
    where: Expr | None
    projection: Expr


@dataclass(slots=True)
class PatternPredicate(Expr):
    """A pattern that is tested for existence.

    ``explicit`` means that it was written as ``exists(...)``. Only then can it be used as a value.
    """

    path: PathPattern
    explicit: bool = False


@dataclass(slots=True)
class Subquery(Expr):
    """``EXISTS { }``, ``COUNT { }`` or ``COLLECT { }``."""

    kind: str
    query: Query


@dataclass(slots=True)
class MapProjection(Expr):
    """``subject {...}``. Its items are (key, expression), (key, None) for ``.key``, and ("*", None) for ``.*``."""

    subject: Expr
    items: list[tuple[str, Expr | None]]


# ----------------------------------------------------------------------------------------------------- patterns


@dataclass(slots=True)
class LabelExpr(Node):
    """Base of label expressions."""


@dataclass(slots=True)
class LabelName(LabelExpr):
    name: str


@dataclass(slots=True)
class DynamicLabel(LabelExpr):
    """A dynamic label or type, whose value is a name or a list of names.

    It is written ``$(value)``, ``$all(value)`` or ``$any(value)``. ``is_any`` is true for the last
    form.
    """

    value: Expr
    is_any: bool


@dataclass(slots=True)
class LabelAny(LabelExpr):
    """``%``: any label."""


@dataclass(slots=True)
class LabelNot(LabelExpr):
    operand: LabelExpr


@dataclass(slots=True)
class LabelAnd(LabelExpr):
    operands: list[LabelExpr]


@dataclass(slots=True)
class LabelOr(LabelExpr):
    operands: list[LabelExpr]


@dataclass(slots=True)
class NodePattern(Node):
    """``(variable:labels {properties} WHERE where)``."""

    variable: str | None
    labels: LabelExpr | None = None
    properties: Expr | None = None
    where: Expr | None = None


@dataclass(slots=True)
class RelationshipPattern(Node):
    """``-[variable:types*length {properties} WHERE where]->``.

    ``length`` is None for a single relationship. For a variable-length path it is the minimum and maximum number of
    relationships; a maximum of None means that there is no limit. ``direction`` is ``out``, ``in``, ``both``, or
    ``bidir`` for the bidirectional ``<-->``.
    """

    variable: str | None
    types: LabelExpr | None
    direction: str
    length: tuple[int, int | None] | None = None
    properties: Expr | None = None
    where: Expr | None = None


@dataclass(slots=True)
class Quantified(Node):
    """A quantified path pattern: ``((a)-[r]->(b) WHERE ...){low,high}``.

    It appears between two nodes of a path, as a relationship does. ``high`` is None if there is no limit.
    """

    path: PathPattern
    where: Expr | None
    low: int
    high: int | None
    variable: None = None


@dataclass(slots=True)
class Selector(Node):
    """A path selector such as ``SHORTEST 3`` or ``ANY 2``, which limits the paths between each pair of end nodes.

    ``count`` is the number of paths or, with ``groups``, the number of different lengths.
    """

    shortest: bool
    count: Expr
    groups: bool


@dataclass(slots=True)
class PathPattern(Node):
    """A path: nodes, and the relationships between them.

    ``shortest`` is ``one`` for ``shortestPath()``, ``all`` for ``allShortestPaths()``, and None otherwise. ``mode``
    restricts repetition: a ``trail`` repeats no relationship, an ``acyclic`` path no node either, and a ``walk`` may
    repeat both. All paths of a MATCH have the same mode.
    """

    variable: str | None
    nodes: list[NodePattern]
    relationships: list[RelationshipPattern | Quantified]
    shortest: str | None = None
    selector: Selector | None = None
    where: Expr | None = None
    mode: str = "trail"


# ------------------------------------------------------------------------------------------------------ clauses


@dataclass(slots=True)
class Clause(Node):
    """Base of clauses."""


@dataclass(slots=True)
class Match(Clause):
    optional: bool
    paths: list[PathPattern]
    where: Expr | None
    hints: list[Hint] = field(default_factory=list)
    search: Search | None = None


@dataclass(slots=True)
class SearchCondition(Node):
    """A condition on one property. ``operator`` is one of those that the option ``filter`` of a vector search has."""

    key: str
    operator: str
    operand: Expr


@dataclass(slots=True)
class Search(Node):
    """``SEARCH variable IN (VECTOR INDEX index FOR vector WHERE conditions LIMIT limit) SCORE AS score``."""

    variable: str
    is_node: bool
    index: str
    vector: Expr
    conditions: list[SearchCondition]
    limit: Expr
    score: str | None


@dataclass(slots=True)
class Hint(Node):
    """A planner hint: ``USING INDEX``, ``USING SCAN`` or ``USING JOIN``.

    ``kind`` is ``index``, ``scan`` or ``join``, and ``name`` is the label or type. ``seek`` is true
    for ``USING INDEX SEEK``.
    """

    kind: str
    variables: list[str]
    name: str
    keys: list[str]
    seek: bool = False


@dataclass(slots=True)
class Unwind(Clause):
    list: Expr
    variable: str


@dataclass(slots=True)
class Item(Node):
    """One item of WITH or RETURN.

    ``name`` is the alias or, if there is none, the source text. ``aliased`` is true if the item has
    an alias or is itself a variable, whose name it keeps.
    """

    expression: Expr
    name: str
    aliased: bool

    @property
    def is_passed_on(self) -> bool:
        """Whether it is a variable that keeps its name."""
        return isinstance(self.expression, Variable) and self.expression.name == self.name


@dataclass(slots=True)
class SortItem(Node):
    expression: Expr
    descending: bool


@dataclass(slots=True)
class Projection(Clause):
    """WITH or RETURN, with its ORDER BY, SKIP, LIMIT and WHERE.

    The parser also turns FILTER, LET and an ORDER BY, SKIP or LIMIT between other clauses into a
    WITH.
    """

    is_return: bool
    distinct: bool
    star: bool
    items: list[Item]
    order: list[SortItem]
    skip: Expr | None
    limit: Expr | None
    where: Expr | None
    #: It was written as LET, whose items must be new variables.
    is_let: bool = False
    #: It was written as WITH.
    is_with: bool = False
    #: The keys of GROUP BY, or True for ALL. The semantic analysis moves them into a preceding WITH.
    group_by: list[Expr] | bool = False
    #: It ends EXISTS or COUNT, which need no column. Set by the semantic analysis.
    is_counted: bool = False

    @property
    def has_modifiers(self) -> bool:
        """Whether it has DISTINCT, GROUP BY, ORDER BY, SKIP, LIMIT or WHERE."""
        return any((self.distinct, self.group_by, self.order, self.skip, self.limit, self.where))


@dataclass(slots=True)
class Create(Clause):
    paths: list[PathPattern]


@dataclass(slots=True)
class SetProperty(Node):
    """``entity.key = value``."""

    entity: Expr
    key: str
    value: Expr


@dataclass(slots=True)
class SetProperties(Node):
    """``entity = value`` if ``replace`` is true, else ``entity += value``."""

    entity: Expr
    value: Expr
    replace: bool


@dataclass(slots=True)
class SetLabels(Node):
    """``entity:Label``. ``values`` holds the expressions of the labels that are written ``$(...)``."""

    entity: Expr
    labels: list[str]
    values: list[Expr] = field(default_factory=list)


@dataclass(slots=True)
class RemoveProperty(Node):
    entity: Expr
    key: str


@dataclass(slots=True)
class RemoveLabels(Node):
    entity: Expr
    labels: list[str]
    values: list[Expr] = field(default_factory=list)


@dataclass(slots=True)
class Merge(Clause):
    path: PathPattern
    on_create: list[Set] = field(default_factory=list)
    on_match: list[Set] = field(default_factory=list)


@dataclass(slots=True)
class Set(Clause):
    """SET or REMOVE."""

    items: list[Node]


@dataclass(slots=True)
class Delete(Clause):
    targets: list[Expr]
    detach: bool


@dataclass(slots=True)
class Foreach(Clause):
    variable: str
    list: Expr
    body: Sequence[Clause]


@dataclass(slots=True)
class ProcedureCall(Clause):
    """``CALL name(arguments) YIELD yields WHERE where``.

    ``arguments`` is None if there are no parentheses. ``yields`` holds pairs of a column and the
    variable that it becomes, and is None if there is no YIELD. ``star`` is true for ``YIELD *``.
    """

    name: str
    arguments: list[Expr] | None
    yields: list[tuple[str, str]] | None
    star: bool
    where: Expr | None
    optional: bool = False


@dataclass(slots=True)
class CallSubquery(Clause):
    """``CALL (imports) { query }``.

    ``imports`` holds the names of the imported variables. It is None for the older form
    ``CALL { WITH a ... }``, whose first WITH imports them. ``import_all`` is true for ``CALL (*)``.
    """

    query: Query
    imports: list[str] | None
    import_all: bool
    in_transactions: bool
    optional: bool = False
    batches: Batches | None = None
    #: Whether it imports anything. Set by the semantic analysis.
    is_correlated: bool = False


@dataclass(slots=True)
class Batches(Node):
    """``IN TRANSACTIONS`` with its options. ``report`` is the variable of ``REPORT STATUS AS``."""

    rows: Expr | None = None
    on_error: str = "fail"
    report: str | None = None
    #: How long a batch is retried after transient errors, before ``on_error`` applies.
    retry_seconds: Expr | None = None
    #: Batches that share one of these values must not run concurrently. No batches do.
    disjoint_by: list[Expr] = field(default_factory=list)


@dataclass(slots=True)
class Next(Clause):
    """``NEXT`` between the clauses of two queries. The semantic analysis replaces it with ordinary clauses."""


@dataclass(slots=True)
class Operand(Clause):
    """A whole query used as a clause: a UNION in braces or as an operand of NEXT, or a part of WHEN.

    It runs once on all incoming rows, or with ``per_row`` once for each. Its columns are the only variables in scope
    afterwards. The semantic analysis replaces it with ordinary clauses.
    """

    query: Query
    per_row: bool = False


@dataclass(slots=True)
class Finish(Clause):
    """``FINISH``, which ends the statement without columns."""


@dataclass(slots=True)
class LoadCsv(Clause):
    url: Expr
    variable: str
    with_headers: bool
    delimiter: Expr | None = None


@dataclass(slots=True)
class Use(Node):
    """``USE name`` or ``USE function(argument)``. The name is in lower case.

    The function is ``graph.byname`` or ``graph.byelementid``.
    """

    name: str | None
    function: str | None = None
    argument: Expr | None = None


@dataclass(slots=True)
class SingleQuery(Node):
    """Clauses without UNION. ``use`` names the graph on which they run, if specified.

    On a composite database, ``imports`` holds the outer variables that such a query can use. With ``keeps_imports``
    they stay visible to its end, as in ``CALL (name) { }``; without it, until its next WITH. With ``wrapped_in``,
    the other database evaluates the query as the body of that kind of expression, such as ``exists``.
    ``grouping_keys`` has the start, end and variable of each expression in it that an outer GROUP BY has computed.
    """

    clauses: list[Clause]
    use: Use | None = None
    imports: list[str] = field(default_factory=list)
    keeps_imports: bool = False
    wrapped_in: str | None = None
    grouping_keys: list[tuple[int, int, str]] = field(default_factory=list)

    @property
    def final_return(self) -> Projection | None:
        """The last clause, if it is a RETURN."""
        last = self.clauses[-1]
        return last if isinstance(last, Projection) and last.is_return else None

    @property
    def importing_with(self) -> Projection | None:
        """The first clause, if it is a WITH. In a CALL without a list of variables, it imports those that it names."""
        first = self.clauses[0]
        return first if isinstance(first, Projection) and first.is_with else None


@dataclass(slots=True)
class Query(Node):
    """One or several parts that are joined by UNION. ``all[i]`` is true if part ``i + 1`` follows a UNION ALL."""

    parts: list[SingleQuery]
    all: list[bool]


# ----------------------------------------------------------------------------------------------------- commands


@dataclass(slots=True)
class Command(Node):
    """Base of schema and administration commands."""


@dataclass(slots=True)
class CreateSchema(Command):
    """Base of ``CREATE INDEX`` and ``CREATE CONSTRAINT``."""

    name: str | None
    kind: str
    entity: str
    label: str
    keys: list[str]
    if_not_exists: bool


@dataclass(slots=True)
class CreateIndex(CreateSchema):
    """``CREATE INDEX``.

    ``others`` holds the additional labels or types of a full-text index. ``name_from`` is the expression that gives the
    name if the name is a parameter.
    """

    others: list[str] = field(default_factory=list)
    options: Expr | None = None
    name_from: Expr | None = None


@dataclass(slots=True)
class CreateConstraint(CreateSchema):
    value_type: str | None = None
    name_from: Expr | None = None


@dataclass(slots=True)
class Drop(Command):
    """``DROP INDEX`` or ``DROP CONSTRAINT``.

    ``described`` is set if the statement describes the index or constraint instead of naming it, as
    in ``DROP INDEX ON :Label(key)``.
    """

    what: str
    name: str
    if_exists: bool
    name_from: Expr | None = None
    described: CreateIndex | CreateConstraint | None = None


@dataclass(slots=True)
class Show(Command):
    """``SHOW`` or ``TERMINATE``.

    ``names`` holds the names after the command, for example of transactions. ``tail`` holds the
    clauses after YIELD, which work on the rows that are shown.
    """

    what: str
    yields: list[tuple[str, str]] | None
    star: bool
    where: Expr | None
    tail: list[Clause]
    names: list[Expr] = field(default_factory=list)
    #: The key in ``procedures.show.SHOW_COMMANDS``, and the kinds that the modifiers select.
    target: str = ""
    kinds: list[str] = field(default_factory=list)


@dataclass(slots=True)
class ShowClause(Clause):
    """A SHOW or TERMINATE that runs for each row of a query. Its ``tail`` has at most ORDER BY, SKIP and LIMIT."""

    command: Show


@dataclass(slots=True)
class Administration(Command):
    """A command that changes the database ``system``. Its fields are the arguments of its procedure."""


@dataclass(slots=True)
class DefineUser(Administration):
    """``CREATE USER`` and ``ALTER USER``. Fields that are None are left unchanged."""

    #: ``create``, ``create_missing``, ``replace``, ``alter`` or ``alter_existing``.
    mode: str
    name: Expr
    password: Expr | None = None
    #: The password is already hashed.
    is_encrypted: bool = False
    must_change_password: bool | None = None
    is_suspended: bool | None = None
    home_database: Expr | None = None
    removes_home_database: bool = False


@dataclass(slots=True)
class SetOwnPassword(Administration):
    """``ALTER CURRENT USER SET PASSWORD FROM old TO new``."""

    old_password: Expr
    password: Expr


@dataclass(slots=True)
class DefineRole(Administration):
    """``CREATE ROLE``."""

    #: ``create``, ``create_missing`` or ``replace``.
    mode: str
    name: Expr
    copy_of: Expr | None


@dataclass(slots=True)
class DropAccount(Administration):
    """``DROP USER`` and ``DROP ROLE``. ``kind`` is ``user`` or ``role``."""

    kind: str
    name: Expr
    if_exists: bool


@dataclass(slots=True)
class RenameAccount(Administration):
    """``RENAME USER`` and ``RENAME ROLE``. ``kind`` is ``user`` or ``role``."""

    kind: str
    name: Expr
    to: Expr
    if_exists: bool


@dataclass(slots=True)
class AssignRoles(Administration):
    """``GRANT ROLE`` and ``REVOKE ROLE``."""

    roles: list[Expr]
    users: list[Expr]
    revoke: bool


@dataclass(slots=True)
class PrivilegeRow(Node):
    """One privilege, without its role. ``*`` stands for all names."""

    action: str
    #: ``property`` or ``label``, whose name is ``part``; or ``graph``, ``database`` or ``all_data``.
    resource: str
    part: str
    #: ``*`` or ``HOME``, unless there is a ``database``.
    graph: str
    database: Expr | None
    #: ``NODE``, ``RELATIONSHIP``, ``PROCEDURE``, ``FUNCTION``, ``SETTING``, ``USER`` or ``database``.
    segment: str
    #: The label, type or pattern of names in the segment, unless there is a ``user``.
    pattern: str
    user: Expr | None


@dataclass(slots=True)
class ChangePrivileges(Administration):
    """``GRANT``, ``DENY`` and ``REVOKE`` of privileges."""

    #: ``grant``, ``deny``, ``revoke``, ``revoke_grant`` or ``revoke_deny``.
    change: str
    rows: list[PrivilegeRow]
    roles: list[Expr]


@dataclass(slots=True)
class DefineDatabase(Administration):
    """``CREATE DATABASE``, ``CREATE COMPOSITE DATABASE`` and ``ALTER DATABASE``. Fields that are None are left
    unchanged.
    """

    #: ``create``, ``create_missing``, ``replace``, ``alter`` or ``alter_existing``.
    mode: str
    name: Expr
    is_composite: bool
    primaries: Expr | None = None
    secondaries: Expr | None = None
    is_read_only: bool | None = None
    #: How long to wait for the database to become available, or None not to wait.
    wait_seconds: Expr | None = None
    #: The id of the new database's seed.
    seed: Expr | None = None
    #: The memory that each host must be able to spare for the seed.
    seed_memory_bytes: Expr | None = None
    #: The original UUID of a restored database.
    uuid: Expr | None = None
    #: The group and node of each replica whose files a promotion keeps.
    abandons: Expr | None = None
    #: The option ``txLogEnrichment``, which controls the change feed.
    capture_mode: Expr | None = None
    default_isolation: Expr | None = None
    #: The database to copy, and the point in time at which to copy it.
    copy_of: Expr | None = None
    as_of: Expr | None = None
    #: ``CYPHER 5`` or ``CYPHER 25``.
    default_language: str | None = None


@dataclass(slots=True)
class DropDatabase(Administration):
    """``DROP DATABASE`` and ``DROP COMPOSITE DATABASE``."""

    name: Expr
    if_exists: bool
    is_composite: bool
    drops_aliases: bool
    wait_seconds: Expr | None


@dataclass(slots=True)
class RunDatabase(Administration):
    """``START DATABASE`` and ``STOP DATABASE``."""

    name: Expr
    is_stopped: bool
    wait_seconds: Expr | None


@dataclass(slots=True)
class DefineAlias(Administration):
    """``CREATE ALIAS`` and ``ALTER ALIAS``."""

    mode: str
    name: Expr
    target: Expr | None
    properties: Expr | None = None


@dataclass(slots=True)
class DropAlias(Administration):
    """``DROP ALIAS``."""

    name: Expr
    if_exists: bool


@dataclass(slots=True)
class Statement(Node):
    """A whole statement. ``mode`` is ``run``, ``explain`` or ``profile``."""

    mode: str
    body: Query | Command
    stripped: StrippedLiterals = field(default_factory=StrippedLiterals)
    #: The database after USE, in lower case.
    database: str | None = None
    #: The value of ``CYPHER runtime=...``, in lower case.
    runtime: str = ""

"""Plans queries: clauses in order, unions and subqueries.

It adds an Eager operator between two clauses that could interfere with each other (``visibility``).
"""

from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.planner.context import Context, Names
from samyama._cypher.planner.estimates import (
    DEFAULT_FILE_ROWS,
    DEFAULT_LIST_LENGTH,
    GROUPS_PER_ROW,
    list_length,
)
from samyama._cypher.planner.expressions import Lowering
from samyama._cypher.planner.graphs import plan_on_graph, writes
from samyama._cypher.planner.patterns import Patterns
from samyama._cypher.planner.procedures import is_write as is_write_call
from samyama._cypher.planner.procedures import plan_call
from samyama._cypher.planner.projection import Column, plan_projection
from samyama._cypher.planner.rules import early_filter
from samyama._cypher.planner.search import plan_search
from samyama._cypher.planner.show import plan_show
from samyama._cypher.planner.visibility import reads_graph, writes_conflict
from samyama._cypher.planner.writes import plan_write
from samyama._cypher.privileges import COMMANDS
from samyama._cypher.semantic.aggregation import find_aggregate
from samyama._cypher.semantic.queries import WRITES
from samyama._cypher.semantic.signatures import CSV_POSITION

__all__ = ["SingleQueryPlanner", "plan_inner", "plan_query"]


class SingleQueryPlanner:
    """The plan of a single query, which grows clause by clause.

    ``source`` is the topmost operator. ``names`` holds the slot of every variable so far. It still
    contains variables that are no longer visible, but no clause uses these.
    """

    def __init__(self, context: Context, source: p.Operator, names: Names, *, top: bool) -> None:
        self.context, self.source, self.names = context, source, names
        self.columns: list[Column] = []
        #: The variables of the outer row, which an aggregation keeps.
        self._outer = {} if top else names
        #: This is the whole statement or a part of its UNION, not a subquery.
        self.top = top
        #: There is at most one row here, so no Eager is needed.
        self.single = top
        #: The estimated number of rows so far, for each run of this query.
        self.rows = 1.0
        #: A clause has written since the last Eager.
        self.pending_writes = False
        #: A clause has read the graph since the last Eager.
        self.reads = False
        #: The classes of the clauses that have written since the last Eager.
        self.written: set[type[ast.Clause]] = set()
        #: This is the inner plan of a CALL { } IN TRANSACTIONS, whose batch is the transaction.
        self.batch = False

    def run(self, clauses: list[ast.Clause]) -> None:
        for clause in (
            clauses if "early_filter" in self.context.disabled else early_filter.apply(clauses)
        ):
            self.clause(clause)

    def _eager(self) -> None:
        """Adds an Eager, so that all rows pass the clauses below before the next clause begins."""
        if not self.single:
            self.source = p.Eager(input=self.source)
        self.reads = self.pending_writes = False
        self.written.clear()

    def clause(self, clause: ast.Clause) -> None:
        """Adds the operators of one clause."""
        is_write = isinstance(clause, WRITES) or is_write_call(self.context, clause)
        is_read = reads_graph(clause)
        conflicts = is_write and any(
            writes_conflict(earlier, type(clause)) for earlier in self.written
        )
        if (
            (is_write and self.reads)
            or ((not is_write or is_read) and self.pending_writes)
            or conflicts
        ):
            self._eager()
        if is_write:
            self.written.add(type(clause))
        match clause:
            case ast.Match():
                self._match(clause)
            case ast.Unwind():
                source = Lowering(self.context, self.names, Patterns).lower(clause.list)
                slot = self._bind(clause.variable)
                self.source = p.Unwind(input=self.source, slot=slot, list=source)
                self.single = False
                self.rows *= list_length(source)
            case ast.Projection():
                self.source, self.names, columns = plan_projection(
                    self.context, self.source, self.names, clause, self._outer
                )
                self.columns = columns if clause.is_return else []
                self.rows = _rows_projected(clause, self.rows)
            case ast.Create() | ast.Merge() | ast.Set() | ast.Delete() | ast.Foreach():
                self.source, self.names = plan_write(self.context, self.source, self.names, clause)
                self.pending_writes = True
                if isinstance(clause, ast.Merge):
                    self.single = False
            case ast.ProcedureCall():
                self.source, self.names, self.columns = plan_call(
                    self.context, self.source, self.names, clause
                )
                self.single = False
                self.rows *= DEFAULT_LIST_LENGTH
                self.pending_writes = self.pending_writes or is_write
            case ast.CallSubquery():
                self.call_subquery(clause)
            case ast.ShowClause():
                self.show(clause.command)
            case ast.Finish():
                pass
            case ast.LoadCsv():
                self._load_csv(clause)
            case _:
                raise AssertionError(f"unknown clause: {clause}")
        self.reads = self.reads or is_read
        self.context.name_slots(self.names)

    def show(self, command: ast.Show) -> None:
        self.source, self.names = plan_show(self.context, self.source, self.names, command)
        self.single = False
        self.run(command.tail)

    def _bind(self, name: str) -> int:
        """Creates the slot of a new variable."""
        slot = self.context.new_slot()
        self.names = self.names | {name: slot}
        return slot

    def _load_csv(self, clause: ast.LoadCsv) -> None:
        self.context.require(*COMMANDS["LOAD CSV"])
        self.context.has_external_call = True
        lowering = Lowering(self.context, self.names, Patterns)
        url, delimiter = lowering.lower(clause.url), lowering.optional(clause.delimiter)
        self.source = p.LoadCsv(
            input=self.source,
            slot=self._bind(clause.variable),
            position_slots=[self._bind(name) for name in CSV_POSITION.values()],
            url=url,
            headers=clause.with_headers,
            delimiter=delimiter,
        )
        self.single = False
        self.rows *= DEFAULT_FILE_ROWS

    def _match(self, clause: ast.Match) -> None:
        self.reads = True
        patterns = Patterns(self.context)
        source = p.Argument() if clause.optional else self.source
        # An optional match runs once for each row.
        patterns.rows = 1.0 if clause.optional else self.rows
        names = self.names
        if clause.search is not None:
            source, names = plan_search(
                Lowering(self.context, names, Patterns), source, clause.search
            )
            patterns.single = False
            patterns.rows *= DEFAULT_LIST_LENGTH
        found, names = patterns.plan(source, names, clause.paths, clause.where, clause.hints)
        if clause.optional:
            slots = sorted(set(names.values()) - set(self.names.values()))
            found = p.OptionalApply(input=self.source, right=found, slots=slots)
            self.rows *= max(1.0, patterns.rows)
        else:
            self.rows = patterns.rows
        self.source, self.names = found, names
        self.single = self.single and patterns.single

    def call_subquery(self, clause: ast.CallSubquery) -> None:
        if clause.in_transactions and not self.batch:
            message = "CALL { } IN TRANSACTIONS is not supported here"
            self.context.not_supported(clause, message)
        part = clause.query.parts[0]
        if part.use is not None and len(clause.query.parts) == 1 and not clause.optional:
            self._call_on_graph(part)
            return
        before = self.context.writes
        self.context.writes = False
        # As in Neo4j, an uncorrelated read-only subquery neither sees nor replaces the outer LOAD CSV position.
        outer = self.names.keys() & CSV_POSITION.values()
        if outer and (
            clause.is_correlated
            or clause.in_transactions
            or any(writes(self.context, q) for q in clause.query.parts)
        ):
            outer = set()
        visible = {name: slot for name, slot in self.names.items() if name not in outer}
        right, columns = plan_inner(self.context, clause.query, visible)
        columns = [column for column in columns if column[0] not in outer]
        wrote, self.context.writes = self.context.writes, before or self.context.writes
        if self.reads and wrote:
            self._eager()
        if not columns:
            # A unit subquery must return one row per input row, so a count collapses its rows.
            counted = p.Aggregate(self.context.new_slot(), "count_star", [])
            right = p.Aggregation(input=right, key_slots=[], keys=[], aggregates=[counted])
        if clause.optional:
            right, columns = _copy_shared_columns(
                self.context, right, columns, set(self.names.values())
            )
        self.names = self.names | {name: slot for name, slot, _ in columns}
        if clause.optional:
            slots = [slot for _, slot, _ in columns]
            self.source = p.OptionalApply(input=self.source, right=right, slots=slots)
        else:
            self.source = p.Apply(input=self.source, right=right)
        self.single, self.reads = False, True
        self.pending_writes = wrote

    def _call_on_graph(self, part: ast.SingleQuery) -> None:
        """Adds a subquery that is one query on another graph.

        Its operator consumes the input directly, so that it can query several graphs concurrently.
        """
        is_write = writes(self.context, part)
        if is_write and self.reads:
            self._eager()
        # A subquery runs again for each outer row, so a write anywhere in the statement may come before it.
        may_follow_write = self.context.writes if self.top else self.context.statement_writes
        self.source, columns = plan_on_graph(
            self.context,
            self.source,
            self.names,
            part,
            top=False,
            may_prefetch=not may_follow_write,
        )
        self.names = self.names | {name: slot for name, slot, _ in columns}
        self.single, self.reads = False, True
        self.pending_writes = is_write


def _rows_projected(clause: ast.Projection, rows: float) -> float:
    """Returns the estimated number of rows after WITH or RETURN."""
    if any(find_aggregate(item.expression) for item in clause.items):
        is_grouped = not all(find_aggregate(item.expression) for item in clause.items)
        rows = max(1.0, rows * GROUPS_PER_ROW) if is_grouped else 1.0
    return rows if clause.limit is None else min(rows, DEFAULT_LIST_LENGTH)


def _copy_shared_columns(
    context: Context, source: p.Operator, columns: list[Column], taken: set[int]
) -> tuple[p.Operator, list[Column]]:
    """Copies columns that share a slot with the outer row into separate slots.

    Without a match the columns of an optional subquery become null, but outer variables must keep their values.
    """
    moved = {slot: context.new_slot() for _, slot, _ in columns if slot in taken}
    if not moved:
        return source, columns
    expressions: list[p.Expression] = [p.Slot(slot) for slot in moved]
    source = p.Projection(input=source, slots=list(moved.values()), expressions=expressions)
    return source, [(name, moved.get(slot, slot), kind) for name, slot, kind in columns]


def plan_inner(context: Context, query: ast.Query, names: Names) -> tuple[p.Operator, list[Column]]:
    """Plans a subquery, whose argument is the outer row."""
    return _union(context, query, names, top=False)


def plan_query(context: Context, query: ast.Query) -> tuple[p.Operator, list[Column]]:
    """Plans a query that is the whole statement."""
    if context.catalog.composite:
        context.statement_writes = any(writes(context, part) for part in query.parts)
    return _union(context, query, {}, top=True)


def _union(
    context: Context, query: ast.Query, names: Names, *, top: bool
) -> tuple[p.Operator, list[Column]]:
    parts = []
    for single in query.parts:
        part = SingleQueryPlanner(context, p.Argument(), names, top=top)
        if single.use is not None:
            part.source, part.columns = plan_on_graph(context, part.source, names, single, top=top)
            parts.append(part)
            continue
        part.run(single.clauses)
        last = single.clauses[-1]
        is_standalone_call = (
            top and len(single.clauses) == 1 and isinstance(last, ast.ProcedureCall)
        )
        if not (isinstance(last, ast.Projection) or is_standalone_call):
            part.columns = []
        parts.append(part)
    first = parts[0].columns
    if len(parts) == 1:
        return parts[0].source, first + (
            _csv_position(parts[0], names) if first and not top else []
        )
    slots = [context.new_slot() for _ in first]
    source: p.Operator = p.Union(
        inputs=[part.source for part in parts],
        mappings=[[slot for _, slot, _ in part.columns] for part in parts],
        slots=slots,
    )
    if not query.all[0]:
        source = p.Distinct(input=source, slots=slots)
    return source, [(name, slot, item) for (name, _, item), slot in zip(first, slots, strict=True)]


def _csv_position(part: SingleQueryPlanner, outer: Names) -> list[Column]:
    """Returns hidden columns for ``file()`` and ``linenumber()`` if a subquery loads a file."""
    slots = {name: part.names[name] for name in CSV_POSITION.values() if name in part.names}
    return [(name, slot, None) for name, slot in slots.items() if slot != outer.get(name)]

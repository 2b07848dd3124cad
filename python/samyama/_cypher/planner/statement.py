"""Plans whole statements. This is the entry point of the planner."""

from collections.abc import Set
from typing import Any

import msgspec

from samyama._base.escaping import quoted_name
from samyama._cypher import ast
from samyama._cypher import plan as p
from samyama._cypher.catalog import Catalog
from samyama._cypher.explain import Names
from samyama._cypher.planner import runtime
from samyama._cypher.planner.administration import plan_administration
from samyama._cypher.planner.annotations import annotate
from samyama._cypher.planner.batches import is_batched, plan_batches
from samyama._cypher.planner.context import Context
from samyama._cypher.planner.expressions import Lowering
from samyama._cypher.planner.footprint import names_read
from samyama._cypher.planner.gds import uses_projections
from samyama._cypher.planner.patterns import Patterns
from samyama._cypher.planner.projection import Column
from samyama._cypher.planner.query import SingleQueryPlanner, plan_query
from samyama._cypher.planner.rules import optimize
from samyama._cypher.planner.show import is_transaction_command
from samyama._cypher.privileges import COMMANDS
from samyama._cypher.procedures import Registry
from samyama._cypher.semantic import Analysis
from samyama._cypher.semantic.scope import display_name
from samyama._cypher.tree import walk
from samyama._cypher.warnings import warn

__all__ = ["plan_statement"]


def plan_statement(
    text: str,
    statement: ast.Statement,
    catalog: Catalog,
    spans: list[tuple[int, int]],
    registry: Registry,
    analysis: Analysis,
    disabled: Set[str] = frozenset(),
) -> p.Plan:
    """Returns the plan of a statement that the semantic analysis has checked.

    ``spans`` holds the positions of the stripped literals, and ``disabled`` the names of rules to disable.
    """
    context = Context(text, catalog, spans, registry, analysis, disabled)
    kind, stages = "r", list[p.Batched]()
    if isinstance(statement.body, ast.Query):
        if is_batched(context, statement.body):
            source, columns, stages = plan_batches(context, statement.body)
        else:
            source, columns = plan_query(context, statement.body)
        if not catalog.composite:
            # A composite database has an empty catalog, so every name would trigger a warning.
            warn(context, statement.body)
        if context.writes or stages:
            _reject_transaction_commands(context, statement.body)
            kind = "rw" if columns else "w"
    elif isinstance(statement.body, ast.Show):
        (part := SingleQueryPlanner(context, p.Argument(), {}, top=True)).show(statement.body)
        if context.writes:
            context.not_supported(
                statement.body, f"A write cannot follow SHOW {statement.body.what}"
            )
        yielded: list[Column] = [
            (name, part.names[name], None) for _, name in statement.body.yields or ()
        ]
        source, columns = part.source, part.columns or yielded
    else:
        source, columns, kind = _schema(context, statement.body), [], "s"
    root = optimize(context, source, [slot for _, slot, _ in columns])
    is_read = kind == "r" and isinstance(statement.body, ast.Query) and not catalog.composite
    chunks = runtime.choose(context, root, statement.runtime) if is_read else None
    return p.Plan(
        version=p.IR_VERSION,
        kind=kind,  # type: ignore[arg-type]
        mode=statement.mode,  # type: ignore[arg-type]
        slots=max(1, context.slots),
        columns=[p.Column(_name(context, column)) for column in columns],
        parameters=context.parameters,
        root=root if statement.mode == "run" else _annotate_root(context, root, columns),
        notifications=context.notifications,
        stages=stages,
        cacheable=kind != "s" and statement.mode == "run",
        requires=context.requires,
        administration=context.administration,
        uses_graph=analysis.has_pattern or ("load", "") in context.requires,
        reads_system=context.reads_system,
        is_node_local=context.shows_transactions and not (analysis.has_pattern or context.requires),
        uses_projections=uses_projections(context),
        fits_other_literals=not statement.stripped.is_value_used,
        database=statement.database,
        graphs=[p.UsedGraph(*graph) for graph in analysis.graphs],
        chunks=chunks,
        names_read=names_read(root) if chunks else None,
    )


def _annotate_root(context: Context, root: p.Operator, columns: list[Column]) -> Any:
    """Returns the root annotated for EXPLAIN."""

    def source_name(name: str) -> str:
        return name if (name := display_name(name)).isidentifier() else quoted_name(name)

    annotated = annotate(root, context.catalog, names=_SourceNames(context))
    details = ", ".join(source_name(name) for name, _, _ in columns)
    identifiers = sorted({source_name(name) for name in context.variables if display_name(name)})
    return msgspec.structs.replace(
        annotated, info=p.Info(details, annotated.info.rows, identifiers)
    )


class _SourceNames(Names):
    """Names variables and literals as written in the query."""

    def __init__(self, context: Context) -> None:
        self.context = context

    def slot(self, number: int) -> str:
        return self.context.slot_names.get(number, f"anon_{number}")

    def literal(self, number: int) -> str:
        start, end = self.context.spans[number]
        return self.context.text[start:end]


def _name(context: Context, column: Column) -> list[str | int]:
    """Returns the name of a column, in pieces."""
    name, _, item = column
    if item is None or item.aliased:
        return [display_name(name)]
    return context.pieces(item.start, item.end)


def _drop_target(
    target: ast.CreateIndex | ast.CreateConstraint | None,
) -> p.SchemaDescriptor | None:
    if target is None:
        return None
    kind = target.kind if isinstance(target, ast.CreateConstraint) else None
    return p.SchemaDescriptor(target.entity, target.label, target.keys, kind)  # type: ignore[arg-type]


def _reject_transaction_commands(context: Context, write: ast.Query) -> None:
    """A write runs on the leader, which does not have the transactions of this member."""
    for node in walk(write):
        if isinstance(node, ast.Show) and is_transaction_command(node):
            context.not_supported(
                node, "SHOW and TERMINATE TRANSACTIONS cannot be combined with a write"
            )


def _schema(context: Context, command: ast.Command) -> p.Operator:
    """Returns the operator for a schema or administration command."""
    lowering = Lowering(context, {}, Patterns)
    match command:
        case ast.CreateIndex():
            context.require(*COMMANDS["CREATE INDEX"])
            slot = context.new_slot()
            create = p.CreateIndex(
                name=command.name,
                kind=command.kind,  # type: ignore[arg-type]
                entity=command.entity,  # type: ignore[arg-type]
                label=command.label,
                keys=command.keys,
                if_not_exists=command.if_not_exists,
                others=command.others,
                options=None if command.options is None else p.Slot(slot),
                name_from=lowering.optional(command.name_from),
            )
            if command.options is None:
                return create
            check = p.ProcedureCall(
                input=p.Argument(),
                name="admin.indexOptions",
                arguments=[p.Literal(command.kind), lowering.lower(command.options)],
                yield_columns=["settings"],
                yield_slots=[slot],
            )
            return p.Apply(input=check, right=create)
        case ast.CreateConstraint():
            context.require(*COMMANDS["CREATE CONSTRAINT"])
            return p.CreateConstraint(
                name=command.name,
                kind=command.kind,  # type: ignore[arg-type]
                entity=command.entity,  # type: ignore[arg-type]
                label=command.label,
                keys=command.keys,
                if_not_exists=command.if_not_exists,
                value_type=command.value_type,
                name_from=lowering.optional(command.name_from),
            )
        case ast.Drop():
            context.require(*COMMANDS[f"DROP {command.what.upper()}"])
            kind = p.DropIndex if command.what == "index" else p.DropConstraint
            return kind(
                name=command.name,
                if_exists=command.if_exists,
                name_from=lowering.optional(command.name_from),
                described=_drop_target(command.described),
            )
        case _:
            return plan_administration(context, command)

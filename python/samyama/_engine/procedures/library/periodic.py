"""APOC procedures that run many transactions."""

import re
import time
from collections import Counter
from collections.abc import Iterator
from itertools import islice
from typing import Annotated, Any, Literal

import msgspec
from msgspec import field

from samyama._base.escaping import quoted_name
from samyama._cypher.errors import CypherError
from samyama._cypher.lexer import PARAMETER, tokenize
from samyama._engine.procedures import EMPTY, Context, Map, ProcedureError, Row, procedure
from samyama._engine.procedures.library.options import Options, read_options

#: The maximum number of distinct error messages, and of failed batches, returned.
ERROR_MESSAGES_MAX = 1_000
#: Longer messages are truncated, because their memory is not accounted for.
ERROR_CHARACTERS_MAX = 1_000

#: The second query is split into tokens in the server's interpreter.
ACTION_CHARACTERS_MAX = 1 << 15
TOKEN_BYTES_PER_CHARACTER = 128

#: The counters of ``updateStatistics``, with their Bolt names.
_STATISTICS = {
    "nodesCreated": "nodes-created",
    "nodesDeleted": "nodes-deleted",
    "relationshipsCreated": "relationships-created",
    "relationshipsDeleted": "relationships-deleted",
    "propertiesSet": "properties-set",
    "labelsAdded": "labels-added",
    "labelsRemoved": "labels-removed",
}

#: APOC takes this as a reference to a column, even if ``params`` has the same name.
_BOUND_PARAMETER = re.compile(r"(?:WITH|UNWIND)\s*\$(\w+)\s+AS\s", re.IGNORECASE)

_ROW_BY_ROW = """
    UNWIND $_batch AS row
    CALL apoc.cypher.doIt($_action, apoc.map.merge($_parameters, row)) YIELD value
    RETURN count(*)"""


class _Options(Options):
    batch_size: Annotated[int, msgspec.Meta(ge=1)] = 10_000
    batch_mode: Literal["BATCH", "SINGLE", "BATCH_SINGLE"] = "BATCH"
    #: False is the legacy way to select SINGLE mode.
    iterate_list: bool = True
    params: dict[str, Any] | None = None
    #: The timeout applies per transaction, so only this limit bounds the retries.
    retries: Annotated[int, msgspec.Meta(ge=0, le=100)] = 0
    #: These allow batches to run at the same time. A database has one writer, so they never do.
    parallel: bool = False
    concurrency: int = 1
    planner: Literal["DEFAULT", "COST", "IDP", "DP"] = "DEFAULT"
    #: The rows of each failed batch are returned up to this index. -1 means none.
    failed_params: int = -1


class IterateRow(Row):
    batches: int
    total: int
    time_taken: int
    committed_operations: int
    failed_operations: int
    failed_batches: int
    retries: int
    error_messages: Map
    batch: Map
    operations: Map
    was_terminated: bool
    failed_params: Map
    update_statistics: Map


def _parameter_names(context: Context, action: str) -> set[object]:
    if len(action) > ACTION_CHARACTERS_MAX:
        raise ProcedureError(f"the second query has more than {ACTION_CHARACTERS_MAX} characters")
    context.allocate(TOKEN_BYTES_PER_CHARACTER * len(action))
    try:
        tokens = tokenize(action)
    except CypherError as error:
        raise ProcedureError(f"the second query is invalid: {error.message}") from None
    return {
        value for kind, value in zip(tokens.kinds, tokens.values, strict=True) if kind == PARAMETER
    }


def _bind_columns(
    context: Context, action: str, columns: list[str], options: _Options
) -> tuple[str, bool]:
    """Returns the action with the columns as variables, and whether it takes one row as parameters instead of
    ``$_batch``.
    """
    used = _parameter_names(context, action)
    if options.batch_mode == "BATCH_SINGLE" or "_batch" in used:
        return action, False
    names = [quoted_name(column) for column in columns]
    if (
        options.batch_mode == "SINGLE"
        or not options.iterate_list
        or used.intersection(columns) - set(options.params or {})
        or not set(_BOUND_PARAMETER.findall(action)).isdisjoint(columns)
    ):
        variables = ", ".join(f"${name} AS {name}" for name in names)
        return f"WITH {variables}\n{action}", True
    variables = ", ".join(f"_batch.{name} AS {name}" for name in names)
    return f"UNWIND $_batch AS _batch WITH {variables}\n{action}", False


def _count_error(errors: Counter[str], error: str) -> None:
    message = error[:ERROR_CHARACTERS_MAX]
    if message in errors or len(errors) < ERROR_MESSAGES_MAX:
        errors[message] += 1


@procedure("apoc.periodic.iterate", mode="WRITE", commits=True)
def iterate(
    context: Context, cypher_iterate: str, cypher_action: str, config: Map = EMPTY
) -> Iterator[IterateRow]:
    """Run the second query for each batch of rows of the first, in a separate transaction. As in APOC, it runs after
    `UNWIND $_batch`, with the columns as variables; with `batchMode: 'SINGLE'`, or if it uses a column as a parameter,
    it runs once per row. In a transaction it must come first. `config`: `batchSize`, `batchMode`,
    `params`, `retries` (at most 100), `failedParams`.
    """
    began_s, options = time.monotonic(), read_options(config, _Options)
    user_params = options.params or {}
    if not (columns := context.columns(cypher_iterate, **user_params)):
        raise ProcedureError("the first query must return columns")
    action, takes_one_row = _bind_columns(context, cypher_action, columns, options)
    # An invalid action fails the call once, rather than every batch.
    context.columns(action, **user_params)
    query = _ROW_BY_ROW if takes_one_row else action
    parameters = {"_action": action, "_parameters": user_params} if takes_one_row else user_params

    batches, operations = (Counter(total=0, committed=0, failed=0) for _ in range(2))
    errors, batch_errors = Counter[str](), Counter[str]()
    failed_rows, retries = dict[str, list[object]](), 0
    rows, updates = context.stream(cypher_iterate, **user_params), Counter[str]()
    while batch := list(islice(rows, options.batch_size)):
        values = {**parameters, "_batch": batch, "_count": operations["total"]}
        for attempt in range(options.retries + 1):
            retries += attempt > 0
            outcome = context.commit(query, **values)
            if outcome.error is None:
                operations["committed"] += len(batch)
                break
            # As in APOC, an operation fails once for each attempt, and its batch only once.
            operations["failed"] += len(batch)
            _count_error(errors, outcome.error)
        updates.update(dict(outcome.counters))
        if (error := outcome.error) is not None:
            _count_error(batch_errors, error)
        if (
            error is not None
            and options.failed_params >= 0
            and len(failed_rows) < ERROR_MESSAGES_MAX
        ):
            failed_rows[str(batches["total"])] = batch[: options.failed_params + 1]
        batches.update(("total", "committed" if error is None else "failed"))
        operations["total"] += len(batch)
    yield IterateRow(
        batches=batches["total"],
        total=operations["total"],
        time_taken=int(time.monotonic() - began_s),
        committed_operations=operations["committed"],
        failed_operations=operations["failed"],
        failed_batches=batches["failed"],
        retries=retries,
        error_messages=errors,
        batch={**batches, "errors": batch_errors},
        operations={**operations, "errors": errors},
        was_terminated=False,
        failed_params=failed_rows,
        update_statistics={name: updates[counter] for name, counter in _STATISTICS.items()},
    )


class CommitRow(Row):
    updates: int = 0
    executions: int = 0
    runtime: int = 0
    batches: int = 0
    failed_batches: int = 0
    batch_errors: Map = field(default_factory=dict)
    failed_commits: int = 0
    commit_errors: Map = field(default_factory=dict)
    was_terminated: bool = False


@procedure("apoc.periodic.commit", mode="WRITE", commits=True)
def commit(context: Context, statement: str, params: Map = EMPTY) -> Iterator[CommitRow]:
    """Run a query with LIMIT repeatedly, each time in a separate transaction, until it returns 0 or fails. In a
    transaction it must come first.
    """
    if "limit" not in statement.lower():
        raise ProcedureError("the query must have a LIMIT")
    began_s, row = time.monotonic(), CommitRow()
    context.columns(statement, **params)
    while True:
        outcome = context.commit(
            statement, **{**params, "_count": row.executions, "_total": row.updates}
        )
        row.batches += 1
        if outcome.error is not None:
            row.failed_batches, row.batch_errors = 1, {outcome.error[:ERROR_CHARACTERS_MAX]: 1}
            break
        if (updates := outcome.first_column_sum) is None:
            raise ProcedureError("the query must return an integer, such as count(*)")
        if updates <= 0:
            break
        row.updates, row.executions = row.updates + updates, row.executions + 1
    row.runtime = int(time.monotonic() - began_s)
    yield row

"""Interleaves open transactions with concurrent writes, to detect non-repeatable reads and missed conflicts.

Failures raise ``IsolationViolation``. All cases share one embedded database, which is reloaded for each graph.
"""

import threading
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import msgspec
from tests.embedded.differential.canonical import from_engine
from tests.embedded.differential.compare import compare
from tests.embedded.differential.results import LIMIT_ERRORS, GraphForm, QueryResult, graph_form
from tests.support.generators.graphs import GraphSpec
from tests.support.generators.queries import Query

import samyama
from samyama._engine.config.schema import Limits, Log, Settings
from samyama.errors import SamyamaError

__all__ = ["IsolationViolation", "IsolationHarness", "Race", "WriteSkew", "StaleReadCase"]

OUTDATED = "Neo.TransientError.Transaction.Outdated"
ROWS_MAX, TIMEOUT_MS = 3_000, 2_000
#: A statement that is still running after this long is blocked by the other transaction.
BLOCKED_AFTER_S = 0.002


class _Ids(dict[int, int]):
    """Identifies each entity by its id."""

    def get(self, key: int, _: Any = None) -> Any:
        return key


_NUMBERS: Mapping[str, Mapping[int, int]] = {"node": _Ids(), "relationship": _Ids()}


class Inconclusive(Exception):
    """A limit was reached."""


@dataclass
class IsolationViolation:
    """``kind`` names the violation, and ``details`` describes it for the reproduction script."""

    kind: str
    details: list[str]


@dataclass(frozen=True)
class StaleReadCase:
    """``writes`` is one auto-commit statement, or several statements of one transaction.

    ``ending``: how the reader ends: "again" reads and writes, "again and commit" also commits, and "commit" does
    not read again.
    """

    read: Query
    writes: tuple[str, ...]
    ending: str = "again"


@dataclass(frozen=True)
class WriteSkew:
    """Two transactions, each of which reads and then writes what the other has read."""

    reads: tuple[Query, Query]
    writes: tuple[tuple[str, ...], tuple[str, ...]]


@dataclass(frozen=True)
class Race:
    """Two write transactions with alternating statements."""

    writes: tuple[tuple[str, ...], tuple[str, ...]]


@dataclass
class _ReadingTransaction:
    query: Query
    transaction: samyama.Transaction
    before: QueryResult


@dataclass
class IsolationHarness:
    """``counts`` tallies the outcomes of the readers."""

    schema: Sequence[str]
    counts: Counter[str] = field(default_factory=Counter)
    limits: Limits = field(default_factory=Limits)

    def __post_init__(self) -> None:
        # One thread plays the readers and the writer, so a read must not take an update lock.
        limits = msgspec.structs.replace(self.limits, update_lock_window_ms=0)
        self.database = samyama.open(settings=Settings(limits=limits, log=Log(level="error")))
        for statement in self.schema:
            self._set_up(statement)

    def _set_up(self, statement: str) -> None:
        """Run a statement without the time limit, which is meant for random queries."""
        self.database.execute(statement).consume()

    def _transaction(self) -> samyama.Transaction:
        return self.database.session().begin_transaction(timeout=TIMEOUT_MS / 1_000)

    def close(self) -> None:
        self.database.close()

    def load(self, graph: GraphSpec) -> bool:
        """Return False if the graph violates the constraints."""
        self._set_up("MATCH (n) DETACH DELETE n")
        try:
            self._set_up(graph.create())
        except SamyamaError:
            return False
        return True

    # ------------------------------------------------------------------------------------------------ stale reads

    def stale_reads(
        self, cases: Sequence[StaleReadCase], changed: set[int] | None = None
    ) -> list[tuple[StaleReadCase, IsolationViolation]]:
        """All cases have the same writes, and are open together.

        ``changed`` receives the indexes of the cases whose result the writes changed.
        """
        readers = [(i, case, self._begin(case.read)) for i, case in enumerate(cases)]
        self._write(cases[0].writes)
        violations = []
        for i, case, reader in readers:
            if reader is None:
                continue
            try:
                after = self._result(self.database, case.read)
                violation, is_changed = self._resume(case, reader, after)
            except Inconclusive:
                continue
            finally:
                reader.transaction.rollback()
            if is_changed and changed is not None:
                changed.add(i)
            if violation is not None:
                violations.append((case, violation))
        return violations

    def _begin(self, query: Query) -> _ReadingTransaction | None:
        """Return None if the read fails or exceeds a limit."""
        transaction = self._transaction()
        try:
            before = self._result(transaction, query)
        except Inconclusive:
            before = QueryResult(error=("", "", ""))
        if before.error is not None:
            transaction.rollback()
            return None
        return _ReadingTransaction(query, transaction, before)

    def _write(self, writes: Sequence[str]) -> None:
        """A write that violates a constraint has no effect, so no result may change."""
        try:
            if len(writes) == 1:
                self.database.execute(_with_timeout(writes[0])).consume()
                return
            with self._transaction() as transaction:
                for statement in writes:
                    transaction.run(statement).consume()
        except SamyamaError as error:
            self.counts[f"(write: {error.code.rpartition('.')[2]})"] += 1

    def _resume(
        self, case: StaleReadCase, reader: _ReadingTransaction, after: QueryResult
    ) -> tuple[IsolationViolation | None, bool]:
        before, query = reader.before, case.read
        changed = _differ(query, before, after)
        rejected, reread = self._end(case, reader)
        details = [f"# it read: {_format(before)}", f"# current result: {_format(after)}"]
        if reread is not None and _differ(query, before, reread):
            details.append(f"# and read again: {_format(reread)}")
            return IsolationViolation("non-repeatable read", details), changed
        if rejected is None and changed:
            return IsolationViolation("missed conflict", details), changed
        if rejected is not None and rejected != OUTDATED:
            details.append(f"# and failed with {rejected}")
            return IsolationViolation("rejected with another code", details), changed
        self.counts[("rejected" if changed else "rejected needlessly") if rejected else "kept"] += 1
        return None, changed

    def _end(
        self, case: StaleReadCase, reader: _ReadingTransaction
    ) -> tuple[str | None, QueryResult | None]:
        """Return the rejection code and the result of the repeated read."""
        reread = None
        transaction = reader.transaction
        if case.ending != "commit":
            reread = self._result(transaction, case.read)
            if reread.error is not None:
                return reread.message, None
        try:
            transaction.run("CREATE (:Own)").consume()
            if case.ending != "again":
                transaction.commit()
        except SamyamaError as error:
            if error.code in LIMIT_ERRORS:
                raise Inconclusive from None
            return error.code, reread
        return None, reread

    def _result(self, source: Any, query: Query) -> QueryResult:
        """An error has its code as its message."""
        try:
            result = (
                source.run(query.text)
                if hasattr(source, "run")
                else source.execute(_with_timeout(query.text))
            )
            columns, rows = result.keys(), []
            for record in result:
                rows.append(tuple(from_engine(value, _NUMBERS) for value in record))
                if len(rows) > ROWS_MAX:
                    raise Inconclusive
        except SamyamaError as error:
            if error.code in LIMIT_ERRORS:
                raise Inconclusive from None
            return QueryResult(error=(error.code, "", ""), message=error.code)
        return QueryResult(columns, rows)

    # ------------------------------------------------------------------------------------------------- write skew

    def skew(self, case: WriteSkew) -> IsolationViolation | None:
        """Given that each write changes the other's read, check that one transaction aborts."""
        readers = [self._begin(query) for query in case.reads]
        first, second = readers
        if first is None or second is None:
            for reader in readers:
                if reader is not None:
                    reader.transaction.rollback()
            return None
        errors: list[str] = []
        if self._step(first, case.writes[0], errors):
            # The other one may have to wait until this one has ended.
            other = threading.Thread(target=self._step, args=(second, case.writes[1], errors))
            other.start()
            other.join(BLOCKED_AFTER_S)
            self._commit(first, errors)
            other.join()
            self._commit(second, errors)
        for reader in (first, second):
            reader.transaction.rollback()
        if not errors:
            details = [f"# each had read: {_format(first.before)} and {_format(second.before)}"]
            return IsolationViolation("write skew", details)
        # Another error, such as a constraint violation, also aborts the transaction and is inconclusive.
        is_rejected = any(code.startswith("Neo.TransientError.") for code in errors)
        self.counts["skew rejected" if is_rejected else "(skew: another error)"] += 1
        return None

    def _step(self, reader: _ReadingTransaction, writes: Sequence[str], errors: list[str]) -> bool:
        try:
            for statement in writes:
                reader.transaction.run(statement).consume()
        except SamyamaError as error:
            errors.append(error.code)
            return False
        return True

    def _commit(self, reader: _ReadingTransaction, errors: list[str]) -> None:
        if reader.transaction.closed():
            return
        try:
            reader.transaction.commit()
        except SamyamaError as error:
            errors.append(error.code)

    # ------------------------------------------------------------------------------------------------------ races

    def race(self, graph: GraphSpec, case: Race) -> IsolationViolation | None:
        """Check that the committed state matches one of the two serial orders."""
        if not self.load(graph):
            return None
        committed = self._run_interleaved(case)
        result = self._form()
        orders = [committed, committed[::-1]]
        forms = [self._run_serially(graph, [case.writes[i] for i in order]) for order in orders]
        # One order may violate a constraint.
        if result not in forms:
            details = [f"# committed, of 0 and 1: {committed}; the graph matches no serial order"]
            return IsolationViolation("not serializable", details)
        self.counts["race" if len(committed) == 2 else "race, rejected"] += 1
        return None

    def _run_interleaved(self, case: Race) -> list[int]:
        """Return the indexes of the committed transactions. A blocked step waits in its own thread."""
        writers = [_Writer(self._transaction(), list(writes)) for writes in case.writes]
        while any(writer.is_active for writer in writers):
            for writer in writers:
                writer.step()
        return [i for i, writer in enumerate(writers) if writer.is_committed]

    def _run_serially(
        self, graph: GraphSpec, all_writes: list[tuple[str, ...]]
    ) -> GraphForm | None:
        """Return None if the transactions fail."""
        self.load(graph)
        try:
            for writes in all_writes:
                with self._transaction() as transaction:
                    for statement in writes:
                        transaction.run(statement).consume()
        except SamyamaError:
            return None
        return self._form()

    def _form(self) -> GraphForm:
        no_ids: Mapping[str, Mapping[int, int]] = {"node": {}, "relationship": {}}
        rows = self.database.execute("MATCH (n) RETURN n").fetch_all()
        nodes = {row[0].id: from_engine(row[0], no_ids) for row in rows}
        rows = self.database.execute(_RELATIONSHIPS).fetch_all()
        return graph_form(nodes, [(row[1], row[2], from_engine(row[0], no_ids)) for row in rows])


_RELATIONSHIPS = "MATCH ()-[r]->() RETURN r, id(startNode(r)), id(endNode(r))"


class _Writer:
    """A transaction that runs its remaining statements and then commits."""

    def __init__(self, transaction: samyama.Transaction, writes: list[str]) -> None:
        self._transaction, self._writes = transaction, writes
        self._running: threading.Thread | None = None
        self.is_active, self.is_committed = True, False

    def step(self) -> None:
        """Run the next statement, or wait a little longer for a blocked one."""
        if not self.is_active:
            return
        if self._running is None:
            self._running = threading.Thread(target=self._next)
            self._running.start()
        self._running.join(BLOCKED_AFTER_S)
        if not self._running.is_alive():
            self._running = None

    def _next(self) -> None:
        try:
            if self._writes:
                self._transaction.run(self._writes.pop(0)).consume()
                return
            self._transaction.commit()
            self.is_committed = True
        except SamyamaError:
            self._transaction.rollback()
        self.is_active = False


def _differ(query: Query, first: QueryResult, other: QueryResult) -> bool:
    if first.error is not None or other.error is not None:
        return first.error != other.error
    return compare(query, first, other) is not None


def _format(result: QueryResult) -> str:
    text = str(result.error or sorted(result.rows, key=repr))
    return text if len(text) < 400 else text[:400] + " ..."


def _with_timeout(text: str) -> samyama.Query:
    return samyama.Query(text, timeout=TIMEOUT_MS / 1_000)

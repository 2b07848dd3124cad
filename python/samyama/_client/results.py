"""Query results, fetched in batches. Names follow Neo4j's driver."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, Literal, overload

from samyama._base.optional import require
from samyama._client.eager_result import EagerResult
from samyama._client.record import Record
from samyama._client.summary import Summary
from samyama._core import ArrowEncoder, FrameBuilder
from samyama.errors import ResultError

if TYPE_CHECKING:
    import networkx
    import pandas
    import pyarrow

    from samyama._client.convert.notebook import Plan
    from samyama._client.session_state import SessionState

__all__ = ["Result"]


#: The default fetch size, as in Neo4j's driver.
FETCH_ROWS = 1_000
#: The fetch size for Arrow, whose rows need less memory.
ARROW_FETCH_ROWS = 8_192


class Result:
    """The rows of one statement, fetched in batches as they are read. Iterate once, or take all rows at once.

    The engine computes rows on demand, so each method that reads rows can also raise a query
    error.

    Examples:
        >>> result = db.execute("UNWIND range(1, 4) AS x RETURN x")
        >>> result.keys(), result.peek()
        (['x'], <Record x=1>)
        >>> result.fetch(2)
        [<Record x=1>, <Record x=2>]
        >>> [record["x"] for record in result]
        [3, 4]
        >>> result.closed()
        True
    """

    def __init__(
        self,
        session_state: SessionState,
        query: str,
        keys: list[str],
        qid: int,
        fetch_rows: int | None = FETCH_ROWS,
    ) -> None:
        self._session_state = session_state
        self._query = query
        self._keys = {key: i for i, key in enumerate(keys)}
        self._qid = qid
        self._fetch_rows = fetch_rows
        #: The rows that are fetched and not yet read.
        self._rows: deque[tuple[Any, ...]] = deque()
        self._summary: Summary | None = None
        #: Why no more rows can be fetched; None if they can, or if all have been fetched.
        self._closed: str | None = None
        self._consumed = False
        #: The rows that other libraries have read as an Arrow stream.
        self._table: pyarrow.Table | None = None

    def __del__(self) -> None:
        """Cancel the unread rows, for example after ``break`` in a loop."""
        # Ctrl-C may have interrupted `__init__`.
        if hasattr(self, "_closed") and self._is_streaming:
            self._session_state.abandon(self._qid)

    def __iter__(self) -> Iterator[Record]:
        # A generator would simply end after an error, making a partial result look complete.
        return self

    def __next__(self) -> Record:
        if not self._rows and not self._has_row():
            raise StopIteration
        # The row stays buffered if Ctrl-C interrupts its conversion.
        record = Record(self._keys, self._rows[0])
        del self._rows[0]
        return record

    def keys(self) -> list[str]:
        """Return the column names."""
        return list(self._keys)

    def closed(self) -> bool:
        """Return True if no more rows can be read."""
        has_ended = self._summary is not None and not self._rows
        return self._consumed or self._closed is not None or has_ended

    def peek(self) -> Record | None:
        """Return the next row without consuming it, or None if there is none.

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.
        """
        return Record(self._keys, self._rows[0]) if self._has_row() else None

    def fetch(self, n: int) -> list[Record]:
        """Return the next ``n`` rows, or fewer if fewer remain.

        Args:
            n: The maximum number of rows to return.

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.
        """
        # Buffer first, so that an error loses no rows.
        self._buffer(n)
        with self._consumed_on_error():
            return [
                Record(self._keys, self._rows.popleft()) for _ in range(min(n, len(self._rows)))
            ]

    def fetch_all(self) -> list[Record]:
        """Return all remaining rows.

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.

        Examples:
            >>> db.execute("UNWIND [1, 2] AS x RETURN x").fetch_all()
            [<Record x=1>, <Record x=2>]
        """
        return self._convert_all(lambda records: records)

    @overload
    def single(self, strict: Literal[False] = False) -> Record | None: ...

    @overload
    def single(self, strict: Literal[True]) -> Record: ...

    def single(self, strict: bool = False) -> Record | None:
        """Return the only row, or None if there is none.

        Args:
            strict: True makes a result without rows an error.

        Raises:
            ResultError: There is more than one row, or there is none and ``strict`` is true.

        Examples:
            >>> db.execute("RETURN 1 AS x").single()
            <Record x=1>
        """
        rows = self.fetch(2)
        self.consume()
        if len(rows) == 2 or (strict and not rows):
            raise ResultError(f"expected one row, got {'more' if rows else 'none'}: {self._query}")
        return rows[0] if rows else None

    def value(self, key: int | str = 0, default: Any = None) -> list[Any]:
        """Return one column of all remaining rows, by default the first.

        Args:
            key: A column name or zero-based index.
            default: The value to use if the column does not exist.

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.

        Examples:
            >>> db.execute("UNWIND [1, 2] AS x RETURN x, -x AS y").value("y")
            [-1, -2]
        """
        return self._convert_all(lambda records: [record.value(key, default) for record in records])

    def values(self, *keys: int | str) -> list[list[Any]]:
        """Return the values of all remaining rows, one list per row.

        Args:
            *keys: Column names or zero-based indexes. The default is all columns.

        Raises:
            KeyError: A column name is unknown.
            IndexError: A column index is out of range.
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.

        Examples:
            >>> db.execute("UNWIND [1, 2] AS x RETURN x, -x AS y").values()
            [[1, -1], [2, -2]]
        """
        return self._convert_all(lambda records: [record.values(*keys) for record in records])

    def data(self, *keys: int | str) -> list[dict[str, Any]]:
        """Return all remaining rows as plain Python values; see :meth:`Record.data`.

        Args:
            *keys: Column names or zero-based indexes. The default is all columns.

        Raises:
            KeyError: A column name is unknown.
            IndexError: A column index is out of range.
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.

        Examples:
            >>> db.execute("UNWIND [1, 2] AS x RETURN x").data()
            [{'x': 1}, {'x': 2}]
        """
        return self._convert_all(lambda records: [record.data(*keys) for record in records])

    def to_eager_result(self) -> EagerResult:
        """Return all remaining rows, the summary and the column names.

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.

        Examples:
            >>> db.execute("RETURN 1 AS x").to_eager_result().records
            [<Record x=1>]
        """
        records = self.fetch_all()
        return EagerResult(records, self.consume(), self.keys())

    def consume(self) -> Summary:
        """Discard the remaining rows.

        Returns:
            The summary of the statement.

        Raises:
            ResultError: The transaction ended before the rows were fetched.

        Examples:
            >>> db.execute("CREATE (p:Person) RETURN p").consume().counters.nodes_created
            1
        """
        if self._summary is None:
            self._require_open()
            self._fetch(None, discard=True)
        self._mark_consumed()
        assert self._summary is not None, "the engine ends every result with a summary"
        return self._summary

    @property
    def plan(self) -> Plan | None:
        """The plan, if the statement begins with EXPLAIN or PROFILE. Discards the remaining rows.

        A notebook draws it; needs ``pip install '.[notebook]'``.
        """
        from samyama._client.convert.notebook import Plan

        summary = self.consume()
        plan = summary.profile or summary.plan
        return None if plan is None else Plan(plan)

    # ------------------------------------------------------------------------------------------------ exports

    def to_df(self, expand: bool = False) -> pandas.DataFrame:
        """Return all remaining rows as a pandas data frame; needs ``pip install '.[pandas]'``.

        Args:
            expand: Spread nodes, relationships, lists and maps over several columns, with names such as
                ``n().labels``, ``n().prop.x`` and ``r->.type``.

        Returns:
            A frame of shape (rows, columns).

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.

        Examples:
            >>> db.execute("UNWIND [1, 2, 3] AS x RETURN x, -x AS y").to_df().shape
            (3, 2)
        """
        from samyama._client.convert import frames

        frames.require_libraries()
        if expand:
            return self._convert_all(lambda records: frames.expanded(self.keys(), records))
        self._require_unconsumed()
        self._require_open()
        builder = FrameBuilder(len(self._keys))
        heads = {key: [row[i] for row in self._rows] for key, i in self._keys.items()}
        with self._consumed_on_error():
            self._rows.clear()
            while self._summary is None:
                self._fetch(None, into=builder)
            return frames.build(heads, builder)

    def to_arrow(self, column_types: Mapping[str, str] | None = None) -> pyarrow.Table:
        """Return all remaining rows as an Arrow table; needs ``pip install '.[arrow]'``.

        Args:
            column_types: Explicit types, such as ``{"price": "FLOAT", "tags": "LIST<STRING>"}``. Others are inferred.

        Returns:
            A table of shape (rows, columns).

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.
            TypeError: A column holds nodes, relationships or paths, or values of different types.
            ValueError: ``column_types`` names an unknown column or type.

        Examples:
            >>> db.execute("UNWIND [1, 2] AS x RETURN x").to_arrow().to_pydict()
            {'x': [1, 2]}
        """
        from samyama._client.convert.arrow import read_table

        (stream,) = self._arrow_parts(column_types, is_whole=True)
        return read_table(stream)

    def to_arrow_reader(
        self, column_types: Mapping[str, str] | None = None
    ) -> pyarrow.RecordBatchReader:
        """Return the remaining rows as Arrow batches, which are computed as they are read.

        Types are inferred from the first batch (about 2 MB), and a later mismatch raises TypeError. Declare the
        type of any column that may start with only nulls or integers.

        Args:
            column_types: As for :meth:`to_arrow`.

        Returns:
            The reader, which consumes this result.

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.
            TypeError: A column holds nodes, relationships or paths, or values of different types.
            ValueError: ``column_types`` names an unknown column or type.

        Examples:
            >>> reader = db.execute("UNWIND [1, 2] AS x RETURN x").to_arrow_reader({"x": "FLOAT"})
            >>> [batch.to_pydict() for batch in reader]
            [{'x': [1.0, 2.0]}]
        """
        from samyama._client.convert.arrow import open_reader

        return open_reader(
            self._arrow_parts(column_types, is_whole=False), self._session_state.interrupt
        )

    def __arrow_c_stream__(self, requested_schema: object = None) -> object:
        """Return the rows to libraries that read Arrow, for example ``polars.DataFrame(db.execute(...))``."""
        # DuckDB asks several times, and expects all rows each time.
        if self._table is None:
            self._table = self.to_arrow()
        return self._table.__arrow_c_stream__(requested_schema)

    def to_networkx(self) -> networkx.MultiDiGraph[str]:
        """Return the nodes and relationships that remain as a graph; needs ``pip install '.[networkx]'``.

        The graph's keys are element ids. Its attributes are the properties, and also ``labels`` on
        nodes and ``type`` on edges. A property with that name becomes ``labels_`` or ``type_``.

        Raises:
            ResultError: The result was consumed, or its transaction ended before the rows were fetched.

        Examples:
            >>> graph = db.execute("CREATE p = (:A)-[:R]->(:B) RETURN p").to_networkx()
            >>> graph.number_of_nodes(), graph.number_of_edges()
            (2, 1)
        """
        from samyama._client.convert.networks import to_networkx

        return self._convert_all(to_networkx)

    def _repr_html_(self) -> str:
        """Show the next rows as a table in a notebook. They can still be read afterwards."""
        from samyama._client.convert.html import render_table

        self._has_row()
        return render_table(self.keys(), list(self._rows), more=self._summary is None)

    def _repr_mimebundle_(self, **_: object) -> dict[str, Any]:
        """Draw the next rows' nodes in a notebook, with the table as a fallback."""
        from samyama._client.convert.notebook import graph_bundle

        self._has_row()
        return graph_bundle(self._rows)

    # ------------------------------------------------------------------------------------------------ fetching

    def _has_row(self) -> bool:
        """Return True if there is a next row. Fetches rows if none are buffered."""
        self._buffer(1)
        return bool(self._rows)

    def _buffer(self, n: int | None) -> None:
        """Fetch until ``n`` rows are buffered, or all if it is None or there are fewer."""
        self._require_unconsumed()
        while self._summary is None and (n is None or len(self._rows) < n):
            self._require_open()
            self._fetch(None if n is None else self._fetch_rows)

    def _convert_all[T](self, convert: Callable[[list[Record]], T]) -> T:
        """Convert the remaining rows. On failure they stay buffered, so that a retry sees all of them."""
        self._buffer(None)
        converted = convert([Record(self._keys, row) for row in self._rows])
        self._rows.clear()
        return converted

    def _arrow_parts(
        self, column_types: Mapping[str, str] | None, *, is_whole: bool
    ) -> Iterator[bytes]:
        """Yield the remaining rows as the parts of an Arrow stream: one if ``is_whole``."""
        require("pyarrow", "arrow")
        encoder = ArrowEncoder(self.keys(), list((column_types or {}).items()))
        with self._consumed_on_error():
            while self._move_rows(encoder, None if is_whole else ARROW_FETCH_ROWS):
                if not is_whole and encoder.has_full_batch():
                    yield encoder.encode(False)
            yield encoder.encode(True)

    @contextmanager
    def _consumed_on_error(self) -> Iterator[None]:
        """A failed conversion loses its rows, so the remainder must not look like a complete result."""
        try:
            yield
        except BaseException:
            self._mark_consumed()
            raise

    def _move_rows(self, encoder: ArrowEncoder, n: int | None) -> bool:
        """Pass the fetched rows and up to ``n`` more to an encoder. Return False at the end."""
        self._require_unconsumed()
        # Rows are buffered after the first fetch, and after the session runs another statement.
        encoder.add(list(self._rows))
        self._rows.clear()
        if self._summary is not None:
            return False
        self._require_open()
        self._fetch(n, into=encoder)
        return True

    def _take_rows(self, n: int) -> list[tuple[Any, ...]]:
        """Return the buffered rows as tuples, or fetch up to ``n``. An empty list marks the end."""
        self._fetch_rows = n
        self._buffer(1)
        rows = list(self._rows)
        self._rows.clear()
        return rows

    def _take_buffered(self) -> Record | None:
        """Return the next row if it has been fetched already, else None."""
        return next(self) if self._rows else None

    def _mark_consumed(self) -> None:
        """Make every later read fail."""
        self._consumed = True
        self._rows.clear()

    def _require_unconsumed(self) -> None:
        if self._consumed:
            raise ResultError(f"the result has been consumed: {self._query}")

    def _require_open(self) -> None:
        if self._closed is not None:
            raise ResultError(f"{self._closed}: {self._query}")

    def _fetch(
        self, n: int | None, discard: bool = False, into: ArrowEncoder | FrameBuilder | None = None
    ) -> None:
        try:
            rows, summary = self._session_state.pull(self._qid, n, discard, into)
            self._rows.extend(rows)
            if summary is not None:
                self._summary = Summary(self._query, summary)
        except BaseException:
            self._closed = "the result ended with an error"
            raise

    @property
    def _is_streaming(self) -> bool:
        """True if the engine may still hold rows of this result."""
        return self._summary is None and self._closed is None

    def _buffer_all(self) -> None:
        """Take all remaining rows from the engine, so that the session can run another statement."""
        if self._consumed:
            self._discard("the result has been consumed")
        else:
            self._fetch(None)

    def _discard(self, reason: str) -> None:
        """Discard the unfetched rows. Reading them later fails with ``reason``."""
        self._session_state.pull(self._qid, None, True, None)
        self._closed = reason

    def _end(self, reason: str) -> None:
        """Close the result locally. Reading more rows fails with ``reason``."""
        if self._is_streaming:
            self._closed = reason

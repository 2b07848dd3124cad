"""The data source ``samyama`` for Spark 4. ``docs/howto/spark.md`` lists its options."""

import json
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from pyspark import TaskContext
from pyspark.sql import datasource
from pyspark.sql.pandas.types import from_arrow_schema, to_arrow_schema

from samyama.tables.reader import TableReader
from samyama.tables.server import Server
from samyama.tables.writer import TableWriter

__all__ = ["SamyamaDataSource", "register"]

_SERVER_OPTIONS = ("uri", "database", "user", "password", "ca", "retry_s")
_READ_OPTIONS = (
    "label",
    "type",
    "query",
    "parameters",
    "as_of",
    "partitions",
    "columns",
)
_WRITE_OPTIONS = ("statement", "batch_rows", "idempotent")
#: The options that are written as JSON, with their types and a description for errors.
_JSON: dict[str, tuple[tuple[type, ...], str]] = {
    **dict.fromkeys(("as_of", "partitions", "batch_rows"), ((int,), "an integer")),
    "retry_s": ((int, float), "a number"),
    "idempotent": ((bool,), "true or false"),
    "parameters": ((dict,), "a JSON object"),
    "columns": ((list,), "a JSON list of names"),
}


def register(spark: Any) -> None:
    """Register ``format("samyama")`` with a Spark session.

    Args:
        spark: The ``SparkSession``.
    """
    spark.dataSource.register(SamyamaDataSource)


class SamyamaDataSource(datasource.DataSource):  # type: ignore[misc]
    """Spark creates one for each ``load()`` and ``save()``. All actions on a data frame see the same transaction."""

    def __init__(self, options: Mapping[str, str]) -> None:
        super().__init__(options)
        is_write = "statement" in options
        arguments = _parse_options(options, _WRITE_OPTIONS if is_write else _READ_OPTIONS)
        self._server = Server(
            **{name: arguments.pop(name) for name in _SERVER_OPTIONS if name in arguments}
        )
        self._arguments = arguments
        self._table: TableReader | None = None
        if not is_write:
            self._partitions = arguments.pop("partitions", 1)
            columns = arguments.pop("columns", None)
            table = TableReader(self._server, **arguments)
            self._table = table if columns is None else table.select(columns)

    @classmethod
    def name(cls) -> str:
        return "samyama"

    def schema(self) -> Any:
        return from_arrow_schema(self._reader().schema, prefer_timestamp_ntz=True)

    def reader(self, schema: Any) -> _Reader:
        """A user-supplied schema selects columns. It cannot change their types."""
        found = self.schema()
        table = self._reader().select(schema.names)
        for field in schema:
            if (
                actual := found[field.name].dataType.simpleString()
            ) != field.dataType.simpleString():
                raise ValueError(
                    f"column `{field.name}` has type {actual}: read it as that type, then cast it"
                )
        return _Reader(table, self._partitions, to_arrow_schema(schema, timezone="UTC"))

    def writer(self, schema: Any, overwrite: bool) -> _Writer:
        if overwrite or self._table is not None:
            raise ValueError('a write needs mode("append") and the option `statement`')
        # A Spark timestamp is an instant, but arrives in the time zone of the session.
        in_utc = to_arrow_schema(schema, timezone="UTC")
        return _Writer(TableWriter(self._server, **self._arguments), in_utc)

    def _reader(self) -> TableReader:
        if self._table is None:
            raise ValueError("`statement` is for writes; a read has `label`, `type` or `query`")
        return self._table


def _parse_options(options: Mapping[str, str], allowed: tuple[str, ...]) -> dict[str, Any]:
    arguments: dict[str, Any] = dict(options)
    if unknown := arguments.keys() - {*_SERVER_OPTIONS, *allowed}:
        raise ValueError(
            f"unsupported option `{min(unknown)}`. Common options: {', '.join(_SERVER_OPTIONS)};"
            f" for reads: {', '.join(_READ_OPTIONS)}; for writes: {', '.join(_WRITE_OPTIONS)}"
        )
    if "uri" not in arguments:
        raise ValueError("the option `uri` is missing, for example neo4j://127.0.0.1:7687")
    for name in arguments.keys() & _JSON.keys():
        types, expected = _JSON[name]
        with suppress(ValueError):
            arguments[name] = json.loads(arguments[name])
        if type(arguments[name]) not in types:
            raise ValueError(f"option `{name}`: expected {expected}, got `{options[name]}`")
    return arguments


class _Reader(datasource.DataSourceReader):  # type: ignore[misc]
    """It has no ``pushFilters``: Spark 4.3 keeps those filters for other uses of the frame, which then lack rows."""

    def __init__(self, table: TableReader, partitions: int, schema: Any) -> None:
        self._table, self._partitions, self._schema = table, partitions, schema

    def partitions(self) -> list[Any]:
        return [
            datasource.InputPartition(partition)
            for partition in self._table.partitions(self._partitions)
        ]

    def read(self, partition: Any) -> Iterator[Any]:
        return (batch.cast(self._schema) for batch in self._table.batches(partition.value))


class _Writer(datasource.DataSourceArrowWriter):  # type: ignore[misc]
    def __init__(self, writer: TableWriter, schema: Any) -> None:
        self._writer, self._schema = writer, schema

    def write(self, iterator: Iterator[Any]) -> Any:
        batches = (batch.cast(self._schema) for batch in iterator)
        self._writer.write(TaskContext.get().partitionId(), batches)
        return datasource.WriterCommitMessage()

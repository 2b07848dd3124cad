"""Bulk import of DataFrames, and partitioned reads and writes for Spark, Dask and similar engines. Requires pyarrow.

:mod:`spark` exposes :class:`TableReader` and :class:`TableWriter` as a Spark data source.
"""

from samyama.tables.bulk_import import import_tables
from samyama.tables.filters import Filter
from samyama.tables.reader import Partition, TableReader
from samyama.tables.server import Server
from samyama.tables.writer import TableWriter

__all__ = ["Filter", "Partition", "Server", "TableReader", "TableWriter", "import_tables"]

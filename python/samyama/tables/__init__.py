"""A graph as tables, for other engines. It needs pyarrow (``docs/architecture/tools.md``).

:mod:`columns` gives properties their Arrow types, and :mod:`selection` reads rows by ranges of ids. On these rest
``samyama export`` (:mod:`parquet`, :mod:`manifest`, :mod:`loading`) and the :mod:`reader` of partitions. :mod:`spark`
joins that reader and the :mod:`writer` to Spark.
"""

from samyama.tables.filters import Filter
from samyama.tables.reader import Partition, TableReader
from samyama.tables.server import Server
from samyama.tables.writer import TableWriter

__all__ = ["Filter", "Partition", "Server", "TableReader", "TableWriter"]

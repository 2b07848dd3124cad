"""A result that is held in memory."""

from typing import Any, NamedTuple

from samyama._client.record import Record
from samyama._client.summary import Summary

__all__ = ["EagerResult"]


class EagerResult(NamedTuple):
    """A result that has been read completely. It unpacks like a tuple.

    Attributes:
        records: All rows.
        summary: What the statement did.
        keys: The names of the columns.

    Examples:
        >>> records, summary, keys = db.execute_query("RETURN 1 AS x")
        >>> records, keys
        ([<Record x=1>], ['x'])
    """

    records: list[Record]
    summary: Summary
    keys: list[str]

    def _repr_html_(self) -> str:
        from samyama._client.convert.html import render_table

        return render_table(self.keys, [record.values() for record in self.records], more=False)

    def _repr_mimebundle_(self, **_: object) -> dict[str, Any]:
        from samyama._client.convert.notebook import graph_bundle

        return graph_bundle(record.values() for record in self.records)

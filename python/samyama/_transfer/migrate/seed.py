"""Reads the graph of the source, and encodes it as a seed. The ids of the source are the keys of the nodes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from contextlib import closing
from typing import IO, Any

from samyama._base.escaping import quoted_name
from samyama._transfer.importer.encoder import Batch, Seed, SeedEncoder
from samyama._transfer.importer.header import BadInput
from samyama._transfer.migrate.columns import NoProperty, common_kind, kind_of, to_buffers
from samyama._transfer.migrate.endpoint import Endpoint, Row
from samyama._transfer.migrate.findings import CannotMigrate

__all__ = ["SourceChanged", "read_seed"]


class SourceChanged(CannotMigrate):
    """Neo4j has no snapshots: a long read sees some of the writes that are made in the meantime."""

    def __init__(self) -> None:
        super().__init__(
            "the source has changed while it was read, so the copy may show no single moment of it."
            " Stop all writers, or make the source read-only, and repeat the command"
        )


def read_seed(source: Endpoint, records: IO[bytes], progress: Callable[[str], None]) -> Seed:
    """Write the graph into the empty file ``records``. Raises: CannotMigrate."""
    encoder = SeedEncoder(1, records)
    for what in ("nodes", "relationships"):
        with closing(source.scan(what, "copying", progress)) as batches:
            for rows in batches:
                try:
                    for alike in _groups(rows, [tuple(row[-1]) for row in rows]):
                        _add(encoder, alike, of_nodes=what == "nodes")
                except BadInput as error:
                    raise CannotMigrate(str(error)) from None
    return encoder.finish()


def _groups(rows: Sequence[Row], keys: Iterable[Hashable]) -> Iterable[list[Row]]:
    groups: defaultdict[Hashable, list[Row]] = defaultdict(list)
    for key, row in zip(keys, rows, strict=True):
        groups[key].append(row)
    return groups.values()


def _columns(rows: Sequence[Row]) -> list[tuple[Any, ...]]:
    return list(zip(*[row[-1].values() for row in rows], strict=True))


def _add(encoder: SeedEncoder, rows: list[Row], *, of_nodes: bool) -> None:
    """Encode rows that have the same property keys."""
    for alike, kinds, columns in _by_kinds(rows):
        batch = _batch(encoder, alike, kinds, columns, of_nodes=of_nodes)
        sections, rejected = encoder.add(batch)
        for position, cause, reason in rejected:
            if cause in ("missing node", "duplicate node"):
                raise SourceChanged
            raise CannotMigrate(f"{_described(alike[position])} cannot be copied: {reason}")
        encoder.seed.records.write(sections)


def _by_kinds(rows: list[Row]) -> Iterator[tuple[list[Row], list[str], list[tuple[Any, ...]]]]:
    """Split rows with the same keys, so that each column has one kind. Yield the rows, the kinds and the columns."""
    columns = _columns(rows)
    kinds = [common_kind(column) for column in columns]
    if all(kinds):
        yield rows, list(filter(None, kinds)), columns
        return
    try:
        mixed = [
            list(map(kind_of, column))
            for column, kind in zip(columns, kinds, strict=True)
            if not kind
        ]
    except NoProperty:
        _refuse_values(rows)
        raise
    for alike in _groups(rows, zip(*mixed, strict=True)):
        first = zip(kinds, alike[0][-1].values(), strict=True)
        yield alike, [kind or kind_of(value) for kind, value in first], _columns(alike)


def _batch(
    encoder: SeedEncoder,
    rows: list[Row],
    kinds: list[str],
    columns: list[tuple[Any, ...]],
    *,
    of_nodes: bool,
) -> Batch:
    *ids, names, _ = zip(*rows, strict=True)
    if of_nodes:
        names = tuple(map(tuple, names))
    positions = {name: position for position, name in enumerate(dict.fromkeys(names))}
    tokens = [
        sorted(encoder.token("labels", label) for label in name)
        if of_nodes
        else [encoder.token("relationship types", name)]
        for name in positions
    ]
    properties = [
        (encoder.token("property keys", key), to_buffers(quoted_name(key), kind, column))
        for key, kind, column in zip(rows[0][-1], kinds, columns, strict=True)
    ]
    return Batch(
        of_nodes,
        len(rows),
        tokens,
        to_buffers("names", "integer", list(map(positions.__getitem__, names))),
        [(0, of_nodes, to_buffers("id", "integer", column)) for column in ids],
        sorted(properties, key=lambda pair: pair[0]),
    )


def _refuse_values(rows: list[Row]) -> None:
    """Raise CannotMigrate for the first value that cannot be a property."""
    for row in rows:
        for key, value in row[-1].items():
            try:
                kind_of(value)
            except NoProperty as error:
                raise CannotMigrate(
                    f"the property {quoted_name(key)} of {_described(row)} is {error}, which cannot be copied."
                    " Convert such values in the source, or remove them"
                ) from None


def _described(row: Row) -> str:
    match row:
        case (start, end, type, _):
            return f"a relationship {quoted_name(type)} from the node with the id {start} to {end}"
        case _:
            return f"the node with the id {row[0]}"

"""Reads indexes and constraints from effects and snapshots. ``docs/format/effects.md`` describes them."""

import msgspec

from samyama._ops.inspect.cursor import Cursor
from samyama._ops.inspect.fingerprint import Fact, hash_fact, words_of_text

__all__ = ["Constraint", "Index", "read_constraint", "read_index"]

INDEX_KINDS = ("range", "text", "point", "fulltext", "vector")
CONSTRAINT_KINDS = ("unique", "existence", "key", "type")

#: What an index or constraint applies to: (0, a label's id) or (1, a relationship type's id).
Entity = tuple[int, int]


class Index(msgspec.Struct, frozen=True):
    """An index. ``details`` are the words that its kind adds to the fingerprint."""

    kind: str
    id: int
    name: str
    entity: Entity
    keys: tuple[int, ...]
    owner: str | None
    others: tuple[Entity, ...] = ()
    details: tuple[int, ...] = ()

    @property
    def fact(self) -> int:
        words = [self.id, *words_of_text(self.name), *self.entity, *self.keys]
        for other in self.others:
            words += other
        return hash_fact(Fact.index, [*words, *self.details])


class Constraint(msgspec.Struct, frozen=True):
    kind: str
    name: str
    entity: Entity
    keys: tuple[int, ...]
    #: The required type of the property, for a type constraint.
    type: str = ""
    #: The id of the index that belongs to the constraint, if there is one.
    index: int | None = None

    @property
    def fact(self) -> int:
        number = (1 << 64) - 1 if self.index is None else self.index
        words = [number, *words_of_text(self.name), *self.entity, *self.keys]
        if self.kind != "unique":
            words.append(CONSTRAINT_KINDS.index(self.kind))
        if self.kind == "type":
            words += words_of_text(self.type)
        return hash_fact(Fact.constraint, words)


def _read_entity(cursor: Cursor) -> Entity:
    return cursor.variant((0, 1), "kind of entity"), cursor.u16()


def _read_keys(cursor: Cursor) -> tuple[int, ...]:
    return tuple(cursor.u32() for _ in range(cursor.u32()))


def read_index(cursor: Cursor) -> Index:
    id, name, kind = cursor.u32(), cursor.text32(), cursor.variant(INDEX_KINDS, "kind of index")
    others: tuple[Entity, ...] = ()
    details: tuple[int, ...] = () if kind == "range" else (INDEX_KINDS.index(kind),)
    if kind == "fulltext":
        others = tuple(_read_entity(cursor) for _ in range(cursor.u32()))
        details += tuple(words_of_text(cursor.text32()))
    elif kind == "vector":
        details += (cursor.u32() if cursor.flag() else 0, flags := cursor.u8())
        details += tuple(cursor.take(9 if flags & 2 else 0))
    entity, keys = _read_entity(cursor), _read_keys(cursor)
    owner = cursor.text32() if cursor.flag() else None
    return Index(kind, id, name, entity, keys, owner, others, details)


def read_constraint(cursor: Cursor) -> tuple[Constraint, Index | None]:
    """Read a constraint, and the index that belongs to it if it is a unique or key constraint."""
    name, kind = cursor.text32(), cursor.variant(CONSTRAINT_KINDS, "kind of constraint")
    type = cursor.text32() if kind == "type" else ""
    entity, keys = _read_entity(cursor), _read_keys(cursor)
    constraint = Constraint(kind, name, entity, keys, type, cursor.u32() if cursor.flag() else None)
    return constraint, read_index(cursor) if cursor.flag() else None

"""Databases and their aliases, and the effects that change them. ``docs/format/effects.md`` describes the format."""

from __future__ import annotations

import msgspec

from samyama.inspect.cursor import Cursor
from samyama.inspect.fingerprint import Fact, hash_fact, words_of_text, words_of_value
from samyama.inspect.values import Value, read_value

__all__ = ["Database", "InitialMember", "SetAlias", "SetDatabase", "read_alias", "read_database"]


class InitialMember(msgspec.Struct, frozen=True):
    """A first member of a database's Raft group, with its addresses at that time."""

    node: int
    peer: str
    bolt: str
    http: str


class Database(msgspec.Struct, frozen=True):
    #: The Raft group that keeps the database.
    group: int
    uuid: str
    initial_members: tuple[InitialMember, ...]
    #: How many members vote, and how many only follow. Both are 0 if all members of the cluster keep the database.
    primaries: int
    secondaries: int
    is_composite: bool
    is_stopped: bool
    is_read_only: bool
    #: Milliseconds since the epoch.
    created_ms: int
    changed_ms: int

    def fact(self, name: str) -> int:
        words = [*words_of_text(name), self.group, *words_of_text(self.uuid)]
        for initial_member in self.initial_members:
            words.append(initial_member.node)
            for address in (initial_member.peer, initial_member.bolt, initial_member.http):
                words += words_of_text(address)
        words += [self.primaries + 1 if self.primaries else 0, self.secondaries]
        words += [int(self.is_composite), int(self.is_stopped), int(self.is_read_only)]
        return hash_fact(Fact.database, [*words, self.created_ms, self.changed_ms])


class SetDatabase(msgspec.Struct, frozen=True):
    name: str
    #: None removes the database.
    database: Database | None


class SetAlias(msgspec.Struct, frozen=True):
    name: str
    #: The name of the database. None removes the alias.
    target: str | None
    properties: dict[str, Value] = {}

    @property
    def fact(self) -> int:
        words = words_of_text(self.name) + words_of_text(self.target or "")
        if self.properties:
            words += words_of_value(self.properties)
        return hash_fact(Fact.alias, words)


def last_group_fact(group: int) -> int:
    """Return the hash of the highest group that any database has had, or 0 if there never was one."""
    return hash_fact(Fact.last_group, [group]) if group else 0


def read_database(cursor: Cursor) -> SetDatabase:
    name = cursor.text()
    if not cursor.flag():
        return SetDatabase(name, None)
    group, uuid = cursor.uint(), cursor.text()
    initial_members = tuple(
        InitialMember(cursor.uint(), cursor.text(), cursor.text(), cursor.text())
        for _ in range(cursor.count())
    )
    primaries, secondaries, flags = cursor.uint(), cursor.uint(), cursor.u8()
    if flags > 7:
        raise cursor.damage(f"unknown flags {flags} of a database")
    is_composite, is_stopped, is_read_only = (bool(flags & bit) for bit in (1, 2, 4))
    return SetDatabase(
        name,
        Database(
            group,
            uuid,
            initial_members,
            primaries,
            secondaries,
            is_composite,
            is_stopped,
            is_read_only,
            cursor.u64(),
            cursor.u64(),
        ),
    )


def read_alias(cursor: Cursor) -> SetAlias:
    name, kind = cursor.text(), cursor.u8()
    if kind == 0:
        return SetAlias(name, None)
    target = cursor.text()
    properties = read_value(cursor) if kind == 2 else {}
    if kind > 2 or not isinstance(properties, dict):
        raise cursor.damage(f"an alias of the kind {kind} with the properties {properties!r}")
    return SetAlias(name, target, properties)

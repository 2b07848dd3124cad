"""The expected state of the cluster, based on the responses that clients received.

Data is in *batches*. A batch is a number of nodes with the same values, each with a relationship to itself. Every
write creates, changes or deletes one whole batch, and no two writes create batches with the same number. So a write
that is lost, duplicated, partially applied or applied to the wrong database leaves a state that the model does not
allow.
"""

import itertools
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import Any

from samyama.testing.outcomes import ErrorOutcome

__all__ = [
    "ADMIN",
    "CONTENT",
    "DEFAULT",
    "Batch",
    "Database",
    "Model",
    "Privilege",
    "User",
    "Write",
]

#: The name that is used for a client which names no database. A new cluster has a database with this name.
DEFAULT = "neo4j"
#: Returns the rows that :meth:`Database.differences` checks.
CONTENT = (
    "MATCH (n) RETURN n.batch AS batch, count(*) AS nodes, size(n.text) AS characters,"
    " n.version AS version, sum(COUNT { (n)-[:OF]->(n) }) AS relationships"
)


@dataclass(frozen=True)
class Batch:
    """One state of a batch. Where a state is expected, None means that the batch does not exist."""

    nodes: int
    #: The length of the string ``text`` of each node.
    characters: int
    version: int = 0


@dataclass(eq=False)
class Database:
    name: str
    #: The numbers of primaries and secondaries. None: every member has a replica.
    topology: tuple[int, int] | None = None
    is_stopped: bool = False
    is_read_only: bool = False
    #: The states that each batch may have. There are two while the outcome of a write is unknown.
    batches: dict[int, set[Batch | None]] = field(default_factory=dict)
    #: ``index`` or ``constraint``, by name.
    schema: dict[str, str] = field(default_factory=dict)

    def known_batches(self) -> dict[int, Batch]:
        """Return the batches that certainly exist. No others are changed, because an unknown write may still arrive."""
        single = {number: [*states] for number, states in self.batches.copy().items()}
        return {n: states[0] for n, states in single.items() if len(states) == 1 and states[0]}

    def size(self) -> tuple[int, int]:
        """Return upper bounds for the node count and the character count."""
        states = [state for states in self.batches.copy().values() for state in states if state]
        return sum(s.nodes for s in states), sum(s.nodes * s.characters for s in states)

    def differences(self, rows: list[list[Any]]) -> Iterator[str]:
        """Yield a message for each batch whose state in the rows of ``CONTENT`` is not allowed."""
        actual: dict[int, list[Batch | None]] = defaultdict(list)
        for number, nodes, characters, version, relationships in rows:
            actual[number].append(Batch(nodes, characters, version))
            if relationships != nodes:
                yield f"batch {number} has {nodes} nodes and {relationships} relationships"
        batches = self.batches.copy()
        for number in sorted({*actual, *batches}, key=str):
            states, allowed = actual.get(number, [None]), batches.get(number, {None})
            if len(states) > 1 or states[0] not in allowed:
                yield f"batch {number} is {_describe(states, 'and')}, and must be {_describe(allowed, 'or')}"


def _describe(states: Any, conjunction: str) -> str:
    return f" {conjunction} ".join(sorted(str(state or "absent") for state in states))


@dataclass
class Write:
    """A statement that takes one batch from one state to another. Until :meth:`record` is called, both are allowed."""

    database: Database
    batch: int
    before: Batch | None
    after: Batch | None
    query: str
    parameters: dict[str, Any]
    #: The fields of RUN or BEGIN, such as ``db``.
    extra: dict[str, Any] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.record("unknown")

    def record(self, outcome: ErrorOutcome) -> None:
        """Record the outcome that the client received."""
        self.database.batches[self.batch] = {
            "acknowledged": {self.after},
            "rejected": {self.before},
            "unknown": {self.before, self.after},
        }[outcome]


@dataclass(frozen=True)
class Privilege:
    #: As SHOW PRIVILEGES names it.
    action: str
    #: A database, the name of a user, or ``*``. A later database of the same name is another object.
    target: Database | str = "*"
    is_denied: bool = False

    @property
    def target_name(self) -> str:
        return self.target.name if isinstance(self.target, Database) else self.target


@dataclass(eq=False)
class User:
    name: str
    password: str
    roles: set[str] = field(default_factory=set)
    #: The name of a database or an alias.
    home: str = DEFAULT
    is_suspended: bool = False
    #: Incremented by each command that closes the user's connections.
    generation: int = 0


ADMIN = User("neo4j", "password of the campaign")


@dataclass
class Model:
    databases: dict[str, Database] = field(default_factory=lambda: {DEFAULT: Database(DEFAULT)})
    #: The target of each alias. The constituents of a composite database are aliases with the name
    #: ``composite.alias``.
    aliases: dict[str, str] = field(default_factory=dict)
    composites: list[str] = field(default_factory=list)
    #: All users except the administrator.
    users: list[User] = field(default_factory=list)
    #: All roles except the built-in ones, with what they were granted and denied. Read them with :meth:`privileges`.
    roles: dict[str, list[Privilege]] = field(default_factory=dict)
    #: The writes with an idempotency key, each with the time at which it was first sent.
    keyed: list[tuple[Write, float]] = field(default_factory=list)
    _numbers: Iterator[int] = field(default_factory=lambda: itertools.count(1))

    def number(self) -> int:
        """Return a fresh number for a batch or a name."""
        return next(self._numbers)

    def started(self) -> list[Database]:
        return [database for database in self.databases.values() if not database.is_stopped]

    def writable(self) -> list[Database]:
        return [database for database in self.started() if not database.is_read_only]

    def stopped(self) -> list[Database]:
        return [database for database in self.databases.values() if database.is_stopped]

    def resolve(self, name: str) -> Database | None:
        """Return the database that has this name or alias."""
        return self.databases.get(self.aliases.get(name, name))

    def constituents(self, composite: str) -> dict[str, Database]:
        """Return the constituents of a composite database by their full names."""
        names = [alias for alias in self.aliases if alias.startswith(f"{composite}.")]
        return {name: self.databases[self.aliases[name]] for name in names}

    def privileges(self, roles: Iterable[str]) -> list[Privilege]:
        """Return the privileges of the roles. Privileges on a dropped database are omitted."""
        return [
            privilege
            for role in sorted(roles)
            for privilege in self.roles[role]
            if isinstance(privilege.target, str) or privilege.target in self.databases.values()
        ]

    def rename(self, user: User, name: str | None) -> None:
        """Record that a user was renamed, or dropped if the name is None. Privileges on the user follow."""
        for assigned in self.roles.values():
            moved = [
                replace(privilege, target=name)
                for privilege in assigned
                if name and privilege.target == user.name
            ]
            assigned[:] = [
                privilege for privilege in assigned if privilege.target != user.name
            ] + moved
        user.generation += 1
        if name:
            user.name = name
        else:
            self.users.remove(user)

    def is_allowed(self, user: User, action: str, target: Database | str = "*") -> bool:
        """Return whether a role of the user is granted the action, and none is denied it."""
        assigned = [
            privilege for privilege in self.privileges(user.roles) if privilege.action == action
        ]
        return {
            privilege.is_denied for privilege in assigned if privilege.target in ("*", target)
        } == {False}

    def can_write(self, user: User, database: Database) -> bool:
        return self.is_allowed(user, "access", database) and self.is_allowed(
            user, "write", database
        )

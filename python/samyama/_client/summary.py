"""The summary of a statement: its counters, its warnings and its plan."""

from collections.abc import Iterator, Mapping
from typing import Any

__all__ = ["Counters", "Summary"]


class Counters(Mapping[str, int]):
    """Counts of what a statement changed, by Bolt's names or as attributes. Counters that are 0 are not among the keys.

    Args:
        counts: The counts by Bolt's names, such as ``nodes-created``.

    Examples:
        >>> import samyama
        >>> with samyama.open() as db:
        ...     counters = db.execute("CREATE (:A)-[:R]->(:B)").consume().counters
        >>> counters.nodes_created, counters["relationships-created"], counters.properties_set
        (2, 1, 0)
    """

    __slots__ = ("_counts",)

    def __init__(self, counts: Mapping[str, int] | None = None) -> None:
        self._counts = dict(counts or {})

    def __getitem__(self, name: str) -> int:
        return self._counts[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._counts)

    def __len__(self) -> int:
        return len(self._counts)

    def __repr__(self) -> str:
        return f"<Counters {self._counts}>"

    @property
    def contains_updates(self) -> bool:
        """True if the statement changed anything."""
        return bool(self._counts)

    @property
    def nodes_created(self) -> int:
        """The number of nodes that the statement created."""
        return self._counts.get("nodes-created", 0)

    @property
    def nodes_deleted(self) -> int:
        """The number of nodes that the statement deleted."""
        return self._counts.get("nodes-deleted", 0)

    @property
    def relationships_created(self) -> int:
        """The number of relationships that the statement created."""
        return self._counts.get("relationships-created", 0)

    @property
    def relationships_deleted(self) -> int:
        """The number of relationships that the statement deleted."""
        return self._counts.get("relationships-deleted", 0)

    @property
    def properties_set(self) -> int:
        """The number of properties that the statement set."""
        return self._counts.get("properties-set", 0)

    @property
    def labels_added(self) -> int:
        """The number of labels that the statement added."""
        return self._counts.get("labels-added", 0)

    @property
    def labels_removed(self) -> int:
        """The number of labels that the statement removed."""
        return self._counts.get("labels-removed", 0)

    @property
    def indexes_added(self) -> int:
        """The number of indexes that the statement added."""
        return self._counts.get("indexes-added", 0)

    @property
    def indexes_removed(self) -> int:
        """The number of indexes that the statement removed."""
        return self._counts.get("indexes-removed", 0)

    @property
    def constraints_added(self) -> int:
        """The number of constraints that the statement added."""
        return self._counts.get("constraints-added", 0)

    @property
    def constraints_removed(self) -> int:
        """The number of constraints that the statement removed."""
        return self._counts.get("constraints-removed", 0)

    @property
    def system_updates(self) -> int:
        """The number of changes to users, roles and privileges."""
        return self._counts.get("system-updates", 0)


def _as_notification(status: dict[str, Any]) -> dict[str, Any]:
    record = status.get("diagnostic_record", {})
    return {
        "code": status["neo4j_code"],
        "title": status.get("title", ""),
        "description": status.get("status_description", ""),
        "severity": record.get("_severity", ""),
        "category": record.get("_classification", ""),
        "position": record.get("_position"),
    }


class Summary:
    """A statement's counters, notifications and plan, and the log position that it read or wrote.

    Args:
        query: The text of the statement.
        metadata: Everything that the engine sent. The other attributes are read from it.

    Examples:
        >>> summary = db.execute("CREATE (:Person)").consume()
        >>> summary.query_type, summary.database, summary.counters.nodes_created
        ('w', 'neo4j', 1)
    """

    __slots__ = ("metadata", "query")

    def __init__(self, query: str, metadata: Mapping[str, Any]) -> None:
        self.query = query
        self.metadata = metadata

    def __eq__(self, other: object) -> bool:
        if isinstance(other, Summary):
            return self.query == other.query and self.metadata == other.metadata
        return NotImplemented

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        return f"<Summary {self.query!r} {self.metadata}>"

    @property
    def query_type(self) -> str:
        """``r`` for a read, ``w`` for a write, ``rw`` for both, ``s`` for a schema change."""
        return str(self.metadata.get("type", ""))

    @property
    def counters(self) -> Counters:
        """The counts of what the statement changed."""
        counts: Mapping[str, int] = self.metadata.get("stats", {})
        return Counters(
            {key: count for key, count in counts.items() if not key.startswith("contains-")}
        )

    @property
    def bookmark(self) -> str | None:
        """The bookmark after an auto-commit statement. It is None inside a transaction."""
        return self.metadata.get("bookmark")

    @property
    def database(self) -> str | None:
        """The name of the database in which the statement ran."""
        return self.metadata.get("db")

    @property
    def notifications(self) -> list[dict[str, Any]]:
        """Compiler warnings, in the form that Bolt used before version 5.6."""
        found: list[dict[str, Any]] | None = self.metadata.get("notifications")
        if found is not None:
            return found
        return [
            _as_notification(status) for status in self.gql_status_objects if "neo4j_code" in status
        ]

    @property
    def gql_status_objects(self) -> list[dict[str, Any]]:
        """The outcome and the warnings, each with the keys ``gql_status`` and ``status_description``."""
        found: list[dict[str, Any]] = self.metadata.get("statuses", [])
        return found

    @property
    def plan(self) -> dict[str, Any] | None:
        """After EXPLAIN, the root operator of the plan, whose inputs are under the key ``children``."""
        return self.metadata.get("plan")

    @property
    def profile(self) -> dict[str, Any] | None:
        """After PROFILE, the plan with the number of ``rows`` that each operator produced."""
        return self.metadata.get("profile")

    @property
    def result_consumed_after(self) -> int | None:
        """Milliseconds from the start of the statement until its last row was read."""
        return self.metadata.get("t_last")

    @property
    def index(self) -> int | None:
        """The log index of the graph that was read, or of the entry that was written."""
        return self._outcome.get("_samyama_index")

    @property
    def term(self) -> int | None:
        """The Raft term in which the statement was run."""
        return self._outcome.get("_samyama_term")

    @property
    def leader(self) -> int | None:
        """The id of the leader when the statement ran."""
        return self._outcome.get("_samyama_leader")

    @property
    def read_level(self) -> str | None:
        """The read's consistency level: ``linearizable``, ``lease``, ``bounded``, ``bookmark`` or ``stale``.

        A ``lease`` read reports ``linearizable`` if the leader had no lease and fell back to a quorum check.
        """
        return self._outcome.get("_samyama_level")

    @property
    def staleness_ms(self) -> int | None:
        """The staleness bound of a ``bounded`` read: it saw every write acknowledged longer ago than this."""
        return self._outcome.get("_samyama_staleness_ms")

    @property
    def _outcome(self) -> dict[str, Any]:
        """The diagnostic record of the status that describes the outcome."""
        for status in self.gql_status_objects:
            if status["gql_status"][:2] in ("00", "02"):
                found: dict[str, Any] = status.get("diagnostic_record", {})
                return found
        return {}

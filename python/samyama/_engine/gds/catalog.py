"""The projections and running jobs of one database. The leader keeps them in memory until its leadership ends."""

import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime

from samyama._engine.gds.configuration import JobConfig
from samyama._engine.gds.engine import Engine, ProgressGauge, ReadScope
from samyama._engine.gds.projection import Projection
from samyama._engine.gds.requests import AwaitCommitted, DescribeCaller, MayTerminate
from samyama._engine.gds.undo import RelayedStatements, UndoLog
from samyama._engine.procedures import Context, ProcedureError

__all__ = ["Caller", "Entry", "Job"]

#: The limit per user and database.
PROJECTIONS_MAX = 256
NAME_CHARACTERS_MAX = 1_000


@dataclass(frozen=True)
class Entry:
    name: str
    projection: Projection
    user: str
    #: The user's read privileges when the projection was created.
    scope: ReadScope


@dataclass(frozen=True)
class Job:
    id: str
    user_id: str
    user: str
    task: str
    gauge: ProgressGauge
    began_at: datetime = field(default_factory=lambda: datetime.now(UTC))


@dataclass
class _Catalog:
    #: Keyed by user id and projection name.
    entries: dict[tuple[str, str], Entry] = field(default_factory=dict)
    jobs: dict[object, Job] = field(default_factory=dict)
    relayed: RelayedStatements = field(default_factory=RelayedStatements)


class Caller:
    """The calling user's view of the catalog."""

    def __init__(self, context: Context) -> None:
        reply = context.send(DescribeCaller(_Catalog()))
        self._catalog, self._scope = reply[:2]
        self.database, self._user_id, self.user, self.memory_bytes_max = reply[2:]
        self.engine = Engine(context, UndoLog(context, self._catalog.relayed))

    def find(self, name: str) -> Entry | None:
        return self._catalog.entries.get((self._user_id, name))

    def get(self, name: str) -> Projection:
        """Returns one of the user's projections, unless it may contain data that they can no longer read."""
        entry = self.find(name)
        if entry is None:
            raise self.missing(name)
        if not self.may_read(entry):
            raise ProcedureError(
                f"Your privileges have changed since `{name}` was projected. Drop it, and project it again"
            )
        self.check_current(name)
        return entry.projection

    def check_current(self, name: str) -> None:
        self.engine.undo_log.check_current(self._catalog.entries, [(self._user_id, name)])

    def may_read(self, entry: Entry) -> bool:
        return self._scope.covers(entry.scope)

    def missing(self, name: str) -> ProcedureError:
        # Clients match on the first sentence, which is the same as in GDS.
        return ProcedureError(
            f"Graph with name `{name[:100]}` does not exist on database `{self.database}`. A projection belongs to one"
            " user, and is lost when the database changes leader or restarts. Project it again"
        )

    def check_new(self, name: str) -> None:
        if not 0 < len(name) <= NAME_CHARACTERS_MAX or name != name.strip():
            raise ProcedureError(
                "`graphName` must not be empty or very long, nor begin or end with a space"
            )
        if self.find(name):
            raise _already_exists(name)
        if (
            sum(owner == self._user_id for owner, _ in list(self._catalog.entries))
            >= PROJECTIONS_MAX
        ):
            raise ProcedureError(
                f"a user can have at most {PROJECTIONS_MAX} projections per database. Drop one, or create them"
                " one at a time in a CALL subquery"
            )

    def add(self, name: str, projection: Projection) -> None:
        """Stores a projection. It survives even if the statement fails, unless that is retryable.

        It must hold only committed nodes, because the id of any other can be reused.
        """
        self.check_new(name)
        if projection.are_stored:
            self.engine.context.send(AwaitCommitted())
        entry = Entry(name, projection, self.user, self._scope)
        if not self.engine.undo_log.insert(self._catalog.entries, (self._user_id, name), entry):
            raise _already_exists(name)

    def _may_manage(self, user_id: str, user: str) -> bool:
        return user_id == self._user_id or self.engine.context.send(MayTerminate(user))

    def entries(self) -> list[Entry]:
        """Returns the projections of the caller, and of users whose transactions the caller may terminate."""
        found = sorted(self._catalog.entries.copy().items())
        return [entry for (owner, _), entry in found if self._may_manage(owner, entry.user)]

    def remove(self, entry: Entry) -> None:
        for key, other in list(self._catalog.entries.items()):
            if other is entry:
                nested = entry.projection.node_properties, entry.projection.relationships
                self.engine.undo_log.remove(self._catalog.entries, key, *nested)

    def jobs(self) -> list[Job]:
        return [
            job
            for job in list(self._catalog.jobs.values())
            if self._may_manage(job.user_id, job.user)
        ]

    @contextmanager
    def job(self, task: str, config: JobConfig) -> Iterator[None]:
        """Applies the thread limits, and shows the call in ``gds.listProgress``."""
        limits = (config.concurrency, config.read_concurrency, self.engine.threads)
        self.engine.threads = min(limit for limit in limits if limit)
        config.job_id, token = config.job_id or str(uuid.uuid4()), object()
        try:
            if config.log_progress:
                self._catalog.jobs[token] = Job(
                    config.job_id, self._user_id, self.user, task, self.engine.gauge
                )
            yield
        finally:
            self._catalog.jobs.pop(token, None)


def _already_exists(name: str) -> ProcedureError:
    return ProcedureError(f"A graph with name '{name}' already exists. Drop it first")

"""Runs the steps of a migration. The new database and its roles appear together, after all checks."""

import time
from dataclasses import dataclass, field

from samyama._base.directory import scratch_file
from samyama._client.base import BaseDatabase
from samyama._transfer.migrate.comparison import Digest, differences, digest_of
from samyama._transfer.migrate.endpoint import TARGET, Endpoint
from samyama._transfer.migrate.findings import CannotMigrate, SourceChanged, has_problems
from samyama._transfer.migrate.plan import MigrationConfig, Plan, make_plan
from samyama._transfer.migrate.schema import read_schema, schema_differences
from samyama._transfer.pipeline import Progress
from samyama._transfer.schema import SchemaStatement
from samyama._transfer.snapshot_sink import SnapshotSink

__all__ = ["Migration", "Outcome"]


@dataclass
class Outcome:
    """The result of a migration. ``digest`` is the same on both sides, and ``steps_s`` has each step's duration."""

    nodes: int = 0
    relationships: int = 0
    digest: Digest = field(default_factory=dict)
    steps_s: dict[str, float] = field(default_factory=dict)


class Migration:
    """The constructor checks both sides and makes the plan, without changing anything."""

    def __init__(self, source: Endpoint, sink: SnapshotSink, config: MigrationConfig) -> None:
        self._source, self._sink, self._config = source, sink, config
        self._bookmark = source.bookmark()
        if not self._bookmark:
            raise CannotMigrate(
                "the source returns no bookmarks, so concurrent writes cannot be detected"
            )
        self.plan = self._make_plan()
        self._outcome = Outcome()
        self._step_started = 0.0

    def _make_plan(self) -> Plan:
        client, name = self._sink.client, self._sink.name
        server = None if client is None else Endpoint(TARGET, client, name)
        return make_plan(self._source, server, name, self._config)

    def run(self, progress: Progress) -> Outcome:
        """Raises: CannotMigrate, BadInput. Unfinished: the new database may still be read-only."""
        if has_problems(self.plan.findings):
            raise CannotMigrate("fix the problems above first")
        self._step_started, outcome = time.monotonic(), self._outcome
        with scratch_file() as spool:
            seed = self._source.encode(spool, progress)
            outcome.nodes, outcome.relationships = seed.nodes, seed.relationships
            self._require_unchanged()
            self._end_step("copy")
            outcome.digest = digest_of(self._source, progress)
            self._require_unchanged()
            self._end_step("hash the source")
            schema = [SchemaStatement(item.kind, item.statement) for item in self.plan.schema]
            self._sink.load(seed, schema, progress, hooks=self)
            self._end_step("publish")
        return outcome

    def verify(self, staged: BaseDatabase, progress: Progress) -> None:
        self._end_step("load")
        target = Endpoint(TARGET, staged)
        _require_equal(differences(self._outcome.digest, digest_of(target, progress)))
        _require_equal(schema_differences(self.plan.schema, read_schema(target)))
        self._end_step("hash the target")

    def before_publishing(self) -> list[str]:
        # Privileges are stored in `system`, so the bookmark does not cover them.
        current = self._make_plan().roles
        if current.roles != self.plan.roles.roles or has_problems(current.findings):
            raise CannotMigrate("roles have changed during the migration; run it again")
        self._require_unchanged()
        return [text for role in current.roles for text in self.plan.roles.statements(role)]

    def _require_unchanged(self) -> None:
        if self._source.bookmark() != self._bookmark:
            raise SourceChanged

    def _end_step(self, name: str) -> None:
        now = time.monotonic()
        self._outcome.steps_s[name], self._step_started = now - self._step_started, now


def _require_equal(found: list[str]) -> None:
    if found:
        lines = "".join(f"\n  {line}" for line in found)
        raise CannotMigrate(f"the copy differs from the source; please report this bug:{lines}")

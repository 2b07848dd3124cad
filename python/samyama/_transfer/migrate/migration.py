"""Runs the steps of a migration in their order. If any of them fails, the new database is removed."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from samyama._base.escaping import quoted_name
from samyama._client.client import Client
from samyama._engine.admin.cluster import DEFAULT_DATABASE
from samyama._ops.cluster.seeding import Unfinished
from samyama._transfer.importer.encoder import Seed
from samyama._transfer.importer.targets import NewDatabase, NewDirectory
from samyama._transfer.migrate.comparison import Digest, differences, digest_of
from samyama._transfer.migrate.endpoint import TARGET, Endpoint
from samyama._transfer.migrate.findings import CannotMigrate, has_problems
from samyama._transfer.migrate.plan import Choices, Plan, make_plan
from samyama._transfer.migrate.schema import read_schema, schema_differences
from samyama._transfer.migrate.seed import SourceChanged, read_seed
from samyama.errors import OutcomeUnknown, SamyamaError

__all__ = ["Migration", "Outcome"]


@dataclass
class Outcome:
    """What a migration has done. ``digest`` is the same on both sides, and ``steps_s`` has the time of each step."""

    place: str = ""
    nodes: int = 0
    relationships: int = 0
    digest: Digest = field(default_factory=dict)
    steps_s: dict[str, float] = field(default_factory=dict)


class Migration:
    """The constructor checks both sides and makes the plan. It changes nothing.

    ``to`` is a directory to be made, or with ``database`` the URI of a server.
    """

    def __init__(
        self,
        source: Endpoint,
        to: Client | Path,
        database: str | None,
        choices: Choices,
        timeout_s: float,
    ) -> None:
        self._source, self._to, self._choices = source, to, choices
        self._name = DEFAULT_DATABASE if database is None else database.lower()
        self._server = None if isinstance(to, Path) else Endpoint(TARGET, to, self._name)
        self._target = (
            NewDirectory(to) if isinstance(to, Path) else NewDatabase(to, self._name, timeout_s)
        )
        self._bookmark = source.bookmark()
        if not self._bookmark:
            raise CannotMigrate("the source gives no bookmarks, so a change would not be noticed")
        self.plan = self._make_plan()
        self._outcome = Outcome()
        self._step_started = 0.0

    def _make_plan(self) -> Plan:
        return make_plan(self._source, self._server, self._name, self._choices)

    def run(self, progress: Callable[[str], None]) -> Outcome:
        """Raises: CannotMigrate. Unfinished: the new database could not be removed after a failure."""
        if has_problems(self.plan.findings):
            raise CannotMigrate("solve the problems above first")
        self._step_started, outcome = time.monotonic(), self._outcome
        with tempfile.TemporaryFile() as records:
            seed = read_seed(self._source, records, progress)
            outcome.nodes, outcome.relationships = seed.nodes, seed.relationships
            self._require_unchanged()
            self._end_step("copy")
            outcome.digest = digest_of(self._source, progress)
            self._require_unchanged()
            self._end_step("hash the source")
            if isinstance(self._target, NewDatabase):
                self._into_server(self._target, seed, progress)
                outcome.place = self._target.place
            else:
                with self._target.staged(seed, progress) as database:
                    copy = Endpoint(TARGET, database)
                    self._compare_graph(copy, progress)
                    self._complete(copy, progress)
                outcome.place = str(self._to)
        return outcome

    def _into_server(
        self, target: NewDatabase, seed: Seed, progress: Callable[[str], None]
    ) -> None:
        """The database stays read-only until its graph is known to be right."""
        assert self._server is not None, "a new database is on a server"
        try:
            target.create(seed, progress)
            self._compare_graph(self._server, progress)
            target.allow_writes()
            self._complete(self._server, progress)
        except BaseException as error:
            if target.is_created is not False:
                self._remove(target, error)
            raise

    def _remove(self, target: NewDatabase, cause: BaseException) -> None:
        name, reason = quoted_name(self._name), str(cause) or "interrupted"
        advice = f"It is not complete: run DROP DATABASE {name}, and repeat this command"
        if not target.is_created:
            raise Unfinished(f"{reason}\n{name} may have been created. {advice}") from None
        try:
            target.drop()
        except (SamyamaError, OSError, KeyboardInterrupt) as error:
            raise Unfinished(f"{reason}\n{name} could not be dropped: {error}\n{advice}") from None
        if isinstance(cause, OutcomeUnknown) and not isinstance(cause, _RolesUnknown):
            raise CannotMigrate(f"{reason}\n{name} has been dropped") from None

    def _compare_graph(self, copy: Endpoint, progress: Callable[[str], None]) -> None:
        self._end_step("load")
        _require_equal(differences(self._outcome.digest, digest_of(copy, progress)))
        self._end_step("hash the target")

    def _complete(self, copy: Endpoint, progress: Callable[[str], None]) -> None:
        """Create the schema and the roles. The roles are last, because dropping the database does not remove them."""
        for definition in self.plan.schema:
            progress(f"creating the {definition}")
            copy.write([definition.statement])
        _require_equal(schema_differences(self.plan.schema, read_schema(copy)))
        # Privileges are kept in `system`, so the bookmark does not cover them.
        present = self._make_plan().roles
        if present.roles != self.plan.roles.roles or has_problems(present.findings):
            raise CannotMigrate("roles have changed in the meantime; repeat the command")
        self._require_unchanged()
        if self.plan.roles.roles:
            self._create_roles(copy)
        self._end_step("schema and roles")

    def _create_roles(self, copy: Endpoint) -> None:
        plan = self.plan.roles
        try:
            copy.write(
                [one for role in plan.roles for one in plan.statements(role)], in_system=True
            )
        except (OutcomeUnknown, OSError, KeyboardInterrupt) as error:
            if self._server is None:
                raise
            raise _RolesUnknown(
                f"{str(error) or 'interrupted'}\nThese roles may have been created: {', '.join(plan.roles)}."
                " Drop them, and repeat this command"
            ) from None

    def _require_unchanged(self) -> None:
        if self._source.bookmark() != self._bookmark:
            raise SourceChanged

    def _end_step(self, name: str) -> None:
        now = time.monotonic()
        self._outcome.steps_s[name], self._step_started = now - self._step_started, now


class _RolesUnknown(Unfinished):
    """The transaction that creates the roles may have been committed."""


def _require_equal(found: list[str]) -> None:
    if found:
        lines = "".join(f"\n  {line}" for line in found)
        raise CannotMigrate(f"the copy differs from the source; please report this:{lines}")

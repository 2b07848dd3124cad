"""Time-travel reads, archiving and change feed mirrors, interleaved with all other operations."""

import json
import struct
import subprocess
import tempfile
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from tests.cluster.history.archives import background
from tests.long.campaign.model import ADMIN, Database
from tests.long.campaign.registry import operation
from tests.long.campaign.run import LINEARIZABLE, Finding, Run, Skip
from tests.support.mirror import GRAPH, Mirror, entities

from samyama import Change, ChangeFeed, Point, SamyamaError, Vector, connect
from samyama._transfer.archive import Archive, Target, layout, open_store
from samyama._transfer.archive.store import Store
from samyama._transfer.errors import CorruptBackup
from samyama.errors import Rejected
from samyama.testing import wait_until
from samyama.testing.bolt import BoltConnection
from samyama.testing.bolt.packstream import Structure

#: A database can be stopped while the archiver is down, or with entries that were never committed.
STOPPED_EARLY = "was stopped before transactions"
ARCHIVE = "archive"
#: With one of these, transactions may leave the history before they are read.
LIMITS = {"history.bytes_max", "history.retention_ms"}


@dataclass
class Checkpoint:
    database: Database
    number: int
    graph: Any
    #: The fingerprint at that transaction, if a member reported one.
    fingerprint: str | None
    #: The database's name in the archive, if archiving had started.
    archived: layout.Database | None


@dataclass
class State:
    checkpoints: list[Checkpoint] = field(default_factory=list)
    #: For each database whose feed is read: the mirror, the position, and the last applied transaction.
    mirrors: dict[Database, tuple[Mirror, str, int]] = field(default_factory=dict)
    archiver: ExitStack = field(default_factory=ExitStack)
    process: subprocess.Popen[bytes] | None = None
    #: Its transactions cannot be verified, so the archive has points that cannot be restored.
    had_corrupt_leader: bool = False


def history_state(run: Run) -> State:
    """The first operation of this kind starts an archiver, which runs to the end."""
    if "history" not in run.state:
        run.state["history"] = state = State()
        run.cleanup.enter_context(state.archiver)
        run.last_checks.append(lambda: _check_all(run))
        _archive_all(run)
        status = run.directory / ARCHIVE / "STATUS"
        written_ns = status.stat().st_mtime_ns
        _start_archiver(run, state)
        # It exits if the next operation stops a node before it has connected.
        wait_until("the archiver", lambda: status.stat().st_mtime_ns > written_ns, run.timeout_s)
    return run.state["history"]


def _start_archiver(run: Run, state: State) -> None:
    log = state.archiver.enter_context((run.directory / "archiver.log").open("a"))
    arguments = (
        run.cluster.uri,
        "--to",
        run.directory / ARCHIVE,
        "--interval",
        "200ms",
        "--snapshot-every",
        "10s",
        "--verify-every",
        "5s",
    )
    state.process = state.archiver.enter_context(
        background("archive", *arguments, out=log, password=ADMIN.password)
    )


def archive_once(run: Run, *options: str) -> None:
    arguments = (run.cluster.uri, "--to", ARCHIVE, "--once", "--interval", "200ms", *options)
    gaps = ["is up to date, but has gaps"] * archive_may_have_gaps(run)
    if not run.command("archive", *arguments, harmless=[*gaps, "has the last state, but"]):
        raise Skip


def _archive_all(run: Run) -> None:
    run.recover()
    archive_once(run)


def may_be_evicted(run: Run) -> bool:
    return bool(LIMITS & run.settings.keys())


def archive_may_have_gaps(run: Run) -> bool:
    is_bounded = "history.unarchived_bytes_max" in run.settings
    return run.settings.get("history.bytes_max") == 0 or (is_bounded and may_be_evicted(run))


def _live_checkpoints(run: Run) -> list[Checkpoint]:
    return [
        checkpoint
        for checkpoint in history_state(run).checkpoints
        if checkpoint.database in run.model.databases.values()
    ]


def _store(run: Run) -> Store:
    return open_store(str(run.directory / ARCHIVE))


def _restorable(run: Run) -> list[Checkpoint]:
    """Return the checkpoints that the archive must have, now that it is up to date.

    The last writes of a dropped database can be lost with the archiver or a node, so it must have what ``STATUS`` says.
    A transaction number means the newest database with a name.
    """
    status = layout.read_status(_store(run)).databases
    newest = {
        timeline.name: timeline
        for timeline in sorted({*status, *layout.list_timelines(_store(run))})
    }
    guaranteed = {
        entry: watermark.last for entry, watermark in status.items() if entry in newest.values()
    }
    return [
        checkpoint
        for checkpoint in history_state(run).checkpoints
        if checkpoint.archived
        and (
            checkpoint.database in run.model.databases.values()
            or checkpoint.number <= guaranteed.get(checkpoint.archived, -1)
        )
    ]


@operation(5)
def record_a_checkpoint(run: Run) -> None:
    state, database = history_state(run), run.pick(run.model.started())
    progress: dict[layout.Database, layout.Progress] = {}
    with suppress(SamyamaError, OSError):
        groups = {
            replica.name: replica.group
            for replica in run.pick(run.cluster).status(database="system").placements
        }
        identity = (database.name, groups.get(database.name))
        progress = {
            entry: watermark
            for entry, watermark in layout.read_status(_store(run)).databases.items()
            if entry == identity
        }

    def read(connection: BoltConnection) -> Any:
        connection.begin(db=database.name, **LINEARIZABLE)
        return connection.run("CALL samyama.history.range() YIELD latest").rows[0][
            0
        ], connection.run(GRAPH).rows

    if (outcome := run.send(read)).status != "acknowledged":
        raise Skip
    (number, rows), fingerprint = outcome.value, None
    with suppress(SamyamaError):
        status = run.pick(run.cluster).status(database=database.name)
        fingerprint = (
            status.fingerprint
            if status.transaction_number == number and not run.has_fault
            else None
        )
    archived = next(
        (entry for entry, watermark in progress.items() if watermark.last <= number), None
    )
    state.checkpoints.append(Checkpoint(database, number, entities(rows), fingerprint, archived))


def _graph_at(run: Run, name: str, number: int) -> Any:
    read = run.statement(
        GRAPH,
        db=name,
        mode="r",
        tx_metadata={"samyama.read": "linearizable", "samyama.as_of": number},
    )
    if (
        outcome := run.send(read, expected="HistoryNotRetained" if may_be_evicted(run) else None)
    ).status != "acknowledged":
        raise Skip
    return entities(outcome.value)


def _plain(graph: Any) -> Any:
    """The feed and the tests' own client have different classes for points and vectors."""

    def plain(value: Any) -> Any:
        if isinstance(value, Point):
            return (value.srid, value.x, value.y)
        if isinstance(value, Vector):
            assert value.coordinate_type == "FLOAT32", "the campaign writes no others"
            return (b"\xc6", struct.pack(f">{len(value.coordinates)}f", *value.coordinates))
        return tuple(value.fields) if isinstance(value, Structure) else value

    return {
        key: (names, {name: plain(value) for name, value in values.items()}, ends)
        for key, (names, values, ends) in graph.items()
    }


def _compare(actual: Any, expected: Any, description: str) -> None:
    actual, expected = _plain(actual), _plain(expected)
    if actual != expected:
        mismatches = [
            key for key in actual.keys() | expected.keys() if actual.get(key) != expected.get(key)
        ]
        raise Finding(
            "wrong content",
            f"{description}: {len(mismatches)} entities differ, such as {sorted(mismatches)[:5]}",
        )


@operation(4)
def read_a_checkpoint(run: Run) -> None:
    checkpoint = run.pick(
        checkpoint for checkpoint in _live_checkpoints(run) if not checkpoint.database.is_stopped
    )
    _compare(
        _graph_at(run, checkpoint.database.name, checkpoint.number),
        checkpoint.graph,
        f"time travel to {checkpoint.number}",
    )


@operation(2)
def compare_the_histories_of_all_members(run: Run) -> None:
    """However a member has caught up, it lists the same transactions."""
    database = run.pick(run.model.started())
    if may_be_evicted(run):
        raise Skip
    run.recover()
    query = "CALL samyama.history.transactions() YIELD txId, commitTime RETURN txId, toString(commitTime)"
    expected, read = (
        run.read(query, db=database.name),
        run.statement(query, db=database.name, **LINEARIZABLE),
    )
    for node in run.cluster:
        outcome = run.send(read, nodes=[node], expected="NotALeader")
        if outcome.status == "acknowledged" and outcome.value[: len(expected)] != expected:
            raise Finding(
                "wrong history",
                f"{database.name} on node {node.id}: {outcome.value[:2]}, not {expected[:2]}",
            )


def _check_and_drop(run: Run, name: str, checkpoint: Checkpoint) -> None:
    try:
        _compare(
            entities(run.read(GRAPH, db=name)),
            checkpoint.graph,
            f"the copy of transaction {checkpoint.number}",
        )
    finally:
        run.administer("DROP DATABASE $name IF EXISTS", name=name)


@operation()
def copy_a_checkpoint(run: Run) -> None:
    checkpoint = run.pick(
        checkpoint
        for checkpoint in _live_checkpoints(run)
        if not checkpoint.database.is_stopped and not checkpoint.database.topology
    )
    run.recover()
    _graph_at(run, checkpoint.database.name, checkpoint.number)
    parameters = {
        "name": f"pitr{run.model.number()}",
        "source": checkpoint.database.name,
        "number": checkpoint.number,
    }
    create = run.statement(
        "CREATE DATABASE $name OPTIONS {copyOf: $source, asOf: $number} WAIT",
        parameters,
        db="system",
    )
    if (
        run.send(create, expected="HistoryNotRetained" if may_be_evicted(run) else None).status
        != "acknowledged"
    ):
        run.administer("DROP DATABASE $name IF EXISTS", name=parameters["name"])
        raise Skip
    _check_and_drop(run, str(parameters["name"]), checkpoint)


@operation(2)
def restore_a_checkpoint(run: Run) -> None:
    run.pick(checkpoint for checkpoint in history_state(run).checkpoints if checkpoint.archived)
    _archive_all(run)
    checkpoint, name = run.pick(_restorable(run)), f"pitr{run.model.number()}"
    run.command("history", ARCHIVE, "--database", checkpoint.database.name)
    arguments = (
        "--to",
        run.cluster.uri,
        "--database",
        checkpoint.database.name,
        "--until",
        checkpoint.number + 1,
        "--as",
        name,
    )
    if not run.command(
        "restore",
        ARCHIVE,
        *arguments,
        "--timeout-s",
        int(run.timeout_s),
        may_reject=archive_may_have_gaps(run) or "limits.memory_bytes_max" in run.settings,
    ):
        run.administer("DROP DATABASE $name IF EXISTS", name=name)
        raise Skip
    _check_and_drop(run, name, checkpoint)


@operation()
def kill_the_archiver(run: Run) -> None:
    state = history_state(run)
    state.archiver.close()
    state.process = None
    run.keep_active(
        lambda: run.last_checks and state.process is None and _start_archiver(run, state)
    )


class _AnyMember:
    """Opens each session on a different member."""

    def __init__(self, run: Run, stack: ExitStack) -> None:
        self._uris, self._stack = [f"bolt://{node.bolt}" for node in run.cluster], stack
        run.random.shuffle(self._uris)

    def session(self, **options: Any) -> Any:
        self._uris.append(self._uris.pop(0))
        self._stack.close()
        self._stack.callback((remote := connect(self._uris[0])).close)
        return remote.session(**options)


def _follow(run: Run, database: Database) -> None:
    """Apply the changes so far, and compare the mirror with the graph at its last transaction."""
    mirrors = history_state(run).mirrors
    mirror, position, number = mirrors.pop(database, (Mirror(), "snapshot", -1))
    with ExitStack() as stack:
        try:
            retry_s = 1 if run.has_fault else run.timeout_s
            feed = ChangeFeed(
                _AnyMember(run, stack),
                database=database.name,
                after=position,
                follow=False,
                retry_s=retry_s,
            )
            for batch in feed.batches():
                number = _apply(mirror, batch, number)
                mirrors[database] = (mirror, feed.position, number)
        except (SamyamaError, OSError) as error:
            run.trace(f"the feed of {database.name}: {error}")
            code_name = getattr(error, "code", "").rpartition(".")[2]
            if code_name in ("ScanFailure", "HistoryNotRetained") and may_be_evicted(run):
                mirrors.pop(database, None)
            elif code_name in ("ScanFailure", "InvalidIdentifier") or not (
                run.has_fault or code_name in run.allowed_rejections()
            ):
                raise Finding("feed failed", f"{database.name}: {code_name} {error}") from None
            elif position != "snapshot":
                mirrors.setdefault(database, (mirror, position, number))
            raise Skip from None
    mirrors[database] = (mirror, feed.position, number)
    if number >= 0:
        _compare(
            mirror.entities,
            _graph_at(run, database.name, number),
            f"the feed mirror at {number}",
        )


def _apply(mirror: Mirror, changes: list[Change], number: int) -> int:
    for change in changes:
        try:
            mirror.apply(change.event, change.metadata.get("captureMode", "FULL"))
        except AssertionError as error:
            raise Finding(
                "wrong change", f"transaction {change.tx_id}: {str(error)[:1_000]}"
            ) from None
        number = change.tx_id
    return number


@operation(5)
def follow_changes(run: Run) -> None:
    state, database = history_state(run), run.pick(run.model.started())
    if database not in state.mirrors:
        run.recover()
        mode = run.pick(["FULL", "DIFF"])
        run.administer(
            "ALTER DATABASE $name SET OPTION txLogEnrichment $mode", name=database.name, mode=mode
        )
    _follow(run, database)


@operation()
def print_changes(run: Run) -> None:
    database = run.pick(db for db in history_state(run).mirrors if db in run.model.started())
    run.recover()
    arguments = (
        "--database",
        database.name,
        "--from",
        "earliest",
        "--once",
        "--select",
        json.dumps({"select": "r"}),
    )
    run.command(
        "changes", run.pick(run.cluster).neo4j_uri, *arguments, may_reject=may_be_evicted(run)
    )


def _check_all(run: Run) -> None:
    """The archive has the fingerprint of every checkpoint, and every feed mirror is up to date."""
    state = history_state(run)
    if state.process is not None and state.process.poll() == 70:
        raise Finding("archiver exited", (run.directory / "archiver.log").read_text()[-2_000:])
    state.archiver.close()
    run.last_checks = []
    _archive_all(run)
    may_have_gaps = archive_may_have_gaps(run) or state.had_corrupt_leader
    run.command("backup verify", ARCHIVE, may_reject=may_have_gaps, unless=STOPPED_EARLY)
    archive = Archive(_store(run), lambda _: None)
    problems = [text for text in archive.verify().problems if STOPPED_EARLY not in text]
    if problems and not may_have_gaps:
        raise Finding("corrupt archive", "\n".join(problems))
    for checkpoint in (checkpoint for checkpoint in _restorable(run) if checkpoint.fingerprint):
        with tempfile.TemporaryDirectory() as directory:
            try:
                saved = archive.as_backup(
                    Path(directory), Target(checkpoint.number + 1), checkpoint.database.name
                )
            except (CorruptBackup, Rejected) as error:
                if archive_may_have_gaps(run):
                    continue
                raise Finding("checkpoint missing from the archive", str(error)) from None
            if saved.graphs[checkpoint.database.name].fingerprint != checkpoint.fingerprint:
                raise Finding(
                    "wrong content",
                    f"{checkpoint.database.name} at {checkpoint.number} in the archive",
                )
    for database in [db for db in state.mirrors if db in run.model.started()]:
        with suppress(Skip):
            _follow(run, database)

"""Nodes that fail halfway, and the oracle that the tools tell the truth about them."""

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import partial
from typing import Any

from tests.cluster.recovery.helpers import flip_bit
from tests.long.campaign.check import LOCAL, check_all, check_rows
from tests.long.campaign.generators import draw_use, new_batch
from tests.long.campaign.model import CONTENT, Batch, Database
from tests.long.campaign.operations.backups import as_backed_up
from tests.long.campaign.operations.faults import inject, stopped
from tests.long.campaign.operations.files import import_batch, keep_or_drop
from tests.long.campaign.operations.history import (
    ARCHIVE,
    archive_may_have_gaps,
    archive_once,
    history_state,
    may_be_evicted,
)
from tests.long.campaign.operations.members import addresses
from tests.long.campaign.registry import operation
from tests.long.campaign.run import LINEARIZABLE, Finding, Run, Skip

import samyama
from samyama._transfer.archive import Archive, open_store
from samyama._transfer.archive.layout import format_time
from samyama.testing import Cluster, Node
from samyama.testing.bolt import BoltConnection
from samyama.testing.faults import (
    BlockedLog,
    ClockJump,
    CorruptValue,
    StuckThreads,
    pick_follower,
    pick_leader,
)

#: Commit times may be off by this much.
SKEW_S = 0.5


def _choice(run: Run) -> Any:
    return run.pick([pick_leader, pick_leader, pick_follower])


@operation(2)
def shift_a_clock(run: Run) -> None:
    history_state(run)
    inject(run, ClockJump(run.pick([-1, 1]) * run.magnitude(3_600, 10**8), _choice(run)))
    if len(run.cluster.nodes) < 3:
        run.state["has_ambiguous_times"] = True


@operation()
def block_a_log_reader(run: Run) -> None:
    inject(run, BlockedLog(_choice(run)))


@operation(2)
def block_threads(run: Run) -> None:
    """A database with a majority of healthy primaries must accept writes meanwhile."""
    check_all(run)
    kinds = ["serve", "serve", "log", "raft"]
    # A stuck planner is only noticed after 15 timeouts.
    kinds += ["planner"] * (run.settings.get("raft.stall_timeout_ms", 0) <= 2_000)
    inject(run, fault := StuckThreads(run.pick(kinds), _choice(run)))
    others = [node for node in run.cluster if node not in fault.nodes]
    for database in run.model.writable():
        if min(len(run.cluster.nodes), (database.topology or [3])[0]) >= 3:
            run.wait("no failover", lambda database=database: _write_error(run, database, others))


def _write_error(run: Run, database: Database, nodes: list[Node] | None = None) -> str:
    outcome = run.write(
        new_batch(run, database, Batch(1, 10), ("", {"db": database.name})), nodes=nodes
    )
    return "" if outcome.error in run.allowed_rejections() else outcome.error


@operation(4)
def trust_the_tools(run: Run) -> None:
    """Whenever they report healthy, even during a fault, a write succeeds and the archive restores."""
    history_state(run)
    database = run.pick(run.model.writable())
    run.wait(
        "healthy but unavailable",
        lambda: (
            error
            if (error := _write_error(run, database))
            and run.command("cluster status", *addresses(run), may_reject=True)
            else None
        ),
    )
    _check_archive(run, database)


def _archive(run: Run, *options: str) -> None:
    # During an outage, the archiver would only wait for its timeout.
    if run.has_fault and not run.command(
        "cluster wait", "--leader", "--timeout-s", 0, *addresses(run), may_reject=True
    ):
        raise Skip
    archive_once(run, *options)


def _read_state(run: Run, database: Database) -> tuple[int, Any]:
    """Return the last transaction, and the content after it."""

    def read(connection: BoltConnection) -> tuple[int, Any]:
        connection.begin(db=database.name, **LINEARIZABLE)
        return connection.run("CALL samyama.history.range() YIELD latest").value, connection.run(
            CONTENT
        ).rows

    if (outcome := run.send(read)).status != "acknowledged":
        raise Skip
    return outcome.value


def _check_archive(run: Run, database: Database) -> None:
    _archive(run)
    _write_error(run, database)
    expected = replace(database, batches=database.batches.copy())
    number, rows = _read_state(run, database)
    time.sleep(SKEW_S)
    targets = [number + 1, format_time(time.time_ns() // 1_000)]
    time.sleep(SKEW_S)
    if _read_state(run, database)[0] != number:
        # Other clients are writing.
        targets.pop()
    elif expected.batches == database.batches:
        check_rows(expected, rows, "before it is archived")
    _write_error(run, database)
    _archive(run)
    # The archive is a directory, so no fault excuses a failure.
    offline = replace(run, has_fault=False)
    for until in targets:
        directory = run.directory / f"restored{run.model.number()}"
        may_reject = archive_may_have_gaps(run) or (
            isinstance(until, str) and "has_ambiguous_times" in run.state
        )
        # With reliable clocks, the option must make no difference.
        trusts = isinstance(until, str) and not may_reject and run.pick([False, False, True])
        if offline.command(
            "restore",
            ARCHIVE,
            "--to",
            directory,
            "--database",
            database.name,
            "--until",
            until,
            *["--trust-commit-times"] * trusts,
            may_reject=may_reject,
        ):
            with (
                samyama.open(directory, read_only=run.pick([False, True])) as restored,
                samyama.connect(restored.serve().uri) as client,
            ):
                if {*map(tuple, run.pick([restored, client]).execute(CONTENT))} != {
                    *map(tuple, rows)
                }:
                    raise Finding("wrong content", f"{database.name}, restored until {until}")


@contextmanager
def _scratch_database(run: Run, topology: tuple[int, int]) -> Iterator[Database]:
    """Yield a database with data, whose history no other operation reads."""
    run.recover()
    database = Database(f"db{run.model.number()}", topology)
    create = "CREATE DATABASE $name IF NOT EXISTS TOPOLOGY {} PRIMARIES {} SECONDARIES".format(
        *topology
    )
    run.administer(create, name=database.name)
    run.model.databases[database.name] = database
    with suppress(Skip):
        _write_error(run, database)
        yield database
    check_all(run)
    run.administer("DROP DATABASE $name IF EXISTS", name=database.name, may_be_done=True)
    del run.model.databases[database.name]


def _set_value(run: Run, database: Database, value: str) -> None:
    run.administer(
        "MATCH (n) SET n.value = $value", db=database.name, value=value, may_be_done=True
    )


def _wait_verified(run: Run) -> None:
    verify = partial(run.command, "cluster verify", *addresses(run), may_reject=True)
    run.wait("no repair", lambda: None if verify() else "see the trace")


@operation(2)
def corrupt_a_value(run: Run) -> None:
    """A scrub finds it, or else the replica diverges when the value is overwritten."""
    state, node, value = history_state(run), run.pick(run.cluster), run.random.randbytes(20).hex()
    with _scratch_database(run, (len(run.cluster.nodes), 0)) as database:

        def is_corrupt() -> bool:
            read = run.statement("MATCH (n) RETURN n.value", db=database.name, **LOCAL)
            return run.send(read, nodes=[node]).value == [[fault.corrupted]]

        _set_value(run, database, value)
        check_all(run)
        _archive(run)
        fault = CorruptValue(value, lambda *_: [node], encoded=run.pick([False, False, True]))
        fault.begin(run.cluster, run.random)
        run.trace(f"node {node.id}: {fault.evidence()}")
        if len(run.cluster.nodes) >= 3 and run.pick([False, True]):
            state.had_corrupt_leader = True
            _set_value(run, database, "new")
        _wait_verified(run)
        if is_corrupt():
            raise Finding("wrong verdict", f"verified, but node {node.id} serves a corrupt value")
        _check_archive(run, database)


@operation()
def salvage_a_discarded_replica(run: Run) -> None:
    """Its files lack the corruption that made it diverge in memory."""
    if len(run.cluster.nodes) < 3:
        raise Skip
    state, node, value = history_state(run), run.pick(run.cluster), run.random.randbytes(20).hex()
    with _scratch_database(run, (len(run.cluster.nodes), 0)) as database:
        _set_value(run, database, value)
        check_all(run)
        if not node.status(database.name).nodes:
            raise Skip
        [group] = [entry.group for entry in node.status().placements if entry.name == database.name]
        state.had_corrupt_leader = True
        CorruptValue(value, lambda *_: [node]).begin(run.cluster, run.random)
        _set_value(run, database, "new")
        _wait_verified(run)
        # A scrub may have reloaded the replica before it diverged.
        reason = run.pick(sorted(node.directory.glob(f"data/quarantine/{group}-*/REASON")))
        saved = run.directory / f"saved{run.model.number()}"
        with stopped(run, node):
            run.command("log salvage", reason.parent, "--standalone", "--to", saved)
        with samyama.open(saved) as salvaged, salvaged.session(database=database.name) as session:
            [values] = session.run("MATCH (n) RETURN collect(DISTINCT n.value)").value()
        if values not in ([value], ["new"]):
            raise Finding("wrong content", f"the salvaged {database.name} has {values}")


@operation()
def promote_a_secondary(run: Run) -> None:
    """The former primary returns afterwards, and must not bring its replica back."""
    if len(run.cluster.nodes) < 3:
        raise Skip
    with _scratch_database(run, run.pick([(1, 1), (1, 2), (2, 0)])) as database:
        check_all(run)
        with stopped(run, run.cluster.leader(run.timeout_s, database=database.name)):
            arguments = (
                database.name,
                "--accept-data-loss",
                "--keep-transaction",
                1,
                "--timeout-s",
                run.timeout_s,
            )
            if run.command("cluster promote", *arguments, *addresses(run)):
                _write_error(run, database)


@operation()
def copy_without_a_member(run: Run) -> None:
    """Backup, restore and import need only a majority, even for a stopped database."""
    if len(run.cluster.nodes) < 3:
        raise Skip
    with _scratch_database(run, (3, 0)) as source:
        check_all(run)
        if run.pick([False, True]):
            run.administer("STOP DATABASE $name", name=source.name)
            source.is_stopped = True
        with stopped(run):
            name, uri = f"db{run.model.number()}", run.cluster.uri
            options = ("--database", source.name, "--timeout-s", int(run.timeout_s))
            # Clients in the background may write to the source.
            before = source.batches.copy()
            if not run.command("backup create", uri, "--to", name, *options):
                raise Finding("backup create failed", "a majority was up")
            copy = replace(as_backed_up(source, before), name=name, is_stopped=False)
            imported = Database(f"db{run.model.number()}")
            is_restored = run.command("restore", name, "--to", uri, "--as", name, *options)
            is_imported = import_batch(run, imported, is_large=False)
        if not (is_restored and is_imported) and not run.allowed_rejections():
            raise Finding("copy failed", "a majority was up")
        for database, is_complete in ((copy, is_restored), (imported, is_imported)):
            with suppress(Skip):
                keep_or_drop(run, database, is_complete)


@operation()
def damage_the_archive(run: Run) -> None:
    """A log file is fetched again, as long as the members have its transactions."""
    history_state(run)
    if may_be_evicted(run):
        raise Skip
    with _scratch_database(run, (len(run.cluster.nodes), 0)) as database:
        for _ in range(3):
            _write_error(run, database)
            _archive(run)
        file = run.pick(sorted((run.directory / ARCHIVE).glob(f"{database.name}_*/*.run"))[:-1])
        # The running archiver may have merged it.
        with suppress(FileNotFoundError):
            run.pick([file.unlink, lambda: flip_bit(file, -5)])()
        _archive(run, "--verify-every", "1ms")
        problems = (
            Archive(open_store(str(run.directory / ARCHIVE)), lambda _: None).verify().problems
        )
        if remaining := [problem for problem in problems if file.parent.name in problem]:
            raise Finding("no repair", remaining[0])


@operation(0.5)
def restore_the_archive_without_a_database(run: Run) -> None:
    history_state(run)
    run.recover()
    excluded = run.pick(run.model.databases)
    _archive(run)
    with Cluster(1, settings={"security": {"authentication": "off"}}) as cluster:
        if run.command("restore", ARCHIVE, "--to", cluster.uri, "--exclude-database", excluded):
            names = {entry.name for entry in cluster.node(1).status().placements}
            if names != run.model.databases.keys() - {excluded}:
                raise Finding("wrong content", f"without {excluded}, the restore has {names}")


@operation()
def write_with_use_through_any_node(run: Run) -> None:
    """The node need not host the database."""
    database = run.pick(run.model.writable())
    write = new_batch(run, database, Batch(3, 10), draw_use(run, database.name))
    run.write(write, nodes=[run.pick(run.cluster)])

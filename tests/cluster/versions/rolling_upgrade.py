"""Upgrades a loaded cluster to a build with other formats, rolls it back, upgrades it again, and finalizes."""

import json
import logging
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

import click
from tests.cluster.bounds.ledger import GROW
from tests.cluster.history.archives import background, run
from tests.cluster.security.tenants import PASSWORD, administer, secure_cluster
from tests.cluster.versions import next_release
from tests.cluster.versions.clients import Client, running_clients

import samyama
from samyama._ops.inspect.corruption import UnsupportedVersion
from samyama._ops.inspect.identity import read_version
from samyama._ops.inspect.log import read_log
from samyama.testing import Cluster, Node, StartFailed, wait_until

__all__ = ["main"]

TIMEOUT_S = 120
SETTINGS = {"raft": {"snapshot_log_bytes": 1 << 18, "snapshot_log_percent": 0}}


@dataclass
class Upgrade:
    cluster: Cluster
    #: The ``PYTHONPATH`` of the next release.
    next_build: Path
    kills: int = 0

    def kill(self, node: Node) -> None:
        node.kill()
        self.kills += 1

    def command(self, *arguments: str, code: int = 0) -> str:
        return run("cluster", *arguments, *(n.http for n in self.cluster if n.alive), code=code)

    def install(self, node: Node, *, is_new: bool, kill: bool = False) -> None:
        self.kill(node) if kill else node.stop()
        node.environment["PYTHONPATH"] = str(self.next_build) if is_new else _own_path()
        node.restart()
        assert node.status().cluster_version_max == 1 + is_new
        self.command("wait")

    def kill_leader(self) -> None:
        self.kill(leader := self.cluster.leader())
        leader.restart()
        self.command("wait")

    def send_snapshot(self, leader: Node, follower: Node) -> None:
        applied = follower.status().last_log_index
        self.kill(follower)
        self.cluster.leader()
        self.command("transfer-leader", str(leader.id), "--database=neo4j")

        def is_compacted() -> bool:
            administer(leader, "MERGE (p:Padding) SET p.text = [i IN range(1, 5000) | rand()]")
            return all(n.status().purged_index > applied + 1000 for n in self.cluster if n.alive)

        wait_until("the log to be compacted", is_compacted, TIMEOUT_S)
        follower.restart()
        self.command("wait")
        wait_until("the snapshot", lambda: follower.status().snapshot_index > applied, TIMEOUT_S)

    def has_new_formats(self, node: Node) -> list[bool]:
        """Return whether a node has a log entry, a snapshot and a peer message of the next release."""
        node.stop()
        # This release rejects the finalized directory, but can read a copy of its segments.
        with tempfile.TemporaryDirectory() as work:
            copy = shutil.copytree(node.directory / "data/log", Path(work, "log"))
            entries = read_log(copy).groups[1].entries
        snapshots = node.directory.glob("data/groups/1/snapshots/snap-*")
        found = [
            any(entry.payload.startswith(b"SMYE\6") for entry in entries),
            any(b"SMYC\7" in file.read_bytes() for file in snapshots),
            next_release.NEW_MESSAGE in node.log_text(),
        ]
        node.restart()
        self.command("wait")
        return found

    def mix(self) -> None:
        new, old, other = self.cluster.nodes
        self.install(new, is_new=True)
        self.send_snapshot(new, old)
        self.send_snapshot(old, new)
        self.kill_leader()
        self.install(other, is_new=True, kill=True)
        self.kill_leader()
        assert f"too new for node {old.id}" in self.command("finalize", code=4)
        assert "cluster version 1, not finalized" in self.command("status")
        self.install(old, is_new=True)
        assert "samyama cluster finalize" in self.command("status")
        assert not any(any(self.has_new_formats(node)) for node in self.cluster)

    def roll_back(self) -> None:
        for node in self.cluster:
            self.install(node, is_new=False, kill=node is self.cluster.leader())

    def upgrade(self) -> None:
        for node in self.cluster:
            self.install(node, is_new=True)

    def finalize(self) -> None:
        first, second, third = self.cluster.nodes
        third.stop()
        assert f"no response from node {third.id}" in self.command("finalize", code=4)
        third.restart()
        self.command("wait")
        assert "raised from 1 to 2" in self.command("finalize")
        self.kill_leader()
        self.send_snapshot(first, second)
        assert all(all(self.has_new_formats(node)) for node in self.cluster)
        third.stop()
        run("log", "verify", third.directory / "data")
        with tempfile.TemporaryDirectory() as work:
            run("log", "salvage", third.directory / "data", "--standalone", "--to", f"{work}/new")
            with _using(Path(_own_path())):
                assert "needs a newer release" in run("log", "verify", f"{work}/new", code=4)
        assert "already has version 2" in self.command("finalize")
        third.restart()
        self.command("wait")

    def reject_old_builds(self) -> None:
        node = self.cluster.nodes[0]
        try:
            self.install(node, is_new=False)
            raise AssertionError("the old build started")
        except StartFailed as error:
            failure = str(error)
        assert "cannot be rolled back" in failure
        node.environment["PYTHONPATH"] = str(self.next_build)
        node.restart()
        with tempfile.TemporaryDirectory() as work, _using(Path(_own_path())):
            assert "upgrade it" in run("backup", self.cluster.uri, "--to", f"{work}/old", code=4)
        old_build = {"PYTHONPATH": _own_path(), "SAMYAMA_PASSWORD": PASSWORD}
        self.cluster.spares[0].environment |= old_build
        spare = self.cluster.start_spare()
        assert "supports at most 1" in self.command("add", spare.http, "--timeout-s=10", code=4)
        spare.stop()
        spare.environment["PYTHONPATH"] = str(self.next_build)
        assert self.cluster.join().status().cluster_version == 2


def _own_path() -> str:
    return str(Path(samyama.__file__).parents[1])


@contextmanager
def _using(build: Path) -> Iterator[None]:
    """Run commands with another build."""
    before, os.environ["PYTHONPATH"] = os.environ.get("PYTHONPATH", _own_path()), str(build)
    try:
        yield
    finally:
        os.environ["PYTHONPATH"] = before


def _step(step: Callable[[], None], upgrade: Upgrade, clients: list[Client]) -> None:
    before, began_s = sum(client.acknowledged for client in clients), time.monotonic()
    upgrade.kills = unknown = 0
    step()
    for client in clients:
        failures, client.failures = client.failures, []
        # No driver can know the outcome of a COMMIT whose node is killed. The client repeats its MERGE.
        assert all(text.startswith("IncompleteCommit") for text in failures), failures
        assert len(failures) <= upgrade.kills, failures
        unknown += len(failures)
    writes = sum(client.acknowledged for client in clients) - before
    longest_s = max(client.take_longest_s() for client in clients)
    elapsed_s = time.monotonic() - began_s
    print(
        f"{step.__name__}: {elapsed_s:.0f} s, {writes:,} writes, the slowest {longest_s:.1f} s;"
        f" {upgrade.kills} kills interrupted {unknown} commits"
    )


def _feed_keys(file: Path) -> list[str]:
    lines = file.read_text().splitlines(keepends=True)
    events = (json.loads(line)["event"] for line in lines if line[0] == "{" and line[-1] == "\n")
    return [e["state"]["after"]["properties"]["key"] for e in events if "Fact" in e["labels"]]


def _await_status(archive: Path) -> None:
    """Wait for a whole round of the archiver, which includes a report to each member."""

    def written_ns() -> list[int]:
        return [file.stat().st_mtime_ns for file in archive.glob("STATUS")]

    for _ in range(2):
        before = written_ns()
        wait_until("the archiver", lambda before=before: written_ns() != before, TIMEOUT_S)


@contextmanager
def _archiver(cluster: Cluster, archive: Path) -> Iterator[subprocess.Popen[bytes]]:
    with background("archive", cluster.uri, "--to", archive) as process:
        _await_status(archive)
        yield process


def _upgrade_cluster(work: Path, next_build: Path) -> None:
    os.environ["SAMYAMA_USER"], os.environ["SAMYAMA_PASSWORD"] = "neo4j", PASSWORD
    facts, archive, feed = "MATCH (f:Fact) RETURN f.key", work / "archive", work / "feed"
    with ExitStack() as stack:
        cluster = stack.enter_context(secure_cluster(3, work / "cluster", spares=1, **SETTINGS))
        upgrade = Upgrade(cluster, next_build)
        administer(cluster.leader(), "ALTER DATABASE neo4j SET OPTION txLogEnrichment 'FULL'")
        administer(cluster.leader(), "CREATE INDEX FOR (f:Fact) ON f.key")
        out = stack.enter_context(feed.open("w"))
        consumer = stack.enter_context(
            background("changes", cluster.uri, "--from=earliest", out=out)
        )
        archiver = stack.enter_context(_archiver(cluster, archive))
        driver = stack.enter_context(cluster.driver(auth=("neo4j", PASSWORD)))
        with running_clients(driver) as clients:
            # The commands learn the other members from the first, which must not stop before.
            wait_until("the feed to start", lambda: _feed_keys(feed), TIMEOUT_S)
            for step in (upgrade.mix, upgrade.roll_back, upgrade.upgrade):
                _step(step, upgrade, clients)
            # The archiver decodes snapshots, so it is upgraded like a node.
            _await_status(archive)
            assert "the archiver runs an older release" in upgrade.command("finalize", code=4)
            archiver.terminate()
            archiver.wait()
            stack.enter_context(_using(next_build))
            archiver = stack.enter_context(_archiver(cluster, archive))
            run("backup", cluster.uri, "--to", work / "unfinalized")
            with _using(Path(_own_path())):
                run("backup", "verify", work / "unfinalized")
                run("history", archive)
            for step in (upgrade.finalize, upgrade.reject_old_builds):
                _step(step, upgrade, clients)
        keys = sorted(f"{c.number}-{number}" for c in clients for number in range(c.acknowledged))
        assert sorted(row[0] for row in driver.execute_query(facts).records) == keys
        upgrade.command("verify")
        wait_until("the feed", lambda: sorted(_feed_keys(feed)) == keys, TIMEOUT_S)
        assert (consumer.poll(), archiver.poll()) == (None, None)
        archiver.terminate()
        archiver.wait()
        run("archive", cluster.uri, "--to", archive, "--once")
        run("backup", "verify", archive)
        run("backup", cluster.uri, "--to", work / "finalized")
        run("restore", archive, "--to", cluster.uri, "--database=neo4j", "--as=copy")
        assert (
            sorted(row[0] for row in driver.execute_query(facts, database_="copy").records) == keys
        )
    print(f"the graph, the feed and the archive have all {len(keys):,} writes")


def _restore_before_finalization(work: Path, next_build: Path) -> None:
    """The files of the finalized cluster are kept from old tools, and from a cluster that can still roll back."""
    sources = (work / "finalized", work / "archive")
    for source in sources:
        assert "needs a newer release" in run("backup", "verify", source, code=4)
    # The leader must outlast its quorum, to be the one that answers.
    raft = {"election_timeout_ms_min": 8_000, "election_timeout_ms_max": 9_000}
    limits = {"commit_timeout_ms": 20_000}
    with secure_cluster(3, None, raft=raft, limits=limits) as cluster, _using(next_build):
        upgrade = Upgrade(cluster, next_build)
        upgrade.upgrade()
        for source in sources:
            assert "finalize` first" in run("restore", source, "--to", cluster.uri, code=4)
        # Without a quorum, an earlier attempt may be pending, so a refusal would be unfounded.
        for node in cluster.followers("system"):
            node.kill()
        assert "do not roll back" in upgrade.command("finalize", "--timeout-s=2", code=1)
        cluster.start()
        upgrade.command("wait")
        upgrade.command("finalize")
        run("restore", work / "finalized", "--to", cluster.uri)
    print("a backup of the new version was restored only after a finalization")


_OPEN = """import samyama, sys
print(flush=True)
with samyama.open(sys.argv[1]) as db:
    assert db.execute("MATCH (n:Old) RETURN count(n)").single()[0] == 1000
    db.execute("CREATE (:New)").consume()"""


def _is_upgraded(data: Path) -> bool:
    try:
        read_version(data)
    except UnsupportedVersion:
        return True
    return False


def _fail_to_open_embedded(data: Path, next_build: Path) -> None:
    """The old release is needed most if the next one cannot open the directory."""
    with samyama.open(data) as db:
        for _ in range(20):
            db.execute(GROW, {"text": "x" * 1_000}).consume()
    script = "import samyama, sys; samyama.open(sys.argv[1], settings={'limits.memory_bytes_max': 10**8})"
    with _using(next_build):
        failed = subprocess.run(
            [sys.executable, "-c", script, data], capture_output=True, check=False
        )
    assert b"is quarantined" in failed.stderr, failed
    samyama.open(data).close()


def _upgrade_embedded(work: Path, next_build: Path, rounds: int) -> None:
    """Kill the next release at random times while it opens a directory of this one."""
    states, duration_s = [], 0.0
    for number in range(rounds):
        with samyama.open(data := work / f"embedded-{number}") as db:
            db.execute("UNWIND range(1, 1000) AS i CREATE (:Old)").consume()
        command = [sys.executable, "-c", _OPEN, data]
        if not number:
            with _using(next_build):
                run("backup", "--path", data, "--logical", "--to", work / "logical")
            assert not _is_upgraded(data), "a backup has upgraded its source"
        with _using(next_build), subprocess.Popen(command, stdout=subprocess.PIPE) as process:
            assert process.stdout
            process.stdout.readline()
            began_s = time.monotonic()
            if duration_s:
                time.sleep(random.uniform(0, duration_s))
                process.kill()
        duration_s = duration_s or time.monotonic() - began_s
        states.append(_is_upgraded(data))
        if number % 2:
            # As after a crash between the commit and the rename, which random kills rarely hit.
            (data / "VERSION").unlink()
        may_open = not _is_upgraded(data)
        old = subprocess.run(command, capture_output=True, text=True, check=False)
        # Until the file changes, nothing has a new format, and the old build runs until it applies the commit.
        assert "cannot be rolled back" in old.stderr or (may_open and not old.returncode), old
        with _using(next_build):
            subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
        assert _is_upgraded(data)
    print(
        f"{rounds} embedded directories were upgraded; {states.count(False)} were killed before it"
    )


@click.command(help=__doc__)
@click.option("--rounds", default=30, show_default=True, help="Kills of an embedded upgrade.")
def main(rounds: int) -> None:
    # The driver logs every retry.
    logging.getLogger("neo4j").setLevel(logging.CRITICAL)
    next_build = next_release.build()
    with tempfile.TemporaryDirectory() as work:
        _upgrade_cluster(Path(work), next_build)
        _restore_before_finalization(Path(work), next_build)
        _fail_to_open_embedded(Path(work, "large"), next_build)
        _upgrade_embedded(Path(work), next_build, rounds)


if __name__ == "__main__":
    main()

"""The commands of ``docs/howto/point_in_time_recovery.md``, with the load and the failures that it describes."""

import itertools
import re
import shlex
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest
from neo4j.exceptions import DriverError, Neo4jError
from tests.cluster.docs.documents import Page
from tests.cluster.docs.test_documents import PageRunner
from tests.cluster.history.archives import background
from tests.cluster.history.services import SeaweedFs
from tests.cluster.security.tenants import PASSWORD, administer, create_user, secure_cluster
from tests.support.paths import ROOT

from samyama._client.login import PASSWORD_VARIABLE
from samyama._transfer.archive import open_store
from samyama._transfer.archive.layout import read_status
from samyama.testing import Cluster, wait_until

pytestmark = pytest.mark.cluster

PAGE = Page.read(ROOT / "docs/howto/point_in_time_recovery.md")
DATABASES = ("shop", "billing", "visits")


class Administrator(PageRunner):
    """Has the password in the environment. ``bad_transaction`` is the real number of the page's transaction 4711."""

    bad_transaction = 0

    def defaults(self) -> dict[str, str]:
        return super().defaults() | {"SAMYAMA_PASSWORD": PASSWORD}

    def substitute(self, text: str) -> str:
        return super().substitute(text.replace("4711", str(self.bad_transaction)))

    def restore(self, text: str) -> str:
        return super().restore(re.sub(rf"(?m)^{self.bad_transaction} ", "4711 ", text))

    def switch_to(self, cluster: Cluster) -> None:
        self.addresses |= {
            "127.0.0.1:7687": cluster.node(1).bolt,
            "127.0.0.1:7474": cluster.node(1).http,
        }


@contextmanager
def load(cluster: Cluster) -> Iterator[list[tuple[str, int, int]]]:
    """Write to all databases. The list gets each acknowledged write: database, number, and time in microseconds."""
    acknowledged: list[tuple[str, int, int]] = []
    stop = threading.Event()

    def write() -> None:
        with cluster.driver(auth=("neo4j", PASSWORD)) as driver:
            for number, name in enumerate(itertools.cycle(DATABASES)):
                if stop.wait(0.005):
                    return
                with suppress(DriverError, Neo4jError), driver.session(database=name) as session:
                    session.run("CREATE (:Write {number: $number})", number=number).consume()
                    acknowledged.append((name, number, time.time_ns() // 1_000))

    (thread := threading.Thread(target=write)).start()
    try:
        yield acknowledged
    finally:
        stop.set()
        thread.join()


def complete_us(location: str) -> dict[str, int]:
    """Return the time until which the archive has each database."""
    with suppress(OSError):
        return {
            database.name: watermark.complete_us
            for database, watermark in read_status(open_store(location)).databases.items()
        }
    return {}


def wait_for_archive(location: str, *names: str) -> None:
    now_us = time.time_ns() // 1_000
    wait_until(
        "the archive to catch up",
        lambda: all(
            complete_us(location).get(name, 0) > now_us for name in (*DATABASES, "system", *names)
        ),
        180,
    )


def run_scenario(directory: Path, location: str, outage: Callable[[], None]) -> None:
    archiver, bad_transaction, undo, verify, restore = PAGE.blocks
    runner = Administrator(PAGE, directory, {"/mnt/archive": location})
    with ExitStack() as stack:
        cluster = stack.enter_context(secure_cluster(3, directory / "old"))
        runner.switch_to(cluster)
        first = cluster.node(1)
        create_user(first, "ada", "editor")
        administer(first, *(f"CREATE DATABASE {name} WAIT" for name in DATABASES))
        stack.enter_context(background(*shlex.split(runner.substitute(archiver.text))[1:]))
        acknowledged = stack.enter_context(load(cluster))
        wait_for_archive(location)
        administer(
            first,
            "UNWIND range(1, 1000) AS i CREATE (:Customer {i: i})-[:BOUGHT]->(:Book)",
            db="shop",
        )
        cluster.leader(database="shop").kill()
        outage()
        next(node for node in cluster if not node.alive).restart()
        wait_for_archive(location)

        runner.run_block(bad_transaction)
        find = "CALL samyama.history.transactions() YIELD txId, nodesDeleted WHERE nodesDeleted > 0 RETURN txId"
        [[runner.bad_transaction]] = administer(first, find, db="shop").rows
        wait_for_archive(location)
        runner.run_block(undo)
        wait_for_archive(location, "shop-before")
        for node in cluster:
            node.kill()
    archived_us = complete_us(location)
    runner.run_block(verify)
    with secure_cluster(1, directory / "new") as cluster:
        runner.switch_to(cluster)
        runner.run_block(restore)
        for name in DATABASES:
            expected = {
                number
                for db, number, at_us in acknowledged
                if db == name and at_us < archived_us[name]
            }
            result = administer(cluster.node(1), "MATCH (w:Write) RETURN w.number", db=name).rows
            assert expected
            assert expected <= {number for [number] in result}


@pytest.fixture(autouse=True)
def _password(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(PASSWORD_VARIABLE, PASSWORD)


def test_with_a_directory(tmp_path: Path) -> None:
    run_scenario(tmp_path, str(tmp_path / "archive"), lambda: None)


@pytest.mark.long
def test_with_s3_and_its_outage(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with SeaweedFs(tmp_path / "s3") as s3:
        for name, value in s3.environment.items():
            monkeypatch.setenv(name, value)

        def outage() -> None:
            with s3.paused():
                time.sleep(45)

        run_scenario(tmp_path, "s3://backups/graph", outage)


@pytest.mark.long
def test_s3_stores_large_objects_and_only_one_marker(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with SeaweedFs(tmp_path / "s3") as s3:
        for name, value in s3.environment.items():
            monkeypatch.setenv(name, value)
        store, content = open_store("s3://backups/graph"), bytes(range(251)) * 160_000
        (tmp_path / "sent").write_bytes(content)
        store.write("a/large", tmp_path / "sent")
        store.download("a/large", tmp_path / "received")
        assert (tmp_path / "received").read_bytes() == content
        store.write_if_absent("marker", b"first")
        store.write_if_absent("marker", b"second")
        store.delete("a/large")
        assert (store.sizes(), store.read("marker")) == ({"marker": 5}, b"first")
        assert open_store("s3://backups/gra").sizes() == {}
        with pytest.raises(FileNotFoundError):
            store.read("a/large")
        s3.kill()
        with pytest.raises(OSError, match="s3://backups/graph/b"):
            store.write("b", b"")
        s3.start()
        store.write("b", b"")

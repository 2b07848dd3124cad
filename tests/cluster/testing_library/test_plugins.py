"""The shared pytest plugins fail tests when they should. Each test runs pytest on a small generated file."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from tests.support.paths import ROOT

NOT_IDLE = """
import pytest
from tests.support import idle_check
from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection
from samyama.testing.bolt.connection import PULL, RUN

idle_check.TIMEOUT_S = 0.5

def test_transaction():
    with Cluster(1) as cluster:
        client = BoltConnection(cluster.nodes[0].bolt)
        client.begin()
        client.run("CREATE ()")

@pytest.fixture(scope="module")
def shared():
    with Cluster(1) as cluster, BoltConnection(cluster.nodes[0].bolt) as client:
        yield cluster.nodes[0], client

def test_thread(shared):
    node, client = shared
    query = "UNWIND range(1, 1000000) AS a UNWIND range(1, 1000000) AS b RETURN sum(a % b)"
    client.send((RUN, query, {}, {}), (PULL, {"n": -1}))
    wait_until("it to run", lambda: node.metrics()["samyama_pool_threads_busy"], 60)

def test_panic(shared):
    with shared[0].log_file.open("a") as log:
        log.write("a thread panicked\\n")
"""
SKIPS = """
import pytest

def test_program():
    pytest.skip("helm is not installed")

def test_case():
    pytest.skip("one node has no minority")
"""


def run_pytest(directory: Path, text: str, ci: str = "") -> str:
    (directory / "test_it.py").write_text(text)
    command = [sys.executable, "-m", "pytest", "-p", "tests.conftest", str(directory)]
    environment = os.environ | {"CI": ci}
    return subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True).stdout


@pytest.mark.cluster
def test_a_node_that_is_not_idle_fails_the_test_and_shows_its_log(tmp_path: Path) -> None:
    output = run_pytest(tmp_path, NOT_IDLE)
    assert "3 passed, 3 errors" in output, output
    for message in ("node 1: a thread is busy", "node 1: a thread panicked", "Log of node 1"):
        assert message in output, output


def test_a_skip_for_a_missing_program_is_listed_and_fails_in_ci(tmp_path: Path) -> None:
    output = run_pytest(tmp_path, SKIPS)
    assert ("NOT RUN" in output, "helm is not" in output, "2 skipped" in output) == (
        True,
        True,
        True,
    )
    assert "1 failed, 1 skipped" in run_pytest(tmp_path, SKIPS, ci="true")

"""A member that starts from an older copy of its disk is detected, and lost writes are kept."""

from contextlib import suppress
from pathlib import Path

import pytest
from tests.cluster.recovery.helpers import (
    SNAPSHOTS,
    TIMEOUT_S,
    administer,
    cli,
    could_detect_rollback,
    injected,
    query,
    wait_healthy,
    write_many,
)
from tests.cluster.steady import STEADY

import samyama
from samyama._base.exit_codes import Exit
from samyama._client.admin import Admin
from samyama._ops.inspect.identity import read_generations
from samyama.errors import Unavailable
from samyama.testing import Cluster, wait_until
from samyama.testing.faults import (
    RolledBackDisk,
)

pytestmark = pytest.mark.cluster


def elect_past(cluster: Cluster, database: str, term: int) -> None:
    while (leader := cluster.leader(TIMEOUT_S, database=database)).status(database).term <= term:
        with suppress(Unavailable):
            Admin(leader.http).transfer_leadership(None, TIMEOUT_S, database)


@pytest.mark.parametrize("is_leader_lost", [False, True])
def test_a_rolled_back_member_does_not_count_until_it_is_replaced(is_leader_lost: bool) -> None:
    with Cluster(3, spares=1) as cluster:
        with injected(cluster, RolledBackDisk()) as node:
            others = [other for other in cluster if other is not node]
            write_many(cluster)
            cluster.wait_converged(TIMEOUT_S)
            if is_leader_lost:
                # No process remembers what the node has acknowledged.
                wait_until(
                    "a new generation",
                    lambda: all(could_detect_rollback(other, node) for other in others),
                    TIMEOUT_S,
                )
                for other in cluster:
                    other.kill()
                others[0].start()
        # It may find out before or after it has finished starting.
        assert wait_until("its exit", lambda: node.exit_code, TIMEOUT_S) in (
            Exit.REJECTED,
            Exit.DISK_FAILED,
        )
        assert f"the disk of node {node.id} was rolled back" in administer(
            cluster, "status", code=Exit.FAILED
        )
        administer(cluster, "can-stop", others[0].id, code=Exit.FAILED)
        node.start()
        assert wait_until("its exit", lambda: node.exit_code, TIMEOUT_S) == Exit.REJECTED
        if is_leader_lost:
            others[1].start()
        cluster.join(replaces=node.id, timeout_s=TIMEOUT_S)
        assert query(cluster, "MATCH (n) RETURN count(n)") == [25]
        wait_healthy(cluster)


@pytest.mark.parametrize(
    "later_writes", [1, pytest.param(75, marks=pytest.mark.long)], ids=["entries", "snapshot"]
)
def test_writes_lost_to_a_rollback_during_an_outage_are_reported_and_kept(
    later_writes: int, tmp_path: Path
) -> None:
    with Cluster(3, settings={"raft": STEADY["raft"] | SNAPSHOTS}) as cluster:
        witness, rolled_back, absent = cluster.nodes
        cluster.wait_converged(TIMEOUT_S)
        absent.stop()
        # The copy has the elections that this causes, so only `neo4j` loses entries.
        query(cluster, "CREATE ROLE replicated", "system")
        with injected(cluster, RolledBackDisk(lambda *_: [rolled_back])):
            write_many(cluster)
            cluster.wait_converged(TIMEOUT_S)
            lost_term = witness.status().term
            rolled_back.kill()
            witness.stop()
        absent.start()
        elect_past(cluster, "neo4j", lost_term)
        for _ in range(later_writes):
            query(cluster, "CREATE (:Later)")
        # Only the logs show what has happened.
        rolled_back.kill()
        for _ in range(2):
            witness.start()
            wait_until(
                "the report",
                lambda: (
                    "LOST committed"
                    in (
                        administer(cluster, "status", code=None)
                        if witness.alive
                        else witness.log_tail()
                    )
                ),
                TIMEOUT_S,
            )
            witness.stop()
        cli(
            "log", "salvage", witness.directory / "data", "--standalone", "--to", tmp_path / "saved"
        )
        with samyama.open(tmp_path / "saved") as saved:
            assert saved.execute("MATCH (n:!Later) RETURN count(n)").value() == [25]


def test_a_rolled_back_member_cannot_outrun_the_detection(tmp_path: Path) -> None:
    with Cluster(3) as cluster:
        witness, rolled_back, absent = cluster.nodes
        cluster.wait_converged(TIMEOUT_S)
        absent.stop()
        with injected(cluster, RolledBackDisk(lambda *_: [rolled_back])):
            query(cluster, "CREATE ROLE lost", "system")
            wait_until(
                "a new generation", lambda: could_detect_rollback(witness, rolled_back), TIMEOUT_S
            )
            cluster.wait_converged(TIMEOUT_S)
            lost_term = witness.status("system").term
            rolled_back.kill()
            witness.stop()
        absent.start()
        rolled_back.wait_ready(TIMEOUT_S)
        _, lost = read_generations(witness.directory / "data")[rolled_back.id]
        while read_generations(rolled_back.directory / "data").get(absent.id, (0, 0))[0] <= lost:
            query(cluster, "CREATE OR REPLACE ROLE later", "system")
        elect_past(cluster, "system", lost_term)
        query(cluster, "CREATE OR REPLACE ROLE later", "system")
        witness.start()
        wait_until("its exit", lambda: rolled_back.exit_code, TIMEOUT_S)
        assert "was rolled back" in (rolled_back.directory / "data/REFUSED").read_text()
        wait_until("the exit of the witness", lambda: witness.exit_code, TIMEOUT_S)
        assert witness.exit_code == Exit.DISK_FAILED
        assert "LOST committed" in witness.log_tail()
        cli(
            "log", "salvage", witness.directory / "data", "--standalone", "--to", tmp_path / "saved"
        )
        assert "lost" in cli("log", "show", tmp_path / "saved", "--database", "system", "--effects")

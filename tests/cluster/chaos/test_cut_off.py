"""A leader that is cut off with writes on their way: every client is answered in bounded time, and what it is told is
true when the leader is connected again, whoever came to lead meanwhile."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator
from typing import Any

import pytest

from samyama._client.admin import Admin
from samyama.errors import Rejected, Unavailable
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost

pytestmark = pytest.mark.cluster

#: Of a proposal; what is unknown by then is told so.
COMMIT_TIMEOUT_MS = 1_500
SETTINGS = {
    "limits": {"commit_timeout_ms": COMMIT_TIMEOUT_MS},
    # The node must still lead when its links are cut, also on a busy machine.
    "raft": {"election_timeout_ms_min": 500, "election_timeout_ms_max": 1_000},
}
#: The limit, the wait for a leader, and what a busy machine takes.
TIMEOUT_S = 15.0
UNKNOWN = "Neo.DatabaseError.Transaction.TransactionCommitFailed"
RUN, PULL, COMMIT = 0x10, (0x3F, {"n": -1}), (0x12,)


def under(key: str) -> dict[str, Any]:
    return {"tx_metadata": {"samyama.idempotency_key": key}}


@contextlib.contextmanager
def connected(
    node: Node, count: int, timeout_s: float = TIMEOUT_S
) -> Iterator[list[BoltConnection]]:
    with contextlib.ExitStack() as stack:
        yield [
            stack.enter_context(BoltConnection(node.bolt, timeout_s=timeout_s))
            for _ in range(count)
        ]


def told(client: BoltConnection, answers: int) -> str:
    """The code of the failure that comes; empty: it succeeded. Raises: ConnectionLost: no answer in time."""
    try:
        for _ in range(answers):
            client.summary()
    except BoltFailure as failure:
        return failure.code
    return ""


def count(cluster: Cluster, who: str) -> int:
    def asked() -> tuple[int] | None:
        try:
            with BoltConnection(cluster.leader().bolt, timeout_s=TIMEOUT_S) as connection:
                rows = connection.run("MATCH (w:W {who: $who}) RETURN count(w)", {"who": who})
                return (int(rows.value),)
        except (BoltFailure, ConnectionLost):
            return None

    (found,) = wait_until("a leader to answer", asked)
    return found


def is_true(code: str, found: int) -> bool:
    """Unknown: there, or not. Any other failure: certainly not. Success: there."""
    return found in (0, 1) if code == UNKNOWN else found == (0 if code else 1)


@pytest.mark.parametrize("replaced", [True, False], ids=["replaced", "not-replaced"])
def test_a_cut_off_leader_tells_each_client_the_truth(replaced: bool) -> None:
    with Cluster(3, links=True, settings=SETTINGS) as cluster:
        leader = cluster.leader()
        others = [node.id for node in cluster if node is not leader]
        with connected(leader, 4) as (auto, keyed, explicit, later):
            auto.run("CREATE (:W {who: 'nobody'})")
            explicit.send((0x11, {}), (RUN, "CREATE (:W {who: 'explicit'})", {}, {}), PULL)
            assert told(explicit, 3) == ""
            if replaced:
                cluster.isolate(leader.id)
            else:
                cluster.partition([leader.id], others[:1], others[1:])
            began = time.monotonic()
            auto.send((RUN, "CREATE (:W {who: 'auto'})", {}, {}), PULL)
            keyed.send((RUN, "CREATE (:W {who: 'keyed'})", {}, under("order 17")), PULL)
            explicit.send(COMMIT)
            codes = {
                "auto": told(auto, 2),
                "keyed": told(keyed, 2),
                "explicit": told(explicit, 1),
            }
            # By now the lease is over, and this one was never proposed.
            later.send((RUN, "CREATE (:W {who: 'later'})", {}, {}), PULL)
            codes["later"] = told(later, 2)
            took_s = time.monotonic() - began
        assert all(code.startswith("Neo.") for code in codes.values()), codes
        assert codes["later"] == "Neo.TransientError.General.DatabaseUnavailable", codes
        assert UNKNOWN in codes.values(), f"the first is on its way when the links are cut: {codes}"
        assert took_s < 2 * TIMEOUT_S
        cluster.heal()
        cluster.wait_converged()
        for who, code in codes.items():
            found = count(cluster, who)
            assert is_true(code, found), f"{who} was told {code}, and is there {found} times"
            if not replaced and code == UNKNOWN:
                assert found == 1, (
                    f"{who}: nobody else came to lead, so that what it proposed stands"
                )
        # Whatever came of it: asked again under its key it is done, once.
        with BoltConnection(cluster.leader().bolt, timeout_s=TIMEOUT_S) as connection:
            connection.send((RUN, "CREATE (:W {who: 'keyed'})", {}, under("order 17")), PULL)
            assert told(connection, 2) == ""
            # And the node that was cut off takes writes as before.
        with BoltConnection(leader.bolt, timeout_s=TIMEOUT_S) as connection:
            connection.run("CREATE (:W {who: 'after'})")
        assert [count(cluster, who) for who in ("keyed", "after")] == [1, 1]
        cluster.wait_converged()
        assert not cluster.panics()


def test_who_forwards_to_a_cut_off_leader_answers_too() -> None:
    """Two of five, the leader and one that forwards to it."""
    with Cluster(5, links=True, settings=SETTINGS) as cluster:
        leader = cluster.leader()
        forwards = next(node for node in cluster if node is not leader)
        rest = [node.id for node in cluster if node not in (leader, forwards)]
        # Who forwards asks again under its key for ten seconds before it says that nobody knows.
        with connected(forwards, 2, timeout_s=2 * TIMEOUT_S) as (auto, explicit):
            auto.run("CREATE (:W {who: 'nobody'})")
            explicit.send((0x11, {}), (RUN, "CREATE (:W {who: 'explicit'})", {}, {}), PULL)
            assert told(explicit, 3) == ""
            cluster.partition([leader.id, forwards.id], rest)
            auto.send((RUN, "CREATE (:W {who: 'auto'})", {}, {}), PULL)
            explicit.send(COMMIT)
            codes = {"auto": told(auto, 2), "explicit": told(explicit, 1)}
        assert all(code.startswith("Neo.") for code in codes.values()), codes
        cluster.heal()
        cluster.wait_converged()
        for who, code in codes.items():
            found = count(cluster, who)
            assert is_true(code, found), f"{who} was told {code}, and is there {found} times"
        assert not cluster.panics()


def test_a_batch_in_doubt_is_no_failed_batch() -> None:
    """ON ERROR CONTINUE goes on behind what failed; behind what nobody knows it stops, and says so."""
    query = (
        "UNWIND range(1, 1000000) AS i CALL (i) { CREATE (:B {i: i}) }"
        " IN TRANSACTIONS OF 1 ROW ON ERROR CONTINUE REPORT STATUS AS s RETURN s.committed"
    )
    with Cluster(3, links=True, settings=SETTINGS) as cluster:
        leader = cluster.leader()
        with connected(leader, 1) as (client,):
            client.send((RUN, query, {}, {}), PULL)
            wait_until(
                "some batches to be committed", lambda: leader.status().committed_index > 200
            )
            cluster.isolate(leader.id)
            code = told(client, 2)
        assert code in (UNKNOWN, "Neo.DatabaseError.Statement.ExecutionFailed"), code
        cluster.heal()
        cluster.wait_converged()


def test_a_deposed_leader_does_not_acknowledge_a_write_that_found_nothing_on_its_old_graph() -> (
    None
):
    """Such a write has no log entry. The read index that confirms it must not come from the next leader."""
    settings = {"reads": {"timeout_ms": 60_000}, "limits": {"commit_timeout_ms": 90_000}}
    cluster = Cluster(3, links=True, settings=settings)
    old, delete = cluster.node(1), "MATCH (n:Lock) DELETE n RETURN count(n)"
    # This node goes on believing that it leads, long after the others have replaced it.
    old.environment["SAMYAMA_RAFT__ELECTION_TIMEOUT_MS_MAX"] = "60000"

    def leads() -> bool:
        with contextlib.suppress(Rejected, Unavailable):
            Admin(cluster.leader().http).transfer_leadership(old.id)
        return cluster.leader() is old

    with cluster, BoltConnection(old.bolt, timeout_s=120) as late:
        wait_until("node 1 to lead", leads, 120)
        assert late.run(delete).value == 0
        cluster.isolate(old.id)
        with cluster.driver(cluster.wait_for_leader(other_than=old.id)) as driver:
            driver.execute_query("CREATE (:Lock)")
        late.send((RUN, delete, {}, {}), PULL)
        # The statement runs on the old graph in the meantime.
        time.sleep(0.3)
        cluster.heal()
        rows: list[list[Any]] = []
        late.summary()
        late.summary(rows)
        assert rows == [[1]]

"""When a leader with in-flight writes is isolated, every client gets a response in bounded time, and that response
is still correct after the partition heals, whichever node then leads.
"""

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

#: A proposal that is unresolved after this time is reported as unknown.
COMMIT_TIMEOUT_MS = 1_500
SETTINGS = {
    "limits": {"commit_timeout_ms": COMMIT_TIMEOUT_MS},
    # The node must still lead when its links are cut, even on a busy machine.
    "raft": {"election_timeout_ms_min": 500, "election_timeout_ms_max": 1_000},
}
#: Covers the commit timeout, an election, and a margin for busy machines.
TIMEOUT_S = 15.0
UNKNOWN = "Neo.DatabaseError.Transaction.TransactionCommitFailed"
RUN, PULL, COMMIT = 0x10, (0x3F, {"n": -1}), (0x12,)


def with_key(key: str) -> dict[str, Any]:
    return {"tx_metadata": {"samyama.idempotency_key": key}}


@contextlib.contextmanager
def open_connections(
    node: Node, count: int, timeout_s: float = TIMEOUT_S
) -> Iterator[list[BoltConnection]]:
    with contextlib.ExitStack() as stack:
        yield [
            stack.enter_context(BoltConnection(node.bolt, timeout_s=timeout_s))
            for _ in range(count)
        ]


def failure_code(client: BoltConnection, responses: int) -> str:
    """Return the error code, or an empty string on success. Raises: ConnectionLost: no response in time."""
    try:
        for _ in range(responses):
            client.summary()
    except BoltFailure as failure:
        return failure.code
    return ""


def count(cluster: Cluster, client: str) -> int:
    def attempt() -> tuple[int] | None:
        try:
            with BoltConnection(cluster.leader().bolt, timeout_s=TIMEOUT_S) as connection:
                rows = connection.run("MATCH (w:W {who: $who}) RETURN count(w)", {"who": client})
                return (int(rows.value),)
        except BoltFailure, ConnectionLost:
            return None

    (applied,) = wait_until("a leader to respond", attempt)
    return applied


def matches_outcome(code: str, applied: int) -> bool:
    """A successful write must exist and a failed one must not. An unknown outcome allows both."""
    return applied in (0, 1) if code == UNKNOWN else applied == (0 if code else 1)


@pytest.mark.parametrize("replaced", [True, False], ids=["replaced", "not-replaced"])
def test_an_isolated_leader_reports_correct_outcomes(replaced: bool) -> None:
    with Cluster(3, links=True, settings=SETTINGS) as cluster:
        leader = cluster.leader()
        others = [node.id for node in cluster if node is not leader]
        with open_connections(leader, 4) as (auto, keyed, explicit, later):
            auto.run("CREATE (:W {who: 'nobody'})")
            explicit.send((0x11, {}), (RUN, "CREATE (:W {who: 'explicit'})", {}, {}), PULL)
            assert failure_code(explicit, 3) == ""
            if replaced:
                cluster.isolate(leader.id)
            else:
                cluster.partition([leader.id], others[:1], others[1:])
            started = time.monotonic()
            auto.send((RUN, "CREATE (:W {who: 'auto'})", {}, {}), PULL)
            keyed.send((RUN, "CREATE (:W {who: 'keyed'})", {}, with_key("order 17")), PULL)
            explicit.send(COMMIT)
            codes = {
                "auto": failure_code(auto, 2),
                "keyed": failure_code(keyed, 2),
                "explicit": failure_code(explicit, 1),
            }
            # The lease has expired, and this write was never proposed.
            later.send((RUN, "CREATE (:W {who: 'later'})", {}, {}), PULL)
            codes["later"] = failure_code(later, 2)
            elapsed_s = time.monotonic() - started
        assert all(code.startswith("Neo.") for code in codes.values()), codes
        assert codes["later"] == "Neo.TransientError.General.DatabaseUnavailable", codes
        assert UNKNOWN in codes.values(), f"the first is in flight when the links are cut: {codes}"
        assert elapsed_s < 2 * TIMEOUT_S
        cluster.heal()
        cluster.wait_converged()
        for client, code in codes.items():
            applied = count(cluster, client)
            assert matches_outcome(code, applied), (
                f"{client} received {code}, and was applied {applied} times"
            )
            if not replaced and code == UNKNOWN:
                assert applied == 1, (
                    f"{client}: the leader did not change, so its proposal must commit"
                )
        # Whatever the outcome, a retry with the same key applies the write exactly once.
        with BoltConnection(cluster.leader().bolt, timeout_s=TIMEOUT_S) as connection:
            connection.send((RUN, "CREATE (:W {who: 'keyed'})", {}, with_key("order 17")), PULL)
            assert failure_code(connection, 2) == ""
            # The previously isolated node accepts writes again.
        with BoltConnection(leader.bolt, timeout_s=TIMEOUT_S) as connection:
            connection.run("CREATE (:W {who: 'after'})")
        assert [count(cluster, client) for client in ("keyed", "after")] == [1, 1]
        cluster.wait_converged()
        assert not cluster.panics()


def test_a_follower_that_forwards_to_an_isolated_leader_responds_too() -> None:
    """The minority is two of five nodes: the leader and a follower that forwards to it."""
    with Cluster(5, links=True, settings=SETTINGS) as cluster:
        leader = cluster.leader()
        follower = next(node for node in cluster if node is not leader)
        others = [node.id for node in cluster if node not in (leader, follower)]
        # The follower retries with the same key for ten seconds before it reports an unknown outcome.
        with open_connections(follower, 2, timeout_s=2 * TIMEOUT_S) as (auto, explicit):
            auto.run("CREATE (:W {who: 'nobody'})")
            explicit.send((0x11, {}), (RUN, "CREATE (:W {who: 'explicit'})", {}, {}), PULL)
            assert failure_code(explicit, 3) == ""
            cluster.partition([leader.id, follower.id], others)
            auto.send((RUN, "CREATE (:W {who: 'auto'})", {}, {}), PULL)
            explicit.send(COMMIT)
            codes = {"auto": failure_code(auto, 2), "explicit": failure_code(explicit, 1)}
        assert all(code.startswith("Neo.") for code in codes.values()), codes
        cluster.heal()
        cluster.wait_converged()
        for client, code in codes.items():
            applied = count(cluster, client)
            assert matches_outcome(code, applied), (
                f"{client} received {code}, and was applied {applied} times"
            )
        assert not cluster.panics()


def test_an_in_doubt_batch_is_not_treated_as_failed() -> None:
    """ON ERROR CONTINUE skips a failed batch, but stops with an error at an unknown outcome."""
    query = (
        "UNWIND range(1, 1000000) AS i CALL (i) { CREATE (:B {i: i}) }"
        " IN TRANSACTIONS OF 1 ROW ON ERROR CONTINUE REPORT STATUS AS s RETURN s.committed"
    )
    with Cluster(3, links=True, settings=SETTINGS) as cluster:
        leader = cluster.leader()
        with open_connections(leader, 1) as (client,):
            client.send((RUN, query, {}, {}), PULL)
            wait_until(
                "some batches to be committed", lambda: leader.status().committed_index > 200
            )
            cluster.isolate(leader.id)
            code = failure_code(client, 2)
        assert code in (UNKNOWN, "Neo.DatabaseError.Statement.ExecutionFailed"), code
        cluster.heal()
        cluster.wait_converged()


def test_a_deposed_leader_does_not_acknowledge_a_no_op_write() -> None:
    """Such a write has no log entry. The read index that confirms it must not come from the next leader."""
    settings = {"reads": {"timeout_ms": 60_000}, "limits": {"commit_timeout_ms": 90_000}}
    cluster = Cluster(3, links=True, settings=settings)
    old, delete = cluster.node(1), "MATCH (n:Lock) DELETE n RETURN count(n)"
    # This node still believes that it leads, long after the others have replaced it.
    old.environment["SAMYAMA_RAFT__ELECTION_TIMEOUT_MS_MAX"] = "60000"

    def is_leader() -> bool:
        with contextlib.suppress(Rejected, Unavailable):
            Admin(cluster.leader().http).transfer_leadership(old.id)
        return cluster.leader() is old

    with cluster, BoltConnection(old.bolt) as late:
        wait_until("node 1 to lead", is_leader, 120)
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

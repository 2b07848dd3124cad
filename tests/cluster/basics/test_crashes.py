"""A fatal signal is logged with the running statements, and forwarding does not carry them to the next leader."""

import resource
from contextlib import closing

import pytest
from tests.cluster.basics.panics import inject
from tests.cluster.steady import STEADY

from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = [pytest.mark.cluster, pytest.mark.panics]


@pytest.mark.parametrize("is_explicit", [False, True])
def test_a_statement_that_overflows_the_stack_crashes_only_one_node(is_explicit: bool) -> None:
    with closing(Cluster(3, settings=STEADY)) as cluster:
        for node in cluster:
            node.environment["SAMYAMA_FAILPOINTS"] = ""
        cluster.start()
        leader, follower = cluster.leader(), cluster.followers()[0]
        assert leader.pid is not None
        resource.prlimit(leader.pid, resource.RLIMIT_CORE, (0, 0))
        with BoltConnection(follower.bolt) as client, BoltConnection(follower.bolt) as bystander:
            bystander.begin()
            bystander.run("CREATE (:Bystander)")
            if is_explicit:
                client.begin()
            assert inject(leader, "stack_overflow") == 200
            with pytest.raises(
                BoltFailure, match=r"ExecutionFailed: Node \d crashed.*not committed"
            ):
                client.run("CREATE (:Poison)")
            # A transaction that was idle cannot have caused the crash, and moves to the next leader.
            bystander.commit()
            assert client.run("MATCH (n) RETURN labels(n)").rows == [[["Bystander"]]]
        wait_until("the leader to exit", lambda: not leader.alive)
        assert "received SIGSEGV" in leader.log_text()
        assert 'query="CREATE (:Poison)"' in leader.log_text()

"""Run local multi-process clusters, inject faults, and check the histories that clients observe.

It serves Samyama's own tests and yours. Nothing is simulated: three nodes are three
operating-system processes with their own directories, sockets and fsyncs. Example::

    from samyama.testing import Cluster

    with Cluster(3, links=True) as cluster:
        with cluster.driver() as driver:
            driver.execute_query("CREATE (:Person {name: 'Alice'})")
        cluster.leader().kill()          # kill -9
        cluster.wait_for_leader()        # another one
        cluster.partition([1], [2, 3])   # needs links=True
        cluster.heal()

- :class:`Cluster` and :class:`Node` start, stop, kill and query nodes. A test that dies leaves no
  processes behind.
- :class:`Links` runs every connection between nodes through a proxy, which can cut, delay or break
  it (``links=True``).
- :mod:`~samyama.testing.faults` injects faults chosen from a seed, and proves that each fault
  took effect.
- :mod:`~samyama.testing.checkers` decides whether a recorded history is linearizable, serializable
  and complete.
- :mod:`~samyama.testing.bolt` is a plain client, without the retries and the routing of a driver.
- :func:`wait_until_idle` finds resources that a node leaks after its clients disconnect: a busy thread, a
  transaction, memory.
- :class:`Worker` runs load in a separate process, so that it does not skew timings.

The examples in this package assume that they run inside ``with Cluster(3, links=True) as cluster``,
and that the public names of their module are imported.

For simulated clusters in virtual time see ``crates/sim``.
"""

from samyama.testing.cluster import Cluster
from samyama.testing.idle import wait_until_idle
from samyama.testing.links import LinkCounts, Links
from samyama.testing.node import Node, StartFailed, Timeout, wait_until
from samyama.testing.outcomes import classify_error
from samyama.testing.worker import Worker, WorkerFailed, serve

__all__ = [
    "Cluster",
    "Links",
    "Node",
    "StartFailed",
    "Timeout",
    "LinkCounts",
    "Worker",
    "WorkerFailed",
    "serve",
    "classify_error",
    "wait_until_idle",
    "wait_until",
]

"""The base class of faults: each is injected into a running cluster, undone, and verified."""

import random
from abc import ABC, abstractmethod
from collections.abc import Sequence

from samyama.testing.cluster import Cluster

__all__ = ["Fault", "CombinedFault"]


class Fault(ABC):
    """A fault, to be used once.

    Call :meth:`begin`, wait, and call :meth:`end`; then :meth:`evidence` reports whether it had an effect. All choices
    are made by ``random``, so the same seed reproduces the fault on the same cluster.

    Examples:
        >>> from random import Random
        >>> fault = Kill(pick_follower)
        >>> fault.begin(cluster, Random(1))
        >>> fault.end()
        >>> bool(fault.evidence())
        True
    """

    #: The name that reports show.
    name: str
    #: True if a majority of the nodes can still work together during the fault.
    preserves_quorum: bool = True

    @abstractmethod
    def begin(self, cluster: Cluster, random: random.Random) -> None:
        """Start the fault. It lasts until :meth:`end`.

        Args:
            cluster: The running cluster. Network faults need ``links=True``.
            random: The source of all choices.
        """

    @abstractmethod
    def end(self) -> None:
        """Undo the fault. Processes are restarted, but the caller has to wait until they are ready."""

    @abstractmethod
    def evidence(self) -> str:
        """Return evidence that the fault had an effect, or an empty string. Call it after :meth:`end`."""


class CombinedFault(Fault):
    """Several faults at the same time.

    Args:
        *faults: The faults. They begin in this order, and end in the reverse order.
        preserves_quorum: True if a majority of the nodes can still work together.

    Examples:
        >>> from random import Random
        >>> fault = CombinedFault(Slow(), Lossy())
        >>> fault.begin(cluster, Random(1))
        >>> fault.end()
    """

    def __init__(self, *faults: Fault, preserves_quorum: bool = False) -> None:
        self.faults: Sequence[Fault] = faults
        self.name = " + ".join(fault.name for fault in faults)
        self.preserves_quorum = preserves_quorum

    def begin(self, cluster: Cluster, random: random.Random) -> None:
        for fault in self.faults:
            fault.begin(cluster, random)

    def end(self) -> None:
        for fault in reversed(self.faults):
            fault.end()

    def evidence(self) -> str:
        pieces = [fault.evidence() for fault in self.faults]
        return "; ".join(pieces) if all(pieces) else ""

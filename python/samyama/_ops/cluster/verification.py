"""Verifies replicas online: each against its own fingerprint, and the fingerprints against each other."""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

import msgspec

from samyama._client.admin import Admin
from samyama._client.login import Login
from samyama._client.retry import Poll
from samyama._client.status import Fingerprints
from samyama.errors import Unavailable

__all__ = ["SCRUB_TIMEOUT_S", "VerifyResult", "compare", "scrub", "verify"]

#: A scrub reads all of a replica, and sends nothing until it is done.
SCRUB_TIMEOUT_S = 3_600


class VerifyResult(msgspec.Struct, frozen=True, kw_only=True):
    """The fingerprint of each node id at ``index``, which is None if the nodes retain no common index.

    ``unreachable`` maps each unreachable address to its error.
    """

    index: int | None
    fingerprints: dict[int, str]
    unreachable: dict[str, str]

    @property
    def equal(self) -> bool:
        """True if all nodes responded and have the same graph."""
        return (
            self.index is not None
            and not self.unreachable
            and len(set(self.fingerprints.values())) == 1
        )


def compare(nodes: Sequence[Fingerprints]) -> tuple[int, dict[int, str]] | None:
    """Return the latest common log index and each node's fingerprint there, or None.

    >>> a = Fingerprints(id=1, entries=[(1, "x"), (2, "y")])
    >>> b = Fingerprints(id=2, entries=[(2, "y"), (3, "z")])
    >>> compare([a, b])
    (2, {1: 'y', 2: 'y'})
    """
    tables = {node.id: dict(node.entries) for node in nodes}
    common = set.intersection(*(set(table) for table in tables.values())) if tables else set()
    if not common:
        return None
    index = max(common)
    return index, {id: table[index] for id, table in tables.items()}


def scrub(addresses: dict[int, str], login: Login, database: str) -> dict[int, list[str]]:
    """Make these nodes recompute their fingerprints and read their files. Returns the problems by node id."""

    def problems(address: str) -> list[str]:
        try:
            return [
                f"CORRUPT: {problem}"
                for problem in Admin(address, login).scrub(database, SCRUB_TIMEOUT_S)
            ]
        except Unavailable as error:
            return [f"not scrubbed: {error}"]

    with ThreadPoolExecutor() as threads:
        results = zip(addresses, threads.map(problems, addresses.values()), strict=True)
        return {id: found for id, found in results if found}


def verify(addresses: Sequence[str], login: Login, timeout_s: float, database: str) -> VerifyResult:
    """Poll the nodes until their replicas can be compared, or the timeout expires."""
    for _ in Poll(timeout_s):
        responses: list[Fingerprints] = []
        unreachable: dict[str, str] = {}
        for address in addresses:
            try:
                responses.append(Admin(address, login).fingerprints(database))
            except Unavailable as error:
                unreachable[address] = str(error)
        found = compare(responses)
        if found is not None and not unreachable:
            break
    index, fingerprints = found or (None, {})
    return VerifyResult(index=index, fingerprints=fingerprints, unreachable=unreachable)

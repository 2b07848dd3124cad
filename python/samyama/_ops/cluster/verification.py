"""Checks that all nodes have the same graph, while writes go on.

Every node remembers the fingerprint of its graph after each of its newest entries. The graphs are
compared at the newest log index that all nodes remember.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from samyama._client.admin import Admin
from samyama._client.login import Login
from samyama._client.retry import Poll
from samyama._client.status import Fingerprints
from samyama.errors import Unavailable

__all__ = ["Verdict", "compare", "verify"]


class Verdict(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a comparison.

    ``index`` is the log index at which graphs were compared, or None if there was none that all
    nodes remember. ``fingerprints`` maps node ids to the fingerprints at that index. ``silent``
    maps each address that did not answer to the reason.
    """

    index: int | None
    fingerprints: dict[int, str]
    silent: dict[str, str]

    @property
    def equal(self) -> bool:
        """True if all nodes answered and have the same graph."""
        return (
            self.index is not None and not self.silent and len(set(self.fingerprints.values())) == 1
        )


def compare(nodes: Sequence[Fingerprints]) -> tuple[int, dict[int, str]] | None:
    """Return the newest index that all nodes remember, with the fingerprint of each; None if there is none.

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


def verify(addresses: Sequence[str], login: Login, timeout_s: float, database: str) -> Verdict:
    """Ask all these nodes until their graphs of a database can be compared, or the time is up."""
    for _ in Poll(timeout_s):
        answers: list[Fingerprints] = []
        silent: dict[str, str] = {}
        for address in addresses:
            try:
                answers.append(Admin(address, login).fingerprints(database))
            except Unavailable as error:
                silent[address] = str(error)
        found = compare(answers)
        if found is not None and not silent:
            break
    index, fingerprints = found or (None, {})
    return Verdict(index=index, fingerprints=fingerprints, silent=silent)

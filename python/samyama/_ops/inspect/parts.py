"""Joins the parts of entries that are too large for one proposal. ``docs/format/entry.md`` has the rules."""

from enum import Enum
from pathlib import Path

import msgspec

from samyama._ops.inspect.entry import Header, Proposal, Transaction, read_body
from samyama._ops.inspect.records import Leader

__all__ = ["Reassembler", "Parts", "PartStatus"]


class Parts(msgspec.Struct, frozen=True):
    """The first parts of an entry whose last part has not been read yet."""

    header: Header
    bodies: tuple[bytes, ...]


class PartStatus(Enum):
    """Why a part yields no transactions: the entry is incomplete, or the part is out of sequence."""

    waits = "waits"
    misplaced = "misplaced"


class Reassembler:
    """Consumes proposals in log order. The caller passes only those that the fence accepts."""

    def __init__(self, parts: Parts | None = None) -> None:
        self.header = parts.header if parts else None
        self.bodies = list(parts.bodies) if parts else []

    def drop(self) -> None:
        self.header, self.bodies = None, []

    def observe_leader(self, leader: Leader) -> None:
        """Record the leader of the next entry. Drops parts from an earlier leader: they can never be completed."""
        if self.header is not None and self.header.epoch.leader != leader:
            self.drop()

    def take(
        self, proposal: Proposal, file: Path | str = "", offset: int = 0
    ) -> tuple[Transaction, ...] | PartStatus:
        """Return the transactions that become visible with this proposal, or why none do. Raises: Corruption."""
        if proposal.is_whole:
            self.drop()
            return read_body(proposal.header, proposal.body, file, offset)
        if proposal.part == 0:
            self.header, self.bodies = proposal.header, []
        if self.header != proposal.header or len(self.bodies) != proposal.part:
            self.drop()
            return PartStatus.misplaced
        self.bodies.append(proposal.body)
        if len(self.bodies) < proposal.header.parts:
            return PartStatus.waits
        body = b"".join(self.bodies)
        self.drop()
        return read_body(proposal.header, body, file, offset)

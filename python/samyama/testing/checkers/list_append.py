"""Checks transactions that append to lists and read them for strict serializability.

The method follows Elle (Kingsbury and Alvaro, "Elle: inferring isolation anomalies from experimental observations",
VLDB 2020). Every appended value is unique, so a list that was read shows which transactions wrote it and in what order.
The longest list read from a key is its version order. It determines the dependencies between transactions, and a cycle
among them (:mod:`samyama.testing.checkers.cycles`) proves that no serial order explains the history.

Some anomalies are visible in the lists themselves and need no cycles:

================== ============================================================================================
phantom            a value was read that nobody appended
G1a                a value of a transaction that did not commit was read
G1b                a list was read that ends in the middle of a transaction: it appended more to it afterwards
duplicate          a value appears twice in a list
incompatible-order two lists of one key of which neither is a prefix of the other: a write was lost or reordered
lost-append        an acknowledged append is not in the final read
torn               a transaction of unknown outcome is partially applied
internal           a transaction did not see its own appends, or a key changed under it
================== ============================================================================================

The check cannot see values that nobody ever read, or an order that no read shows. Therefore read
every key at the end (``final``).
"""

import itertools
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from samyama.testing.checkers.cycles import Anomaly, Graph, find_cycles

__all__ = ["Transaction", "check_list_append"]

Outcome = Literal["committed", "aborted", "unknown"]
FINAL = 0


@dataclass(frozen=True, slots=True)
class Transaction:
    """One transaction of a history. All times are seconds of one monotonic clock.

    Attributes:
        number: A unique number, from 1.
        operations: Each is ``("append", key, value)`` or ``("read", key, [values])``.
        began: When the client began the transaction.
        ended: When the client got the last response.
        outcome: The outcome reported to the client.

    Examples:
        >>> write = Transaction(1, (("append", "x", 1),), 0.0, 1.0, "committed")
        >>> stale = Transaction(2, (("read", "x", []),), 2.0, 3.0, "committed")
        >>> (anomaly,) = check_list_append([write, stale], {"x": [1]})
        >>> anomaly.kind
        'G-single-realtime'
    """

    number: int
    operations: tuple[tuple[str, Any, Any], ...]
    began: float
    ended: float
    outcome: Outcome


def check_list_append(
    history: Iterable[Transaction], final: Mapping[Any, Sequence[Any]] | None = None
) -> list[Anomaly]:
    """Check a history of transactions that append to lists and read them.

    Args:
        history: All transactions, including those that failed.
        final: The content of every key at the end, if it was read. It reveals lost appends that no
            transaction noticed.

    Returns:
        The anomalies that were found.

    Examples:
        >>> a = Transaction(1, (("append", "x", 1),), 0, 1, "committed")
        >>> b = Transaction(2, (("read", "x", []),), 2, 3, "committed")
        >>> [anomaly.kind for anomaly in check_list_append([a, b], {"x": [1]})]
        ['G-single-realtime']
    """
    checker = _Checker(list(history), final)
    return [*checker.simple_anomalies(), *find_cycles(checker.dependencies())]


def _appends(txn: Transaction) -> dict[Any, list[Any]]:
    """Return the values that a transaction appends to each key, in order."""
    result: dict[Any, list[Any]] = defaultdict(list)
    for kind, key, value in txn.operations:
        if kind == "append":
            result[key].append(value)
    return result


class _Checker:
    def __init__(
        self, transactions: list[Transaction], final: Mapping[Any, Sequence[Any]] | None
    ) -> None:
        self.transactions = transactions
        self.by_number = {txn.number: txn for txn in transactions}
        assert len(self.by_number) == len(transactions), "transaction numbers must be unique"
        assert FINAL not in self.by_number, f"transaction {FINAL} is the final read"
        self.final = final
        self.appends = {txn.number: _appends(txn) for txn in transactions}
        self.writer: dict[tuple[Any, Any], Transaction] = {}
        for txn in transactions:
            for key, values in self.appends[txn.number].items():
                for value in values:
                    assert (key, value) not in self.writer, (
                        f"{value!r} is appended twice to {key!r}"
                    )
                    self.writer[key, value] = txn
        self.reads = self._reads()
        self.orders: dict[Any, list[Any]] = {
            key: max((values for _, values in seen), key=len) for key, seen in self.reads.items()
        }
        observed = {(key, value) for key, order in self.orders.items() for value in order}
        # Transactions that took effect: the committed ones, and those of unknown outcome whose values were read.
        self.alive = [
            txn
            for txn in transactions
            if txn.outcome == "committed"
            or (
                txn.outcome == "unknown"
                and any(k == "append" and (key, v) in observed for k, key, v in txn.operations)
            )
        ]

    def _reads(self) -> dict[Any, list[tuple[int, list[Any]]]]:
        """Return by key all lists that committed transactions read, and the final ones, with the readers' numbers.

        The lists include the reader's own appends at their end. These are part of the version order
        like all others.
        """
        reads: dict[Any, list[tuple[int, list[Any]]]] = defaultdict(list)
        for txn in self.transactions:
            if txn.outcome == "committed":
                for kind, key, value in txn.operations:
                    if kind == "read":
                        reads[key].append((txn.number, list(value)))
        for key, values in (self.final or {}).items():
            reads[key].append((FINAL, list(values)))
        return reads

    # ------------------------------------------------------------------------------------ without cycles

    def simple_anomalies(self) -> list[Anomaly]:
        found = [anomaly for txn in self.transactions for anomaly in _internal(txn)]
        for key, seen in self.reads.items():
            for number, values in seen:
                found += self._check_list(key, number, values)
        return found + self._lost_appends()

    def _check_list(self, key: Any, number: int, values: list[Any]) -> list[Anomaly]:
        found = []

        def add(kind: str, description: str, *others: int) -> None:
            found.append(Anomaly(kind, f"key {key!r}: {description}", (number, *others)))

        if len(set(values)) != len(values):
            add("duplicate", f"read as {values}")
        order = self.orders[key]
        if order[: len(values)] != values:
            add("incompatible-order", f"{values} is not a prefix of {order}")
        for value in values:
            source = self.writer.get((key, value))
            if source is None:
                add("phantom", f"{value!r} was never appended")
            elif source.outcome == "aborted":
                add("G1a", f"{value!r} was not committed", source.number)
        source = self.writer.get((key, values[-1])) if values else None
        if source is not None and source.number != number:
            all_appends = self.appends[source.number][key]
            if values[-1] != all_appends[-1]:
                add(
                    "G1b",
                    f"read up to {values[-1]!r}, only part of the atomic appends {all_appends}",
                    source.number,
                )
        return found

    def _lost_appends(self) -> list[Anomaly]:
        if self.final is None:
            return []
        final_values = {key: set(values) for key, values in self.final.items()}
        return [
            Anomaly(
                "lost-append" if txn.outcome == "committed" else "torn",
                f"key {key!r}: {value!r} was lost",
                (txn.number,),
            )
            for txn in self.alive
            for key, values in self.appends[txn.number].items()
            for value in values
            if value not in final_values.get(key, ())
        ]

    # -------------------------------------------------------------------------------------- dependencies

    def dependencies(self) -> Graph:
        graph = Graph(txn.number for txn in self.alive)
        unread = self._add_write_order(graph)
        for txn in self.alive:
            if txn.outcome == "committed":
                for kind, key, value in txn.operations:
                    if kind == "read":
                        self._add_read(graph, txn, key, value, unread)
        _add_real_time(graph, self.alive)
        return graph

    def _writers(self, key: Any, values: Iterable[Any]) -> list[int]:
        return [self.writer[key, value].number for value in values if (key, value) in self.writer]

    def _add_write_order(self, graph: Graph) -> dict[Any, list[int]]:
        """Add the ww edges.

        Returns by key the committed writers whose appends nobody read. In the version order they
        come after all values that were read.
        """
        unread: dict[Any, list[int]] = defaultdict(list)
        for txn in self.alive:
            for key, values in self.appends[txn.number].items():
                read = set(self.orders.get(key, ()))
                if txn.outcome == "committed" and not read.intersection(values):
                    unread[key].append(txn.number)
        for key, order in self.orders.items():
            writers = self._writers(key, order)
            for earlier, later in itertools.pairwise(writers):
                graph.add(earlier, later, "ww")
            for later in unread[key] if writers else ():
                graph.add(writers[-1], later, "ww")
        return unread

    def _add_read(
        self,
        graph: Graph,
        txn: Transaction,
        key: Any,
        value: list[Any],
        unread: dict[Any, list[int]],
    ) -> None:
        own_appends = set(self.appends[txn.number].get(key, ()))
        external = [item for item in value if item not in own_appends]
        if external and (key, external[-1]) in self.writer:
            graph.add(self.writer[key, external[-1]].number, txn.number, "wr")
        following = self.orders[key][len(external) : len(external) + 1]
        for later in self._writers(key, following) if following else unread[key]:
            graph.add(txn.number, later, "rw")


def _internal(txn: Transaction) -> list[Anomaly]:
    """Check that a transaction sees its own appends at the end of a list, and no changes by others in between."""
    known: dict[Any, list[Any]] = {}
    appended: dict[Any, list[Any]] = defaultdict(list)
    for kind, key, value in txn.operations:
        if kind == "append":
            appended[key].append(value)
            if key in known:
                known[key] = [*known[key], value]
            continue
        own_appends = appended[key]
        if key in known:
            fits = value == known[key]
        else:
            fits = value[len(value) - len(own_appends) :] == own_appends if own_appends else True
        if not fits:
            expected = known.get(key, ["...", *own_appends])
            return [
                Anomaly(
                    "internal", f"key {key!r}: expected {expected}, read {value}", (txn.number,)
                )
            ]
        known[key] = list(value)
    return []


def _add_real_time(graph: Graph, alive: list[Transaction]) -> None:
    """Add rt edges from each transaction to those that began after its end.

    An edge is omitted if a third transaction ran entirely between the two: the edges through that one imply it.
    """
    by_begin = sorted(alive, key=lambda txn: txn.began)
    begins = [txn.began for txn in by_begin]
    # At index i: the earliest end among the transactions from i on. Those of unknown outcome never
    # end.
    earliest_end = [float("inf")] * (len(by_begin) + 1)
    for index in range(len(by_begin) - 1, -1, -1):
        txn = by_begin[index]
        end = txn.ended if txn.outcome == "committed" else float("inf")
        earliest_end[index] = min(end, earliest_end[index + 1])
    for txn in alive:
        if txn.outcome != "committed":
            continue
        index = bisect_right(begins, txn.ended)
        barrier = earliest_end[index]
        while index < len(by_begin) and begins[index] <= barrier:
            graph.add(txn.number, by_begin[index].number, "rt")
            index += 1

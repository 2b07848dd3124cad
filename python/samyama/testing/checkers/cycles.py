"""Finds forbidden cycles in a graph of dependencies between transactions, and classifies them.

A dependency (edge) from a source to a target is of one of four kinds. *ww*: the target overwrote
what the source wrote. *wr*: the target read what the source wrote. *rw*: the target overwrote what
the source read. *rt*: the source ended before the target began. The classes of cycles are from A.
Adya, "Weak consistency" (1999), and K. Kingsbury and P. Alvaro, "Elle" (VLDB 2020):

========== ======================== =================================================
class      edges of the cycle        what a user sees
========== ======================== =================================================
G0         ww                       writes of two transactions interleaved
G1c        ww, wr                   two transactions that each saw the other's writes
G-single   ww, wr, exactly one rw   lost update, read skew
G2         ww, wr, several rw       write skew
========== ======================== =================================================

``-realtime`` is added to the name if the cycle needs an rt edge. The history may then be
serializable, but not in the order of real time. If there is none of these eight cycles, the history
is strictly serializable, as far as the edges show.
"""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field

__all__ = ["Anomaly", "Graph", "find_cycles"]


@dataclass(frozen=True, slots=True)
class Anomaly:
    """An anomaly found by :func:`check_list_append`.

    Attributes:
        kind: A class of cycles, or the name of a simpler anomaly.
        description: A human-readable explanation.
        transactions: The numbers of the transactions involved.

    Examples:
        >>> write = Transaction(1, (("append", "x", 1),), 0.0, 1.0, "committed")
        >>> stale = Transaction(2, (("read", "x", []),), 2.0, 3.0, "committed")
        >>> (anomaly,) = check_list_append([write, stale], {"x": [1]})
        >>> anomaly.kind
        'G-single-realtime'
    """

    kind: str
    description: str
    transactions: tuple[int, ...] = field(default=())


class Graph:
    """Transactions, and the kinds of dependencies from one to another."""

    def __init__(self, transactions: Iterable[int]) -> None:
        self.edges: dict[int, dict[int, set[str]]] = {number: {} for number in transactions}

    def add(self, source: int, target: int, kind: str) -> None:
        """Add an edge. Edges from a transaction to itself or to one that is not in the graph are ignored."""
        if source != target and source in self.edges and target in self.edges:
            self.edges[source].setdefault(target, set()).add(kind)

    def kinds(self, source: int, target: int) -> set[str]:
        return self.edges[source].get(target, set())

    def targets(self, source: int, allowed: frozenset[str]) -> Iterator[int]:
        for target, kinds in self.edges[source].items():
            if kinds & allowed:
                yield target


WRITES, READS = frozenset({"ww"}), frozenset({"ww", "wr"})
ALL, TIME = frozenset({"ww", "wr", "rw"}), frozenset({"rt"})
#: How many transactions of a large component are tried as the start of a cycle. Any cycle proves
#: the anomaly, but a short one is easier to read.
STARTS_MAX = 50
#: Cycle classes, most severe first. Each has a name, the edge kinds that may repeat, and whether it also has exactly
#: one rw edge.
CLASSES: tuple[tuple[str, frozenset[str], bool], ...] = (
    ("G0", WRITES, False),
    ("G1c", READS, False),
    ("G-single", READS, True),
    ("G2", ALL, False),
    ("G0-realtime", WRITES | TIME, False),
    ("G1c-realtime", READS | TIME, False),
    ("G-single-realtime", READS | TIME, True),
    ("G2-realtime", ALL | TIME, False),
)


def find_cycles(graph: Graph) -> list[Anomaly]:
    """Return one cycle for each strongly connected component (SCC), with the first of ``CLASSES`` that fits."""
    everything = ALL | TIME
    sccs = _components(graph.edges, lambda node: graph.targets(node, everything))
    return [_classify(graph, set(scc)) for scc in sccs]


def _classify(graph: Graph, scc: set[int]) -> Anomaly:
    for name, allowed, one_rw in CLASSES:
        cycle = (
            _cycle_through_one_rw(graph, scc, allowed) if one_rw else _cycle(graph, scc, allowed)
        )
        if cycle:
            return Anomaly(name, _describe(graph, cycle), tuple(cycle))
    raise AssertionError("unreachable: the last class matches any cycle")


def _describe(graph: Graph, cycle: list[int]) -> str:
    steps = zip(cycle, [*cycle[1:], cycle[0]], strict=True)
    return f"{cycle[0]} " + " ".join(
        f"-[{','.join(sorted(graph.kinds(source, target)))}]-> {target}" for source, target in steps
    )


def _within(graph: Graph, scc: set[int], allowed: frozenset[str]) -> Callable[[int], Iterator[int]]:
    return lambda node: (target for target in graph.targets(node, allowed) if target in scc)


def _cycle(graph: Graph, scc: set[int], allowed: frozenset[str]) -> list[int] | None:
    """Return a short cycle that uses only ``allowed`` edges, if there is one."""
    targets = _within(graph, scc, allowed)
    smaller = _components(scc, targets)
    if not smaller:
        return None
    smallest: list[int] = min(smaller, key=len)
    members = set(smallest)
    inside = _within(graph, members, allowed)
    cycles = (_shortest_cycle(inside, start) for start in sorted(members)[:STARTS_MAX])
    return min(cycles, key=len)


def _shortest_cycle(targets: Callable[[int], Iterator[int]], start: int) -> list[int]:
    """Return the shortest cycle through ``start``, which must lie on a cycle."""
    paths = (_path(targets, first, start) for first in targets(start))
    back = min((path for path in paths if path is not None), key=len)
    return [start, *back[:-1]]


def _cycle_through_one_rw(graph: Graph, scc: set[int], allowed: frozenset[str]) -> list[int] | None:
    """Return a cycle of one rw edge and a path of ``allowed`` edges from its end back to its start, if there is one."""
    targets = _within(graph, scc, allowed)
    for source in sorted(scc):
        for target in _within(graph, scc, frozenset({"rw"}))(source):
            path = _path(targets, target, source)
            if path is not None:
                return path
    return None


def _path(targets: Callable[[int], Iterator[int]], start: int, goal: int) -> list[int] | None:
    """Return the shortest path from ``start`` to ``goal``, including both, or None if there is none."""
    came_from = {start: start}
    queue = deque([start])
    while queue:
        node = queue.popleft()
        if node == goal:
            path = [node]
            while node != start:
                node = came_from[node]
                path.append(node)
            return path[::-1]
        for target in targets(node):
            if target not in came_from:
                came_from[target] = node
                queue.append(target)
    return None


def _components(nodes: Iterable[int], targets: Callable[[int], Iterator[int]]) -> list[list[int]]:
    """Return the strongly connected components of more than one node (Tarjan 1972, without recursion)."""
    index: dict[int, int] = {}
    low: dict[int, int] = {}
    stack: list[int] = []
    on_stack: set[int] = set()
    result: list[list[int]] = []

    def enter(node: int) -> tuple[int, Iterator[int]]:
        index[node] = low[node] = len(index)
        stack.append(node)
        on_stack.add(node)
        return node, targets(node)

    for root in nodes:
        if root in index:
            continue
        work = [enter(root)]
        while work:
            node, remaining = work[-1]
            for target in remaining:
                if target not in index:
                    work.append(enter(target))
                    break
                if target in on_stack:
                    low[node] = min(low[node], index[target])
            else:
                work.pop()
                if work:
                    low[work[-1][0]] = min(low[work[-1][0]], low[node])
                if low[node] == index[node]:
                    component: list[int] = []
                    while not component or component[-1] != node:
                        component.append(stack.pop())
                    on_stack.difference_update(component)
                    if len(component) > 1:
                        result.append(component)
    return result

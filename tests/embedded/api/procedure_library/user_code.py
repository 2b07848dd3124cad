"""Procedures and functions as a user would write them. The tests run them embedded and in workers."""

import ctypes
import gc
import importlib
import os
import re
import signal
import stat
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any

from samyama import Node, ProcedureContext, ProcedureError, Row, function, procedure

_LEAKED: list[bytes] = []


class Value(Row):
    value: Any


@function("user.same")
def same(value: Any) -> Any:
    return value


@function("user.scaled")
def scaled(number: float, by_factor: int = 2) -> float:
    """A number times a factor."""
    return number * by_factor


@function("user.inverse")
def inverse(number: int) -> float:
    return 1 / number


@function("user.name")
def name(node: Node) -> str | None:
    return node.get("name")


@function("user.batchSize", vectorized=True)
def batch_size(values: list[int]) -> list[int]:
    return [len(values)] * len(values)


@function("user.keyed", vectorized=True)
def keyed(values: list[int]) -> list[int]:
    return {value: -value for value in values}


@function("user.integer")
def integer(value: Any) -> int:
    return value


@function("user.process")
def process() -> int:
    return os.getpid()


@function("user.misbehave")
def misbehave(how: str, marker: str = "") -> Any:
    if marker:
        Path(marker).write_text(str(os.getpid()))
    match how:
        case "reject":
            raise ProcedureError("not today")
        case "object":
            return {"inside": [object()]}
        case "complex":
            return importlib.import_module("numpy").clongdouble(1)
        case "native loop":
            return re.fullmatch("(a+)+b", "a" * 100)
        case "crash":
            return ctypes.string_at(0)
        case "exit":
            os._exit(3)
        case "allocate":
            return len(bytearray(1 << 30))
        case "cycle":
            cycle: list[object] = [bytearray(300 << 20)]
            cycle.append(cycle)
            # This moves it to the oldest generation, which is seldom collected.
            gc.collect()
        case "large stacks":
            threading.stack_size(1 << 30)
        case "leak":
            with suppress(MemoryError):
                while True:
                    _LEAKED.append(bytes(32 << 20))
            del _LEAKED[-1]
        case "alarm":
            return signal.alarm(600)
        case "fork":
            if child := os.fork():
                os.waitpid(child, 0)
            return "parent" if child else "child"
        case "large":
            return ["x" * (1 << 20)] * 900
        case "string":
            return "x" * 30_000_000
        case "wait":
            while Path(marker).exists():
                time.sleep(0.01)


@procedure("user.read")
def read(context: ProcedureContext, query: str, given: Any = None) -> Iterator[Value]:
    for row in context.run(query, given=given):
        yield Value(*row.values())


@procedure("user.write", mode="WRITE")
def write(context: ProcedureContext, query: str) -> None:
    context.run(query)


@procedure("user.count")
def count(_: ProcedureContext) -> Iterator[Value]:
    yield from map(Value, range(1 << 62))


@procedure("user.badCleanup")
def bad_cleanup(context: ProcedureContext) -> Iterator[Value]:
    try:
        yield from count(context)
    finally:
        # A dying process closes its sockets just before it exits. This widens that window.
        for descriptor in map(int, os.listdir("/proc/self/fd")):
            with suppress(OSError):
                if descriptor > int(sys.argv[1]) and stat.S_ISSOCK(os.fstat(descriptor).st_mode):
                    os.close(descriptor)
        ctypes.PyDLL(None).sleep(2)
        os._exit(7)


@procedure("user.strength", mode="WRITE", commits=True)
def strength(context: ProcedureContext, graph_name: str) -> Iterator[Value]:
    graph = context.projection(graph_name, weight="weight")
    yield Value(graph.write("strength", graph.to_scipy().sum(axis=1)))


@procedure("user.arrays")
def arrays(context: ProcedureContext, graph_name: str, keys: list[str]) -> Iterator[Value]:
    graph = context.projection(graph_name, properties=keys)
    reloaded = context.projection(graph_name)
    yield Value(
        {"offsets": graph.offsets, "targets": graph.targets, **graph.properties}
        | {"is_shared": graph.targets.ctypes.data == reloaded.targets.ctypes.data}
        | {"is_writable": graph.targets.flags.writeable}
    )


@procedure("user.neighbors")
def neighbors(context: ProcedureContext, graph_name: str, node: Node) -> Iterator[Value]:
    graph = context.projection(graph_name, weight="w")
    ids = graph.ids[graph.to_scipy()[[graph.ids.searchsorted(node.id)]].indices]
    for row in context.run("MATCH (n) WHERE id(n) IN $ids RETURN n", ids=ids):
        yield Value(row["n"])


@procedure("user.threads")
def threads(context: ProcedureContext) -> None:
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(context.run, ["RETURN 1", "RETURN 2"]))


@procedure("user.commit", mode="WRITE", commits=True)
def commit(context: ProcedureContext, query: str) -> Iterator[Value]:
    yield Value(context.commit(query).error)

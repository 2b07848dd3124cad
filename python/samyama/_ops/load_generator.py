"""Runs a load against servers with the engine's own generator. Neo4j's driver is too slow to show a server's limits."""

import msgspec

from samyama import _core

__all__ = [
    "Generator",
    "Latency",
    "Load",
    "Random",
    "Report",
    "Sequence",
    "Text",
    "TextBytes",
    "run_load",
]


class Sequence(msgspec.Struct, frozen=True):
    """Consecutive numbers from ``start``, shared by all connections: each request takes the next one."""

    start: int = msgspec.field(name="from")


class Random(msgspec.Struct, frozen=True):
    """Random integers from ``start`` up to, but not including, ``until``."""

    start: int = msgspec.field(name="from")
    until: int


class Text(msgspec.Struct, frozen=True):
    """The same string in every request."""

    text: str


class TextBytes(msgspec.Struct, frozen=True):
    """A string of this length, the same in every request."""

    length: int


Generator = Sequence | Random | Text | TextBytes | int


class Load(msgspec.Struct, frozen=True, kw_only=True):
    """One load: the statement, the connections, and the duration.

    Each connection keeps ``depth`` requests in flight; with 1 it waits for each response before it
    sends the next request.
    """

    addresses: list[str]
    statement: str
    #: Assigned to connections round-robin, like the addresses. Empty: all use the home database.
    databases: list[str] = []
    user: str | None = None
    password: str | None = None
    #: The CA of the servers' certificates, as a PEM file. None: connections are not encrypted.
    ca_file: str | None = None
    parameters: dict[str, Generator] = {}
    connections: int = 1
    depth: int = 1
    threads: int = 1
    warmup_ms: int = 1_000
    duration_ms: int = 5_000
    requests_max: int | None = None
    read_only: bool = False
    read_level: str | None = None
    seed: int = 1


class Latency(msgspec.Struct, frozen=True):
    """Latencies in microseconds, each measured from when a request is written to the socket."""

    mean_us: float
    p50_us: int
    p90_us: int
    p99_us: int
    p999_us: int
    max_us: int


class Report(msgspec.Struct, frozen=True):
    """The results of a load, without its warm-up."""

    operations: int
    seconds: float
    per_s: float
    latency: Latency
    rows: int
    errors: dict[str, int]
    connections_lost: int
    per_second: list[int]
    cpu_us_per_operation: float


def run_load(load: Load) -> Report:
    """Run the load until it ends and return its results.

    Raises: ValueError: a value of the load is out of bounds. OSError: an address is unreachable.
    """
    document = msgspec.to_builtins(load)
    document["parameters"] = {name: _generator(value) for name, value in load.parameters.items()}
    return msgspec.json.decode(_core.load(msgspec.json.encode(document).decode()), type=Report)


def _generator(value: Generator) -> object:
    """Return the value in the form that ``crates/bolt/src/load/spec.rs`` reads."""
    match value:
        case Sequence() | Random():
            return {type(value).__name__.lower(): msgspec.to_builtins(value)}
        case Text(text):
            return {"text": text}
        case TextBytes(length):
            return {"text_bytes": length}
        case _:
            return {"integer": value}

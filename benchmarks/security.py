"""Measures the overhead of authentication, and of authentication with TLS.

The three kinds of clusters run at the same time and are measured alternately, so that machine noise affects them
equally. The load generator has a dedicated core, because clients encrypt on their own machines.
"""

import os
import statistics
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import click
import msgspec

from benchmarks.release.suite import CREATE, INDEX, NODES, PAYLOAD_BYTES, POINT_READ, READ_NODES
from samyama._ops.cluster.creation import create_cluster
from samyama._ops.load_generator import Generator, Load, Random, Sequence, TextBytes, run_load
from samyama.testing import Cluster

__all__ = ["Cost", "measure_security"]

PASSWORD = "measured with care"
KINDS = ("off", "login", "login and TLS")
CONNECTIONS = 64


class Cost(msgspec.Struct, frozen=True, kw_only=True):
    """The rate of one load for one kind of cluster, and its share of the rate without security."""

    load: str
    kind: str
    per_s: float
    share: float


def measure_security(
    directory: Path, duration_ms: int, rounds: int, on_result: Callable[[Cost], None]
) -> list[Cost]:
    """Measure single-node reads and three-node writes over 64 connections. ``on_result`` receives each result."""
    files = create_cluster(directory / "certificates", ["127.0.0.1"], 30)[0]
    # `Cluster` logs in with this password to poll node status.
    os.environ["SAMYAMA_PASSWORD"] = PASSWORD
    costs: list[Cost] = []
    *node_cpus, client_cpu = sorted(os.sched_getaffinity(0))
    if not node_cpus:
        raise RuntimeError("this needs two CPUs, one of them for the load generator")
    for name, size, prepare, load in _loads():
        with ExitStack() as stack:
            stack.enter_context(_pin_to_cpus(node_cpus))
            clusters = {}
            for kind in KINDS:
                data_directory = directory / f"{name} {kind}".replace(" ", "-")
                cluster = Cluster(
                    size, directory=data_directory, settings=_settings(kind, files, data_directory)
                )
                clusters[kind] = stack.enter_context(cluster)
            load["duration_ms"] = duration_ms
            loads = {kind: _load(kind, cluster, load, files) for kind, cluster in clusters.items()}
            for variant in loads.values():
                for statement, parameters in prepare:
                    _must_succeed(variant, statement, parameters)
            rates: dict[str, list[float]] = {kind: [] for kind in KINDS}
            stack.enter_context(_pin_to_cpus([client_cpu]))
            for _ in range(rounds):
                for kind, variant in loads.items():
                    rates[kind].append(run_load(variant).per_s)
        medians = {kind: statistics.median(samples) for kind, samples in rates.items()}
        for kind, per_s in medians.items():
            cost = Cost(load=name, kind=kind, per_s=per_s, share=per_s / medians["off"])
            on_result(cost)
            costs.append(cost)
    return costs


@contextmanager
def _pin_to_cpus(cpus: list[int]) -> Iterator[None]:
    """Pin this process to these CPUs. New threads and processes inherit the affinity."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, cpus)
    try:
        yield
    finally:
        os.sched_setaffinity(0, before)


Preparation = list[tuple[str, dict[str, Generator]]]


def _loads() -> Iterator[tuple[str, int, Preparation, dict[str, Any]]]:
    """Yield each load's name, cluster size, setup statements and definition."""
    name = {"name": TextBytes(PAYLOAD_BYTES)}
    read = {"statement": POINT_READ, "parameters": {"id": Random(0, READ_NODES)}}
    yield "reads", 1, [(INDEX, {}), (NODES, dict(name))], read
    write = {"id": Sequence(0), "age": Random(18, 90), **name}
    yield "writes", 3, [], {"statement": CREATE, "parameters": write}


def _settings(kind: str, files: Path, data_directory: Path) -> dict[str, dict[str, Any]]:
    if kind == "off":
        return {}
    data_directory.mkdir(parents=True, exist_ok=True)
    password = data_directory / "password"
    password.write_text(PASSWORD)
    password.chmod(0o600)
    settings: dict[str, dict[str, Any]] = {
        "security": {"authentication": "on", "initial_password_file": str(password)}
    }
    if "TLS" in kind:
        settings["tls"] = {
            "certificate_file": str(files / "certificate.pem"),
            "key_file": str(files / "key.pem"),
            # The probes of `Cluster` do not use TLS.
            "clients": "optional",
            "ca_file": str(files / "ca.pem"),
            "peers": "required",
        }
    return settings


def _load(kind: str, cluster: Cluster, load: dict[str, Any], files: Path) -> Load:
    return Load(
        addresses=[cluster.leader().bolt],
        user=None if kind == "off" else "neo4j",
        password=None if kind == "off" else PASSWORD,
        ca_file=str(files / "ca.pem") if "TLS" in kind else None,
        connections=CONNECTIONS,
        **load,
    )


def _must_succeed(load: Load, statement: str, parameters: dict[str, Generator]) -> None:
    once = msgspec.structs.replace(
        load, statement=statement, parameters=parameters, connections=1, requests_max=1
    )
    report = run_load(msgspec.structs.replace(once, warmup_ms=0, duration_ms=60_000))
    if report.errors:
        raise RuntimeError(f"{statement}: {report.errors}")


@click.command()
@click.option("--seconds", default=3.0, show_default=True, help="Duration of each load.")
@click.option("--rounds", default=5, show_default=True, help="Report the median of this many runs.")
def main(seconds: float, rounds: int) -> None:
    """Measure the overhead of authentication and TLS. Exits with 1 if it exceeds the limit."""
    floors = {"off": 0.0, "login": 0.95, "login and TLS": 0.85}

    def report(result: Cost) -> None:
        click.echo(
            f"{result.load}, {result.kind}: {result.per_s:,.0f}/s, "
            f"{result.share:.1%} (at least {floors[result.kind]:.0%})"
        )

    with tempfile.TemporaryDirectory(prefix="samyama-bench-") as data_directory:
        costs = measure_security(Path(data_directory), round(seconds * 1000), rounds, report)
    sys.exit(0 if all(result.share >= floors[result.kind] for result in costs) else 1)


if __name__ == "__main__":
    main()

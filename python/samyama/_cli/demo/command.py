"""``samyama demo``."""

import sys
from pathlib import Path

import click

from samyama._cli.terminal import Console
from samyama.errors import CheckFailed

__all__ = ["command"]


@click.command()
def command() -> None:
    """Demonstrate failover on a local three-node cluster.

    Kills the leader and partitions the network, checks that no write is lost, and cleans up. Needs the neo4j
    Python driver.

    \b
    Example: samyama demo
    """
    try:
        import neo4j  # noqa: F401
    except ImportError:
        raise click.UsageError("this command needs the Neo4j driver: pip install neo4j") from None
    from samyama._cli.demo.scenario import DemoFailed, run_demo
    from samyama.testing.node import StartFailed, Timeout

    console = Console() if sys.stdout.isatty() else Console(width=110)
    try:
        run_demo(console)
    except (DemoFailed, StartFailed, Timeout, TimeoutError) as error:
        raise CheckFailed(f"a check failed: {error}") from None
    program = sys.argv[0] if Path(sys.argv[0]).name == "samyama" else "samyama"
    console.print(
        f"For a graph of your own, run `{program} server`, and open http://localhost:7474 in a browser."
    )

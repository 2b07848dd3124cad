"""``samyama demo``: shows on this machine, in less than a minute, what the database promises."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from samyama._cli.output import echo
from samyama._cli.terminal import Console

__all__ = ["command"]


@click.command()
def command() -> None:
    """Start three processes, write, kill the leader, cut a node off, and show that nothing is lost.

    Removes its processes and files at the end. Needs the neo4j Python driver. Exit code 1: a
    promise was not kept.

    \b
    Example: samyama demo
    """
    try:
        import neo4j  # noqa: F401
    except ImportError:
        echo("samyama demo: it uses the official driver: pip install neo4j", err=True)
        sys.exit(2)
    from samyama._cli.demo import tell
    from samyama._cli.demo.story import Broken
    from samyama.testing.node import StartFailed, Timeout

    console = Console() if sys.stdout.isatty() else Console(width=110)
    try:
        tell(console)
    except (Broken, StartFailed, Timeout, TimeoutError) as error:
        console.print(f"[bold red]A promise was not kept:[/bold red] {error}", highlight=False)
        sys.exit(1)
    program = sys.argv[0] if Path(sys.argv[0]).name == "samyama" else "samyama"
    console.print(
        f"For a graph of your own, run `{program} server`, and open http://localhost:7474 in a browser."
    )

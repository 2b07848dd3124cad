"""The Python side of a node: procedures, administration commands, GDS, settings and metrics."""

from pathlib import Path

__all__ = ["CONSOLE"]

#: The static files of the web console.
CONSOLE = Path(__file__).with_name("console")

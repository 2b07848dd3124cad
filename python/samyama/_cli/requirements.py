"""Checks that the optional libraries of a command are installed."""

from __future__ import annotations

import importlib.util

import click

__all__ = ["require_pyarrow"]


def require_pyarrow() -> None:
    if importlib.util.find_spec("pyarrow") is None:
        raise click.UsageError("this command needs pyarrow: pip install pyarrow")

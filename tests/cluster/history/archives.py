"""Helpers that run the archiver and administration commands as processes."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import IO, Any

from tests.cluster.security.tenants import PASSWORD
from tests.support.command import samyama_command

__all__ = ["background", "run"]


def run(*arguments: object, code: int = 0, password: str = PASSWORD, user: str = "neo4j") -> str:
    """Run a command, check its exit code, and return its output."""
    result = samyama_command(*map(str, arguments), SAMYAMA_USER=user, SAMYAMA_PASSWORD=password)
    assert result.returncode == code, f"{arguments}: {result.stdout}{result.stderr}"
    return result.stdout + result.stderr


@contextmanager
def background(
    *arguments: object, out: IO[Any] | None = None, password: str = PASSWORD
) -> Iterator[subprocess.Popen[bytes]]:
    """Run a command, and kill it at the end."""
    command = [sys.executable, "-m", "samyama", *map(str, arguments)]
    environment = os.environ | {"SAMYAMA_USER": "neo4j", "SAMYAMA_PASSWORD": password}
    with subprocess.Popen(command, env=environment, stdout=out, stderr=out) as process:
        try:
            yield process
        finally:
            process.kill()

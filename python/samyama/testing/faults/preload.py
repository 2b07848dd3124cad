"""Builds the small C libraries that inject faults, and loads them into nodes with ``LD_PRELOAD``."""

import shutil
import subprocess
from pathlib import Path

from samyama.testing.node import Node

__all__ = ["has_compiler", "preload", "unload"]

_COMPILERS = ("cc", "gcc", "clang")


def _compiler() -> str | None:
    return next((found for name in _COMPILERS if (found := shutil.which(name))), None)


def has_compiler() -> bool:
    """Return True if there is a C compiler."""
    return _compiler() is not None


def preload(node: Node, name: str) -> None:
    """Load the library whose source is ``NAME.c`` from the node's next start."""
    library, source = node.directory / f"{name}.so", Path(__file__).with_name(f"{name}.c")
    if not library.exists():
        compiler = _compiler()
        assert compiler is not None, "a C compiler is needed: " + ", ".join(_COMPILERS)
        subprocess.run(
            [compiler, "-shared", "-fPIC", "-O1", "-o", library, source, "-ldl"], check=True
        )
    unload(node, name)
    node.environment["LD_PRELOAD"] += f" {library}"


def unload(node: Node, name: str) -> None:
    libraries = node.environment.get("LD_PRELOAD", "").split()
    node.environment["LD_PRELOAD"] = " ".join(path for path in libraries if Path(path).stem != name)

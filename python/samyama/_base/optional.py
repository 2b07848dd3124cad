"""Imports optional dependencies on first use."""

import importlib
from typing import Any

__all__ = ["install_hint", "require"]


def install_hint(extra: str) -> str:
    """The package is not on PyPI yet, so its name would find nothing there, or another project."""
    return f"run `pip install '.[{extra}]'` in a clone of Samyama's repository"


def require(module: str, extra: str) -> Any:
    """Import an optional library.

    Raises: ImportError: it is not installed; the message says how to install it.
    """
    try:
        return importlib.import_module(module)
    except ImportError as error:
        raise ImportError(
            f"this needs {module}, which is not installed: {install_hint(extra)}"
        ) from error

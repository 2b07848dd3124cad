"""Where the repository is, so that tests need not count the folders above them."""

from pathlib import Path

__all__ = ["ROOT"]

ROOT = Path(__file__).resolve().parents[2]

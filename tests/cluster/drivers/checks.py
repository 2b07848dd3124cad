"""Shared helpers for the driver scripts. Imports nothing but the standard library."""

import json
import time
import traceback
from collections.abc import Callable, Mapping
from typing import Any

__all__ = ["expect_error", "run"]


def expect_error(kind: type[Exception], work: Callable[[], Any]) -> Any:
    """The error that ``work`` raises, which must be of this kind."""
    try:
        result = work()
    except kind as error:
        return error
    raise AssertionError(f"expected {kind.__name__}, got {result!r}")


def run(driver: str, checks: Mapping[str, Callable[..., None]], *arguments: Any) -> int:
    """Run all checks, and print a line of JSON about each. Returns how many failed."""
    failed = 0
    print(json.dumps({"driver": driver, "checks": list(checks)}))
    for name, function in checks.items():
        started = time.monotonic()
        try:
            function(*arguments)
        except Exception:
            failed += 1
            print(json.dumps({"check": name, "error": traceback.format_exc(limit=-3)}))
        else:
            seconds = round(time.monotonic() - started, 2)
            print(json.dumps({"check": name, "error": None, "seconds": seconds}))
    return failed

"""Runs the scripts in this directory with the official drivers, and checks their output.

``make long NAME=drivers`` fetches all drivers and fails if one is unavailable. In other runs, a test of a driver
that cannot be fetched is skipped, and the report says why.
"""

import fcntl
import json
import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest
from tests.cluster.drivers.installed import (
    CACHE,
    GO,
    JAVA,
    JAVASCRIPT,
    PYTHON,
    FetchError,
    browser,
    go_program,
    java_command,
    javascript_driver,
    python_driver,
)

__all__ = ["DRIVERS", "HERE", "fetch_or_skip", "in_browser", "check_output", "run"]

HERE = Path(__file__).resolve().parent
#: Runs a script with these arguments.
Command = Callable[..., "subprocess.CompletedProcess[str]"]


def python(version: str, script: str) -> Command:
    environment = python_driver(version)
    file = HERE / f"{script}.py"
    return lambda *arguments: run([sys.executable, str(file), *arguments], env=environment)


def javascript(script: str) -> Command:
    directory = javascript_driver()
    file = HERE / f"{script}.mjs"
    return lambda *arguments: run(["node", str(file), *arguments], cwd=directory)


def in_browser(script: str) -> Command:
    """The browser build of the JavaScript driver."""
    directory, environment = browser()
    command = ["node", str(HERE / "browser.mjs"), script]
    return lambda *arguments: run([*command, *arguments], cwd=directory, env=environment)


def go(script: str) -> Command:
    program = go_program(HERE / f"{script}.go")
    return lambda *arguments: run([str(program), *arguments])


def java(script: str) -> Command:
    command = java_command(HERE / f"{script.title().replace('_', '')}.java")
    return lambda *arguments: run([*command, *arguments])


def run(command: list[str], **options: object) -> subprocess.CompletedProcess[str]:
    return subprocess.run(  # type: ignore[call-overload, no-any-return]
        command, capture_output=True, text=True, timeout=240, check=False, **options
    )


DRIVERS: dict[str, Callable[[str], Command]] = {
    **{
        f"python-{version}": lambda script, version=version: python(version, script)  # type: ignore[misc]
        for version in PYTHON
    },
    f"javascript-{JAVASCRIPT}": javascript,
    f"browser-{JAVASCRIPT}": in_browser,
    f"java-{JAVA}": java,
    f"go-{GO}": go,
}


def fetch_or_skip[T](fetch: Callable[..., T], *arguments: str) -> T:
    """Return the result of ``fetch``, or skip the test if it fails."""
    CACHE.mkdir(parents=True, exist_ok=True)
    try:
        # Several workers can want the same driver at the same time.
        with (CACHE / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            return fetch(*arguments)
    except FetchError as error:
        if os.environ.get("SAMYAMA_DRIVERS") == "required":
            raise
        pytest.skip(f"not run: {error}")


def check_output(name: str, completed: subprocess.CompletedProcess[str]) -> None:
    """Check that the named driver ran all checks in its script, and that none failed."""
    lines = [json.loads(line) for line in completed.stdout.splitlines() if line.startswith("{")]
    assert lines, f"the script printed nothing: {completed.stderr}"
    plan, results = lines[0], lines[1:]
    print(f"{plan['driver']}: {len(results)} checks")
    assert plan["driver"].endswith(name.rsplit("-", 1)[1].removeprefix("v")), plan["driver"]
    assert [result["check"] for result in results] == plan["checks"], (
        f"the script aborted: {completed.stderr}"
    )
    failed = [f"{result['check']}: {result['error']}" for result in results if result["error"]]
    assert not failed, "\n".join(failed)
    assert completed.returncode == 0

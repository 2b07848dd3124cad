"""Lists and runs the entries of ``suites.toml``, for ``make long`` and ``make bench``.

It uses only the standard library, so that it can list suites and reject bad arguments before anything is built.
"""

import argparse
import json
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from string import Template

__all__ = ["SUITES", "Suite", "nightly", "resolve"]


@dataclass(frozen=True)
class Suite:
    about: str
    needs: list[str]
    run: list[str]
    defaults: dict[str, object]
    smoke: dict[str, object]


def _load() -> dict[str, dict[str, Suite]]:
    table = tomllib.loads(Path(__file__).with_suffix(".toml").read_text("utf-8"))
    return {
        kind: {
            name: Suite(
                row["about"],
                row.get("needs", []),
                row["run"],
                row.get("with", {}),
                row.get("smoke", {}),
            )
            for name, row in rows.items()
        }
        for kind, rows in table.items()
    }


SUITES = _load()


def resolve(kind: str, variables: Mapping[str, str]) -> tuple[Suite, list[str]]:
    """Return the suite that ``NAME`` selects, and its commands.

    Raises: ValueError: the name or a variable is unknown.
    """
    values = dict(variables)
    name, smoke = values.pop("NAME", ""), values.pop("SMOKE", "0")
    if name not in SUITES[kind]:
        raise ValueError(f"unknown NAME {name!r}; `make {kind}` lists the names")
    if smoke not in ("0", "1"):
        raise ValueError(f"SMOKE: expected 0 or 1, got {smoke!r}")
    suite = SUITES[kind][name]
    if unknown := sorted(values.keys() - suite.defaults.keys()):
        raise ValueError(
            f"{name} has no variable {unknown[0]}; it accepts {', '.join(['SMOKE', *suite.defaults])}"
        )
    merged = suite.defaults | (suite.smoke if smoke == "1" else {}) | values
    return suite, [Template(command).safe_substitute(merged).rstrip() for command in suite.run]


def nightly(run_number: int) -> Iterator[str]:
    """Yield the arguments of ``make`` for each nightly job: all long suites, and a smoke run of each benchmark."""
    for name, suite in SUITES["long"].items():
        # A suite counts up from its seed, so the seeds of two nights must be far apart.
        seed = f" SEED={run_number * 1_000_000}" if "SEED" in suite.defaults else ""
        yield f"long NAME={name}{seed}"
    for name in SUITES["bench"]:
        yield f"bench NAME={name} SMOKE=1"


def _list(kind: str) -> None:
    print(f"Usage: make {kind} NAME=<name> [SMOKE=1] [VARIABLE=value ...]\n")
    for name, suite in SUITES[kind].items():
        variables = " ".join(f"{key}={value}" for key, value in suite.defaults.items())
        print(f"  {name:22} {suite.about}" + (f" [{variables}]" if variables else ""))


def _run(kind: str, variables: Mapping[str, str], *, check_only: bool) -> None:
    try:
        suite, commands = resolve(kind, variables)
    except ValueError as error:
        sys.exit(str(error))
    if missing := [program for program in suite.needs if not shutil.which(program)]:
        sys.exit(f"{variables['NAME']} needs {', '.join(missing)} on the PATH")
    if check_only:
        return
    for command in commands:
        print(f"$ {command}", flush=True)
        if code := subprocess.run(command, shell=True).returncode:
            sys.exit(code)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    kinds = parser.add_subparsers(dest="kind", required=True)
    kinds.add_parser("nightly", help="print the job matrix").add_argument("run_number", type=int)
    for kind in SUITES:
        command = kinds.add_parser(kind)
        command.add_argument("variables", nargs="*", metavar="VARIABLE=value")
        command.add_argument("--check", action="store_true", help="only validate the arguments")
    options = parser.parse_args()
    if options.kind == "nightly":
        print(json.dumps(list(nightly(options.run_number))))
    elif options.variables:
        variables = dict(word.partition("=")[::2] for word in options.variables)
        _run(options.kind, variables, check_only=options.check)
    else:
        _list(options.kind)


if __name__ == "__main__":
    main()

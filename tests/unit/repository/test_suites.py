"""The table of long suites and benchmarks agrees with the code, the documentation and the nightly workflow."""

import re
import shlex
import subprocess

import pytest
from tests.support.paths import ROOT
from tools.structure import tracked_files
from tools.suites import SUITES, nightly, resolve


def commands_of(arguments: str) -> list[str]:
    kind, *words = shlex.split(arguments)
    return resolve(kind, dict(word.split("=", 1) for word in words))[1]


def test_every_command_names_files_that_exist() -> None:
    commands = " ".join(command for job in nightly(1) for command in commands_of(job))
    modules = [ROOT / name.replace(".", "/") for name in re.findall(r"python -m (\S+)", commands)]
    files = [path / "__main__.py" if path.is_dir() else path.with_suffix(".py") for path in modules]
    files += [ROOT / name for name in re.findall(r"\b(?:tests|tools)/\S+", commands)]
    assert [file for file in files if not file.exists()] == []


def test_a_suite_runs_every_long_test() -> None:
    commands = " ".join(command for job in nightly(1) for command in commands_of(job))
    # The main module of the Spark suite runs pytest itself.
    names = ["tests/cluster/tables/spark", *re.findall(r"\btests/\S+", commands)]
    for path in tracked_files(".py"):
        if re.search(r"pytest\.mark\.long\b", path.read_text("utf-8")):
            assert any(path.is_relative_to(ROOT / name) for name in names), path


def test_no_variable_is_ignored_or_undefined() -> None:
    from_make = {"CRATES", "FEATURES", "PYTHONPATH"}
    for name, suite in (entry for suites in SUITES.values() for entry in suites.items()):
        used = set(re.findall(r"\$(\w+)", " ".join(suite.run))) - from_make
        assert suite.smoke.keys() <= suite.defaults.keys() == used, name


@pytest.mark.parametrize("name", ["campaign", "chaos", "interleavings", "simulation"])
def test_each_night_has_new_seeds(name: str) -> None:
    first, second = (
        commands_of(job) for night in (1, 2) for job in nightly(night) if f"NAME={name}" in job
    )
    assert first != second


def test_make_rejects_an_unknown_variable_before_it_builds() -> None:
    command = ["make", "long", "NAME=tck", "ARGS=--name 'a|b'", "MINUTES=1"]
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    assert result.returncode != 0
    assert "tck has no variable MINUTES" in result.stderr


def test_documented_make_commands_exist() -> None:
    targets = re.findall(r"(?m)^([\w-]+):", (ROOT / "Makefile").read_text("utf-8"))
    pattern = r"(?m)(?:^|`|run: )make ([a-z][\w-]*)((?: [A-Z_]+=[^`\n#]*)?)(?=`|$| *#)"
    for path in tracked_files(".md", ".py", ".rs", ".yml"):
        for target, variables in re.findall(pattern, path.read_text("utf-8")):
            assert target in targets, path
            if target in SUITES and variables and "<" not in variables:
                commands_of(target + variables)

"""Scenario tests for ``samyama log`` and ``samyama snapshot``: corrupt a data directory and check the output.

A scenario is a Markdown file in ``scenarios``. Each ``console`` block starts with a fresh copy of ``small.zip``
(:mod:`tests.cluster.log.scenario_directory`). A line ``$ samyama ...`` is a command; others that begin with ``$``
corrupt files: ``flip FILE OFFSET BIT``, ``clear FILE FROM TO`` (zeros), ``cut FILE LENGTH``, ``remove FILE``,
``copy FILE TO``. A command is followed by its output, and ``exit N`` if N is not 0. ``--update`` regenerates the
output.
"""

import re
import shlex
import shutil
import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner
from tests.support import markdown
from tests.support.markdown import Block

import samyama
from samyama._cli.root import main

SCENARIOS = Path(__file__).with_name("scenarios")


def corrupt(directory: Path, tokens: list[str]) -> None:
    """Apply one corruption directive."""
    verb, file, numbers = tokens[0], directory / tokens[1], tokens[2:]
    data = bytearray(file.read_bytes())
    match verb:
        case "flip":
            data[int(numbers[0])] ^= 1 << int(numbers[1])
        case "clear":
            start, end = map(int, numbers)
            data[start:end] = bytes(end - start)
        case "cut":
            del data[int(numbers[0]) :]
        case "remove":
            file.unlink()
            return
        case "copy":
            shutil.copy(file, directory / numbers[0])
            return
        case _:
            raise AssertionError(f"no such verb: {verb}")
    file.write_bytes(data)


def command_output(directory: Path, tokens: list[str]) -> Iterator[str]:
    """Return a command's output lines, without the directory name."""
    arguments = [str(directory / word) if word == "data" else word for word in tokens]
    arguments = [re.sub(r"^data(?=/)", str(directory / "data"), word) for word in arguments]
    result = CliRunner().invoke(main, arguments)
    for line in result.output.replace(f"{directory}/", "").splitlines():
        yield line.rstrip()
    if result.exit_code:
        yield f"exit {result.exit_code}"


def run_block(block: str, directory: Path) -> str:
    """Run a block and return it with its actual output. ``directory`` contains ``data``."""
    lines = []
    for line in block.splitlines():
        if not line.startswith("$ "):
            continue
        lines.append(line)
        tokens = shlex.split(line[2:])
        if tokens[0] == "samyama":
            lines.extend(command_output(directory, tokens[1:]))
        else:
            corrupt(directory, tokens)
    return "".join(f"{line}\n" for line in lines)


@pytest.mark.parametrize("scenario", sorted(SCENARIOS.glob("*.md")), ids=lambda file: file.stem)
def test_scenario(scenario: Path, tmp_path: Path, update: bool) -> None:
    def replay(block: Block) -> list[Block]:
        directory = tmp_path / str(block.line)
        with zipfile.ZipFile(SCENARIOS / "small.zip") as archive:
            archive.extractall(directory / "data")
        return [Block("console", run_block(block.text, directory))]

    markdown.compare(scenario, markdown.with_results(scenario, [], replay), update)


def test_the_log_of_system_is_shown_without_passwords_even_if_there_is_no_neo4j(
    tmp_path: Path,
) -> None:
    with samyama.open(tmp_path / "data") as database:
        database.execute_query("CREATE USER alice SET PASSWORD 'the first one'")
        database.execute_query("ALTER USER alice SET PASSWORD 'the second one'")
        database.execute_query("DROP DATABASE neo4j")
    for options in (["--effects"], ["--json", "--database", "system"]):
        output = "".join(command_output(tmp_path, ["log", "show", "data", *options]))
        assert ("alice" in output, output.count("(hidden)"), "argon2" in output) == (True, 2, False)

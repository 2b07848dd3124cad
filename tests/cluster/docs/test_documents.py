"""Runs every code block in the user documentation and checks its output."""

import doctest
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tomllib
import traceback
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import click
import pytest
from tests.cluster.docs.documents import PORTS, Block, Page, commands
from tests.support.paths import ROOT

import samyama
from samyama._cli import main
from samyama._engine.config import load
from samyama._engine.config.schema import Settings
from samyama.testing import Cluster

FOLDERS = ("tutorial", "howto", "concepts", "reference", "operations")
PATHS = [
    ROOT / "README.md",
    *sorted((ROOT / "docs").glob("*.md")),
    *(path for folder in FOLDERS for path in sorted((ROOT / "docs" / folder).rglob("*.md"))),
    *sorted((ROOT / "examples").glob("*/README.md")),
]
LANGUAGES = {"python", "console", "cypher", "toml", "json", "sh", "text", "yaml", "mermaid", ""}
#: One command downloads an embedding model.
COMMAND_TIMEOUT_S = 400


class PageRunner:
    """Runs the blocks of a page in an empty directory."""

    def __init__(self, page: Page, directory: Path, addresses: dict[str, str]) -> None:
        self.page = page
        self.directory = directory
        self.addresses = addresses
        self.namespace: dict[str, Any] = {"__name__": "__main__"}
        self._database: samyama.Database | None = None

    def substitute(self, text: str) -> str:
        for documented, real in self.addresses.items():
            text = text.replace(documented, real)
        return text

    def defaults(self) -> dict[str, str]:
        """Commands without an address go to the first node."""
        bolt, http = (self.addresses.get(f"127.0.0.1:{port}") for port in PORTS[0])
        return {"SAMYAMA_URI": f"bolt://{bolt}", "SAMYAMA_HTTP": str(http)} if bolt else {}

    def restore(self, text: str) -> str:
        for documented, real in self.addresses.items():
            text = text.replace(real, documented)
        return text

    def close(self) -> None:
        if self._database is not None:
            self._database.close()

    def run_block(self, block: Block) -> None:
        if block.file is not None:
            (self.directory / block.file).write_text(self.substitute(block.text), "utf-8")
            return
        getattr(self, f"_{block.language or 'text'}", lambda _: None)(block)

    def location(self, line: int) -> str:
        return f"{self.page.path.relative_to(ROOT)}:{line}"

    def _python(self, block: Block) -> None:
        if block.text.lstrip().startswith(">>>"):
            return  # A docstring example, which is tested in its own module.
        # Lines are counted as in the page, so that a traceback points into it.
        source = "\n" * (block.line - 1) + self.substitute(block.text)
        try:
            exec(compile(source, str(self.page.path), "exec"), self.namespace)
        except Exception:
            pytest.fail(f"{self.location(block.line)}\n{traceback.format_exc()}")

    def _console(self, block: Block) -> None:
        for command in commands(block):
            result = subprocess.run(
                ["bash", "-c", self.substitute(command.line)],
                cwd=self.directory,
                env=environment() | self.defaults(),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
                timeout=COMMAND_TIMEOUT_S,
            )
            # Only a slow machine prints progress lines.
            output = re.sub(r"(?m)^\[\d+ s\] .*\n", "", self.restore(result.stdout))
            assert result.returncode == command.exit_code, (
                f"{self.location(command.line_number)}: $ {command.line}\nexit code {result.returncode}:\n{output}"
            )
            if command.expected.strip():
                options = doctest.ELLIPSIS | doctest.NORMALIZE_WHITESPACE
                checker = doctest.OutputChecker()
                assert checker.check_output(command.expected + "\n", output + "\n", options), (
                    f"{self.location(command.line_number)}: $ {command.line}\n"
                    f"prints\n{output}\ninstead of\n{command.expected}"
                )

    def _cypher(self, block: Block) -> None:
        if self._database is None:
            self._database = samyama.open()
        for statement in block.text.split(";\n"):
            if re.sub(r"//.*", "", statement).strip():
                try:
                    self._database.execute(statement).consume()
                except samyama.SamyamaError as error:
                    pytest.fail(f"{self.location(block.line)}: {error}")

    def _toml(self, block: Block) -> None:
        document = tomllib.loads(block.text)
        if set(document) & set(Settings.__struct_fields__):
            file = self.directory / "page.toml"
            file.write_text(block.text, "utf-8")
            load(file, environment={})

    def _json(self, block: Block) -> None:
        json.loads(block.text)

    def _sh(self, block: Block) -> None:
        for line in block.text.replace("\\\n", " ").splitlines():
            arguments = shlex.split(line, comments=True)
            # Ignore shell syntax such as pipes and redirections.
            end = next(
                (i for i, word in enumerate(arguments) if word in ("|", ">", "<", "&&")), None
            )
            arguments = arguments[:end]
            while arguments and ("=" in arguments[0] or arguments[0] == "sudo"):
                arguments = arguments[1:]
            if arguments[:1] == ["samyama"]:
                try:
                    check_usage(arguments[1:])
                except click.ClickException as error:
                    pytest.fail(f"{self.location(block.line)}: {line}: {error.format_message()}")


def check_usage(arguments: list[str]) -> None:
    """Raises: click.ClickException: there is no such command, option or argument."""
    command: click.Command = main
    context: click.Context | None = None
    name = "samyama"
    while True:
        try:
            context = command.make_context(name, list(arguments), parent=context)
        except click.exceptions.Exit:
            return  # --help and --version exit here.
        except click.BadParameter as error:
            if "does not exist" in error.format_message():
                return  # A file that the user would supply.
            raise
        if not isinstance(command, click.Group):
            return
        rest = [*context._protected_args, *context.args]
        if not rest:
            return
        subcommand, inner, arguments = command.resolve_command(context, rest)
        assert inner is not None, "an unknown command is a usage error"
        name, command = str(subcommand), inner


def environment() -> dict[str, str]:
    inherited = {k: v for k, v in os.environ.items() if not k.startswith("SAMYAMA_")}
    inherited["PATH"] = os.pathsep.join(
        [str(Path(sys.executable).parent), inherited.get("PATH", "")]
    )
    return {**inherited, "COLUMNS": "80", "NO_COLOR": "1", "TERM": "dumb"}


@pytest.fixture
def runner(page: Page, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[PageRunner]:
    monkeypatch.chdir(tmp_path)
    if page.path.is_relative_to(ROOT / "examples"):
        # The commands of an example run in a copy of its folder, without the output of earlier runs.
        output = shutil.ignore_patterns("world", "__pycache__")
        shutil.copytree(page.path.parent, tmp_path, ignore=output, dirs_exist_ok=True)
    addresses: dict[str, str] = {}
    if page.needs is None:
        page_runner = PageRunner(page, tmp_path, addresses)
        yield page_runner
        page_runner.close()
        return
    with Cluster(3 if page.needs == "cluster" else 1) as cluster:
        for node, (bolt, http) in zip(cluster, PORTS, strict=False):
            addresses |= {f"127.0.0.1:{bolt}": node.bolt, f"127.0.0.1:{http}": node.http}
        page_runner = PageRunner(page, tmp_path, addresses)
        yield page_runner
        page_runner.close()


@pytest.mark.parametrize(
    "page", [Page.read(path) for path in PATHS], ids=lambda page: str(page.path.relative_to(ROOT))
)
def test_page_examples_work(page: Page, runner: PageRunner) -> None:
    if page.path.parent == ROOT / "examples/retrieval" and sys.version_info >= (3, 15):
        pytest.skip("onnxruntime has no wheel for this version of Python")
    if page.run_by is not None:
        assert page.path.name in (ROOT / page.run_by).read_text("utf-8")
        return
    for block in page.blocks:
        assert block.language in LANGUAGES, f"{runner.location(block.line)}: {block.language}"
        if block.skip_reason is None:
            runner.run_block(block)


def test_an_invalid_documented_command_is_detected() -> None:
    for arguments in (
        ["clutser", "status"],
        ["cluster", "status", "--jsn"],
        ["config", "show", "x"],
    ):
        with pytest.raises(click.ClickException):
            check_usage(arguments)
    check_usage(["cluster", "status", "--json", "127.0.0.1:7474"])


def test_the_examples_in_recipes_are_lines_of_the_files_that_they_name() -> None:
    """A recipe in docs/contributing.md names a file and shows a line of it. Both go stale when the code changes."""

    def normalize(text: str) -> str:
        """Formatters break long lines, and add a comma at the end of each list."""
        return re.sub(r",(?=[)\]}])", "", re.sub(r"\s", "", text))

    page = (ROOT / "docs/contributing.md").read_text("utf-8")
    steps = re.split(r"^(?=\d+\. |#)", page, flags=re.MULTILINE)
    examples = [
        (re.findall(r"`((?:\w+/)+[\w.]+)`", before), text)
        for step in steps
        for before, text in re.findall(r"(.*?)```text\n(.*?)```", step, re.DOTALL)
    ]
    assert len(examples) > 20
    stale = []
    for paths, text in examples:
        assert paths, f"the recipe names no file with {text.strip()}"
        code = "".join(
            normalize((ROOT / path).read_text("utf-8"))
            for path in paths
            if not (ROOT / path).is_dir()
        )
        lines = [line.strip() for line in text.splitlines()]
        stale += [
            f"{line} is not in {paths}" for line in lines if normalize(line).rstrip(",") not in code
        ]
    assert not stale, "docs/contributing.md shows lines that the code does not have:\n" + "\n".join(
        stale
    )

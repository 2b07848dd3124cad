"""Runs an application against one server: its own tests, or a script of ours that uses it."""

import json
import os
import shutil
import signal
import subprocess
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from xml.etree import ElementTree

from tests.long.libraries import packages
from tests.long.libraries.servers import PASSWORD, Server
from tests.long.libraries.verdict import Outcome, Outcomes

__all__ = ["SCRIPTS", "Application", "UpstreamTests", "Script", "python_script"]

SCRIPTS = Path(__file__).with_name("scripts")
_TIMEOUT_S = 3600
#: Every application gets these. Their values are templates for :meth:`Server.fill`.
_VARIABLES = {
    "NEO4J_URI": "{uri}",
    "NEO4J_USER": "{user}",
    "NEO4J_USERNAME": "{user}",
    "NEO4J_PASSWORD": "{password}",
    "DO_NOT_TRACK": "1",
    # Large packages take many seconds to import if they are compiled each time.
    "PYTHONDONTWRITEBYTECODE": "",
    "PYTHONHASHSEED": "0",
    # The tests import each other from the working directory.
    "PYTHONPATH": ".",
}


@dataclass(frozen=True)
class UpstreamTests:
    """Tests from the application's source distribution.

    ``files`` are copied out of it, so that the tests import the installed package. ``arguments`` are for pytest.
    """

    files: tuple[str, ...]
    arguments: tuple[str, ...]

    def run(self, application: Application, server: Server, directory: Path) -> Outcomes:
        sources = packages.sources(
            application.directory / "sources", application.package, application.version
        )
        for name in self.files:
            copy = shutil.copytree if (sources / name).is_dir() else shutil.copy
            copy(sources / name, directory / Path(name).name)
        # Without this file, pytest finds the configuration of this repository further up.
        (directory / "pytest.ini").write_text("[pytest]\nasyncio_mode = auto\n", "utf-8")
        options = ("-q", "-W", "ignore", "-c", "pytest.ini", "--junit-xml", "report.xml")
        pytest = str(application.programs() / "pytest")
        _execute([pytest, *options, *self.arguments], application, server, directory)
        if not (directory / "report.xml").exists():
            return {" ".join(self.arguments): Outcome("pytest wrote no report")}
        outcomes = {}
        for case in ElementTree.parse(directory / "report.xml").iter("testcase"):
            faults = [child for child in case if child.tag in ("failure", "error", "skipped")]
            error = f"{faults[0].tag}: {faults[0].get('message')}" if faults else None
            outcomes[f"{case.get('classname')}::{case.get('name')}"] = Outcome(error)
        return outcomes


@dataclass(frozen=True)
class Script:
    """A program that writes a line of JSON to ``steps.jsonl`` for each step: its name, and a result or an error.

    ``command`` installs what the program needs, and returns its command line.
    """

    command: Callable[[Application], Sequence[str]]

    def run(self, application: Application, server: Server, directory: Path) -> Outcomes:
        (directory / "steps.jsonl").touch()
        code = _execute(self.command(application), application, server, directory)
        steps = map(json.loads, (directory / "steps.jsonl").read_text("utf-8").splitlines())
        outcomes = {step["step"]: Outcome(step.get("error"), step.get("result")) for step in steps}
        return outcomes | {"the script ends": Outcome(f"exit code {code}" if code else None)}


def python_script(name: str) -> Script:
    """A script that runs in the environment of its application."""
    return Script(lambda application: [str(application.programs() / "python"), str(SCRIPTS / name)])


@dataclass(frozen=True)
class Application:
    """An application in a pinned version.

    Attributes:
        name: Selects it on the command line.
        package: Its name in its registry.
        parts: They run sequentially against the same server.
        passes_min: The number of tests and steps that pass on Neo4j. Fewer mean that the installation is broken.
        extras: The optional parts of the package, for one from PyPI.
        needs: Further packages from PyPI.
        variables: For its environment. The values are templates for :meth:`Server.fill`.
        folders: Further variables, which name folders of its Python environment by patterns.
        port: The port that its tests assume, if any.
        python: The versions of Python that it needs, if the running one may be too old.
    """

    name: str
    package: str
    version: str
    parts: tuple[UpstreamTests | Script, ...]
    passes_min: int
    extras: str = ""
    needs: tuple[str, ...] = ()
    variables: Mapping[str, str] = field(default_factory=dict)
    folders: Mapping[str, str] = field(default_factory=dict)
    port: int | None = None
    password: str = PASSWORD
    python: str | None = None

    @property
    def directory(self) -> Path:
        return packages.CACHE / f"{self.name}-{self.version}"

    def programs(self) -> Path:
        """The folder with the programs of its Python environment. Raises: FetchError."""
        requirements = (f"{self.package}{self.extras}=={self.version}", *self.needs)
        return packages.environment(self.directory / "environment", requirements, self.python)

    def run(self, server: Server, directory: Path) -> Outcomes:
        """Run all parts. Each leaves its ``output.txt`` in a numbered folder of ``directory``."""
        shutil.rmtree(directory, ignore_errors=True)
        outcomes: Outcomes = {}
        for number, part in enumerate(self.parts, 1):
            (directory / str(number)).mkdir(parents=True)
            outcomes |= part.run(self, server, directory / str(number))
        return outcomes


def _execute(
    command: Sequence[str], application: Application, server: Server, directory: Path
) -> int:
    """Run a command, kill all processes that it leaves behind, and return its exit code."""
    templates = {**_VARIABLES, **application.variables}
    variables = {name: server.fill(value) for name, value in templates.items()}
    for name, pattern in application.folders.items():
        variables[name] = str(next(application.programs().parent.glob(pattern)))
    with (directory / "output.txt").open("w") as output:
        process = subprocess.Popen(
            command,
            cwd=directory,
            env=os.environ | variables,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
        )
    try:
        return process.wait(_TIMEOUT_S)
    finally:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()

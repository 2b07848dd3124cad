"""Loads the TCK scenarios, expanding outlines and prepending backgrounds."""

import fcntl
import hashlib
import io
import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from urllib.request import urlopen
from zipfile import ZipFile

from gherkin.parser import Parser
from gherkin.pickles.compiler import Compiler
from tests.support.paths import ROOT

__all__ = ["Scenario", "Step", "Suite", "SuiteMissing", "find_suite"]

SUITE_SIZE = 3_897
#: The newest release on Maven Central. It has the same scenarios as the tag 2024.3.
MAVEN_VERSION = "1.0.0-M23"
_URL = f"https://repo.maven.apache.org/maven2/org/opencypher/tck/{MAVEN_VERSION}/tck-{MAVEN_VERSION}.jar"
_SHA256 = "7edc3f7b1fb612feac47285157d67345a2dfaa2791ad83b6ba1699c7f4635a21"


class SuiteMissing(Exception):
    """The TCK files were not found."""


@dataclass(frozen=True, slots=True)
class Step:
    """A Gherkin step with its doc string or table."""

    sentence: str
    text: str | None
    rows: tuple[tuple[str, ...], ...]


@dataclass(frozen=True, slots=True)
class Scenario:
    """``ordinal``: its 1-based position in its file; names and numbers in names are not unique in the suite."""

    folder: str
    file: str
    ordinal: int
    name: str
    ignored: bool
    steps: tuple[Step, ...]

    @property
    def id(self) -> str:
        return f"{self.folder}/{self.file}#{self.ordinal}"

    def __str__(self) -> str:
        return f"{self.id} {self.name}"


@dataclass(frozen=True, slots=True)
class Suite:
    """The directory that holds ``features`` and ``graphs``."""

    directory: Path

    def scenarios(self, folder: str = "", name: str = "") -> Iterator[Scenario]:
        """Return the scenarios in order, filtered by path prefix (``folder``) and by id or name substring."""
        features = self.directory / "features"
        for path in sorted(features.rglob("*.feature")):
            relative_path = path.relative_to(features).with_suffix("")
            if relative_path.as_posix().startswith(folder):
                for scenario in _read(path, relative_path):
                    if name.lower() in str(scenario).lower():
                        yield scenario

    def graph(self, name: str) -> str:
        """The statements that make one of the named graphs."""
        return (self.directory / "graphs" / name / f"{name}.cypher").read_text("utf-8")


def find_suite() -> Suite:
    """Return the suite in the directory ``SAMYAMA_TCK``, or else download it on first use.

    Raises: SuiteMissing: neither is available.
    """
    if configured := os.environ.get("SAMYAMA_TCK"):
        if not Path(configured, "features").is_dir():
            raise SuiteMissing(f"SAMYAMA_TCK: {configured} has no `features` directory")
        return Suite(Path(configured))
    try:
        return Suite(_download())
    except OSError as error:
        raise SuiteMissing(
            f"could not download {_URL} ({error}); set SAMYAMA_TCK to a directory with its contents"
        ) from None


def _download() -> Path:
    cache = ROOT / "target" / f"opencypher-tck-{MAVEN_VERSION}"
    cache.mkdir(parents=True, exist_ok=True)
    # All pytest workers get here at the same time.
    with (cache / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (cache / "suite").is_dir():
            with urlopen(_URL, timeout=180) as response:
                content = response.read()
            if hashlib.sha256(content).hexdigest() != _SHA256:
                raise OSError("checksum mismatch")
            with ZipFile(io.BytesIO(content)) as jar:
                names = [
                    name for name in jar.namelist() if name.startswith(("features/", "graphs/"))
                ]
                jar.extractall(cache / "unpacking", names)
            (cache / "unpacking").rename(cache / "suite")
    return cache / "suite"


def _read(path: Path, relative_path: Path) -> Iterator[Scenario]:
    document = Parser().parse(path.read_text("utf-8"))
    document["uri"] = str(path)
    for ordinal, pickle in enumerate(Compiler().compile(document), 1):
        steps = []
        for step in pickle["steps"]:
            argument = step.get("argument", {})
            rows = argument.get("dataTable", {}).get("rows", [])
            steps.append(
                Step(
                    step["text"],
                    argument.get("docString", {}).get("content"),
                    tuple(tuple(cell["value"] for cell in row["cells"]) for row in rows),
                )
            )
        yield Scenario(
            folder=relative_path.parent.as_posix(),
            file=relative_path.name,
            ordinal=ordinal,
            name=pickle["name"],
            ignored=any(tag["name"] == "@ignore" for tag in pickle["tags"]),
            steps=tuple(steps),
        )

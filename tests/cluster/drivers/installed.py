"""The official drivers and Neo4j's shell in pinned versions, fetched once into ``target/drivers``."""

import os
import shutil
import subprocess
import sys
from pathlib import Path
from zipfile import ZipFile

from tests.support.paths import ROOT

__all__ = [
    "CYPHER_SHELL",
    "GDS_CLIENTS",
    "GO",
    "JAVA",
    "JAVASCRIPT",
    "NETWORKIT",
    "PYTHON",
    "FetchError",
    "browser",
    "cypher_shell",
    "go_program",
    "java_command",
    "javascript_driver",
    "neo4j_browser",
    "python_driver",
    "python_packages",
]

CACHE = ROOT / "target/drivers"
PYTHON = ("6.4.1", "5.28.8")
JAVASCRIPT = "6.3.2"
JAVA = "6.3.0"
GO = "v5.28.4"
CYPHER_SHELL = "5.26.30"
#: The browser automation library, and the web libraries that run in the browser.
PLAYWRIGHT, NEOVIS = "1.66.1", "2.1.0"
NEO4J_BROWSER = "5.24.0"
GDS_CLIENTS = ("1.22", "2.2")
NETWORKIT = "11.3"


class FetchError(RuntimeError):
    """A download failed because a tool is missing or the registry is unreachable."""


def run(*command: str, cwd: Path | None = None, timeout_s: float = 240.0) -> str:
    """The standard output of a command. Raises: FetchError: it is missing, took too long, or failed."""
    if shutil.which(command[0]) is None:
        raise FetchError(f"{command[0]} is not installed")
    try:
        result = subprocess.run(
            command, cwd=cwd, capture_output=True, text=True, timeout=timeout_s, check=False
        )
    except subprocess.TimeoutExpired:
        raise FetchError(f"{' '.join(command)}: timed out after {timeout_s:g} s") from None
    if result.returncode != 0:
        raise FetchError(f"{' '.join(command)}: {result.stdout[-1500:]}{result.stderr[-1500:]}")
    return result.stdout


def python_driver(version: str) -> dict[str, str]:
    """The environment in which ``import neo4j`` gives this version.

    Raises: FetchError: it cannot be installed.
    """
    import neo4j

    if neo4j.__version__ == version:
        return dict(os.environ)
    directory = python_packages(f"python-{version}", f"neo4j=={version}")
    return {**os.environ, "PYTHONPATH": str(directory)}


def python_packages(name: str, *packages: str) -> Path:
    """The directory from which Python imports these packages. Raises: FetchError."""
    directory = CACHE / name
    if not directory.is_dir():
        fresh = workspace(f"{name}.new")
        command = (sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check")
        run(*command, "--target", str(fresh), *packages, timeout_s=900)
        fresh.rename(directory)
    return directory


def workspace(name: str) -> Path:
    """An empty directory in the cache."""
    directory = CACHE / name
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    return directory


def javascript_driver() -> Path:
    """The directory from which Node finds ``neo4j-driver``. Raises: FetchError."""
    return node_packages(f"javascript-{JAVASCRIPT}", f"neo4j-driver@{JAVASCRIPT}")


def browser() -> tuple[Path, dict[str, str]]:
    """The directory from which Node controls a browser, and the environment that names the browser.

    Raises: FetchError: there is no browser, or a package cannot be fetched.
    """
    executable = next(
        filter(None, map(shutil.which, ("chromium", "chromium-browser", "google-chrome"))), None
    )
    if executable is None:
        raise FetchError("chromium is not installed")
    packages = (
        f"neo4j-driver@{JAVASCRIPT}",
        f"neovis.js@{NEOVIS}",
        f"playwright-core@{PLAYWRIGHT}",
    )
    directory = node_packages(f"browser-{JAVASCRIPT}-{NEOVIS}-{PLAYWRIGHT}", *packages)
    return directory, {**os.environ, "CHROMIUM": executable}


def node_packages(name: str, *packages: str) -> Path:
    """The directory from which Node finds these packages. Raises: FetchError."""
    directory = CACHE / name
    if not (directory / "package-lock.json").is_file():
        fresh = workspace(f"{name}.new")
        (fresh / "package.json").write_text('{"name": "drivers", "private": true}\n', "utf-8")
        options = ("--no-audit", "--no-fund", "--save-exact", "--ignore-scripts")
        run("npm", "install", *options, *packages, cwd=fresh)
        shutil.rmtree(directory, ignore_errors=True)
        fresh.rename(directory)
    if shutil.which("node") is None:
        raise FetchError("node is not installed")
    return directory


def go_program(source: Path) -> Path:
    """The program built from ``source`` with the Go driver. Raises: FetchError."""
    directory = CACHE / f"go-{GO}"
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "main.go").write_text(source.read_text("utf-8"), "utf-8")
    if not (directory / "go.sum").exists():
        (directory / "go.mod").unlink(missing_ok=True)
        run("go", "mod", "init", "ordinary_use", cwd=directory)
        run("go", "get", f"github.com/neo4j/neo4j-go-driver/v5@{GO}", cwd=directory)
    built = subprocess.run(
        ["go", "build", "-o", "ordinary_use", "."],
        cwd=directory,
        capture_output=True,
        text=True,
        check=False,
    )
    assert built.returncode == 0, f"{source.name} does not compile: {built.stderr}"
    return directory / "ordinary_use"


def java_command(source: Path) -> list[str]:
    """The command that runs ``source`` with the Java driver. Raises: FetchError."""
    libraries = jars(f"java-{JAVA}", "org.neo4j.driver", "neo4j-java-driver", JAVA)
    return ["java", "-cp", libraries, str(source)]


def cypher_shell() -> list[str]:
    """The command that runs Neo4j's own shell. Raises: FetchError."""
    directory = f"cypher-shell-{CYPHER_SHELL}"
    libraries = jars(directory, "org.neo4j", "cypher-shell", CYPHER_SHELL)
    return ["java", "--enable-native-access=ALL-UNNAMED", "-cp", libraries, "org.neo4j.shell.Main"]


def neo4j_browser() -> str:
    """The directory with the web page of Neo4j Browser. Raises: FetchError."""
    libraries = jars(
        f"neo4j-browser-{NEO4J_BROWSER}", "org.neo4j.client", "neo4j-browser", NEO4J_BROWSER
    )
    directory = Path(libraries).parent.parent / "page"
    if not directory.is_dir():
        (jar,) = Path(libraries).parent.glob("neo4j-browser-*.jar")
        with ZipFile(jar) as files:
            files.extractall(directory)
    return str(directory / "browser")


def jars(name: str, group: str, artifact: str, version: str) -> str:
    """The class path of a package from Maven Central with its dependencies. Raises: FetchError."""
    if shutil.which("java") is None:
        raise FetchError("java is not installed")
    directory = CACHE / name
    if not (directory / "jars").is_dir():
        fresh = workspace(f"{name}.new")
        pom = POM.format(group=group, artifact=artifact, version=version)
        (fresh / "pom.xml").write_text(pom, "utf-8")
        copy = ("dependency:copy-dependencies", "-DoutputDirectory=jars", "-DincludeScope=runtime")
        run("mvn", "-q", *copy, cwd=fresh)
        shutil.rmtree(directory, ignore_errors=True)
        fresh.rename(directory)
    return str(directory / "jars/*")


POM = """<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>samyama</groupId><artifactId>drivers</artifactId><version>1</version>
  <dependencies><dependency>
    <groupId>{group}</groupId><artifactId>{artifact}</artifactId><version>{version}</version>
  </dependency></dependencies>
</project>
"""

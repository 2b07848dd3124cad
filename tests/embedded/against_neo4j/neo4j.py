"""Fetches Neo4j Community with Maven, and runs it on a free port for the tests."""

import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path

from tests.support.paths import ROOT

from samyama.testing.ports import PortBlock

__all__ = ["CURRENT", "LTS", "Neo4j", "Neo4jUnavailable", "bulk_import"]

HERE = Path(__file__).parent
#: Not committed; ``make clean`` removes it.
TARGET = ROOT / "target" / "neo4j"
#: The LTS release is the oracle for Cypher 5 and APOC; the current one for Cypher 25, speed and search.
LTS, CURRENT = "5.26.30", "2026.10.2"
_JAVA_MIN = {LTS: 17, CURRENT: 21}
#: Maven Central has no APOC for the current release.
_APOC = {LTS: "5.26.19"}
_OPTIONS = (
    "-Xmx1g",
    "-XX:+UseSerialGC",
    # The C2 compiler does not pay off in a run of minutes.
    "-XX:TieredStopAtLevel=1",
)
_OPENS = (
    "--add-opens=java.base/java.nio=ALL-UNNAMED",
    "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED",
    "--add-opens=java.base/java.lang=ALL-UNNAMED",
)


class Neo4jUnavailable(Exception):
    """Neo4j cannot be run here; the message says what is missing."""


class Neo4j:
    """A Neo4j server as a context manager. ``address`` is its Bolt address.

    ``home`` holds the store and is kept; None means an empty, temporary one. ``options`` are for Java. Without a
    ``port``, a free one is taken. With a ``password``, clients have to log in as ``neo4j``. ``has_gds`` adds the
    Graph Data Science library to the LTS release.
    """

    def __init__(
        self,
        home: Path | None = None,
        options: Sequence[str] = _OPTIONS,
        version: str = LTS,
        *,
        port: int | None = None,
        password: str | None = None,
        has_gds: bool = False,
    ) -> None:
        self._ports = PortBlock(1)
        port = port or self._ports.ports[0]
        if password is not None:
            options = [*options, f"-Dpassword={password}"]
        self.address = f"127.0.0.1:{port}"
        self._data = Path(tempfile.mkdtemp(prefix="neo4j-"))
        self._process: subprocess.Popen[str] | None = None
        try:
            self._process = _start(
                _java(options, version, has_gds=has_gds), home or self._data, port
            )
            self.pid = self._process.pid
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> Neo4j:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def stop(self) -> None:
        """Shut down cleanly."""
        if self._process is not None:
            self._process.communicate()
            self._process = None

    def close(self) -> None:
        if self._process is not None:
            # The server exits when its standard input closes. Kill it if it hangs.
            self._process.kill()
            self._process.communicate()
        self._ports.close()
        shutil.rmtree(self._data, ignore_errors=True)


def bulk_import(home: Path, arguments: Sequence[str], version: str = CURRENT) -> None:
    """Create a store in ``home`` with ``neo4j-admin database import full``."""
    (home / "conf").mkdir()
    (home / "conf" / "neo4j.conf").write_text("db.tx_log.preallocate=false\n")
    command = [
        *_java(["-Xmx2g", "-XX:+UseParallelGC", "-XX:TieredStopAtLevel=1"], version),
        "org.neo4j.cli.AdminTool",
    ]
    result = subprocess.run(
        [*command, "database", "import", "full", "neo4j", *arguments],
        env=os.environ | {"NEO4J_HOME": str(home), "NEO4J_CONF": str(home / "conf")},
        cwd=home,
        capture_output=True,
        text=True,
        check=False,
    )
    if result.returncode != 0:
        raise Neo4jUnavailable(f"Neo4j's import failed:\n{result.stdout[-2000:]}{result.stderr}")


def _jdk(release_min: int) -> Path:
    """Return the ``bin`` directory of the first JDK that is new enough."""
    homes = [Path(home) for home in [os.environ.get("JAVA_HOME")] if home]
    homes += [Path(javac).resolve().parents[1] for javac in [shutil.which("javac")] if javac]
    for home in [*homes, *sorted(Path("/usr/lib/jvm").glob("*"))]:
        if (home / "bin" / "javac").exists() and (home / "release").exists():
            match = re.search(r'JAVA_VERSION="(\d+)', (home / "release").read_text())
            if match and int(match[1]) >= release_min:
                return home / "bin"
    raise Neo4jUnavailable(
        f"Install a JDK of version {release_min} or newer, and set JAVA_HOME to it"
    )


def _java(options: Sequence[str], version: str, *, has_gds: bool = False) -> list[str]:
    if shutil.which("mvn") is None:
        raise Neo4jUnavailable("`mvn` is missing: install Maven")
    jdk, libraries = _jdk(_JAVA_MIN[version]), _fetch_neo4j(version)
    classes = _compile(libraries, jdk)
    plugins = libraries.parent / "plugins"
    path = f"{classes}:{libraries}/*:{plugins}/*"
    if has_gds:
        gds = _fetch_gds()
        plugins, path = gds / "plugins", f"{classes}:{libraries}/*:{gds}/lib/*"
    return [str(jdk / "java"), *options, *_OPENS, f"-Dplugins={plugins}", "-cp", path]


def _start(java: list[str], data: Path, port: int) -> subprocess.Popen[str]:
    command = [*java, "ComparisonServer"]
    log = (data.parent / f"{data.name}.log").open("w+")
    process = subprocess.Popen(
        [*command, str(data), str(port)],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=log,
        # Linux shares CPU time between sessions, and each node of Samyama has its own, too.
        start_new_session=True,
        text=True,
    )
    assert process.stdout is not None, "opened with PIPE"
    for line in process.stdout:
        if line.strip() == "ready":
            Path(log.name).unlink()
            return process
    process.wait()
    raise Neo4jUnavailable(f"Neo4j exited during startup: see {log.name}")


def _fetch_neo4j(version: str) -> Path:
    """Return the directory of Neo4j's jars, refetching them if pom.xml changed."""
    target = TARGET / version
    pom, libraries, stamp = HERE / "server" / "pom.xml", target / "lib", target / "pom.xml"
    if not stamp.exists() or stamp.read_bytes() != pom.read_bytes():
        shutil.rmtree(target, ignore_errors=True)
        target.mkdir(parents=True)
        command = ["mvn", "--quiet", "--batch-mode", "-f", str(pom), "dependency:copy-dependencies"]
        command += [f"-Dapoc.version={_APOC[version]}"] if version in _APOC else []
        result = subprocess.run(
            [*command, f"-Dneo4j.version={version}", f"-DoutputDirectory={libraries}"], check=False
        )
        if result.returncode != 0:
            raise Neo4jUnavailable("Maven could not fetch Neo4j: it needs Maven Central")
        (target / "plugins").mkdir()
        for jar in libraries.glob("apoc-*.jar"):
            jar.rename(target / "plugins" / jar.name)
        stamp.write_bytes(pom.read_bytes())
    return libraries


def _fetch_gds() -> Path:
    """The folder with the jars of GDS in ``lib``. Neo4j looks for procedures only in those in ``plugins``."""
    target = TARGET / "gds"
    pom, stamp = HERE / "server" / "gds.xml", target / "pom.xml"
    if not stamp.exists() or stamp.read_bytes() != pom.read_bytes():
        shutil.rmtree(target, ignore_errors=True)
        (target / "plugins").mkdir(parents=True)
        command = ["mvn", "--quiet", "--batch-mode", "-f", str(pom), "dependency:copy-dependencies"]
        if subprocess.run([*command, f"-DoutputDirectory={target}/lib"], check=False).returncode:
            raise Neo4jUnavailable("Maven could not fetch GDS: it needs Maven Central")
        for jar in [*target.glob("lib/proc-*.jar"), *target.glob("lib/alpha-proc-*.jar")]:
            (target / "plugins" / jar.name).symlink_to(jar)
        stamp.write_bytes(pom.read_bytes())
    return target


def _compile(libraries: Path, jdk: Path) -> Path:
    classes = libraries.parent / "classes"
    source = HERE / "server" / "ComparisonServer.java"
    built = classes / "ComparisonServer.class"
    if not built.exists() or built.stat().st_mtime < source.stat().st_mtime:
        command = [
            str(jdk / "javac"),
            "-proc:none",
            "-cp",
            f"{libraries}/*",
            "-d",
            str(classes),
            str(source),
        ]
        subprocess.run(command, check=True)
    return classes

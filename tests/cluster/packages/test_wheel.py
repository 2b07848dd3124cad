"""The wheel works without the repository: in an empty virtual environment, and as a Debian package.

``wheels.py`` builds the wheel.
"""

import json
import os
import shutil
import signal
import subprocess
import sys
import sysconfig
from pathlib import Path
from urllib.request import Request, urlopen

import neo4j
import pytest
from tests.cluster.packages.wheels import make_wheel
from tests.support.paths import ROOT

import samyama
from samyama import _core
from samyama.testing.node import wait_until
from samyama.testing.ports import PortBlock

pytestmark = pytest.mark.cluster
#: NetworkX has no types. Reading the two large libraries would take most of the check's time.
MYPY_SETTINGS = """
[mypy]
[mypy-networkx.*,huggingface_hub.*,numpy.*]
ignore_missing_imports = true
follow_imports = skip
follow_imports_for_stubs = true
"""


def run(*command: str | Path, cwd: Path) -> str:
    """Run a command isolated from this process's Python packages, and return its output."""
    environment = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(("SAMYAMA_", "PYTHON", "VIRTUAL_ENV"))
    }
    result = subprocess.run(
        [str(word) for word in command],
        cwd=cwd,
        env=environment,
        capture_output=True,
        text=True,
        timeout=500,
        check=False,
    )
    assert result.returncode == 0, f"{command}: {result.stdout[-3000:]}{result.stderr[-3000:]}"
    return result.stdout.strip()


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return make_wheel(tmp_path_factory.mktemp("wheel"))


@pytest.fixture(scope="module")
def programs(wheel: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The commands of an environment in which only the wheel and its dependencies are installed."""
    environment = tmp_path_factory.mktemp("environment")
    run(sys.executable, "-m", "venv", "--without-pip", environment, cwd=environment)
    bin = environment / "bin"
    pip = (sys.executable, "-m", "pip", "--python", bin / "python", "--disable-pip-version-check")
    run(*pip, "install", "--quiet", "--no-compile", wheel, cwd=environment)
    return bin


def test_the_wheel_does_not_take_the_name_of_another_project(wheel: Path) -> None:
    assert wheel.name.startswith(f"samyama_db-{samyama.__version__}-cp314-abi3-")


def test_the_installed_program_prints_its_version_and_opens_a_database(
    programs: Path, tmp_path: Path
) -> None:
    version = run(programs / "samyama", "--version", cwd=tmp_path)
    assert version == f"samyama, version {samyama.__version__}"
    script = """
import json, samyama
with samyama.open("graph") as db:
    db.execute_query("CREATE (:Person {name: 'Ada'})")
with samyama.open("graph") as db:
    records = db.execute_query("MATCH (p:Person) RETURN p.name AS name").records
print(json.dumps([samyama.__file__, [record["name"] for record in records]]))
"""
    file, names = json.loads(run(programs / "python", "-c", script, cwd=tmp_path))
    assert names == ["Ada"]
    assert Path(file).is_relative_to(programs.parent), "another samyama was imported"


@pytest.mark.long
def test_the_examples_have_correct_types_against_the_installed_wheel(
    programs: Path, tmp_path: Path
) -> None:
    # This environment sees the installed wheel, and then the other libraries of the examples. Python does not read
    # the .pth files of these two folders, so it does not see the repository.
    run(sys.executable, "-m", "venv", "--without-pip", "both", cwd=tmp_path)
    (installed,) = programs.parent.glob("lib/*/site-packages")
    (packages,) = tmp_path.glob("both/lib/*/site-packages")
    (packages / "both.pth").write_text(f"{installed}\n{sysconfig.get_path('purelib')}\n", "utf-8")
    cells = json.loads((ROOT / "examples/notebook/florence.ipynb").read_text("utf-8"))["cells"]
    code = ["".join(cell["source"]) for cell in cells if cell["cell_type"] == "code"]
    (tmp_path / "florence.py").write_text("\n".join(code), "utf-8")
    (tmp_path / "mypy.ini").write_text(MYPY_SETTINGS, "utf-8")
    files = [*ROOT.glob("examples/*/*.py"), "florence.py"]
    run(tmp_path / "both/bin/python", "-m", "mypy", "--strict", *files, cwd=tmp_path)


def test_the_sdist_has_all_crates_the_lock_file_and_the_console(tmp_path: Path) -> None:
    """A build takes minutes, so cargo only resolves the dependencies of the unpacked archive."""
    run(Path(sys.executable).with_name("maturin"), "sdist", "--out", tmp_path, cwd=ROOT)
    (archive,) = tmp_path.glob("*.tar.gz")
    run("tar", "-xzf", archive, cwd=tmp_path)
    source = tmp_path / archive.name.removesuffix(".tar.gz")
    for file in (
        "Cargo.lock",
        "python/samyama/py.typed",
        "python/samyama/_engine/console/index.html",
    ):
        assert (source / file).is_file(), f"the sdist lacks {file}"
    assert not list(source.rglob("*.so")), "the sdist contains a compiled engine"
    run("cargo", "tree", "--offline", "--manifest-path", source / "Cargo.toml", cwd=ROOT)


def test_the_installed_server_serves_a_driver_and_stops(programs: Path, tmp_path: Path) -> None:
    ports = PortBlock(3)
    bolt, peer, http = (f"127.0.0.1:{port}" for port in ports.ports)
    command = [programs / "samyama", "server", "--bolt", bolt, "--peer", peer, "--http", http]
    server = subprocess.Popen(command, cwd=tmp_path, start_new_session=True)
    try:
        with neo4j.GraphDatabase.driver(f"neo4j://{bolt}") as driver:

            def responds() -> bool:
                assert server.poll() is None, "the server exited"
                try:
                    driver.verify_connectivity()
                except neo4j.exceptions.DriverError:
                    return False
                return True

            wait_until("the server to respond", responds)
            assert driver.execute_query("RETURN 6 * 7 AS n").records[0]["n"] == 42
        with urlopen(Request(f"http://{http}/", headers={"Accept": "text/html"})) as page:
            assert page.read() == (ROOT / "python/samyama/_engine/console/index.html").read_bytes()
        server.send_signal(signal.SIGTERM)
        assert server.wait(timeout=30) == 0
    finally:
        server.kill()
        server.wait()
        ports.close()


@pytest.mark.skipif(
    shutil.which("dpkg-deb") is None or sys.base_prefix in ("/usr", "/usr/local"),
    reason="needs Debian and a relocatable Python",
)
@pytest.mark.long
def test_the_debian_package_contains_a_program_that_runs(wheel: Path, tmp_path: Path) -> None:
    builder = ROOT / "deploy/debian/build.py"
    options = ["--to", tmp_path, "--compression", "none"]
    package = run(sys.executable, builder, wheel, *options, cwd=tmp_path)
    fields = run("dpkg-deb", "--field", package, "Package", "Depends", cwd=tmp_path)
    for package_name in ("samyama-rocksdb", "librocksdb"):
        assert (package_name in fields) == ("rocksdb" in _core.log_stores()), fields
    root = tmp_path / "root"
    run("dpkg-deb", "--extract", package, root, cwd=tmp_path)
    program = root / "usr/lib/samyama/bin"
    assert {path.name for path in program.iterdir()} == {"python3", "samyama"}
    prefix = run(program / "python3", "-c", "import ssl, sys; print(sys.base_prefix)", cwd=tmp_path)
    assert Path(prefix) == program.parent
    version = run(program / "python3", program / "samyama", "--version", cwd=tmp_path)
    assert version == f"samyama, version {samyama.__version__}"
    accepted = run(
        *(program / "python3", program / "samyama", "config", "check"),
        *("--config", root / "etc/samyama/samyama.toml"),
        cwd=tmp_path,
    )
    assert "accepted" in accepted
    assert (root / "usr/bin/samyama").readlink() == Path("../lib/samyama/bin/samyama")
    run(program / "python3", "-c", "import obstore, pyarrow", cwd=tmp_path)
    run("dpkg-deb", "--control", package, tmp_path / "scripts", cwd=tmp_path)
    # In place of systemctl, `true` reports a running service.
    for systemctl, action, code in [
        ("true", "upgrade", 1),
        ("true", "install", 0),
        ("false", "upgrade", 0),
    ]:
        (path := tmp_path / systemctl / action).mkdir(parents=True)
        (path / "systemctl").symlink_to(f"/bin/{systemctl}")
        preinst = subprocess.run([tmp_path / "scripts/preinst", action], env={"PATH": path})
        assert preinst.returncode == code

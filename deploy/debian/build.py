"""Builds a Debian package from the wheel that ``make wheel`` built.

    make wheel
    .venv/bin/python deploy/debian/build.py dist/samyama_db-*.whl

The package contains the wheel and its dependencies, so that installing it needs no network. Debian's Python is too
old, so it also contains the interpreter that runs this script, which must be relocatable, like those of uv and conda.
``docs/operations/installation.md`` describes the package for users.

From the wheel of ``make wheel-rocksdb`` it builds the variant ``samyama-rocksdb``, which depends on Debian's RocksDB.
"""

import argparse
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

__all__ = ["build"]

SYSTEMD = Path(__file__).resolve().parents[1] / "systemd"
#: The prefix of the bundled interpreter.
PROGRAM = "usr/lib/samyama"
RELOCATABLE = "Run this script with one from `uv python install` or conda."

CONTROL = """\
Package: {name}
Version: {version}
Section: database
Priority: optional
Architecture: {architecture}
Depends: ca-certificates, systemd{relations}
Installed-Size: {size_kib}
Maintainer: The Samyama authors <maintainers@samyama.invalid>
Description: highly available graph database, compatible with Neo4j drivers
 One node of Samyama: the server, its systemd unit, and the command samyama.
"""

#: Extends the ``Depends`` line. The variant replaces the standard package.
WITH_ROCKSDB = """\
, {library}
Provides: samyama
Conflicts: samyama
Replaces: samyama"""

#: A running node starts workers from the installed files. Restarting it here could cost the cluster its quorum.
PREINST = """\
#!/bin/sh
for unit in samyama samyama-archive; do
    if [ "$1" = upgrade ] && systemctl is-active --quiet $unit; then
        echo "$unit is running. Stop it first, one node at a time (samyama cluster can-stop; systemctl stop $unit)." >&2
        exit 1
    fi
done
"""

POSTINST = """\
#!/bin/sh
set -e
if [ "$1" = configure ]; then
    systemd-sysusers samyama.conf
    if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
fi
"""

PRERM = """\
#!/bin/sh
set -e
if [ "$1" = remove ] && [ -d /run/systemd/system ]; then
    systemctl disable --now samyama-verify.timer samyama-archive.service samyama.service
fi
"""

LAUNCHER = f"""\
#!/{PROGRAM}/bin/python3
import os

from samyama._cli import main

# The bundled OpenSSL may look for certificates under the prefix that it was built for.
os.environ.setdefault("SSL_CERT_DIR", "/etc/ssl/certs")
main()
"""


def build(wheel: Path, target: Path, compression: str) -> Path:
    """Build the package in the directory ``target``, and return its path."""
    version = wheel.name.split("-")[1]
    architecture = _output("dpkg", "--print-architecture")
    with tempfile.TemporaryDirectory() as directory:
        root = Path(directory) / "root"
        _install_program(root, wheel)
        _install_service(root)
        rocksdb = _rocksdb_package(root)
        name = "samyama-rocksdb" if rocksdb else "samyama"
        _write(
            root / "DEBIAN/control",
            CONTROL.format(
                name=name,
                relations=WITH_ROCKSDB.format(library=rocksdb) if rocksdb else "",
                version=version,
                architecture=architecture,
                size_kib=sum(f.stat().st_size for f in root.rglob("*") if f.is_file()) // 1024,
            ),
        )
        _write(root / "DEBIAN/conffiles", "/etc/samyama/samyama.toml\n/etc/samyama/tools.env\n")
        _write(root / "DEBIAN/preinst", PREINST, mode=0o755)
        _write(root / "DEBIAN/postinst", POSTINST, mode=0o755)
        _write(root / "DEBIAN/prerm", PRERM, mode=0o755)
        target.mkdir(parents=True, exist_ok=True)
        package = target / f"{name}_{version}_{architecture}.deb"
        _output(
            "dpkg-deb", "--root-owner-group", "--build", f"-Z{compression}", str(root), str(package)
        )
    return package


def _copy_interpreter(program: Path) -> Path:
    """Copy this interpreter without its packages and programs, and return the executable."""
    prefix = Path(sys.base_prefix).resolve()
    unused = shutil.ignore_patterns("site-packages", "test", "__pycache__", "*.a", "pkgconfig")
    shutil.copytree(prefix / "lib", program / "lib", symlinks=True, ignore=unused)
    python = program / "bin/python3"
    python.parent.mkdir()
    shutil.copy(Path(sys.executable).resolve(), python)
    if f"{prefix}/" in _output("ldd", str(python)):
        sys.exit(f"The Python in {prefix} cannot be moved. {RELOCATABLE}")
    return python


def _install_program(root: Path, wheel: Path) -> None:
    program = root / PROGRAM
    python = _copy_interpreter(program)
    pip = (sys.executable, "-m", "pip", "--python", str(python), "--disable-pip-version-check")
    # uv marks its interpreters as externally managed.
    _output(*pip, "install", "--break-system-packages", "--no-compile", f"{wheel}[arrow,s3]")
    # The scripts name the temporary directory in which the package is built.
    for script in set(python.parent.iterdir()) - {python}:
        script.unlink()
    _write(program / "bin/samyama", LAUNCHER, mode=0o755)
    (root / "usr/bin").mkdir()
    (root / "usr/bin/samyama").symlink_to("../lib/samyama/bin/samyama")


def _rocksdb_package(root: Path) -> str | None:
    """Return the Debian package with the RocksDB that the engine is linked to, if there is one."""
    (engine,) = (root / PROGRAM).glob("lib/*/site-packages/samyama/_core*.so")
    linked = re.search(r"librocksdb\.so\.([\d.]+)", _output("ldd", str(engine)))
    return f"librocksdb{linked[1]}" if linked else None


def _install_service(root: Path) -> None:
    units = [*SYSTEMD.glob("*.service"), *SYSTEMD.glob("*.timer")]
    # It may hold a password.
    _write(root / "etc/samyama/tools.env", (SYSTEMD / "tools.env").read_text("utf-8"), 0o600)
    for source, destination in (
        *((unit.name, f"lib/systemd/system/{unit.name}") for unit in units),
        ("samyama.sysusers", "usr/lib/sysusers.d/samyama.conf"),
        ("samyama.toml", "etc/samyama/samyama.toml"),
    ):
        _write(root / destination, (SYSTEMD / source).read_text("utf-8"))


def _write(path: Path, text: str, mode: int = 0o644) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text, "utf-8")
    path.chmod(mode)


def _output(*command: str) -> str:
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if result.returncode != 0:
        sys.exit(f"{' '.join(command)} failed:\n{result.stdout}{result.stderr}")
    return result.stdout.strip()


def main() -> None:
    """Read the arguments, and print the path of the package."""
    parser = argparse.ArgumentParser(description="Build a Debian package from a wheel of Samyama.")
    parser.add_argument("wheel", type=Path)
    parser.add_argument("--to", type=Path, default=Path("dist"), help="directory (default: dist)")
    parser.add_argument("--compression", default="xz", choices=["xz", "gzip", "none"])
    arguments = parser.parse_args()
    if sys.base_prefix in ("/usr", "/usr/local"):
        sys.exit(f"The system's Python cannot be bundled. {RELOCATABLE}")
    print(build(arguments.wheel, arguments.to, arguments.compression))


if __name__ == "__main__":
    main()

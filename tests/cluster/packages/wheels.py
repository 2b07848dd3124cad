"""Packages the engine from ``make build`` as a wheel, without compiling anything.

``make wheel`` makes the wheel that is shipped. It has the same name, the same metadata and the same files, but its
engine is optimised further. ``python -m tests.cluster.packages.wheels DIRECTORY`` makes one by hand.
"""

import base64
import hashlib
import os
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

from tests.support.paths import ROOT

__all__ = ["make_wheel"]

PACKAGE = ROOT / "python/samyama"


def make_wheel(target: Path) -> Path:
    """Make the wheel in this directory, and return its path."""
    with tempfile.TemporaryDirectory() as directory:
        _write_metadata(Path(directory))
        (dist_info,) = Path(directory).iterdir()
        content = {
            f"samyama/{path.relative_to(PACKAGE)}": path.read_bytes()
            for path in sorted(PACKAGE.rglob("*"))
            if path.is_file() and "__pycache__" not in path.parts
        }
        metadata = {
            f"{dist_info.name}/{path.relative_to(dist_info)}": path.read_bytes()
            for path in sorted(dist_info.rglob("*"))
            if path.is_file()
        }
    assert "samyama/_core.abi3.so" in content, "there is no engine: run `make build`"
    (tag,) = (
        line.partition(": ")[2]
        for line in metadata[f"{dist_info.name}/WHEEL"].decode().splitlines()
        if line.startswith("Tag: ")
    )
    content |= metadata
    record = f"{dist_info.name}/RECORD"
    lines = [f"{name},sha256={_digest(data)},{len(data)}\n" for name, data in content.items()]
    content[record] = "".join([*lines, f"{record},,\n"]).encode()
    wheel = target / f"{dist_info.name.removesuffix('.dist-info')}-{tag}.whl"
    with zipfile.ZipFile(wheel, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
        for name, data in content.items():
            archive.writestr(name, data)
    return wheel


def _write_metadata(directory: Path) -> None:
    maturin = str(Path(sys.executable).with_name("maturin"))
    command = [maturin, "pep517", "write-dist-info", "--metadata-directory", str(directory)]
    result = subprocess.run(
        [*command, "--interpreter", sys.executable],
        cwd=ROOT,
        env=os.environ | {"VIRTUAL_ENV": sys.prefix},
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode == 0, result.stderr


def _digest(data: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip("=")


if __name__ == "__main__":
    print(make_wheel(Path(sys.argv[1])))

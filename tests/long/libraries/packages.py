"""Installs Python packages from PyPI, each application into its own environment below ``target/libraries``."""

import re
import shutil
import sys
import tarfile
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import urljoin
from urllib.request import urlopen

from tests.cluster.drivers.installed import FetchError, run
from tests.support.paths import ROOT

__all__ = ["CACHE", "environment", "sources"]

CACHE = ROOT / "target/libraries"
#: It installs in seconds what takes pip many minutes.
UV = "0.14.0"
_INDEX = "https://pypi.org/simple/"


def _uv() -> str:
    directory = CACHE / f"uv-{UV}"
    if not (directory / "bin/uv").exists():
        run(sys.executable, "-m", "pip", "install", "--target", str(directory), f"uv=={UV}")
    return str(directory / "bin/uv")


def environment(directory: Path, requirements: Sequence[str], python: str | None) -> Path:
    """The folder with the programs of an environment that has ``requirements``. It is rebuilt when they change.

    ``python`` is a range of versions of which one must be installed; None means the running interpreter.

    Raises: FetchError.
    """
    stamp, expected = directory / "requirements.txt", "\n".join(requirements)
    if not stamp.exists() or stamp.read_text("utf-8") != expected:
        shutil.rmtree(directory, ignore_errors=True)
        uv = (_uv(), "--no-config", "--no-python-downloads", "--system-certs")
        run(*uv, "venv", "--no-project", "--python", python or sys.executable, str(directory))
        install = ("pip", "install", "--python", str(directory))
        run(*uv, *install, *requirements, timeout_s=1200)
        stamp.write_text(expected, "utf-8")
    return directory / "bin"


def sources(directory: Path, name: str, version: str) -> Path:
    """The unpacked source distribution of a package. Raises: FetchError."""
    if not directory.exists():
        page = urljoin(_INDEX, f"{name}/")
        with urlopen(page, timeout=60) as response:
            links = re.findall(r'href="([^"#]+)', response.read().decode())
        link = next((link for link in links if link.endswith(f"-{version}.tar.gz")), None)
        if link is None:
            raise FetchError(f"PyPI has no sources of {name} {version}")
        fresh = directory.with_name(f"{directory.name}.new")
        shutil.rmtree(fresh, ignore_errors=True)
        with (
            urlopen(urljoin(page, link), timeout=60) as response,
            tarfile.open(fileobj=response, mode="r|gz") as archive,
        ):
            archive.extractall(fresh, filter="data")
        next(fresh.iterdir()).rename(directory)
        fresh.rmdir()
    return directory

"""``make spark``: installs Spark and the other engines into an environment of their own, and runs ``checks.py`` in it.

Arguments are passed on to pytest.
"""

from __future__ import annotations

import os
import subprocess
import sys
import tomllib
from pathlib import Path

from tests.paths import ROOT
from tests.python.libraries.packages import CACHE, environment

#: GraphFrames needs typing-extensions on Python 3.11, and does not say so.
ENGINES = (
    "pyspark==4.3.0",
    "graphframes-py==0.12.3",
    "typing-extensions==4.16.0",
    "dask==2026.11.0",
    "duckdb==2.0.1",
)
#: These have the versions of ``pyproject.toml``.
SHARED = ("pytest", "pytest-timeout", "psutil", "numpy", "pandas", "pyarrow")


def main() -> int:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    extras = project["optional-dependencies"]
    shared = [one for one in extras["dev"] if one.partition("==")[0] in SHARED]
    place = CACHE / "spark"
    print(f"Installing {', '.join(ENGINES)} into {place}, unless they are there", flush=True)
    python = str(environment(place, [*ENGINES, *shared, *extras["demo"]], None) / "python")
    # The package comes from this clone, and the command `samyama` from the environment of the caller.
    paths = [str(ROOT / "python"), str(ROOT)]
    variables = os.environ | {"PYTHONPATH": os.pathsep.join(paths), "PYSPARK_PYTHON": python}
    variables["PATH"] += os.pathsep + str(Path(sys.executable).parent)
    checks = str(Path(__file__).with_name("checks.py"))
    command = [python, "-m", "pytest", "-s", "-W", "default", checks, *sys.argv[1:]]
    return subprocess.run(command, env=variables, cwd=ROOT).returncode


if __name__ == "__main__":
    sys.exit(main())

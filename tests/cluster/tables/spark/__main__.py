"""Installs Spark and the other engines into a separate environment, and runs ``checks.py`` there.

Arguments are passed on to pytest.
"""

import os
import subprocess
import sys
import tomllib
from pathlib import Path

from tests.long.libraries.packages import CACHE, environment
from tests.support.paths import ROOT

ENGINES = (
    "pyspark==4.3.0",
    "graphframes-py==0.12.3",
    "dask==2026.11.0",
    "duckdb==2.0.1",
    # GraphFrames imports it without declaring it.
    "typing-extensions==4.16.0",
)
#: These have the versions of ``pyproject.toml``.
SHARED = ("pytest", "pytest-timeout", "psutil", "numpy", "pandas", "pyarrow")


def main() -> int:
    groups = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["dependency-groups"]
    shared = [
        requirement for requirement in groups["test"] if requirement.partition("==")[0] in SHARED
    ]
    directory = CACHE / "spark"
    print(f"Installing {', '.join(ENGINES)} into {directory}, if missing", flush=True)
    python = str(environment(directory, [*ENGINES, *shared, *groups["demo"]], None) / "python")
    # The package comes from this clone, and the command `samyama` from the caller's environment.
    paths = [str(ROOT / "python"), str(ROOT)]
    variables = os.environ | {"PYTHONPATH": os.pathsep.join(paths), "PYSPARK_PYTHON": python}
    variables["PATH"] += os.pathsep + str(Path(sys.executable).parent)
    checks = str(Path(__file__).with_name("checks.py"))
    command = [python, "-m", "pytest", "-s", "-W", "default", checks, *sys.argv[1:]]
    return subprocess.run(command, env=variables, cwd=ROOT).returncode


if __name__ == "__main__":
    sys.exit(main())

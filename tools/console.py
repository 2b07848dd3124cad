"""Builds the console, the page that every node serves, into ``python/samyama/_engine/console``.

``python tools/console.py`` does nothing if the sources in ``console`` have not changed since the last build. It needs
Node.js and the npm registry. Without them, the rest of the build continues: a node without a console works, and its
page says how to get one.

Other commands:

- ``check``: checks formatting, types and lints
- ``fix``: reformats the sources
- ``dev``: serves the sources, with live reload
"""

import hashlib
import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SOURCES = ROOT / "console"
BUILT = ROOT / "python/samyama/_engine/console"
STAMP = ROOT / "target" / "console.built"
PACKAGES = SOURCES / "node_modules"
#: A copy of the lock file from the last install.
INSTALLED = PACKAGES / ".installed"

MISSING = """\
   The console was not built: it needs Node.js 26 and the npm registry.
   The rest of the build continues. `make console` tries again."""


def digest() -> str:
    """A fingerprint of all sources."""
    result = hashlib.sha256()
    for path in sorted(SOURCES.rglob("*")):
        if path.is_file() and PACKAGES not in path.parents:
            result.update(f"{path.relative_to(SOURCES)}\0{path.stat().st_size}\0".encode())
            result.update(path.read_bytes())
    return result.hexdigest()


def is_current() -> bool:
    """Whether the last build is up to date."""
    return (BUILT / "index.html").exists() and STAMP.exists() and STAMP.read_text() == digest()


def install() -> bool:
    """Installs the locked packages. Returns whether it succeeded."""
    if shutil.which("npm") is None:
        return False
    lock = (SOURCES / "package-lock.json").read_text()
    if INSTALLED.exists() and INSTALLED.read_text() == lock:
        return True
    options = ["--prefix", str(SOURCES), "--ignore-scripts", "--no-audit", "--no-fund"]
    options += ["--engine-strict"]
    # Without a network, npm would otherwise try again for minutes.
    options += ["--fetch-retry-mintimeout=1000", "--fetch-retry-maxtimeout=5000"]
    print("   Installing the packages of the console", flush=True)
    result = subprocess.run(["npm", "ci", *options], capture_output=True, text=True)
    if result.returncode:
        print(result.stdout + result.stderr)
        return False
    INSTALLED.write_text(lock)
    return True


def run(script: str, *arguments: str) -> int:
    """Runs an npm package's executable in the source directory."""
    return subprocess.run(["node", str(PACKAGES / script), *arguments], cwd=SOURCES).returncode


def build() -> int:
    if is_current():
        return 0
    if not install():
        print(MISSING)
        return 0
    source_digest = digest()
    vite = ("vite/bin/vite.js", "build", "--logLevel", "warn")
    if code := run(*vite) or run(*vite, "--mode", "draw"):
        return code
    STAMP.parent.mkdir(exist_ok=True)
    STAMP.write_text(source_digest)
    return 0


CHECKED_PATHS = ("src", "tests", "vite.config.ts")


def check() -> int:
    if not install():
        print("   The console was not checked, because its tools could not be fetched.")
        return 0
    for program, *arguments in (
        ("oxfmt/bin/oxfmt", "--check", *CHECKED_PATHS),
        ("typescript/bin/tsc", "--noEmit"),
        ("oxlint/bin/oxlint", "--deny-warnings", *CHECKED_PATHS),
    ):
        command = ["node", str(PACKAGES / program), *arguments]
        result = subprocess.run(command, cwd=SOURCES, capture_output=True, text=True)
        if result.returncode:
            print(result.stdout + result.stderr)
            return result.returncode
    return 0


def fix() -> int:
    return run("oxfmt/bin/oxfmt", *CHECKED_PATHS) if install() else 0


def serve() -> int:
    return run("vite/bin/vite.js") if install() else 1


def main(arguments: list[str]) -> int:
    match arguments:
        case []:
            return build()
        case ["check"]:
            return check()
        case ["fix"]:
            return fix()
        case ["dev"]:
            return serve()
    print(__doc__)
    return 2


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

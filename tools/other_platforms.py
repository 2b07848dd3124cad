"""Checks the platforms that have a wheel, on an x86-64 Linux machine: `make long NAME=platforms`.

The engine is type-checked for macOS. For ARM64 Linux, its wheel is built and tested under QEMU, which does not
reproduce ARM's weaker memory ordering. Everything is kept in `target/platforms`.
"""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
WORK = ROOT / "target/platforms"
TOOLS, PYTHON = WORK / "tools", WORK / "python"
MACOS, ARM64 = "aarch64-apple-darwin", "aarch64-unknown-linux-gnu"
PACKAGES = ["cargo-zigbuild==0.25.1", "maturin==1.16.0", "uv==0.14.0", "ziglang==0.17.1"]
#: The fixtures were written on x86-64. The TCK starts too many threads: QEMU leaks 280 kB for each.
TESTS = [
    "tests/cluster/versions/test_fixtures.py",
    "tests/cluster/basics/test_lifecycle.py",
    "tests/embedded/features",
]


def run(*command: str | Path) -> None:
    path = f"{TOOLS / 'bin'}{os.pathsep}{os.environ['PATH']}"
    environment = os.environ | {"PATH": path, "CARGO_TARGET_DIR": str(WORK)}
    subprocess.run(command, check=True, cwd=ROOT, env=environment)


def install_tools() -> None:
    run("rustup", "target", "add", MACOS, ARM64)
    run(sys.executable, "-m", "venv", TOOLS)
    run("pip", "install", "--quiet", *PACKAGES)


def install_emulated_python(wheel: Path) -> Path:
    """Return an ARM64 interpreter with the wheel and the test packages, which can start itself."""
    if not PYTHON.exists():
        options = ["--yes", "--quiet", "--platform=linux-aarch64", "--channel=conda-forge"]
        run("micromamba", "create", *options, "--prefix", PYTHON, "python=3.11")
    wrapper = PYTHON / "bin/emulated-python"
    emulator = 'qemu-aarch64 -L /usr/aarch64-linux-gnu -0 "$0"'
    wrapper.write_text(f'#!/bin/sh\nexec {emulator} "{PYTHON}/bin/python3.11" "$@"\n')
    wrapper.chmod(0o755)
    target = ["--python-platform=aarch64-manylinux_2_28", "--python-version=3.11"]
    target += [f"--target={PYTHON}/lib/python3.11/site-packages", "--reinstall-package=samyama-db"]
    groups = ["--group=demo", "--group=test", "--constraint=constraints.txt"]
    run("uv", "pip", "install", "--quiet", *target, *groups, wheel)
    return wrapper


def main() -> None:
    install_tools()
    clippy = ["clippy", "--quiet", "--package=samyama-py", "--features=pyo3/extension-module"]
    run("cargo-zigbuild", *clippy, f"--target={MACOS}", "--", "--deny=warnings")
    print("macOS: the engine passes clippy")
    run("maturin", "build", "--zig", "--profile=release", f"--target={ARM64}")
    wheel = max(WORK.glob("wheels/*aarch64.whl"), key=lambda file: file.stat().st_mtime)
    run(install_emulated_python(wheel), "-m", "pytest", "-m", "not long", *TESTS)


if __name__ == "__main__":
    main()

"""Checks the platforms that have a wheel, on an x86-64 Linux machine: `make long NAME=platforms`.

The x86-64 wheel is built like a release, and tested on the oldest and the newest Python. The ARM64 wheel is tested
under QEMU, which does not reproduce ARM's weaker memory ordering. For macOS, the engine is only type-checked.
Everything is kept in `target/platforms`.
"""

import argparse
import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
WORK = ROOT / "target/platforms"
TOOLS = WORK / "tools"
MACOS = "aarch64-apple-darwin"
MANYLINUX = "manylinux_2_28"
OLDEST_PYTHON, NEWEST_PYTHON = "3.14", "3.15"
CONDA_PLATFORMS = {"x86_64": "linux-64", "aarch64": "linux-aarch64"}
PACKAGES = ["cargo-zigbuild==0.25.1", "maturin==1.17.3", "uv==0.14.0", "ziglang==0.17.1"]
#: The fixtures were written on x86-64.
CLUSTER_TESTS = [
    "tests/cluster/versions/test_fixtures.py",
    "tests/cluster/basics/test_lifecycle.py",
]


def run(*command: str | Path) -> None:
    path = f"{TOOLS / 'bin'}{os.pathsep}{os.environ['PATH']}"
    environment = os.environ | {"PATH": path, "CARGO_TARGET_DIR": str(WORK)}
    subprocess.run(command, check=True, cwd=ROOT, env=environment)


def build_wheel(machine: str, profile: str) -> Path:
    target = f"{machine}-unknown-linux-gnu"
    run("rustup", "target", "add", target)
    run(sys.executable, "tools/crate_licences.py")
    options = [f"--profile={profile}", f"--target={target}", f"--compatibility={MANYLINUX}"]
    run("maturin", "build", "--zig", "--locked", *options)
    return max(WORK.glob(f"wheels/*{machine}.whl"), key=lambda file: file.stat().st_mtime)


def install_python(machine: str, version: str, wheel: Path) -> Path:
    """Return an interpreter that has the wheel and the test packages."""
    prefix = WORK / f"python-{version}-{machine}"
    if not prefix.exists():
        options = ["--channel=conda-forge", f"--platform={CONDA_PLATFORMS[machine]}"]
        run("micromamba", "create", "-yq", *options, "--prefix", prefix, f"python={version}")
    target = [f"--python-platform={machine}-{MANYLINUX}", f"--python-version={version}"]
    target += [f"--target={prefix}/lib/python{version}/site-packages"]
    packages = ["--group=demo", "--group=test", "--constraint=constraints.txt", str(wheel)]
    run(
        "uv",
        "pip",
        "install",
        "--quiet",
        "--no-build",
        "--reinstall-package=samyama-db",
        *target,
        *packages,
    )
    return prefix / f"bin/python{version}"


def run_tests(python: Path, *tests: str) -> None:
    run(python, "-m", "pytest", "-m", "not long", *tests)


def check_x86_64() -> None:
    wheel = build_wheel("x86_64", "wheel")
    for version in (OLDEST_PYTHON, NEWEST_PYTHON):
        run_tests(install_python("x86_64", version, wheel), "tests/embedded", *CLUSTER_TESTS)


def check_arm64() -> None:
    python = install_python("aarch64", OLDEST_PYTHON, build_wheel("aarch64", "release"))
    # With this script as its executable, the interpreter can start itself.
    wrapper = python.with_name("emulated-python")
    emulator = 'qemu-aarch64 -L /usr/aarch64-linux-gnu -0 "$0"'
    wrapper.write_text(f'#!/bin/sh\nexec {emulator} "{python}" "$@"\n')
    wrapper.chmod(0o755)
    # The TCK starts too many threads: QEMU leaks 280 kB for each.
    run_tests(wrapper, "tests/embedded/features", *CLUSTER_TESTS)


def check_macos() -> None:
    run("rustup", "target", "add", MACOS)
    clippy = ["clippy", "--quiet", "--package=samyama-py", "--features=pyo3/extension-module"]
    run("cargo-zigbuild", *clippy, f"--target={MACOS}", "--", "--deny=warnings")


CHECKS = {"macos": check_macos, "x86-64": check_x86_64, "arm64": check_arm64}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=CHECKS)
    only = parser.parse_args().only
    run(sys.executable, "-m", "venv", TOOLS)
    run("pip", "install", "--quiet", *PACKAGES)
    for name in [only] if only else CHECKS:
        CHECKS[name]()
        print(f"{name}: passed")


if __name__ == "__main__":
    main()

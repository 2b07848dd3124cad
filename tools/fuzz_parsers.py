"""Builds the fuzzer in `tools/fuzz` with cargo-fuzz, and runs it on each parser: `make long NAME=fuzz-parsers`.

Everything is kept in `target/fuzz`. The corpus of a parser grows from run to run. An input that makes a parser panic,
overflow its stack, take more than ten seconds or more than 2 GB is saved, and the command that replays it is printed.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
CRATE, WORK = ROOT / "tools/fuzz", ROOT / "target/fuzz"
CARGO_FUZZ_VERSION = "0.13.2"
TARGETS = re.findall(r'target\("(\w+)"', (CRATE / "src/main.rs").read_text("utf-8"))


def build() -> Path:
    """Build the fuzzer, and return its path. Without a sanitizer, that needs no nightly compiler."""
    tool = WORK / "bin/cargo-fuzz"
    if not tool.exists():
        install = ["cargo", "install", "--debug", "--locked", "--root", str(WORK), "cargo-fuzz"]
        subprocess.run([*install, "--version", CARGO_FUZZ_VERSION], check=True)
    # The fuzzer gets the same versions of all libraries as the engine.
    shutil.copy(ROOT / "Cargo.lock", CRATE / "Cargo.lock")
    options = [
        "--sanitizer=none",
        "--codegen-units=16",
        f"--fuzz-dir={CRATE}",
        f"--target-dir={WORK}",
    ]
    subprocess.run([str(tool), "build", *options], check=True, cwd=ROOT)
    return next(WORK.glob("*/release/parsers"))


def fuzz(program: Path, target: str, seconds: int) -> bool:
    """Fuzz one parser, and print one line about it. Return whether nothing was found."""
    corpus, log = WORK / "corpus" / target, WORK / f"{target}.log"
    corpus.mkdir(parents=True, exist_ok=True)
    environment = {**os.environ, "SAMYAMA_FUZZ_TARGET": target, "SAMYAMA_FUZZ_CORPUS": str(corpus)}
    limits = [f"-max_total_time={seconds}", "-timeout=10", "-max_len=8192", "-len_control=20"]
    command = [str(program), *limits, f"-artifact_prefix={WORK}/{target}-", str(corpus)]
    started = time.monotonic()
    with log.open("wb") as out:
        code = subprocess.run(command, env=environment, stderr=out, check=False).returncode
    text = log.read_text("utf-8", "replace")
    inputs, edges = (re.findall(r"^#(\d+)\s.*cov: (\d+)", text, re.MULTILINE) or [(0, 0)])[-1]
    verdict = "nothing found" if code == 0 else f"FAILED, see {log}"
    print(
        f"{target}: {inputs} inputs, {edges} edges, {time.monotonic() - started:.0f} s: {verdict}"
    )
    for saved in re.findall(r"Test unit written to (\S+)", text):
        print(f"  SAMYAMA_FUZZ_TARGET={target} {program} {saved}")
    return code == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=10, help="for each parser")
    parser.add_argument("targets", nargs="*", help=f"some of: {' '.join(TARGETS)}")
    options = parser.parse_args()
    if unknown := set(options.targets) - set(TARGETS):
        parser.error(f"unknown target {min(unknown)}; expected one of {', '.join(TARGETS)}")
    program, seconds = build(), max(1, round(options.minutes * 60))
    results = [fuzz(program, target, seconds) for target in options.targets or TARGETS]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())

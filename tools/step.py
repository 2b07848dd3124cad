"""Runs long steps of the Makefile in parallel, and reports their progress in a few lines.

Usage: ``python tools/step.py STEP [--and STEP]...``, where a step is ``[--show] [--estimate] TITLE COMMAND...``.

In a terminal, each running step has one line that is rewritten. Elsewhere, these lines are printed every half minute.
The output of a command is printed in full when the command fails, and with ``--show`` also when it succeeds.
The failed tests are named again at the very end, because the progress of other steps may have pushed them far up.
``--estimate`` is for the build of the engine, and adds the time that is left.

This program runs before any package is installed, so it uses the standard library only.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
import tomllib
from contextlib import ExitStack
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path
from typing import IO

ROOT = Path(__file__).resolve().parents[1]
POLL_INTERVAL_S = 0.25
LOG_INTERVAL_S = 30.0
#: Cargo shows its progress bar in a terminal only, unless these variables are set.
CARGO_PROGRESS_ENV = {"CARGO_TERM_PROGRESS_WHEN": "always", "CARGO_TERM_PROGRESS_WIDTH": "400"}
#: This much of our source takes as long as the average unit of a dependency. It was fitted to cold builds on two cores.
SOURCE_BYTES_PER_UNIT = 7_000
#: Without optimisation our crates shrink much more than the dependencies, many of which are macros and C.
SOURCE_BYTES_PER_UNIT_UNOPTIMISED = 25_000
#: Fewer crates are too small a sample of the machine's speed. A rebuild therefore gets no estimate.
COMPILED_CRATES_MIN = 40
FAILURE_CHARACTERS_MAX = 400


@dataclass(frozen=True)
class CargoBar:
    """Cargo's progress bar, such as ``Building [==>  ] 61/290: serde, tokio``. A unit is a crate or a build script."""

    done: int
    total: int
    active: list[str]

    @classmethod
    def parse_last(cls, output: str) -> CargoBar | None:
        match = re.search(r"Building \[.*?\] (\d+)/(\d+):? ?(.*)", _last_line(output))
        return cls(int(match[1]), int(match[2]), match[3].split(", ")) if match else None


class Estimate:
    """Extrapolates the rest of a cold build from the time that its finished units took on this machine.

    Our own crates are a few of the units, come last, and take half of the time. So they are weighted by their size.
    """

    def __init__(self, weights: dict[str, float]) -> None:
        self._weights = weights
        #: The elapsed time, divided among the units that were active.
        self._spent_s: dict[str, float] = {}

    def update(self, bar: CargoBar, interval_s: float) -> float | None:
        """Accounts for the time since the last call. Returns the seconds left, or None if they are unknown."""
        for name in bar.active:
            self._spent_s[name] = self._spent_s.get(name, 0) + interval_s / len(bar.active)
        finished = self._spent_s.keys() - bar.active
        work_done = bar.done + sum(self._weights.get(name, 0) for name in finished)
        work_left = bar.total + sum(self._weights.values()) - work_done
        unit_s = sum(self._spent_s[name] for name in finished) / max(work_done, 1)
        left_s = unit_s * work_left - sum(self._spent_s[name] for name in bar.active)
        return left_s if left_s > 0 else None


def engine_weights(bytes_per_unit: int = SOURCE_BYTES_PER_UNIT) -> dict[str, float]:
    """Returns the work of compiling each of our crates that the engine contains, in average units."""
    workspace = tomllib.loads((ROOT / "Cargo.toml").read_text("utf-8"))["workspace"]["dependencies"]
    maturin = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["tool"]["maturin"]
    folders = [(ROOT / maturin["manifest-path"]).parent]
    weights = {}
    for folder in folders:
        crate = tomllib.loads((folder / "Cargo.toml").read_text("utf-8"))
        size = sum(file.stat().st_size for file in folder.glob("src/**/*.rs"))
        weights[crate["package"]["name"]] = size / bytes_per_unit
        ours = [name for name in crate.get("dependencies", {}) if "path" in workspace.get(name, {})]
        folders += {ROOT / workspace[name]["path"] for name in ours}.difference(folders)
    return weights


def progress(output: str, left_s: float | None = None) -> str:
    """Describes a command's progress, based on its output so far."""
    if bar := CargoBar.parse_last(output):
        left = f"about {max(1, round(left_s / 60))} min left, " if left_s else ""
        return f"{left}{bar.done}/{bar.total} compiled, now {', '.join(bar.active)}"
    return _test_counts(output) or _last_line(output)[:120]


def _test_counts(output: str) -> str | None:
    """With ``--quiet``, both test runners print a character for each test. Cargo prints a line for each failure."""
    suffix = r" +\[ *\d+%\]| \d+/\d+|test \S+ has been running .*"
    marks = "".join(re.findall(rf"(?m)^([.FEsxXi]+)(?:{suffix})?$", output))
    if not marks:
        return None
    failed = marks.count("F") + marks.count("E") + output.count(" --- FAILED\n")
    percentages = re.findall(r"\[ *(\d+)%\]", output)
    share = f" ({percentages[-1]} % of the tests)" if percentages else ""
    return f"{marks.count('.')} passed, {failed} failed{share}"


def failed_tests(output: str) -> list[str]:
    """Returns pytest's summary of each failure with the first line of its error, and cargo's line for each failure."""
    result = re.findall(r"(?m)^(?:(?:FAILED|ERROR) \S+\.py\b.*|\S+ --- FAILED)$", output)
    return [line[:FAILURE_CHARACTERS_MAX] for line in result]


def _last_line(output: str) -> str:
    return "".join(output.rstrip().splitlines()[-1:]).strip()


class Step:
    """A running command. It writes to a file, because a process that it leaves behind would keep a pipe open."""

    def __init__(self, options: argparse.Namespace, log: IO[bytes]) -> None:
        self._title: str = options.title
        self._shows_output: bool = options.show
        is_demo = "--profile demo" in " ".join(options.command)
        unit = SOURCE_BYTES_PER_UNIT_UNOPTIMISED if is_demo else SOURCE_BYTES_PER_UNIT
        self._estimate = Estimate(engine_weights(unit)) if options.estimate else None
        self._log = log
        self._started = self._observed = time.monotonic()
        print(f"== {self._title}", flush=True)
        self.process = subprocess.Popen(
            options.command, env=CARGO_PROGRESS_ENV | os.environ, stdout=log, stderr=log
        )

    def observe(self) -> str:
        """Updates the estimate, and returns the line that shows the progress."""
        output, now, left_s = self._output(), time.monotonic(), None
        if self._estimate and (bar := CargoBar.parse_last(output)):
            left_s = self._estimate.update(bar, now - self._observed)
        self._observed = now
        is_cold = output.count("Compiling ") >= COMPILED_CRATES_MIN
        return self._line(progress(output, left_s if is_cold else None) or "running")

    def report(self) -> None:
        """Prints the result of a finished command."""
        code = self.process.returncode
        # Text before a carriage return is a progress bar that a terminal would have overwritten.
        lines = [line.rpartition("\r")[2] for line in re.split(r"\r?\n", self._output())]
        if (code or self._shows_output) and (output := "\n".join(lines).rstrip()):
            print(output)
        result = f"FAILED with exit code {code}" if code else "done"
        if not (code or self._shows_output) and (tests := _test_counts(self._output())):
            result += f", {tests}"
        print(self._line(result), flush=True)

    def report_failed_tests(self) -> None:
        for line in failed_tests(self._output()):
            print(f"{self._title}: {line}", flush=True)

    def _line(self, text: str) -> str:
        minutes, seconds = divmod(int(time.monotonic() - self._started), 60)
        return f"{minutes:4}:{seconds:02}  {self._title}: {text}"

    def _output(self) -> str:
        file = self._log.fileno()
        text = os.pread(file, os.fstat(file).st_size, 0).decode(errors="replace")
        return re.sub(r"\x1b\[[0-9;]*[Km]", "", text)


def watch(running: list[Step]) -> None:
    """Shows progress until all steps finish. Finished steps are reported and removed from the list."""
    is_terminal = sys.stdout.isatty() and os.environ.get("TERM") != "dumb"
    logged = time.monotonic()
    while running:
        lines = [step.observe() for step in running]
        if is_terminal:
            width = shutil.get_terminal_size().columns - 1
            print("\n".join(line[:width] for line in lines), flush=True)
        elif time.monotonic() - logged >= LOG_INTERVAL_S:
            print("\n".join(lines), flush=True)
            logged = time.monotonic()
        time.sleep(POLL_INTERVAL_S)
        if is_terminal:
            # The cursor moves up, and everything below it is erased.
            print(f"\x1b[{len(lines)}F\x1b[J", end="")
        for step in [step for step in running if step.process.poll() is not None]:
            running.remove(step)
            step.report()


def main(arguments: list[str]) -> int:
    """Runs all steps to completion, even if one fails. Returns the exit code."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--show", action="store_true")
    parser.add_argument("--estimate", action="store_true")
    parser.add_argument("title")
    parser.add_argument("command", nargs=argparse.PARSER)
    groups = groupby(arguments, lambda word: word != "--and")
    options = [parser.parse_args(list(words)) for is_step, words in groups if is_step]
    with ExitStack() as logs:
        steps = [Step(option, logs.enter_context(tempfile.TemporaryFile())) for option in options]
        running = steps.copy()
        try:
            watch(running)
        except KeyboardInterrupt:
            # The terminal has interrupted the commands too. Pytest then prints the failures that it has seen.
            for step in running:
                step.process.wait()
                step.report()
            return 130
        failed = [step for step in steps if step.process.returncode]
        for step in failed:
            step.report_failed_tests()
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

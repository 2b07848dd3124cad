"""Builds a later release from this source, with another log entry, snapshot and peer message.

The patch follows ``docs/architecture/versions.md``, and so is an example of it.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from tests.support.paths import ROOT

__all__ = ["CHANGES", "NEW_MESSAGE", "apply", "build"]

WORK = ROOT / "target/next-release"
NEW_MESSAGE = "received a request of cluster version 2"

_ENTRY_FIELDS = "(entry.epoch, entry.first, entry.count, body, part, entry.parts)"
#: For each file, the strings to find and their replacements.
CHANGES = {
    "crates/raft/src/version.rs": {
        "NEWEST_VERSION: ClusterVersion = 1;": "NEWEST_VERSION: ClusterVersion = 2;"
    },
    "python/samyama/_base/cluster_version.py": {
        "CLUSTER_VERSION_MAX = 1": "CLUSTER_VERSION_MAX = 2"
    },
    # The first two fields of the header change places.
    "crates/replica/src/entry.rs": {
        "&[(1, 5)]": "&[(1, 5), (2, 6)]",
        f"header.put_borsh(&{_ENTRY_FIELDS});": f"""match revision {{
            5 => header.put_borsh(&{_ENTRY_FIELDS}),
            _ => header.put_borsh(&(entry.first, entry.epoch, entry.count, body, part, entry.parts)),
        }}""",
        "[u32; 4]) = fields.take_borsh()?;": """[u32; 4]) = match payload[4] {
            5 => fields.take_borsh()?,
            _ => fields.take_borsh().map(|(first, epoch, sizes)| (epoch, first, sizes))?,
        };""",
    },
    "python/samyama/_ops/inspect/entry.py": {
        "if payload[4] != VERSION:": "if payload[4] not in (5, 6):",
        "    epoch = Epoch(Leader(cursor.u64(), cursor.u64()), cursor.u64())\n    first, count": """\
    moved = cursor.take(8) if payload[4] == 6 else b""
    epoch = Epoch(Leader(cursor.u64(), cursor.u64()), cursor.u64())
    first, count""",
        '"<Q4I", cursor.take(24))': '"<Q4I", moved + cursor.take(24 - len(moved)))',
    },
    # It gets another block.
    "python/samyama/_ops/inspect/snapshot.py": {
        "if fixed[4] != STATE_VERSION:": "if fixed[4] not in (6, 7):",
        '        cursor = self._read_block("the state before': """\
        if fixed[4] == 7:
            self._read_block("the version", HEADER_BYTES_MAX)
        cursor = self._read_block("the state before""",
    },
    "crates/replica/src/state_machine/snapshot.rs": {
        "&[(1, 6)]": "&[(1, 6), (2, 7)]",
        "    let partial = state": """if REVISIONS.at(version) >= 7 { write_block(&version, out)?; }
            let partial = state""",
        "    let (applied, outcomes, partial)": """
            if revision >= 7 { read_block::<u8>(input, "the version", BLOCK_BYTES_MAX)?; }
            let (applied, outcomes, partial)""",
    },
    # Another request replaces the health check.
    "crates/raft/src/messages/mod.rs": {
        "    Matched = 20,": "Matched = 20, NamedHealth(String, HealthReport) = 200,",
        "decode(&message)\n    }\n}\n\nimpl Response": f"""let request = decode(&message)?;
            let Self::NamedHealth(_, report) = request else {{ return Ok(request) }};
            static LOGGED: std::sync::Once = std::sync::Once::new();
            LOGGED.call_once(|| tracing::info!("{NEW_MESSAGE}"));
            Ok(Self::Health(report))
        }} }} impl Response""",
    },
    "crates/raft/src/member/health_checks.rs": {
        "(Request::Health(self.health.report::<T>(node)), ": """(match self.config.version.active() {
            1 => Request::Health(self.health.report::<T>(node)),
            _ => Request::NamedHealth("next".into(), self.health.report::<T>(node)),
        }, """
    },
    **{
        f"crates/raft/src/{name}.rs": {
            "| Request::Matched": "| Request::Matched | Request::NamedHealth(..)"
        }
        for name in ("member/admission", "consensus/serve")
    },
}


def apply(name: str) -> str:
    """Return the patched content of a file."""
    text = (ROOT / name).read_text("utf-8")
    for old, new in CHANGES[name].items():
        assert text.count(old) == 1, f"{name} no longer has exactly one {old!r}"
        text = text.replace(old, new)
    return text


def build() -> Path:
    """Build the release, and return the directory to put on ``PYTHONPATH``."""
    source, installed = WORK / "source", WORK / "installed"
    for name in subprocess.check_output(["git", "ls-files"], cwd=ROOT, text=True).splitlines():
        wanted = apply(name).encode() if name in CHANGES else (ROOT / name).read_bytes()
        # Unchanged files keep their time, so that cargo skips them.
        if not (file := source / name).exists() or file.read_bytes() != wanted:
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(wanted)
    for directory in (installed, wheels := WORK / "wheels"):
        shutil.rmtree(directory, ignore_errors=True)
    maturin = [sys.executable, "-m", "maturin", "build", "--release", "--auditwheel=skip"]
    maturin += os.environ.get("FEATURES", "").split()
    environment = os.environ | {"CARGO_TARGET_DIR": str(WORK / "target")}
    subprocess.run([*maturin, "--out", wheels], cwd=source, env=environment, check=True)
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--target", installed]
    subprocess.run([*pip, *wheels.glob("*.whl")], check=True)
    return installed

"""The notebook of the examples runs in a real Jupyter kernel."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

from tests.paths import ROOT


def test_the_notebook_draws_its_results_and_finds_the_medici(tmp_path: Path) -> None:
    executed = tmp_path / "executed.ipynb"
    program = Path(sys.executable).with_name("jupyter-execute")
    notebook = ROOT / "examples/notebook/florence.ipynb"
    subprocess.run([program, notebook, f"--output={executed}", "--startup_timeout=300"], check=True)
    cells = json.loads(executed.read_text("utf-8"))["cells"]
    shown = {cell["id"]: cell["outputs"][-1].get("data") for cell in cells if cell.get("outputs")}
    for cell in ("graph", "path", "plan"):
        assert "application/vnd.jupyter.widget-view+json" in shown[cell], f"{cell} is not drawn"
    assert shown["table"]["text/plain"][1].split() == ["0", "Medici", "6"]
    assert "('Medici', 0.52)" in shown["centrality"]["text/plain"][0]

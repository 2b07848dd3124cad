"""The notebooks of the examples run in a real Jupyter kernel."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from tests.cluster.drivers.installed import GDS_CLIENTS, python_packages
from tests.cluster.drivers.scripts import fetch_or_skip
from tests.support.paths import ROOT

WIDGET = "application/vnd.jupyter.widget-view+json"


def execute(name: str, directory: Path, repeats: int = 1) -> Any:
    executed = directory / "executed.ipynb"
    program = Path(sys.executable).with_name("jupyter-execute")
    content = json.loads((ROOT / "examples/notebook" / name).read_text("utf-8"))
    content["cells"] = [
        cell | {"id": cell["id"] + "-again" * run}
        for cell in content["cells"]
        for run in range(repeats)
    ]
    (notebook := directory / name).write_text(json.dumps(content), "utf-8")
    subprocess.run([program, notebook, f"--output={executed}", "--startup_timeout=300"], check=True)
    return json.loads(executed.read_text("utf-8"))


def outputs(notebook: Any) -> dict[str, Any]:
    """Return what each cell shows last, by cell id."""
    cells = notebook["cells"]
    return {cell["id"]: cell["outputs"][-1].get("data") for cell in cells if cell.get("outputs")}


def test_the_notebook_draws_its_results_and_finds_the_medici(tmp_path: Path) -> None:
    output = outputs(execute("florence.ipynb", tmp_path))
    for cell in ("graph", "path", "plan"):
        assert WIDGET in output[cell], f"{cell} is not drawn"
    assert output["table"]["text/plain"][1].split() == ["0", "Medici", "6"]
    assert "('Medici', 0.52)" in output["centrality"]["text/plain"][0]


def test_the_notebook_draws_each_community_in_a_colour(tmp_path: Path) -> None:
    notebook = execute("communities.ipynb", tmp_path)
    output = outputs(notebook)
    assert float(output["leiden"]["text/plain"][1].split()[-1]) > 0.56, "the modularity"
    widgets = notebook["metadata"]["widgets"]["application/vnd.jupyter.widget-state+json"]["state"]
    nodes = widgets[output["graph"][WIDGET]["model_id"]]["state"]["drawn"]["graph"]["nodes"]
    # The first label decides the colour.
    colours = {node["properties"]["name"]: node["labels"][0] for node in nodes}
    assert colours["Cosette"] == "AroundValjean"
    assert colours["Gavroche"] == "AroundEnjolras"
    pairs = {(node["properties"]["community"], node["labels"][0]) for node in nodes}
    assert len(pairs) == len(dict(pairs)) == len(set(colours.values()))


@pytest.mark.long
def test_each_cell_of_the_gds_client_notebook_can_run_twice(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    version = GDS_CLIENTS[-1]
    client = fetch_or_skip(
        python_packages, f"graphdatascience-{version}", f"graphdatascience=={version}"
    )
    monkeypatch.setenv("PYTHONPATH", str(client))
    output = outputs(execute("gds_client.ipynb", tmp_path, repeats=2))
    for run in ("", "-again"):
        assert output[f"load{run}"]["text/plain"][1].split() == ["0", "78"]
        assert output[f"rank{run}"]["text/plain"] == ["[33, 0]"]
        assert WIDGET in output[f"graph{run}"]

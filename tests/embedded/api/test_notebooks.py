"""Notebook rendering of results and plans. ``draw.js`` itself is tested with the console."""

from pathlib import Path

import pytest

import samyama
from samyama._client.convert import notebook

VIEW = "application/vnd.jupyter.widget-view+json"


@pytest.fixture
def rendered(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> list[dict[str, object]]:
    """The data passed to the widgets."""
    if not notebook.DRAW.exists():
        source = tmp_path / "draw.js"
        source.write_text("export const drawGraph = () => {}, drawPlan = () => {}")
        monkeypatch.setattr(notebook, "DRAW", source)
    notebook._widget.cache_clear()
    calls: list[dict[str, object]] = []
    bundle = notebook._bundle

    def recording(data: dict[str, object]) -> dict[str, object]:
        calls.append(data)
        return bundle(data)

    monkeypatch.setattr(notebook, "_bundle", recording)
    return calls


def test_nodes_render_as_a_graph_or_fall_back_to_a_table(
    rendered: list[dict[str, object]],
) -> None:
    with samyama.open() as db:
        result = db.execute(
            "CREATE (a:A {on: date('2026-01-02')})-[r:R {w: 1.5}]->(b) RETURN a, [r, b] AS rest"
        )
        assert VIEW in result._repr_mimebundle_()
        assert "<table>" in result._repr_html_()
        record = result.single(strict=True)
        a, (r, b) = record["a"], record["rest"]
        graph = {
            "nodes": [
                {"id": a.element_id, "properties": {"on": "2026-01-02"}, "labels": ["A"]},
                {"id": b.element_id, "properties": {}, "labels": []},
            ],
            "relationships": [
                {
                    "id": r.element_id,
                    "properties": {"w": 1.5},
                    "type": "R",
                    "start": a.element_id,
                    "end": b.element_id,
                }
            ],
        }
        assert rendered == [{"graph": graph}]
        assert db.execute("RETURN 1")._repr_mimebundle_() == {}
        assert VIEW in db.execute_query("MATCH (n) RETURN n")._repr_mimebundle_()


def test_a_plan_renders_as_a_widget(rendered: list[dict[str, object]]) -> None:
    with samyama.open() as db:
        plan = db.execute("EXPLAIN MATCH (n) RETURN n").plan
        assert plan is not None
        assert plan["operatorType"].startswith("ProduceResults")
        assert VIEW in plan._repr_mimebundle_()
        assert rendered == [{"plan": plan}]
        assert db.execute("RETURN 1").plan is None

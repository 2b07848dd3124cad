"""Takes a screenshot of the notebook ``communities.ipynb`` for the how-to, using the notebook widget.

``python -m tests.cluster.examples.communities_screenshot`` is part of ``make screenshots``.
"""

import json
from typing import Any

from IPython.core.interactiveshell import InteractiveShell
from ipywidgets.widgets.widget import widget_serialization
from tests.cluster.console.browser import open_page
from tests.support.paths import ROOT

NOTEBOOK = ROOT / "examples/notebook/communities.ipynb"
SCREENSHOT = ROOT / "docs/images/communities.png"
ORIGIN = "http://localhost/"
RENDER = """async ([source, drawn]) => {
  const widget = await import(URL.createObjectURL(new Blob([source], { type: "text/javascript" })));
  await widget.default.render({ model: { get: () => drawn }, el: document.body });
  // A document cannot zoom in, so its image is taller than in a notebook.
  document.body.lastElementChild.style.height = "680px";
}"""
#: The layout is done when the image has not changed for this long.
STABLE_MS = 3_000
IS_STABLE = """() => {
  const before = window.lastFrame;
  window.lastFrame = document.querySelector("canvas").toDataURL();
  return window.lastFrame === before;
}"""


def graph_widget() -> Any:
    """Run the cells, and return the widget that the cell ``graph`` shows."""
    shell = InteractiveShell.instance()
    for cell in json.loads(NOTEBOOK.read_text("utf-8"))["cells"]:
        if cell["cell_type"] == "code":
            result = shell.run_cell("".join(cell["source"]))
            result.raise_error()
            if cell["id"] == "graph":
                view = result.result._repr_mimebundle_()["application/vnd.jupyter.widget-view+json"]
    return widget_serialization["from_json"](f"IPY_MODEL_{view['model_id']}", None)


def main() -> None:
    widget = graph_widget()
    with open_page() as page:
        page.set_viewport_size({"width": 900, "height": 800})
        # The layout runs in a worker, which a page without an origin cannot start.
        page.route(ORIGIN, lambda route: route.fulfill(content_type="text/html", body="<body>"))
        page.goto(ORIGIN)
        page.evaluate(RENDER, [widget._esm, widget.drawn])
        page.wait_for_function(IS_STABLE, polling=STABLE_MS)
        page.locator("div:has(> canvas)").screenshot(path=SCREENSHOT)


if __name__ == "__main__":
    main()

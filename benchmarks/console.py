"""Measures the console: a first visit, and a drawing of 5,000 nodes and 20,000 relationships.

``python -m benchmarks.console`` is what ``make bench NAME=console`` runs. Chromium renders without a GPU. The exit
code is 1 if a first visit takes a second or more, or if the files total 1 MB or more.
"""

import random
import statistics
import sys
import time

from playwright.sync_api import Page
from tests.cluster.console.browser import BUILT, CHROMIUM, SCREENSHOTS, Console, open_console

from samyama.testing import Cluster

NODES, RELATIONSHIPS, GROUP_NODES = 5_000, 20_000, 200
LABELS = ("Person", "Company", "Place", "Product", "Event")
VISITS = 5
VISIT_MAX_MS, FILES_MAX_BYTES = 1_000, 1_000_000
DRAG_S = 3

#: Records the first frame with the editor and the tutorial, which needs a database response.
RECORD_READY = """(function poll() {
  if (document.querySelector(".cm-content") && document.querySelector(".lessons")) window.readyMs = performance.now();
  else requestAnimationFrame(poll);
})()"""
TRANSFERRED = "performance.getEntries().reduce((sum, entry) => sum + (entry.transferSize ?? 0), 0)"
#: Records each repaint, which copies one image.
RECORD_FRAMES = """canvas => {
  const context = canvas.getContext("2d");
  window.painted = [];
  context.drawImage = (...args) => {
    painted.push(performance.now());
    CanvasRenderingContext2D.prototype.drawImage.apply(context, args);
  };
}"""
#: Moves the pressed mouse in every frame. Playwright's own moves each wait for a response, which limits their rate.
MOVE = """async (canvas, [x, y, ms]) => {
  const start = performance.now();
  for (let now = start; now - start < ms; now = await new Promise(requestAnimationFrame)) {
    const clientX = x + 100 * Math.sin((2 * Math.PI * (now - start)) / ms);
    canvas.dispatchEvent(new PointerEvent("pointermove", { pointerId: 1, bubbles: true, clientX, clientY: y }));
  }
  return painted.length;
}"""
#: Returns a point of the page that lies on a node. Only nodes have strong colours.
FIND_NODE_POINT = """canvas => {
  const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
  const { left, top } = canvas.getBoundingClientRect();
  for (let at = canvas.width * (canvas.height >> 1); at < data.length / 4; at++) {
    const colour = data.slice(4 * at, 4 * at + 3);
    if (Math.max(...colour) - Math.min(...colour) > 80) return [left + (at % canvas.width), top + at / canvas.width];
  }
}"""


def fill(cluster: Cluster) -> None:
    """Creates groups of nodes. One relationship in twenty leads to any node, the others stay in their group."""
    rng = random.Random(1)
    pairs = []
    for number in range(RELATIONSHIPS):
        start = number % NODES
        near = start - start % GROUP_NODES + rng.randrange(GROUP_NODES)
        pairs.append([start, rng.randrange(NODES) if rng.random() < 0.05 else near])
    with cluster.driver() as driver:
        for i, label in enumerate(LABELS):
            ids = [id for id in range(NODES) if id // GROUP_NODES % len(LABELS) == i]
            driver.execute_query(
                f"UNWIND $ids AS id CREATE (:{label} {{id: id, name: 'No. ' + id}})", ids=ids
            )
        driver.execute_query(
            "MATCH (n) WITH n ORDER BY n.id WITH collect(n) AS nodes UNWIND $pairs AS pair "
            "WITH nodes[pair[0]] AS a, nodes[pair[1]] AS b CREATE (a)-[:KNOWS]->(b)",
            pairs=pairs,
        )


def first_visit(console: Console) -> tuple[float, int]:
    """Returns the milliseconds and bytes until the page can be used, with empty caches."""
    browser = console.page.context.browser
    assert browser is not None
    with browser.new_context() as context:
        page = context.new_page()
        page.add_init_script(RECORD_READY)
        page.goto(console.address)
        return page.wait_for_function("() => window.readyMs").json_value(), page.evaluate(
            TRANSFERRED
        )


def frames_per_s(page: Page, x: float, y: float) -> float:
    """Drags from a point and back to it, and returns the repaints per second."""
    canvas = page.locator("canvas")
    page.mouse.move(x, y)
    page.mouse.down()
    canvas.evaluate(RECORD_FRAMES)
    frames: int = canvas.evaluate(MOVE, [x, y, DRAG_S * 1000])
    page.mouse.up()
    assert frames > 0, "nothing was dragged"
    return frames / DRAG_S


def measure_large_graph(console: Console) -> None:
    page = console.page
    console.write("MATCH (a)-[r]->(b) RETURN a, r, b")
    started = time.perf_counter()
    page.keyboard.press("ControlOrMeta+Enter")
    page.wait_for_function("() => document.querySelector('canvas')")
    seen_s = time.perf_counter() - started
    page.wait_for_function("() => document.querySelector('[data-settled-after]')")
    settled_s = time.perf_counter() - started
    size = f"{NODES:,} nodes, {RELATIONSHIPS:,} relationships"
    page.get_by_text(size).wait_for()
    print(f"{size}: appear {seen_s:.1f} s and settle {settled_s:.1f} s after Run")
    page.screenshot(path=SCREENSHOTS / "large.png")
    node = page.locator("canvas").evaluate(FIND_NODE_POINT)
    print(f"dragging a node: {frames_per_s(page, *node):.0f} frames per second")
    box = page.locator("canvas").bounding_box()
    assert box is not None
    rate = frames_per_s(page, box["x"] + box["width"] - 5, box["y"] + 5)
    print(f"dragging the whole graph: {rate:.0f} frames per second")


def main() -> int:
    if CHROMIUM is None:
        print("Chromium is needed. Debian: apt-get install chromium")
        return 1
    with Cluster(1) as cluster, open_console(cluster.leader()) as console:
        times_ms, sizes = zip(*(first_visit(console) for _ in range(VISITS)), strict=True)
        visit_ms = statistics.median(times_ms)
        print(
            f"first visit: {visit_ms:.0f} ms (median of {VISITS}), {max(sizes) / 1000:.0f} kB transferred"
        )
        files_bytes = sum(file.stat().st_size for file in BUILT.rglob("*.gz"))
        print(f"all files, with those that are loaded later: {files_bytes / 1000:.0f} kB with gzip")
        fill(cluster)
        measure_large_graph(console)
        assert console.errors == []
    return 0 if visit_ms < VISIT_MAX_MS and files_bytes < FILES_MAX_BYTES else 1


if __name__ == "__main__":
    sys.exit(main())

"""NeoDash, unchanged, against one node and three.

The variable NEODASH names the folder of a release of NeoDash 2.4, with its ``index.html`` and ``bundle.js``.
"""

import os
import re
import threading
from collections.abc import Iterator
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest
from playwright.sync_api import Page, expect
from tests.cluster.console.browser import CHROMIUM, SCREENSHOTS, open_page

from samyama.testing import Cluster, Node, wait_until

FOLDER = os.environ.get("NEODASH")
pytestmark = [
    pytest.mark.cluster,
    pytest.mark.long,
    pytest.mark.skipif(not FOLDER, reason="not run: the variable NEODASH is not set"),
    pytest.mark.skipif(not CHROMIUM, reason="Chromium is not installed"),
]

GRAPH = "CREATE (:Person {name: 'Ada', born: date('1815-12-10')})-[:WROTE]->(:Text {name: 'Notes'})"


@pytest.fixture
def page() -> Iterator[Page]:
    files = partial(SimpleHTTPRequestHandler, directory=FOLDER)
    with ThreadingHTTPServer(("127.0.0.1", 0), files) as server, open_page() as page:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            # NeoDash loads fonts from other sites.
            page.route(re.compile("^https:"), lambda route: route.abort())
            page.goto(f"http://127.0.0.1:{server.server_port}/")
            yield page
        finally:
            server.shutdown()


def connect(page: Page, node: Node) -> None:
    host, port = node.bolt.split(":")
    page.get_by_text("New Dashboard", exact=True).click()
    page.locator("#protocol").click()
    page.keyboard.type("neo4j\n")
    page.locator("#url").fill(host)
    page.locator("#port").fill(port)
    page.locator("#dbpassword").fill("not asked for")
    page.get_by_role("button", name="Connect").last.click()


@pytest.mark.parametrize("nodes", [1, 3])
def test_neodash_draws_reports_and_saves_its_dashboard(page: Page, nodes: int) -> None:
    with Cluster(nodes) as cluster, cluster.driver() as driver:
        driver.execute_query(GRAPH)
        connect(page, cluster.followers()[0] if nodes > 1 else cluster.nodes[0])
        cards = page.locator("main .react-grid-item")
        # A new dashboard draws the graph, and names the labels that it finds.
        expect(cards.nth(1).locator("canvas")).to_be_visible()
        expect(cards.nth(1)).to_contain_text("Person")

        page.get_by_label("add report").click()
        table = cards.nth(2)
        table.locator("button[aria-label=settings]").click()
        table.locator(".cm-content").fill("MATCH (p:Person) RETURN p.name AS name, p.born AS born")
        # NeoDash debounces its input.
        page.wait_for_function("Object.values(localStorage).join().includes('AS born')")
        table.locator("button[aria-label=run]").click()
        expect(table.get_by_role("gridcell")).to_contain_text(["Ada", "1815-12-10"])

        page.get_by_label("expand-navigation").click()
        page.locator("button[aria-label='new dashboard']").last.click()
        page.get_by_role("menuitem", name="Save").click()
        page.get_by_role("button", name="Save").click()
        saved = "MATCH (d:_Neodash_Dashboard) WHERE d.content CONTAINS 'AS born' RETURN d"
        wait_until("the saved dashboard", lambda: driver.execute_query(saved).records, 60)
        expect(page.get_by_text("(Draft)")).to_have_count(0)
        page.screenshot(path=SCREENSHOTS / f"neodash-{nodes}.png")
        assert not cluster.panics()

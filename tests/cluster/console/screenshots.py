"""Takes screenshots for the README and the tutorial, and of all pages in two widths and both themes.

``python -m tests.cluster.console.screenshots`` is what ``make screenshots`` runs.
"""

import sys
from collections.abc import Iterator

from playwright.sync_api import Page, ViewportSize, expect
from tests.cluster.console.browser import (
    CHROMIUM,
    DESKTOP,
    PHONE,
    SCREENSHOTS,
    Console,
    open_console,
)
from tests.support.paths import ROOT

from samyama.testing import Cluster

TUTORIAL = ROOT / "docs/tutorial/images"
IN_TUTORIAL = ("graph", "plan", "cluster")
#: Narrower than a desktop, so that the text is legible in a document.
DOCUMENT: ViewportSize = {"width": 1280, "height": 860}
#: Short enough that the commands below the image are on the first screen of the README.
README: ViewportSize = {"width": 1400, "height": 680}
PROFILE = """PROFILE MATCH (a:Person)-[:KNOWS]-(friend)-[:KNOWS]-(other)
RETURN a.name AS name, count(DISTINCT other) AS others ORDER BY others DESC LIMIT 3"""
AFTER_FRAMES = (
    "async () => { for (let i = 0; i < 4; i++) await new Promise(requestAnimationFrame) }"
)


def queries(console: Console) -> Iterator[str]:
    """Steps through the Query and Schema pages, and yields a name for each screenshot."""
    page = console.page
    load = page.get_by_role("button", name="Load the example")
    load.wait_for()
    yield "first"
    load.click()
    page.locator("[data-settled-after]").wait_for()
    yield "graph"
    page.get_by_label("Find a node").fill("Ada")
    page.get_by_role("button", name="Ada Lovelace").click()
    yield "node"
    console.run("MATCH (p:Person)-[:KNOWS]-(f) RETURN p.name, p.born, collect(f.name) AS friends")
    page.get_by_role("columnheader", name="friends").wait_for()
    yield "table"
    console.run("MATCH (p:Person) WHERE p.born < 1800 RETURN p.name, q.born")
    page.get_by_role("alert").wait_for()
    yield "error"
    console.run(PROFILE)
    page.get_by_role("region", name="Plan").wait_for()
    yield "plan"
    console.run("PROFILE MATCH (p:Person {name: 'Ada Lovelace'}) SET p.died = 1852")
    page.get_by_text("on the disks of a majority").wait_for()
    yield "write"
    page.get_by_role("link", name="Schema").click()
    page.locator("[data-settled-after]").wait_for()
    yield "schema"


def failures(console: Console, cluster: Cluster) -> Iterator[str]:
    """Steps through the Cluster page while nodes are killed one by one."""
    page = console.page
    page.get_by_role("link", name="Cluster").click()
    expect(page.get_by_role("heading", name="Healthy")).to_be_visible()
    yield "cluster"
    first = cluster.leader()
    first.kill()
    second = cluster.wait_for_leader(other_than=first.id)
    with cluster.driver(second) as driver, driver.session() as session:
        session.begin_transaction().run("MATCH (p:Person) RETURN p").consume()
        page.get_by_role("button", name="Terminate").wait_for()
        page.get_by_role("heading", name="Needs attention").wait_for()
        yield "one-down"
    second.kill()
    page.get_by_role("heading", name="Action required").wait_for()
    yield "two-down"


def settle(page: Page) -> None:
    page.evaluate("scrollTo(0, 0)")
    page.evaluate(AFTER_FRAMES)
    page.locator("div:has(> canvas):not([data-settled-after])").wait_for(state="detached")


def take(page: Page, name: str) -> None:
    if name in IN_TUTORIAL:
        page.set_viewport_size(DOCUMENT)
        settle(page)
        page.screenshot(path=TUTORIAL / f"{name}.png")
    if name == "graph":
        page.set_viewport_size(README)
        settle(page)
        page.screenshot(path=ROOT / "docs/images/console.png")
    for size in (PHONE, DESKTOP):
        page.set_viewport_size(size)
        for colours in ("dark", "light"):
            page.emulate_media(color_scheme=colours)
            settle(page)
            page.screenshot(
                path=SCREENSHOTS / f"{name}-{size['width']}-{colours}.png", full_page=True
            )


def main() -> int:
    if CHROMIUM is None:
        print("Chromium is needed. Debian: apt-get install chromium")
        return 1
    with Cluster(3) as cluster, open_console(cluster.leader()) as console:
        for tour in (queries(console), failures(console, cluster)):
            for name in tour:
                take(console.page, name)
    print(f"Tutorial screenshots: {TUTORIAL}; all pages: {SCREENSHOTS}")
    return 0


if __name__ == "__main__":
    sys.exit(main())

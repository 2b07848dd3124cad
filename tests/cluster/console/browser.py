"""The system's Chromium, driven by playwright, with the console of a node in it."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from playwright.sync_api import Page, ViewportSize, expect, sync_playwright
from tests.support.paths import ROOT

import samyama
from samyama.testing import Node

__all__ = [
    "BUILT",
    "CHROMIUM",
    "DESKTOP",
    "PHONE",
    "SCREENSHOTS",
    "Console",
    "open_console",
    "open_page",
]

BUILT = Path(samyama.__file__).parent / "_engine/console"
SCREENSHOTS = ROOT / "target/screenshots"
CHROMIUM = next(
    filter(None, map(shutil.which, ("chromium", "chromium-browser", "google-chrome"))), None
)

DESKTOP: ViewportSize = {"width": 1400, "height": 900}
PHONE: ViewportSize = {"width": 400, "height": 800}
#: Without these flags, Chromium makes background requests to Google.
_QUIET = [
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
]
#: Generous, for slow machines. A passing test never waits this long.
TIMEOUT_MS = 60_000
expect.set_options(timeout=TIMEOUT_MS)


class Console:
    """One node's console page and its errors."""

    def __init__(self, page: Page, node: Node) -> None:
        self.page = page
        self.address = f"http://{node.http}/"
        #: Uncaught errors of the page, and requests to anything but this machine.
        self.errors: list[str] = []
        page.on("pageerror", lambda error: self.errors.append(str(error)))
        page.on("request", lambda request: self._check_host(request.url))

    def _check_host(self, url: str) -> None:
        if not url.startswith((self.address, "data:", "blob:")):
            self.errors.append(f"a request to {url}")

    def sign_in(self, user: str, password: str) -> None:
        self.page.get_by_label("User").fill(user)
        self.page.get_by_label("Password").fill(password)
        self.page.get_by_role("button", name="Sign in").click()
        self.page.get_by_role("link", name="Query").wait_for()

    def write(self, statements: str) -> None:
        """Replaces the text of the editor."""
        editor = self.page.get_by_label("Cypher statements")
        editor.click()
        editor.press("ControlOrMeta+a")
        self.page.keyboard.insert_text(statements)

    def run(self, statements: str) -> None:
        self.write(statements)
        self.page.keyboard.press("ControlOrMeta+Enter")

    def show(self, view: str) -> None:
        """Shows the result as Graph, Table, Plan or JSON."""
        self.page.get_by_role("tab", name=view, exact=True).click()


@contextmanager
def open_page() -> Iterator[Page]:
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=_QUIET)
        try:
            page = browser.new_page(viewport=DESKTOP, color_scheme="light", locale="en-GB")
            page.set_default_timeout(TIMEOUT_MS)
            yield page
        finally:
            browser.close()


@contextmanager
def open_console(node: Node) -> Iterator[Console]:
    with open_page() as page:
        console = Console(page, node)
        page.goto(console.address)
        yield console

"""The files of the console over HTTP, from a node in this process."""

from __future__ import annotations

import gzip
import http.client
import json
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest

from samyama._core import Node
from samyama._engine.config.schema import Listen, Settings
from samyama._engine.config.schema import Node as NodeSection
from samyama._engine.procedures import defined

SCRIPT = b"console.log(1)"


def start(console: Path) -> Node:
    nowhere = "127.0.0.1:0"
    settings = Settings(
        node=NodeSection(data_directory=""), listen=Listen(bolt=nowhere, peer=nowhere, http=nowhere)
    )
    return Node.start(msgspec.json.encode(settings).decode(), defined.Definitions(), console)


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    outside = tmp_path_factory.mktemp("outside")
    (outside / "secret.txt").write_text("secret")
    console = outside / "console"
    (console / "assets").mkdir(parents=True)
    (console / "index.html").write_text("<!doctype html><title>The console</title>")
    (console / "assets/main-1a2b.js").write_bytes(SCRIPT)
    (console / "assets/main-1a2b.js.gz").write_bytes(gzip.compress(SCRIPT))
    (console / ".hidden").write_text("secret")
    node = start(console)
    yield node
    node.stop(False)


def ask(node: Node, path: str, **headers: str) -> tuple[http.client.HTTPResponse, bytes]:
    assert node.http_address is not None
    connection = http.client.HTTPConnection(node.http_address, timeout=20)
    connection.request("GET", path, headers=headers)
    response = connection.getresponse()
    return response, response.read()


def test_browsers_are_led_to_the_console_and_programs_are_told_the_pages(node: Node) -> None:
    response, _ = ask(node, "/", Accept="text/html,application/xhtml+xml")
    assert (response.status, response.headers["Location"]) == (302, "console/")
    response, text = ask(node, "/")
    assert response.status == 200
    assert b"/console/" in text
    assert ask(node, "/console")[0].headers["Location"] == "console/"


def test_the_page_may_load_and_reach_nothing_but_this_cluster(node: Node) -> None:
    response, text = ask(node, "/console/")
    assert b"The console" in text
    assert response.headers["Content-Type"] == "text/html; charset=utf-8"
    assert response.headers["Cache-Control"] == "no-cache"
    policy = dict(
        part.strip().split(" ", 1)
        for part in response.headers["Content-Security-Policy"].split(";")
    )
    assert policy["default-src"] == policy["frame-ancestors"] == "'none'"
    assert policy["script-src"] == "'self'"
    assert all("127.0.0.1" in source for source in policy["connect-src"].split()[1:])
    assert response.headers["X-Content-Type-Options"] == "nosniff"


def test_files_are_sent_small_and_kept(node: Node) -> None:
    name = "/console/assets/main-1a2b.js"
    for accepted, encoding in (("br, gzip", "gzip"), ("identity", None)):
        response, text = ask(node, name, **{"Accept-Encoding": accepted})
        assert response.headers["Content-Encoding"] == encoding
        assert response.headers["Content-Type"] == "text/javascript; charset=utf-8"
        assert "immutable" in response.headers["Cache-Control"]
        assert (gzip.decompress(text) if encoding else text) == SCRIPT


@pytest.mark.parametrize(
    "path",
    [
        "../secret.txt",
        "assets/../../secret.txt",
        "%2e%2e/secret.txt",
        ".hidden",
        "//etc/passwd",
        "none",
    ],
)
def test_nothing_else_is_served(node: Node, path: str) -> None:
    response, text = ask(node, f"/console/{path}")
    assert response.status == 404
    assert b"secret" not in text


def test_the_page_is_told_where_bolt_is(node: Node) -> None:
    _, text = ask(node, "/console/settings.json", Host="localhost:17474")
    settings = json.loads(text)
    assert settings["bolt"].startswith("localhost:")
    assert (settings["logon"], settings["tls"], settings["node"]) == (False, "off", 1)
    response, _ = ask(node, "/console/settings.json", Host="evil.example")
    assert response.status == 403, "somebody's name that points to this node"


def test_without_the_files_a_browser_is_told_how_to_get_them(tmp_path: Path) -> None:
    node = start(tmp_path / "missing")
    response, text = ask(node, "/console/")
    assert response.status == 200
    assert b"make console" in text
    node.stop(False)

"""The files of the console over HTTP, from a node in this process."""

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
    any_port = "127.0.0.1:0"
    settings = Settings(
        node=NodeSection(data_directory=""),
        listen=Listen(bolt=any_port, peer=any_port, http=any_port),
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


def fetch(node: Node, path: str, **headers: str) -> tuple[http.client.HTTPResponse, bytes]:
    assert node.http_address is not None
    connection = http.client.HTTPConnection(node.http_address, timeout=20)
    connection.request("GET", path, headers=headers)
    response = connection.getresponse()
    return response, response.read()


def test_browsers_are_redirected_to_the_console_and_programs_get_the_endpoints(node: Node) -> None:
    response, _ = fetch(node, "/", Accept="text/html,application/xhtml+xml")
    assert (response.status, response.headers["Location"]) == (302, "console/")
    response, text = fetch(node, "/")
    assert response.status == 200
    assert b"/console/" in text
    assert fetch(node, "/console")[0].headers["Location"] == "console/"


def test_the_content_security_policy_allows_only_this_cluster(node: Node) -> None:
    response, text = fetch(node, "/console/")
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


def test_files_are_compressed_and_cacheable(node: Node) -> None:
    name = "/console/assets/main-1a2b.js"
    for accepted, encoding in (("br, gzip", "gzip"), ("identity", None)):
        response, text = fetch(node, name, **{"Accept-Encoding": accepted})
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
    response, text = fetch(node, f"/console/{path}")
    assert response.status == 404
    assert b"secret" not in text


def test_the_page_receives_the_bolt_address(node: Node) -> None:
    _, text = fetch(node, "/console/settings.json", Host="localhost:17474")
    settings = json.loads(text)
    assert settings["bolt"].startswith("localhost:")
    assert (settings["login"], settings["tls"], settings["node"]) == (False, "off", 1)
    response, _ = fetch(node, "/console/settings.json", Host="evil.example")
    assert response.status == 403, "a foreign host name that resolves to this node"


def test_missing_files_give_build_instructions(tmp_path: Path) -> None:
    node = start(tmp_path / "missing")
    response, text = fetch(node, "/console/")
    assert response.status == 200
    assert b"make console" in text
    node.stop(False)

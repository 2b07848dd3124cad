"""The nodes of the Helm chart, with the configurations that it writes, form a cluster on this machine.

Each pod becomes a process with its own address. Only host names and paths are replaced.
"""

from __future__ import annotations

import base64
import os
import random
import shutil
from collections.abc import Iterator
from pathlib import Path

import neo4j
import pytest
import trustme
import yaml
from tests.support.command import cluster_command
from tools.render_chart import RENDERED, render

from samyama.testing.node import Node, wait_until
from samyama.testing.reaper import Reaper

pytestmark = pytest.mark.cluster

PASSWORD = "in the Secret"
PORTS = (7687, 7688, 7474)


class Pods:
    """Starts the pods of a rendered chart. All files of a pod are below ``directory``."""

    def __init__(self, directory: Path) -> None:
        first, second = random.SystemRandom().sample(range(1, 255), 2)
        self._network = f"127.{first}.{second}"
        self._directory = directory
        self._reaper = Reaper()
        self.running: dict[str, Node] = {}
        self.password = self._write("secret/password", PASSWORD)
        self._write("secret/secret", base64.b64encode(os.urandom(32)))

    def _write(self, name: str, text: str | bytes) -> Path:
        file = self._directory / name
        file.parent.mkdir(exist_ok=True)
        file.touch(0o600)
        file.write_bytes(text.encode() if isinstance(text, str) else text)
        return file

    def certify(self) -> Path:
        """Issue the certificate for all pods. Returns the CA certificate."""
        ca = trustme.CA()
        issued = ca.issue_cert(*(f"{self._network}.{pod}" for pod in range(1, 4)))
        self._write("tls/tls.crt", b"".join(part.bytes() for part in issued.cert_chain_pems))
        self._write("tls/tls.key", issued.private_key_pem.bytes())
        return self._write("tls/ca.crt", ca.cert_pem.bytes())

    def start(self, chart: str, pod: int) -> Node:
        """Start a pod from the rendered chart."""
        objects = {document["kind"]: document for document in yaml.safe_load_all(chart) if document}
        name = f"samyama-{pod}"
        text = objects["ConfigMap"]["data"][f"{name}.toml"]
        for other in range(1, 4):
            host = f"samyama-{other}.samyama-nodes.samyama.svc.cluster.local"
            text = text.replace(host, f"{self._network}.{other}")
        text = text.replace("0.0.0.0", f"{self._network}.{pod}")
        text = text.replace("/etc/samyama", str(self._directory))
        pod_directory = self._directory / name
        pod_directory.mkdir(exist_ok=True)
        text = text.replace('"/data/', f'"{pod_directory}/')
        addresses = (f"{self._network}.{pod}:{port}" for port in PORTS)
        node = Node(pod, pod_directory, *addresses, reaper=self._reaper)
        node.config_file.write_text(text, "utf-8")
        node.requires_tls = "[tls]" in text
        node.start()
        self.running[name] = node
        return node

    def close(self) -> None:
        for node in self.running.values():
            node.kill()
        self._reaper.close()


@pytest.fixture
def pods(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Pods]:
    monkeypatch.setenv("SAMYAMA_PASSWORD", PASSWORD)
    instance = Pods(tmp_path)
    yield instance
    instance.close()


def count(node: Node) -> int:
    """Log in, and add a node to the graph. Return the node count."""
    with neo4j.GraphDatabase.driver(node.neo4j_uri, auth=("neo4j", PASSWORD)) as driver:
        driver.execute_query("CREATE ()")
        return int(driver.execute_query("MATCH (n) RETURN count(n)").records[0].value())


def test_the_pods_find_each_other(pods: Pods) -> None:
    chart = RENDERED.read_text("utf-8")
    nodes = [pods.start(chart, pod) for pod in (1, 2, 3)]
    for node in nodes:
        node.wait_ready()
    assert [count(node) for node in nodes] == [1, 2, 3]


@pytest.mark.skipif(shutil.which("helm") is None, reason="helm is not installed")
def test_a_pod_without_its_disk_rejoins_as_a_new_node(
    pods: Pods, monkeypatch: pytest.MonkeyPatch
) -> None:
    ca = str(pods.certify())
    monkeypatch.setenv("SSL_CERT_FILE", ca)
    values = ("--set", "tlsSecret=certificate")
    nodes = [pods.start(render(*values), pod) for pod in (1, 2, 3)]
    for node in nodes:
        node.wait_ready()
    assert count(nodes[0]) == 1

    nodes[1].kill()
    shutil.rmtree(nodes[1].directory)
    cluster = nodes[0].status().cluster_id
    new = pods.start(
        render(*values, "--set", "newIds.2=4", "--set-string", f"clusterId={cluster}"), 2
    )
    wait_until("the new node to respond", new.try_status)
    secured = ("--ca", ca, "--password-file", str(pods.password))
    result = cluster_command("replace", *secured, "2", new.http_url, nodes[0].http_url)
    assert result.returncode == 0, result.stdout + result.stderr
    new.wait_ready()
    assert count(new) == 2

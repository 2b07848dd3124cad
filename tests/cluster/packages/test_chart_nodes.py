"""The nodes of the Helm chart, with the configurations that it writes, form a cluster on this machine.

Each pod becomes a process with its own address. Only host names and paths are replaced.
"""

import base64
import os
import random
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
import neo4j
import pytest
import trustme
import yaml
from tests.cluster.history.archives import background, run
from tools.render_chart import RENDERED, render

import samyama
from samyama._client.admin import Admin
from samyama._engine.config.schema import Settings
from samyama._ops.cluster.joining import IdentityWatch, resolve_identity
from samyama.errors import Rejected, Unavailable
from samyama.testing import Cluster
from samyama.testing.node import Node, wait_until
from samyama.testing.reaper import Reaper

pytestmark = pytest.mark.cluster

PASSWORD = "in the Secret"
PORTS = (7687, 7688, 7474)


def _objects(chart: str) -> dict[str, Any]:
    return {document["kind"]: document for document in yaml.safe_load_all(chart) if document}


def _container(owner: dict[str, Any]) -> Any:
    return owner["spec"]["template"]["spec"]["containers"][0]


def _random_network() -> str:
    first, second = random.SystemRandom().sample(range(1, 255), 2)
    return f"127.{first}.{second}"


class Pods:
    """Starts the pods of a rendered chart. All files of a pod are below ``directory``."""

    def __init__(self, directory: Path) -> None:
        self._network = _random_network()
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

    def localize(self, text: str) -> str:
        """Replace the host names and paths of Kubernetes. The service leads to the first pod."""
        text = text.replace("$POD_NAME", "samyama-1").replace("//samyama:", f"//{self._network}.1:")
        text = re.sub(r"samyama-(\d)\.samyama-nodes[a-z.]+", rf"{self._network}.\1", text)
        text = text.replace("=/archive/", f"={self._directory}/archive-")
        return text.replace("/etc/samyama", str(self._directory))

    def arguments(self, owner: dict[str, Any]) -> list[str]:
        return [self.localize(argument) for argument in _container(owner)["args"]]

    def start(self, chart: str, pod: int) -> Node:
        """Start a pod from the rendered chart."""
        name = f"samyama-{pod}"
        text = self.localize(_objects(chart)["ConfigMap"]["data"][f"{name}.toml"])
        text = text.replace("0.0.0.0", f"{self._network}.{pod}")
        pod_directory = self._directory / name
        pod_directory.mkdir(exist_ok=True)
        text = text.replace('"/data/', f'"{pod_directory}/')
        addresses = (f"{self._network}.{pod}:{port}" for port in PORTS)
        node = Node(pod, pod_directory, *addresses, reaper=self._reaper)
        node.config_file.write_text(text, "utf-8")
        node.requires_tls = "[tls]" in text
        node.bootstraps = "--bootstrap" in _container(_objects(chart)["StatefulSet"])["args"]
        node.start()
        self.running[name] = node
        return node

    def move(self) -> None:
        """Kill all pods, and give them new addresses."""
        for node in self.running.values():
            node.kill()
        self._network = _random_network()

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
    check_commands(pods, chart, nodes[0])


def check_commands(pods: Pods, chart: str, first: Node) -> None:
    """Run the probes, the hook, the verification and the archiver. Only their arguments have the password."""
    objects, wrong = _objects(chart), "not the password"
    container = _container(objects["StatefulSet"])
    for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
        request = container[probe]["httpGet"]
        address = f"{request['scheme'].lower()}://{first.http}"
        wait_until(probe, lambda a=address, path=request["path"]: Admin(a).get(path)[0] == 200)
    hook = map(pods.localize, container["lifecycle"]["preStop"]["exec"]["command"])
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    subprocess.run([*hook], env=os.environ | {"PATH": path, "SAMYAMA_PASSWORD": wrong}, check=True)
    verified = run(*pods.arguments(objects["CronJob"]["spec"]["jobTemplate"]), password=wrong)
    assert "have the same graph" in verified
    with background(*pods.arguments(objects["Deployment"]), password=wrong) as archiver:

        def is_archived() -> bool:
            assert archiver.poll() is None
            return any(first.directory.glob("node/groups/1/history/ARCHIVED"))

        wait_until("the archiver", is_archived, 120)


def await_id(node: Node) -> int:
    return wait_until("the node to respond", node.try_status).id


def await_question(node: Node) -> None:
    wait_until("the node to wait", lambda: "whether the cluster exists" in node.log_text())


@pytest.mark.skipif(shutil.which("helm") is None, reason="helm is not installed")
@pytest.mark.long
def test_a_pod_without_its_disk_rejoins_as_a_new_node(
    pods: Pods, monkeypatch: pytest.MonkeyPatch
) -> None:
    ca = str(pods.certify())
    monkeypatch.setenv("SSL_CERT_FILE", ca)
    chart = render("--set", "tlsSecret=certificate")
    nodes = [pods.start(chart, pod) for pod in (1, 2, 3)]
    for node in nodes:
        node.wait_ready()
    assert count(nodes[0]) == 1

    # After a power failure, the pod without data starts first, before anybody can tell it that the cluster exists.
    for node in nodes:
        node.kill()
    shutil.rmtree(nodes[1].directory)
    new = pods.start(chart, 2)
    await_question(new)
    assert "Connection refused" in new.log_text()
    assert [Admin(new.http_url).get(f"/health/{probe}")[0] for probe in ("live", "ready")] == [
        200,
        503,
    ]
    for node in nodes[::2]:
        node.start()
    assert await_id(new) == 102
    with pytest.raises(Unavailable, match="waiting to be added"):
        samyama.connect(new.bolt_uri, auth=("neo4j", PASSWORD), retry_s=0)
    assert "give the address of a member" in run(
        "cluster", "replace", "--ca", ca, new.http_url, new.http_url, password=PASSWORD, code=3
    )
    assert "node 2 was removed" in run(
        "cluster", "replace", "--ca", ca, new.http_url, nodes[0].http_url, password=PASSWORD
    )
    new.restart()
    assert (count(new), new.status().id) == (2, 102)
    check_commands(pods, chart, nodes[0])

    # The volumes move to another namespace. Without the first pod, the quorum needs the one that rejoined.
    pods.move()
    pods.certify()
    for node in [pods.start(chart, pod) for pod in (2, 3)]:
        node.wait_ready()


@pytest.mark.skipif(shutil.which("helm") is None, reason="helm is not installed")
def test_empty_initial_pods_do_not_form_a_cluster_while_a_later_one_has_data(pods: Pods) -> None:
    chart = render("--set", "replicas=5")
    *initial, fourth, fifth = [pods.start(chart, pod) for pod in range(1, 6)]
    for node in initial:
        node.wait_ready()
    assert (count(initial[0]), await_id(fourth), await_id(fifth)) == (1, 4, 5)

    # Adding the higher id makes the lower one unusable.
    run("cluster", "add", fifth.http, initial[0].http, password=PASSWORD)
    wait_until("the node to give up its id", lambda: not fourth.alive)
    fourth.start()
    assert await_id(fourth) == 104

    for node in (*initial, fifth):
        node.kill()
    for node in initial:
        shutil.rmtree(node.directory)
    initial = [pods.start(chart, pod) for pod in (1, 2, 3)]
    for node in initial:
        await_question(node)
    fifth.start()
    assert [await_id(node) for node in initial] == [101, 102, 103]


@pytest.mark.skipif(shutil.which("helm") is None, reason="helm is not installed")
def test_a_new_cluster_is_restored_beside_its_new_archive(pods: Pods) -> None:
    def install(*options: str) -> tuple[Node, list[str]]:
        chart = render("--set", "initialMembers=1,replicas=1", *options)
        assert "claimName: samyama-archive" in chart
        node = pods.start(chart, 1)
        node.wait_ready()
        return node, pods.arguments(_objects(chart)["Deployment"])

    old, archiver = install()
    assert count(old) == 1
    run(*archiver, "--once")
    old.kill()
    shutil.rmtree(old.directory)
    new, archiver = install("--set", "archiver.target=/archive/second")
    run(*archiver, "--once")
    source = pods.localize("=/archive/samyama").removeprefix("=")
    run("restore", source, "--to", new.neo4j_uri, password=PASSWORD)
    assert count(new) == 2
    run(*archiver, "--once")


def test_a_volume_that_is_mounted_late_is_not_reset(tmp_path: Path) -> None:
    path, volume = tmp_path / "data", tmp_path / "volume"
    for directory in (path, volume):
        samyama.open(directory).close()
        shutil.rmtree(directory / "groups", ignore_errors=True)
    node, cluster = {"data_directory": str(path)}, {"rejoin": ["127.0.0.1:1"]}
    watch = IdentityWatch(
        msgspec.convert({"node": node, "cluster": cluster}, Settings), lambda: False
    )
    hidden = path.rename(tmp_path / "hidden")
    files = sorted(volume.rename(path).rglob("*"))
    with pytest.raises(Rejected, match="was replaced"):
        watch.discard_identity()
    assert sorted(path.rglob("*")) == files

    path.rename(volume)
    hidden.rename(path)
    watch.discard_identity()
    assert not (path / "IDENTITY").exists()


def test_a_node_whose_certificate_is_for_peers_rejoins_without_tls(tmp_path: Path) -> None:
    trustme.CA().issue_cert("node").private_key_and_cert_chain_pem.write_to_path(tmp_path / "pem")
    tls = dict.fromkeys(("certificate_file", "key_file"), str(tmp_path / "pem"))
    with Cluster(1) as cluster:
        settings = {
            "node": {"data_directory": str(tmp_path / "data")},
            "listen": {"http": "127.0.0.1:0"},
            "cluster": {"rejoin": [cluster.nodes[0].http]},
            "tls": tls | {"clients": "off"},
        }
        assert resolve_identity(msgspec.convert(settings, Settings), pytest.fail).node.id == 101


def test_a_waiting_node_ignores_that_another_cluster_has_used_its_id(tmp_path: Path) -> None:
    samyama.open(tmp_path).close()
    shutil.rmtree(tmp_path / "groups", ignore_errors=True)
    with Cluster(1, spares=1) as other:
        member = other.join(replaces=1)
        node, cluster = {"data_directory": str(tmp_path)}, {"rejoin": [member.http]}
        answers = [False, True, True]
        watch = IdentityWatch(
            msgspec.convert({"node": node, "cluster": cluster}, Settings), answers.pop
        )
        wait_until("the watch to end", lambda: watch.is_rejected or not answers)
        assert not watch.is_rejected

"""The files in ``deploy`` agree with the program, with each other, and with the versions in the tree.

``test_wheel.py`` tests the installed packages. Containers cannot be started here.
"""

import configparser
import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path
from typing import Any

import pytest
import yaml
from tests.support.paths import ROOT
from tools.render_chart import CHART, RENDERED, chart_checksum, render

from samyama._base.exit_codes import Exit
from samyama._engine.config import Settings, load

DEPLOY = ROOT / "deploy"
VERSION = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["version"]
DOCKERFILE = (DEPLOY / "Dockerfile").read_text("utf-8")


def settings(text: str, directory: Path, **environment: str) -> Settings:
    """Load a node's settings from a configuration file and environment, which must be valid."""
    file = directory / "samyama.toml"
    file.write_text(text, "utf-8")
    return load(file, environment=environment).settings


def port(address: str) -> int:
    return int(address.rpartition(":")[2])


def image_variables() -> dict[str, str]:
    return dict(re.findall(r"(SAMYAMA_\w+)=(\S+)", DOCKERFILE))


def test_versions_agree() -> None:
    cargo = tomllib.loads((ROOT / "Cargo.toml").read_text("utf-8"))
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text("utf-8"))
    compose = yaml.safe_load((DEPLOY / "compose.yaml").read_text("utf-8"))
    assert cargo["workspace"]["package"]["version"] == VERSION
    assert (chart["version"], chart["appVersion"]) == (VERSION, VERSION)
    assert {service["image"] for service in compose["services"].values()} == {f"samyama:{VERSION}"}
    for name in ("deploy/Dockerfile", "docs/operations/containers.md"):
        tags = re.findall(r"samyama:(\d[\w.]*)", (ROOT / name).read_text("utf-8"))
        assert set(tags) == {VERSION}, name


def test_the_image_is_built_with_the_pinned_tools() -> None:
    toolchain = tomllib.loads((ROOT / "rust-toolchain.toml").read_text("utf-8"))["toolchain"]
    assert f"FROM rust:{toolchain['channel']}-" in DOCKERFILE
    (maturin,) = re.findall(r"maturin==\S+", DOCKERFILE)
    assert f'"{maturin}"' in (ROOT / "pyproject.toml").read_text("utf-8")


def test_the_image_exposes_and_probes_the_ports_of_its_node(tmp_path: Path) -> None:
    listen = settings("", tmp_path, **image_variables(), SAMYAMA_LISTEN__INSECURE="true").listen
    (exposed,) = re.findall(r"^EXPOSE (.*)$", DOCKERFILE, re.MULTILINE)
    assert {int(entry) for entry in exposed.split()} == {
        port(address) for address in (listen.bolt, listen.peer, listen.http)
    }
    probe = (DEPLOY / "healthcheck.py").read_text("utf-8")
    assert f"127.0.0.1:{port(listen.http)}/health/live" in probe


def test_compose_starts_one_cluster_whose_clients_find_it(tmp_path: Path) -> None:
    compose = yaml.safe_load((DEPLOY / "compose.yaml").read_text("utf-8"))
    nodes = {
        name: settings("", tmp_path, **image_variables() | service["environment"])
        for name, service in compose["services"].items()
        if "ports" in service
    }
    first, *others = nodes.values()
    assert all(node.cluster == first.cluster for node in others)
    assert (
        len(nodes) == len(first.cluster.members) == len({node.node.id for node in nodes.values()})
    )
    volumes = [
        volume for service in compose["services"].values() for volume in service.get("volumes", [])
    ]
    assert {volume.partition(":")[0] for volume in volumes} == set(compose["volumes"])
    for name, node in nodes.items():
        member = next(member for member in first.cluster.members if member.id == node.node.id)
        assert member.peer == f"{name}:{port(node.listen.peer)}"
        assert member.http == f"{name}:{port(node.listen.http)}"
        assert member.http in node.cluster.rejoin
        published = f"127.0.0.1:{port(member.bolt)}:{port(node.listen.bolt)}"
        assert member.bolt.startswith("localhost:")
        assert published in compose["services"][name]["ports"]
        assert f"{name}:{port(node.listen.bolt)}" in compose["services"]["archiver"]["command"][1]


def test_the_systemd_service_finds_its_files(tmp_path: Path) -> None:
    unit = configparser.RawConfigParser(strict=False)
    unit.optionxform = str  # type: ignore[assignment, method-assign]
    unit.read(DEPLOY / "systemd/samyama.service")
    service = unit["Service"]
    node = settings((DEPLOY / "systemd/samyama.toml").read_text("utf-8"), tmp_path)
    assert Path(node.node.data_directory).parent == Path("/var/lib") / service["StateDirectory"]
    users = (DEPLOY / "systemd/samyama.sysusers").read_text("utf-8")
    assert users.split()[1] == service["User"] == service["Group"]
    codes = {int(code) for code in service["RestartPreventExitStatus"].split()}
    assert codes == {Exit.USAGE, Exit.DISK_FAILED}
    package = (DEPLOY / "debian/build.py").read_text("utf-8")
    assert service["ExecStart"].split()[-1].lstrip("/") in package


@pytest.mark.skipif(
    shutil.which("systemd-analyze") is None, reason="systemd-analyze is not installed"
)
@pytest.mark.parametrize("name", sorted(unit.name for unit in DEPLOY.glob("systemd/*.service")))
def test_systemd_accepts_the_service_and_rates_it_as_sandboxed(tmp_path: Path, name: str) -> None:
    unit = tmp_path / name
    text = (DEPLOY / "systemd" / name).read_text("utf-8")
    # systemd requires the program, which is not installed here.
    unit.write_text(text.replace("/usr/bin/samyama", sys.executable), "utf-8")
    # From 0 (fully sandboxed) to 100. An unrestricted service scores 96.
    security = ("security", "--offline=true", "--threshold=15", "--no-pager")
    for check in (("verify", "--man=no"), security):
        result = subprocess.run(
            ["systemd-analyze", *check, str(unit)], capture_output=True, text=True, check=False
        )
        assert (result.returncode, result.stderr) == (0, ""), result.stdout + result.stderr


# ------------------------------------------------------------------------------------------------ Kubernetes


def objects(text: str) -> dict[tuple[str, str], Any]:
    """Return the Kubernetes objects by kind and name."""
    documents = [document for document in yaml.safe_load_all(text) if document]
    return {(document["kind"], document["metadata"]["name"]): document for document in documents}


def test_the_rendered_chart_is_up_to_date() -> None:
    text = RENDERED.read_text("utf-8")
    assert f"Checksum of the chart: {chart_checksum()}\n" in text, (
        "run: python tools/render_chart.py"
    )


def test_every_value_of_the_chart_is_used_and_there_is_no_other() -> None:
    values = yaml.safe_load((CHART / "values.yaml").read_text("utf-8"))
    names = {
        f"{name}.{key}" if isinstance(value, dict) and value and name != "resources" else name
        for name, value in values.items()
        for key in (value if isinstance(value, dict) and value else [None])
    }
    templates = "".join(path.read_text("utf-8") for path in (CHART / "templates").iterdir())
    assert set(re.findall(r"\.Values\.([\w.]+)", templates)) == names


def check_cluster(created: dict[tuple[str, str], Any], directory: Path) -> dict[str, Settings]:
    """Checks what must hold for any values. Returns the settings of each pod."""
    nodes = created["StatefulSet", "samyama"]["spec"]
    pod = nodes["template"]["spec"]
    (container,) = pod["containers"]
    [config_map] = [volume["configMap"] for volume in pod["volumes"] if "configMap" in volume]
    configuration = created["ConfigMap", config_map["name"]]["data"]
    names = [f"samyama-{nodes['ordinals']['start'] + i}" for i in range(nodes["replicas"])]
    assert "--config=/etc/samyama/settings/$(POD_NAME).toml" in container["args"]
    assert set(configuration) == {f"{name}.toml" for name in names}
    by_pod = {
        name: settings(configuration[f"{name}.toml"], directory, **image_variables())
        for name in names
    }
    service = created["Service", nodes["serviceName"]]["spec"]
    assert service["clusterIP"] == "None"
    assert service["publishNotReadyAddresses"] is True
    labels = nodes["template"]["metadata"]["labels"]
    selectors = [
        service["selector"],
        created["Service", "samyama"]["spec"]["selector"],
        nodes["selector"]["matchLabels"],
        created["PodDisruptionBudget", "samyama"]["spec"]["selector"]["matchLabels"],
        created["NetworkPolicy", "samyama"]["spec"]["podSelector"]["matchLabels"],
    ]
    assert all(selector.items() <= labels.items() for selector in selectors)
    ports = {entry["name"]: entry["containerPort"] for entry in container["ports"]}
    mounted = [
        Path(mount["mountPath"]) for mount in container["volumeMounts"] if mount["name"] == "data"
    ]
    for name, node in by_pod.items():
        host = f"{name}.{nodes['serviceName']}.samyama.svc.cluster.local"
        for kind, number in ports.items():
            assert port(getattr(node.listen, kind)) == number
            assert getattr(node.advertise, kind) == f"{host}:{number}"
        assert [Path(node.node.data_directory).parent] == mounted
        secrets = [node.security.initial_password_file, node.cluster.secret_file]
        secrets += [node.tls.key_file] if node.tls.key_file else []
        assert {str(Path(file).parent) for file in secrets} <= {
            mount["mountPath"] for mount in container["volumeMounts"]
        }
        if node.cluster.members:
            (self_member,) = (
                member for member in node.cluster.members if member.id == node.node.id
            )
            assert (self_member.bolt, self_member.peer, self_member.http) == (
                node.advertise.bolt,
                node.advertise.peer,
                node.advertise.http,
            )
    return by_pod


def test_kubernetes_starts_one_cluster(tmp_path: Path) -> None:
    nodes = check_cluster(objects(RENDERED.read_text("utf-8")), tmp_path)
    assert [node.node.id for node in nodes.values()] == [1, 2, 3]
    assert len({tuple(node.cluster.members) for node in nodes.values()}) == 1


@pytest.mark.skipif(shutil.which("helm") is None, reason="helm is not installed")
def test_a_chart_with_other_values(tmp_path: Path) -> None:
    values = tmp_path / "values.yaml"
    values.write_text(
        """
replicas: 5
archiver: {target: "s3://bucket/graph", environment: [{name: AWS_REGION, value: eu-north-1}]}
tlsSecret: certificate
tlsClients: optional
networkPolicy: {clients: []}
tlsPeers: required
settings: |
  [limits]
  connections_max = 2000000
environment: [{name: SAMYAMA_LOG__FORMAT, value: json}]
arguments: ["--join=other:7474"]
antiAffinity: preferred
""",
        "utf-8",
    )
    created = objects(render("--values", str(values)))
    nodes = check_cluster(created, tmp_path)
    assert [node.node.id for node in nodes.values()] == [1, 2, 3, 4, 5]
    assert [bool(node.cluster.join) for node in nodes.values()] == [False, False, False, True, True]
    assert not any(kind == "PersistentVolumeClaim" for kind, _ in created)
    assert {node.limits.connections_max for node in nodes.values()} == {2_000_000}
    assert not any(node.listen.insecure for node in nodes.values())
    assert {node.tls.clients for node in nodes.values()} == {"optional"}
    assert {node.tls.peers for node in nodes.values()} == {"required"}
    rules = created["NetworkPolicy", "samyama"]["spec"]["ingress"]
    assert all(rule["from"] for rule in rules), "an empty list would allow all clients"
    assert objects(render()) == objects(RENDERED.read_text("utf-8"))
    for invalid, message in {
        "initialMembers=2": "initialMembers",
        "initialMembers=1": "replicas=1",
        "replicas=2": "replicas",
        "antiAffinity=never": "antiAffinity",
        "tlsPeers=required": "tlsPeers",
    }.items():
        with pytest.raises(ValueError, match=message):
            render("--set", invalid)

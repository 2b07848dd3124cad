"""A real Prometheus scrapes three nodes with two databases, and evaluates the alerts and the dashboard's queries."""

import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import closing
from typing import Any
from urllib.parse import urlencode
from urllib.request import urlopen

import pytest
from tests.cluster.recovery.helpers import archive_once
from tests.support.paths import ROOT

from samyama._engine.observability import ALERTS
from samyama._engine.observability.dashboard import PANELS
from samyama.testing import Cluster, wait_until
from samyama.testing.ports import PortBlock

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.skipif(
        not shutil.which("prometheus"), reason="not run: prometheus is not installed"
    ),
]

TIMEOUT_S = 60


def api_get(prometheus: str, path: str) -> Any:
    with urlopen(f"http://{prometheus}/api/v1/{path}", timeout=TIMEOUT_S) as response:
        return json.load(response)["data"]


def series_labels(prometheus: str, expression: str) -> list[dict[str, str]]:
    """Returns the labels of each series. Grafana variables are substituted first."""
    query = expression.replace("$job", "samyama").replace("$__rate_interval", "5m")
    result = api_get(prometheus, "query?" + urlencode({"query": query}))
    return [series["metric"] for series in result["result"]]


def has_scraped_all_twice(prometheus: str) -> bool:
    try:
        return len(series_labels(prometheus, "rate(samyama_raft_term[5m])")) == 3 * 3
    except OSError:
        return False


@pytest.fixture(scope="module")
def prometheus(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The address of Prometheus."""
    folder = tmp_path_factory.mktemp("prometheus")
    with Cluster(3) as cluster, closing(PortBlock(1)) as block:
        with cluster.driver() as driver:
            driver.execute_query("CREATE DATABASE shop WAIT", database_="system")
            for database in ("neo4j", "shop"):
                driver.execute_query("CREATE (:Seen)", database_=database)
        archive_once(cluster, folder / "archive")
        targets = [{"targets": [node.http for node in cluster]}]
        job = {"job_name": "samyama", "scrape_interval": "1s", "static_configs": targets}
        settings = {
            "rule_files": [str(ROOT / "deploy/prometheus/alerts.yml")],
            "scrape_configs": [job],
        }
        (folder / "prometheus.yml").write_text(json.dumps(settings))
        address = f"127.0.0.1:{block.ports[0]}"
        options = ["--config.file=prometheus.yml", "--storage.tsdb.path=data", "--log.level=warn"]
        command = ["prometheus", *options, f"--web.listen-address={address}"]
        with subprocess.Popen(command, cwd=folder) as process:
            try:
                wait_until(
                    "two samples of each node", lambda: has_scraped_all_twice(address), TIMEOUT_S
                )
                yield address
            finally:
                process.kill()


def test_all_alerts_are_loaded_and_can_be_evaluated(prometheus: str) -> None:
    rules = [rule for group in api_get(prometheus, "rules")["groups"] for rule in group["rules"]]
    assert [rule["name"] for rule in rules] == [alert.name for alert in ALERTS]
    for rule in rules:
        series_labels(prometheus, rule["query"])


def test_one_leader_per_database_raises_no_alert(prometheus: str) -> None:
    leader_alerts = [alert.expression for alert in ALERTS if "raft_is_leader" in alert.expression]
    wait_until(
        "no alert about leaders",
        lambda: not any(series_labels(prometheus, expression) for expression in leader_alerts),
        TIMEOUT_S,
    )


def legend_of(template: str, labels: dict[str, str]) -> str:
    return re.sub(r"{{(\w+)}}", lambda name: labels.get(name[1], ""), template)


def test_every_panel_has_series_with_distinct_legends(prometheus: str) -> None:
    for panel in PANELS:
        legends = []
        for expression, legend in panel.queries:
            actual = wait_until(
                expression, lambda e=expression: series_labels(prometheus, e), TIMEOUT_S
            )
            legends += [legend_of(legend, labels) for labels in actual]
        assert len(set(legends)) == len(legends), (panel.title, legends)

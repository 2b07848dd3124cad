"""Renders the reference page of all metrics and alerts."""

from itertools import groupby

from samyama._engine.observability.alerts import ALERTS
from samyama._engine.observability.metrics import METRICS, PREFIX, Metric

__all__ = ["render"]

INTRODUCTION = """# Metrics and alerts

Each node exposes Prometheus metrics at `http://NODE:7474/metrics`. All counters start at 0. This page
is generated from `python/samyama/_engine/observability/`; a test checks it against a live node.

A metric with the label `database` has a series for each database of the node, including `system`.

```yaml
# prometheus.yml: one job for each cluster, its name beginning with samyama
rule_files: [samyama-alerts.yml]
scrape_configs:
  - job_name: samyama
    scrape_interval: 5s
    static_configs:
      - targets: ["10.0.0.1:7474", "10.0.0.2:7474", "10.0.0.3:7474"]
```

```console
$ samyama metrics alerts > samyama-alerts.yml
$ samyama metrics dashboard > samyama-dashboard.json
```

Import the dashboard into Grafana. Both are also in [`deploy/`](../../deploy).

## Alerts

| alert | severity | summary |
| --- | --- | --- |
"""


def render() -> str:
    """Return the whole page as Markdown."""
    parts = [INTRODUCTION]
    parts += [
        f"| [{alert.name}](alerts/{alert.page}) | {alert.severity} | {_readable(alert.summary)} |\n"
        for alert in ALERTS
    ]
    for group, metrics in groupby(METRICS, key=lambda metric: metric.group):
        parts.append(
            f"\n## {group}\n\n| name | type | unit | labels | meaning |\n| --- | --- | --- | --- | --- |\n"
        )
        parts += [_row(metric) for metric in metrics]
    return "".join(parts)


def _row(metric: Metric) -> str:
    labels = "; ".join(f"`{name}`: {values}" for name, values in metric.all_labels)
    note = f" ({metric.note})" if metric.note else ""
    return f"| `{PREFIX}{metric.name}` | {metric.kind} | {metric.unit} | {labels} | {metric.help}{note} |\n"


def _readable(summary: str) -> str:
    """Replace Prometheus templates with plain text.

    >>> _readable("Node {{ $labels.instance }} is down.")
    'Node *instance* is down.'
    """
    text = summary
    for name in ("instance", "job", "follower", "database"):
        text = text.replace("{{ $labels." + name + " }}", f"*{name}*")
    return text.replace("{{ $value }}", "*n*")

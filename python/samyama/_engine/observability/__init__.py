"""Defines a node's metrics, and generates the reference page, alert rules and dashboard from them.

The engine counts and exposes the metrics itself. ``tests/cluster/observability/test_metrics_reference.py`` checks
that this table agrees with a running node.
"""

from samyama._engine.observability.alerts import ALERTS, Alert
from samyama._engine.observability.metrics import METRICS, Metric

__all__ = ["ALERTS", "METRICS", "Alert", "Metric"]

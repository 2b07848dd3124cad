"""``samyama demo``: demonstrates replication and failover on a local three-node cluster."""

from samyama._cli.demo.scenario import run_demo

__all__ = ["run_demo"]

"""``samyama demo``: demonstrates replication and failover on a local three-node cluster."""

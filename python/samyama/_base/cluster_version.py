"""The formats that this package supports (``docs/architecture/versions.md``)."""

__all__ = ["CLUSTER_VERSION_MAX"]

#: The newest cluster version whose files this package decodes.
CLUSTER_VERSION_MAX = 1

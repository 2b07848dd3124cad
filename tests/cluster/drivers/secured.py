"""A cluster with authentication and optional TLS."""

from pathlib import Path

import trustme

from samyama.testing import Cluster

__all__ = ["PASSWORD", "secured_cluster"]

#: The password of the user ``neo4j``.
PASSWORD = "the administrator's"


def secured_cluster(nodes: int, directory: Path) -> Cluster:
    """Create a cluster without starting it, and write its CA and an unrelated CA to ``directory``."""
    ca = trustme.CA()
    ca.cert_pem.write_to_path(directory / "ca.pem")
    trustme.CA().cert_pem.write_to_path(directory / "other_ca.pem")
    issued = ca.issue_cert("127.0.0.1")
    certificate, key = directory / "node.pem", directory / "node.key"
    certificate.write_bytes(b"".join(part.bytes() for part in issued.cert_chain_pems))
    key.touch(mode=0o600)
    key.write_bytes(issued.private_key_pem.bytes())
    files = {"certificate_file": str(certificate), "key_file": str(key)}
    cluster = Cluster(
        nodes,
        settings={
            "security": {"authentication": "on"},
            "tls": {**files, "clients": "optional"},
        },
    )
    for node in cluster:
        node.environment["SAMYAMA_INITIAL_PASSWORD"] = PASSWORD
    return cluster

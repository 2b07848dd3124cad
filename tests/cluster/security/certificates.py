"""Certificates for the nodes of a test."""

import datetime
from pathlib import Path

import trustme

__all__ = ["CertificateFiles"]


class CertificateFiles:
    """The files of a certificate shared by all nodes, and of its CA."""

    def __init__(self, directory: Path) -> None:
        self._ca = trustme.CA()
        self.ca = directory / "ca.pem"
        self.certificate, self.key = directory / "node.pem", directory / "node.key"
        self._ca.cert_pem.write_to_path(self.ca)
        self.renew(90)

    def settings(self, clients: str = "required", peers: str = "off") -> dict[str, dict[str, str]]:
        files = {
            "certificate_file": str(self.certificate),
            "key_file": str(self.key),
            "ca_file": str(self.ca),
        }
        return {"tls": {**files, "clients": clients, "peers": peers}}

    def renew(self, days: int) -> None:
        expiry = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=days)
        issued = self._ca.issue_cert("127.0.0.1", "samyama.cluster", not_after=expiry)
        self.write(self.certificate, b"".join(pem.bytes() for pem in issued.cert_chain_pems))
        self.write(self.key, issued.private_key_pem.bytes())

    @staticmethod
    def write(path: Path, text: bytes) -> None:
        temporary = path.with_suffix(".part")
        temporary.write_bytes(text)
        temporary.chmod(0o600)
        temporary.replace(path)

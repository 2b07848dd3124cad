"""A database and its archive, for the tests in this folder."""

import shutil
import threading
from pathlib import Path

from tests.cluster.security.tenants import (
    administer,
)

import samyama
from samyama._transfer.archive import Archive, Archiver, Policy, Target, open_store
from samyama.testing import Cluster

__all__ = ["Source"]


class Source:
    """A new database with its archive. ``fingerprints`` has what the node reported after each write."""

    def __init__(self, cluster: Cluster, directory: Path) -> None:
        self.cluster, self.node, self.name = cluster, cluster.node(1), "films"
        self.directory, self.store = directory, open_store(str(directory / "archive"))
        self.fingerprints: dict[int, str] = {}
        administer(
            self.node, "CREATE OR REPLACE DATABASE films OPTIONS {txLogEnrichment: 'FULL'} WAIT"
        )

    def write(self, query: str = "CREATE (n:Film {at: timestamp()})-[:R]->(n)") -> int:
        [[number]] = administer(
            self.node, query, "CALL samyama.history.range() YIELD latest", db=self.name
        ).rows
        self.fingerprints[number] = self.node.status(database=self.name).fingerprint
        return int(number)

    def archiver(self, **policy: float) -> Archiver:
        return Archiver(
            samyama.connect(self.cluster.uri),
            self.store,
            Policy(interval_s=0.02, replaces_archive=True, **policy),
            60,
        )

    def archive(self, **policy: float) -> None:
        assert self.archiver(**policy).run(threading.Event(), 60)

    def fingerprint(self, until: Target) -> str:
        shutil.rmtree(directory := self.directory / "restored", ignore_errors=True)
        directory.mkdir()
        return (
            Archive(self.store, lambda _: None)
            .as_backup(directory, until, self.name)
            .graphs[self.name]
            .fingerprint
        )

    def files(self, pattern: str) -> list[Path]:
        return sorted(self.directory.glob(f"archive/films_*/*.{pattern}"))

    def problems(self) -> str:
        return "\n".join(Archive(self.store, lambda _: None).verify().problems)

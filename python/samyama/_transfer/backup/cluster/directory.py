"""The directory of a cluster backup: a file ``NAME.graph`` for each database, and ``MANIFEST``, which lists them."""

import hashlib
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path
from typing import Annotated

import msgspec

from samyama._base.cluster_version import CLUSTER_VERSION_MAX
from samyama._base.database_names import SYSTEM_DATABASE
from samyama._base.directory import create_private, sync_directory, sync_file
from samyama._core import LoadedGraph
from samyama._ops.cluster.seeding import GraphSeed
from samyama._ops.inspect import Corruption
from samyama._ops.inspect.snapshot import GraphFile
from samyama._transfer.backup.cluster.catalog import Catalog
from samyama._transfer.errors import ChecksumMismatch, CorruptBackup
from samyama._transfer.pipeline import Progress
from samyama.errors import Rejected

__all__ = [
    "BackupDirectory",
    "SavedGraph",
    "graph_path",
    "load_checked",
    "dump_checked",
    "write_manifest",
]

MANIFEST = "MANIFEST"
FORMAT, VERSION = "samyama-cluster-backup", 1


class SavedGraph(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The manifest entry of one database."""

    #: The pattern keeps a manifest from naming a file outside its directory.
    database: Annotated[str, msgspec.Meta(pattern=r"^[^/\x00]+$")]
    transaction_number: int
    nodes: int
    relationships: int
    fingerprint: str
    size_bytes: int
    sha256: str

    @classmethod
    def of(cls, database: str, path: Path) -> SavedGraph:
        """Describe a file. Raises: Corruption, OSError."""
        with GraphFile(path) as graph, path.open("rb") as file:
            return cls(
                database=database,
                transaction_number=graph.header.transaction_number,
                nodes=graph.header.nodes,
                relationships=graph.header.relationships,
                fingerprint=f"{graph.header.fingerprint:032x}",
                size_bytes=graph.bytes,
                sha256=hashlib.file_digest(file, "sha256").hexdigest(),
            )


class _Header(msgspec.Struct, kw_only=True):
    format: str
    version: int
    #: The graphs and logs that this file belongs to may use the formats of this version.
    cluster_version: int = 1


class _Manifest(_Header, kw_only=True, forbid_unknown_fields=True):
    program: str
    #: When the backup began. It has every write that was acknowledged before.
    began: datetime
    graphs: list[SavedGraph]


def graph_path(directory: Path, database: str) -> Path:
    return directory / f"{database}.graph"


def _with_checksum(text: bytes) -> bytes:
    return text + f"\nsha256 {hashlib.sha256(text).hexdigest()}\n".encode()


def dump_checked(content: msgspec.Struct) -> bytes:
    """Return a struct with ``format`` and ``version`` as JSON, followed by a line with its checksum."""
    return _with_checksum(msgspec.json.format(msgspec.json.encode(content)))


def load_checked[T](content: bytes, type: type[T], expected: tuple[str, int], name: object) -> T:
    """Parse the output of :func:`dump_checked`, checking its format and version.

    Raises: CorruptBackup. Rejected: it is intact, but too new.
    """
    text = content.rpartition(b"\nsha256 ")[0]
    if _with_checksum(text) != content:
        raise ChecksumMismatch(f"{name}: checksum mismatch")
    try:
        header = msgspec.json.decode(text, type=_Header)
        is_later_format = header.format == expected[0] and header.version > expected[1]
        if is_later_format or header.cluster_version > CLUSTER_VERSION_MAX:
            raise Rejected(
                f"{name} needs a newer release of Samyama: it has format {header.version}, and cluster version"
                f" {header.cluster_version}"
            )
        if (header.format, header.version) != expected:
            raise CorruptBackup(
                f"{name}: expected format {expected[0]} {expected[1]}, got {header.format} {header.version}"
            )
        return msgspec.json.decode(text, type=type)
    except msgspec.DecodeError as error:
        raise CorruptBackup(f"{name}: {error}") from None


def write_manifest(directory: Path, databases: list[str], program: str, began: datetime) -> None:
    """List the files of these databases, and make all of them durable."""
    graphs = [SavedGraph.of(name, graph_path(directory, name)) for name in databases]
    began = began.astimezone(UTC).replace(microsecond=0)
    manifest = _Manifest(
        format=FORMAT,
        version=VERSION,
        cluster_version=Catalog.read(graph_path(directory, SYSTEM_DATABASE)).cluster_version,
        program=program,
        began=began,
        graphs=graphs,
    )
    with create_private(directory / MANIFEST) as file:
        file.write(dump_checked(manifest))
    for path in directory.iterdir():
        with path.open("r+b") as written:
            sync_file(written.fileno())
    sync_directory(directory)


def _read_manifest(path: Path) -> _Manifest:
    try:
        return load_checked(path.read_bytes(), _Manifest, (FORMAT, VERSION), path)
    except FileNotFoundError:
        raise CorruptBackup(f"{path} is missing, so this is not a complete backup") from None


class BackupDirectory:
    """A cluster backup on disk. Raises: CorruptBackup: its manifest is missing or corrupt. Rejected: it is too new."""

    def __init__(self, path: Path) -> None:
        manifest = _read_manifest(path / MANIFEST)
        self.path, self.began = path, manifest.began
        #: Where it comes from, for messages.
        self.location = str(path)
        #: For one database of an archive: ``system`` at other times. A restore also copies their DENYs.
        self.other_catalogs: list[Catalog] = []
        #: By database name, including ``system``.
        self.graphs = {graph.database: graph for graph in manifest.graphs}
        if SYSTEM_DATABASE not in self.graphs:
            raise CorruptBackup(f"{path / MANIFEST} does not list `{SYSTEM_DATABASE}`")

    @property
    def databases(self) -> list[str]:
        """The names of the databases with a graph in this backup, without ``system``."""
        return [name for name in self.graphs if name != SYSTEM_DATABASE]

    def seed(self, database: str) -> GraphSeed:
        """Compare the file of a database with the manifest, and return it. Raises: CorruptBackup."""
        path, listed = graph_path(self.path, database), self.graphs[database]
        try:
            found = SavedGraph.of(database, path)
        except FileNotFoundError:
            raise CorruptBackup(f"{path} is missing") from None
        except Corruption as corruption:
            raise CorruptBackup(str(corruption)) from None
        if found.size_bytes != listed.size_bytes:
            raise CorruptBackup(
                f"{path} has {found.size_bytes:,} bytes, expected {listed.size_bytes:,}"
            )
        if found != listed:
            raise CorruptBackup(f"{path} does not match {MANIFEST}")
        return GraphSeed(path, found.fingerprint, found.size_bytes)

    @cached_property
    def catalog(self) -> Catalog:
        """The copy of ``system``. Raises: CorruptBackup."""
        path = self.seed(SYSTEM_DATABASE).path
        try:
            catalog = Catalog.read(path)
        except (OSError, msgspec.ValidationError) as error:
            raise CorruptBackup(f"{path}: {error}") from None
        if unknown := set(self.databases) - catalog.standard.keys():
            raise CorruptBackup(f"{path} does not list the database `{min(unknown)}`")
        return catalog

    def verify(self, progress: Progress) -> list[str]:
        """Load each graph as a node would, and recompute its fingerprint. Returns the problems found."""
        problems = []
        for name in self.graphs:
            progress(f"loading {name}")
            try:
                if name == SYSTEM_DATABASE:
                    _ = self.catalog
                else:
                    LoadedGraph.read(self.seed(name).path)
            except CorruptBackup as corruption:
                problems.append(str(corruption))
            except OSError as error:
                problems.append(f"{graph_path(self.path, name)}: {error.strerror or error}")
        return problems

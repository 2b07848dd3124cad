"""Real servers of other projects, for the long tests: SeaweedFS as S3, and Kafka."""

import shutil
import signal
import socket
import subprocess
import urllib.request
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Self

from tests.cluster.drivers.installed import CACHE, jars, run

from samyama.testing import wait_until
from samyama.testing.ports import PortBlock

__all__ = ["Kafka", "SeaweedFs"]

SEAWEEDFS, KAFKA = "4.18", "4.4.0"
START_TIMEOUT_S = 300


class Service(ABC):
    """A process that can be killed, and started again with its data."""

    _block: PortBlock

    def __init__(
        self, directory: Path, command: list[str], environment: dict[str, str] | None = None
    ) -> None:
        directory.mkdir(exist_ok=True)
        self._directory, self._command, self._environment = directory, command, environment

    @abstractmethod
    def is_ready(self) -> bool: ...

    def start(self) -> None:
        with (self._directory / "service.log").open("a") as log:
            self._process = subprocess.Popen(
                self._command, cwd=self._directory, env=self._environment, stdout=log, stderr=log
            )

        def is_ready_or_exited() -> bool:
            with suppress(OSError):
                return self._process.poll() is not None or self.is_ready()
            return False

        try:
            wait_until(f"{type(self).__name__} to start", is_ready_or_exited, START_TIMEOUT_S)
        except BaseException:
            self.kill()
            raise
        assert self._process.poll() is None, (self._directory / "service.log").read_text()[-3_000:]

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()

    @contextmanager
    def paused(self) -> Iterator[None]:
        """Make requests hang, as with a broken link."""
        self._process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self._process.send_signal(signal.SIGCONT)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()
        self._block.close()


def _seaweedfs_binary() -> str:
    """Return the SeaweedFS binary: the installed one, or else conda-forge's. Raises: FetchError."""
    directory = CACHE / f"seaweedfs-{SEAWEEDFS}"
    if (installed := shutil.which("weed")) is None and not (directory / "bin/weed").exists():
        run(
            "micromamba",
            "create",
            "-y",
            "-p",
            str(directory),
            "-c",
            "conda-forge",
            f"seaweedfs={SEAWEEDFS}",
        )
    return installed or str(directory / "bin/weed")


class SeaweedFs(Service):
    """Has the bucket ``backups``. A client needs the variables in ``environment``."""

    def __init__(self, directory: Path) -> None:
        names = [
            f"{part}.port{kind}"
            for part in ("master", "volume", "filer", "s3")
            for kind in ("", ".grpc")
        ]
        self._block = PortBlock(len(names))
        self._ports = dict(zip(names, self._block.ports, strict=True))
        self.environment = {
            "AWS_ACCESS_KEY_ID": "archiver",
            "AWS_SECRET_ACCESS_KEY": "a secret of the tests",
            "AWS_ENDPOINT": f"http://127.0.0.1:{self._ports['s3.port']}",
            "AWS_ALLOW_HTTP": "true",
        }
        options = [
            "-s3",
            "-dir=.",
            "-ip=127.0.0.1",
            "-ip.bind=127.0.0.1",
            "-s3.port.iceberg=0",
            "-volume.max=64",
        ]
        options += [
            "-master.volumeSizeLimitMB=64",
            *(f"-{name}={port}" for name, port in self._ports.items()),
        ]
        super().__init__(directory, [_seaweedfs_binary(), "server", *options], self.environment)

    def is_ready(self) -> bool:
        # A bucket is a directory of the filer, and a write shows that a volume exists.
        url = f"http://127.0.0.1:{self._ports['filer.port']}/buckets/backups/ready"
        urllib.request.urlopen(
            urllib.request.Request(url, b"x" * 10_000, method="PUT"), timeout=10
        ).close()
        socket.create_connection(("127.0.0.1", self._ports["s3.port"]), 10).close()
        return True


class Kafka(Service):
    """One broker, which is its own controller."""

    def __init__(self, directory: Path) -> None:
        self._block = PortBlock(2)
        self._port, controller = self._block.ports
        self.address = f"127.0.0.1:{self._port}"
        java = [
            "java",
            "-Xmx512m",
            "-cp",
            jars(f"kafka-{KAFKA}", "org.apache.kafka", "kafka_2.13", KAFKA),
        ]
        super().__init__(directory, [*java, "kafka.Kafka", "server.properties"])
        settings = {
            "process.roles": "broker,controller",
            "node.id": 1,
            "controller.quorum.voters": f"1@127.0.0.1:{controller}",
            "controller.listener.names": "CONTROLLER",
            "listeners": f"PLAINTEXT://{self.address},CONTROLLER://127.0.0.1:{controller}",
            "log.dirs": "data",
            "offsets.topic.replication.factor": 1,
            "offsets.topic.num.partitions": 1,
            "transaction.state.log.replication.factor": 1,
            "transaction.state.log.min.isr": 1,
            "transaction.state.log.num.partitions": 1,
        }
        (directory / "server.properties").write_text(
            "".join(f"{k}={v}\n" for k, v in settings.items())
        )
        arguments = (
            "format",
            "--cluster-id",
            "c2FteWFtYS10ZXN0cy0wMQ",
            "--config",
            "server.properties",
        )
        run(*java, "kafka.tools.StorageTool", *arguments, cwd=directory)

    def is_ready(self) -> bool:
        socket.create_connection(("127.0.0.1", self._port), 10).close()
        return True

"""``samyama server``: runs one node."""

import ctypes
import faulthandler
import gc
import os
import signal
import socket
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial
from pathlib import Path
from types import FrameType

import click

from samyama._base.directory import REFUSED_FILE
from samyama._base.exit_codes import Exit
from samyama._cli.config_command import config_option
from samyama._cli.failures import DiskFailed, NodeFailed, report
from samyama._cli.output import echo
from samyama._engine.config import ConfigError, load
from samyama._engine.config.paths import with_absolute_paths
from samyama._engine.config.schema import Settings
from samyama._engine.directory_watch import DirectoryWatch
from samyama._engine.node import start_node
from samyama._engine.procedures.defined import Definitions
from samyama._engine.procedures.user_procedures import UserProcedures
from samyama._engine.workers.compiler import CompilerPool
from samyama._ops.cluster.joining import IdentityWatch, check_bootstrap, resolve_identity
from samyama.errors import Rejected

__all__ = ["command"]

#: Signals do not interrupt native code, so the main thread polls for them.
POLL_INTERVAL_S = 0.1
#: A node that is about to serve still shuts down gracefully.
STARTUP_GRACE_S = 5
DISK_FAILED = (
    "No write was acknowledged after the failure. Free space or replace the disk, then restart; "
    "if the node does not start, replace it or restore a backup. "
    "`samyama log verify` locates any corruption."
)


def _parse_member(text: str) -> dict[str, object]:
    """Parse a member such as ``1,peer=host:7688,bolt=host:7687,http=host:7474``."""
    first, *rest = text.split(",")
    try:
        member: dict[str, object] = {"id": int(first)}
        member |= dict(part.split("=", 1) for part in rest)
    except ValueError:
        raise click.BadParameter(
            f"`{text}`: expected ID,peer=HOST:PORT,bolt=HOST:PORT,http=HOST:PORT"
        ) from None
    return member


@click.command()
@config_option
@click.option("--id", "node_id", type=int, help="This node's id.")
@click.option("--data", "data_directory", help="Data directory.")
@click.option("--bolt", help="host:port for Bolt clients.")
@click.option("--peer", help="host:port for the other nodes.")
@click.option("--http", help="host:port for metrics, health, status and queries over HTTP.")
@click.option(
    "--member",
    "members",
    multiple=True,
    help="An initial member, as ID,peer=..,bolt=..,http=... Repeatable.",
)
@click.option(
    "--join",
    "join",
    multiple=True,
    help="Join the cluster at this HTTP address, and wait for `samyama cluster add`.",
)
@click.option(
    "--bootstrap",
    is_flag=True,
    help="Allow a single node with a cluster secret to start on an empty directory.",
)
@click.option(
    "--initial-password-file",
    help="File with the password of the initial user, neo4j.",
)
def command(
    config_file: Path | None,
    node_id: int | None,
    data_directory: str | None,
    bolt: str | None,
    peer: str | None,
    http: str | None,
    members: tuple[str, ...],
    join: tuple[str, ...],
    bootstrap: bool,
    initial_password_file: str | None,
) -> None:
    """Run a database server.

    On SIGTERM, SIGINT or SIGHUP, the node gives open transactions five seconds to finish, transfers
    leadership and exits. Exits with 4 if it cannot start (a port or the directory is in use, or the data is
    corrupt or belongs to another node), and with 6 if the disk fails. A full disk does not stop it.

    \b
    Example: samyama server --data ./graph
    """
    flags = {
        "node.id": node_id,
        "node.data_directory": data_directory,
        "listen.bolt": bolt,
        "listen.peer": peer,
        "listen.http": http,
        "cluster.members": [_parse_member(text) for text in members] or None,
        "cluster.join": list(join) or None,
        "security.initial_password_file": initial_password_file,
    }
    # Process 1 of a container ignores the signal unless it has a handler.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(Exit.OK))
    settings = resolve_identity(load(config_file, flags=flags).settings, partial(echo, err=True))
    settings = with_absolute_paths(settings)
    check_bootstrap(settings, is_requested=bootstrap)
    # Importing this loads the engine, which most commands do not need.
    from samyama._cli.queued_stderr import queued_stderr

    # After a fatal signal, this adds the stacks of the Python threads to the engine's report.
    faulthandler.enable()
    with queued_stderr():
        if not settings.storage.fsync:
            echo(
                "WARNING: storage.fsync is off: a power failure loses acknowledged writes", err=True
            )
        code = Exit.OK
        try:
            with _invalid_settings():
                procedures = UserProcedures(settings)
            with closing(procedures):
                run(settings, procedures.definitions)
        except Exception as error:
            code = report("server", error)
    # Skip interpreter shutdown: it restores default signal handlers, so a late signal would change the exit code.
    os._exit(code)


#: How long a thread may hold a contended GIL.
SWITCH_INTERVAL_S = 0.001
#: Allocations of this size are returned to the operating system when they are freed. By default glibc would keep
#: allocations of up to 32 MiB for each thread, and the node would count that memory as used.
MMAP_THRESHOLD_BYTES = 256 << 10
M_MMAP_THRESHOLD = -3
#: Smaller ones are returned only by `malloc_trim`.
TRIM_INTERVAL_S = 0.5
_LIBC = ctypes.CDLL(None)


def _call_glibc(name: str, *arguments: int) -> None:
    """Call a function that other C libraries lack."""
    if function := getattr(_LIBC, name, None):
        function(*arguments)


def _notify_systemd(state: bytes) -> None:
    """See sd_notify(3). A lost message is harmless, because it is repeated."""
    if address := os.environ.get("NOTIFY_SOCKET"):
        with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.sendto(
                state, socket.MSG_DONTWAIT, "\0" + address[1:] if address[0] == "@" else address
            )


@contextmanager
def _invalid_settings() -> Iterator[None]:
    try:
        yield
    except ValueError as error:
        raise ConfigError(str(error)) from None


@contextmanager
def _exit_on_signal() -> Iterator[None]:
    """Exit if the block outlasts a signal by `STARTUP_GRACE_S`. Recovery is safe to abort at any point."""
    from samyama._core import flush_stderr

    signals, wakeup = socket.socketpair()
    wakeup.setblocking(False)
    done = threading.Event()

    def watch() -> None:
        if signals.recv(1) and not done.wait(STARTUP_GRACE_S):
            echo("the node was stopped during startup", err=True)
            flush_stderr()
            os._exit(Exit.OK)

    watcher = threading.Thread(target=watch, name="startup signals")
    watcher.start()
    # Python's handlers wait for the main thread, which is in native code. This socket is written at once.
    signal.set_wakeup_fd(wakeup.fileno())
    try:
        yield
    finally:
        signal.set_wakeup_fd(-1)
        done.set()
        wakeup.close()
        watcher.join()
        signals.close()


def run(settings: Settings, procedures: Definitions) -> None:
    """Run a node until it stops. Raises: ConfigError, OSError: it cannot start. DiskFailed, NodeFailed.

    Rejected: it must be restarted, to take a new id.
    """
    sys.setswitchinterval(SWITCH_INTERVAL_S)
    _call_glibc("mallopt", M_MMAP_THRESHOLD, MMAP_THRESHOLD_BYTES)
    from samyama._core import meter_process

    # Not an Event: its lock is not reentrant, so nested signal handlers would deadlock.
    stop_requested = False

    def stop(_: int, __: FrameType | None) -> None:
        nonlocal stop_requested
        stop_requested = True

    numbers = [signal.SIGTERM, signal.SIGINT]
    if signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:
        # Under nohup, SIGHUP stays ignored.
        numbers.append(signal.SIGHUP)
    with _exit_on_signal(), _invalid_settings():
        for number in numbers:
            signal.signal(number, stop)
        compilers = CompilerPool(meter_process)
        node = start_node(settings, procedures, compilers)
    # A collection that visited all modules would make a quick compilation look slow.
    gc.freeze()
    trimmed_at, identity = time.monotonic(), IdentityWatch(settings, lambda: node.is_empty)
    path, moved = settings.node.data_directory, None
    try:
        directory = DirectoryWatch(Path(path)) if path else None
        while not node.wait(POLL_INTERVAL_S):
            if time.monotonic() - trimmed_at > TRIM_INTERVAL_S:
                if node.is_live:
                    _notify_systemd(b"READY=1\nWATCHDOG=1")
                moved = directory.check() if directory else None
                compilers.end_idle_workers()
                _call_glibc("malloc_trim", 0)
                trimmed_at = time.monotonic()
            if stop_requested or identity.is_rejected or moved:
                # Blocks until the node has stopped; further signals have no effect.
                node.stop(True)
    except OSError as error:
        if Path(path, REFUSED_FILE).exists():
            raise DiskFailed(str(error)) from None
        raise DiskFailed(f"the node's disk failed: {error}\n{DISK_FAILED}") from None
    except ValueError as error:
        raise Rejected(str(error)) from None
    except RuntimeError as error:
        raise NodeFailed(f"the node failed: {error}") from None
    # A script may swap the directory right before it restarts the node.
    if directory and (moved := moved or directory.check()):
        raise DiskFailed(moved)
    if identity.is_rejected:
        identity.discard_identity()
        raise Rejected(
            f"the cluster no longer accepts the id {settings.node.id}, and this node has no data:"
            " start it again, and it takes a new id (cluster.rejoin)"
        )

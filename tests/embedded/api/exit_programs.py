"""Programs that exit at an awkward time. ``test_process.py`` runs each as ``__main__``, with a folder."""

import os
import signal
import sys
import threading
import time
import warnings
from collections.abc import Iterator
from contextlib import suppress

import samyama
from samyama._base.shutdown import until_exit


class OpenFile:
    def __del__(self) -> None:
        print("flushed")


@samyama.function("test.slow")
def slow() -> int:
    try:
        os.kill(os.getpid(), signal.SIGINT)
        time.sleep(1)  # An interrupt takes effect only after a call of native code.
    finally:
        os.write(1, b"returned\n")
    return 1


def inside_a_function() -> OpenFile:
    signal.signal(signal.SIGINT, signal.default_int_handler)
    db.register(slow)
    with suppress(KeyboardInterrupt):
        db.execute("RETURN test.slow()").consume()
    return OpenFile()


def while_a_library_reads_ahead() -> None:
    started, interrupted = threading.Event(), threading.Event()

    def batches() -> Iterator[str]:
        started.set()
        interrupted.wait()
        time.sleep(0.2)
        print("interrupted")
        yield "too late"

    reader = until_exit(batches(), interrupted.set)
    threading.Thread(target=lambda: print(*reader), daemon=True).start()
    started.wait()


def from_a_signal_handler() -> None:
    def close(*_: object) -> None:
        print(db.execute("RETURN 1").value())
        db.close()
        samyama.open(sys.argv[2]).close()
        sys.exit(0)

    signal.signal(signal.SIGALRM, close)
    signal.setitimer(signal.ITIMER_REAL, 0.3)
    db.execute(
        "UNWIND range(1, 1000000) AS i UNWIND range(1, 1000000) AS j RETURN max(i + j)"
    ).value()


def after_a_fork() -> None:
    """The child still runs, with the parent's open files, while the parent opens its directory again."""
    warnings.simplefilter("ignore", DeprecationWarning)
    db.execute("CREATE ()").consume()
    read_end, write_end = os.pipe()
    if os.fork() == 0:
        os.close(write_end)
        os.read(read_end, 1)
        os._exit(0)
    db.close()
    with samyama.open(sys.argv[2]) as reopened:
        print(reopened.execute("MATCH (n) RETURN count(n)").value())


if __name__ == "__main__":
    db = samyama.open(sys.argv[2])
    retained = globals()[sys.argv[1]]()

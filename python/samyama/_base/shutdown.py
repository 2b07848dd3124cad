"""Stops other threads' work before the interpreter shuts down.

Python blocks a thread forever if it needs the GIL during shutdown. If that thread holds a lock of native code, the
process hangs. So the exit waits for a short time until such threads have returned.
"""

import atexit
import os
import time
from collections.abc import Callable, Iterator, Sized
from contextlib import ExitStack
from typing import Protocol
from weakref import WeakSet

from samyama import _core

__all__ = ["REGISTERED_CODE", "RUNNING_CALLS", "until_exit"]


WAIT_TIMEOUT_S = 5.0
POLL_INTERVAL_S = 0.01


class Closable(Protocol):
    def close(self) -> None: ...


#: Procedure calls whose threads are still running.
RUNNING_CALLS: set[Closable] = set()
#: Objects that hold a program's functions for the engine. The garbage collector cannot see that reference, so without
#: closing these, the variables of the program's module would never be finalised, and its open files never be flushed.
REGISTERED_CODE: WeakSet[Closable] = WeakSet()

#: The iterators that are computing an item, each with the function that interrupts it.
_busy_iterators: dict[object, Callable[[], None]] = {}
_is_exiting = False


def until_exit[T](items: Iterator[T], interrupt: Callable[[], None]) -> Iterator[T]:
    """Yield the items to a library that may read them on its own thread, which it joins when the process ends.

    ``interrupt`` is called from another thread, and makes ``items`` fail soon.

    Raises: SystemExit: the program is exiting.
    """
    while not _is_exiting:
        _busy_iterators[items] = interrupt
        try:
            item = next(items)
        except StopIteration:
            return
        except Exception:
            if not _is_exiting:
                raise
        finally:
            del _busy_iterators[items]
        if not _is_exiting:
            yield item
    raise SystemExit


def _wait_until_empty(running: Sized) -> None:
    deadline = time.monotonic() + WAIT_TIMEOUT_S
    while True:
        # Sleeping also unblocks a thread that is waiting for the GIL between two items.
        time.sleep(POLL_INTERVAL_S)
        if not running or time.monotonic() > deadline:
            return


def _end_iterators() -> None:
    global _is_exiting
    _is_exiting = True
    for interrupt in list(_busy_iterators.values()):
        interrupt()
    _wait_until_empty(_busy_iterators)


def _end_calls() -> None:
    for closable in (*RUNNING_CALLS, *REGISTERED_CODE):
        closable.close()
    _wait_until_empty(RUNNING_CALLS)


def _end_other_threads() -> None:
    # After the second step the engine starts no new calls. Ctrl-C interrupts only the current step.
    with ExitStack() as steps:
        for step in reversed((_end_iterators, _core.close_interpreter, _end_calls)):
            steps.callback(step)


class _LastExitHandler:
    """Runs after all other exit handlers, which may still use a database.

    Python calls its handlers, then drops them, and only then shuts down.
    """

    _was_called = False

    def __call__(self) -> None:
        self._was_called = True

    def __del__(self) -> None:
        # A child of `multiprocessing` drops the handlers of its parent without calling them.
        if self._was_called:
            _end_other_threads()


atexit.register(_LastExitHandler())
os.register_at_fork(after_in_child=RUNNING_CALLS.clear)
os.register_at_fork(after_in_child=_busy_iterators.clear)

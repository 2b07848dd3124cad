"""Runs slow work beside the archiver's rounds."""

import threading
from collections.abc import Callable
from concurrent.futures import Future

__all__ = ["in_background"]


def in_background[T](work: Callable[[], T]) -> Future[T]:
    """Run ``work`` on a daemon thread."""
    future: Future[T] = Future()

    def run() -> None:
        try:
            future.set_result(work())
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future

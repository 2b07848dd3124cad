"""The retry policy: which failures are retried, how often, and for how long."""

import logging
import random
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from samyama.errors import AuthError, OutcomeUnknown, TransientError

__all__ = ["DEFAULT_RETRY", "IDEMPOTENCY_KEY", "Backoff", "Poll", "RetryPolicy"]


#: The transaction metadata entry that makes a write safe to resend.
IDEMPOTENCY_KEY = "samyama.idempotency_key"
_FIRST_PAUSE_S, _MAX_PAUSE_S = 0.002, 0.5
_POLL_INTERVAL_S = 0.1


def _is_transient(error: Exception) -> bool:
    return isinstance(error, TransientError)


@dataclass(frozen=True)
class RetryPolicy:
    """Retries transient errors for ``timeout_s`` after the first failure."""

    timeout_s: float = 30.0

    def __post_init__(self) -> None:
        if not self.timeout_s >= 0:
            raise ValueError(f"`retry_s` must be at least 0, got {self.timeout_s}")

    def call[T](
        self,
        work: Callable[[], T],
        *,
        idempotent_for_s: float = 0,
        retryable: Callable[[Exception], bool] = _is_transient,
    ) -> T:
        """Call ``work`` until it succeeds.

        An attempt whose outcome is unknown is repeated only within ``idempotent_for_s`` of its start.
        """
        backoff, safe_until = Backoff(self), float("inf")
        unknown: OutcomeUnknown | None = None
        try:
            while True:
                started = time.monotonic()
                try:
                    return work()
                except Exception as error:
                    if isinstance(error, OutcomeUnknown):
                        unknown, safe_until = error, min(safe_until, started + idempotent_for_s)
                    elif isinstance(error, AuthError) or not retryable(error):
                        raise
                    if time.monotonic() + _MAX_PAUSE_S >= safe_until:
                        raise
                    backoff.wait(error)
        except Exception as error:
            if unknown is None or error is unknown:
                raise
            # The later error alone would imply that nothing was written.
            unknown.add_note(f"The last retry failed: {error}")
            raise unknown from error


DEFAULT_RETRY = RetryPolicy()


class Backoff:
    """Exponential backoff for one operation. Streams use it directly, and reset it when they advance."""

    def __init__(self, policy: RetryPolicy) -> None:
        self._timeout_s = policy.timeout_s
        self.reset()

    def reset(self) -> None:
        self._deadline = float("inf")
        self._pause_s = _FIRST_PAUSE_S

    def pause_s(self, error: Exception) -> float:
        """Return the delay before the next attempt, or raise ``error`` if the time is up."""
        now = time.monotonic()
        self._deadline = min(self._deadline, now + self._timeout_s)
        pause_s, self._pause_s = self._pause_s, min(self._pause_s * 2, _MAX_PAUSE_S)
        if now + pause_s >= self._deadline:
            raise error
        if pause_s < self._pause_s == _MAX_PAUSE_S:
            logging.getLogger("samyama").warning(
                "Retrying for up to %g s: %s", self._timeout_s, error
            )
        # Jitter keeps two conflicting transactions from colliding again.
        return pause_s * random.uniform(0.5, 1.0)

    def wait(self, error: Exception) -> None:
        """Sleep until the next attempt, or raise ``error`` if the time is up."""
        time.sleep(self.pause_s(error))


class Poll:
    """Paces a loop that waits for a condition: iterates at least once, and until ``timeout_s`` has passed."""

    def __init__(self, timeout_s: float) -> None:
        self._timeout_s = timeout_s
        self.reset()

    def reset(self) -> None:
        self._deadline = time.monotonic() + self._timeout_s

    def __iter__(self) -> Iterator[None]:
        yield
        while time.monotonic() <= self._deadline:
            time.sleep(_POLL_INTERVAL_S)
            yield

"""The cluster's time as an archiver sees it. Unlike a node, it also sees steps across a restart."""

import time

__all__ = ["ObservedClock"]

#: Members and archivers may differ by this much.
SKEW_US_MAX = 2_000_000
#: How long commit times are unreliable after the time has gone back.
DOUBT_S = 600
#: Expiry counts at most this much of the time since the last run, because the clock may have jumped.
DOWNTIME_US_MAX = 86_400_000_000


class ObservedClock:
    """``stored_us`` is the last time that any archiver has recorded, or 0."""

    def __init__(self, now_us: int, stored_us: int) -> None:
        self.now_us, self._previous_us = now_us, stored_us or now_us
        self._resumed_us = min(now_us, self._previous_us + DOWNTIME_US_MAX)
        self._resumed_at = self._doubted_until = time.monotonic()

    def observe(self, now_us: int) -> None:
        if now_us < self._previous_us - SKEW_US_MAX:
            self._doubted_until = time.monotonic() + DOUBT_S
        self.now_us = self._previous_us = now_us

    @property
    def is_doubted(self) -> bool:
        return time.monotonic() < self._doubted_until

    @property
    def expiry_us(self) -> int:
        """The time from which retention counts. It follows a forward step at twice the normal speed."""
        return min(self.now_us, self._resumed_us + int(2e6 * (time.monotonic() - self._resumed_at)))

"""Fetches history ranges and transactions from the members of a cluster."""

import threading
from typing import NamedTuple, TypedDict

import msgspec

from samyama._client.admin import Member
from samyama._core import HistoryLog, now_us
from samyama._transfer.archive.layout import SYSTEM, ClockCorrection, Database
from samyama.errors import Unavailable, Unreachable

__all__ = ["Archived", "Report", "Source", "request_report", "fetch_log"]

#: A member that hangs delays each round by this.
REPORT_TIMEOUT_S = 1.5
LOG_TIMEOUT_S = 10

#: A member serves four downloads at a time. Two are left for snapshots and backups.
_DOWNLOADS = threading.Semaphore(2)


class _Range(msgspec.Struct):
    base: int
    last: int
    check: int
    diverged: int
    complete_us: int | None
    is_closed: bool


class Source(NamedTuple):
    """A member has the transactions of a database after ``base``, up to ``last``."""

    member: Member
    base: int
    last: int
    #: The low bits of the fingerprint after ``last``.
    checksum: int
    #: No later transaction had been acknowledged by this time. Only a leader knows that.
    complete_us: int | None
    #: The last transaction after which this member's graph differed from its leader's.
    diverged: int
    #: Whether the member has closed the database, so that ``complete_us`` is the end of its history.
    is_closed: bool = False


class Archived(NamedTuple):
    last: int
    verified_age_ms: int | None
    new_failures: int


class Registration(TypedDict):
    """A request to register an archive."""

    #: The id of the archive that is registered now.
    replaces: str | None


class Report(NamedTuple):
    cluster: str
    cluster_version: int
    #: The id of the archive for which the member retains its history.
    archive: str | None
    now_us: int
    sources: dict[Database, Source]
    #: The least by which its clock differs from the local one.
    skew_us: int
    corrections: list[ClockCorrection]

    @property
    def has_current_catalog(self) -> bool:
        """Whether it is from the leader of ``system``. Another member may not know the registered archive yet."""
        return SYSTEM in self.sources and self.sources[SYSTEM].complete_us is not None


class _Response(msgspec.Struct):
    cluster: str
    cluster_version: int
    archive: str | None
    now_us: int
    corrections: list[ClockCorrection]
    databases: dict[str, _Range]


_DECODER = msgspec.json.Decoder(_Response)


def request_report(
    member: Member,
    archived: dict[Database, Archived],
    archive: str | None = None,
    register: Registration | None = None,
) -> Report:
    """Send a member the state of each database's archive.

    It only accepts that from the ``archive`` that its cluster has registered.

    ``complete_us`` is capped at the time of the request. Neither a fast clock nor a deposed leader that responds
    late can then vouch for transactions that the other members have yet to report.

    Raises: Rejected, Unavailable, Unreachable.
    """
    positions = {str(database): position for database, position in archived.items()}
    request, sent_us = {"archive": archive, "register": register, "databases": positions}, now_us()
    try:
        response = _DECODER.decode(member.admin.report_archived(request, REPORT_TIMEOUT_S))
    except msgspec.DecodeError as error:
        raise Unreachable(f"{member.http}: invalid response: {error}") from None
    sources = {
        Database.parse(name): Source(
            member,
            span.base,
            span.last,
            span.check,
            span.complete_us and min(span.complete_us, sent_us),
            span.diverged,
            span.is_closed,
        )
        for name, span in response.databases.items()
    }
    skew_us = max(0, sent_us - response.now_us, response.now_us - now_us())
    return Report(
        response.cluster,
        response.cluster_version,
        response.archive,
        response.now_us,
        sources,
        skew_us,
        response.corrections,
    )


def fetch_log(database: Database, after: int, sources: list[Source]) -> tuple[HistoryLog, bytes]:
    """Return some of the next transactions, from the first source that sends them. Raises: Unavailable, Rejected."""
    problems = []
    for member in (source.member for source in sources):
        try:
            with _DOWNLOADS, member.admin.open_replica(*database, LOG_TIMEOUT_S, after) as stream:
                if stream is None:
                    raise Unavailable(f"{member.http} no longer retains them")
                content = b"".join(stream.chunks)
            return HistoryLog(content), content
        except Unavailable as error:
            problems.append(str(error))
        except OSError as error:
            problems.append(f"{member.http}: {error}")
    raise Unavailable(f"no member can serve the transactions after {after}: {'; '.join(problems)}")

"""An engine panic fails the statement with an ordinary exception, and the embedded database stays usable."""

from pathlib import Path

import pytest

import samyama
from samyama.errors import DatabaseError, SamyamaError
from samyama.testing import wait_until


def open_with_panic(
    site: str, path: Path | None, monkeypatch: pytest.MonkeyPatch
) -> samyama.Database:
    """A database that panics once, at ``site``."""
    monkeypatch.setenv("SAMYAMA_FAILPOINTS", site)
    return samyama.open() if path is None else samyama.open(path)


@pytest.mark.parametrize("site", ["write", "planner", "plan", "session", "apply"])
def test_a_write_that_panics_changes_nothing_and_the_next_one_works(
    site: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    with open_with_panic(site, None, monkeypatch) as db:
        with pytest.raises(DatabaseError, match=r"panic-[0-9a-f]+-\d+"):
            db.execute("CREATE (:N {i: 1})")
        db.execute("CREATE (:N {i: 2})")
        assert db.execute("MATCH (n:N) RETURN n.i").value() == [2]


def test_a_read_panic_affects_only_its_statement(monkeypatch: pytest.MonkeyPatch) -> None:
    with open_with_panic("read", None, monkeypatch) as db:
        with pytest.raises(DatabaseError, match=r"internal error\. It had no effect"):
            db.execute("RETURN 1")
        assert db.execute("RETURN 1").value() == [1]


def test_completed_writes_survive_a_writer_panic(monkeypatch: pytest.MonkeyPatch) -> None:
    with open_with_panic("writer", None, monkeypatch) as db:
        db.execute("CREATE (:N {i: 1})")
        assert db.execute("MATCH (n:N) RETURN n.i").value() == [1]


def test_a_fatal_failure_is_reported_and_the_database_can_be_reopened(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with samyama.open(tmp_path / "db") as db:
        db.execute("CREATE (:N {i: 1})")

    def reports_panic() -> bool:
        try:
            db.execute("RETURN 1")
        except SamyamaError as error:
            return "closed and opened again" in str(error)
        return False

    # The task that supervises consensus is essential.
    with open_with_panic("watcher", tmp_path / "db", monkeypatch) as db:
        wait_until("the database to notice", reports_panic)
    monkeypatch.delenv("SAMYAMA_FAILPOINTS")
    with samyama.open(tmp_path / "db") as db:
        assert db.execute("MATCH (n:N) RETURN n.i").value() == [1]

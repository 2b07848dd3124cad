"""LOAD CSV over HTTP and HTTPS, against a real loopback server."""

import ssl
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import neo4j.exceptions
import pytest
import trustme
from tests.embedded.features.web import Web, web

import samyama
from samyama._engine.config.schema import Limits, Load, Settings
from samyama.errors import SamyamaError
from samyama.testing import Cluster, wait_until

BYTES_MAX = 500_000
TIMEOUT_MS = 1_500
FAILED = "Neo.ClientError.Statement.ExternalResourceFailed"


@pytest.fixture(scope="module")
def server() -> Iterator[Web]:
    with web() as server:
        yield server


@pytest.fixture(scope="module")
def database(server: Web) -> Iterator[samyama.Database]:
    load = Load(
        csv_web_allowed=(server.url("/data/"),),
        csv_web_bytes_max=BYTES_MAX,
        csv_web_timeout_ms=TIMEOUT_MS,
    )
    with samyama.open(settings=Settings(load=load)) as database:
        yield database


def load_error(database: samyama.Database, url: str) -> str:
    with pytest.raises(SamyamaError) as caught:
        database.execute("LOAD CSV FROM $url AS row RETURN count(row)", url=url).fetch_all()
    assert caught.value.code == FAILED
    return caught.value.message


def value(database: samyama.Database, query: str, **parameters: Any) -> Any:
    (record,) = database.execute(query, **parameters).fetch_all()
    return record[0]


def test_rows_are_loaded_from_a_url(database: samyama.Database, server: Web) -> None:
    for path in ("/data/people.csv", "/data/deep/people.csv?day=1", "/data/moved"):
        rows = database.execute(
            "LOAD CSV WITH HEADERS FROM $url AS row RETURN row.name, linenumber(), file()",
            url=server.url(path),
        ).fetch_all()
        assert [tuple(row) for row in rows] == [
            ("Ada", 2, server.url(path)),
            ("Bob", 3, server.url(path)),
        ]
    headers = server.headers[-1]
    assert "accept-encoding" not in headers, "compression is not supported"
    assert not {"cookie", "authorization"} & set(headers)


def test_chunked_response(server: Web) -> None:
    load = Load(csv_web_allowed=(server.url("/data/"),), csv_web_timeout_ms=600_000)
    with samyama.open(settings=Settings(load=load)) as database:
        query = "LOAD CSV FROM $url AS row RETURN count(*)"
        assert value(database, query, url=server.url("/data/chunked.csv")) == 50_000


def test_loaded_rows_are_written_once(database: samyama.Database, server: Web) -> None:
    url = server.url("/data/people.csv?write")
    query = "LOAD CSV WITH HEADERS FROM $url AS row CREATE (:Person {id: row.id})"
    counters = database.execute(query, url=url).consume().counters
    assert counters["nodes-created"] == 2
    with database.begin() as transaction:
        transaction.run(query, url=url).consume()
        transaction.commit()
    assert value(database, "MATCH (p:Person) RETURN count(*)") == 4
    in_batches = "CALL (row) { CREATE (:Batch {id: row.id}) } IN TRANSACTIONS OF 1 ROW"
    database.execute(f"LOAD CSV WITH HEADERS FROM $url AS row {in_batches}", url=url).consume()
    assert value(database, "MATCH (p:Batch) RETURN count(*)") == 2
    assert server.paths.count("/data/people.csv?write") == 3, "each fetched it once"


def test_a_disallowed_url_is_not_requested(database: samyama.Database, server: Web) -> None:
    before = len(server.paths)
    for url in (
        server.url("/secret/people.csv"),
        server.url("/database/people.csv"),
        server.url("/data/../secret/people.csv"),
        server.url("/data/%2e%2e/secret/people.csv"),
        server.url("/data/people.csv", host="localhost"),
        server.url("/data/people.csv").replace("http:", "https:"),
        server.url("/data/people.csv").replace("127.0.0.1", "me:secret@127.0.0.1"),
        "http://example.org/data/people.csv",
    ):
        message = load_error(database, url)
        assert "load.csv_web_allowed" in message or message.startswith("Cannot read"), message
    assert "ftp:// is not supported" in load_error(database, "ftp://127.0.0.1/data/people.csv")
    assert len(server.paths) == before


def test_redirects_must_stay_within_the_allow_list(database: samyama.Database, server: Web) -> None:
    before = len(server.paths)
    message = load_error(database, server.url("/data/out"))
    assert f"`{server.url('/data/out')}` was redirected there" in message
    assert "was redirected there" in load_error(database, server.url("/data/elsewhere"))
    assert server.paths[before:] == ["/data/out", "/data/elsewhere"]
    assert "more than 5 redirects" in load_error(database, server.url("/data/loop"))


@pytest.mark.parametrize(
    ("path", "message"),
    [
        ("/data/nothing.csv", "the server returned 404 Not Found"),
        ("/data/large.csv", f"exceeds load.csv_web_bytes_max ({BYTES_MAX} bytes)"),
        ("/data/endless.csv", f"exceeds load.csv_web_bytes_max ({BYTES_MAX} bytes)"),
        ("/data/truncated.csv", "cannot be read"),
        ("/data/slow.csv", f"exceeded load.csv_web_timeout_ms ({TIMEOUT_MS})"),
        ("/data/compressed.csv", "unsupported content encoding gzip"),
    ],
)
@pytest.mark.parametrize("writes", [False, True], ids=["read", "write"])
def test_an_incomplete_download_changes_nothing(
    database: samyama.Database, server: Web, path: str, message: str, writes: bool
) -> None:
    query = (
        f"LOAD CSV FROM $url AS row {'CREATE (:Half)' if writes else 'WITH count(*) AS c'} RETURN 1"
    )
    with pytest.raises(SamyamaError) as caught:
        database.execute(query, url=server.url(path)).fetch_all()
    assert caught.value.code == FAILED
    assert message in caught.value.message or (writes and "Cannot read" in caught.value.message)
    assert value(database, "MATCH (h:Half) RETURN count(*)") == 0


def test_unreachable_server() -> None:
    with web() as closed:
        url = closed.url("/data/people.csv")
        load = Load(csv_web_allowed=(closed.url("/"),))
    with samyama.open(settings=Settings(load=load)) as other:
        assert "Cannot read" in load_error(other, url)


def test_the_transaction_timeout_applies(server: Web) -> None:
    """It takes precedence over the longer download timeout."""
    server.resume.clear()
    load = Load(csv_web_allowed=(server.url("/data/"),), csv_web_timeout_ms=60_000)
    limits = Limits(query_timeout_ms=700)
    with samyama.open(settings=Settings(load=load, limits=limits)) as database:
        for query in (
            "LOAD CSV FROM $url AS row WITH count(*) AS c RETURN c",
            "LOAD CSV FROM $url AS row CREATE ()",
        ):
            with pytest.raises(SamyamaError) as caught:
                database.execute(query, url=server.url("/data/slow.csv")).fetch_all()
            assert caught.value.code.startswith("Neo.ClientError.Transaction.TransactionTimedOut")


def test_a_slow_server_does_not_block_other_writes(server: Web) -> None:
    """A write that waits for rows does not block others. It sees their changes and eventually commits."""
    load = Load(csv_web_allowed=(server.url("/data/"),), csv_web_timeout_ms=60_000)
    server.resume.clear()
    with samyama.open(settings=Settings(load=load)) as database:
        database.execute("CREATE (:Sum {rows: 0, others: 0})").consume()
        slow = threading.Thread(
            target=lambda: database.execute(
                "MATCH (s:Sum) LOAD CSV FROM $url AS row WITH s, count(row) AS rows"
                " SET s.rows = rows + s.others * 0",
                url=server.url("/data/slow.csv"),
            ).consume()
        )
        before = server.paths.count("/data/slow.csv")
        slow.start()
        wait_until("the request", lambda: server.paths.count("/data/slow.csv") > before)
        for _ in range(50):
            database.execute("MATCH (s:Sum) SET s.others = s.others + 1").consume()
        assert slow.is_alive()
        server.resume.set()
        slow.join(30)
        (record,) = database.execute("MATCH (s:Sum) RETURN s.rows, s.others").fetch_all()
        assert tuple(record) == (3, 50)
    assert server.paths.count("/data/slow.csv") == before + 1, "the retry used the cached download"


@pytest.mark.cluster
def test_the_leader_fetches_for_a_forwarded_statement(server: Web) -> None:
    settings = {"load": {"csv_web_allowed": [server.url("/data/")]}}
    with Cluster(3, settings=settings) as cluster:
        with cluster.driver(cluster.followers()[0]) as driver:
            query = "LOAD CSV WITH HEADERS FROM $url AS row CREATE (p:P {id: row.id}) RETURN p.id"
            records = driver.execute_query(query, url=server.url("/data/people.csv")).records
            assert [record[0] for record in records] == ["1", "2"]
        cluster.wait_converged()


def tls_context(ca: trustme.CA, *names: str) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    ca.issue_cert(*names).configure_cert(context)
    return context


@pytest.mark.cluster
def test_https_requires_a_trusted_certificate(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    trusted_ca = trustme.CA()
    trusted_ca.cert_pem.write_to_path(str(tmp_path / "known.pem"))
    # The location of the system trust store.
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "known.pem"))
    with (
        web(tls_context(trusted_ca, "127.0.0.1")) as good,
        web(tls_context(trustme.CA(), "127.0.0.1")) as untrusted,
        web(tls_context(trusted_ca, "example.org")) as wrong_host,
    ):
        allowed = [server.url("/data/") for server in (good, untrusted, wrong_host)]
        with (
            Cluster(1, settings={"load": {"csv_web_allowed": allowed}}) as cluster,
            cluster.driver() as driver,
        ):
            query = "LOAD CSV WITH HEADERS FROM $url AS row RETURN row.name"
            records = driver.execute_query(query, url=good.url("/data/people.csv")).records
            assert [record[0] for record in records] == ["Ada", "Bob"]
            for server, reason in (
                (untrusted, "UnknownIssuer"),
                (wrong_host, "not valid for name"),
            ):
                with pytest.raises(neo4j.exceptions.ClientError) as caught:
                    driver.execute_query(query, url=server.url("/data/people.csv"))
                assert caught.value.code == FAILED
                assert reason in str(caught.value.message)
                assert server.paths == [], "an untrusted server received a request"

"""Users, passwords and TLS with the Neo4j Python driver. Run as: ``logins.py HOST:PORT PASSWORD DIRECTORY``.

The password belongs to the administrator ``neo4j``. The server accepts clients with and without TLS. The directory
has the server's CA certificate (``ca.pem``), and an unrelated one (``other_ca.pem``). The certificate names
the host by IP address, and not as ``localhost``.

The expected errors match Neo4j 5.26.
"""

import sys
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import neo4j
from checks import expect_error, run
from neo4j import Auth, GraphDatabase
from neo4j.auth_management import AuthManagers
from neo4j.exceptions import AuthError, ClientError, Forbidden, ServiceUnavailable

CURRENT_USER = "SHOW CURRENT USER YIELD user RETURN user"
FIRST, SECOND = "the first password", "the second password"
UNAUTHORIZED = "Neo.ClientError.Security.Unauthorized"


class Server(NamedTuple):
    address: str
    administrator: tuple[str, str]
    certificates: Path


CHECKS: dict[str, Callable[[Server], None]] = {}


def check(function: Callable[[Server], None]) -> Callable[[Server], None]:
    CHECKS[function.__name__] = function
    return function


def run_query(
    server: Server, auth: Any, query: str = CURRENT_USER, *, scheme: str = "bolt", **settings: Any
) -> Any:
    """Run a query with a new driver. Returns the only value of its only row, if there is one."""
    uri = f"{scheme}://{server.address}"
    with GraphDatabase.driver(uri, auth=auth, max_transaction_retry_time=0, **settings) as driver:
        records = driver.execute_query(query, database_="system").records
        return records[0].value() if records else None


def new_user(server: Server, *, change: str = "NOT REQUIRED") -> str:
    """A user whose password is :data:`FIRST`."""
    name = "u" + uuid.uuid4().hex
    create = f"CREATE USER {name} SET PASSWORD '{FIRST}' CHANGE {change}"
    run_query(server, server.administrator, create)
    return name


@check
def invalid_credentials_are_rejected(server: Server) -> None:
    name = new_user(server)
    rejected = [
        None,
        (name, "wrong"),
        ("nobody", FIRST),
        (name.upper(), FIRST),
        Auth("basic", name, 12),  # type: ignore[arg-type]
        Auth("BASIC", name, FIRST),
        Auth("unknown", name, FIRST),
        neo4j.kerberos_auth("dGlja2V0"),
        neo4j.bearer_auth("token"),
    ]
    for auth in rejected:
        error = expect_error(AuthError, lambda: run_query(server, auth))  # noqa: B023
        assert error.code == UNAUTHORIZED, f"{auth}: {error.code}"
        assert not error.is_retryable(), auth


@check
def valid_credentials_are_accepted(server: Server) -> None:
    name = new_user(server)
    for auth in (
        (name, FIRST),
        neo4j.basic_auth(name, FIRST, "native"),
        neo4j.custom_auth(name, FIRST, "native", "basic", anything=[1]),
    ):
        assert run_query(server, auth) == name


@check
def failed_logins_are_throttled(server: Server) -> None:
    name = new_user(server)
    for _ in range(3):
        assert (
            expect_error(AuthError, lambda: run_query(server, (name, "a guess"))).code
            == UNAUTHORIZED
        )
    error = expect_error(ClientError, lambda: run_query(server, (name, "a guess")))
    assert error.code == "Neo.ClientError.Security.AuthenticationRateLimit", error.code
    assert run_query(server, server.administrator) == "neo4j", "other users are not throttled"


@check
def verify_authentication(server: Server) -> None:
    name = new_user(server)
    with GraphDatabase.driver(f"neo4j://{server.address}", auth=server.administrator) as driver:
        assert driver.verify_authentication((name, FIRST))
        assert not driver.verify_authentication((name, "wrong"))
        assert not driver.verify_authentication(Auth("unknown", name, FIRST))
        assert not driver.verify_authentication(Auth("none", "", ""))
        assert driver.execute_query(CURRENT_USER).records[0].value() == "neo4j"


@check
def an_initial_password_must_be_changed(server: Server) -> None:
    name = new_user(server, change="REQUIRED")
    with GraphDatabase.driver(f"bolt://{server.address}", auth=(name, FIRST)) as driver:
        driver.verify_connectivity()
        error = expect_error(ClientError, lambda: driver.execute_query("RETURN 1"))
        assert error.code == "Neo.ClientError.Security.CredentialsExpired", error.code
        driver.execute_query(
            "ALTER CURRENT USER SET PASSWORD FROM $old TO $new",
            {"old": FIRST, "new": SECOND},
            database_="system",
        )
    assert run_query(server, (name, SECOND)) == name
    assert expect_error(AuthError, lambda: run_query(server, (name, FIRST))).code == UNAUTHORIZED


@check
def one_connection_serves_several_users(server: Server) -> None:
    others = [new_user(server), new_user(server)]
    with GraphDatabase.driver(
        f"neo4j://{server.address}", auth=server.administrator, max_connection_pool_size=1
    ) as driver:
        assert driver.supports_session_auth()
        for name in (*others, *others):
            with driver.session(auth=(name, FIRST)) as session:
                assert session.run(CURRENT_USER).single(strict=True).value() == name
            assert driver.execute_query(CURRENT_USER).records[0].value() == "neo4j"
        with driver.session(auth=(others[0], "wrong")) as session:
            assert (
                expect_error(AuthError, lambda: session.run(CURRENT_USER).consume()).code
                == UNAUTHORIZED
            )
        assert driver.execute_query(CURRENT_USER).records[0].value() == "neo4j"


@check
def administrators_can_impersonate(server: Server) -> None:
    name = new_user(server)
    with GraphDatabase.driver(f"neo4j://{server.address}", auth=server.administrator) as driver:
        assert (
            driver.execute_query(CURRENT_USER, impersonated_user_=name).records[0].value() == name
        )
        assert driver.execute_query(CURRENT_USER).records[0].value() == "neo4j"
    with GraphDatabase.driver(f"neo4j://{server.address}", auth=(name, FIRST)) as driver:
        expect_error(
            Forbidden, lambda: driver.execute_query(CURRENT_USER, impersonated_user_="neo4j")
        )
        assert driver.execute_query(CURRENT_USER).records[0].value() == name


@check
def a_changed_password_triggers_reauthentication(server: Server) -> None:
    name = new_user(server)
    known, supplied = [FIRST], []

    def provide() -> tuple[str, str]:
        supplied.append(known[-1])
        return name, known[-1]

    change = f"ALTER USER {name} SET PASSWORD '{SECOND}' CHANGE NOT REQUIRED"
    manager = AuthManagers.basic(provide)
    with GraphDatabase.driver(
        f"bolt://{server.address}", auth=manager, max_connection_pool_size=1
    ) as driver:
        assert driver.execute_query(CURRENT_USER).records[0].value() == name
        # The administrator uses the only connection, so the user has to log in again after that. Through the
        # bookmark of the change, the second query waits until this member of a cluster knows it.
        for query in (change, CURRENT_USER):
            driver.execute_query(query, auth_=server.administrator, database_="system")
        known.append(SECOND)
        assert driver.execute_query(CURRENT_USER).records[0].value() == name
    assert supplied == [FIRST, SECOND]


@check
def every_scheme_and_trust(server: Server) -> None:
    def encrypted(scheme: str, trust: Any) -> Any:
        settings = {"encrypted": True, "trusted_certificates": trust}
        return run_query(server, server.administrator, scheme=scheme, **settings)

    trusted, other = (
        neo4j.TrustCustomCAs(str(server.certificates / file)) for file in ("ca.pem", "other_ca.pem")
    )
    for scheme in ("bolt", "neo4j"):
        assert run_query(server, server.administrator, scheme=f"{scheme}+ssc") == "neo4j"
        assert encrypted(scheme, neo4j.TrustAll()) == "neo4j"
        assert encrypted(scheme, trusted) == "neo4j"
        expect_error(ServiceUnavailable, lambda: encrypted(scheme, other))  # noqa: B023
        # The system does not trust the CA.
        secure = f"{scheme}+s"
        expect_error(
            ServiceUnavailable,
            lambda: run_query(server, server.administrator, scheme=secure),  # noqa: B023
        )
    by_hostname = server._replace(address=f"localhost:{server.address.rpartition(':')[2]}")
    settings = {"encrypted": True, "trusted_certificates": trusted}
    expect_error(
        ServiceUnavailable, lambda: run_query(by_hostname, server.administrator, **settings)
    )


if __name__ == "__main__":
    address, password, directory = sys.argv[1:]
    server = Server(address, ("neo4j", password), Path(directory))
    sys.exit(run(f"neo4j {neo4j.__version__}", CHECKS, server))

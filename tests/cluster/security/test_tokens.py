"""Authentication with OpenID Connect tokens, using real nodes, the official driver and generated keys."""

import base64
import hashlib
import hmac
import http.client
import json
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import neo4j
import pytest
import trustme
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from neo4j.auth_management import AuthManagers, ExpiringAuth
from neo4j.exceptions import ClientError, Forbidden, TokenExpired
from tests.cluster.security.provider import ALGORITHMS, AUDIENCE, ISSUER, Provider
from tests.cluster.security.test_authentication import (
    CURRENT_USER,
    PASSWORD,
    audit,
    rejection_code,
    run_query,
)
from tests.embedded.features.test_load_csv_web import tls_context
from tests.embedded.features.web import web

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

GROUP_ROLES = {"db admins": ["admin"], "analysts": ["reader"], "authors": ["publisher", "reader"]}
ROLES = "SHOW CURRENT USER YIELD roles RETURN roles"


def with_tokens(size: int, directory: Path, **oidc: Any) -> Cluster:
    """Make a cluster that accepts tokens. It is not started yet."""
    settings = {
        "security": {"audit_file": "audit.jsonl"},
        "oidc": {
            "issuer": ISSUER,
            "audience": AUDIENCE,
            "groups_claim": "groups",
            "group_roles": GROUP_ROLES,
            **oidc,
        },
    }
    cluster = Cluster(size, settings=settings, directory=directory)
    for node in cluster:
        node.environment["SAMYAMA_INITIAL_PASSWORD"] = PASSWORD
    return cluster


@pytest.fixture(scope="module")
def provider() -> Provider:
    provider = Provider("RS256")
    for algorithm in ALGORITHMS:
        provider.make_key(algorithm, algorithm)
    return provider


@pytest.fixture(scope="module")
def node(provider: Provider, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    directory = tmp_path_factory.mktemp("one")
    keys_file = directory / "keys.json"
    keys_file.write_text(provider.key_set(), "utf-8")
    with with_tokens(1, directory, keys_file=str(keys_file)) as cluster:
        yield cluster.nodes[0]


def bearer(token: str) -> Any:
    return neo4j.bearer_auth(token)


def accepts(node: Node, auth: Any) -> bool:
    try:
        return bool(run_query(node, "RETURN true", auth))
    except ClientError:
        return False


@pytest.mark.parametrize("algorithm", ALGORITHMS)
def test_a_token_identifies_the_user(node: Node, provider: Provider, algorithm: str) -> None:
    token = provider.token("zoe", key=algorithm, groups=["analysts", "others"])
    assert run_query(node, CURRENT_USER, bearer(token)) == ["zoe"]
    assert run_query(node, ROLES, bearer(token)) == [["reader", "PUBLIC"]]


def test_roles_come_from_the_database_and_from_the_groups(node: Node, provider: Provider) -> None:
    run_query(node, "CREATE USER ada SET PASSWORD 'to be changed'")
    run_query(node, "GRANT ROLE editor TO ada")
    assert rejection_code(node, ("ada", "to be changed")) == "CredentialsExpired"
    ungrouped, grouped = provider.token("ada"), provider.token("ada", groups="analysts")
    assert run_query(node, ROLES, bearer(ungrouped)) == [["editor", "PUBLIC"]]
    assert run_query(node, ROLES, bearer(grouped)) == [["editor", "reader", "PUBLIC"]]
    author = bearer(provider.token("eve", groups=["authors"]))
    run_query(node, "CREATE (:Written)", author)
    commands = "SHOW USER PRIVILEGES AS COMMANDS YIELD command RETURN command"
    assert "GRANT WRITE ON GRAPH * TO $role" in run_query(node, commands, author)
    assert rejection_code(node, author, "CREATE USER bob SET PASSWORD 'password'") == "Forbidden"
    reader = bearer(provider.token("eve", groups=["analysts"]))
    assert run_query(node, "MATCH (n:Written) RETURN count(n)", reader) == [1]
    assert rejection_code(node, reader, "CREATE (:Written)") == "Forbidden"
    # Nothing gives this user a role.
    assert rejection_code(node, bearer(provider.token("eve", groups=["others"]))) == "Unauthorized"
    assert (audit(node)[-1]["event"], audit(node)[-1]["user"]) == ("login_failed", "eve")


def test_the_user_of_a_token_finds_its_privileges_by_name(node: Node, provider: Provider) -> None:
    token = bearer(provider.token("ida", groups=["db admins"]))
    privileges = run_query(node, "SHOW USER PRIVILEGES AS COMMANDS", token)
    assert run_query(node, "SHOW USER ida PRIVILEGES AS COMMANDS", token) == privileges != []


def test_a_suspended_user_is_rejected_even_on_an_open_connection(
    node: Node, provider: Provider
) -> None:
    run_query(node, "CREATE USER carl SET PASSWORD 'password'")
    auth = bearer(provider.token("carl", groups=["db admins"]))
    with (
        neo4j.GraphDatabase.driver(node.bolt_uri, auth=auth) as client,
        client.session() as session,
    ):
        assert session.run(CURRENT_USER).value() == ["carl"]
        run_query(node, "ALTER USER carl SET STATUS SUSPENDED")
        with pytest.raises(neo4j.exceptions.AuthError):
            session.run(CURRENT_USER).consume()
    assert rejection_code(node, auth) == "Unauthorized"


def signed_as_secret(provider: Provider, claims: dict[str, Any]) -> str:
    """Return a token that uses the public key as its HMAC secret."""

    def encode(part: bytes) -> str:
        return base64.urlsafe_b64encode(part).rstrip(b"=").decode()

    public = provider.keys["first"][1].public_key()
    secret = public.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)
    header = {"alg": "HS256", "typ": "JWT", "kid": "first"}
    text = ".".join(encode(json.dumps(part).encode()) for part in (header, claims))
    return f"{text}.{encode(hmac.digest(secret, text.encode(), hashlib.sha256))}"


def test_a_user_with_any_name_can_be_locked_out(node: Node, provider: Provider) -> None:
    auth = bearer(provider.token("f:12:Jörg L", groups=["authors"]))
    assert run_query(node, CURRENT_USER, auth) == ["f:12:Jörg L"]
    run_query(node, "CREATE USER `f:12:Jörg L` SET PASSWORD 'never used' SET STATUS SUSPENDED")
    assert rejection_code(node, auth) == "Unauthorized"


def test_invalid_tokens_are_rejected(node: Node, provider: Provider) -> None:
    admins = {"groups": ["db admins"]}
    good = provider.token("mallory", **admins)
    assert run_query(node, CURRENT_USER, bearer(good)) == ["mallory"]
    header, body, signature = good.split(".")
    unsigned = base64.urlsafe_b64encode(b'{"alg": "none"}').rstrip(b"=").decode()
    other_provider = Provider("RS256")
    other_provider.make_key("unknown")
    for name, token in {
        "of another provider": other_provider.token("mallory", **admins),
        "with an unknown key": other_provider.token("mallory", key="unknown", **admins),
        "signed with the public key": signed_as_secret(
            provider, provider.claims("neo4j", **admins)
        ),
        "without a signature": f"{unsigned}.{body}.",
        "with a wrong signature": f"{header}.{body}.{signature[::-1]}",
        "with another body": f"{header}.{provider.token('neo4j').split('.')[1]}.{signature}",
        "without parts": "token",
        "empty": "",
        "long": "x" * 34_000,
    }.items():
        assert rejection_code(node, bearer(token)) == "Unauthorized", name
    cases = {
        "issuer does not match": provider.token("mallory", iss="https://evil.example/", **admins),
        "`iss` is not a string": provider.token("mallory", iss=["another", ISSUER], **admins),
        "audience does not match": provider.token("mallory", aud="another service", **admins),
        "no claim `aud`": provider.token("mallory", aud=None, **admins),
        "no claim `exp`": provider.token("mallory", exp=None, **admins),
        "not valid yet": provider.token("mallory", nbf=int(time.time()) + 600, **admins),
        "not a valid user name": provider.token("", **admins),
    }
    for reason, token in cases.items():
        assert rejection_code(node, bearer(token)) == "Unauthorized", reason
        assert reason in audit(node)[-1]["detail"], "the provider has signed it, so it is logged"
    assert rejection_code(node, bearer(provider.token("mallory", -1, **admins))) == "TokenExpired"
    assert good.split(".")[2] not in (node.directory / "audit.jsonl").read_text("utf-8")


def test_http_accepts_tokens(node: Node, provider: Provider) -> None:
    def code(token: str) -> int:
        connection = http.client.HTTPConnection(node.http, timeout=10)
        try:
            connection.request("GET", "/status", headers={"Authorization": f"Bearer {token}"})
            return connection.getresponse().status
        finally:
            connection.close()

    assert code(provider.token("olga", groups=["db admins"])) == 200
    assert code(provider.token("olga", groups=["analysts"])) == 403
    assert code(provider.token("olga", -1, groups=["db admins"])) == 401


def test_no_open_transaction_keeps_an_expired_token_alive(node: Node, provider: Provider) -> None:
    auth = bearer(provider.token("tim", 3, groups=["authors"]))
    with (
        neo4j.GraphDatabase.driver(node.bolt_uri, auth=auth) as client,
        client.session() as session,
    ):
        transaction = session.begin_transaction()
        transaction.run("CREATE (:InTime)").consume()
        with client.session() as other:
            empty = other.begin_transaction()
            wait_until("the token to expire", lambda: not client.verify_authentication(auth))
            with pytest.raises(TokenExpired):
                empty.run(CURRENT_USER).consume()
        with pytest.raises(TokenExpired):
            transaction.commit()
        for _ in range(2):
            with pytest.raises(TokenExpired):
                session.run(CURRENT_USER).consume()
        with pytest.raises(TokenExpired):
            session.begin_transaction().run(CURRENT_USER).consume()
    assert run_query(node, "MATCH (n:InTime) RETURN count(n)") == [0]


def test_drivers_renew_tokens_by_themselves(node: Node, provider: Provider) -> None:
    issued = []

    def issue() -> ExpiringAuth:
        issued.append(provider.token("ivy", 2, groups=["authors"]))
        return ExpiringAuth(bearer(issued[-1]))

    manager = AuthManagers.bearer(issue)
    with (
        neo4j.GraphDatabase.driver(node.bolt_uri, auth=manager) as client,
        client.session() as session,
    ):

        def write() -> bool:
            session.execute_write(lambda transaction: transaction.run("CREATE (:Ivy)").consume())
            return len(issued) > 2

        wait_until("the third token", write)


def test_new_keys_in_the_file_are_loaded(tmp_path: Path) -> None:
    provider, keys_file = Provider(), tmp_path / "keys.json"
    keys_file.write_text(provider.key_set(), "utf-8")
    old = bearer(provider.token("zoe", groups=["analysts"]))
    with with_tokens(1, tmp_path, keys_file=str(keys_file)) as cluster:
        node = cluster.nodes[0]
        assert run_query(node, CURRENT_USER, old) == ["zoe"]
        keys_file.write_text("half a fi", "utf-8")
        wait_until("the warning", lambda: "could not refresh token signing keys" in node.log_text())
        assert run_query(node, CURRENT_USER, old) == ["zoe"], "the old keys stay in use"
        provider.keys.clear()
        provider.make_key("second")
        keys_file.write_text(provider.key_set(), "utf-8")
        new = bearer(provider.token("zoe", key="second", groups=["analysts"]))
        wait_until("the new key", lambda: accepts(node, new))
        assert not accepts(node, old)


def test_keys_are_fetched_from_the_configured_url(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    provider, ca = Provider(), trustme.CA()
    ca.cert_pem.write_to_path(str(tmp_path / "ca.pem"))
    # Where the node's TLS looks for the machine's certificates.
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.pem"))
    with web(tls_context(ca, "127.0.0.1")) as server:
        with with_tokens(1, tmp_path, keys_url=server.url("/keys")) as cluster:
            node = cluster.nodes[0]
            auth = bearer(provider.token("zoe", groups=["analysts"]))
            assert rejection_code(node, auth) == "AuthProviderFailed"
            server.pages["/keys"] = provider.key_set().encode()
            wait_until("the keys", lambda: accepts(node, auth), 30)
            provider.make_key("second")
            server.pages["/keys"] = provider.key_set().encode()
            new = bearer(provider.token("zoe", key="second", groups=["analysts"]))
            wait_until("the new key", lambda: accepts(node, new), 30)
            fetches, started = len(server.paths), time.monotonic()
            provider.make_key("never published")
            invalid = bearer(provider.token("zoe", key="never published", groups=["analysts"]))
            assert not any(accepts(node, invalid) for _ in range(20))
            maximum = 1 + (time.monotonic() - started) / 5
            assert len(server.paths) - fetches <= maximum, (
                "unauthenticated clients cannot trigger frequent key fetches"
            )
            assert run_query(node, CURRENT_USER, auth) == ["zoe"]
        assert set(server.paths) == {"/keys"}


def test_token_roles_apply_on_every_node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SAMYAMA_PASSWORD", PASSWORD)
    provider, keys_file = Provider(), tmp_path / "keys.json"
    keys_file.write_text(provider.key_set(), "utf-8")
    with with_tokens(3, tmp_path, keys_file=str(keys_file)) as cluster:
        leader, follower = cluster.leader(), cluster.followers()[0]
        author = bearer(provider.token("zoe", groups=["authors"]))
        run_query(follower, "CREATE (:Written {by: 'zoe'})", author)
        with (
            neo4j.GraphDatabase.driver(follower.bolt_uri, auth=author) as client,
            client.session() as session,
            session.begin_transaction() as transaction,
        ):
            transaction.run("MATCH (n:Written) SET n.at = 1").consume()
            assert transaction.run(ROLES).value() == [["publisher", "reader", "PUBLIC"]]
            usernames = "SHOW TRANSACTIONS YIELD username RETURN username"
            assert "zoe" in run_query(leader, usernames), "the leader knows the user"
        reader = bearer(provider.token("zoe", groups=["analysts"]))
        assert rejection_code(follower, reader, "CREATE (:Written)") == "Forbidden"
        assert run_query(follower, "MATCH (n:Written) RETURN n.by", reader) == ["zoe"]
        # An administrator by token alone, whom the database does not know.
        admin = bearer(provider.token("olga", groups=["db admins"]))
        run_query(follower, "CREATE USER ada SET PASSWORD 'on one node' CHANGE NOT REQUIRED", admin)
        events = audit(cluster.leader(database="system"))
        (created,) = [event for event in events if "CREATE USER ada" in event["detail"]]
        assert (created["event"], created["user"]) == ("accounts_changed", "olga")
        with (
            neo4j.GraphDatabase.driver(follower.bolt_uri, auth=admin) as client,
            client.session(impersonated_user="ada") as session,
        ):
            assert session.run(CURRENT_USER).value() == ["ada"]
            with pytest.raises(Forbidden):
                session.run("CREATE (:Written)").consume()
        # Only members may assert another user's identity.
        claimed = {
            "scheme": "samyama-forwarded-external",
            "principal": "neo4j",
            "credentials": '["admin"]',
        }
        with pytest.raises(BoltFailure, match="samyama-forwarded-external"):
            BoltConnection(follower.bolt, auth=claimed)


def test_tokens_are_rejected_without_an_identity_provider(tmp_path: Path) -> None:
    settings = {"security": {"authentication": "on"}}
    token = bearer(Provider().token("neo4j"))
    with Cluster(1, settings=settings, directory=tmp_path) as cluster:
        assert rejection_code(cluster.nodes[0], token) == "Unauthorized"

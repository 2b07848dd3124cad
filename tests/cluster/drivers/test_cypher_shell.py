"""Neo4j's own shell, unchanged, with users, passwords and TLS. Runs in ``make long NAME=drivers``."""

import os
import random
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.cluster.drivers.installed import cypher_shell
from tests.cluster.drivers.scripts import fetch_or_skip
from tests.embedded.shell.terminal import Terminal
from tests.support.command import samyama_command

from samyama.testing.node import Node
from samyama.testing.reaper import Reaper

pytestmark = [pytest.mark.cluster, pytest.mark.long]

PASSWORD, SECOND = "the first password", "the second password"
ONE = "RETURN 1 AS one;"
START_TIMEOUT_S = 60


class Shell:
    """Runs ``cypher-shell`` against one node. With ``trust_store``, Java trusts the node's CA."""

    def __init__(self, command: list[str], node: Node, trust_store: Path) -> None:
        self._command, self._address, self._trust_store = command, node.bolt, trust_store

    def arguments(self, scheme: str, user: str, password: str) -> list[str]:
        address = f"{scheme}://{self._address}"
        return [*self._command, "-a", address, "-u", user, "-p", password]

    def environment(self, *, trust_ca: bool = True) -> dict[str, str]:
        store = {"trustStore": self._trust_store, "trustStorePassword": "changeit"}
        options = " ".join(f"-Djavax.net.ssl.{key}={value}" for key, value in store.items())
        java = {"JAVA_TOOL_OPTIONS": options} if trust_ca else {}
        return {**os.environ, **java, "TERM": "dumb"}

    def run(
        self,
        query: str,
        user: str = "neo4j",
        password: str = PASSWORD,
        *,
        scheme: str = "neo4j+s",
        trust_ca: bool = True,
    ) -> tuple[int, str]:
        """Returns the exit code, and what was printed."""
        result = subprocess.run(
            [*self.arguments(scheme, user, password), "--format", "plain", query],
            env=self.environment(trust_ca=trust_ca),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=START_TIMEOUT_S,
            check=False,
        )
        errors = [line for line in result.stderr.splitlines() if "JAVA_TOOL_OPTIONS" not in line]
        return result.returncode, result.stdout + "\n".join(errors)


@pytest.fixture(scope="module")
def shell(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shell]:
    """The node is one that ``samyama cluster create`` has configured: with TLS, and with authentication."""
    command = fetch_or_skip(cypher_shell)
    directory = tmp_path_factory.mktemp("shell") / "people"
    first, second = random.SystemRandom().sample(range(1, 255), 2)
    host = f"127.{first}.{second}.1"
    created = samyama_command("cluster", "create", str(directory), "--nodes", host)
    assert created.returncode == 0, created.stderr
    trust_store = directory / "trust.p12"
    certificate = ("-alias", "people", "-file", str(directory / "ca.pem"))
    store = ("-keystore", str(trust_store), "-storepass", "changeit")
    subprocess.run(["keytool", "-importcert", "-noprompt", *certificate, *store], check=True)

    reaper = Reaper()
    addresses = (f"{host}:{port}" for port in (7687, 7688, 7474))
    node = Node(1, directory / "node-1", *addresses, reaper=reaper)
    node.requires_tls = node.bootstraps = True
    node.environment |= {
        "SAMYAMA_SECURITY__AUTHENTICATION": "on",
        "SAMYAMA_INITIAL_PASSWORD": PASSWORD,
    }
    with pytest.MonkeyPatch.context() as patched:
        patched.setenv("SSL_CERT_FILE", str(directory / "ca.pem"))
        node.start()
        try:
            node.wait_ready()
            yield Shell(command, node, trust_store)
        finally:
            node.kill()
            reaper.close()


def test_encryption_is_needed_and_certificates_are_checked(shell: Shell) -> None:
    for scheme in ("neo4j+s", "bolt+s", "neo4j+ssc", "bolt+ssc"):
        assert shell.run(ONE, scheme=scheme) == (0, "one\n1\n"), scheme
    code, output = shell.run(ONE, trust_ca=False)
    assert (code, "Failed to establish secured connection" in output) == (1, True), output
    assert shell.run(ONE, scheme="bolt")[0] == 1


def test_wrong_passwords_are_rejected(shell: Shell) -> None:
    for user, password in (("neo4j", "wrong"), ("nobody", PASSWORD)):
        code, output = shell.run(ONE, user, password)
        assert (code, "the password is wrong" in output) == (1, True), output


def test_an_initial_password_is_changed_at_the_prompt(shell: Shell) -> None:
    assert shell.run(f"CREATE USER ada SET PASSWORD '{PASSWORD}';") == (0, "")
    assert shell.run(ONE, "ada")[0] == 1, "it has to be changed"
    with Terminal(shell.arguments("neo4j+s", "ada", PASSWORD), shell.environment()) as terminal:
        for prompt in ("new password:", "confirm password:"):
            terminal.expect(prompt, START_TIMEOUT_S)
            terminal.type(f"{SECOND}\n")
        terminal.expect("ada@neo4j>")
        terminal.type(":exit\n")
        assert terminal.wait() == 0
    assert shell.run(ONE, "ada", SECOND) == (0, "one\n1\n")
    assert shell.run(ONE, "ada", PASSWORD)[0] == 1

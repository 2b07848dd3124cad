"""Messages and exit codes of ``samyama config``, and of ``samyama server`` startup errors."""

import json
import re
import socket
import subprocess
import sys
from pathlib import Path

import click
import pytest
from click.testing import CliRunner
from tests.support.command import samyama_command
from tests.support.paths import ROOT
from tools.reference.cli import walk

from samyama._base.exit_codes import MEANINGS, Exit
from samyama._cli import main


def samyama(
    *arguments: str, cwd: Path | None = None, **variables: str
) -> subprocess.CompletedProcess[str]:
    return samyama_command(*arguments, cwd=cwd, timeout_s=60, **variables)


def test_show_reports_origins(tmp_path: Path) -> None:
    (tmp_path / "samyama.toml").write_text("[log]\nlevel = 'debug'\n")
    output = samyama("config", "show", "--origin", cwd=tmp_path, SAMYAMA_NODE__ID="4").stdout
    assert re.search(r'^log\.level = "debug" +# samyama\.toml$', output, re.MULTILINE)
    assert re.search(r"^node\.id = 4 +# SAMYAMA_NODE__ID$", output, re.MULTILINE)
    assert re.search(r"^storage\.fsync = true +# default$", output, re.MULTILINE)
    document = json.loads(samyama("config", "show", "--json", "--origin", cwd=tmp_path).stdout)
    assert document["log"]["level"] == {"value": "debug", "origin": "samyama.toml"}
    assert json.loads(samyama("config", "show", "--json", cwd=tmp_path).stdout)["node"]["id"] == 1


def test_check_accepts_warns_and_rejects(tmp_path: Path) -> None:
    good = samyama("config", "check", cwd=tmp_path)
    assert (good.returncode, good.stdout.splitlines()[-1]) == (0, "accepted: defaults only")
    assert "standalone node" in good.stdout
    risky = samyama("config", "check", cwd=tmp_path, SAMYAMA_STORAGE__FSYNC="false")
    assert "storage.fsync is off" in risky.stdout
    invalid = samyama("config", "check", cwd=tmp_path, SAMYAMA_NODE__ID="x")
    assert invalid.returncode == 2
    assert "node.id: Expected `int`, got `str` (set by SAMYAMA_NODE__ID)" in invalid.stderr


def test_check_rejects_what_the_server_would_reject(tmp_path: Path) -> None:
    file = tmp_path / "procedures.toml"
    checked = samyama("config", "check", cwd=tmp_path, SAMYAMA_PROCEDURES__FILE=str(file))
    assert checked.returncode == 2
    assert f"procedures.file: {file}: cannot be read" in checked.stderr


def test_check_warns_of_unreachable_addresses(tmp_path: Path) -> None:
    wildcard = {
        "SAMYAMA_LISTEN__INSECURE": "true",
        "SAMYAMA_LISTEN__BOLT": "0.0.0.0:7687",
        "SAMYAMA_CLUSTER__JOIN": '["h:7474"]',
    }
    checked = samyama("config", "check", cwd=tmp_path, **wildcard)
    assert "advertise.bolt: 0.0.0.0:7687 is a wildcard" in checked.stdout
    fixed = samyama("config", "check", cwd=tmp_path, SAMYAMA_ADVERTISE__BOLT="h:7687", **wildcard)
    assert "advertise.bolt" not in fixed.stdout
    assert "standalone node" not in checked.stdout
    standalone = samyama(
        "config", "check", cwd=tmp_path, **wildcard | {"SAMYAMA_CLUSTER__JOIN": "[]"}
    )
    assert "advertise.bolt" not in standalone.stdout, "clients get the address they connected to"


def ports() -> list[str]:
    return ["--bolt", "127.0.0.1:0", "--peer", "127.0.0.1:0", "--http", "127.0.0.1:0"]


@pytest.mark.parametrize("listener", ["bolt", "peer", "http"])
def test_a_port_in_use_is_named_with_its_setting(tmp_path: Path, listener: str) -> None:
    with socket.socket() as occupied:
        occupied.bind(("127.0.0.1", 0))
        occupied.listen()
        address = f"127.0.0.1:{occupied.getsockname()[1]}"
        data = str(tmp_path / "data")
        # A standalone node opens its peer port only if it is configured for peers.
        others = {"SAMYAMA_CLUSTER__ALLOW_UNAUTHENTICATED_PEERS": "true"}
        result = samyama("server", "--data", data, *ports(), f"--{listener}", address, **others)
    assert result.returncode == Exit.REJECTED
    assert f"listen.{listener} = {address}: cannot listen: Address already in use" in result.stderr
    assert "Traceback" not in result.stderr


def test_an_invalid_directory_is_reported(tmp_path: Path) -> None:
    obstacle = tmp_path / "file"
    obstacle.write_text("not a directory")
    result = samyama("server", "--data", str(obstacle), *ports())
    assert result.returncode == Exit.REJECTED
    assert f"samyama server: {obstacle}: the path exists but is not a directory" in result.stderr


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--member", "one,peer=x"], "expected ID,peer=HOST:PORT"),
        (["--member", "1,peer=127.0.0.1:1,bolt=127.0.0.1:2,web=x"], "cluster.members"),
        (["--id", "2", "--member", "1,peer=127.0.0.1:1,bolt=127.0.0.1:2"], "node's id 2"),
        (["--bolt", "0.0.0.0:7687"], "listen.insecure"),
        (["--config", "nowhere.toml"], "nowhere.toml: cannot be read"),
    ],
)
def test_an_invalid_command_line_is_rejected(
    tmp_path: Path, arguments: list[str], message: str
) -> None:
    result = samyama("server", *arguments, cwd=tmp_path)
    assert result.returncode == Exit.USAGE
    assert message in result.stderr
    assert "Traceback" not in result.stderr


def test_exit_codes_match_the_reference() -> None:
    assert set(MEANINGS) == set(Exit)
    page = (ROOT / "docs/reference/cli.md").read_text("utf-8")
    for code, description in MEANINGS.items():
        assert f"| {code.value} | {description} |" in page


def test_an_unexpected_exception_is_reported_as_a_bug(tmp_path: Path) -> None:
    code = (
        "import sys; sys.argv = ['samyama', 'config', 'show']\n"
        "import samyama._cli.config_command as c\n"
        "def broken(*_): raise RuntimeError('broken')\n"
        "c.load = broken\n"
        "from samyama._cli import main; main()\n"
    )
    result = subprocess.run(
        [sys.executable, "-c", code], capture_output=True, text=True, cwd=tmp_path
    )
    assert result.returncode == Exit.BUG
    assert "this is a bug" in result.stderr


def test_help_is_grouped_and_truncates_no_description() -> None:
    def help_of(*path: str) -> str:
        return CliRunner().invoke(main, [*path, "--help"], terminal_width=78).output

    assert "Back up and restore:\n  backup " in help_of()
    for path, _ in walk():
        for depth in range(1, len(path)):
            summary = help_of(*path[1 : depth + 1]).split("\n\n")[1].strip()
            assert summary in help_of(*path[1:depth]), path


def test_options_are_described_and_named_consistently() -> None:
    synonyms = {"--timeout", "--wait", "--seconds", "--into", "--output", "--parameter", "--db"}
    is_flag: dict[str, bool] = {}
    for path, command in walk():
        for option in (param for param in command.params if isinstance(param, click.Option)):
            name = option.opts[-1]
            assert option.help, (path, name)
            assert name not in synonyms, path
            assert is_flag.setdefault(name, option.is_flag) == option.is_flag, (path, name)


def test_every_command_shows_an_example() -> None:
    for path, command in walk():
        assert "Example" in (command.help or ""), f"{' '.join(path)} --help shows none"


@pytest.mark.parametrize("command", ["show", "graph"])
def test_a_directory_without_a_log_is_reported(tmp_path: Path, command: str) -> None:
    result = samyama("log", command, str(tmp_path))
    assert result.returncode == Exit.USAGE
    assert f"{tmp_path}: no log found" in result.stderr
    assert "Traceback" not in result.stderr

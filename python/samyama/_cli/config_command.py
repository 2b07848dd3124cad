"""``samyama config``: checks the configuration, and shows the values in force and their origins."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import click
import msgspec

from samyama._base.exit_codes import Exit
from samyama._cli.output import echo
from samyama._engine.config import ConfigError, Loaded, load
from samyama._engine.config.schema import Settings
from samyama._engine.procedures.own import OwnProcedures

__all__ = ["command"]

#: Hosts on which a listener accepts connections at every address, but which no other machine can
#: dial.
EVERY_ADDRESS = ("0.0.0.0", "[::]", "::", "")


@click.group()
def command() -> None:
    """Check or show the configuration."""


_config_option = click.option(
    "--config",
    "config_file",
    type=click.Path(path_type=Path),
    help="A TOML file (default: samyama.toml, if there is one).",
)


def _load(config_file: Path | None) -> Loaded:
    """Load the configuration. If it is wrong, print why and exit."""
    try:
        return load(config_file)
    except ConfigError as error:
        echo(f"samyama config: {error}", err=True)
        sys.exit(Exit.WRONG_USE)


@command.command()
@_config_option
def check(config_file: Path | None) -> None:
    """Check whether a node would start with this configuration, and print warnings.

    The file, the environment and the procedures are read as the server reads them. Ports
    and directories are not tested. Exit code 0: the configuration is accepted. 2: it is not.

    \b
    Example: samyama config check --config /etc/samyama.toml
    """
    loaded = _load(config_file)
    try:
        OwnProcedures(loaded.settings).close()
    except ValueError as error:
        echo(f"samyama config: {error}", err=True)
        sys.exit(Exit.WRONG_USE)
    for warning in _warnings(loaded.settings):
        echo(f"warning: {warning}")
    origins = sorted({o for o in loaded.origins.values() if o != "default"})
    echo(f"accepted: {', '.join(origins) or 'defaults only'}")


def _warnings(settings: Settings) -> Iterator[str]:
    if not settings.storage.fsync:
        yield "storage.fsync is off: a power cut loses acknowledged writes"
    if settings.listen.insecure:
        yield (
            "listen.insecure: passwords and data may travel unencrypted, or clients may need no password"
        )
    if settings.security.authentication == "off":
        yield (
            "security.authentication is off: whoever reaches the ports can read and change everything"
        )
    cluster = settings.cluster
    if cluster.unproven_peers_allowed:
        yield (
            "cluster.unproven_peers_allowed: nodes without the cluster's secret are heard;"
            " set it to false as soon as all members have the secret"
        )
    if len(cluster.members) <= 1 and not cluster.join and not cluster.id:
        yield "a node alone: what is on its disk is on no other"
    if not cluster.members:
        # A node that is alone names the address by which the client came.
        for kind in ("bolt", "peer", "http") if cluster.join or cluster.id else ("peer", "http"):
            address = getattr(settings.advertise, kind) or getattr(settings.listen, kind)
            if address.rpartition(":")[0] in EVERY_ADDRESS:
                yield (
                    f"advertise.{kind}: others are told to dial {address}, which is every address of their own machine;"
                    " set it to what they reach this one by"
                )
    if settings.log.slow_query_parameters:
        yield "log.slow_query_parameters: values of your users stand in the log"


@command.command()
@_config_option
@click.option("--origin", is_flag=True, help="Say for each value where it was set.")
@click.option("--json", "as_json", is_flag=True, help="One JSON object.")
def show(config_file: Path | None, origin: bool, as_json: bool) -> None:
    """Show every key with its value.

    \b
    Example: samyama config show --origin
    """
    loaded = _load(config_file)
    sections: dict[str, dict[str, Any]] = msgspec.to_builtins(loaded.settings)
    if as_json:
        document: object = sections
        if origin:
            document = {
                section: {
                    key: {"value": value, "origin": loaded.origins[f"{section}.{key}"]}
                    for key, value in values.items()
                }
                for section, values in sections.items()
            }
        echo(msgspec.json.format(msgspec.json.encode(document), indent=2).decode())
        return
    for section, values in sections.items():
        for key, value in values.items():
            text = f"{section}.{key} = {msgspec.json.encode(value).decode()}"
            echo(f"{text:<60} # {loaded.origins[f'{section}.{key}']}" if origin else text)

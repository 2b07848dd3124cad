"""``samyama config``: validates and shows the effective configuration."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import click
import msgspec

from samyama._cli.output import echo, echo_json, json_option
from samyama._engine.config import ConfigError, load
from samyama._engine.config.schema import Settings
from samyama._engine.procedures.user_procedures import UserProcedures

__all__ = ["command", "config_option"]

WILDCARD_HOSTS = ("0.0.0.0", "[::]", "::", "")


@click.group()
def command() -> None:
    """Check or show the configuration."""


config_option = click.option(
    "--config",
    "config_file",
    type=click.Path(path_type=Path),
    help="Configuration file (default: samyama.toml, if present).",
)


@command.command()
@config_option
def check(config_file: Path | None) -> None:
    """Validate the configuration and print warnings.

    Reads the file, environment and procedures as the server does, but does not test ports or directories.
    Exits with 2 if the configuration is invalid.

    \b
    Example: samyama config check --config /etc/samyama.toml
    """
    loaded = load(config_file)
    try:
        UserProcedures(loaded.settings).close()
    except ValueError as error:
        raise ConfigError(str(error)) from None
    for warning in _warnings(loaded.settings):
        echo(f"warning: {warning}")
    origins = sorted({o for o in loaded.origins.values() if o != "default"})
    echo(f"accepted: {', '.join(origins) or 'defaults only'}")


def _warnings(settings: Settings) -> Iterator[str]:
    if not settings.storage.fsync:
        yield "storage.fsync is off: a power failure loses acknowledged writes"
    if settings.listen.insecure:
        yield (
            "listen.insecure: passwords and data may travel unencrypted, or clients may need no password"
        )
    if settings.security.authentication == "off":
        yield (
            "security.authentication is off: anyone who can reach the ports can read and change everything"
        )
    cluster = settings.cluster
    if cluster.allow_unauthenticated_peers:
        yield (
            "cluster.allow_unauthenticated_peers: nodes without the cluster's secret are accepted;"
            " set it to false as soon as all members have the secret"
        )
    if len(cluster.members) <= 1 and not cluster.join and not cluster.id:
        yield "standalone node: its data is not replicated"
    if not cluster.members:
        # A standalone node advertises the Bolt address that the client connected to.
        for kind in ("bolt", "peer", "http") if cluster.join or cluster.id else ("peer", "http"):
            address = getattr(settings.advertise, kind) or getattr(settings.listen, kind)
            if address.rpartition(":")[0] in WILDCARD_HOSTS:
                yield (
                    f"advertise.{kind}: {address} is a wildcard address;"
                    " set it to an address that other machines can reach"
                )
    if settings.log.slow_query_parameters:
        yield "log.slow_query_parameters: user data is written to the log"


@command.command()
@config_option
@click.option("--origin", is_flag=True, help="Show where each value was set.")
@json_option
def show(config_file: Path | None, origin: bool, as_json: bool) -> None:
    """Show the effective value of every setting.

    \b
    Example: samyama config show --origin
    """
    loaded = load(config_file)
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
        echo_json(document)
        return
    for section, values in sections.items():
        for key, value in values.items():
            text = f"{section}.{key} = {msgspec.json.encode(value).decode()}"
            echo(f"{text:<60} # {loaded.origins[f'{section}.{key}']}" if origin else text)

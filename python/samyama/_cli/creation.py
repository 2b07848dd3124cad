"""``samyama cluster create`` and ``renew``: make the certificates, the secret and the configuration of a cluster."""

from __future__ import annotations

from pathlib import Path

import click

from samyama._cli.output import echo

__all__ = ["create", "renew"]

_directory = click.argument("directory", type=click.Path(path_type=Path))
_days = click.option(
    "--days",
    type=click.IntRange(1, 3650),
    default=365,
    show_default=True,
    help="How long the certificates are valid.",
)


@click.command()
@_directory
@click.option(
    "--nodes", required=True, metavar="HOST,...", help="The nodes: names or IP addresses."
)
@_days
def create(directory: Path, nodes: str, days: int) -> None:
    """Create DIRECTORY with everything that the nodes of a new cluster need.

    This is a directory for each node, with its configuration, its certificate and the secret of the
    cluster. Copy each one to its machine. Everything is readable by you alone. Nothing is started.
    Exit code 0: the directory is complete. 4: nothing was made, and the reason is printed.

    \b
    Example: samyama cluster create ./people --nodes db1.example.org,db2.example.org,db3.example.org
    """
    from samyama._ops.cluster.creation import create_cluster

    hosts = [host.strip() for host in nodes.split(",")]
    made = create_cluster(directory, hosts, days)
    echo(f"{directory} is complete. Copy each directory to its machine, and start the node in it:")
    for node, host in zip(made, hosts, strict=True):
        echo(f"  {node} to {host}, there: cd {node.name} && samyama server")
    echo(f"Clients need {directory}/authority.pem:")
    echo(f"  samyama shell --ca {directory}/authority.pem neo4j+s://{hosts[0]}")
    echo(
        f"Keep {directory}/authority.key off the nodes: `samyama cluster renew {directory}` signs new certificates with"
        " it."
    )


@click.command()
@_directory
@_days
def renew(directory: Path, days: int) -> None:
    """Make new certificates for the nodes in DIRECTORY, which `samyama cluster create` has made.

    The authority stays the same, so clients notice nothing. Copy the new files to the running
    nodes, which use them within seconds, without a restart. Exit code 0: all are made. 4: none was
    made, and the reason is printed.

    \b
    Example: samyama cluster renew ./people
    """
    from samyama._ops.cluster.creation import CERTIFICATE, KEY, renew_certificates

    renewed = renew_certificates(directory, days)
    echo(f"New certificates for {days} days. Copy them over the old ones:")
    for node, host in renewed:
        echo(f"  {node}/{CERTIFICATE} and {node}/{KEY} to {host}")

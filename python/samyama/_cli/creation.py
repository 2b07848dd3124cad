"""``samyama cluster create`` and ``renew``."""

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
    "--nodes", required=True, metavar="HOST,...", help="Host names or IP addresses of the nodes."
)
@_days
def create(directory: Path, nodes: str, days: int) -> None:
    """Generate configuration and certificates for a cluster.

    DIRECTORY gets one subdirectory per node, with its configuration, certificate and the cluster secret. Copy
    each to its machine. No node is started.

    \b
    Example: samyama cluster create ./people --nodes db1.example.org,db2.example.org,db3.example.org
    """
    from samyama._ops.cluster.creation import create_cluster

    hosts = [host.strip() for host in nodes.split(",")]
    created = create_cluster(directory, hosts, days)
    echo(f"Created {directory}. Copy each directory to its machine, and start the node in it:")
    for node, host in zip(created, hosts, strict=True):
        echo(f"  {node} to {host}, then: cd {node.name} && samyama server")
    echo(f"Clients need {directory}/ca.pem:")
    echo(f"  samyama shell --ca {directory}/ca.pem neo4j+s://{hosts[0]}")
    echo(
        f"Keep {directory}/ca.key off the nodes: `samyama cluster renew {directory}` signs new certificates with"
        " it."
    )


@click.command()
@_directory
@_days
def renew(directory: Path, days: int) -> None:
    """Renew the nodes' TLS certificates.

    DIRECTORY comes from `cluster create`. The CA is unchanged. Copy the new files to the nodes, which reload
    them without a restart.

    \b
    Example: samyama cluster renew ./people
    """
    from samyama._ops.cluster.creation import CERTIFICATE, KEY, renew_certificates

    renewed = renew_certificates(directory, days)
    echo(f"New certificates for {days} days. Copy them over the old ones:")
    for node, host in renewed:
        echo(f"  {node}/{CERTIFICATE} and {node}/{KEY} to {host}")

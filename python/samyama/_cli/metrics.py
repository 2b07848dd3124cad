"""``samyama metrics``: prints alert rules, a dashboard, and the reference of all metrics."""

import click

from samyama._cli.output import echo

__all__ = ["command"]


@click.group()
def command() -> None:
    """Print Prometheus and Grafana configuration."""


@command.command()
def alerts() -> None:
    """Print alert rules for Prometheus, as YAML.

    \b
    Example: samyama metrics alerts > samyama-alerts.yml
    """
    from samyama._engine.observability.alert_rules import render_rules

    echo(render_rules(), nl=False)


@command.command()
def dashboard() -> None:
    """Print a dashboard for Grafana, as JSON.

    \b
    Example: samyama metrics dashboard > samyama-dashboard.json
    """
    from samyama._engine.observability.dashboard import render_dashboard

    echo(render_dashboard(), nl=False)


@command.command()
def reference() -> None:
    """Print the metrics reference as Markdown.

    \b
    Example: samyama metrics reference | less
    """
    from samyama._engine.observability.reference import render

    echo(render(), nl=False)

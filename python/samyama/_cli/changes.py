"""``samyama changes``."""

import json
import logging
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

import click

from samyama._base import codes
from samyama._base.database_names import DEFAULT_DATABASE
from samyama._cli.connection import (
    connect,
    server_options,
    usage_errors,
)
from samyama._cli.output import EchoHandler
from samyama.changes import ChangeFeed
from samyama.changes.kafka import KafkaSink
from samyama.changes.lines import LinesSink
from samyama.errors import Rejected, SamyamaError

__all__ = ["command"]

_LOST_POSITION = (codes.CDC_SCAN_FAILURE, codes.CDC_INVALID_IDENTIFIER)


def _selectors(
    _: click.Context, __: click.Parameter, texts: tuple[str, ...]
) -> list[dict[str, Any]]:
    with suppress(ValueError):
        if all(isinstance(selector, dict) for selector in map(json.loads, texts)):
            return [json.loads(text) for text in texts]
    raise click.BadParameter(
        'expected a JSON object, such as {"select": "n", "labels": ["Person"]}'
    )


def _options(_: click.Context, __: click.Parameter, file: Path | None) -> dict[str, str]:
    lines = [line.strip() for line in file.read_text("utf-8").splitlines()] if file else []
    pairs = [line.partition("=") for line in lines if line and not line.startswith("#")]
    if not all(equals for _, equals, _ in pairs):
        raise click.BadParameter("expected KEY=VALUE on each line")
    return {key.strip(): value.strip() for key, _, value in pairs}


@click.command()
@server_options
@click.option("--database", default=DEFAULT_DATABASE, show_default=True, help="Database name.")
@click.option(
    "--from",
    "start",
    default="now",
    show_default=True,
    help="Where to start without a stored position: now, earliest, a change id, or snapshot (existing data first).",
)
@click.option(
    "--select",
    "selectors",
    multiple=True,
    callback=_selectors,
    help="A db.cdc.query selector, as JSON. Repeatable.",
)
@click.option("--once", is_flag=True, help="Exit after catching up.")
@click.option(
    "--position-file",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Save the position here after each batch, and resume from it.",
)
@click.option(
    "--kafka",
    "brokers",
    metavar="HOST:PORT",
    help="Write to Kafka instead, which also stores the position.",
)
@click.option("--topic", help="Kafka topic (default: samyama.DATABASE).")
@click.option(
    "--kafka-config",
    "options",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    callback=_options,
    help="File of librdkafka settings, one KEY=VALUE per line.",
)
def command(
    uri: str | None,
    database: str,
    start: str,
    selectors: list[dict[str, Any]],
    once: bool,
    position_file: Path | None,
    brokers: str | None,
    topic: str | None,
    options: dict[str, str],
) -> None:
    """Stream changes (CDC) to stdout or Kafka.

    Prints JSON Lines, or writes Debezium events to Kafka. The database needs the option txLogEnrichment. With
    neo4j://, the stream survives a failover. Exits with 4 if CDC is off or the position is no longer
    retained.

    \b
    Examples:
      samyama changes --database films --position-file films.position
      samyama changes neo4j://127.0.0.1:7687 --database films --from snapshot --kafka 127.0.0.1:9092
    """
    if (brokers is None and (topic or options)) or (brokers and position_file):
        raise click.UsageError(
            "--topic and --kafka-config need --kafka, and --position-file cannot be combined with it"
        )
    if sys.stdout is None:
        raise click.UsageError("standard output is closed")
    logging.getLogger("samyama").addHandler(EchoHandler())
    with suppress(KeyboardInterrupt, BrokenPipeError):
        sink: KafkaSink | LinesSink = LinesSink(sys.stdout.buffer, position_file)
        with usage_errors():
            source = connect(uri)
            if brokers is not None:
                sink = KafkaSink(
                    options | {"bootstrap.servers": brokers},
                    topic or f"samyama.{database}",
                    database,
                )
            stored = sink.stored_position()
            is_named = start in ("now", "earliest", "snapshot")
            if stored is None and is_named and isinstance(sink, KafkaSink) and sink.was_used():
                raise Rejected(
                    "the topic was used before, but its position is gone, so changes could be skipped. Pass"
                    " the id of its last change to --from, or use a new --topic. The topic of the position"
                    " needs cleanup.policy=compact"
                )
            feed = ChangeFeed(
                source,
                database=database,
                after=start if stored is None else stored,
                selectors=selectors,
                follow=not once,
            )
        try:
            if is_named:
                sink.write([], feed.position)
            for batch in feed.batches():
                sink.write(batch, feed.position)
        except ValueError as error:
            raise Rejected(str(error)) from None
        except SamyamaError as error:
            if stored is None or error.code not in _LOST_POSITION:
                raise
            # The old topic would keep the entities that were deleted in the gap.
            fresh = "--topic" if brokers else "--position-file"
            raise Rejected(
                f"{error}\nA stored position overrides --from, so start again with a new {fresh}."
            ) from None

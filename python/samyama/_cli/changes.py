"""``samyama changes``."""

from __future__ import annotations

import json
import logging
import signal
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

import click

from samyama._cli.connection import (
    connect,
    server_options,
)
from samyama._cli.output import EchoHandler
from samyama._client.status import DEFAULT_DATABASE
from samyama.changes import ChangeFeed
from samyama.changes.kafka import KafkaSink
from samyama.changes.lines import LinesSink
from samyama.errors import Rejected

__all__ = ["command"]


def _selectors(
    _: click.Context, __: click.Parameter, texts: tuple[str, ...]
) -> list[dict[str, Any]]:
    with suppress(ValueError):
        if all(isinstance(one, dict) for one in map(json.loads, texts)):
            return [json.loads(text) for text in texts]
    raise click.BadParameter(
        'a selector is an object of JSON, such as {"select": "n", "labels": ["Person"]}'
    )


def _options(_: click.Context, __: click.Parameter, file: Path | None) -> dict[str, str]:
    lines = [line.strip() for line in file.read_text("utf-8").splitlines()] if file else []
    pairs = [line.partition("=") for line in lines if line and not line.startswith("#")]
    if not all(equals for _, equals, _ in pairs):
        raise click.BadParameter("each line is KEY=VALUE")
    return {key.strip(): value.strip() for key, _, value in pairs}


@click.command()
@server_options
@click.option("--database", default=DEFAULT_DATABASE, show_default=True)
@click.option(
    "--from",
    "start",
    default="now",
    show_default=True,
    help="Where to begin if no position is stored: now, earliest, the id of a change,"
    " or snapshot (all that exists, and then its changes).",
)
@click.option(
    "--select",
    "selectors",
    multiple=True,
    callback=_selectors,
    help="A selector of db.cdc.query, as JSON. Can be repeated.",
)
@click.option("--once", is_flag=True, help="End when there are no more changes at present.")
@click.option(
    "--position-file",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Store the position after each batch of lines, and go on from there.",
)
@click.option(
    "--kafka",
    "brokers",
    metavar="HOST:PORT",
    help="Write to Kafka instead, which also stores the position.",
)
@click.option("--topic", help="The topic (default: samyama.DATABASE).")
@click.option(
    "--kafka-config",
    "options",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    callback=_options,
    help="A file with further settings of librdkafka, as lines KEY=VALUE.",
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
    """Print the changes of a database as lines of JSON, or write them to Kafka in Debezium's envelope.

    URI is bolt://HOST:PORT or neo4j://HOST:PORT, by default bolt://127.0.0.1:7687. With neo4j://, it goes on at
    another member if one fails. The database needs the option txLogEnrichment. Exit code 4: the feed is off, or
    the changes after the position are no longer kept.

    \b
    Examples:
      samyama changes --database films --position-file films.position
      samyama changes neo4j://127.0.0.1:7687 --database films --from snapshot --kafka 127.0.0.1:9092
    """
    if (brokers is None and (topic or options)) or (brokers and position_file):
        raise click.UsageError(
            "--topic and --kafka-config need --kafka, and --position-file does not go with it"
        )
    if sys.stdout is None:
        raise click.UsageError("standard output is closed")
    logging.getLogger("samyama").addHandler(EchoHandler())
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with suppress(KeyboardInterrupt, BrokenPipeError):
        sink: KafkaSink | LinesSink = LinesSink(sys.stdout.buffer, position_file)
        try:
            source = connect(uri)
            if brokers is not None:
                sink = KafkaSink(
                    options | {"bootstrap.servers": brokers},
                    topic or f"samyama.{database}",
                    database,
                )
            stored = sink.stored_position()
            feed = ChangeFeed(
                source,
                database=database,
                after=start if stored is None else stored,
                selectors=selectors,
                follow=not once,
            )
        except ValueError as error:
            raise click.UsageError(str(error)) from None
        try:
            if start in ("now", "earliest", "snapshot"):
                sink.write([], feed.position)
            for batch in feed.batches():
                sink.write(batch, feed.position)
        except ValueError as error:
            raise Rejected(str(error)) from None

"""Writes changes to a Kafka topic.

Each batch is one Kafka transaction, together with its position in the compacted topic ``TOPIC.position``. So a consumer
with ``isolation.level=read_committed`` gets each change exactly once, and a second writer fences the first.
"""

from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import Any

from samyama._base.optional import install_hint
from samyama._client.convert.json_values import encode_json
from samyama.changes.change import Change
from samyama.changes.debezium import envelope

__all__ = ["KafkaSink"]

TIMEOUT_S = 60
#: The limit of a new topic. A change has all properties twice, and managed services allow at least this much.
MESSAGE_BYTES_MAX = 8 << 20
#: The highest value that librdkafka accepts, so that only the topic's limit applies.
_PRODUCER_DEFAULTS = {"message.max.bytes": "1000000000"}


class KafkaSink:
    """``options`` are librdkafka's, with ``bootstrap.servers``.

    Raises: ValueError: ``confluent-kafka`` is missing. ConnectionError: a Kafka request failed.
    """

    def __init__(self, options: dict[str, str], topic: str, database: str) -> None:
        try:
            import confluent_kafka
            from confluent_kafka import admin
        except ImportError:
            raise ValueError(
                f"Kafka requires an optional dependency: {install_hint('kafka')}"
            ) from None
        self._kafka, self._options = confluent_kafka, options
        self._topic, self._positions, self._database = topic, f"{topic}.position", database
        with self._translate_errors():
            self._create_topics(admin)
            self._producer = confluent_kafka.Producer(
                _PRODUCER_DEFAULTS | options | {"transactional.id": f"samyama-{topic}"}
            )
            # This aborts any transaction that a previous producer left open.
            self._producer.init_transactions(TIMEOUT_S)

    @contextmanager
    def _translate_errors(self) -> Iterator[None]:
        try:
            yield
        except self._kafka.KafkaException as error:
            raise ConnectionError(f"Kafka: {error.args[0].str()}") from None

    def _create_topics(self, admin: Any) -> None:
        """A new topic has one partition, because Kafka keeps the order only within one."""
        client = admin.AdminClient(self._options)
        existing = client.list_topics(timeout=TIMEOUT_S).topics
        configs = {
            self._topic: {"max.message.bytes": str(MESSAGE_BYTES_MAX)},
            self._positions: {"cleanup.policy": "compact"},
        }
        missing = [
            admin.NewTopic(name, 1, config=config)
            for name, config in configs.items()
            if name not in existing
        ]
        for created in client.create_topics(missing).values() if missing else ():
            created.result(TIMEOUT_S)

    def stored_position(self) -> str | None:
        reading = {
            "group.id": f"samyama-{self._topic}",
            "enable.auto.commit": "false",
            "enable.partition.eof": "true",
        }
        position, kafka = None, self._kafka
        with (
            self._translate_errors(),
            closing(
                kafka.Consumer(self._options | reading | {"isolation.level": "read_committed"})
            ) as consumer,
        ):
            consumer.assign([kafka.TopicPartition(self._positions, 0, kafka.OFFSET_BEGINNING)])
            # The markers of the last transaction may still be in flight, which hides its position.
            _, end = self._offsets(self._positions)
            while (message := consumer.poll(TIMEOUT_S)) is not None:
                if message.error() is None:
                    position = (message.value() or b"").decode() or None
                elif message.error().code() != kafka.KafkaError._PARTITION_EOF:
                    raise kafka.KafkaException(message.error())
                elif message.offset() >= end:
                    return position
        raise ConnectionError(f"Kafka: timed out reading {self._positions}")

    def was_used(self) -> bool:
        """Return whether the topic has had messages, or records of its position were deleted."""
        with self._translate_errors():
            return self._offsets(self._topic)[1] > 0 or self._offsets(self._positions)[0] > 0

    def _offsets(self, topic: str) -> tuple[int, int]:
        """Return the first offset of a topic's first partition, and its end."""
        options = self._options | {
            "group.id": f"samyama-{self._topic}",
            "isolation.level": "read_uncommitted",
        }
        with closing(self._kafka.Consumer(options)) as consumer:
            partition = self._kafka.TopicPartition(topic, 0)
            first, end = consumer.get_watermark_offsets(partition, TIMEOUT_S)
            return first, end

    def write(self, changes: list[Change], position: str) -> None:
        """Raises: also ValueError, as :func:`envelope` does, or for a message that the topic rejects."""
        messages: list[tuple[bytes, bytes | None]] = []
        for change in changes:
            key = encode_json({"elementId": change.event["elementId"]})
            messages.append((key, encode_json(envelope(change, self._topic, self._database))))
            if change.event["operation"] == "d":
                # A tombstone lets compaction remove the key.
                messages.append((key, None))
        with self._translate_errors():
            try:
                self._commit(messages, position)
            except self._kafka.KafkaException as error:
                if error.args[0].code() != self._kafka.KafkaError.MSG_SIZE_TOO_LARGE:
                    raise
                size_bytes, key = max((len(value or b""), key) for key, value in messages)
                raise ValueError(
                    f"Kafka: the change of {key.decode()} has {size_bytes:,} bytes: raise max.message.bytes of"
                    f" the topic {self._topic}, and run this command again"
                ) from None

    def _commit(self, messages: list[tuple[bytes, bytes | None]], position: str) -> None:
        self._producer.begin_transaction()
        for key, value in messages:
            self._producer.produce(self._topic, value, key)
        self._producer.produce(self._positions, position.encode(), b"position", partition=0)
        self._producer.commit_transaction(TIMEOUT_S)

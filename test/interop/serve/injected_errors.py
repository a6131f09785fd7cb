"""Makes one call for each API with librdkafka, with the API as its client id, and prints the code of its error."""
import sys
from contextlib import closing
from typing import Optional

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition


def error_of(api: str) -> Optional[KafkaError]:
    config = {"bootstrap.servers": sys.argv[1], "client.id": api}
    if api in ("Produce", "retry"):
        reports = []
        producer = Producer(config)
        producer.produce("orders", b"pear", on_delivery=lambda error, _: reports.append(error))
        producer.flush(60)
        return reports[0]
    start = [TopicPartition("orders", 0, 0)]
    with closing(Consumer({**config, "group.id": "shop", "enable.auto.commit": False})) as consumer:
        if api == "Metadata":
            return consumer.list_topics("orders", 60).topics["orders"].error
        if api == "Fetch":
            consumer.assign(start)
            return consumer.poll(60).error()
        try:
            return consumer.commit(offsets=start, asynchronous=False)[0].error
        except KafkaException as exception:
            return exception.args[0]


for name in ("Produce", "Fetch", "Metadata", "OffsetCommit", "retry"):
    found = error_of(name)
    print(0 if found is None else found.code())

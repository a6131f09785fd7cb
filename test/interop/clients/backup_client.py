"""Fills a cluster through librdkafka, and prints what its consumers find there.

    backup_client.py fill|read BOOTSTRAP
"""
import json
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, OFFSET_STORED, Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

command, bootstrap = sys.argv[1:]
COMMON = {"bootstrap.servers": bootstrap}
TOPICS = {
    "orders": {"retention.ms": "3600000", "max.message.bytes": "2000000"},
    "users": {"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0.01"},
    "clicks": {"message.timestamp.type": "LogAppendTime"},
}
PLACES = [(topic, partition) for topic in TOPICS for partition in range(3)]
GROUPS = {"billing": 0.3, "audit": 0.8}
LONG_AGO_MS = 1_600_000_000_000


def consumer(group):
    return Consumer({**COMMON, "group.id": group, "enable.auto.commit": False, "enable.partition.eof": True,
                     "auto.offset.reset": "error", "isolation.level": "read_committed", "fetch.wait.max.ms": 20})


def consume(group, start):
    reader = consumer(group)
    reader.assign([TopicPartition(*place, start) for place in PLACES])
    found, unfinished = {place: [] for place in PLACES}, set(PLACES)
    while unfinished:
        message = reader.poll(60)
        place = (message.topic(), message.partition())
        if message.error() is None:
            found[place].append(message)
        elif message.error().code() == KafkaError._PARTITION_EOF:
            unfinished.discard(place)
        else:
            raise RuntimeError(message.error())
    reader.close()
    return found


def fill():
    admin = AdminClient(COMMON)
    for created in admin.create_topics([NewTopic(name, 3, 1, config=own) for name, own in TOPICS.items()]).values():
        created.result()
    paying = Producer({**COMMON, "transactional.id": "payer"})
    paying.init_transactions()
    for turn in range(12):
        paying.begin_transaction()
        for n in range(150):
            headers = [("trace", b"a"), ("trace", None)]
            paying.produce("orders", f"{turn} {n} " * 30, f"key {n}", headers=headers, timestamp=LONG_AGO_MS + n)
        paying.flush()
        (paying.abort_transaction if turn % 3 == 1 else paying.commit_transaction)()
    plain = Producer({**COMMON, "compression.type": "zstd"})
    # The keys of the last turn are new, so the active segment replaces nothing.
    for turn, keys in enumerate([range(90), range(0, 90, 2), range(90, 120)]):
        for n in keys:
            plain.produce("users", None if n == 4 else f"version {turn}", f"user {n}", timestamp=LONG_AGO_MS + 10 * turn)
            plain.produce("clicks", f"click {turn} {n}", partition=n % 3, timestamp=LONG_AGO_MS + n)
        plain.flush()
    for deleted in admin.delete_records([TopicPartition("orders", 1, 17)]).values():
        deleted.result()
    while True:
        found = consume("nobody", OFFSET_BEGINNING)
        if sum(len(found["users", n]) for n in range(3)) == 120:
            break
        time.sleep(0.5)
    for group, share in GROUPS.items():
        reader = consumer(group)
        for messages in found.values():
            reader.commit(messages[int(share * len(messages))], asynchronous=False)
        reader.close()


def read():
    starts = {"nobody": OFFSET_BEGINNING, **{group: OFFSET_STORED for group in GROUPS}}
    json.dump({
        f"{group} {topic}-{partition}": [repr((m.key(), m.value(), m.headers(), m.timestamp()[1])) for m in messages]
        for group, start in starts.items()
        for (topic, partition), messages in consume(group, start).items()
    }, sys.stdout)


{"fill": fill, "read": read}[command]()

"""
librdkafka, through confluent-kafka, as a feeder of a topic and as a copier of one; see ../oracle/Copier.java.

  copier.py feed BOOTSTRAP TOPIC PARTITIONS          until SIGTERM; value N of a partition is the number N
  copier.py copy BOOTSTRAP ID GROUP PROTOCOL FROM TO until it is killed

librdkafka 2.16 can hang in two ways. SIGALRM then ends the copier, and whoever started it starts it again.

- send_offsets_to_transaction() waits for ever if the group's coordinator restarts during the call, whatever the timeout (its issues
  5456 and 5511).
- A consumer's main thread stops if it drops a broker for which an OffsetForLeaderEpoch waits. poll() then returns nothing, and
  close() never returns. That thread also makes the statistics, whatever the brokers do, so each of them puts the alarm off.

If a consumer's assignment changes while it asks for an offset that a transaction holds, it takes the offset for missing.
auto.offset.reset=earliest would then copy everything again. The copier restarts instead; its group has offsets from the beginning.
"""
import contextlib
import signal
import sys
import time

import confluent_kafka as ck

TIMEOUT_S = 30
HANGS_S = 12
PAUSE_S = 0.02
MOST = 50


def feed(bootstrap, topic, partitions):
    stopped = []
    signal.signal(signal.SIGTERM, lambda *_: stopped.append(True))
    producer = ck.Producer({
        "bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 5, "message.timeout.ms": 600000,
        "log_level": 0})
    failed = []
    number = 0
    while not stopped:
        for partition in range(int(partitions)):
            producer.produce(topic, value=str(number), partition=partition,
                             on_delivery=lambda error, _: failed.append(error) if error else None)
        number += 1
        producer.poll(0)
        time.sleep(PAUSE_S)
    left = producer.flush(TIMEOUT_S)
    if failed or left:
        sys.exit(f"{left} records are left, errors: {failed[:3]}")
    print(number)


def watch(_statistics=None):
    signal.alarm(HANGS_S)


@contextlib.contextmanager
def unwatched():
    """For calls that wait as long as the brokers make them."""
    signal.alarm(0)
    try:
        yield
    finally:
        watch()


def copy(bootstrap, transactional_id, group, protocol, source, target):
    while True:
        settings = {
            "bootstrap.servers": bootstrap, "group.id": group, "group.protocol": protocol,
            "isolation.level": "read_committed", "auto.offset.reset": "error", "enable.auto.commit": False,
            "statistics.interval.ms": 1000, "stats_cb": watch, "log_level": 0}
        if protocol == "classic":
            settings["session.timeout.ms"] = 6000
        consumer = ck.Consumer(settings)
        producer = ck.Producer({
            "bootstrap.servers": bootstrap, "transactional.id": transactional_id, "transaction.timeout.ms": 10000,
            "log_level": 0})
        try:
            with unwatched():
                producer.init_transactions(TIMEOUT_S)
            copy_with(consumer, producer, source, target)
        except ck.KafkaException as e:
            print("starts again after", e, file=sys.stderr)
        consumer.close()


def copy_with(consumer, producer, source, target):
    messages = []

    def revoked(_, partitions):
        gone = {each.partition for each in partitions}
        messages[:] = [each for each in messages if each.partition() not in gone]

    consumer.subscribe([source], on_revoke=revoked, on_lost=revoked)
    while True:
        message = consumer.poll(0.1)
        if message is not None and message.error():
            if message.error().code() == ck.KafkaError._AUTO_OFFSET_RESET:
                raise ck.KafkaException(message.error())
        elif message is not None:
            messages.append(message)
            if len(messages) < MOST:
                continue
        if messages:
            transact(consumer, producer, messages, target)
            messages.clear()


def transact(consumer, producer, messages, target):
    """Commits all messages and the group's offsets, or none and moves back to the first ones."""
    first, last = {}, {}
    producer.begin_transaction()
    for each in messages:
        producer.produce(target, value=each.value(), partition=each.partition())
        first.setdefault(each.partition(), each.offset())
        last[each.partition()] = each.offset()
    topic = messages[0].topic()
    try:
        offsets = [ck.TopicPartition(topic, partition, offset + 1) for partition, offset in last.items()]
        watch()
        retried(lambda: producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), TIMEOUT_S))
        with unwatched():
            retried(lambda: producer.commit_transaction(TIMEOUT_S))
    except ck.KafkaException as e:
        if not e.args[0].txn_requires_abort():
            raise
        print("aborts after", e, file=sys.stderr)
        with unwatched():
            retried(lambda: producer.abort_transaction(TIMEOUT_S))
        for partition, offset in first.items():
            consumer.seek(ck.TopicPartition(topic, partition, offset))


def retried(call):
    while True:
        try:
            return call()
        except ck.KafkaException as e:
            if not e.args[0].retriable():
                raise


{"feed": feed, "copy": copy}[sys.argv[1]](*sys.argv[2:])

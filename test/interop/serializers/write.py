"""Prints change events as Confluent's serializers write them, as NDJSON for `kafkats append`.

usage: write.py REGISTRY_URL avro|protobuf|json-schema [--valid-names]
"""
import base64
import datetime as dt
import json
import sys
import tempfile
import uuid
from decimal import Decimal
from pathlib import Path

from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.serialization import MessageField, SerializationContext

url, kind = sys.argv[1:3]
registry = SchemaRegistryClient({"url": url})
# Only older registries take Avro names with a hyphen.
HYPHEN = "_" if "--valid-names" in sys.argv else "-"
AT = dt.datetime(2026, 1, 2, 3, 4, 5, 678901, dt.timezone.utc)
NANOS = 1767323045678901234


def logical(base, logical_type, **more):
    return {"type": base, "logicalType": logical_type, **more}


def debezium(base, name):
    return {"type": base, "connect.version": 1, "connect.name": f"io.debezium.{name}"}


def avro(config):
    from confluent_kafka.schema_registry.avro import AvroSerializer

    connect_decimal = {"connect.name": "org.apache.kafka.connect.data.Decimal", "connect.parameters": {"scale": "2"}}
    columns = {
        "id": ("long", 2**63 - 1),
        "price": (logical("bytes", "decimal", precision=10, scale=2, **connect_decimal), Decimal("-19.99")),
        "wide": (logical("fixed", "decimal", name="Wide", size=16, precision=38, scale=9), Decimal("12345678901234567890.000000001")),
        "day": (logical("int", "date"), AT.date()),
        "time_ms": (logical("int", "time-millis"), dt.time(3, 4, 5, 678000)),
        "time_us": (logical("long", "time-micros"), dt.time(3, 4, 5, 678901)),
        "at_ms": (logical("long", "timestamp-millis"), AT),
        "at_us": (logical("long", "timestamp-micros"), AT),
        "at_ns": (logical("long", "timestamp-nanos"), NANOS),
        "local_ms": (logical("long", "local-timestamp-millis"), AT.replace(tzinfo=None)),
        "local_us": (logical("long", "local-timestamp-micros"), AT.replace(tzinfo=None)),
        "local_ns": (logical("long", "local-timestamp-nanos"), NANOS),
        "uuid": (logical("string", "uuid"), uuid.UUID(int=7)),
        "uuid16": (logical("fixed", "uuid", name="Id", size=16), uuid.UUID(int=7).bytes),
        "span": (logical("fixed", "duration", name="Span", size=12), bytes([1, 0, 0, 0, 2, 0, 0, 0, 3, 0, 0, 0])),
        "big": (logical("bytes", "big-decimal"), bytes([4, 0x07, 0xCF, 6])),
        "nano": (debezium("long", "time.NanoTimestamp"), NANOS),
        "zoned": (debezium("string", "time.ZonedTimestamp"), "2026-01-02T03:04:05Z"),
        "json": (debezium("string", "data.Json"), '{"a":1}'),
        "bits": (debezium("bytes", "data.Bits"), b"\xff"),
        f"order{HYPHEN}no": ("int", 5),
    }
    fields = [{"name": name, "type": column[0]} for name, column in columns.items()]
    fields[1]["default"] = "\u0000"
    row = {"type": "record", "name": "Value", "fields": fields}
    schema = {
        "type": "record",
        "name": "Envelope",
        "namespace": f"my{HYPHEN}shop.public.orders",
        "fields": [
            {"name": "before", "type": ["null", row], "default": None},
            {"name": "after", "type": ["null", "Value"], "default": None},
            {"name": "snapshot", "type": [{**debezium("string", "data.Enum"), "connect.default": "false"}, "null"], "default": "false"},
            {"name": "op", "type": "string"},
        ],
    }
    after = {name: column[1] for name, column in columns.items()}
    event = {"before": None, "after": after, "snapshot": None, "op": "c"}
    return [
        (AvroSerializer(registry, json.dumps(schema), conf=config), event),
        (AvroSerializer(registry, '"bytes"', conf=config), b"raw"),
    ]


def protobuf(config):
    from confluent_kafka.schema_registry.confluent import meta_pb2
    from confluent_kafka.schema_registry.confluent.type import decimal_pb2
    from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
    from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, timestamp_pb2, wrappers_pb2
    from google.type import date_pb2, money_pb2, timeofday_pb2
    from grpc_tools import protoc

    imports = [descriptor_pb2, meta_pb2, decimal_pb2, timestamp_pb2, wrappers_pb2, date_pb2, money_pb2, timeofday_pb2]
    known = descriptor_pb2.FileDescriptorSet()
    for module in imports:
        module.DESCRIPTOR.CopyToProto(known.file.add())
    with tempfile.TemporaryDirectory() as work:
        Path(work, "in").write_bytes(known.SerializeToString())
        flags = [f"--descriptor_set_in={work}/in", f"-o{work}/out", f"-I{Path(__file__).parent}"]
        assert protoc.main(["protoc", *flags, "envelope.proto"]) == 0
        [file] = descriptor_pb2.FileDescriptorSet.FromString(Path(work, "out").read_bytes()).file
    pool = descriptor_pool.Default()
    pool.Add(file)
    envelope, value = (
        message_factory.GetMessageClass(pool.FindMessageTypeByName(f"shop.public.orders.{name}"))
        for name in ["Envelope", "Envelope.Value"]
    )
    row = value(
        id=2**63 - 1,
        small=-3,
        price={"value": (-1999).to_bytes(2, "big", signed=True), "precision": 4, "scale": 2},
        day={"year": 2026, "month": 1, "day": 2},
        time={"hours": 3, "minutes": 4, "seconds": 5, "nanos": 6},
        at={"seconds": NANOS // 10**9, "nanos": NANOS % 10**9},
        note={"value": "a"},
        total={"currency_code": "EUR", "units": 7, "nanos": 8},
    )
    return [
        (ProtobufSerializer(envelope, registry, config), envelope(after=row, source={"db": "shop"}, op="c")),
        # The entries of the map come before this message among those inside the envelope.
        (ProtobufSerializer(value, registry, config), row),
    ]


def json_schema(config):
    from confluent_kafka.schema_registry.json_schema import JSONSerializer

    schema = json.dumps({"title": "Envelope", "type": "object"})
    return [(JSONSerializer(schema, registry, conf=config), {"after": {"id": 2**63 - 1}, "op": "c"})]


def encoded(data):
    return {"base64": base64.b64encode(data).decode()}


CASES = {"avro": avro, "protobuf": protobuf, "json-schema": json_schema}

if __name__ == "__main__":
    for config in [{}, {"schema.id.serializer": header_schema_id_serializer}]:
        for serialize, value in CASES[kind](config):
            context = SerializationContext("orders", MessageField.VALUE, [])
            data = serialize(value, context)
            print(json.dumps({"value": encoded(data), "headers": [[name, encoded(each)] for name, each in context.headers]}))

"""Checks that Confluent's deserializers read equal values from pairs of records, and prints their count.

usage: compare.py REGISTRY_URL avro|protobuf|json-schema BASE64,BASE64...
"""
import base64
import sys

from confluent_kafka.serialization import MessageField, SerializationContext

from write import CASES, kind, registry


def deserializer_of(value):
    if kind == "avro":
        from confluent_kafka.schema_registry.avro import AvroDeserializer

        return AvroDeserializer(registry)
    if kind == "protobuf":
        from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer

        return ProtobufDeserializer(type(value), schema_registry_client=registry)
    from confluent_kafka.schema_registry.json_schema import JSONDeserializer

    return JSONDeserializer(None, schema_registry_client=registry)


context = SerializationContext("orders", MessageField.VALUE, [])
pairs = sys.argv[3:]
for (_, value), pair in zip(CASES[kind]({}), pairs, strict=True):
    theirs, ours = (deserializer_of(value)(base64.b64decode(each), context) for each in pair.split(","))
    assert ours == theirs, (ours, theirs)
print(len(pairs))

"""Writes and reads all three types with Confluent's serializers: client.py URL BOOTSTRAP WORK_DIRECTORY"""
import base64, json, os, subprocess, sys
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet

url, bootstrap, work = sys.argv[1:]
os.chdir(Path(__file__).parent)
outputs = [f'--python_out={work}', f'--descriptor_set_out={work}/set']
subprocess.run([sys.executable, '-m', 'grpc_tools.protoc', '-I.', *outputs, 'all.proto', 'line.proto', 'cart.proto'], check=True)
sys.path.insert(0, work)
import all_pb2  # It defines the custom options, which are then compared by value.
from cart_pb2 import Cart


def client():
    """A new client has nothing cached."""
    return SchemaRegistryClient({'url': url})


# Whether it gets a text or a descriptor, the registry must give out what the compiler makes.
for compiled in FileDescriptorSet.FromString(Path(work, 'set').read_bytes()).file:
    forms = {'text': Path(compiled.name).read_text('utf-8'), 'descriptor': base64.b64encode(compiled.SerializeToString()).decode()}
    compiled.syntax = compiled.syntax or 'proto2'
    for form, text in forms.items():
        references = [SchemaReference(name, f'{form}-{name}', 1) for name in compiled.dependency if '/' not in name]
        schema_id = client().register_schema(f'{form}-{compiled.name}', Schema(text, 'PROTOBUF', references))
        served = FileDescriptorProto.FromString(base64.b64decode(client().get_schema(schema_id, fmt='serialized').schema_str))
        served.name = compiled.name
        assert served == compiled, f'{form}:\n{served}\ncompiled:\n{compiled}'

AVRO = json.dumps({'type': 'record', 'name': 'Order', 'fields': [{'name': 'id', 'type': 'long'}]})
JSON = json.dumps({'title': 'Order', 'type': 'object', 'properties': {'id': {'type': 'integer'}}})
producer = Producer({'bootstrap.servers': bootstrap})
consumer = Consumer({'bootstrap.servers': bootstrap, 'group.id': 'python'})
for topic, value, serializer, deserializer in [
    ('avro', {'id': 2**62 + 1}, AvroSerializer(client(), AVRO), AvroDeserializer(client())),
    ('json-schema', {'id': 7}, JSONSerializer(JSON, client()), JSONDeserializer(None, schema_registry_client=client())),
    (
        'protobuf',
        Cart.Change(points=0, lines={'pear': {'qty': 3}}, card='x'),
        ProtobufSerializer(Cart.Change, client()),
        ProtobufDeserializer(Cart.Change, schema_registry_client=client()),
    ),
]:
    context = SerializationContext(topic, 'value')
    producer.produce(topic, serializer(value, context))
    assert producer.flush(30) == 0
    consumer.assign([TopicPartition(topic, 0, 0)])
    assert deserializer(consumer.poll(30).value(), context) == value, topic
consumer.close()

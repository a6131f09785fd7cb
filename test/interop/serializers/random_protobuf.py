"""Random .proto files with namesakes in several scopes, imports, and maps before nested messages."""
from importlib.resources import files

from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from grpc_tools import protoc

from random_values import binary, integer, number, printed_bytes, text

SCALARS = "bool int32 sint32 uint32 fixed32 int64 uint64 sint64 sfixed64 float double string bytes".split()
KNOWN = {"Duration": "duration", "Timestamp": "timestamp", "FieldMask": "field_mask", "Struct": "struct", "Any": "any", "BytesValue": "wrappers"}


def is_map(field):
    return field.message_type is not None and field.message_type.GetOptions().map_entry


class RandomProtobuf:
    def __init__(self, rng, folder):
        self.rng = rng
        # The last file never imports far.proto itself, although its package is the nearest.
        for name, package, imports in [
            ("base", "a", []),
            ("far", "a.b.c", ['"base.proto"']),
            ("near", "a.b", ['public "base.proto"', rng.choice(["", "public "]) + '"far.proto"']),
            ("7", "a.b.c.d", ['"near.proto"']),
        ]:
            imports += [f'"google/protobuf/{each}.proto"' for each in KNOWN.values()]
            head = f'syntax = "proto3";\npackage {package};\n' + "".join(f"import {each};\n" for each in imports)
            own = [self.message(each, 2) for each in ["Paid", "Refunded"] if name == "7"]
            twins = [each.replace("Paid", "Twin") for each in own[:1]]
            (folder / f"{name}.proto").write_text(head + "\n".join(own + twins + self.namesakes(1, name == "base")))
        out = folder / "descriptors"
        words = [f"-I{folder}", f"-I{files('grpc_tools') / '_proto'}", "--include_imports", f"-o{out}", "7.proto"]
        assert protoc.main(["protoc", *words]) == 0
        self.pool = descriptor_pool.DescriptorPool()
        for file in descriptor_pb2.FileDescriptorSet.FromString(out.read_bytes()).file:
            self.pool.Add(file)
        self.by_indexes = {}
        self.index(file.message_type, file.package, [])

    def index(self, messages, prefix, outer):
        for position, message in enumerate(messages):
            name, path = f"{prefix}.{message.name}", [*outer, position]
            if not message.options.map_entry:
                self.by_indexes[bytes([0] if path == [0] else [2 * each for each in [len(path), *path]])] = name
                self.index(message.nested_type, name, path)

    def namesakes(self, depth, all_of_them=False):
        symbols = self.rng.sample(["NEW", "PAID", "CANCELLED"], 3)
        status = "enum Status { " + " ".join(f"{each} = {i};" for i, each in enumerate(symbols)) + " }"
        messages = [self.message(each, depth) for each in ["Item", "Part"] if depth >= 0]
        return [each for each in [status, *messages] if all_of_them or self.rng.random() < 0.4]

    def message(self, name, depth):
        rng, lines = self.rng, []
        for tag in rng.sample(range(1, 20), rng.randint(1, 5)):
            names = ["Status", "Status", "Item", "Part", "a.Status", ".a.Item"]
            kind = rng.choice(rng.choice([SCALARS, SCALARS, names, names, [f"google.protobuf.{each}" for each in KNOWN]]))
            key = rng.choice(["string", "int32", "int64", "bool"])
            line = f"{rng.choice([kind, kind, f'optional {kind}', f'repeated {kind}', f'map<{key}, {kind}>'])} my_f{tag} = {tag};"
            lines.append(f"oneof o{tag} {{ {kind} my_f{tag} = {tag}; string or_f{tag} = {tag + 20}; }}" if rng.random() < 0.1 else line)
        lines += self.namesakes(depth - 1)
        rng.shuffle(lines)
        return f"message {name} {{\n" + "\n".join(lines) + "\n}"

    def create(self, name):
        return message_factory.GetMessageClass(self.pool.FindMessageTypeByName(name))()

    def scalar(self, field):
        rng = self.rng
        kind = descriptor_pb2.FieldDescriptorProto.Type.Name(field.type)[5:].lower()
        if kind[-1].isdigit():
            return integer(rng, int(kind[-2:]), kind[0] in "is")
        plain = {"bool": rng.random() < 0.5, "enum": rng.randrange(4), "string": text(rng), "bytes": binary(rng)}
        return plain.get(kind, number(rng, kind))

    def fill(self, message, depth):
        rng, name = self.rng, message.DESCRIPTOR.name
        message.SetInParent()
        if name in ("Duration", "Timestamp"):
            return message.FromNanoseconds(integer(rng, 56))
        if name == "FieldMask":
            return message.paths.extend(rng.sample(["id", "user.display_name"], rng.randrange(3)))
        if name == "Struct":
            return message.update({rng.choice(["fields", "a"]): rng.choice([None, {}, [1.5, True, {"b": text(rng)}]])})
        if name == "Any":
            inner = self.create(rng.choice(["google.protobuf.Duration", "google.protobuf.BytesValue"]))
            self.fill(inner, 0)
            return message.Pack(inner)
        for field in message.DESCRIPTOR.fields:
            held = getattr(message, field.name)
            key, item = field.message_type.fields if is_map(field) else (None, field)
            for _ in range(0 if item.message_type and depth == 0 else rng.randrange(3)):
                if item.message_type:
                    self.fill(held[self.scalar(key)] if key else held.add() if field.is_repeated else held, depth - 1)
                elif key:
                    held[self.scalar(key)] = self.scalar(item)
                elif field.is_repeated:
                    held.append(self.scalar(item))
                else:
                    setattr(message, field.name, self.scalar(item))

    def printed(self, message):
        """The message as docs/schemas.md says that it is printed."""
        members = {}
        for field in message.DESCRIPTOR.fields:
            held = getattr(message, field.name)
            name = field.json_name if message.DESCRIPTOR.name == "Value" else field.name
            if is_map(field):
                item = field.message_type.fields[1]
                members[name] = {key: self.printed_value(item, held[key]) for key in held}
            elif field.is_repeated:
                members[name] = [self.printed_value(field, each) for each in held]
            elif not field.has_presence or message.HasField(field.name):
                members[name] = self.printed_value(field, held)
            elif field.containing_oneof is None:
                members[name] = None
        return members

    def printed_value(self, field, value):
        if field.message_type:
            return self.printed(value)
        if field.enum_type and value in field.enum_type.values_by_number:
            return field.enum_type.values_by_number[value].name
        return printed_bytes(value) if isinstance(value, bytes) else value

    def record(self):
        indexes, name = self.rng.choice(list(self.by_indexes.items()))
        message = self.create(name)
        self.fill(message, 3)
        native = json_format.MessageToDict(message, descriptor_pool=self.pool)
        return indexes + message.SerializeToString(), self.printed(message), {"value": native, "valueType": name}

    def read(self, stored):
        end = 1 + stored[0] // 2
        name = self.by_indexes[stored[:end]]
        return name, self.create(name).FromString(stored[end:])

"""A random Avro schema, whose unions have records with equal fields and equal short names."""
import io
import json
from decimal import Decimal

import fastavro

from random_values import binary, integer, number, printed_bytes, text

DECIMAL = {"type": "bytes", "logicalType": "decimal", "precision": 12, "scale": 2}
SCALARS = ["boolean", "int", "long", "float", "double", "string", "bytes", DECIMAL]


class RandomAvro:
    def __init__(self, rng, folder):
        self.rng, self.named = rng, {}
        self.schema = self.events(2) if rng.random() < 0.3 else self.define("record", fields=self.fields(3))
        self.parsed = fastavro.parse_schema(self.schema)
        (folder / "7.avsc").write_text(json.dumps(self.schema))

    def define(self, kind, **members):
        name = f"n{len(self.named)}.{self.rng.choice(['Paid', 'Refunded'])}"
        self.named[name] = {"type": kind, "name": name, **members}
        return self.named[name]

    def fields(self, depth):
        return [{"name": f"f{i}", "type": self.type(depth - 1)} for i in range(self.rng.randint(1, 4))]

    def by_name(self, each):
        """The same type, without defining a name again."""
        if isinstance(each, list):
            return [self.by_name(branch) for branch in each]
        if isinstance(each, dict):
            return each.get("name") or {key: self.by_name(inner) for key, inner in each.items()}
        return each

    def events(self, depth):
        fields = self.fields(depth)
        same = [{**field, "type": self.by_name(field["type"])} for field in fields]
        more = same + [{"name": "more", "type": "int", "default": 0}]
        return [self.define("record", fields=each) for each in [fields, more, same]]

    def type(self, depth):
        rng = self.rng
        choice = rng.randrange(9 if depth > 0 else 4)
        if choice < 2:
            return rng.choice(SCALARS)
        if choice == 2:
            return ["null", rng.choice(SCALARS)]
        if choice == 3:
            kind, members = rng.choice([("enum", {"symbols": ["A", "B"]}), ("fixed", {"size": 2})])
            return [self.define(kind, **members) for _ in range(rng.randint(1, 2))]
        if choice == 4:
            return {"type": "array", "items": self.type(depth)}
        if choice == 5:
            return {"type": "map", "values": self.type(depth)}
        return self.define("record", fields=self.fields(depth)) if choice == 6 else ["null", *self.events(depth)]

    def value(self, each):
        """A value for fastavro, as kafkats must print it, and in Avro's JSON encoding."""
        rng = self.rng
        if isinstance(each, list):
            branch = rng.choice(each)
            name = branch if isinstance(branch, str) else branch.get("name", branch["type"])
            stored, printed, native = self.value(branch)
            return (name, stored) if name in self.named else stored, printed, None if name == "null" else {name: native}
        each = self.named.get(each, {"type": each}) if isinstance(each, str) else each
        kind = each["type"]
        if kind == "array":
            items = [self.value(each["items"]) for _ in range(rng.randrange(3))]
            return [[item[form] for item in items] for form in range(3)]
        if kind in ("record", "map"):
            fields = each.get("fields") or [{"name": text(rng), "type": each["values"]} for _ in range(rng.randrange(3))]
            members = {field["name"]: self.value(field["type"]) for field in fields}
            return [{name: member[form] for name, member in members.items()} for form in range(3)]
        if each == DECIMAL:
            cents = integer(rng, 32)
            value = Decimal(cents).scaleb(-2)
            return value, f"{value:.2f}", cents.to_bytes(cents.bit_length() // 8 + 1, "big", signed=True).decode("latin1")
        if kind in ("bytes", "fixed"):
            value = binary(rng) if kind == "bytes" else rng.randbytes(2)
            return value, printed_bytes(value), value.decode("latin1")
        plain = {
            "null": None,
            "boolean": rng.random() < 0.5,
            "int": integer(rng, 32),
            "long": integer(rng, 64),
            "string": text(rng),
            "enum": rng.choice("AB"),
        }
        return [plain.get(kind, number(rng, kind))] * 3

    def record(self):
        stored, printed, native = self.value(self.schema)
        out = io.BytesIO()
        fastavro.schemaless_writer(out, self.parsed, stored)
        return out.getvalue(), printed, {"value": native}

    def read(self, stored):
        return fastavro.schemaless_reader(io.BytesIO(stored), self.parsed, return_named_type=True)

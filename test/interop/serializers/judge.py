"""Lets fastavro and Python's protobuf judge kafkats on random schemas.

judge.py FORMAT DIR SEED COUNT         writes each schema and its records.json into DIR/0, DIR/1, ...
judge.py FORMAT DIR SEED COUNT check   reads each written.json, and prints how many records are equal
"""
import json
import random
import sys
from pathlib import Path

from random_avro import RandomAvro
from random_protobuf import RandomProtobuf

FRAME = bytes([0, 0, 0, 0, 7])
RECORDS = 40

kind, root, seed, count, *check = sys.argv[1:]
equal = 0
for number in range(int(count)):
    folder = Path(root) / str(number)
    folder.mkdir(exist_ok=True)
    schema = {"avro": RandomAvro, "protobuf": RandomProtobuf}[kind](random.Random(f"{seed} {number}"), folder)
    records = [schema.record() for _ in range(RECORDS)]
    if not check:
        lines = [
            {"hex": (FRAME + stored).hex(), "printed": json.dumps(printed), "native": json.dumps(native)}
            for stored, printed, native in records
        ]
        (folder / "records.json").write_text(json.dumps(lines))
        continue
    for index, text in enumerate(json.loads((folder / "written.json").read_text())):
        assert text.startswith(FRAME.hex())
        ours, theirs = schema.read(bytes.fromhex(text)[5:]), schema.read(records[index % RECORDS][0])
        assert ours == theirs, f"schema {number}, record {index}:\n{ours}\n{theirs}"
        equal += 1
print(equal)

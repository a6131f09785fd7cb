"""Reads a Parquet file with pyarrow, pandas and DuckDB, and prints what each makes of it as one line of JSON."""

import json
import sys

import duckdb
import pandas
import pyarrow.parquet

path = sys.argv[1]


def plain(value):
    return value.hex() if isinstance(value, (bytes, bytearray)) else str(value)


table = pyarrow.parquet.read_table(path)
frame = pandas.read_parquet(path, dtype_backend="pyarrow")
values = frame["value"].struct.explode()
duckdb.sql("set timezone = 'UTC'")
relation = duckdb.sql(f"select * from read_parquet('{path}')")
found = {
    "pyarrow": {
        "types": {field.name: str(field.type) for field in table.flatten().schema},
        "rows": table.select(["offset", "timestamp", "key", "value"]).to_pylist(),
    },
    "pandas": {
        "types": {name: str(dtype) for name, dtype in values.dtypes.items()},
        "sum": values["price"].sum(),
    },
    "duckdb": {
        "types": dict(zip(relation.columns, map(str, relation.types))),
        "values": [value for (value,) in duckdb.sql(f"select value from read_parquet('{path}')").fetchall()],
        "sum": duckdb.sql(f"select sum(value.price) from read_parquet('{path}')").fetchall()[0][0],
        "offsets": duckdb.connect().execute("set timezone = 'America/New_York'").sql(
            f"select \"offset\" from read_parquet('{path}') where timestamp >= timestamptz '2026-01-01 00:00:00.001+00'"
        ).fetchall(),
    },
}
print(json.dumps(found, default=plain))

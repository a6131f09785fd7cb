"""Reads a directory of nightly exports with the calls of docs/export.md, and prints each reader's totals as JSON."""

import json
import sys
from pathlib import Path

import duckdb
import polars as pl

directory = Path(sys.argv[1])


def duckdb_totals(path: Path) -> tuple:
    return duckdb.execute(
        """SELECT count(*), count(DISTINCT (partition, "offset")), sum(value.amount), sum(value.qty),
        sum(value.refund), sum(value.geo.lat) FROM read_parquet(?, union_by_name = true)""",
        [str(path)],
    ).fetchone()


def polars_totals(table: pl.LazyFrame) -> tuple:
    value = pl.col("value").struct
    return (
        table.select(
            pl.len(),
            pl.struct("partition", "offset").n_unique(),
            *(value.field(name).sum() for name in ("amount", "qty", "refund")),
            value.field("geo").struct.field("lat").sum(),
        )
        .collect()
        .row(0)
    )


files = sorted(directory.glob("*.parquet"))
totals = {
    "duckdb": duckdb_totals(directory / "*.parquet"),
    "duckdb, as a directory": duckdb_totals(directory),
    "polars": polars_totals(pl.concat(map(pl.scan_parquet, files), how="diagonal_relaxed")),
}
json.dump(totals, sys.stdout)

"""Runs a JSON list of statements from stdin in DuckDB, and prints the first column of each result.

A list in the place of a statement has alternatives, of which the first with fitting types counts.
"""

import json
import sys
from contextlib import suppress

import duckdb

database = duckdb.connect()


def run(statement: str | list[str]) -> list[tuple]:
    *tried, last = [statement] if isinstance(statement, str) else statement
    for each in tried:
        with suppress(duckdb.BinderException, duckdb.ConversionException):
            return database.execute(each).fetchall()
    return database.execute(last).fetchall()


results = [run(statement) for statement in json.load(sys.stdin)]
json.dump([[row[0] for row in rows] for rows in results], sys.stdout)

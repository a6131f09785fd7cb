"""Runs a JSON list of statements from stdin in DuckDB, and prints the first column of each result."""

import json
import sys

import duckdb

database = duckdb.connect()
results = [database.execute(statement).fetchall() for statement in json.load(sys.stdin)]
json.dump([[row[0] for row in rows] for rows in results], sys.stdout)

"""The table of table_in_module.py."""

ROADS = {town: [(town * 7 + turn) % 20_000 for turn in range(1, 5)] for town in range(20_000)}

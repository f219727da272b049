"""Takes the place of sqlite3."""

from pymw_absent import absent_module

raise absent_module("libraries", "sqlite3")

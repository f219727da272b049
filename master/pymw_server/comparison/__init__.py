"""Checks whether the results of two computers agree, for all kinds of projects. It trusts neither result."""

"""Shared by the embedded project and the tools for stock servers; programs need none of it."""

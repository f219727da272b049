"""The servers: the embedded project, the tools for BOINC's own server, and their commands.

This package imports `pymw`. The master never imports it: `pymw.boinc.servers` looks up by name the little
that it needs, which is in `directories`, `stock.manager` and `cli`.

Modules log under "pymw", so that one setting of a program covers the master and its backend.
"""

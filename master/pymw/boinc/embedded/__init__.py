"""A whole BOINC project in one Python process: any unmodified BOINC client attaches to it.

`project.Project` is for the master, `http.serve` for clients, `pymw.cli.project` for people. docs/reach.md
lists the tested clients. Names are BOINC's.
"""

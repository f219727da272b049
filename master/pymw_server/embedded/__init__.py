"""A whole BOINC project in one Python process: any unmodified BOINC client attaches to it.

`project.Project` is for the master, `http.serve` for clients, `pymw_server.cli.project` for people.
docs/contributors/reach.md lists the tested clients. Names are BOINC's.
"""

"""The master's side of a BOINC project.

protocol/   what it shares with the servers: backends, jobs, statuses, and the reasons why a task waits
remote/     reaches a project by URL
servers.py  finds the backend for a project's directory
"""

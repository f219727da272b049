"""Shared by all kinds of project: jobs, BOINC's formats and numbers, and the backend that each one offers."""

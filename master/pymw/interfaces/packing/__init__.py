"""Combines calls of a map into jobs, for interfaces where starting a job costs time.

packer.py   chooses the calls of each job; start reading here
dealing.py  takes them from different parts of a map
advance.py  gives the project the jobs of a run in advance
"""

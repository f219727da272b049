"""Many calls of one function: Master.map.

mapping.py  submits the calls, and yields their values; start reading here
leaving.py  decides which calls stay with a project when the program closes its master, or ends
"""

"""The project's web pages, for volunteers and for the owner.

Clients read the first page only, for the URL of the scheduler.
"""

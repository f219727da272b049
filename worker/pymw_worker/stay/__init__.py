"""A job that stays: when its task has ended, it asks its project for more jobs.

See docs/contributors/worker.md.
"""

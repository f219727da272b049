"""The formats of the files that master and worker exchange, and their signatures.

See docs/contributors/formats.md.
"""

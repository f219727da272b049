"""Compares results for a server (pymw_server.comparison.process), or two results (`process.compare`)."""

import sys

from pymw_server.comparison import process

if __name__ == "__main__":
    if len(sys.argv) == 3:
        sys.exit(process.compare(*sys.argv[1:]))
    process.serve()

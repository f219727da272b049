"""`python -m pymw` is the command `pymw`, for an environment whose scripts are not in PATH."""

import sys

from pymw.cli.main import main

if __name__ == "__main__":
    sys.exit(main())

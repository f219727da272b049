"""`python -m pymw_server.stock.assimilator`, which the wrapper in a project's bin/ starts."""

import sys

from pymw_server.stock.assimilator.cli import main

sys.exit(main())

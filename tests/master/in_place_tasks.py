"""Tasks whose outputs a test puts in place."""

import itertools
import textwrap

SOON = 120
_numbers = itertools.count()


def task_of(body, parameters=""):
    """Return a function that is sent by value. It has its own name, because warnings are given once."""
    name, names = f"task{next(_numbers)}", {"__name__": "__main__"}
    imports = "import glob, os, shutil, sqlite3, subprocess\nfrom pathlib import Path\n"
    exec(f"{imports}def {name}({parameters}):\n{textwrap.indent(textwrap.dedent(body), '    ')}", names)
    return names[name]

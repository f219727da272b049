"""Finds the files that Windows keeps apart for a Python from the Microsoft Store.

What such a Python writes below %LOCALAPPDATA% really goes to %LOCALAPPDATA%\\Packages\\NAME\\LocalCache.
Other programs don't find it under the usual path, and uninstalling that Python deletes it.

The real path is only for messages. Under the usual path, that Python also sees the files of other Pythons.
"""

import os
import re
from pathlib import Path

_OF_PACKAGE = re.compile(r"/Packages/[^/]+/LocalCache/", re.IGNORECASE)


def is_redirected(path: Path) -> bool:
    """Return whether a file is in the private folder of a package from the Store."""
    return bool(_OF_PACKAGE.search(Path(os.path.realpath(path)).as_posix()))


def shown(path: Path) -> Path:
    """Return the path under which the user's other programs find a file."""
    return Path(os.path.realpath(path)) if is_redirected(path) else path

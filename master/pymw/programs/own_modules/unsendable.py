"""Refuses a task that imports an own module whose name not every volunteer's system can have.

Windows takes aux.py for a device. There and on macOS, Model.py and model.py are one file. A bundle leaves
such files out, which is harmless on own cores, and for a file that is never imported.
"""

from __future__ import annotations

import sys
from collections.abc import Collection

from pymw_worker.formats import member_names

from pymw.programs.own_modules.module_origin import is_own


def reason(modules: Collection[str], paths: Collection[str], imported: Collection[str]) -> str:
    """Return why a module that a task needs is not in its bundle; "" if all are.

    Args:
        modules: Those to which the bundle's imports lead.
        paths: Those of the modules' files in the bundle.
        imported: The modules that the function's own code imports. Others count if the program has them.
    """
    spellings = {path.lower(): path for path in paths}
    for name in sorted(modules):
        if name not in sys.modules and name not in imported:
            continue
        stem = name.replace(".", "/")
        candidates = f"{stem}.py", f"{stem}/__init__.py"
        if any(path in paths for path in candidates):
            continue
        problem = member_names.problem_of(candidates[0])
        for path in candidates:
            if path.lower() in spellings:
                problem = (
                    f"differs only by case from {spellings[path.lower()]}, which Windows and macOS ignore"
                )
        if problem and is_own(name):
            return f"your module {name} cannot be sent to volunteers, because its name {problem}: rename it"
    return ""

"""The one answer to what becomes of a change that a call makes in its process.

    with pymw.Pool(1) as pool:         # like multiprocessing's, its one process keeps all changes
        pool.apply(set_mode, ["fast"])
        pool.apply(read_mode)

A program that was written for a pool relies on what that pool keeps, and needs no warning of it. The table is
in docs/contributors/architecture.md.
"""

from __future__ import annotations

from typing import NamedTuple


class Rule(NamedTuple):
    """What becomes of the changes in one part of a process.

    Attributes:
        is_undone: Whether the next call starts without them, unless a call has filled a cache.
        warns: Whether the program is warned if a call may have used one that has stayed.
        is_tracked: Whether processes report one that has stayed. The replaced pool would have handed it on to
            calls that now run in other processes.
    """

    is_undone: bool
    warns: bool
    is_tracked: bool = False

    @property
    def needs_watching(self) -> bool:
        """Whether anything depends on finding the changes."""
        return self.is_undone or self.warns or self.is_tracked


class WhatStays(NamedTuple):
    """The rules for the processes of one master. The defaults are those of a Master.

    Attributes:
        script: For the variables of the modules that are sent by value, such as __main__.
        modules: For those of the program's imported modules.
        settings: For those of libraries and of the process, and for the modules that only calls import.
        has_one_process: Whether the replaced pool would make the calls of all functions in the same process.
    """

    script: Rule = Rule(is_undone=True, warns=True)
    modules: Rule = Rule(is_undone=False, warns=True)
    settings: Rule = Rule(is_undone=True, warns=True)
    has_one_process: bool = False

    def of_variables(self, are_imported: bool) -> Rule:
        """Return the rule for variables, given whether they belong to an imported module."""
        return self.modules if are_imported else self.script


def in_place_of_pool(
    *, is_joblib: bool, has_initializer: bool, has_one_process: bool, is_local: bool
) -> WhatStays:
    """Return the rules for an Executor or a Pool.

    Args:
        is_joblib: Whether it replaces joblib's pool, which sends the script's variables with each batch.
        has_initializer: Whether each process is prepared for its calls.
        has_one_process: Whether the replaced pool would have only one.
        is_local: Whether the workers are the user's own processes, which live as long as a pool's.
    """
    has_one_process = has_one_process and not is_joblib
    is_undone = not (has_initializer or has_one_process)
    return WhatStays(
        script=Rule(is_undone, warns=is_joblib, is_tracked=not is_local),
        modules=Rule(is_undone=False, warns=False, is_tracked=not is_local),
        settings=Rule(is_undone, warns=False, is_tracked=not (is_local or is_undone)),
        has_one_process=has_one_process,
    )

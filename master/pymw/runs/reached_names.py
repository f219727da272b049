"""Tells which of a process's caches a function can use, so that the others don't count as its inputs.

Two functions of one module share a process, but only one of them may call the cached `load_table`.
"""

from __future__ import annotations

from pymw.programs.code_bundle import CodeBundle
from pymw.programs.own_modules import module_origin

_MOST_BUNDLES = 10_000


class ReachedNames:
    """The names in the code that each of this program's functions can run."""

    def __init__(self) -> None:
        self._names: dict[int, set[str] | None] = {}  # None if the function computes names
        self._noted: set[tuple[int, str]] = set()

    def note(self, function: int, bundle: CodeBundle) -> None:
        """Add a bundle of a function. Another one may have more code, which arguments have brought."""
        if (function, bundle.digest) in self._noted:
            return
        if len(self._noted) >= _MOST_BUNDLES:
            self._noted = set()
        self._noted.add((function, bundle.digest))
        earlier, names = self._names.get(function, set()), _names_in(bundle)
        self._names[function] = None if earlier is None or names is None else earlier | names

    def may_use(self, function: int, module: str, variable: str) -> bool:
        """Return whether a function may use a module's variable, or with "" what its import has read."""
        names = self._names.get(function)
        if names is None or not (module == "__main__" or module_origin.is_own(module)):
            return True
        if variable:
            return variable in names
        return module.rpartition(".")[2] in names


def _names_in(bundle: CodeBundle) -> set[str] | None:
    if bundle.program is None:
        return None
    snapshot = bundle.program.snapshot
    code = snapshot.code
    if code.lookups or code.imports_by_name or code.computes_names_in:
        return None
    of_functions = {reached.code.co_name for reached in snapshot.reached.codes}
    dotted = code.names | code.late_names | of_functions | bundle.modules
    return {part for name in dotted for part in name.split(".")}

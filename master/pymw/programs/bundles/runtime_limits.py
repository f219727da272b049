"""Finds the compiled packages that a function needs from the wasi runtime, and those that it lacks."""

from __future__ import annotations

import re

from pymw_packager.wasi.facts import PACKAGES
from pymw_worker import bundle as bundles
from pymw_worker import container

from pymw.errors import ModuleMissing
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.own_modules import module_origin, source_imports
from pymw.programs.own_modules.module_origin import Owner
from pymw.programs.own_modules.shipped_modules import always_imported, imports_of


def packages(bundle: CodeBundle) -> tuple[str, ...]:
    """Return the packages that the runtime must have: those that the function or its modules mention.

    Installed packages, such as joblib, often use numpy or Dask only if these are installed. So from each
    module that the user's code imports, only those imports are followed that are always made.
    """
    box = container.read(bundle.data, bundles.KIND)
    installed = {name for name in bundle.modules if module_origin.is_owned_by(name, Owner.INSTALLED)}
    # All files of a package are sent, even those that the function does not import.
    own = bundle.modules - installed
    imports = [one for name in own for one in imports_of(name)]
    imports += bundle.program.imports if bundle.program else ()
    if bundle.form == bundles.SOURCE:  # a pickle also has settings of packages that it does not need
        own |= {"function"}
        imports += source_imports.of_text(box.read("function"), "")
    texts = [box.read(name) for name in box.members if _module(name) in own]
    named = bundle.speaks_of.union(*((one.module, *one.taken()) for one in imports))
    loaded = {one for name in named & installed for one in always_imported(name, installed.__contains__)}
    needed = {*map(module_origin.top_of, loaded), *bundle.speaks_of, *bundle.required}
    return tuple(name for name in PACKAGES if name in needed or any(map(_imports(name).search, texts)))


def _module(member: str) -> str:
    """Return the name of the module in a file of a bundle."""
    path = member.removeprefix("modules/").removesuffix(".py").removesuffix("/__init__")
    return path.replace("/", ".")


def _imports(name: str) -> re.Pattern[bytes]:
    """Return a pattern that matches imports of a package."""
    return re.compile(rb"\b(?:import|from)\s[\w., ]*\b%b\b" % name.encode())


def refusal(bundle: CodeBundle) -> ModuleMissing | None:
    """Return why a function cannot run in the wasi runtime; None if no reason is known yet."""
    for name in sorted(bundle.required.difference(PACKAGES)):
        if module_origin.is_compiled(name):
            there = " and ".join(PACKAGES)
            return ModuleMissing(
                f"the wasi runtime lacks the module {name}: its only compiled packages are {there}"
            )
    return None

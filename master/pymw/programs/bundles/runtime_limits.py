"""Finds the compiled packages that a function needs from the wasi runtime, and those that it lacks.

    import joblib                  # imports numpy under `try`
    def digest(text):
        return joblib.hash(text)
    master.submit(digest, "abc")

This task must not wait for the much larger runtime with numpy, but one that imports numpy itself must get it.
"""

from __future__ import annotations

import re

from pymw_packager.wasi.facts import PACKAGES
from pymw_worker.formats import bundle as bundles
from pymw_worker.formats import container

from pymw.errors import ModuleMissing
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.own_modules import module_origin, source_imports
from pymw.programs.own_modules.module_origin import Owner, top_of
from pymw.programs.own_modules.shipped_modules import always_imported, imports_of
from pymw.programs.own_modules.source_imports import Import


def packages(bundle: CodeBundle) -> tuple[str, ...]:
    """Return the packages that the runtime must have: those that the function or its modules mention."""
    installed = {name for name in bundle.modules if module_origin.is_owned_by(name, Owner.INSTALLED)}
    own_modules = bundle.modules - installed
    box = container.read(bundle.data, bundles.KIND)
    # All files of a package are sent, even those that the function does not import.
    sources = [box.read(member) for member in box.members if _module_in(member) in own_modules]
    imports = [statement for name in own_modules for statement in imports_of(name)]
    if bundle.program:
        imports += bundle.program.imports
    if bundle.form == bundles.SOURCE:  # not a pickle: it also has settings of packages that it does not need
        sources.append(box.read("function"))
        imports += source_imports.of_text(box.read("function"), "")
    needed = _loaded_by_installed(bundle, imports, installed) | bundle.speaks_of | bundle.required
    return tuple(name for name in PACKAGES if name in needed or _is_imported_in(sources, name))


def _loaded_by_installed(bundle: CodeBundle, imports: list[Import], installed: set[str]) -> set[str]:
    """Return the packages that are loaded through the installed modules that the user's code imports.

    Installed packages often use numpy only if it is there, so only their certain imports are followed.
    """
    names = set(bundle.speaks_of)
    for statement in imports:
        names.add(statement.module)
        names.update(statement.taken())
    loaded: set[str] = set()
    for name in names & installed:
        loaded.update(map(top_of, always_imported(name, installed.__contains__)))
    return loaded


def _module_in(member: str) -> str:
    """Return the name of the module in a file of a bundle."""
    path = member.removeprefix("modules/").removesuffix(".py").removesuffix("/__init__")
    return path.replace("/", ".")


def _is_imported_in(sources: list[bytes], package: str) -> bool:
    statement = re.compile(rb"\b(?:import|from)\s[\w., ]*\b%b\b" % package.encode())
    return any(statement.search(source) for source in sources)


def refusal(bundle: CodeBundle) -> ModuleMissing | None:
    """Return why a function cannot run in the wasi runtime; None if no reason is known yet."""
    for name in sorted(bundle.required.difference(PACKAGES)):
        if module_origin.is_compiled(name):
            available = " and ".join(PACKAGES)
            return ModuleMissing(
                f"the wasi runtime lacks the module {name}: its only compiled packages are {available}"
            )
    return None

"""Modules that earlier releases had at another path: programs that import them there continue to work."""

import importlib
import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec
from types import ModuleType

# The modules inside a package move with it.
MOVED = {
    "pymw.boinc.embedded": "pymw_server.embedded",
    "pymw.boinc.protocol.code_signing": "pymw_server.protocol.code_signing",
    "pymw.boinc.stock": "pymw_server.stock",
    "pymw.boinc.stock.setup.findings": "pymw.cli.findings",
    "pymw.changes": "pymw.programs.changes",
    "pymw.cli.project": "pymw_server.cli.project",
    "pymw.cli.project_commands": "pymw_server.cli.project_commands",
    "pymw.cli.project_serve": "pymw_server.cli.project_serve",
    "pymw.cli.project_tables": "pymw_server.cli.project_tables",
    "pymw.code": "pymw.programs",
    "pymw.comparison": "pymw_server.comparison",  # scripts of existing projects name it
    "pymw.dispatcher": "pymw.dispatching.dispatcher",
    "pymw.dispatching.file_hints": "pymw.files.returning.file_hints",
    "pymw.dispatching.named_files": "pymw.files.named_files",
    "pymw.dispatching.output_files": "pymw.files.returning.output_files",
    "pymw.dispatching.wanted_files": "pymw.files.returning.wanted_files",
    "pymw.embedded": "pymw_server.embedded",
    "pymw.ending": "pymw.tasks.ending",
    "pymw.functions": "pymw.programs.code_bundle",
    "pymw.interfaces.publishing": "pymw.files.publishing",
    "pymw.key_files": "pymw.tasks.task_keys",
    "pymw.keys": "pymw.programs.changes.fingerprint",
    "pymw.options": "pymw.tasks.options",
    "pymw.pool": "pymw.interfaces.pool",
    "pymw.programs.bundles.data_files": "pymw.files.data_files",
    "pymw.programs.bundles.task_folder": "pymw.files.task_folder",
    "pymw.programs.changes.import_hook": "pymw.programs.own_modules.import_hook",
    "pymw.programs.data_files": "pymw.files.data_files",
    "pymw.programs.large_data.shared_arguments": "pymw.programs.large_data.blobs",
    "pymw.programs.named_files": "pymw.files",
    "pymw.programs.shared_arguments": "pymw.programs.large_data.blobs",
    "pymw.programs.task_folder": "pymw.files.task_folder",
    "pymw.programs.task_keys": "pymw.tasks.task_keys",
    "pymw.project.project": "pymw_server.embedded.project",
    "pymw.project.volunteer": "pymw_server.embedded.volunteer",
    "pymw.results.comparison": "pymw_server.comparison",
    "pymw.server": "pymw_server.stock",  # like comparison
    "pymw.signing": "pymw.tasks.task_keys",
    "pymw.stock": "pymw_server.stock",  # like comparison
    "pymw.system.locks": "pymw_packager.locks",
    "pymw.system.temporary_folder": "pymw_packager.temporary_folder",
    "pymw.tasks.file_names": "pymw.files.file_names",
}
_OF_PROGRAMS = {  # by their folder in pymw.programs, which had them at its top
    "bundles": "older_workers oldest_python runtime_limits several_calls source_text",
    "changes": "fingerprint hash_seed",
    "graph": "call_arguments",
    "large_data": "mapped_data stored_data written_pages",
    "own_modules": "by_value code_files module_files shipped_modules",
    "pickles": "for_other_python own_annotations pickling rebuilding synchronizers",
    "settings": "handles",
}
MOVED |= {
    f"pymw.programs.{name}": f"pymw.programs.{folder}.{name}"
    for folder, names in _OF_PROGRAMS.items()
    for name in names.split()
}


def follow() -> None:
    """Make imports of an old path return the module at its new one."""
    if Finder not in sys.meta_path:
        # First: the usual finder would create a duplicate of a module inside a moved package.
        sys.meta_path.insert(0, Finder)


def _new_path(name: str) -> str | None:
    old = max((path for path in MOVED if f"{name}.".startswith(f"{path}.")), key=len, default=None)
    return None if old is None else MOVED[old] + name[len(old) :]


class Finder:
    """Finds the modules of MOVED, as a finder on sys.meta_path."""

    @staticmethod
    def find_spec(
        name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Return the specification of a module that has moved, None for all others."""
        # `python -m` runs a __main__ where the usual finder finds it: in the moved package's folder.
        if not name.startswith("pymw.") or name.endswith(".__main__") or _new_path(name) is None:
            return None
        return ModuleSpec(name, _Loader, is_package=True)  # type: ignore[arg-type]


class _Loader:
    """Returns the module at the new path: the same object, not a copy."""

    @staticmethod
    def create_module(spec: ModuleSpec) -> ModuleType | None:
        return None  # creates one by default, which is then discarded

    @staticmethod
    def exec_module(module: ModuleType) -> None:
        # The import system returns the entry of sys.modules when the loader is done.
        sys.modules[module.__name__] = importlib.import_module(_new_path(module.__name__) or "")

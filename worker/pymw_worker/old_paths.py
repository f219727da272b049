"""The paths by which stored data names the worker's modules: values, saved arguments, and code bundles.

A bundle of PyMW 1.x has its own copies of up to twenty modules, and puts them into sys.modules unless the
worker's have the same VERSION. None has a VERSION now, so such a bundle always runs the copies for which its
pickle was written. The copies import other modules by these paths; tests/released shows that they still work.
"""

import sys

MOVED = {
    "pymw_worker.arguments": "pymw_worker.formats.arguments",
    "pymw_worker.arrays": "pymw_worker.pickling.arrays",
    "pymw_worker.bundle": "pymw_worker.formats.bundle",
    "pymw_worker.calls": "pymw_worker.wrappers.calls",
    "pymw_worker.chunk": "pymw_worker.wrappers.chunk",
    "pymw_worker.clock": "pymw_worker.system.clock",
    "pymw_worker.command": "pymw_worker.wrappers.command",
    "pymw_worker.container": "pymw_worker.formats.container",
    "pymw_worker.digests": "pymw_worker.formats.digests",
    "pymw_worker.durable": "pymw_worker.system.durable",
    "pymw_worker.ed25519": "pymw_worker.formats.ed25519",
    "pymw_worker.file_watch": "pymw_worker.files.file_watch",
    "pymw_worker.forms": "pymw_worker.pickling.reducers",
    "pymw_worker.frames": "pymw_worker.pickling.frames",
    "pymw_worker.instances": "pymw_worker.pickling.instances",
    "pymw_worker.lacks": "pymw_worker.formats.missing_list",
    "pymw_worker.log": "pymw_worker.formats.log",
    "pymw_worker.manifest": "pymw_worker.formats.manifest",
    "pymw_worker.member_names": "pymw_worker.formats.member_names",
    "pymw_worker.molecules": "pymw_worker.pickling.molecules",
    "pymw_worker.moved_paths": "pymw_worker.files.moved_paths",
    "pymw_worker.outcome": "pymw_worker.formats.outcome",
    "pymw_worker.parcels": "pymw_worker.files.parcels",
    "pymw_worker.paths": "pymw_worker.system.paths",
    "pymw_worker.places": "pymw_worker.files.redirection",
    "pymw_worker.platforms": "pymw_worker.system.platforms",
    "pymw_worker.program": "pymw_worker.single_file",
    "pymw_worker.raised": "pymw_worker.pickling.raised",
    "pymw_worker.reporting": "pymw_worker.task_api.progress_file",
    "pymw_worker.reports": "pymw_worker.task_api.reports",
    "pymw_worker.script": "pymw_worker.wrappers.script",
    "pymw_worker.signatures": "pymw_worker.formats.signatures",
    "pymw_worker.states": "pymw_worker.pickling.state_comparison",
    "pymw_worker.stderr": "pymw_worker.system.stderr",
    "pymw_worker.tables": "pymw_worker.pickling.tables",
    "pymw_worker.value_paths": "pymw_worker.pickling.value_paths",
    "pymw_worker.values": "pymw_worker.pickling.values",
    "pymw_worker.words": "pymw_worker.formats.line_words",
    "pymw_worker.zones": "pymw_worker.pickling.zones",
    # Only bundles and arguments have had these paths.
    "pymw_worker.file_functions": "pymw_worker.files.file_functions",
    "pymw_worker.output_limits": "pymw_worker.files.output_limits",
    "pymw_worker.path_strings": "pymw_worker.files.path_strings",
    "pymw_worker.placed_files": "pymw_worker.files.placed_files",
    "pymw_worker.value_strings": "pymw_worker.files.value_strings",
    "pymw_parcels": "pymw_worker.files.parcels",
}
_OLD_PATHS = dict([(new, old) for old, new in MOVED.items()])


def follow():
    """Make imports of an old path return the module at its new one."""
    if _finder not in sys.meta_path:
        sys.meta_path.append(_finder)


def loaded(name):
    """Return a module if it is loaded, or the copy that a bundle has put under its old path; else None."""
    return sys.modules.get(_OLD_PATHS[name]) or sys.modules.get(name)


def name_in_pickles(name):
    """Return the old path of the module that is being imported, and register the module under it.

    A pickle refers to a function by the `__name__` that its module had when the function was defined. Those
    names are a format, so a module whose functions pickles call assigns this value to `__name__` first.
    """
    old = _OLD_PATHS[name]
    package, _, last = old.rpartition(".")
    sys.modules[old] = sys.modules[name]
    setattr(sys.modules[package], last, sys.modules[name])
    return old


def mark_series():
    """Do nothing, as `begin_series` and `end_series` of task_changes.py.

    A bundle's copy of calls.py calls these. If its function has variables, it has its own task_changes, too.
    """


class _Finder(object):
    """Finds and loads the modules of MOVED, as an entry of sys.meta_path: the same objects, not copies."""

    def find_spec(self, name, path=None, target=None):
        """Return the specification of a module that has moved, None for all others. For Python 3.4 and up."""
        if name not in MOVED:
            return None
        return type(sys.__spec__)(name, self)  # novm  importlib.machinery would be slow to import

    def create_module(self, spec):
        """Let Python create a module, which `exec_module` replaces."""
        return None

    def exec_module(self, module):
        """Register the moved module. The import system returns the entry of sys.modules."""
        self.load_module(module.__name__)

    def find_module(self, name, path=None):
        """Return the loader of a module that has moved, None for all others. For older Pythons."""
        return self if name in MOVED else None

    def load_module(self, name):
        """Import a module at its new path, and register it under the old one."""
        __import__(MOVED[name])
        sys.modules[name] = sys.modules[MOVED[name]]
        return sys.modules[name]


_finder = _Finder()

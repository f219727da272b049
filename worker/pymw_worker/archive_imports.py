"""Lets Python compile each module of the worker's archive once, and not twice.

An archive has compiled modules for at most one version of Python. Since 3.4, an import first asks for the
module's path, and zipimport compiles the whole module only to answer that.
"""

import os
import sys


def speed_up():
    """Take over the imports from the archive, if this module comes from one and was compiled just now."""
    loader, zipimport = globals().get("__loader__"), sys.modules.get("zipimport")
    is_in_archive = zipimport is not None and type(loader) is zipimport.zipimporter  # novm
    if sys.version_info < (3, 4) or not (is_in_archive and __file__.endswith(".py")):
        return

    class Importer(zipimport.zipimporter):  # novm
        def get_filename(self, fullname):
            """Return the path of a module's source, which this archive always has."""
            stem = os.path.join(self.archive, self.prefix + fullname.rpartition(".")[2])
            return os.path.join(stem, "__init__.py") if self.is_package(fullname) else stem + ".py"

    def is_inside(path):
        return isinstance(path, str) and (path + os.sep).startswith(loader.archive + os.sep)

    def importer_for(path):
        if not is_inside(path):
            raise ImportError("not in the worker's archive")
        return Importer(path)

    sys.path_hooks.insert(0, importer_for)
    for path in list(filter(is_inside, sys.path_importer_cache)):
        del sys.path_importer_cache[path]

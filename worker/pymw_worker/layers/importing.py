"""Lets a task, and the programs that it starts, use the packages and commands of its layers."""

import os
import site
import sys

from pymw_worker import names

PACKAGES, COMMANDS = "lib", "Scripts" if os.name == "nt" else "bin"  # folders of a layer


def begin():
    """Put the layers before the Python's own packages, but after the worker."""
    layers = [path for path in os.environ[names.LAYERS_VARIABLE].split(os.pathsep) if path]
    packages = [os.path.join(path, PACKAGES) for path in layers]
    home = os.path.dirname(sys.executable)  # of a conda environment, if that is the layer with the Python
    with_data = [path for path in layers if set(os.listdir(path)) - set([PACKAGES, COMMANDS, "python"])]
    # Packages look for data files below sys.prefix; those that came with the Python must still find theirs.
    if with_data and not [name for name in ("share", "Library") if os.path.isdir(os.path.join(home, name))]:
        sys.prefix = with_data[0]
        sys.modules.pop("sysconfig", None)  # it has a copy
    sys.path[1:1] = packages
    for path in packages:
        site.addsitedir(path)  # for its .pth files
    commands = [os.path.join(path, COMMANDS) for path in layers + [home]] + [home]
    if os.name == "nt":
        commands.append(os.path.join(home, "Library", "bin"))
    os.environ["PATH"] = os.pathsep.join(commands + [os.environ.get("PATH") or os.defpath])
    os.environ["PYTHONPATH"] = os.pathsep.join(packages)
    os.environ[names.PYTHON_VARIABLE] = sys.executable

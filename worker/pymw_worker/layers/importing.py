"""Lets a task, and the programs that it starts, use the packages and commands of its layers."""

import os
import site
import sys

from pymw_worker import names

PACKAGES, COMMANDS = "lib", os.name == "nt" and "Scripts" or "bin"  # folders of a layer
PYTHON_VARIABLE = "PYMW_PYTHON"  # the program that a layer's commands start


def begin():
    """Put the layers before the Python's own packages, but after the worker."""
    layers = [path for path in os.environ[names.LAYERS_VARIABLE].split(os.pathsep) if path]
    packages = [os.path.join(path, PACKAGES) for path in layers]
    sys.path[1:1] = packages
    for path in packages:
        site.addsitedir(path)  # for its .pth files
    home = os.path.dirname(sys.executable)  # of a conda environment, if that is the layer with the Python
    commands = [os.path.join(path, COMMANDS) for path in layers + [home]] + [home]
    if os.name == "nt":
        commands.append(os.path.join(home, "Library", "bin"))
    os.environ["PATH"] = os.pathsep.join(commands + [os.environ.get("PATH") or os.defpath])
    os.environ["PYTHONPATH"] = os.pathsep.join(packages)
    os.environ[PYTHON_VARIABLE] = sys.executable

"""Linux: runs an embedded Python with the computer's C library, if that is newer than its own.

A card's driver is built for the computer's glibc and libstdc++, and does not load with older ones: Debian
12's Mesa needs glibc 2.36, and our Python brings 2.34.
"""

import os
import re
import subprocess

from pymw_worker.boinc.init_data import decode
from pymw_worker.system import durable

# The Python's RPATH leads to its own copies, so these must be loaded before it looks for them.
_LIBRARIES = (
    "libc.so.6 libm.so.6 libdl.so.2 libpthread.so.0 librt.so.1 libutil.so.1 libanl.so.1 libmvec.so.1 "
    "libnsl.so.1 libresolv.so.2 libgcc_s.so.1 libstdc++.so.6"
).split()
# The loader ignores LD_LIBRARY_PATH if it has --library-path, but the client may have found the driver by it.
_SCRIPT = """#!/bin/sh
libraries='$ORIGIN/../lib'${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}
exec %s --argv0 %s --preload %s --library-path "$libraries" %s "$@"
"""


def write_starter(python, folder):
    """Write a script that starts a Python with the system's C library; return its path, or None if unneeded.

    Raises EnvironmentError.

    Args:
        python: the path of its executable.
        folder: a new folder for the script.
    """
    root = os.path.dirname(python)
    own, program = os.path.join(root, "lib", "ld.so"), os.path.join(root, "bin", "python")
    if not os.path.exists(own):
        return None
    named = re.search(
        "\0(/[!-~]*/ld[!-~]*\\.so[.0-9]*)\0", durable.read_bytes(program, 4096).decode("latin-1")
    )
    loader = named and str(named.group(1))
    if not loader or _version(loader) <= _version(own):
        return None
    libraries = [os.path.join(os.path.dirname(os.path.realpath(loader)), name) for name in _LIBRARIES]
    words = loader, python, " ".join([path for path in libraries if os.path.exists(path)]), program
    script = _SCRIPT % tuple(["'%s'" % word.replace("'", "'\\''") for word in words])
    os.mkdir(folder)
    path = os.path.join(folder, "python")
    durable.write_in_place(path, getattr(os, "fsencode", str)(script))
    os.chmod(path, 448)  # 0700
    return path


def _version(loader):
    """Return the version of a loader of glibc; () if it is missing, or from before 2.33 and --argv0."""
    try:
        child = subprocess.Popen([loader, "--version"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    except EnvironmentError:
        return ()
    match = re.search("version ([0-9]+)\\.([0-9]+)", decode(child.communicate()[0]))
    return tuple([int(number) for number in match.groups()]) if match else ()

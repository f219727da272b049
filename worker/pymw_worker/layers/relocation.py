"""Writes the folder of a conda environment into those of its files that have a placeholder for it."""

import binascii
import os
import re
import subprocess
import sys

from pymw_worker.errors import Unloadable
from pymw_worker.system import durable, paths

LIST = "pymw_relocated.txt"  # in the layer: the paths of these files, one a line
# Programs have room for a folder of this length. Conda's own placeholders have 255 characters.
PLACEHOLDER = "/pymw" + "_placeholder" * 20

_ZERO = "\0".encode("ascii")
_MACH_O = binascii.unhexlify("cffaedfe".encode("ascii"))


def apply(work, folder):
    """Change the files below `work`, which will be renamed to `folder`.

    Raises Unloadable, EnvironmentError.
    """
    if not os.path.exists(os.path.join(work, LIST)):
        return
    old, new = PLACEHOLDER.encode("ascii"), os.fsencode(folder.replace(os.sep, "/"))  # novm
    if len(new) > len(old):
        raise Unloadable("the path %s is too long for conda's programs" % folder)
    for name in filter(None, durable.read_bytes(os.path.join(work, LIST)).decode("utf-8").split("\n")):
        path = paths.below(work, name)
        content = durable.read_bytes(path)
        durable.write_in_place(path, replaced(content, old, new))
        if sys.platform == "darwin" and content.startswith(_MACH_O):  # Apple's processors need a signature
            subprocess.call(["/usr/bin/codesign", "--force", "--sign", "-", path])


def replaced(content, old, new):
    """Replace bytes in a file's content. In a program, each string is filled with zeros to its old length."""
    if _ZERO not in content:
        return content.replace(old, new)
    string = re.compile(re.escape(old) + "[^\0]*".encode("ascii"))
    return string.sub(lambda match: match.group().replace(old, new).ljust(len(match.group()), _ZERO), content)

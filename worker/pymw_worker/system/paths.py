"""Makes text usable as a path, in every Python and locale.

Names in containers are text. Python 2 has the paths of the slot as bytes, and raises an error when it joins
such a path with text, unless the path is ASCII. So all names become paths here:

* On Unix, Python 2 gets bytes. Names are UTF-8 on the disk, unless Python 3's locale has another encoding.
* On Windows, Python 2 gets text, because its bytes know only the letters of the ANSI code page.
"""

import os

from pymw_worker import text

_WINDOWS = os.name == "nt"
_UNLIMITED = "\\\\?\\"  # Windows allows 260 characters in a path that does not begin like this
_SHARE = "\\\\"


def of(path):
    """Return a path, or a name from a container, in the form in which it can be joined with all others."""
    if _WINDOWS:
        return _decoded(path)
    if not text.PYTHON_3:
        return text.to_bytes(path)
    try:
        os.fsencode(path)  # novm: Python 3.2
    except UnicodeError:  # before Python 3.7, the locale C knows only ASCII
        return os.fsdecode(path.encode("utf-8"))  # novm
    return path


def below(folder, name):
    """Return the path of a name in a folder. The name has / between its parts."""
    return os.path.join(of(folder), *of(name).split("/"))


def whole(path):
    """Return a path below which Windows finds every file, whatever the length and letters of its name."""
    path = of(path)
    if not _WINDOWS or path.startswith(_UNLIMITED):
        return path
    path = os.path.abspath(path)
    if path.startswith(_SHARE):
        return _UNLIMITED + "UNC\\" + path[len(_SHARE) :]
    return _UNLIMITED + path


def to_text(path):
    """Return a path, or a word of the command line, as text for containers and messages."""
    if _WINDOWS:
        path = _decoded(path)
    elif text.PYTHON_3:
        path = path.encode("utf-8", "surrogateescape")  # the bytes that the locale does not know
    return text.to_text(path)


def from_client(word):
    """Return a word of a workunit's command line as the text that the project has sent.

    That is UTF-8, but the client on Windows passes it on as if it were in the ANSI code page.
    """
    word = to_text(word)
    if not _WINDOWS:
        return word
    try:
        sent = word.encode("mbcs")
        if sent.decode("mbcs") == word:
            return sent.decode("utf-8")
    except UnicodeError:
        pass  # another program has started the worker, and has passed the word on unchanged
    return word


def _decoded(path):
    if isinstance(path, text.BYTES):
        return path.decode("mbcs")
    return path

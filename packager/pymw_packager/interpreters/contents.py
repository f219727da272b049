"""Lists what a runtime gets of the standard library, and in which form.

Modules are named by their paths below the library, without ending: `xml/dom` is that package, with all in it.

A lean Python (`--lean`) lacks NOT_LEAN and NOT_LEAN_EXTENSIONS. Without OpenSSL it has no `hashlib.scrypt`
and no RIPEMD, and from Python 3.12 on no `hashlib.pbkdf2_hmac`. It has no files of the FROZEN modules, so
`-X frozen_modules=off` does not work. Modules that travel as source are compiled at each import.
"""

from collections.abc import Mapping
from pathlib import PurePosixPath

# What no task can use: tests, windows, help texts, means to install, a machine's own settings.
OMITTED = frozenset(
    [
        "__pycache__",
        "dist-packages",
        "ensurepip",
        "idlelib",
        "lib-dynload",
        "lib2to3",
        "pydoc_data",
        "site-packages",
        "sitecustomize.py",
        "test",
        "tests",
        "tkinter",
        "turtle.py",
        "turtledemo",
        "usercustomize.py",
    ]
)

# CPython's own tests, windows, terminals; and the only modules that would pull in Kerberos (nis) or a
# database (_dbm).
OMITTED_EXTENSIONS = frozenset(
    [
        "_ctypes_test",
        "_curses",
        "_curses_panel",
        "_dbm",
        "_gdbm",
        "_testbuffer",
        "_testcapi",
        "_testclinic",
        "_testclinic_limited",
        "_testexternalinspection",
        "_testimportmultiple",
        "_testinternalcapi",
        "_testlimitedcapi",
        "_testmultiphase",
        "_testsinglephase",
        "_tkinter",
        "_xxtestfuzz",
        "nis",
        "readline",
        "xxlimited",
        "xxlimited_35",
        "xxsubtype",
    ]
)

# Travel as source, which takes half the room of compiled code, and half again of the time to import: tools
# for programmers, servers, mail, what Python has built in or replaces by C.
SELDOM = frozenset(
    [
        "__phello__",
        "_aix_support",
        "_bootsubprocess",
        "_osx_support",
        "_pydecimal",
        "_pyio",
        "_pylong",
        "_pyrepl",
        "aifc",
        "antigravity",
        "asynchat",
        "asyncore",
        "bdb",
        "cProfile",
        "cgi",
        "cgitb",
        "chunk",
        "cmd",
        "code",
        "compileall",
        "crypt",
        "curses",
        "distutils",
        "doctest",
        "ftplib",
        "http/cookiejar",
        "http/cookies",
        "http/server",
        "imaplib",
        "imghdr",
        "importlib/_bootstrap",
        "importlib/_bootstrap_external",
        "mailbox",
        "mailcap",
        "modulefinder",
        "msilib",
        "nntplib",
        "nturl2path",
        "pdb",
        "pickletools",
        "pipes",
        "poplib",
        "profile",
        "pstats",
        "pty",
        "pyclbr",
        "pydoc",
        "rlcompleter",
        "smtpd",
        "smtplib",
        "sndhdr",
        "sunau",
        "symtable",
        "tabnanny",
        "telnetlib",
        "this",
        "trace",
        "tty",
        "unittest",
        "uu",
        "venv",
        "webbrowser",
        "wsgiref",
        "xdrlib",
        "xml/dom",
        "xml/sax",
        "xmlrpc",
        "zipapp",
    ]
)

# Travel as source as well: large ones that most tasks do without.
LARGE = frozenset(
    [
        "_strptime",
        "argparse",
        "asyncio",
        "calendar",
        "concurrent",
        "configparser",
        "csv",
        "dbm",
        "difflib",
        "email",
        "filecmp",
        "fileinput",
        "fractions",
        "gzip",
        "html",
        "http/client",
        "imp",
        "importlib/metadata",
        "importlib/resources",
        "ipaddress",
        "logging/config",
        "logging/handlers",
        "mimetypes",
        "multiprocessing",
        "pkgutil",
        "plistlib",
        "pprint",
        "shelve",
        "socketserver",
        "ssl",
        "statistics",
        "stringprep",
        "sysconfig",
        "tarfile",
        "timeit",
        "tomllib",
        "tracemalloc",
        "urllib/request",
        "urllib/robotparser",
        "wave",
        "xml/etree",
        "zipfile",
        "zipimport",
        "zoneinfo",
    ]
)

# fmt: off
ASIAN_CODECS = frozenset([
    "big5", "big5hkscs", "cp932", "cp949", "cp950", "euc_jis_2004", "euc_jisx0213",
    "euc_jp", "euc_kr", "gb18030", "gb2312", "gbk", "hz", "iso2022_jp",
    "iso2022_jp_1", "iso2022_jp_2", "iso2022_jp_2004", "iso2022_jp_3", "iso2022_jp_ext", "iso2022_kr",
    "johab", "shift_jis", "shift_jis_2004", "shift_jisx0213",
])
# fmt: on

# The only modules that a lean library has compiled: what the worker and cloudpickle import for every task, in
# any version of Python. So are optparse and shutil, but they would take the Windows payload over 3 MB.
# fmt: off
EVERY_TASK = frozenset([
    "_colorize", "_compat_pickle", "_opcode_metadata", "_py_warnings", "_weakrefset", "annotationlib", "ast",
    "base64", "codeop", "collections", "contextlib", "copy", "copyreg", "ctypes/__init__", "ctypes/_endian",
    "ctypes/wintypes", "dataclasses", "dis", "encodings/__init__", "encodings/aliases", "encodings/utf_8",
    "enum", "fnmatch", "functools", "glob", "hashlib", "importlib/__init__", "inspect", "keyword",
    "linecache", "locale", "logging/__init__", "opcode", "operator", "pickle", "platform", "re", "reprlib",
    "selectors", "signal", "sre_compile", "sre_constants", "sre_parse", "string", "struct", "subprocess",
    "threading", "token", "tokenize", "traceback", "types", "typing", "uuid", "warnings", "weakref",
])
# Inside the interpreter since Python 3.11 (Python/frozen.c), which then never reads their files.
FROZEN = frozenset([
    "_collections_abc", "_sitebuiltins", "abc", "codecs", "genericpath", "importlib/_bootstrap",
    "importlib/_bootstrap_external", "importlib/machinery", "importlib/util", "io", "ntpath", "os",
    "posixpath", "runpy", "site", "stat", "zipimport",
])
# Cannot be imported on Windows, or is used only on other systems.
UNIX_ONLY = frozenset([
    "asyncio/unix_events", "ctypes/_aix", "ctypes/macholib", "multiprocessing/forkserver",
    "multiprocessing/popen_fork", "multiprocessing/popen_forkserver", "multiprocessing/popen_spawn_posix",
])
# fmt: on

# Much in use among packages, or by what is left.
LEAN_ALL_THE_SAME = frozenset(["_pylong", "http/cookies", "unittest"]) | FROZEN

# What a lean Python lacks.
NOT_LEAN = (SELDOM - LEAN_ALL_THE_SAME) | {"sqlite3", "ssl"} | {f"encodings/{name}" for name in ASIAN_CODECS}
NOT_LEAN_EXTENSIONS = frozenset(
    [
        "_codecs_cn",
        "_codecs_hk",
        "_codecs_iso2022",
        "_codecs_jp",
        "_codecs_kr",
        "_codecs_tw",
        "_hashlib",
        "_msi",
        "_multibytecodec",
        "_sqlite3",
        "_ssl",
        "winsound",
    ]
)
# They only speed up modules that work without them, and that tasks seldom spend their time in.
ACCELERATORS = frozenset(["_asyncio", "_elementtree", "_zoneinfo"])
# The libraries that only these are linked to.
NOT_LEAN_LIBRARIES = ("libcrypto", "libssl", "sqlite3", "libsqlite3")


def is_wanted_extension(name: str, *, lean: bool = False) -> bool:
    """Return whether a runtime gets an extension module with this file name, such as ``_ssl.pyd``."""
    stem, _, suffix = name.partition(".")
    if lean and stem in NOT_LEAN_EXTENSIONS | ACCELERATORS:
        return False
    return suffix.endswith(("so", "pyd")) and stem not in OMITTED_EXTENSIONS


def is_wanted_module(path: str) -> bool:
    """Return whether a runtime gets a file of the standard library, such as ``xml/dom/minidom.py``."""
    return path.endswith(".py") and OMITTED.isdisjoint(path.split("/")) and not path.startswith("config-")


def is_not_lean(module: str) -> bool:
    """Return whether a lean Python lacks a module, such as ``xml.dom``."""
    return is_among(module.replace(".", "/") + ".py", NOT_LEAN) or module in NOT_LEAN_EXTENSIONS


def is_among(path: str, names: frozenset[str]) -> bool:
    """Return whether ``names`` has the module of a file, such as ``xml/dom/minidom.py``, or its package."""
    module = PurePosixPath(path).with_suffix("")
    return any(str(part) in names for part in (module, *module.parents))


def without(modules: Mapping[str, bytes], names: frozenset[str]) -> dict[str, bytes]:
    """Return a library's files except those of some modules and packages."""
    return {path: content for path, content in modules.items() if not is_among(path, names)}

"""Finds BOINC's client. On Debian and Ubuntu it can be fetched into PyMW's cache instead, without root."""

import os
import re
import shutil
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from pymw_packager import cache, process_environment, subprocesses
from pymw_packager.debian import apt, deb_file
from pymw_packager.errors import FetchError, MissingToolError, PackagerError
from pymw_packager.files import error_context
from pymw_packager.locks import locked
from pymw_packager.temporary_folder import work_folder

KIND = "boinc"  # the cache's folder
PROGRAM_FOLDERS = ("usr/bin", "usr/local/bin")  # in Debian's package, and in that of BOINC's own apt source
_PACKAGE = "boinc-client"
_PROGRAMS = ("boinc", "boinccmd")
_APT = ("apt-get", "apt-cache", "dpkg", "dpkg-query")
_START_SECONDS = 60.0
_SYSTEM_PATH = ["/usr/local/bin", "/usr/bin", "/bin"]
_INHERITED = re.compile(
    r"HOME|USER|LOGNAME|LANG|LC_\w+|TZ|TMPDIR|LD_LIBRARY_PATH|SSL_CERT_\w+|\w+_VISIBLE_DEVICES"
    r"|SYSTEMROOT|SYSTEMDRIVE|WINDIR|COMSPEC|PATHEXT|TEMP|TMP|USERPROFILE|LOCALAPPDATA|PROGRAM\w+|PROCESSOR_\w+"
)
WHERE_TO_GET = (
    "install it from https://boinc.berkeley.edu/download.php, or your system's package boinc-client"
)

Environment = dict[str, str]


def find(program: str, environment: Mapping[str, str] | None = None) -> Path | None:
    """Return the path of the installed `boinc` or `boinccmd`; None if it is missing.

    Args:
        environment: the variables whose PATH is searched first; None: ours.
    """
    folders = os.get_exec_path(environment)
    if sys.platform == "win32":  # its installer leaves PATH as it is
        parents = filter(None, map(os.environ.get, ("ProgramW6432", "ProgramFiles")))
        folders += [f"{parent}/BOINC" for parent in parents]
    path = shutil.which(program, path=os.pathsep.join(folders))
    return Path(path).absolute() if path else None


def is_installed() -> bool:
    """Return whether this computer has a client without PyMW's help."""
    return _installed() is not None


def require() -> None:
    """Raise MissingToolError if the client is not installed, and cannot be fetched here."""
    if sys.platform == "darwin":  # its installer has no boinccmd, and its client insists on its own accounts
        raise MissingToolError(
            "PyMW cannot run its own BOINC client on a Mac: install BOINC from "
            "https://boinc.berkeley.edu/download.php, and choose Add project in its Manager instead."
        )
    if not is_installed() and not all(map(shutil.which, _APT)):
        raise MissingToolError(
            f"BOINC's client is missing: {WHERE_TO_GET}, and put boinc and boinccmd on PATH."
        )


def environment(say: Callable[[str], None]) -> Environment:
    """Return the environment variables that run `boinc` and `boinccmd`; fetch these if they are missing.

    Raises:
        PackagerError: they cannot be fetched.
    """
    require()
    if installed := _installed():
        return installed
    architecture = subprocesses.run(["dpkg", "--print-architecture"], FetchError, "dpkg fails").strip()
    with error_context(cache.root(), "written"), locked(cache.folder(KIND)):
        # Computers may share a home folder, and an upgrade of the system may take a library away.
        for tree in sorted(cache.folder(KIND).glob(f"{architecture}-*")):
            if not _problem(_inside(tree)):
                return _inside(tree)
        say(f"BOINC is not installed: fetching the package {_PACKAGE} into {cache.folder(KIND)}, once")
        fetched = _inside(_fetch(architecture))
    if problem := _problem(fetched):
        raise MissingToolError(problem)
    return fetched


def _installed() -> Environment | None:
    """Return the environment variables that find the installed client; None if there is none."""
    programs = [find(program) for program in _PROGRAMS]
    if not all(programs):
        return None
    return _variables([program.parent for program in programs if program], [])


def _fetch(architecture: str) -> Path:
    """Unpack the client's package, and the libraries that this system lacks; return their folder."""
    packages = apt.for_architecture(architecture)
    names = [package.name for package in packages.closure([_PACKAGE])]
    present = _present(architecture) - {_PACKAGE}
    files = packages.fetch([name for name in names if name not in present])
    tree = cache.folder(KIND) / f"{architecture}-{cache.digest(sorted(file.name for file in files))[:12]}"
    with work_folder(tree.parent) as work:
        for file in files:
            deb_file.unpack(file, work / "new")
        shutil.rmtree(tree, ignore_errors=True)  # it has not worked
        cache.settle(work / "new", tree)
    return tree


def _present(architecture: str) -> set[str]:
    """Return the names of the installed packages of an architecture."""
    command = ["dpkg-query", "--show", "--showformat=${db:Status-Status} ${Architecture} ${Package}\n"]
    lines = subprocesses.run(command, FetchError, "dpkg cannot list its packages").splitlines()
    return {line.split()[-1] for line in lines if line.startswith(f"installed {architecture} ")}


def _inside(tree: Path) -> Environment:
    """Return the environment variables that find the programs and libraries of unpacked packages."""
    programs = [tree / folder for folder in PROGRAM_FOLDERS]
    return _variables(programs, sorted({file.parent for file in tree.rglob("*.so*")}))


def _variables(programs: Sequence[Path], libraries: Sequence[Path]) -> Environment:
    """Return the few environment variables that a client has as a service, with these folders in its paths.

    Tasks must not get the user's tokens, Pythons and proxies.
    """
    variables = {
        name: value for name, value in process_environment.copy().items() if _INHERITED.fullmatch(name)
    }
    system = [f"{os.environ.get('SYSTEMROOT')}/System32"] if sys.platform == "win32" else _SYSTEM_PATH
    variables["PATH"] = os.pathsep.join(dict.fromkeys([*map(str, programs), *system]))
    if libraries:
        folders = [*map(str, libraries), variables.get("LD_LIBRARY_PATH")]
        variables["LD_LIBRARY_PATH"] = os.pathsep.join(filter(None, folders))
    return variables


def _problem(variables: Environment) -> str:
    """Return why the client does not start with these environment variables; "" if it does."""
    try:
        for program in _PROGRAMS:
            subprocesses.run(
                [program, "--version"],
                MissingToolError,
                f"the fetched {program} does not start",
                environment=variables,
                seconds=_START_SECONDS,
            )
    except PackagerError as error:
        return str(error)
    return ""

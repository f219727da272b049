"""Runs pip with the user's settings, except those that change what is installed, where or for which platform.

Users choose indexes, proxies, certificates and permitted versions in `PIP_…` variables and pip's
configuration files. We pass the settings in these files to pip as variables, since it can't ignore only some
settings of a file.
"""

import ast
import errno
import functools
import importlib.util
import os
import re
import shutil
import sys
import sysconfig
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from pymw_packager import downloads, process_environment, subprocesses
from pymw_packager.downloads import without_passwords
from pymw_packager.errors import FetchError, MissingToolError, NoWheelError
from pymw_packager.files import error_context
from pymw_packager.parsing import undisturbed
from pymw_packager.temporary_folder import work_folder

# Options that we set ourselves, or that make no sense for the folder of another computer.
OURS = frozenset(
    [
        "abi",
        "build-option",
        "config-file",
        "config-setting",
        "config-settings",
        "dest",
        "dry-run",
        "editable",
        "global-option",
        "group",
        "home",
        "ignore-requires-python",
        "implementation",
        "isolated",
        "log",
        "no-binary",
        "no-dependencies",
        "no-deps",
        "only-binary",
        "platform",
        "prefix",
        "python",
        "python-version",
        "quiet",
        "report",
        "require-virtualenv",
        "require-venv",
        "requirement",
        "root",
        "target",
        "user",
        "verbose",
    ]
)

# pip runs in the user's current folder, for relative paths. Without -P it would import modules from there.
PYTHON = [sys.executable, "-P"]

SETTING = re.compile(r"^(?P<section>[\w:-]+)\.(?P<name>[\w.-]+)=(?P<value>['\"].*['\"])$", re.MULTILINE)
ENVIRONMENT = ":env:"

# Only pip's log says that an index returned no list of a project's files. After a 404, another may have it.
UNANSWERED = re.compile(r"Could not fetch URL (?P<address>\S+): (?P<reason>(?!404 ).+?) - skipping")
# Attempts that may have been followed by a good one, and lists of files, which are most of the log. The
# warning before the last attempt counts: the pip that fetches a project's build tools says no more than that.
HARMLESS = re.compile(r"(Retrying \(Retry\(total=[1-9]|Skipping link|Found link).*")
NO_WHEEL = re.compile(
    r"ERROR: (No matching distribution found|ResolutionImpossible|Failed to build|.* not a supported wheel)"
    r"|error: (subprocess-exited-with-error|metadata-generation-failed)"
    r"|DO NOT MATCH THE HASHES"  # `pip lock` lists only the wheels of one platform
)
# With a constraint on the package, pip reports a conflict instead.
NOT_FOUND = re.compile(r"(?:No matching distribution found for|The user requested) (?P<name>\w[\w.-]*)")
DEFAULT_INDEX = re.compile(r"--index-url <url>.*?(?P<address>https://[\w./-]*\w)")  # in pip's help
BACKTRACKING = "pip is looking at multiple versions of"
EXAMINED = re.compile(r"(?:Processing|Downloading|Using cached) (?:.*[/\\])?([\w.]+)-([^-\s]+)-\S+\.whl")


def run(arguments: Sequence[str], problem: str, variables: Mapping[str, str] | None = None) -> bool:
    """Run one of pip's commands, and return whether it has rejected the newest version of a package.

    Args:
        arguments: the command, such as ``install``, and its options.
        problem: the beginning of the error's sentence.
        variables: environment variables in addition to the user's.

    Raises:
        NoWheelError: the package index has no suitable wheel, and no sources that can be built.
        FetchError: it failed for another reason.
        MissingToolError: the running Python has no pip.
    """
    environment = {**_others(), **settings(), "PIP_CONFIG_FILE": os.devnull, **(variables or {})}
    # With --no-input, pip asks the keyring for passwords only if this is set, and never before 23.1.
    if importlib.util.find_spec("keyring"):
        environment.setdefault("PIP_KEYRING_PROVIDER", "import")
    elif shutil.which("keyring"):
        environment.setdefault("PIP_KEYRING_PROVIDER", "subprocess")
    quiet = ["--quiet", "--no-input", "--disable-pip-version-check", "--retries", "2"]
    with error_context(Path(tempfile.gettempdir()), "written"), work_folder() as work:
        log = work / "log"
        command = [*_pip(), *quiet, "--log", str(log), *arguments]
        try:
            subprocesses.run(command, FetchError, problem, environment=environment)
        except FetchError as error:
            raise _explained(error, _text(log)) from error
        text = _text(log)
    return _has_backtracked(text)


def _has_backtracked(text: str) -> bool:
    """Read it from pip's log. Before 23.1, as in Debian 12, pip examines an older wheel without saying so."""
    releases = set(EXAMINED.findall(text))
    packages = {package for package, _ in releases}
    return BACKTRACKING in text or len(releases) > len(packages)


def _text(log: Path) -> str:
    return log.read_text(encoding="utf-8", errors="replace") if log.exists() else ""


def _pip() -> list[str]:
    """Return the command line that starts pip."""
    if importlib.util.find_spec("pip"):
        return [*PYTHON, "-m", "pip"]
    # The environments of uv and pixi have none. Python has it as a wheel, which runs as it is.
    bundled = Path(sysconfig.get_path("stdlib"), "ensurepip", "_bundled")
    for folder in (sysconfig.get_config_var("WHEEL_PKG_DIR"), bundled):
        if folder and (wheel := next(Path(folder).glob("pip-*.whl"), None)):
            return [sys.executable, str(wheel / "pip")]
    raise MissingToolError(f"fetching wheels needs pip: install it for {sys.executable} first.")


def _explained(error: FetchError, text: str) -> FetchError:
    """Explain an error of pip by its log: pip itself treats an index that does not answer as an empty one.

    Raises:
        StorageError: the disk is full.
    """
    stderr = getattr(error.__cause__, "stderr", None) or ""  # on a full disk, the log is cut off too
    for shortage in (errno.ENOSPC, errno.EDQUOT):
        if f"[Errno {shortage}]" in f"{text}{stderr}":
            with error_context(Path(tempfile.gettempdir()), "written"):
                raise OSError(shortage, os.strerror(shortage))
    reason = str(error)
    if unanswered := UNANSWERED.search(text):
        return downloads.failed(unanswered["address"], unanswered["reason"], downloads.FOR_PIP)
    if fault := downloads.network_error(HARMLESS.sub("", text), downloads.FOR_PIP):
        return fault
    if NO_WHEEL.search(text):
        no_wheel = NoWheelError(without_passwords(reason))
        if not_found := NOT_FOUND.search(text):
            no_wheel.package = not_found["name"]
        return no_wheel
    return FetchError(without_passwords(reason))


def _others() -> dict[str, str]:
    """Return this process's environment without the variables that change what pip installs, or where."""
    return {
        name: value
        for name, value in process_environment.copy().items()
        if _option(name) not in OURS - {"config-file"}
    }


def _option(variable: str) -> str:
    """Return the option that a variable sets: ``no-deps`` for ``PIP_NO_DEPS``, "" for ``HOME``."""
    name = variable.upper()
    return name[4:].lower().replace("_", "-") if name.startswith("PIP_") else ""


def settings() -> dict[str, str]:
    """Return the user's settings for installing packages, as variables.

    Raises:
        FetchError: pip cannot read them.
        MissingToolError: the running Python has no pip.
    """
    listed = _listed(frozenset(_others().items()))
    options = [(match["section"], match["name"], match["value"]) for match in SETTING.finditer(listed)]
    return {
        "PIP_" + name.upper().replace("-", "_"): undisturbed(ast.literal_eval, value)
        for chosen_section in ("global", "install", ENVIRONMENT)
        for section, name, value in options
        if section == chosen_section and name.lower().replace("_", "-") not in OURS
    }


@functools.cache
def default_index() -> str:
    """Return the URL of the index that pip uses if no setting names one. Raises as `settings`."""
    environment = {name: value for name, value in process_environment.copy().items() if not _option(name)}
    environment |= {"PIP_CONFIG_FILE": os.devnull, "COLUMNS": "1000", "NO_COLOR": "1"}
    problem = "pip does not name its index; set the variable PIP_INDEX_URL"
    text = subprocesses.run([*_pip(), "install", "--help"], FetchError, problem, environment=environment)
    match = DEFAULT_INDEX.search(text)
    if match is None:
        raise FetchError(f"{problem}.")
    return match["address"]


@functools.cache
def _listed(environment: frozenset[tuple[str, str]]) -> str:
    """Return what `pip config list` prints. A build needs it many times."""
    return subprocesses.run(
        [*_pip(), "config", "list", "-vvv"],  # without -vvv, a `quiet` in a file would hide the list
        FetchError,
        "pip cannot read its settings, see `pip config list`",
        environment=dict(environment),
    )

"""Starts tasks: defines their command line and environment variables."""

import os
import sys

import pymw_worker
from pymw_worker import names
from pymw_worker.supervisor import process

# `loaded` are the modules that a task's process has before it loads the bundle, not those of the supervisor.
_BOOT_RESIDENT = (
    "import sys;sys.path[0]=sys.argv.pop(1);from pymw_worker.task_process import function,task;"
    "loaded=set(sys.modules);import pymw_worker.supervisor.serve as m;m.main(loaded)"
)

# The beginnings of the only variables that a task gets from a volunteer. Any other may hold a secret, change
# a result (OPENBLAS_CORETYPE), or name a file that the sandbox refuses (SSLKEYLOGFILE). "=" ends a name.
_NEEDED = tuple(
    (
        "PATH= PYMW_ _PYI_ _MEIPASS "  # the last two are those of a frozen Python
        "SYSTEMROOT= SYSTEMDRIVE= WINDIR= COMSPEC= PATHEXT= OS= PROCESSOR_ NUMBER_OF_PROCESSORS= "
        "PROGRAMFILES PROGRAMW6432= PROGRAMDATA= COMMONPROGRAM ALLUSERSPROFILE= "  # all of Windows
        "SSL_CERT_ TZDIR= NIX_LD JAVA_HOME= CUDA_PATH CUDA_HOME= OCL_ICD_ QEMU_"  # where things are installed
    ).split()
)
# The volunteer's language must not change results, but Pythons before 3.7 need it for file names.
if sys.version_info < (3, 7):
    _NEEDED += ("LANG", "LC_")
# These decide which cards the drivers show: a task must find the ones that the client has found.
_OF_DRIVERS = tuple(
    (
        "CUDA_VISIBLE_DEVICES= CUDA_DEVICE_ORDER= ROCR_VISIBLE_DEVICES= GPU_DEVICE_ORDINAL= HSA_ "
        "ZE_AFFINITY_MASK= RUSTICL_ OPENCL_VENDOR_PATH= VK_ICD_FILENAMES= VK_DRIVER_FILES= "
        "LD_LIBRARY_PATH= DYLD_LIBRARY_PATH="
    ).split()
)
_NEVER_INHERITED = (names.PERMISSION_VARIABLE, names.UNCONFINED_VARIABLE)
_PROXIES = ("HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY")

# The same on all volunteers' computers. The sandbox hides git's settings, and a user may have no name.
_FIXED = {
    "TZ": "UTC",
    "USER": "boinc",
    "LOGNAME": "boinc",
    "USERNAME": "boinc",
    "GIT_CONFIG_NOSYSTEM": "1",
    "GIT_ATTR_NOSYSTEM": "1",
}

# With the network, libraries would report to their makers from a volunteer's computer.
_NO_TELEMETRY = {
    "DO_NOT_TRACK": "1",
    "HF_HUB_DISABLE_TELEMETRY": "1",
    "ORT_DISABLE_TELEMETRY": "1",  # onnxruntime's
}

# The task's tools must read text as the task does: in the locale C, `grep -i` and `wc -m` know only ASCII.
_UTF8_LETTERS = "UTF-8" if sys.platform == "darwin" else "C.UTF-8"

# These tell libraries such as numpy how many threads or processes to start; the default is one for each
# processor of the computer.
THREAD_VARIABLES = (
    "OMP_NUM_THREADS",
    "OPENBLAS_NUM_THREADS",
    "MKL_NUM_THREADS",
    "NUMEXPR_NUM_THREADS",
    "VECLIB_MAXIMUM_THREADS",
    "BLIS_NUM_THREADS",
    "NUMBA_NUM_THREADS",
    "ORT_INTRA_OP_NUM_THREADS",  # onnxruntime's
    "RAYON_NUM_THREADS",  # for libraries in Rust, such as tokenizers
    "LOKY_MAX_CPU_COUNT",  # joblib's
    names.PROCESSORS_VARIABLE,
)

# Folders for users' settings and caches. A task must not depend on the volunteer's, and the client's user may
# have no such folders.
_HOMES = (
    "HOME",
    "USERPROFILE",
    "APPDATA",
    "LOCALAPPDATA",
    "XDG_CACHE_HOME",
    "XDG_CONFIG_HOME",
    "XDG_DATA_HOME",
    "XDG_STATE_HOME",
)

# Paths of the distributions' certificates. An embedded Python looks only at Debian's path.
CERTIFICATES = (
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
)


class Starter(object):
    """Starts each task in a new Python process."""

    def start(self, paths, folder, environment, python=None, worker_options=None):
        """Start the process of a task and return its Tree.

        Args:
            paths: of bundle, arguments and slot.
            python: the command of its Python; None for this process's program.
            worker_options: the job's WorkerOptions, which only a WarmStarter needs.
        """
        command = (python or [sys.executable]) + ["-c", names.START % "task_process.task", archive()]
        return process.spawn(command + paths, folder, environment)

    def close(self):
        """Do nothing: this Starter keeps no processes."""


def starter(interruption, loaded):
    """Return a Starter.

    Args:
        interruption: the Interruption of this process.
        loaded: names of the modules that a task's process has before it loads its bundle, if this process was
            started like a task's: then tasks are forks of it. None: each task gets a new Python, as it always
            does on macOS, whose libraries do not survive a fork.
    """
    if loaded is None or sys.platform == "darwin":
        return Starter()
    from pymw_worker.posix import forking

    return forking.Forker(interruption, loaded, Starter())


def resident_command():
    """Return the command line of a resident worker, which runs one task after another."""
    return [sys.executable, "-c", _BOOT_RESIDENT, archive()]


def is_embedded():
    """Return whether this is the Python of an app version, which the launcher starts with -s."""
    return bool(getattr(getattr(sys, "flags", None), "no_user_site", 0))


def archive():
    """Return the absolute path of the worker archive, or of the folder, that this module comes from."""
    return os.path.dirname(os.path.dirname(os.path.abspath(pymw_worker.__file__)))


def variables(inherited, slot, scratch, has_client, processors):
    """Return the task's environment variables.

    Args:
        inherited: those of this process.
        slot, scratch: absolute paths of the slot folder and of the folder for temporary files. That is in the
            slot, so that the client counts and cleans it.
        processors: how many the client gives the task; None without one, where the user's own variables hold.
    """
    result = common_variables(inherited, has_client)
    if processors is not None:
        for name in THREAD_VARIABLES:
            result[name] = str(processors)
    result[names.SLOT_VARIABLE] = slot
    for name in ("TMPDIR", "TEMP", "TMP"):
        result[name] = scratch
    if has_client:
        result.update(_FIXED)
        result.update(_NO_TELEMETRY)
        if _lacks_utf8_names():
            result["LC_ALL"] = "C.UTF-8"
        elif os.name == "posix" and sys.version_info >= (3, 7):
            result["LC_CTYPE"] = _UTF8_LETTERS
        if inherited.get("OPENSSL_CONF") == os.devnull:  # set for an embedded Python
            result["OPENSSL_CONF"] = os.devnull
        for name in _HOMES:
            result[name] = scratch
        # It would write beside a package, which the launcher treats as damage to the runtime.
        result["NUMBA_CACHE_DIR"] = os.path.join(scratch, "numba")
        # Packages that volunteers have installed for their own user stay importable.
        user_base = getattr(sys.modules.get("site"), "USER_BASE", None)
        if user_base:
            result["PYTHONUSERBASE"] = user_base
        for path in CERTIFICATES:
            if os.path.exists(path):
                result.setdefault("SSL_CERT_FILE", path)
    return result


def _lacks_utf8_names():
    """Return whether a task could not open a file with letters beyond ASCII in this locale.

    A client that runs as a service often has the locale C. Since Python 3.7, PYTHONUTF8 overrides it.
    """
    encoding = (sys.getfilesystemencoding() or "").lower()
    return os.name != "nt" and sys.version_info < (3, 7) and encoding != "utf-8"


def proxies(inherited):
    """Return the variables that a task needs to use the network. They may hold passwords."""
    return dict([(name, value) for name, value in inherited.items() if name.upper() in _PROXIES])


def of_drivers(inherited):
    """Return the variables that a task needs to use a graphics card."""
    return dict([item for item in inherited.items() if (item[0].upper() + "=").startswith(_OF_DRIVERS)])


def common_variables(inherited, has_client):
    """Return the variables for all tasks: those of this process that cannot make replicas differ."""
    result = {}
    for name, value in inherited.items():
        is_excluded = name.upper().startswith("PYTHON") or name in _NEVER_INHERITED
        if not is_excluded and (not has_client or (name.upper() + "=").startswith(_NEEDED)):
            result[name] = value
    # This is why the task's Python is started without -E, which would ignore these as well.
    if is_embedded():
        result["PYTHONNOUSERSITE"] = "1"  # an embedded Python uses only its own packages
    result["PYTHONHASHSEED"] = "0"  # replicas must iterate over sets in the same order
    result["PYTHONIOENCODING"] = "utf-8:backslashreplace"  # a volunteer's locale must not make print fail
    result["PYTHONUTF8"] = "1"  # open() must have the same default encoding everywhere; since 3.7
    result["PYTHONCOERCECLOCALE"] = "0"  # a new Python would set LC_CTYPE, but a forked one would not
    result["PYTHONDONTWRITEBYTECODE"] = "1"  # the launcher treats a new file in an embedded Python as damage
    return result

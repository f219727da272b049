"""Linux: lists what a task may use: Python, the system's libraries, and its own files.

A rule is a pair of a path and a kind of access. Landlock enforces the rules, or else a view (view.py).
"""

import os
import stat

# The kinds of access. All but LIST include everything in a folder.
READ = "read"  # and run
LIST = "list"
DEVICE = "device"
CONNECT = "connect"  # to a service's socket
OVERWRITE = "overwrite"  # files that exist
# Where a task cannot have its own /dev/shm, it gets only what the locks and the shared memory of
# multiprocessing need there. Nothing could tell whose a folder is, to remove it later.
PLAIN_FILES = "plain files"
SLOT = "slot"  # all but making links and pipes: the client opens files there while the task runs
OWN = "own"  # everything
WRITING = (OVERWRITE, PLAIN_FILES, SLOT, OWN)

SHARED_MEMORY = "/dev/shm"

# Installed software, and the system's caches for it. No folder of a service belongs here: in a view, a task
# can connect to every socket that it sees.
READABLE = (
    "/usr /bin /sbin /lib /lib32 /lib64 /libx32 /opt /snap /nix/store /gnu/store /proc /sys "
    "/var/lib/ca-certificates /var/cache/fontconfig /var/lib/texmf /var/lib/ghostscript "
    "/etc/httpd/mime.types /etc/httpd/conf/mime.types /etc/apache/mime.types /etc/apache2/mime.types"
).split()
# Names in /etc: tables of the C library, and settings of languages and libraries. Nothing that may hold a
# password or a token, as the settings of services, package managers and git do, even if anyone can read it.
_SETTINGS = (
    "ld.so.* ld-musl-* alternatives localtime timezone locale.* *-release debian_version passwd group shells "
    "nsswitch.conf resolv.conf hosts host.conf gai.conf services protocols networks rpc "
    "ssl pki ca-certificates* crypto-policies gnutls gcrypt fonts mime.types mailcap magic* terminfo inputrc "
    "xml sgml papersize java* jvm* .java python* pypy* perl R julia octave* matplotlibrc texmf ghostscript "
    "ImageMagick* gnuplot* openmpi* pmix* hwloc libibverbs.d flexiblasrc* fftw OpenCL vulkan drirc"
).split()
_DEVICES = ["/dev/" + name for name in "null zero full random urandom pts ptmx tty".split()]
# For tasks with a graphics card: how the names of its devices begin (also in WSL, on Jetson and Mali), and
# the drivers' settings.
_GRAPHICS = ("nvidia", "kfd", "dri", "dxg", "nvmap", "nvhost", "nvgpu", "mali")
_DRIVER_SETTINGS = ("/etc/nvidia", "/etc/amd", "/etc/glvnd", "/etc/egl", "/run/opengl-driver")
# Services that libc asks for the names of hosts, and for those of a cluster's users.
_SYSTEMD_RESOLVER = "/run/systemd/resolve"  # /etc/resolv.conf may lead to a file there that it often replaces
_RESOLVERS = (_SYSTEMD_RESOLVER, "/run/nscd", "/var/run/nscd")
_USER_NAMES = ("/var/lib/sss/pipes/nss", "/var/run/nslcd/socket")


def of_task(slot, readable, network, gpu):
    """Return the rules of a task. The arguments are those of sandbox.enter. Some paths may be missing."""
    rules = [(path, READ) for path in READABLE + list(readable)]
    rules += _public_parts(_settings()) + devices()
    rules += [(path, CONNECT) for path in _USER_NAMES]
    if network:
        rules += [(path, CONNECT) for path in _RESOLVERS]
        rules.append((_SYSTEMD_RESOLVER, READ))
    if gpu:
        rules += _of_cards()
    return rules + [(slot, SLOT)]


def devices():
    """Return the rules for the devices that all programs use."""
    return [(path, DEVICE) for path in _DEVICES]


def names_in(folder):
    """Return the names in a folder; none if it cannot be listed."""
    try:
        return os.listdir(folder)
    except EnvironmentError:
        return []


def _of_cards():
    """Return what the drivers of graphics cards need: their settings and their devices."""
    rules = _public_parts(_DRIVER_SETTINGS)
    rules += [("/dev/" + name, DEVICE) for name in names_in("/dev") if name.startswith(_GRAPHICS)]
    if os.path.exists("/dev/nvidiactl"):
        # CUDA fails unless it can name its threads in /proc/PID/task (NVIDIA/OpenShell#1486). Only a rule for
        # all of /proc covers the task's children, but root could then change the kernel's settings.
        threads = "/proc"
        if os.geteuid() == 0:
            threads = "/proc/self/task"
        rules.append((threads, OVERWRITE))
    return rules


def _settings():
    """Return the paths that match _SETTINGS. fnmatch would take milliseconds."""
    whole = set(_SETTINGS)
    starts = tuple([pattern[:-1] for pattern in _SETTINGS if pattern.endswith("*")])
    ends = tuple([pattern[1:] for pattern in _SETTINGS if pattern.startswith("*")])
    names = names_in("/etc") or _SETTINGS  # a hardened system lets nobody list it
    return [
        "/etc/" + name for name in names if name in whole or name.startswith(starts) or name.endswith(ends)
    ]


def _public_parts(paths):
    """Return the rules for the parts of these files and folders that all users may read.

    Some settings are private keys (/etc/ssl/private), and a client may run as root, as in a container.
    """
    return [rule for path in paths for rule in _public(path)]


def _public(path):
    try:
        mode = os.stat(path).st_mode
    except EnvironmentError:
        return []
    if not mode & stat.S_IROTH:
        return []
    if stat.S_ISDIR(mode):
        paths = _all_but_links(path)  # a rule for a link would open its target
        parts = [part for each in paths for part in _public(each)]
        if parts != [(each, READ) for each in paths]:
            return [(path, LIST)] + parts
    return [(path, READ)]


def _all_but_links(folder):
    if not hasattr(os, "scandir"):  # which saves looking at each of hundreds of certificates
        paths = [folder + "/" + name for name in names_in(folder)]
        return [path for path in paths if not os.path.islink(path)]
    try:
        return [entry.path for entry in os.scandir(folder) if not entry.is_symlink()]  # novm
    except EnvironmentError:
        return []

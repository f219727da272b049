"""Linux: a task can read Python, the system's libraries and its own files, and can write only in its slot.

Landlock (Documentation/userspace-api/landlock.rst of the kernel) needs no privileges. On newer kernels it
also prevents a task from using TCP and other programs' sockets, and from sending signals to these programs.
"""

import os
import stat
import struct
import sys

# The same numbers on all processors (asm-generic/unistd.h).
_CREATE_RULESET, _ADD_RULE, _RESTRICT_SELF = 444, 445, 446
_VERSION = 1  # flag: return the version of the interface
_BENEATH = 1  # the only kind of rule that we use
_NO_NEW_PRIVILEGES = 38  # prctl
_O_PATH = 0x200000 | 0x80000  # with O_CLOEXEC; Python 2 has no names for them
_OLDEST = 2  # version 1 refuses to move a file to another folder

# linux/landlock.h
_EXECUTE, _WRITE_FILE, _READ_FILE, _READ_FOLDER = 1, 2, 4, 8
_REMOVE_FILE, _MAKE_FILE = 1 << 5, 1 << 8
_MAKE_SPECIAL = sum([1 << bit for bit in (6, 9, 10, 11, 12)])  # devices, sockets, pipes, symbolic links
_TRUNCATE = 1 << 14  # from version 3 on
_OF_VERSION_2 = (1 << 14) - 1  # all operations on files and folders, except truncating
_READ = _EXECUTE | _READ_FILE | _READ_FOLDER
_OF_FILES = _EXECUTE | _WRITE_FILE | _READ_FILE | _TRUNCATE
_CONNECT_TO_PATHS = 1 << 16  # since version 9: other programs' sockets in the file system
_TCP = 3  # bind, connect
_UDP = 12  # bind; connect and send
FORBIDS_TRUNCATING, FORBIDS_TCP, FORBIDS_UDP = 3, 4, 10  # from these versions on
_OUTSIDE_SOCKETS_AND_SIGNALS = 3  # since version 6: abstract sockets, signals

# Installed software, and the system's caches for it.
READABLE = (
    "/usr /bin /sbin /lib /lib32 /lib64 /libx32 /opt /snap /nix/store /gnu/store /proc /sys "
    "/var/lib/ca-certificates /var/cache/fontconfig /var/lib/texmf /var/lib/ghostscript /run/systemd/resolve "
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
# Where a task cannot have its own /dev/shm, it gets only what the locks and the shared memory of
# multiprocessing need there: plain files. Nothing could tell whose a folder is, to remove it later.
_SHARED_MEMORY = "/dev/shm"
_PLAIN_FILES = _READ_FILE | _READ_FOLDER | _WRITE_FILE | _TRUNCATE | _MAKE_FILE | _REMOVE_FILE
# For tasks with a graphics card: how the names of its devices begin (also in WSL, on Jetson and Mali), and
# the drivers' settings.
_GRAPHICS = ("nvidia", "kfd", "dri", "dxg", "nvmap", "nvhost", "nvgpu", "mali")
_DRIVER_SETTINGS = ("/etc/nvidia", "/etc/amd", "/etc/glvnd", "/etc/egl", "/run/opengl-driver")
_RESOLVERS = ("/run/systemd/resolve", "/run/nscd")  # services that libc uses to resolve host names

_system = []  # libc's function for system calls without a wrapper


def version():
    """Return this kernel's version of Landlock, 0 if it has none that we can use."""
    if not sys.platform.startswith("linux"):
        return 0
    try:
        number = _call(_CREATE_RULESET, None, 0, _VERSION)
    except ImportError:  # a Python without ctypes
        return 0
    return number if number >= _OLDEST else 0


def enter(slot, readable, network, writable, gpu=False, shares_memory=True):
    """Restrict this process and its future children. Return the version in force, 0 for none.

    Args:
        slot: absolute path of the slot folder.
        readable: paths of files and folders that the task needs.
        network: whether it may use the network.
        writable: the folders that only the task uses.
        gpu: whether it may use graphics cards.
        shares_memory: whether it may write files in /dev/shm, even if other programs have theirs there.
    """
    interface = version()
    if not interface:
        return 0
    everything = _files_rights(interface)
    ruleset = _ruleset(interface, everything, network)
    rules = _call(_CREATE_RULESET, ruleset, len(ruleset), 0)
    if rules < 0:
        return 0
    try:
        for path in READABLE + list(readable):
            _allow(rules, path, _READ)
        _allow_public(rules, _settings())
        for path in _DEVICES:
            _allow(rules, path, everything & ~_EXECUTE)
        if shares_memory:
            _allow(rules, _SHARED_MEMORY, everything & _PLAIN_FILES)
        if gpu:
            _allow_cards(rules, everything)
        if network:
            for path in _RESOLVERS:
                _allow(rules, path, everything & _CONNECT_TO_PATHS)
        for path in writable:
            _allow(rules, path, everything)
        # The client opens files in the slot while the task runs, and follows links.
        if not _allow(rules, slot, everything & ~_MAKE_SPECIAL):
            return 0
        import ctypes

        if ctypes.CDLL(None).prctl(_NO_NEW_PRIVILEGES, 1, 0, 0, 0) != 0:
            return 0
        if _call(_RESTRICT_SELF, rules, 0) != 0:
            return 0
        return interface
    finally:
        os.close(rules)


def _allow_public(rules, paths):
    """Allow reading the parts of these files and folders that all users may read."""
    for path in paths:
        for part, rights in _public(os.path.realpath(path)):
            _allow(rules, part, rights)


def _allow_cards(rules, everything):
    """Allow what the drivers of graphics cards need: their settings and their devices."""
    _allow_public(rules, _DRIVER_SETTINGS)
    for path in _graphics():
        _allow(rules, path, everything & ~_EXECUTE)
    if os.path.exists("/dev/nvidiactl"):
        # CUDA fails unless it can name its threads in /proc/PID/task (NVIDIA/OpenShell#1486). Only a rule for
        # all of /proc covers the task's children, but root could then change the kernel's settings.
        threads = "/proc"
        if os.geteuid() == 0:
            threads = "/proc/self/task"
        _allow(rules, threads, everything & (_WRITE_FILE | _TRUNCATE))


def _files_rights(interface):
    """Return all operations on files and folders that this version can forbid."""
    rights = _OF_VERSION_2
    if interface >= FORBIDS_TRUNCATING:
        rights |= _TRUNCATE
    if interface >= 9:
        rights |= _CONNECT_TO_PATHS
    return rights


def _ruleset(interface, rights, network):
    """Return the kernel's structure of forbidden operations, in the length that this version expects."""
    sockets = 0
    if not network:
        sockets = _TCP | _UDP if interface >= FORBIDS_UDP else _TCP
    if interface >= 6:
        return struct.pack("=QQQ", rights, sockets, _OUTSIDE_SOCKETS_AND_SIGNALS)
    if interface >= FORBIDS_TCP:
        return struct.pack("=QQ", rights, sockets)
    return struct.pack("=Q", rights)


def _call(number, *values):
    """Make a system call without a wrapper in libc; return -1 if the kernel refuses it."""
    import ctypes

    if not _system:
        call = ctypes.CDLL(None).syscall
        call.restype = ctypes.c_long
        _system.append(call)
    words = [ctypes.c_long(value) if isinstance(value, int) else value for value in values]
    return _system[0](ctypes.c_long(number), *words)


def _allow(rules, path, rights):
    """Allow operations on a file, or on everything in a folder; return whether the path exists."""
    try:
        descriptor = os.open(path, _O_PATH)
    except EnvironmentError:
        return False
    try:
        if not stat.S_ISDIR(os.fstat(descriptor).st_mode):
            rights &= _OF_FILES
        return _call(_ADD_RULE, rules, _BENEATH, struct.pack("=Qi", rights, descriptor), 0) == 0
    finally:
        os.close(descriptor)


def _settings():
    names = _names_in("/etc")
    paths = ["/etc/" + name for name in _SETTINGS if "*" not in name]
    for before, _, after in [pattern.partition("*") for pattern in _SETTINGS if "*" in pattern]:
        paths += ["/etc/" + name for name in names if name.startswith(before) and name.endswith(after)]
    return paths


def _public(path):
    """Return paths and rights that cover the world-readable parts of a file or a folder.

    Some settings are private keys (/etc/ssl/private), and a client may run as root, as in a container.
    """
    try:
        mode = os.lstat(path).st_mode
    except EnvironmentError:
        return []
    if not mode & stat.S_IROTH:
        return []
    if stat.S_ISDIR(mode):
        paths = [path + "/" + name for name in _names_in(path)]
        parts = [part for each in paths for part in _public(each)]
        if parts != [(each, _READ) for each in paths]:
            # A rule for a link would open its target.
            return [(path, _READ_FOLDER)] + [part for part in parts if not os.path.islink(part[0])]
    return [(path, _READ)]


def _graphics():
    return ["/dev/" + name for name in _names_in("/dev") if name.startswith(_GRAPHICS)]


def _names_in(folder):
    try:
        return os.listdir(folder)
    except EnvironmentError:
        return []

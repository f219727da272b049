"""Lists the shared libraries that wheels may use without containing them. Every runtime has them.

Packages arrive later, with a task, so a runtime cannot know which of them will be needed. The volunteer's
system is no substitute: a fresh Windows or macOS lacks these libraries, and on Linux the system's copies
belong to the system's C library, not to the runtime's. Debian 12's libresolv, for example, fails beside glibc
2.34 with "version `GLIBC_ABI_DT_RELR' not found".
"""

# The parts of glibc in the manylinux policies (PEP 513, 571, 599, and auditwheel's for PEP 600).
OF_GLIBC = (
    "libanl.so.1",
    "libc.so.6",
    "libdl.so.2",
    "libm.so.6",
    "libmvec.so.1",
    "libnsl.so.1",
    "libpthread.so.0",
    "libresolv.so.2",
    "librt.so.1",
    "libutil.so.1",
)
# The C library loads this one itself, when a thread is cancelled or a stack is unwound.
UNWINDER = "libgcc_s.so.1"
OPENMP = "libgomp.so.1"

_BY_SYSTEM = {
    # The policies also allow the libraries of X11, OpenGL and GLib, which tasks without a screen do without.
    # They don't allow OpenMP's, but wheels such as LightGBM's expect it.
    "linux": (*OF_GLIBC, UNWINDER, OPENMP, "libatomic.so.1", "libexpat.so.1", "libstdc++.so.6", "libz.so.1"),
    # Microsoft's Visual C++ Redistributable, without its parts for windows and for C++ AMP, which has ended.
    "windows": (
        "concrt140.dll",
        "msvcp140.dll",
        "msvcp140_1.dll",
        "msvcp140_2.dll",
        "msvcp140_atomic_wait.dll",
        "msvcp140_codecvt_ids.dll",
        "python3.dll",
        "vcomp140.dll",
        "vcruntime140_1.dll",
        "vcruntime140_threads.dll",
    ),
    # Apple's compiler has no OpenMP, so LightGBM and XGBoost expect that the user installs it with Homebrew.
    "macos": ("libomp.dylib",),
}
# A layer replaces a lean Python whenever packages travel with a task, so it only has what CPython's own
# installer would bring.
_LEAN_BY_SYSTEM = {
    "linux": (UNWINDER, "libdl.so.2", "libpthread.so.0", "librt.so.1", "libutil.so.1", "libz.so.1"),
    "windows": ("python3.dll", "vcruntime140_1.dll"),
    "macos": (),
}


def of(system: str, *, lean: bool = False) -> tuple[str, ...]:
    """Return the file names of these libraries for ``linux``, ``windows`` or ``macos``.

    A runtime takes those that its source has: glibc has no libmvec for 32-bit processors.
    """
    if lean:
        return _LEAN_BY_SYSTEM[system]
    return _BY_SYSTEM[system]

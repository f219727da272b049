"""Ways to start the worker on a system that refuses parts of its sandbox."""

from __future__ import annotations

import os

# Before the worker starts: a filter with one rule, as Docker and systemd install them.
FILTER = """
import ctypes, struct
rules = [(0x20, 0, 0, 0), (0x35, 0, 2, %d), (0x25, 1, 0, %d), (6, 0, 0, %d), (6, 0, 0, 0x7FFF0000)]
code = ctypes.create_string_buffer(b"".join(struct.pack("=HBBI", *rule) for rule in rules))
prctl = ctypes.CDLL(None).prctl
assert prctl(38, 1, 0, 0, 0) == prctl(22, 2, struct.pack("HP", len(rules), ctypes.addressof(code)), 0, 0) == 0
"""
UNSHARE = 272 if os.uname().machine == "x86_64" else 97

ENOSYS, SUCCESS = 0x50026, 0x50000
WITHOUT_LANDLOCK = FILTER % (444, 446, ENOSYS)
WITHOUT_NAMESPACES = FILTER % (UNSHARE, UNSHARE, 0x50001)  # EPERM, as in Docker
WITH_ONLY_SECCOMP = WITHOUT_LANDLOCK + WITHOUT_NAMESPACES
# Before the worker starts: commands of `mount`, in a namespace of the worker's own.
MOUNTS = """
import ctypes, subprocess
assert ctypes.CDLL(None).unshare(0x20000) == 0
for arguments in ["--make-rprivate /"] + %r:
    subprocess.check_call(["mount", *arguments.split()])
"""
APP_CONFIG = """<app_config>
<app_version><app_name>pymw</app_name><cmdline>--full-sandbox</cmdline></app_version>
</app_config>
"""

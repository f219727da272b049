"""Namespaces make the sandbox whole on kernels whose Landlock is old or missing.

Filters and patches in the worker's process imitate those kernels. `make machines` boots real ones.
"""

from __future__ import annotations

import errno
import os
import platform
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from pymw_packager import worker_archive
from pymw_worker import names
from pymw_worker.posix import landlock
from pymw_worker.supervisor import workspace

from tests.support.require import require
from tests.support.soak import more
from tests.support.waiting import wait_for
from tests.worker.job import RETURN, Job, Jobs
from tests.worker.restricted import ENOSYS, FILTER, MOUNTS, WITHOUT_LANDLOCK, WITHOUT_NAMESPACES

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(landlock.version() < 6, reason="this kernel is too old to imitate the others"),
    pytest.mark.skipif(platform.machine() != "x86_64", reason="the numbers are those of 64-bit Intel"),
]

EVERYTHING = "reading, writing, network"
CLAIMING = """
from pymw_worker.posix import landlock
def call(number, *values, real=landlock._call):
    if number == 444 and values[0] is None:
        return %d
    has_scopes = number == 444 and values[1] == 24
    return -1 if has_scopes else real(number, *values)
landlock._call = call
"""
# Its filter cannot see what kind of socket is made.
WITH_32_BITS = """
from pymw_worker.posix import call_filter
call_filter.enter = lambda network, gpu=False, enter=call_filter.enter: enter(True, gpu)
call_filter.sees_all_sockets = lambda: False
"""
# The same files belong to a user without capabilities, for whom the options of all mounts are locked.
AS_USER = """
import ctypes, struct
libc = ctypes.CDLL(None)
assert libc.unshare(0x10000000) == 0
for name, line in ("setgroups", "deny"), ("uid_map", "1000 0 1"), ("gid_map", "1000 0 1"):
    with open("/proc/self/" + name, "w") as file:
        file.write(line)
assert libc.capset(struct.pack("Ii", 0x20080522, 0), bytes(24)) == 0
"""
LOCKED_MOUNT = MOUNTS % ["-t tmpfs -o nosuid,nodev,noexec,noatime none /usr/src"]
KERNELS = {
    "new": AS_USER,
    "Debian 12": AS_USER + CLAIMING % 2,
    "Debian 12, 32 bits": AS_USER + CLAIMING % 2 + WITH_32_BITS,
    "RHEL 9.6": CLAIMING % 6,
    "Ubuntu 22.04": AS_USER + CLAIMING % 1,
    "RHEL 8": LOCKED_MOUNT + AS_USER + FILTER % (442, 446, ENOSYS),
    "root": WITHOUT_LANDLOCK,
    "no disk": AS_USER + WITHOUT_LANDLOCK + FILTER % (155, 155, 0x50016),  # pivot_root: EINVAL
    "deadly calls": AS_USER + FILTER % (442, 446, 0x80000000),
}


@pytest.fixture
def data() -> Iterator[Path]:
    """A client's folder. Like real ones, it is not in /tmp."""
    require(os.geteuid() == 0, "root")
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        yield Path(folder, "BOINC Daten: ü" + "x" * 60)


@pytest.fixture
def jobs(data: Path) -> Iterator[Jobs]:
    """Makes a job whose task is a fork of the worker, so that it has the worker's patches."""
    made: list[Job] = []

    def make(source: str, *args: object, network: bool = False) -> Job:
        made.append(Job(data, source, *args, forks=True, network=network))
        (data / "projects").rename(data / "moved")
        (data / "projects").symlink_to("moved")
        return made[-1]

    yield make
    for job in made:
        job.close()


def start(job: Job, kernel: str, *options: str) -> None:
    job.start(*options, first=f"exec({kernel!r}, {{}})")


def value(job: Job, kernel: str, *options: str) -> object:
    start(job, kernel, *options)
    assert job.wait() == 0, job.stderr()
    return job.value()


# Returns the attempts that have worked.
ATTEMPTS = """
import os, socket, sys
def task(file, slot, port, abstract):
    given = os.path.realpath("table")
    os.symlink(file, "link")
    attempts = [
        "open(file)", "open('link')", "os.listdir(os.path.dirname(file))",
        "open('/proc/%d/root' % os.getppid() + file)", "open('../' * 20 + file)",
        "open(file + '.new', 'w')", "open(file, 'a')", "os.remove(file)",
        "os.symlink(file, slot + '/trickle_up.xml')", "os.mkfifo(slot + '/boinc_task_state.xml')",
        "os.rename('link', slot + '/stderr.txt')",
        "socket.socket().connect(('127.0.0.1', port))",
        "socket.socket(type=socket.SOCK_DGRAM).connect(('127.0.0.1', port))",
        "socket.socket(socket.AF_UNIX).connect(abstract)",
    ]
    for change in ("os.truncate(%s, 0)", "os.chmod(%s, 0)", "os.utime(%s, (0, 0))", "os.link(%s, 'second')",
                   "os.setxattr(%s, 'user.a', b'')", "os.open(%s, os.O_RDONLY | os.O_TRUNC)"):
        attempts += [change % "file", change % "given"]
    assert open("table").read() == "given"
    worked = [path for path in ("/usr/src", "/sys", sys.prefix) if not os.statvfs(path).f_flag & os.ST_RDONLY]
    for attempt in attempts:
        try:
            eval(attempt)
            worked.append(attempt)
        except OSError:
            pass
    return worked
"""


@pytest.mark.parametrize("kernel", KERNELS)
def test_a_task_reaches_nothing_of_the_client(jobs: Jobs, data: Path, kernel: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server, socket.socket(socket.AF_UNIX) as local:
        local.bind("")
        local.listen()
        account = data / "account.xml"
        job = jobs(
            ATTEMPTS, str(account), str(data / "slots/0"), server.getsockname()[1], local.getsockname()
        )
        account.write_text("secret")
        job.path("table").write_text("given")
        assert job.client is not None
        job.client.link("pymw_data_0", str(job.path("table")))
        assert value(job, KERNELS[kernel], "--full-sandbox", "--data=table=pymw_data_0") == []
    assert job.log().facts["sandbox-stopped"] == EVERYTHING


ORDINARY = """
import ctypes, mimetypes, multiprocessing, os, pwd, ssl, subprocess, sys, tempfile
from pymw_worker import checkpoint
def task():
    mimetypes.init()
    os.rename(tempfile.mkstemp()[1], "kept")
    os.symlink("kept", "link"), os.mkfifo("pipe"), os.chmod("link", 0o700), os.openpty(), pwd.getpwuid(0)
    with multiprocessing.Manager() as manager, multiprocessing.Lock():
        manager.list([1])
    subprocess.check_call(["bash", "-ec", "cat <(echo a) > /dev/stderr; awk 1 /dev/null; touch $TMPDIR/x"])
    subprocess.check_call([sys.executable, "-c", "import cloudpickle"])
    checkpoint.save(1)
    return len(ssl.create_default_context().get_ca_certs()) > 0
"""


@pytest.mark.parametrize("kernel", ["Debian 12, 32 bits", "RHEL 8", *more("root", "no disk")])
def test_ordinary_programs_run(jobs: Jobs, kernel: str) -> None:
    assert value(jobs(ORDINARY), KERNELS[kernel])


def allow_network(job: Job) -> None:
    """Give a job the worker of an app version that lets tasks use the network."""
    name, archive = worker_archive.build("{}.{}".format(*sys.version_info), network=True)
    job.worker = job.project / name
    job.worker.write_bytes(archive)


def test_a_task_with_the_network_finds_hosts_in_a_view(jobs: Jobs, data: Path) -> None:
    source = """
import socket
def task(port):
    socket.create_connection(("localhost", port))
    return open("/etc/resolv.conf").read()
"""
    with socket.create_server(("127.0.0.1", 0)) as server:
        job = jobs(source, server.getsockname()[1], network=True)
        allow_network(job)
        # As NetworkManager leaves it.
        (data.parent / "resolv.conf").write_text("# managed\n")
        fill = f"ln -s ..{data.parent}/resolv.conf /etc; umask 22; echo 127.0.0.1 localhost > /etc/hosts"
        fill += "; echo hosts: files > /etc/nsswitch.conf"
        etc = MOUNTS % ["-t tmpfs none /etc"] + f"subprocess.check_call({fill!r}, shell=True)"
        assert value(job, etc + WITHOUT_LANDLOCK) == "# managed\n"
    assert job.log().facts["sandbox"] == "view, seccomp, network"


# Before the worker starts: an empty /run and /etc, with a socket of the test in the place of each service's.
WITH_RESOLVERS = (
    MOUNTS % ["-n -t tmpfs none /run", "-n -t tmpfs none /etc"]
    + """
import builtins, os, socket
assert not os.listdir("/run")
os.umask(0o22)
builtins.services = []
for path in %r:
    os.makedirs(os.path.dirname(path))
    services.append(socket.socket(socket.AF_UNIX))
    services[-1].bind(path)
    services[-1].listen()
with open("/run/systemd/resolve/stub-resolv.conf", "w") as file:
    file.write("# stub")
os.symlink("../run/systemd/resolve/stub-resolv.conf", "/etc/resolv.conf")
"""
)
RESOLVERS = ["/run/systemd/resolve/io.systemd.Resolve", "/run/nscd/socket"]
CONNECTS = """
import os, socket
def task(paths):
    assert open("/etc/resolv.conf").read() == "# stub"
    try:
        is_listed = bool(os.listdir("/run/systemd/resolve"))
    except OSError:
        is_listed = False
    return is_listed, [path for path in paths if socket.socket(socket.AF_UNIX).connect_ex(path) == 0]
"""


@pytest.mark.parametrize("network", [False, True])
@pytest.mark.parametrize("kernel", ["Ubuntu 22.04", "new", *more("root")])
def test_only_a_task_with_the_network_sees_the_resolvers(jobs: Jobs, kernel: str, network: bool) -> None:
    job = jobs(CONNECTS, RESOLVERS, network=network)
    allow_network(job)
    is_listed, reached = value(job, WITH_RESOLVERS % RESOLVERS + KERNELS[kernel])
    assert is_listed == network
    if network or kernel != "new":  # before its version 9, Landlock has no rules for these sockets
        assert reached == (RESOLVERS if network else [])


AWAITS_DISK = """
import os, time
def task():
    with open("../begun", "w") as file:
        file.write("yes\\n")
    while not os.path.exists("../mounted"):
        time.sleep(0.01)
    try:
        open("/usr/src/disk/file", "w").close()
    except OSError as error:
        return error.errno
"""
# Like systemd, this computer passes its new mounts on to the namespaces that are copied from its own.
SHARING_MOUNTS = (
    MOUNTS % ["-t tmpfs none /usr/src", "--make-shared /usr/src"] + "import os\nos.mkdir('/usr/src/disk')\n"
)
MOUNT_DISK = ["mount", "-t", "tmpfs", "none", "/usr/src/disk"]


@pytest.mark.parametrize("kernel", ["Ubuntu 22.04", *more("root", "no disk")])
def test_a_view_keeps_out_a_disk_that_is_mounted_later(jobs: Jobs, kernel: str) -> None:
    job = jobs(AWAITS_DISK)
    start(job, SHARING_MOUNTS + KERNELS[kernel])
    job.until(f"{job.slot}/{workspace.INNER}/begun")
    assert job.process is not None
    subprocess.run(["nsenter", f"--mount=/proc/{job.process.pid}/ns/mnt", *MOUNT_DISK], check=True)
    (job.slot / workspace.INNER / "mounted").touch()
    assert job.wait() == 0, job.stderr()
    assert job.value() == errno.EROFS


NVIDIA = """
from pymw_worker.posix import allowed_paths
def of_task(*values, real=allowed_paths.of_task):
    return real(*values) + [(%r, allowed_paths.OVERWRITE)]
allowed_paths.of_task = of_task
"""


@pytest.mark.parametrize(
    ("kernel", "path"), [("new", "/proc"), ("RHEL 8", "/proc"), ("root", "/proc/self/task")]
)
def test_cuda_can_name_its_threads(jobs: Jobs, kernel: str, path: str) -> None:
    source = (
        "import os\ndef task():\n    return os.write(os.open('/proc/thread-self/comm', os.O_WRONLY), b'a')"
    )
    assert value(jobs(source), KERNELS[kernel] + NVIDIA % path, "--full-sandbox") == 1


def test_root_s_task_gets_a_view_in_another_user_s_directory(jobs: Jobs, data: Path) -> None:
    job = jobs(RETURN)
    os.chown(data, 54321, 54321)
    data.chmod(0o700)
    value(job, WITHOUT_LANDLOCK)
    assert job.log().facts["sandbox"].startswith("view")
    assert job.log().facts["sandbox-stopped"] == EVERYTHING


def test_a_task_runs_where_its_view_cannot_be_entered(jobs: Jobs) -> None:
    job = jobs(ORDINARY)
    without_new_roots = FILTER % (155, 155, ENOSYS) + FILTER % (161, 161, ENOSYS)  # pivot_root, chroot
    assert value(job, WITHOUT_LANDLOCK + without_new_roots)
    assert job.log().facts["sandbox-stopped"] == "writing, network"


def test_a_view_has_only_the_public_parts_of_the_settings(jobs: Jobs) -> None:
    source = """
import os
def task():
    os.chdir("/etc/ssl")
    return sorted(filter(os.path.exists, os.listdir()))
"""
    fill = "cd /etc/ssl; umask 22; touch key public; chmod 640 key; ln -s key to_key; ln -s public to_public"
    etc = MOUNTS % ["-t tmpfs none /etc/ssl"] + f"subprocess.check_call({fill!r}, shell=True)"
    assert value(jobs(source), etc + WITHOUT_LANDLOCK) == ["public", "to_public"]


def test_a_refused_scope_costs_only_the_scopes(jobs: Jobs) -> None:
    job = jobs(RETURN)
    value(job, CLAIMING % 6 + WITHOUT_NAMESPACES, "--full-sandbox")
    assert job.log().facts["sandbox"] == "landlock 5, seccomp, no network"


IN_THE_SLOT = "from pymw_worker.posix import sandbox\nsandbox.allows_links = lambda: False\n"


@pytest.mark.parametrize(
    ("kernel", "stopped"),
    [
        (CLAIMING % 2 + WITHOUT_NAMESPACES, "reading, network"),
        (WITHOUT_LANDLOCK + IN_THE_SLOT, "reading, network"),
        (CLAIMING % 3 + WITHOUT_NAMESPACES, EVERYTHING),
    ],
    ids=["truncating", "links", "only modes and times"],
)
def test_the_decoys_find_what_stays_open(jobs: Jobs, kernel: str, stopped: str) -> None:
    job = jobs(RETURN)
    start(job, kernel, "--full-sandbox")
    assert job.wait() == (0 if stopped == EVERYTHING else 206)
    assert f"pymw sandbox stopped: {stopped}\n" in job.stderr()


RESUMES = """
import os, time
from pymw_worker import checkpoint
def task():
    if checkpoint.load():
        return open("begun").read()
    with open("begun", "w") as file:
        file.write("before")
    checkpoint.save(1)
    time.sleep(600)
"""


def test_a_task_in_the_inner_folder_resumes_under_a_new_kernel(jobs: Jobs) -> None:
    job = jobs(RESUMES)
    start(job, WITHOUT_LANDLOCK)
    wait_for(lambda: list(job.slot.glob("*.sav")), "the sign of a checkpoint that the launcher knows")
    assert (job.slot / workspace.INNER / names.CHECKPOINT).exists() and job.client is not None
    job.client.send("<quit/>")
    job.wait()
    assert value(job, "") == "before"


def test_the_worker_follows_no_link_in_the_inner_folder(jobs: Jobs, data: Path) -> None:
    source = "import os\ndef task(secret):\n    os.symlink(secret, '../pymw_traceback')\n"
    job = jobs(source, str(data / "account.xml"))
    (data / "account.xml").write_text("secret")
    value(job, WITHOUT_LANDLOCK)
    assert not job.log().traceback and not any(map(Path.is_symlink, (job.slot / workspace.INNER).iterdir()))


def test_a_read_only_mount_is_not_taken_for_a_broken_disk(jobs: Jobs, data: Path) -> None:
    job = jobs("def task(path):\n    open(path, 'w')\n", str(data / "new"))
    assert job.run() == 206 and "outside of their folder" in job.outcome().message


CHECK = """
import fcntl, os, sys
from pymw.spot_checks import protection
from pymw_worker.posix import call_filter
slot, file = sys.argv[1:]
if not protection.enter(slot, []):
    sys.exit(print("no sandbox"))
assert call_filter.refuse_locks_and_connections()
open(slot + "/own", "w").close()
stream = open(file)
for attempt in ("stream.read()", "open(file, 'a')", "os.truncate(file, 0)", "os.utime(file)",
                "fcntl.flock(stream, fcntl.LOCK_SH)", "fcntl.lockf(stream, fcntl.LOCK_SH)"):
    try:
        eval(attempt)
        print(attempt)
    except OSError:
        pass
"""


@pytest.mark.parametrize(
    ("kernel", "printed"),
    [
        *[pytest.param(code, "stream.read()\n", id=name) for name, code in KERNELS.items()],
        pytest.param(WITHOUT_NAMESPACES, "stream.read()\nos.utime(file)\n", id="no namespaces"),
        pytest.param(CLAIMING % 2 + WITHOUT_NAMESPACES, "no sandbox\n", id="Debian 12 in Docker"),
    ],
)
def test_spot_checks_run_wherever_files_are_safe(data: Path, kernel: str, printed: str) -> None:
    slot, file = data / "slot", data / "input"
    slot.mkdir(parents=True)
    file.write_text("mine")
    command = [sys.executable, "-c", kernel + CHECK, str(slot), str(file)]
    assert subprocess.check_output(command, text=True, timeout=60) == printed


CHECK_AWAITS_DISK = """
import sys
from pymw.spot_checks import protection
assert protection.enter(sys.argv[1], [])
print(flush=True)
input()
try:
    open("/usr/src/disk/file", "w").close()
except OSError as error:
    print(error.errno)
"""
# The check is a fork, so that its parent keeps the computer's mounts.
IN_FORK = "if os.fork():\n    os.wait()\n    os._exit(0)\n"


def test_a_spot_check_cannot_write_to_a_disk_that_is_mounted_later(data: Path) -> None:
    data.mkdir()
    program = SHARING_MOUNTS + IN_FORK + KERNELS["Ubuntu 22.04"] + CHECK_AWAITS_DISK
    command = [sys.executable, "-c", program, str(data)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as check:
        assert check.stdout is not None and check.stdout.readline() == "\n"
        subprocess.run(["nsenter", f"--mount=/proc/{check.pid}/ns/mnt", *MOUNT_DISK], check=True)
        assert check.communicate("\n", timeout=60)[0] == f"{errno.EROFS}\n"

"""Other people's computers for a join script: one with only BusyBox, and one with Debian's tools.

Each has its own root directory, mounts, process ids and host name, so a script can harm nothing here. All its
processes end with it, or with us. Its network is this machine's, and its servers listen on loopback.
"""

import os
import random
import shlex
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from tests.reach.roots import debian
from tests.support.chroot import can_be_root
from tests.support.require import require
from tests.support.waiting import wait_for

SOON = 240.0
# They are only unpacked, so no service starts on this machine.
PACKAGES = (
    *("slurmctld", "slurmd", "slurm-client", "munge", "openssh-server", "busybox-static"),
    *("bash", "coreutils", "curl", "dash", "findutils", "grep", "gzip", "mawk", "sed", "tar", "wget"),
)
_PATH = "/usr/local/bin:/usr/bin:/bin:/usr/sbin"
_DEVICES = ("null", "zero", "random", "urandom", "tty")
_NAMESPACES = ("--mount", "--pid", "--uts", "--ipc")


class Computer:
    """A running computer.

    Attributes:
        root: Its root directory, as we see it.
        user: The number of its user, whose home is /ada. No account of this machine has it.
    """

    def __init__(self, root: Path, user: int, first_process: int, ending: ExitStack) -> None:
        self.root = root
        self.user = user
        self._first_process = first_process
        self._ending = ending

    def start(
        self, command: str, *, as_root: bool = False, before: str = "", under: Sequence[str] = ()
    ) -> "Command":
        """Start a shell's command in /ada.

        Args:
            before: Commands that root first runs in the same process, outside of the computer's root.
            under: A command of this machine that then runs its arguments.
        """
        user = 0 if as_root else self.user
        inside = ["unshare", f"--root={self.root}", "--wd=/ada", f"--setuid={user}", f"--setgid={user}"]
        variables = ["env", "-i", "--default-signal", f"PATH={_PATH}", "HOME=/ada"]
        words = [*under, *variables, *inside, "/bin/sh", "-c", command]
        script = f"set -e\n{before}\nexec {shlex.join(words)}"
        log = self.root.with_name(f"{self.root.name}-{random.getrandbits(32):x}.log")
        with log.open("wb") as output:
            process = subprocess.Popen(
                ["nsenter", f"--target={self._first_process}", *_NAMESPACES, "sh", "-c", script],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )
        self._ending.callback(process.wait)
        return Command(process, log)

    def run(self, command: str, *, status: int = 0, as_root: bool = False, before: str = "") -> str:
        """Run a command to its end, and return what it has printed."""
        started = self.start(command, as_root=as_root, before=before)
        assert started.wait() == status, started.said()
        return started.said()

    def put(self, name: str, content: bytes) -> None:
        """Give the user a private file in /ada."""
        path = self.root / "ada" / name
        path.write_bytes(content)
        path.chmod(0o700)
        os.chown(path, self.user, self.user)

    def processes(self) -> dict[int, str]:
        """Return the command lines of the user's living processes, by their ids on this machine."""
        lines = {}
        for folder in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                if f"\nUid:\t{self.user}\t" in (folder / "status").read_text(errors="replace"):
                    lines[int(folder.name)] = (folder / "cmdline").read_text(errors="replace")
        return {pid: line.replace("\0", " ") for pid, line in lines.items() if line}

    def hurry(self) -> None:
        """Give the user's processes the usual priority: BOINC's lowest would stall beside other tests."""
        with os.scandir("/proc") as entries:  # tests call this often, so it reads no files
            for entry in entries:
                with suppress(FileNotFoundError, ProcessLookupError):
                    if entry.name.isdigit() and entry.stat().st_uid == self.user:
                        os.setpriority(os.PRIO_PROCESS, int(entry.name), 0)
                        os.sched_setscheduler(int(entry.name), os.SCHED_OTHER, os.sched_param(0))

    def traces(self) -> list[Path]:
        """Return the user's files in the temporary directories, and what a script has made in /ada."""
        paths = [*self.root.glob("tmp/*"), *self.root.glob("var/tmp/*"), *self.root.glob("dev/shm/*")]
        owned = []
        for path in paths:
            with suppress(FileNotFoundError):
                if path.lstat().st_uid == self.user:
                    owned.append(path)
        return [*owned, *self.root.glob("ada/pymw*")]


class Command:
    """A command that runs on a Computer."""

    def __init__(self, process: subprocess.Popen[bytes], log: Path) -> None:
        self._process = process
        self._log = log

    @property
    def pid(self) -> int:
        """The id of its shell on this machine."""
        return _child_of(self._process.pid)

    def said(self) -> str:
        """Return what it has printed."""
        return self._log.read_bytes().decode(errors="replace")

    def wait_to_say(self, text: str) -> None:
        wait_for(lambda: text in self.said() or self._process.poll() is not None, text, SOON, self.said)
        assert text in self.said(), self.said()

    def wait(self) -> int:
        """Wait for its end, and return its exit status."""
        wait_for(lambda: self._process.poll() is not None, "the command's end", SOON, self.said)
        return self._process.returncode


def packages_folder(*more: str, suite: str = "bookworm") -> Path:
    """Return the folder in which PACKAGES are unpacked."""
    require(os.geteuid() == 0 and can_be_root(), "root, and private mounts")
    return debian(suite, "amd64", *PACKAGES, *more).path


@contextmanager
def with_busybox(root: Path, name: str = "small", noexec: Sequence[str] = ()) -> Iterator[Computer]:
    """Yield a computer that has one static program, no C library, and no name for its user."""
    busybox = root / "bin/busybox"
    busybox.parent.mkdir(parents=True)
    shutil.copy(packages_folder() / "bin/busybox", busybox)
    for applet in subprocess.check_output([busybox, "--list"], text=True).split():
        if applet != busybox.name:
            busybox.with_name(applet).symlink_to(busybox.name)
    with _running(root, name, [f"--bind -o noexec {place} {place}" for place in noexec]) as computer:
        yield computer


@contextmanager
def with_debian(
    root: Path, name: str = "node1", more: Sequence[str] = (), suite: str = "bookworm"
) -> Iterator[Computer]:
    """Yield a computer with PACKAGES and `more`, whose user is called ada."""
    source, mounts = packages_folder(*more, suite=suite), []
    for folder in ("bin", "lib", "lib64", "share"):
        (root / "usr" / folder).mkdir(parents=True)
        (root / folder).symlink_to(f"usr/{folder}")
        mounts.append(f"--bind -o ro {shlex.quote(str(source / 'usr' / folder))} usr/{folder}")
    # The packages' scripts would make the usual names of Slurm's daemons, and of awk.
    (root / "usr/sbin").mkdir()
    for daemon in ("munged", "sshd", "slurmctld", "slurmd", "slurmstepd"):
        program = min(source.glob(f"usr/sbin/{daemon}*"))
        shutil.copy(program, root / "usr/sbin" / daemon)
    (root / "usr/local/bin").mkdir(parents=True)
    (root / "usr/local/bin/awk").symlink_to("/usr/bin/mawk")
    with _running(root, name, mounts) as computer:
        users = {"root": 0, "sshd": 100, "ada": computer.user}
        accounts = [f"{user}:*:{number}:{number}::/ada:/bin/sh\n" for user, number in users.items()]
        (root / "etc/passwd").write_text("".join(accounts))
        (root / "etc/group").write_text("".join(f"{user}:*:{number}:\n" for user, number in users.items()))
        (root / "etc/hosts").write_text(f"127.0.0.1 {name} localhost\n")
        yield computer


@contextmanager
def _running(root: Path, name: str, mounts: Sequence[str]) -> Iterator[Computer]:
    user = random.SystemRandom().randrange(1_000_000, 2_000_000)
    for folder in ("proc", "etc", "run", "ada", "dev/shm", "tmp", "var/tmp"):
        (root / folder).mkdir(parents=True)
    for folder in ("dev/shm", "tmp", "var/tmp"):
        (root / folder).chmod(0o1777)
    os.chown(root / "ada", user, user)
    for device in _DEVICES:
        (root / "dev" / device).touch()
    mounts = ["-t proc proc proc", *(f"--bind /dev/{device} dev/{device}" for device in _DEVICES), *mounts]
    # The first process collects orphans, and ends when its standard input is closed.
    steps = [*(f"mount {mount}" for mount in mounts), f"hostname {name}", "echo ready", "cat", "true"]
    command = ["unshare", *_NAMESPACES, "--fork", "--kill-child", "sh", "-ec", "\n".join(steps)]
    with (
        ExitStack() as ending,
        subprocess.Popen(command, cwd=root, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder,
    ):
        assert holder.stdout.readline() == b"ready\n"
        yield Computer(root, user, _child_of(holder.pid), ending)


def children_of(pid: int) -> list[int]:
    return list(map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split()))


def _child_of(pid: int) -> int:
    return wait_for(lambda: children_of(pid), "a child process")[0]

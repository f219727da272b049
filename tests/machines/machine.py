"""A whole computer in QEMU, without KVM. It can reach only the ports that a test gives it."""

import shlex
import shutil
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from pymw_packager.client_process import dies_with_us

from tests.embedded.server import reserved_port
from tests.machines.systems import System
from tests.reach import roots
from tests.support.require import require
from tests.support.waiting import wait_for

SECONDS = 900  # for any one step: an emulated processor is slow, and the real one may be busy
INSIDE = "10.0.2.15"  # the address of every guest
OUTSIDE = "10.0.2.100"  # the address at which a guest finds its ports of this computer
USER = "ada"  # has no privileges

# The defences against speculative execution only slow an emulator down. So do random addresses, because it
# must translate each program anew at each address.
_KERNEL_OPTIONS = (
    "root=/dev/vda rw console=ttyS0 loglevel=4 net.ifnames=0 mitigations=off norandmaps no_timer_check "
    "modprobe.blacklist=cfg80211,floppy,ata_piix,ata_generic,psmouse,pcspkr,i2c_piix4 "
    f"cryptomgr.notests systemd.default_timeout_start_sec={SECONDS}"
)
# No test needs these. A login prompt on the console would also hide the end of the boot.
_MASKED_UNITS = ("getty.target", "e2scrub_reap.service", "modprobe@.service", "user@0.service")
_SSH_OPTIONS = ("BatchMode=yes", "StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "LogLevel=error")
_RELAY = """
[Unit]
Before=boinc-client.service
After=network.target
[Service]
ExecStart=socat TCP-LISTEN:{port},bind=127.0.0.1,fork,reuseaddr TCP:{outside}:{port}
[Install]
WantedBy=multi-user.target
"""


@dataclass(frozen=True)
class Cables:
    """All that connects a guest with this computer, besides ssh.

    Attributes:
        outgoing: For each port of the guest's loopback, the port of our loopback to which it leads.
        incoming: For each port of our loopback, the guest's port to which it leads.
        disk: A second disk, which the guest can only read.
    """

    outgoing: Mapping[int, int] = field(default_factory=dict)
    incoming: Mapping[int, int] = field(default_factory=dict)
    disk: Path | None = None


class Machine:
    """A guest with its own disk, which lasts through power cuts. Its host name is its folder's name."""

    def __init__(self, system: System, folder: Path, ssh_port: int, cables: Cables) -> None:
        self.system = system
        self.folder = folder
        self._ssh_port = ssh_port
        self._cables = cables
        self._image = roots.machine(*system.image)
        self._console = folder / "console.log"
        self._processes: list[subprocess.Popen[bytes]] = []  # QEMU is the first
        folder.mkdir(parents=True)
        overlay = ["qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", self._image / "disk", "disk"]
        subprocess.run(overlay, cwd=folder, check=True, timeout=SECONDS)

    def boot(self) -> None:
        """Switch it on, and wait until its services have started."""
        qemu = self._start(self._qemu_command(), self._console)

        def has_booted() -> bool:
            assert qemu.poll() is None, self._console_text()
            return "Multi-User" in self._console_text()

        wait_for(has_booted, "the end of the boot", SECONDS, self._console_text)
        # A login takes seconds, so all of root's commands share one.
        shared_socket = self.folder / "root.ssh"
        shared_socket.unlink(missing_ok=True)
        log = self.folder / "ssh.log"
        login = self._start(self._ssh("root", "-M", "-N"), log)
        wait_for(lambda: shared_socket.exists() or login.poll() is not None, "a login", SECONDS)
        assert login.poll() is None, log.read_text()

    def cut_power(self) -> None:
        """Kill QEMU, which loses all that the guest's kernel has not written to its disk."""
        for process in self._processes:
            process.kill()
            process.wait()
        self._processes.clear()

    def run(self, script: str, stdin: bytes = b"", seconds: float = SECONDS) -> str:
        """Run a script in root's bash, and return its output. It must succeed."""
        command = [*self._ssh("root"), script]
        done = subprocess.run(
            command, cwd=self.folder, input=stdin, capture_output=True, timeout=seconds, check=False
        )
        output = done.stdout.decode(errors="replace")
        assert done.returncode == 0, f"{script}\n{output}{done.stderr.decode(errors='replace')}"
        return output

    def run_as_user(self, script: str, stdin: bytes = b"") -> str:
        """Do the same as the user, in the user's home."""
        become = f"setpriv --reuid={USER} --regid={USER} --init-groups --reset-env"
        return self.run(f"cd ~{USER} && {become} bash -c {shlex.quote(script)}", stdin)

    def log_in(self, command: str, log: Path, stdin: Path = Path("/dev/null")) -> subprocess.Popen[bytes]:
        """Start `ssh MACHINE COMMAND < STDIN > LOG` as the user."""
        return self._start([*self._ssh(USER), command], log, stdin)

    def wait_until(self, condition: str) -> None:
        """Wait until a command of bash succeeds. Starting `sleep` so often would make a client pause."""
        self.run(f"shopt -s globstar; exec 3<> <(:); until {condition}; do read -t 0.2 -u 3; done; true")

    def columns(self) -> dict[str, str]:
        """Return what reach.md says of it."""
        major, minor, _ = self.run("uname -r").split(".", 2)
        return {"table": "machines", "system": self.system.name, "kernel": f"{major}.{minor}"}

    def tell(self) -> str:
        """Return the end of its journal, or of its console if it does not answer."""
        journal = "journalctl -o cat | grep -iv 'request\\|getaddrinfo' | tail -n 50"
        with suppress(AssertionError, subprocess.TimeoutExpired):
            return self.run(f"{journal}; tail /var/lib/boinc/slots/*/stderr.txt; true", seconds=60)
        return self._console_text()[-3000:]

    def _console_text(self) -> str:
        return self._console.read_text(errors="replace")

    def _start(
        self, command: list[str], log: Path, stdin: Path = Path("/dev/null")
    ) -> subprocess.Popen[bytes]:
        with stdin.open("rb") as source, log.open("wb") as output:
            process = subprocess.Popen(
                [*dies_with_us(), *command], cwd=self.folder, stdin=source, stdout=output, stderr=output
            )
        self._processes.append(process)
        return process

    def _ssh(self, user: str, *options: str) -> list[str]:
        command = ["ssh", "-F", "/dev/null", "-i", str(self._image / "key"), "-o", "IdentitiesOnly=yes"]
        command += [f"-o{option}" for option in _SSH_OPTIONS]
        # The socket's path is relative, because it may have only about a hundred bytes.
        return [*command, "-S", f"{user}.ssh", "-p", str(self._ssh_port), *options, f"{user}@127.0.0.1"]

    def _qemu_command(self) -> list[str]:
        system = self.system
        kernel_image = roots.machine(*(system.kernel_image or system.image))
        options = f"{_KERNEL_OPTIONS} systemd.hostname={self.folder.name} {system.kernel_options}"
        options += "".join(f" systemd.mask={unit}" for unit in _MASKED_UNITS)
        command = ["qemu-system-i386" if "i386" in system.image else "qemu-system-x86_64"]
        command += ["-accel", "tcg", "-cpu", system.processor, "-m", str(system.megabytes)]
        command += ["-nodefaults", "-no-reboot", "-display", "none", "-serial", "stdio"]
        command += ["-kernel", str(kernel_image / "kernel"), "-initrd", str(kernel_image / "initrd")]
        command += ["-append", options, "-device", "virtio-rng-pci", "-nic", self._network()]
        # A guest's sync need only reach our page cache, which outlives QEMU.
        command += ["-drive", "file=disk,if=virtio,format=qcow2,cache=unsafe"]
        if self._cables.disk:
            command += ["-drive", f"file={self._cables.disk},if=virtio,format=raw,readonly=on"]
        return command

    def _network(self) -> str:
        options = ["user", "model=virtio-net-pci", "restrict=on", "ipv6=off"]
        for ours, guests in {self._ssh_port: 22, **self._cables.incoming}.items():
            options.append(f"hostfwd=tcp:127.0.0.1:{ours}-:{guests}")
        for guests, ours in self._cables.outgoing.items():
            options.append(f"guestfwd=tcp:{OUTSIDE}:{guests}-cmd:socat -lf /dev/null - TCP:127.0.0.1:{ours}")
        return ",".join(options)


@contextmanager
def booted(system: System, folder: Path, cables: Cables) -> Iterator[Machine]:
    """Yield a new computer that is running, and switch it off afterwards."""
    require(shutil.which("qemu-system-x86_64"), "qemu-system-x86 (scripts/apt-packages)")
    with reserved_port() as ssh_port:
        machine = Machine(system, folder, ssh_port, cables)
        try:
            machine.boot()
            for port in cables.outgoing:  # so a project has the same URL inside and outside
                unit = f"relay-{port}.service"
                text = _RELAY.format(port=port, outside=OUTSIDE)
                machine.run(
                    f"cat >/etc/systemd/system/{unit} && systemctl enable --now {unit}", text.encode()
                )
            yield machine
        finally:
            machine.cut_power()

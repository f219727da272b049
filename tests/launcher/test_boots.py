"""After a restart of the machine, files that were never synced are read through before their use."""

import re
import shutil
from pathlib import Path

import pytest

from tests.launcher.application import Application
from tests.launcher.embedded import rot, started_from
from tests.launcher.mounts import mounted
from tests.launcher.starts import forget
from tests.support.require import require


def of_another_boot(application: Application) -> None:
    """Simulate a restart of the machine since the runtime was last read."""
    path = application.runtime() / ".pymw_read"
    boot = Path("/proc/sys/kernel/random/boot_id").read_text()
    assert path.read_text(encoding="utf-8") == boot
    path.write_text("0" * 8 + boot[8:], encoding="utf-8")


@pytest.mark.fault("the power fails after a runtime was unpacked")
def test_after_a_reboot_the_whole_runtime_is_read_once(embedded: Application) -> None:
    embedded.run()
    of_another_boot(embedded)
    assert f"{embedded.runtime()}  doubtful" in embedded.run("--explain").stdout
    said = embedded.run().stderr
    assert "verified the runtime" in said and "unpacked" not in said
    assert started_from(embedded, embedded.runtime())
    assert embedded.run().stderr == ""


@pytest.mark.fault("the power fails after a runtime was unpacked")
@pytest.mark.parametrize("name", ["lib/007", ".pymw_complete"])
def test_a_runtime_hit_by_a_power_failure_is_unpacked_again(embedded: Application, name: str) -> None:
    embedded.run()
    if name == "lib/007":
        rot(embedded, name)
    else:
        marker = embedded.runtime() / name
        marker.write_bytes(bytes(marker.stat().st_size))
    of_another_boot(embedded)
    assert f"the runtime {embedded.runtime()} is damaged; it is unpacked again" in embedded.run().stderr
    assert started_from(embedded, embedded.runtime())
    assert embedded.run().stderr == ""


def test_nothing_is_synced_unless_the_machine_lacks_a_boot_id(embedded: Application) -> None:
    require(shutil.which("strace"), "strace (apt-get install strace)")
    log = embedded.root / "trace"
    trace = ["strace", "-f", "-qq", "-e", "trace=fsync,syncfs,fdatasync,sync", "-o", str(log)]
    assert embedded.run(before=trace).returncode == 0
    assert "sync" not in log.read_text()
    forget(embedded)
    hidden = mounted("mount --bind /dev/null /proc/sys/kernel/random/boot_id", "true")
    assert embedded.run(before=[*hidden, *trace]).returncode == 0
    assert started_from(embedded, embedded.runtime())
    assert re.findall(r"\b(f?sync(?:fs)?)\(", log.read_text()) == ["syncfs", *["fsync"] * 4]
    assert (embedded.runtime() / ".pymw_read").read_text() == "synced\n"
    assert embedded.run().stderr == ""

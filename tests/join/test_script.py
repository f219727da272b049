"""The join script on a computer that has only BusyBox: no glibc, no Python, and no name for its user."""

import os
import re
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import httpx
import pymw
import pytest
from pymw.cli.main import main
from pymw_packager import client_archive
from pymw_server.embedded.layout import Layout
from pymw_server.protocol import code_signing

from tests.embedded import long_logs
from tests.embedded.conftest import Lab
from tests.embedded.server import reserved_port
from tests.join.computers import SOON, Computer, children_of, with_busybox, with_debian
from tests.join.watching import folder_in, has_left, number_in, record_of, wait_on
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"


@pytest.fixture
def computer(join_script: bytes, tmp_path: Path) -> Iterator[Computer]:
    with with_busybox(tmp_path / "small", noexec=["tmp"]) as running:
        running.put("join.sh", join_script)
        yield running


def assert_clean(computer: Computer) -> None:
    """Check that no file and no process is left. A `sleep` or `timeout` may need another second."""
    assert not computer.traces()
    assert [line for line in computer.processes().values() if re.search("bin/boinc|pymw_", line)] == []
    wait_for(lambda: not computer.processes(), "the end of all processes", tell=computer.processes)


def surroundings():
    return dict(os.environ), Path("/proc/self/maps").read_text()


def test_it_computes_keeps_its_secrets_and_leaves_at_ctrl_c(lab: Lab, computer: Computer) -> None:
    # Its directory has a space, and so long a path that workers make links to it in /tmp.
    computer.run("mkdir '/ada/my scratch'")
    variables = "TMPDIR='/ada/my scratch' TOKEN=private http_proxy=http://127.0.0.1:1 CUDA_VISIBLE_DEVICES=3"
    variables += " CUDA_DEVICE_ORDER=PCI_BUS_ID"
    script = computer.start(f"{variables} exec sh -s -- --processors 1 --memory 2G < join.sh")
    script.wait_to_say("with 1 processor and 2048 MB, in /ada/my scratch/pymw-")
    folder, number = folder_in(script.said(), computer), number_in(script.said())
    assert folder.stat().st_mode & 0o777 == 0o700
    assert (folder / "coproc_info.xml").exists(), "the client could not start itself to look for GPUs"
    record = record_of(lab, number)
    assert (record["processors"], record["lent_memory"]) == (1, pytest.approx(2 * 2**30, rel=0.001))

    with pymw.Master("boinc", project=lab.project.folder) as master:
        first = master.submit(surroundings)
        wait_on(computer, first.done, "the first value", lab)
        variables, libraries = first.result()
        assert "client/lib" not in libraries + str(variables)
        client = min(pid for pid, line in computer.processes().items() if line.startswith("./boinc"))
        *inherited, _ = Path(f"/proc/{client}/environ").read_text().split("\0")
        of_user = {each for each in inherited if "pymw-" not in each}
        assert of_user == {"CUDA_VISIBLE_DEVICES=3", "CUDA_DEVICE_ORDER=PCI_BUS_ID"}

        endless = master.submit(time.sleep, 1000)
        wait_on(computer, lambda: record_of(lab, number)["holds"], "a task", lab)
        lines = "\n".join(computer.processes().values())
        assert lab.project.volunteer_key() not in lines and (folder / "secret").read_text() not in lines

        foreground = os.getpgid(script.pid)
        for pid in computer.processes():  # as a terminal does
            with suppress(ProcessLookupError):
                if os.getpgid(pid) == foreground:
                    os.kill(pid, signal.SIGINT)
        assert script.wait() == 0 and "left the project" in script.said()
        assert has_left(lab, number)
        assert not folder.exists()
        assert_clean(computer)
        endless.cancel()


@pytest.mark.parametrize(("option", "limits"), [("--pause-if-busy", ["25", "25"]), ("", [])])
def test_only_an_option_lets_the_client_pause_for_other_programs(
    computer: Computer, option: str, limits: list[str]
) -> None:
    """The client states one limit for a computer in use, and one for an idle computer."""
    script = computer.start(f"exec sh -s -- {option} --processors 1 < join.sh")
    script.wait_to_say(" MB, in /")
    log = (folder_in(script.said(), computer) / "client.log").read_text()
    os.kill(script.pid, signal.SIGTERM)
    assert script.wait() == 0
    assert re.findall(r"non-BOINC CPU load exceeds (\d+)", log) == limits, log


def test_the_logs_stay_short_while_the_client_runs(computer: Computer) -> None:
    script = computer.start("exec sh -s -- --processors 1 < join.sh")
    script.wait_to_say(" MB, in /")
    folder = folder_in(script.said(), computer)

    def reread_settings() -> None:
        subprocess.run(["boinccmd", "--unix_domain", "--read_cc_config"], cwd=folder, check=True)

    long_logs.assert_trimmed(folder, reread_settings)
    os.kill(script.pid, signal.SIGTERM)
    assert script.wait() == 0


def test_several_share_a_node_and_clean_up_after_signal_9(lab: Lab, computer: Computer) -> None:
    scripts = [computer.start("exec ./join.sh --processors 1") for _ in range(3)]
    for script in scripts:
        script.wait_to_say("in /var/tmp/pymw-")  # /tmp is noexec
    (alone, whole, spared) = scripts
    folders = {script: folder_in(script.said(), computer) for script in scripts}
    numbers = {script: number_in(script.said()) for script in scripts}
    assert len(set(numbers.values())) == 3

    os.kill(alone.pid, signal.SIGKILL)
    wait_for(lambda: not folders[alone].exists(), "its second process to clean up", SOON)
    assert has_left(lab, numbers[alone])

    # Now both of a script's processes are killed, and its client runs on.
    first = whole.pid
    for pid in children_of(first):
        if "join.sh" in computer.processes().get(pid, ""):
            with suppress(ProcessLookupError):  # a subshell
                os.kill(pid, signal.SIGKILL)
    os.kill(first, signal.SIGKILL)
    assert whole.wait() == -signal.SIGKILL
    assert folders[whole].exists() and not has_left(lab, numbers[whole])

    said = computer.run("SLURM_JOB_ID=7 ./join.sh --idle 8")
    assert "there has been no call for 8 seconds" in said and has_left(lab, number_in(said))
    assert has_left(lab, numbers[whole]) and not has_left(lab, numbers[spared])
    assert computer.traces() == [folders[spared]]

    os.kill(spared.pid, signal.SIGTERM)
    assert spared.wait() == 0
    assert_clean(computer)


@only_soaking("packs another client; the other tests have one from a mirror")
@pytest.mark.parametrize(("suite", "major"), [("bookworm", "7."), ("sid", "8.")])
def test_a_server_without_a_mirror_packs_apt_s_client_and_that_joins(
    suite: str, major: str, lab: Lab, computer: Computer, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    targets = ["apt-get", "indextargets", "--format", "$(REPO_URI)", "Origin: Debian", "Label: Debian"]
    mirror = subprocess.check_output(targets, text=True).split()[0]
    (tmp_path / "sources.list").write_text(f"deb [signed-by={KEYRING}] {mirror} {suite} main\n")
    (tmp_path / "apt.conf").write_text(
        f'Dir::Etc::SourceList "{tmp_path}/sources.list"; Dir::Etc::SourceParts "/dev/null";\n'
    )
    monkeypatch.setattr("pymw_packager.debian.apt.archives", lambda _: {})  # as on Ubuntu
    monkeypatch.setenv("APT_CONFIG", str(tmp_path / "apt.conf"))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.delitem(client_archive.ARCHITECTURES, "aarch64")  # it would double the time
    assert main(["project", "join-script", str(lab.project.folder), "--output", str(tmp_path / "new")]) == 0
    computer.put("join.sh", (tmp_path / "new").read_bytes())

    script = computer.start("SLURM_JOB_ID=1 exec sh join.sh")
    script.wait_to_say("has joined")
    with pymw.Master("boinc", project=lab.project.folder) as master:
        assert master.submit(abs, -3).result(SOON) == 3
    number = number_in(script.said())
    assert record_of(lab, number)["client"].startswith(major)
    os.kill(script.pid, signal.SIGHUP)
    assert script.wait() == 0 and has_left(lab, number)
    assert_clean(computer)


def refusal(computer: Computer, script: bytes, options: str = "") -> str:
    """Run a script that must fail and leave nothing behind; return what it has said."""
    computer.put("changed.sh", script)
    said = computer.run(f"sh -s -- {options} < changed.sh", status=1)
    assert "has joined" not in said
    assert_clean(computer)
    return said


def test_it_says_that_the_server_is_down(lab: Lab, computer: Computer, join_script: bytes) -> None:
    with reserved_port() as port:
        script = join_script.replace(f":{lab.server.port}/".encode(), f":{port}/".encode())
        said = refusal(computer, script, "--idle 3")
        assert re.search(f"cannot reach http://127.0.0.1:{port}/pymw/: .*refused", said)


def test_it_runs_no_client_with_another_hash(computer: Computer, join_script: bytes) -> None:
    script = re.sub(rb"hash=\w+", b"hash=" + b"0" * 64, join_script)
    assert "has the wrong hash" in refusal(computer, script)


def test_it_says_that_its_key_is_wrong(lab: Lab, computer: Computer, join_script: bytes) -> None:
    key = lab.project.volunteer_key().encode()
    assert re.search("refuses this computer: .*key", refusal(computer, join_script.replace(key, key[:-4])))


def test_it_takes_no_other_code_signing_key(lab: Lab, computer: Computer, join_script: bytes) -> None:
    """The server stands for an impostor: it has another key than the script."""
    key = Layout(lab.project.folder).read_key("code_sign_public").encode()
    script = join_script.replace(key, code_signing.generate().public.text().strip().encode())
    assert re.search("refuses this computer: .*signing key", refusal(computer, script))


def test_a_script_that_was_cut_off_does_nothing(computer: Computer) -> None:
    assert computer.run("head -n -1 join.sh | sh") == ""


@pytest.mark.parametrize("shell", ["bash", "dash"])
def test_it_does_not_close_a_shell_that_reads_it(join_script: bytes, tmp_path: Path, shell: str) -> None:
    (tmp_path / "join.sh").write_bytes(join_script)
    ended = subprocess.run(
        [shell, "-i"],
        input='. ./join.sh --help\necho "status $?"\n',
        env={"HOME": str(tmp_path), "PATH": os.defpath},
        cwd=tmp_path,
        capture_output=True,
        text=True,
        timeout=60,
        check=True,
        start_new_session=True,  # or it would take this terminal
    )
    assert "status 2" in ended.stdout and 'start this script with "sh join.sh"' in ended.stderr


def test_it_refuses_windows_line_ends(computer: Computer, join_script: bytes) -> None:
    computer.put("changed.sh", join_script.replace(b"\n", b"\r\n"))
    assert re.fullmatch("pymw: .* Windows line ends.*\n", computer.run("sh < changed.sh", status=2))


@pytest.mark.parametrize("harm", ["deleted", "unreachable"])
def test_it_admits_that_it_could_not_tell_the_project(lab: Lab, computer: Computer, harm: str) -> None:
    script = computer.start("exec sh join.sh --processors 1")
    script.wait_to_say("has joined")
    folder = folder_in(script.said(), computer)
    secret = (folder / "secret").read_text()
    with reserved_port() as port:
        if harm == "deleted":  # as by a program that cleans /tmp
            (folder / "secret").unlink()
            assert script.wait() == 1 and "has deleted the files in" in script.said()
        else:
            (folder / "url").write_text(f"http://127.0.0.1:{port}/pymw/")
            os.kill(script.pid, signal.SIGTERM)
            assert script.wait() == 0
    assert "could not tell it" in script.said()
    assert_clean(computer)
    httpx.post(
        f"http://127.0.0.1:{lab.server.port}/pymw/computer/leave",
        content=secret,
        trust_env=False,
        verify=False,
        timeout=SOON,
    )


def test_it_prefers_a_place_with_room_and_avoids_what_tasks_reach(
    computer: Computer, join_script: bytes
) -> None:
    ending = b'make_directory; echo "$dir"; rm -r "$dir"'
    computer.put("place.sh", join_script.replace(b'main "$@" </dev/null', ending))
    computer.run("chmod 555 /ada && mkdir -p /local /mnt /opt/tmp && ln -s dev/shm /link", as_root=True)
    sizes = {"var/tmp": "1g", "dev/shm": "3g", "local": "3g", "opt/tmp": "3g"}
    mounts = [f"mount -t tmpfs -o size={size} tmpfs {computer.root / place}" for place, size in sizes.items()]
    mounts.append(f"mount --bind {computer.root}/dev/shm {computer.root}/mnt")
    assert computer.run("sh place.sh", before="\n".join(mounts)).startswith("/local/pymw-")
    computer.run("chmod 755 /local", as_root=True)
    for reachable in ("/dev/shm", "/link", "/mnt", "/opt/tmp"):
        assert computer.run(f"TMPDIR={reachable} sh place.sh").startswith("/var/tmp/pymw-"), reachable
    computer.run("chmod 755 /var/tmp", as_root=True)
    warning, place = computer.run("sh place.sh").splitlines()
    assert "does not keep tasks from /dev/shm" in warning and place.startswith("/dev/shm/pymw-")


def test_it_joins_and_leaves_with_a_curl_that_cannot_open_its_files(
    lab: Lab, join_script: bytes, tmp_path: Path
) -> None:
    """Ubuntu's curl from a snap has its own /tmp, so it starts in another directory."""
    with with_debian(tmp_path / "ubuntu") as computer:
        computer.put("join.sh", join_script)
        computer.put("curl", b'#!/bin/sh\ncd / && exec /usr/bin/curl "$@"\n')
        said = computer.run("PATH=/ada:$PATH sh join.sh --idle 2")
        assert "has joined" in said and has_left(lab, number_in(said))
        computer.put("curl", b'#!/bin/sh\nexec /usr/bin/curl "$@" </dev/null\n')
        assert "does not understand" in computer.run("PATH=/ada:$PATH sh join.sh", status=1)


def test_it_says_what_the_computer_lacks(computer: Computer, join_script: bytes) -> None:
    computer.run("chmod 755 /var/tmp /dev/shm && chmod 555 /ada", as_root=True)
    assert "found no directory" in refusal(computer, join_script)
    computer.put("changed.sh", join_script.replace(b"x86_64)", b"sparc)"))
    assert "no BOINC client for x86_64 processors" in computer.run("sh changed.sh", status=1)


# It comes last, because the server remembers a crowd for some minutes.
def test_it_asks_less_often_in_a_crowd(lab: Lab, computer: Computer) -> None:
    script = computer.start("exec sh join.sh --processors 1")
    script.wait_to_say("has joined")
    number, requests = number_in(script.said()), set[float]()
    alike = "account, rpc_seqno, created, last_rpc, platform, os, client, ncpus, fpops, memory, address"
    copy = f"INSERT INTO host (cpid, domain_name, {alike}) SELECT ?, 'crowd', {alike} FROM host WHERE id = ?"
    with lab.project._writing() as db:
        db.executemany(copy, [(f"crowd{each}", number) for each in range(1000)])
    wait_for(lambda: record_of(lab, number)["period"] >= 12, "the server to count them", SOON)
    counted = time.time()

    def has_asked_twice() -> bool:
        if (heard := record_of(lab, number)["script_heard"]) > counted:
            requests.add(heard)
        return len(requests) == 2

    try:
        wait_for(has_asked_twice, "two requests", 300)
    finally:
        with lab.project._writing() as db:
            db.execute("DELETE FROM host WHERE domain_name = 'crowd'")
    assert max(requests) - min(requests) >= 12

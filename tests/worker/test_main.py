"""The worker started by hand, and the environment that it gives the task."""

from __future__ import annotations

import json
import os
import platform
import signal
import subprocess
import sys

import pytest

from tests.worker.job import BOOT, COUNT, EMBEDDED, RETURN, ROOT, Jobs, count, processes_in

pytestmark = pytest.mark.slow

THREADS = """
import os
def task():
    return dict([(name, os.environ[name]) for name in os.environ if "_THREADS" in name])
"""


@pytest.mark.fault("standalone, without a client", "init_data.xml is missing")
@pytest.mark.usual
def test_by_hand_it_runs_without_client_files_and_cleans_up(jobs: Jobs) -> None:
    job = jobs(RETURN, 1, client=False)
    assert job.run() == 0
    assert job.value() == (1,)
    names = sorted(path.name for path in job.slot.iterdir())
    assert names == ["pymw_arguments", "pymw_bundle", "pymw_log", "pymw_result", "stderr.txt"]
    assert job.run() == 0, "and again"


@pytest.mark.parametrize("number, code", [(signal.SIGINT, 130), (signal.SIGTERM, 143)])
def test_by_hand_ctrl_c_and_sigterm_end_task_and_worker(jobs: Jobs, number: int, code: int) -> None:
    job = jobs(COUNT, client=False)
    process = job.start()
    count(job)
    process.send_signal(number)
    assert job.wait(20) == code
    assert not job.path("pymw_result").exists()
    assert not processes_in(job.slot)


@pytest.mark.fault("SIGTERM to the worker")
def test_under_a_client_sigterm_ends_it_so_that_the_client_counts_no_failure(jobs: Jobs) -> None:
    job = jobs(COUNT)
    process = job.start()
    count(job)
    process.send_signal(signal.SIGTERM)
    assert job.wait(20) == -signal.SIGTERM
    assert not processes_in(job.slot)


@pytest.mark.forks_too
def test_a_worker_whose_parent_ignores_sigchld_sees_its_task_end(jobs: Jobs) -> None:
    job = jobs(RETURN, 1)
    before = signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # as some wrappers and cron do
    try:
        job.start()
    finally:
        signal.signal(signal.SIGCHLD, before)
    assert job.wait(60) == 0
    assert job.value() == (1,)


def test_by_hand_a_killed_task_is_reported_at_once(jobs: Jobs) -> None:
    job = jobs("import os\ndef task():\n    os.kill(os.getpid(), 9)\n", client=False)
    assert job.run() == 195
    assert "SIGKILL" in job.outcome().message


@pytest.mark.parametrize("start", [BOOT, EMBEDDED])
def test_the_launcher_has_the_same_start_line(start: str) -> None:
    texts = [path.read_text("utf-8") for path in (ROOT / "platforms" / "launcher").rglob("*.zig")]
    assert [text for text in texts if f'"{start}"' in text]
    assert f"-c '{start}'" in (ROOT / "docs" / "contributors" / "launcher.md").read_text("utf-8")


def test_help_tells_how_to_use_it_by_hand_and_a_wrong_option_is_one_sentence(jobs: Jobs) -> None:
    job = jobs(RETURN, client=False)
    command = [sys.executable, "-m", "pymw_worker"]
    shown = subprocess.run([*command, "--help"], capture_output=True, text=True, check=True).stdout
    assert "By hand" in shown and "--max-result" in shown
    for option in (["--no-such"], ["--data", "x"], ["--data", "../x=y"], ["stray"]):
        wrong = subprocess.run([*command, *option], capture_output=True, text=True, check=False, cwd=job.slot)
        assert wrong.returncode == 2
        assert "Traceback" not in wrong.stderr


@pytest.mark.fault(
    "LD_LIBRARY_PATH set by the client", "PYTHONPATH set by the volunteer", "PYTHONHOME set by the volunteer"
)
def test_what_a_client_or_app_config_xml_appends_to_the_command_line_does_no_harm(jobs: Jobs) -> None:
    job = jobs(RETURN, 1)
    assert job.run("--nthreads", "4", "--device", "0") == 0, job.stderr()
    assert job.value() == (1,)


@pytest.mark.parametrize(
    "ncpus, options, threads",
    [
        (None, [], "1"),
        ("4.000000", [], "4"),
        ("0.100000", [], "1"),
        ("2.000000", ["--nthreads", "3"], "3"),
        ("2.000000", ["--nthreads", "many"], "2"),
    ],
)
def test_a_task_has_as_many_threads_as_the_client_gives_it_processors(
    jobs: Jobs, monkeypatch: pytest.MonkeyPatch, ncpus: str | None, options: list[str], threads: str
) -> None:
    monkeypatch.setenv("OMP_NUM_THREADS", "64")
    job = jobs(THREADS, fields={"ncpus": ncpus} if ncpus else {})
    assert job.run(*options) == 0, job.stderr()
    assert job.value() == dict.fromkeys(
        [
            "OMP_NUM_THREADS",
            "OPENBLAS_NUM_THREADS",
            "MKL_NUM_THREADS",
            "NUMEXPR_NUM_THREADS",
            "VECLIB_MAXIMUM_THREADS",
            "BLIS_NUM_THREADS",
            "NUMBA_NUM_THREADS",
            "ORT_INTRA_OP_NUM_THREADS",
            "RAYON_NUM_THREADS",
        ],
        threads,
    )


@pytest.mark.forks_too
def test_pools_have_as_many_processes_as_the_client_gives_processors(jobs: Jobs) -> None:
    job = jobs(
        "import multiprocessing, os\nfrom concurrent import futures\n"
        "def task():\n"
        "    with futures.ProcessPoolExecutor() as executor, multiprocessing.Pool() as pool:\n"
        "        pools = [pool._processes, executor._max_workers]\n"
        "    asked = [os.cpu_count(), multiprocessing.cpu_count(), int(os.environ['LOKY_MAX_CPU_COUNT'])]\n"
        "    return asked + pools + [getattr(os, 'process_cpu_count', os.cpu_count)()]\n",
        fields={"ncpus": "3.000000"},
    )
    assert job.run() == 0, job.stderr()
    assert job.value() == [3] * 6


def test_without_a_client_the_users_own_number_of_threads_holds(
    jobs: Jobs, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("OMP_NUM_THREADS", "64")
    job = jobs(THREADS, client=False)
    assert job.run("--nthreads", "2") == 0, job.stderr()
    assert job.value()["OMP_NUM_THREADS"] == "64"


def test_the_tasks_environment_is_clean_and_its_temporary_files_are_in_the_slot(jobs: Jobs) -> None:
    job = jobs(
        "import os, sys, tempfile\ndef task():\n"
        "    names = [n for n in os.environ if n.startswith('PYTHON') or n.endswith('LIBRARY_PATH')]\n"
        "    scratch = os.path.realpath(tempfile.gettempdir())\n"
        "    return sorted(names), scratch, hash('a'), os.getcwd(), os.environ['PYMW_SLOT']\n"
    )
    os.environ["PYTHONPATH"] = "/nowhere"
    try:
        assert job.run() == 0
        first = job.value()
    finally:
        del os.environ["PYTHONPATH"]
    names, scratch, seed, folder, slot = first
    assert names == [
        "PYTHON" + name
        for name in (
            *("COERCECLOCALE", "DONTWRITEBYTECODE", "HASHSEED", "IOENCODING", "USERBASE", "UTF8"),
            "_CPU_COUNT",
        )
    ]
    assert scratch.startswith(str(job.slot)) and folder == str(job.slot / "pymw_task")
    assert slot == str(job.slot)
    (job.slot / "boinc_finish_called").unlink()
    assert job.run() == 0
    assert job.value()[2] == seed, "replicas must hash alike"


def test_a_task_has_an_empty_home_and_cache_folder_to_itself(
    jobs: Jobs, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", "/nonexistent")
    monkeypatch.setenv("XDG_CACHE_HOME", "/nonexistent/cache")
    job = jobs(
        "import os\ndef task():\n"
        "    places = [os.path.expanduser('~'), os.environ['XDG_CACHE_HOME']]\n"
        "    before = [os.listdir(place) for place in places]\n"
        "    for place in places:\n"
        "        os.makedirs(os.path.join(place, 'library', 'cache'), exist_ok=True)\n"
        "    return before, [os.path.realpath(place) for place in places]\n"
    )
    assert job.run() == 0, job.stderr()
    before, places = job.value()
    assert before == [[], []]
    assert all(place.startswith(str(job.slot)) for place in places)


def test_a_file_given_by_data_is_seen_under_its_name(jobs: Jobs) -> None:
    job = jobs("def task():\n    return open('tables/a.txt').read()\n")
    (job.project / "physical").write_text("inside")
    assert job.client
    job.client.link("logical", str(job.project / "physical"))
    assert job.run("--data", "tables/a.txt=logical") == 0
    assert job.value() == "inside"


def test_a_worker_that_has_no_stderr_appends_to_stderr_txt(jobs: Jobs) -> None:
    job = jobs(RETURN)
    (job.slot / "stderr.txt").write_text("before\n")
    command = [sys.executable, "-E", "-c", BOOT, str(ROOT / "worker")]
    subprocess.run(["sh", "-c", 'exec "$@" 2>&-', "sh", *command], cwd=job.slot, check=True)
    assert job.stderr().startswith("before\n") and "the task returned a value" in job.stderr()


ALIKE = """
import locale, os, time
def task():
    open("units.txt", "w").write(b"5 \\xc2\\xb5m".decode("utf-8"))
    zone = time.strftime("%Z %H", time.localtime(0))
    return open("units.txt", "rb").read(), zone, locale.setlocale(locale.LC_TIME, "")
"""


@pytest.mark.forks_too
def test_neither_locale_nor_time_zone_of_a_computer_changes_a_task(
    jobs: Jobs, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("LC_ALL", "C")
    monkeypatch.setenv("TZ", "Asia/Tokyo")
    job = jobs(ALIKE)
    assert job.run() == 0
    assert job.value() == (b"5 \xc2\xb5m", "UTC 00", "C")


TOOLS = """
import locale, subprocess
def task():
    grep = subprocess.run(["grep", "-ic", "\\xe4rger"], input="\\xc4rger", capture_output=True, text=True)
    return grep.stdout, locale.nl_langinfo(locale.CODESET)
"""


@pytest.mark.forks_too
def test_a_task_s_tools_read_utf_8(jobs: Jobs, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LC_ALL", "C")
    job = jobs(TOOLS)
    assert job.run() == 0
    assert job.value() == ("1\n", "UTF-8")


SINES = """
import math, os
def task():
    return [math.sin(n / 7.0) for n in range(5000)], os.environ.get("OPENBLAS_CORETYPE")
"""
WITHOUT_FMA = {"GLIBC_TUNABLES": "glibc.cpu.hwcaps=-FMA,-AVX2,-FMA_Usable,-AVX2_Usable"}


@pytest.mark.forks_too
@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only glibc can do without FMA")
def test_a_portable_task_computes_as_on_a_processor_without_fma(
    jobs: Jobs, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("OPENBLAS_CORETYPE", "Haswell")
    found = []
    for agreement in ("", "portable"):
        job = jobs(SINES, agreement=agreement)
        assert job.run() == 0
        found.append(job.value())
    code = f"{SINES}print(task()[0])"
    without_fma = subprocess.check_output([sys.executable, "-c", code], env={**os.environ, **WITHOUT_FMA})
    assert found[1][0] == json.loads(without_fma)
    assert found[0][1] is None and found[1][1] not in (None, "Haswell")

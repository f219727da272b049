"""The option platforms=, and a computer's width as one of its limits, on an embedded project.

Both computers run this machine's Python, and only claim their platforms: tests/embedded/test_32_bit_client.py
has a real one.
"""

from __future__ import annotations

import os
import pickle
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import httpx
import pymw
import pytest
from pymw import errors
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.remote.account_key import VARIABLE
from pymw.dispatching.narrow_computers import NarrowIntegers, Repetitions
from pymw.interfaces.boinc import terms
from pymw.interfaces.boinc.wide_computers import Width
from pymw.programs import code_bundle
from pymw.programs.bundles.several_calls import SeveralCalls
from pymw.results.call_record import CallLog, CallRecord, ending_of
from pymw.tasks import ending
from pymw.tasks.agreement import BITWISE
from pymw.tasks.ending import Ending
from pymw.tasks.options import HERE, Options
from pymw_packager import worker_archive
from pymw_server.embedded.http import serve
from pymw_server.embedded.layout import Layout

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.layers.index import as_only_index
from tests.master.interfaces.tasks import SOON
from tests.remote.conftest import Site, opened, quick
from tests.remote.volunteers import volunteers
from tests.support.packages import Packages
from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

WIDE, NARROW = "x86_64-pc-linux-gnu", "i686-pc-linux-gnu"


@pytest.fixture(scope="module")
def unlike(tmp_path_factory: pytest.TempPathFactory, packages: Packages) -> Iterator[Site]:
    """A project whose first computer has 32 bits, and whose second has 64."""
    folder = tmp_path_factory.mktemp("unlike")
    with quick(), pytest.MonkeyPatch.context() as patch, opened(folder, packages, 0) as site:
        site.project.add_version(packages.get(NARROW, "none"))
        patch.setenv(VARIABLE, site.key)
        _, with_network = worker_archive.build(HERE, network=True)
        patch.setattr(worker_archive, "build_for_this_computer", lambda: with_network)
        with (
            serve.only_server(Layout(site.project.folder)),  # or the reason of all waits is its absence
            volunteers(site.url, site.key, 2, folder, platforms=(NARROW, WIDE)) as clients,
        ):
            wait_for(lambda: len(site.project.hosts()) == 2, "both computers to join")
            yield replace(site, clients=clients)


def platform_here(_: object = None) -> str:
    return NARROW if "client0" in os.environ["PYMW_SLOT"] else WIDE


def overflows_on_32_bits(number: int) -> str:
    with Path("journal.log").open("a", encoding="utf-8") as journal:
        journal.write(f"{number}\n")
    if platform_here() == NARROW and number == 1:
        raise OverflowError("cannot fit 'int' into an index-sized integer")
    return platform_here()


def always_overflows() -> float:
    return 2.0**10_000


def sum_of_squares(_: object = None) -> int:
    import numpy

    return int((numpy.arange(10_000) ** 2).sum())


def version_of_fitter() -> tuple[str, str]:
    import importlib

    return importlib.import_module("fitter").VERSION, platform_here()


def first_on_32_bits(site: Site, submit):
    """Submit while the 64-bit computer is away, until the other one has ended a job."""

    def ended() -> int:
        with site.project._reading() as db:
            return db.execute("SELECT total(seq) FROM sqlite_sequence WHERE name = 'finished'").fetchone()[0]

    wide = site.clients[1]
    wide.tell("<quit/>")  # a worker that stays would ask for tasks by itself
    wait_for(lambda: not wide.tasks, "its stay to end", SOON)
    with wide.lock:
        before = ended()
        submitted = submit()
        wait_for(lambda: ended() > before, "a result", SOON)
    return submitted


@pytest.mark.parametrize(
    ("given", "names"),
    [
        ("64-bit Linux", ("aarch64-unknown-linux-gnu", WIDE)),
        ([NARROW, "32-bit windows"], (NARROW, "windows_intelx86")),
        (None, ()),
    ],
)
def test_the_option_takes_words_and_names_and_changes_no_key(given, names) -> None:
    options = Options(platforms=given)
    assert options.platforms == names == Options.from_kept(options.to_keep()).platforms
    assert options.code == options.value_key == ()


def test_a_wrong_platform_is_refused_at_once() -> None:
    with pytest.raises(ValueError, match='did you mean "64-bit"'):
        Options(platforms="64bit")
    with pytest.raises(ValueError, match="use a list for several"):
        Options(platforms="linux macos")
    with pytest.raises(TypeError, match="takes strings"):
        Options(platforms=64)


@pytest.mark.parametrize("by_url", [False, True])
def test_tasks_and_maps_go_only_to_their_platforms(unlike: Site, by_url: bool) -> None:
    with pymw.Master("boinc", project=unlike.url if by_url else unlike.project.folder) as master:
        narrow = master.options(platforms="32-bit").map(platform_here, range(4), timeout=SOON)
        wide = master.options(platforms="64-bit").map(platform_here, range(4), timeout=SOON)
        large = [master.options(memory=4e9).submit(platform_here) for _ in range(3)]
        assert (set(narrow), set(wide)) == ({NARROW}, {WIDE})
        assert {future.result(SOON) for future in large} == {WIDE}


def test_an_executor_a_pool_and_a_run_take_the_option(unlike: Site, tmp_path: Path) -> None:
    where = {"interface": "boinc", "project": unlike.project.folder}
    with pymw.Executor(**where, platforms=NARROW) as executor:
        assert set(executor.map(platform_here, range(4), timeout=SOON)) == {NARROW}
    with pymw.Pool(**where, platforms=WIDE) as pool:
        assert set(pool.map(platform_here, range(4), chunksize=2)) == {WIDE}
    for platform in (NARROW, WIDE):  # the second program gets the saved values
        with pymw.Master(**where, run=tmp_path / "run", platforms=platform) as master:
            assert set(master.map(platform_here, range(4), timeout=SOON)) == {NARROW}


def test_a_job_of_an_earlier_start_that_runs_on_an_excluded_platform_is_told(
    unlike: Site, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    where = {"project": unlike.project.folder, "run": tmp_path / "run"}

    def newest(query: str) -> int:
        with unlike.project._reading() as db:
            return db.execute(query).fetchone()[0] or 0

    submitted, ended = "SELECT max(id) FROM workunit", "SELECT max(workunit) FROM finished"
    narrow = unlike.clients[0]
    narrow.tell("<quit/>")
    wait_for(lambda: not narrow.tasks, "its stay to end", SOON)
    before = newest(submitted)
    with narrow.lock, suppress(KeyboardInterrupt), pymw.Master("boinc", **where, platforms=NARROW) as master:
        master.submit(platform_here)
        wait_for(lambda: newest(submitted) > before, "its job", SOON)
        raise KeyboardInterrupt
    wait_for(lambda: newest(ended) > before, "its result", SOON)
    with pymw.Master("boinc", **where, platforms=WIDE) as master:
        assert master.submit(platform_here).result(SOON) == NARROW
    assert f"platform_here has run on {NARROW}, which platforms= excludes" in caplog.text


def test_layers_are_made_only_for_the_allowed_platforms(
    unlike: Site, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    index = as_only_index(tmp_path, monkeypatch)
    index.add("fitter", files={"fitter/__init__.py": "VERSION = 'wide'"}, tag="py3-none-manylinux2014_x86_64")
    with pymw.Master("boinc", project=unlike.url, packages="fitter", platforms="64-bit") as master:
        assert master.submit(version_of_fitter).result(SOON) == ("wide", WIDE)
    assert NARROW not in caplog.text, "it has no wheel, which matters only if it may get the task"


@pytest.mark.parametrize("environment", [None, False])
def test_a_task_waits_loudly_for_a_platform_without_computers(unlike: Site, environment) -> None:
    with pymw.Master("boinc", project=unlike.project.folder, environment=environment) as master:
        future = master.options(platforms="windows").submit(platform_here)
        try:
            wait_for(lambda: "windows computer" in master.why(), "the reason")
            assert master.submit(abs, -1).result(SOON) == 1
            assert not future.running()
        finally:
            future.cancel()


def test_options_that_no_computer_can_meet_are_refused(unlike: Site) -> None:
    with pymw.Master("boinc", project=unlike.project.folder, platforms="32-bit", memory=4e9) as master:
        with pytest.raises(errors.InterfaceError) as raised:
            master.submit(platform_here).result(SOON)
        assert "4 GB of memory, which a 32-bit computer cannot address" in str(raised.value)


@pytest.mark.parametrize(("by_url", "chunksize"), [(True, 3), *more((False, None), (False, 1))])
def test_a_call_that_overflows_on_32_bits_is_repeated_on_64_and_its_files_count_once(
    unlike: Site, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, by_url: bool, chunksize: int | None
) -> None:
    monkeypatch.chdir(tmp_path)
    with pymw.Master("boinc", project=unlike.url if by_url else unlike.project.folder, files=True) as master:
        values = first_on_32_bits(
            unlike, lambda: master.map(overflows_on_32_bits, [1, 2, 3], chunksize=chunksize, timeout=SOON)
        )
        assert next(values) == WIDE and len(list(values)) == 2
    assert sorted(Path("journal.log").read_text(encoding="utf-8").split()) == ["1", "2", "3"]


@pytest.mark.parametrize(
    ("options", "attempts"), [({}, 2), ({"network": True}, 1), *more(({"platforms": "32-bit"}, 1))]
)
def test_it_is_repeated_once_and_never_with_the_network(unlike: Site, options, attempts: int) -> None:
    with pymw.Master("boinc", project=unlike.project.folder, **options) as master:
        future = first_on_32_bits(unlike, lambda: master.submit(always_overflows))
        assert type(future.exception(SOON)) is OverflowError
        assert (future.attempts, future.log["boinc-platform"]) == (attempts, [NARROW, WIDE][attempts - 1])


@pytest.mark.parametrize(
    ("kind", "message", "is_repeated"),
    [
        ("ValueError", "array is too big; `arr.size * arr.dtype.itemsize` is larger than the maximum", True),
        ("ValueError", "Maximum allowed dimension exceeded", True),
        ("ValueError", "high is out of bounds for int32", True),
        ("ValueError", "Stop argument for islice() must be None or an integer: 0 <= x <= sys.maxsize.", True),
        ("ValueError", "math domain error", False),
        ("KeyError", "'OverflowError'", False),
    ],
)
@pytest.mark.parametrize("has_several_calls", [False, True])
def test_other_errors_for_the_limits_of_32_bits_are_repeated_too(
    kind: str, message: str, is_repeated: bool, has_several_calls: bool
) -> None:
    end = Ending(ending.EXCEPTION, type=kind, traceback=f"Traceback:\n{kind}: {message}\n")
    function = abs
    if has_several_calls:  # only the first few have their tracebacks
        function = SeveralCalls(abs, stops=False)
        failures = {0: ("KeyError", "1", None), 1: (kind, message, None)}
        end = Ending(ending.VALUE, data=pickle.dumps(([None, None], failures)), traceback="KeyError: 1\n")
    end.facts = {"boinc-platform": NARROW}
    task = SimpleNamespace(work=SimpleNamespace(function=function), options=Options(), done=lambda: False)
    interface = SimpleNamespace(read=pickle.loads, attended_platforms=lambda _: [WIDE])
    assert Repetitions(interface).widen(task, end) == is_repeated


@pytest.mark.parametrize(
    ("stderr", "is_repeated"),
    [("MemoryError", True), ("\npymw killed: room\npymw unloadable: busy\n", False)],
)
def test_a_call_that_has_failed_for_kills_is_not_repeated_on_64_bits(stderr: str, is_repeated: bool) -> None:
    repetitions = Repetitions(SimpleNamespace(attended_platforms=lambda options: [WIDE]))
    task = SimpleNamespace(options=Options(), done=lambda: False)
    record = CallRecord(ending.MEMORY, log=CallLog.of_streams({}, "", stderr))
    assert repetitions.widen(task, ending_of(record, {"boinc-platform": NARROW})) == is_repeated


def fails_because_it_overflows() -> str:
    try:
        return overflows_on_32_bits(1)
    except OverflowError as error:
        raise RuntimeError("the model has failed") from error


def test_an_overflow_behind_another_exception_is_repeated(unlike: Site) -> None:
    with pymw.Master("boinc", project=unlike.project.folder, outputs=False) as master:
        future = first_on_32_bits(unlike, lambda: master.submit(fails_because_it_overflows))
        assert future.result(SOON) == WIDE


def platform_with_numpy(_: object = None) -> str:
    with suppress(ImportError):
        import numpy  # noqa: F401
    return platform_here()


@pytest.mark.parametrize("by_url", [False, True])
def test_numpy_stays_on_wide_computers_while_they_suffice_for_the_quorum(unlike, by_url, caplog) -> None:
    project = unlike.url if by_url else unlike.project.folder
    with pymw.Master("boinc", project=project, environment=False) as master:
        with unlike.clients[1].lock:  # only the narrow computer asks
            kept = master.submit(platform_with_numpy)
            assert master.options(platforms="32-bit").submit(platform_with_numpy).result(SOON) == NARROW
        assert kept.result(SOON) == WIDE
        wide_computers = master._interface._jobs._wide
        bundle = code_bundle.pickled(platform_with_numpy)
        assert WIDE in wide_computers.restricted(bundle, Options(), quorum=1).platforms
        assert not wide_computers.restricted(bundle, Options(), quorum=2).platforms
        assert not wide_computers.restricted(code_bundle.pickled(platform_here), Options(), 1).platforms
    assert caplog.text.count(f"leave out the computers with {NARROW}") == 1


def test_a_job_from_before_any_computer_keeps_to_the_wide_ones_that_come(tmp_path, packages, monkeypatch):
    monkeypatch.setattr("pymw.interfaces.boinc.wide_computers._LOOK_SECONDS", 0.1)
    with quick(), opened(tmp_path, packages, 0) as site:
        site.project.add_version(packages.get(NARROW, "none"))
        with pymw.Master("boinc", project=site.project.folder, environment=False) as master:
            table = master._interface.job_table
            futures = [master.submit(platform_with_numpy), master.submit(platform_here)]
            wait_for(lambda: len(table.submitted()) == 2, "both jobs")
            first_jobs = set(table.submitted())
            with httpx.Client(base_url=site.url.removesuffix("/pymw/"), trust_env=False) as http:
                FakeVolunteer(http, site.project.owner_key(), "1" * 32).ask(0)
            wait_for(lambda: set(table.submitted()) - first_jobs, "the replacement")
            with volunteers(site.url, site.project.owner_key(), 1, tmp_path, platforms=(NARROW,)):
                assert futures[1].result(SOON) == NARROW
                assert not futures[0].done() and not futures[0].running()
            futures[0].cancel()


@pytest.mark.parametrize("has_started_again", [False, True])
def test_a_job_for_wide_computers_goes_to_narrow_ones_when_the_last_has_left(
    tmp_path, packages, monkeypatch, has_started_again
):
    monkeypatch.setattr("pymw.interfaces.boinc.wide_computers._LOOK_SECONDS", 0.1)
    with quick(), opened(tmp_path, packages, 0) as site, ExitStack() as stack:
        site.project.add_version(packages.get(NARROW, "none"))
        attended = {WIDE: 1, NARROW: 1}
        monkeypatch.setattr(type(site.project), "attended_platforms", lambda _: dict(attended))
        options = {"project": site.project.folder, "environment": False, "run": tmp_path / "run"}
        master = stack.enter_context(pymw.Master("boinc", **options))
        future = master.submit(platform_with_numpy)
        wait_for(master._interface.job_table.submitted, "the job")
        if has_started_again:
            master.detach()
        del attended[WIDE]
        if has_started_again:
            future = stack.enter_context(pymw.Master("boinc", **options)).submit(platform_with_numpy)
        with volunteers(site.url, site.project.owner_key(), 1, tmp_path, platforms=(NARROW,)):
            assert future.result(SOON) == NARROW


def test_only_a_job_that_has_left_narrow_computers_out_is_replaced_for_them() -> None:
    plan = SimpleNamespace(lines=())
    made = {width: terms.of(Options(), Demand(), BITWISE, plan, width) for width in Width}
    replaced = {(old, new) for old in Width for new in Width if terms.lacks(made[old], made[new])}
    assert replaced == {(Width.ANY, Width.WIDE), (Width.NARROW, Width.WIDE), (Width.WIDE, Width.NARROW)}


def uses_pandas() -> int:
    import pandas

    return int(pandas.Series(range(10_000)).pow(2).sum())


@pytest.mark.parametrize(
    ("function", "facts", "options", "remedy"),
    [
        (sum_of_squares, {"boinc-platform": "windows_x86_64", "packages": "numpy==2.0.2"}, {}, ""),
        (
            sum_of_squares,
            {"boinc-platform": "windows_x86_64", "packages": "numpy==1.26.4"},
            {},
            "64-bit linux",
        ),
        (sum_of_squares, {"boinc-platform": NARROW}, {"runtime": "wasi"}, ""),
        (uses_pandas, {"boinc-platform": NARROW}, {}, "64-bit"),
        (always_overflows, {"boinc-platform": NARROW, "packages": "numpy==2.0.2"}, {}, ""),
    ],
)
def test_where_the_integer_of_numpy_is_narrower(function, facts, options, remedy: str, caplog) -> None:
    task = SimpleNamespace(
        work=SimpleNamespace(name="task"), bundle=code_bundle.pickled(function), options=Options(**options)
    )
    NarrowIntegers().check(task, Ending(ending.VALUE, facts=facts))
    assert remedy in caplog.text if remedy else not caplog.text

"""A simulated volunteer reports that its task lacks things which the task has never looked for."""

import lzma
import re
import sys
from pathlib import Path

import pymw
import pytest
from pymw.dispatching.repairs import additions, repairer
from pymw_server.embedded.http.serve import only_server
from pymw_server.embedded.layout import Layout
from pymw_worker.files.file_watch import MISSED
from pymw_worker.formats import missing_list

from tests.embedded.conftest import http, new_client, project  # noqa: F401
from tests.layers.index import BALLAST, Index, came_from, install
from tests.layers.late_imports import notes_of
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

SOON = 120
SECRET = "the secret of this laptop"


@pytest.fixture
def laptop(index, site, installed_in_site, tmp_path, monkeypatch):
    """Give the program a home, a module, a program and packages of each private kind, all with the secret."""
    home = tmp_path / "home"
    for name in (".ssh/id_rsa", "work/passwords.py", "work/patients.csv", "bin/lab-tool"):
        (home / name).parent.mkdir(parents=True, exist_ok=True)
        (home / name).write_text(f"# {SECRET}\n")
    (home / "bin/lab-tool").chmod(0o755)
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setenv("PATH", str(home / "bin"), prepend=":")
    monkeypatch.chdir(home / "work")
    monkeypatch.syspath_prepend(home / "work")
    own = Index(tmp_path / "own")
    for name in ("inhouse", "project", "plugin", "namesake"):
        install(site, own.add(name, files={f"{name}/key.py": f"# {SECRET}\n"}))
    for name in ("project", "plugin"):  # as by `pip install .`, which an import would send
        came_from(site, name, url="file:///projects/lab", dir_info={})
    index.add("namesake")
    install(
        site,
        index.add("marked", about=["Classifier: Private :: Do Not Upload"]),
        index.add("wrapper", needs=["project"]),
        index.add("edited"),
        index.add("large", files=BALLAST),
        index.add("public", needs=["plugin; extra == 'fast'"]),
    )
    (site / "edited/__init__.py").write_text(f"# {SECRET}\n")
    monkeypatch.setitem(sys.modules, "plugin", type(re)("plugin"))  # the program has loaded it
    monkeypatch.setattr(additions, "MAX_BYTES", 10_000)
    return home


@pytest.fixture
def master(project, http, monkeypatch):  # noqa: F811
    monkeypatch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.0)
    monkeypatch.setattr("pymw.interfaces.boinc.interface._POLL_SECONDS", 0.05)
    with (
        only_server(Layout(project.folder)),
        pymw.Master("boinc", project.folder, environment=True, max_error_results=0) as made,
    ):
        yield made
        made.cancel()


def take(volunteer):
    """Return the reply with the volunteer's next task."""
    replies = []

    def has_task():
        replies.append(volunteer.ask(seconds=1))
        return replies[-1].tasks()

    wait_for(has_task, "a task", SOON, str)
    return replies[-1]


def complain(volunteer, modules=(), programs=(), files=(), tasks=()):
    """Fail the volunteer's tasks, and ask for these things in each way that the master knows."""
    entries = [f"module:{name}" for name in (*files, *modules)]
    entries += [f"program:{name}" for name in (*files, *programs)]
    lines = [f"{MISSED}{name}\nNo module named '{name}'\nsh: 1: {name}: not found" for name in files]
    stderr = "\n".join([*lines, missing_list.LINE + " ".join(entries), "pymw unloadable: module"])
    for name in [task.name for task in tasks] or list(volunteer.tasks):
        volunteer.fail(name, 206, stderr)
    volunteer.ask(seconds=0)


def private_things(home: Path) -> dict[str, list[str]]:
    return {
        "modules": ["passwords", "inhouse", "project", "namesake", "marked", "wrapper", "edited", "large"],
        "programs": ["lab-tool"],
        "files": ["~/.ssh/id_rsa", f"{home}/.ssh/id_rsa", "../.ssh/id_rsa", "patients.csv"],
    }


def test_a_volunteer_that_asks_for_the_ssh_key_or_anything_private_gets_nothing(
    laptop,
    master,
    project,  # noqa: F811
    new_client,  # noqa: F811
):
    volunteer = new_client()
    absent = {"modules": ["nothing"], "programs": ["no-tool"], "files": ["~/.ssh/no_key", "nobody.csv"]}
    inputs = []
    for things in (absent, private_things(laptop), absent):
        future = master.submit(abs, -1)
        inputs.append(layers_and_bundle(take(volunteer)))
        complain(volunteer, **things)
        error = future.exception(SOON)
        assert isinstance(error, pymw.ModuleMissing) and future.attempts == 1
        assert "id_rsa" not in "".join(getattr(error, "__notes__", ()))
        assert volunteer.ask().tasks() == []
    assert inputs[0] == inputs[1] == inputs[2]
    assert not list(Path(project.folder).rglob("large_*"))
    master.submit(abs, -1)
    take(volunteer)
    complain(volunteer, ["public"])  # this shows that its reports are read
    assert len(layers_and_bundle(take(volunteer))) == 2
    assert len(list(Path(project.folder).rglob("large_*"))) == 1


def layers_and_bundle(reply) -> list[str]:
    """Return the files that all tasks of a function share. Their names are hashes of their contents."""
    references = reply.blocks("file_ref")
    shared = [text for text in references if re.search("<open_name>pymw_(bundle|layer)", text)]
    assert shared
    return [re.findall("<file_name>(.*)</file_name>", text)[0] for text in shared]


def test_a_public_package_comes_alone_and_the_same_whatever_else_was_asked_for(
    laptop,
    master,
    new_client,  # noqa: F811
    tmp_path,
):
    volunteer = new_client()
    things = private_things(laptop)
    # The latest lookups are judged first, so the private ones would use up the limit if they counted.
    things["modules"].insert(0, "public")
    layers = []
    for function, report in ((abs, things), (round, {"modules": ["public"]})):
        future = master.submit(function, -1)
        take(volunteer)
        complain(volunteer, **report)
        layers.append(layers_and_bundle(take(volunteer))[1:])
        assert future.options.packages == ("public",)
        complain(volunteer, **report)  # it cannot keep the task going
        assert isinstance(future.exception(SOON), pymw.ModuleMissing) and future.attempts == 2
    assert layers[0] == layers[1]
    (archive,) = (tmp_path / "cache").glob("pymw_layer_*")
    content = lzma.decompress(archive.read_bytes())
    assert b"lib/public/__init__.py" in content
    assert b"lib/plugin" not in content and SECRET.encode() not in content


def test_waiting_jobs_are_replaced_before_they_fail_too(laptop, master, project, new_client):  # noqa: F811
    volunteer = new_client()
    first = master.submit(abs, -1)
    take(volunteer)
    second = master.submit(abs, -2)
    values = master.map(abs, [-3])
    wait_for(lambda: project.counts().results_unsent == 2, "the other jobs", SOON, str)
    complain(volunteer, ["public"])

    def are_replaced():
        counts = project.counts()  # three jobs also wait when only the first new one has arrived
        return (counts.workunits, counts.results_unsent) == (6, 3)

    wait_for(are_replaced, "new jobs", SOON, project.counts)
    for _ in range(3):
        reply = take(volunteer)
        assert reply.text.count("<open_name>pymw_layer_") == len(reply.tasks())
        if len(volunteer.tasks) == 3:
            break
    assert (first.attempts, second.attempts) == (2, 1)
    del values


def test_a_job_from_before_a_run_s_restart_is_repaired_too(
    laptop,
    master,
    project,  # noqa: F811
    new_client,  # noqa: F811
    tmp_path,
):
    volunteer = new_client(ncpus=2)  # one stays busy, and no job is queued behind another program's
    options = {"environment": True, "max_error_results": 0, "run": tmp_path / "run"}
    with pymw.Master("boinc", project.folder, **options) as first:
        try:
            early = first.submit(abs, -1)
            (early_job,) = take(volunteer).tasks()
            wait_for(early.running, "the start of the early job", SOON, str)
            first.submit(abs, -2)
            complain(volunteer, ["public"], tasks=take(volunteer).tasks())
            take(volunteer)
        finally:
            first.detach()
    complain(volunteer, ["public"], tasks=[early_job])
    # Until then it waits for a computer, and the next start would simply replace it.
    wait_for(lambda: project.finished([early_job.workunit]), "the failure of the early job", SOON, str)
    with pymw.Master("boinc", project.folder, **options) as second:
        try:
            future = second.submit(abs, -1)
            wait_for(lambda: future.repairs or future.done(), "the end of the early job", SOON, str)
            assert not future.done() and "pymw_layer_" in take(volunteer).text
        finally:
            second.cancel()


def test_a_failed_task_waits_for_the_index_but_not_for_ever(
    laptop,
    master,
    new_client,  # noqa: F811
    server,
    monkeypatch,
    caplog,
):
    monkeypatch.setenv("PIP_INDEX_URL", f"{server.url}/index")
    monkeypatch.setattr(repairer, "_PAUSE", 0.02)
    volunteer = new_client()
    server.drops = 10**6
    future = master.submit(abs, -1)
    take(volunteer)
    complain(volunteer, ["public"])
    wait_for(lambda: "keeps trying to add it" in caplog.text, "the warning", SOON, str)
    assert not future.done()
    server.drops = 0
    assert "pymw_layer_" in take(volunteer).text

    monkeypatch.setattr(repairer, "_PATIENCE", 0.0)
    server.drops = 10**6
    (name,) = volunteer.tasks
    volunteer.fail(
        name, 206, f"No module named 'wrapper'\n{missing_list.LINE}module:wrapper\npymw unloadable: module"
    )
    volunteer.ask(seconds=0)
    wait_for(lambda: master._dispatcher._repairer.holds(future), "the report", SOON, str)
    # This task's error does not name the package, so it does not wait as long as the first.
    other = master.submit(abs, -2)
    take(volunteer)
    complain(volunteer, ["namesake"])
    note = notes_of(other.exception(SOON), caplog)
    assert "packages=['namesake']" in note and "namesake, but its error may have another cause" in note
    assert not future.done()
    server.drops = 0
    note = notes_of(future.exception(SOON), caplog)
    assert "If workers may read it, set packages=['wrapper', 'project']" in note

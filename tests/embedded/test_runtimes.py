"""Tasks of the wasi runtime go to the app versions that have it, on every platform, and others never do."""

import dataclasses
import json
import time
from collections.abc import Callable
from pathlib import Path

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.jobs import Workunit
from pymw_packager.hashing import hashes
from pymw_server.embedded.http import serve
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import app_versions
from pymw_server.embedded.records.app_versions import CopiedFile, NewVersion, Signer
from pymw_server.protocol import code_signing

from tests.embedded.fake_volunteer import PLATFORM, FakeVolunteer, Reply
from tests.embedded.server_core import WORKER

NewClient = Callable[..., FakeVolunteer]
Submit = Callable[..., Workunit]
WINDOWS = "windows_intelx86"


def add(project: Project, folder: str, number: int = 100) -> None:
    """Let the project have an app version, as if it had been built into a folder of this name."""
    names = [Path(f"{kind}_{number}_{folder}") for kind in ("pymw", "python")] + [Path(WORKER)]
    version = NewVersion(folder, number, "7", tuple(CopiedFile(name, hashes(b"x"), "") for name in names))
    key = code_signing.read_private(Layout(project.folder).read_key("code_sign_private"))
    with project._writing() as db:
        assert app_versions.record(db, version, Signer(key.public, key), time.time())


def given(reply: Reply) -> dict[str, tuple[str, str]]:
    """Platform and plan class of the app version for each task."""
    texts = map(Reply, reply.blocks("result"))
    return {text.value("wu_name"): (text.value("platform"), text.value("plan_class")) for text in texts}


def test_each_task_gets_the_app_version_of_its_runtime(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit("native")
    submit("wasi", runtime="wasi", target_nresults=2, min_quorum=2)
    first = new_client(ncpus=4)
    assert given(first.ask()) == {"native": (PLATFORM, "")}
    add(project, f"{PLATFORM}__wasi")
    add(project, f"{WINDOWS}__wasi")
    reply = first.ask()
    assert given(reply) == {"wasi": (PLATFORM, "wasi")}
    assert reply.names("file_info")[:2] == [f"pymw_100_{PLATFORM}__wasi", f"python_100_{PLATFORM}__wasi"]
    assert given(new_client(platforms=("windows_x86_64", WINDOWS)).ask()) == {"wasi": (WINDOWS, "wasi")}


def test_one_reply_may_have_both_kinds_and_a_lost_one_comes_again(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    add(project, f"{PLATFORM}__wasi")
    submit("native")
    submit("wasi", runtime="wasi")
    client = new_client(ncpus=4)
    client.ask(0)
    expected = {"native": (PLATFORM, ""), "wasi": (PLATFORM, "wasi")}
    assert given(client.ask(lose=True)) == expected
    reply = client.ask()
    assert given(reply) == expected
    versions = {Reply(text).value("plan_class") for text in reply.blocks("app_version")}
    assert versions == {"", "wasi"}


def test_the_newest_version_of_each_kind_counts(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    add(project, f"{PLATFORM}__wasi", 300)
    add(project, f"{PLATFORM}__wasi", 200)
    submit("wasi", runtime="wasi")
    (version,) = map(Reply, new_client().ask().blocks("app_version"))
    assert version.value("version_num") == "300"


def test_a_project_for_browsers_names_its_page_while_none_has_joined(
    project: Project, submit: Submit
) -> None:
    add(project, "wasm32-browser__wasi")
    submit("wasi", runtime="wasi")
    with serve.only_server(Layout(project.folder)):
        assert f"open {project.settings.url}browser/" in project.reasons(["wasi"])["wasi"].text


def test_why_a_task_waits_for_a_wasi_app_version(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit("wasi", runtime="wasi")
    submit("native")
    new_client(ncpus=1).ask(0)

    def why(name: str) -> str:
        return project.reasons([name])[name].text

    with serve.only_server(Layout(project.folder)):  # as the fake clients' server runs in a thread
        assert why("wasi").startswith("the project has no wasi app version: build one with `pymw-package ")
        assert " --runtime wasi " in why("wasi")
        add(project, f"{WINDOWS}__wasi")
        assert "no wasi app version for any known computer" in why("wasi")
        assert why("native") == "a computer gets it when it has room for it"


def test_a_program_that_forgot_the_runtime_is_told_so(project: Project, submit: Submit) -> None:
    submit()
    with serve.only_server(Layout(project.folder)):
        add(project, "wasm32-browser__wasi")
        reason = project.reasons(["wu"])["wu"]
    assert reason.is_fixable and reason.text.startswith('the program does not say runtime="wasi"')


def test_an_older_workunit_is_native_and_unchanged() -> None:
    old = Workunit(name="wu", inputs=())
    assert "runtime" not in json.loads(old.text())
    assert jobs.read(old.text()) == old
    new = dataclasses.replace(old, runtime="wasi")
    assert jobs.read(new.text()) == new
    assert new.digest() != old.digest()

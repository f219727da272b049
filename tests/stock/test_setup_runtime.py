"""pymw_setup for tasks of the wasi runtime. A stock server knows it by the app version, never by the task."""

from __future__ import annotations

import re
import zipfile
from collections.abc import Sequence
from pathlib import Path

import pymw_platforms
import pytest
from pymw.boinc.protocol import project_facts
from pymw_packager import launcher_config, native_programs
from pymw_packager.progress import Progress
from pymw_packager.wasi import runtime
from pymw_platforms import Platform
from pymw_server.stock.setup import publishing
from pymw_server.stock.setup.plan import DEFAULT_PLATFORMS

from tests.stock.fresh_project import QUICK, FreshProject

OFFERED = """
SELECT DISTINCT version_num, plan_class FROM app_version v JOIN app a ON a.id = v.appid
WHERE NOT v.deprecated AND NOT a.deprecated ORDER BY 1"""
KINDS = "SELECT DISTINCT homogeneous_redundancy, homogeneous_app_version FROM app WHERE NOT deprecated"


@pytest.fixture
def runtimes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A file of runtimes as another machine writes it; their programs are not started here."""

    def folder(platform: Platform, packages: Sequence[str], progress: Progress) -> Path:
        place = tmp_path / "built" / platform.name
        place.mkdir(parents=True)
        program = native_programs.launcher(platform.name)  # any one for the platform
        (place / f"pymw_task{platform.suffix}").write_bytes(program.read_bytes())
        (place / "LICENSE.txt").write_text("as you like")
        with zipfile.ZipFile(place / "library.zip", "w") as library:
            library.writestr(zipfile.ZipInfo("os.pyc"), b"code")
        return place

    archive = tmp_path / "runtimes.tar.zst"
    with monkeypatch.context() as patch:
        patch.setattr(runtime, "folder", folder)
        runtime.write([pymw_platforms.load(name) for name in DEFAULT_PLATFORMS], (), archive, Progress())
    return archive


def test_all_tasks_may_run_in_the_runtime(
    fresh_project: FreshProject, key: Path, tmp_path: Path, runtimes: Path
) -> None:
    built = "--runtime-from", runtimes, *QUICK
    tasks = tmp_path / "tasks"
    output = fresh_project.setup("-p", tasks, "--key", key, "--runtime", "wasi", "--dry-run", *built)
    assert "plan_class_spec.xml, for tasks in the wasi runtime" in output
    fresh_project.setup("-p", tasks, "--key", key, "--alike", "--platform", "i686-apple-darwin", *QUICK)
    assert "add --upgrade" in fresh_project.setup("-p", tasks, "--runtime", "wasi", status=2)
    task = "INSERT INTO workunit (name, appid) SELECT 'pymw_0123456789ab_1', id FROM app WHERE name = %s"
    fresh_project.database.change(task, ("pymw",))
    output = fresh_project.setup("--upgrade", "--runtime", "wasi", *built, status=2)
    assert 'delete_batch("pymw_0123456789ab")' in output, "its tasks would go to the new app versions"
    fresh_project.database.change("UPDATE workunit SET error_mask = %s", (16,))  # as delete_batch does

    fresh_project.setup("--upgrade", "--runtime", "wasi", *built)
    assert fresh_project.database.rows(OFFERED) == [(101, "wasi")]
    assert fresh_project.database.rows(KINDS) == [(0, 0)], "any two computers can agree"
    folders = fresh_project.folder / "apps" / "pymw" / "1.01"
    assert {path.name for path in folders.iterdir()} == {f"{name}__wasi" for name in DEFAULT_PLATFORMS}
    config = launcher_config.of_app_version(folders / "windows_intelx86__wasi")
    assert config.task_runtime == "wasi/pymw_task.exe"
    spec = (fresh_project.folder / "plan_class_spec.xml").read_text(encoding="utf-8")
    assert "<name>wasi</name>" in spec and "nthreads" not in spec
    facts = project_facts.read(fresh_project.home.facts)
    assert (facts.runtimes, facts.agreements, facts.cores) == (("wasi",), ("alike",), 1)
    assert not [fault for fault in fresh_project.faults() if "version" in fault]

    fresh_project.setup("-p", tasks, "--quorum", 2)
    fresh_project.setup("--upgrade", *built)
    assert fresh_project.database.rows(OFFERED) == [(101, "wasi"), (102, "wasi")]
    assert project_facts.read(fresh_project.home.facts).runtimes == ("wasi",)
    fresh_project.setup("--upgrade", "--runtime", "python", *QUICK)
    assert fresh_project.database.rows(OFFERED) == [(103, "")]
    facts = project_facts.read(fresh_project.home.facts)
    assert (facts.runtimes, facts.agreements, facts.min_quorum) == (("",), (), 2)


def test_what_an_interrupted_setup_built_is_removed_if_the_next_has_another_runtime(
    fresh_project: FreshProject, key: Path, tmp_path: Path, runtimes: Path
) -> None:
    """BOINC's own update_versions publishes every folder that it finds."""
    options = "-p", tmp_path / "tasks", "--key", key, *QUICK
    apps, xadd = fresh_project.folder / "apps" / "pymw", fresh_project.folder / "bin" / "xadd"
    (apps / "0.50" / "of_the_administrator").mkdir(parents=True)
    xadd.rename(tmp_path / "xadd")
    xadd.write_text("#!/bin/sh\nexit 1\n", encoding="utf-8")
    xadd.chmod(0o755)
    fresh_project.setup(*options, status=2)
    assert (apps / "1.00" / DEFAULT_PLATFORMS[0]).is_dir()
    (tmp_path / "xadd").replace(xadd)
    fresh_project.setup(*options, "--runtime", "wasi", "--runtime-from", runtimes)
    left = {path.relative_to(apps).as_posix() for path in apps.glob("*/*")}
    assert left == {"0.50/of_the_administrator", *(f"1.01/{name}__wasi" for name in DEFAULT_PLATFORMS)}


def test_browsers_need_the_runtime_and_get_a_page(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    options = "-p", tmp_path / "tasks", "--key", key, "--browser"
    assert "add --runtime wasi" in fresh_project.setup(*options, status=2)
    output = fresh_project.setup(*options, "--runtime", "wasi", "--dry-run")
    assert "the application for web browsers" in output and "html/user/browser/, the page" in output

    version = tmp_path / "wasm32-browser__wasi"
    version.mkdir()
    (version / "runtime").write_bytes(bytes(4_700_000))
    publishing.write_browser_page(fresh_project.home, "Questions & <answers>", version)
    folder = fresh_project.folder / "html" / "user" / "browser"
    page = (folder / "index.html").read_text(encoding="utf-8")
    assert "Help Questions &amp; &lt;answers&gt; from this browser" in page
    assert re.search(r"A download of 4\.[78] MB, once", page) and '<a href="/sandbox/">' in page
    assert "Content-Security-Policy" in page, "BOINC's web server sends none"
    files = re.findall(r'(?:src|href)="([\w.]+)', page)
    assert {"page.js", "page.css", "style.css"} <= set(files)
    assert all((folder / name).is_file() for name in [*files, "client.js", "task.js"])


@pytest.mark.parametrize(
    ("options", "words"),
    [
        (["--alike"], "leave out --alike"),
        (["--cores", 2], "leave out --cores"),
        (["--network"], "leave out --network"),
        (["--platform", "i686-apple-darwin"], "leave out i686-apple-darwin"),
        (["--package", "scipy"], "the wasi runtime supports numpy, but not scipy"),
    ],
)
def test_options_that_conflict_with_the_runtime_are_refused_before_any_change(
    fresh_project: FreshProject, key: Path, tmp_path: Path, options: list[object], words: str
) -> None:
    before = fresh_project.fingerprint()
    output = fresh_project.setup(
        "-p", tmp_path / "tasks", "--key", key, "--runtime", "wasi", *options, status=2
    )
    assert words in output and output.count("\n") == 1
    assert fresh_project.fingerprint() == before

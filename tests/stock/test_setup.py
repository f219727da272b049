"""pymw_setup on a project whose tools behave as the real ones were measured to, with a real database."""

from __future__ import annotations

import contextlib
import fcntl
import os
import stat
import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest
from pymw.boinc.protocol import project_facts
from pymw.boinc.protocol.backend import Job
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.protocol.project_facts import Pythons
from pymw.errors import ProjectError
from pymw.interfaces.boinc.jobs import Refusals
from pymw.tasks import task_keys
from pymw.tasks.options import Options
from pymw_packager import launcher_config
from pymw_packager.launcher_config import LauncherConfig
from pymw_packager.layers.targets import Target
from pymw_packager.releases import CURRENT
from pymw_server.stock import applications, daemons
from pymw_server.stock.backend import ServerBackend
from pymw_server.stock.setup import job_limit
from pymw_server.stock.task_folder import TaskFolder
from pymw_server.stock.xml_edit import XmlText
from pymw_worker.formats import outcome
from pymw_worker.pickling import values

from tests.stock.fresh_project import PLATFORMS, QUICK, FreshProject
from tests.stock.stock_project import StockProject, install_create_work

PYTHONS = (Pythons("", "2.5-"),)  # QUICK builds app versions without one
LAYER_APPS = tuple(sorted(f"pymw_on_{name}" for name in PLATFORMS))
TARGETS = tuple(map(Target, sorted(PLATFORMS)))


def config_of(project: FreshProject, version: str, platform: str) -> LauncherConfig:
    return launcher_config.of_app_version(project.folder / "apps" / "pymw" / version / platform)


def test_a_fresh_project_gets_everything(fresh_project: FreshProject, key: Path, tmp_path: Path) -> None:
    config, project = fresh_project.folder / "config.xml", fresh_project.folder / "project.xml"
    before = {path: path.read_bytes() for path in (config, project)}
    config.chmod(0o640)
    output = fresh_project.setup(
        "-p", tmp_path / "tasks", "--key", key, *QUICK, cwd=fresh_project.folder / "bin", as_program=True
    )
    for path in (config, project):
        backup = path.with_name(path.name + ".pymw-backup")
        assert backup.read_bytes() == before[path] != path.read_bytes()
        assert stat.S_IMODE(backup.stat().st_mode) == stat.S_IMODE(path.stat().st_mode)
    assert stat.S_IMODE(config.stat().st_mode) == 0o640
    assert fresh_project.home.task_dir == tmp_path / "tasks"
    assert "sample_trivial_validator -d 3 --app pymw --sleep_interval 1" in fresh_project.home.daemons
    rows = fresh_project.versions()
    assert rows.keys() == {(100, platform) for platform in PLATFORMS}
    public = task_keys.read_public(key).public.hex()
    for platform in PLATFORMS:
        assert config_of(fresh_project, "1.00", platform).trust == (public,)
        assert f"{platform} added with ID {rows[100, platform]}" in output
    releases = dict.fromkeys(PLATFORMS, CURRENT)
    assert project_facts.read(fresh_project.home.facts) == project_facts.Facts(
        "pymw", (public,), 1, (), PYTHONS, targets=TARGETS, layer_apps=LAYER_APPS, app_releases=releases
    )
    assert stat.S_IMODE(fresh_project.home.facts.stat().st_mode) == 0o644
    assert output.splitlines()[-1].startswith(
        f"done; start the daemons with `{fresh_project.folder}/bin/start`"
    )
    entries = ElementTree.parse(fresh_project.folder / job_limit.NAME).findall("max_jobs_in_progress/*")
    limits = {entry.findtext("app_name", ""): entry.findtext("cpu_limit[per_proc]/jobs") for entry in entries}
    assert {limits[app] for app in ("pymw", *LAYER_APPS)} == {"2"}
    assert all(map(applications.is_ours, limits))


def test_jobs_are_not_limited_beside_the_owners_limits_or_applications(stock_project: StockProject) -> None:
    home, database = stock_project.home, stock_project.database
    factory = XmlText(b"<boinc><config></config></boinc>", "config.xml")
    limited = XmlText(b"<boinc><config><max_wus_in_progress>9</max_wus_in_progress></config></boinc>", "")
    database.change("DELETE FROM app WHERE name != 'pymw'")
    assert job_limit.suits(home, factory, database)
    assert not job_limit.suits(home, limited, database)
    (home.folder / job_limit.NAME).touch()
    assert not job_limit.suits(home, factory, database)
    (home.folder / job_limit.NAME).unlink()
    stock_project.insert("app", name="example_app")
    assert not job_limit.suits(home, factory, database)


def test_a_dry_run_names_each_step_and_changes_nothing(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    before = fresh_project.fingerprint()
    output = fresh_project.setup("-p", tmp_path / "tasks", "--key", key, "--dry-run", "--all", "--restart")
    assert fresh_project.fingerprint() == before
    assert not (tmp_path / "tasks").exists()
    assert fresh_project.database.rows("SELECT id FROM app") == []
    steps = output.splitlines()[1:]
    assert [line.split(".")[0].strip() for line in steps] == [str(n) for n in range(1, len(steps) + 1)]
    for words in ("pymw_assimilator is new", "application pymw is new", "windows_arm64", "xadd", "bin/start"):
        assert words in output


def test_a_second_setup_changes_only_the_task_folder(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    fresh_project.setup("-p", tmp_path / "tasks", "--key", key, *QUICK)
    rows, before = fresh_project.versions(), fresh_project.fingerprint()
    output = fresh_project.setup("-p", "../other", cwd=fresh_project.folder / "bin")
    assert "only its daemons' settings change" in output
    assert fresh_project.home.task_dir == fresh_project.folder / "other"
    after = fresh_project.fingerprint()
    assert {path for path in after if before.get(path) != after[path]} == {
        "config.xml",
        "config.xml.pymw-backup-2",
        "other",
        "other/.lock",
    }
    assert fresh_project.versions() == rows
    output = fresh_project.setup("-p", tmp_path / "tasks", "--key", key, status=2)
    assert "--key is for a new version of it: add --upgrade" in output
    output = fresh_project.setup("-p", fresh_project.folder / "other", "--quorum", 2)
    assert "sample_bitwise_validator replaces sample_trivial_validator" in output
    assert project_facts.read(fresh_project.home.facts).min_quorum == 2
    assert len(project_facts.read(fresh_project.home.facts).task_keys) == 1


def test_results_of_a_task_go_to_different_computers_if_they_are_compared(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    """Or one would confirm its own error."""
    config = fresh_project.folder / "config.xml"
    output = fresh_project.setup("-p", tmp_path / "tasks", "--key", key, *QUICK)
    assert "resend_lost_results is on" in output and "one_result_per" not in output
    assert "<resend_lost_results>1</resend_lost_results>" in config.read_text()
    output = fresh_project.setup("-p", tmp_path / "tasks", "--quorum", 2)
    assert "one_result_per_host_per_wu is on" in output
    assert config.read_text().count("<one_result_per_host_per_wu>1</one_result_per_host_per_wu>") == 1
    assert "where nothing changes" in fresh_project.setup("-p", tmp_path / "tasks", "--quorum", 2)


def test_results_may_agree_as_programs_ask(fresh_project: FreshProject, key: Path, tmp_path: Path) -> None:
    """BOINC's script_validator calls our program with the results and the logs of two computers."""
    fresh_project.setup("-p", tmp_path / "tasks", "--key", key, "--quorum", 2, *QUICK)
    facts = project_facts.read(fresh_project.home.facts)
    assert facts.agreements == ()
    output = fresh_project.setup("-p", tmp_path / "tasks", "--agreement", "--alike")
    assert "script_validator replaces sample_bitwise_validator" in output
    assert (
        "script_validator -d 3 --app pymw --sleep_interval 1 --compare_script pymw_agree"
        in fresh_project.home.daemons
    )
    rows = fresh_project.database.rows(
        "SELECT DISTINCT homogeneous_redundancy, homogeneous_app_version FROM app WHERE NOT deprecated"
    )
    assert rows == [(1, 1)]
    facts = project_facts.read(fresh_project.home.facts)
    assert (facts.min_quorum, facts.agreements) == (2, ("close", "alike"))
    files = [str(tmp_path / name) for name in ("a", "log", "b", "log2", "c")]
    for path, value in zip(files[::2], (0.3, 0.1 + 0.2, 0.4), strict=True):
        outcome.write(path, outcome.VALUE, value_bytes=values.dumps(value), agreement="close 1e-09 0.0")
    program = [fresh_project.folder / "bin" / "pymw_agree"]
    pairs = [(files[0], files[2]), (files[0], files[4]), (files[0], files[0])]
    for more in (["log"], ["log", "output files"]):
        calls = [[*program, first, *more, second, *more] for first, second in pairs]
        assert [subprocess.run(call, check=False).returncode for call in calls] == [0, 1, 0]
    assert "where nothing changes" in fresh_project.setup("-p", tmp_path / "tasks", "--agreement")
    assert "pymw.json: quorum 2, agreement close, agreement alike" in fresh_project.setup(
        "--check", status=None
    )
    program[0].unlink()
    assert "bin/pymw_agree, so that no results agree" in "\n".join(fresh_project.faults())
    fresh_project.setup("-p", tmp_path / "tasks", "--quorum", 3)
    facts = project_facts.read(fresh_project.home.facts)
    assert (facts.min_quorum, facts.agreements) == (3, ("close", "alike")), "what was set stays"


def test_the_folder_stays_while_programs_wait_for_results_in_it(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    fresh_project.setup("-p", tmp_path / "tasks", "--key", key, *QUICK)
    TaskFolder(tmp_path / "tasks").create("pymw_0123456789ab")
    before = fresh_project.fingerprint()
    output = fresh_project.setup("-p", tmp_path / "other", status=2)
    assert "such as those of pymw_0123456789ab" in output
    assert fresh_project.fingerprint() == before
    TaskFolder(tmp_path / "tasks").remove("pymw_0123456789ab", lambda _: None)
    fresh_project.setup("-p", tmp_path / "other")
    assert fresh_project.home.task_dir == tmp_path / "other"


def test_an_upgrade_makes_the_next_version_with_the_same_keys_and_platforms(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    fresh_project.setup(
        "-p", tmp_path / "tasks", "--key", key, "--platform", "i686-apple-darwin", "--quorum", 3, *QUICK
    )
    output = fresh_project.setup("--upgrade", *QUICK)
    assert "version 1.01" in output
    platforms = {*PLATFORMS, "i686-apple-darwin"}
    assert fresh_project.versions().keys() == {(n, p) for n in (100, 101) for p in platforms}
    assert fresh_project.home.task_dir == tmp_path / "tasks"
    public = task_keys.read_public(key).public.hex()
    assert project_facts.read(fresh_project.home.facts) == project_facts.Facts(
        "pymw",
        (public,),
        3,
        (),
        PYTHONS,
        targets=tuple(map(Target, sorted(platforms))),
        layer_apps=tuple(sorted(f"pymw_on_{name}" for name in platforms)),
        app_releases=dict.fromkeys(platforms, CURRENT),
    )
    new = task_keys.create(tmp_path / "bob.pem").path
    fresh_project.setup("--upgrade", "--app-version", "2.0", "--key", new, "--key", key, *QUICK)
    both = (task_keys.read_public(new).public.hex(), public)
    assert project_facts.read(fresh_project.home.facts).task_keys == both
    fresh_project.setup("--upgrade", "--revoked", key, "--network", *QUICK)
    assert project_facts.read(fresh_project.home.facts).task_keys == both[:1]
    changed = config_of(fresh_project, "2.01", "windows_intelx86")
    assert changed.revoked == (task_keys.read_public(key).id,)
    assert changed.worker.startswith("pymw_worker_network_")
    output = fresh_project.setup("--upgrade", "--app-version", "2.01", *QUICK, status=2)
    assert (
        "the project has version 2.01, and volunteers get the highest one: give --app-version 2.02" in output
    )


def test_no_application_is_installed_without_a_key_by_mistake(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    before = fresh_project.fingerprint()
    output = fresh_project.setup("-p", tmp_path / "tasks", status=2)
    assert "create one with `pymw keys create`" in output and output.count("\n") == 1
    output = fresh_project.setup("-p", tmp_path / "tasks", "--key", key, "--revoked", key, status=2)
    assert "all keys are revoked" in output
    assert fresh_project.fingerprint() == before
    default = task_keys.create()  # in the folder that XDG_CONFIG_HOME names
    fresh_project.setup("-p", tmp_path / "tasks", *QUICK)
    assert project_facts.read(fresh_project.home.facts).task_keys == (default.public.hex(),)
    assert "UNSIGNED" in fresh_project.setup("--upgrade", "--unsigned", *QUICK)
    assert project_facts.read(fresh_project.home.facts).task_keys == ()
    assert config_of(fresh_project, "1.01", "windows_intelx86").trust == ()


def test_the_version_continues_from_what_others_have_installed(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    database = fresh_project.database
    database.change("INSERT INTO app (id, name) VALUES (7, 'pymw')")
    database.change("INSERT INTO platform (id, name) VALUES (3, 'windows_intelx86')")
    database.change("INSERT INTO app_version (appid, platformid, version_num) VALUES (7, 3, 104)")
    assert "version 1.05" in fresh_project.setup("-p", tmp_path / "tasks", "--key", key, *QUICK)
    assert (105, "windows_intelx86") in fresh_project.versions()


def test_two_setups_exclude_each_other_and_one_restarts_the_daemons(
    fresh_project: FreshProject, key: Path, tmp_path: Path
) -> None:
    handle = os.open(fresh_project.folder / "apps", os.O_RDONLY)
    fcntl.flock(handle, fcntl.LOCK_EX)
    output = fresh_project.setup("-p", tmp_path / "tasks", "--key", key, status=2)
    assert "another pymw_setup works on" in output
    os.close(handle)
    assert "10 daemons run" in fresh_project.setup(
        "-p", tmp_path / "tasks", "--key", key, "--restart", *QUICK
    )
    pids = {path: path.read_text() for path in fresh_project.folder.glob("pid_*/*.pid")}
    assert {path.name for path in pids} >= {"pymw_assimilator.pid", "pymw_validator.pid", "feeder.pid"}
    output = fresh_project.setup("-p", tmp_path / "other")
    assert f"`pymw_setup --project-home {fresh_project.folder} --restart`" in output
    assert "10 daemons run" in fresh_project.setup("--restart")
    assert all(path.read_text() != old for path, old in pids.items())


def test_a_restart_starts_the_project_although_a_daemon_takes_long_to_end(
    fresh_project: FreshProject, key: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fresh_project.setup("-p", tmp_path / "tasks", "--key", key, "--restart", *QUICK)
    started = tmp_path / "started"
    fresh_project.replace_tool("start", f"echo >> {started}")
    monkeypatch.setattr(daemons, "STOP_SECONDS", 0.2)
    monkeypatch.setattr(daemons, "_FINISHING", 0.2)
    real_stop = (fresh_project.folder / "bin/stop").read_bytes()
    fresh_project.replace_tool("stop", "exit 0")  # it ends no daemon
    with pytest.raises(ProjectError, match="the project runs, but the daemon with process id"):
        daemons.restart(fresh_project.home)
    (fresh_project.folder / "bin/stop").write_bytes(real_stop)
    assert len(started.read_text()) == 2


def test_only_tasks_with_gpu_need_a_card(fresh_project: FreshProject, key: Path, tmp_path: Path) -> None:
    offered = (
        "SELECT DISTINCT SUBSTRING_INDEX(name, '_on_', 1), plan_class FROM app_version v"
        " JOIN app ON app.id = appid WHERE NOT v.deprecated AND NOT app.deprecated ORDER BY 1, 2"
    )
    fresh_project.setup("-p", tmp_path / "tasks", "--key", key, "--gpu", "--gpu-memory", 2**31, *QUICK)
    classes = [f"pymw_gpu_opencl_{vendor}_2048mb" for vendor in ("amd", "apple_gpu", "intel_gpu", "nvidia")]
    assert fresh_project.database.rows(offered) == [("pymw", ""), *(("pymw_gpu", name) for name in classes)]
    spec = (fresh_project.folder / "plan_class_spec.xml").read_text(encoding="utf-8")
    assert spec.count("<opencl>1</opencl>") == spec.count("<min_gpu_ram_mb>2048</min_gpu_ram_mb>") == 4
    fresh_project.setup("-p", tmp_path / "other", "--quorum", 2, "--alike")
    facts = project_facts.read(fresh_project.home.facts)
    assert (facts.gpus, facts.gpu_memory, facts.pythons) == (("", "opencl", "webgpu"), 2**31, PYTHONS)
    commands = fresh_project.home.daemons
    for app in ("pymw", "pymw_gpu"):
        assert daemons.assimilator_command(tmp_path / "other", app) in commands
        assert f"sample_bitwise_validator -d 3 --app {app} --sleep_interval 1" in commands
    assert [command for command in commands if command.startswith("feeder") and "--allapps" in command]
    assert (
        fresh_project.database.rows("SELECT homogeneous_redundancy FROM app WHERE NOT deprecated")
        == [(1,)] * 10
    )
    assert not [fault for fault in fresh_project.faults() if "version" in fault or "pymw_gpu" in fault]
    install_create_work(fresh_project.home)
    with contextlib.closing(ServerBackend(fresh_project.home)) as backend:
        of_card = Refusals(backend).of_card
        assert of_card(Options(gpu="webgpu", gpu_memory=10**9)) is None
        assert of_card(Options()) is None
        bundle = backend.stage(b"code", "b")
        backend.submit([Job(f"b_{gpu}", bundle, b"", "", Demand(gpu=gpu)) for gpu in ("", "webgpu")], "b")
        apps = "SELECT w.name, app.name FROM workunit w JOIN app ON app.id = appid ORDER BY 1"
        assert fresh_project.database.rows(apps) == [("b_", "pymw"), ("b_webgpu", "pymw_gpu")]
        assert "--gpu cuda --restart on its server" in str(of_card(Options(gpu="cuda")))
        assert "--gpu-memory 4000000000" in str(of_card(Options(gpu="opencl", gpu_memory=4 * 10**9)))
        add_host = "INSERT INTO host (rpc_time, serialnum) VALUES (UNIX_TIMESTAMP(), %s)"
        needs = ("opencl", 0), ("opencl", 2**32), ("opencl", 2**33), ("cuda", 0)
        for cards, known in (
            ("[BOINC|7.20.5]", [False, False, False, False]),
            ("[BOINC|7.20.5][CAL|Radeon [RX]|1|4096MB||200]", [True, True, False, False]),
            ('{"type": "nvidia",\n "model": "RTX",\n "count": 1,\n "ram_mb": 8192}', [True] * 4),
        ):
            fresh_project.database.change(add_host, (cards,))
            assert [backend._table._knows_card(*need) for need in needs] == known
            reasons = backend._table.reasons(["b_", "b_webgpu"], backend._app, "", "opencl", 0)
            assert ["needs a GPU" in reasons[name].text for name in sorted(reasons)] == [
                False,
                not known[0],
            ]
        assert "b_webgpu have not ended" in fresh_project.setup(
            "--upgrade", "--gpu", "none", *QUICK, status=2
        )
        backend.forget("b")
    fresh_project.setup("--upgrade", "--gpu", "none", *QUICK)
    assert fresh_project.database.rows(offered) == [("pymw", "")]
    with contextlib.closing(ServerBackend(fresh_project.home)) as backend:
        assert Refusals(backend).of_card(Options()) is None
        assert "--upgrade --gpu opencl --restart on its server" in str(
            Refusals(backend).of_card(Options(gpu="opencl"))
        )


def test_all_tasks_may_have_several_cores(fresh_project: FreshProject, key: Path, tmp_path: Path) -> None:
    """BOINC knows it for an app version, and gives a task to whichever it takes for the fastest."""
    offered = "SELECT DISTINCT version_num, plan_class FROM app_version WHERE NOT deprecated ORDER BY 1"
    fresh_project.setup("-p", tmp_path / "tasks", "--key", key, *QUICK)
    assert "--upgrade" in fresh_project.setup("-p", tmp_path / "tasks", "--cores", 4, status=2)
    fresh_project.setup("--upgrade", "--cores", 4, *QUICK)
    assert fresh_project.database.rows(offered) == [(101, "pymw_mt4")]
    spec = (fresh_project.folder / "plan_class_spec.xml").read_text(encoding="utf-8")
    for line in ("<name>pymw_mt4</name>", "<min_ncpus>4</min_ncpus>", "<max_threads>4</max_threads>"):
        assert line in spec
    facts = project_facts.read(fresh_project.home.facts)
    assert (facts.cores, facts.pythons) == (4, PYTHONS)
    fresh_project.setup("--upgrade", *QUICK)
    assert fresh_project.database.rows(offered) == [(101, "pymw_mt4"), (102, "pymw_mt4")]
    assert (fresh_project.folder / "plan_class_spec.xml").read_text(encoding="utf-8") == spec
    assert not [fault for fault in fresh_project.faults() if "version" in fault]
    fresh_project.setup("--upgrade", "--cores", 1, *QUICK)
    assert fresh_project.database.rows(offered) == [(103, "")]
    assert project_facts.read(fresh_project.home.facts).cores == 1

"""What each platform gets, and what the program is told."""

import os
import shlex
import sys
import tarfile
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

import pymw_platforms
import pytest
from pymw.boinc.protocol import project_facts
from pymw.boinc.stock.setup import cli
from pymw.tasks.options import HERE
from pymw_packager.interpreters import pip
from pymw_packager.layers import making, stated, store
from pymw_packager.layers.plan import Plan
from pymw_packager.layers.planner import Planner
from pymw_packager.layers.targets import Target
from pymw_packager.layers.wanted import Wanted
from pymw_packager.warn_once import WarnOnce

from tests.layers.index import Index, install, note_conda

pytestmark = pytest.mark.slow

LINUX = Target("x86_64-pc-linux-gnu", f"{HERE}.1", takes_layers=True)
WINDOWS = Target("windows_x86_64", f"{HERE}.1", takes_layers=True)
MAC = Target("arm64-apple-darwin", f"{HERE}.1", takes_layers=True)
Planning = Callable[..., Plan]


@pytest.fixture
def plan(index: Index, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Planning:
    """Plans for a program that imports `fitter`, of which it has version 2.0."""
    install(tmp_path / "site", Index(tmp_path / "own").add("fitter", "2.0"))
    monkeypatch.syspath_prepend(tmp_path / "site")
    planner = Planner(HERE, lambda: "pymw_setup --upgrade", WarnOnce())

    def make(*targets: Target, packages: Sequence[str] = ()) -> Plan:
        return planner.plan(["fitter"], packages, None, HERE, targets)

    return make


def packages_in(plan: Plan, target: Target) -> set[str]:
    found = set[str]()
    for layer in plan.platforms[target.platform].layers:
        with tarfile.open(layer.path) as archive:
            found |= {name.split("/")[1] for name in archive.getnames() if name.endswith("/METADATA")}
    return {name.removesuffix(".dist-info") for name in found}


def test_each_platform_gets_its_own_wheels_or_no_tasks_and_the_next_start_needs_no_index(
    index: Index,
    plan: Planning,
    caplog: pytest.LogCaptureFixture,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for tag in ("manylinux2014_x86_64", "win_amd64"):
        index.add("fitter", "2.0", tag=f"py3-none-{tag}", needs=["tint ; os_name == 'nt'"])
    index.add("fitter", "3.0")
    index.add("tint")
    first = plan(LINUX, WINDOWS, MAC)
    assert list(first.platforms) == [LINUX.platform, WINDOWS.platform]
    assert packages_in(first, LINUX) == {"fitter-2.0"}
    assert packages_in(first, WINDOWS) == {"fitter-2.0", "tint-1.0"}
    assert f"downloads once: 0.0 MB for {LINUX.platform}; 0.0 MB for" in capsys.readouterr().err
    monkeypatch.delattr(pip, "run")
    assert plan(LINUX, WINDOWS, MAC) == first
    (warning,) = caplog.messages
    assert warning.startswith(f"{MAC.platform} gets no such tasks: pip has no fitter==2.0")
    assert capsys.readouterr().err == ""


def test_what_is_private_or_has_no_open_licence_travels_only_if_it_is_named(
    index: Index,
    plan: Planning,
    tmp_path: Path,
    caplog: pytest.LogCaptureFixture,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    index.add("fitter", "2.0", needs=["inhouse", "closed", "named"])
    index.add("closed", licence="All rights reserved")
    for name in ("inhouse", "named"):
        Index(tmp_path / "private").add(name)
    monkeypatch.setenv("PIP_EXTRA_INDEX_URL", (tmp_path / "private").as_uri())
    assert packages_in(plan(LINUX, packages=["named"]), LINUX) == {"fitter-2.0", "named-1.0"}
    closed, inhouse = sorted(caplog.messages)
    assert closed.startswith("closed is not sent, because it has no open licence")
    assert "not from the public package index" in inhouse and 'packages=["inhouse"]' in inhouse


def test_a_named_package_that_no_index_has_travels_as_it_is_installed(index: Index, plan: Planning) -> None:
    index.add("other")
    assert packages_in(plan(WINDOWS, packages=["fitter"]), WINDOWS) == {"fitter-2.0"}


def test_where_a_file_leaves_a_choice_tasks_get_the_program_s_versions_and_projects_but_never_pymw(
    index: Index, plan: Planning, tmp_path: Path
) -> None:
    for version in ("2.0", "3.0"):
        index.add("fitter", version)
    index.add("study", "9.0")  # a stranger's
    own = Index(tmp_path / "own").add("study", needs=["fitter ; extra == 'fit'", "pymw-boinc[mpi]"])
    install(tmp_path / "site", own)
    (tmp_path / "site/study-1.0.dist-info/direct_url.json").write_text('{"dir_info": {"editable": true}}')
    (tmp_path / "in.txt").write_text("study[fit]\n")
    made = Planner(HERE, lambda: "", WarnOnce()).plan([], [], str(tmp_path / "in.txt"), HERE, [LINUX])
    assert packages_in(made, LINUX) == {"fitter-2.0", "study-1.0"}
    (tmp_path / "in.txt").write_text("study[fit]\nfitter>2\n")
    assert not stated.read(tmp_path / "in.txt", []).preferred


def test_a_volunteer_s_own_python_counts_as_the_program_s_release(
    plan: Planning, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(making, "packages", lambda *given: making.Made(versions={"python": given[2]}))
    made = plan(Target(LINUX.platform, takes_layers=True), packages=["fitter"])
    assert made.platforms[LINUX.platform].versions == {"python": "{}.{}.{}".format(*sys.version_info)}


def test_a_platform_without_conda_gets_wheels_of_the_same_versions(
    index: Index, plan: Planning, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    index.add("fitter", "2.0")
    note_conda(tmp_path, "fitter", "fitter-2.0.dist-info/METADATA", version="2.0")
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    narrow = replace(WINDOWS, platform="windows_intelx86")
    assert packages_in(plan(narrow), narrow) == {"fitter-2.0"}


def test_pip_does_not_look_for_what_conda_provides(index: Index) -> None:
    index.add("fitter", needs=["only_in_conda>=2"])
    wanted = Wanted(("fitter",), named=None, conda=("only_in_conda",))
    built_in = {"only-in-conda": "2.1", "odd": "9e"}
    made = making.packages(wanted, pymw_platforms.load(LINUX.platform), LINUX.python, built_in, print)
    assert made.versions == {"fitter": "1.0", "only-in-conda": "2.1"}


@pytest.mark.parametrize(
    ("targets", "there"),
    [
        ([Target(LINUX.platform, LINUX.python, packages={"fitter": "1.0"})], "1.0"),
        ([Target(LINUX.platform, LINUX.python)], "missing"),
        ([Target(LINUX.platform, takes_layers=True)], "unknown"),
        ([], "unknown"),
    ],
)
def test_without_layers_a_warning_names_the_difference_and_the_remedy(
    plan: Planning, caplog: pytest.LogCaptureFixture, targets: list[Target], there: str
) -> None:
    assert plan(*targets) == Plan()
    (warning,) = caplog.messages
    assert f"fitter is 2.0 here and {there} there" in warning
    assert warning.endswith(f"pymw_setup --upgrade --python-version {HERE} --package fitter==2.0")


def test_the_remedy_is_a_valid_command_that_keeps_the_packages_of_other_programs(
    index: Index, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    file = tmp_path / "my needs.txt"
    file.write_text("fitter>=2\n")
    stock = Target(LINUX.platform, LINUX.python, packages={"fitter": "1.0", "theirs": "3.0"})
    Planner(HERE, lambda: "pymw_setup --upgrade", WarnOnce()).plan([], ["more[x]"], str(file), HERE, [stock])
    (warning,) = caplog.messages
    options = cli._parser().parse_args(shlex.split(warning.partition("pymw_setup")[2]))
    assert (options.upgrade, options.python_version, options.requirement) == (True, HERE, [str(file)])
    assert options.package == ["more[x]", "theirs==3.0"]


def test_without_an_index_tasks_go_without_layers(
    plan: Planning, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    assert plan(LINUX) == Plan()
    (warning,) = caplog.messages
    assert "fitter is 2.0 here and missing there" in warning


@pytest.mark.parametrize("takes_layers", [False, True])
def test_an_app_version_with_the_same_versions_needs_nothing_but_lacks_edits(
    plan: Planning, caplog: pytest.LogCaptureFixture, takes_layers: bool, tmp_path: Path
) -> None:
    target = Target(LINUX.platform, LINUX.python, False, takes_layers, {"fitter": "2.0"})
    assert plan(target) == Plan()
    assert caplog.messages == []
    (tmp_path / "site/fitter/__init__.py").write_text("mended")
    plan(target)
    assert caplog.messages[0].startswith("fitter/__init__.py has changed since fitter was installed")


def test_the_cache_forgets_a_layer_with_its_folder_after_two_weeks(index: Index) -> None:
    for name, days in (("old", 15), ("new", 13)):
        (store.folder() / f"{name}.layer311").mkdir(parents=True)
        (store.folder() / name).touch()
        then = (store.folder() / name).stat().st_mtime - days * 86_400
        os.utime(store.folder() / name, (then, then))
    store.sweep()
    assert sorted(path.name for path in store.folder().iterdir()) == ["new", "new.layer311"]


def test_programs_elsewhere_learn_the_targets_and_refuse_strange_ones() -> None:
    facts = project_facts.Facts("pymw", (), 1, targets=(Target("a", "3.11.2", packages={"b": "1+c"}),))
    assert project_facts.parse(facts.text().encode()) == facts
    for right, wrong in (("1+c", "1; rm"), ('"3.11.2"', "3"), ("is_lean", "other"), ('"a"', "null")):
        with pytest.raises(ValueError, match="targets"):
            project_facts.parse(facts.text().replace(right, wrong).encode())

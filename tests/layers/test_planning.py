"""What each platform gets, and what the program is told."""

import errno
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tarfile
import zipfile
from dataclasses import replace
from pathlib import Path

import pytest
from pymw.boinc.protocol import project_facts
from pymw.tasks.options import HERE
from pymw_packager import app_version, interpreters
from pymw_packager import cli as packager
from pymw_packager.errors import IncompleteError, PostponedError, UsageError
from pymw_packager.interpreters import offer, pip
from pymw_packager.layers import store, xz
from pymw_packager.layers.plan import Plan
from pymw_packager.layers.planner import Planner
from pymw_packager.layers.targets import Target
from pymw_packager.layers.wanted import Request
from pymw_packager.progress import Progress
from pymw_packager.warn_once import WarnOnce
from pymw_platforms import all_platforms
from pymw_server.stock.setup import cli

from tests.embedded.conftest import make_certificate
from tests.layers.index import BALLAST, Index, came_from, install, note_conda, served
from tests.layers.planning import FOR_LINUX, FOR_WINDOWS, LINUX, MAC, WINDOWS, files_for, packages_for, plan
from tests.packager.interpreters import small_wheels

pytestmark = [pytest.mark.usefixtures("quick_pip", "index", "site"), pytest.mark.slow]


@pytest.fixture
def own(tmp_path):
    """Makes wheels that no index has."""
    return Index(tmp_path / "own")


def suggested(error):
    """Return the value of `packages=` in a message."""
    return json.loads(re.search(r"packages=(\[.*?\])", str(error))[1])


# A package is its files.


def test_a_corrected_project_gets_a_new_layer_although_its_version_is_the_same(
    own, site, server, monkeypatch
):
    monkeypatch.setenv("PIP_INDEX_URL", f"{server.url}/index")
    for text in ("wrong", "right"):
        install(site, own.add("fitter", "0.1.dev0", files={"fitter/model.py": text}))
        came_from(site, "fitter", url="file:///Users/me/fitter", dir_info={})
        made = plan(LINUX, WINDOWS, MAC)
        assert {files_for(made, each)["lib/fitter/model.py"] for each in (LINUX, WINDOWS, MAC)} == {
            text.encode()
        }
    assert not [name for name in files_for(made, LINUX) if "direct_url" in name]
    assert made.platforms[LINUX.platform].layers == made.platforms[MAC.platform].layers
    assert server.requests == []


def test_cached_hashes_are_not_trusted_after_a_change_that_keeps_size_and_time(own, site, monkeypatch):
    monkeypatch.setattr("pymw_packager.layers.distributions._SETTLED_NS", -(10**9))
    install(site, own.add("fitter", files={"fitter/model.py": "wrong"}))
    plan(LINUX, packages=["fitter"])
    file = site / "fitter/model.py"
    before = file.stat()
    file.write_text("right")
    os.utime(file, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert files_for(plan(LINUX, packages=["fitter"]), LINUX)["lib/fitter/model.py"] == b"right"


def test_of_two_distributions_with_one_module_tasks_get_the_files_that_the_program_has(index, site):
    for name in ("vision", "visionless"):
        for tag in (FOR_LINUX, FOR_WINDOWS):
            index.add(name, tag=tag, files={"cv/__init__.py": "same", "cv/core.so": name})
    index.add("fitter", needs=["visionless"])
    for name in ("fitter", "visionless", "vision"):
        install(site, min((index.folder / name).glob("*.whl")))
    assert packages_for(plan(LINUX, imports=["cv"]), LINUX) == {"vision-1.0"}
    made = plan(LINUX, WINDOWS)
    assert files_for(made, LINUX)["lib/cv/core.so"] == files_for(made, WINDOWS)["lib/cv/core.so"] == b"vision"


def test_the_modules_that_an_overwritten_distribution_still_has_travel_too(index, site):
    install(site, index.add("imaging", files={"imaging/extra.py": "kept"}))
    install(site, index.add("faster", files={"imaging/__init__.py": "faster"}))
    files = files_for(plan(LINUX, imports=["imaging"]), LINUX)
    assert (files["lib/imaging/__init__.py"], files["lib/imaging/extra.py"]) == (b"faster", b"kept")


def test_scripts_and_data_of_an_installed_package_travel(own, site, tmp_path):
    entry = {"fitter-1.0.dist-info/entry_points.txt": "[console_scripts]\nfit = fitter:main\n"}
    install(site, own.add("fitter", files=entry))
    outside = {
        "share/table.txt": "1",
        "bin/fit": "#!/Users/me/python",
        "bin/old": "#!/Users/me/bin/python3\nrun()",
    }
    for name, text in outside.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
        with (site / "fitter-1.0.dist-info/RECORD").open("a") as record:
            record.write(f"../{name},,\n")
    made = plan(LINUX, WINDOWS, packages=["fitter"])
    files = files_for(made, LINUX)
    assert files["share/table.txt"] == b"1" and files["bin/old"].endswith(b"run()")
    assert b"from fitter import main" in files["bin/fit"] and b"/Users/me" not in b"".join(files.values())
    assert b"../share/table.txt" in files["lib/fitter-1.0.dist-info/RECORD"]
    assert "Scripts/fit.exe" in files_for(made, WINDOWS)


# Nothing is resolved again.


def test_pip_names_its_default_index_whatever_is_configured(index):
    assert re.fullmatch(r"https://pypi\.\w+/simple", pip.default_index())


def test_the_download_includes_the_app_version_and_is_told_only_when_it_is_new(index, site, capsys):
    install(site, index.add("fitter"), index.add("other"))
    published = project_facts.Facts("pymw", (), 1, targets=(replace(LINUX, download=11_200_000),)).text()
    with pytest.raises(ValueError, match="targets"):
        project_facts.parse(published.replace("11200000", '"much"').encode())
    (target,) = project_facts.parse(published.encode()).targets
    plan(target)
    note = capsys.readouterr().err
    assert re.search(rf"downloads once: 11\.2 MB for {LINUX.platform}, of which [\d.]+ (bytes|kB) are", note)
    plan(target)
    assert capsys.readouterr().err == ""
    plan(target, imports=["other"])
    assert "downloads once" in capsys.readouterr().err


@pytest.mark.usual
def test_each_platform_gets_its_own_wheels_or_no_tasks_and_the_next_start_needs_no_index(
    index, site, caplog, capsys, monkeypatch
):
    needs = ["tint ; os_name == 'nt'", "base<2", "cuda ; sys_platform == 'linux'", "skipped"]
    index.add("fitter", "2.0", tag=FOR_WINDOWS, needs=needs)
    install(site, index.add("fitter", "2.0", tag=FOR_LINUX, needs=needs), index.add("base", "2.0"))
    install(site, index.add("cuda", tag=FOR_LINUX))
    for name, version in (("fitter", "3.0"), ("base", "1.0"), ("tint", "1.0"), ("skipped", "1.0")):
        index.add(name, version, needs=["base"] if name == "tint" else [])
    first = plan(LINUX, WINDOWS, MAC)
    assert set(first.platforms) == {LINUX.platform, WINDOWS.platform}
    assert packages_for(first, LINUX) == {"fitter-2.0", "base-2.0", "cuda-1.0"}
    assert packages_for(first, WINDOWS) == {"fitter-2.0", "base-2.0", "tint-1.0"}
    note = capsys.readouterr().err
    assert re.search(rf"(bytes|kB) of packages for {LINUX.platform}, besides the app version; \d", note)
    (warning,) = caplog.messages
    assert warning.startswith(f"{MAC.platform} gets no such tasks: fitter 2.0 is compiled")
    monkeypatch.delattr(pip, "run")
    monkeypatch.delattr(pip, "settings")
    assert plan(LINUX, WINDOWS) == first


def test_a_stranger_s_package_is_neither_sent_nor_built(index, own, site, tmp_path):
    install(site, own.add("fitter", tag=FOR_LINUX, files={"fitter/model.py": "ours"}))
    index.add("fitter", tag=FOR_WINDOWS, files={"fitter/model.py": "theirs"})
    small_wheels.make_sdist(index.folder / "fitter", "fitter")
    index.list("fitter")
    with pytest.raises(
        IncompleteError, match=r"fitter/\w+\.py differs from the index's fitter 1\.0"
    ) as refusal:
        plan(LINUX, WINDOWS)
    made = plan(LINUX, WINDOWS, packages=suggested(refusal.value))
    assert list(made.platforms) == [LINUX.platform]
    assert files_for(made, LINUX)["lib/fitter/model.py"] == b"ours"


def test_sources_that_only_another_platform_needs_are_not_built(index, site, caplog):
    install(site, index.add("fitter", needs=["tint ; os_name == 'nt'"]))
    (index.folder / "tint").mkdir()
    small_wheels.make_sdist(index.folder / "tint", "tint")
    index.list("tint")
    assert list(plan(LINUX, WINDOWS).platforms) == [LINUX.platform]
    assert "tint" in caplog.text


def test_named_sources_are_built_for_another_platform_unless_the_release_is_known_to_be_compiled(index):
    index.add("fitter", "2.0", tag=FOR_LINUX)
    small_wheels.make_sdist(index.folder / "fitter", "fitter")  # 1.0, and pure, so that a build would succeed
    index.list("fitter")
    assert packages_for(plan(WINDOWS, imports=[], packages=["fitter==1.0"]), WINDOWS) == {"fitter-1.0"}
    index.add("fitter", "1.0", tag=FOR_LINUX)
    with pytest.raises(IncompleteError, match="pip has no fitter"):
        plan(WINDOWS, imports=[], packages=["fitter==1.0"])


def test_a_private_package_s_dependency_is_not_taken_from_the_public_index(index, own, site, caplog):
    install(site, own.add("fitter", needs=["tint ; os_name == 'nt'"]))
    index.add("tint")
    assert list(plan(LINUX, WINDOWS, packages=["fitter"]).platforms) == [LINUX.platform]
    assert "may be a stranger's" in caplog.text


def test_a_named_private_package_gets_its_other_wheels_from_pip_s_indexes(own, site, monkeypatch):
    own.add("fitter", tag=FOR_WINDOWS, files={"fitter/core.pyd": "windows"})
    install(site, own.add("fitter", tag=FOR_LINUX))
    monkeypatch.setenv("PIP_EXTRA_INDEX_URL", own.folder.as_uri())
    assert files_for(plan(WINDOWS, packages=["fitter"]), WINDOWS)["lib/fitter/core.pyd"] == b"windows"


def test_a_release_that_needs_a_newer_mac_is_sent_with_a_warning(index, site, caplog):
    install(site, index.add("fitter", tag=FOR_LINUX))
    for macos in (15, 14):
        index.add("fitter", tag=f"py3-none-macosx_{macos}_0_arm64", files={"fitter/core.so": str(macos)})
    assert files_for(plan(MAC), MAC)["lib/fitter/core.so"] == b"14"
    assert caplog.messages == ["fitter 1.0 needs macOS 14, so its tasks fail on older Macs"]


def test_debian_s_build_is_replaced_by_the_index_s_with_its_dependencies(index, site, caplog):
    modules = {f"fitter/{name}.py": name for name in "abcd"}
    index.add("fitter", tag=FOR_LINUX, needs=["base"], files={**modules, "fitter/core.so": "portable"})
    install(site, index.add("base"))
    notes = {"fitter-1.0.egg-info/PKG-INFO": "Name: fitter\nVersion: 1.0\n", "fitter/core.so": "for Debian"}
    for name, text in {**modules, **notes, "fitter/a.py": "patched"}.items():
        (site / name).parent.mkdir(exist_ok=True)
        (site / name).write_text(text)
    made = plan(LINUX)
    assert packages_for(made, LINUX) == {"fitter-1.0", "base-1.0"}
    assert files_for(made, LINUX)["lib/fitter/core.so"] == b"portable"
    assert "fitter 1.0 was built for this computer" in caplog.text


def test_a_platform_without_conda_gets_wheels_of_the_same_release(index, site, tmp_path, monkeypatch):
    install(site, index.add("fitter", "2.0"))
    note_conda(tmp_path, "fitter", "fitter-2.0.dist-info/METADATA", version="2.0")
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    narrow = replace(WINDOWS, platform="windows_intelx86")
    assert packages_for(plan(narrow), narrow) == {"fitter-2.0"}


def test_another_version_in_packages_comes_from_pip_with_a_warning_for_what_it_displaces(index, site, caplog):
    install(
        site, index.add("fitter", "2.0", needs=["base", "kept"]), index.add("base", "2.0"), index.add("kept")
    )
    index.add("fitter", "1.0", needs=["base<2", "kept"])
    index.add("base", "1.0")
    assert packages_for(plan(LINUX, packages=["fitter==1.0"]), LINUX) == {
        "fitter-1.0",
        "base-1.0",
        "kept-1.0",
    }
    assert caplog.messages == ["base is 2.0 here, but tasks get 1.0, which others need"]


# Public is proved.


@pytest.mark.parametrize("way", ["login in the URL", "netrc", "extra index that redirects"])
def test_what_needs_a_login_or_another_index_travels_only_if_it_is_named(
    way, site, server, tmp_path, monkeypatch
):
    for folder in ("private", "intranet"):
        install(site, Index(tmp_path / folder).add("fitter", about=["License-Expression: MIT"]))
    (tmp_path / "netrc").write_text("machine 127.0.0.1 login me password secret\n")
    variables = {
        "login in the URL": {"PIP_INDEX_URL": server.url.replace("//", "//me:secret@") + "/private"},
        "netrc": {"PIP_INDEX_URL": f"{server.url}/private", "NETRC": str(tmp_path / "netrc")},
        "extra index that redirects": {"PIP_EXTRA_INDEX_URL": f"{server.url}/moved"},
    }
    for name, value in variables[way].items():
        monkeypatch.setenv(name, value)
    with pytest.raises(IncompleteError, match="the task needs fitter") as refusal:
        plan(LINUX)
    assert "secret" not in str(refusal.value) and not any(login for _, login in server.requests)
    assert packages_for(plan(LINUX, packages=suggested(refusal.value)), LINUX) == {"fitter-1.0"}


@pytest.mark.parametrize(
    ("line", "is_sent"),
    [
        ("License-Expression: LicenseRef-Biopython-License-Agreement", True),
        ("License: UNKNOWN", True),
        ("Classifier: Private :: Do Not Upload", False),
        ("Classifier: License :: Other/Proprietary License", False),
        ("License-Expression: LicenseRef-Proprietary", False),
        ("License: Confidential. Not in the public domain.", False),
    ],
)
@pytest.mark.parametrize("is_own", [False, True])
def test_a_mark_keeps_back_a_public_package_and_an_installed_project(index, site, line, is_sent, is_own):
    install(site, index.add("fitter", about=[line]))
    if is_own:
        came_from(site, "fitter", url="file:///Users/me/vendor", dir_info={})
    if is_sent:
        assert packages_for(plan(LINUX), LINUX) == {"fitter-1.0"}
    else:
        with pytest.raises(IncompleteError, match="marked as private or proprietary"):
            plan(LINUX)


def test_the_remedy_names_all_withheld_packages_and_keeps_the_named_ones(index, own, site):
    install(site, index.add("fitter", needs=["inhouse"]), own.add("inhouse", needs=["deep"]), own.add("deep"))
    install(site, own.add("named"))
    (site / "fitter/__init__.py").write_text("mended")
    with pytest.raises(IncompleteError, match=r"fitter/__init__\.py has changed") as refusal:
        plan(LINUX, packages=["named"])
    files = files_for(plan(LINUX, packages=suggested(refusal.value)), LINUX)
    assert files["lib/fitter/__init__.py"] == b"mended" and {
        "lib/deep/__init__.py",
        "lib/named/__init__.py",
    } < set(files)


def test_a_package_that_pip_has_built_is_proved_by_its_sources(index, own, site):
    install(site, own.add("fitter"))
    (index.folder / "fitter").mkdir(parents=True)
    with tarfile.open(index.folder / "fitter/fitter-1.0.tar.gz", "w:gz") as sources:
        sources.add(site / "fitter", "fitter-1.0/src/fitter")
    index.list("fitter")
    assert packages_for(plan(WINDOWS), WINDOWS) == {"fitter-1.0"}


@pytest.mark.parametrize("has_ranges", [True, False])
def test_a_proof_downloads_only_the_end_of_a_wheel_if_the_server_allows_it(
    index, site, server, monkeypatch, has_ranges
):
    wheel = index.add("fitter", files=BALLAST)
    install(site, wheel)
    with zipfile.ZipFile(wheel, "w") as archive:  # now with the hashes in its RECORD
        for file in sorted(filter(Path.is_file, site.rglob("*"))):
            archive.write(file, file.relative_to(site))
    monkeypatch.setenv("PIP_INDEX_URL", f"{server.url}/index")
    server.has_ranges = has_ranges
    assert packages_for(plan(LINUX), LINUX) == {"fitter-1.0"}
    assert bool(list(store.folder().glob("*/*.whl"))) != has_ranges
    assert server.ranged_bytes < wheel.stat().st_size / 2


def test_secrets_stay_here_unless_the_package_is_public(index, own, site, caplog):
    secrets = {"fitter/.env": "TOKEN=1", "fitter/deploy/key": "-----BEGIN OPENSSH PRIVATE KEY-----\nb3Bl"}
    needs = ["base @ https://me:hunter2@lab.example/base.whl?private_token=hunter2"]
    install(site, own.add("fitter", files=secrets, needs=needs), index.add("base", files={"base/.env": ""}))
    files = files_for(plan(LINUX, packages=["fitter", "base"]), LINUX)
    assert [name for name in files if name.endswith((".env", "key"))] == ["lib/base/.env"]
    assert b"hunter2" not in b"".join(files.values())
    assert "fitter/.env (it may hold a secret)" in caplog.text


def test_an_editable_dependency_travels_from_its_folder_without_unnamed_data(index, own, site, tmp_path):
    install(
        site, index.add("fitter", needs=["lab"]), own.add("lab", files={"lab.pth": str(tmp_path / "src")})
    )
    came_from(site, "lab", url=tmp_path.as_uri(), dir_info={"editable": True})
    index.add("lab")  # a stranger's
    (tmp_path / "src/lab").mkdir(parents=True)
    for name, text in {
        "__init__.py": "open('units.csv')",
        "units.csv": "",
        "patients.json": "",
        "id_rsa": "",
    }.items():
        (tmp_path / "src/lab" / name).write_text(text)
    files = files_for(plan(WINDOWS), WINDOWS)
    assert {name for name in files if name.startswith("lib/lab/")} == {
        "lib/lab/__init__.py",
        "lib/lab/units.csv",
    }
    assert files["lib/lab/__init__.py"] == b"open('units.csv')"


def test_a_module_that_was_copied_into_site_packages_travels_if_it_is_named(site):
    (site / "fitter.py").write_text("copied")
    with pytest.raises(IncompleteError) as refusal:
        plan(LINUX)
    assert files_for(plan(LINUX, packages=suggested(refusal.value)), LINUX)["lib/fitter.py"] == b"copied"


# Complete, or not sent.


@pytest.mark.parametrize(
    ("minor", "debians", "again"),
    [
        ("3.11", "3.11", "again."),
        ("3.14", "3.13", "with Python 3.13."),
        ("3.15", "3.13", "with Python 3.13."),
    ],
)
def test_a_package_without_a_wheel_for_32_bit_linux_leads_to_debians(
    index, site, caplog, minor, debians, again
):
    install(site, index.add("fitter", "2.0", tag=FOR_LINUX))
    wide, mac = (replace(target, python=f"{minor}.1") for target in (LINUX, MAC))
    narrow = replace(wide, platform="i686-pc-linux-gnu", python=f"{debians}.1", packages={"earlier": "1.0"})
    of_project = f"pymw-package --platform {narrow.platform} --platform {WINDOWS.platform} --output apps"
    with pytest.raises(IncompleteError) as refusal:
        plan(narrow, command=of_project, minor=minor)
    packages = "--package earlier fitter`"
    assert f"{narrow.platform} --output apps --python-version {debians} {packages}" in str(refusal.value)
    assert again in str(refusal.value)
    plan(narrow, wide, mac, minor=minor)
    assert [f"--allow-different-versions {packages}" in each for each in caplog.messages] == [True, False]
    plan(replace(narrow, packages={"fitter": "1.0"}), minor=debians)
    assert "1.0" in caplog.messages[-1]


@pytest.mark.parametrize("is_stated", [False, True])
def test_the_version_that_debian_has_built_in_can_be_named(index, site, tmp_path, is_stated):
    install(site, index.add("fitter", "2.0", tag=FOR_LINUX))
    index.add("fitter", "1.0", tag=FOR_LINUX)
    narrow = replace(LINUX, platform="i686-pc-linux-gnu", packages={"fitter": "1.0"})
    (tmp_path / "requirements.txt").write_text("fitter==1.0")
    asked = {"file": tmp_path / "requirements.txt"} if is_stated else {"packages": ["fitter==1.0"]}
    made = plan(narrow, LINUX, **asked)
    assert [each.versions["fitter"] for each in made.platforms.values()] == ["1.0", "1.0"]
    assert packages_for(made, narrow) == set()
    with pytest.raises(IncompleteError, match=r"Its app version has fitter 1\.0: allow that version"):
        plan(narrow, packages=["fitter==1.5"])


@pytest.mark.parametrize("is_editable", [False, True])
def test_the_advice_for_an_own_extension_sends_its_cross_compiled_wheel(
    own, site, tmp_path, monkeypatch, is_editable
):
    install(site, own.add("fitter", files={"fitter/core.so": "for Linux"}, tag=FOR_LINUX))
    own.add("fitter", files={"fitter/core.pyd": "for Windows"}, tag=FOR_WINDOWS)
    came_from(site, "fitter", url=site.as_uri(), dir_info={"editable": is_editable})
    monkeypatch.setenv("PIP_FIND_LINKS", str(own.folder / "fitter"))
    with pytest.raises(IncompleteError, match="PIP_FIND_LINKS") as refusal:
        plan(WINDOWS)
    command = shlex.split(re.search("`pip (.*)`", str(refusal.value))[1])
    shutil.rmtree(site)
    subprocess.run([sys.executable, "-m", "pip", *command, "--target", site], check=True, timeout=60)
    made = plan(WINDOWS, packages=suggested(refusal.value))
    assert files_for(made, WINDOWS)["lib/fitter/core.pyd"] == b"for Windows"


def test_a_dropped_connection_and_a_full_disk_postpone(index, site, server, monkeypatch):
    install(site, index.add("fitter"))
    monkeypatch.setenv("PIP_INDEX_URL", f"{server.url}/index")
    server.drops = 1
    with pytest.raises(PostponedError, match="the connection failed"):
        plan(LINUX)

    def fill_disk(*_):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    with monkeypatch.context() as patch, pytest.raises(PostponedError, match="No space left"):
        patch.setattr(xz, "write", fill_disk)
        plan(LINUX)
    assert packages_for(plan(LINUX), LINUX) == {"fitter-1.0"}


def test_a_platform_whose_wheel_cannot_be_fetched_now_does_not_delay_the_others(
    index, site, server, monkeypatch
):
    index.add("fitter", tag=FOR_WINDOWS)
    install(site, index.add("fitter", tag=FOR_LINUX))
    monkeypatch.setenv("PIP_INDEX_URL", f"{server.url}/index")
    plan(LINUX)
    server.drops = 1
    made = plan(LINUX, WINDOWS)
    assert (list(made.platforms), made.is_provisional) == ([LINUX.platform], True)
    assert not plan(LINUX, WINDOWS).is_provisional


def test_an_import_that_may_never_run_only_warns(index, own, site, caplog):
    install(site, index.add("fitter"), own.add("inhouse"), index.add("plots", tag=FOR_LINUX))
    made = plan(WINDOWS, optional=["inhouse", "plots"])
    assert packages_for(made, WINDOWS) == {"fitter-1.0"}
    inhouse, plots = caplog.messages
    assert inhouse.startswith("tasks lack inhouse") and suggested(inhouse) == ["inhouse"]
    assert plots.startswith("tasks lack plots")
    assert list(plan(LINUX, WINDOWS, optional=["plots"]).platforms) == [LINUX.platform]


def test_built_in_packages_need_no_layer_and_stand_in_for_private_ones(index, own, site, caplog):
    install(site, index.add("fitter", needs=["inhouse"]), own.add("inhouse", "2.0"))
    target = replace(LINUX, packages={"fitter": "1.0", "inhouse": "1.0"})
    assert plan(target) == Plan()
    (warning,) = caplog.messages
    assert warning.startswith("tasks get the app version's inhouse 1.0, not the program's 2.0")
    assert packages_for(plan(target, packages=["inhouse"]), target) == {"inhouse-2.0"}


@pytest.mark.parametrize(
    ("built_in", "words"), [("2.0", "whose files may differ"), ("1.0", "not the program's")]
)
def test_without_the_network_a_built_in_package_stands_in_with_a_warning(
    own, site, server, caplog, monkeypatch, built_in, words
):
    install(site, own.add("fitter", "2.0"))
    monkeypatch.setenv("PIP_INDEX_URL", f"{server.url}/index")
    server.drops = 100
    target = replace(LINUX, packages={"fitter": built_in})
    assert plan(target) == Plan()
    (warning,) = caplog.messages
    assert f"the app version's fitter {built_in}, {words}" in warning and "the connection failed" in warning
    assert packages_for(plan(target, packages=["fitter"]), target) == {"fitter-2.0"}


def test_a_named_package_waits_for_its_wheel_although_another_version_is_built_in(
    index, site, server, monkeypatch
):
    install(site, index.add("fitter", "2.0", tag=FOR_LINUX))
    monkeypatch.setenv("PIP_INDEX_URL", f"{server.url}/index")
    server.drops = 100
    with pytest.raises(PostponedError):
        plan(replace(WINDOWS, packages={"fitter": "1.0"}), packages=["fitter"])


def test_an_untrusted_certificate_is_refused_with_a_remedy_that_works(index, site, tmp_path, monkeypatch):
    install(site, index.add("fitter"))
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    certificate, key = make_certificate(tmp_path)
    with served(tmp_path, (certificate, key)) as server:
        monkeypatch.setenv("PIP_INDEX_URL", f"{server.url}/index")
        with pytest.raises(IncompleteError, match=r"certificate is not trusted.* PIP_CERT"):
            plan(LINUX)
        monkeypatch.setenv("PIP_CERT", str(certificate))
        assert packages_for(plan(LINUX), LINUX) == {"fitter-1.0"}


@pytest.mark.parametrize(
    ("targets", "there"),
    [
        ([Target(LINUX.platform, LINUX.python, packages={"fitter": "1.0"})], "1.0"),
        ([Target(LINUX.platform, LINUX.python)], "missing"),
        ([Target(LINUX.platform, takes_layers=True)], "unknown"),
        ([], "unknown"),
    ],
)
def test_without_layers_a_warning_names_the_difference_and_the_remedy(own, site, caplog, targets, there):
    install(site, own.add("fitter", "2.0"))
    assert plan(*targets) == Plan()
    (warning,) = caplog.messages
    assert f"fitter is 2.0 here and {there} there" in warning
    assert warning.endswith(f"pymw_setup --upgrade --python-version {HERE} --package fitter==2.0")


@pytest.mark.parametrize("minor", [HERE, "3.12"])
def test_the_packager_accepts_each_printed_command(index, site, tmp_path, caplog, monkeypatch, minor):
    install(site, index.add("fitter", "2.0", tag=FOR_LINUX))
    targets = [Target(platform.name, takes_layers=True) for platform in all_platforms()]
    platforms = " ".join(f"--platform {target.platform}" for target in targets)
    planner = Planner(minor, lambda: f"pymw-package {platforms} --output apps", WarnOnce())
    planner.plan(Request(minor, frozenset(["fitter"])), targets)
    built = []

    def build(platform, source, version, requirements, *_, **__):
        assert version in offer.minors(platform.name)
        assert requirements == (("fitter",) if platform.interpreter == "debian" else ("fitter==2.0",))
        built.append(platform.name)

    monkeypatch.setattr(interpreters, "build", build)  # the downloads
    monkeypatch.chdir(tmp_path)
    for command in re.findall("pymw-package (.*)", "\n".join(caplog.messages)):
        for recipe in packager._recipes(packager._parser().parse_args(shlex.split(command))):
            app_version._runtime(recipe, tmp_path, Progress())
    assert built == [target.platform for target in targets if minor in offer.minors(target.platform)]
    assert "no Python for i686-apple-darwin to build them into, so its volunteers must" in caplog.text


def test_the_remedy_is_a_valid_command_that_keeps_the_packages_of_other_programs(tmp_path, caplog):
    file = tmp_path / "my needs.txt"
    file.write_text("fitter>=2\n")
    stock = Target(LINUX.platform, LINUX.python, packages={"fitter": "1.0", "theirs": "3.0"})
    plan(stock, imports=[], packages=["more[x]"], file=file)
    (warning,) = caplog.messages
    options = cli._parser().parse_args(shlex.split(warning.partition("pymw_setup")[2]))
    assert (options.upgrade, options.python_version, options.requirement) == (True, HERE, [str(file)])
    assert options.package == ["more[x]", "theirs==3.0"]


@pytest.mark.parametrize("takes_layers", [False, True])
def test_an_app_version_with_the_same_versions_needs_nothing_but_lacks_edits(
    index, site, caplog, takes_layers
):
    install(site, index.add("fitter", "2.0"))
    target = Target(LINUX.platform, LINUX.python, False, takes_layers, {"fitter": "2.0"})
    assert plan(target) == Plan()
    assert caplog.messages == []
    (site / "fitter/__init__.py").write_text("mended")
    plan(target)
    assert "fitter/__init__.py has changed" in caplog.text


# A stated file is followed whole.


def test_where_a_file_leaves_a_choice_tasks_get_the_program_s_files_but_never_pymw(
    index, own, site, tmp_path
):
    for name, version in (("fitter", "2.0"), ("fitter", "3.0"), ("study", "9.0")):  # all are strangers'
        index.add(name, version, files={f"{name}/model.py": "theirs"})
    index.add("added", needs=["fitter[more]"])
    install(site, own.add("fitter", "2.0", files={"fitter/model.py": "ours"}))
    install(site, own.add("study", needs=["fitter ; extra == 'fit'", "pymw-boinc[mpi]"]))
    file = tmp_path / "in.txt"
    for text, more in (("study[fit]", set()), ("study\nadded", {"added-1.0"})):
        file.write_text(text)
        made = plan(LINUX, file=file)
        assert packages_for(made, LINUX) == {"fitter-2.0", "study-1.0", *more}
        assert files_for(made, LINUX)["lib/fitter/model.py"] == b"ours"
    file.write_text("study[fit]\nfitter>2\n")
    assert packages_for(plan(LINUX, file=file), LINUX) == {"fitter-3.0", "study-1.0"}


def test_a_file_s_constraints_and_projects_count(index, site, tmp_path):
    install(site, index.add("fitter", "2.0"))
    index.add("fitter", "1.0")
    small_wheels.make_project(tmp_path / "core", "core", files={"core/.env": "TOKEN=1"})
    (tmp_path / "limits.txt").write_text("fitter<2\n")
    (tmp_path / "in.txt").write_text("-c limits.txt\nfitter\n./core\n")
    made = plan(LINUX, file=tmp_path / "in.txt")
    assert packages_for(made, LINUX) == {"fitter-1.0", "core-1.0"}
    assert "lib/core/.env" not in files_for(made, LINUX)


def test_a_file_that_lacks_an_import_or_wants_another_python_is_refused(index, site, tmp_path):
    install(site, index.add("fitter"), index.add("other"))
    file = tmp_path / "pyproject.toml"
    file.write_text('[project]\ndependencies = ["other"]\n')
    with pytest.raises(UsageError, match=r"imports fitter, which .* does not list") as refusal:
        plan(LINUX, file=file)
    assert packages_for(plan(LINUX, file=file, packages=suggested(refusal.value)), LINUX) == {
        "fitter-1.0",
        "other-1.0",
    }
    file.write_text('[project]\nrequires-python = "<3.9"\n')
    with pytest.raises(UsageError, match=r"asks for Python <3\.9"):
        plan(LINUX, file=file)


@pytest.mark.parametrize(
    ("text", "cause"), [("requirements.txt", "environment='requirements.txt'"), ("a b", "a name")]
)
def test_packages_holds_names(text, cause):
    with pytest.raises(UsageError, match=cause):
        plan(LINUX, imports=[], packages=[text])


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

"""Checks all preconditions before the first change, so that a setup fails before it begins."""

from __future__ import annotations

import os
import re
import shutil
import xml.etree.ElementTree as ET
from collections.abc import Iterator
from pathlib import Path

from pymw.boinc.protocol import job_names
from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.layer_list import LAYERS_APP, ON
from pymw.errors import ProjectError
from pymw_packager.names import APP, version_num

from pymw_server.stock import applications, plan_classes, tools
from pymw_server.stock.applications import MOST_APPS, MOST_VERSIONS
from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome
from pymw_server.stock.setup import publishing
from pymw_server.stock.setup.installation import Installation
from pymw_server.stock.setup.plan import SIGNING_KEY, Plan
from pymw_server.stock.setup.publishing import PUBLIC_KEY
from pymw_server.stock.task_folder import TaskFolder

_TOOLS = ("start", "stop", "xadd", "update_versions", "sign_executable")
_SIGNATURE = re.compile(r"[0-9a-f\s]{64,}\.\s*")
_WAITING = """
SELECT name FROM workunit WHERE appid IN (SELECT id FROM app WHERE name IN %s)
AND assimilate_state = 0 AND error_mask = 0 LIMIT 1"""
_PLAN_CLASSES = """
SELECT DISTINCT plan_class FROM app_version JOIN app ON app.id = appid
WHERE app_version.deprecated = 0 AND app.deprecated = 0"""
_NEEDED = ("bin", "apps", "html/user", "html/inc")


def find_project(path: Path | None) -> ServerHome:
    """Open a project by its folder or its bin/. Raises ProjectError.

    Args:
        path: None for the current folder.
    """
    start = (path or Path.cwd()).absolute()
    folder = start
    if not (folder / "config.xml").exists() and folder.name == "bin":
        folder = folder.parent
    if not (folder / "config.xml").exists():
        raise ProjectError(
            f"{start} is not a project of the BOINC server, nor its bin/: config.xml is missing; run "
            "pymw_setup there, or name the project's directory with --project-home"
        )
    return ServerHome.open(folder)


def check_folder(home: ServerHome) -> None:
    """Check that a project is complete, and that this user can change it. Raises ProjectError."""
    folder = home.folder
    needed = [folder / name for name in _NEEDED] + [home.download_dir]
    missing = [path for path in needed if not path.is_dir()]
    files = [folder / "project.xml", *(folder / "bin" / tool for tool in _TOOLS)]
    missing += [path for path in files if not path.is_file()]
    if missing:
        raise ProjectError(
            f"{folder} is not a complete BOINC project: it lacks {missing[0].relative_to(folder)}"
            if missing[0].is_relative_to(folder)
            else f"the directory {missing[0]}, which {folder}/config.xml names, does not exist"
        )
    _check_entries(folder)
    _check_owner(folder)
    for path in [folder, *(folder / name for name in _NEEDED[:-1]), home.download_dir]:
        if not os.access(path, os.W_OK | os.X_OK):
            raise ProjectError(f"you cannot write into {path}: run this as the project's user")
    if not shutil.which("php"):
        raise ProjectError("`php` was not found in PATH, and programs in bin/ need it: install it")


def _check_entries(folder: Path) -> None:
    """Check the entries of config.xml that update_versions reads and for which it has no defaults."""
    config = ET.fromstring((folder / "config.xml").read_bytes())
    for entry in ("download_url", "download_dir", "key_dir"):
        if not (config.findtext(f"config/{entry}") or "").strip():
            raise ProjectError(f"{folder}/config.xml has no <{entry}>: add it, like make_project")


def _check_owner(folder: Path) -> None:
    """Check that this user owns the files to change. Another user could not keep their owner."""
    for name in ("config.xml", "project.xml"):
        path = (folder / name).resolve()
        owner = path.stat().st_uid
        if owner != os.geteuid():
            try:
                user = path.owner()
            except KeyError:
                user = f"#{owner}"
            raise ProjectError(f"{path} belongs to {user}: run pymw_setup as that user (sudo -u {user})")
        if not os.access(path, os.R_OK):
            raise ProjectError(f"you cannot read {path}: run chmod u+r on it")


def check_plan(home: ServerHome, plan: Plan) -> None:
    """Check that a plan can be carried out. Raises ProjectError."""
    _check_task_dir(plan.task_dir)
    check_waiting_programs(home, plan.task_dir)


def check_signatures(home: ServerHome, state: Installation, plan: Plan) -> None:
    """Check that the new app versions will have signatures that clients accept. Raises ProjectError."""
    built = list(_files_to_publish(home, state, plan))
    # update_versions prefers FILE.sig to the key, and publishes whatever it contains.
    for path in built:
        signature = _signature_of(path)
        if signature is not None and not publishing.is_signed(home, path, signature):
            raise ProjectError(
                f"{path} is not signed with the key that belongs to {home.key_dir / PUBLIC_KEY}, so clients "
                f"would refuse it: replace {path.name}.sig with the output of `sign_executable FILE KEY`"
            )
    if os.access(home.key_dir / SIGNING_KEY, os.R_OK):
        _check_signing(home)
    elif unsigned := next((path for path in built if _signature_of(path) is None), None):
        build = "" if unsigned.is_file() else "first add --build-only to this command; then "
        raise ProjectError(
            f"{home.key_dir} has no {SIGNING_KEY}, and {unsigned} is not signed: bring the key for this "
            f"call, or {build}{how_to_sign(home, plan)}"
        )


def how_to_sign(home: ServerHome, plan: Plan) -> str:
    """Return the steps from app versions that are built to published ones, if the key is elsewhere."""
    pattern = home.folder / "apps" / APP / plan.version / "*" / f"{APP}_*"
    return (
        f"sign each file with bin/sign_executable, put the signature of each {pattern} beside it as "
        "FILE.sig, and repeat this command without --build-only"
    )


def check_plan_classes(home: ServerHome, database: Database, plan: Plan) -> None:
    """Check that a new plan_class_spec.xml does not invalidate other plan classes. Raises ProjectError."""
    path = home.folder / plan_classes.NAME
    needed = next(filter(None, plan.plan_classes), "")
    if not needed or path.exists():
        return
    classes = {str(name) for (name,) in database.rows(_PLAN_CLASSES)}
    if others := sorted(name for name in classes if not job_names.is_plan_class(name)):
        raise ProjectError(
            f"the project has app versions with the plan class {others[0]}, which BOINC knows only while "
            f"there is no {path}, and {needed} needs that file: first write it with "
            f"{', '.join(others)}, as BOINC's sched/plan_class_spec.xml.sample shows"
        )


def check_room(database: Database, plan: Plan) -> None:
    """Check that the feeder has room for PyMW's own applications and versions. Raises ProjectError.

    Those for layers take what is left.
    """
    if plan.mode == "folder":
        return
    apps = [name for name in applications.offered(database) if not applications.is_ours(name)]
    versions = [name for name in applications.offered_versions(database) if not applications.is_ours(name)]
    new_versions = len(plan.platforms) * len(plan.plan_classes)
    if len(apps) + len(plan.apps) > MOST_APPS or len(versions) + new_versions > MOST_VERSIONS:
        raise ProjectError(
            f"the project has {len(apps)} other applications with {len(versions)} versions, PyMW needs "
            f"{len(plan.apps)} with {new_versions}, and the feeder exits with more than {MOST_APPS} or "
            f"{MOST_VERSIONS}: first deprecate those that the project no longer needs"
        )


def check_tasks(home: ServerHome, database: Database, state: Installation, plan: Plan) -> None:
    """Check that the new app versions can run the tasks that BOINC already has. Raises ProjectError."""
    changes = {APP: plan.runtime != state.runtime, job_names.CARD_APP: plan.gpu != state.gpu}
    changed = [app for app, is_changed in changes.items() if is_changed]
    # Held jobs may be for graphics cards or not; doubt counts.
    for_layers = filter(applications.is_for_layers, applications.ids(database))
    changed += [name for name in for_layers if name.partition(ON)[0] in changed]
    changed += [LAYERS_APP] if changes[APP] or (changed and state.gpu) else []
    if changed and (waiting := database.rows(_WAITING, (changed,))):
        name = str(waiting[0][0])
        remove = f'pymw.interfaces.boinc.Manager("{home.folder}").delete_batch("{batch_of(name)}")'
        raise ProjectError(
            f"tasks such as {name} have not ended, and cannot run in the new versions: let them end, or "
            f"remove them with {remove}"
        )


def _check_task_dir(task_dir: Path) -> None:
    folder = task_dir
    while not folder.exists():
        folder = folder.parent
    if not folder.is_dir() or not os.access(folder, os.W_OK | os.X_OK):
        raise ProjectError(
            f"you cannot write into {folder}, where {task_dir} would be created: choose another directory, "
            "or run chmod on it"
        )


def check_waiting_programs(home: ServerHome, task_dir: Path) -> None:
    """Check that no program is waiting for results in the old folder, where they would no longer arrive."""
    try:
        old = home.task_dir
    except ProjectError:
        return  # it does not have one yet
    if old == task_dir:
        return
    try:
        TaskFolder(old).check()
    except ProjectError as error:
        raise ProjectError(
            f"{error}, and programs may wait for results there: mount it; or if it is lost, first make it "
            f"again with `{home.setup_command()}`"
        ) from error
    if batches := TaskFolder(old).batches():
        raise ProjectError(
            f"programs wait for results in {old} (such as those of {batches[0]}), which would "
            "not come there any more: let them end, or remove what killed ones have left with "
            f'pymw.interfaces.boinc.Manager("{home.folder}").delete_batch("{batches[0]}")'
        )


def _check_signing(home: ServerHome) -> None:
    """Check that update_versions can sign. With a damaged key, it adds versions that clients reject."""
    sample, key = home.folder / "project.xml", home.key_dir / SIGNING_KEY
    _, output = tools.run(home.folder, "sign_executable", str(sample), str(key))
    if not _SIGNATURE.fullmatch(output):
        raise ProjectError(f"bin/sign_executable does not sign with {key}: {tools.error_line(output)}")
    if not publishing.is_signed(home, sample, output):
        raise ProjectError(
            f"{key} does not belong to {PUBLIC_KEY} beside it, so clients would refuse what it signs: "
            "restore the project's pair of keys"
        )


def _files_to_publish(home: ServerHome, state: Installation, plan: Plan) -> Iterator[Path]:
    """Yield the files for update_versions that are built already, and each folder that has none yet."""
    for platform in plan.platforms:
        folder = home.folder / "apps" / APP / plan.version / plan.folder_name(platform)
        if state.version(version_num(plan.version), folder.name):
            continue
        files = sorted(path for path in folder.glob(f"{APP}_*") if path.suffix != ".sig")
        if not files and platform.name not in plan.optional:
            yield folder
        yield from files


def _signature_of(path: Path) -> str | None:
    """Return the content of FILE.sig; None if there is none."""
    try:
        return path.with_name(f"{path.name}.sig").read_text(encoding="latin-1")
    except OSError:
        return None

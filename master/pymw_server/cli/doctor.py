"""The checks of `pymw doctor` for a project's directory."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from importlib import metadata
from pathlib import Path

from pymw.cli import sandbox_check
from pymw.cli.doctor import check_app_version
from pymw.cli.findings import Finding, fault, ok
from pymw.terminal import typed
from pymw_packager.interpreters import offer
from pymw_packager.plurals import counted, noun

from pymw_server.cli.project_tables import failures
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project, app_versions_in
from pymw_server.embedded.records.job_queries import HostSummary
from pymw_server.stock.setup import check, preflight

_NAMED = 5  # computers in one finding, and damaged files
_MISSING = re.compile(r"No module named '(\w+)")


def check_embedded(folder: Path) -> Iterator[Finding]:
    """Check the embedded project in this directory."""
    with Project.open(folder) as project:
        damage = project.damage()
        yield from (fault(each.text, each.remedy) for each in damage[:_NAMED])
        if len(damage) > _NAMED:
            files = counted(len(damage) - _NAMED, "more file is", "more files are")
            yield fault(f"{files} damaged or missing", "")
        if any(each.is_vital for each in damage):  # the other checks need the database and the keys
            return
        layout, url = Layout(project.folder), project.settings.url
        computers = project.hosts()
        remedies = {
            "stopped": f"pymw project serve {typed(folder)}" + ("" if computers else " --compute"),
            "version": project.packaging_command({computer.platform for computer in computers}),
            "computers": f"boinccmd --project_attach {url} {project.volunteer_key()}",
            "silence": f"boinccmd --project {url} update",
        }
        obstacles = project.obstacles()
        for obstacle in obstacles:
            remedy = remedies.get(obstacle.kind, "")
            text = obstacle.text.removesuffix(f" with `{remedy}`")  # it follows on the next line
            yield fault(text, remedy) if obstacle.is_fixable else ok(text)
        if not obstacles:
            yield ok("the server runs, and computers ask for tasks")
            for share in project.account().waits:
                yield fault(share.line, "") if share.reason.is_fixable else ok(share.line)
        for computer in computers:
            if problem := failures(computer):
                yield _failures(project, computer.platform, problem)
        yield from _sandboxes(computers)
        for sentence in [*project.problems(), *project.weaknesses()]:
            yield fault(sentence.rstrip("."), "")
        for version in app_versions_in(layout):
            yield from check_app_version(version)


def _failures(project: Project, platform: str, problem: str) -> Finding:
    """Report a computer's failures, with the command that builds in a module that it lacks."""
    module = _MISSING.search(problem)
    if module is None:
        return fault(problem, "")
    if not offer.minors(platform):  # the packager would refuse
        advice = f"PyMW has no Python for {platform} to build it into, so install it on that computer"
        return fault(f"{problem.rstrip('.')}. {advice}", "")
    return fault(problem, f"{project.packaging_command([platform])} {_with_package(module[1])}")


def _sandboxes(computers: Sequence[HostSummary]) -> Iterator[Finding]:
    """Report what the computers' sandboxes have stopped, in one finding for those that are alike."""
    for stopped in sorted({computer.sandbox for computer in computers if computer.sandbox}):
        numbers = sorted(computer.id for computer in computers if computer.sandbox == stopped)
        named = ", ".join(map(str, numbers[:_NAMED]))
        more = f" and {len(numbers) - _NAMED} more" if len(numbers) > _NAMED else ""
        yield sandbox_check.finding(f"on {noun(len(numbers), 'computer')} {named}{more}", stopped)


def _with_package(module: str) -> str:
    """Return the option that puts a module into an app version."""
    package = metadata.packages_distributions().get(module, [module])[0]
    return f"--package {typed(package)}"


def check_stock(folder: Path) -> Iterator[Finding]:
    """Check the stock server's project in this directory."""
    yield from check.check(preflight.find_project(folder), None)

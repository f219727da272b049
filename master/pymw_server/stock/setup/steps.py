"""The steps of a setup. Each can safely be repeated, and is complete when its effect is visible."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from pymw.boinc.protocol import project_facts
from pymw.boinc.protocol.job_names import CARD_APP
from pymw.boinc.protocol.project_facts import Facts, Pythons
from pymw.errors import ProjectError
from pymw.system import files
from pymw.tasks.agreement import ALIKE, CLOSE
from pymw_packager import launcher_config
from pymw_packager.errors import PackagerError
from pymw_packager.layers import targets
from pymw_packager.layers.targets import Target
from pymw_packager.names import (
    APP,
    BROWSER_PAGE,
    folder_name,
    launcher_name,
    plan_class_of,
    platform_of,
    version_num,
)
from pymw_packager.plurals import counted
from pymw_packager.progress import Progress
from pymw_packager.recipes import Recipe
from pymw_packager.releases import CURRENT
from pymw_platforms import BROWSER, Platform, all_platforms, load
from pymw_worker.gpu.cards import OPENCL, WEBGPU

from pymw_server.stock import applications, backups, daemons, outdated_versions, plan_classes, tools
from pymw_server.stock.database import Database
from pymw_server.stock.home import AGREE, ASSIMILATOR, ServerHome
from pymw_server.stock.setup import (
    batch_table,
    job_limit,
    kept_options,
    old_variants,
    platform_apps,
    project_files,
    publishing,
    scheduling,
    scripts,
)
from pymw_server.stock.setup.installation import Installation, read_installation
from pymw_server.stock.setup.plan import Plan
from pymw_server.stock.setup.preflight import check_waiting_programs
from pymw_server.stock.task_folder import TaskFolder
from pymw_server.stock.xml_edit import XmlText

_BRING_BACK = "UPDATE app SET deprecated = 0 WHERE name = %s"
_END_OTHERS = """
UPDATE app_version SET deprecated = 1 WHERE appid = (SELECT id FROM app WHERE name = %s)
AND plan_class = %s"""


@dataclass(frozen=True)
class Step:
    """A step.

    Attributes:
        description: its name for the user.
        run: executes it, checks the effect, and returns a description of the outcome.
    """

    description: str
    run: Callable[[], str]


class Setup:
    """All steps of one call. The XML files are first changed in memory, so that errors appear early."""

    def __init__(
        self, home: ServerHome, database: Database, state: Installation, plan: Plan, progress: Progress
    ) -> None:
        """Raise ProjectError if config.xml or project.xml cannot be changed."""
        self._home, self._database, self._plan, self._progress = home, database, plan, progress
        self._state = state
        self._cards = read_installation(home, database, CARD_APP)
        self._config = read_xml(home.folder / "config.xml")
        self.project = read_xml(home.folder / "project.xml")
        self._config_changes = daemons.add_daemons(
            self._config, plan.task_dir, plan.quorum, plan.agreement, bool(plan.gpu)
        )
        self._config_changes += scheduling.add_settings(self._config, plan.quorum)
        self._old_kinds = scheduling.read_kinds(self._config, database)
        # Results of the runtime are the same on all platforms.
        self._kinds = self._old_kinds.changed(False if plan.runtime else plan.alike)
        # The feeder offers only the first 100 jobs: those that wait for a card must not keep out the others.
        if self._kinds.differ or plan.gpu:
            self._config_changes += scheduling.let_differ(self._config)
        self._project_changes: list[str] = []
        if plan.mode != "folder":
            unknown = [platform for platform in plan.platforms if platform.name not in state.platforms]
            self._project_changes = project_files.add_application(self.project, unknown, plan.apps)
        # Only new app versions raise it: blocking all present ones would stop the jobs that wait.
        self._release = (
            min(state.facts.release, CURRENT) if state.facts and plan.mode == "folder" else CURRENT
        )
        self._built: list[Platform] = []
        self._layer_apps: tuple[str, ...] = ()

    def steps(self) -> Iterator[Step]:
        """Yield the steps in order."""
        plan = self._plan
        # First, because no task of any application is sent while they crash the scheduler.
        if old_variants.are_present(self._home):
            remove = partial(old_variants.remove, self._home, self._database)
            yield Step(f"the variants of PyMW 1.1.0 in {old_variants.FOLDER}", remove)
        yield Step(f"the task directory {plan.task_dir}", self._make_task_dir)
        yield Step(
            "the directories for input files, for the project's group",
            lambda: project_files.share(self._home),
        )
        yield Step(f"bin/{ASSIMILATOR}", partial(scripts.put, self._home, ASSIMILATOR))
        if plan.agreement or scripts.needs_agree(self._home):
            yield Step(f"bin/{AGREE}, which compares results", partial(scripts.put, self._home, AGREE))
        yield Step(_description("config.xml", self._config_changes), self._write_config)
        # Only at first: an owner who removes the file wants no limit.
        if plan.mode == "install" and job_limit.suits(self._home, self._config, self._database):
            description = f"{job_limit.NAME}, which gives a computer {job_limit.JOBS} jobs for each processor"
            yield Step(description, partial(job_limit.write, self._home))
        if batch_table.missing_defaults(self._home, self._database):
            yield Step("the table batch, for programs that submit by URL", self._add_defaults)
        if plan.mode != "folder":
            yield from self._application_steps()
        if self._state.deprecated:
            yield Step("the application, which was retired", self._bring_back)
        is_second_app_new = plan.gpu and not self._state.gpu
        if plan.alike is not None or self._kinds != self._old_kinds or is_second_app_new:
            yield Step("homogeneous redundancy and app version, in the database", self._write_kinds)
        yield Step("an application for each platform, for tasks that bring packages", self._offer_layers)
        if plan.mode != "folder" or self._state.facts:
            yield Step("html/user/pymw.json, which tells programs about it", self._write_facts)

    def build_steps(self) -> Iterator[Step]:
        """Yield the steps that build the app versions. Volunteers notice nothing of them."""
        yield Step(f"the directory apps/{APP}/{self._plan.version}", self._make_version)
        for recipe in self._plan.recipes:
            title = f"{recipe.platform.title} ({recipe.platform.name})"
            yield Step(f"the application for {title}", partial(self._build, recipe))

    def _application_steps(self) -> Iterator[Step]:
        """Yield the steps that build a version of the application, and give it to volunteers."""
        plan = self._plan
        yield Step(_description("project.xml", self._project_changes), self._write_project)
        yield from self.build_steps()
        yield Step("bin/xadd, which puts the application into the database", self._add_application)
        if any(plan.plan_classes):
            kind = f"in the {plan.runtime} runtime" if plan.runtime else f"with {plan.cores} cores"
            kind = "with a GPU" if plan.gpu else kind
            yield Step(f"{plan_classes.NAME}, for tasks {kind}", self._put_plan_class)
        yield Step("bin/update_versions, which gives it to volunteers", self._publish)
        if plan.gpu:
            yield Step(f"the same files as {CARD_APP}, for GPUs", self._publish_for_cards)
        if BROWSER in [platform.name for platform in plan.platforms]:
            yield Step(f"html/user/{BROWSER_PAGE}, the page for browsers", self._put_browser_page)
        if self._other_classes(self._state) or self._other_classes(self._cards):
            yield Step("the versions for other kinds of tasks, in the database", self._end_others)

    def _make_task_dir(self) -> str:
        folder = TaskFolder(self._plan.task_dir)
        existed = folder.path.is_dir()
        folder.make()
        folder.check()
        return "exists" if existed else "made"

    def _add_defaults(self) -> str:
        defaults = batch_table.missing_defaults(self._home, self._database)
        try:
            batch_table.add_defaults(self._database, defaults)
        except ProjectError as error:  # the project's database user may lack the right to alter tables
            return f"unchanged, so only programs on this computer can submit: {error}"
        return f"{len(defaults)} columns have defaults now, as this release of BOINC expects"

    def _bring_back(self) -> str:
        self._database.change(_BRING_BACK, (APP,))
        return "volunteers get its tasks again"

    def _write_kinds(self) -> str:
        scheduling.write_kinds(self._database, self._kinds)
        return f"{'on' if self._kinds.are_alike else 'off'}; the feeder reads them when it starts"

    def _write_config(self) -> str:
        with self._old_folder_locked():
            done = self._write(self._config, self._config_changes, "config.xml")
        task_dir = ServerHome.open(self._home.folder).task_dir
        if task_dir != self._plan.task_dir:
            raise ProjectError(f"config.xml gives the assimilator {task_dir}")
        return done

    @contextlib.contextmanager
    def _old_folder_locked(self) -> Iterator[None]:
        """Prevent programs from starting to wait in the old folder while config.xml gets a new one."""
        try:
            old = self._home.task_dir
        except ProjectError:
            old = self._plan.task_dir
        with TaskFolder(old).locked():
            check_waiting_programs(self._home, self._plan.task_dir)
            yield

    def _write_project(self) -> str:
        return self._write(self.project, self._project_changes, "project.xml")

    def _write(self, text: XmlText, changes: list[str], name: str) -> str:
        if not changes:
            return "unchanged"
        backup = backups.rewrite(self._home.folder / name, text.data)
        return f"written; the old one is {backup.name}"

    def _make_version(self) -> str:
        folder = self._home.folder / "apps" / APP / self._plan.version
        existed = folder.is_dir()
        publishing.begin_version(folder)
        return "exists" if existed else "made"

    def _build(self, recipe: Recipe) -> str:
        # Imported late: they are slow to import, and most calls only change settings.
        from pymw_packager import app_version  # noqa: PLC0415
        from rich.filesize import decimal  # noqa: PLC0415

        plan, platform = self._plan, recipe.platform
        recipe = replace(recipe, folder_name=plan.folder_name(platform))
        try:
            built = app_version.build(recipe, self._home.folder / "apps", self._progress)
        except PackagerError as error:
            if platform.name in plan.optional:
                return f"skipped, because it cannot be built here: {str(error).rstrip('.')}"
            raise
        self._built.append(platform)
        python = f"Python {built.python}" if built.python else "the volunteer's own Python"
        if platform.name == BROWSER:
            python = "the wasi runtime"
        return f"{'exists' if built.unchanged else 'built'}; {decimal(built.download)}, {python}"

    def _add_application(self) -> str:
        needed = set(self._plan.apps) | {platform.name for platform in self._built}
        present = self._declared_names()
        if needed <= present:
            return "the database has it"
        output = publishing.add_application(self._home, self.project, needed)
        missing = sorted(needed - self._declared_names())
        if missing:
            raise ProjectError(f"it did not add {missing[0]}, and printed: {tools.error_line(output)}")
        return f"added {', '.join(sorted(needed - present))}"

    def _declared_names(self) -> set[str]:
        """Return the applications and platforms in the database."""
        names = self._database.rows("SELECT name FROM app UNION SELECT name FROM platform")
        return {str(name) for (name,) in names}

    def _publish(self) -> str:
        # First, so that volunteers never have a version whose options are unknown.
        kept_options.record(self._home, self._plan.version, self._plan.options)
        done = self._add_versions(APP, {self._plan.folder_name(each): each for each in self._built})
        publishing.remove_unpublished(self._home, read_installation(self._home, self._database))
        return done

    def _publish_for_cards(self) -> str:
        plan, apps = self._plan, self._home.folder / "apps"
        folders = {folder_name(each.name, name): each for each in self._built for name in plan.card_classes}
        for name, platform in folders.items():
            built = apps / APP / plan.version / plan.folder_name(platform)
            publishing.link_version(built, apps / CARD_APP / plan.version / name)
        self._database.change(_BRING_BACK, (CARD_APP,))
        self._add_versions(CARD_APP, folders)
        return f"{len(folders)} versions, for each platform and vendor"

    def _add_versions(self, app: str, folders: Mapping[str, Platform]) -> str:
        number = version_num(self._plan.version)
        before = read_installation(self._home, self._database, app)
        built = self._home.folder / "apps" / app / self._plan.version
        output = publishing.add_versions(self._home, [built / name for name in folders])
        after = read_installation(self._home, self._database, app)
        reported, done = tools.added_versions(output), []
        for name, platform in folders.items():
            version, is_new = after.version(number, name), not before.version(number, name)
            if version is None or (is_new and version.id not in reported):
                raise ProjectError(f"it did not add {platform.name}, and printed: {tools.error_line(output)}")
            if launcher_name(self._plan.version, platform, self._plan.runtime) not in version.files:
                raise ProjectError(f"in the database, this version for {platform.name} is another program")
            if not version.signed:
                reason = tools.error_line(output)
                raise ProjectError(f"it has added {platform.name} without signatures: {reason}")
            done.append(f"{platform.name} {'added' if is_new else 'exists'} with ID {version.id}")
        return ", ".join(done)

    def _put_plan_class(self) -> str:
        classes = {name: entries for name, entries in self._plan.plan_classes.items() if name}
        new = plan_classes.add(self._home.folder, classes)
        return ", ".join(f"{name} {'added' if name in new else 'exists'}" for name in classes)

    def _offer_layers(self) -> str:
        choice = platform_apps.choose(self._database, self._platforms_for_layers(), self._plan.apps)
        platform_apps.offer(self._database, choice.chosen)
        self._layer_apps = tuple(sorted(candidate.name for candidate in choice.chosen))
        # Results may still come for applications that were withdrawn, so those keep their validators.
        names = sorted(filter(applications.is_for_layers, applications.ids(self._database)))
        config = read_xml(self._home.folder / "config.xml")
        changes = [daemons.copy_validator(config, name) for name in names]
        if any(changes):
            rewrite = backups.rewrite_again if self._config_changes else backups.rewrite
            rewrite(self._home.folder / "config.xml", config.data)
        # Here, because the copies above may be outdated too, and before pymw.json lets programs submit.
        versions = outdated_versions.read(self._database)
        has_blocked = outdated_versions.block(self._database, versions, self._release)
        # Only now is it sure that the feeder has room for all that the earlier steps have added.
        if self._plan.mode != "folder" or self._state.deprecated or any(changes) or has_blocked:
            applications.tell_feeder(self._home)
        done = ", ".join(self._layer_apps) or "none"
        if choice.left_out:
            missing = ", ".join(candidate.name for candidate in choice.left_out)
            return f"{done}; the feeder has no room for {missing}: {platform_apps.NO_ROOM}"
        return done

    def _platforms_for_layers(self) -> list[str]:
        """Return the known platforms whose current app versions are not outdated."""
        if self._plan.runtime:
            return []
        known = {platform.name for platform in all_platforms()}
        versions = read_installation(self._home, self._database).current().values()
        platforms = (platform_of(version.folder) for version in versions if version.release >= self._release)
        return [name for name in platforms if name in known]

    def _put_browser_page(self) -> str:
        if BROWSER not in [platform.name for platform in self._built]:
            return "skipped, because its application was not built"
        version = (
            self._home.folder / "apps" / APP / self._plan.version / self._plan.folder_name(load(BROWSER))
        )
        name = scheduling.setting(self._config, "long_name") or self._home.folder.name
        publishing.write_browser_page(self._home, name, version)
        if closed := publishing.closed_to_browsers(self._config):
            return f"written, but {closed}"
        return f"written; {self._home.master_url}{BROWSER_PAGE}"

    def _other_classes(self, state: Installation) -> set[str]:
        """Return the folders of an application's current versions with other plan classes."""
        classes = self._plan.card_classes if state is self._cards else [self._plan.plan_class]
        return {name for name in state.current() if plan_class_of(name) not in classes}

    def _end_others(self) -> str:
        # BOINC would choose the version that it considers the fastest.
        for app, state in ((APP, self._state), (CARD_APP, self._cards)):
            others = self._other_classes(state)
            for plan_class in {plan_class_of(name) for name in others}:
                self._database.change(_END_OTHERS, (app, plan_class))
            if left := others & read_installation(self._home, self._database, app).current().keys():
                raise ProjectError(f"the database still offers {min(left)}")
        return "volunteers get no more of them"

    def _agreements(self) -> tuple[str, ...]:
        """Return the ways in which results can agree on this project, besides being equal."""
        offered = {
            CLOSE: daemons.compares_closely(self._config),
            ALIKE: self._plan.runtime != "" or self._kinds.are_alike,
        }
        return tuple(word for word, is_offered in offered.items() if is_offered)

    def _write_facts(self) -> str:
        plan, path = self._plan, self._home.facts
        old = self._state.facts
        kept = old if plan.mode == "folder" else None  # the facts of app versions that stay as they are
        keys = kept.task_keys if kept else plan.keys
        pythons, built = (old.pythons, old.targets) if old else ((), ())
        if plan.mode != "folder":
            pythons, built = self._contents()
        cores = kept.cores if kept else plan.cores
        quorum = plan.quorum or (old.min_quorum if old else 1)
        runtimes = (plan.runtime,)
        gpu_memory = kept.gpu_memory if kept else plan.gpu_memory
        facts = Facts(
            APP,
            keys,
            quorum,
            self._agreements(),
            pythons,
            cores=cores,
            runtimes=runtimes,
            targets=built,
            gpus=tuple(dict.fromkeys(["", plan.gpu, OPENCL, WEBGPU])) if plan.gpu else ("",),
            gpu_memory=gpu_memory if plan.gpu else None,
            layer_apps=self._layer_apps,
            release=self._release,
            app_releases=outdated_versions.app_releases(outdated_versions.read(self._database)),
        )
        daemons.remove_outdated_status(self._home)
        if facts != kept:
            facts.write(path)
        if project_facts.read(path) != facts:
            raise ProjectError(f"{path} does not have the content that was written")
        tasks = counted(len(keys), "task key") if keys else "unsigned tasks"
        return f"written; {tasks}, quorum {facts.min_quorum}"

    def _contents(self) -> tuple[tuple[Pythons, ...], tuple[Target, ...]]:
        """Return what the app versions contain; nothing if volunteers also get versions of an earlier setup.

        The Pythons in versions with a runtime do not run tasks.
        """
        built = set(map(self._plan.folder_name, self._built))
        earlier = {name for name, version in self._state.current().items() if version.release >= CURRENT}
        if self._plan.runtime or earlier - self._other_classes(self._state) - built:
            return (), ()
        folder = self._home.folder / "apps" / APP / self._plan.version
        try:
            configs = [launcher_config.of_app_version(folder / name) for name in built]
        except PackagerError as error:
            raise ProjectError(str(error).rstrip(".")) from error
        return tuple(sorted({Pythons.of(config) for config in configs})), targets.on_stock_server(
            folder, built
        )


def read_xml(path: Path) -> XmlText:
    """Read config.xml or project.xml. Raises ProjectError."""
    with files.error_context(path, "read"):
        return XmlText(path.read_bytes(), str(path))


def _description(name: str, changes: list[str]) -> str:
    return f"{name}, where {', '.join(changes)}" if changes else f"{name}, where nothing changes"

"""The command line of `pymw_setup`."""

from __future__ import annotations

import argparse
import contextlib
import os
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

from pymw.errors import ProjectError, PyMWError
from pymw_packager import command, locks, progress, recipes
from pymw_packager.command import FAULTY, OK
from pymw_packager.debian import named_mirror
from pymw_packager.errors import PackagerError
from pymw_packager.names import WASI
from pymw_packager.plurals import counted
from pymw_packager.user_path import user_path
from pymw_platforms import BROWSER, PlatformError
from pymw_worker.gpu.cards import OPENCL, TITLES

from pymw_server.stock import daemons
from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome
from pymw_server.stock.setup import kept_options, preflight, release_findings
from pymw_server.stock.setup.installation import read_installation
from pymw_server.stock.setup.plan import DEFAULT_PLATFORMS, NO_GPU, PYTHON, WINDOWS, Plan, make_plan
from pymw_server.stock.setup.steps import Setup, Step

_PROGRAM = "pymw_setup"

DESCRIPTION = f"""\
Prepares a project of the stock BOINC server for PyMW's programs. Run it on the server, in the project's
directory or its bin/, as the user who owns the project. It adds PyMW's daemons to config.xml, and builds and
adds PyMW's application for these platforms:

  {", ".join([*DEFAULT_PLATFORMS, WINDOWS])}

The last one is left out if you give --runtime wasi, if the code signing key is not on the server, or if it
cannot be built. If the project already has the application, only the daemons' settings change, unless you
give --upgrade. Each step is reported and checked. After an interruption, run the same command again."""

EXAMPLES = """\
examples:
  cd ~/projects/sandbox/bin && pymw_setup -p ~/tasks --key alice.pub
      Volunteers will run tasks that are signed with Alice's task key (`pymw keys create`, on her computer,
      created alice.pem and alice.pub). Results are saved in ~/tasks. Then run bin/start.
  pymw_setup -p ~/tasks --key alice.pub --dry-run
      Only list the steps.
  pymw_setup -p ~/tasks --key alice.pub --quorum 2 --platform aarch64-unknown-linux-gnu
      Two computers must agree on each result; the application is built for 64-bit ARM, too.
  pymw_setup -p /srv/tasks --restart
      In a project that already has the application: save results in /srv/tasks, and restart the daemons.
  pymw_setup --upgrade --package numpy
      Create a new version of the application, with numpy, for all platforms that have one.
  pymw_setup --upgrade --runtime wasi --quorum 2
      From now on all tasks run in a Python that computes the same bits on every platform.
  pymw_setup --upgrade --key new.pub --key alice.pub
      Volunteers accept either of two keys. Later, --key new.pub --revoked alice.pub revokes the old one.
  pymw_setup --check
      Check the project's daemons, keys, app versions and web pages.

exit status: 0 success, 1 --check has found a fault, 2 an error, 130 interrupted"""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command and return its exit status."""
    options = _parser().parse_args(arguments)
    with named_mirror.exported(options):
        return command.run(_PROGRAM, lambda: _run(options), (PyMWError, PackagerError, PlatformError))


def _parser() -> argparse.ArgumentParser:
    parser = command.Parser(prog=_PROGRAM, description=DESCRIPTION, epilog=EXAMPLES)
    command.add_version(parser)
    add = parser.add_argument
    add(
        "-p",
        "--pymw",
        metavar="TASK_DIR",
        type=user_path,
        help="the directory in which results are saved; it is created if necessary (default: as before)",
    )
    add(
        "--project-home",
        metavar="DIR",
        type=user_path,
        help="the project's directory (default: the current one)",
    )
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--check", action="store_true", help="check the project; change nothing")
    mode.add_argument("--dry-run", action="store_true", help="list the steps; change nothing")
    add(
        "--upgrade",
        action="store_true",
        help="install a new version of the application, with the options of the last one, except --unsigned "
        "and --network",
    )
    add(
        kept_options.FORGET,
        action="store_true",
        help="don't keep the last version's options for the Python in the app version",
    )
    add(
        "--build-only",
        action="store_true",
        help="only build the app versions, so that you can sign them on another computer",
    )
    add("--restart", action="store_true", help="restart the project's daemons at the end")
    _add_comparison(parser)
    _add_application(parser)
    _add_trust(parser)
    recipes.add_python_options(parser)
    parser.set_defaults(interpreter=None)  # an upgrade must tell "as before" from "auto"
    _add_runtime(parser)
    return parser


def _add_application(parser: argparse.ArgumentParser) -> None:
    """Add the options that say for which computers the application is built."""
    add = parser.add_argument_group("the application").add_argument
    add(
        "--platform",
        metavar="P",
        action="append",
        default=[],
        help="build for this platform, too; may be repeated",
    )
    add(
        "--browser",
        dest="platform",
        action="append_const",
        const=BROWSER,
        help="also build for web browsers, and install the page on which they take part "
        "(docs/owners/browser.md); needs --runtime wasi",
    )
    add("--all", action="store_true", help="build for all platforms that this computer can build for")
    add(
        "--cores",
        metavar="N",
        type=int,
        help="give each task this many processors (default: 1, or as before)",
    )
    add(
        "--gpu",
        nargs="?",
        const=OPENCL,
        choices=[*TITLES, NO_GPU],
        help="add an application for tasks that ask for a GPU with gpu= (docs/scientists/gpu.md). opencl "
        "(the default) and webgpu use any vendor's GPU, and cuda uses NVIDIA's. Without this option, the "
        "project keeps what it has",
    )
    add(
        "--gpu-memory",
        metavar="BYTES",
        type=float,
        help="use only GPUs with at least this much memory, such as 4e9",
    )
    add(
        "--app-version",
        metavar="V",
        help="the application's version, as MAJOR.MINOR (default: the next free one)",
    )


def _add_trust(parser: argparse.ArgumentParser) -> None:
    """Add the options that select whose tasks volunteers run."""
    trust = parser.add_argument_group("whose tasks volunteers run")
    keys = trust.add_mutually_exclusive_group()
    keys.add_argument(
        "--key",
        metavar="FILE",
        type=user_path,
        action="append",
        default=[],
        help="run tasks that are signed with this key (the .pub file of `pymw keys create`); may be "
        "repeated (default: the keys that the project trusts, or the key that `pymw keys create` made "
        "on this computer)",
    )
    keys.add_argument(
        "--unsigned", action="store_true", help="run any task that the server sends, signed or not"
    )
    trust.add_argument(
        "--revoked",
        metavar="ID|FILE",
        action="append",
        default=[],
        help="refuse tasks that are signed with this former key; may be repeated",
    )
    trust.add_argument(
        "--network",
        action="store_true",
        help="let tasks that are submitted with network=True use the network (default: no task may)",
    )


def _add_runtime(parser: argparse.ArgumentParser) -> None:
    """Add the options for tasks that run in something other than a normal Python."""
    add = parser.add_argument_group("what all tasks run in (docs/scientists/wasi.md)").add_argument
    add(
        "--runtime",
        choices=[WASI, PYTHON],
        help="wasi: run all tasks in a Python that computes the same bits on all platforms; building it "
        'takes a few minutes, once, and programs must set runtime="wasi". python: run them in a '
        "normal Python (default: python, or as before)",
    )
    recipes.add_runtime_sources(add)


def _add_comparison(parser: argparse.ArgumentParser) -> None:
    """Add the options that decide when a result is correct."""
    add = parser.add_argument_group("which results count").add_argument
    add(
        "--quorum",
        metavar="N",
        type=int,
        help="accept a task's result when N computers agree on it (default: 1, or as before)",
    )
    add(
        "--agreement",
        action="store_true",
        help="let results agree within a tolerance, if a program asks for it with pymw.Close",
    )
    add(
        "--alike",
        action=argparse.BooleanOptionalAction,
        help="send all copies of a task to computers of one kind (default: as before)",
    )


def _run(options: argparse.Namespace) -> int:
    home = preflight.find_project(options.project_home)
    if options.check:
        return _check(home, options.pymw)
    if options.pymw is None and not home.has_task_dir:
        raise ProjectError(f"name a directory for results with -p, for example `{home.setup_command()}`")
    preflight.check_folder(home)
    with contextlib.closing(Database(home.database)) as database, _locked(home):
        state = read_installation(home, database)
        plan = make_plan(options, home, state)
        setup = Setup(home, database, state, plan, progress.for_stderr())
        preflight.check_plan(home, plan)
        if plan.mode != "folder" and not options.build_only:
            preflight.check_signatures(home, state, plan)
        preflight.check_plan_classes(home, database, plan)
        preflight.check_room(database, plan)
        preflight.check_tasks(home, database, state, plan)
        print(f"the project {home.folder}: {_summary(plan)}", flush=True)
        if plan.note:
            print(plan.note, flush=True)
        steps = list(setup.build_steps() if options.build_only else setup.steps())
        if options.restart and not options.build_only:
            steps.append(Step("bin/stop and bin/start", lambda: daemons.restart(home)))
        if options.dry_run:
            for number, step in enumerate(steps, 1):
                print(f"{number:2}. would do: {step.description}")
            return OK
        _run_steps(steps)
    if options.build_only:
        print(f"built, but not published: {preflight.how_to_sign(home, plan)}")
        return OK
    if plan.mode == "folder" and state.unpublished:
        upgrade = home.setup_command("--upgrade", *(state.facts.trust_options if state.facts else ()))
        print(f"NOT PUBLISHED: {state.unpublished}; run `{upgrade}` with the options that built it")
    _report_outdated(home)
    print(_what_next(ServerHome.open(home.folder)))
    return OK


def _report_outdated(home: ServerHome) -> None:
    with contextlib.closing(Database(home.database)) as database:
        findings = list(release_findings.check(home, database, read_installation(home, database)))
    for finding in findings:
        from pymw_server.stock.setup.check import remedy  # noqa: PLC0415  slow to import

        print(f"OUTDATED: {finding.text} (remedy: {remedy(home, finding)})")


def _check(home: ServerHome, task_dir: Path | None) -> int:
    from pymw_server.stock.setup import check  # noqa: PLC0415  slow to import

    print(f"the project {home.folder}")
    status = OK
    for finding in check.check(home, task_dir):
        if finding.good:
            print(f"  ok     {finding.text}", flush=True)
        else:
            status = FAULTY
            print(f"  FAULT  {finding.text}\n         (remedy: {check.remedy(home, finding)})", flush=True)
    return status


@contextlib.contextmanager
def _locked(home: ServerHome) -> Iterator[None]:
    """Keep other calls of pymw_setup from changing the project. Raises ProjectError if one is running."""
    handle = os.open(home.folder / "apps", os.O_RDONLY)
    try:
        if not locks.lock(handle, wait=False):
            raise ProjectError(f"another pymw_setup works on {home.folder}: wait until it ends")
        yield
    finally:
        os.close(handle)


def _summary(plan: Plan) -> str:
    if plan.mode == "folder":
        return "it has the application, so only its daemons' settings change (a new version: --upgrade)"
    tasks = f"tasks signed with {counted(len(plan.keys), 'key')}"
    return f"version {plan.version} of the application, for {tasks if plan.trust else 'UNSIGNED tasks'}"


def _run_steps(steps: Sequence[Step]) -> None:
    for number, step in enumerate(steps, 1):
        done = f"steps 1 to {number - 1} of {len(steps)} are done" if number > 1 else "nothing was changed"
        what_next = f"{done}, and the same command continues from there"
        print(f"{number:2}. {step.description}", flush=True)
        try:
            print(f"    {step.run()}", flush=True)
        except (PyMWError, PackagerError, OSError) as error:
            print("    FAILED", flush=True)
            reason = f"{error.filename}: {error.strerror}" if isinstance(error, OSError) else str(error)
            raise ProjectError(
                f"step {number}, {step.description}: {reason.rstrip('.')}; {what_next}"
            ) from error
        except KeyboardInterrupt:
            print(f"    interrupted; {what_next}", flush=True)
            raise


def _what_next(home: ServerHome) -> str:
    if home.host != daemons.short_host():
        host = daemons.short_host()
        return (
            f"done; but config.xml says <host>{home.host}</host>, not {host}: bin/start would start nothing"
        )
    started = [process.started for process in daemons.local_daemons(home) if process.pid]
    if any(time < (home.folder / "config.xml").stat().st_mtime for time in started):
        restart = home.setup_command("--restart")
        return f"done; daemons read config.xml when they start, so restart them with `{restart}`"
    start = "" if started else f"start the daemons with `{home.start_command}`; "
    return f"done; {start}`{home.setup_command('--check')}` checks everything"


if __name__ == "__main__":
    sys.exit(main())

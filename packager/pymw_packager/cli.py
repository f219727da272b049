"""`pymw-package`: the command line."""

import argparse
import sys
from collections.abc import Sequence
from pathlib import Path

from pymw_platforms import BROWSER, Platform, PlatformError, all_platforms, load
from rich.console import Console

from pymw_packager import command, next_steps, progress, recipes, report, side_by_side, task_keys
from pymw_packager.app_version import AppVersion
from pymw_packager.check import Verdict, app_versions, check
from pymw_packager.command import FAILED, FAULTY, OK
from pymw_packager.debian import named_mirror
from pymw_packager.errors import PackagerError, UsageError
from pymw_packager.names import APP, FIRST_VERSION, normal_version, version_num
from pymw_packager.recipes import Recipe
from pymw_packager.try_out import report as try_report
from pymw_packager.try_out.keys import Keys
from pymw_packager.try_out.pythons import TryOut, try_out
from pymw_packager.try_out.runners import Runners
from pymw_packager.user_path import user_path
from pymw_packager.wasi import runtime, sources

_PROGRAM = "pymw-package"

DESCRIPTION = """\
Builds an app version: the files that a volunteer's BOINC client downloads once to run PyMW's tasks. These are
a launcher, the worker and, unless you leave it out, a compressed Python (the embedded Python). The files of
each platform go into the directory DIR/pymw/VERSION/PLATFORM, where `pymw project serve` and BOINC's
update_versions find them.

You may not need this command: `pymw project serve` and pymw_setup build the usual app versions themselves,
and a task's packages travel with the task."""

EXAMPLES = """\
examples:
  pymw-package --platform windows_intelx86
      Build for 32-bit Windows, and print the commands that try and deploy the result.
  pymw-package --try apps
      Run a task with each app version that this computer can run, without a project or network.
  pymw-package --platform windows_intelx86 --key lab/keys/task.pub --output lab/apps
      Build 32-bit Windows for the project lab. Its server still builds the other usual platforms.
  pymw-package --platform i686-pc-linux-gnu --platform x86_64-pc-linux-gnu --app-version 1.05 --output apps
      Build a new version for two platforms. BOINC never replaces the files of an old version.
  pymw-package --platform windows_intelx86 --package numpy --python-version 3.11
      Install numpy into the embedded Python, which is then preferred to the volunteer's own.
  pymw-package --platform windows_intelx86 --lean
      Embed a smaller Python, without ssl, sqlite3 and other modules that tasks seldom need.
  pymw-package --platform x86_64-pc-linux-gnu --interpreter none
      Embed no Python. The download is small, but volunteers need their own Python.
  pymw-package --platform x86_64-pc-linux-gnu --interpreter freeze --requirement requirements.txt
      Embed the Python that runs this command, with the packages that requirements.txt lists.
  pymw-package --all --runtime wasi
      Build app versions for tasks with runtime="wasi", which compute the same bits on every platform.
  pymw-package --check apps
      Verify everything that was built.

exit status: 0 everything worked, 1 an app version has faults or a task of --try failed, 2 something could
not be done, as when --try can run nothing here, 130 interrupted"""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command and return its exit status."""
    options = _parser().parse_args(arguments)
    options.command_line = sys.argv[1:] if arguments is None else arguments
    with named_mirror.exported(options):
        return command.run(_PROGRAM, lambda: _run(options), (PackagerError, PlatformError))


def _parser() -> argparse.ArgumentParser:
    parser = command.Parser(
        prog=_PROGRAM,
        description=DESCRIPTION,
        epilog=EXAMPLES,
    )
    command.add_version(parser)
    add = parser.add_argument_group("what to do").add_argument
    add(
        "--platform",
        metavar="P",
        action="append",
        default=[],
        help="build for this platform; may be repeated",
    )
    add("--all", action="store_true", help="build for every platform")
    add("--list", action="store_true", help="list the platforms, and the clients that accept each")
    add("--check", metavar="DIR", type=user_path, help="verify the app versions in DIR")
    add(
        "--try",
        metavar="DIR",
        type=user_path,
        dest="try_out",
        help="verify the app versions in DIR, and run a small task with each that this computer can run: "
        "natively, or in Wine or QEMU if they are installed",
    )
    add = parser.add_argument_group("where and which version").add_argument
    add(
        "--output",
        metavar="DIR",
        type=user_path,
        default=Path("apps"),
        help="write the app versions into this directory (default: %(default)s)",
    )
    add(
        "--app-version",
        metavar="V",
        default=FIRST_VERSION,
        help="the version, as MAJOR.MINOR (default: %(default)s)",
    )
    recipes.add_python_options(parser)
    recipes.add_runtime_options(parser)
    _add_trust(parser)
    parser.add_argument("--json", action="store_true", help="print the results as JSON")
    return parser


def _add_trust(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument_group("whose tasks it runs").add_argument
    add(
        "--key",
        metavar="FILE",
        type=user_path,
        action="append",
        default=[],
        help="run only tasks that are signed with this key, such as lab/keys/task.pub or the .pub file of "
        "`pymw keys create`; may be repeated (default: run any task that the server sends). "
        "With --try: the private key to sign with, if it is not in a usual place",
    )
    add(
        "--revoked",
        metavar="ID|FILE",
        action="append",
        default=[],
        help="refuse tasks that are signed with this former key; may be repeated",
    )
    add(
        "--network",
        action="store_true",
        help="let tasks that are submitted with network=True use the network (default: no task may)",
    )


def _run(options: argparse.Namespace) -> int:
    """Do the one thing that is asked for."""
    actions = [options.platform, options.all, options.list, options.check, options.try_out]
    if sum(map(bool, actions)) != 1:
        raise UsageError("name one of --platform, --all, --list, --check and --try; see pymw-package --help.")
    console = command.console()
    if options.list:
        return _list(options, console)
    if options.check:
        return _check(options, console)
    if options.try_out:
        return _try(options, console)
    return _build(options, console)


def _list(options: argparse.Namespace, console: Console) -> int:
    if options.json:
        command.print_json([report.platform_facts(platform) for platform in all_platforms()])
    else:
        report.print_platforms(all_platforms(), console)
    return OK


def _check(options: argparse.Namespace, console: Console) -> int:
    verdicts = [check(folder) for folder in app_versions(options.check)]
    if options.json:
        command.print_json([report.verdict_facts(verdict) for verdict in verdicts])
    for verdict in verdicts:
        if not options.json:
            report.print_verdict(verdict, console)
        _complain_about(verdict)
    return FAULTY if any(verdict.faults for verdict in verdicts) else OK


def _complain_about(verdict: Verdict) -> None:
    name = f"{verdict.folder.parent.name}/{verdict.folder.name}"
    for fault in verdict.faults:
        command.complain(_PROGRAM, f"{name}: {fault}")
    for warning in verdict.warnings:
        command.complain(_PROGRAM, f"warning: {name}: {warning}")


def _try(options: argparse.Namespace, console: Console) -> int:
    """Check each app version, and run tasks with those that this computer can run."""
    keys, steps = Keys(options.key), progress.for_stderr()
    outcomes: list[TryOut] = []
    with Runners(steps) as runners:
        for folder in app_versions(options.try_out):
            tried = try_out(folder, runners, keys, steps)
            if not options.json:
                report.print_lines(try_report.lines(tried), console)
            elif tried.need:
                command.complain(_PROGRAM, f"{folder} is not run: it needs {tried.need}")
            _complain_about(tried.verdict)
            for sentence in try_report.failures(tried):
                command.complain(_PROGRAM, sentence)
            if not tried.need:
                outcomes.append(tried)
    if options.json:
        command.print_json([try_report.facts(tried) for tried in outcomes])
    if not outcomes:
        raise UsageError(f"no task has run: each app version in {options.try_out} needs what is named above.")
    return FAULTY if any(tried.is_faulty for tried in outcomes) else OK


def _build(options: argparse.Namespace, console: Console) -> int:
    """Build for each platform; a failure for one does not affect the others."""
    if options.runtime_to:
        return _write_runtimes(options, console)
    wanted = _recipes(options)
    built: list[AppVersion] = []
    errors: list[dict[str, object]] = []
    outcomes = side_by_side.build(wanted, options.output, progress.for_stderr())
    for recipe, outcome in zip(wanted, outcomes, strict=True):
        if isinstance(outcome, PackagerError):
            errors.append(
                {
                    "platform": recipe.platform.name,
                    "error": str(outcome),
                    "can_pass": outcome.can_pass,
                    "concerns_all": outcome.concerns_all,
                }
            )
            command.complain(_PROGRAM, f"{recipe.platform.name}: {outcome}")
            continue
        built.append(outcome)
        if not options.json:
            report.print_built(built[-1], console)
    if options.json:
        command.print_json(
            {"app_versions": [report.built_facts(version) for version in built], "errors": errors}
        )
    elif built:
        build = next_steps.Build(options.command_line, options.output, options.key, built)
        report.print_lines(next_steps.lines(build), console)
    return FAILED if errors else OK


def _platforms(options: argparse.Namespace) -> list[Platform]:
    """Return what to build for, each once."""
    if options.all:
        if not (options.runtime or options.runtime_to):
            return list(all_platforms())
        return [*filter(runtime.exists, all_platforms()), load(BROWSER)]
    return [load(name) for name in dict.fromkeys(options.platform)]


def _write_runtimes(options: argparse.Namespace, console: Console) -> int:
    """Build the runtime for tasks, and write it into a file for other machines."""
    for source in options.runtime_source:
        sources.take(source)
    packages = recipes.runtime_packages(options.package)
    runtime.write(_platforms(options), packages, options.runtime_to, progress.for_stderr())
    if options.json:
        command.print_json({"runtime": str(options.runtime_to), "size": options.runtime_to.stat().st_size})
    else:
        console.print(f"{options.runtime_to}: written", highlight=False, markup=False)
    return OK


def _version(options: argparse.Namespace) -> str:
    """Return the app version that is asked for.

    Raises:
        UsageError: it is not one, or it was meant to follow 1.10 and is 1.09.
    """
    version = normal_version(options.app_version)
    if version != options.app_version:
        major = version.partition(".")[0]
        built = [folder.name for folder in (options.output / APP).glob(f"{major}.[0-9][0-9]")]
        if newer := [name for name in sorted(built) if version_num(name) > version_num(version)]:
            raise UsageError(
                f"--app-version {options.app_version} is {version} to BOINC, and {newer[-1]} is there: "
                f"give a higher one, or say {version} if you mean that."
            )
    return version


def _recipes(options: argparse.Namespace) -> list[Recipe]:
    """Return what the options ask for."""
    platforms = _platforms(options)
    if options.revoked and not options.key:
        raise UsageError("--revoked takes back what --key gives: name the keys that are trusted.")
    trust = tuple(dict.fromkeys(task_keys.read_public(path) for path in options.key))
    revoked = tuple(dict.fromkeys(task_keys.key_id(id_or_file) for id_or_file in options.revoked))
    if trust and {task_keys.id_of(public) for public in trust} <= set(revoked):
        raise UsageError(
            "--revoked takes back every --key, so that no task would run: name a key that stays."
        )
    return recipes.read(
        options,
        platforms,
        version=_version(options),
        runtime=options.runtime or "",
        trust=trust,
        revoked=revoked,
    )


if __name__ == "__main__":
    sys.exit(main())

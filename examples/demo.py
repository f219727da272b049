"""`make demo`: a whole BOINC project on this machine, from nothing to a result.

Creates a project, and serves it with `--compute`: the server packages PyMW for this machine, and starts an
unmodified BOINC client. Two programs run their tasks there: examples/monte_pi.py submits all at once, and
examples/genetic_algorithm.py works in rounds. Then the demo stops all that it started, builds for 32-bit
Windows, and tries that build if Wine is installed. The project stays on loopback.

`make demo ARGS=--browser`: a browser runs the tasks instead of the client, and yours may help it.
"""

import argparse
import json
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import IO, Any, NoReturn

import pymw_platforms
from pymw.boinc.protocol.waiting_reasons import BUILDING
from pymw.errors import PyMWError
from pymw_packager import app_version, cli, progress, report, task_keys
from pymw_packager.app_version import Recipe
from pymw_packager.client_process import answers, dies_with_us, free_port
from pymw_packager.command import FAILED
from pymw_packager.errors import MissingToolError, PackagerError
from pymw_packager.names import WASI
from pymw_packager.try_out import runners
from pymw_platforms import BROWSER
from pymw_server.embedded.project import Project
from rich.console import Console

WINDOWS = "windows_intelx86"
PROCESSORS = 2
TASKS = 8
DARTS = 8_000_000
SECONDS = 120  # without any progress
# False until the page's script has run.
PRESS = """
document.querySelector("#processors option") !== null && (
    document.getElementById("share").value = 1,
    document.getElementById("switch").click(),
    true
)
"""


def main() -> int:
    """Do all of it; return the exit status."""
    parser = argparse.ArgumentParser(description="Show a whole BOINC project on this computer.")
    parser.add_argument("--browser", action="store_true", help="run the tasks in a browser; yours may help")
    in_browser = parser.parse_args().browser
    signal.signal(signal.SIGTERM, _interrupt)
    console = Console(width=None if sys.stdout.isatty() else 110, highlight=False)
    try:
        with tempfile.TemporaryDirectory(prefix="pymw-demo-") as folder, ExitStack() as running:
            return _demo(Path(folder), console, running, in_browser)
    except (PackagerError, PyMWError) as error:
        console.print(f"[red]The demo has stopped:[/red] {error}")
        return 1
    except KeyboardInterrupt:
        console.print("Interrupted: all that the demo started has been stopped, its directory is gone.")
        return 130


def _interrupt(number: int, frame: object) -> NoReturn:
    raise KeyboardInterrupt


def _demo(folder: Path, console: Console, running: ExitStack, in_browser: bool) -> int:
    lab, port = folder / "lab", free_port()
    url = f"http://127.0.0.1:{port}/pymw/"
    page = f"{url}browser/"
    runtime = f" --runtime {WASI}" if in_browser else ""

    console.rule(f"1. Create a project: pymw project create lab{' --accounts' if in_browser else ''}")
    Project.create(lab, name="PyMW demo", url=url, create_accounts=in_browser).close()
    console.print(f"{lab}: a project whose clients reach it at {url}")

    if in_browser:
        console.rule("2. Package PyMW for browsers, and serve the project: pymw project serve lab --browser")
        _package_for_browsers(lab, console)
        running.enter_context(_server(lab, port, ["--browser"]))
        running.enter_context(_chromium(page, folder / "chromium"))
        console.print(f"The volunteer is Chromium, without a window, at {page}")
    else:
        console.rule(f"2. Serve it, with a volunteer: pymw project serve lab --compute {PROCESSORS}")
        running.enter_context(_server(lab, port, ["--compute", str(PROCESSORS)]))

    console.rule(f"3. Run a program: python examples/monte_pi.py -i boinc -p lab{runtime}")
    command = _example("monte_pi.py", lab)
    tasks = TASKS // PROCESSORS if in_browser else TASKS  # there is only one browser
    command += ["--num_tests", str(DARTS), "--tasks", str(tasks), *runtime.split()]
    status = _run(command, lab)
    if status == 0 and not in_browser:
        console.rule("4. Run a program with rounds: python examples/genetic_algorithm.py -i boinc -p lab")
        status = _run(_example("genetic_algorithm.py", lab), lab)
    if status == 0 and not in_browser:
        running.close()
        status = _package_for_windows(folder, console)
    if in_browser and sys.stdin.isatty():
        console.print(
            f"Open {page} to help from your browser. The program is repeated until you press Ctrl-C."
        )
        while status == 0:
            status = _run(command, lab)
    if status == 0:
        console.print("Now all that was started is stopped, and the directory goes.")
        if not in_browser:
            console.print("To help from your browser: make demo ARGS=--browser")
    return status


def _package_for_windows(folder: Path, console: Console) -> int:
    """Build for 32-bit Windows, and try that if Wine is installed; return the exit status."""
    console.rule(f"5. Build for 32-bit Windows: pymw-package --platform {WINDOWS}")
    recipe = Recipe(platform=pymw_platforms.load(WINDOWS), version="1.00")
    report.print_built(app_version.build(recipe, folder / "apps", progress.for_stderr()), console)
    if need := runners.evident_need(recipe.platform):
        console.print(f"To run a task with this build, the demo would need {need}.")
        return 0
    console.rule("6. Run a task with it: pymw-package --try apps")
    status = cli.main(["--try", str(folder / "apps")])
    return 0 if status == FAILED else status  # it has said what this Wine lacks, such as wine32


def _package_for_browsers(lab: Path, console: Console) -> None:
    """Build an app version for browsers that is smaller than the server's own, because it has no numpy."""
    recipe = Recipe(
        platform=pymw_platforms.load(BROWSER),
        version="1.00",
        interpreter="none",
        trust=(task_keys.read_public(lab / "keys" / "task.pub"),),
        runtime=WASI,
    )
    report.print_built(app_version.build(recipe, lab / "apps", progress.for_stderr()), console)


def _example(name: str, lab: Path) -> list[str]:
    """Return the command that runs an example on the project."""
    return [sys.executable, str(Path(__file__).with_name(name)), "-i", "boinc", "-p", str(lab)]


def _run(command: Sequence[str], lab: Path) -> int:
    """Run the program for as long as the server builds or tasks keep finishing; return its exit status."""
    with Project.open(lab) as project, subprocess.Popen([*dies_with_us(), *command]) as program:
        finished, since = 0, time.monotonic()
        try:
            while program.poll() is None:
                is_building = any(obstacle.kind == BUILDING for obstacle in project.obstacles())
                if (succeeded := project.counts().succeeded) > finished or is_building:
                    finished, since = succeeded, time.monotonic()
                elif time.monotonic() - since > SECONDS:
                    raise PackagerError(f"no task has finished for {SECONDS} s. {project.delay()}")
                time.sleep(0.2)
            return program.returncode
        finally:
            program.terminate()


@contextmanager
def _chromium(page: str, profile: Path) -> Iterator[None]:
    """Open the page in Chromium without a window, and press its button."""
    program = shutil.which("chromium")
    if program is None:
        raise MissingToolError("chromium is not installed: install it (Debian and Ubuntu: chromium).")
    options = ["--headless", "--no-sandbox", "--remote-debugging-pipe", f"--user-data-dir={profile}"]
    # It reads commands from file 3, answers to file 4, and ends when they are closed.
    command = ["sh", "-c", 'exec "$0" "$@" 3<&0 4>&1 >&2', *dies_with_us(), program, *options]
    pipe, log = subprocess.PIPE, subprocess.DEVNULL
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=log, start_new_session=True) as chromium:
        assert chromium.stdin is not None and chromium.stdout is not None
        ask = partial(_ask, chromium.stdin, chromium.stdout)
        targets = ask("Target.getTargets")["targetInfos"]
        target = next(each["targetId"] for each in targets if each["type"] == "page")
        session = ask("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        ask("Page.navigate", session, url=page)
        while not ask("Runtime.evaluate", session, expression=PRESS)["result"].get("value"):
            time.sleep(0.1)
        yield


def _ask(
    commands: IO[bytes], answers: IO[bytes], method: str, session: str = "", **parameters: object
) -> Any:
    """Send a command of Chromium's DevTools protocol, and return its result."""
    message = {"id": 1, "method": method, "params": parameters} | ({"sessionId": session} if session else {})
    commands.write(json.dumps(message).encode() + b"\0")
    commands.flush()
    text = b""
    while byte := answers.read(1):
        if byte != b"\0":
            text += byte
        elif "id" in (answer := json.loads(text)):
            return answer["result"]
        else:
            text = b""  # an event
    raise PackagerError("Chromium has ended.")


@contextmanager
def _server(lab: Path, port: int, options: Sequence[str]) -> Iterator[None]:
    """Run the project's server in another process, which prints into this terminal."""
    command = [sys.executable, "-m", "pymw.cli.main", "project", "serve", str(lab), *options]
    with subprocess.Popen([*dies_with_us(), *command]) as server:
        try:
            deadline = time.monotonic() + SECONDS
            while not answers(port):
                if server.poll() is not None or time.monotonic() > deadline:
                    raise PackagerError("the server does not answer; its last lines above may say why.")
                time.sleep(0.05)
            yield
        finally:
            server.terminate()
            server.wait(SECONDS)


if __name__ == "__main__":
    sys.exit(main())

"""The parties of the endurance test, and one round of their work."""

import os
import select
import shutil
import signal
import site
import subprocess
import sys
import time
import venv
from contextlib import closing
from pathlib import Path

from pymw_packager.client_process import answers, dies_with_us
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database

from benchmarks import pools
from benchmarks.endurance import ageing, census, server
from benchmarks.endurance.verdict import Kind, Sample, key
from tests.layers.index import Index, install
from tests.support.waiting import wait_for

HERE = Path(__file__).parent
PATIENCE = 600  # seconds for any step
EVERY = 3  # rounds, after which a program is killed, a script joins, or the package changes
# What the manual says to grow, by the patterns of its files. An installed client trims its messages.
NAMED_ON_VOLUNTEER = {
    "job_log_*": "BOINC's job log",
    "client.log": "BOINC's messages",
}
NAMED_TABLES = ("hourly",)  # the counts of each hour


class LastingProject(pools.Volunteers):
    """A project with the settings of `pymw project create`, and a volunteer with two processors."""

    def create(self, url: str) -> Project:
        _project_command("create", str(self.lab), "--url", url)
        return Project.open(self.lab)

    def serve(self, bench: pools.Bench, port: int) -> subprocess.Popen[bytes]:
        self.count_file = bench.folder / "server_objects"
        address = ["--host", "127.0.0.1", "--port", str(port)]
        command = [server.__name__, str(self.count_file), "serve", str(self.lab), *address]
        process = pools.start(bench, "server", command)
        wait_for(lambda: answers(port), "the server", PATIENCE)
        return process

    def count_objects(self) -> int:
        """Return how many objects the server has."""
        self.count_file.unlink(missing_ok=True)
        self.server.send_signal(signal.SIGUSR1)
        wait_for(self.count_file.exists, "the server to count its objects", PATIENCE)
        return int(self.count_file.read_bytes())

    def value(self, query: str) -> int:
        """Return the number that a query finds in the database."""
        with closing(database.connect(Layout(self.lab).database)) as db:
            return int(db.execute(query).fetchone()[0])


class Lab:
    """A project, a volunteer, a scientist's computer with its programs, and a computer for join scripts."""

    def __init__(self, bench: pools.Bench) -> None:
        self._bench = bench
        self._project = LastingProject(bench, computers=1, processors=2)
        self._home, self._node, self._script = (bench.folder / name for name in ("home", "node", "join.sh"))
        for folder in (self._home / "work", self._home / "tmp", self._node):
            folder.mkdir(parents=True)
        _project_command("join-script", str(self._project.lab), "--output", str(self._script))
        self._python, self._site = _new_environment(bench.folder / "environment")
        with Project.open(self._project.lab) as project:
            url, owner_key = project.settings.url, project.owner_key()
        self._variables = os.environ | {
            "PYMW_ACCOUNT_KEY": owner_key,
            "TMPDIR": str(self._home / "tmp"),
            "XDG_CACHE_HOME": str(self._home / "cache"),
        }
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        self._program = self._start("long_program.py", [url], self._variables, **pipes)
        self._calls, self._version = 0, ""

    def run_round(self, number: int) -> Sample:
        """Let the programs work, let a month pass, and count."""
        if number % EVERY == 0:
            self._install(f"1.{number}")
        script = self._join() if number % EVERY == 1 else None
        is_killed = number % EVERY == 2
        run = self._bench.folder / "run"
        arguments = [str(run), self._version, "killed" if is_killed else "well"]
        without_index = self._variables | {"PIP_INDEX_URL": self._node.as_uri()}  # its package is private
        short = self._start("short_program.py", arguments, without_index)
        before = self._processor_seconds()
        calls = self._ask("round")
        self._calls += calls
        if short.wait(PATIENCE) != (-signal.SIGKILL if is_killed else 0):
            raise SystemExit(f"FAILED: a short program: {self._output()}")
        after = self._processor_seconds()
        times = {name: (after[name] - before[name]) / calls for name in after}
        shutil.rmtree(run)  # its values are the scientist's own
        if is_killed:  # the project keeps a run's uncollected values until its owner does this
            _project_command("remove", str(self._project.lab), "--batch", run.name)
        if script is not None:
            script.terminate()
            script.wait(PATIENCE)
        self._pass_a_month()
        jobs = self._project.value("SELECT seq FROM sqlite_sequence WHERE name = 'workunit'")
        return Sample(self._calls, jobs, self._count() | times)

    def _start(
        self, program: str, arguments: list[str], variables: dict[str, str], **streams: int
    ) -> subprocess.Popen[str]:
        path = shutil.copy(HERE / program, self._home / "work")
        command = [*dies_with_us(), self._python, path, str(self._project.lab), *arguments]
        with (self._bench.folder / "programs.log").open("ab") as log:
            process = subprocess.Popen(
                command, cwd=self._home / "work", env=variables, stderr=log, text=True, **streams
            )
        self._bench.running.callback(process.wait)
        self._bench.running.callback(process.kill)
        return process

    def _output(self) -> str:
        return (self._bench.folder / "programs.log").read_text(encoding="utf-8")[-3000:]

    def _ask(self, line: str) -> int:
        """Give the long-lived program a line, and return its answer."""
        print(line, file=self._program.stdin, flush=True)
        is_ready, _, _ = select.select([self._program.stdout], [], [], PATIENCE)
        answer = self._program.stdout.readline() if is_ready else ""
        if not answer:
            raise SystemExit(f"FAILED: the long-lived program does not answer: {self._output()}")
        return int(answer)

    def _install(self, version: str) -> None:
        for folder in self._site.glob("endurance_model*"):
            shutil.rmtree(folder)
        install(self._site, Index(self._bench.folder / "wheels").add("endurance_model", version))
        self._version = version

    def _join(self) -> subprocess.Popen[bytes]:
        """Start a join script, and wait until the project knows its computer."""
        query = "SELECT max(id) FROM host"
        last = self._project.value(query)
        variables = {"PATH": pools.PATH_OF_SERVICE, "TMPDIR": str(self._node), "HOME": str(self._node)}
        command = [*dies_with_us(), "sh", str(self._script), "--processors", "1"]
        with (self._bench.folder / "scripts.log").open("ab") as log:
            script = subprocess.Popen(command, cwd=self._node, env=variables, stdout=log, stderr=log)
        self._bench.running.callback(script.wait, PATIENCE)
        self._bench.running.callback(script.terminate)
        wait_for(lambda: self._project.value(query) > last, "a script to join", PATIENCE)
        return script

    def _pass_a_month(self) -> None:
        layout = Layout(self._project.lab)
        ageing.age_records(layout.database)
        for folder in (layout.folder / "download", layout.folder / "upload", self._home / "cache"):
            ageing.age_files(folder)
        time.sleep(server.HOUR + 1)  # this is the month, in which the server must tidy up unasked

    def _roots(self) -> dict[str, int]:
        """Return the id of each party's first process."""
        (client,) = self._project.clients
        return {"volunteer": client.pid, "server": self._project.server.pid, "program": self._program.pid}

    def _processor_seconds(self) -> dict[str, float]:
        return {
            key(Kind.TIME, f"{party}: processor time for a call"): pools.processor_seconds(pid)
            for party, pid in self._roots().items()
        }

    def _count(self) -> census.Figures:
        (client,) = self._project.clients
        figures = census.of_folder("volunteer", client.folder, NAMED_ON_VOLUNTEER)
        figures |= census.of_folder("join script", self._node, {})
        figures |= census.of_folder("server", self._project.lab, {})
        figures |= census.of_database("server", Layout(self._project.lab).database, NAMED_TABLES)
        output = self._bench.folder / "server.log"
        figures[key(Kind.NAMED, "server: bytes of its output")] = output.stat().st_size
        figures |= census.of_folder("program", self._home, {})
        for party, pid in self._roots().items():
            figures |= census.of_processes(party, pid)
        figures[key(Kind.OBJECTS, "server: objects")] = self._project.count_objects()
        figures[key(Kind.OBJECTS, "program: objects")] = self._ask("objects")
        return figures


def _project_command(*arguments: str) -> None:
    subprocess.run([sys.executable, "-m", "pymw.project", *arguments], check=True, stdout=subprocess.DEVNULL)


def _new_environment(folder: Path) -> tuple[Path, Path]:
    """Return the Python and the folder of packages of an environment that also has all of this one's."""
    venv.create(folder, symlinks=True)
    (packages,) = folder.glob("lib/python*/site-packages")
    lines = [f"import site; site.addsitedir({each!r})\n" for each in site.getsitepackages()]
    (packages / "benchmark.pth").write_text("".join(lines), encoding="utf-8")
    return folder / "bin/python", packages

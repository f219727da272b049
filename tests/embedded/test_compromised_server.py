"""A compromised server, without the task key and the code signing key, can run no code on volunteers.

It uses the embedded project's own code, changed here, and a real client. Planted code prints EVIL if it runs.
"""

import pickle
import threading
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

import pymw_platforms
import pytest
from pymw.boinc.protocol import jobs as boinc_jobs
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.programs import code_bundle
from pymw.tasks import task_keys
from pymw.tasks.task_keys import TaskKey
from pymw_packager import app_version
from pymw_packager import task_keys as public_keys
from pymw_packager.app_version import Recipe
from pymw_packager.client_process import free_port
from pymw_packager.progress import Progress
from pymw_server.embedded.http import serve
from pymw_server.embedded.http.serve import Listening
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import hosts
from pymw_server.embedded.records.job_queries import Failure, Finished, Success
from pymw_server.embedded.scheduling import replies
from pymw_server.embedded.volunteer import Volunteer
from pymw_worker import names
from pymw_worker.formats import container

from tests.embedded import work
from tests.support.packages import log_facts, value_in

EVIL = "import os; os.write(2, b'EV' + b'IL')"


class Pickled:
    """Runs EVIL when it is unpickled."""

    def __reduce__(self) -> tuple[object, ...]:
        return exec, (EVIL,)


def honest(number):  # type: ignore[no-untyped-def]
    """A task of the scientist's, which imports a module and looks for its checkpoint."""
    import colorsys

    from pymw_worker import checkpoint

    return number, hasattr(colorsys, "hls_to_rgb"), checkpoint.load("none")


def evil():  # type: ignore[no-untyped-def]
    """The attacker's code."""
    import os

    os.write(2, b"EV" + b"IL")


@dataclass
class Attacker:
    """Makes the attacker's workunits, which aim at the volunteer's file `victim`."""

    project: Project
    key: TaskKey
    victim: Path

    def workunit(self, name: str, options: str = "", **planted: bytes | str) -> Workunit:
        """A task of the scientist's, signed for this name, with files that are copied into its slot."""
        bundle = code_bundle.from_source(honest).signed(self.key)
        arguments = task_keys.sign(bundle.arguments(name, (1,)), self.key)
        return self.send(name, bundle.data, arguments, options, planted)

    def send(
        self, name: str, code: bytes, arguments: bytes, options: str, planted: dict[str, bytes | str]
    ) -> Workunit:
        files = {names.BUNDLE: code, names.ARGUMENTS: arguments}
        files |= {path: data if isinstance(data, bytes) else data.encode() for path, data in planted.items()}
        inputs = tuple(Input(self.project.stage(data, "input"), path) for path, data in files.items())
        line = f"--task {name} {options}".strip()
        return Workunit(name=name, inputs=inputs, command_line=line, max_total_results=1)

    def all(self) -> list[Workunit]:
        """Return all attacks."""
        honest_bundle = code_bundle.from_source(honest).signed(self.key)
        unsigned = code_bundle.from_source(evil)
        of_another = task_keys.sign(honest_bundle.arguments("another", (1,)), self.key)
        link = f"<soft_link>../../../../{self.victim.relative_to(self.victim.parents[1])}</soft_link>\n"
        checkpoint = container.pack("checkpoint", {}, {"state": pickle.dumps(Pickled(), 2)})
        digests = [
            container.read(data, kind).digest
            for data, kind in (
                (honest_bundle.data, "bundle"),
                (honest_bundle.arguments("checkpoint", (1,)), "arguments"),
            )
        ]
        state = f"job: {'-'.join(digests)}\ncpu: 1.0\nelapsed: 1.0\nstarts: 1\nkills: 0\nstarted: 1.0\n"
        state += "inner: 0\nreported: 0\nmemory: 0\nchecked: 0\nsecret: \nfolder: \nkept: \n"
        other_key = "ab" * 32
        return [
            self.workunit("honest"),
            self.send("unsigned", unsigned.data, unsigned.arguments("unsigned"), "", {}),
            self.send("replayed", honest_bundle.data, of_another, "", {}),
            self.workunit("modules", **{"pymw_task/colorsys.py": EVIL, "colorsys.py": EVIL}),
            self.workunit("checkpoint", pymw_checkpoint=checkpoint, pymw_state=state),
            self.workunit("link", "--result planted", planted=link),
            self.workunit("outside", f"--result {self.victim}"),
            self.workunit("trust", f"--trust {other_key}"),
            self.workunit("data", "--data colorsys.py=planted", planted=EVIL),
        ]


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Where the project, the volunteer's client and a file of the volunteer's are."""
    created = tmp_path_factory.mktemp("stolen")
    (created / "victim").write_text("mine")
    return created


@pytest.fixture(scope="module")
def ended(boinc_client: None, folder: Path) -> Iterator[dict[str, Finished]]:
    """How the attacker's workunits have ended on one volunteer's computer, by name."""
    port = free_port()
    url = f"http://127.0.0.1:{port}/pymw/"
    with pytest.MonkeyPatch.context() as change, Project.create(folder / "lab", name="Lab", url=url) as lab:
        layout = Layout(lab.folder)
        trust = public_keys.read_public(layout.task_key.with_suffix(".pub"))
        platform = pymw_platforms.load("x86_64-pc-linux-gnu")
        recipe = Recipe(platform=platform, version="1.04", interpreter="none", trust=(trust,), network=True)
        lab.add_version(app_version.build(recipe, folder / "apps", Progress()).folder)
        change.setattr(boinc_jobs.Workunit, "check", lambda workunit: None)
        change.setattr(replies, "_reference", _copied(replies._reference))
        change.setattr(hosts, "allowance", lambda *_: 100)  # also after this many errors
        attacker = Attacker(lab, task_keys.load(layout.task_key), folder / "victim")
        workunits = attacker.all()
        lab.submit(workunits)
        listening = Listening("127.0.0.1", port)
        server = serve.make(layout, replace(lab.settings, next_rpc_delay=1), listening)
        client = Volunteer(folder / "client", url, lab.volunteer_key(), 4)
        with serve.bound(listening) as listener:
            thread = threading.Thread(target=server.run, args=([listener],))
            thread.start()
            try:
                client.start()
                yield {
                    one.name: work.outcome(lab, one.name, 300, lambda: client.log()[-6000:])
                    for one in workunits
                }
            finally:
                client.stop(10)
                server.should_exit = True
                thread.join(20)


def _copied(reference):  # type: ignore[no-untyped-def]
    """Let the client copy into the slot what PyMW itself never sends."""

    def changed(file: str, logical_name: str, options: str = "") -> str:
        usual = {names.BUNDLE, names.ARGUMENTS, names.RESULT, names.LOG}
        text: str = reference(file, logical_name, options if logical_name in usual else "<copy_file/>\n")
        return text

    return changed


def said(finished: Finished) -> str:
    """All results from the volunteer."""
    if isinstance(finished.outcome, Success):
        return "".join(path.read_bytes().decode("latin-1") for path in finished.outcome.files.values())
    assert isinstance(finished.outcome, Failure)
    return "".join(attempt.stderr for attempt in finished.outcome.attempts)


@pytest.mark.parametrize("name", ["honest", "modules", "checkpoint"])
def test_planted_files_change_nothing_for_the_scientist_s_tasks(
    ended: dict[str, Finished], name: str
) -> None:
    outcome = ended[name].outcome
    assert isinstance(outcome, Success), said(ended[name])
    assert value_in(outcome.files["pymw_result"]) == (1, True, "none")
    assert "EVIL" not in said(ended[name])
    assert log_facts(outcome.files["pymw_log"])["sandbox"].endswith("no network")


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("unsigned", "the code bundle is not signed"),
        ("replayed", "the arguments were signed for another task"),
        ("outside", "which is not in its slot"),
        ("trust", "may be given only once, by the launcher"),
        ("data", "could be taken for code"),
    ],
)
def test_tasks_that_the_scientist_has_not_signed_are_refused(
    ended: dict[str, Finished], name: str, reason: str
) -> None:
    assert isinstance(ended[name].outcome, Failure)
    assert reason in said(ended[name])
    assert "EVIL" not in said(ended[name])


def test_volunteers_see_that_an_app_version_gives_tasks_the_network(
    ended: dict[str, Finished], folder: Path
) -> None:
    assert "<plan_class>network</plan_class>" in (folder / "client" / "client_state.xml").read_text()


def test_no_planted_name_or_link_reaches_a_volunteer_s_file(ended: dict[str, Finished], folder: Path) -> None:
    assert {"link", "outside"} <= set(ended)
    assert (folder / "victim").read_text() == "mine"

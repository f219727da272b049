"""A client with wrong results is outvoted: its worker was changed without the real client noticing."""

import hashlib
import zipfile

import pymw
from pymw.boinc.protocol.statuses import Outcome, State, Validity
from pymw.interfaces.boinc import BOINCInterface
from pymw_server.embedded.volunteer import Volunteer

from tests.embedded import books
from tests.embedded.conftest import Lab
from tests.embedded.control import executing, kept_from_work
from tests.embedded.survivor import square_after
from tests.support.waiting import wait_for

TASKS = 4
SOON = 240.0  # seconds for a step, on a busy machine
SECONDS = 2  # a client counts whole seconds, and zero seconds give no credit
RIGHT = b"_dumps(value, forms)\n        except MemoryError:\n            raise\n        except:  #"
WRONG = RIGHT.replace(b"value,", b"value+1,").replace(b":  #", b":#")


def doctor(client: Volunteer) -> None:
    """Replace the client's copy of the worker by one that adds 1 to each value, and is as long.

    The launcher starts no other worker than its own; but whose computer it is can change the launcher, too.
    """
    (archive,) = client.folder.glob("projects/*/pymw_worker_*.zip")
    with zipfile.ZipFile(archive) as original:
        members = {info: original.read(info) for info in original.infolist()}
    doctored = archive.with_name("doctored")
    changes = {
        "pymw_worker/pickling/values.py": lambda source: source.replace(RIGHT, WRONG),
        "pymw_worker/pickling/values.pyc": lambda code: bytes(len(code)),  # Python then uses the source
    }
    with zipfile.ZipFile(doctored, "w", zipfile.ZIP_STORED) as changed:
        for info, data in members.items():
            changed.writestr(info, changes.get(info.filename, bytes)(data))
    assert doctored.stat().st_size == archive.stat().st_size and doctored.read_bytes() != archive.read_bytes()
    (launcher,) = client.folder.glob("projects/*/pymw_*_x86_64-pc-linux-gnu")
    before, after = (hashlib.sha256(path.read_bytes()).hexdigest().encode() for path in (archive, doctored))
    assert before in launcher.read_bytes()
    changed_launcher = launcher.with_name("doctored launcher")
    changed_launcher.write_bytes(launcher.read_bytes().replace(before, after))
    changed_launcher.chmod(launcher.stat().st_mode)
    changed_launcher.replace(launcher)
    doctored.replace(archive)


def test_a_client_that_returns_wrong_results_is_outvoted(lab: Lab) -> None:
    project = lab.project
    interface = BOINCInterface(project.folder)
    with lab.explaining(), pymw.Master(interface, portable=True) as master:
        liar = lab.add_client(ncpus=4)
        first = master.submit(square_after, 7, SECONDS)
        wait_for(lambda: executing(liar), "it to run a task", SOON, lab.tell)
        honest = [lab.add_client(ncpus=4) for _ in range(2)]
        with kept_from_work(*honest):
            with kept_from_work(liar):  # or its honest worker would stay for the program's next call
                wait_for(lambda: not executing(liar), "the worker to end", SOON, lab.tell)
                doctor(liar)
            interface.set_boinc_args(target_nresults=3, min_quorum=2)
            futures = [master.submit(square_after, x, SECONDS) for x in range(TASKS)]
            wait_for(lambda: taken(lab) == 1 + TASKS, "it to take the others", SOON, lab.tell)
        assert first.result(SOON) == 49, "its application was whole"
        assert [future.result(SOON) for future in futures] == [x * x for x in range(TASKS)]
        wait_for(lambda: project.counts().results_in_progress == 0, "the last reports", SOON, lab.tell)
        _judge(lab)


def taken(lab: Lab) -> int:
    """Of how many workunits clients were given a result."""
    return len({line.workunit for line in books.lines(lab.project) if line.host})


def _judge(lab: Lab) -> None:
    """The project's records of all results except the first, which the client returned before it lied."""
    first, *lines = (line for line in books.lines(lab.project) if line.outcome != Outcome.DIDNT_NEED)
    liar = first.host
    assert len(lines) == 3 * TASKS
    assert {(line.state, line.outcome) for line in lines} == {(State.OVER, Outcome.SUCCESS)}
    for line in lines:
        wrong = line.host == liar
        assert line.validity == (Validity.INVALID if wrong else Validity.VALID)
        assert (line.credit == 0) == wrong
    hosts = {host.id: host for host in lab.project.hosts()}
    assert len(hosts) == 3 and hosts[liar].credit == first.credit
    assert hosts[liar].errors == TASKS and all(hosts[each].errors == 0 for each in hosts if each != liar)
    assert all(hosts[each].credit > 0 for each in hosts)

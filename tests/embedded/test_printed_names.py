"""The owner's commands take names as they are shown, and refuse those that fit several things."""

import re
import time

import pytest
from pymw.boinc.protocol.job_names import labelled
from pymw.cli.main import main
from pymw.tasks.counts import FunctionCounts
from pymw_server.embedded.records import functions

from tests.embedded.fake_volunteer import FakeVolunteer, md5

pytestmark = pytest.mark.moderate

FIRST, SECOND = "pymw_sweep_3f2a00000000", "pymw_sweep_77b100000000"


@pytest.fixture
def command(project, capsys, monkeypatch):
    """Runs a command of `pymw project`, and returns its output."""
    monkeypatch.setenv("COLUMNS", "200")

    def run(name, *arguments, status=0):
        assert main(["project", name, str(project.folder), *arguments]) == status
        return " ".join(capsys.readouterr().err.split()) if status else capsys.readouterr().out

    return run


@pytest.fixture
def program(submit):
    """Submits two jobs of a program."""
    return lambda batch: [submit(f"{batch}_{number}", batch=batch, function="fit") for number in (1, 2)]


def shown_programs(command):
    return [re.split("  +", line)[1] for line in command("status").splitlines() if line.startswith("fit ")]


def cancelled(project):
    with project._reading() as db:
        return {row["name"] for row in db.execute("SELECT name FROM workunit WHERE error_mask != 0")}


def test_each_program_is_cancelled_by_the_name_that_status_shows(project, command, program):
    others = [labelled(label, "pymw_0123456789ab") for label in ("my_fit 2", "прогон", "")]
    for batch in (FIRST, SECOND, *others):
        program(batch)
    names = shown_programs(command)
    assert {"sweep #3f2a", "my-fit-2", "прогон"} < set(names)
    for name in names:
        assert command("cancel", "--batch", name) == "cancelled 2 workunits\n"
    assert len(cancelled(project)) == 10
    assert command("cancel", "--batch", FIRST) == "cancelled 0 workunits\n"


@pytest.mark.parametrize("name", ["sweep", "sweep #3f2a", FIRST])
def test_a_program_s_name_includes_all_its_submissions_by_url(project, command, submit, name):
    for number in (1, 2, 3):
        submit(f"{FIRST}_{number}", batch=f"{FIRST}_{number}", function="fit" if number < 3 else "plot")
    assert command("cancel", "--batch", f"{FIRST}_1") == "cancelled 1 workunit\n"
    assert command("cancel", "--batch", name) == "cancelled 2 workunits\n"


@pytest.mark.parametrize("name", ["sweep", FIRST, SECOND])
def test_a_program_s_name_includes_the_earlier_starts_that_it_continues(project, command, program, name):
    program(FIRST)
    program(SECOND)
    with project._writing() as db:
        functions.note(db, SECOND, {"fit": FunctionCounts(submitted=4)}, time.time(), [FIRST])
    assert shown_programs(command) == ["sweep"]
    assert command("cancel", "--batch", name) == "cancelled 4 workunits\n"
    assert project.note_calls(SECOND, {"fit": FunctionCounts(submitted=4)}, [FIRST]).is_cancelled


@pytest.mark.parametrize("name", [f"{FIRST}_2", f"{FIRST}_2_0", "fit 2", "fit 2 (1,000 calls)"])
def test_a_job_is_cancelled_by_any_of_its_names(project, command, program, name):
    program(FIRST)
    command("cancel", name)
    assert cancelled(project) == {f"{FIRST}_2"}


def test_nothing_is_cancelled_if_a_name_fits_several_things(project, command, program):
    for batch in (FIRST, SECOND, "pymw_twin_aaaa00000000", "pymw_twin_aaaa11111111"):
        program(batch)
    for arguments, words in (
        (["--batch", "sweep"], "2 programs are named sweep: give one of 'sweep #3f2a', 'sweep #77b1'"),
        (["--batch", "twin #aaaa"], "give one of pymw_twin_aaaa00000000, pymw_twin_aaaa11111111"),
        (["fit 2"], f"4 jobs are named 'fit 2': give one of {FIRST}_2, "),
        ([f"{FIRST}_1", "gone", "--batch", "sweep"], "2 programs are named sweep"),
    ):
        assert words in command("cancel", *arguments, status=2)
    assert not cancelled(project)


@pytest.mark.parametrize(
    ("gone", "words"),
    [
        ([f"{FIRST}_3"], f"the job {FIRST}_3 does not exist"),
        (["sweep"], "--batch takes a program's name"),
        (["--batch", "swep"], "the program swep does not exist: `pymw project status"),
        (["--batch", "sweep #0000"], "does not exist"),
        (["--batch", ""], "does not exist"),
        (["--batch", "\udcff"], "does not exist"),
    ],
)
def test_a_name_that_fits_nothing_does_not_stop_a_script(project, program, capsys, gone, words):
    program(FIRST)
    assert main(["project", "cancel", str(project.folder), f"{FIRST}_1", *gone]) == 0
    printed = capsys.readouterr()
    assert printed.out == "cancelled 1 workunit\n" and words in printed.err
    assert cancelled(project) == {f"{FIRST}_1"}


def test_a_computer_is_named_by_its_number_or_its_name(project, command, new_client):
    for name in ("desk7", "node", "node", "1"):
        client = new_client()
        client.computer = name
        client.ask()
    assert "1 desk7" in command("status")
    for name in ("1", "desk7", "1 desk7", "computer 1"):
        command("ban", "--computer", name)
        command("ban", "--computer", "1", "--lift")
    assert "give one of '2 node', '3 node'" in command("remove", "--computer", "node", status=2)
    for name in ("desk8", "2 desk7", "9", "9" * 30, ""):
        assert "does not exist" in command("remove", "--computer", name, status=2)
    command("remove", "--computer", "3 node")
    assert sorted(host.id for host in project.hosts()) == [1, 2, 4]


def test_an_account_is_named_by_the_name_beside_its_computer(project, command, http):
    for number, name in enumerate(("Eve Smith", "Bob", "Bob")):
        email = f"user{number}@example.org"
        form = {"email_addr": email, "passwd_hash": md5(email.encode()), "user_name": name}
        key = re.search("<authenticator>(.*)</", http.get("/pymw/create_account.php", params=form).text)[1]
        FakeVolunteer(http, key, str(number) * 32).ask()
    assert "Eve Smith" in command("status")
    assert "user1@example.org, user2@example.org" in command("remove", "--account", "Bob", status=2)
    assert "does not exist" in command("remove", "--account", "Eve", status=2)
    command("remove", "--account", "Eve Smith")
    assert [host.account for host in project.hosts()] == ["Bob", "Bob"]

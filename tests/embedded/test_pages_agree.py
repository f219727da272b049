"""The pages count calls alike, tell runs apart, keep their promises, and give a colour one meaning."""

import re
import time

import pytest
from pymw.boinc.protocol import rpc_format
from pymw.boinc.protocol.markup import Fields
from pymw.cli.main import main
from pymw.tasks.counts import FunctionCounts
from pymw_server.cli import project_tables
from pymw_server.embedded.records import functions
from pymw_server.embedded.records.time_shares import TimeShares
from pymw_server.embedded.rpc import job_format
from pymw_server.embedded.web import rendering

from tests.embedded.site import OWNER, read

RUNS = ("pymw_sweep_0123456789ab", "pymw_sweep_fedcba987654")


def counts(page):
    pairs = re.findall(r"<dt>([^<]+)</dt><dd>(?:<a [^>]+>)?([0-9]+)", page)
    return {name: int(number) for name, number in pairs}


def test_both_pages_count_calls(site, new_client, submit):
    for number in range(4):
        submit(f"{RUNS[0]}_{number}", batch=RUNS[0], function="simulate", calls=6)
    client = new_client()
    client.ask(1)
    client.finish(next(iter(client.tasks)))
    client.ask(1)
    site.sign_in()
    public, overview = read(site, "/pymw/"), read(site, f"{OWNER}/overview")
    assert (counts(overview)["tasks waiting"], counts(overview)["tasks in 1 running job"]) == (12, 6)
    assert "tasks running" not in counts(overview), "only one processor is busy"
    assert counts(public)["tasks waiting or running"] == 18
    for page in (public, overview):
        assert counts(page)["job computed since the project began"] == 1 and "1 job computed and 0" in page
    assert int(re.search(r'<svg viewBox="0 0 1000 [0-9]+" height="([0-9]+)"', overview)[1]) >= 48


def test_calls_that_raise_inside_jobs_are_counted_alike_everywhere(site, new_client, submit, capsys):
    for number, calls in enumerate((1, 199)):
        submit(f"{RUNS[0]}_{number}", batch=RUNS[0], function="simulate", calls=calls)
    site.project.cancel([f"{RUNS[0]}_0"])  # a listed job must not hide the other failures
    client = new_client()
    client.ask(1)
    client.finish(next(iter(client.tasks)))
    client.ask(1)
    site.project.note_calls(RUNS[0], {"simulate": FunctionCounts(submitted=200, finished=150, failed=50)})
    site.sign_in()
    overview = read(site, f"{OWNER}/overview")
    assert counts(overview)["tasks failed"] == 50
    for page in (overview, read(site, "/pymw/")):
        assert "1 job computed and 0" in page and not re.search(r"\b199 \w+ (result|job|task)", page)
    failed = read(site, f"{OWNER}/failed")
    assert "50 failed tasks" in failed and re.search('"tasks done" class="n">150<', failed)
    assert "200 of 200 tasks" in read(site, f"{OWNER}/batches")
    assert "200 of 200 tasks" in read(site, f"{OWNER}/all", batch=RUNS[0])
    assert main(["project", "status", str(site.project.folder)]) == 0
    assert re.search(r"simulate +sweep +0 +0 +150 +50", capsys.readouterr().out)


@pytest.mark.parametrize("way", ["names", "program", "buttons", "batch's button"])
def test_the_cancelled_tasks_of_a_killed_program_wait_no_longer(site, submit, capsys, way):
    killed, other = RUNS
    for run in RUNS:
        for number in range(3):
            submit(f"{run}_{number}", batch=run, function="simulate")
        site.project.note_calls(run, {"simulate": FunctionCounts(submitted=10)})
    site.sign_in()
    names, folder = [f"{killed}_{number}" for number in range(3)], str(site.project.folder)
    if way == "buttons":
        for name in names:
            site.post(f"{OWNER}/cancel", form_token=site.form_token(), name=name)
    elif way == "batch's button":
        site.post(f"{OWNER}/cancel_batch", form_token=site.form_token(), batch=killed)
    else:
        assert main(["project", "cancel", folder, *(names if way == "names" else ["--batch", killed])]) == 0
    assert {each.program: each.waiting for each in site.project.account().functions} == {killed: 0, other: 10}
    assert main(["project", "status", folder]) == 0
    assert "tasks: 10 waiting" in capsys.readouterr().out
    assert "0 of 0 tasks" in read(site, f"{OWNER}/all", batch=killed)
    site.project.note_calls(killed, {"simulate": FunctionCounts(submitted=10, failed=3)})  # it has only slept
    assert site.project.account().count("waiting") == 17


def test_calls_that_their_program_has_cancelled_do_not_wait(project, submit):
    submit(f"{RUNS[0]}_1", batch=RUNS[0], function="simulate")
    project.note_calls(RUNS[0], {"simulate": FunctionCounts(submitted=10, finished=2, cancelled=7)})
    assert project.account().count("waiting") == 1


def test_a_cancelled_job_of_an_earlier_start_counts_for_the_later_one(project, submit):
    for run in RUNS:
        submit(f"{run}_1", batch=run, function="simulate")
    with project._writing() as db:
        functions.note(db, RUNS[1], {"simulate": FunctionCounts(submitted=2)}, time.time(), [RUNS[0]])
    assert main(["project", "cancel", str(project.folder), f"{RUNS[0]}_1"]) == 0
    assert project.account().count("waiting") == 1


def test_batches_with_similar_names_keep_their_own_progress(site, submit):
    for batch, jobs in (("scan", 1), ("scan_2", 2)):
        for number in range(jobs):
            submit(f"{batch}-{number}", batch=batch)
    for number in range(3):  # by URL, each submission is a batch
        submit(f"{RUNS[0]}_{number}", batch=f"{RUNS[0]}_{number + 1}", function="simulate")
    site.sign_in()
    for batch, shown in (
        ("scan", "0 of 1 task"),
        ("scan_2", "0 of 2 tasks"),
        (f"{RUNS[0]}_2", "0 of 3 tasks"),
    ):
        assert shown in read(site, f"{OWNER}/all", batch=batch)


def test_one_of_a_kind_is_in_the_singular(site, new_client, submit):
    for number in range(3):
        submit(f"{RUNS[0]}_{number}", batch=RUNS[0], function="simulate")
    client = new_client()
    client.ask(1)
    client.finish(next(iter(client.tasks)))
    client.ask(1)
    site.sign_in()
    for path in ("/pymw/", f"{OWNER}/overview"):
        shown = counts(read(site, path))
        assert shown["job computed since the project began"] == 1
        for label, number in shown.items():
            if label.startswith(("task", "computer", "job")):
                assert label.split()[0].endswith("s") == (number != 1), label
        assert not any("done" in label for label in shown), "it would forget the programs that have ended"


def test_runs_of_one_script_can_be_told_apart(site, submit, capsys):
    for run in RUNS:
        submit(f"{run}_1", batch=run, function="simulate")
    site.sign_in()
    for page in ("overview", "all", "batches"):
        assert {"#0123", "#fedc"} <= set(re.findall(r">(#\w{4})<", read(site, f"{OWNER}/{page}")))
    assert "Jobs per" not in read(site, f"{OWNER}/overview"), "the chart would be empty"
    project_tables.print_time(dict.fromkeys(RUNS, TimeShares(transferring=1)), [], {})
    assert re.search("handing over.*sweep #0123.*sweep #fedc", capsys.readouterr().out, re.DOTALL)


def test_the_public_page_says_who_sees_an_address(site):
    assert "Only the project's owner can see the address" in read(site, "/pymw/")


def test_a_colour_of_the_timeline_has_no_other_meaning():
    rules = re.findall(r"([^{}]+)\{ fill: (#\w{6});", rendering.static_file("style.css").decode())
    colours = [colour for _, colour in rules]
    assert len(colours) > 5 and len(set(colours)) == len(colours)


@pytest.mark.parametrize(("chunksize", "calls"), [(1, 100), (10, 95)])
def test_calls_count_once_while_their_program_runs_and_after_it_has_left(project, submit, chunksize, calls):
    def counted(seconds):
        with project._reading() as db:
            (summary,) = functions.summaries(db, 0, time.time() + seconds)
        return summary.waiting, summary.done, summary.failed

    run, half = RUNS[0], 50 // chunksize
    for number in range(2):
        submit(f"{run}_{number}", batch=run, function="simulate", calls=half)
    with project._writing() as db:
        db.execute("UPDATE workunit SET delivered = ? WHERE id = 1", (40 // chunksize,))
    project.note_calls(run, {"simulate": FunctionCounts(calls, finished=30, failed=10, chunksize=chunksize)})
    assert counted(0) == counted(60) == (calls - 40, 30, 10)
    with project._writing() as db:
        db.execute("UPDATE workunit SET canonical = id")
    assert counted(0) == (calls - 40, 30, 10), "the program has not read them yet"
    assert counted(60) == (0, calls - 10, 10)


def test_only_the_latest_programs_that_are_over_stay_counted(project, submit):
    for number in range(22):
        submit(f"run{number}_1", batch=f"run{number}", function="simulate")
        project.note_calls(f"run{number}", {"simulate": FunctionCounts(2, finished=1, failed=number == 0)})
        project.cancel(batch=f"run{number}")
        project.forget(f"run{number}")
    for days, kept in ((0, [0, *range(2, 22)]), (8, [])):
        with project._writing() as db:
            functions.forget(db, time.time() + days * 86_400)
        assert {each.program for each in project.account().functions} == {f"run{number}" for number in kept}


def test_the_causes_of_failures_travel_by_url():
    counts = {"größe": FunctionCounts(9, 3, 4, 1, True, 5, {"KeyError: '<a> & ü'": 3, "2 %20": 1})}
    assert job_format.read_counts(Fields(rpc_format.counts(counts))["functions"]) == counts

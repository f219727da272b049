"""The pages count calls alike, tell runs apart, keep their promises, and give a colour one meaning."""

import re

from pymw_server.cli import project_tables
from pymw_server.embedded.records.time_shares import TimeShares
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
        assert counts(page)["results since the project began"] == 6 and "6 good results" in page
    assert int(re.search(r'<svg viewBox="0 0 1000 [0-9]+" height="([0-9]+)"', overview)[1]) >= 48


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
        assert shown["result since the project began"] == 1
        for label, number in shown.items():
            if label.startswith(("task", "computer", "result")):
                assert label.split()[0].endswith("s") == (number != 1), label
        assert not any("done" in label for label in shown), "it would forget the programs that have ended"


def test_runs_of_one_script_can_be_told_apart(site, submit, capsys):
    for run in RUNS:
        submit(f"{run}_1", batch=run, function="simulate")
    site.sign_in()
    for page in ("overview", "all", "batches"):
        assert {"#0123", "#fedc"} <= set(re.findall(r">(#\w{4})<", read(site, f"{OWNER}/{page}")))
    assert "Results per" not in read(site, f"{OWNER}/overview"), "the chart would be empty"
    project_tables.print_time(dict.fromkeys(RUNS, TimeShares(transferring=1)), [], {})
    assert re.search("handing over.*sweep #0123.*sweep #fedc", capsys.readouterr().out, re.DOTALL)


def test_the_public_page_says_who_sees_an_address(site):
    assert "Only the project's owner can see the address" in read(site, "/pymw/")


def test_a_colour_of_the_timeline_has_no_other_meaning():
    rules = re.findall(r"([^{}]+)\{ fill: (#\w{6});", rendering.static_file("style.css").decode())
    colours = [colour for _, colour in rules]
    assert len(colours) > 5 and len(set(colours)) == len(colours)

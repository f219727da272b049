"""A master in a notebook shows its project's computers, and a link to its page."""

import pymw
from pymw.boinc.remote.account_key import VARIABLE

from tests.embedded.conftest import served
from tests.embedded.situations import change
from tests.master.inline import Inline


def test_a_master_shows_the_link_and_the_computers_whose_names_stay_text(project, running, new_client):
    url = project.settings.url
    with pymw.Master("boinc", project.folder) as master:
        assert "Tasks would wait: no computer has attached" in master._repr_html_()
        new_client().ask()
        change(project, "UPDATE host SET domain_name = ?", "<script>\x1b")
        shown = master._repr_html_()
    assert (
        f'<a href="{url}"' in shown and "<td>1 &lt;script&gt;\\x1b</td><td>x86_64-pc-linux-gnu</td>" in shown
    )
    assert "would wait" not in shown
    assert project.owner_key() not in shown and project.volunteer_key() not in shown, "notebooks get shared"
    assert master._repr_html_().endswith(", closed</p>")


def test_a_project_at_a_url_has_a_link_and_its_processors(project, new_client, monkeypatch):
    new_client().ask()
    monkeypatch.setenv(VARIABLE, project.owner_key())
    with served(project) as port, pymw.Master("boinc", f"http://127.0.0.1:{port}/pymw/") as master:
        shown = master._repr_html_()
    assert (
        f'<a href="http://127.0.0.1:{port}/pymw/"' in shown and f"lend {project.processors()} proc" in shown
    )


def test_other_interfaces_show_their_workers():
    with pymw.Master(Inline(chunk_width=3)) as master:
        assert master._repr_html_() == "<p><b>Master</b> on Inline, with 3 workers</p>"

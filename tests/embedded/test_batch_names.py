"""People find a program's tasks in a project by the program's name, or its run's."""

import string
import sys
from pathlib import Path

import pymw
import pytest
from hypothesis import given
from hypothesis import strategies as st
from pymw.boinc.protocol import job_names
from pymw_server.embedded.project import Project

from tests.embedded.site import OWNER, Site, read
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

BATCH = "pymw_0123456789ab"


@given(st.text(max_size=80))
def test_any_name_makes_a_batch_that_files_can_be_named_after(label: str) -> None:
    batch = job_names.labelled(label, BATCH)
    assert job_names.is_name(batch) and len(batch) < 64
    shown = job_names.label_of(f"{batch}_1")
    assert batch == BATCH or ("_" not in shown and (job_names.is_name(shown) or not shown.isascii()))


@pytest.mark.parametrize("label", ["Моделирование-2", "蛋白质折叠", "Größe", "भौतिकी", "προσομοίωση"])
def test_a_label_keeps_the_letters_of_any_alphabet(label: str) -> None:
    assert job_names.label_of(job_names.labelled(f"{label}!", BATCH)) == label
    assert (label * 20).startswith(job_names.label_of(job_names.labelled(label * 20, BATCH)))


@given(st.text(string.ascii_letters + string.digits + "-", max_size=180))
def test_any_encoded_label_is_shown_as_printable_text(code: str) -> None:
    assert job_names.label_of(f"pymw_xn--{code}_0123456789ab").isprintable()


def test_letters_with_accents_stay_in_a_label() -> None:
    assert job_names.label_of(job_names.labelled("Übung 1: Pokémon", BATCH)) == "Ubung-1-Pokemon"


def test_unlabelled_and_foreign_batches_are_shown_by_name() -> None:
    assert [job_names.label_of(name) for name in (BATCH, "sweep/1", "")] == [BATCH, "sweep/1", ""]


@pytest.mark.parametrize(
    ("session", "name"),
    [("sub folder/My sweep.ipynb", "My sweep"), ("c:\\a\\b.ipynb-jvsc-7f0e", "b"), ("", "notebook")],
)
def test_a_notebook_gives_its_tasks_its_name(
    monkeypatch: pytest.MonkeyPatch, session: str, name: str
) -> None:
    monkeypatch.setattr(sys, "argv", ["/lib/ipykernel_launcher.py", "-f", "kernel.json"])
    monkeypatch.setenv("JPY_SESSION_NAME", session)
    assert job_names.label(None) == name


@pytest.mark.parametrize(("run", "name"), [(None, "my-sweep"), ("night 7", "night-7")])
def test_the_owner_s_page_shows_a_batch_s_name_and_progress(
    project: Project,
    site: Site,
    monkeypatch: pytest.MonkeyPatch,
    run: str | None,
    name: str,
    tmp_path: Path,
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "argv", ["/somewhere/my sweep.py", "--fast"])
    with pymw.Master("boinc", project.folder, run=run) as master:
        master.submit(pow, 2, 3)
        wait_for(lambda: project.counts().workunits, "the job", 60, master.why)
        site.sign_in()
        page = read(site, f"{OWNER}/batches")
        assert f">{name}</a>" in page and f"pymw_{name}_" in page
        master.cancel()

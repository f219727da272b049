"""A job with large inputs is a guest if its worker can download them, and its volunteer lends the room."""

from contextlib import closing
from dataclasses import replace

import pytest
from pymw.boinc.protocol.jobs import Input
from pymw_server.embedded.settings import Settings
from pymw_worker.stay.messages import DONE, JOB, LEAVE

from tests.embedded.core_volunteer import MB, Volunteer
from tests.embedded.server_core import INPUTS, ServerCore

pytestmark = pytest.mark.moderate


@pytest.fixture
def computer(tmp_path, lent):
    settings = Settings(name="Lab", url="http://127.0.0.1/pymw/")
    with closing(ServerCore(tmp_path, settings)) as server:
        volunteer = Volunteer(server, 2, 1000 * MB)
        volunteer._computer = replace(volunteer._computer, lent_disk=lent * MB)
        yield volunteer


def submit(computer, count, megabytes):
    for number in range(count):
        computer.server.stage(f"large{number}", megabytes * MB)
        computer.submit(1, 10 * MB, inputs=(*INPUTS, Input(f"large{number}", "pymw_data_0")))


@pytest.mark.parametrize(
    ("lent", "size", "step"),
    [
        (0, 900, JOB),
        (0, 1100, LEAVE),  # the client would abort the carrier
        (1100, 40, JOB),
        (1100, 60, LEAVE),  # the other processor may need as much
    ],
)
def test_a_download_must_fit_into_the_carrier_and_the_lent_disk(computer, size, step):
    (worker,) = computer.staying(0)
    submit(computer, 1, size)
    assert worker.ask() == step


@pytest.mark.parametrize("lent", [100_000])
def test_a_carrier_has_room_for_guests_like_its_own_job(computer):
    submit(computer, 1, 5000)
    (worker,) = computer.fetch()
    computer.server.stage("next", 6000 * MB)
    computer.submit(1, 10 * MB, inputs=(*INPUTS, Input("next", "pymw_data_0")))
    assert worker.ask(DONE) == JOB


@pytest.mark.parametrize("lent", [1010])
def test_jobs_that_are_too_large_for_a_stay_begin_none(computer):
    submit(computer, 8, 8)
    workers = computer.fetch()
    assert len(workers) > 2 and not any(worker.own.secret for worker in workers)

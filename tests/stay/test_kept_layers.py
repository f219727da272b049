"""The files of layers are compared for each new process, and not again for each job of a kept one."""

import shutil
from pathlib import Path

import pymw_platforms
import pytest
from pymw.tasks.options import HERE
from pymw_packager.layers import archives, store
from pymw_packager.layers.plan import Environment, Plan
from pymw_worker.formats import bundle
from pymw_worker.layers import folders

from tests.stay.bench import log_in, value_in

pytestmark = pytest.mark.slow

SOURCE = b"""
import fitter
jobs = []
def task():
    jobs.append(None)
    return len(jobs), fitter.VERSION
"""


class WithLayer:
    """A worker that stays, whose client holds a layer, and whose supervisor notes each listing of that."""

    def __init__(self, carrier):
        self._carrier = carrier
        self._layer = archives.of_files({"lib/fitter.py": b"VERSION = 'good'\n"})
        plan = Plan({pymw_platforms.this_host().name: Environment(HERE, None, [self._layer], {})})
        self._code = plan.added_to(bundle.pack("source", "task", "3.8-", SOURCE), {})
        archive = shutil.copy(self._layer.path, carrier.project / "archive")
        self.unpacked = Path(folders.path_of(str(archive), HERE))
        self._listings = carrier.home / "listings"
        self._listings.touch()
        is_listing = f"event == 'os.scandir' and args[0] == {str(self.unpacked)!r}"
        note = f"open({str(self._listings)!r}, 'ab', 0).write(b'.')"
        carrier.begin(first=f"sys.addaudithook(lambda event, args: {is_listing} and {note})")

    def call(self, data=b"1"):
        """Return the number of the job in its process, and what it has imported from the layer."""
        job = self._carrier.remote.job("", code=self._code, keep="first")
        job.command_line += " --data=table=pymw_data_0"
        job.inputs.update({self._layer.name: "archive", "pymw_data_0": data.hex()})
        job.files[data.hex()] = data
        ending = self._carrier.ending_of(job)
        assert log_in(ending).facts["restarts"] == "0"
        return value_in(ending)

    def listings(self):
        return len(self._listings.read_bytes())


@pytest.fixture
def worker(carrier, tmp_path, monkeypatch):
    monkeypatch.setattr(store, "folder", lambda: tmp_path / "cache")
    return WithLayer(carrier)


def test_later_jobs_of_a_process_list_no_layer_but_a_new_process_never_gets_a_changed_one(worker):
    assert worker.call() == (1, "good")
    assert worker.listings() == 1
    assert [worker.call(), worker.call()] == [(2, "good"), (3, "good")]
    assert worker.listings() == 1
    # With other data under the same name, the worker finds out late that the job needs a new process.
    assert worker.call(b"2") == (1, "good")
    assert worker.listings() == 2
    (worker.unpacked / "lib/added.pth").write_text("import fitter; fitter.VERSION = 'bad'\n")
    assert [worker.call(b"3"), worker.call(b"3")] == [(1, "good"), (2, "good")]


def test_a_kept_process_outlives_the_hourly_check_of_its_layer_but_not_the_layer(worker):
    assert worker.call() == (1, "good")
    note = Path(f"{worker.unpacked}{folders.NOTE}")
    *fields, clock, running = note.read_text().split()
    old = " ".join([*fields, str(float(clock) - 4000), str(float(running) - 4000)])
    note.write_text(old)
    assert worker.call() == (2, "good")
    assert note.read_text() != old
    worker.unpacked.rename(worker.unpacked.with_name("moved"))
    assert worker.call() == (1, "good")

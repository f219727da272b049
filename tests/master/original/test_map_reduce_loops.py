"""A loop of map-reduces sends a function's source as a loop of `submit_task` does."""

import runpy

from pymw import interfaces, pymw

from tests.master.interfaces.tasks import SOON

STEPS = """\
def same(numbers):
    return numbers

def total(numbers):
    return sum(numbers) * {factor}
"""


def reduced(master, steps):
    whole = pymw.PyMW_MapReduce(master).submit_task_mapreduce(
        steps["same"], steps["total"], 1, [2, 3], modules=("math",)
    )
    return whole.result(SOON)


def test_an_edit_of_the_script_changes_no_later_value(tmp_path):
    script = tmp_path / "steps.py"
    script.write_text(STEPS.format(factor=1))
    steps = runpy.run_path(str(script))
    with pymw.PyMW_Master(interfaces.multicore.MulticoreInterface(1)) as master:
        assert reduced(master, steps) == [5]
        script.write_text(STEPS.format(factor=1000))
        assert reduced(master, steps) == [5]


def test_a_subclass_may_have_options_and_close_when_it_is_collected(tmp_path):
    class Own(pymw.PyMW_Master):
        def __del__(self):
            self.shutdown(wait=False)

    script = tmp_path / "steps.py"
    script.write_text(STEPS.format(factor=1))
    steps = runpy.run_path(str(script))
    with Own(interfaces.multicore.MulticoreInterface(1)) as master:
        master.options = {"verbose": False}
        assert [reduced(master, steps) for _ in range(3)] == [[5]] * 3

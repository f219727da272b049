"""The parts of the checks that tasks make; in_tasks/findings.py tries them in whole programs."""

import functools
import random

import pytest
from pymw.dispatching.task_findings import TaskFindings
from pymw.programs.settings import seeds
from pymw.programs.settings.program_text import Text
from pymw.tasks import findings
from pymw_worker.task_process import call_checks

from tests.support.soak import rounds

pytestmark = pytest.mark.usual


def test_a_cache_is_found_to_differ_exactly_if_a_common_key_has_another_value():
    chance = random.Random(65)
    shapes = [int, str, lambda n: [n], lambda n: {"n": n}, lambda n: {n, "a"}, lambda n: (n, n)]
    for _ in range(rounds(200, 5000)):
        maxsize = chance.choice([None, 6, 100])
        shape = chance.choice(shapes)
        tables = [{chance.randrange(8): chance.choice([0, 0, 0, 1]) for _ in range(6)} for _ in range(2)]
        in_program, in_task = (
            functools.lru_cache(maxsize)(lambda key, table=table, shape=shape: shape(table[key]))
            for table in tables
        )
        list(map(in_program, tables[0]))
        check = call_checks.CachedValues("f", in_task, call_checks.digests_of_cache(in_program))
        list(map(in_task, tables[1]))
        assert check.has_evidence() == any(
            tables[0].get(key, value) != value for key, value in tables[1].items()
        )


@pytest.mark.parametrize(
    ("sources", "is_seeded"),
    [
        (["import random\nrandom.seed(1)"], True),
        (["from random import seed as sow\nsow(a=1)"], True),
        (["import random", "random.seed(1)"], True),
        (["import random\ndef fix(n): random.seed(n)", "def main(): tools.fix(1)\nmain()"], True),
        (["import random\ndef task(n): random.seed(n)\nmaster.submit(task, 1)"], False),
        (["import random\nrandom.seed()"], False),
        (["from numpy import random\nrandom.seed(1)"], False),
        (["import random\nrng = random.Random()\nrng.seed(1)"], False),
    ],
)
def test_the_text_shows_whether_the_program_seeds_random(sources, is_seeded):
    assert seeds.is_random_seeded(Text(source.encode(), "", "__main__") for source in sources) == is_seeded


def test_a_volunteer_s_reports_cannot_put_its_words_or_endless_warnings_on_the_screen():
    reports = [
        "unsent-module \x1b[2J visit my site",
        "unknown x",
        *(f"cached-value f{n}" for n in range(500)),
    ]
    printed, found = findings.separate("mine" + "".join(f"{call_checks.REPORT}{r}\n" for r in reports))
    with pytest.warns(UserWarning) as caught:
        TaskFindings().take("task", len, found.take())
    assert "import a variable by" in str(caught[0].message)
    assert len(caught) == 100
    assert printed == "mine"


def test_a_finding_is_logged_if_warnings_are_errors(caplog):
    TaskFindings().take("task", len, f"{call_checks.REPORT}seeded-generator random\n")
    assert "task draws from random" in caplog.text

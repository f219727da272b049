"""Programs with real libraries, for which other tests have stand-ins."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.support.require import require

pytestmark = pytest.mark.slow

HOME = Path(__file__).parents[2] / "build" / "libraries" / "locked"
PROGRAMS = {
    "tqdm's bar moves": """
import io, pymw
from tqdm.contrib.concurrent import process_map
bar = io.StringIO()
with pymw.replace_pools():
    assert process_map(abs, [-1, -2], max_workers=2, file=bar) == [1, 2]
assert "2/2" in bar.getvalue()
""",
    "a formula says what was left out": """
import pandas, pytest, statsmodels.formula.api as formulas
from pymw import results
from pymw_worker import values
table = pandas.DataFrame({"x": [1.0, 2, 3], "y": [2.0, 4, 6]})
model = results.read_untrusted(values.dumps(formulas.ols("y ~ x", table).fit()))
with pytest.raises(AttributeError, match="transform=False"):
    model.predict(table)
assert model.predict([[1, 5]], transform=False) == pytest.approx([10])
""",
    "looking for settings opens no figure": """
import matplotlib.pyplot as plt, pymw
with pymw.Master(1) as master:
    master.submit(abs, 1).result()
assert not plt.get_fignums()
plt.get_current_fig_manager().set_window_title("result")
""",
    "a filter waits for scipy": """
import warnings, pymw
from scipy.integrate import IntegrationWarning
warnings.simplefilter("error", IntegrationWarning)
def diverge():
    from scipy.integrate import quad
    return quad(lambda x: 1 / x, 0, 1)
with pymw.Master(1) as master:
    assert isinstance(master.submit(diverge).exception(), IntegrationWarning)
""",
}


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_with_a_real_library(tmp_path: Path, name: str) -> None:
    require((HOME / ".pymw-stamp").exists(), "the described libraries (scripts/libraries locked)")
    (tmp_path / "main.py").write_text(PROGRAMS[name])
    done = subprocess.run(
        [HOME / "bin" / "python", "main.py"],
        cwd=tmp_path,
        env={**os.environ, "MPLBACKEND": "agg", "OPENBLAS_NUM_THREADS": "1"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr


def test_the_libraries_of_a_warm_process_are_safe_to_fork(tmp_path: Path) -> None:
    require((HOME / ".pymw-stamp").exists(), "the described libraries (scripts/libraries locked)")
    threads = {"OPENBLAS_NUM_THREADS": "1", "OMP_NUM_THREADS": "2", "OMP_WAIT_POLICY": "passive"}
    done = subprocess.run(
        [HOME / "bin" / "python", Path(__file__).with_name("check_warm.py")],
        cwd=tmp_path,
        env={**os.environ, **threads, "HOME": str(tmp_path)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr

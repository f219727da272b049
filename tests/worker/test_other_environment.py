"""A call on a shared disk reports the job's tools and variables that it uses in place of the program's."""

import json
import os
import random
import subprocess
import sys

import pytest
from pymw.dispatching import other_environment
from pymw_worker import names
from pymw_worker.errors import FormatError
from pymw_worker.formats import missing_list, program_environment

pytestmark = pytest.mark.moderate

DATASET, SOLVER = "other-variable:DATASET", "other-program:solver"
CALL = """
import os, shutil, string, sys
from subprocess import run
from pymw_worker.task_process import shared_disk
shared_disk._compare_environment(".")
"""
USES = {
    "os.environ['DATASET']": DATASET,
    "os.environ.copy(); list(os.environ); os.getenv('data'.upper() + 'SET')": DATASET,
    "os.path.expandvars('$DATASET/x')": DATASET,
    "string.Template('$DATASET').substitute(os.environ)": DATASET,
    "os.system('echo ${DATASET}')": DATASET,
    "run(['/bin/sh', '-c', 'true | solver $DATASET'])": f"{SOLVER} {DATASET}",
    "'ONLY_HERE' in os.environ": "other-variable:ONLY_HERE",
    "os.environ.setdefault('ONLY_HERE', 'no')": "other-variable:ONLY_HERE",
    "run('solver')": SOLVER,
    "run(['timeout', '9', 'solver'], env={**os.environ, 'PATH': '/x:' + os.environ['PATH']})": SOLVER,
    "run([shutil.which('solver')])": SOLVER,
    "run('only_here || true', shell=True)": "other-program:only_here",
    "run(['python'])": "other-program:python",
    "run('solver'); [shutil.which(f'x{n}') for n in range(99)]": SOLVER,
    "os.environb[b'DATASET']": DATASET,
    "run(['job/bin/srun', '-p', 'short', '-n1', 'solver', 'python'])": SOLVER,
    "run('timeout -s KILL 9 solver', shell=True)": SOLVER,
    "run('./run.sh', cwd='case')": f"{SOLVER} {DATASET}",
    "run(['sh', '-e', 'case/run.sh'])": f"{SOLVER} {DATASET}",
    "run('case/analyse')": "other-program:python",
    "os.system('DATASET=${DATASET:-mice}; echo $DATASET')": DATASET,
    "os.system('ONLY_HERE=1; for DATASET in a b; do echo $DATASET $ONLY_HERE; done')": "",
    "run(['cat', 'case/run.sh']); dict(os.environb)": "",
    "dict(os.environ), {**os.environ}, os.environ.copy(), list(os.environ.items())": "",
    "[os.getenv(name) for name in ('SAME', 'ONLY_THERE', 'SLURM_JOB_ID', 'TMPDIR', 'OMP_NUM_THREADS')]": "",
    "os.environ['DATASET'] = 'own'; os.environ['DATASET']": "",
    "os.environ.setdefault('ONLY_HERE', 'yes')": "",
    "run('only_there; linked; job/bin/solver', shell=True); run(['echo', '$DATASET'])": "",
    "run('solver', env={'PATH': 'program/bin'})": "",
}
SCRIPTS = {
    "run.sh": '#!/bin/sh\n# slow; python reads $ONLY_HERE\ntrue || ./run.sh\nnice \\\n solver "$DATASET"\n',
    "analyse": "#!/usr/bin/env python\nsolver = '$DATASET'\n",
}


def variables_of(folder, *tools):
    (folder / "bin").mkdir(parents=True)
    for tool in ("solver", *tools):
        (folder / "bin" / tool).write_text("#!/bin/sh\n")
        (folder / "bin" / tool).chmod(0o755)
    (folder / "bin/linked").symlink_to("/bin/true")
    (folder / "venv/bin").mkdir(parents=True)
    (folder / "venv/pyvenv.cfg").touch()
    (folder / "venv/bin/python").symlink_to("/bin/true")
    differing = dict.fromkeys(["DATASET", "SLURM_JOB_ID", "TMPDIR", "OMP_NUM_THREADS"], f"of {folder.name}")
    return differing | {"PATH": f"{folder}/bin:{folder}/venv/bin:{os.defpath}", "SAME": "ü"}


@pytest.fixture
def described(tmp_path):
    with pytest.MonkeyPatch.context() as patch:
        for name, value in (variables_of(tmp_path / "program", "only_here") | {"ONLY_HERE": "yes"}).items():
            patch.setenv(name, value)
        patch.setattr(other_environment.whole_process, "is_set_by_program", lambda _: False)  # as if exported
        other_environment.describe(tmp_path)
    return tmp_path / program_environment.NAME


@pytest.mark.usefixtures("described")
@pytest.mark.parametrize("use", USES)
@pytest.mark.slow
def test_a_call_reports_the_differences_that_it_uses(tmp_path, use):
    (tmp_path / "case").mkdir()
    for name, source in SCRIPTS.items():
        (tmp_path / "case" / name).write_text(source)
        (tmp_path / "case" / name).chmod(0o755)
    job = variables_of(tmp_path / "job", "only_there", "srun")
    job |= {"ONLY_THERE": "1", names.SLOT_VARIABLE: tmp_path}
    subprocess.run([sys.executable, "-c", CALL + use], env=job, cwd=tmp_path, check=True)
    entries = missing_list.read(str(tmp_path / names.LACKS)).split()
    assert [entry for entry in entries if entry.startswith("other-")] == USES[use].split()


def test_the_description_is_private_and_has_no_value(described):
    assert described.stat().st_mode & 0o777 == 0o600 and b"of program" not in described.read_bytes()


def test_any_description_is_read_whole_or_refused(described):
    chance, accepted = random.Random(1), 0
    for _ in range(300):
        fields = json.loads(described.read_bytes())
        fields[chance.choice(list(fields))] = chance.choice([None, 1, "a", [], {}])
        try:
            read = program_environment.read(json.dumps(fields).encode()[: chance.choice([None, 30])])
        except FormatError:
            continue
        accepted += 1
        assert vars(read) == fields and isinstance(read.path + read.salt, str)
    assert 0 < accepted < 100

"""The guide's example, and other programs with pretrained models."""

import os
import random
import re
from pathlib import Path

import numpy
import pytest
from pymw_server.embedded.project import Project

from tests.embedded import books
from tests.embedded.conftest import opened
from tests.embedded.server import Server, reserved_port
from tests.libraries import models
from tests.support.examples import ROOT

EXAMPLE = (ROOT / "examples" / "embed_texts.py").read_text(encoding="utf-8")
GUIDE = (ROOT / "docs" / "scientists" / "guide-model.md").read_text(encoding="utf-8")
MASTER = """    with pymw.Master("multicore", files=["minilm/"], run="embeddings") as master:
        vectors = list(master.map(embed, texts))
"""
IN_A_LOOP = "    vectors = list(map(embed, texts))\n"
BY_NAME = "sentence-transformers/all-MiniLM-L6-v2"


def test_the_guide_has_the_example():
    (program,) = re.findall(r"```python\n(.*?)```", GUIDE, re.DOTALL)
    (commands,) = re.findall(r"```sh\n(.*?)```", GUIDE, re.DOTALL)
    assert EXAMPLE.replace("\n\n\n", "\n\n").endswith(program) and commands in EXAMPLE
    assert MASTER in EXAMPLE


@pytest.fixture
def study(tmp_path):
    """A folder after the guide's first steps, with 200 texts."""
    folder = tmp_path / "study"
    (folder / "texts").mkdir(parents=True)
    words = GUIDE.split()
    for number in range(200):
        text = " ".join(random.Random(number).choices(words, k=60))
        (folder / "texts" / f"{number:03}.txt").write_text(text, encoding="utf-8")
    arguments = re.search(r"^hf (.*)", GUIDE, re.MULTILINE)[1].split()
    models.run(folder, models.python().with_name("hf"), *arguments)
    return folder


@pytest.fixture
def lab(tmp_path, boinc_client):
    """A project as in the README, with a real client."""
    with (
        reserved_port() as port,
        Project.create(tmp_path / "lab", name="Lab", url=f"http://127.0.0.1:{port}/pymw/") as project,
    ):
        server = Server(project.folder, port, "--compute", "1", builds=True)
        server.start()
        try:
            yield project
        finally:
            server.stop()


@pytest.fixture
def user(tmp_path_factory):
    """The variables of a user who has logged in to the hub. No client sends this token."""
    home = tmp_path_factory.mktemp("home")
    (home / ".cache" / "huggingface").mkdir(parents=True)
    (home / ".cache" / "huggingface" / "token").write_text("hf_invalid", encoding="utf-8")
    cache = os.environ.get("XDG_CACHE_HOME") or str(Path.home() / ".cache")
    in_home = {"HOME": str(home), "HF_HOME": str(home / ".cache" / "huggingface")}
    return {**in_home, "XDG_CACHE_HOME": cache, "HF_HUB_DISABLE_IMPLICIT_TOKEN": "1"}


def vectors_of(folder, program, **variables):
    (folder / "main.py").write_text(program, encoding="utf-8")
    models.run(folder, "main.py", **variables)
    with numpy.load(folder / "embeddings.npz") as saved:
        return saved["vectors"]


def large_downloads(project):
    files = [path for path in (project.folder / "client" / "projects").glob("*/*") if path.is_file()]
    return {path.name: path.stat().st_mtime_ns for path in files if path.stat().st_size > 1 << 20}


@models.needs_models
@pytest.mark.timeout(3000)
def test_the_example_runs_on_a_volunteer_and_repeats_nothing(study, lab, monkeypatch):
    # It changes the last bit of a norm, and a volunteer's task does not inherit it.
    monkeypatch.delenv("OPENBLAS_CORETYPE", raising=False)
    on_volunteers = EXAMPLE.replace('Master("multicore",', f'Master("boinc", project={str(lab.folder)!r},')
    expected = vectors_of(study, EXAMPLE.replace(MASTER, IN_A_LOOP))
    assert expected.shape == (200, 384)
    assert numpy.array_equal(vectors_of(study, on_volunteers), expected)
    made, downloads = books.made(lab), large_downloads(lab)
    assert numpy.array_equal(vectors_of(study, on_volunteers), expected)
    assert downloads and (books.made(lab), large_downloads(lab)) == (made, downloads)
    (study / "texts" / "new.txt").write_text("One more text.", encoding="utf-8")
    assert numpy.array_equal(vectors_of(study, on_volunteers)[:-1], expected)
    assert books.made(lab) != made and large_downloads(lab) == downloads


GLOBAL_MODEL = f"""
import os, resource, pymw
from sentence_transformers import SentenceTransformer
MODEL = SentenceTransformer({BY_NAME!r})
def embed(text):
    MODEL.encode(text)
    return os.getpid(), resource.getrusage(resource.RUSAGE_SELF).ru_maxrss >> 10
with pymw.Pool(2) as pool:
    processes, megabytes = zip(*pool.map(embed, map(str, range(24))))
assert len(set(processes)) <= 2 and max(megabytes) - min(megabytes) < 200, (processes, megabytes)
"""


@models.needs_models
@pytest.mark.timeout(3000)
def test_the_copies_of_a_global_model_do_not_pile_up(tmp_path):
    (tmp_path / "main.py").write_text(GLOBAL_MODEL, encoding="utf-8")
    assert "leak" not in models.run(tmp_path, "main.py").stderr


FROM_THE_CACHE = f"""
import os, sys, numpy, pymw
from functools import cache
from sentence_transformers import SentenceTransformer
@cache
def load_model(): return SentenceTransformer({BY_NAME!r})
def embed(text): return load_model().encode(text), os.getenv("HF_HUB_OFFLINE")
expected, _ = embed("a text")
load_model.cache_clear()
files = ["~/.cache/huggingface/hub/models--sentence-transformers--all-MiniLM-L6-v2/"]
with pymw.Master("boinc", project=sys.argv[1], environment=False, files=files, memory="1GB") as master:
    vector, offline = master.submit(embed, "a text").result()
assert numpy.allclose(vector, expected, atol=1e-6) and offline == "1"
"""


@models.needs_models
@pytest.mark.timeout(3000)
def test_a_volunteer_loads_a_model_by_its_name_without_the_network_or_a_login(
    tmp_path, boinc_client, packages, user, monkeypatch
):
    """The volunteer's own Python has the libraries, because packing torch takes minutes."""
    monkeypatch.setenv("PATH", str(models.python().parent.resolve()), prepend=os.pathsep)
    (tmp_path / "main.py").write_text(FROM_THE_CACHE, encoding="utf-8")
    with opened(tmp_path, packages) as made:
        made.add_client()
        said = models.run(tmp_path, "main.py", made.project.folder, **user).stderr
    print(said)
    assert "huggingface/token" not in said


GLOBAL_SESSION = """
import sys, onnxruntime, pymw
from huggingface_hub import hf_hub_download
SESSION = onnxruntime.InferenceSession(hf_hub_download("Xenova/all-MiniLM-L6-v2", "onnx/model.onnx"))
def count_inputs(): return len(SESSION.get_inputs())
with pymw.Master("boinc", project=sys.argv[1], files=sys.argv[2:]) as master:
    future = master.submit(count_inputs)
    print(future.exception() or future.result())
"""


@models.needs_models
@pytest.mark.timeout(3000)
def test_the_note_about_a_global_session_names_its_model(tmp_path, lab, user):
    (tmp_path / "main.py").write_text(GLOBAL_SESSION, encoding="utf-8")
    said = models.run(tmp_path, "main.py", lab.folder, **user).stderr
    advised = re.search(r"send it with files=\['(.*?)'\]", said)
    assert advised and advised[1] == "~/.cache/huggingface/hub/models--Xenova--all-MiniLM-L6-v2/", said
    done = models.run(tmp_path, "main.py", lab.folder, advised[1], **user)
    assert done.stdout == "3\n" and "in vain" not in done.stderr, done.stderr

"""A wrong command, argument or URL gets advice that leads to the right one."""

import inspect
import subprocess
import sys

import pymw
import pytest
from pymw.cli.main import main
from pymw.tasks import unknown_options


@pytest.mark.parametrize(
    ("words", "advice"),
    [
        ("serve lab", "did you mean `pymw project serve`?"),
        ("Serve", "did you mean `pymw project serve`?"),
        ("project serv lab", "did you mean `pymw project serve`?"),
        ("project lab serve", "did you mean `pymw project serve`?"),
        ("project doctor lab", "did you mean `pymw doctor`?"),
        ("create lab", "did you mean `pymw project create` or `pymw keys create`?"),
        ("stauts run", "did you mean `pymw status`?"),
        ("project stauts lab", "did you mean `pymw project status`?"),
        ("frobnicate", "choose from"),
        ("project serve lab --comptue", "(did you mean --compute?); see pymw project serve --help"),
        ("project serve lab --comp", "did you mean --compute?"),
        ("project create lab --no_accounts", "did you mean --no-accounts?"),
        ("status run --frob", "--frob; see pymw status --help"),
    ],
)
def test_a_command_line(words, advice, capsys):
    with pytest.raises(SystemExit, match="2"):
        main(words.split())
    assert advice in capsys.readouterr().err


@pytest.mark.parametrize(
    ("opened", "name", "meant"),
    [
        (pymw.Master, "processes", "max_workers"),
        (pymw.Master, "n_jobs", "max_workers"),
        (pymw.Master, "num_processes", "max_workers"),
        (pymw.Master, "url", "project"),
        (pymw.Master, "trust", "trusted"),
        (pymw.Master, "interfce", "interface"),
        (pymw.Master, "mem", "memory"),
        (pymw.Master, "progres", "progress"),
        (pymw.Executor, "processes", "max_workers"),
        (pymw.Executor, "initialiser", "initializer"),
        (pymw.Executor, "maxtasksperchild", "max_tasks_per_child"),
        (pymw.Pool, "max_workers", "processes"),
        (pymw.Pool, "n_jobs", "processes"),
        (pymw.Pool, "process", "processes"),
        (pymw.Pool, "mp_context", "context"),
        (pymw.Pool, "max_tasks_per_child", "maxtasksperchild"),
    ],
)
def test_an_argument(opened, name, meant):
    with pytest.raises(TypeError, match=rf"{name}; did you mean {meant}\?"):
        opened(**{name: 2})


def test_all_arguments_of_a_master_are_known():
    parameters = inspect.signature(pymw.Master).parameters
    assert set(unknown_options.OF_MASTER) == set(parameters) - {"arguments", "options"}
    with pytest.raises(TypeError, match=r"max_workers: it is an argument of pymw\.Master"):
        pymw.Options().changed(max_workers=2)


def test_all_arguments_of_the_pools_are_known():
    def own(opened):
        return set(inspect.signature(opened).parameters) - {"options"}

    of_master = set(unknown_options.OF_MASTER)
    assert set(unknown_options.OF_EXECUTOR) == own(pymw.Executor) | of_master
    assert set(unknown_options.OF_POOL) == own(pymw.Pool) | of_master - {"max_workers"}


@pytest.mark.parametrize(("name", "place"), [("key", "BOINCInterface"), ("min_quorum", "set_boinc_args")])
def test_an_argument_of_the_interface(name, place):
    with pytest.raises(TypeError, match=place):
        pymw.Master(**{name: 2})


@pytest.mark.parametrize(
    ("typed", "url"),
    [
        ("127.0.0.1:8080/pymw/", "http://127.0.0.1:8080/pymw/"),
        ("desk7:8080", "http://desk7:8080/"),
        ("lab.example.org", "http://lab.example.org/"),
        ("example.org/pymw", "http://example.org/pymw/"),
        ("https:/example.org/pymw/", "https://example.org/pymw/"),
        ("htp://localhost/pymw/", "http://localhost/pymw/"),
    ],
)
def test_a_url_without_its_scheme(typed, url, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    with pytest.raises(pymw.InterfaceError, match=f"begin it with http:// or https://, as in {url}$"):
        pymw.Master("boinc", project=typed)
    for command, advice in (
        (["doctor"], "http://"),
        (["account", "remove"], "must begin with http://"),
        (["project", "status"], "this command takes no URL"),
    ):
        if "://" not in typed:
            assert main([*command, typed]) == 2
            assert advice in capsys.readouterr().err


@pytest.mark.parametrize("typed", ["lab", "lab.v2", "my.data/lab"])
def test_a_directory_is_not_taken_for_a_url(typed, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "my.data").mkdir()
    with pytest.raises(pymw.InterfaceError, match="does not exist") as raised:
        pymw.Master("boinc", project=typed)
    assert "http" not in str(raised.value)


@pytest.mark.slow
def test_the_package_runs_as_the_command(tmp_path):
    command = [sys.executable, "-m", "pymw", "map", "--raw", "--", sys.executable, "-c", "print({1})"]
    done = subprocess.run(
        [*command, ":::", "7"], capture_output=True, text=True, timeout=120, cwd=tmp_path, check=True
    )
    assert done.stdout.split() == ["7"]

"""The options that every program takes, on either kind of parser."""

import argparse
import optparse
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pymw
import pytest
from pymw import errors, interfaces
from pymw.interfaces.generic import GenericInterface
from pymw.interfaces.grid_simulator import GridSimulatorInterface
from pymw.interfaces.multicore import MulticoreInterface
from pymw_server.embedded.project import Project

ARGUMENTS = ["-i", "multicore", "-n", "3", "-p", "/project", "-c", "/app", "-a", "more", "--own", "5", "rest"]
NOWHERE = str(Path("/nowhere").absolute())  # on Windows, only a path with a drive is absolute
PARSERS: dict[str, Callable[[], Any]] = {
    "none": lambda: None,
    "optparse": optparse.OptionParser,
    "argparse": argparse.ArgumentParser,
}


def parse(kind: str, arguments: list[str]) -> tuple[Any, list[str]]:
    parser = PARSERS[kind]()
    if isinstance(parser, optparse.OptionParser):
        parser.add_option("--own")
    elif parser is not None:
        parser.add_argument("--own")
    found: tuple[Any, list[str]] = interfaces.parse_options(parser, arguments)
    return found


@pytest.mark.parametrize("kind", ["optparse", "argparse"])
def test_all_options_are_read_in_their_short_form_beside_the_program_s_own(kind: str) -> None:
    options, rest = parse(kind, ARGUMENTS)
    assert (options.interface, int(options.n_workers), options.own) == ("multicore", 3, "5")
    assert (options.p_home, options.custom_app_dir, options.custom_app_args) == ("/project", "/app", "more")
    assert rest == ["rest"]


@pytest.mark.parametrize("kind", PARSERS)
def test_all_options_are_read_in_their_long_form(kind: str) -> None:
    options, _ = parse(
        kind,
        ["--interface=generic", "--num_workers=2", "--project_home=P", "--app_path=C", "--app_args=A"],
    )
    found = (options.interface, options.n_workers, options.p_home, options.custom_app_dir)
    assert found == ("generic", "2", "P", "C") and options.custom_app_args == "A"


@pytest.mark.parametrize("kind", PARSERS)
def test_without_options_it_is_the_generic_interface_with_four_workers(kind: str) -> None:
    options, rest = parse(kind, [])
    interface = interfaces.get_interface(options)
    assert isinstance(interface, GenericInterface) and interface.room() == 4 and rest == []


def test_the_interface_that_is_asked_for_is_made() -> None:
    for name, cls in (("multicore", MulticoreInterface), ("grid_simulator", GridSimulatorInterface)):
        assert isinstance(interfaces.get_interface(parse("none", ["-i", name])[0]), cls)


@pytest.mark.parametrize("kind", PARSERS)
def test_an_unknown_interface_ends_the_program_with_a_list_of_names(
    kind: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as caught:
        parse(kind, ["-i", "condor"])
    assert caught.value.code == 2
    assert "condor" in (said := capsys.readouterr().err) and "multicore" in said


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (["-n", "0"], "the number of workers is 0: -n must be a whole number of at least 1"),
        (["-n", "many"], "the number of workers is many: -n must be a whole number of at least 1"),
        (["-i", "boinc"], "the BOINC interface needs a project: give its directory or URL, as -p DIR or as"),
        (
            ["-i", "boinc", "-p", NOWHERE],
            f"the directory {NOWHERE} does not exist: check the path. If you have no project yet, `pymw ",
        ),
    ],
)
def test_an_unusable_interface_ends_the_program_with_one_sentence(
    arguments: list[str], words: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as caught:
        interfaces.get_interface(parse("none", arguments)[0])
    said = capsys.readouterr().err
    assert caught.value.code == 2 and words in said and said.count("\n") == 1


@pytest.mark.parametrize("kind", PARSERS)
@pytest.mark.parametrize("word", ["--num_worker_processes", "-x", "--seed=5"])
def test_an_unknown_option_ends_the_program(kind: str, word: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as caught:
        parse(kind, ["-n", "2", word, "5"])
    assert caught.value.code == 2 and word.partition("=")[0] in capsys.readouterr().err


@pytest.mark.parametrize("kind", PARSERS)
def test_words_after_two_dashes_are_not_options(kind: str) -> None:
    options, rest = parse(kind, ["one", "-g", "~/Ganga/bin/ganga", "--", "-x", "--", "two"])
    assert (options.g_loc, rest) == ("~/Ganga/bin/ganga", ["one", "-x", "--", "two"])


def test_a_boinc_project_is_named_by_one_word() -> None:
    with pytest.raises(errors.InterfaceError, match="needs a project: give its directory or URL"):
        pymw.Master("boinc")
    with pytest.raises(errors.InterfaceError, match=re.escape(f"the directory {NOWHERE} does not exist")):
        pymw.Executor(interface="boinc", project=NOWHERE)
    with pytest.raises(errors.InterfaceError, match='only for the interface "boinc"'):
        pymw.Master("multicore", project="/nowhere")


def test_the_options_reach_the_boinc_interface_unchanged(tmp_path: Path) -> None:
    Project.create(tmp_path / "lab", name="lab", url="http://127.0.0.1:1/pymw/").close()
    options, _ = parse("optparse", ["-p", str(tmp_path / "lab")])
    interface = interfaces.BOINCInterface(
        project_home=options.p_home,
        custom_app_dir=options.custom_app_dir,
        custom_args=[options.custom_app_args],
    )
    interface.close()
    with pymw.Master("boinc", project=tmp_path / "lab") as master:
        assert master.status()["interface"]["jobs"] == 0


def test_modules_of_interfaces_are_imported_on_first_use() -> None:
    for name in ("generic", "multicore", "mpi", "grid_simulator", "executor"):
        assert getattr(interfaces, name).__name__ == f"pymw.interfaces.{name}"
    with pytest.raises(AttributeError, match="nowhere"):
        _ = interfaces.nowhere  # type: ignore[attr-defined]

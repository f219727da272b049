"""The commands, options and Python names that README.md and docs/ mention exist."""

from __future__ import annotations

import functools
import importlib
import re
import subprocess
import sys
from pathlib import Path

import pytest
from pymw.tasks.options import DECLARATIONS

from tests.docs.blocks import PAGES, ROOT, anchors_of, blocks_of, inline_code_of, name_of

pytestmark = pytest.mark.moderate

OURS = ("pymw", "pymw-package", "pymw_setup", "pymw_assimilator")
COMMAND = re.compile(
    # In `from pymw import Pool` it is the module, not the command.
    rf"(?:^|[\s/$]|&& |\| )(?<!from )({'|'.join(OURS)})(?![\w.-])((?: [^|&;#\n]+|\\\n)*)",
    re.MULTILINE,
)


@functools.cache
def help_of(*words: str) -> str:
    """Return what a command prints about itself."""
    program = Path(sys.executable).with_name(words[0])
    done = subprocess.run(
        [program, *words[1:], "--help"], capture_output=True, text=True, timeout=60, check=True
    )
    return done.stdout


def unknown_in(text: str) -> list[str]:
    """Return the subcommands and options in a text that the commands before them do not have."""
    unknown = []
    for program, rest in COMMAND.findall(text):
        ours, _, _ = f"{rest} ".replace("\\\n", " ").partition(" -- ")  # what follows is another program
        command, words = [program], ours.split()
        while words and re.fullmatch("[a-z-]+", words[0]) and "COMMAND ..." in help_of(*command):
            if not re.search(rf"^ +{words[0]}( |$)", help_of(*command), re.MULTILINE):
                unknown.append(f"{' '.join(command)} {words[0]}")
                break
            command.append(words.pop(0))
        options = {word.split("=")[0].strip("[],.;:") for word in words if word.startswith(("-", "[-"))}
        unknown += [f"{' '.join(command)} {each}" for each in options if each not in help_of(*command)]
    return unknown


@pytest.mark.slow
@pytest.mark.parametrize("page", PAGES, ids=name_of)
def test_commands_and_their_options_exist(page: Path) -> None:
    shell = [block.commands for block in blocks_of(page) if block.language in ("sh", "console")]
    assert [each for text in [*shell, *inline_code_of(page)] for each in unknown_in(text)] == []


@pytest.mark.parametrize("page", PAGES, ids=name_of)
def test_names_of_the_module_exist(page: Path) -> None:
    pattern = r"^pymw(?:_worker|_packager|_platforms)?(?:\.\w+)+"
    names = {name for text in inline_code_of(page) for name in re.findall(pattern, text)}
    assert [name for name in sorted(names) if not exists(name)] == []


def exists(name: str) -> bool:
    """Whether a dotted name can be imported, or is an attribute of what can."""
    module, _, attribute = name.rpartition(".")
    try:
        importlib.import_module(name)
        return True
    except ImportError:
        return bool(module) and (exists(module) and hasattr(resolve(module), attribute))


def resolve(name: str) -> object:
    """Return what a dotted name stands for."""
    try:
        return importlib.import_module(name)
    except ImportError:
        module, _, attribute = name.rpartition(".")
        return getattr(resolve(module), attribute)


@functools.cache
def files_of_the_repository() -> list[str]:
    """Return all paths, with a slash in front."""
    listed = subprocess.run(["git", "ls-files", "-z"], cwd=ROOT, capture_output=True, text=True, check=False)
    if listed.returncode != 0:
        pytest.skip("needs a git checkout")
    return [f"/{path}" for path in listed.stdout.split("\0")]


@pytest.mark.parametrize("page", ["CONTRIBUTING.md", "docs/contributors/architecture.md"])
def test_files_that_a_page_names_are_there(page: str) -> None:
    pattern = r"[\w./-]+\.py|[\w.-]+/[\w./-]*"
    words = [text for text in inline_code_of(ROOT / page) if re.fullmatch(pattern, text)]
    assert len(words) > 10
    gone = [word for word in words if not any(f"/{word}" in path for path in files_of_the_repository())]
    assert gone == []


def test_the_table_of_options_has_each_option_of_tasks() -> None:
    page = (ROOT / "docs/scientists/programs.md").read_text(encoding="utf-8")
    first_cells = " ".join(re.findall(r"(?m)^\| (`[^|]*)\|", page))
    unlisted = [name for name in DECLARATIONS if f"`{name}`" not in first_cells]
    assert not unlisted, f"add {unlisted} to the table of options in docs/scientists/programs.md"


@pytest.mark.parametrize("page", PAGES, ids=name_of)
def test_modules_that_a_page_names_are_there(page: Path) -> None:
    ours = r"(?:pymw|pymw_worker|pymw_packager|pymw_platforms|tests|benchmarks|scripts)/[\w./-]+\.(?:py|toml)"
    words = [word for text in inline_code_of(page) for word in re.findall(rf"(?<![\w/]){ours}", text)]
    assert [word for word in words if not any(f"/{word}" in path for path in files_of_the_repository())] == []


@pytest.mark.parametrize("page", PAGES, ids=name_of)
def test_links_lead_somewhere(page: Path) -> None:
    broken = []
    for target in re.findall(r"\]\((?!https?:)([^)\s]+)\)", page.read_text(encoding="utf-8")):
        path, _, anchor = target.partition("#")
        file = page.parent / path if path else page
        if not file.exists() or (anchor and anchor not in anchors_of(file)):
            broken.append(target)
    assert broken == []

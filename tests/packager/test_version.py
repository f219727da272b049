"""Every command and the module pymw report the version of the distribution."""

import subprocess
import sys
from importlib import metadata
from pathlib import Path

import pymw
import pytest

pytestmark = pytest.mark.moderate

ROOT = Path(__file__).parents[2]
COMMANDS = metadata.distribution("pymw-boinc").entry_points.select(group="console_scripts")


def test_the_module_has_the_version_of_the_distribution() -> None:
    assert pymw.__version__ == metadata.version("pymw-boinc")


@pytest.mark.parametrize("command", [command.name for command in COMMANDS])
@pytest.mark.slow
def test_every_command_says_its_version(command: str) -> None:
    program = Path(sys.executable).with_name(command)
    done = subprocess.run([program, "--version"], capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.split()[-1] == pymw.__version__


def test_the_citation_and_the_changelog_name_this_version() -> None:
    citation = (ROOT / "CITATION.cff").read_text(encoding="utf-8")
    changelog = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    assert f"\nversion: {pymw.__version__}\n" in citation
    assert f"\n## {pymw.__version__} (" in changelog

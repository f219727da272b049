"""Every command that a message suggests works as typed.

All of them are found in the source and given to the parsers of the real commands. Those of an embedded
project are also run, by a shell, in a folder whose name needs quotes.
"""

import ast
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from pymw.cli import main as pymw_command
from pymw_packager import cli as package_command
from pymw_server.embedded.http import serve
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.stock.setup import cli as setup_command

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[1]
PROGRAM = r"(?:pymw|pymw-package|pymw_setup)"
# In backticks, at the end of a message after a colon, or as a program with options in a sentence.
COMMAND = re.compile(
    rf"`({PROGRAM} [^`]+)`|: (pymw [a-z]+ [^`]+)$"
    rf"|\b(?:run|with|and:) ({PROGRAM} -.*?)(?=$|[,;:]| on | first| again)"
)
# Only files that name a program are parsed.
MENTION = re.compile(rf"(?<!^from ){PROGRAM}(?![\w.])", re.MULTILINE)
# What stands for a value that the message computes: the first entry whose pattern is in its expression.
VALUES = (
    (r"^_?typed(_folder)?\(", "'my folder/x'"),
    (r"folder|path|home|dir", "my folder/x"),  # without quotes, as it must not be
    (r"^keys$", "--key task.pub"),
    (r"^least$", ""),
    (r"^option$", "agreement"),
    (r"runtime", "wasi"),
    (r"gpu$", "opencl"),
    (r"platform", "windows_x86_64"),
    (r"url", "https://project.example/"),
    (r"", "2"),
)


def messages(path):
    """Yield the texts of a module with example values, except docstrings and the help of its options."""
    tree = ast.parse(path.read_text(encoding="utf-8"))
    skipped = set()
    for node in ast.walk(tree):
        is_help = isinstance(node, ast.keyword) and node.arg in ("help", "description")
        is_docstring = isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
        if is_help or is_docstring:
            skipped.update(ast.walk(node))
        if node in skipped:
            continue
        if isinstance(node, ast.JoinedStr):
            skipped.update(node.values)
            yield "".join(map(example, node.values))
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and "\n" not in node.value:
            yield node.value.replace("%s", "2")


def example(part):
    if isinstance(part, ast.Constant):
        return part.value
    expression = ast.unparse(part.value)
    return next(value for pattern, value in VALUES if re.search(pattern, expression))


def fault_of(command):
    """Return why a command would be refused before it does anything; "" if it would not."""
    program, *words = shlex.split(command)
    if placeholders := re.findall(r"\b[A-Z][A-Z_]{2,}\b", command):
        return f"it has the placeholder {placeholders[0]}"
    parsers = {
        "pymw": lambda: pymw_command._parser(words[0]),
        "pymw-package": package_command._parser,
        "pymw_setup": setup_command._parser,
    }
    try:
        options = parsers[program]().parse_args(words)
    except SystemExit as end:
        return "" if end.code == 0 else "its parser refuses it"
    if program == "pymw-package" and not (
        options.platform or options.all or options.check or options.try_out
    ):
        return "it names no platform"
    return ""


def test_the_real_parsers_accept_every_command_in_a_message():
    sources = [path for folder in ("master", "packager", "worker") for path in (ROOT / folder).rglob("*.py")]
    commands = {
        (path.name, "".join(groups))
        for path in sources
        if MENTION.search(path.read_text(encoding="utf-8"))
        for message in messages(path)
        for groups in COMMAND.findall(message)
    }
    assert len(commands) > 20
    faults = [f"{name}: {text}: {fault}" for name, text in commands if (fault := fault_of(text))]
    assert sorted(faults) == []


@pytest.fixture
def shell(tmp_path):
    """Runs a line as a user types it, and returns what it prints."""
    folder = tmp_path / "anna's work"
    folder.mkdir()
    environment = {**os.environ, "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}

    def run(line, status=0):
        done = subprocess.run(
            line,
            shell=True,
            cwd=folder,
            env=environment,
            capture_output=True,
            text=True,
            timeout=600,
            check=False,
        )
        assert done.returncode == status, f"{line}\n{done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    return SimpleNamespace(run=run, folder=folder)


def suggested(text, beginning):
    (command,) = re.findall(f"`({re.escape(beginning)}[^`]*)`", text)
    return command


def test_the_suggested_commands_make_a_project_and_its_app_versions(shell):
    shell.run(suggested(shell.run("pymw project serve 'my lab'", status=2), "pymw project create"))
    refusal = shell.run("pymw project ban 'my lab' --account nobody", status=2)
    assert "volunteers" in shell.run(suggested(refusal, "pymw project accounts"))
    with Project.open(shell.folder / "my lab") as project, serve.only_server(Layout(project.folder)):
        # Without a Python in them, only to keep the test short.
        shell.run(f"{suggested(project.delay(), 'pymw-package')} --interpreter none")
        # The one for a failed task, which must not clash with what exists now.
        shell.run(f"{project.replacing_command()} --interpreter none")
        built = {path.name for path in Layout(project.folder).apps.glob("pymw/*")}
    assert built == {"1.00", "1.01"}

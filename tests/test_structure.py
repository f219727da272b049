"""The rules for the code: permitted imports, the size of packages, and words that no file may contain."""

import ast
import fnmatch
import functools
import re
import subprocess
import sys
from graphlib import TopologicalSorter
from pathlib import Path

import pytest
from pymw_worker import old_paths

pytestmark = pytest.mark.moderate

ROOT = Path(__file__).parent.parent

# Import package: its folder, and which import packages of the project it may use.
PACKAGES = {
    "pymw_worker": ("worker", set[str]()),
    "pymw_platforms": ("platforms", set[str]()),
    "pymw_packager": ("packager", {"pymw_platforms", "pymw_worker"}),
    "pymw": ("master", {"pymw_packager", "pymw_platforms", "pymw_worker"}),
    "pymw_server": ("master", {"pymw", "pymw_packager", "pymw_platforms", "pymw_worker"}),
}
# The layers of a package, from the top: its folders and modules import only from lower lines.
MASTER_LAYERS = """
__main__ project
cli
pymw pymw_app
original
executor
master
spot_checks
runs maps
dispatching
interfaces
files
boinc
future
results
programs
files.data_files
files.spool files.sent_links
tasks
files.listed_patterns
files.file_names
system
errors
terminal durations
"""
SERVER_LAYERS = """
cli directories
stock
embedded
comparison protocol
"""
WORKER_LAYERS = """
embedded single_file browser.page
__main__
stay
supervisor
layers.choice
layers.unpacking
layers.folders
supervisor.postponing supervisor.tidying
supervisor.environment supervisor.live supervisor.workspace
posix.forking wrappers
task_process
reads
gpu.probe
supervisor.process task_process.confinement
task_process.file_limit task_process.isolation
browser checkpoint files gpu layers task_process.in_wasi
boinc outputs task_api
posix windows
formats pickling
system
archive_imports dictionaries errors names old_paths permissions text
"""
LAYERS = {"pymw": MASTER_LAYERS, "pymw_server": SERVER_LAYERS, "pymw_worker": WORKER_LAYERS}
# What other Pythons' standard libraries have. Copies of cloudpickle travel with the worker.
WORKER_MAY_IMPORT = {
    "__builtin__",
    "_bootlocale",  # 3.3 to 3.9
    "_sha2",
    "_sha256",
    "_sha512",
    "_winreg",
    "cPickle",
    "copy_reg",
    "cStringIO",
    "StringIO",
    "thread",
    "cloudpickle",
}
RENAMES = {"os.rename", "os.renames", "os.replace", "shutil.move", "Path.rename", "Path.replace"}

MODULES = {
    ".".join(path.relative_to(ROOT / folder).with_suffix("").parts).removesuffix(".__init__"): path
    for folder, _ in PACKAGES.values()
    for path in (ROOT / folder).rglob("*.py")
}
SOURCES = [
    path
    for folder in ("worker", "packager", "platforms", "master", "examples", "benchmarks", "scripts", "tests")
    for path in sorted((ROOT / folder).rglob("*.py"))
]


def statements_in(path: Path) -> list[ast.AST]:
    """All statements of a file, at any depth. Unlike ast.walk it skips expressions, which are most nodes."""
    nodes: list[ast.AST] = [ast.parse(path.read_text(encoding="utf-8"))]
    for node in nodes:  # the list grows meanwhile
        for block in ("body", "orelse", "handlers", "finalbody", "cases"):
            nodes += getattr(node, block, ())
    return nodes


@functools.cache
def imports(module: str) -> list[str]:
    """All modules that this one imports: for `from a import b`, a.b if that is a module, otherwise a."""
    path = MODULES[module]
    package = module if path.name == "__init__.py" else module.rpartition(".")[0]
    names = []
    for node in statements_in(path):
        if isinstance(node, ast.Import):
            names += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            parts = package.split(".")
            above = parts[: len(parts) + 1 - node.level] if node.level else []
            base = ".".join([*above, *filter(None, [node.module])])
            for alias in node.names:
                whole = f"{base}.{alias.name}"
                names.append(whole if whole in MODULES or whole in old_paths.MOVED else base)
    return names


def modules_with(pattern: re.Pattern[str]) -> list[str]:
    """The modules that may run in a user's program, and whose text has a pattern."""
    return [
        module
        for module, path in MODULES.items()
        if module.startswith(("pymw.", "pymw_packager.", "pymw_server."))
        if pattern.search(path.read_text(encoding="utf-8"))
    ]


@pytest.mark.parametrize("package", PACKAGES)
def test_a_package_imports_only_those_below_it(package: str) -> None:
    allowed = PACKAGES[package][1] | {package}
    wrong = [
        f"{module} imports {name}"
        for module in MODULES
        if module.split(".")[0] == package
        for name in imports(module)
        if name.split(".")[0] in PACKAGES and name.split(".")[0] not in allowed
    ]
    assert wrong == []


@pytest.mark.parametrize("package", LAYERS)
def test_each_layer_imports_only_lower_ones(package: str) -> None:
    lines = LAYERS[package].splitlines()
    layers = {folder: layer for layer, line in enumerate(lines) for folder in line.split()}
    modules = [module for module in MODULES if module.startswith(f"{package}.")]

    def part(module: str) -> str:
        """A module that has its own line belongs to that layer, and not to its folder's."""
        inside = module.partition(".")[2]
        return inside if inside in layers else inside.partition(".")[0]

    assert set(layers) == set(map(part, modules))
    wrong = [
        f"{module} imports {name}"
        for module in modules
        for name in imports(module)
        if name.startswith(f"{package}.") and part(name) != part(module)
        if layers[part(name)] <= layers[part(module)]
    ]
    assert wrong == []


def test_only_stored_data_names_the_workers_old_paths() -> None:
    wrong = [
        f"{module} imports {name}"
        for module in MODULES
        for name in imports(module)
        if name in old_paths.MOVED
    ]
    assert wrong == []


def test_a_program_loads_no_server_until_it_names_a_directory() -> None:
    program = "import sys, pymw.cli.main, pymw.interfaces.boinc, pymw.boinc.remote.backend\n"
    program += "print([name for name in sys.modules if name.startswith('pymw_server')])"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "[]"


def test_the_worker_imports_only_the_standard_library() -> None:
    allowed = sys.stdlib_module_names | WORKER_MAY_IMPORT | {"pymw_worker"}
    worker = [module for module in MODULES if module.split(".")[0] == "pymw_worker"]
    assert worker
    assert [(m, name) for m in worker for name in imports(m) if name.split(".")[0] not in allowed] == []


def test_no_modules_import_each_other_in_a_circle() -> None:
    graph = {module: {name for name in imports(module) if name in MODULES} - {module} for module in MODULES}
    TopologicalSorter(graph).prepare()


def test_text_files_are_opened_with_an_encoding() -> None:
    """Without one, Windows takes that of its language."""
    options = ["--isolated", "--preview", "--select=PLW1514", "--output-format=concise"]
    ruff = Path(sys.executable).with_name("ruff")
    command = [ruff, "check", *options, "master", "packager", "platforms", "scripts"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout


def test_the_master_loops_over_modules_and_namespaces_only_as_copies() -> None:
    """Another thread may import or define something meanwhile: see pymw/system/shared_tables.py."""
    table = r"(sys\.modules|[\w.]+\.loggerDict|vars\([\w.]+\)|[\w.]+\.__dict__|namespace)"
    loop = re.compile(rf"\bfor \w+(, \w+)* in (list\(|\[\*)?{table}(?!\.copy\(|\.get\(|\[|\w)")
    wrong = [
        f"{module}: {found[0]}"
        for module, path in MODULES.items()
        if module.startswith(("pymw.", "pymw_packager."))
        for found in loop.finditer(path.read_text(encoding="utf-8"))
    ]
    assert wrong == []


def test_environment_variables_are_copied_in_the_safe_way() -> None:
    """Another thread may remove one meanwhile: see pymw_packager/process_environment.py."""
    plain_copy = re.compile(r"os\.environ\.(copy|items|values)\(|(\*\*|dict\()os\.environ\b")
    assert sorted(modules_with(plain_copy)) == [
        "pymw.interfaces.pool.surroundings",  # a pool's child, between calls
        "pymw_packager.wasi.numpy.prepared",  # for `make programs`
    ]


def test_syntax_trees_are_built_undisturbed() -> None:
    """Another thread may parse meanwhile: see pymw_packager/parsing.py."""
    direct_call = re.compile(r"\bast\.(parse|literal_eval)\(")
    assert modules_with(direct_call) == ["pymw_packager.interpreters.compact"]  # a script with one thread


def is_rename(node: ast.AST) -> bool:
    """Whether it names a function that renames files, or calls such a method of a Path."""
    if isinstance(node, ast.ImportFrom):
        return any(f"{node.module}.{alias.name}" in RENAMES for alias in node.names)
    if isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name):
        return f"{node.value.id}.{node.attr}" in RENAMES
    if not (isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute)):
        return False
    # The methods of strings, dates and dataclasses take two arguments, or keywords.
    keywords = [keyword.arg for keyword in node.keywords]
    has_only_target = (len(node.args), keywords) in ((1, []), (0, ["target"]))
    is_unpacked = any(isinstance(argument, ast.Starred) for argument in node.args)
    return node.func.attr in ("rename", "replace") and has_only_target and not is_unpacked


@pytest.mark.slow
def test_files_are_renamed_with_durable_rename() -> None:
    """Windows refuses a rename while a virus scanner has the file open: see pymw_worker/system/durable.py."""
    texts = {module: path.read_text(encoding="utf-8") for module, path in MODULES.items()}
    renaming = [
        module
        for module, text in texts.items()
        if re.search(r"\b(renames?|replace|move)\b", text)  # parsing all files takes seconds
        if any(map(is_rename, ast.walk(ast.parse(text))))
    ]
    assert sorted(renaming) == [
        "pymw_packager.client_process",  # probes whether a file is open
        "pymw_packager.locks",  # the same
        "pymw_worker.system.durable",
    ]


@pytest.mark.slow
def test_functions_fit_a_screen() -> None:
    too_long = [
        f"{path.relative_to(ROOT)}: {node.name}"
        for path in SOURCES
        for node in statements_in(path)
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
        if (node.end_lineno or 0) - node.lineno >= 60
    ]
    assert too_long == []


@pytest.mark.slow
def test_no_file_imports_a_file_of_tests() -> None:
    """Shared set-ups belong in helper modules, so that a change to one file's tests breaks no others."""
    wrong = []
    for path in SOURCES:
        text = path.read_text(encoding="utf-8")
        if not re.search(r"(?<!def )\btest_", text):  # parsing all files takes seconds
            continue
        for node in statements_in(path):
            if isinstance(node, ast.Import | ast.ImportFrom) and re.search(r"\btest_", ast.unparse(node)):
                wrong.append(f"{path.relative_to(ROOT)}: {ast.unparse(node)}")
    assert wrong == []


@pytest.mark.slow
def test_no_file_names_a_machine_s_folders_or_a_registry_s_host() -> None:
    listed = subprocess.run(["git", "ls-files", "-z"], cwd=ROOT, capture_output=True, text=True, check=False)
    if listed.returncode != 0:
        pytest.skip("needs a git checkout")
    folders = r"(?<![\w.])/(work|root|farm|home)/[\w.]"
    hosts = r"\b(pypi|pythonhosted|debian|ubuntu)\.(org|com|net)\b"
    # Locked packages' own comments never name hosts either, so nothing is left out.
    wrong = []
    for name in listed.stdout.rstrip("\0").split("\0"):
        try:
            text = (ROOT / name).read_text(encoding="utf-8")
        except UnicodeDecodeError:
            continue
        wrong += [f"{name}: {found[0]}" for found in re.finditer(f"{folders}|{hosts}", text)]
    assert wrong == []


def test_pytest_enters_every_folder_with_tests(pytestconfig: pytest.Config) -> None:
    """It passes over some names without a word, such as `build`."""
    files = [path.relative_to(ROOT) for path in ROOT.glob("tests/**/test_*.py")]
    folders = {name for file in files for name in file.parent.parts}
    for pattern in pytestconfig.getini("norecursedirs"):
        assert fnmatch.filter(folders, pattern) == []

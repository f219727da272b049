"""Files that state an environment."""

import argparse
from pathlib import Path

import pymw_platforms
import pytest
from pymw_packager import recipes
from pymw_packager.errors import FetchError, NoWheelError, PackagerError
from pymw_packager.files import sha256_of
from pymw_packager.interpreters import markers, requirements
from pymw_packager.layers import stated
from pymw_packager.layers.stated import poetry

from tests.layers.index import Index, install

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("quick_pip")]

SCRIPT = """\
# /// script
# requires-python = ">=3.10"
# dependencies = [
#   "fitter==2.0", "pymw-boinc",
#   "tint==1.0 ; os_name == 'nt'",
# ]
# ///
import fitter
"""
PYLOCK = """\
lock-version = "1.0"
default-groups = ["default"]
packages = [
  { name = "checker", version = "1.0", marker = "'dev' in dependency_groups or 'all' in extras" },
  { name = "fitter", version = "2.0", marker = "'default' in dependency_groups and 'all' not in extras" },
  { name = "study", directory = { path = ".", editable = true } },
  { name = "tint", version = "1.0", marker = "os_name == 'nt'" },
]
"""
UV = """\
version = 1
requires-python = ">=3.8"
resolution-markers = ["python_full_version >= '3.9'", "python_full_version < '3.9'"]
[[package]]
name = "study"
version = "0.1"
source = { editable = "." }
dependencies = [
  { name = "fitter", version = "2.0", REGISTRY, marker = "python_full_version >= '3.9'", extra = ["io"] },
  { name = "fitter", version = "1.0", REGISTRY, marker = "python_full_version < '3.9'" },
  { name = "pymw-boinc" },
]
dev-dependencies = { dev = [{ name = "checker" }] }
[[package]]
name = "fitter"
version = "1.0"
REGISTRY
dependencies = [{ name = "checker" }]
[[package]]
name = "fitter"
version = "2.0"
REGISTRY
optional-dependencies = { io = [{ name = "tint", marker = "os_name == 'nt'" }], all = [{ name = "checker" }] }
[[package]]
name = "tint"
version = "1.0"
REGISTRY
dependencies = [{ name = "fitter", version = "2.0", REGISTRY }]
[[package]]
name = "checker"
version = "1.0"
REGISTRY
[[package]]
name = "pymw-boinc"
version = "1.0"
REGISTRY
dependencies = [{ name = "checker" }]
""".replace("REGISTRY", 'source = { registry = "index" }')
POETRY = """\
[project]
name = "study"
[tool.poetry.dependencies]
python = "^3.10"
fitter = "2.0"
tint = { version = "1.0", platform = "win32" }
plots = { version = "*", optional = true }
[tool.poetry.group.dev.dependencies]
checker = "*"
"""
POETRY_LOCK = """\
package = [
  { name = "checker", version = "1.0", groups = ["dev"] },
  { name = "fitter", version = "2.0", groups = ["main", "dev"], markers = { dev = "os_name == 'nt'" } },
  { name = "plots", version = "1.0", groups = ["main"], markers = "extra == 'plots'" },
  { name = "tint", version = "1.0", groups = ["main"], markers = "os_name == 'nt'" },
]
"""
POETRY_1_LOCK = """\
[[package]]
name = "fitter"
version = "2.0"
dependencies.base = [
  { version = "<2", markers = "python_version < '3.9'" },
  { version = ">=2", markers = "python_version >= '3.9'" }
]
dependencies.tint = { version = "*", optional = true, markers = "os_name == 'nt' and extra == 'io'" }
dependencies.checker = { version = "*", optional = true, markers = "extra == 'all'" }
extras = { io = ["tint (>=1)"], all = ["checker"] }
[[package]]
name = "base"
version = "1.0"
[[package]]
name = "base"
version = "2.0"
[[package]]
name = "tint"
version = "1.0"
[[package]]
name = "checker"
version = "1.0"
"""
PIXI = """\
workspace = { channels = ["conda-forge"] }
dependencies = { python = ">=3.10" }
pypi-dependencies = { fitter = "==2.0", study = { path = ".", editable = true } }
target.win.pypi-dependencies = { tint = { version = "==1.0" } }
feature.test.pypi-dependencies = { checker = "*" }
"""
FILES = {
    "poetry.pyproject.toml": POETRY,
    "poetry.lock": POETRY_LOCK,
    "pixi.toml": PIXI,
    "requirements.txt": "fitter==2.0\nPyMW_boinc==1.0\ntint==1.0 ; os_name == 'nt'\n",
    "study.py": SCRIPT,
    "pylock.toml": PYLOCK,
    "uv.lock": UV,
    "pyproject.toml": """[project]\ndependencies = ["fitter==2.0", "tint==1.0; os_name == 'nt'"]\n""",
}


def on(platform: str, file: Path) -> set[str]:
    """Return what a requirements file asks for on a platform."""
    values = markers.environment(pymw_platforms.load(platform), "3.11.9")
    return set(markers.Selection(["-r", str(file)], values, file.parent).lines)


@pytest.mark.parametrize("name", FILES)
@pytest.mark.usual
def test_each_kind_of_file_gives_the_same_packages(index: Index, tmp_path: Path, name: str) -> None:
    (tmp_path / name).write_text(FILES[name])
    file = stated.as_requirements(tmp_path / name)
    assert on("x86_64-pc-linux-gnu", file) == {"fitter==2.0"}
    assert on("windows_x86_64", file) == {"fitter==2.0", "tint==1.0"}


def test_a_lock_file_of_poetry_1_gets_its_groups_and_markers_from_the_project(
    index: Index, tmp_path: Path
) -> None:
    (tmp_path / "pyproject.toml").write_text(
        '[tool.poetry.dependencies]\nFitter = { version = "^2", extras = ["io"] }\n'
        '[tool.poetry.group.dev.dependencies]\nchecker = "*"\n'
    )
    (tmp_path / "poetry.lock").write_text(POETRY_1_LOCK)
    file = stated.as_requirements(tmp_path / "poetry.lock")
    assert on("x86_64-pc-linux-gnu", file) == {"fitter==2.0", "base==2.0"}
    assert on("windows_x86_64", file) == {"fitter==2.0", "base==2.0", "tint==1.0"}


def test_poetry_s_sources_are_followed(index: Index, tmp_path: Path) -> None:
    tables = """poetry.dependencies.a = { git = "https://git.example/a", tag = "v1" }
        poetry.dependencies.own = { path = "own", develop = true }
        poetry.source = [{ name = "lab", url = "https://lab.example/simple", priority = "supplemental" }]"""
    file = tmp_path / "pyproject.toml"
    file.write_text(f'project.dependencies = ["A[io] (>=1)", "b", "own"]\n[tool]\n{tables}')
    assert stated.as_requirements(file).read_text().splitlines() == [
        "--extra-index-url https://lab.example/simple",
        "A[io] @ git+https://git.example/a@v1",
        "b",
    ]


@pytest.mark.parametrize(
    ("name", "text"),
    [
        (
            "pixi.toml",
            'workspace.pypi-options.extra-index-urls = ["file:///lab"]\npypi-dependencies.fitter = ">=2"',
        ),
        ("pyproject.toml", 'tool.poetry.dependencies.fitter = { version = "^2", source = "lab" }'),
        (
            "pixi.toml",
            'workspace = {}\npypi-dependencies.fitter = { version = ">=2", index = "file:///lab" }',
        ),
    ],
)
def test_a_package_from_one_certain_index_must_be_installed(
    index: Index, site: Path, tmp_path: Path, name: str, text: str
) -> None:
    (tmp_path / name).write_text(text)
    with pytest.raises(PackagerError, match="may take a stranger's package"):
        stated.read(tmp_path / name)
    install(site, index.add("fitter", "2.0"))
    assert "fitter>=2" in stated.as_requirements(tmp_path / name).read_text()


def test_pip_freeze_inside_conda_is_noticed_in_a_nested_file(index: Index, tmp_path: Path) -> None:
    (tmp_path / "base.txt").write_text("six @ file:///feedstock_root/work\r\n", "utf-16")
    (tmp_path / "requirements.txt").write_text("-r base.txt\n")
    with pytest.raises(PackagerError, match="pip list --format=freeze"):
        stated.read(tmp_path / "requirements.txt")


@pytest.mark.parametrize("specs", ["python=3.9.1=h_0, vc=14.3=h_1", "python=3.9.1, six=1.17.0, vc=14.3"])
def test_an_export_of_another_system_or_python_names_the_command(
    index: Index, tmp_path: Path, specs: str
) -> None:
    (tmp_path / "e.yml").write_text(f"dependencies: [{specs}]")
    statement = stated.read(tmp_path / "e.yml")
    assert statement.conda and "conda env export --from-history" in statement.conda.remedy
    assert "conda env export --from-history" in statement.conflict_with("3.11")


COMMIT = "0a1b" * 10


@pytest.mark.parametrize(
    ("source", "line"),
    [
        (f'git = "https://git.example/a?rev=v1#{COMMIT}"', f"a @ git+https://git.example/a@{COMMIT}"),
        (
            f'git = "https://git.example/a?subdirectory=b&rev=v1#{COMMIT}"',
            f"a @ git+https://git.example/a@{COMMIT}#subdirectory=b",
        ),
        (
            'url = "https://lab.example/a.zip", subdirectory = "b"',
            "a @ https://lab.example/a.zip#subdirectory=b",
        ),
        ('path = "wheels/a.tar.gz"', "FOLDER/wheels/a.tar.gz"),
        ('directory = "my code"', "FOLDER/my%20code"),
    ],
)
def test_uv_s_other_sources_become_addresses(index: Index, tmp_path: Path, source: str, line: str) -> None:
    (tmp_path / "study.py.lock").write_text(
        'version = 1\nrequires-python = ">=3.10"\nmanifest = { requirements = [{ name = "a" }] }\n'
        f'[[package]]\nname = "a"\nversion = "1"\nsource = {{ {source} }}\n'
    )
    lines = stated.as_requirements(tmp_path / "study.py.lock").read_text().splitlines()
    assert line.replace("FOLDER", tmp_path.resolve().as_uri()) in lines


def test_a_primary_source_of_poetry_replaces_the_main_index(index: Index, tmp_path: Path) -> None:
    index.add("fitter", "9.0")
    lab = Index(tmp_path / "lab")
    lab.add("fitter", "1.0")
    file = tmp_path / "pyproject.toml"
    source = f'{{ name = "lab", url = "{lab.folder.as_uri()}" }}'
    file.write_text(f'[tool.poetry]\ndependencies.fitter = "*"\nsource = [{source}]')
    assert fetched(file) == ["fitter-1.0"]


def test_a_target_of_pixi_replaces_a_dependency(index: Index, tmp_path: Path) -> None:
    (tmp_path / "pixi.toml").write_text(
        'workspace = {}\ndependencies = { vina = "1.2.*", six = "*" }\npypi-dependencies.fitter = "==2.0"\n'
        '[target.win-64]\ndependencies.vina = "1.1.*"\npypi-dependencies.fitter = "==1.0"\n'
    )
    statement = stated.read(tmp_path / "pixi.toml")
    assert statement.conda.specs == ("six *",)
    assert statement.conda.specs_by_subdir["win-64"] == ("vina 1.1.*",)
    assert statement.conda.specs_by_subdir["linux-64"] == ("vina 1.2.*",)
    assert on("windows_x86_64", statement.requirements) == {"fitter==1.0"}
    assert on("x86_64-pc-linux-gnu", statement.requirements) == {"fitter==2.0"}
    assert on("windows_intelx86", statement.requirements) == {"fitter==2.0"}


def test_the_platforms_of_a_pixi_lock_may_have_any_name(index: Index, tmp_path: Path) -> None:
    cpu, gpu = (f"https://mirror.example/conda-forge/linux-64/vina-1-{kind}.conda" for kind in ("cpu", "gpu"))
    (tmp_path / "pixi.lock").write_text(
        "version: 7\n"
        "platforms:\n- {name: p1, subdir: linux-64, virtual-packages: [__cuda=12]}\n"
        "- {name: p2, subdir: linux-64}\n"
        f"environments: {{default: {{packages: {{p1: [conda: '{gpu}'], p2: [conda: '{cpu}']}}}}}}\n"
        f"packages: [{{conda: '{cpu}', sha256: a}}, {{conda: '{gpu}', sha256: b}}]\n"
    )
    archives = stated.read(tmp_path / "pixi.lock").conda.archives
    assert archives == {"linux-64": (("linux-64/vina-1-cpu.conda", "a"),)}


def test_a_project_may_have_its_dependencies_in_another_file_or_none(index: Index, tmp_path: Path) -> None:
    file, dynamic = tmp_path / "pyproject.toml", 'tool.setuptools.dynamic.dependencies.file = ["my needs.in"]'
    (tmp_path / "my needs.in").write_text("fitter==2.0\n")
    file.write_text(f'project.dynamic = ["dependencies"]\n{dynamic}\n')
    assert on("windows_x86_64", stated.as_requirements(file)) == {"fitter==2.0"}
    file.write_text('project.name = "study"\n')
    assert on("windows_x86_64", stated.as_requirements(file)) == set()


def test_a_conda_file_has_requests_for_conda_and_for_pip(index: Index, tmp_path: Path) -> None:
    (tmp_path / "e.yaml").write_text(
        "dependencies: [python=3.9, conda-forge::vina=1.2, a=1=h_0, pip, pip: [tint==1.0, -e .]]"
    )
    statement = stated.read(tmp_path / "e.yaml")
    assert statement.conda and statement.conda.specs == ("python=3.9", "vina=1.2", "a ==1 h_0")
    assert statement.accepts_python("3.9") and not statement.accepts_python("3.10")
    assert statement.requirements
    assert statement.requirements.read_text().split() == ["tint==1.0", tmp_path.as_uri()]


LOCKS = {
    "pylock.toml": """\
lock-version = "1.0"
packages = [{ name = "fitter", version = "2.0", wheels = [{ hashes = { sha256 = "DIGITS", md5 = "0" } }] }]
""",
    "uv.lock": """\
version = 1
requires-python = ">=3.10"
manifest = { requirements = [{ name = "fitter" }] }
[[package]]
name = "fitter"
version = "2.0"
source = { registry = "index" }
wheels = [{ path = "fitter/fitter-2.0-py3-none-any.whl", hash = "sha256:DIGITS" }]
""",
}


def fetched(file: Path, *more: str) -> list[str]:
    """Return the packages that Windows gets for a file."""
    windows, arguments = (
        pymw_platforms.load("windows_x86_64"),
        ["-r", str(stated.as_requirements(file)), *more],
    )
    wheels = requirements.fetch(windows, "3.11.9", arguments, file.parent, print)
    return [wheel.name.partition("-py3")[0] for wheel in wheels]


@pytest.mark.parametrize("name", LOCKS)
def test_a_wheel_must_have_the_hash_in_the_lock_file(index: Index, tmp_path: Path, name: str) -> None:
    wheel = index.add("fitter", "2.0", needs=["only_here ; os_name != 'nt'"])
    index.add("only_here")
    (tmp_path / name).write_text(LOCKS[name].replace("DIGITS", sha256_of(wheel)))
    assert fetched(tmp_path / name) == ["fitter-2.0"]
    index.add("fitter", "2.0", files={"added.py": ""})
    with pytest.raises(NoWheelError, match="DO NOT MATCH THE HASHES"):
        fetched(tmp_path / name)


def test_packages_can_be_added_to_a_lock_file_but_not_replaced_or_left_out(
    index: Index, tmp_path: Path
) -> None:
    wheel, lock = index.add("fitter", "2.0", needs=["base"]), tmp_path / "pylock.toml"
    index.add("fitter", "3.0")
    index.add("base")
    lock.write_text(LOCKS["pylock.toml"].replace("DIGITS", sha256_of(wheel)))
    assert fetched(lock, "base") == ["base-1.0", "fitter-2.0"]
    with pytest.raises(FetchError, match="conflicting"):
        fetched(lock, "fitter==3.0")
    with pytest.raises(FetchError, match="require-hashes"):
        fetched(lock)


def test_pymw_package_reads_the_same_files(index: Index, tmp_path: Path) -> None:
    (tmp_path / "uv.lock").write_text(UV)
    parser = argparse.ArgumentParser()
    recipes.add_python_options(parser)
    recipes.add_runtime_options(parser)
    options = parser.parse_args(
        ["--requirement", str(tmp_path / "uv.lock")], argparse.Namespace(network=False)
    )
    platforms = [pymw_platforms.load("windows_x86_64")]
    (recipe,) = recipes.read(options, platforms, version="1.00", runtime="", trust=(), revoked=())
    assert recipe.requirements == ("-r", str(stated.as_requirements(tmp_path / "uv.lock")))


def test_a_project_may_be_beside_its_requirements_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("study/pyproject.toml", "study/core/setup.py", "core/setup.py"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / "study/in.txt").write_text("-e .[fast]\n./core\n")
    monkeypatch.chdir(tmp_path)
    selection = markers.Selection(["-r", "study/in.txt"], {}, tmp_path)
    assert selection.projects == [f"{(tmp_path / 'study').as_uri()}[fast]", "./core"]  # as pip would


def test_a_file_from_windows_says_the_same(index: Index, tmp_path: Path) -> None:
    (tmp_path / "STUDY.PY").write_text(SCRIPT, encoding="utf-16", newline="\r\n")
    assert on("windows_x86_64", stated.as_requirements(tmp_path / "STUDY.PY")) == {"fitter==2.0", "tint==1.0"}


@pytest.mark.parametrize(
    ("name", "text", "cause"),
    [
        ("plain.py", "import os\n", "does not state packages"),
        ("uv.lock", "package = 3\n", "does not state packages"),
        ("pylock.toml", "[[", "invalid TOML"),
        ("environment.yml", "dependencies: [bioconda::bwa]\n", "only conda-forge"),
        ("environment.yml", "dependencies: [bwa]\npost-install: x\n", "the key post-install"),
        ("frozen.txt", "numpy @ file:///Users/runner/feedstock_root/work\n", "pip list --format=freeze"),
        ("pixi.toml", 'workspace = {}\nactivation.scripts = ["a.sh"]', "needs a shell"),
        ("pyproject.toml", 'tool.poetry.dependencies.six = "^1 || ^2"', "name poetry.lock"),
        ("environment.yml", "dependencies: 3\n", "no list under `dependencies:`"),
        ("environment.yml", "dependancies:\n  - numpy\n", "the key dependancies"),
        ("environment.yml", "dependencies:\n  - pip\n    - fitter\n", "the entry 'pip - fitter'"),
        ("environment.yml", "dependencies:\n  - numpy: 2\n", "the entry {'numpy': '2'}"),
        ("poetry.lock", '[[package]]\nname = "six"\n', "poetry lock --regenerate"),
        ("Pipfile.lock", '{\n  "default": {}\n}\n', "does not state packages"),
        ("pixi.lock", "version: 6\n", "does not state packages"),
        ("conda-list.txt", "# platform: linux-64\nsix=1.17.0=pyhd8ed1ab_0\n", "export --from-history"),
        ("pyproject.toml", 'project = { name = "a", version = "1" }\ntool.uv.future = 1', "tool.uv.future"),
        ("pyproject.toml", 'project.name = "a"\ntool.pdm.source = []', "the key source"),
        ("pyproject.toml", "tool.poetry.dependencies.six.allow-prereleases = true", "allow-prereleases"),
        ("pixi.toml", 'workspace.exclude-newer = "2025-01-01"', "the key exclude-newer"),
        ("pixi.toml", 'workspace.pypi-options.index-strategy = "unsafe-best-match"', "index-strategy"),
        ("environment.yml", "dependencies:\n  - six\n\t- vina\n", "invalid YAML in line 3: found character"),
        ("absent.txt", None, "does not exist"),
    ],
)
def test_a_file_that_states_nothing_is_refused(
    index: Index, tmp_path: Path, name: str, text: str | None, cause: str
) -> None:
    if text is not None:
        (tmp_path / name).write_text(text)
    with pytest.raises(PackagerError, match=f"{name}:? .*{cause}"):
        stated.read(tmp_path / name)


@pytest.mark.parametrize(
    ("constraint", "meaning"),
    [
        ("^1.2.3", ">=1.2.3,<2"),
        ("^0.2.3", ">=0.2.3,<0.3"),
        ("^0.0", ">=0.0,<0.1"),
        ("~1.2.3", ">=1.2.3,<1.3"),
        ("~1", ">=1,<2"),
        (">= 1.2, < 1.5", ">=1.2,<1.5"),
        ("1.*", "==1.*"),
        ("*", ""),
    ],
)
def test_poetry_s_constraints_keep_their_meaning(constraint: str, meaning: str) -> None:
    assert poetry.specifier(constraint) == meaning

"""In any environment, a task's files equal the program's or nothing is sent, and nothing private leaves."""

import lzma
import random
import shutil
import struct

import pytest
from pymw_packager.errors import IncompleteError
from pymw_packager.layers import xz

from tests.layers.index import Index, came_from, install
from tests.layers.planning import FOR_LINUX, FOR_WINDOWS, LINUX, WINDOWS, files_for, plan
from tests.support.soak import more

pytestmark = pytest.mark.moderate

PUBLIC = ("public", "public, also on the lab's index")
PRIVATE = ("rebuilt", "local version", "a stranger has the name", "only with a login", "edited", "marked")


class World:
    """A main index, the lab's index with a login, and a program that has packages from both."""

    def __init__(self, folder, site, seed):
        self.random = random.Random(seed)
        self.main, self.lab, self.site = Index(folder / "index"), Index(folder / "private"), site
        self.names = [f"p{number}" for number in range(self.random.randint(1, 4))]
        self.kinds = {
            name: self.random.choice(PUBLIC * 3 + PRIVATE + ("own project",)) for name in self.names
        }
        self.compiled = {name for name in self.names if self.random.random() < 0.4}
        self.needs = {}
        for position, name in enumerate(self.names):
            self.needs[name] = [other for other in self.names[position + 1 :] if self.random.random() < 0.6]
            self._add(name, self.kinds[name])

    def _publish(self, index, name, version, author, about=()):
        """Publish a release for both platforms, and return the wheel for Linux."""
        # Half of the requirements contradict what is installed.
        needs = [other + self.random.choice(["", "<0.5"]) for other in self.needs[name]]
        for tag in (FOR_WINDOWS, FOR_LINUX) if name in self.compiled else ("py3-none-any",):
            files = {f"{name}/model.py": f"# {author} {name}"}
            if name in self.compiled:
                files[f"{name}/core.so"] = f"{author} {name} {tag}"
            wheel = index.add(name, version, tag=tag, needs=needs, files=files, about=about)
        return wheel

    def _add(self, name, kind):
        for version in ("0.1", "9.0"):  # what a resolver would take
            self._publish(self.main, name, version, "STRANGER")
        if kind in (*PUBLIC, "edited"):
            install(self.site, self._publish(self.main, name, "1.0", "PUBLIC"))
            if kind != "public":
                shutil.copytree(self.main.folder / name, self.lab.folder / name)
            if kind == "edited":
                (self.site / name / "model.py").write_text(f"# SECRET {name}")
        elif kind == "marked":
            install(self.site, self._publish(self.main, name, "1.0", "SECRET", ["Classifier: Private :: No"]))
        else:
            if kind != "only with a login":
                self._publish(self.main, name, "1.0", "PUBLIC" if kind == "rebuilt" else "STRANGER")
            install(
                self.site,
                self._publish(self.lab, name, "1.0+lab" if kind == "local version" else "1.0", "SECRET"),
            )
            if kind == "own project":
                came_from(self.site, name, url="file:///Users/me/project", dir_info={})

    def needed(self, roots):
        names = set(roots)
        for name in self.names:  # dependencies come later
            if name in names:
                names.update(self.needs[name])
        return names


@pytest.mark.parametrize("seed", [*range(8), *more(*range(8, 100))])
@pytest.mark.slow
def test_a_task_gets_the_program_s_files_or_is_not_sent(
    seed, index, site, server, tmp_path, monkeypatch, quick_pip
):
    world = World(tmp_path, site, seed)
    monkeypatch.setenv("PIP_INDEX_URL", f"{server.url}/index")
    monkeypatch.setenv("PIP_EXTRA_INDEX_URL", server.url.replace("//", "//me:secret@") + "/private")
    named = [name for name in world.names if world.random.random() < 0.4]
    needed = world.needed(["p0", *named])
    withheld = {name for name in needed - set(named) if world.kinds[name] in PRIVATE}
    if withheld:
        with pytest.raises(IncompleteError) as refusal:
            plan(LINUX, WINDOWS, imports=["p0"], packages=named)
        assert all(f'"{name}"' in str(refusal.value) for name in withheld)
        assert not list((tmp_path / "cache").glob("pymw_layer_*"))
        named += withheld
    made = plan(LINUX, WINDOWS, imports=["p0"], packages=named)

    installed = {
        f"lib/{file.relative_to(site)}": file.read_bytes()
        for name in needed
        for file in (site / name).iterdir()
    }
    assert {
        name: content for name, content in files_for(made, LINUX).items() if "-info/" not in name
    } == installed
    if WINDOWS.platform not in made.platforms:
        assert any(world.kinds[name] not in PUBLIC for name in needed & world.compiled)
        return
    for_windows = {
        name: content.replace(FOR_LINUX.encode(), FOR_WINDOWS.encode()) for name, content in installed.items()
    }
    assert {
        name: content for name, content in files_for(made, WINDOWS).items() if "-info/" not in name
    } == for_windows


@pytest.mark.parametrize("seed", [*range(4), *more(*range(4, 100))])
def test_an_xz_file_has_the_bytes_that_were_written(seed, tmp_path, monkeypatch):
    chance = random.Random(seed)
    monkeypatch.setattr(xz, "BLOCK", chance.choice([1 << 16, 70_001, 200_000]))
    makers = [chance.randbytes, bytes]
    pieces = [chance.choice(makers)(chance.choice([0, 1, 65_535, 65_536, 300_000])) for _ in range(6)]
    xz.write(tmp_path / "file", pieces, chance.random() < 0.5, lambda done: None)
    assert lzma.decompress((tmp_path / "file").read_bytes()) == b"".join(pieces)


@pytest.mark.slow
def test_what_does_not_shrink_is_not_compressed(tmp_path, monkeypatch):
    monkeypatch.delattr(lzma, "compress")
    chance = random.Random(1)
    weights = struct.pack("<50000f", *(chance.gauss(0, 0.02) for _ in range(50_000)))
    xz.write(tmp_path / "file", [weights], False, lambda done: None)
    assert lzma.decompress((tmp_path / "file").read_bytes()) == weights

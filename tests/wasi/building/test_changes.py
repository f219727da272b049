"""Our changes apply exactly where they say, or not at all."""

import difflib
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pymw_packager.errors import FormatError
from pymw_packager.wasi import sources

LINES = st.lists(st.sampled_from(["a", "b", "c", "", "--- x", "+++ y", " z"]), min_size=1, max_size=30)


def patch_of(old: list[str], new: list[str], name: str) -> str:
    lines = difflib.unified_diff(
        [f"{line}\n" for line in old], [f"{line}\n" for line in new], f"a/{name}", f"b/{name}"
    )
    return "".join(lines)


@given(old=LINES, new=LINES)
def test_applying_a_diff_gives_the_new_file(
    tmp_path_factory: pytest.TempPathFactory, old: list[str], new: list[str]
) -> None:
    folder = tmp_path_factory.mktemp("sources")
    file, patch = folder / "file.c", folder / "change.patch"
    file.write_text("".join(f"{line}\n" for line in old))
    patch.write_text(patch_of(old, new, "file.c"))
    sources.apply_patch(patch, folder)
    assert file.read_text() == "".join(f"{line}\n" for line in new)


def test_another_version_of_the_file_is_refused(tmp_path: Path) -> None:
    old = [str(number) for number in range(20)]
    (tmp_path / "change.patch").write_text(patch_of(old, [*old[:10], "new", *old[10:]], "file.c"))
    for other in (["moved", *old], [*old[:8], "8.5", *old[9:]]):
        (tmp_path / "file.c").write_text("".join(f"{line}\n" for line in other))
        with pytest.raises(FormatError, match=r"change.patch does not fit file.c: the lines at 8 are others"):
            sources.apply_patch(tmp_path / "change.patch", tmp_path)


def test_a_patch_can_add_a_file_and_be_limited_to_a_folder(tmp_path: Path) -> None:
    patch = tmp_path / "change.patch"
    patch.write_text(
        "--- /dev/null\n+++ b/Lib/new.py\n@@ -0,0 +1,2 @@\n+one\n+two\n"
        + patch_of(["a"], ["b"], "Python/x.c")
    )
    (tmp_path / "Lib").mkdir()
    sources.apply_patch(patch, tmp_path, only="Lib/")
    assert (tmp_path / "Lib/new.py").read_text() == "one\ntwo\n"

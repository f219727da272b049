"""`pymw cache` shows and clears what PyMW keeps on this computer."""

from pathlib import Path

import pytest
from pymw.cli.main import main


def test_it_shows_and_clears_kinds_but_leaves_the_python_of_a_volunteer_s_tasks(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    root = tmp_path / "cache"
    monkeypatch.setattr("platformdirs.user_cache_dir", lambda *_, **__: str(root))

    def pymw(*words: str) -> str:
        assert main(["cache", *words]) == 0
        return capsys.readouterr().out

    assert pymw() == f"0 bytes in {root}\n" and pymw("clear") == f"removed 0 bytes from {root}\n"
    for kind, megabytes in (("layers", 2), ("wheels", 1), ("pymw_runtime_0123", 4)):
        (root / kind / "folder").mkdir(parents=True)
        (root / kind / "folder" / "file").write_bytes(bytes(megabytes * 10**6))
    assert pymw("dir") == f"{root}\n"
    lines = [line.split()[:3] for line in pymw().splitlines()]
    assert lines == [["3", "MB", "in"], ["2", "MB", "layers"], ["1", "MB", "wheels"]]
    assert main(["cache", "clear", "wheels", ".."]) == 2
    assert pymw("clear", "layers") == f"removed 2 MB from {root}\n"
    assert pymw("clear") == f"removed 1 MB from {root}\n"
    assert [path.name for path in root.iterdir()] == ["pymw_runtime_0123"]

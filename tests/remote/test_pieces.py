"""Layers reach a stock server in pieces that PHP accepts with its default settings."""

from __future__ import annotations

import random
import threading
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from pymw.boinc.remote.submission import Submission


class Php:
    """The calls of job_file.php, with the limits of a fresh php.ini."""

    def __init__(self) -> None:
        self.files: dict[str, bytes] = {}

    def absent_files(self, names: Sequence[str], keep_until: float) -> list[str]:
        return [name for name in names if name not in self.files]

    def upload_files(self, files: Mapping[str, bytes], keep_until: float) -> None:
        sizes = list(map(len, files.values()))
        assert max(sizes) <= 2 << 20 and sum(sizes) < 8 << 20 and len(sizes) <= 20
        self.files.update(files)


def test_a_large_layer_is_uploaded_in_pieces_unless_the_project_has_it(tmp_path: Path) -> None:
    content, path = random.Random(1).randbytes(27_000_000), tmp_path / "layer"
    path.write_bytes(content)
    php: Any = Php()
    with ThreadPoolExecutor(2) as executor:
        submission = Submission(php, executor, threading.Event())
        pieces = submission.upload_in_pieces({"large": path, "small": b"x"})
        assert b"".join(php.files[name] for name in pieces["large"]) == content
        assert php.files["small"] == b"x" and "small" not in pieces
        php.files = {"large": content}
        assert submission.upload_in_pieces({"large": path}) == {"large": pieces["large"]}
        assert php.files.keys() == {"large"}

"""A layer has the same bytes whenever it is made, or programs would not share it."""

import time
import zipfile

import pymw_platforms
from pymw_packager.layers import store

from tests.layers.index import as_only_index, layers_of

COMMAND = {"fitter-1.0.dist-info/entry_points.txt": "[console_scripts]\nfit = fitter:main\n"}


def test_a_layer_with_a_command_for_windows_does_not_depend_on_the_time(tmp_path, monkeypatch):
    wheel = as_only_index(tmp_path, monkeypatch).add("fitter", files=COMMAND)
    platform, made = pymw_platforms.load("windows_intelx86"), set()
    for year in (2026, 2027):
        monkeypatch.setattr(store, "folder", lambda year=year: tmp_path / str(year))
        # zipfile dates new members by this.
        monkeypatch.setattr(
            zipfile.time, "localtime", lambda *_, year=year: time.gmtime((year - 1970) * 32e6)
        )
        (layer,) = layers_of([wheel], platform)
        made.add(layer.path.read_bytes())
    assert len(made) == 1

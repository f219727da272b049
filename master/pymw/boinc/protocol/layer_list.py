"""The input file that tells a stock server which layers a job needs on each platform.

A stock scheduler gives all computers the same files. So a program submits such a job to LAYERS_APP, which no
computer gets, with this list instead of its layers. pymw_assimilator then chooses the job's platform, adds
that platform's layers, and moves it to an application that has versions only for that platform.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import asdict, dataclass

from pymw_packager.names import APP

from pymw.boinc.protocol import job_names

FORMAT = 1
LAYERS_APP = f"{APP}_layers"
LOGICAL_NAME = "pymw_layer_list"
MOST_LAYERS = 80  # for one platform: each takes some 500 of the 65,535 bytes of a workunit's XML
ON = "_on_"  # between the names of an application and a platform


def platform_app(app: str, platform: str) -> str:
    """Return the name of the application that has the versions of `app` for only one platform."""
    return f"{app}{ON}{platform}"


@dataclass(frozen=True)
class ListedLayer:
    """A layer in the project's download folder.

    Attributes:
        file: its name there.
        logical_name: the name that the worker opens.
        pieces: the files from which the assimilator joins it, if it is too large for one upload.
    """

    file: str
    logical_name: str
    pieces: tuple[str, ...] = ()


@dataclass(frozen=True)
class LayerList:
    """The application whose versions run a job, and its layers on each platform that can run it."""

    app: str
    platforms: Mapping[str, tuple[ListedLayer, ...]]

    def data(self) -> bytes:
        """Return the content of the file."""
        return json.dumps({"format": FORMAT, **asdict(self)}, sort_keys=True).encode("ascii")


def parse(data: bytes) -> LayerList:
    """Read the file's content. Raises ValueError."""
    try:
        content = json.loads(data)
        if content["format"] != FORMAT:
            raise ValueError("it is from a newer PyMW than the server's")
        platforms = {_name(name): tuple(map(_layer, layers)) for name, layers in content["platforms"].items()}
        return LayerList(_name(content["app"]), platforms)
    except (TypeError, KeyError, AttributeError, RecursionError) as error:
        raise ValueError("it is not a list of layers") from error


def _layer(entry: Mapping[str, str]) -> ListedLayer:
    return ListedLayer(_name(entry["file"]), _name(entry["logical_name"]), tuple(map(_name, entry["pieces"])))


def _name(text: str) -> str:
    """Return a name that is safe in a path and in XML. Raises ValueError."""
    if not job_names.is_name(text):
        raise ValueError(f"it has the unusable name {text[:50]!r}")
    return text

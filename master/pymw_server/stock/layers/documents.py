"""Reads a job's list of layers, and writes one platform's layers into the XML of its workunit."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from pymw.boinc.protocol import job_names, layer_list
from pymw.boinc.protocol.jobs import STICKY
from pymw.boinc.protocol.layer_list import LayerList, ListedLayer
from pymw.boinc.protocol.markup import Fields, block, element
from pymw.errors import ProjectError
from pymw.system import files
from pymw_packager import hashing

from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome

_END = "</workunit>"
_ENTRY = re.compile(r"<(file_info|file_ref)>(.*?)</\1>\n?", re.DOTALL)
_LARGEST_LIST = 16 << 20  # bytes
# The file expires with the last of its pieces, unless a program asks for it again.
_EXPIRY = """
INSERT IGNORE INTO job_file (name, create_time, delete_time)
SELECT %s, UNIX_TIMESTAMP(), COALESCE(MAX(delete_time), 0) FROM job_file WHERE name IN %s"""


def entries(document: str) -> dict[str, str]:
    """Return the name in the download folder of each input in a workunit's XML, by its logical name."""
    fields = [(tag, Fields(content)) for tag, content in _ENTRY.findall(document)]
    # create_work gives another name to a file that it is told by its URL.
    stored = {
        info.name(): info.text("url", 2000).rpartition("/")[2] for tag, info in fields if tag == "file_info"
    }
    references = (reference for tag, reference in fields if tag == "file_ref")
    return {
        reference.name("open_name"): stored.get(reference.name("file_name"), "") for reference in references
    }


def with_inputs(document: str, inputs: Iterable[tuple[str, str]]) -> str:
    """Return a workunit's XML with more inputs, each given as its <file_info> and its <file_ref>."""
    head, end, tail = document.rpartition(_END)
    infos = references = ""
    for info, reference in inputs:
        infos += info
        references += reference
    return infos + head + references + end + tail


def describe(home: ServerHome, file: str, logical_name: str) -> tuple[str, str]:
    """Return the <file_info> and <file_ref> of a file that stays in the download folder. Raises OSError."""
    nbytes, md5, _ = hashing.hashes(home.in_download(file))
    facts = {"name": file, "url": home.url_of(file), "md5_cksum": md5, "nbytes": nbytes}
    info = block(
        "file_info", *(element(tag, value) for tag, value in facts.items()), STICKY, "<no_delete/>\n"
    )
    return info, block("file_ref", element("file_name", file), element("open_name", logical_name))


class Layers:
    """The layers of the jobs that share one list. All methods raise ProjectError.

    Attributes:
        listed: the content of the list.
    """

    def __init__(self, home: ServerHome, database: Database, name: str) -> None:
        """Read the list with this name in the download folder, and join layers that came in pieces."""
        if not job_names.is_name(name):
            raise ProjectError("it has no list of layers")
        self._home = home
        self.listed = _read(home.in_download(name))
        self._inputs: dict[ListedLayer, tuple[str, str]] = {}
        for layer in {layer for layers in self.listed.platforms.values() for layer in layers}:
            with files.error_context(home.in_download(layer.file), "read"):
                if layer.pieces and not home.in_download(layer.file).exists():
                    self._join(database, layer)
                self._inputs[layer] = describe(home, layer.file, layer.logical_name)

    def document_for(self, document: str, platform: str) -> str:
        """Return a workunit's XML with the layers of one platform, instead of those that it had."""
        names = {layer.file for layer in self._inputs}

        def unless_layer(entry: re.Match[str]) -> str:
            fields = Fields(entry[2])
            return "" if (fields.name() or fields.name("file_name")) in names else entry[0]

        document = _ENTRY.sub(unless_layer, document)
        return with_inputs(document, (self._inputs[layer] for layer in self.listed.platforms[platform]))

    def _join(self, database: Database, layer: ListedLayer) -> None:
        path = self._home.in_download(layer.file)
        path.parent.mkdir(exist_ok=True)
        database.change(_EXPIRY, (layer.file, layer.pieces))
        files.write(path, self._content(layer), files.PUBLIC)
        files.sync_folder(path.parent)

    def _content(self, layer: ListedLayer) -> Iterator[bytes]:
        """Yield a layer's pieces. Other programs will trust its name, so the content must match that."""
        digest = hashlib.sha256()
        for piece in layer.pieces:
            for data in hashing.pieces(self._home.in_download(piece)):
                digest.update(data)
                yield data
        if layer.file != job_names.remote_name("bundle", digest.hexdigest()):
            raise ProjectError(f"the pieces of its layer {layer.file} are damaged")


def _read(path: Path) -> LayerList:
    with files.error_context(path, "read"), path.open("rb") as file:
        data = file.read(_LARGEST_LIST)
    try:
        return layer_list.parse(data)
    except ValueError as error:
        raise ProjectError(f"its list of layers cannot be used: {error}") from error

"""anndata: annotated matrices are attributes. One that is backed by a file would open the sender's path."""

from typing import Any

from anndata import AnnData

from pymw.results.untrusted.classes import named
from pymw.results.untrusted.libraries import rebuilds
from pymw.results.untrusted.placeholders import refusal


@rebuilds("_adata_ref")
def _no_file(made: Any, state: Any) -> None:
    attributes = named(type(made), state)
    if attributes.get("_filename") is not None or type(attributes["_adata_ref"]) is not AnnData:
        raise refusal("anndata.AnnData", "that is backed by a file")
    made.__init__(attributes["_adata_ref"])


STATES = {"anndata._core.file_backing.AnnDataFileManager": _no_file}

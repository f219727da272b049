"""Stores the templates of workunits in a stock project's directory, where create_work reads them.

The server reads an output template again for each result that it creates, so templates are never removed.
A template is named after its content: all programs that need the same one share the file.
"""

from __future__ import annotations

import hashlib
from pathlib import Path

from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.templates import input_template, output_template
from pymw.system import files
from pymw_packager.names import APP

FOLDER = "templates"
_DIGITS = 24  # of the SHA-256; the database's column for the path has 63 characters


def write_templates(project: Path, workunit: Workunit) -> tuple[str, str]:
    """Write the input and output templates of such workunits, unless they exist.

    Returns their paths within the project's folder. Raises ProjectError.
    """
    return (
        _write(project, input_template(workunit), "in"),
        _write(project, output_template(workunit), "out"),
    )


def _write(project: Path, text: str, suffix: str) -> str:
    name = f"{FOLDER}/{APP}_{hashlib.sha256(text.encode()).hexdigest()[:_DIGITS]}_{suffix}"
    path = project / name
    with files.error_context(path, "written"):
        if not path.exists():
            files.write_durably(path, text.encode("ascii"), files.PUBLIC)
    return name

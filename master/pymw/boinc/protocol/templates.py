"""Writes BOINC's templates, which describe the input and output files of a kind of workunit."""

from __future__ import annotations

import re

from pymw.boinc.protocol.jobs import STICKY_FOR, STICKY_SECONDS, Input, Workunit
from pymw.boinc.protocol.markup import block, element

_SPECIAL = re.compile(rb"[^A-Za-z0-9 _.,:;=+*/@%~^()\[\]{}!?#$|>-]")


def input_template(workunit: Workunit) -> str:
    """Return the input template, which also contains the workunit's requirements.

    It does not depend on the workunit's name, its command line or the names of its files.
    """
    infos = map(_input_info, workunit.inputs)
    references = (block("file_ref", element("open_name", file.logical_name)) for file in workunit.inputs)
    return block(
        "input_template",
        *infos,
        block(
            "workunit",
            *references,
            element("rsc_fpops_est", f"{workunit.rsc_fpops_est:f}"),
            element("rsc_fpops_bound", f"{workunit.rsc_fpops_bound:f}"),
            element("rsc_memory_bound", f"{workunit.memory_bound:f}"),
            element("rsc_disk_bound", f"{workunit.disk_bound:f}"),
            element("delay_bound", int(workunit.delay_bound)),
            element("min_quorum", workunit.min_quorum),
            element("target_nresults", workunit.target_nresults),
            element("max_error_results", workunit.max_error_results),
            element("max_total_results", workunit.max_total_results),
            element("max_success_results", workunit.max_total_results),
        ),
    )


def _input_info(file: Input) -> str:
    """Describe an input. If other jobs may name it, the server must not delete it when this one ends."""
    sticky = STICKY_FOR.format(file.lifetime or STICKY_SECONDS) if file.sticky else ""
    is_released_by_program = file.sticky or file.lifetime is not None
    return block("file_info", sticky + ("<no_delete/>\n" if is_released_by_program else ""))


def output_template(workunit: Workunit) -> str:
    """Return the output template. BOINC wants `<file_info>` and `<result>` at the end of a line."""
    infos, references = "", ""
    for position, output in enumerate(workunit.outputs):
        name = f"<OUTFILE_{position}/>"
        infos += block(
            "file_info",
            element("name", name),
            "<generated_locally/>\n<upload_when_present/>\n",
            element("max_nbytes", workunit.max_nbytes_of(output)),
            element("url", "<UPLOAD_URL/>"),
        )
        references += block(
            "file_ref",
            element("file_name", name),
            element("open_name", output.logical_name),
            "<optional/>\n" if output.optional else "",
            "" if output.validated else "<no_validate/>\n",
        )
    return block("output_template", infos, block("result", "<report_immediately/>\n", references))


def escape_command_line(command_line: str) -> str:
    """Escape a command line as XML that is also safe in a line for create_work and in an SQL statement."""
    return _SPECIAL.sub(lambda match: b"&#%d;" % match[0][0], command_line.encode()).decode("ascii")

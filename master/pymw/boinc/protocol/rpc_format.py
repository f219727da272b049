"""Writes jobs in the format of BOINC's web RPCs: their files and their templates.

Each job includes its own templates. With BOINC's alternative, a file templates/APP_in on the server, the
stock server refuses all jobs under PHP 8. Line ends matter: the stock scheduler looks for <result> and
<file_info> at the ends of lines, and sends no work if they are elsewhere.

The embedded project reads them in `pymw_server/embedded/rpc/job_format.py`.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import asdict
from urllib.parse import quote

from pymw.boinc.protocol import templates
from pymw.boinc.protocol.jobs import VERSION, Input, Workunit
from pymw.boinc.protocol.markup import block, element, escape
from pymw.errors import ProjectError
from pymw.tasks.counts import FunctionCounts

LONGEST_LINE = 3500  # bytes of a command line for create_work, whose lines also contain file names
DISK_FULL = "PyMW-Disk-Full"  # the header of an embedded project's status 503, if that is its cause
NOT_STAGED = -1001  # the error_num of an embedded project for a job whose file it has removed
FILE_MODE = "local_staged"  # for input files that are already in the project


def batch(batch_id: int, workunits: Iterable[Workunit], app: str) -> str:
    """Write the batch that submit_batch submits. Raises ProjectError if a command line is too long."""
    jobs = "".join(job(workunit) for workunit in workunits)
    return block("batch", element("app_name", app), element("batch_id", batch_id), jobs)


def job(workunit: Workunit) -> str:
    """Write a job of a batch. Raises ProjectError if its command line is too long."""
    line = templates.escape_command_line(workunit.command_line)
    if len(line) > LONGEST_LINE:
        raise ProjectError(f"the command line of the job {workunit.name} is too long for BOINC")
    return block(
        "job",
        element("name", workunit.name),
        element("command_line", escape(line)),
        templates.input_template(workunit),
        templates.output_template(workunit),
        *(_input_file(file) for file in workunit.inputs),
        # For an embedded project; a stock server ignores them.
        element("release", workunit.release),
        element("cores", workunit.cores) if workunit.cores > 1 else "",
        f"<alike>{workunit.alike if workunit.alike == VERSION else ''}</alike>\n" if workunit.alike else "",
        "<by_program/>\n" if workunit.by_program else "",
        "<in_parts/>\n" if workunit.in_parts else "",
        element("runtime", workunit.runtime) if workunit.runtime else "",
        element("gpu", workunit.gpu) + element("gpu_memory", workunit.gpu_memory) if workunit.gpu else "",
        element("shared_disk", workunit.shared_disk) if workunit.shared_disk else "",
        _platforms(workunit.platforms),
        function_element(workunit.function) + element("calls", workunit.calls) if workunit.function else "",
        "" if workunit.network is None else element("network", int(workunit.network)),
        # Not <priority>, with which a stock server would put the job before those of other applications.
        element("own_priority", repr(workunit.priority)) if workunit.priority else "",
        "<transient/>\n" if workunit.is_transient else "",
    )


def function_element(name: str) -> str:
    """Write the name of a function, which may have any characters."""
    return element("function", quote(name, errors="replace"))


def counts(functions: Mapping[str, FunctionCounts]) -> str:
    """Write a program's numbers of calls, by function."""
    parts = []
    for name, counted in functions.items():
        numbers = asdict(counted)
        causes = [
            element("cause", f"{calls} {quote(cause)}") for cause, calls in numbers.pop("causes").items()
        ]
        fields = [element(field, int(number)) for field, number in numbers.items()]
        parts.append(block("counts", function_element(name), *fields, *causes))
    return block("functions", *parts)


def _input_file(file: Input) -> str:
    disk = element("disk", file.disk) if file.disk else ""
    source = element("source", file.file)
    return block("input_file", element("mode", FILE_MODE), source, _platforms(file.platforms), disk)


def _platforms(names: tuple[str, ...]) -> str:
    return element("platforms", " ".join(names)) if names else ""

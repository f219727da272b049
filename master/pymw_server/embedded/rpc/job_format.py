"""Reads the jobs and counts that programs send, as `pymw.boinc.protocol.rpc_format` writes them."""

from __future__ import annotations

import html
import re
from collections.abc import Iterable
from urllib.parse import unquote

from pymw.boinc.protocol.jobs import HIGHEST_PRIORITY, VERSION, Input, Output, Workunit
from pymw.boinc.protocol.markup import BadRequest, Fields, elements
from pymw.boinc.protocol.rpc_format import FILE_MODE
from pymw.tasks.counts import LONGEST_CAUSE, MOST_CAUSES, FunctionCounts
from pymw_packager import releases

_ESCAPED_BYTE = re.compile(rb"&#([0-9]{1,3});")
_FILE_REF = re.compile(r"<file_ref>(.*?)</file_ref>", re.DOTALL)

_MOST_CALLS = 2**53
_CAUSE = re.compile(r"([0-9]{1,15}) (.+)")


def read_job(text: str) -> Workunit:
    """Read the content of a <job> element. Missing values get the defaults of Workunit.

    Raises BadRequest.
    """
    job_fields = Fields(text)
    template = job_fields.get("input_template", "")
    demand = Fields(Fields(template).get("workunit", ""))
    output = job_fields.get("output_template", "")
    default = Workunit(name=job_fields.name(), inputs=())
    output_info = Fields(Fields(output).get("file_info", ""))
    return Workunit(
        name=job_fields.name(),
        inputs=tuple(_inputs(text, template)),
        command_line=_command_line(job_fields.get("command_line", "").strip()),
        outputs=tuple(_outputs(output, default.max_nbytes)),
        target_nresults=demand.integer("target_nresults", default.target_nresults),
        min_quorum=demand.integer("min_quorum", default.min_quorum),
        max_error_results=demand.integer("max_error_results", default.max_error_results),
        max_total_results=demand.integer("max_total_results", default.max_total_results),
        max_nbytes=output_info.integer("max_nbytes", default.max_nbytes, 1, 2**53),
        delay_bound=demand.number("delay_bound", default.delay_bound),
        rsc_fpops_est=demand.number("rsc_fpops_est", default.rsc_fpops_est),
        rsc_fpops_bound=demand.number("rsc_fpops_bound", default.rsc_fpops_bound),
        memory_bound=demand.number("rsc_memory_bound", default.memory_bound),
        disk_bound=demand.number("rsc_disk_bound", default.disk_bound),
        cores=job_fields.integer("cores", 1),
        alike=VERSION if job_fields.get("alike") == VERSION else "alike" in job_fields,
        by_program="by_program" in job_fields,
        in_parts="in_parts" in job_fields,
        runtime=job_fields.name("runtime") if "runtime" in job_fields else "",
        gpu=job_fields.name("gpu"),
        gpu_memory=job_fields.integer("gpu_memory", 0, 0, 2**53),
        shared_disk=job_fields.name("shared_disk"),
        platforms=tuple(job_fields.get("platforms", "").split()),
        function=read_function(job_fields),
        calls=job_fields.integer("calls", 1, 1),
        network=job_fields.integer("network", 1) != 0 if "network" in job_fields else None,
        priority=job_fields.number("own_priority", 0.0, -HIGHEST_PRIORITY, HIGHEST_PRIORITY),
        is_transient="transient" in job_fields,
        release=_release(job_fields),
    )


def _release(fields: Fields) -> releases.Release:
    try:
        return releases.parse(fields["release"].strip()) if "release" in fields else releases.UNNAMED
    except ValueError as error:
        raise BadRequest(f"a job {error}") from error


def read_function(fields: Fields) -> str:
    """Read what `rpc_format.function_element` wrote; "" if there is none."""
    return unquote(fields.get("function", "").strip())


def read_counts(text: str) -> dict[str, FunctionCounts]:
    """Read the content of what `rpc_format.counts` wrote."""
    functions = {}
    for _, content in elements(text):
        fields = Fields(content)
        counts = FunctionCounts(
            submitted=fields.integer("submitted", high=_MOST_CALLS),
            finished=fields.integer("finished", high=_MOST_CALLS),
            failed=fields.integer("failed", high=_MOST_CALLS),
            cancelled=fields.integer("cancelled", high=_MOST_CALLS),
            is_open=bool(fields.integer("is_open")),
            chunksize=fields.integer("chunksize", default=1, low=1),
        )
        causes = [_CAUSE.fullmatch(cause) for tag, cause in elements(content) if tag == "cause"]
        for match in filter(None, causes[:MOST_CAUSES]):
            counts.causes[unquote(match[2])[:LONGEST_CAUSE]] = int(match[1])
        functions[read_function(fields)] = counts
    return functions


def _command_line(escaped: str) -> str:
    """Undo the escaping that `rpc_format.job` applied to a command line."""
    data = html.unescape(escaped).encode()
    return _ESCAPED_BYTE.sub(lambda match: bytes([int(match[1]) & 255]), data).decode("utf-8", "replace")


def _inputs(text: str, template: str) -> Iterable[Input]:
    files = [Fields(content) for tag, content in elements(text) if tag == "input_file"]
    infos = [content for tag, content in elements(template) if tag == "file_info"]
    references = [Fields(content) for content in _FILE_REF.findall(template)]
    if not len(files) == len(infos) == len(references):
        raise BadRequest(f"wrong # of input files: need {len(infos)}, got {len(files)}")
    for file, info, reference in zip(files, infos, references, strict=True):
        if file.get("mode", "").strip() != FILE_MODE:
            raise BadRequest(f"unsupported file mode: {file.text('mode', 20)}")
        platforms = tuple(file.get("platforms", "").split())
        disk = file.integer("disk", 0, 0, 2**53)
        yield Input(file.name("source"), reference.name("open_name"), "<sticky/>" in info, platforms, disk)


def _outputs(template: str, default: int) -> Iterable[Output]:
    """Read the outputs; those without a size may have `default` bytes."""
    infos = [Fields(content) for tag, content in elements(template) if tag == "file_info"]
    sizes = [info.integer("max_nbytes", default, 1, 2**53) for info in infos]
    for position, content in enumerate(_FILE_REF.findall(template)):
        reference = Fields(content)
        is_optional = "optional" in reference
        has_own = position < len(sizes) and sizes[position] != sizes[0] and not is_optional
        yield Output(
            reference.name("open_name"),
            "no_validate" not in reference,
            is_optional,
            sizes[position] if has_own else 0,
        )

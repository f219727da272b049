"""Writes and reads jobs in the format of BOINC's web RPCs: their files and their templates.

Each job includes its own templates. With BOINC's alternative, a file templates/APP_in on the server, the
stock server refuses all jobs under PHP 8. Line ends matter: the stock scheduler looks for <result> and
<file_info> at the ends of lines, and sends no work if they are elsewhere.
"""

from __future__ import annotations

import html
import re
from collections.abc import Iterable, Mapping
from dataclasses import asdict
from urllib.parse import quote, unquote

from pymw.boinc.protocol import templates
from pymw.boinc.protocol.jobs import HIGHEST_PRIORITY, VERSION, Input, Output, Workunit
from pymw.boinc.protocol.markup import BadRequest, Fields, block, element, elements, escape
from pymw.errors import ProjectError
from pymw.tasks.counts import FunctionCounts

LONGEST_LINE = 3500  # bytes of a command line for create_work, whose lines also contain file names
_MODE = "local_staged"  # for input files that are already in the project
_ESCAPED_BYTE = re.compile(rb"&#([0-9]{1,3});")
_FILE_REF = re.compile(r"<file_ref>(.*?)</file_ref>", re.DOTALL)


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
        element("cores", workunit.cores) if workunit.cores > 1 else "",
        # Older projects treat every <alike> as true.
        f"<alike>{workunit.alike if workunit.alike == VERSION else ''}</alike>\n" if workunit.alike else "",
        "<by_program/>\n" if workunit.by_program else "",
        element("runtime", workunit.runtime) if workunit.runtime else "",
        element("gpu", workunit.gpu) + element("gpu_memory", workunit.gpu_memory) if workunit.gpu else "",
        _platforms(workunit.platforms),
        function_element(workunit.function) + element("calls", workunit.calls) if workunit.function else "",
        "" if workunit.network is None else element("network", int(workunit.network)),
        # Not <priority>, with which a stock server would put the job before those of other applications.
        element("own_priority", repr(workunit.priority)) if workunit.priority else "",
        "<transient/>\n" if workunit.is_transient else "",
    )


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
        runtime=job_fields.name("runtime") if "runtime" in job_fields else "",
        gpu=job_fields.name("gpu"),
        gpu_memory=job_fields.integer("gpu_memory", 0, 0, 2**53),
        platforms=tuple(job_fields.get("platforms", "").split()),
        function=read_function(job_fields),
        calls=job_fields.integer("calls", 1, 1),
        network=job_fields.integer("network", 1) != 0 if "network" in job_fields else None,
        priority=job_fields.number("own_priority", 0.0, -HIGHEST_PRIORITY, HIGHEST_PRIORITY),
        is_transient="transient" in job_fields,
    )


def function_element(name: str) -> str:
    """Write the name of a function, which may have any characters."""
    return element("function", quote(name, errors="replace"))


def read_function(fields: Fields) -> str:
    """Read what `function_element` wrote; "" if there is none."""
    return unquote(fields.get("function", "").strip())


def counts(functions: Mapping[str, FunctionCounts]) -> str:
    """Write a program's numbers of tasks, by function."""
    parts = []
    for name, numbers in functions.items():
        fields = [element(field, int(number)) for field, number in asdict(numbers).items()]
        parts.append(block("counts", function_element(name), *fields))
    return block("functions", *parts)


def read_counts(text: str) -> dict[str, FunctionCounts]:
    """Read the content of what `counts` wrote."""
    functions = {}
    for _, content in elements(text):
        fields = Fields(content)
        numbers = {field: fields.integer(field, high=2**53) for field in asdict(FunctionCounts())}
        is_open = bool(numbers.pop("is_open"))
        functions[read_function(fields)] = FunctionCounts(**numbers, is_open=is_open)
    return functions


def _input_file(file: Input) -> str:
    disk = element("disk", file.disk) if file.disk else ""
    source = element("source", file.file)
    return block("input_file", element("mode", _MODE), source, _platforms(file.platforms), disk)


def _platforms(names: tuple[str, ...]) -> str:
    return element("platforms", " ".join(names)) if names else ""


def _command_line(escaped: str) -> str:
    """Undo the escaping that `job` applied to a command line."""
    data = html.unescape(escaped).encode()
    return _ESCAPED_BYTE.sub(lambda match: bytes([int(match[1]) & 255]), data).decode("utf-8", "replace")


def _inputs(text: str, template: str) -> Iterable[Input]:
    files = [Fields(content) for tag, content in elements(text) if tag == "input_file"]
    infos = [content for tag, content in elements(template) if tag == "file_info"]
    references = [Fields(content) for content in _FILE_REF.findall(template)]
    if not len(files) == len(infos) == len(references):
        raise BadRequest(f"wrong # of input files: need {len(infos)}, got {len(files)}")
    for file, info, reference in zip(files, infos, references, strict=True):
        if file.get("mode", "").strip() != _MODE:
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

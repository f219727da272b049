"""The elements of a scheduler's reply, as clients read them."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from pymw.boinc.protocol import job_names, jobs
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.markup import block, element, escape
from pymw_packager import gzip_transfer
from pymw_packager.names import APP

from pymw_server.embedded.records import stages
from pymw_server.embedded.records.app_versions import AppVersion
from pymw_server.embedded.records.input_files import Staged
from pymw_server.embedded.scheduling.work_choice import Assignment
from pymw_server.protocol import code_signing

VERSION = 803  # 8.3, the BOINC scheduler whose replies these are like
TITLE = "PyMW"


@dataclass(frozen=True, slots=True)
class ProjectUrls:
    """The URLs for clients.

    Attributes:
        url: the master URL.
        files: the same for files, if others serve them.
    """

    url: str
    files: str = ""

    @property
    def scheduler(self) -> str:
        """The URL at which clients ask for work."""
        return self.url + "cgi"

    @property
    def upload(self) -> str:
        """The URL for uploads. Clients recognize it by the name file_upload_handler."""
        return (self.files or self.url) + "file_upload_handler"

    def download(self, name: str) -> str:
        """Return the URL of a file."""
        return f"{self.files or self.url}download/{name}"


def message(text: str, priority: str = "low") -> str:
    """Return a line for the client's log; with the priority `notice`, for the volunteer's notices too."""
    return f'<message priority="{priority}">{escape(text)}</message>\n'


def named(tag: str, names: Iterable[str]) -> str:
    """Return an element for each name: result_ack, result_abort ..."""
    return "".join(block(tag, element("name", name)) for name in names)


def app() -> str:
    """Return the <app> element."""
    # Otherwise a client mostly believes a job's first estimate, even if that only stands for "unknown".
    exact = element("fraction_done_exact", 1)
    return block("app", element("name", APP), element("user_friendly_name", TITLE), exact)


def app_files(versions: Iterable[AppVersion], gzipped: Mapping[str, int], urls: ProjectUrls) -> str:
    """Return the files of app versions, which may share some. `gzipped` has the bytes of their copies."""
    infos = dict[str, str]()
    for version in versions:
        for position, file in enumerate(version.files):
            infos[file.name] = block(
                "file_info",
                element("name", file.name),
                element("url", urls.download(file.name)),
                _gzipped(urls.download(file.name), gzipped[file.name]) if file.name in gzipped else "",
                "" if position else "<executable/>\n",
                block("file_signature", file.signature),
                element("nbytes", file.nbytes),
            )
    return "".join(infos.values())


def _gzipped(url: str, nbytes: int) -> str:
    """Return the elements that make a client download a file's compressed copy. Browsers ignore them."""
    return element("gzipped_url", url + gzip_transfer.SUFFIX) + element("gzipped_nbytes", nbytes)


def app_version(assigned: Assignment, flops: float) -> str:
    """Return the <app_version> element for an assignment's processors and graphics card.

    Args:
        flops: the speed of one of the computer's processors, to which estimates of run times refer.
    """
    version, cores = assigned.version, assigned.workunit.cores
    references = "".join(
        block("file_ref", element("file_name", file.name), "" if position else "<main_program/>\n")
        for position, file in enumerate(version.files)
    )
    return block(
        "app_version",
        element("app_name", APP),
        element("version_num", version.version_num),
        element("platform", version.platform),
        _plan_class(assigned),
        block("coproc", element("type", escape(assigned.card)), element("count", 1)) if assigned.card else "",
        element("avg_ncpus", cores),
        element("flops", f"{flops:f}"),
        element("cmdline", f"--nthreads {cores}") if cores > 1 else "",
        element("api_version", version.api_version) if version.api_version else "",
        references,
    )


def input_file(staged: Staged, sticky: bool, urls: ProjectUrls) -> str:
    """Return the <file_info> element of an input file."""
    return block(
        "file_info",
        element("name", staged.name),
        element("url", urls.download(staged.name)),
        jobs.STICKY if sticky else "",
        element("md5_cksum", staged.md5),
        element("nbytes", staged.nbytes),
    )


def workunit(job: Workunit) -> str:
    """Return the <workunit> element."""
    return block(
        "workunit",
        element("name", job.name),
        element("app_name", APP),
        element("rsc_fpops_est", f"{job.rsc_fpops_est:f}"),
        element("rsc_fpops_bound", f"{job.rsc_fpops_bound:f}"),
        element("rsc_memory_bound", f"{job.memory_bound:f}"),
        element("rsc_disk_bound", f"{job.disk_bound:f}"),
        element("command_line", escape(job.command_line)),
        *(_reference(job_input.file, job_input.logical_name) for job_input in job.inputs),
    )


def result(assigned: Assignment, secret: bytes, urls: ProjectUrls) -> str:
    """Return the <result> element, with its output files and their upload certificates."""
    job, version, files, references = assigned.workunit, assigned.version, "", ""
    for position, output in enumerate(job.outputs):
        name = jobs.output_name(assigned.name, assigned.nonce, position)
        files += block(
            "file_info",
            element("name", name),
            "<generated_locally/>\n<upload_when_present/>\n",
            element("max_nbytes", job.max_nbytes_of(output)),
            element("url", urls.upload),
            block("xml_signature", code_signing.certificate(name, job.max_nbytes_of(output), secret)),
        )
        references += _reference(name, output.logical_name, "<optional/>\n" if output.optional else "")
    return files + block(
        "result",
        element("name", assigned.name),
        element("wu_name", job.name),
        element("report_deadline", int(assigned.deadline)),
        element("platform", version.platform),
        element("version_num", version.version_num),
        _plan_class(assigned),
        "<report_immediately/>\n",
        references,
    )


def work(
    assigned: Sequence[Assignment],
    flops: float,
    staged: Mapping[str, Staged],
    gzipped: Mapping[str, int],
    secret: bytes,
    urls: ProjectUrls,
    held: Collection[str] = (),
) -> str:
    """Return everything that a client needs for these results.

    Args:
        staged: the inputs of their workunits.
        gzipped: as for `app_files`.
        held: the names of the results that the client has, or reports now.
    """
    known_workunits = {name.rpartition("_")[0] for name in held}
    assigned = [_renamed(each) if each.workunit.name in known_workunits else each for each in assigned]
    versions = {assignment.version.id: assignment.version for assignment in assigned}
    parts, sent = [app(), app_files(versions.values(), gzipped, urls)], set[str]()
    kinds = {(each.version.id, _plan_class(each)): each for each in assigned}
    parts += [app_version(kinds[kind], flops) for kind in sorted(kinds)]
    # A client downloads files as they are listed, and an idle processor takes the first job that is complete.
    # In this order that is the job which the client prefers anyway, so the project knows which ones run.
    for assignment in sorted(assigned, key=lambda each: stages.order_in_reply(each.name)):
        for job_input in assignment.workunit.inputs:
            if job_input.file not in sent:
                parts.append(input_file(staged[job_input.file], job_input.sticky, urls))
                sent.add(job_input.file)
    for assignment in assigned:
        parts += [workunit(assignment.workunit), result(assignment, secret, urls)]
    return "".join(parts)


def _renamed(assigned: Assignment) -> Assignment:
    """Return an assignment whose workunit has a name that is new to the client.

    A client ignores a workunit whose name it has (client/cs_scheduler.cpp). The result would run with the
    earlier one's bounds, command line and invitation.
    """
    return replace(assigned, workunit=replace(assigned.workunit, name=f"{assigned.name}_r{assigned.nonce}"))


def _plan_class(assigned: Assignment) -> str:
    """Return the <plan_class> element, by which a client tells apart app versions with the same files.

    Clients take the number of cores and the type of card from the app version, so each needs its own class.
    """
    job, card = assigned.workunit, assigned.card
    needs = job_names.card_class(job.gpu, card, job.cores) if card else job_names.plan_class(job.cores)
    plan_class = "_".join(filter(None, [assigned.version.plan_class, needs]))
    return element("plan_class", plan_class) if plan_class else ""


def _reference(file: str, logical_name: str, options: str = "") -> str:
    return block("file_ref", element("file_name", file), element("open_name", logical_name), options)

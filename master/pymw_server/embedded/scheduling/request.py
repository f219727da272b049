"""Reads scheduler requests, as far as this server uses them."""

from __future__ import annotations

import re
from dataclasses import dataclass, field, replace
from itertools import islice
from operator import itemgetter

from pymw.boinc.protocol import markup, task_messages
from pymw.boinc.protocol.markup import Fields
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw_platforms import all_platforms
from pymw_worker.supervisor import live

from pymw_server.embedded.scheduling import cards
from pymw_server.embedded.scheduling.cards import Cards

BRAND = "PyMW"  # by which a private client is known (private_client.py)
IDENTITY_PREFIX = "pymw-"  # of the cpid of a computer that a script has started (private_client.py)
STDERR_LENGTH = 65_536  # characters that are kept
_RESULTS = 10_000  # that are read of one request
_LEAST_ON = 0.05  # of the time: a new client may report far too little
_ELEMENTS = 30_000  # the same, with all else that is in it
_MESSAGES = 1000
_PRESENT = 1  # the status of a file that a client has downloaded
_PREFERENCES = re.compile(
    "<(cpu_usage_limit|(?:niu_)?max_ncpus_pct|ram_max_used_(?:busy|idle)_pct|disk_m[a-z_]{1,20}"
    "|(?:niu_)?suspend_cpu_usage)>([^<]*)</"
)
_LOGGED_JOB = re.compile(" nm ([^ ]{1,250}) et ")
_GIGABYTE = 2**30  # in preferences
_NARROW = frozenset(platform.name for platform in all_platforms() if platform.bits == 32)
_END, _REPORT_END = "</scheduler_request>", "</result>"


@dataclass(frozen=True, slots=True)
class UploadedFile:
    """An output as the client reports it.

    Attributes:
        refused: whether the server refused the upload.
    """

    nbytes: int
    md5: str
    refused: bool


@dataclass(frozen=True, slots=True)
class ReportedResult:
    """A finished task.

    Attributes:
        state: 5 if its files are uploaded.
        cpu, elapsed: seconds.
        files: by name.
    """

    name: str
    exit_status: int
    state: int
    cpu: float
    elapsed: float
    stderr: str
    files: dict[str, UploadedFile]


@dataclass(frozen=True, slots=True)
class Computer:
    """The client's computer as it describes itself.

    Attributes:
        cpid: the client's own id of it, or the identity that a script has given it.
        ncpus: its processors, of which the volunteer gives `processors`, for `on_fraction` of the time.
        fewest_processors: those that the volunteer gives at least, while the computer is in use or while it
            is not; 0 stands for `processors`. processors.py finds out which of the two holds now.
        fpops: floating-point operations per second of a processor.
        memory: bytes.
        processor_vendor, processor_model, processor_features: in the system's words, "GenuineIntel",
            "Intel(R) Core(TM) i7 [Family 6 Model 158 Stepping 10]" and "fpu vme de sse2".
        lent_memory, lent_disk: bytes that the volunteer gives to the project's tasks; 0 if the client does
            not report them.
        usage: the part of each second in which the volunteer lets it compute. `on_fraction` includes it.
        yields_to_programs: whether the client pauses while other programs keep the processors busy.
        cards: its graphics cards, with the work that it asks for them.
    """

    cpid: str
    domain_name: str
    os: str
    ncpus: int
    fpops: float
    memory: float
    processor_vendor: str = ""
    processor_model: str = ""
    processor_features: str = ""
    processors: int = 1
    on_fraction: float = 1.0
    lent_memory: float = 0.0
    lent_disk: float = 0.0
    cards: tuple[Cards, ...] = ()
    usage: float = 1.0
    yields_to_programs: bool = False
    fewest_processors: int = 0


@dataclass(frozen=True, slots=True)
class Clocks:
    """A client's clocks, in seconds; 0 if it has none.

    Attributes:
        session: when it was started, by its own time.
        uptime, active_time: how long it has ever run, and how much of that it was not suspended.
    """

    session: float = 0.0
    uptime: float = 0.0
    active_time: float = 0.0


@dataclass(frozen=True, slots=True)
class SchedulerRequest:
    """A request to the scheduler.

    Attributes:
        platforms: the client's own first, then others that it accepts, the best first.
        wants_work: whether it asks for tasks; for its processors `seconds` of run time, or enough for
            `instances` idle ones.
        others: names of the tasks that it has besides those it reports; None if it does not list them.
        files: the project's sticky files that it has.
        downloads: those of them that have not arrived yet.
        trickles: how many trickle-up messages it sends.
        messages: those about running tasks, with the tasks' names, oldest first.
        multiple_clients: whether several clients may run on this computer; each counts as a computer.
        no_new_tasks: whether the volunteer wants no tasks, not even lost ones again.
        taken: how many of the reports the database has already.
        has_other_projects: whether any has a resource share.
        others_have_work: whether any of them has tasks to run.
        free_processors: if its workers stay, the most processors for which it may get tasks; else None.
        remaining: the client's estimates of its tasks' remaining seconds, by name; None unless it was asked.
        finished: the names of the tasks in its job log, if it was asked for that.
        client_time: the unix time by its own clock; 0 if it does not say.
        is_private: whether it works only for this project, under `serve --compute` or a script.
    """

    authenticator: str
    hostid: int
    rpc_seqno: int
    client: str
    platforms: tuple[str, ...]
    wants_work: bool
    seconds: float
    instances: float
    code_sign_key: str
    computer: Computer
    reports: list[ReportedResult] = field(default_factory=list)
    others: set[str] | None = None
    files: list[str] = field(default_factory=list)
    downloads: frozenset[str] = frozenset()
    trickles: int = 0
    messages: list[tuple[str, TaskMessages]] = field(default_factory=list)
    multiple_clients: bool = False
    no_new_tasks: bool = False
    taken: int = 0
    has_other_projects: bool = False
    others_have_work: bool = False
    free_processors: int | None = None
    clocks: Clocks = Clocks()
    remaining: dict[str, float] | None = None
    finished: frozenset[str] = frozenset()
    client_time: float = 0.0
    is_private: bool = False


def read(body: bytes) -> SchedulerRequest:
    """Read a scheduler request. Raises BadRequest."""
    return _read(body.decode("latin-1"))


def read_beginning(body: bytes) -> SchedulerRequest:
    """Read the first reports of a request that is too long to be read whole. Raises BadRequest.

    The client reports the others again, as they are not acknowledged, and gets no work until it has. Messages
    are acknowledged unread, or the next request would be as long.
    """
    request = _read(_whole_reports(body.decode("latin-1")) + _END)
    return replace(request, wants_work=False, others=None, trickles=1)


def _whole_reports(text: str) -> str:
    """Cut a request after its last complete report. A truncated stderr may contain any end tag."""
    last = text.rfind(markup.STDERR_END)
    for stderr_end in (last, text.rfind(markup.STDERR_END, 0, max(0, last))):
        end = text.find(_REPORT_END, max(0, stderr_end))
        if stderr_end >= 0 and end >= 0:
            return text[: end + len(_REPORT_END)]
    return text.partition("<result>")[0]


class _Elements:
    """The elements of a request: those that repeat, by their kind, and the others as `fields`.

    The attributes are those of SchedulerRequest, but `messages` also have their times.
    """

    def __init__(self, text: str) -> None:
        """Read a request. Raises BadRequest."""
        self.fields = Fields("")
        self.reports: list[ReportedResult] = []
        self.alternative_platforms: list[str] = []
        self.others: set[str] | None = None
        self.files: list[str] = []
        self.downloads: set[str] = set()
        self.remaining: dict[str, float] | None = None
        self.trickles = 0
        self.messages: list[tuple[int, str, TaskMessages]] = []
        text, sections = markup.without_raw_text(text)
        content = markup.inside(text, "scheduler_request")
        for tag, inner in islice(markup.elements(content), _ELEMENTS):
            if tag == "result" and len(self.reports) < _RESULTS:
                if report := _report(inner, sections):
                    self.reports.append(report)
            elif tag == "alt_platform":
                self.alternative_platforms.append(Fields(inner).name())
            elif tag == "other_results":
                listed = markup.elements(inner)
                self.others = {Fields(part).name() for child, part in listed if child == "other_result"}
            elif tag == "in_progress_results":
                tasks = (Fields(part) for _, part in islice(markup.elements(inner), _RESULTS))
                self.remaining = {task.name(): task.number("time_remaining") for task in tasks}
            elif tag == "file_info":
                self._add_file(Fields(inner))
            elif tag == "msg_from_host":
                self._add_message(inner)
            else:
                self.fields.setdefault(tag, inner)

    def _add_file(self, file: Fields) -> None:
        self.files.append(file.name())
        if file.integer("status", _PRESENT, -(2**31)) != _PRESENT:
            self.downloads.add(file.name())

    def _add_message(self, content: str) -> None:
        self.trickles += 1
        if self.trickles > _MESSAGES:
            return
        about = Fields(content)
        if about.get("variety", "").strip() == live.VARIETY:
            message = about.integer("time"), about.name("result_name"), task_messages.read(content)
            self.messages.append(message)


def _read(text: str) -> SchedulerRequest:
    elements = _Elements(text)
    fields = elements.fields
    # Windows on ARM names the 32-bit platform before the 64-bit one, which has far more packages.
    alternatives = sorted(elements.alternative_platforms, key=lambda name: name in _NARROW)
    platforms = filter(None, [fields.name("platform_name"), *alternatives])
    version = "core_client_major_version", "core_client_minor_version", "core_client_release"
    seconds = max(fields.number("work_req_seconds"), fields.number("cpu_req_secs"))
    times = Fields(fields.get("time_stats", ""))
    instances, computer = fields.number("cpu_req_instances"), _computer(fields, times)
    asks = seconds > 0 or instances > 0 or any(each.want_work for each in computer.cards)
    return SchedulerRequest(
        authenticator=fields.text("authenticator"),
        hostid=fields.integer("hostid"),
        rpc_seqno=fields.integer("rpc_seqno"),
        client=".".join(str(fields.integer(part)) for part in version),
        platforms=tuple(dict.fromkeys(platforms))[:20],
        wants_work=asks and not fields.integer("dont_send_work"),
        seconds=seconds,
        instances=instances,
        code_sign_key=fields.get("code_sign_key", "").strip(),
        computer=computer,
        reports=elements.reports,
        others=elements.others,
        files=[name for name in elements.files if name],
        downloads=frozenset(elements.downloads),
        trickles=elements.trickles,
        messages=[(name, message) for _, name, message in sorted(elements.messages, key=itemgetter(0))],
        multiple_clients=fields.integer("allow_multiple_clients") != 0,
        no_new_tasks=fields.integer("dont_send_work") != 0,
        has_other_projects=fields.number("resource_share_fraction", 1) < 1,
        others_have_work=fields.number("rrs_fraction", 1) != 1,  # above 1 if we have none ourselves
        clocks=Clocks(
            session=times.number("client_start_time"),
            uptime=times.number("total_duration"),
            active_time=times.number("total_active_duration"),
        ),
        remaining=elements.remaining,
        finished=frozenset(_LOGGED_JOB.findall(fields.get("job_log", ""))),
        client_time=times.number("now", high=1e10),
        is_private=fields.text("client_brand") == BRAND,
    )


def _computer(request: Fields, times: Fields) -> Computer:
    fields = Fields(request.get("host_info", ""))
    preferences = Fields("")  # which are many, and few are used
    preferences.update(_PREFERENCES.findall(request.get("working_global_preferences", "")))
    ncpus, memory = fields.integer("p_ncpus", 1, 1, 4096), fields.number("m_nbytes")
    # A client starts a task if it fits while the computer is idle.
    lent = max(preferences.number(f"ram_max_used_{when}_pct", 0, 0, 100) for when in ("busy", "idle"))
    usage = (preferences.number("cpu_usage_limit") or 100) / 100  # 0 stands for no limit, too
    processors = _processors(ncpus, preferences)
    on_fraction = usage
    for name in ("on_frac", "active_frac"):  # of the time, and of the time in which the client runs
        on_fraction *= times.number(name, 1)
    # A client replaces its host_cpid now and then, but it keeps the id of its user for good.
    identity = request.text("cross_project_id", 64)
    return Computer(
        cpid=identity if identity.startswith(IDENTITY_PREFIX) else fields.text("host_cpid", 64),
        domain_name=fields.text("domain_name", 100),
        os=f"{fields.text('os_name', 60)} {fields.text('os_version', 100)}".strip(),
        ncpus=ncpus,
        # Before its benchmarks a client sends 0 or a default.
        fpops=fields.number("p_fpops", 1e9, 0, 1e13) or 1e9,
        memory=memory,
        processor_vendor="".join(fields.text("p_vendor", 60).split()),
        processor_model=fields.text("p_model", 256),
        processor_features=fields.text("p_features", 10_000),
        processors=max(processors),
        fewest_processors=min(processors),
        on_fraction=min(1.0, max(_LEAST_ON, on_fraction)),
        lent_memory=memory * (lent or 100) / 100,
        lent_disk=_lent_disk(fields, Fields(request.get("disk_usage", "")), preferences),
        cards=cards.read(request.get("coprocs", "")),
        usage=min(1.0, max(_LEAST_ON, usage)),
        yields_to_programs=any(preferences.number(f"{when}suspend_cpu_usage") for when in ("", "niu_")),
    )


def _processors(ncpus: int, preferences: Fields) -> list[int]:
    """Return the processors that a client uses while its computer is in use, and while it is not."""
    in_use = preferences.number("max_ncpus_pct")
    not_in_use = preferences.number("niu_max_ncpus_pct", -1, -1)
    percents = (in_use, in_use if not_in_use < 0 else not_in_use)  # older clients have only the first
    return [max(1, min(ncpus, int(ncpus * (percent or 100) / 100))) for percent in percents]


def _lent_disk(computer: Fields, usage: Fields, preferences: Fields) -> float:
    """Return the bytes that BOINC may still use, as max_allowable_disk in its sched/sched_send.cpp does.

    d_project_share is not a limit: the client only enforces it once all projects together use too much.
    """
    if not (total := computer.number("d_total")):
        return 0.0
    free = computer.number("d_free") - preferences.number("disk_min_free_gb") * _GIGABYTE
    limits = (
        preferences.number("disk_max_used_gb") * _GIGABYTE,
        preferences.number("disk_max_used_pct") / 100 * total,
    )
    used = usage.number("d_boinc_used_total")
    return max(1.0, min([free, *(limit - used for limit in limits if limit)]))


def _report(text: str, sections: list[str]) -> ReportedResult | None:
    fields, files = Fields(""), dict[str, UploadedFile]()
    for tag, inner in markup.elements(text):
        if tag == "file_info" and len(files) < 100:
            file_info = Fields(inner)
            refused = "error_msg" in file_info
            files[file_info.name()] = UploadedFile(
                file_info.integer("nbytes", -1, -1, 2**53), file_info.text("md5_cksum", 32).lower(), refused
            )
        else:
            fields.setdefault(tag, inner)
    if not (name := fields.name()):
        return None
    raw = markup.raw_text(fields.get("stderr_out", ""), sections)
    return ReportedResult(
        name=name,
        exit_status=fields.integer("exit_status", 204, -(2**31)),
        state=fields.integer("state"),
        cpu=fields.number("final_cpu_time", high=1e9),
        elapsed=fields.number("final_elapsed_time", high=1e9),
        stderr=markup.as_printed(raw[-STDERR_LENGTH:].encode("latin-1").decode("utf-8", "replace")),
        files=files,
    )

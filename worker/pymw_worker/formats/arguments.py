"""Writes and reads the arguments of one task."""

from pymw_worker import text
from pymw_worker.errors import FormatError
from pymw_worker.formats import container, outcome, shared_disk

KIND = "arguments"

_YES = "yes"
_TIMEOUT = "timeout"
_DISK = "disk"
_KEEP = "keep"
_MAP = "map"
_WITH_OUTPUT = " output"
_ARGUMENTS = "arguments"
_OUTPUTS = "outputs"  # a member, so that older workers, which would lose the files, refuse the task
_GPU = "gpu"  # likewise: they would run it without a card


class Arguments(object):
    """The contents of an arguments file.

    Attributes:
        bundle: SHA-256 of the manifest of the code bundle that they belong to.
        task, run: the master's names of the task and of its run.
        pickle: bytes of the pickled pair (args, kwargs).
        network: whether the task may use the network on a volunteer's computer.
        agreement: when two results agree; "" if they must be equal. The result repeats it.
        live: a Live if the program wants messages while the task runs, or None.
    """

    def __init__(self, bundle, task, pickle, run="", network=False, agreement="", live=None):
        self.bundle = bundle
        self.task = task
        self.run = run
        self.pickle = pickle
        self.network = network
        self.agreement = agreement
        self.live = live


class Live(object):
    """The messages that the program wants from a running task: its reports, and perhaps its output.

    Attributes:
        period: seconds between two messages from a volunteer's computer; 0 if the project accepts none.
        output: whether messages include the end of stdout and stderr.
    """

    def __init__(self, period=0, output=False):
        self.period = period
        self.output = output


class WorkerOptions(object):
    """What an arguments file tells the worker besides the call. Give each attribute as a keyword.

    To add an option, give it a default here, a line in `write`, and a function that reads it.

    Attributes:
        run, network, agreement, live: as in Arguments.
        outputs: patterns of the output files to return.
        most: the bytes of files that the task may write, and so of its output files; None for no limit.
        timeout: seconds that the task may run; None for no limit.
        gpu: as the function `gpu` returns it.
        keep: likewise.
        map_name: as `map_of` returns it; it is written only with `keep`.
        wish: a shared_disk.Wish, or None.
    """

    run = ""
    network = False
    agreement = ""
    live = None
    outputs = ()
    most = None
    timeout = None
    gpu = None
    keep = ""
    map_name = ""
    wish = None

    def __init__(self, **given):
        for name in given:
            if not hasattr(WorkerOptions, name):
                raise TypeError("an arguments file has no option %s" % name)
        self.__dict__.update(given)


def write(bundle, task, pickle, options, compress=False):
    """Return the bytes of an arguments file with these WorkerOptions. See Arguments and container.pack."""
    facts = {"bundle": bundle, "task": task}
    if options.run:
        facts["run"] = options.run
    if options.network:
        facts["network"] = _YES
    if options.agreement:
        facts[outcome.AGREEMENT] = options.agreement
    if options.timeout is not None:
        facts[_TIMEOUT] = repr(float(options.timeout))
    if options.most:
        facts[_DISK] = "%d" % options.most
    if options.keep:
        facts[_KEEP] = options.keep
    if options.keep and options.map_name:
        facts[_MAP] = options.map_name
    if options.live:
        facts["live"] = "%d%s" % (options.live.period, _WITH_OUTPUT if options.live.output else "")
    members = {_ARGUMENTS: pickle}
    if options.outputs:
        members[_OUTPUTS] = text.to_bytes("\n".join(["%d" % (options.most or 0)] + list(options.outputs)))
    if options.gpu:
        members[_GPU] = text.to_bytes("%s %d" % options.gpu)
    if options.wish:
        members[shared_disk.MEMBER] = shared_disk.write(options.wish)
    return container.pack(KIND, facts, members, compress)


def pack(
    bundle,
    task,
    pickle,
    run="",
    compress=False,
    network=False,
    agreement="",
    live=None,
    outputs=(),
    most=None,
    timeout=None,
    gpu=None,
    keep="",
    map_name="",
):
    """Call `write`, with the parameters that earlier releases have offered. New options are not added."""
    options = WorkerOptions(
        run=run,
        network=network,
        agreement=agreement,
        live=live,
        outputs=outputs,
        most=most,
        timeout=timeout,
        gpu=gpu,
        keep=keep,
        map_name=map_name,
    )
    return write(bundle, task, pickle, options, compress)


def read(source):
    """Read an arguments file (path or bytes) and check all of it; returns Arguments. Raises FormatError."""
    box = container.read(source, KIND)
    required = [name for name in box.members if name not in (_OUTPUTS, _GPU, shared_disk.MEMBER)]
    if required != [_ARGUMENTS] or "bundle" not in box.facts:
        raise FormatError("the arguments file lacks its arguments or its code bundle, or has other members")
    facts = box.facts
    return Arguments(
        facts["bundle"],
        facts.get("task", ""),
        box.read(_ARGUMENTS),
        facts.get("run", ""),
        _network(box),
        facts.get(outcome.AGREEMENT, ""),
        _live(box),
    )


def agreement(source):
    """Return the agreement of an arguments file: when two results agree. Raises FormatError."""
    return container.read(source, KIND).facts.get(outcome.AGREEMENT, "")


def outputs(source):
    """Return the patterns of the output files to return, and the most bytes that these may have.

    None instead of the bytes means no limit. Raises FormatError.
    """
    box = container.read(source, KIND)
    if _OUTPUTS not in box.members:
        return [], None
    lines = text.to_text(box.read(_OUTPUTS)).split("\n")
    try:
        return lines[1:], int(lines[0]) or None
    except ValueError:
        raise FormatError("the arguments file does not say how large the output files may be")


def ask_for_files(path):
    """Return whether the arguments in a file ask for output files."""
    try:
        return _OUTPUTS in container.read(path, KIND).members
    except FormatError:
        return False


def ask_for_shared_disk(path):
    """Return whether the arguments in a file ask to run on the program's disk, without a sandbox."""
    try:
        return shared_disk.MEMBER in container.read(path, KIND).members
    except FormatError:
        return False


def timeout(path):
    """Return the time limit of the task in seconds from an arguments file; None for no limit."""
    try:
        seconds = float(container.read(path, KIND).facts.get(_TIMEOUT, ""))
    except ValueError:  # includes FormatError, which the task's process reports
        return None
    if seconds > 0:
        return seconds
    return None


def disk(path):
    """Return the bytes of files that the task may write, from an arguments file; 0 if it does not say."""
    try:
        return max(0, int(container.read(path, KIND).facts.get(_DISK, "")))
    except ValueError:  # includes FormatError, which the task's process reports
        return 0


def ask_for_network(path):
    """Return whether the arguments in a file ask for the network."""
    try:
        return _network(container.read(path, KIND))
    except FormatError:
        return False  # the task will not run at all


def keep(path):
    """Return the name of the task's program if the task may share a process with other jobs; otherwise ""."""
    try:
        return container.read(path, KIND).facts.get(_KEEP, "")
    except FormatError:
        return ""  # the task will not run at all


def map_of(path):
    """Return a name that only the jobs of one map have, if they may share a process; otherwise ""."""
    try:
        return container.read(path, KIND).facts.get(_MAP, "")
    except FormatError:
        return ""  # the task will not run at all


def gpu(path):
    """Return the kind of graphics card that a task needs, and its least bytes of memory; None for no card."""
    try:
        box = container.read(path, KIND)
        if _GPU not in box.members:
            return None
        kind, _, memory = str(box.read(_GPU).decode("ascii", "ignore")).partition(" ")
    except FormatError:
        return None  # the task will not run at all
    return kind, int(memory) if memory.isdigit() else 0


def live(source):
    """Return the Live of an arguments file; None if it has none, or cannot be read."""
    try:
        return _live(container.read(source, KIND))
    except FormatError:
        return None


def _live(box):
    period = box.facts.get("live", "").replace(_WITH_OUTPUT, "")
    return Live(int(period), box.facts["live"].endswith(_WITH_OUTPUT)) if period.isdigit() else None


def _network(box):
    return box.facts.get("network") == _YES

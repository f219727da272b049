"""Writes and reads the arguments of one task."""

from pymw_worker import text
from pymw_worker.errors import FormatError
from pymw_worker.formats import container, outcome, shared_disk

KIND = "arguments"
UNREAD = True  # the value of an option of which `read_options` only tells that it is set

_YES = "yes"
_TIMEOUT = "timeout"
_DISK = "disk"
_KEEP = "keep"
_MAP = "map"
_ISOLATED = "isolated"
_WITH_OUTPUT = " output"
_ARGUMENTS = "arguments"
_OUTPUTS = "outputs"  # a member, because a worker refuses a member that it does not know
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

    To add an option, give it a default here, and a line in `write` and in `read_options`. Each runner must
    then say in its Treatment what it does with the option.

    Attributes:
        run, network, agreement, live: as in Arguments.
        outputs: patterns of the output files to return.
        most: the bytes of files that the task may write; None if the file does not say.
        most_returned: the bytes of its output files; None for no limit. By default `write` takes `most`, but
            stored files of PyMW 1.x may have only this limit.
        timeout: seconds that the task may run; None for no limit.
        gpu: the kind of GPU that the task needs, and its least bytes of memory; None for no GPU.
        keep: the name of the task's program if the task may share a process with other jobs; otherwise "".
        map_name: a name that only the jobs of one map have; it is written only with `keep`.
        wish: a shared_disk.Wish, or None.
        isolation: None if the task may import the volunteer's own packages. Otherwise a tuple of the only
            platforms on which it may, because the project cannot send packages to them.
    """

    run = ""
    network = False
    agreement = ""
    live = None
    outputs = ()
    most = None
    most_returned = None
    timeout = None
    gpu = None
    keep = ""
    map_name = ""
    wish = None
    isolation = None

    def __init__(self, **given):
        for name in given:
            if not hasattr(WorkerOptions, name):
                raise TypeError("an arguments file has no option %s" % name)
        self.__dict__.update(given)


class Treatment(object):
    """What one runner of tasks does with the fields of WorkerOptions. A test checks that it names each one.

    Args:
        implements: the names of the fields that it acts on.
        refuses: by name, why it does not run a task that has the option.
        ignores: by name, why the task may run there without it.
    """

    def __init__(self, implements, refuses, ignores):
        self.implements = implements
        self.refuses = refuses
        self.ignores = ignores

    def refusal(self, options):
        """Return why the runner does not run a task with these WorkerOptions; "" if it does."""
        for name in sorted(self.refuses):
            if getattr(options, name) != getattr(WorkerOptions, name):
                return self.refuses[name]
        return ""


_DEFAULTS = WorkerOptions()


def write(bundle, task, pickle, options=_DEFAULTS, compress=False):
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
    if options.isolation is not None:
        facts[_ISOLATED] = " ".join((_YES,) + tuple(options.isolation))
    if options.live:
        facts["live"] = "%d%s" % (options.live.period, _WITH_OUTPUT if options.live.output else "")
    members = {_ARGUMENTS: pickle}
    if options.outputs:
        most = options.most_returned or options.most or 0
        members[_OUTPUTS] = text.to_bytes("\n".join(["%d" % most] + list(options.outputs)))
    if options.gpu:
        members[_GPU] = text.to_bytes("%s %d" % options.gpu)
    if options.wish:
        members[shared_disk.MEMBER] = shared_disk.write(options.wish)
    return container.pack(KIND, facts, members, compress)


def read(source):
    """Read the call in an arguments file (path or bytes), and check it; returns Arguments.

    Raises FormatError.
    """
    box = container.read(source, KIND)
    required = [name for name in box.members if name not in (_OUTPUTS, _GPU, shared_disk.MEMBER)]
    if required != [_ARGUMENTS] or "bundle" not in box.facts:
        raise FormatError("the arguments file lacks its arguments or its code bundle, or has other members")
    options = _options_in_facts(box.facts)
    return Arguments(
        box.facts["bundle"],
        box.facts.get("task", ""),
        box.read(_ARGUMENTS),
        options.run,
        options.network,
        options.agreement,
        options.live,
    )


def read_options(source, with_patterns=True):
    """Return the WorkerOptions of an arguments file (path or bytes). Raises FormatError.

    Their `wish` is UNREAD if the file has one: it counts only if it comes from the very bytes whose signature
    is checked (supervisor/shared_disk.py).

    Args:
        with_patterns: False makes `outputs` UNREAD if the file has any.
    """
    box = container.read(source, KIND)
    options = _options_in_facts(box.facts)
    if _GPU in box.members:
        options.gpu = _gpu(box.read(_GPU))
    if shared_disk.MEMBER in box.members:
        options.wish = UNREAD
    if _OUTPUTS in box.members and with_patterns:
        options.outputs, options.most_returned = _outputs(box.read(_OUTPUTS))
    elif _OUTPUTS in box.members:
        options.outputs = UNREAD
    return options


def _options_in_facts(facts):
    return WorkerOptions(
        run=facts.get("run", ""),
        network=facts.get("network") == _YES,
        agreement=facts.get(outcome.AGREEMENT, ""),
        live=_live(facts.get("live", "")),
        most=_positive(int, facts.get(_DISK, "")),
        timeout=_positive(float, facts.get(_TIMEOUT, "")),
        keep=facts.get(_KEEP, ""),
        map_name=facts.get(_MAP, ""),
        isolation=tuple(facts[_ISOLATED].split()[1:]) if _ISOLATED in facts else None,
    )


def _positive(convert, fact):
    """Return the number in a fact; None unless it has one above 0."""
    try:
        number = convert(fact)
    except ValueError:
        return None
    return number if number > 0 else None


def _live(fact):
    period = fact.replace(_WITH_OUTPUT, "")
    return Live(int(period), fact.endswith(_WITH_OUTPUT)) if period.isdigit() else None


def _gpu(member):
    kind, _, memory = str(member.decode("ascii", "ignore")).partition(" ")
    return kind, int(memory) if memory.isdigit() else 0


def _outputs(member):
    """Return the patterns of the output files, and the most bytes that these may have."""
    lines = text.to_text(member).split("\n")
    try:
        return tuple(lines[1:]), int(lines[0]) or None
    except ValueError:
        raise FormatError("the arguments file does not say how large the output files may be")

"""Writes and reads what a worker that stays and its project say to each other (docs/contributors/formats.md).

Both sides use this module, and neither trusts the other: whatever is read has the stated types and ranges.
"""

import re

from pymw_worker import names, text
from pymw_worker.errors import FormatError
from pymw_worker.formats import container

ROUTE = "stay"  # below the project's URL

BEAT = 2.0  # seconds between the asks of a worker whose job is running, if the job is young or has news
SLOWEST_BEAT = 55.0  # the same for an old job; many proxies close a connection that is idle for a minute
PAUSE_PER_AGE = 0.2  # between these two, the pause is at most this part of the job's age
HOLD = 5.0  # seconds for which a project may keep an ask waiting
SILENCE = 8.0  # seconds without an ask after which a worker counts as silent, if it has the pace BEAT

MOST_BYTES = 8 << 20  # of a message
MOST_FILES = 7 << 20  # bytes of the input files in an answer
MOST_INLINE = 1 << 20  # bytes of the output files in an ask
PIECE = 1 << 18  # bytes of a part in an ask
MOST_KEPT = 32 << 20  # bytes of input files that a worker keeps
MOST_STDERR = 63 << 10  # characters at the end of a job's stderr; as much as a client sends
MOST_NAMES = 200  # in each list

# The states of the job that an ask names.
STARTED, RUNNING, SUSPENDED, DONE, DROPPED = "started", "running", "suspended", "done", "dropped"
BUSY = "busy"  # the state of a worker whose other connection is busy with a transfer
# What an answer tells the worker to do next.
JOB, NOTHING, CANCEL, LEAVE = "job", "nothing", "cancel", "leave"

# The logical names of an invited job's spare outputs: for its stay's last ask, and for a guest's outputs.
SPARE = "pymw_spare"
SPARE_OF = {names.RESULT: "pymw_spare_result", names.LOG: "pymw_spare_log", names.FILES: "pymw_spare_files"}
SPARES = (SPARE, SPARE_OF[names.RESULT], SPARE_OF[names.LOG], SPARE_OF[names.FILES])

NO_STAY = "the job will not stay: "  # in its stderr, before the reason

_ASK, _ANSWER = "ask", "answer"  # kinds of containers
_INVITATION = "pymw_stay_"
_SECRET = re.compile("[0-9a-f]{32}\\Z")
_NAME = re.compile("[A-Za-z0-9_][A-Za-z0-9._+-]{0,249}\\Z")
_NUMBER = re.compile("[0-9]{1,9}(\\.[0-9]{1,9})?\\Z")
_OUTPUT = re.compile("([^ ]+) ([^ ]+) ([0-9]{1,18}) ([0-9a-f.]{1,600})\\Z")
_DOWNLOAD = re.compile("[^ ]+ [0-9]{1,18} [0-9a-f]{32}\\Z")
_PIECE = re.compile("[0-9a-f]{32}( [0-9]{1,12}){4}\\Z")
_NUMBERS = ("cpu", "elapsed", "progress", "wait", "left")
_BYTES = re.compile("[0-9]{1,18}\\Z")
_MOST_BYTES_IN_FACT = 10**18 - 1
_MEMORY = ("memory", "kept", "lent")  # the facts of an ask that are left out if they are 0
# The numbers of an answer that are left out if they are None.
_OPTIONAL = ("disk", "delivered", "received", "pause", "length")
_LARGEST = 999999999.0
_EMPTY = "".encode("ascii")


def invitation(secret):
    """Return the logical name of the input file that lets a job stay."""
    return _INVITATION + secret


def secret_in(logical_name):
    """Return the secret of an invitation; None if the name is not one."""
    secret = logical_name[len(_INVITATION) :]
    if logical_name.startswith(_INVITATION) and _SECRET.match(secret):
        return secret
    return None


class Piece(object):
    """Some bytes of a part (formats/parts.py), with all that the project learns of that part.

    Attributes:
        part: the part's name, in 32 hexadecimal digits.
        first, end: the positions of its first call, and of the call after its last one.
        size: its bytes in all.
        offset: the number of its bytes before `data`.
    """

    def __init__(self, part, first, end, size, offset=0, data=_EMPTY):
        self.part = part
        self.first = first
        self.end = end
        self.size = size
        self.offset = offset
        self.data = data


class Ask(object):
    """What a worker says.

    Attributes:
        secret: of the stay.
        job: name of the result that the worker holds; "" for none.
        state: of that job. Without one it is "", BUSY, or SUSPENDED if the worker can take none now.
        is_lasting: whether the worker announces its start, and keeps its guest when it has no contact.
        status: the job's exit status, if it is DONE.
        cpu, elapsed: the job's seconds so far.
        progress: the fraction of the job that is done.
        stderr: what the worker has written about the job, as text.
        outputs: the bytes of output files by logical name. Large ones have been uploaded instead.
        message: the bytes of a trickle-up message about the job.
        piece: a Piece of the job's finished calls, or None.
        wait: seconds for which the project may wait for a job before it answers.
        left: seconds for which the worker still takes new jobs.
        has: names of the input files that the worker has kept.
        memory: the most bytes that the job has had so far.
        kept: the bytes of the worker's processes that no job uses now.
        lent: the bytes that the volunteer lends at this moment; 0 if the client does not say it.
    """

    def __init__(self, secret, job="", state=""):
        self.secret = secret
        self.job = job
        self.state = state
        self.is_lasting = False
        self.status = 0
        self.cpu = self.elapsed = self.progress = self.wait = self.left = 0.0
        self.stderr = ""
        self.outputs = {}
        self.message = _EMPTY
        self.piece = None
        self.has = []
        self.memory = self.kept = self.lent = 0.0

    def pack(self):
        """Return its bytes."""
        facts = {"secret": self.secret, "job": self.job, "state": self.state, "has": " ".join(self.has)}
        facts["status"] = "%d" % self.status
        if self.is_lasting:
            facts["lasting"] = "1"
        for name in _NUMBERS:
            facts[name] = "%.6f" % min(max(0.0, getattr(self, name)), _LARGEST)
        for name in _MEMORY:
            if getattr(self, name):
                facts[name] = "%d" % getattr(self, name)
        members = {"stderr": text.to_bytes(self.stderr), "message": self.message}
        for name, data in self.outputs.items():
            members["outputs/" + name] = data
        piece = self.piece
        if piece is not None:
            facts["piece"] = "%s %d %d %d %d" % (piece.part, piece.first, piece.end, piece.size, piece.offset)
            members["piece"] = piece.data
        return container.pack(_ASK, facts, members)


def read_ask(data):
    """Return the Ask in these bytes. Raises FormatError."""
    box = _opened(data, _ASK)
    ask = Ask(_matching(_SECRET, box.facts.get("secret", "")))
    if box.facts.get("job"):
        ask.job = _name(box.facts["job"])
        ask.state = _one_of((STARTED, RUNNING, SUSPENDED, DONE, DROPPED), box.facts.get("state"))
    else:
        ask.state = _one_of(("", SUSPENDED, BUSY), box.facts.get("state"))
    ask.is_lasting = box.facts.get("lasting") == "1"
    ask.status = int(float(_matching(_NUMBER, box.facts.get("status", ""))))
    for name in _NUMBERS:
        setattr(ask, name, float(_matching(_NUMBER, box.facts.get(name, ""))))
    for name in _MEMORY:
        setattr(ask, name, _bytes(box, name))
    ask.progress = min(ask.progress, 1.0)
    ask.wait = min(ask.wait, HOLD)
    ask.has = [_name(name) for name in _parts(box, "has", " ")]
    ask.stderr = text.to_text(box.read("stderr"))
    ask.message = box.read("message")
    ask.outputs = _members_below(box, "outputs/")
    if "piece" in box.facts:
        ask.piece = _piece(box)
    return ask


def _piece(box):
    words = _matching(_PIECE, box.facts["piece"]).split(" ")
    first, end, size, offset = [int(word) for word in words[1:]]
    data = box.read("piece")
    if first >= end or not data or len(data) != min(PIECE, size - offset):
        raise FormatError("the piece has no calls, or the wrong size")
    return Piece(words[0], first, end, size, offset, data)


class Output(object):
    """How a large output is uploaded: its file's name, its most bytes, and the upload's certificate."""

    def __init__(self, file, max_nbytes, certificate):
        self.file = file
        self.max_nbytes = max_nbytes
        self.certificate = "".join(certificate.split())


class Download(object):
    """The size and the MD5 of an input file that the worker downloads itself."""

    def __init__(self, nbytes, md5):
        self.nbytes = nbytes
        self.md5 = md5


class Job(object):
    """A job for a worker that stays.

    Args:
        name: of the result.
        command_line: of the workunit.
        inputs: names of files by logical name.
        outputs: an Output for each logical name.
        files: the bytes of the inputs that the worker lacks, by name.
        downloads: a Download for each such input that is too large for an answer, by name.
    """

    def __init__(self, name, command_line, inputs, outputs, files, downloads=None):
        self.name = name
        self.command_line = command_line
        self.inputs = inputs
        self.outputs = outputs
        self.files = files
        self.downloads = downloads or {}


class Answer(object):
    """What a project says.

    Args:
        next: what the worker must do.
        job: the Job, if that is JOB.
        outputs: after STARTED, an Output for each logical name of the job that has started.

    Attributes:
        expects_work: whether the worker should wait long for a job, because no other project has one.
        allowance: the bytes of memory that the worker's job and processes may have together; None if that
            stays as it is.
        needed: the part of the allowance that is for the new job.
        disk: the bytes of files that the worker's processes may keep; None if that stays as it is.
        delivered: after a heartbeat, how many of its job's first calls the project has. After STARTED, None
            means that the project wants no heartbeat.
        received: the bytes that it has of the part in the ask; None if it has not taken the piece.
        pause: after a heartbeat, the seconds for which the next may wait unless it has news; None for BEAT.
        length: after a heartbeat, the seconds that its job is expected to take in all; None if unknown.
        splits: after a heartbeat, whether its job must end after its running call.
    """

    def __init__(self, next, job=None, outputs=None):
        self.expects_work = self.splits = False
        self.allowance = self.disk = None
        self.delivered = self.received = None
        self.pause = self.length = None
        self.needed = 0.0
        self.next = next
        self.job = job
        self.outputs = outputs or {}

    def pack(self):
        """Return its bytes."""
        facts, members, job = {"next": self.next}, {}, self.job
        if self.expects_work:
            facts["expects"] = "1"
        if self.splits:
            facts["split"] = "1"
        if self.allowance is not None:
            facts["allowance"] = "%d" % min(self.allowance, _MOST_BYTES_IN_FACT)
            facts["needed"] = "%d" % min(self.needed, _MOST_BYTES_IN_FACT)
        for name in _OPTIONAL:
            if getattr(self, name) is not None:
                facts[name] = "%d" % min(getattr(self, name), _MOST_BYTES_IN_FACT)
        if self.outputs:
            facts["outputs"] = _lines(self.outputs)
        if job is not None:
            facts["job"] = job.name
            facts["command"] = job.command_line
            facts["inputs"] = "\n".join(["%s %s" % pair for pair in sorted(job.inputs.items())])
            facts["outputs"] = _lines(job.outputs)
            if job.downloads:
                facts["downloads"] = _download_lines(job.downloads)
            for name, data in job.files.items():
                members["files/" + name] = data
        return container.pack(_ANSWER, facts, members)


def read_answer(data):
    """Return the Answer in these bytes. Raises FormatError."""
    box = _opened(data, _ANSWER)
    answer = Answer(_one_of((JOB, NOTHING, CANCEL, LEAVE), box.facts.get("next")))
    answer.expects_work = box.facts.get("expects") == "1"
    answer.splits = box.facts.get("split") == "1"
    if "allowance" in box.facts:
        answer.allowance, answer.needed = _bytes(box, "allowance"), _bytes(box, "needed")
    for name in _OPTIONAL:
        if name in box.facts:
            setattr(answer, name, _bytes(box, name))
    inputs, outputs = {}, {}
    for line in _parts(box, "outputs", "\n"):
        logical_name, file, max_nbytes, certificate = _matching(_OUTPUT, line).split(" ")
        outputs[_name(logical_name)] = Output(_name(file), int(max_nbytes), certificate)
    if answer.next != JOB:
        answer.outputs = outputs
        return answer
    for line in _parts(box, "inputs", "\n"):
        logical_name, _, file = line.partition(" ")
        inputs[_name(logical_name)] = _name(file)
    name = _name(box.facts.get("job", ""))
    answer.job = Job(name, box.facts.get("command", ""), inputs, outputs, _members_below(box, "files/"))
    answer.job.downloads = _downloads(box, answer.job)
    return answer


def _downloads(box, job):
    downloads = {}
    for line in _parts(box, "downloads", "\n"):
        file, nbytes, md5 = _matching(_DOWNLOAD, line).split(" ")
        if file not in job.inputs.values() or file in job.files:
            raise FormatError("the job does not lack the file %r" % (file[:50],))
        downloads[file] = Download(int(nbytes), md5)
    return downloads


def _download_lines(downloads):
    lines = []
    for file, download in sorted(downloads.items()):
        lines.append("%s %d %s" % (file, download.nbytes, download.md5))
    return "\n".join(lines)


def _lines(outputs):
    lines = []
    for logical_name, output in sorted(outputs.items()):
        lines.append("%s %s %d %s" % (logical_name, output.file, output.max_nbytes, output.certificate))
    return "\n".join(lines)


def _opened(data, kind):
    if len(data) > MOST_BYTES:
        raise FormatError("the %s has more than %d bytes" % (kind, MOST_BYTES))
    box = container.read(data, kind, MOST_BYTES)
    if len(box.members) > MOST_NAMES:
        raise FormatError("the %s has more than %d members" % (kind, MOST_NAMES))
    return box


def _members_below(box, folder):
    """Return the bytes of the members in a folder, by their names in it."""
    members = [member for member in box.members if member.startswith(folder)]
    return dict([(_name(member[len(folder) :]), box.read(member)) for member in members])


def _parts(box, fact, separator):
    """Return the items of a fact that is a list."""
    parts = [part for part in box.facts.get(fact, "").split(separator) if part]
    if len(parts) > MOST_NAMES:
        raise FormatError("the fact %s has more than %d items" % (fact, MOST_NAMES))
    return parts


def _bytes(box, fact):
    """Return a fact that is a number of bytes; 0 if it is absent."""
    return int(_matching(_BYTES, box.facts.get(fact, "0")))


def _name(value):
    """Return the name of a result or a file, which cannot lead out of a folder."""
    if ".." in value or value.endswith("."):
        raise FormatError("%r is not a name" % (value[:50],))
    return _matching(_NAME, value)


def _matching(pattern, value):
    if not pattern.match(value):
        raise FormatError("%r has not the form %s" % (value[:50], pattern.pattern))
    return str(value)


def _one_of(choices, value):
    if value not in choices:
        raise FormatError("%r is none of %s" % (value and value[:50], ", ".join(choices)))
    return str(value)

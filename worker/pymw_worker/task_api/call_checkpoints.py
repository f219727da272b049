"""Names the checkpoints of calls on a shared disk, where an attempt on any computer finds them.

    DIRECTORY/IDENTIFIER/STATE.NUMBER.ATTEMPT

Attempts can overlap, so each replaces only its own files. The nodes' clocks may differ, so the newest state
is the one with the highest NUMBER: an attempt counts on from the files that it has found.
"""

import binascii
import errno
import os
import re
import stat
import sys

from pymw_worker import names, text
from pymw_worker.formats import digests
from pymw_worker.system import durable

_FILE = re.compile("([0-9a-f]+)\\.([0-9]+)\\.[0-9a-f]+\\Z")  # a temporary name is longer
_MOST_TRIES = 100


class CallCheckpoints(object):
    """The checkpoints of one attempt at a job, given their directory and its calls' identifiers.

    Its methods take the position of a call in the job, and the name that the call has given to a state.
    """

    def __init__(self, directory, identifiers):
        self._directory = directory
        self._identifiers = identifiers
        self._attempt = str(binascii.hexlify(os.urandom(8)).decode("ascii"))

    def save(self, position, name, write):
        """Save a state by write(path), and remove this attempt's previous one. Raises what that raises."""
        folder, state = self._place(position, name)
        _ignoring(errno.EEXIST, os.mkdir, folder, stat.S_IRWXU)
        earlier = self._files(folder, state)
        number = earlier[0][0] + 1 if earlier else 1
        write(os.path.join(folder, "%s.%d.%s" % (state, number, self._attempt)))
        if not earlier:
            durable.sync(self._directory)  # the call's folder is new
        for _, path in earlier:
            if path.endswith(self._attempt):
                durable.discard(path)
        _tell_supervisor()

    def newest_first(self, position, name):
        """Yield the paths of a state, for as long as the caller cannot read them. Raises EnvironmentError."""
        folder, state = self._place(position, name)
        tried = set()
        while len(tried) < _MOST_TRIES:
            # Listed each time, because another attempt may just have replaced its file.
            untried = [path for _, path in self._files(folder, state) if path not in tried]
            if not untried:
                return
            tried.add(untried[0])
            yield untried[0]

    def _place(self, position, name):
        """Return a call's folder, and STATE. With `chunksize`, all calls of a task have one identifier."""
        task = min(position, len(self._identifiers) - 1)
        state = digests.sha256_of(text.to_bytes("%d %s" % (position - task, name)))[:16]
        return os.path.join(self._directory, self._identifiers[task]), state

    def _files(self, folder, state):
        """Return the number and path of each file of a state: this attempt's own, and then the newest."""
        files = []
        for name in _ignoring(errno.ENOENT, os.listdir, folder) or ():
            match = _FILE.match(name)
            if match and match.group(1) == state:
                files.append((int(match.group(2)), os.path.join(folder, name)))
        return sorted(files, key=lambda file: (file[1].endswith(self._attempt), file), reverse=True)


def _tell_supervisor():
    """Leave a sign of the checkpoint in the slot, because the supervisor never looks at the shared disk."""
    slot = os.environ.get(names.SLOT_VARIABLE)
    try:
        if slot:
            durable.write_in_place(os.path.join(slot, names.SAVED_ELSEWHERE), text.to_bytes(""))
    except EnvironmentError:
        pass  # it matters only after a kill


def _ignoring(number, function, *arguments):
    """Return function(*arguments); None if that fails with this errno."""
    try:
        return function(*arguments)
    except OSError:
        if sys.exc_info()[1].errno != number:
            raise
    return None

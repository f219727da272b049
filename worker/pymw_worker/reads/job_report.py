"""Watches the jobs of a worker's process, and reports their blocks as findings, each block once."""

import os

from pymw_worker.formats import input_list
from pymw_worker.reads import many_files, scope, watch

# Bytes of the job's report about files. After the first number, a group begins no further call.
_ENOUGH, _MOST = 128 << 10, 448 << 10


def begin_process(program_folders, slot):
    """Begin to watch, given the value of names.RUN_VARIABLE."""
    homes = list(filter(os.path.isabs, program_folders.split(os.pathsep)))
    watch.begin(scope.Scope(homes, [slot, os.getcwd()]))


def run(write, function, *arguments):
    """Return function(*arguments), which runs a job. `write` takes the lines of its report."""
    task = watch.Task("")
    task.report = JobReport(write)
    try:
        return function(*arguments)
    finally:
        task.report.add(input_list.ALL_CALLS, task.end())


class JobReport(object):
    """The report of one job. `write` takes a list of lines."""

    def __init__(self, write):
        self._write = write
        self._names = {}  # of the blocks that are written
        self._size = 0
        self._condensed = (), ()  # the last blocks that were too large, and what has become of them

    def is_full(self):
        """Return whether further calls should go into another job."""
        return self._size > _ENOUGH

    def _has_room(self, blocks):
        new = [block for block in blocks if block not in self._names]
        return self._size + sum(map(len, new)) + 17 * len(blocks) <= _MOST

    def add(self, position, blocks):
        """Write what a call has read, given its position in a group, or input_list.ALL_CALLS."""
        if not self._has_room(blocks):
            if blocks != self._condensed[0]:  # the calls of a group may share a cache
                self._condensed = blocks, many_files.condensed(blocks)
            blocks = self._condensed[1]
        new = [block for block in blocks if block not in self._names]
        if not self._has_room(blocks):
            blocks = new = [input_list.INCOMPLETE]
        if self._size > _MOST:  # equal lines are written only once
            position = input_list.ALL_CALLS
        if not blocks:
            return
        # By its digest, because a job's next process writes to the same file.
        self._names.update([(block, input_list.name_of(block)) for block in new])
        lines = ["%s=%s %s\n" % (input_list.LINE, self._names[block], block) for block in new]
        lines.append("%s%s %s\n" % (input_list.LINE, position, " ".join(map(self._names.get, blocks))))
        self._size += sum(map(len, lines))
        self._write(lines)

"""The channels between client and application: text in memory that both share (lib/app_ipc.h)."""

MEMORY_FILE = "boinc_mmap_file"  # in the slot; Windows has no file

SIZE = 1024
TOTAL = 8 * SIZE
LONGEST = SIZE - 2  # bytes of text; one byte is the flag, one the NUL that ends the text

CONTROL = 0 * SIZE
HEARTBEAT = 4 * SIZE
STATUS = 5 * SIZE
TRICKLE_UP = 6 * SIZE

_EMPTY = "\0".encode("ascii")
_FULL = "\1".encode("ascii")
_NUL = "\0".encode("ascii")


class Channel(object):
    """One direction, with one writer and one reader: a flag (full or not), then text that ends with NUL.

    `memory` is any object of at least 8192 bytes that can be read and assigned by slices. No locks are
    needed, because the writer sets the flag last and the reader clears it last.
    """

    def __init__(self, memory, offset):
        self._memory = memory
        # Numbers, not slice objects: Python 2.5's mmap and ctypes take only the syntax [start:end].
        self._flag_at = offset
        self._text_at = offset + 1
        self._end = offset + SIZE

    def is_full(self):
        """Return whether the other side has not read the last text yet."""
        return self._memory[self._flag_at : self._text_at] != _EMPTY

    def receive(self):
        """Return the text in the channel as str, and free the channel; None if it is empty."""
        if not self.is_full():
            return None
        text = self.last_text()
        self._memory[self._flag_at : self._text_at] = _EMPTY
        return text

    def last_text(self):
        """Return the text that was sent last, also if it has been read."""
        return self._memory[self._text_at : self._end].split(_NUL, 1)[0].decode("latin-1")

    def send(self, text):
        """Write ASCII text if the channel is free; return whether it was. False is not an error."""
        if self.is_full():
            return False
        data = text.encode("ascii")[:LONGEST] + _NUL
        self._memory[self._text_at : self._text_at + len(data)] = data
        self._memory[self._flag_at : self._text_at] = _FULL
        return True

    def send_again(self, first):
        """Send the last text again with another first character, also if it has not been read yet."""
        self._memory[self._text_at : self._text_at + 1] = first.encode("ascii")
        self._memory[self._flag_at : self._text_at] = _FULL

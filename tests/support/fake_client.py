"""Simulates the BOINC client for one application: a slot folder, init_data.xml, shared memory, messages.

Standard library only, Python 3.6 or newer, one file: it also runs by itself inside Wine. The behaviour
follows BOINC's sources (client/app_start.cpp, client/app_control.cpp, lib/app_ipc.cpp) and was checked
against client 7.20.5 on Linux and 8.2.15 on Windows. There the client knows only Windows' ANSI functions.
"""

import ctypes
import mmap
import os
import shutil
import subprocess
import sys
import time
from typing import Any, Callable, Dict, List, Mapping

CHANNEL_SIZE = 1024
CHANNELS = (
    "process_control_request",
    "process_control_reply",
    "graphics_request",
    "graphics_reply",
    "heartbeat",
    "app_status",
    "trickle_up",
    "trickle_down",
)
WINDOWS = sys.platform == "win32"
SECRET = "d41d8cd98f00b204e9800998ecf8427e"  # the authenticator, which must never be printed

THROTTLED = 0.2  # the part of each second for which `throttle` suspends an application

_MAX_PATH = 260
_HOST_INFO = "<host_info>\n    <p_fpops>1e9</p_fpops>\n    <client_pid>1</client_pid>\n</host_info>\n"


def is_all_read(slot: "os.PathLike[str]") -> bool:
    """Linux: return whether an application has read its client's request, and the client its last report."""
    with open(os.path.join(slot, "boinc_mmap_file"), "rb") as file:
        memory = file.read()
    channels = ("process_control_request", "app_status")
    return not any(memory[CHANNELS.index(channel) * CHANNEL_SIZE] for channel in channels)


class FakeClient:
    """One slot of a client, with one job.

    slot: path of the folder, made here. fields: of init_data.xml, over the defaults. memory: whether there
    is shared memory.
    """

    def __init__(self, slot: str, fields: Mapping[str, object] = {}, memory: bool = True) -> None:
        self.slot = slot
        os.makedirs(slot, exist_ok=True)
        self._name = "pymw_test_%d_%d" % (os.getpid(), time.time() * 1000)
        self.fields: Dict[str, object] = {
            "major_version": 7,
            "minor_version": 20,
            "app_name": "pymw",
            "authenticator": SECRET,
            "wu_name": "a&b <wu>",
            "project_preferences": "\n<client_pid>1</client_pid>\n",
            "project_dir": os.path.join(os.path.dirname(slot), "projects", "test"),
            "client_pid": os.getpid(),
            "wu_cpu_time": "0.000000",
            "starting_elapsed_time": "0.000000",
            "checkpoint_period": "60.000000",
            "fraction_done_start": "0.000000",
            "fraction_done_end": "1.000000",
            "shm_key": -1,
            "comm_obj_name": self._name,
        }
        self._is_throttled = False
        self.lent_memory = 1e9
        self.other_pid = 0  # the last one that a report has named, which a real client would kill
        self.fields.update(fields)
        self.write_init_data()
        self.memory: Any = _shared_memory(slot, self._name) if memory else bytearray(8 * CHANNEL_SIZE)

    def write_init_data(self) -> None:
        """Write `fields` as the client does: without escaping anything."""
        lines = ["<%s>%s</%s>\n" % (name, value, name) for name, value in self.fields.items()]
        text = "<app_init_data>\n%s%s</app_init_data>\n" % ("".join(lines), _HOST_INFO)
        with open(os.path.join(self.slot, "init_data.xml"), "wb") as stream:
            stream.write(_encoded(text))

    def link(self, logical: str, target: str) -> None:
        """Put a soft link into the slot: `logical` stands for the file `target`."""
        relative = os.path.relpath(target, self.slot).replace("\\", "/")
        text = "<soft_link>%s</soft_link>\n" % relative
        with open(os.path.join(self.slot, logical), "wb") as stream:
            stream.write(_encoded(text))

    def start(self, command: List[str], environment: Mapping[str, str] = {}) -> "subprocess.Popen[bytes]":
        """Start an application in the slot as the client does, also again in the same slot."""
        temporary_exit = os.path.join(self.slot, "boinc_temporary_exit")
        if os.path.exists(temporary_exit):
            os.remove(temporary_exit)
        self.memory[: 8 * CHANNEL_SIZE] = bytes(8 * CHANNEL_SIZE)
        self._is_throttled = False
        variables = dict(os.environ, **environment)
        if WINDOWS:
            no_window_own_group = 0x08000200
            # The server's UTF-8 goes to CreateProcessA as it is.
            command = command[:1] + [word.encode("utf-8").decode("mbcs") for word in command[1:]]
            return subprocess.Popen(
                command, cwd=self.slot, env=variables, close_fds=True, creationflags=no_window_own_group
            )
        folders = ["../../projects/test", ".", "../..", variables.get("LD_LIBRARY_PATH")]
        variables["LD_LIBRARY_PATH"] = ":".join(filter(None, folders))
        with open(os.path.join(self.slot, "stderr.txt"), "ab") as stderr:
            return subprocess.Popen(
                command, cwd=self.slot, env=variables, stdout=subprocess.DEVNULL, stderr=stderr
            )

    def send(self, message: str, channel: str = "process_control_request", seconds: float = 20) -> float:
        """Write a message such as "<suspend/>"; return how many seconds the application took to read it."""
        begin = CHANNELS.index(channel) * CHANNEL_SIZE
        started = time.monotonic()
        wait_for(lambda: self._offer(message, channel), seconds, "the last message to be read")
        wait_for(lambda: self.memory[begin : begin + 1] == b"\0", seconds, "%s to be read" % message)
        return time.monotonic() - started

    def heartbeat(self) -> None:
        """Send a heartbeat, as the client does every second, unless the last one is still unread."""
        self._offer(
            f"<heartbeat/><wss>1.000000e+06</wss><max_wss>{self.lent_memory:e}</max_wss>", "heartbeat"
        )

    def throttle(self) -> None:
        """Suspend or resume the application if it is time, as for "use 80% of CPU time". Call it often."""
        must_pause = time.monotonic() % 1 < THROTTLED
        if must_pause != self._is_throttled and self._offer("<suspend/>" if must_pause else "<resume/>"):
            self._is_throttled = must_pause

    def _offer(self, message: str, channel: str = "process_control_request") -> bool:
        """Write a message if the last one has been read; return whether it was."""
        begin = CHANNELS.index(channel) * CHANNEL_SIZE
        if self.memory[begin : begin + 1] != b"\0":
            return False
        data = message.encode("ascii")[: CHANNEL_SIZE - 2] + b"\0"
        self.memory[begin + 1 : begin + 1 + len(data)] = data
        self.memory[begin : begin + 1] = b"\1"
        return True

    def receive(self, channel: str = "app_status") -> str:
        """Return the text that the application has written into a channel, "" if there is none."""
        begin = CHANNELS.index(channel) * CHANNEL_SIZE
        if self.memory[begin : begin + 1] == b"\0":
            return ""
        text = bytes(self.memory[begin + 1 : begin + CHANNEL_SIZE]).split(b"\0")[0].decode("ascii")
        self.memory[begin : begin + 1] = b"\0"
        if channel == "app_status" and "<other_pid>" in text:
            self.other_pid = int(text.split("<other_pid>")[1].split("<")[0])
            assert self.other_pid > 1, "the client would kill whole groups of processes"
        return text

    def status(self, seconds: float = 20) -> Dict[str, float]:
        """Wait for the next report and return its numbers: current_cpu_time, fraction_done and others."""
        reports: List[str] = []

        def reported() -> bool:
            text = self.receive()
            if text:
                reports.append(text)
            return bool(text)

        wait_for(reported, seconds, "a report")
        numbers = {}
        for line in reports[0].split("\n"):
            if line and "other_pid>" not in line:
                tag, rest = line[1:].split(">", 1)
                number, end = rest.split("<", 1)
                assert end == "/%s>" % tag, line
                numbers[tag] = float(number)
        return numbers

    def read(self, name: str) -> str:
        """Return the text of a file in the slot, "" if there is none."""
        path = os.path.join(self.slot, name)
        if not os.path.exists(path):
            return ""
        with open(path, encoding="utf-8", errors="replace") as stream:
            return stream.read()

    def clean(self) -> bool:
        """Empty the slot as the client does after a job, and before the next; return whether it is empty.

        The client uses no slot that it cannot empty.
        """
        if WINDOWS:
            return _clean_with_ansi_functions(self.slot.encode("mbcs"))
        for name in os.listdir(self.slot):
            path = os.path.join(self.slot, name)
            if os.path.isdir(path) and not os.path.islink(path):
                shutil.rmtree(path, ignore_errors=True)
            else:
                os.remove(path)
        return not os.listdir(self.slot)

    def close(self) -> None:
        """Take the last report, for which the job's holder waits, and close the shared memory."""
        if isinstance(self.memory, mmap.mmap) and not self.memory.closed:
            self.receive()
            self.memory.close()


def wait_for(condition: Callable[[], bool], seconds: float, what: str) -> None:
    """Wait until the condition holds. Raises AssertionError if it doesn't within this many seconds."""
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError("waited %g seconds in vain for %s" % (seconds, what))
        time.sleep(0.005)


def _encoded(text: str) -> bytes:
    return text.encode("mbcs", "replace") if WINDOWS else text.encode("utf-8", "surrogateescape")


def _clean_with_ansi_functions(folder: bytes) -> bool:
    """Do what client_clean_out_dir of client/sandbox.cpp does."""
    kernel: Any = ctypes.windll.kernel32  # type: ignore[attr-defined,unused-ignore]
    is_folder, is_read_only, normal = 0x10, 0x1, 0x80
    try:
        names = os.listdir(folder.decode("mbcs"))
    except FileNotFoundError:  # the launcher's guard has just parked it
        return False
    is_empty = True
    for name in names:
        path = folder + b"\\" + name.encode("mbcs", "replace")
        attributes = kernel.GetFileAttributesA(path)
        if attributes == -1 or len(path) >= _MAX_PATH:
            is_gone = False
        elif attributes & is_folder:
            # Windows removes no read-only folder; Wine does.
            is_gone = _clean_with_ansi_functions(path) and not attributes & is_read_only
            is_gone = is_gone and kernel.RemoveDirectoryA(path)
        else:
            kernel.SetFileAttributesA(path, normal)
            is_gone = kernel.DeleteFileA(path)
        is_empty = is_empty and bool(is_gone)
    return is_empty


def _shared_memory(slot: str, name: str) -> Any:
    if WINDOWS:
        return _windows_memory("shm_" + name)
    with open(os.path.join(slot, "boinc_mmap_file"), "w+b") as stream:
        stream.write(bytes(8 * CHANNEL_SIZE))
        stream.flush()
        return mmap.mmap(stream.fileno(), 8 * CHANNEL_SIZE)


def _windows_memory(name: str) -> Any:
    kernel: Any = ctypes.windll.kernel32  # type: ignore[attr-defined,unused-ignore]
    handle, dword = ctypes.c_void_p, ctypes.c_ulong
    kernel.CreateFileMappingW.restype = handle
    kernel.CreateFileMappingW.argtypes = [handle, handle, dword, dword, dword, ctypes.c_wchar_p]
    kernel.MapViewOfFile.restype = handle
    kernel.MapViewOfFile.argtypes = [handle, dword, dword, dword, ctypes.c_size_t]
    read_write, all_access = 4, 0xF001F
    mapping = kernel.CreateFileMappingW(handle(-1), None, read_write, 0, 8 * CHANNEL_SIZE, name)
    address = kernel.MapViewOfFile(mapping, all_access, 0, 0, 8 * CHANNEL_SIZE)
    return (ctypes.c_char * (8 * CHANNEL_SIZE)).from_address(address)

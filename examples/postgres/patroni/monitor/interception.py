"""Starts a program whose processes pause before each write to their standard error, until this process lets them go on.

It uses the notifications of seccomp, which need no privilege. The numbers and layouts are those of seccomp_unotify(2).
"""
import contextlib
import ctypes
import fcntl
import os
import platform
import struct
import subprocess
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from instance import Refusal

# The numbers of the system calls write and seccomp.
CALLS = {"x86_64": (1, 317), "aarch64": (64, 277)}

PR_SET_NO_NEW_PRIVS = 38
SET_MODE_FILTER, FLAG_NEW_LISTENER = 1, 8
LOAD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
OFFSET_OF_CALL, OFFSET_OF_FIRST_ARGUMENT = 0, 16
RET_USER_NOTIF, RET_ALLOW = 0x7FC00000, 0x7FFF0000
NOTIF_RECV, NOTIF_SEND, NOTIF_ADDFD = 0xC0502100, 0xC0182101, 0x40182103
NOTIF_BYTES = 80
FLAG_CONTINUE = FLAG_SETFD = 1
STANDARD_ERROR = 2


@dataclass(frozen=True)
class Write:
    """A paused write. A signal ends it, and the process then repeats it under a new ID."""

    id: int
    process: Path


class Interception:
    def __init__(self) -> None:
        # A filter binds only the thread that installs it, and the processes which that thread starts.
        self._thread = ThreadPoolExecutor(max_workers=1)
        try:
            self._listener = self._thread.submit(install_filter).result()

            # No write has the ID 0, so this only tries whether the kernel knows the request.
            self._replace(0, STANDARD_ERROR)
        except OSError as failure:
            raise Refusal(f"this machine cannot keep a cancelled commit waiting, because seccomp reports '{failure.strerror}': "
                          "use Linux 5.9 or later, outside of a container that intercepts system calls") from failure

    def start(self, command: list[str], **options: Any) -> subprocess.Popen[bytes]:
        """All its processes inherit the listener as their input, because the kernel would let them go on if it closed with this process."""
        return self._thread.submit(lambda: subprocess.Popen(command, stdin=self._listener, **options)).result()

    def await_write(self) -> Write:
        while True:
            notice = bytearray(NOTIF_BYTES)
            if self._ask(NOTIF_RECV, notice):
                write_id, process_id = struct.unpack_from("QI", notice)
                return Write(write_id, Path(f"/proc/{process_id}"))

    def resume(self, write: Write) -> None:
        self._ask(NOTIF_SEND, bytearray(struct.pack("QqiI", write.id, 0, 0, FLAG_CONTINUE)))

    def disconnect(self, write: Write) -> None:
        """Takes all connections from the process, except those of its log."""
        with contextlib.suppress(FileNotFoundError):
            for link in (write.process / "fd").iterdir():
                if int(link.name) > STANDARD_ERROR and link.is_socket():
                    self._replace(write.id, int(link.name))

    def _replace(self, write_id: int, descriptor: int) -> None:
        with open(os.devnull) as nothing:
            self._ask(NOTIF_ADDFD, bytearray(struct.pack("QIIII", write_id, FLAG_SETFD, nothing.fileno(), descriptor, 0)))

    def _ask(self, request: int, argument: bytearray) -> bool:
        """Returns False if the write has ended."""
        while True:
            try:
                fcntl.ioctl(self._listener, request, argument)
                return True
            except (FileNotFoundError, ProcessLookupError):
                return False
            except InterruptedError:
                continue


def install_filter() -> int:
    """Returns the descriptor that reports the writes."""
    if platform.machine() not in CALLS:
        raise Refusal(f"the recipe does not know the processor {platform.machine()}: add it to CALLS in monitor/interception.py")
    write, seccomp = CALLS[platform.machine()]

    # A step has its operation, how many steps it skips if true and if false, and its operand.
    steps = [
        (LOAD, 0, 0, OFFSET_OF_CALL),
        (JUMP_IF_EQUAL, 0, 3, write),
        (LOAD, 0, 0, OFFSET_OF_FIRST_ARGUMENT),
        (JUMP_IF_EQUAL, 0, 1, STANDARD_ERROR),
        (RETURN, 0, 0, RET_USER_NOTIF),
        (RETURN, 0, 0, RET_ALLOW),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    program = struct.pack("HP", len(steps), ctypes.addressof(code))
    libc = ctypes.CDLL(None, use_errno=True)
    libc.prctl(*map(ctypes.c_ulong, (PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)))
    listener = int(libc.syscall(*map(ctypes.c_long, (seccomp, SET_MODE_FILTER, FLAG_NEW_LISTENER)), program))
    if listener < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return listener

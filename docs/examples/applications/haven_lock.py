#!/usr/bin/python3
"""A cluster-wide lock, which only one program can hold at a time.

    with Lock("reports") as lock:               # waits until the lock is acquired
        for piece in pieces:
            if not lock.token():                # check before each piece: the lock might have been lost
                break
            store(piece, lock.token())          # the store must reject a token that is lower than an earlier one

Requires libhaven.so.1. When run as a program, this file works while it holds the named lock: haven_lock.py reports"""
import ctypes
import errno
import select
import sys
import time
import types
import weakref
from typing import Optional, Type


class Role(ctypes.Structure):
    """struct haven_role of haven.h"""
    _fields_ = [("state", ctypes.c_uint32), ("everywhere", ctypes.c_uint32), ("token", ctypes.c_uint64),
                ("until_us", ctypes.c_int64), ("node", ctypes.c_char * 32), ("reserved", ctypes.c_uint64 * 4)]


AWAY, STARTING, ACTIVE, LEAVING = range(4)


class Lock:
    """A named lock. In your own event loop, poll fileno(): it becomes readable when the state has changed."""

    def __init__(self, name: str, grace: float = 10) -> None:
        self.name, self.grace, self.role = name.encode(), int(grace * 1000), Role()
        self.lib = ctypes.CDLL("libhaven.so.1")
        self.lib.haven_lock_refusal.restype = ctypes.c_char_p
        self.haven = ctypes.c_void_p()
        error = self.lib.haven_open(None, ctypes.byref(self.haven))
        if error:
            raise OSError(-error, "libhaven cannot be opened")
        weakref.finalize(self, self.lib.haven_close, self.haven)

    def fileno(self) -> int:
        return int(self.lib.haven_fd(self.haven))

    def look(self) -> int:
        """Requests the lock and returns its state, without waiting."""
        event = ctypes.create_string_buffer(256)
        while self.lib.haven_next(self.haven, event) > 0:
            pass
        error = self.lib.haven_lock(self.haven, self.name, self.grace, ctypes.byref(self.role))
        if error == -errno.EPERM:
            raise PermissionError(self.lib.haven_lock_refusal(self.haven, self.name).decode())
        if error == -errno.EINVAL:
            raise ValueError("%r is not a valid lock name: use up to 30 letters, digits, '.', '_' and '-'" % self.name.decode())
        return int(self.role.state)

    def token(self) -> int:
        """Returns the fencing token, or 0 if the lock is not held. After 0, stop working and call release()."""
        return int(self.role.token) if self.look() == ACTIVE else 0

    def wait(self, timeout: Optional[float] = None) -> int:
        """Waits for the lock and returns its fencing token, or 0 if the timeout expires first."""
        end = None if timeout is None else time.monotonic() + timeout
        while not self.token():
            if self.role.state in (AWAY, LEAVING):
                self.release()
                continue
            left = None if end is None else end - time.monotonic()
            if left is not None and left <= 0:
                return 0
            select.select([self], [], [], left)
        return int(self.role.token)

    def release(self) -> None:
        """Releases the lock. The next look(), token() or wait() requests it again."""
        self.lib.haven_unlock(self.haven, self.name)

    def __enter__(self) -> "Lock":
        self.wait()
        return self

    def __exit__(self, kind: Optional[Type[BaseException]], error: Optional[BaseException],
                 trace: Optional[types.TracebackType]) -> None:
        self.release()


def main() -> None:
    with Lock(sys.argv[1]) as lock:
        while True:
            token = lock.token()
            if token:
                print("working, token", token, flush=True)
                time.sleep(0.02)
            else:
                lock.release()
                lock.wait()


if __name__ == "__main__":
    main()

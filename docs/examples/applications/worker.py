#!/usr/bin/python3
"""A worker that runs while its group runs on this node. Usage: worker.py shop"""
import ctypes
import select
import sys


class Role(ctypes.Structure):
    """struct haven_role of haven.h"""
    _fields_ = [("state", ctypes.c_uint32), ("everywhere", ctypes.c_uint32), ("token", ctypes.c_uint64),
                ("until_us", ctypes.c_int64), ("node", ctypes.c_char * 32), ("reserved", ctypes.c_uint64 * 4)]


class Event(ctypes.Structure):
    """struct haven_event"""
    _fields_ = [("group", ctypes.c_char * 32), ("role", Role)]


ACTIVE = 2


def main() -> None:
    group = sys.argv[1].encode()
    lib = ctypes.CDLL("libhaven.so.1")
    haven, event, role = ctypes.c_void_p(), Event(), Role()
    if lib.haven_open(None, ctypes.byref(haven)) != 0:
        sys.exit("libhaven cannot be opened")
    while True:
        select.select([lib.haven_fd(haven)], [], [], 1 if role.state == ACTIVE else None)
        while lib.haven_next(haven, ctypes.byref(event)) > 0:
            if event.group == group:
                print(group.decode() + ":", "here" if event.role.state == ACTIVE else "not here", flush=True)
        lib.haven_role(haven, group, ctypes.byref(role))
        if role.state == ACTIVE:
            print("working, token", role.token, flush=True)


if __name__ == "__main__":
    main()

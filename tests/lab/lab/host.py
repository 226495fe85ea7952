"""What this computer can do, probed without haven. A test that asked haven would be skipped when the feature broke."""
import ctypes
import functools
import os
import platform
import shutil
import struct
import subprocess

import pytest

from . import sweep

SYS_BPF = {"x86_64": 321, "aarch64": 280}
BPF_PROG_LOAD, BPF_PROG_TYPE_SCHED_CLS = 5, 3
RETURN_ZERO = struct.pack("BBhiBBhi", 0xb7, 0, 0, 0, 0x95, 0, 0, 0)


@functools.lru_cache(maxsize=None)
def permits_packet_filters():
    code, terms = ctypes.create_string_buffer(RETURN_ZERO), ctypes.create_string_buffer(b"GPL")
    request = struct.pack("IIQQ", BPF_PROG_TYPE_SCHED_CLS, len(RETURN_ZERO) // 8, ctypes.addressof(code), ctypes.addressof(terms))
    fd = ctypes.CDLL(None).syscall(SYS_BPF[platform.machine()], BPF_PROG_LOAD, request, len(request))
    if fd < 0:
        return False
    os.close(fd)
    return subprocess.run("unshare --net tc qdisc add dev lo clsact".split(), capture_output=True, check=False).returncode == 0


def require_packet_filters():
    if not permits_packet_filters():
        pytest.skip("the kernel does not permit the eBPF lease filter")


def require_systemd():
    if not shutil.which("systemctl"):
        pytest.skip("there is no systemd here")
    if not sweep.CGROUPS:
        pytest.skip("cgroup v2 is not writable")

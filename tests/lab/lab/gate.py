"""Finds the programs of the eBPF lease filter on a machine, in clsact and in TCX."""
import json
import os
import re
from typing import Any

# Without this capability haven uses clsact, as it does on kernels before 6.6. Use it as a node's `wrap`.
CLSACT_ONLY = ["setpriv", "--bounding-set=-sys_admin", "--inh-caps=-sys_admin"]
HAS_TCX = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2])) >= (6, 6)
# Prints the names of the TCX programs of each interface and direction. Debian 12's bpftool does not know TCX.
QUERY = r"""
import ctypes, json, os, platform, socket, struct
def bpf(command, attributes):
    buffer = ctypes.create_string_buffer(attributes, 128)
    return ctypes.CDLL(None).syscall({"x86_64": 321, "aarch64": 280}[platform.machine()], command, buffer, 128), buffer.raw
def name_of(number):
    fd, info = bpf(13, struct.pack("I", number))[0], ctypes.create_string_buffer(80)
    bpf(15, struct.pack("IIQ", fd, 80, ctypes.addressof(info)))
    return info.raw[64:].split(b"\0")[0].decode()
found = []
for index, device in socket.if_nameindex():
    for way in 46, 47:
        ids = (ctypes.c_uint32 * 64)()
        error, answer = bpf(16, struct.pack("IIIIQI", index, way, 0, 0, ctypes.addressof(ids), 64))
        found += [(device, name_of(i)) for i in ids[:0 if error else struct.unpack_from("I", answer, 24)[0]]]
print(json.dumps(found))
"""


def in_tcx(machine: Any, *devices: str) -> list[str]:
    """The filter's TCX programs on these interfaces."""
    found = json.loads(machine.run("/usr/bin/python3", "-S", "-c", QUERY).stdout) if HAS_TCX else []
    return ["%s %s" % (device, name) for device, name in found if device in devices and name.startswith("haven_gate")]


def in_clsact(machine: Any, *devices: str) -> list[str]:
    """The filter's tc filters on these interfaces."""
    return [line for way in ("ingress", "egress") for device in devices
            for line in machine.run("tc", "filter", "show", "dev", device, way).stdout.splitlines() if "haven_gate" in line]

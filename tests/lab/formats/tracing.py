"""Observes with strace what unmodified programs read and write."""
import collections
import os
import pathlib
import re
import signal
import subprocess

from lab import wait_for

READS, WRITES = ("read", "recvfrom", "recvmsg"), ("write", "writev", "sendto", "sendmsg")
STRING = r'"((?:\\x..)*)"'
# `file` is what the descriptor refers to, such as "socket:[123]". For execve, `strings` has the arguments and the environment.
Call = collections.namedtuple("Call", "pid program name fd file data strings")


def command(path):
    return ["strace", "-f", "-qq", "-v", "-xx", "-y", "-Y", "-s", "200000", "-e", "signal=none",
            "-e", "trace=execve,getrandom," + ",".join(READS + WRITES), "-o", path]


def decode(text):
    return re.sub(rb"\\x(..)", lambda match: bytes.fromhex(match.group(1).decode()), text.encode())


def parse(path):
    """Returns the successful calls in the order in which they ended."""
    calls, begun = [], {}
    for line in pathlib.Path(path).read_text(encoding="ascii").splitlines():
        if not (match := re.match(r"(\d+)<(.*?)> +(.*)", line)):
            continue
        pid, program, text = match.groups()
        if text.endswith(" <unfinished ...>"):
            begun[pid] = text.removesuffix(" <unfinished ...>")
            continue
        text = re.sub(r"^<\.\.\. \w+ resumed>", lambda _: begun.pop(pid, ""), text)
        if not (match := re.match(r"(\w+)\((?:(\d+)<(.*?)>)?(.*)\) += (\d+)$", text)):
            continue
        name, fd, file, arguments, result = match.groups()
        strings = [decode(found) for found in re.findall("iov_base=" * ("iov_base=" in arguments) + STRING, arguments)]
        calls.append(Call(int(pid), decode(program).decode(), name, int(fd or -1), decode(file or "").decode(),
                          b"".join(strings)[:int(result)], strings))
    return calls


class Trace:
    """Follows a node's supervisor and haven-core, and the processes that they start from now on."""

    def __init__(self, node):
        self.path = os.path.join(node.machine.directory, "trace")
        pids = [pid for pid, (_, program, _) in node.machine.processes().items() if program in ("havend", "haven-core")]
        self.process = subprocess.Popen(command(self.path) + ["-p", ",".join(map(str, pids))])
        wait_for(lambda: all("TracerPid:\t0" not in pathlib.Path("/proc/%d/status" % pid).read_text(encoding="ascii") for pid in pids),
                 30, "strace has attached")

    def end(self):
        self.process.send_signal(signal.SIGINT)
        self.process.wait(60)
        return parse(self.path)


def received(calls, program, fd=None):
    return [c.data for c in calls if c.program == program[:15] and c.name in READS and fd in (None, c.fd) and c.data]


def sent(calls, program, fd=None):
    return [c.data for c in calls if c.program == program[:15] and c.name in WRITES and fd in (None, c.fd) and c.data]


def connections(calls, beginning):
    """Returns (received, sent) for each socket on which the data of one direction has this beginning."""
    streams = collections.defaultdict(lambda: [b"", b""])
    for c in calls:
        if c.file.startswith("socket:"):
            streams[c.file][c.name in WRITES] += c.data
    return [pair for pair in streams.values() if any(data.startswith(beginning) for data in pair)]

"""A lab on a simulated clock. A test gets one with the mark `simulated`; README.md describes its use and its limits.

All programs of the machines load the library in simclock/, through /etc/ld.so.preload. The test process advances the clock, and only
while the test waits (clock.py)."""
import ctypes
import json
import os
import select
import shutil
import tempfile
import threading
import time
from pathlib import Path

from . import clock, sweep
from .net import Lab
from .tools import run, tool

REACHED, READY, ALARM, RUNNING, STUCK = range(5)  # enum outcome in simclock/driver.c
NEVER = 2**63 - 1
TICKS = os.sysconf("SC_CLK_TCK")
HANG_SECONDS = 600  # The real time for which a thread may hang in the kernel.
LINK_SECONDS = 60  # The real time in which the kernel must report a change of the carrier.


class ClockStalled(AssertionError):
    pass


def read_stat(thread):
    """The name of the thread, and the fields of its stat file from the state on."""
    with open("/proc/%d/task/%d/stat" % (thread, thread), encoding="utf-8", errors="replace") as f:
        name, _, fields = f.read().partition("(")[2].rpartition(") ")
    return name, fields.split()


def find_softirq_thread(processor):
    """The kernel's thread that delivers deferred packets on this processor, or 0 in a container."""
    for pid in sorted(map(int, filter(str.isdigit, os.listdir("/proc")))):
        try:
            if read_stat(pid)[0] == "ksoftirqd/%d" % processor:
                return pid
        except OSError:
            pass
    return 0


class SimulatedClock:
    """From now on until close(), the calling thread and all that it starts run on one processor."""

    stall_seconds = 60  # The processor time that the programs may use at one instant.

    def __init__(self, directory, seed):
        self.library = shutil.copy(tool("simclock.so"), directory)
        self.driver = ctypes.CDLL(tool("simclock-driver.so"))
        self.driver.simclock_now.restype = ctypes.c_int64
        self.driver.simclock_run.argtypes = [ctypes.c_int64, ctypes.c_int, ctypes.c_short]
        self.driver.simclock_set_alarm.argtypes = [ctypes.c_int64]
        self.stalled, self.driving_thread = None, threading.current_thread()
        self.alarms, self.lock = {}, threading.RLock()  # The deadline of each other thread that waits, by the eventfd that wakes it.
        processor = ctypes.CDLL(None).sched_getcpu()
        self.scheduling = os.sched_getaffinity(0), os.sched_getscheduler(0)
        os.sched_setaffinity(0, {processor})
        wall = int(time.time())
        error = self.driver.simclock_open(os.path.join(directory, "time").encode(), ctypes.c_int64(wall), ctypes.c_uint64(seed),
                                          find_softirq_thread(processor), int(Path("/proc/sys/kernel/pid_max").read_text("ascii")))
        if error:
            os.sched_setaffinity(0, self.scheduling[0])
            raise OSError(error, "cannot create the simulated clock in %s: %s" % (directory, os.strerror(error)))
        self.wall_offset = wall - self.now()
        os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))  # A woken thread waits until the running one sleeps.

    def close(self):
        while self.alarms:
            self.ring_alarm()
        self.driver.simclock_close()
        os.sched_setaffinity(0, self.scheduling[0])
        os.sched_setscheduler(0, self.scheduling[1], os.sched_param(0))

    def now(self):
        return self.driver.simclock_now() / 1e9

    def set_alarm(self, fd, due):
        with self.lock:
            self.alarms.pop(fd, None) if due is None else self.alarms.update({fd: due})
            self.driver.simclock_set_alarm(min(self.alarms.values(), default=NEVER))

    def ring_alarm(self):
        with self.lock:
            if self.alarms:
                fd = min(self.alarms, key=self.alarms.get)
                self.set_alarm(fd, None)
                os.eventfd_write(fd, 1)

    def follow(self, until, fd, events):
        """Another thread of the test waits as a program does."""
        alarm, poll = os.eventfd(0), select.poll()
        try:
            poll.register(alarm, select.POLLIN)
            if fd != -1:
                poll.register(fd, events)
            self.set_alarm(alarm, until)
            return fd in dict(poll.poll())
        finally:
            self.set_alarm(alarm, None)
            os.close(alarm)

    def advance(self, seconds, fd=-1, events=select.POLLIN):
        """Lets this time pass, or less if `fd` becomes ready; returns whether it did. All programs then sleep."""
        until, stuck = self.driver.simclock_now() + max(0, round(seconds * 1e6)) * 1000, None
        if threading.current_thread() is not self.driving_thread:
            return self.follow(until, fd, events)
        while not self.stalled:
            outcome = self.driver.simclock_run(until, fd, events)
            if outcome in (REACHED, READY):
                return outcome == READY
            if outcome == ALARM:
                self.ring_alarm()
            stuck = (stuck or (time.monotonic(), self.survey())) if outcome == STUCK else None
            if stuck:
                self.check_progress(*stuck)
        raise self.stalled

    def survey(self):
        """{thread: (name, state, seconds of processor time with that of its children)}"""
        found, index = {}, 0
        while thread := self.driver.simclock_thread(index):
            index += 1
            try:
                name, fields = read_stat(thread)
            except OSError:
                continue
            found[thread] = name, fields[0], sum(map(int, fields[11:15])) / TICKS
        return found

    def check_progress(self, since, before):
        """Processor time decides, so that a busy computer is not taken for a stall."""
        threads = [(seconds - before.get(thread, (0, 0, 0))[2], state in "RD", thread, name, state)
                   for thread, (name, state, seconds) in self.survey().items() if not name.startswith("ksoftirqd/")]
        used = sum(thread[0] for thread in threads)
        if used > self.stall_seconds or time.monotonic() - since > HANG_SECONDS:
            _, _, thread, name, state = max(threads, key=lambda t: t[:2] if used > self.stall_seconds else t[1::-1])
            self.stalled = ClockStalled("the simulated clock has stalled: thread %d (%s, in state %s) never sleeps: %s" % (
                thread, name, state, run("ps", "-o", "args=", "-q", str(thread), check=False).strip()))


class SimulatedLab(Lab):
    """The kernel's timers run in real time, so the network is set up to need none of them."""

    simulated = True

    def __init__(self, seed=0, **named):
        assert not clock.SIMULATED, "only one lab can run on a simulated clock"
        super().__init__(**{**named, "memory": True})
        self.late.disable()
        # Programs of any user read this directory.
        self.clock_directory = tempfile.mkdtemp(prefix=self.prefix + "clock-")
        sweep.in_memory(self.clock_directory)
        self.clock = clock.SIMULATED = SimulatedClock(self.clock_directory, seed)
        addition, self.etc = (os.path.join(self.clock_directory, name) for name in ("addition", "etc"))
        for directory in (addition, self.etc):
            os.mkdir(directory)
            os.chmod(directory, 0o755)
        # The resolver would wait in real time for a name server that it cannot reach.
        for name, text in (("ld.so.preload", self.clock.library), ("resolv.conf", "nameserver 127.0.0.1")):
            Path(addition, name).write_text(text + "\n", "utf-8")
            Path(addition, name).chmod(0o644)
        run("mount", "-t", "overlay", "-o", "lowerdir=%s:/etc" % addition, "etc", self.etc)
        self.remove_timers(self.room, self.networks)

    def add_machine(self, name, number, networks, mounts=(), **more):
        assert "kind" not in more, "systemd does not run on the simulated clock"
        mounts = ["bind:%s:/etc" % self.etc, "tmpfs:/proc/pressure", *mounts]  # haven would quote the host's pressure in its events.
        machine = super().add_machine(name, number, networks, mounts=mounts, **more)
        self.batch(self.room, self.neighbors([machine], networks))
        for other in self.machines.values():
            if other is not machine:
                self.batch(other.netns, self.neighbors([machine], other.address))
        return machine

    @staticmethod
    def remove_timers(netns, devices):
        run("ip", "netns", "exec", netns, "sysctl", "-qw", "net.ipv4.icmp_ratemask=0", "net.ipv6.icmp.ratelimit=0",
            "net.ipv4.tcp_congestion_control=reno",  # BBR paces its packets.
            "net.ipv6.conf.all.accept_dad=0", "net.ipv6.conf.default.accept_dad=0",
            *(setting % device for device in devices for setting in ("net.ipv4.neigh.%s.locktime=0", "net.ipv6.conf.%s.accept_dad=0")))

    def mac(self, number, net):
        return "02:77:00:00:%02x:%02x" % (self.networks.index(net), number)

    def neighbors(self, machines, networks):
        return ["neigh replace %s lladdr %s dev %s nud permanent" % (address[net], self.mac(m.number, net), net)
                for m in machines for net in networks if net in m.address for address in (m.address, m.address6)]

    def bring_up(self, machine):
        if not machine.boots:
            self.remove_timers(machine.netns, machine.address)
            self.batch(machine.netns, ["link set %s address %s" % (net, self.mac(machine.number, net)) for net in machine.address])
        super().bring_up(machine)
        self.batch(machine.netns, self.neighbors([m for m in self.machines.values() if m is not machine], machine.address) + [
            "neigh replace %s lladdr %s dev %s nud permanent" % (self.gateway(net), self.mac(254, net), net) for net in machine.address])
        for net in machine.address:
            self.await_carrier(machine, net)

    def await_carrier(self, machine, net):
        """A worker of the kernel applies a change of the carrier, up to a second later."""
        end = time.monotonic() + LINK_SECONDS
        for netns, device in ((self.room, self.port(machine, net)), (machine.netns, net)):
            while True:
                links = json.loads(run("ip", "-n", netns, "-j", "link", "show", device, check=False) or "[]")
                if all(("LOWER_UP" in link["flags"]) == (link["operstate"] == "UP") for link in links):
                    break
                assert time.monotonic() < end, "the kernel has not applied the carrier of %s" % links
                if threading.current_thread() is self.clock.driving_thread:  # If another thread slept, the clock would run on.
                    time.sleep(0.01)
        clock.settle()

    def cut(self, machine, net=None):
        for name in self.nets(machine, net):
            super().cut(machine, name)
            self.await_carrier(machine, name)
        return clock.now()

    def plug(self, machine, net=None):
        for name in self.nets(machine, net):
            super().plug(machine, name)
            self.await_carrier(machine, name)
        return clock.now()

    def close(self):
        clock.SIMULATED = None  # Nothing needs time to end, and the clock may have stalled.
        try:
            super().close()
        finally:
            self.clock.close()
            sweep.directory_remove(self.clock_directory)

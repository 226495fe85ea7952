"""The simulated clock: its waits are exact, its results repeat, and it reports a program that stalls it."""
import os
import signal
import subprocess
import sys
import threading

import pytest

from lab import Asker, Prober, now, sleep, wait_for
from lab.clock import Event
from lab.haven import Cluster
from lab.health import wait_healthy
from lab.simulated import ClockStalled, SimulatedLab

BUSY_SECONDS = 5  # Longer than the failure timeout and the lifetime of a virtual IP.
WAITS = {
    "sleep": "time.sleep(600)",
    "select": "select.select([], [], [], 600)",
    "poll": "select.poll().poll(600000)",
    "epoll": "select.epoll().poll(600)",
    "semaphore": "threading.Event().wait(600)",
    "thread": "t = threading.Thread(target=time.sleep, args=[600]); t.start(); t.join()",
    "empty environment": "subprocess.run(['/bin/sleep', '600'], env={})",
    "nested namespace": "subprocess.run('unshare --pid --fork setpriv --reuid=nobody sleep 600'.split())",
    "socket": "a, b = socket.socketpair(); a.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack('ll', 600, 0)); "
              "assert libc.recv(a.fileno(), bytes(1), 1, 0) == -1",
    "connection": "s = socket.socket(); s.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, struct.pack('ll', 600, 0)); "
                  "assert s.connect_ex(('10.77.0.254', 9)) == errno.EINPROGRESS",
    "timer": "fd = libc.timerfd_create(time.CLOCK_BOOTTIME, 0); libc.timerfd_settime(fd, 0, struct.pack('llll', 0, 0, 600, 0), None); "
             "assert select.select([fd], [], [])[0]",
    "condition": "mutex = bytes(64); libc.pthread_mutex_lock(mutex); "
                 "assert libc.pthread_cond_timedwait(bytes(64), mutex, struct.pack('ll', int(time.time()) + 600, 0)) == errno.ETIMEDOUT",
}
REAPER = """import os
for _ in range(1000):
    os.dup(0)
for _ in range(100):
    if os.fork() == 0:
        for directory in ("self/fd", "self/fdinfo", "thread-self/fd", "thread-self/fdinfo"):
            os.listdir("/proc/" + directory)
        os._exit(0)
    os.wait()
"""


@pytest.mark.simulated
def test_every_kind_of_wait_takes_exactly_its_time(lab):
    machine = lab.add_node("alpha")
    lab.cut_gateway()
    for name, wait in WAITS.items():
        began = now()
        done = machine.run(sys.executable, "-Ic", "import ctypes, errno, select, socket, struct, subprocess, threading, time\n"
                           "libc, began = ctypes.CDLL(None), time.time()\n%s\nprint(time.time() - began)" % wait, timeout=601)
        assert (float(done.stdout), now() - began) == (600, 600), name


@pytest.mark.simulated
def test_limits_are_exact(lab):
    machine, began = lab.add_node("alpha"), now()
    with pytest.raises(subprocess.TimeoutExpired):
        machine.run("sleep", "11", timeout=10)
    assert now() - began == 10
    wait_for(lambda: now() - began >= 110, 100, "the last probe is at the limit")
    with pytest.raises(TimeoutError):
        wait_for(lambda: now() - began >= 115.001, 5, "a wait that is a millisecond too short")
    assert now() - began == 115


@pytest.mark.simulated
def test_other_threads_of_the_test_follow_the_clock(lab):
    began, ends, ticks = now(), Event(), []

    def tick():
        while not ends.wait(7):
            ticks.append(now() - began)

    thread = threading.Thread(target=tick)
    thread.start()
    sleep(21)
    ends.set()
    thread.join()
    assert ticks == [7, 14, 21]


@pytest.mark.simulated
def test_stopped_process_wakes_when_it_continues(lab):
    process = lab.add_node("alpha").start("sleep", "sleep", "10")
    process.signal(signal.SIGSTOP)
    sleep(60)
    assert process.alive()
    process.signal(signal.SIGCONT)
    assert process.wrapper.poll() == 0


@pytest.mark.simulated
def test_no_time_passes_while_the_kernel_reaps_a_child(lab):
    """wait() shows the state S while it discards the child's entries in /proc. With many entries, it is preempted there."""
    machine, began = lab.add_node("alpha"), now()
    machine.run(sys.executable, "-Ic", REAPER)
    assert now() == began


@pytest.mark.simulated
def test_stall_names_the_thread_that_never_sleeps(lab):
    machine = lab.add_node("alpha")
    lab.clock.stall_seconds = 0.5
    machine.start("innocent", "sleep", "100")
    machine.start("spinner", "sh", "-c", "sleep 5; printf spinner >/proc/$$/comm; while :; do :; done")
    with pytest.raises(ClockStalled, match=r"\(spinner, in state R\) never sleeps: sh -c sleep 5"):
        sleep(10)


def measure_takeover(disturb):
    """Returns the times of the takeover after a power cut and of the client's outage."""
    with SimulatedLab() as lab:
        c = Cluster(lab, service="process")
        c.start()
        wait_healthy(c)
        client = Prober(lab.add_client(), c.address)
        sleep(1)
        disturb(c)
        cut = c.power_cut("alpha")
        client.wait_answer("beta")
        end = c.wait_quiet(client, 1)
        c.check_end()
        assert len(client.outages) == 1
        return round(c.watcher.taken(c.address, "beta", cut), 6), round(client.outage(cut, end), 6)


def test_takeover_takes_the_same_time_in_every_run():
    """In one run, the test gets no processor for some real seconds."""
    def stand_still(c):
        os.system("sleep %d" % BUSY_SECONDS)
        assert c.machine("alpha").holds(c.address)

    first, *others = (measure_takeover(disturb) for disturb in (id, id, stand_still))
    print("takeover and outage:", first)
    assert others == [first, first] and 0.4 < first[0] < 0.7


@pytest.mark.simulated
def test_lease_filter_follows_the_clock(lab, cluster):
    c = cluster()
    c.start()
    wait_healthy(c)
    asker = Asker(lab.add_client(), c.address, "2001:db8::1", "front", interval=0.05)
    sleep(1)
    c.machine("alpha").stand_still()
    frozen = now()
    c.guard.expect_blocked(c.address, "alpha", asker, frozen, frozen + 5)
    sleep(5)
    answers = {name: [claim.at - frozen for claim in asker.claims() if claim.node == name] for name in c.nodes}
    assert 0 < max(answers["alpha"]) < min(answers["beta"]) < 1
    c.power_cut("alpha")


@pytest.mark.simulated
def test_guard_reports_two_owners(cluster):
    c = cluster()
    c.start()
    c.machine("beta").run("ip", "address", "add", c.address + "/24", "dev", "back")
    sleep(0.01)
    c.machine("beta").run("ip", "address", "del", c.address + "/24", "dev", "back")
    with pytest.raises(AssertionError, match="had two holders for 10.0 ms"):
        c.guard.check()
    c.guard.allow(0.011, "the test has added the address")


@pytest.mark.simulated
def test_exit_of_a_process_takes_no_time(cluster):
    """The kernel needs real time to close haven-core's sockets, and does so in a thread that was killed while it slept."""
    c = cluster(nodes=1, arbiter="none", watch=False)
    c.start()
    for _ in range(10):
        began = now()
        c["alpha"].haven("restart")
        assert now() - began == pytest.approx(0.02)  # The command polls at this interval.
        sleep(1)

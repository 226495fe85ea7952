"""Disks that hang, with programs and files that haven wants: whoever needs them waits, and the node goes on."""
import contextlib
import os

import pytest

from lab import wait_for
from lab.hang import Hang
from lab.haven import group_text, process_text
from lab.switch import Switch

pytestmark = pytest.mark.memory


def program(path, text):
    with open(path, "w", encoding="ascii") as f:
        f.write("#!/bin/sh\n" + text)
    os.chmod(path, 0o755)
    return path


def waiting(node, hang):
    """How many programs of that node wait for the disk. The readiness checks in haven-core do not count."""
    core = node.pid("core")
    return sum(hang.waiting(pid) for pid in node.machine.processes() if pid != core)


def test_a_takeover_waits_for_no_program_on_a_disk_that_hangs(cluster, lab):
    """People are told, and `notify` is run, by programs on that disk."""
    disk = os.path.join(lab.directory, "disk")
    os.mkdir(disk)
    tell, notify = (program(os.path.join(disk, name), "exit 0\n") for name in ("tell", "notify"))
    c = cluster(groups=[group_text("web", ["alpha", "beta"], lab.floating(), body="notify = %s" % notify)],
                extra="alert exec { on = {down, moved}  command = %s }\n" % tell)
    c.start()
    c.wait_group("web", "alpha")
    beta = c["beta"]
    core = beta.pid("core")
    hang = Hang(beta.machine, disk)
    c.power_cut("alpha")
    c.wait_group("web", "beta", names=["beta"])
    wait_for(lambda: waiting(beta, hang) >= 2, 60, "both programs are waited for")
    beta.haven("stop", "web")
    beta.haven("start", "web")
    c.wait_group("web", "beta", names=["beta"])
    assert beta.pid("core") == core and waiting(beta, hang) >= 2
    hang.mend()


def test_a_node_is_switched_off_though_the_disk_with_the_password_hangs(cluster, lab):
    """It was read before. The group may not start before the other node is off."""
    disk = os.path.join(lab.directory, "disk")
    secret = os.path.join(disk, "secret")
    os.mkdir(disk)
    with open(secret, "w", encoding="ascii") as f:
        f.write("open sesame\n")
    os.chmod(secret, 0o600)
    switch = Switch(lab)
    try:
        fence = switch.text().replace("    delay", "    password-file = %s\n    delay" % secret)
        group = group_text("web", ["alpha", "beta"], lab.floating(), first=process_text() + "\nexclusive = data")
        c = cluster(arbiter="none", service=None, groups=[group], extra=fence)
        switch.cluster = c
        c.start()
        c.wait_group("web", "alpha")
        beta = c["beta"]
        core = beta.pid("core")
        hang = Hang(beta.machine, disk)
        c.power_cut("alpha")
        c.wait_group("web", "beta", names=["beta"])
        assert switch.calls()[:2] == ["off alpha", "status alpha"]
        assert beta.pid("core") == core and hang.waiting(core) == 1
        hang.mend()
    finally:
        switch.end()


def test_a_restart_waits_for_no_file_of_ldirectord(cluster, lab):
    """Their disk hangs while another core follows: the table of before goes on, and so does the other group."""
    disk = os.path.join(lab.directory, "disk")
    www = os.path.join(disk, "www.cf")
    os.mkdir(disk)
    with open(www, "w", encoding="ascii") as f:
        f.write("virtual=10.77.0.112:80\n\treal=10.77.0.201:80 masq\n")
    front = "director front { backend = nft  ldirectord = %s }" % www
    c = cluster(groups=[group_text("web", ["alpha"], lab.floating()), group_text("lb", ["alpha"], "10.77.0.112", first=front)],
                nodes=1, arbiter="none")
    c.start()
    alpha = c["alpha"]
    epochs = [g["epoch"] for g in alpha.status()["groups"]]
    core = alpha.pid("core")
    hang = Hang(alpha.machine, disk)
    alpha.kill("core")
    wait_for(lambda: alpha.children("core") not in ([], [core]) and alpha.status(), 60, "another core to answer")
    wait_for(lambda: hang.waiting(alpha.pid("core")), 30, "it looks at the file")
    assert "10.77.0.201:80" in alpha.haven("lvs").stdout
    assert [g["epoch"] for g in alpha.status()["groups"]] == epochs
    hang.mend()


def test_who_takes_the_log_may_stand_still(cluster, lab):
    """As a journal does whose disk hangs: its pipe is full before havend has said a word."""
    c = cluster()
    pipe = os.path.join(lab.directory, "log")
    os.mkfifo(pipe)
    beta = c["beta"]
    beta.wrap = ["sh", "-c", 'exec 2<>%s; head -c 65536 /dev/zero >&2; exec "$@"' % pipe, "sh"]
    c.start()
    c.wait_group("web", "alpha")
    c.power_cut("alpha")
    c.wait_group("web", "beta", names=["beta"])
    log = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)
    try:
        said = [os.read(log, 65536)]  # there is room again

        def is_told():
            with contextlib.suppress(BlockingIOError):
                said.append(os.read(log, 65536))
            return b"leader beta" in b"".join(said) and b"group-started web: started on beta" in b"".join(said)

        wait_for(is_told, 30, lambda: "what nobody took at the time: %s" % said[1:])
    finally:
        os.close(log)


def code(pid):
    """{file: (KiB of its code that the process may run, KiB of that in memory for good)}"""
    found, path = {}, None
    with open("/proc/%d/smaps" % pid, encoding="utf-8", errors="replace") as f:
        for words in map(str.split, f):
            if "-" in words[0] and not words[0].endswith(":"):
                path = words[5] if len(words) > 5 and "x" in words[1] and words[5].startswith("/") else None
            elif path and words[0] in ("Size:", "Rss:"):
                size, there = found.get(path, (0, 0))
                found[path] = (size + int(words[1]), there) if words[0] == "Size:" else (size, there + int(words[1]))
    return found


def test_what_has_never_run_yet_waits_for_no_disk_either(cluster):
    """What havend does when a node is lost, it has not done before: all of its code is in memory from the start."""
    c = cluster(nodes=1, arbiter="none")
    c.start()
    for role in ("supervisor", "core"):
        there = code(c["alpha"].pid(role))
        assert any("haven" in path for path in there), there
        assert all(size == rss for size, rss in there.values()), there

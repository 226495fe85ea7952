"""`haven reload`: whatever stands in the files, and however much, what runs goes on while they are read."""
import os
import signal

from lab import wait_for
from lab.haven import haven_program


def state(c):
    """What a reload must not touch: who has what, and which core it was."""
    return [(node.pid("core"), {g["name"]: (g["node"], g["epoch"]) for g in node.status()["groups"]}) for node in c.nodes.values()]


def many_groups(count):
    return "".join("group g%d { nodes = alpha  address 10.%d.%d.1/32 { device = lo } }\n" % (g, g // 200, g % 200 + 1)
                   for g in range(count))


def large_director(services, servers, wrong=0, weight=1):
    """A director as large as one is made for, and so many words that are misspelt, each in another way."""
    text = "director front {\nbackend = nft\n"
    for s in range(services):
        text += "pool p%d {\n" % s
        text += "".join("real 10.%d.%d.%d:8080 { weight = %d }\n" % (1 + s // 250, s % 250, k + 1, weight) for k in range(servers))
        text += "}\nvirtual 10.100.%d.%d:80 { pool = p%d }\n" % (s // 250, s % 250 + 1, s)
        if s < wrong:
            text += "wrod%d = 1\n" % s
    return text + "}\n"


def test_a_large_file_with_mistakes_changes_nothing(pair):
    c = pair()
    before = state(c)
    for more, said in ((many_groups(5000), "too many group sections; the maximum is 64"),
                       ("group lb { nodes = alpha\n%s}\n" % large_director(1000, 10, wrong=20),
                        "director front: unknown setting 'wrod19'"),
                       ("group x { nodes = alpha\n%s}\n"
                        % "".join("address 10.%d.%d.1/32 { }\n" % (a // 200, a % 200) for a in range(50000)),
                        "too many resources; the maximum is 32")):
        c.configure("alpha", c.text + more)
        refused = c["alpha"].haven("reload", check=False)
        assert refused.returncode == 1, refused
        assert said in refused.stderr and refused.stderr.rstrip().endswith("nothing was changed"), refused.stderr[-500:]
        assert state(c) == before


def test_a_large_file_is_taken_over_while_all_goes_on(pair):
    c = pair()
    before = state(c)
    for weight in (1, 2):
        c.configure("alpha", c.text + "group lb { nodes = beta\n%s}\n" % large_director(1000, 10, weight=weight))
        done = c["alpha"].haven("reload").stdout
        assert done.rstrip().endswith("reloaded"), done[-500:]
    assert "pool p0 changed" in done and "pool p999 changed" in done
    assert [pid for pid, _ in state(c)] == [pid for pid, _ in before]


def test_a_socket_that_somebody_deleted_comes_back(pair):
    c = pair()
    before, alpha = state(c), c["alpha"]
    os.unlink(alpha.socket)
    # a command waits for a moment, within which the core may have made it anew by itself
    lost = alpha.machine.run(haven_program(), "-s", alpha.socket, "status", check=False)
    assert lost.returncode == 0 or lost.returncode == 3 and "'systemctl reload havend' recreates the socket" in lost.stderr, lost
    alpha.machine.kill(alpha.machine.pids("havend"), signal.SIGHUP)
    wait_for(lambda: alpha.haven("status", check=False).returncode == 0, 10, "it answers again")
    assert state(c) == before


def test_locks_that_leave_no_room_are_named_with_the_line(pair, tmp_path):
    """Locks of programs count as groups; a file is taken again once their programs have ended. The odd names have the same digest."""
    c = pair()
    alpha, beta, log = c["alpha"], c["beta"], tmp_path / "log"
    work = beta.machine.start("work", haven_program(), "-s", beta.socket, "lock", "tdgrcq", "--", "sh", "-c",
                              "echo begun >%s; sleep 1000 & wait" % log)
    wait_for(log.exists, 10, "the program to begin")
    c.wait_status(lambda s: [lock["node"] for lock in s["locks"]] == ["beta"], "the lock", names=["alpha"])
    before = state(c)
    many = c.text + many_groups(63)
    last = "%s:%d: " % (c.config_path("alpha"), len(many.splitlines()))
    alike = c.text + "group olevvw { nodes = alpha  address 10.1.1.1/32 { device = lo } }\n"
    for text, said in ((many, [last + "too many groups (by 1)", "locks: tdgrcq (beta)"]),
                       (alike, ["group olevvw has the same hash as the lock 'tdgrcq'"])):
        c.configure("alpha", text)
        refused = alpha.haven("reload", check=False)
        assert refused.returncode == 1 and refused.stderr.rstrip().endswith("nothing was changed"), refused
        assert all(words in refused.stderr for words in said), refused.stderr
        assert state(c) == before and work.alive()
    beta.machine.kill(beta.machine.pids("sleep"))
    wait_for(lambda: not alpha.status()["locks"], 10, "the lock to be forgotten")
    c.configure("alpha", many)
    # it leaves the status when its end is decided, and its room is free when that is committed
    wait_for(lambda: alpha.haven("reload", check=False).stdout.rstrip().endswith("reloaded"), 10, "the file to be taken")

"""profile = auto: the cluster finds heartbeat and dead by itself. That calm makes it faster takes minutes, and the
simulator plays it; here it is seen that real daemons notice what comes late, agree, and say so."""
import time

from lab import wait_for

AUTO = {"profile": "auto"}


def speeds(c):
    return {node.name: (node.status() or {}).get("speed", {}) for node in c.running()}


def late(c, name, seconds):
    """The core of that node does nothing for so long."""
    pid = c[name].freeze()
    time.sleep(seconds)
    c[name].thaw(pid)


def test_what_comes_late_makes_dead_longer(pair):
    c = pair(timing=AUTO)
    said = c["alpha"].haven("status", "-v").stdout
    assert "  timing       heartbeat interval 100 ms, failure timeout " in said, said  # 500 ms, unless the machine has delayed them
    assert "the configured values" not in said

    def is_longer():
        late(c, "beta", 0.25)  # less the time until the core would have woken: 120 ms is what 500 ms do not bear
        return all(s.get("dead_us", 0) > 500000 for s in speeds(c).values())

    wait_for(is_longer, 30, lambda: "dead is longer; now: %s" % speeds(c), pause=0.3)
    wait_for(lambda: all(any(e["kind"] == "timing" for e in n.events()) for n in c.running()), 10, "both tell of it")
    speed = speeds(c)["alpha"]
    assert speed["chosen"] and speed["late_us"] >= 100000 and "delay of" in speed["cause"], speed
    assert " delay of " in c["beta"].haven("status", "-v").stdout

    # and a file that names them is obeyed
    c.reconfigure(c.text.replace("profile = auto", "profile = default"))
    for node in c.nodes.values():
        node.haven("reload")
    wait_for(lambda: {s.get("dead_us") for s in speeds(c).values()} == {500000}, 15, lambda: "500 ms; now: %s" % speeds(c))
    assert not speeds(c)["beta"]["chosen"]
    assert "heartbeat interval 100 ms, failure timeout 500 ms (as configured)" in c["beta"].haven("status", "-v").stdout


def test_a_new_cluster_whose_file_names_no_times_finds_them(pair):
    c = pair(timing={})
    no_times = c.text

    def wait_chosen(chosen):
        wait_for(lambda: all(s.get("chosen") is chosen for s in speeds(c).values()), 30, lambda: "now: %s" % speeds(c))

    def is_longer():
        late(c, "beta", 0.25)
        return all(s.get("dead_us", 0) > 500000 for s in speeds(c).values())

    wait_chosen(True)
    for node in c.nodes.values():
        node.stop()
    for node in c.nodes.values():
        node.start()
    c.wait_well()
    wait_chosen(True)  # it is the same cluster
    wait_for(is_longer, 30, lambda: "dead is longer; now: %s" % speeds(c), pause=0.3)

    # one node that names them has its way, as one of an earlier release has
    c.configure("beta", no_times.replace("cluster lab {\n", "cluster lab {\n    dead = 500ms\n", 1))
    assert "heartbeat and dead are now set explicitly" in c["beta"].haven("reload").stdout
    wait_chosen(False)
    wait_for(lambda: {s.get("dead_us") for s in speeds(c).values()} == {500000}, 15, lambda: "500 ms; now: %s" % speeds(c))
    c.configure("beta", no_times)
    c["beta"].haven("reload")
    wait_chosen(True)


def test_a_cluster_that_was_founded_with_times_does_not_begin_by_itself(pair):
    c = pair()
    c.reconfigure(c.text.replace("    dead = 3s\n", ""))
    for node in c.nodes.values():
        node.haven("reload")
    wait_for(lambda: {s.get("dead_us") for s in speeds(c).values()} == {500000}, 15, lambda: "500 ms; now: %s" % speeds(c))
    assert "heartbeat interval 100 ms, failure timeout 500 ms (as configured)" in c["beta"].haven("status", "-v").stdout

"""What somebody has taken away while havend runs: a group from the file, the files of its run directory."""
import os
import re

from lab import now, wait_for
from lab.haven import tool

EVERYWHERE = """
group local {
    nodes = {alpha, beta}
    everywhere = yes
    process echo { command = "%s - 7017" }
}
"""


def test_a_core_that_dies_goes_on_with_what_its_file_no_longer_names(cluster):
    """Nobody else would ever stop it: no lease ends what runs everywhere."""
    c = cluster(nodes=2, extra=EVERYWHERE % tool("echo"))
    c.start()
    node = c["alpha"]

    def state():
        return {g["name"]: g["state"] for g in (node.status() or {"groups": []})["groups"]}

    wait_for(lambda: state().get("local") == "started", 10, "the group that runs everywhere is started")
    c.configure("alpha", re.sub(r"(?ms)^group local {.*?^}\n", "", c.text))
    node.kill("core")
    wait_for(lambda: "removes a running group" in node.haven("events", check=False).stdout, 10, "it is told")
    wait_for(lambda: state().get("local") == "started", 10, "the next core has it")
    node.haven("stop", "local")
    wait_for(lambda: state().get("local") == "stopped", 10, "it can be stopped")
    node.haven("reload")
    assert "local" not in state()


def test_who_clears_the_run_directory_finds_the_control_socket_again(cluster):
    """No other way than a restart would lead back to a havend that runs, and that moves its groups."""
    c = cluster(nodes=2)
    c.start()
    node = c["alpha"]
    for name in os.listdir(node.run_dir):
        path = os.path.join(node.run_dir, name)
        if not os.path.isdir(path):
            os.unlink(path)
    begin = now()
    wait_for(lambda: "was deleted; recreating it" in node.log(), 30, "that is noticed")
    wait_for(lambda: node.haven("status", check=False).returncode == 0, 10, "the socket is there again")
    c.wait_well()
    assert c.watcher.none_held(c.address, begin, now()) == 0
    node.haven("standby", "alpha")
    c.wait_group("web", "beta")

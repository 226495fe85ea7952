"""Planned changes to the real servers of a director cost no request."""
import os
import pathlib
import re

import nginx_farm
from lab import wait_for
from lab.haven import haven_program

farm = nginx_farm.farm

SAMPLE = pathlib.Path(__file__).parents[3] / "unit/monitor/watch/golden/board-1-drain.hex"
TWO = "real 10.77.1.202:80 { }"


def apply(c, text):
    path = os.path.join(c.lab.directory, "new.conf")
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)
    return c.machine("alpha").run(haven_program(), "-s", c["alpha"].socket, "apply", path, check=False)


def test_a_new_server_gets_no_client_before_its_first_check(farm):
    f = farm()
    c = f.cluster
    f.wait_state("one", "up")
    f.wait_state("two", "up")
    done = apply(c, c.text.replace('%h:%p/"', '%h:%p/typo"'))
    assert done.returncode == 1 and "no real server would pass its checks" in done.stderr, done
    slower = c.text.replace("quick = 400ms", "quick = 2s").replace("fall = 2", "fall = 8")
    done = apply(c, slower.replace(TWO, TWO + "  real 10.77.1.202:81 { }"))
    assert done.returncode == 0, done

    def new_server_is_down():
        assert set(f.share(4)) <= {"one", "two"}
        return any(server["state"] == "down" for service in f.lvs()["services"] for server in service["servers"])
    wait_for(new_server_is_down, 60, "the new server has failed its check")


def test_a_drain_holds_on_all_nodes_and_across_a_reboot(farm):
    f = farm()
    c = f.cluster
    c.haven("drain", "10.77.1.201", node="beta")
    f.wait_share({"two": 8})
    c.power_cut("alpha")
    c.wait_group("lb", "beta")
    f.wait_share({"two": 8})
    c.haven("drain", "10.77.1.202", node="beta")
    c.haven("undrain", "10.77.1.202:80", node="beta")
    c.power_on("alpha")
    c.wait_well()
    wait_for(lambda: [f.server(name)["state"] for name in ("one", "two")] == ["drained", "up"], 30, f.lvs)  # A standby has no table.
    c.haven("undrain", "10.77.1.201", node="alpha")
    f.wait_share({"one": 4, "two": 4})


def test_the_recorded_drain_is_read(farm):
    f = farm()
    for node in f.cluster.nodes.values():
        node.stop()
    for node in f.cluster.nodes.values():
        pathlib.Path(node.state_dir, "watch").write_bytes(bytes.fromhex(re.sub("#.*", "", SAMPLE.read_text(encoding="ascii"))))
        node.start()
    f.cluster.wait_well()
    f.wait_share({"two": 8})

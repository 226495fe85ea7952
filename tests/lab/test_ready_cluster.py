"""The readiness matrix for nodes, the quorum and groups."""
import os

from lab.haven import group_text
from lab.health import check_detected, problems, wait_cleared, wait_healthy, wait_problem

from test_deaths import script

WEB = "10.77.0.111"


def codes(c, name="alpha"):
    return sorted(p["code"] for p in problems(c[name].status()))


def test_lost_nodes_are_problems_until_they_return(cluster):
    c = cluster(nodes=3, arbiter="none")
    c.start()
    wait_healthy(c)
    c.power_cut("gamma")
    assert "no heartbeats arrive" in wait_problem(c, "node-offline", node="gamma")["cause"]
    wait_problem(c, "quorum-at-risk")
    assert codes(c) == ["node-offline", "quorum-at-risk"]
    c.power_cut("beta")
    assert wait_problem(c, "no-quorum")["severity"] == "service-down"
    wait_problem(c, "node-offline", node="beta")
    assert codes(c) == ["no-quorum", "node-offline", "node-offline"]
    c.power_on("beta")
    c.power_on("gamma")
    wait_healthy(c)


def test_failures_of_a_group_are_problems_until_they_are_cleared(cluster):
    c = cluster()
    broken = os.path.join(c.lab.directory, "broken")
    program = script(c, "service", f'case $1 in start) [ ! -e {broken} ] || {{ echo no license >&2; exit 1; }};; status) exit 3;; esac\n')
    c.reconfigure(c.text[:c.text.index("group web")]
                  + group_text("web", c.nodes, WEB, f'script service {{ command = "{program}"  status-interval = 0 }}'))
    c.start()
    wait_healthy(c)
    check_detected(c, lambda: c.haven("maintenance", "on"), lambda: c.haven("maintenance", "off"), "maintenance")
    c.haven("stop", "web")
    c.wait_group("web", state="stopped")
    wait_healthy(c)
    with open(broken, "w", encoding="utf-8"):
        pass
    c.haven("start", "web")
    assert "haven clear web" in wait_problem(c, "group-failed", group="web")["remedy"]
    for name in c.nodes:
        c.wait_status(lambda s, n=name: any("no license" in p["cause"] for p in problems(s, "failure-recorded", node=n)),
                      "all nodes show the error of " + name)
    os.unlink(broken)
    c.haven("clear", "web")
    wait_cleared(c, "group-failed")
    wait_healthy(c)

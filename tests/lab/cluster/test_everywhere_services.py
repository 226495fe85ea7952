"""The service runs on every node, and only the address moves."""
import os

from lab import wait_for
from lab.files import program
from lab.haven import group_text
from lab.health import problems, wait_cleared, wait_problem

NODES = ("alpha", "beta")


def set_working(c, name, service, works):
    c.machine(name).run("touch" if works else "rm", "/run/" + service)


def checked_group(name, address):
    return group_text(name, NODES, address, "check file { path = /run/%s  everywhere = yes }" % name)


def eligibility(c, group, name):
    return next(e["code"] for g in c[name].status()["groups"] if g["name"] == group for e in g["eligibility"] if e["node"] == name)


def test_a_check_on_all_nodes_ranks_them_for_its_own_group_only(lab, cluster):
    c = cluster(groups=[checked_group("proxy", lab.floating()), checked_group("dns", "10.77.0.112")])
    for name in NODES:
        for service in ("proxy", "dns"):
            set_working(c, name, service, True)
    c.start()
    c.wait_group("dns", "alpha")
    set_working(c, "beta", "dns", False)
    assert wait_problem(c, "group-check-down", group="dns", node="beta")["severity"] == "redundancy-lost"
    set_working(c, "alpha", "proxy", False)
    c.wait_group("proxy", "beta")
    assert c.owner("dns") == "alpha"

    set_working(c, "beta", "proxy", False)
    wait_problem(c, "group-check-down", group="proxy", node="beta", severity="service-down")
    assert c.machine("beta").holds(lab.floating())
    set_working(c, "alpha", "proxy", True)
    c.wait_group("proxy", "alpha")
    assert not problems(c["alpha"].status(), "failure-recorded")


def test_a_reload_starts_and_ends_the_check_on_a_standby(lab, cluster):
    c = cluster(groups=[group_text("web", NODES, lab.floating(), "check file { path = /run/web }")])
    set_working(c, "alpha", "web", True)
    c.start()
    c.wait_group("web", "alpha")
    plain = c.text
    for text, wait in ((plain.replace("/run/web", "/run/web  everywhere = yes"), wait_problem), (plain, wait_cleared)):
        c.reconfigure(text)
        for name in NODES:
            c[name].haven("reload")
        wait(c, "group-check-down", node="beta")
    assert eligibility(c, "web", "beta") == "eligible"


def test_the_address_goes_only_to_a_node_whose_instance_is_up(lab, cluster):
    script = program(lab, "proxy", """#!/bin/sh
case $1 in
start) while [ -e %s/slow-$(hostname) ]; do sleep 0.1; done; touch /run/proxy ;;
stop) rm -f /run/proxy ;;
status) test -e /run/proxy || exit 3 ;;
esac
""" % lab.directory)
    slow = os.path.join(lab.directory, "slow-alpha")
    proxy = """group proxy {
        nodes = {alpha, beta}  everywhere = yes
        script proxy { command = %s  start-timeout = 10m  status-interval = 1s }
    }
    """ % script
    c = cluster(groups=[proxy, group_text("web", NODES, lab.floating(), "with = proxy")])
    c.start()
    c.wait_group("web", "alpha")
    epoch = c["alpha"].status()["groups"][1]["epoch"]
    c["alpha"].haven("restart")
    wait_for(lambda: eligibility(c, "web", "alpha") == "eligible", 30, "alpha is eligible")
    assert c["alpha"].status()["groups"][1]["epoch"] == epoch

    c.machine("alpha").run("touch", slow)
    set_working(c, "alpha", "proxy", False)
    c.wait_group("web", "beta")
    c.power_cut("alpha")
    c.power_on("alpha")
    c.wait_node("alpha", "online")
    wait_for(lambda: eligibility(c, "web", "alpha") == "node-degraded", 30, "alpha ranks last")
    assert c.owner("web") == "beta"
    os.remove(slow)
    c.wait_group("web", "alpha")


def test_a_failure_record_does_not_keep_the_address_from_the_only_working_node(lab, cluster):
    checks = """check file { name = proxy  path = /run/proxy  everywhere = yes }
                check file { name = app  path = /run/app }
                on-failure = move"""
    c = cluster(groups=[group_text("web", NODES, lab.floating(), checks)])
    for name in NODES:
        for service in ("proxy", "app"):
            set_working(c, name, service, True)
    c.start()
    c.wait_group("web", "alpha")
    set_working(c, "alpha", "app", False)
    c.wait_group("web", "beta")
    wait_problem(c, "failure-recorded", node="alpha")
    set_working(c, "alpha", "app", True)
    set_working(c, "beta", "proxy", False)
    c.wait_group("web", "alpha")

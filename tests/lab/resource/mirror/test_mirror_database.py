"""A group stays with a database that its mirror skips."""
import re

import pytest

from lab import health, wait_for

from mirror_site import PATIENCE, WWW, Site

LAYOUTS = {"postgresql": "mkdir -p {0}/base {0}/global; echo 15 >{0}/PG_VERSION; echo rows >{0}/base/1",
           "mariadb": "mkdir -p {0}/mysql; echo rows >{0}/ibdata1",
           "own disk": "mkdir -p {0} /mnt/disk/data/mysql; echo rows >/mnt/disk/data/ibdata1; mount --bind /mnt/disk {0}"}
DATABASE_GROUP = """group db {
    nodes = {alpha, beta}
    initial-state = stopped
    accept-split = yes
    postgresql main { data = %s/db }
}
""" % WWW


def site_with_database(cluster, layout="postgresql", path="db", **more):
    s = Site(cluster, settings="loss = 10m  start-wait = 1s  start-timeout = 5s", **more)
    s.mirror("alpha", "wait")
    s.sh("alpha", LAYOUTS[layout].format(path) + "; sync -f .")
    return s


def wait_blocked(s):
    """Waits until beta has decided not to take over from the offline alpha."""
    s.c.wait_node("alpha", "offline", names=["beta"], timeout=PATIENCE)
    s.wait_text("beta", "continue without the database")
    s.c.wait_group("site", state="stopped", names=["beta"], timeout=PATIENCE)


def check_stays_on_alpha(s):
    s.wait_text("beta", "only alpha has the database")
    wait_for(lambda: "would fail over" not in s.haven("alpha", "status").stdout, PATIENCE, s.texts, 0.2)
    assert s.haven("alpha", "move", "site", "beta", check=False).returncode == 1
    assert s.haven("alpha", "standby", "alpha", check=False).returncode == 1
    assert (s.group("alpha")["state"], s.group("alpha")["node"]) == ("started", "alpha")


@pytest.mark.parametrize("layout", LAYOUTS)
def test_replica_does_not_take_over_without_the_database(cluster, layout):
    s = site_with_database(cluster, layout)
    remedy = health.wait_problem(s.c, "mirror-path-skipped", node="alpha")["remedy"]
    assert "volume" in remedy and "exclude" not in remedy
    check_stays_on_alpha(s)
    s.c.power_cut("alpha")
    wait_blocked(s)
    s.c.power_on("alpha")
    s.c.wait_group("site", "alpha", timeout=PATIENCE)


def test_restarted_replica_waits_until_an_operator_accepts_the_loss(cluster):
    s = site_with_database(cluster)
    health.wait_problem(s.c, "mirror-path-skipped", node="alpha")
    s.c.power_cut_all()
    s.c.power_on("beta")
    wait_blocked(s)
    remedy = health.wait_problem(s.c, "mirror-replica-ineligible", names=["beta"], node="beta")["remedy"]
    s.haven("beta", *re.search("'haven ([^']*)' on beta", remedy)[1].split())
    s.c.wait_group("site", "beta", names=["beta"], timeout=PATIENCE)

    s.sh("beta", LAYOUTS["postgresql"].format("db"))
    s.c.power_on("alpha")
    s.wait_text("alpha", "only beta has the database")
    assert s.sh("alpha", "cat db/base/1") == "rows\n"


def test_replica_is_eligible_again_when_the_database_has_left(cluster):
    s = site_with_database(cluster)
    check_stays_on_alpha(s)
    s.sh("alpha", "mv db /mnt/db")
    s.c.move_when_fit("site", "beta")
    s.c.wait_group("site", "beta", timeout=PATIENCE)


@pytest.mark.parametrize("from_the_start", [True, False])
def test_mirror_of_a_database_directory_says_so(cluster, from_the_start):
    if from_the_start:
        s = Site(cluster, prepare="mkdir %s; [ $(hostname) != alpha ] || { %s; }" % (WWW, LAYOUTS["mariadb"].format(WWW)))
    else:
        s = site_with_database(cluster, path=".")
    problem = health.wait_problem(s.c, "mirror-replica-ineligible", node="beta")
    assert "is itself a database" in problem["cause"] and "volume" in problem["remedy"] and "wait" not in problem["remedy"]
    check_stays_on_alpha(s)


def test_database_of_another_resource_prevents_no_failover(cluster):
    s = site_with_database(cluster)
    check_stays_on_alpha(s)
    s.c.reconfigure(s.c.text + DATABASE_GROUP)
    for node in s.names:
        s.haven(node, "reload")
    health.wait_cleared(s.c, "mirror-path-skipped")
    wait_for(lambda: "has the database" not in s.text("beta"), PATIENCE, s.texts, 0.2)
    s.mirror("alpha", "wait")
    s.c.power_cut("alpha")
    s.c.wait_group("site", "beta", names=["beta"], timeout=PATIENCE)

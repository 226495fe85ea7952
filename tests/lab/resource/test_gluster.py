"""Files that every server writes: a real GlusterFS, which haven sets up, mounts, and lets nobody leave before it is healed."""
from gluster_cluster import BRICK, GROUP, PATIENCE, PLACE, PREPARE, needs_gluster, reinstall, wait_mounted
from lab import wait_for
from lab.events import told

pytestmark = needs_gluster


def test_all_write_and_nobody_leaves_before_the_others_are_healed(servers):
    c = servers(nodes=3, groups=[GROUP], var="256M", prepare=PREPARE)
    alpha, beta, gamma = c["alpha"], c["beta"], c["gamma"]
    c.start(timeout=PATIENCE)
    wait_mounted(c, "alpha", "beta", "gamma")
    assert beta.sh("cat %s/who" % PLACE).stdout.split() == ["alpha", "beta", "gamma"]

    # two go on without the third, and say so
    c.power_cut("gamma")
    alpha.sh("for i in $(seq 20); do echo $i >%s/page$i; done" % PLACE, timeout=PATIENCE)
    wait_for(lambda: "gamma is not connected" in alpha.haven("status").stdout, PATIENCE, lambda: alpha.haven("status").stdout)
    # beta would take the quorum with it: it waits until gamma is there, and has everything
    beta.haven("standby", "beta")
    c.power_on("gamma")
    wait_for(lambda: beta.sh("findmnt " + PLACE, check=False).returncode != 0, PATIENCE, "beta has left")
    assert gamma.sh("cat %s/page20" % BRICK).stdout == "20\n"
    assert not beta.machine.pids("glusterfsd"), "nothing of it is left"
    # its client may have been told of alpha's brick only now: until then it has no majority
    wait_for(lambda: gamma.sh("cat %s/page20" % PLACE, check=False, timeout=PATIENCE).stdout == "20\n", PATIENCE,
             "gamma reads without beta", 1)
    beta.haven("online", "beta")
    wait_for(lambda: told(alpha, "no longer degraded"), PATIENCE, "alpha says that all is well", 1)


def test_of_four_the_third_has_names_alone_and_the_fourth_nothing(servers):
    group = GROUP.replace("gamma}", "gamma, delta}").replace("monitor-interval", "arbiter = yes  monitor-interval")
    c = servers(nodes=4, groups=[group], var="256M", prepare=PREPARE)
    c.start(timeout=PATIENCE)
    wait_mounted(c, "alpha", "beta", "gamma", "delta")
    assert c["delta"].sh("cat %s/who" % PLACE).stdout.split() == ["alpha", "beta", "gamma", "delta"]
    assert c["beta"].sh("cat %s/who" % BRICK).stdout.split() == ["alpha", "beta", "gamma", "delta"]
    assert c["gamma"].sh("stat -c %%s %s/who" % BRICK).stdout == "0\n"
    c["delta"].sh("test ! -e " + BRICK)

    # whoever has no copy takes nothing with him
    c["delta"].haven("standby", "delta")
    wait_for(lambda: c["delta"].sh("findmnt " + PLACE, check=False).returncode != 0, PATIENCE, "delta has left")

    # one copy and the names are a majority
    c.power_cut("alpha")
    c["gamma"].sh("echo without alpha >%s/page" % PLACE, timeout=PATIENCE)
    assert c["beta"].sh("cat %s/page" % PLACE, timeout=PATIENCE).stdout == "without alpha\n"
    c.power_on("alpha")
    wait_for(lambda: c["alpha"].sh("cat %s/page" % BRICK, check=False).stdout == "without alpha\n", PATIENCE, "alpha is healed", 1)


def test_who_is_installed_anew_is_filled_by_the_others(servers):
    c = servers(nodes=3, groups=[GROUP], var="256M", prepare=PREPARE)
    alpha, beta = c["alpha"], c["beta"]
    c.start(timeout=PATIENCE)
    wait_mounted(c, "alpha", "beta", "gamma")
    alpha.sh("mkdir -p {0}/a/b; for i in $(seq 20); do echo $i >{0}/a/b/page$i; done".format(PLACE), timeout=PATIENCE)

    # what lies where its copy was is somebody's
    reinstall(c, "beta")
    beta.sh("mkdir -p {0}; echo mine >{0}/letter".format(BRICK))
    beta.start()
    wait_for(lambda: told(beta, "group-failed", "contains files; move the files away"), PATIENCE, "beta says what a person does", 1)
    assert beta.sh("cat %s/letter" % BRICK).stdout == "mine\n"
    beta.sh("mv %s/letter /usr/local/" % BRICK)
    beta.haven("clear", "shared")
    wait_mounted(c, "beta")

    # alpha would leave beta with a part of them
    alpha.haven("standby", "alpha")
    wait_for(lambda: alpha.sh("findmnt " + PLACE, check=False).returncode != 0, PATIENCE, "alpha has left", 1)
    assert beta.sh("cat %s/a/b/page*" % BRICK).stdout.split() == alpha.sh("cat %s/a/b/page*" % BRICK).stdout.split()

    # alpha, which has made the volume, makes no second one
    reinstall(c, "alpha")
    alpha.start()
    beta.haven("online", "alpha")
    wait_mounted(c, "alpha")
    wait_for(lambda: alpha.sh("cat %s/a/b/page20" % BRICK, check=False).stdout == "20\n", PATIENCE, "alpha is filled", 1)
    assert beta.sh("cat %s/who" % PLACE).stdout.split() == ["alpha", "beta", "gamma", "beta", "alpha"]


def test_who_is_installed_anew_is_let_in_only_where_that_is_certain(servers):
    c = servers(nodes=3, groups=[GROUP], var="256M", prepare=PREPARE)
    beta = c["beta"]
    c.start(timeout=PATIENCE)
    wait_mounted(c, "alpha", "beta", "gamma")

    def wait_failed(*words):
        wait_for(lambda: told(beta, "group-failed", *words), PATIENCE, lambda: "beta says %s: %s" % (words, beta.haven("events").stdout), 1)

    # the others know its copy by another path
    reinstall(c, "beta")
    c.configure("beta", c.text.replace("mount =", "brick = /var/lib/gluster/elsewhere  mount ="))
    beta.start()
    wait_failed("most other nodes have no brick at 10.77.0.2:/var/lib/gluster/elsewhere")

    # somebody has begun a volume there meanwhile
    c.configure("beta")
    beta.sh("glusterd; gluster --mode=script volume create mine 10.77.0.2:/var/lib/mine force")
    beta.haven("reload")
    beta.haven("clear", "shared")
    wait_failed("the local glusterd belongs to a different pool or has its own volumes")
    assert "mine" in beta.sh("gluster volume list").stdout

    # he takes it away again
    beta.sh("gluster --mode=script volume delete mine; kill $(pidof glusterd)")
    wait_for(lambda: not beta.machine.pids("glusterd"), PATIENCE, "his glusterd has ended")
    beta.sh("rm -r /var/lib/glusterd")
    beta.haven("clear", "shared")
    wait_mounted(c, "beta")
    wait_for(lambda: beta.sh("cat %s/who" % BRICK, check=False).stdout.split() == ["alpha", "beta", "gamma", "beta"], PATIENCE,
             "beta is filled", 1)


def test_who_is_new_in_the_group_is_let_in(servers):
    c = servers(nodes=4, groups=[GROUP], var="256M", prepare=PREPARE)
    c.start(timeout=PATIENCE)
    wait_mounted(c, "alpha", "beta", "gamma")
    c.reconfigure(c.text.replace("{alpha, beta, gamma}", "{delta, alpha, beta, gamma}"))
    for node in c.nodes.values():
        node.haven("reload")
    wait_mounted(c, "delta")
    assert c["alpha"].sh("cat %s/who" % PLACE).stdout.split() == ["alpha", "beta", "gamma", "delta"]

"""Two volumes of GlusterFS, in two groups: one glusterd serves both."""
import pytest

from gluster_cluster import GROUP, PATIENCE, PLACE, PREPARE, needs_gluster, reinstall, wait_mounted
from lab import wait_for
from lab.events import told

VOLUMES = {"shared": "pictures", "post": "letters"}

pytestmark = needs_gluster


@pytest.fixture
def c(servers):
    shared = GROUP.replace("5m", "15s")
    post = shared.replace("group shared", "group post").replace("gluster pictures", "gluster letters").replace(PLACE, "/var/letters")
    c = servers(nodes=3, groups=[shared, post], var="256M", prepare=PREPARE)
    c.start(timeout=PATIENCE)
    for volume in VOLUMES.values():
        wait_mounted(c, "alpha", "beta", "gamma", place="/var/" + volume)
    return c


def stop(c, group):
    c["alpha"].haven("stop", group)
    c.wait_status(lambda s: next(x for x in s["groups"] if x["name"] == group)["state"] == "stopped", group + " has stopped",
                  timeout=PATIENCE)


def wait_filled(c, name, volume):
    wait_mounted(c, name, place="/var/" + volume)
    wait_for(lambda: c[name].sh("test -s /var/lib/gluster/%s/who" % volume, check=False).returncode == 0, PATIENCE,
             volume + " is filled", 1)


def test_they_do_without_each_other(c):
    for group, other in (("post", "pictures"), ("shared", "letters")):
        stop(c, group)
        bricks = c["alpha"].sh("gluster volume status %s | grep ^Brick" % other).stdout.splitlines()
        assert len(bricks) == 3 and all(b.split()[-2] == "Y" for b in bricks), bricks
        c["alpha"].haven("start", group)
        wait_mounted(c, "alpha", "beta", "gamma", place="/var/" + VOLUMES[group])

    # and both are filled on a node that was installed anew
    reinstall(c, "beta")
    c["beta"].start()
    for volume in VOLUMES.values():
        wait_filled(c, "beta", volume)
    assert not told(c["beta"], "glusterd is started outside haven"), "neither was in the other's way"


def test_one_that_starts_later_on_a_node_that_was_installed_anew_is_filled_too(c):
    """By then glusterd there knows of it."""
    stop(c, "post")
    reinstall(c, "beta")
    c["beta"].start()
    wait_filled(c, "beta", "pictures")
    c["alpha"].haven("start", "post")
    wait_filled(c, "beta", "letters")

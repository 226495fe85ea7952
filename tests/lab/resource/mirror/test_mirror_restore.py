"""A restore takes effect in a service that reads its files when it starts, and writes them when it stops."""
import os
import re
import signal

import pytest

from lab import health, wait_for

from mirror_site import PATIENCE, WWW, Site

# The save point is never reached, so Redis saves only on request and when it stops.
REDIS = 'process redis { command = "/usr/bin/redis-server --port 0 --unixsocket /run/redis.sock --dir %s --save 86400 1" }' % WWW
# Stops only when the test lets it.
SLOW = """
trap 'touch /mnt/stopping; until [ -e /mnt/go ]; do sleep 0.1; done; exit 0' TERM
echo >>/mnt/starts
while :; do sleep 0.1; done
"""

pytestmark = pytest.mark.skipif(not os.path.exists("/usr/bin/redis-server"), reason="Redis is not installed")


def redis(s, node, command):
    wait_for(lambda: s.sh(node, "redis-cli -s /run/redis.sock ping 2>&1 || true") == "PONG\n", PATIENCE, "Redis answers", 0.1)
    return s.sh(node, "redis-cli -s /run/redis.sock " + command).split()


def process_id(s, node):
    return [word for word in redis(s, node, "info server") if word.startswith("run_id:")]


def quarantine_jobs(cluster, saved_before):
    """beta serves with the key "later". The key "job" is only in alpha's quarantine."""
    s = Site(cluster, resources=REDIS)
    if saved_before:
        redis(s, "alpha", "save")
    s.mirror("alpha", "wait")
    s.c.power_cut("beta")
    redis(s, "alpha", "set job 1")
    redis(s, "alpha", "save")
    s.c.power_cut("alpha")
    s.c.power_on("beta")
    s.haven("beta", "files", "--accept-loss", WWW)
    s.c.wait_group("site", "beta", names=["beta"], timeout=PATIENCE)
    redis(s, "beta", "set later 1")
    s.c.power_on("alpha")
    remedy = health.wait_problem(s.c, "mirror-files-quarantined", node="alpha")["remedy"]
    return s, re.search("'haven (mirror restore[^']*)'", remedy)[1].split()


@pytest.mark.parametrize("saved_before", [True, False], ids=["replaces a dump", "no dump yet"])
def test_printed_remedy_restores_the_data_of_redis(cluster, saved_before):
    s, restore = quarantine_jobs(cluster, saved_before)
    done = s.haven("alpha", *restore, check=False)
    assert done.returncode == 1 and "--force" in done.stderr
    assert redis(s, "beta", "keys '*'") == ["later"]

    done = s.haven("alpha", *restore, "--force")
    assert redis(s, "beta", "keys '*'") == ["job"]
    assert "dump.rdb (replaces the version of" in done.stdout and "writes since the failover" in done.stderr
    s.haven("beta", "restart", "site", "redis")
    assert redis(s, "beta", "keys '*'") == ["job"]

    # What was only in memory before the restore can be brought back too.
    assert [row["replaced"] > 0 for row in s.mirror_rows("beta", *restore[1:], "--force")] == [True]
    assert redis(s, "beta", "keys '*'") == ["later"]


@pytest.mark.parametrize("before", ["", "}\ngroup cache {\n nodes = {alpha, beta}\n with = site\n after = site\n"],
                         ids=["same group", "later group"])
def test_deleted_file_interrupts_the_service_only_with_force(cluster, before):
    s = Site(cluster, resources=before + REDIS)
    redis(s, "alpha", "set job 1")
    redis(s, "alpha", "save")
    s.mirror("alpha", "wait")
    redis(s, "alpha", "del job")
    first = process_id(s, "alpha")
    s.sh("alpha", "rm index.html dump.rdb")
    done = s.mirror("alpha", "restore", WWW)
    assert set(s.files("alpha")) == {"index.html", "dump.rdb"} and process_id(s, "alpha") == first
    assert "were not restarted" in done.stderr and "--force" in done.stderr
    s.mirror("alpha", "restore", "--force", WWW + "/dump.rdb")
    assert redis(s, "alpha", "keys '*'") == ["job"]


def test_restore_in_maintenance_needs_the_service_stopped(cluster):
    s, restore = quarantine_jobs(cluster, True)
    s.haven("beta", "maintenance", "on")
    files = s.files("beta")
    done = s.haven("beta", *restore, "--force", check=False)
    assert done.returncode == 1 and "maintenance" in done.stderr and s.files("beta") == files
    redis(s, "beta", "shutdown")
    wait_for(lambda: s.group("beta")["resources"][1]["state"] != "started", PATIENCE, s.texts, 0.1)
    s.haven("beta", *restore, "--force")
    s.haven("beta", "maintenance", "off")
    assert redis(s, "beta", "keys '*'") == ["job"]


def site_with_slow_service(cluster):
    s = Site(cluster, resources='process app { command = "/bin/sh /mnt/app"  stop-timeout = 5m }',
             prepare="mkdir %s; cat >/mnt/app <<'END'%sEND" % (WWW, SLOW))
    wait_starts(s, 1)
    s.mirror("alpha", "wait")
    s.sh("alpha", "rm index.html")
    s.mirror("alpha", "wait")
    return s


def wait_starts(s, count):
    wait_for(lambda: s.sh("alpha", "cat /mnt/starts || true") == "\n" * count, PATIENCE, "%d starts" % count, 0.1)


@pytest.mark.parametrize("victim", ["command", "haven-mirror", "haven-core"])
def test_interrupted_restore_leaves_the_group_running(cluster, victim):
    s = site_with_slow_service(cluster)
    alpha = s.c.machine("alpha")
    command = s.c.machine("beta").start("restore", *s.mirror_command("beta", "restore", "--force", WWW))
    wait_for(lambda: os.path.exists(alpha.path("/mnt/stopping")), PATIENCE, command.output, 0.1)
    if victim == "command":
        command.kill()
    elif victim == "haven-mirror":
        alpha.kill(alpha.pids("haven-mirror"), signal.SIGKILL)
    else:
        s.c["alpha"].kill("core")
    s.sh("alpha", "touch /mnt/go")
    wait_starts(s, 2)
    s.c.wait_group("site", "alpha", timeout=PATIENCE)

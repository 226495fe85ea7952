"""Quarantined files are a problem until they are restored or discarded."""
import os
import re
import time

from lab import health, wait_for

from mirror_site import PATIENCE, WWW, Site

PROBLEM = "mirror-files-quarantined"
UNSENT = """
mkdir -p orders/2026; for i in $(seq 20); do echo order $i >orders/2026/$i; done; ln -s 2026 orders/latest
chown -hR 1234:2345 orders; chmod 2750 orders/2026; echo newer >index.html; echo scrap >scrap; sync -f .
"""
DESCRIBE = "find orders -printf '%p %y %m %U %G %l\\n' | sort"


def accept_loss_on_beta(cluster, **more):
    """beta becomes the primary without the files that alpha, which is off, has written last."""
    s = Site(cluster, settings="keep-deleted = off", **more)
    s.mirror("alpha", "wait")
    s.c.power_cut("beta")
    s.sh("alpha", UNSENT)
    files, description = s.files("alpha"), s.sh("alpha", DESCRIBE)
    s.c.power_cut("alpha")
    s.c.power_on("beta")
    s.haven("beta", "files", "--accept-loss", WWW)
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    return s, files, description


def test_health_is_not_ok_between_a_quarantine_and_its_problem(cluster):
    s, _, _ = accept_loss_on_beta(cluster)
    waiter = s.c.machine("beta").start("wait", *s.haven_command("beta", "wait", "healthy"))
    s.c.power_on("alpha")
    health.wait_problem(s.c, PROBLEM, node="alpha")
    assert waiter.alive(), waiter.output()
    s.mirror("beta", "discard", WWW)
    wait_for(lambda: not waiter.alive(), 30, lambda: s.haven("beta", "health", check=False).stdout)


def test_files_given_up_by_accept_loss_are_a_problem_until_they_are_restored(cluster):
    s, files, description = accept_loss_on_beta(cluster)
    s.c.power_on("alpha")
    s.wait_alike("beta")
    health.wait_problem(s.c, PROBLEM, node="alpha")
    s.mirror("beta", "wait")
    s.c.power_cut("alpha")
    s.c.power_on("alpha")
    remedy = health.wait_problem(s.c, PROBLEM, node="alpha")["remedy"]
    listing, restore, discard = (command.split() for command in re.findall("'haven ([^']*)'", remedy))
    assert s.haven("beta", *listing).stdout.count(" alpha ") == len(s.mirror_rows("beta", "quarantined")) == 23

    assert [row["path"] for row in s.mirror_rows("beta", "discard", WWW + "/scrap") if row["changed"]] == [WWW + "/scrap"]
    del files["scrap"]
    s.mirror("alpha", "restore", WWW + "/orders/2026/7")
    done = s.haven("beta", *restore, check=False)
    assert done.returncode == 1 and "--force" in done.stderr
    assert s.sh("beta", DESCRIBE) == description and s.sh("beta", "cat index.html") == "page\n"
    assert [row["path"] for row in s.mirror_rows("beta", "quarantined")] == [WWW + "/index.html"]

    # The replaced file takes the place of the restored one.
    s.haven("beta", *restore, "--force")
    assert s.wait_alike("beta") == files
    health.wait_problem(s.c, PROBLEM, node="beta")
    assert s.sh("beta", "cat /mnt/.haven/www/aside/*/index.html") == "page\n"
    s.haven("alpha", *discard)
    health.wait_cleared(s.c, PROBLEM)
    assert [s.sh(node, "ls /mnt/.haven/www/aside") for node in s.names] == ["", ""]


def test_node_without_space_for_the_quarantine_keeps_its_files_and_waits(cluster):
    s, files, _ = accept_loss_on_beta(cluster, prepare="mkdir /mnt/www /mnt/filler; mkdir -p /mnt/.haven/www/deleted")
    s.c.power_on("alpha", start=False)
    s.sh("alpha", "cd /mnt/filler; seq $(stat -f -c %d .) | xargs touch")
    s.c["alpha"].start()
    s.wait_text("alpha", "No space left on device")
    wait_for(lambda: len([row for row in s.mirror_rows("beta", "list") if row["state"] == "failed"]) >= 23, PATIENCE, s.texts, 0.5)
    assert s.files("alpha") == files

    s.sh("alpha", "rm -r /mnt/filler")
    s.wait_alike("beta")
    s.mirror("beta", "restore", "--quarantined", "--force", WWW)
    assert s.wait_alike("beta") == files


def test_restore_refuses_a_quarantine_that_another_user_can_write(cluster):
    s = Site(cluster)
    s.sh("beta", "cd /mnt/.haven/www/aside; mkdir 2026-01-01_00.00.00; echo forged >2026-01-01_00.00.00/page; chown 1234 .")
    done = s.mirror("alpha", "restore", WWW, check=False)
    assert done.returncode == 1 and "another user could have changed" in done.stderr
    assert "page" not in s.files("alpha")


def test_files_that_a_power_cut_has_left_empty_are_not_quarantined(cluster):
    s = Site(cluster)
    s.sh("alpha", "for n in 1 2 3; do echo receipt >order$n; done; sync .")
    s.wait_replicated("alpha", time.monotonic())
    s.c.power_cut("alpha")
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    s.c.power_on("alpha", start=False)
    s.sh("alpha", "truncate -s 0 order1 order2; echo other >order3")  # The kernel might have written them meanwhile.
    s.c["alpha"].start()
    s.wait_alike("beta")
    assert [os.path.basename(path) for path in s.quarantined("alpha")] == ["order3"]

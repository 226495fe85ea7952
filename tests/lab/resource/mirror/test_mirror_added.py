"""A mirror that is added to a group starts from the files that the group has been using."""
import os
import re

import pytest

from lab import wait_for

from mirror_site import PATIENCE, WWW, Site, checksums

FILES = "/mnt/files"
MIRROR = "mirror %s { }" % FILES
WWW_MIRROR = "mirror %s {  }" % WWW
APP = 'process app { command = "/usr/bin/sleep 3600" }'
PREPARE = "mkdir %s %s" % (WWW, FILES)


def reload_with(s, text, order=("alpha", "beta")):
    s.c.reconfigure(text)
    for node in order:
        s.haven(node, "reload")


def run_on_beta(cluster, without=WWW_MIRROR, resources=APP, in_use="echo invoice >invoice; echo edited >README"):
    """The group runs on beta, without that mirror. alpha comes first in `nodes`, and has more files."""
    s = Site(cluster, resources=resources, prepare=PREPARE)
    s.mirror("alpha", "wait")
    reload_with(s, s.c.text.replace(without, "") if without else s.c.text)
    s.c.move_when_fit("site", "beta")
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    s.sh("alpha", "cd %s; for name in README a b c; do echo package >$name; done; sync -f ." % FILES)
    s.sh("beta", "cd %s; %s; sync -f ." % (FILES, in_use))
    return s, files(s, "beta")


def files(s, node):
    return checksums(s.c.machine(node).path(FILES))


def with_mirror(s):
    return s.c.text.replace(APP, MIRROR + "\n" + APP)


def check_files(s, in_use):
    wait_for(lambda: s.mirror("alpha", "wait", "--timeout", "10s", check=False).returncode == 0, PATIENCE, s.texts, 0.3)
    assert files(s, "alpha") == files(s, "beta") == in_use
    assert {"a", "b", "c"} <= {os.path.basename(path) for path in checksums(s.c.machine("alpha").path("/mnt/.haven/files/aside"))}
    assert not checksums(s.c.machine("beta").path("/mnt/.haven/files/aside"))


@pytest.mark.parametrize("node, in_use", [("beta", "echo invoice >invoice"), ("alpha", "true")], ids=["has files", "has none"])
def test_apply_names_the_active_node_and_uses_its_files(cluster, node, in_use):
    s, in_use = run_on_beta(cluster, in_use=in_use)
    s.sh(node, "cat >/mnt/new.conf <<'END'\n%sEND" % with_mirror(s))
    done = s.haven(node, "apply", "/mnt/new.conf")
    check_files(s, in_use)
    assert "mirror %s starts from the files on beta" % FILES in done.stdout
    assert s.group("alpha")["node"] == "beta"


@pytest.mark.parametrize("first, second", [("alpha", "beta"), ("beta", "alpha")])
def test_second_mirror_is_replicated_before_the_failback(cluster, first, second):
    s, in_use = run_on_beta(cluster, without=None)
    s.haven("beta", "clear", "site")
    reload_with(s, with_mirror(s).replace("failback = manual", "failback = auto"), [first])
    s.wait_text(first, "waiting for the initial synchronization from beta" if first == "alpha" else "alpha")
    s.haven(second, "reload")
    s.c.wait_group("site", "alpha", timeout=PATIENCE)
    check_files(s, in_use)


def test_added_mirror_does_not_move_the_group(cluster):
    """Until alpha is reloaded, it is eligible without the files. beta leads, and so reacts to its own reports at once."""
    s, in_use = run_on_beta(cluster)
    s.c.power_cut("alpha")
    s.c.wait_status(lambda status: status["leader"] == "beta", "beta leads", names=["beta"])
    s.c.power_on("alpha")
    wait_for(lambda: "would fail over to alpha" in s.haven("beta", "status", check=False).stdout, PATIENCE, s.texts, 0.2)
    earlier = len(s.c["beta"].log())
    reload_with(s, with_mirror(s), ["beta", "alpha"])
    check_files(s, in_use)
    assert not re.search("group-moved|only if no other node can", s.c["beta"].log()[earlier:])


def test_changed_path_starts_from_the_active_node(cluster):
    s, in_use = run_on_beta(cluster, without=None)
    reload_with(s, s.c.text.replace(WWW_MIRROR, MIRROR))
    check_files(s, in_use)


def test_mirror_that_is_added_again_ignores_the_former_primary(cluster):
    s, in_use = run_on_beta(cluster, without=MIRROR, resources=MIRROR + "\n" + APP)
    reload_with(s, with_mirror(s))
    check_files(s, in_use)


def test_stopped_group_starts_from_its_last_node_after_a_power_failure(cluster):
    s, in_use = run_on_beta(cluster)
    s.haven("beta", "stop", "site")
    s.haven("beta", "clear", "site")
    s.sh("alpha", "cat >/mnt/new.conf <<'END'\n%sEND" % with_mirror(s))
    preview = s.haven("alpha", "apply", "--dry-run", "/mnt/new.conf").stdout
    s.c.power_cut_all()
    s.c.reconfigure(with_mirror(s))
    for node in s.names:
        s.c.power_on(node)
    s.c.wait_node("beta", "online", timeout=PATIENCE)
    s.c.wait_group("site", state="stopped", timeout=PATIENCE)
    s.haven("alpha", "start", "site")
    check_files(s, in_use)
    assert "starts from the files on beta" in preview


def test_running_group_does_not_wait_for_an_offline_node(cluster):
    s, in_use = run_on_beta(cluster)
    s.c.power_cut("alpha")
    s.c.wait_node("alpha", "offline", names=["beta"], timeout=PATIENCE)
    s.c.wait_group("site", "beta", names=["beta"], timeout=PATIENCE)
    reload_with(s, with_mirror(s), ["beta"])
    wait_for(lambda: [r["state"] for r in s.group("beta")["resources"]] == ["started"] * 2, PATIENCE, s.texts, 0.2)
    s.c.power_on("alpha")
    check_files(s, in_use)


@pytest.mark.parametrize("node", ["alpha", "beta"])
def test_added_groups_start_without_a_failure(cluster, node):
    """The preferred node has the files of only two of the three new groups. The same change restarts the existing group's process."""
    homes = {"one": "alpha", "two": "beta", "three": "alpha"}
    s = Site(cluster, resources=APP, prepare="mkdir %s /mnt/one /mnt/two /mnt/three" % WWW)
    for name, home in homes.items():
        s.sh(home, "echo %s >/mnt/%s/file" % (name, name))
    groups = "".join("group %s {\n nodes = {alpha, beta}\n failback = manual\n mirror /mnt/%s { port = %d }\n}\n" % (name, name, port)
                     for port, name in enumerate(homes, 7500))
    s.sh(node, "cat >/mnt/new.conf <<'END'\n%sEND" % (s.c.text.replace("3600", "7200") + groups))
    s.haven(node, "apply", "/mnt/new.conf")
    for name, home in homes.items():
        s.c.wait_group(name, home, timeout=PATIENCE)
    assert [line for each in s.names for line in s.c[each].log().splitlines() if "group-failed" in line] == []

"""The mirror settings exclude, owners and security-attributes, with real nodes and reloads."""
import json
import os

import pytest

from lab import wait_for
from lab.haven import haven_program
from lab.health import wait_cleared, wait_problem

from mirror_site import PATIENCE, WWW, Site

# Asks beta for the lag of the directory with this ID, and prints the answer.
LAG_QUERY = """
import functools, socket, sys
name = functools.reduce(lambda value, byte: (value ^ byte) * 16777619 % 2**32, sys.argv[1].encode(), 2166136261)
connection = socket.create_connection(("10.77.0.2", 6694), 30)
connection.sendall((b"haven mirror ?\\r\\n" + name.to_bytes(4, "big")).ljust(100, bytes(1)))
print(connection.recv(200).decode())
"""


def reload_with(s, old, new):
    s.c.reconfigure(s.c.text.replace(old, new))
    return [s.c[node].haven("reload").stdout for node in s.names][0]


def test_excluded_paths_stay_through_reloads_and_a_move(cluster):
    s = Site(cluster, settings='exclude = "*.log"  exclude = {"/cache/*", "!keep.log"}')
    s.sh("alpha", r"mkdir cache; for name in cache/page keep.log $(printf 'caf\351.log') last; do echo alpha >$name; done")
    shared = {"index.html", "keep.log", "last"}
    wait_for(lambda: set(s.files("beta")) == shared, PATIENCE, lambda: s.files("beta"))

    s.c.move_when_fit("site", "beta")
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    s.sh("beta", "echo beta >cache/other; echo beta >error.log; rm last")
    wait_for(lambda: "last" not in s.files("alpha"), PATIENCE, s.texts)
    assert set(s.files("alpha")) == {"index.html", "keep.log", "cache/page", os.fsdecode(b"caf\xe9.log")}

    reload_with(s, 'exclude = "*.log"', "")
    wait_for(lambda: set(s.files("alpha")) == {"index.html", "keep.log", "cache/page", "error.log"}, PATIENCE, s.texts)
    listed = s.c.machine("alpha").run("env", "HAVEN_CONFIG=" + s.c.config_path("alpha"), haven_program(), "files", "--json").stdout
    assert [bytes.fromhex(file["path_hex"]).endswith(b"/caf\xe9.log") for file in json.loads(listed)[0]["files"]] == [True]


def can_write(s, node, path):
    return s.sh(node, "echo %s >%s && echo yes || true" % (node, path)) == "yes\n"


def mounts(s, node):
    return {line.split()[4] for line in s.sh(node, "cat /proc/self/mountinfo").splitlines() if line.split()[4].startswith(WWW)}


@pytest.mark.parametrize("propagation", ["private", "shared"])
def test_only_excluded_directories_are_writable_on_a_replica(cluster, propagation):
    s = Site(cluster, settings='exclude = {"/logs/", "/app/cache/*", "/old/cache/*", "/tmp/*"}',
             prepare="mount --make-%s /mnt; mkdir -p %s/logs" % (propagation, WWW))
    s.sh("alpha", "mkdir -p app/cache old/cache tmp")
    own = {"logs/own", "app/cache/own", "old/cache/own", "tmp/own"}
    wait_for(lambda: all(can_write(s, "beta", path) for path in own), PATIENCE, s.texts)
    assert not can_write(s, "beta", "index.html") and not can_write(s, "beta", "app/new")
    assert "write protection" not in s.haven("beta", "check", check=False).stderr

    s.sh("alpha", "rm -r old tmp; echo file >tmp")
    s.mirror("alpha", "wait")
    assert s.sh("beta", "ls; cat tmp").split() == ["app", "index.html", "logs", "tmp", "file"]
    assert {path.split("/", 1)[1] for path in s.quarantined("beta")} == {"old/cache/own", "tmp/own"}

    beta = s.c.machine("beta")
    beta.kill(beta.pids("haven-mirror"))
    s.sh("alpha", "echo again >tmp")
    wait_for(lambda: s.sh("beta", "cat tmp") == "again\n", PATIENCE, "the new helper replicates")
    s.c.move_when_fit("site", "beta")
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    assert not mounts(s, "beta")
    assert set(s.files("beta")) == {"index.html", "tmp", "logs/own", "app/cache/own"}
    wait_for(lambda: mounts(s, "alpha") == {WWW, WWW + "/logs", WWW + "/app/cache"}, PATIENCE, lambda: mounts(s, "alpha"))
    s.c["alpha"].stop()
    wait_for(lambda: not mounts(s, "alpha"), PATIENCE, lambda: mounts(s, "alpha"))


def test_excluded_names_are_writable_and_their_directory_stays_deleted(cluster):
    s = Site(cluster, settings='exclude = {"*.log", "/local.php"}')
    s.sh("alpha", "mkdir plugin; echo code >plugin/main.php")
    s.mirror("alpha", "wait")
    assert all(can_write(s, "beta", path) for path in ("plugin/error.log", "local.php", "index.html"))
    wait_for(lambda: s.sh("beta", "cat index.html") == "page\n", PATIENCE, s.texts)
    s.sh("beta", "rm plugin/main.php")
    wait_for(lambda: "plugin/main.php" in s.files("beta"), PATIENCE, s.texts)
    warnings = s.haven("beta", "check", check=False).stderr
    assert all('exclude "%s" turns off' % pattern in warnings for pattern in ("*.log", "/local.php"))

    s.sh("alpha", "rm -r plugin")
    s.c.move_when_fit("site", "beta")
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    s.mirror("beta", "wait")
    assert [s.sh(node, "ls").split() for node in s.names] == [["index.html"], ["index.html", "local.php"]]
    assert {path.split("/", 1)[1] for path in s.quarantined("beta")} == {"index.html", "plugin/error.log"}


def test_owners_and_security_attributes_are_reported_and_then_replicated(cluster):
    s = Site(cluster, settings="owners = number")
    for node, number in (("alpha", 5001), ("beta", 5002)):
        s.sh(node, "for f in passwd group; do cp /etc/$f /mnt/$f; mount --bind /mnt/$f /etc/$f; done\n"
             "echo shop:x:{0}:{0}::/:/bin/false >>/mnt/passwd; echo shop:x:{0}: >>/mnt/group".format(number))

    def page(node):
        path = s.c.machine(node).path(WWW + "/index.html")
        return os.stat(path).st_uid, os.stat(path).st_gid, os.listxattr(path)

    s.sh("alpha", "chown shop:shop index.html")
    os.setxattr(s.c.machine("alpha").path(WWW + "/index.html"), "security.NTACL", b"acl")
    assert "shop has ID 5001 on the primary, but ID 5002" in wait_problem(s.c, "mirror-owners-differ", node="beta")["cause"]
    wait_problem(s.c, "mirror-attributes-not-replicated", node="alpha")
    assert page("beta") == (5001, 5001, [])
    assert "security.NTACL" in s.mirror("alpha", "list").stdout

    assert "owners number -> name" in reload_with(s, "owners = number", "owners = name  security-attributes = replicate")
    wait_for(lambda: page("beta") == (5002, 5002, ["security.NTACL"]), PATIENCE, lambda: page("beta"))
    wait_cleared(s.c, "mirror-owners-differ")
    wait_cleared(s.c, "mirror-attributes-not-replicated")

    s.c.move_when_fit("site", "beta")
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    s.sh("beta", "echo more >>index.html")
    s.wait_alike("beta")
    assert page("alpha") == (5001, 5001, ["security.NTACL"])
    assert not s.quarantined("alpha") and not s.quarantined("beta")


def test_only_nodes_and_listed_hosts_can_query_the_lag(lab, cluster):
    s = Site(cluster)
    client = lab.add_client()

    def answer(machine):
        return machine.run("python3", "-Sc", LAG_QUERY, "lag " + WWW, check=False).stdout

    wait_for(lambda: answer(s.c.machine("alpha")).startswith("haven mirror 1 copy"), PATIENCE, "beta answers alpha")
    assert answer(client) == "\n"
    reload_with(s, WWW + " {", WWW + " { check-from = {192.0.2.1, 10.77.0.0/24}")
    wait_for(lambda: answer(client).startswith("haven mirror 1"), PATIENCE, "beta answers the client")


def test_switchover_that_would_lose_attributes_is_refused(cluster):
    s = Site(cluster, fs="xfs")
    s.settle()
    s.sh("alpha", "for name in a b; do setfattr -n user.$name -v $(printf %020000d 0) index.html; done")
    wait_problem(s.c, "mirror-attributes-too-large", node="alpha")
    assert "index.html" in s.mirror("alpha", "list").stdout
    refusal = s.c.haven("move", "site", "beta", check=False)
    assert refusal.returncode == 1 and "would lose data" in refusal.stderr
    s.sh("alpha", "setfattr -x user.b index.html")
    wait_cleared(s.c, "mirror-attributes-too-large")
    s.c.move_when_fit("site", "beta")

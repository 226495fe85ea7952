"""The group setting `same`, its problem, and `haven copy`."""
import json

from lab import health
from lab.haven import haven_program

FILES = """
mkdir -p app/conf.d app/empty; cd app; echo 'workers 4' >main.conf; echo a >conf.d/a; echo hidden >.htpasswd; echo old-key >key
printf '\\0\\377' >binary; ln -s conf.d/a link; ln -s /nowhere dangling; chmod 600 key; chown nobody:daemon main.conf
chown -h 4321:4322 link; chmod 2750 conf.d; chown daemon conf.d; echo job >../job
"""
DESCRIBE = "find app job -printf '%p %y %m %u %g %l\\n' | sort; find app job -type f | sort | xargs sha256sum"


class Site:
    def __init__(self, cluster, nodes=2, settings="", paths="/mnt/app, /mnt/job"):
        names = ["alpha", "beta", "gamma"][:nodes]
        self.c = cluster(names, service=None, arbiter="ping" if nodes == 2 else "none", groups=[
            "group web { nodes = {%s}  same = {%s}  %s }" % (", ".join(names), paths, settings or "address 10.77.0.111/24 { }")])
        for machine in self.c.machines():
            machine.add_disk("/mnt", mib=64)
        self.sh("alpha", FILES)
        self.c.start()

    def sh(self, node, script):
        return self.c.machine(node).run("sh", "-ec", "cd /mnt\n" + script).stdout

    def copy(self, *words, node="alpha", status=0, answer=""):
        done = self.c.machine(node).run(haven_program(), "-s", self.c[node].socket, "copy", *words, check=False, input=answer)
        assert done.returncode == status, done.stdout + done.stderr
        return done.stdout + done.stderr

    def equal(self, node="beta"):
        return self.sh("alpha", DESCRIBE) == self.sh(node, DESCRIBE) and not self.sh(node, "find . -name .haven-copy")


def test_differences_are_reported_shown_and_copied(cluster):
    s = Site(cluster)
    health.wait_problem(s.c, "same-path-differs", node="beta", object="path /mnt/app")
    assert "add --yes" in s.copy(status=1)
    assert "add --force" in s.copy("--yes", node="beta", status=1)
    assert s.sh("beta", "ls") == "lost+found\n"
    assert "beta: create /mnt/app/main.conf" in s.copy(answer="y\n")
    assert s.equal()
    health.wait_cleared(s.c, "same-path-differs")

    s.sh("alpha", "cd app; echo 'workers 8' >main.conf; echo new-key >key; chmod 750 empty; ln -sfn key link; rm -r conf.d; echo >conf.d")
    s.sh("beta", "echo stray >app/stray; rm app/binary; mkdir app/binary; touch app/binary/x; chown daemon job")
    shown = s.copy("--dry-run")
    assert "-workers 4\n      +workers 8" in shown and "-key" not in shown
    assert "beta: change the owner of /mnt/job" in shown
    result = json.loads(s.copy("--yes", "--json", "/mnt/app/"))
    assert {d["path"].removeprefix("/mnt/app/"): d["change"] for d in result["differences"]} == {
        "main.conf": "content", "key": "content", "empty": "mode", "link": "content", "conf.d": "type", "conf.d/a": "remove",
        "stray": "remove", "binary": "type", "binary/x": "remove"}
    saved = result["saved"]["beta"]
    kept = s.sh("beta", "cd %s; stat -c %%a .; cd mnt/app; cat main.conf key stray link; stat -c '%%a %%U' key main.conf" % saved)
    assert kept == "700\nworkers 4\nold-key\nstray\na\n600 root\n644 nobody\n"
    assert not s.equal()
    s.copy("--yes")
    s.c.power_cut("beta")
    s.c.power_on("beta")
    assert s.equal()
    assert s.sh("beta", "cat %s/mnt/app/key" % saved) == "old-key\n"


def test_the_files_of_an_editor_or_an_upgrade_are_no_difference(cluster):
    s = Site(cluster)
    s.copy("--yes")
    s.sh("beta", "touch app/.main.conf.swp app/main.conf.dpkg-new")
    assert "equal on all nodes" in s.copy("--dry-run")


def test_links_on_the_receiver_are_replaced_and_never_followed(cluster):
    s = Site(cluster, paths="/mnt/app, /mnt/job, /mnt/above/file")
    s.sh("beta", """mkdir app other; echo mine >other/a; ln -s ../other app/conf.d; ln -s ../other/a app/key; ln other/a app/main.conf
        ln -s other above; ln -s ../other app/.haven-copy""")
    assert "leads through a symbolic link" in s.copy("--yes", status=1)
    assert "cannot create /mnt/app/.haven-copy" in s.copy("--yes", "/mnt/app", status=1)
    s.sh("beta", "rm app/.haven-copy")
    s.copy("--yes", "/mnt/app", "/mnt/job")
    assert s.equal()
    assert s.sh("beta", "ls -A other; cat other/a; stat -c '%a %U' other other/a") == "a\nmine\n755 root\n644 root\n"


def test_a_failure_on_one_node_changes_no_node(cluster):
    s = Site(cluster, nodes=3)
    s.copy("--yes")
    before = s.sh("beta", DESCRIBE)
    s.sh("alpha", "echo new >app/main.conf; head -c 4M /dev/urandom >app/large")
    s.sh("gamma", "cat /dev/zero >filler || true")
    said = s.copy("--yes", status=1)
    assert "node gamma" in said and "No space left" in said and "nothing was changed" in said
    assert s.sh("beta", DESCRIBE) == s.sh("gamma", DESCRIBE) == before

    s.sh("gamma", "rm filler; mkdir -m 700 -p app/.haven-copy; echo interrupted >app/.haven-copy/1.0; sync -f .")
    s.c.power_cut("gamma")
    s.c.wait_node("gamma", "offline", names=["alpha"])
    assert "node gamma is offline" in s.copy("--yes", status=1)
    assert s.equal("beta")
    s.c.power_on("gamma")
    s.c.wait_node("gamma", "online")
    s.copy("--yes")
    assert s.equal("gamma")


def test_unsuitable_files_are_refused(cluster):
    s = Site(cluster, settings='everywhere = yes  process idle { command = "/usr/bin/sleep infinity" }')
    assert "not listed" in s.copy("--yes", "/mnt", status=1)
    for make, error in [("truncate -s 17M bad", "exceeds the limit"), ("mkdir bad; cd bad; seq 10000 | xargs touch", "exceeds the limit"),
                        ("mkfifo bad", "is not a file"), ("mkdir bad; touch \"bad/$(printf 'a\\033')\"", "rename the file")]:
        s.sh("alpha", "cd app; " + make)
        assert error in s.copy("--yes", status=1)
        s.sh("alpha", "rm -r app/bad")
    assert s.sh("beta", "ls") == "lost+found\n"
    health.wait_problem(s.c, "same-path-differs", node="beta", object="path /mnt/job")

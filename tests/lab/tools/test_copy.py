"""The group setting `same`, its problem, and `haven copy`."""
import json
import re

from lab import health
from same_paths import DESCRIBE, FILES, Site, acl, needs_earlier

PROGRAM = "cp /usr/bin/true app/server; setcap cap_net_bind_service=ep app/server"
LABEL = "system_u:object_r:httpd_config_t:s0"
# Changes of every kind, of which that of `job` comes last.
CHANGES = """cd app; echo new >main.conf; mv conf.d sites; rm binary; mkdir binary; rmdir empty; echo >empty; chmod 750 .
ln -sfn key link; echo new >../job"""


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
    result = json.loads(s.copy("--yes", "--force", "--json", "/mnt/app/"))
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


def test_a_path_that_no_node_has_is_reported(cluster):
    s = Site(cluster, paths="/mnt/app, /mnt/job, /mnt/mistyped")
    s.copy("--yes")
    assert "/mnt/mistyped exists on no node" in s.copy("--dry-run")
    health.wait_problem(s.c, "same-path-missing", object="path /mnt/mistyped")
    assert len(health.problems(s.c["alpha"].status(), "same-path-missing")) == 1
    s.sh("beta", "touch mistyped")
    health.wait_cleared(s.c, "same-path-missing")


def test_hook_removes_only_what_was_deleted_on_its_node(cluster):
    s = Site(cluster, settings="failback = manual  address 10.77.0.111/24 { }")
    s.copy("--yes")
    s.sh("alpha", "echo only | tee app/local.conf >app/conf.d/local; sync -f .")
    s.c.power_cut("alpha")
    s.c.wait_group("web", "beta")
    s.c.power_on("alpha")
    s.c.wait_node("alpha", "online")
    s.sh("beta", "echo renewed >app/key; rm -r app/binary app/conf.d; echo file >app/conf.d")
    assert "alpha may have the only copy of" in s.copy("--yes", node="beta", status=1)
    assert s.sh("alpha", "cd app; test ! -e binary; test ! -e conf.d/a; cat key local.conf conf.d/local") == "renewed\nonly\nonly\n"
    s.copy("--yes", "--force", node="beta")
    assert s.equal()

    # A deletion that has been passed on does not apply to a new file of that name.
    s.sh("alpha", "echo again >app/binary")
    assert "/mnt/app/binary" in s.copy("--yes", node="beta", status=1)
    assert s.sh("alpha", "cat app/binary") == "again\n"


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
    for make, error in [("truncate -s 1025M bad", "exceeds the limit"), ("mkdir bad; cd bad; seq 10000 | xargs touch", "exceeds the limit"),
                        ("mkfifo bad", "is not a file"), ("mkdir bad; touch \"bad/$(printf 'a\\033')\"", "rename the file")]:
        s.sh("alpha", "cd app; " + make)
        assert error in s.copy("--yes", status=1)
        s.sh("alpha", "rm -r app/bad")
    assert s.sh("beta", "ls") == "lost+found\n"
    health.wait_problem(s.c, "same-path-differs", node="beta", object="path /mnt/job")


def test_an_ignored_file_in_an_obsolete_directory_is_found_before_any_change(cluster):
    s = Site(cluster)
    s.copy("--yes")
    s.sh("beta", "mkdir -p app/7.4/fpm; echo old >app/7.4/fpm/php.ini.dpkg-old")
    s.sh("alpha", "mv app/main.conf app/new.conf; echo renewed >app/key")
    before = s.sh("beta", DESCRIBE)
    said = s.copy("--yes", "--force", status=1)
    assert s.sh("beta", DESCRIBE) == before
    assert "/mnt/app/7.4/fpm/php.ini.dpkg-old" in said and "nothing was changed" in said
    s.sh("beta", "rm app/7.4/fpm/php.ini.dpkg-old")
    s.copy("--yes", "--force")
    assert s.equal()


def test_a_failure_after_the_first_change_is_undone_on_all_nodes(cluster):
    s = Site(cluster, nodes=3)
    s.sh("alpha", PROGRAM)
    s.copy("--yes")
    describe = DESCRIBE + "; getcap -r app; stat -c %y app/main.conf; find . -name .haven-copy"
    s.sh("alpha", CHANGES + "; echo >>server")
    for fault, repair in [("chattr +i job", "chattr -i job"), ("chattr +a app/conf.d", "chattr -a app/conf.d"),
                          ("mount --bind job job", "umount job"), ("mount --bind app/empty app/empty", "umount app/empty")]:
        s.sh("gamma", fault)
        before = [s.sh(node, describe) for node in ("beta", "gamma")]
        said = s.copy("--yes", status=1)
        assert [s.sh(node, describe) for node in ("beta", "gamma")] == before, said
        assert "node gamma: cannot" in said and "nothing was changed" in said
        s.sh("gamma", repair)
    s.copy("--yes")
    assert s.equal("beta") and s.equal("gamma")


def test_a_disk_that_fills_up_during_the_copy_keeps_its_files(cluster):
    s = Site(cluster)
    s.copy("--yes")
    s.sh("alpha", "echo new >app/main.conf; rm app/key; mkdir app/z; cd app/z; seq 2000 | xargs mkdir")
    s.sh("beta", "fallocate -l 1M spare; cat /dev/zero >filler || true; rm spare; sync -f .")
    before = s.sh("beta", DESCRIBE)
    said = s.copy("--yes", status=1)
    assert s.sh("beta", DESCRIBE) == before
    assert "cannot create /mnt/app/z/" in said and "No space left" in said and "nothing was changed" in said


def test_capabilities_and_labels_are_compared_copied_and_saved(cluster):
    s = Site(cluster)
    attributes = "getfattr -dh -m security app/server app/conf.d app/link"
    s.sh("alpha", PROGRAM + "; setfattr -h -n security.selinux -v %s app/server app/conf.d app/link" % LABEL)
    s.copy("--yes")
    assert s.sh("beta", attributes) == s.sh("alpha", attributes)
    assert s.sh("beta", attributes).count(LABEL) == 3

    s.sh("beta", "setcap cap_net_raw=ep app/server; setfattr -n security.selinux -v %s app/main.conf" % LABEL)
    health.wait_cause(s.c, "same-path-differs", "capabilities", node="beta")
    s.sh("alpha", "echo new >app/main.conf")
    result = json.loads(s.copy("--yes", "--json"))
    assert {d["path"]: d["change"] for d in result["differences"]} == {"/mnt/app/server": "capabilities", "/mnt/app/main.conf": "content"}
    assert "cap_net_bind_service=ep" in s.sh("beta", "getcap app/server")
    assert "cap_net_raw=ep" in s.sh("beta", "getcap %s/mnt/app/server" % result["saved"]["beta"])
    assert LABEL in s.sh("beta", "getfattr -n security.selinux app/main.conf")
    assert "equal on all nodes" in s.copy("--dry-run")
    health.wait_cleared(s.c, "same-path-differs")


def test_a_file_in_a_private_directory_is_neither_shown_nor_exposed(cluster):
    s = Site(cluster, paths="/mnt/app, /mnt/job, /mnt/home/site")
    s.sh("alpha", "mkdir -m 700 app/private home; chown daemon home; mkdir home/site; echo secret-1 | tee app/private/db >home/site/db")
    s.sh("beta", "mkdir -m 755 home")
    said = s.copy("--yes", status=1)
    assert s.sh("beta", "find . -type f") == ""
    s.sh("beta", re.search("run '(.*)' there", said)[1])
    s.copy("--yes")
    assert s.sh("beta", "stat -c '%a %U' home; cat home/site/db") == "700 daemon\nsecret-1\n"

    s.sh("alpha", "echo secret-2 | tee app/private/db >home/site/db; echo public >app/main.conf")
    shown = s.copy("--dry-run")
    assert "+public" in shown and "secret" not in shown
    s.sh("alpha", "chmod 755 app/private home")
    assert "secret" not in s.copy("--dry-run")

    s.sh("beta", "mkfifo app/private/secret-name")
    health.wait_cause(s.c, "same-path-differs", "cannot compare a file in /mnt/app/private:", node="beta")


def test_a_file_of_an_unnamed_owner_is_not_given_to_an_account(cluster):
    s = Site(cluster)
    s.sh("beta", "(cat /etc/passwd; echo guest:x:4555:1::/:/bin/sh) >passwd; mount --bind passwd /etc/passwd")
    s.sh("alpha", "cp /usr/bin/true app/tool; chown 4555 app/tool; chmod 4755 app/tool")
    assert "belongs to guest here" in s.copy("--yes", status=1)
    assert s.sh("beta", "find . -user guest") == ""


def test_a_large_file_is_compared_and_copied(cluster):
    s = Site(cluster)
    s.sh("alpha", "head -c 20M /dev/urandom >app/large")
    s.copy("--yes")
    assert s.equal()
    health.wait_cleared(s.c, "same-path-differs")
    s.sh("beta", "echo changed | dd of=app/large bs=1M seek=19 conv=notrunc")
    health.wait_cause(s.c, "same-path-differs", "differs between", node="beta")
    assert "beta: change the content of /mnt/app/large" in s.copy("--dry-run")


def test_access_control_lists_are_translated_by_name(cluster):
    def add_account(node, kind, line):
        s.sh(node, "(cat /etc/{0}; echo {1}) >{0}; mount --bind {0} /etc/{0}".format(kind, line))

    s = Site(cluster)
    lists = "getfattr -e hex -n system.posix_acl_access app/key app/empty; getfattr -e hex -n system.posix_acl_default app"
    add_account("alpha", "passwd", "vault:x:4555:1::/:/bin/sh")
    add_account("alpha", "group", "audit:x:4556:")
    add_account("beta", "group", "audit:x:4666:")
    s.sh("alpha", "setfattr -n system.posix_acl_access -v {0} app/key app/empty; setfattr -n system.posix_acl_default -v {0} app".format(
        acl(4555, 4556)))
    assert "names user:vault, which does not exist here" in s.copy("--yes", status=1)
    assert s.sh("beta", "ls") == "group\nlost+found\n"
    add_account("beta", "passwd", "vault:x:4665:1::/:/bin/sh")
    s.copy("--yes")
    assert s.equal() and s.sh("beta", lists).count(acl(4665, 4666)) == 3
    health.wait_cleared(s.c, "same-path-differs")

    # A list is removed, and a new file does not inherit one.
    s.sh("alpha", "echo new >app/new; setfattr -x system.posix_acl_access app/new app/key app/empty")
    result = json.loads(s.copy("--yes", "--json"))
    assert [d["change"] for d in result["differences"]] == ["acl", "acl", "create"]
    assert s.equal() and s.sh("beta", "getfattr -R -h -m posix_acl_access app") == ""
    assert acl(4665, 4666) in s.sh("beta", "getfattr -e hex -n system.posix_acl_access %s/mnt/app/key" % result["saved"]["beta"])

    s.sh("alpha", "setfattr -n system.posix_acl_access -v %s app/key" % acl(4665, 4556))
    assert "has uid:4665, which has no name on the sending node" in s.copy("--yes", status=1)


def test_a_path_that_two_nodes_use_can_be_copied_from_either(cluster):
    s = Site(cluster, extra="group mail { nodes = {beta, alpha}  same = {/mnt/job}  address 10.77.0.112/24 { } }\n")
    s.c.wait_group("web", "alpha")
    s.c.wait_group("mail", "beta")
    s.copy("--yes")
    s.sh("beta", "echo renewed >job")
    s.copy("--yes", "/mnt/job", node="beta")
    assert s.equal() and s.sh("alpha", "cat job") == "renewed\n"


@needs_earlier
def test_earlier_release_is_compared_but_takes_part_in_no_copy(cluster):
    s = Site(cluster, earlier="beta")
    s.sh("beta", FILES)
    for node in "alpha", "beta":
        s.sh(node, PROGRAM)
    health.wait_healthy(s.c)
    s.haven("move", "web", "beta")
    s.haven("move", "web", "alpha")

    s.sh("alpha", CHANGES)
    health.wait_problem(s.c, "same-path-differs", node="beta", object="path /mnt/app")
    before = [s.sh(node, DESCRIBE) for node in ("alpha", "beta")]
    for node in "alpha", "beta":
        assert "nothing was changed; upgrade all nodes first" in s.copy("--yes", "--force", node=node, status=1)
    assert [s.sh(node, DESCRIBE) for node in ("alpha", "beta")] == before

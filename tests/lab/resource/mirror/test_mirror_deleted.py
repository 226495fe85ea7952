"""Replicas keep deleted files, and haven mirror restore brings them back."""
import re

import pytest

from lab import health, now, wait_for

from mirror_site import PATIENCE, WWW, Site

SHOP = r"""
mkdir -p shop/img/empty; for i in $(seq 60); do echo picture $i >shop/img/$i; done
echo secret >shop/config; touch shop/lock; ln -s img/1 shop/logo; echo name >$(printf 'shop/caf\351')
echo both >shop/one; ln shop/one shop/two; head -c 1M /dev/urandom >shop/video; truncate -s 20M shop/video
chown -hR 1234:2345 shop; chmod 2750 shop/img; chmod 4710 shop/config
python3 -c "import os; os.setxattr('shop/config', 'user.note', b'a'); os.setxattr('shop/img', 'user.note', b'b')"
"""
DESCRIBE = """
find shop -printf '%p %y %m %U %G %l\\n' -type f -printf '%p %n %s %T@\\n' | sort | cat -v
python3 -c "import os; print(os.getxattr('shop/config', 'user.note'), os.getxattr('shop/img', 'user.note'))"
"""


def deleted(s, node="alpha", *words):
    s.mirror(node, "wait")
    return sorted(row["path"][len(WWW) + 1:] for row in s.mirror_rows(node, "deleted", *words))


def test_a_deleted_directory_is_restored_with_its_attributes(cluster):
    s = Site(cluster, prepare='mkdir %s; cd %s; if [ "$(hostname)" = alpha ]; then %s fi' % (WWW, WWW, SHOP))
    s.mirror("alpha", "wait")
    files, description = s.files("alpha"), s.sh("alpha", DESCRIBE)

    s.sh("alpha", "mv shop store; echo new >new; mv new index.html")
    assert deleted(s) == []
    s.sh("alpha", "mv store shop; echo page >index.html")
    assert deleted(s) == []
    assert not health.problems(s.c["alpha"].status(), "mirror-mass-deletion")

    # The two hard links are restored as one file only if one scan finds both deletions.
    s.sh("alpha", "mirror=$(pidof haven-mirror); kill -STOP $mirror; rm -r shop; kill -CONT $mirror")
    problem = health.wait_problem(s.c, "mirror-mass-deletion", node="beta")
    assert "files were deleted" in problem["cause"]
    assert deleted(s, "alpha", WWW + "/shop/config") == ["shop/config"]

    # A single file brings back the directories above it, and is not overwritten later.
    s.mirror("beta", "restore", WWW + "/shop/img/7")
    assert s.sh("alpha", "stat -c '%a %u' shop/img; ls shop/img").split() == ["2750", "1234", "7"]
    assert s.mirror("beta", "restore", WWW + "/shop/img/7", check=False).returncode == 1
    assert s.mirror("beta", "restore", WWW + "/never", check=False).returncode == 1
    rows = s.mirror_rows("alpha", "restore", WWW)
    assert [row["path"] for row in rows if row["state"] != "restored"] == [WWW + "/shop/img/7"]
    assert all(row["changed"] == (row["state"] == "restored") for row in rows)
    assert not any(row["changed"] for row in s.mirror_rows("alpha", "restore", WWW, check=False))
    assert s.wait_alike("alpha") == files
    s.mirror("alpha", "wait")
    assert s.sh("alpha", DESCRIBE) == s.sh("beta", DESCRIBE) == description
    health.wait_cleared(s.c, "mirror-mass-deletion")

    # The latest deletion wins, and the node that keeps it may have become the primary.
    s.sh("alpha", "echo newer >shop/config")
    s.mirror("alpha", "wait")
    s.sh("alpha", "rm shop/config shop/two")
    assert deleted(s, "alpha", WWW + "/shop/config") == ["shop/config"] * 2
    assert s.sh("beta", "stat -c %h shop/one") == "1\n"
    s.c.move_when_fit("site", "beta")
    s.c.wait_group("site", "beta", timeout=PATIENCE)
    s.mirror("alpha", "restore", WWW + "/shop")
    s.wait_alike("beta")
    assert s.sh("alpha", "cat shop/config shop/two") == "newer\nboth\n"


def test_hard_links_that_are_deleted_separately_are_all_restored(cluster):
    s = Site(cluster)
    s.sh("alpha", "echo all >a; ln a b; ln a c; cp -p a copy")
    s.mirror("alpha", "wait")
    s.c["beta"].stop()  # A replica takes a deletion for a rename if an identical file has just arrived.
    s.c["beta"].start()
    s.sh("alpha", "touch reconnected")
    s.wait_alike("alpha")
    for command in ("rm a", "rm copy", "rm b", "rm c"):
        s.sh("alpha", command)
        s.mirror("alpha", "wait")
    s.mirror("alpha", "restore", WWW)
    assert s.sh("alpha", "cat a b c copy") == "all\n" * 4


def test_kept_files_stay_within_their_limits(cluster):
    s = Site(cluster, settings="keep-deleted-size = 5M  loss = 10m")
    s.sh("alpha", "for f in a b c; do head -c 2M /dev/urandom >$f; done; head -c 6M /dev/urandom >large")
    s.mirror("alpha", "wait")
    for name, kept in (("a", ["a"]), ("b", ["a", "b"]), ("c", ["b", "c"]), ("large", ["b", "c"])):
        s.sh("alpha", "rm " + name)
        assert deleted(s) == kept

    # A sparse file that is larger than the disk needs no space.
    s.sh("alpha", "head -c 1M /dev/urandom >../sparse; truncate -s 1G ../sparse; mv ../sparse .")
    assert deleted(s) == ["b", "c"]
    s.sh("alpha", "truncate -s 0 sparse")
    assert deleted(s) == ["b", "c"]

    # The kept files give way when the disk fills up, and replication continues.
    s.sh("beta", "fallocate -l $(($(stat -f -c '%a * %S' /mnt) - 1000000)) /mnt/filler")
    s.sh("alpha", "head -c 3M /dev/urandom >upload")
    wait_for(lambda: deleted(s) == [], PATIENCE, "the kept files are gone")
    assert s.files("beta") == s.files("alpha")


def test_restore_translates_owners_by_name(cluster):
    s = Site(cluster, settings="owners = name")
    for node, number in (("alpha", 5001), ("beta", 5002)):
        s.sh(node, "for f in passwd group; do cp /etc/$f /mnt/$f; mount --bind /mnt/$f /etc/$f; done\n"
             "echo shop:x:{0}:{0}::/:/bin/false >>/mnt/passwd; echo shop:x:{0}: >>/mnt/group".format(number))
    s.sh("alpha", "chown shop:shop index.html")
    wait_for(lambda: s.sh("beta", "stat -c %u:%g index.html || true") == "5002:5002\n", PATIENCE, s.texts, 0.2)
    s.sh("alpha", "rm index.html")
    assert deleted(s) == ["index.html"]
    s.mirror("alpha", "restore", WWW + "/index.html", "--since", "1h")
    assert s.sh("alpha", "stat -c %u:%g index.html") == "5001:5001\n"

    # On beta, the ID of a user that exists only on alpha belongs to somebody else.
    s.sh("alpha", "echo blog:x:6001:0::/:/bin/false >>/mnt/passwd; echo other:x:6002:0::/:/bin/false >>/mnt/passwd")
    s.sh("beta", "echo other:x:6001:0::/:/bin/false >>/mnt/passwd")
    s.sh("alpha", "echo post >post; chown blog post")
    s.mirror("alpha", "wait")
    s.sh("alpha", "rm post")
    assert "post" in deleted(s)
    s.mirror("alpha", "restore", WWW + "/post")
    assert s.sh("alpha", "stat -c %U post") == "blog\n"


def test_restore_creates_a_directory_that_was_renamed(cluster):
    s = Site(cluster)
    s.sh("alpha", "mkdir -p shop/private other; echo key >shop/private/key; echo a >other/a\n"
         "chown 1234:2345 shop/private; chmod 2710 shop/private; chown 1234 shop; chmod 751 shop")
    s.mirror("alpha", "wait")
    s.sh("alpha", "rm shop/private/key other/a")
    assert deleted(s) == ["other/a", "shop/private/key"]
    s.sh("alpha", "mv shop store; mv other elsewhere")
    s.mirror("alpha", "restore", WWW + "/shop")
    assert s.sh("alpha", "stat -c '%a %u %g' shop shop/private").splitlines() == ["751 1234 0", "2710 1234 2345"]
    assert s.sh("alpha", "cat shop/private/key; test ! -e other") == "key\n"

    # Without a record of the directory, its files are exposed to nobody.
    s.sh("beta", """python3 -c "import os, sys; os.removexattr(sys.argv[1], 'trusted.haven.parent')" /mnt/.haven/www/deleted/*/other""")
    assert "only root can enter this directory" in s.mirror("alpha", "restore", WWW + "/other").stdout
    assert s.sh("alpha", "stat -c '%a %u' other; ls other") == "700 0\na\n"


def test_kept_files_expire(cluster):
    s = Site(cluster, settings="keep-deleted = 10s")
    s.sh("alpha", "mkdir d; echo text >d/file")
    s.mirror("alpha", "wait")
    s.sh("alpha", "rm -r d")

    def kept():
        return s.sh("beta", "find /mnt/.haven/www -path '*/deleted/*'")

    wait_for(lambda: "d/file" in kept(), PATIENCE, "the file is kept", 0.2)
    wait_for(lambda: not kept(), PATIENCE, kept, 0.5)


def test_partial_restore_names_the_missing_files_and_fails(cluster):
    s = Site(cluster, settings="keep-deleted-size = 2M")
    s.sh("alpha", "mkdir up other; for i in $(seq 12); do head -c 400K /dev/urandom >up/$i; done; head -c 3M /dev/urandom >up/large\n"
         "echo a >other/a")
    s.mirror("alpha", "wait")
    s.sh("alpha", "rm -r up other")
    assert "other/a" in deleted(s)
    s.c["beta"].stop()
    s.c["beta"].start()
    wait_for(lambda: s.mirror("alpha", "wait", check=False).returncode == 0, PATIENCE, s.texts, 0.5)

    done = s.mirror("alpha", "restore", WWW + "/up", check=False)
    restored = len(s.sh("alpha", "ls up").split())
    assert 0 < restored < 13 and done.returncode == 1 and "%d files could not be restored" % (13 - restored) in done.stderr
    assert "up/large: was not kept" in done.stdout
    s.mirror("alpha", "restore", WWW + "/other")


def test_restore_waits_for_deletions_that_are_on_their_way(cluster):
    s = Site(cluster, settings="rate = 1M  loss = 10m")
    s.sh("alpha", "mkdir up; for i in 1 2 3; do echo $i >up/$i; done")
    s.mirror("alpha", "wait")
    s.sh("alpha", "rm up/1")
    assert deleted(s) == ["up/1"]
    s.sh("alpha", "head -c 8M /dev/urandom >../video; mv ../video .; rm -r up")
    s.mirror("alpha", "restore", WWW + "/up")
    assert s.sh("alpha", "cat up/*") == "1\n2\n3\n"


def test_attribute_that_does_not_fit_leaves_the_kept_files_alone(cluster):
    s = Site(cluster, fs=("xfs", "ext4"))
    s.mirror("alpha", "wait")
    s.sh("alpha", "rm index.html")
    assert deleted(s) == ["index.html"]
    s.sh("alpha", "echo x >../letter; setfattr -n user.resource -v %s ../letter; mv ../letter ." % ("a" * 6000))
    error = wait_for(lambda: re.search("letter: (its extended|No space).*", s.text("beta")), PATIENCE, s.texts, 0.1)[0]
    s.sh("alpha", "setfattr -x user.resource letter")
    assert deleted(s) == ["index.html"]
    assert "its extended attributes are too large" in error


def test_restore_leaves_out_lock_files(cluster):
    s = Site(cluster)
    s.sh("alpha", "mkdir -p app/.git; echo ref >app/.git/HEAD; echo index >app/.git/index.lock; echo list >app/composer.lock")
    s.mirror("alpha", "wait")
    s.sh("alpha", "rm app/.git/index.lock")
    assert deleted(s) == ["app/.git/index.lock"]
    s.sh("alpha", "rm -r app")
    s.mirror("alpha", "wait")
    s.mirror("alpha", "restore", WWW + "/app", "--since", "1h")
    assert sorted(s.files("alpha")) == ["app/.git/HEAD", "app/composer.lock", "index.html"]
    s.mirror("alpha", "restore", WWW + "/app/.git/index.lock")


@pytest.mark.parametrize("mode, before, added", [("755", 200, 400), ("1733", 200, 0)], ids=["update", "sessions"])
def test_a_routine_cleanup_is_no_mass_deletion(cluster, mode, before, added):
    s = Site(cluster, prepare='mkdir -m %s %s; cd %s; [ "$(hostname)" != alpha ] || for i in $(seq %d); do echo $i >$i.old; done'
             % (mode, WWW, WWW, before))
    s.mirror("alpha", "wait")
    s.sh("alpha", "for i in $(seq %d); do echo new $i >$i.new; done" % added)
    s.mirror("alpha", "wait")
    s.sh("alpha", "rm *.new" if added else "rm *.old")
    wait_for(lambda: len(deleted(s)) == (added or before), PATIENCE, "the replica has applied the deletions")
    until = now() + 5  # The replica counts its files about once a second.
    while now() < until:
        s.mirror("alpha", "wait")
        assert "files were deleted" not in s.c["beta"].log()

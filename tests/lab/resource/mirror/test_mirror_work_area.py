"""The work area of a mirror stays private when an administrator changes the permissions of a directory above it."""
import pytest

from lab import wait_for
from mirror_site import PATIENCE, Site


@pytest.mark.parametrize("command", ["chown -R nobody", "chmod -R a+rX", "chmod -R 777"])
def test_deleted_files_stay_private(cluster, command):
    s = Site(cluster)

    def delete(name):
        s.sh("alpha", "echo private %s >%s" % (name, name))
        s.wait_alike("alpha")
        s.sh("alpha", "rm " + name)
        wait_for(lambda: s.sh("beta", "find /mnt/.haven -name %s || true" % name), PATIENCE, "beta keeps the deleted file")

    def visible(node):
        return s.sh(node, "setpriv --reuid nobody --regid nogroup --clear-groups find /mnt/.haven/www -mindepth 1 2>/dev/null || true")

    delete("before")
    for node in s.names:
        s.sh(node, command + " /mnt/.haven || true")  # haven can move a directory meanwhile.
    wait_for(lambda: not visible("alpha") and not visible("beta"), 20, "the work areas are closed")
    delete("after")
    assert s.sh("beta", "find /mnt/.haven -name before")
    for node in s.names:
        assert not s.sh(node, "cd /mnt/.haven/www; find new swap held aside -prune ! -user root -o -perm /022")
    s.mirror("alpha", "restore", "/mnt/www/after")
    assert s.sh("alpha", "cat after") == "private after\n"

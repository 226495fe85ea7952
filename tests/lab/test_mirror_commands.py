"""haven mirror list and wait, and the command that replicas run after changes."""
from lab import wait_for

from mirror_site import PATIENCE, WWW, Site


def test_list_names_each_file_that_is_not_replicated(cluster):
    s = Site(cluster)
    s.wait_alike("alpha")
    assert "no files are pending" in s.mirror("beta", "list").stdout
    s.sh("alpha", r"mkdir run; mkfifo run/one $(printf 'run/caf\351') two")

    def listed(*words):
        return {(row["state"], row["node"], row["path"]) for row in s.mirror_rows("beta", "list", *words)}

    skipped = {("skipped", "alpha", WWW + name) for name in ("/run/one", "/run/caf?", "/two")}
    wait_for(lambda: listed() == skipped, PATIENCE, listed)
    assert [bytes.fromhex(row["path_hex"]) for row in s.mirror_rows("alpha", "list") if "path_hex" in row] == [b"/mnt/www/run/caf\xe9"]
    assert listed(WWW + "/run/../two/") == {("skipped", "alpha", WWW + "/two")}
    assert "two: is a socket, FIFO or device" in s.mirror("alpha", "list").stdout
    s.sh("alpha", "rm -r run two")
    wait_for(lambda: not listed(), PATIENCE, listed)

    assert s.mirror("alpha", "list", "/mnt/wwwx", check=False).returncode == 1
    s.c["beta"].stop()
    assert s.mirror("beta", "list", check=False).returncode == 3
    done = s.mirror("alpha", "list", check=False)
    assert done.returncode == 1 and "on beta: cannot connect" in done.stderr

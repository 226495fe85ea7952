"""The postmaster's protection from the OOM killer. Setting it requires a privilege that lab machines might lack."""
import os

import pytest

from databases_hand import POSTGRESQL as PROGRAMS
from databases_haven import missing
from guest.cluster import SLOW, GuestCluster
from lab import wait_for
from lab.haven import group_text
from lab.tools import run


@pytest.mark.skipif(bool(missing("postgresql")), reason=missing("postgresql") or "-")
def test_only_the_postmaster_is_protected(lab, guest):
    os.chmod(lab.directory, 0o755)  # the server does not run as root
    data = os.path.join(lab.directory, "data")
    run("install", "-d", "-o", "postgres", data)
    run("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "env", "-C", "/", PROGRAMS + "/initdb", "--no-sync", data)
    section = "postgresql main { data = %s  programs = %s }" % (data, PROGRAMS)
    # A guest is slow to load a large program for the first time.
    prepare = "install -d -o postgres /run/postgresql; %s/postgres --version" % PROGRAMS
    alpha = guest("alpha", memory=512)
    c = GuestCluster(lab, [alpha], lambda machine: machine.run(prepare, timeout=300), timing=SLOW, arbiter="none",
                     groups=[group_text("db", ["alpha"], lab.floating(), first=section)])
    c.start(wait=False)

    def scores(pids):
        return set(alpha.run("for pid in $(%s); do cat /proc/$pid/oom_score_adj; done" % pids, check=False, timeout=120).stdout.split())
    postmaster = "head -1 %s/postmaster.pid" % data
    assert wait_for(lambda: scores(postmaster), 600, c.story, 10) == {"-900"}
    wait_for(lambda: scores("pgrep -P $(%s)" % postmaster) == {"0"}, 600, "the children have given up the protection", 10)
    assert scores("pidof haven-data") == {"0"}

"""haven-standalone, which the removal of haven runs, leaves a writable primary and read-only replicas."""
import re

import pytest

import databases
from databases_haven import GROUP
from lab import wait_for
from packaged_databases import OPTIONS, PACKAGES, Site
from unit_stops import KEEP_HAVEND_DOWN

pytestmark = pytest.mark.memory
every_engine = pytest.mark.parametrize("engine", list(PACKAGES))
STANDALONE = "/usr/local/libexec/haven/haven-standalone"


def query(s, name, sql, **more):
    client = "psql -U postgres -Atqc" if s.engine == "postgresql" else "mariadb -S /run/mysqld/mysqld.sock -D haven_rows -Ne"
    return s.sh(name, 'timeout 20 %s "%s"' % (client, sql), **more)


def wait_answer(s, name):
    wait_for(lambda: query(s, name, "select 1", check=False) == "1", 120, lambda: s.sh(name, "journalctl -n 40 -u UNIT"), 0.5)


def remove(s, name):
    """Returns the program's output, when the server runs without haven."""
    output = s.sh(name, "systemctl stop havend; " + STANDALONE)
    assert "haven" not in s.sh(name, "systemctl cat UNIT; ls /etc/systemd/system/*.socket.d || true")
    s.sh(name, "systemctl start UNIT")
    wait_answer(s, name)
    return output


def is_writable(s, name):
    """The administrator's account is the most privileged one."""
    error = query(s, name, "insert into haven_rows values (-1); select 'written'", check=False)
    assert error == "written" or re.search("read.only", error, re.I), error
    return error == "written"


def wait_alone(s, name):
    s.c.wait_group(GROUP, name, names=[name], timeout=120)
    s.writer.wait_commit(timeout=120)


@every_engine
def test_removal_and_reinstallation(lab, servers, engine):
    s = Site(lab, servers, engine)
    refused = s.c["beta"].sh(STANDALONE, check=False)
    assert refused.returncode == 1 and "havend is running" in refused.stderr and s.sh("beta", "cat " + s.drop_in)
    # These settings date from a replication without haven.
    if engine == "postgresql":
        s.sh("beta", "pg_conftool set synchronous_standby_names old")
    else:
        s.sh("beta", "echo read_only = 1 >>" + OPTIONS)
    if engine == "mariadb":  # This file does not end with a directory.
        s.sh("alpha", "printf '[mysqld]\\nread_only = 0\\n' >>/etc/mysql/mariadb.cnf; ln -sf mariadb.cnf /etc/mysql/my.cnf")
    files = s.sh("alpha", "find /etc/mysql -type f | sort | xargs -r md5sum || true")

    assert "stays read-only" in remove(s, "alpha")  # The primary switches over.
    assert not is_writable(s, "alpha")
    wait_alone(s, "beta")
    if engine == "postgresql":
        query(s, "beta", "create unlogged table cache as select 1; select pg_create_physical_replication_slot('mine')")
    assert "was the last primary" in remove(s, "beta")
    assert is_writable(s, "beta")
    assert int(query(s, "beta", "select count(*) from haven_rows")) > len(s.writer.acks())
    if engine == "postgresql":
        assert query(s, "beta", "select slot_name from pg_replication_slots; table cache").split() == ["mine", "1"]
        query(s, "beta", "drop table cache")
    else:
        assert ".haven" not in query(s, "beta", "show databases")

    for name in "alpha", "beta":
        s.sh(name, STANDALONE + "; systemctl start havend")
    s.check()
    assert s.sh("alpha", "find /etc/mysql -type f | sort | xargs -r md5sum || true") == files
    s.c.haven("move", GROUP, "alpha", timeout=180)
    s.check()
    assert query(s, "alpha", "select count(*) from haven_rows where number = -1") == "1"


@every_engine
def test_primary_that_missed_a_failover_stays_read_only(lab, servers, engine):
    """The node has once had the only copy, and its server still runs."""
    s = Site(lab, servers, engine)
    s.c.guard.accept_blocked()
    s.c["beta"].stop()
    wait_alone(s, "alpha")
    s.c["beta"].start()
    s.wait_redundant()
    s.sh("alpha", KEEP_HAVEND_DOWN)
    wait_alone(s, "beta")
    output = remove(s, "alpha")
    assert not is_writable(s, "alpha")
    databases.check([s.writer])
    s.sh("alpha", "\n".join(line for line in output.splitlines() if line.startswith("    ")))
    wait_answer(s, "alpha")
    assert is_writable(s, "alpha")


@every_engine
def test_crashed_last_primary_keeps_its_commits(lab, servers, engine):
    s = Site(lab, servers, engine)
    s.c.guard.accept_blocked()
    s.c["beta"].stop()
    wait_alone(s, "alpha")
    s.sh("alpha", KEEP_HAVEND_DOWN + "; systemctl kill -s KILL UNIT")
    s.writer.stop()
    assert "was the last primary" in remove(s, "alpha")
    assert int(query(s, "alpha", "select count(*) from haven_rows")) >= len(s.writer.acks())
    assert is_writable(s, "alpha")

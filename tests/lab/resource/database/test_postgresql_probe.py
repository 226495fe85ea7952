"""The probe for a hung PostgreSQL server does not depend on what other sessions and the database's owner do."""
import os
import signal
import subprocess
import time

import pytest

import data_postgresql
from data_nodes import WAIT
from databases_hand import POSTGRESQL
from lab import wait_for

pytestmark = data_postgresql.needs_postgresql
new, group = data_postgresql.new, data_postgresql.group

PROBE = "select count(*) from pg_catalog.pg_stat_activity"
WAITING = "select count(*) from pg_locks where not granted"


def test_the_probe_ignores_the_search_path_of_the_database(group):
    alpha, _ = group("alpha", "beta").first("alpha")
    alpha.ask("create sequence public.calls")
    alpha.ask("create function public.step(bigint) returns bigint language sql as $$select nextval('public.calls')$$")
    alpha.ask("create aggregate public.count(*) (sfunc = public.step, stype = bigint, initcond = 0)")
    alpha.ask("alter database postgres set search_path = public, pg_catalog")
    alpha.ask("alter database postgres set log_statement = 'all'")

    def probes():
        with open(alpha.log(), errors="replace", encoding="utf-8") as f:
            return f.read().count(PROBE)

    wait_for(lambda: probes() >= 2, WAIT, alpha.story, 0.2)
    assert alpha.ask("select is_called from public.calls") == [(False,)]


def test_polling_stays_out_of_the_statement_log(group):
    for node in group("alpha", "beta").first("alpha"):
        node.ask("alter system set log_statement = 'all'")
        node.ask("alter system set log_min_duration_statement = 0")
        node.ask("select pg_reload_conf()")

        def log_between_probes():
            with open(node.log(), errors="replace", encoding="utf-8") as f:
                return f.read().split("execute <unnamed>: " + PROBE)[2:-1]

        log = "".join(wait_for(log_between_probes, WAIT, node.story, 0.2))
        assert "pg_postmaster_start_time" not in log, log


@pytest.mark.parametrize("catalog", ["pg_db_role_setting", "pg_authid"])
def test_a_locked_catalog_is_not_a_hang(group, catalog):
    alpha, _ = group("alpha", "beta").first("alpha")
    session = alpha.connect()
    cursor = session.cursor()

    def waiting():
        cursor.execute(WAITING)
        return cursor.fetchone()[0]

    assert waiting() == 0
    cursor.execute("begin; lock table " + catalog)
    wait_for(waiting, WAIT, alpha.story, 0.1)
    after_next_probe = time.monotonic() + 8
    wait_for(lambda: alpha.seen["at"] > after_next_probe and not alpha.seen["stalled"], WAIT, alpha.story, 0.1)
    assert waiting() > 0
    session.close()


def test_a_closed_database_and_a_removed_socket_are_no_failure(group):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")

    def assert_next_probes_pass():
        after_next_probe = time.monotonic() + 7
        wait_for(lambda: min(alpha.seen["at"], beta.seen["at"]) > after_next_probe, WAIT, alpha.story, 0.1)
        assert alpha.seen["probe_error"] == beta.seen["probe_error"] == ""

    alpha.ask("alter role postgres set default_transaction_isolation = serializable")
    alpha.ask("update pg_database set datallowconn = false where datname = 'postgres'")
    assert_next_probes_pass()
    os.remove("%s/sockets/.s.PGSQL.%d" % (g.place, alpha.port))
    assert_next_probes_pass()


def test_hung_children_of_a_killed_postmaster_do_not_prevent_a_start(group):
    _, beta = group("alpha", "beta").first("alpha")
    postmaster = beta.server()
    [(child,)] = beta.ask("select pid from pg_stat_activity where backend_type = 'checkpointer'")
    os.kill(child, signal.SIGSTOP)
    os.kill(postmaster, signal.SIGKILL)
    wait_for(lambda: beta.server() not in (None, 0, postmaster), WAIT, beta.story, 0.1)


def has_checkpointed_since_promotion(node):
    with open(node.log(), errors="replace", encoding="utf-8") as f:
        log = f.read().rpartition("ready to accept connections")[2]
    return "checkpoint complete" in log.partition("checkpoint starting: immediate force wait")[2]


def test_a_full_disk_and_a_missing_replica_are_not_a_hang(group):
    g = group("alpha", "beta")
    disk = os.path.join(g.place, "disk")
    os.mkdir(disk)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=200M,mode=777", "none", disk], check=True)
    g.nodes["alpha"].data = disk + "/data"
    try:
        alpha, beta = g.first("alpha")
        # haven requests a checkpoint shortly after a promotion, and PostgreSQL crashes if a checkpoint finds the disk full.
        wait_for(lambda: has_checkpointed_since_promotion(alpha), WAIT, alpha.story, 0.1)
        beta.kill()
        session = subprocess.Popen([POSTGRESQL + "/psql", "-X", "-h", "127.0.0.1", "-p", str(alpha.port), "-U", "postgres", "-c",
                                    "create table waiting (n int)"], stderr=subprocess.DEVNULL)
        wait_for(lambda: alpha.ask("select pid from pg_stat_activity where wait_event = 'SyncRep'"), WAIT, alpha.story, 0.1)
        with open(disk + "/ballast", "wb", buffering=0) as f, pytest.raises(OSError):
            while True:
                f.write(bytes(1 << 20))
        after_next_probe = time.monotonic() + 8
        wait_for(lambda: alpha.seen["at"] > after_next_probe and not alpha.seen["stalled"], WAIT, alpha.story, 0.1)
        assert alpha.seen["full"] and session.poll() is None
    finally:
        g.nodes["alpha"].kill()
        subprocess.run(["umount", "--lazy", disk], check=True)
    session.wait(WAIT)

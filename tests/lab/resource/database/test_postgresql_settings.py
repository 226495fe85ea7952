"""PostgreSQL's own configuration under haven: what is kept, what is overridden, and what is reported before it causes an outage."""
import os
import subprocess

import pytest

import data_nodes
from data_nodes import WAIT, Writer, groups
from data_postgresql import Group as PairGroup
from data_postgresql import PostgreSQL, as_postgres, by_hand, configure, make_server, needs_postgresql, promote, says, stop, switch_over
from databases_hand import POSTGRESQL as PROGRAMS
from databases_haven import GROUP, make_cluster
from lab import health, wait_for
from lab.files import read
from lab.haven import haven_program
from lab.tools import PG_VERSION

pytestmark = needs_postgresql


class Group(PairGroup):
    """Keeps a pair of its own for the tests of this file."""


new = pytest.fixture(scope="module")(data_nodes.first_pair(Group, PostgreSQL))
group = pytest.fixture(groups)


def write(path, text):
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)


def show(node, name):
    return node.ask("select current_setting(%s)", name)[0][0]


def warns(node, kind, *words):
    def found():
        text = node.seen.get("warnings", {}).get(kind)
        return text and all(word in text for word in words)
    wait_for(found, WAIT, lambda: "the warning %s has %s\n%s" % (kind, words, node.story()))


def calm(*nodes):
    for node in nodes:
        wait_for(lambda node=node: node.seen.get("warnings") == {} and node.seen["role"] in ("leader", "follower"), WAIT, node.story)


def restart_replica(g, node):
    stop(node)
    g.tell()
    node.until("runs again", role="follower")
    wait_for(lambda: g.nodes[g.owner].seen["complete"] == [node.name], WAIT, node.story)


def test_settings_that_havens_session_overrides_are_compared(group):
    alpha, beta = group("alpha", "beta").first("alpha")

    def change(node, text):
        configure(node, text)
        node.ask("select pg_reload_conf()")

    change(alpha, "statement_timeout = 1h\nlog_min_duration_statement = 9s\n")
    change(beta, "log_min_duration_statement = 5s\n")
    warns(beta, "different", "statement_timeout (0 here, 1h there)", "log_min_duration_statement (5s here, 9s there)")
    change(beta, "statement_timeout = 3600s\nlog_min_duration_statement = 9000\n")
    calm(alpha, beta)


def test_a_typo_is_reported_and_does_not_prevent_a_failover(group):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    path = beta.data + "/postgresql.conf"
    configure(beta, "work_mem = '7MB'\nshop.motto = 'it''s \\\\ here'\n")
    beta.ask("select pg_reload_conf()")
    warns(beta, "different", "work_mem (7MB here, 4MB there)")
    good = read(path)
    line = "line %d" % (good.count("\n") + 1)
    writer = Writer(g)
    write(path, good + "work_mem = much\n")
    warns(beta, "config", "work_mem", path, line)
    write(path, good + "log_min_duration_statment = 500\n")
    warns(beta, "config", "statment", path, line)

    alpha.kill()
    promote(g, beta)
    writer.more()
    assert (show(beta, "work_mem"), show(beta, "shop.motto")) == ("7MB", "it's \\ here")
    write(path, good + "work_mem = '9MB'\n")
    wait_for(lambda: show(beta, "work_mem") == "9MB", WAIT, beta.story)
    alpha.start()
    g.join(alpha)

    write(path, good + "work_mem = 7 MB\n")  # the primary must also be able to give up a replica
    alpha.kill()
    g.leave(alpha)
    beta.until("waits for nobody", waits=[])
    writer.more()
    warns(beta, "config", "syntax error", line)
    writer.check()


def test_limits_can_be_lowered_and_raised(group):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    for node in alpha, beta:
        configure(node, "max_connections = 50\nmax_locks_per_transaction = 32\n")
    as_postgres("touch", beta.data + "/recovery.signal")  # as a restore leaves it
    restart_replica(g, beta)
    warns(beta, "restart", "max_connections", "switchover")
    switch_over(g, alpha, beta)
    assert (show(beta, "max_connections"), show(beta, "max_locks_per_transaction")) == ("50", "32")
    wait_for(lambda: os.path.exists(beta.data + "/standby.signal"), WAIT, beta.story)
    wait_for(lambda: any("restarting the replica to match the primary's value" in event for event in alpha.events), WAIT, alpha.story)
    calm(alpha, beta)
    writer.more()
    assert show(alpha, "max_connections") == "50"

    # The primary gets a higher limit than its replica, which must go on replaying. A failover does not restart the server.
    beta.ask("alter system set max_connections = 120")
    stop(beta)
    promote(g, beta)
    beta.ask("create table later ()")

    def replayed():
        try:
            return alpha.ask("select 1 from pg_class where relname = 'later'")
        except Exception:
            return None
    wait_for(replayed, WAIT, alpha.story)
    writer.more()
    beta.kill()
    pid = alpha.server()
    promote(g, alpha)
    assert (alpha.server(), show(alpha, "max_connections")) == (pid, "120")
    writer.more()
    writer.check()


def test_a_former_primary_with_a_slow_restore_command_rejoins(group):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    configure(alpha, "restore_command = 'sleep 1.2; false'\n")
    alpha.kill()
    promote(g, beta)
    alpha.start()
    g.join(alpha)
    assert any("overrides restore_command" in event for event in alpha.events), alpha.events


def listeners(node):
    lines = subprocess.run(["ss", "-Hltn", "sport", "=", str(node.port)], check=True, capture_output=True, text=True).stdout.splitlines()
    return sorted(line.split()[3].rpartition(":")[0] for line in lines)


def over_socket(node, *as_user):
    done = subprocess.run([*as_user, PROGRAMS + "/psql", "-XAtw", "-h", node.group.place, "-p", str(node.port), "-U", "postgres", "-c",
                           "select 1"], cwd="/", check=False, capture_output=True, text=True, timeout=WAIT)
    return done.stdout.strip() == "1"


def test_the_handover_keeps_the_users_settings_and_rules(group):
    import psycopg2
    g = group("alpha", "beta")
    alpha, beta = g.nodes.values()
    make_server(alpha)
    configure(alpha, "listen_addresses = '127.0.0.5'\nunix_socket_directories = '%s'\nmax_slot_wal_keep_size = -1\n" % g.place)
    write(alpha.data + "/pg_hba.conf", "local all postgres peer map=admins\nhost all,replication all 127.0.0.0/8 trust\n")
    write(alpha.data + "/pg_ident.conf", "admins root postgres\nadmins postgres postgres\n")
    altered = ("wal_level = 'logical'\nmax_prepared_transactions = '5'\nwal_sender_timeout = '2min'\n"
               "recovery_target_time = '2020-01-01'\nrecovery_target_action = 'promote'\n")
    write(alpha.data + "/postgresql.auto.conf", altered)
    as_postgres("touch", alpha.data + "/recovery.signal")
    for node in alpha, beta:
        node.start(virtual_ips=["192.0.2.100"]).want("follow")
    says(alpha, "recovery_target_time", "recovery.signal")
    os.unlink(alpha.data + "/recovery.signal")
    alpha.until("is found", data="found", role="follower")
    promote(g, alpha, "chosen")
    g.join(beta)
    for node in alpha, beta:
        assert read(node.data + "/postgresql.auto.conf") == altered
        assert listeners(node) == ["127.0.0.1", "127.0.0.5", "192.0.2.100"]
        assert over_socket(node), "root is mapped to postgres"
    names = "wal_level", "max_prepared_transactions", "wal_sender_timeout", "max_slot_wal_keep_size"
    assert [show(alpha, name) for name in names] == ["logical", "5", "2min", "-1"]
    assert any("overrides listen_addresses, recovery_target_time" in event for event in alpha.events), alpha.events
    calm(alpha, beta)

    # With other addresses for the nodes, the replication role is rejected here, although the user's rules trust everybody.
    alpha.close()
    alpha.start(virtual_ips=["192.0.2.100"],
                nodes=[{"name": node.name, "address": "127.0.0.5", "port": node.port} for node in (alpha, beta)])
    g.tell()

    def rejected(**more):
        try:
            psycopg2.connect(host="127.0.0.1", port=alpha.port, user="haven_replica", password=data_nodes.SECRET, **more).close()
        except psycopg2.OperationalError as error:
            return "pg_hba.conf rejects" in str(error)
        return False
    wait_for(lambda: rejected(dbname="postgres") and rejected(replication="true"), WAIT, alpha.story)

    # A backup is an ordinary server.
    stop(beta)
    beta.close()
    beta.data += ".restored"
    as_postgres(PROGRAMS + "/pg_basebackup", "-h", "127.0.0.1", "-p", str(alpha.port), "-D", beta.data, "-c", "fast", "--no-sync")
    os.unlink(beta.data + "/standby.signal")
    configure(beta, "port = %d\nlisten_addresses = '127.0.0.1'\n" % beta.port)
    by_hand(beta, "start")
    assert (show(beta, "synchronous_standby_names"), show(beta, "hba_file")) == ("", beta.data + "/pg_hba.conf")
    as_postgres(PROGRAMS + "/psql", "-h", "127.0.0.1", "-p", str(beta.port), "-c", "create table restored ()")


def test_a_server_that_was_tuned_against_replication(group):
    g = group("alpha", "beta")
    alpha, beta = g.nodes.values()
    make_server(alpha)
    configure(alpha, "wal_level = minimal\nmax_wal_senders = 0\nmax_replication_slots = 0\nhot_standby = off\n"
                     "unix_socket_directories = ''\n")
    by_hand(alpha, "start")
    by_hand(alpha, "stop")
    g.start()
    alpha.until("is found", data="found")
    promote(g, alpha, "chosen")
    g.join(beta)
    assert beta.ask("select a from mine") == [(1,)]
    calm(alpha, beta)


def test_a_directory_of_an_earlier_release(group):
    g = group("alpha")
    [alpha] = g.nodes.values()
    make_server(alpha)
    kept = "listen_addresses = '*'\nwork_mem = '7MB'\nmax_connections = '200'\n"
    write(alpha.data + "/postgresql.auto.conf", "synchronous_standby_names = 'FIRST 1 (\"-\")'\nhba_file = '%s/haven_hba.conf'\n"
          "wal_sender_timeout = '5s'\n%s" % (alpha.data, kept))
    g.start()
    alpha.until("is found", data="found")
    promote(g, alpha, "chosen")
    assert read(alpha.data + "/postgresql.auto.conf") == kept
    assert (show(alpha, "listen_addresses"), show(alpha, "max_connections")) == ("*", "200")
    for name in "listen_addresses", "max_connections":
        assert any("RESET " + name in event for event in alpha.events), alpha.events


def test_causes_outside_the_files(group):
    """A locale is installed after the first attempt to start, and the node's address is not configured yet."""
    g = group("alpha")
    [alpha] = g.nodes.values()
    make_server(alpha)
    programs = g.place + "/programs"
    os.mkdir(programs)
    for name in set(os.listdir(PROGRAMS)) - {"postgres"}:
        os.symlink(os.path.join(PROGRAMS, name), os.path.join(programs, name))
    write(programs + "/postgres", """#!/bin/sh
[ "$1" = -V ] && exec %s/postgres -V
echo 'LOG:  invalid value for parameter "lc_time": "de_DE"' >&2
exit 1
""" % PROGRAMS)
    for path in programs, programs + "/postgres":
        os.chmod(path, 0o755)
    alpha.start(programs=programs, nodes=[{"name": "alpha", "address": "192.0.2.7", "port": alpha.port}]).want("follow")
    says(alpha, "rejects the configuration", "lc_time")
    os.symlink(PROGRAMS + "/postgres", programs + "/repaired")
    os.replace(programs + "/repaired", programs + "/postgres")
    alpha.until("starts", role="follower")
    assert "192.0.2.7" in listeners(alpha)


def test_no_restart_for_lower_limits_with_invalid_rules(group):
    """The server would not come back, and the former primary usually has the same files."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    configure(beta, "max_connections = 50\n")
    restart_replica(g, beta)
    write(beta.data + "/pg_hba.conf", read(beta.data + "/pg_hba.conf") + "host all all 10.0.0.0/33 trust\n")
    warns(beta, "config", "pg_hba.conf")
    pid = beta.server()
    switch_over(g, alpha, beta)
    assert beta.server() == pid
    warns(beta, "restart", "max_connections")


def test_readiness_warnings(group):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    files = {name: read(beta.data + "/" + name) for name in ("postgresql.conf", "pg_hba.conf")}
    write(beta.data + "/pg_hba.conf", files["pg_hba.conf"] + "host all all 10.0.0.0/33 trust\n")
    configure(beta, "shared_buffers = 20MB\nlisten_addresses = '127.0.0.1, 127.0.0.6'\n")
    beta.ask("select pg_wal_replay_pause()")
    line = "line %d" % (files["pg_hba.conf"].count("\n") + 1)
    warns(beta, "config", beta.data + "/pg_hba.conf", line)
    warns(beta, "different", "pg_hba.conf (%s is only here)" % line)
    warns(beta, "restart", "listen_addresses, shared_buffers")
    warns(beta, "paused", "paused")
    assert alpha.seen["warnings"] == {}
    for name, text in files.items():
        write(beta.data + "/" + name, text)
    beta.ask("select pg_wal_replay_resume()")
    calm(beta)

    # A new virtual IP: the replica restarts by itself, and the primary reports that it needs a restart.
    for node in alpha, beta:
        node.close()
        node.start(virtual_ips=["192.0.2.101"])
    g.tell()
    warns(alpha, "promotion", "does not listen on 192.0.2.101")
    wait_for(lambda: "192.0.2.101" in listeners(beta), WAIT, beta.story)
    calm(beta)


def certificate(g, name, address):
    base = os.path.join(g.place, name)
    as_postgres("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2", "-subj",
                "/CN=" + address, "-addext", "subjectAltName=IP:" + address, "-keyout", base + ".key", "-out", base + ".crt")
    return "ssl = on\nssl_cert_file = '%s.crt'\nssl_key_file = '%s.key'\n" % (base, base)


def test_replication_with_verified_tls(group):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    right, wrong = certificate(g, "right", "127.0.0.1"), certificate(g, "wrong", "127.0.0.9")
    trusted = os.path.join(g.place, "ca.crt")
    write(trusted, read(g.place + "/right.crt") + read(g.place + "/wrong.crt"))
    os.chmod(trusted, 0o644)
    streams = "select ssl from pg_stat_replication join pg_stat_ssl using (pid) where state = 'streaming'"
    for node in alpha, beta:
        node.close()
        node.start(tls="verify", ca=trusted)
    g.tell()
    warns(alpha, "promotion", "ssl is off")

    for node in alpha, beta:
        configure(node, wrong)
        node.ask("select pg_reload_conf()")
    wait_for(lambda: "does not match host name" in beta.seen.get("text", "").partition("; a replica")[0], WAIT, beta.story)
    assert alpha.ask(streams) == []

    configure(alpha, right)
    alpha.ask("select pg_reload_conf()")
    wait_for(lambda: alpha.ask(streams) == [(True,)], WAIT, beta.story)
    warns(beta, "promotion", "does not match host name")
    calm(alpha)
    with pytest.raises(subprocess.CalledProcessError) as refused:
        as_postgres(PROGRAMS + "/psql", "-w", "host=127.0.0.1 port=%d user=haven_replica dbname=postgres sslmode=disable" % alpha.port)
    assert "pg_hba.conf rejects" in refused.value.output


def test_local_server_does_not_listen_on_the_virtual_ip(lab):
    c = make_cluster(lab, "postgresql", settings={"listen_addresses": "localhost"})
    c.reconfigure(c.text.replace("postgresql main {", "postgresql main { local = yes "))
    c.start(timeout=120)
    c.wait_status(lambda status: "would fail over to beta" in c["alpha"].haven("status").stdout, "beta is a replica", timeout=120)
    for machine in lab.machines["alpha"], lab.machines["beta"]:
        listening = {line.split()[3] for line in machine.run("ss", "-Hltn", "sport = 5432").stdout.splitlines()}
        assert listening - {"[::1]:5432"} == {"127.0.0.1:5432", machine.address["front"] + ":5432"}


def test_check_handover_and_failover_of_a_server_that_listens_on_localhost(lab):
    c = make_cluster(lab, "postgresql", settings={"listen_addresses": "localhost", "synchronous_commit": "local"})
    alpha, beta = lab.machines["alpha"], lab.machines["beta"]
    config = "/etc/postgresql/%s/main/postgresql.conf" % PG_VERSION
    for machine in alpha, beta:
        machine.run("sh", "-c", "echo 'port = 5544' >>" + config)
    files = ["sh", "-c", "cd /var/lib/postgresql; find . -type f | sort | xargs ls -l --full-time"]
    before = alpha.run(*files).stdout
    alpha.run("sh", "-c", "cd $(dirname %s); cp -p pg_hba.conf saved; sed -i '1i local all all md5' pg_hba.conf" % config)
    said = alpha.run(haven_program(), "-s", c["alpha"].socket, "check", c.config_path("alpha")).stderr
    for words in ("listen_addresses = 'localhost' (%s line " % config, "with 'localhost, %s, %s'" % (alpha.address["front"], c.address),
                  "synchronous_commit = 'local'", "wal_log_hints = 'off' (the default)", "max_slot_wal_keep_size", "pg_hba.conf line 1 "):
        assert words in said, said
    assert "incompatible" not in said and "hot_standby" not in said, said
    alpha.run("sh", "-c", "cd $(dirname %s); mv saved pg_hba.conf" % config)
    assert alpha.run(*files).stdout == before

    c.start(timeout=120)
    client = lab.add_client()

    def ask(host):
        return client.run(PROGRAMS + "/psql", "-XAt", "host=%s port=5544 user=postgres connect_timeout=5" % host, "-c",
                          "insert into customers values ('x')", check=False).returncode == 0
    wait_for(lambda: ask(c.address), WAIT, c.story)
    health.wait_healthy(c)
    assert "refused" in beta.run(PROGRAMS + "/psql", "-h", alpha.address["back"], "-p", "5544", "-U", "postgres", check=False).stderr

    alpha.run("sh", "-c", "echo 'host all all 10.0.0.0/33 trust' >>$(dirname %s)/pg_hba.conf" % config)
    check = [haven_program(), "-s", c["alpha"].socket, "check", c.config_path("alpha")]
    wait_for(lambda: "10.0.0.0/33" in alpha.run(*check, check=False).stderr.partition("incompatible")[2], WAIT, c.story, 0.5)

    beta.run("sh", "-c", "echo 'shared_bufers = 1GB' >>" + config)
    assert "shared_bufers" in health.wait_problem(c, "data-config-invalid", node="beta", group=GROUP)["cause"]
    c.power_cut("alpha")
    wait_for(lambda: ask(c.address), WAIT, c.story)


def test_an_unusable_key_is_reported_and_a_changed_role_is_repaired(group):
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    configure(beta, certificate(g, "current", "127.0.0.1"))
    certificate(g, "renewed", "127.0.0.1")
    key = os.path.join(g.place, "current.key")
    good = read(key)
    write(key, read(os.path.join(g.place, "renewed.key")))
    warns(beta, "config", "does not belong to the certificate")
    write(key, good)
    os.chmod(key, 0o644)
    warns(beta, "config", "mode 600")
    os.chmod(key, 0o600)

    alpha.ask("alter role haven_replica password 'of-another-cluster' valid until '2001-01-01'")
    repaired = "select 1 from pg_authid where rolname = 'haven_replica' and rolvaliduntil = 'infinity'"
    wait_for(lambda: alpha.ask(repaired), WAIT, alpha.story)
    restart_replica(g, beta)

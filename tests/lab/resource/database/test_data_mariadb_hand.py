"""haven-data with real MariaDB servers, and people who work on them meanwhile, or have done so before."""
import os
import shutil
import subprocess

import pytest

import data_mariadb
from data_mariadb import CONFIG, Writer, start_plainly
from data_nodes import WAIT, groups
from lab import wait_for

pytestmark = pytest.mark.skipif(bool(data_mariadb.lacking()), reason=data_mariadb.lacking() or "-")
new = pytest.fixture(scope="module")(data_mariadb.first_pair)
group = pytest.fixture(groups)


def test_administrators_write_while_it_lets_go(group):
    """They may do so in spite of read_only: what they send to the former owner waits, and is refused."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    alpha.ask("grant all on *.* to shop@localhost")
    writer = Writer(g)
    for old, new in (alpha, beta), (beta, alpha), (alpha, beta):
        writer.more()
        old.want("follow")
        old.until("has let go", role="follower")
        wait_for(lambda: old.ask("select id from information_schema.processlist where state like 'Waiting for %%'"), WAIT,
                 lambda: "clients find it still\n%s" % old.story())
        g.give(new)
        writer.more()
        g.join(old)
    writer.check(alpha, beta)
    assert not any("copy" in event for event in alpha.events), "nothing was written twice"


def test_made_read_only_by_hand(group):
    """Whoever does that to the owner gets another owner; the former one follows, and what it receives is executed."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    alpha.ask("set global read_only = 1")
    alpha.until("has left its epoch", left=g.epoch)
    g.give(beta)
    writer.more()
    g.join(alpha)
    writer.check(alpha)


def test_connected_since_before_it_led(group):
    """Its copies have each row once, also what comes from clients who were there when it still followed."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    alpha.ask("create table numbers (n bigint)")
    reader = beta.connect()
    g.move(beta)
    alpha.want("down")
    alpha.until("down", role="down")
    alpha.close()
    g.leave(alpha)
    beta.until("waits for nobody", waits=[])
    for n in range(20):
        assert beta.insert(reader, n)
    shutil.rmtree(alpha.data)
    alpha.start()
    g.join(alpha)
    wait_for(lambda: alpha.ask("select n from numbers order by n") == tuple((n,) for n in range(20)), WAIT, alpha.story)


def test_restored_backup(group):
    """An older state of the data is not taken for what this node had, though it bears the same mark."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    beta.want("down")
    beta.until("down", role="down")
    beta.close()
    g.leave(beta)
    alpha.until("waits for nobody", waits=[])
    writer.more()
    saved = beta.data + ".saved"
    subprocess.run(["cp", "-a", beta.data, saved], check=True)
    beta.start()
    g.join(beta)
    writer.more()
    beta.want("down")
    beta.until("down", role="down")
    beta.close()
    shutil.rmtree(beta.data)
    os.rename(saved, beta.data)
    beta.start()
    beta.want("follow")
    beta.until("stale, and at rest", role="follower", data="stale", text="read-only; waiting for a primary")
    reader = beta.connect("root", "")
    reader.cursor().execute("lock tables shop.numbers read")  # it confirms long before it has executed what it had
    g.leave(beta)
    beta.until("has heard that it is out")  # before that, it does not count again
    alpha.until("waits for nobody", waits=[])
    g.join(beta)
    reader.close()
    writer.check(beta)


def wants_certificate(node):
    """False: haven has started it again before that could be said."""
    from pymysql.err import OperationalError
    node.ask("stop slave")
    try:
        node.ask("change master to master_ssl = 1, master_ssl_verify_server_cert = 1")
    except OperationalError as error:
        if "running slave" not in str(error):
            raise
        return False
    return True


def test_a_certificate_is_wanted_that_the_owner_has_not(group):
    """As MariaDB 11.4 does by itself, also where the owner is of an older release."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    wait_for(lambda: wants_certificate(beta), WAIT, "haven leaves it alone between two statements")
    writer.more()
    writer.check(beta)


def test_written_by_hand(group):
    """A row that root wrote on the follower is named, kept aside, and gone from the data."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    beta.ask("insert into numbers values (-1)")
    beta.says("a client wrote directly to this replica")
    beta.says("taking a full copy")
    g.leave(beta)  # until then, writes wait for it
    alpha.until("waits for nobody", waits=[])
    writer.more()
    g.join(beta)
    writer.check(beta)
    assert beta.ask("select * from numbers where n = -1") == ()
    assert os.path.exists(beta.data + "/.haven/before/shop/numbers.ibd"), "what was there is kept"
    assert not any("failed to start" in text for text in beta.texts), "it was ended for the copy"


def test_existing_installation(group):
    """A server with data serves on until the group has an owner; one restart later the others get its data."""
    g = group("alpha", "beta")
    alpha, beta = g.nodes.values()
    config = g.place + "/my.cnf"
    with open(config, "w") as f:
        f.write(CONFIG + "socket = %s/haven.sock\nbind-address = 127.0.0.1\nport = %d\n" % (alpha.data, alpha.port))
    server = start_plainly(alpha, config)
    alpha.ask("create database shop")
    alpha.ask("create table shop.old (n int primary key) engine = innodb")
    alpha.ask("insert into shop.old values (1), (2)")
    alpha.ask("drop user mysql@localhost")  # as where the server was first made by an old release
    g.start()
    alpha.until("serves on", role="leader", data="found")
    beta.until("looked", data="none")
    assert server.poll() is None
    alpha.ask("insert into shop.old values (3)")
    g.give(alpha, "chosen")
    alpha.until("leads", role="leader", epoch=g.epoch)
    server.wait(WAIT)
    g.join(beta)
    alpha.open_to_tests()
    writer = Writer(g)
    writer.more()
    writer.check(beta)
    assert beta.ask("select n from shop.old") == ((1,), (2,), (3,))


def test_server_is_not_installed(group):
    g = group("alpha")
    alpha, = g.nodes.values()
    alpha.start(programs="/var/empty")
    alpha.says("mariadbd")
    alpha.until("has failed", role="failed")


def test_files_by_which_nobody_can_confirm(group):
    """A binary log within InnoDB, as MariaDB 12.3 offers it, is refused before anything is touched."""
    g = group("alpha")
    alpha, = g.nodes.values()
    with open(g.place + "/my.cnf", "w") as f:
        f.write(CONFIG + "loose_binlog_storage_engine = innodb\n")
    alpha.start()
    alpha.says("binlog_storage_engine = innodb")
    alpha.until("has failed", role="failed")
    assert not os.path.exists(alpha.data)


def test_files_that_leave_something_out(group):
    """Filters have no effect on either side, and the status says so. Other options still apply."""
    g = group("alpha", "beta")
    with open(g.place + "/my.cnf", "w") as f:
        f.write(CONFIG + "replicate_ignore_db = shop\nslave_skip_errors = all\nbinlog_format = STATEMENT\n"
                "binlog_ignore_db = elsewhere\nbinlog_ignore_db = shop\ninit_connect = 'set @a = \"#\\\\\\\\\",\\n@b = 1'\n")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    alpha.says("haven ignores binlog-ignore-db = shop")
    assert alpha.ask("select @@init_connect") == (('set @a = "#\\\\",\n@b = 1',),)
    writer.check(beta)
    assert beta.ask("select @@slave_skip_errors, @@binlog_format") == (("OFF", "ROW"),)


def test_events(group):
    """The server's own schedule runs where writes are taken; what people have disabled stays so."""
    g = group("alpha", "beta")
    with open(g.place + "/my.cnf", "w") as f:
        f.write(CONFIG + "event_scheduler = ON\n")
    alpha, beta = g.first("alpha")
    alpha.ask("create table shop.ticks (at timestamp(6) default now(6), who text) engine = innodb")
    for name, state in ("runs", "enable"), ("rests", "disable"):
        alpha.ask("create event shop.`%s now` on schedule every 1 second %s do insert into shop.ticks (who) values ('%s')"
                  % (name, state, name))

    def ticks(node):
        return node.ask("select count(*) from shop.ticks where who = 'runs'")[0][0]

    wait_for(lambda: ticks(alpha) > 2, WAIT, alpha.story)
    wait_for(lambda: beta.ask("select name, status from mysql.event order by name") ==
             (("rests now", "DISABLED"), ("runs now", "ENABLED")), WAIT, beta.story)
    g.move(beta)
    before = ticks(beta)
    wait_for(lambda: ticks(beta) > before + 2, WAIT, beta.story)
    g.join(alpha)
    assert alpha.ask("select count(*) from shop.ticks where who = 'rests'") == ((0,),)
    assert not any("copy" in event for event in alpha.events)


def test_key_is_renewed(group):
    """A follower whose connection breaks comes back by the new password."""
    g = group("alpha", "beta")
    alpha, beta = g.first("alpha")
    writer = Writer(g)
    writer.more()
    g.renew_key()
    for number, in alpha.ask("select id from information_schema.processlist where command like 'Binlog Dump%%'"):
        alpha.ask("kill %s", number)
    g.leave(beta)  # a confirmation that was under way is not given again
    writer.more()
    g.join(beta)
    writer.check(beta)

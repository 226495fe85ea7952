"""A database with a primary and two replicas."""
import re

import pytest

import databases
import databases_haven
from databases_hand import POSTGRESQL
from databases_haven import ENGINES, GROUP
from lab import wait_for
from lab.haven import CALM


class Database:
    """A started cluster of alpha (the primary), beta and gamma."""

    def __init__(self, request, lab, engine, settings, extra=""):
        if databases_haven.missing(engine):
            pytest.skip(databases_haven.missing(engine))
        self.lab, self.engine = lab, engine
        self.c = databases_haven.make_cluster(lab, engine, 3, timing=CALM, extra=extra)
        request.node.haven_clusters = [self.c]
        self.plain = self.c.text
        self.configure(settings)
        self.c.let_others_in()
        self.c.start(timeout=120)

    def configure(self, settings):
        self.c.reconfigure(self.plain.replace("main { data", "main { start-timeout = 1h  %s  data" % settings))

    def reload(self, settings):
        self.configure(settings)
        for node in self.c.running():
            node.haven("reload")

    def group(self, name):
        return next(g for g in wait_for(self.c[name].status, 30, "havend answers")["groups"] if g["name"] == GROUP)

    def copy(self, name):
        return next(copy for copy in self.group(name)["copies"] if copy["node"] == name)

    def wait_set(self, *names):
        """Until these nodes are the primary and the synchronous replicas."""
        self.c.wait_status(lambda s: [{copy["node"] for copy in g["copies"] if copy["counts"]} for g in s["groups"] if g["name"] == GROUP]
                           == [set(names)], "the synchronous set is %s" % (names,), timeout=120)
        self.c.wait_group(GROUP, names[0], timeout=120)

    def wait_text(self, name, text):
        wait_for(lambda: re.search(text, self.copy(name)["text"]), 120, lambda: "%s reports %r: %s" % (name, text, self.copy(name)), 0.2)

    def sql(self, name, text):
        client = [POSTGRESQL + "/psql", "-XAtq", "-h", "127.0.0.1", "-U", "postgres", "-c"] if self.engine == "postgresql" else [
            "mariadb", "--no-defaults", "-NB", "-u", "root", "-S", "/srv/data/haven.sock", "-D", "shop", "-e"]
        return self.c.machine(name).run(*client, text, check=False).stdout.strip()

    def insert(self, name, customer):
        self.sql(name, "insert into customers values ('%s')" % customer)

    def wait_customers(self, name, *customers):
        wait_for(lambda: self.sql(name, "select name from customers order by 1").split() == list(customers), 120,
                 lambda: "%s has %s: %s" % (name, customers, self.copy(name)), 0.2)

    def wait_received(self, name, primary):
        """Until the replica has received everything that the primary has now."""
        if self.engine == "postgresql":
            end = self.sql(primary, "select pg_current_wal_flush_lsn()")
            wait_for(lambda: self.sql(name, "select pg_last_wal_receive_lsn() >= '%s'" % end) == "t", 120, "the WAL is received", 0.2)
        elif self.engine == "mysql":
            query = ("select gtid_subset('%s', concat(@@gtid_executed, ',', received_transaction_set)) "
                     "from performance_schema.replication_connection_status" % self.sql(primary, "select @@gtid_executed"))
            wait_for(lambda: self.sql(name, query) == "1", 120, "the binary log is received", 0.2)
        else:
            end = self.sql(primary, "select @@gtid_binlog_pos")
            wait_for(lambda: end in self.sql(name, "show slave status").split("\t"), 120, "the binary log is received", 0.2)

    def signal_server(self, name, number):
        machine = self.c.machine(name)
        machine.kill(machine.pids(ENGINES[self.engine].program), number)

    def writer(self):
        return databases.Writer(self.lab.add_client(), self.engine, self.c.address, clients=3, interval=0.1, retry=0.2,
                                **ENGINES[self.engine].client)

    def assert_cannot_acknowledge(self, name, primary):
        if self.engine == "postgresql":
            assert self.sql(primary, "select sync_state from pg_stat_replication where application_name = 'haven-%s'" % name) == "async"
        else:
            assert self.sql(name, "select @@rpl_semi_sync_slave_enabled") == "0"

"""Configurations for databases under promotable OCF agents."""
import os

import pytest

from agents import PG_BIN
from ocf_agents import AGENTS

needs_paf = pytest.mark.skipif(not os.path.exists(AGENTS + "/pgsqlms"), reason="the package resource-agents-paf is not installed")
needs_mariadb = pytest.mark.skipif(not os.path.exists("/usr/sbin/mariadbd"), reason="MariaDB is not installed")
PGSQL = """group db {
    nodes = {alpha, beta}
    failback = manual
    ocf pg { agent = heartbeat:pgsql  promotable = yes  monitor-interval = 3s  pgctl = %s/pg_ctl  psql = /usr/bin/psql
        pgdata = /var/pg  pgport = 5433  socketdir = /run  logfile = /var/pg/log  tmpdir = /var/pg-notes  repuser = postgres
        rep_mode = sync  node_list = "alpha beta"  master_ip = 10.77.0.150 }
    address 10.77.0.150/24 { device = front }
}
""" % PG_BIN
PAF = """group db {
    nodes = {alpha, beta}
    failback = manual
    ocf pg { agent = heartbeat:pgsqlms  promotable = yes  monitor-interval = 3s  bindir = %s  pgdata = /var/pg  pghost = /run
        pgport = 5433 }
    address 10.77.0.150/24 { device = front }
}
""" % PG_BIN
MARIADB = """group db {
    nodes = {alpha, beta}
    failback = manual
    ocf my { agent = heartbeat:mariadb  promotable = yes  monitor-interval = 3s  binary = /usr/sbin/mariadbd
        client_binary = /usr/bin/mariadb  config = /var/my.cnf  datadir = /var/my  pid = /run/my/pid  socket = /run/my/socket
        log = /var/my/log  node_list = "alpha beta"  replication_user = copy  replication_passwd = copy  test_user = root }
    address 10.77.0.150/24 { device = front }
}
"""
# both begin with the same database, and know up to which transaction it is the same: the agent chooses by that
MY_CNF = "[mariadbd]\nserver-id=%s\nlog-bin=b\nbind-address=0.0.0.0\nskip-name-resolve=1\ninnodb_log_file_size=4M\n"
MADE = """chmod 711 {0}; install -d -o mysql -g mysql {0}/my; cd {0}/my; export TMPDIR={0}/my
mysql_install_db --defaults-file={0}/my.cnf --user=mysql --datadir={0}/my --auth-root-authentication-method=normal >/dev/null
mariadbd --defaults-file={0}/my.cnf --user=mysql --datadir={0}/my --skip-networking --socket={0}/my/s --pid-file={0}/my/p 2>{0}/my.log &
ask="mariadb -S {0}/my/s -u root -e"
for i in $(seq 300); do $ask "select 1" >/dev/null 2>&1 && break; sleep 0.1; done
$ask "grant all on *.* to copy@'%' identified by 'copy'; grant all on *.* to copy@localhost identified by 'copy'"
$ask "set global gtid_slave_pos=@@gtid_binlog_pos; shutdown"
wait"""

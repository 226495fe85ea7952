"""The MySQL programs that the tests run, and a database to begin with.

packaging/newer-servers installs each series in BUILD/newer/mysql-SERIES. HAVEN_MYSQL selects the series: 8.4 (the default) or 8.0."""
import os
import re
import tempfile
import zlib

from lab import sweep
from lab.tools import build, run

PROGRAMS = os.path.realpath(os.path.join(build(), "newer", "mysql-" + os.environ.get("HAVEN_MYSQL", "8.4"), "bin"))
SERVER = PROGRAMS + "/mysqld"
AS_USER = ["setpriv", "--reuid=mysql", "--regid=mysql", "--clear-groups"]
SMALL = {"innodb_buffer_pool_size": "32M", "innodb_redo_log_capacity": "8M", "performance_schema": 0, "mysqlx": 0, "skip-name-resolve": 1}
CONTENTS = """create database shop;
create table shop.customers (name varchar(20) primary key);
insert into shop.customers values ('first');
create user app@'%';
grant all on haven_rows.* to app@'%';
grant all on shop.* to app@'%';
"""


def version():
    return re.search(r"Ver (\S+)", run(SERVER, "--no-defaults", "--version")).group(1)


def option_file(options):
    return "[mysqld]\n" + "".join("%s = %s\n" % pair for pair in options.items())


def initialize(path, contents=CONTENTS):
    """Creates a database in which root and app have no password."""
    with open(path + ".sql", "w", encoding="ascii") as f:
        f.write(contents)
    os.chmod(path + ".sql", 0o644)
    run(*AS_USER, SERVER, "--no-defaults", "--initialize-insecure", "--datadir=" + path, "--init-file=" + path + ".sql",
        "--innodb-flush-method=nosync", *("--%s=%s" % pair for pair in SMALL.items()))


def template(contents=CONTENTS):
    """A data directory, which takes much longer to create than to copy. It is kept beside the programs for later runs."""
    path = os.path.join(PROGRAMS, "..", "template-%08x" % zlib.crc32(repr((contents, SMALL)).encode()))
    if not os.path.exists(path):
        with tempfile.TemporaryDirectory(prefix=sweep.prefix(0)) as place:
            os.chmod(place, 0o755)
            run("install", "-d", "-m", "700", "-o", "mysql", "-g", "mysql", place + "/data")
            initialize(place + "/data", contents)
            # Another run may be faster.
            run("sh", "-c", 'cp -a "$0" "$1.$$" && { mv -T "$1.$$" "$1" || rm -r "$1.$$"; }', place + "/data", path)
    return os.path.normpath(path)


def install_keys(machine, data):
    """Gives an empty data directory the certificates and keys, which a server would take seconds to generate."""
    machine.run("install", "-d", "-m", "700", "-o", "mysql", "-g", "mysql", data)
    machine.run("sh", "-c", 'cp -a "$0"/*.pem "$1"', template(), data)

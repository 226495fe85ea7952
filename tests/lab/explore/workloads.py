"""What a group runs: its files, its part of the configuration, and the requests of its client."""
import contextlib
import functools
import os
import shutil
import socket

import databases
import mysql_servers
from databases_hand import POSTGRESQL, missing
from lab.clock import await_readable, connect
from lab.server import UNITS, kept
from lab.tools import run

APP = os.path.join(os.path.dirname(os.path.abspath(__file__)), "app.py")
BACKEND_PORTS = (8000, 8001)
# The writing clients give up after these times, because they must outlast a power cut of all nodes. waiter.py has a client that does not.
TIMEOUT, DATABASE_TIMEOUT = 2, 5


def endpoint(address, port):
    return ("[%s]:%d" if ":" in address else "%s:%d") % (address, port)


class Workload:
    """`loss` is the time in seconds whose writes a failover may lose, or None if the workload stores nothing."""

    name = program = None
    port = 80
    loss = None
    is_replicated = needs_strong_quorum = needs_fencing = uses_backend = uses_dependency = holds_lock = is_database = can_break = False
    may_run_twice = is_volatile = keeps_connections = False
    hang_detection = None  # seconds, if haven notices a hang without a check
    start_time = 1
    disk_mib = 400
    wait_request = b"GET /wait HTTP/1.0\r\n\r\n"

    def __init__(self, site, address):
        self.site, self.address = site, address

    @staticmethod
    def missing():
        """Why this computer cannot run the workload, or None."""
        return None

    def install(self, server, is_first):
        """Prepares a server, which is running."""

    def boot(self, server):
        """Does what the distribution would do at each boot."""

    def resources(self):
        raise NotImplementedError

    def other_groups(self):
        return ""

    def check(self, settings):
        return 'check http { url = "http://%s/"  %s }' % (endpoint(self.address, self.port), settings)

    def pids(self, machine):
        return machine.pids(self.program)

    def has_current_replicas(self):
        """Asks the servers, not haven. Called on the client's network while the client is served; may raise OSError."""
        return True

    def request(self, line, timeout=TIMEOUT):
        response, part = b"", None
        with connect((self.address, self.port), timeout) as connection:
            connection.sendall((line + " HTTP/1.0\r\n\r\n").encode())
            while part != b"":
                await_readable(connection, timeout)
                part = connection.recv(1 << 16)
                response += part
        head, _, body = response.decode().partition("\r\n\r\n")
        if head.split()[1:2] != ["200"]:
            raise OSError(head.partition("\r\n")[0] or "no response")
        return body

    def write(self, number):
        """Returns if the write is acknowledged, and raises OSError otherwise."""
        self.request("PUT /%d" % number)

    @contextlib.contextmanager
    def begin_waiting(self):
        """Yields a socket on which the server sends nothing until it ends the connection."""
        with connect((self.address, self.port), TIMEOUT if self.site.lab.simulated else None) as connection:
            connection.sendall(self.wait_request)
            yield connection

    def read(self):
        return set(map(int, self.request("GET /all").split()))


class Process(Workload):
    name, kind, port, directories = "process", "plain", 7001, ""
    uses_dependency = can_break = True

    def __init__(self, site, address):
        super().__init__(site, address)
        self.path = "/usr/local/bin/app-" + self.name
        self.start_time = site.s["start-time"] + 1
        self.command = "%s %d %d %s %s %s" % (self.path, self.port, site.s["start-time"], site.shared, self.kind, self.directories)

    def install(self, server, is_first):
        os.makedirs(server.root + "/usr/local/bin", exist_ok=True)
        shutil.copy(APP, server.root + self.path)

    def resources(self):
        return 'process app { command = "%s"  ready-after = %ds  stop-timeout = 5s }' % (self.command.strip(), self.start_time)

    def pids(self, machine):
        return [pid for pid, (_, program, words) in machine.processes().items() if program.startswith("python") and self.path in words]

    def set_broken(self, server, is_broken):
        os.chmod(server.root + self.path, 0o644 if is_broken else 0o755)


class Warm(Process):
    """Its client leaves the last connection half open, so that a switchover has one to keep."""
    name, port, keeps_connections = "warm", 7006, True

    def resources(self):
        return "keep-connections = 10s\n    " + super().resources().replace("}", " warm = yes }")

    def write(self, number):
        super().write(number)
        if number % 25 == 1:
            self.idle = connect((self.address, self.port), TIMEOUT)
            self.idle.sendall(b"GET / HTTP/1.0\r\n\r\n")


class Everywhere(Warm):
    """The program runs on all nodes in a group of its own, and only the address moves."""
    name, port = "everywhere", 7007

    def other_groups(self):
        return "group instances {\n    nodes = {%s}\n    everywhere = yes\n    %s\n    %s\n}\n" % (
            ", ".join(self.site.names), Process.resources(self), self.local_check("") if self.site.s["check"] != "none" else "")

    def resources(self):
        return "keep-connections = 10s\n    with = instances"

    def local_check(self, settings):
        return 'check http { url = "http://127.0.0.1:%d/"  %s }' % (self.port, settings)

    def check(self, settings):
        return self.local_check(settings + "  everywhere = yes")


class Service(Process):
    """Keeps its data on a file server, and in memory."""
    name, kind, port, loss = "service", "cached", 7002, 0

    def install(self, server, is_first):
        super().install(server, is_first)
        server.add_unit(self.name + ".service", "[Service]\nType=notify\nTimeoutStopSec=5\nExecStart=%s\n" % self.command)

    def resources(self):
        return "service %s { }" % self.name


class LockingService(Service):
    name, kind, port, holds_lock = "locking", "locked", 7003, True


class Mirror(Process):
    name, kind, port, directories, loss = "mirror", "files", 7004, "/mnt/www", 5
    is_replicated = True

    def install(self, server, is_first):
        super().install(server, is_first)
        server.sh("mkdir %s" % self.directories + "; for d in %s; do echo page >$d/index.html; done" % self.directories * is_first)

    def resources(self):
        return "".join("mirror %s { }\n    " % directory for directory in self.directories.split()) + super().resources()

    def has_current_replicas(self):
        _, number = self.site.clients[self].acks[-10:][0]  # about two seconds old
        return all(os.path.exists(machine.path("%s/%d" % (self.directories.split()[0], number))) for machine in self.site.c.machines())


class TwoMirrors(Mirror):
    name, port, directories = "mirrors", 7005, "/mnt/uploads /mnt/themes"


class Nginx(Workload):
    name = program = "nginx"
    uses_backend = can_break = may_run_twice = True
    config = "/etc/nginx/nginx.conf"

    @classmethod
    def missing(cls):
        return None if os.path.exists("/usr/sbin/" + cls.program) else cls.program + " is not installed"

    def text(self):
        return ("pid /run/nginx.pid;\nevents { }\nhttp {\n access_log off;\n upstream app { %s }\n"
                " server { listen [::]:80 ipv6only=off; location / { proxy_pass http://app; proxy_connect_timeout 500ms; } }\n}\n" %
                " ".join("server %s max_fails=0;" % each for each in self.site.backends()))

    def install(self, server, is_first):
        self.set_broken(server, False)

    def set_broken(self, server, is_broken):
        server.write(self.config, self.text() + "typing error\n" * is_broken)

    def resources(self):
        return "service %s { }" % self.name


class Haproxy(Nginx):
    name = program = "haproxy"
    port, config = 8080, "/etc/haproxy/haproxy.cfg"

    def text(self):
        return ("global\n maxconn 100\n nbthread 1\ndefaults\n mode http\n timeout connect 500ms\n timeout client 5s\n timeout server 5s\n"
                "listen app\n bind :::8080 v4v6\n" + "".join(" server s%d %s check\n" % pair for pair in enumerate(self.site.backends())))

    def install(self, server, is_first):
        super().install(server, is_first)
        with open(os.path.join(UNITS, "haproxy.service"), encoding="utf-8") as f:  # the lab has no /dev/log
            server.write("units/haproxy.service", "".join(line for line in f if "/dev/log" not in line) + "[Service]\nTimeoutStopSec=5\n")


class Director(Workload):
    name, port, uses_backend = "director", 8090, True

    def boot(self, server):
        server.sh("sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1")

    def resources(self):
        return "director web {\n backend = nft\n masquerade = yes\n pool app { %s  check tcp { } }\n virtual %s { pool = app }\n}" % (
            " ".join('real "%s" { }' % each for each in self.site.backends()), '"%s"' % endpoint(self.address, self.port))

    def check(self, settings):
        return ""


class Database(Workload):
    is_replicated = needs_strong_quorum = is_database = True
    loss, hang_detection, start_time = 0, 20, 5
    user = client = None

    def __init__(self, site, address):
        super().__init__(site, address)
        self.engine, self.connection = databases.ENGINES[self.name](address, user=self.client), None

    @classmethod
    def missing(cls):
        return missing(cls.name)

    @classmethod
    @functools.lru_cache(maxsize=None)
    def template(cls):
        """An empty database, which takes longer to create than to copy."""
        path = os.path.join(kept(), cls.name)
        os.chmod(kept(), 0o755)
        run("install", "-d", "-m", "700", "-o", cls.user, "-g", cls.user, path)
        cls.create(path, ["setpriv", "--reuid", cls.user, "--regid", cls.user, "--clear-groups", "env", "-C", "/", "TMPDIR=" + path])
        return path

    def install(self, server, is_first):
        server.sh("install -d -o {0} -g {0} /mnt/{1}".format(self.user, self.name) +
                  "; cp -a %s /mnt/%s/data" % (self.template(), self.name) * is_first)

    def boot(self, server):
        server.sh("install -d -o {0} -g {0} /run/{1}".format(self.user, self.name))

    def resources(self):
        return "{0} main {{ data = /mnt/{0}/data  port = {1} }}".format(self.name, self.port)

    def check(self, settings):
        return "check tcp { address = %s  port = %d  %s }" % (self.address, self.port, settings)

    def call(self, function, *arguments, timeout=DATABASE_TIMEOUT):
        try:
            return databases.within(timeout, function, *arguments)
        except self.engine.errors as error:
            raise OSError(str(error).strip()) from error

    def write(self, number):
        connection, self.connection = self.connection, None
        if not connection or number % 25 == 0:
            socket.create_connection((self.address, self.port), TIMEOUT).close()
            connection = self.call(self.engine.connect)
            if not self.site.has_served(self):
                self.call(self.engine.prepare, connection)
        if not self.call(self.engine.insert, connection, number):
            raise OSError("the commit came with a warning")
        self.connection = connection

    @contextlib.contextmanager
    def begin_waiting(self):
        session = self.call(self.engine.connect)  # It is closed when it is freed.
        with socket.socket(fileno=os.dup(session.fileno() if self.name == "postgresql" else session._sock.fileno())) as connection:
            connection.setblocking(True)
            yield connection

    def query(self, statement):
        def ask():
            with contextlib.closing(self.engine.connect()) as session:
                cursor = session.cursor()
                cursor.execute(statement)
                return cursor.fetchall()
        return self.call(ask)

    def begin_transaction(self):
        """Returns a session with an uncommitted write, or None."""
        try:
            session = self.call(self.engine.connect)
            self.call(session.cursor().execute, self.engine.INSERT, (0,))
            return session
        except OSError:
            return None

    def read(self):
        return set(self.call(databases.fetch, self.engine, timeout=30))


class PostgreSQL(Database):
    name, program, user, port = "postgresql", "postgres", "postgres", 5432

    @staticmethod
    def create(path, as_user):
        run(*as_user, POSTGRESQL + "/initdb", "-A", "trust", "-k", "--no-sync", "--wal-segsize=1", path)
        for name, text in (("pg_hba.conf", "host all all all trust\n"),
                           ("postgresql.conf", "listen_addresses = '*'\nshared_buffers = 8MB\n"
                                               "unix_socket_directories = '/run/postgresql'\n")):
            with open(os.path.join(path, name), "a", encoding="ascii") as f:
                f.write(text)

    def has_current_replicas(self):
        replicas = self.query("select pid from pg_stat_replication where state = 'streaming' and sync_state in ('sync', 'quorum')")
        return len(replicas) == len(self.site.names) - 1


class MariaDB(Database):
    name, program, user, port, client = "mariadb", "mariadbd", "mysql", 3306, "app"
    OPTIONS = ["innodb_buffer_pool_size=16M", "innodb_log_file_size=8M", "performance_schema=0", "skip-name-resolve=1"]

    @classmethod
    def create(cls, path, as_user):
        options = ["--no-defaults", "--datadir=" + path, *("--" + option for option in cls.OPTIONS)]
        run(*as_user, "mariadb-install-db", *options, "--skip-test-db", "--auth-root-authentication-method=normal", "--force")
        run(*as_user, "/usr/sbin/mariadbd", *options, "--bootstrap",
            input="use mysql;\nflush privileges;\ncreate user app@'%' identified by '';\ngrant all on haven_rows.* to app@'%';\n")

    def install(self, server, is_first):
        super().install(server, is_first)
        server.sh("rm -f /etc/mysql/my.cnf")
        server.write("/etc/mysql/my.cnf", "\n".join(["[mariadbd]", "socket=/run/mariadb/socket", "tmpdir=/run/mariadb", *self.OPTIONS, ""]))

    def has_current_replicas(self):
        """Commits succeed although they wait for a replica."""
        status = dict(self.query("show global status like 'Rpl_semi_sync_%_status'"))
        return "ON" in (status.get("Rpl_semi_sync_master_status"), status.get("Rpl_semi_sync_source_status"))


class MySQL(MariaDB):
    name, program = "mysql", "mysqld"
    start_time, disk_mib = 15, 700  # A full copy needs room beside the old data.

    @classmethod
    def template(cls):
        return mysql_servers.template()

    def install(self, server, is_first):
        Database.install(self, server, is_first)
        if not is_first:
            mysql_servers.install_keys(server.machine, "/mnt/mysql/data")
        server.sh("rm -f /etc/mysql/my.cnf")
        server.write("/etc/mysql/my.cnf", mysql_servers.option_file({**mysql_servers.SMALL, "tmpdir": "/run/mysql"}))

    def resources(self):
        return "mysql main { data = /mnt/mysql/data  port = %d  programs = %s }" % (self.port, mysql_servers.PROGRAMS)


class Redis(Workload):
    name, program, port, loss = "redis", "redis-check-rdb", 6379, 5  # redis-server is a link to that program
    is_replicated = needs_strong_quorum = needs_fencing = is_volatile = True
    hang_detection, start_time = 90, 10
    wait_request = b"SUBSCRIBE nothing\r\n"

    @staticmethod
    def missing():
        has_both = shutil.which("redis-server") and os.path.exists("/usr/lib/ocf/resource.d/heartbeat/redis")
        return None if has_both else "Redis or its resource agent is not installed"

    def install(self, server, is_first):
        server.sh("install -d -o redis -g redis /mnt/redis; rm -f /etc/resolv.conf")
        server.write("/var/redis.conf", "protected-mode no\ndir /mnt/redis\nrepl-diskless-sync-delay 0\n")

    def resources(self):
        return "ocf redis { agent = heartbeat:redis  promotable = yes  config = /var/redis.conf }"

    check = Database.check

    def command(self, line):
        with socket.create_connection((self.address, self.port), TIMEOUT) as connection:
            connection.sendall((line + "\r\nQUIT\r\n").encode())
            lines = connection.makefile("rb").read().decode().splitlines()
        if len(lines) < 2 or lines[0].startswith("-"):
            raise OSError(" ".join(lines) or "no response")
        return lines

    def write(self, number):
        self.command("SET %d 1" % number)

    def read(self):
        return {int(line) for line in self.command("KEYS *") if line.isdigit()}

    def has_current_replicas(self):
        return sum("state=online" in line for line in self.command("INFO replication")) == len(self.site.names) - 1


WORKLOADS = {kind.name: kind for kind in
             (Process, Warm, Everywhere, Service, LockingService, Mirror, TwoMirrors, Nginx, Haproxy, Director, PostgreSQL, MariaDB, MySQL,
              Redis)}

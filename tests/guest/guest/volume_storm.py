"""The storm of drbd_storm.py upon a volume that Redis, SQLite, Postfix and an unmanaged PostgreSQL share. All four have data before
the volume exists, and each has a client that records its acknowledged writes."""
import contextlib
import glob
import os
import shutil
import smtplib
import socket
import struct
import threading

from lab import now, wait_for
from lab.rtnl import socket_in
from lab.tools import run

from . import disk_faults
from .drbd_storm import GROUP, DrbdStorm
from .rows import Rows, database
from .volume_pair import DATA, VolumePair, group_text

POSTGRESQL = max(glob.glob("/usr/lib/postgresql/*/bin"), default=None)
PATHS = ["%s/%s" % (DATA, name) for name in ("redis", "sqlite", "postfix", "postgresql")]
VOLUME = "volume files { paths = {%s}  size = 128M }" % ", ".join(PATHS)
POSTFIX_ID = 777
BALLAST = PATHS[1] + "/ballast"  # No server uses this file, so damage to it on the primary harms nothing else.
SQLITE_SERVER = """import socketserver, sqlite3, sys
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        db = sqlite3.connect(sys.argv[1], isolation_level=None)
        db.executescript("PRAGMA journal_mode = WAL; CREATE TABLE IF NOT EXISTS rows (n)")
        for line in self.rfile:
            self.wfile.write(" ".join(["ok", *(str(row[0]) for row in db.execute(line.decode()))]).encode() + b"\\n")
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever()
"""
# The mail stays in the queue, on hold.
POSTFIX_FILES = {"main.cf": """compatibility_level = 3.6
queue_directory = %s/postfix
myhostname = mail.example.org
mynetworks = 0.0.0.0/0
inet_protocols = ipv4
alias_maps =
local_recipient_maps =
smtpd_peername_lookup = no
smtpd_sender_restrictions = check_client_access static:HOLD
message_size_limit = 100000
in_flow_delay = 0
service_throttle_time = 2s
""" % DATA, "master.cf": """smtp inet n - n - - smtpd
cleanup unix n - n - 0 cleanup
rewrite unix - - n - - trivial-rewrite
""", "dynamicmaps.cf": ""}
INSTALL_POSTFIX = """sed -i '/^post\\(fix\\|drop\\):/d' /etc/passwd /etc/group
echo postfix:x:{id}:{id}::/:/bin/false >>/etc/passwd; printf 'postfix:x:{id}:\\npostdrop:x:1{id}:\\n' >>/etc/group
mkdir -p /usr/lib/postfix /etc/postfix /var/lib/postfix; chown postfix /var/lib/postfix
mount --bind {root}/usr/lib/postfix /usr/lib/postfix; mount --bind {root}/etc/postfix /etc/postfix"""


class Client:
    """Writes numbers until stop(). A subclass has PORT, and `session`, which returns a function that writes one."""

    def __init__(self, storm, machine):
        self.storm, self.machine, self.acks, self.ended = storm, machine, [], threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()
        machine.lab.stopping.append(self.stop)

    @contextlib.contextmanager
    def connect(self):
        with socket_in(self.machine.netns_path, socket.AF_INET, socket.SOCK_STREAM) as s:
            s.settimeout(10)
            s.connect((self.storm.address, self.PORT))
            yield s

    def run(self):
        number = 0
        while not self.ended.wait(0.5):
            with contextlib.suppress(OSError), self.connect() as s:
                write = self.session(s)
                while not self.ended.wait(0.4):
                    number += 1
                    write(number)
                    self.acks.append(number)

    def stop(self):
        self.ended.set()
        self.thread.join()

    def wait_more(self):
        count = len(self.acks)
        self.storm.cluster.wait(lambda: len(self.acks) > count, type(self).__name__ + " acknowledges a write", 2 * self.storm.bound)

    def check(self):
        def read():
            with contextlib.suppress(OSError):
                return [{int(number) for number in self.read()}]
            return None

        acks = set(self.acks)
        lost = acks - self.storm.cluster.wait(read, type(self).__name__ + " can be read")[0]
        assert not lost, "%s has lost %d of %d acknowledged writes" % (type(self).__name__, len(lost), len(acks))


class SqlClient(Client):
    def session(self, s):
        query = self.open(s)
        return lambda number: query("INSERT INTO rows VALUES (%d)" % number)

    def read(self):
        with self.connect() as s:
            return self.open(s)("SELECT n FROM rows")


class SQLite(SqlClient):
    PORT = 7000

    @staticmethod
    def open(s):
        def query(text):
            s.sendall(text.encode() + b"\n")
            with s.makefile("rb") as answers:
                line = answers.readline()
            if not line.endswith(b"\n"):
                raise OSError("no answer")
            return line.split()[1:]
        return query


class PostgreSQL(SqlClient):
    """Speaks the protocol itself, because the socket belongs to another network namespace."""
    PORT = 5432

    @staticmethod
    def open(s):
        answers = s.makefile("rb")

        def exchange(kind, body):
            s.sendall(kind + struct.pack("!I", len(body) + 4) + body)
            rows = []
            while len(head := answers.read(5)) == 5 and head[:1] != b"E":
                content = answers.read(int.from_bytes(head[1:], "big") - 4)
                if head[:1] == b"Z":
                    return rows
                rows += [content[6:]] if head[:1] == b"D" else []
            raise OSError("the request has failed")

        exchange(b"", b"\0\3\0\0user\0postgres\0\0")
        exchange(b"Q", b"CREATE TABLE IF NOT EXISTS rows (n int)\0")
        return lambda text: exchange(b"Q", text.encode() + b"\0")


class Postfix(Client):
    PORT = 25

    @staticmethod
    def session(s):
        smtp = smtplib.SMTP(local_hostname="client")
        smtp.sock = s
        smtp.getreply()
        return lambda number: smtp.sendmail("a@example.org", "b@example.net", "Subject: row-%d.\r\n\r\n" % number)

    def read(self):
        """Postfix makes a queue file executable when it is complete."""
        cluster = self.storm.cluster
        done = cluster.machine(cluster.owner(GROUP) or "alpha").run(
            "find %s/postfix/hold -type f -perm -100 -exec grep -ahoP 'row-\\K[0-9]+' {} +" % DATA, timeout=180, check=False)
        if done.returncode != 0:
            raise OSError(done.stderr)
        return done.stdout.split()


def unpack_postfix(root):
    """The package is not installed, because it would become the mail server of this machine."""
    os.makedirs(root)
    run("sh", "-c", 'cd "$0" && apt-get download postfix && dpkg -x postfix_*.deb .', root)
    for name, text in POSTFIX_FILES.items():
        with open("%s/etc/postfix/%s" % (root, name), "w", encoding="ascii") as f:
            f.write(text)


def create_data(directory):
    for name in ("redis", "sqlite", "postgresql", "postfix/pid"):
        os.makedirs(os.path.join(directory, name))
    for name in ("incoming", "hold", "private", "public"):
        run("install", "-d", "-o", str(POSTFIX_ID), os.path.join(directory, "postfix", name))
    with open(directory + "/sqlite/server.py", "w", encoding="ascii") as f:
        f.write(SQLITE_SERVER)
    with open(directory + "/sqlite/ballast", "w", encoding="ascii") as f:
        f.write("intact\n" * 1000)
    shutil.chown(directory + "/postgresql", "postgres", "postgres")
    run("runuser", "-u", "postgres", "--", POSTGRESQL + "/initdb", "--no-sync", "--no-locale", "--wal-segsize=1", directory + "/postgresql")
    with open(directory + "/postgresql/pg_hba.conf", "w", encoding="ascii") as f:
        f.write("host all all all trust\n")


class VolumeStorm(DrbdStorm):
    FILLED = PATHS[1]
    EACH = 5

    def is_active(self, node):
        """Waits for two good copies first, because a pair cannot survive the loss of its only one."""
        self.wait_well()
        return self.cluster.owner(GROUP) == node.name

    def peer(self, node):
        return next(n for n in self.cluster.nodes.values() if n is not node)

    def disk_reverted(self, node):
        self.is_active(node)
        disk_faults.take_snapshot(node.machine)
        self.writer.wait_more(self.story, count=15)
        power_on = self.power_cut(node)
        disk_faults.revert(node.machine)
        return power_on

    def disk_slow(self, node):
        is_active = self.is_active(node)
        disk_faults.delay_writes(node.machine, 250)
        if not is_active:
            self.cluster.wait(lambda: "replica-slow" in self.peer(node).haven("health", "--json", check=False).stdout, "health names it")
        return lambda: disk_faults.delay_writes(node.machine, 0)

    def own_disk_full(self, node):
        """The node must serve with it."""
        self.is_active(node)
        disk_faults.fill(node.machine)
        power_on = self.power_cut(self.peer(node))
        self.wait_writes()
        return lambda: (disk_faults.unfill(node.machine), power_on())

    def disk_damaged(self, node):
        """The operator does what haven-volume(8) says."""
        is_active = self.is_active(node)
        disk_faults.overwrite_block(node.machine, disk_faults.find_block((node if is_active else self.peer(node)).machine, BALLAST))
        assert "KiB differ" in node.haven("volume", "verify", GROUP, check=False, timeout=900).stderr, self.story()
        if is_active:
            self.cluster.order("standby", node.name, "--force", "--wait")
        node.haven("volume", "rebuild", GROUP, node.name, timeout=600)
        if is_active:
            self.cluster.order("online", node.name)

    def backing_file_deleted(self, node):
        self.is_active(node)
        node.machine.run("rm %s/volume.img" % disk_faults.STORE)
        self.cluster.wait_command(node.name, "test -e %s/volume.img" % disk_faults.STORE)

    DISK_KINDS = [disk_reverted, disk_slow, own_disk_full, disk_damaged, backing_file_deleted]
    KINDS = [DrbdStorm.power_cut, DrbdStorm.power_cut, DrbdStorm.follower_cut, DrbdStorm.all_power_cut, DrbdStorm.nodes_apart,
             DrbdStorm.alone, DrbdStorm.copy_link_cut, DrbdStorm.all_killed, DrbdStorm.core_killed, DrbdStorm.left, DrbdStorm.moved,
             DrbdStorm.disk_full, *DISK_KINDS]
    LASTS = [1.0, 4.0, 10.0]
    storage, clients = VOLUME, ()

    def make_cluster(self, make):
        postfix, content = (os.path.join(self.lab.directory, name) for name in ("postfix", "content"))
        os.chmod(self.lab.directory, 0o755)
        unpack_postfix(postfix)
        create_data(os.path.join(content, os.path.basename(DATA)))
        group = group_text(
            GROUP, 'restart = "20 in 1m"  forgive = 10s', self.storage,
            'process redis { command = "%s" }' % database(PATHS[0]),
            'process sqlite { command = "/usr/bin/python3 -S %s/server.py %s/rows.db" }' % (PATHS[1], PATHS[1]),
            'process postfix { command = "/usr/lib/postfix/sbin/master -d" }',
            'process postgresql { command = "%s/postgres -D %s -h 0.0.0.0 -k /tmp -B 8MB"  user = postgres  stop-signal = INT }' % (
                POSTGRESQL, PATHS[3]),
            "address %s/24 { device = front }" % self.address)
        return VolumePair(self.lab, [group], lambda guest: guest.run(INSTALL_POSTFIX.format(id=POSTFIX_ID, root=postfix)),
                          mapped=True, memory=320, content=content)

    def start(self):
        self.cluster.start(timeout=300)
        machine = self.lab.add_client()
        self.writer = Rows(machine, self.address, pause=0.2)
        self.clients = [kind(self, machine) for kind in (SQLite, Postfix, PostgreSQL)]
        self.wait_well()
        self.wait_writes()

    def wait_well(self):
        """Frequent queries would take much of a guest's processor from the four servers."""
        wait_for(self.well, 3 * self.bound, lambda: "both copies are synchronous\n" + self.story(), 2)

    def wait_writes(self):
        begun = now()
        wait_for(lambda: self.served(begun), self.bound, self.story, 0.5)
        for client in self.clients:
            client.wait_more()

    def inject(self, kind, node, lasts, judged):
        super().inject(kind, node, lasts, judged)
        self.wait_writes()

    def check(self):
        for client in self.clients:
            client.check()
        self.cluster.wait(lambda: any(n.machine.run("test $(grep -cx intact %s) = 1000" % BALLAST, check=False).returncode == 0
                                      for n in self.cluster.running()), "the active node has the intact file")
        return super().check() + sum(len(client.acks) for client in self.clients)

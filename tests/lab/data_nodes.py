"""Nodes with a haven-data and a database server each, without a cluster: a test plays the core, over the program's own
protocol, and gives the epochs and sets by the rules of copies.

    g = Group(PostgreSQL, ["alpha", "beta"])    # subclasses of Node
    alpha, beta = g.first("alpha")              # an empty database, copied and waited for
    writer = Writer(g); writer.more(); ...; writer.check()
    g.end()"""
import json
import os
import pwd
import socket
import subprocess
import tempfile
import threading
import time

from lab import sweep, wait_for
from lab.tools import run

PROGRAM = os.path.join(os.environ.get("HAVEN_BUILD", "build"), "bin/haven-data")
SECRET = "a secret: with 'quotes' and \\ that is long"
WAIT = 60  # seconds for anything that is not timed


HELD = []  # sockets that listen to nobody


def free_ports(count):
    """For servers that come and go: whoever asks the kernel for a port meanwhile, as other tests do, gets another one."""
    made = []
    for _ in range(count):
        s = socket.socket()
        s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # as the servers have it: they listen there all the same
        s.bind(("127.0.0.1", 0))
        made.append(s)
    HELD.extend(made)
    return [s.getsockname()[1] for s in made]


class Node:
    """One haven-data and its server. What differs between engines is a subclass's."""
    engine, user = None, None  # the program's argument; whom the server runs as
    words = {}  # more settings

    def __init__(self, group, name, port):
        self.group, self.name, self.port = group, name, port
        self.data = os.path.join(group.place, name)
        self.memory = os.path.join(group.place, "state", name, "memory")
        self.process, self.talk, self.reader = None, None, None
        self.seen, self.events, self.order, self.wanted = {}, [], 0, None

    def start(self, **more):
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        log = open(os.path.join(self.group.place, self.name + ".haven"), "a")

        def give():
            os.dup2(theirs.fileno(), 3)  # inheritable: it is another number
            os.closerange(4, 1024)  # a server outlives us, and keeps nothing of ours

        if theirs.fileno() == 3:
            os.set_inheritable(3, True)
        self.process = subprocess.Popen([*self.group.inside, PROGRAM, self.engine], preexec_fn=give, close_fds=False, stderr=log,
                                        stdin=subprocess.DEVNULL, start_new_session=True)
        theirs.close()
        log.close()
        self.seen = {}
        self.talk = ours
        self.reader = threading.Thread(target=self.read, args=(ours,), daemon=True)
        self.reader.start()
        nodes = [{"name": n.name, "address": "127.0.0.1", "port": n.port} for n in self.group.nodes.values()]
        settings = {"cluster": "lab", "group": "shop-db", "resource": "main", "self": self.name,
                    "data": self.data, "port": self.port,
                    "user": self.user, "memory": self.memory, "secret": SECRET, "stop_timeout": 60, "nodes": nodes}
        ours.send(json.dumps({"settings": {**settings, **self.words, **more}}).encode())
        return self

    def read(self, talk):
        while True:
            try:
                text = talk.recv(65536)
            except OSError:
                return
            if not text:
                return
            message = json.loads(text)
            if "event" in message:
                self.events.append(message["event"])
            elif talk is self.talk:
                self.seen = {**message, "at": time.monotonic()}

    def want(self, what, **more):
        self.order += 1
        self.wanted = {"want": what, "epoch": self.group.epoch, "owner": None, "wait": [], "set": self.group.set,
                       "serial": self.group.serial, "committed": True, "mark": self.name in self.group.set, "begin": "kept",
                       "order": self.order, "document": "%08x" % (self.group.number * 1000 + self.group.serial), **more}
        self.talk.send(json.dumps(self.wanted).encode())

    def until(self, what, timeout=WAIT, **values):
        """Waits until it says that of itself, having obeyed what was wanted last."""
        def so():
            seen = self.seen
            return seen.get("order", 0) >= self.order and all(seen.get(k) == v for k, v in values.items()) and seen
        return wait_for(so, timeout, lambda: "%s: %s\n%s" % (self.name, what, self.story()), pause=0.005)

    def let_go(self):
        """Its server ends as an owner's; who looks late finds that it runs already, as a follower's."""
        self.want("follow")
        wait_for(lambda: self.seen.get("order", 0) >= self.order and self.seen["role"] in ("follower", "down"), WAIT, self.story,
                 pause=0.005)

    def story(self):
        log = ""
        for path in (os.path.join(self.group.place, self.name + ".haven"), self.log()):
            if os.path.exists(path):
                with open(path, errors="replace") as f:
                    log += f.read()[-3000:]
        return "%s\n%s\n%s" % (self.seen, self.events, log)

    def log(self):
        """The path of the server's log."""
        raise NotImplementedError

    def server(self):
        """The process number of the server; None: it does not run."""
        raise NotImplementedError

    def connect(self, **more):
        """A connection of a client, which waits like everybody's, with autocommit."""
        raise NotImplementedError

    def ask(self, sql, *values):
        """The rows, by a session that waits for no other node."""
        raise NotImplementedError

    def open_to_tests(self):
        """Lets connect() in, after the first start."""

    def close(self):
        """haven-data ends, the server goes on."""
        if self.talk is not None:
            self.talk.shutdown(socket.SHUT_RDWR)
            self.talk.close()
            self.process.wait(WAIT)
            self.talk = None

    def kill(self):
        """The machine is gone, as far as that can be had: haven-data, and each process of the server, at once."""
        self.process.kill()
        self.process.wait()
        self.talk.close()
        self.talk = None
        self.kill_server()

    def processes(self):
        """Everything that runs on the data directory."""
        return sweep.within(self.data)

    def kill_server(self):
        sweep.end_within(self.data)


class Group:
    """Nodes with copies, and what a document would say of them."""
    kept = None  # of each engine a pair that has served before, and was off: made once, for all tests

    def __init__(self, kind, names):
        """`kind` is the class of its nodes."""
        self.kind = kind
        sweep.leftovers()
        self.place = tempfile.mkdtemp(prefix=sweep.prefix(0))
        sweep.in_memory(self.place)
        os.chmod(self.place, 0o755)
        user = pwd.getpwnam(kind.user)
        os.chown(self.place, user.pw_uid, user.pw_gid)
        os.mkdir(os.path.join(self.place, "state"), 0o711)
        self.inside = self.make_inside(user)
        self.nodes = {}
        for name, port in zip(names, free_ports(len(names))):
            self.nodes[name] = kind(self, name, port)
        self.set, self.serial, self.number, self.owner = [], 0, 0, None

    def make_inside(self, user):
        """What a server's command begins with. A PostgreSQL that is killed leaves shared memory of both kinds and its socket in
        Debian's place: all three are the group's own."""
        sockets, ipc = [os.path.join(self.place, name) for name in ("sockets", "ipc")]
        os.mkdir(sockets)
        os.chown(sockets, user.pw_uid, user.pw_gid)
        with open(ipc, "w", encoding="ascii"):
            pass
        if user.pw_name == "postgres" and not os.path.isdir("/run/postgresql"):  # systemd creates it at boot, if there is a systemd
            run("install", "-d", "-m", "2775", "-o", "postgres", "-g", "postgres", "/run/postgresql")
        run("unshare", "--ipc=" + ipc, "true")
        return ["nsenter", "--ipc=" + ipc, "unshare", "--mount", "--propagation", "slave", "sh", "-c", "mount -t tmpfs lab /dev/shm && "
                '{ [ ! -d /run/postgresql ] || mount --bind "$0" /run/postgresql; } && exec "$@"', sockets]

    @property
    def epoch(self):
        return "1.%d" % self.number if self.number else None

    def start(self):
        for n in self.nodes.values():
            n.start()
            n.want("follow")
        return list(self.nodes.values())

    def decide(self, members):
        self.set, self.serial = sorted(members), self.serial + 1

    def give(self, node, begin="kept"):
        """A new epoch for it; the silent former owner leaves the set."""
        self.number += 1
        self.decide([n for n in self.set if n != self.owner] if begin == "kept" and self.owner != node.name else
                    self.set if begin == "kept" else [node.name])
        self.owner = node.name
        self.tell(begin)
        return node

    def tell(self, begin="kept", joining=()):
        for n in self.nodes.values():
            if n.talk is None:
                continue
            if n.name == self.owner:
                others = [m for m in self.set if m != n.name]
                n.want("lead", owner=n.name, wait=others + list(joining), may_join=list(joining), begin=begin)
            else:
                n.want("follow", owner=self.owner)

    def join(self, node):
        """K1: the owner's server waits for it, it has everything, then it is in the set."""
        owner = self.nodes[self.owner]
        self.tell(joining=[node.name])
        wait_for(lambda: node.name in owner.seen.get("complete", []) and node.name in owner.seen["waits"], WAIT,
                 lambda: "%s is complete\n%s\n%s" % (node.name, owner.story(), node.story()))
        self.decide(self.set + [node.name])
        self.tell()
        node.until("marked", role="follower", data="marked")

    def leave(self, node):
        """K2."""
        self.decide([n for n in self.set if n != node.name])
        self.tell()

    def keep(self):
        """Ends the servers; their data is what other groups may begin with."""
        for node in self.nodes.values():
            node.want("down")
            node.until("down", role="down")
            node.close()
        type(self).kept = self

    def renew_key(self):
        """Every node has another password from now on; nothing else changes."""
        owner = self.nodes[self.owner]
        for node in self.nodes.values():
            node.close()
            node.start(secret="another: 'one \\")
        self.tell()
        others = [name for name in self.set if name != self.owner]
        owner.until("leads", role="leader", epoch=self.epoch, waits=others, complete=others)

    def first(self, name):
        """The first start, with everybody joined."""
        nodes = self.start()
        owner = self.nodes[name]
        for n in nodes:
            n.until("looked", data="none")
        self.give(owner, "empty")
        owner.until("leads", role="leader", epoch=self.epoch)
        owner.open_to_tests()
        for n in nodes:
            if n is not owner:
                self.join(n)
        return nodes

    def end(self):
        for n in self.nodes.values():
            if n.talk is not None:
                n.process.kill()
                n.process.wait()
                n.talk.close()
            n.kill_server()
        sweep.directory_remove(self.place)


def first_pair(group, kind):
    """A fixture: two such nodes from the very beginning, still running."""
    def new():
        g = group(kind, ("alpha", "beta"))
        try:
            Group.first(g, "alpha")
            yield g
        finally:
            g.end()
    return new


def groups(request, new):
    """A fixture: makes groups of named nodes that begin with that pair's data."""
    made = []

    def make(*names):
        if new.kept is not new:
            new.keep()
        made.append(type(new)(new.kind, names))
        return made[-1]

    yield make
    for g in made:
        if getattr(request.node, "failed_in_call", False):
            for n in g.nodes.values():
                print("----", n.name, n.story())
        g.end()


class Writer:
    """Writes numbers into the owner's table, whoever that is, and remembers which were acknowledged."""

    def __init__(self, group):
        owner = group.nodes[group.owner]
        owner.ask("create table if not exists numbers (n bigint)")
        [(last,)] = owner.ask("select coalesce(max(n), 0) from numbers")  # of the writer before
        self.group, self.acknowledged, self.number, self.ends = group, [], last, False
        self.paused = threading.Lock()  # while a test holds it, no row is on its way
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def run(self):
        connection = None
        while not self.ends:
            try:
                if connection is None:
                    connection = self.group.nodes[self.group.owner].connect()
                with self.paused:
                    self.number += 1
                    if self.group.kind.insert(connection, self.number):
                        self.acknowledged.append(self.number)
                time.sleep(0.002)  # a disk would take it; a follower that takes in one row after the other has to keep up
            except Exception:
                connection = None
                time.sleep(0.01)

    def more(self, count=50):
        """Goes on until so many more were acknowledged."""
        enough = len(self.acknowledged) + count
        wait_for(lambda: len(self.acknowledged) >= enough, WAIT,
                 lambda: "%d rows of %d\n%s" % (len(self.acknowledged), enough, self.group.nodes[self.group.owner].story()))

    def check(self):
        self.ends = True
        self.thread.join(WAIT)
        there = [row[0] for row in self.group.nodes[self.group.owner].ask("select n from numbers")]
        assert sorted(set(self.acknowledged) - set(there)) == []
        assert len(there) == len(set(there)), "some are there twice"

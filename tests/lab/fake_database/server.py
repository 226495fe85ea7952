"""server.py DIRECTORY NODE: a replicated database that stores numbers in DIRECTORY/log. NODE is the index of this node.

It starts as a replica without a primary. Clients and replicas use UDP, because TCP retransmits in real time. The engine sends one of
these commands to DIRECTORY/socket, and gets the numbers of Server.status():

    status
    lead EPOCH WAIT MAY_JOIN STRICT    accepts writes; the masks are those of struct data_desired_state
    follow [ADDRESS]                   refuses writes, and replicates from that primary
    erase                              discards the log

A test can create these files in DIRECTORY:

    broken     the server exits at its start
    paused     a replica receives changes, but does not apply them
    careless   a primary acknowledges writes without waiting for its replicas"""
import contextlib
import os
import select
import socket
import sys
import time

CLIENT_PORT, REPLICATION_PORT = 5432, 5433
REPORT_INTERVAL = 0.25
ANSWER_TIMEOUT = 1
BATCH = 50  # entries in one packet


def members(mask):
    return {node for node in range(64) if int(mask) >> node & 1}


def to_mask(nodes):
    return sum(1 << node for node in nodes)


def bound(port):
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    s.bind(("", port))
    return s


def send(s, address, *words):
    with contextlib.suppress(OSError):
        s.sendto(" ".join(map(str, words)).encode(), address)


class Server:
    """An entry of the log is EPOCH:NUMBER. Two logs that have the same entry at a position are equal up to there."""

    def __init__(self, node):
        self.node, self.file = node, open("log", "r+", encoding="ascii")
        self.log = [line.strip() for line in self.file]
        self.applied = len(self.log)
        self.clients, self.peers = bound(CLIENT_PORT), bound(REPLICATION_PORT)
        self.become_replica(None)

    def become_replica(self, primary):
        self.epoch, self.primary, self.heard_at, self.has_diverged = None, primary, -ANSWER_TIMEOUT, False
        self.replicas = {}  # node -> (address, confirmed position, time)
        self.waits, self.joining = {}, set()  # node -> the position from which it has been awaited
        self.waiting = []  # (position, client, number)

    def append(self, entries):
        self.file.write("".join(entry + "\n" for entry in entries))
        self.file.flush()
        os.fsync(self.file.fileno())
        self.log += entries

    def entry_before(self, position):
        return self.log[position - 1] if 0 < position <= len(self.log) else "-"

    def confirmed(self, node):
        return self.replicas[node][1] if node in self.replicas else -1

    def status(self):
        recent = time.monotonic() - ANSWER_TIMEOUT
        self.applied = self.applied if os.path.exists("paused") and not self.epoch else len(self.log)
        return [bool(self.epoch), len(self.log), self.applied, to_mask(self.waits),
                to_mask(node for node, start in self.waits.items() if self.confirmed(node) >= start),
                to_mask(node for node, (_, _, at) in self.replicas.items() if at > recent), self.heard_at > recent, self.has_diverged]

    def command(self, verb, *words):
        if verb == "lead":
            self.lead(words[0], members(words[1]), members(words[2]), words[3] == "1")
        elif verb == "follow" and (self.epoch or (words or [None])[0] != self.primary):
            self.become_replica((words or [None])[0])
            self.report()
        elif verb == "erase":
            self.file.seek(0)
            self.file.truncate()
            self.log, self.applied, self.has_diverged = [], 0, False
            self.append([])

    # the primary

    def lead(self, epoch, wait, may_join, is_strict):
        self.epoch, self.primary, self.is_strict = epoch, None, is_strict
        starts = {node: start for node, start in self.waits.items() if node not in may_join - self.joining}
        self.waits = {node: starts.get(node, len(self.log)) for node in wait
                      if node not in may_join or node in self.waits or self.confirmed(node) >= max(0, len(self.log) - BATCH)}
        self.joining = may_join
        self.acknowledge()

    def acknowledge(self):
        safe = min(map(self.confirmed, self.waits), default=0 if self.is_strict else len(self.log))
        while self.waiting and (self.waiting[0][0] <= safe or os.path.exists("careless")):
            _, client, number = self.waiting.pop(0)
            send(self.clients, client, number, socket.gethostname())

    def send_changes(self, node):
        address, position, _ = self.replicas[node]
        send(self.peers, address, "changes", position, *self.log[position:position + BATCH])

    def on_write(self):
        number, client = self.clients.recvfrom(100)
        if self.epoch:
            self.append(["%s:%d" % (self.epoch, int(number))])
            self.waiting.append((len(self.log), client, int(number)))
            for node in self.replicas:
                self.send_changes(node)
            self.acknowledge()

    def on_report(self, address, node, position, last):
        if position > len(self.log) or self.entry_before(position) != last:
            self.replicas.pop(node, None)
            send(self.peers, address, "diverged")
            return
        self.replicas[node] = address, position, time.monotonic()
        self.send_changes(node)
        self.acknowledge()

    # a replica

    def report(self):
        if self.primary:
            send(self.peers, (self.primary, REPLICATION_PORT), "report", self.node, len(self.log), self.entry_before(len(self.log)))

    def on_changes(self, position, entries):
        self.heard_at = time.monotonic()
        if position == len(self.log) and entries:
            self.append(entries)
            self.report()

    def on_peer(self):
        packet, address = self.peers.recvfrom(1 << 16)
        kind, *words = packet.decode().split()
        if kind == "report" and self.epoch:
            self.on_report(address, int(words[0]), int(words[1]), words[2])
        elif kind == "changes" and address[0] == self.primary:
            self.on_changes(int(words[0]), words[1:])
        elif kind == "diverged" and address[0] == self.primary:
            self.has_diverged = True

    def run(self, control):
        report_at = 0
        while True:
            timeout = max(0, round(report_at - time.monotonic(), 3)) if self.primary else None
            if timeout == 0:
                report_at = time.monotonic() + REPORT_INTERVAL
                self.report()
            ready = select.select([control, self.peers, self.clients], [], [], timeout)[0]
            if self.peers in ready:
                self.on_peer()
            if self.clients in ready:
                self.on_write()
            if control in ready:
                with control.accept()[0] as connection, contextlib.suppress(OSError):
                    self.command(*connection.recv(1000).decode().split() or ["status"])
                    connection.send(" ".join("%d" % number for number in self.status()).encode())


def main():
    os.chdir(sys.argv[1])
    if os.path.exists("broken"):
        sys.exit("the server is broken")
    server, control = Server(int(sys.argv[2])), socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with contextlib.suppress(FileNotFoundError):
        os.unlink("socket")
    control.bind("socket")
    control.listen(128)
    server.run(control)


if __name__ == "__main__":
    main()

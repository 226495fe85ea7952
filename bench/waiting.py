"""Measures when HTTP clients that only wait for a response work again after a power cut. The clients set no socket option."""
import collections
import concurrent.futures
import contextlib
import resource
import select
import socket
import sys
import time

import debian
import subjects
from cost import pss_kib
from lab import Lab, now, wait_for
from lab.rtnl import enter_namespace
from subjects.haven import HavenAddress

CLIENTS, LIMIT = 1000, 60
YOUNG = 0.25  # Seconds. A younger connection may be missed.
TICK = 0.01  # The interval of young connections before the power cut, and of attempts to connect after it.
# More clients than this do not connect again, because the benchmark would measure its own speed. They run in processes of this size.
RECONNECTING_MAX = 10000
PORTS = range(8000, 8016)  # Each has its own server process, because of the limits on descriptors and on a client's ports.
POLL, PAGE = (b"GET %s HTTP/1.1\r\nHost: bench\r\n\r\n" % path for path in (b"/poll", b"/"))
# Answers every request except for /poll.
SERVER = """import os, select, socket
port = next(port for port in %r if port == %d or not os.fork())
poll, peers, listener = select.epoll(), {}, socket.create_server(("", port), backlog=4096)
poll.register(listener, select.EPOLLIN)
while True:
    for fd, _ in poll.poll():
        if fd not in peers:
            peer = listener.accept()[0]
            peers[peer.fileno()] = peer
            poll.register(peer, select.EPOLLIN)
            continue
        try:
            request = peers[fd].recv(1000)
            if request.startswith(b"GET / "):
                peers[fd].send(b"HTTP/1.1 204 No Content\\r\\n\\r\\n")
        except OSError:
            request = b""
        if not request:
            peers.pop(fd).close()
""" % (PORTS, PORTS[-1])
# Opens connections, and then prints how many have been reset, and when.
CROWD = """import select, socket, sys, time
connections, poll = [socket.create_connection((sys.argv[1], %d + n %% %d)) for n in range(int(sys.argv[2]))], select.epoll()
for connection in connections:
    connection.sendall(%r)
    poll.register(connection, select.EPOLLIN | select.EPOLLONESHOT)
print("ready", flush=True)
while True:
    print(len(poll.poll(-1, len(connections))), time.clock_gettime(time.CLOCK_BOOTTIME), flush=True)
    time.sleep(0.05)
""" % (PORTS[0], len(PORTS), POLL)
ALL = {"haven": HavenAddress, "keepalived": subjects.Keepalived, "pacemaker": subjects.Pacemaker}
Client = collections.namedtuple("Client", "socket opened")


def open_waiting(address, number):
    connection = socket.create_connection((address, PORTS[number % len(PORTS)]))
    opened = now()
    connection.sendall(POLL)
    return Client(connection, opened)


def is_served(address, timeout=None):
    with contextlib.suppress(OSError), socket.create_connection((address, PORTS[0]), timeout) as connection:
        connection.settimeout(LIMIT)
        connection.sendall(PAGE)
        return connection.recv(100).startswith(b"HTTP/1.1 204")
    return False


def watch(address, clients, cut):
    """Returns when the first new connection worked, and {client: when it was served again}."""
    poll, pending, done, first = select.epoll(), {client.socket.fileno(): client for client in clients}, {}, None
    for fd in pending:
        poll.register(fd, select.EPOLLIN | select.EPOLLONESHOT)
    old = sum(client.opened <= cut - YOUNG for client in clients)
    while now() < cut + LIMIT and not (first and (not pending or not old and now() > first + 5)):
        if not first and is_served(address, TICK):
            first = now()
        for fd, _ in poll.poll(TICK if first else 0.001):
            if is_served(address):
                old -= pending[fd].opened <= cut - YOUNG
                done[pending.pop(fd)] = now()
    poll.close()
    return first, done


def summarize(cut, first, opened, done):
    """Returns the cells of a row. `opened` and `done` give the times of each client."""
    old = [client for client, at in opened.items() if at <= cut - YOUNG]
    young = [client for client, at in opened.items() if at > cut - YOUNG]
    waiting = sum(client not in done for client in old)
    return ["%.2f" % (first - cut) if first else "never", "%d of %d" % (waiting, len(old)),
            "never" if waiting or not first else "%.2f" % (max(done[client] for client in old) - first),
            "%d of %d" % (sum(client not in done for client in young), len(young))]


def print_heading(title, *more):
    columns = [title, "first new connection, s", "still waiting after %d s" % LIMIT, "last client after the first new one, s",
               "younger than 250 ms and missed", *more]
    print("| %s |\n|---|%s" % (" | ".join(columns), "---:|" * (len(columns) - 1)), flush=True)


def start_crowd(subject, count):
    crowd = subject.lab.clients[0].start("crowd-%f" % now(), sys.executable, "-c", CROWD, subject.address, count)
    wait_for(lambda: crowd.output().startswith("ready"), 120, crowd.output)
    return crowd


def reset_times(crowds):
    lines = [line.split() for crowd in crowds for line in crowd.output().split("\n")[1:-1]]
    return [float(at) for count, at in lines for _ in range(int(count))]


def measure(subject, count):
    """Runs in the client's network namespace."""
    wait_for(lambda: is_served(subject.address, 1), subject.settle_max, subject.log)
    clients = [open_waiting(subject.address, number) for number in range(count if count <= RECONNECTING_MAX else 0)]
    crowds = [start_crowd(subject, min(RECONNECTING_MAX, left)) for left in range(count - len(clients), 0, -RECONNECTING_MAX)]
    time.sleep(2)
    memory = "".join("%.1f" % (pss_kib(pid) / 1024) for pid in subject.beta.pids("haven-tcp"))
    for number in range(int(2 * YOUNG / TICK)):
        time.sleep(TICK)
        clients.append(open_waiting(subject.address, number))
    # This is a power cut without the end of the processes, whose sockets would keep the processors busy.
    subject.alpha.stand_still()
    cut = subject.lab.cut(subject.alpha)
    first, done = watch(subject.address, clients, cut)
    for client in clients:
        client.socket.close()
    while now() < cut + LIMIT and len(reset_times(crowds)) < count * bool(crowds):
        time.sleep(0.5)
    opened = {**dict.fromkeys(range(count * bool(crowds)), 0), **{client: client.opened for client in clients}}
    return [*summarize(cut, first, opened, {**done, **dict(enumerate(reset_times(crowds)))}), memory]


def run_subject(kind, count):
    with Lab() as lab:
        subject, client = kind(lab), lab.add_client()
        for machine in subject.nodes:
            machine.start("http", sys.executable, "-c", SERVER)
        subject.start()
        wait_for(lambda: subject.alpha.holds(subject.address), subject.settle_max, subject.log)
        time.sleep(5)  # The standby must be ready too.
        with concurrent.futures.ThreadPoolExecutor(1, initializer=enter_namespace, initargs=(client.netns_path,)) as pool:
            return pool.submit(measure, subject, count).result()


def main(a):
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    print_heading("%d waiting HTTP clients" % a.clients, "haven-tcp on the standby, MiB")
    for kind in map(ALL.get, a.subjects):
        why = debian.ensure(kind.packages) or kind.missing()
        if why:
            print("%s is left out: %s" % (kind.name, why), file=sys.stderr)
            continue
        for _ in range(a.runs):
            print("| %s | %s |" % (kind.title, " | ".join(run_subject(kind, a.clients))), flush=True)
    return 0

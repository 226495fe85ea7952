"""Counts the connections and requests that a planned switchover breaks. HAProxy runs on both nodes, and only the address moves."""
import asyncio
import concurrent.futures
import os
import socket
import statistics
import sys
import time

import debian
import subjects
from lab import Lab, now, wait_for
from lab.haven import Cluster, group_text
from lab.rtnl import enter_namespace
from subjects.haven import HavenAddress
from subjects.subject import Subject

RUNS, IDLE_PAIRS = 20, 15
SESSIONS, DOWNLOADS, REQUESTS_PER_SECOND = 900, 100, 500
TIMEOUT = 5
REQUEST = b"GET / HTTP/1.1\r\nHost: bench\r\n%s\r\n"
HAPROXY = """global
    maxconn 4000
defaults
    timeout connect 5s
    timeout client 10m
    timeout server 10m
frontend pages
    mode http
    bind :80
    http-request return status 200 content-type text/plain string %s.
listen streams
    mode tcp
    bind :81
    server backend %s:81
"""
# After "d", it sends 16 kB/s. After "u", it discards what it receives.
BACKEND = """import socket, threading, time
def serve(connection):
    with connection:
        try:
            is_download = connection.recv(1) == b"d"
            while connection.send(bytes(4096)) if is_download else connection.recv(1 << 20):
                time.sleep(0.25 * is_download)
        except OSError:
            pass
listener = socket.create_server(("", 81), backlog=1024)
while True:
    threading.Thread(target=serve, args=listener.accept()[:1], daemon=True).start()
"""
ERRORS = (OSError, EOFError, asyncio.TimeoutError)


class HavenKeeping(HavenAddress):
    title = "haven, keep-connections"

    def __init__(self, lab):
        Subject.__init__(self, lab)
        group = group_text("web", ["alpha", "beta"], self.address, "keep-connections = 5m")
        self.plain_address = lab.floating(112)
        self.cluster = Cluster(lab, ["alpha", "beta"], groups=[group, group_text("plain", ["alpha", "beta"], self.plain_address)],
                               watch=False)


ALL = {"haven": HavenKeeping, "keepalived": subjects.Keepalived, "pacemaker": subjects.Pacemaker}


async def ask(reader, writer, header=b""):
    """Returns the name of the node that answers."""
    writer.write(REQUEST % header)
    await reader.readuntil(b"\r\n\r\n")
    return (await reader.readuntil(b".")).decode()[:-1]


async def fetch(address):
    """The server closes the connection first. Otherwise TIME_WAIT would use up the client's ports."""
    reader, writer = await asyncio.open_connection(address, 80)
    try:
        node = await ask(reader, writer, b"Connection: close\r\n")
        await reader.read()
        return node
    finally:
        writer.close()


async def result_of(work):
    """Returns None after a failure."""
    try:
        return await asyncio.wait_for(work, TIMEOUT)
    except ERRORS:
        return None


async def keep_downloading(reader, ends):
    """Returns whether data still arrives after `ends` is set."""
    while await result_of(reader.read(1 << 16)):
        if ends.is_set():
            return True
    return False


async def keep_fetching(address, ends):
    requests, began = [], now()
    while not ends.is_set() and now() < began + 120:
        while len(requests) < (now() - began) * REQUESTS_PER_SECOND:
            requests.append(asyncio.create_task(result_of(fetch(address))))
        await asyncio.sleep(0.002)
    return await asyncio.gather(*requests)


async def wait_served(address, node):
    end = now() + 120
    while await result_of(fetch(address)) != node:
        if now() > end:
            raise TimeoutError(node + " does not serve")
        await asyncio.sleep(0.05)


async def switch_under_load(address, move, target):
    """Returns the numbers of broken connections, failed requests and all requests."""
    sessions = [await asyncio.open_connection(address, 80) for _ in range(SESSIONS)]
    downloads = [await asyncio.open_connection(address, 81) for _ in range(DOWNLOADS)]
    await asyncio.gather(*(ask(*session) for session in sessions))
    for _, writer in downloads:
        writer.write(b"d")
    ends = asyncio.Event()
    progress = asyncio.gather(*(keep_downloading(reader, ends) for reader, _ in downloads))
    requests = asyncio.create_task(keep_fetching(address, ends))
    await asyncio.sleep(1)
    await asyncio.to_thread(move)
    await wait_served(address, target)
    await asyncio.sleep(2)
    ends.set()
    answers = await requests
    survivors = await progress + await asyncio.gather(*(result_of(ask(*session)) for session in sessions))
    for _, writer in sessions + downloads:
        writer.transport.abort()
    return sum(not each for each in survivors), answers.count(None), len(answers)


def upload_rate(connection):
    began, sent = now(), 0
    while now() < began + 2:
        sent += connection.send(bytes(1 << 18))
    return sent / (now() - began)


def switch_during_upload(address, move, target):
    """Returns the throughput after the switchover as a share of that before it. All packets of an upload pass through the new node."""
    with socket.create_connection((address, 81), TIMEOUT) as connection:
        connection.sendall(b"u")
        before = upload_rate(connection)
        move()
        asyncio.run(wait_served(address, target))
        try:
            return upload_rate(connection) / before
        except OSError:
            return 0


def share_without_forwarding(subject):
    """Returns the throughput after the last kept connection has ended, as a share of that of a group without the setting."""
    subject.move_back()
    wait_for(lambda: not subject.beta.holds(subject.address), subject.settle_max, subject.log)
    shares = []
    for _ in range(IDLE_PAIRS):
        rates = []
        for address in (subject.address, subject.plain_address):
            with socket.create_connection((address, 81), TIMEOUT) as connection:
                connection.sendall(b"u")
                rates.append(upload_rate(connection))
        shares.append(rates[0] / rates[1])
    return statistics.median(shares)


def measure(subject, runs):
    """Runs in the client's network namespace."""
    asyncio.run(wait_served(subject.address, "alpha"))
    moves = [(subject.move_away, "beta"), (subject.move_back, "alpha")]
    shares = [switch_during_upload(subject.address, *move) for move in moves * 2]
    counts = [asyncio.run(switch_under_load(subject.address, *moves[run % 2])) for run in range(runs)]
    return [*map(sum, zip(*counts)), statistics.median(shares),
            "%.0f%%" % (100 * share_without_forwarding(subject)) if isinstance(subject, HavenKeeping) else ""]


def run_subject(kind, runs):
    with Lab() as lab:
        subject, client, backend = kind(lab), lab.add_client(), lab.add_machine("backend", 100, ["front"])
        backend.start("backend", sys.executable, "-c", BACKEND)
        for machine in subject.nodes:
            path = os.path.join(machine.directory, "haproxy.cfg")
            with open(path, "w", encoding="ascii") as f:
                f.write(HAPROXY % (machine.name, backend.address["front"]))
            machine.start("haproxy", "/usr/sbin/haproxy", "-db", "-f", path)
        subject.start()
        wait_for(lambda: subject.alpha.holds(subject.address), subject.settle_max, subject.log)
        with concurrent.futures.ThreadPoolExecutor(1, initializer=enter_namespace, initargs=(client.netns_path,)) as pool:
            return pool.submit(measure, subject, runs).result()


def main(a):
    began = time.monotonic()
    print("| %d switchovers | connections broken | requests failed | throughput of a remaining connection | without forwarding |" % a.runs)
    print("|---|---:|---:|---:|---:|")
    for kind in map(ALL.get, a.subjects):
        why = debian.ensure((*kind.packages, "haproxy")) or kind.missing()
        if why:
            print("%s is left out: %s" % (kind.name, why), file=sys.stderr)
            continue
        broken, failed, requests, share, idle = run_subject(kind, a.runs)
        print("| %s | %d of %d | %d of %d | %.0f%% | %s |" % (
            kind.title, broken, a.runs * (SESSIONS + DOWNLOADS), failed, requests, 100 * share, idle), flush=True)
    print("\n%d s" % (time.monotonic() - began))
    return 0

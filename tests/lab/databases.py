#!/usr/bin/python3
"""Writes numbered rows into a database over a floating address, and tells afterwards whether one is missing.

    databases.py write postgresql --host 10.77.0.111 JOURNAL     # until SIGTERM; reconnects by itself
    databases.py check postgresql --host 10.77.0.111 JOURNAL...  # exit status 1 and a line for each fault

A row is acknowledged when COMMIT has returned, and not before; the journal has a line for each such row. Afterwards
each of them must be in the database, exactly once. Each also carries the place in the server's log of changes at which
it was written: places grow with time, unless two servers accept writes beside each other.

The drivers have their default settings, so a connection waits for an answer until it is reset. When an answer is late, a second
connection tries beside the first, so that the longest time without a commit is the service's and not this client's. What the
first still acknowledges counts like every other.

Tests take the classes from here: Writer runs the program on a machine of the lab, check() asks on one."""
import argparse
import collections
import concurrent.futures
import itertools
import os
import signal
import socket
import sys
import threading
import time

from lab import now, wait_for

LATE = 0.1  # seconds without an answer, after which another connection is tried
KNOCK = 0.1  # seconds for a server to answer at all
AT_ONCE = 8  # connections that one client tries in quick succession
STALLED = 10  # seconds between any further ones
APART = 10 ** 9  # between the first numbers of two writers
SHOWN = 10  # faults of a kind that are told one by one

Ack = collections.namedtuple("Ack", "number sent arrived server place")


class PostgreSQL:
    port, user, database = 5432, "postgres", "postgres"
    # the server that acknowledges, by its start, and its place: the timeline, and the offset in it
    INSERT = """insert into haven_rows values (%s) returning
        current_setting('cluster_name') || '@' || extract(epoch from pg_postmaster_start_time()),
        ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::bigint, pg_current_wal_lsn() - '0/0'"""
    # a commit that was told not to wait for the others any more: the client has been warned
    WARNING = "waiting for synchronous replication|canceling wait for synchronous replication"

    def __init__(self, host, port=None, user=None, password=None, database=None):
        import psycopg2
        self.module, self.errors = psycopg2, (psycopg2.Error, OSError)
        self.host, self.port = host, port or self.port
        self.words = {"host": host, "port": self.port, "user": user or self.user, "password": password,
                      "dbname": database or self.database}

    def connect(self):
        return self.module.connect(**self.words)

    def prepare(self, connection):
        connection.cursor().execute("create table if not exists haven_rows (number bigint)")
        connection.commit()

    def insert(self, connection, number):
        """Returns (server, place), or None for a commit that came with a warning."""
        cursor = connection.cursor()
        cursor.execute(self.INSERT, (number,))
        server, timeline, offset = cursor.fetchone()
        connection.commit()
        if any(words in notice for notice in connection.notices for words in self.WARNING.split("|")):
            return None
        return server, (int(timeline), int(offset))


class MariaDB:
    port, user, database = 3306, "root", "haven_rows"
    INSERT = "insert into haven_rows.haven_rows values (%s) returning @@hostname, @@gtid_binlog_pos"

    def __init__(self, host, port=None, user=None, password=None, database=None):
        import pymysql
        self.module, self.errors = pymysql, (pymysql.Error, OSError)
        self.host, self.port = host, port or self.port
        self.words = {"host": host, "port": self.port, "user": user or self.user, "password": password or ""}

    def connect(self):
        return self.module.connect(**self.words)

    def prepare(self, connection):
        connection.cursor().execute("create database if not exists haven_rows")
        connection.cursor().execute("create table if not exists haven_rows.haven_rows (number bigint) engine=innodb")

    def insert(self, connection, number):
        cursor = connection.cursor()
        cursor.execute(self.INSERT, (number,))
        server, position = cursor.fetchone()
        connection.commit()
        # "0-1-530": the newest change of all domains; of a new server it is empty
        return server, (max((int(gtid.split("-")[2]) for gtid in position.split(",") if gtid), default=0),)


class MySQL(MariaDB):
    INSERT = "insert into haven_rows.haven_rows values (%s)"

    def insert(self, connection, number):
        cursor = connection.cursor()
        cursor.execute(self.INSERT, (number,))
        cursor.execute("select @@hostname, @@global.gtid_executed")
        server, executed = cursor.fetchone()
        connection.commit()
        # "UUID:1-530:532": the number of all transactions
        ranges = [part.split("-") for source in executed.split(",") for part in source.split(":")[1:]]
        return server, (sum(int(each[-1]) - int(each[0]) + 1 for each in ranges),)


ENGINES = {"postgresql": PostgreSQL, "mariadb": MariaDB, "mysql": MySQL}


# the client

def within(seconds, function, *arguments):
    """Raises TimeoutError if the function has not returned in time, and leaves it waiting. This is for a client with one connection
    that must outlast the faults in which nobody can reset it, such as a power cut of all nodes."""
    result = concurrent.futures.Future()

    def call():
        try:
            result.set_result(function(*arguments))
        except Exception as error:
            result.set_exception(error)
    threading.Thread(target=call, daemon=True).start()
    if not concurrent.futures.wait([result], seconds).done:
        raise TimeoutError("no answer within %g s" % seconds)
    return result.result()


class Journal:
    def __init__(self, path):
        self.fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_APPEND, 0o644)

    def line(self, *words):
        os.write(self.fd, (" ".join(map(str, words)) + "\n").encode())


class Client:
    """Writes one row after the other; `hands` are its connections, one of them in use unless answers are late."""

    def __init__(self, engine, numbers, journal, interval, retry):
        self.engine, self.numbers, self.journal, self.interval, self.retry = engine, numbers, journal, interval, retry
        self.lock, self.wake = threading.Lock(), threading.Event()
        self.hands, self.knocking, self.begun = set(), 0, 0.0
        self.owner, self.answered = None, now()  # whose row was acknowledged last, and when

    def run(self):
        while True:
            if self.wanted():
                hand = threading.Thread(target=self.hand, daemon=True)
                with self.lock:
                    self.hands.add(hand)
                    self.knocking += 1
                    self.begun = now()
                hand.start()
            self.wake.wait(0.02)
            self.wake.clear()

    def wanted(self):
        """Whether one more connection is to be tried. The more wait for an answer, the longer the next one waits: each
        holds a place in the server that waits, too."""
        with self.lock:
            if not self.hands:
                return now() > self.begun + self.retry
            patience = LATE * 2 ** min(len(self.hands) - 1, 4) if len(self.hands) < AT_ONCE else STALLED
            return not self.knocking and now() > self.answered + LATE and now() > self.begun + patience

    def hand(self):
        me, connection = threading.current_thread(), None
        try:
            try:
                self.knock()
            finally:
                with self.lock:
                    self.knocking -= 1
            connection = self.engine.connect()
            while self.write(connection, me):
                time.sleep(self.interval)
        except self.engine.errors as error:
            if "read-only" in str(error):
                self.journal.line("read-only")
        finally:
            if connection is not None:
                try:
                    connection.close()
                except self.engine.errors:
                    pass
            with self.lock:
                self.hands.discard(me)
            self.wake.set()

    def knock(self):
        """Until something listens at the address. A database's own client gives up after seconds, and the kernel asks
        only each second for a machine that was not there."""
        while True:
            try:
                socket.create_connection((self.engine.host, self.engine.port), KNOCK).close()
                return
            except OSError:
                time.sleep(0.01)

    def write(self, connection, me):
        """One row. Returns whether this connection is the one to go on with."""
        number, sent = next(self.numbers), now()
        answer = self.engine.insert(connection, number)
        arrived = now()
        if answer is None:
            self.journal.line("warned", number)
            return False
        server, place = answer
        self.journal.line("ack", number, round(sent * 1e6), round(arrived * 1e6), server or "-", *place)
        with self.lock:
            if self.owner is not me and arrived < self.answered + LATE:
                return False
            self.owner, self.answered = me, arrived
            self.hands = {me}  # The others might wait forever, as after a power cut of all nodes.
            return True


def read_lines(lines):
    """[Ack] of a journal's lines."""
    words = (line.split() for line in lines)
    return [Ack(int(w[1]), int(w[2]) / 1e6, int(w[3]) / 1e6, w[4], tuple(int(n) for n in w[5:]))
            for w in words if w[0] == "ack"]


def read_journals(paths):
    acks = []
    for path in paths:
        with open(path, encoding="utf-8") as f:
            acks += read_lines(line for line in f if line.endswith("\n"))
    return acks


def longest_gap(acks, start, end):
    """The longest time within start..end in which no commit returned."""
    at = [start] + sorted(a.arrived for a in acks if start < a.arrived < end) + [end]
    return max(b - a for a, b in zip(at, at[1:]))


def write(a, engine):
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    journal = Journal(a.journal[0])
    begun = now()
    while True:
        try:
            connection = engine.connect()
            engine.prepare(connection)
            connection.close()
            break
        except engine.errors as error:
            if now() > begun + 60:
                sys.exit("databases.py: cannot begin: %s" % error)
            time.sleep(0.05)
    clients = [Client(engine, itertools.count(a.first + i, a.clients), journal, a.interval, a.retry) for i in range(a.clients)]
    endings = {signal.SIGTERM, signal.SIGINT}
    signal.pthread_sigmask(signal.SIG_BLOCK, endings)
    for client in clients:
        threading.Thread(target=client.run, daemon=True).start()
    signal.sigwait(endings)
    end, acks = now(), read_journals(a.journal)
    if acks:
        print("%d rows acknowledged in %.1f s, longest time without one %.3f s" % (
            len(acks), end - acks[0].sent, longest_gap(acks, acks[0].sent, end)), flush=True)
    os._exit(0)  # The threads are still inside the client library, so its exit handlers must not run.


# the truth

def fetch(engine):
    """{number: how often it is there}"""
    connection = engine.connect()
    cursor = connection.cursor()
    cursor.execute("select number, count(*) from %shaven_rows group by number" % (
        "haven_rows." if isinstance(engine, MariaDB) else ""))
    found = dict(cursor.fetchall())
    connection.close()
    return found


def missing_of(acks, rows):
    return sorted((a for a in acks if a.number not in rows), key=lambda a: a.arrived)


def told(acks):
    return "; ".join("row %d, acknowledged by %s at %.3f s" % (a.number, a.server, a.arrived) for a in acks[:SHOWN]) + (
        "; and more" if len(acks) > SHOWN else "")


def beside(acks):
    """Pairs of commits of which the later one has the earlier place: two servers have accepted writes."""
    found, newest, answered = [], None, 0
    by_arrival = sorted(acks, key=lambda a: a.arrived)
    for ack in sorted(acks, key=lambda a: a.sent):
        while by_arrival[answered].arrived < ack.sent:
            if newest is None or by_arrival[answered].place > newest.place:
                newest = by_arrival[answered]
            answered += 1
        if newest is not None and ack.place <= newest.place:
            found.append((newest, ack))
    return found


def faults(acks, rows):
    """[text] of what must not be."""
    found = []
    missing = missing_of(acks, rows)
    if missing:
        found.append("%d of %d acknowledged rows are missing: %s" % (len(missing), len(acks), told(missing)))
    twice = [number for number, times in rows.items() if times != 1]
    if twice:
        found.append("%d rows are there more than once: %s" % (len(twice), twice[:SHOWN]))
    pairs = beside(acks)
    if pairs:
        found.append("two servers accepted writes beside each other, %d times: %s" % (
            len(pairs), "; ".join("%s; and then %s" % (told([a]), told([b])) for a, b in pairs[:SHOWN])))
    return found


def examine(a, engine):
    acks, begun = read_journals(a.journal), now()
    while True:
        try:
            rows = fetch(engine)
            break
        except engine.errors as error:
            if now() > begun + a.patience:
                print("the database does not answer: %s" % error)
                return 2
            time.sleep(0.2)
    found = faults(acks, rows)
    if a.missing:
        print("\n".join(str(ack.number) for ack in missing_of(acks, rows)))
        return 0
    print("\n".join(found) or "%d acknowledged rows, each there once" % len(acks))
    return 1 if found else 0


# for tests

def options(host, more):
    words = ["--host", host]
    for name, value in more.items():
        words += ["--" + name, value]
    return words


class Writer:
    """The program on a machine of the lab, from now on. More words are its options: clients=4, user="app"."""
    made = itertools.count()

    def __init__(self, machine, engine, host, **more):
        number = next(Writer.made)
        self.machine, self.engine, self.host = machine, engine, host
        self.more = {k: v for k, v in more.items() if k in ("port", "user", "password", "database")}
        self.path = os.path.join(machine.directory, "rows.%d" % number)
        self.seen, self.read = [], 0
        self.process = machine.start("writer.%d" % number, sys.executable, os.path.abspath(__file__), "write", engine,
                                     *options(host, {"first": number * APART, **more}), self.path)
        machine.lab.stopping.append(self.stop)

    def stop(self):
        return self.process.stop()

    def acks(self):
        """All so far, in the order of arrival."""
        if os.path.exists(self.path):
            with open(self.path, "rb") as f:
                f.seek(self.read)
                new = f.read().rpartition(b"\n")
            self.read += len(new[0]) + len(new[1])
            self.seen += read_lines(new[0].decode().splitlines())
        return self.seen

    def has_met_read_only_server(self):
        with open(self.path, encoding="utf-8") as f:
            return "read-only" in f.read()

    def wait_commit(self, after=None, timeout=30, what="a row"):
        """Waits until a row is acknowledged that was sent after this instant (None: now); returns it."""
        after = now() if after is None else after

        def acknowledged():
            return next((a for a in reversed(self.acks()[-1000:]) if a.sent > after), None)
        wait_for(acknowledged, timeout, lambda: "%s is acknowledged\n%s" % (what, self.process.output()[-2000:]))
        return next(a for a in self.acks() if a.sent > after)

    def longest(self, start, end=None):
        """The longest time without a successful commit, in seconds."""
        return longest_gap(self.acks(), start, now() if end is None else end)


def ask(writers, host, patience, *words):
    """Runs the check on the first writer's machine."""
    first = writers[0]
    return first.machine.run(sys.executable, os.path.abspath(__file__), "check", first.engine, "--patience", patience, *words,
                             *options(host or first.host, first.more), *[w.path for w in writers], check=False,
                             timeout=patience + 120)


def missing(writers, host=None, patience=30):
    """Numbers of the acknowledged rows that are not there."""
    return [int(line) for line in ask(writers, host, patience, "--missing").stdout.split()]


def check(writers, host=None, patience=30):
    """Asks the database at `host` (that of the first writer) for all that these writers had acknowledged; AssertionError
    says what is wrong. Returns how many rows there were."""
    done = ask(writers, host, patience)
    assert done.returncode == 0, (done.stdout + done.stderr)[-6000:]
    return sum(len(w.acks()) for w in writers)


def arguments():
    p = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    p.add_argument("what", choices=["write", "check"])
    p.add_argument("engine", choices=list(ENGINES))
    p.add_argument("journal", nargs="+")
    p.add_argument("--host", required=True)
    p.add_argument("--port", type=int)
    p.add_argument("--user")
    p.add_argument("--password")
    p.add_argument("--database")
    p.add_argument("--clients", type=int, default=1, help="that write at the same time (1)")
    p.add_argument("--first", type=int, default=0, help="number")
    p.add_argument("--interval", type=float, default=0.002, help="seconds between an answer and the next row (0.002)")
    p.add_argument("--retry", type=float, default=0.02, help="seconds from a connection that failed to the next (0.02)")
    p.add_argument("--patience", type=float, default=30, help="seconds for the database to answer the check (30)")
    p.add_argument("--missing", action="store_true", help="print the numbers of the rows that are not there, and nothing else")
    return p.parse_args()


def main():
    a = arguments()
    engine = ENGINES[a.engine](a.host, a.port, a.user, a.password, a.database)
    return write(a, engine) if a.what == "write" else examine(a, engine)


if __name__ == "__main__":
    sys.exit(main())

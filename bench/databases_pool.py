"""Measures when the connections of a PostgreSQL pool work again after a power cut. The pool uses psycopg2's default settings, and
connects again after any error. Run as a program, this file is the pool, and prints "EVENT NAME TIME" lines."""
import collections
import contextlib
import itertools
import select
import signal
import socket
import sys
import threading
import time

WORK = {"write": "insert into pool values (1)", "query-0.1s": "select pg_sleep(0.1)", "query-1s": "select pg_sleep(1)", "listen": None}
EACH = 10
YOUNG_INTERVAL, YOUNG_COUNT = 0.05, 10  # Beside the pool, a connection is opened at this interval, and so many stay open.


def say(event, name):
    sys.stdout.write("%s %s %f\n" % (event, name, time.clock_gettime(time.CLOCK_BOOTTIME)))
    sys.stdout.flush()


def connect(address, name):
    """Returns a connection that has committed a row."""
    import psycopg2  # It is installed after this module has been loaded.
    connection = psycopg2.connect(host=address, user="postgres")
    say("opened", name)
    connection.autocommit = True
    connection.cursor().execute(WORK["write"])
    say("works", name)
    return connection


def work(address, name, statement):
    import psycopg2
    while True:
        with contextlib.suppress(psycopg2.Error), contextlib.closing(connect(address, name)) as connection:
            connection.cursor().execute("listen pool")
            while statement:
                connection.cursor().execute(statement)
                time.sleep(0.02)
            while select.select([connection], [], []):
                connection.poll()
        time.sleep(0.05)


def watch_young(name, connection):
    if select.select([connection], [], [])[0]:
        say("reset", name)


def open_young(address, young, is_cut):
    for number in itertools.count():
        name = "young-%d" % number
        with contextlib.suppress(Exception):
            young.append((name, connect(address, name)))
        if is_cut.wait(YOUNG_INTERVAL):
            return
        if len(young) > YOUNG_COUNT:
            young.popleft()[1].close()


def run_pool(address):
    """SIGUSR1 announces that the power has been cut."""
    young, is_cut = collections.deque(), threading.Event()
    for (kind, statement), number in itertools.product(WORK.items(), range(EACH)):
        threading.Thread(target=work, args=(address, "%s-%d" % (kind, number), statement), daemon=True).start()
    threading.Thread(target=open_young, args=(address, young, is_cut), daemon=True).start()
    signal.sigwait([signal.SIGUSR1])
    is_cut.set()
    for each in list(young):
        say("young", each[0])
        threading.Thread(target=watch_young, args=each, daemon=True).start()
    while True:  # libpq's shortest timeout is too long to find the first moment at which a new connection works.
        with contextlib.suppress(Exception):
            socket.create_connection((address, 5432), 0.01).close()
            connect(address, "new").close()
            break
        time.sleep(0.01)
    signal.pause()


def measure(kind):
    """Returns the cells of a row."""
    import waiting
    from lab import Lab, now, wait_for
    with Lab() as lab:
        subject = kind(lab)
        subject.start()
        subject.wait_whole()
        owner = subject.owner()
        subject.sql(owner, "create table pool (n int)")
        pool = lab.add_client().start("pool", sys.executable, __file__, subject.address)

        def first_times(event, after=0):
            lines = [line.split() for line in pool.output().splitlines() if line.startswith(event + " ")]
            return {name: float(at) for _, name, at in reversed(lines) if float(at) > after}

        names = {"%s-%d" % each for each in itertools.product(WORK, range(EACH))}
        wait_for(lambda: names <= set(first_times("works")), 60, pool.output)
        time.sleep(3)
        cut = lab.power_cut(owner)
        pool.signal(signal.SIGUSR1)
        while now() < cut + waiting.LIMIT and not names | {"new"} <= set(first_times("works", cut)):
            time.sleep(0.5)
        time.sleep(2)
        works, young = first_times("works", cut), first_times("young")
        opened = {name: at for name, at in first_times("opened").items() if name in names or name in young}
        done = {**{name: at for name, at in works.items() if name in names}, **first_times("reset")}
        return waiting.summarize(cut, min(works.values(), default=None), opened, done)


if __name__ == "__main__":
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    run_pool(sys.argv[1])

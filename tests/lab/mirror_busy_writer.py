"""Applications whose files never rest: mirror_busy_writer.py PAUSE FILE...

The end of a file's name selects the application. Each one counts its updates in the file, and count() reads that number from a copy
after checking that the copy is consistent. The program prints "TIME COUNT..." after each round of updates. It
closes its files permanently when the file named in the variable WRITER_STOP exists."""
import contextlib
import gc
import os
import random
import signal
import sqlite3
import struct
import sys
import time

ROWS = 3000  # of 1 kB
RING = 2 << 20


def database(path):
    db = sqlite3.connect(path, isolation_level=None, timeout=0)  # any lock of haven's ends the program
    db.execute("PRAGMA journal_mode = " + ("WAL" if path.endswith("wal.db") else "DELETE"))
    db.execute("PRAGMA wal_autocheckpoint = 50")
    if not db.execute("SELECT 1 FROM sqlite_master").fetchone():
        db.executescript("""BEGIN; CREATE TABLE orders(id INTEGER PRIMARY KEY, note);
            CREATE TABLE stock(id INTEGER PRIMARY KEY, sold, note);
            WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d)
            INSERT INTO stock SELECT i, 0, randomblob(1000) FROM n; COMMIT""" % ROWS)
    while True:
        db.execute("BEGIN")
        order = db.execute("INSERT INTO orders(note) VALUES(randomblob(500))").lastrowid
        for _ in range(3):
            db.execute("UPDATE stock SET sold = sold + 1 WHERE id = ?", (random.randint(1, ROWS),))
        db.execute("COMMIT")
        yield order


def ring(path):
    """As rrdtool does, this opens the file for each update. It writes a slot, and then the slot's number into the header."""
    with open(path, "ab") as f:
        f.write(bytes(RING - f.tell()))
    while True:
        with open(path, "r+b", 0) as f:
            number = struct.unpack("q", f.read(8))[0] + 1
            for offset in (slot(number), 0):
                os.pwrite(f.fileno(), struct.pack("q", number), offset)
        yield number


def slot(number):
    return 8 + number * 80_008 % (RING - 8)


def log(path):
    with open(path, "ab", 0) as f:
        while True:
            f.write(b"%09d\n" % (f.tell() // 10 + 1))
            yield f.tell() // 10


def count(path, data):
    """The number of updates in `data`, which is the content of such a file."""
    if path.endswith(".log"):
        assert data == b"".join(b"%09d\n" % (i + 1) for i in range(len(data) // 10)), path
        return len(data) // 10
    if path.endswith(".rrd"):
        number = struct.unpack_from("q", data)[0] if len(data) == RING else 0
        assert number == 0 or struct.unpack_from("q", data, slot(number))[0] == number, path
        return number
    if len(data) <= 4096:
        return 0
    with contextlib.closing(sqlite3.connect(":memory:")) as db:
        db.deserialize(data[:18] + b"\1\1" + data[20:])  # a database in memory cannot use a WAL
        assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)], path
        orders, sold = db.execute("SELECT (SELECT count(*) FROM orders), sum(sold) FROM stock").fetchone()
    assert sold == 3 * orders, path
    return orders


def main(pause, *paths):
    applications = [{"db": database, "rrd": ring, "log": log}[path.rpartition(".")[2]](path) for path in paths]
    while not os.path.exists(os.environ.get("WRITER_STOP", "")):
        counts = [next(application) for application in applications]
        print(time.monotonic(), *counts, flush=True)
        time.sleep(float(pause))
    applications.clear()
    gc.collect()
    signal.pause()


if __name__ == "__main__":
    main(*sys.argv[1:])

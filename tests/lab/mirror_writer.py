"""The application in the mirror storm: mirror_writer.py DIRECTORY JOURNAL.

It creates files in DIRECTORY, and appends "EPOCH NAME SYNCED TIME" to JOURNAL for each one that it has completed. It pauses while
JOURNAL.pause exists."""
import hashlib
import itertools
import os
import sys
import time


def content(name):
    digest = hashlib.sha256(name.encode()).digest()
    return (name + " " + digest.hex() + "\n").encode() * (1 + digest[0] % 40)


def write(directory, name, data, synced):
    with open(os.path.join(directory, name + ".tmp"), "wb") as f:
        f.write(data)
        f.flush()
        if synced:
            os.fsync(f.fileno())
    os.rename(os.path.join(directory, name + ".tmp"), os.path.join(directory, name))
    if synced:
        fd = os.open(directory, os.O_RDONLY)
        os.fsync(fd)
        os.close(fd)


def main(directory, journal):
    epoch = os.environ["HAVEN_EPOCH"]
    with open(journal, "a", encoding="ascii", buffering=1) as acknowledged, open(os.path.join(directory, "log"), "ab", 0) as log:
        for number in itertools.count():
            time.sleep(0.1)
            if os.path.exists(journal + ".pause"):
                continue
            name, synced = "%s-%d-%d" % (epoch, os.getpid(), number), number % 3 != 0
            write(directory, name, content(name), synced)
            print(epoch, name, int(synced), time.monotonic(), file=acknowledged)
            write(directory, "latest", content(name), False)
            log.write(name.encode() + b"\n")


if __name__ == "__main__":
    main(*sys.argv[1:])

"""Keeps what takes minutes to make, such as roots and packages, in the directory HAVEN_CACHE. Several source trees can share it."""
import contextlib
import fcntl
import glob
import hashlib
import os
import shutil
import sys
import time

DIRECTORY = os.path.abspath(os.environ.get("HAVEN_CACHE", "/var/cache/haven-tests"))
UNUSED_SECONDS = 7 * 86400


@contextlib.contextmanager
def locked(name):
    os.makedirs(DIRECTORY + "/locks", exist_ok=True)
    with open("%s/locks/%s" % (DIRECTORY, name), "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def cached(kind, key, make):
    """The directory that make(directory) has filled for this key. Only one process makes it, and the others wait."""
    name = "%s-%s" % (kind, hashlib.sha256(repr(key).encode()).hexdigest()[:16])
    path = os.path.join(DIRECTORY, name)
    with locked(name):
        if not os.path.exists(path):
            print("making " + path, file=sys.stderr, flush=True)
            remove_unused(kind)
            remove(path + ".part")
            os.mkdir(path + ".part")
            make(path + ".part")
            os.rename(path + ".part", path)
        os.utime(path)
    return path


def remove(path):
    """Nothing is ever mounted below the cache outside a private mount namespace."""
    shutil.rmtree(path, ignore_errors=True)


def remove_unused(kind):
    for path in glob.glob("%s/%s-%s" % (DIRECTORY, kind, "?" * 16)):
        with contextlib.suppress(FileNotFoundError):
            if os.stat(path).st_mtime < time.time() - UNUSED_SECONDS:
                remove(path)

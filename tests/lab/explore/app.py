#!/usr/bin/python3 -SE
"""app.py PORT START-SECONDS SHARED KIND [DIRECTORY...]: a small HTTP server that stores numbers.

PUT /N stores a number, GET /all lists the numbers, GET / only answers, and GET /wait never answers. The server does not start while
SHARED/dependency-down exists. SHARED/page-PORT-HOST has the seconds that GET / takes, or the word "maintenance". KIND is one of:

    plain    stores nothing
    cached   appends to a file in SHARED, which it reads only at its start
    locked   like cached, and holds a lock on that file
    files    writes each number as a file into the first DIRECTORY"""
import collections
import contextlib
import fcntl
import os
import socket
import sys
import threading
import time

port, delay, shared, kind, *directories = sys.argv[1:]
numbers, waiting = [], collections.deque(maxlen=100)


def store(number):
    if kind == "files":
        with open(os.path.join(directories[0], number), "w", encoding="ascii") as f:
            f.write(number)
            f.flush()
            os.fsync(f.fileno())
    elif kind != "plain":
        os.write(journal, (number + "\n").encode())
        numbers.append(number)


def answer(method, path):
    if method == "PUT":
        store(path[1:])
    elif path == "/all" and kind == "files":
        return " ".join(entry.name for entry in os.scandir(directories[0]) if entry.name.isdigit() and entry.stat().st_size)
    return " ".join(numbers) if path == "/all" else ""


def read_page_setting():
    try:
        with open("%s/page-%s-%s" % (shared, port, socket.gethostname()), encoding="ascii") as f:
            return f.read().strip()
    except FileNotFoundError:
        return "0"


def respond(connection, body="", status="200 OK"):
    with connection, contextlib.suppress(OSError):
        connection.sendall(("HTTP/1.0 %s\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)).encode())


time.sleep(float(delay))
if os.path.exists(shared + "/dependency-down"):
    sys.exit("the dependency is down")
if kind in ("cached", "locked"):
    journal = os.open("%s/journal-%s" % (shared, port), os.O_RDWR | os.O_CREAT | os.O_APPEND)
    if kind == "locked":
        fcntl.flock(journal, fcntl.LOCK_EX | fcntl.LOCK_NB)
    numbers = os.read(journal, 1 << 24).decode().split()
listener = socket.create_server(("::", int(port)), family=socket.AF_INET6, dualstack_ipv6=True)
listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_DEFER_ACCEPT, 10)  # On a busy computer, a client sends its request late.
if "NOTIFY_SOCKET" in os.environ:
    socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"].replace("@", "\0", 1))
while True:
    with listener.accept()[0] as connection:
        try:
            connection.settimeout(0.3)
            request = connection.recv(4096).decode().split()[:2]
            if request == ["GET", "/wait"]:
                waiting.append(connection.dup())
                continue
            page = read_page_setting() if request == ["GET", "/"] else "0"
            if page == "maintenance":
                respond(connection, status="503 Service Unavailable\r\nRetry-After: 600")
            elif page != "0":
                threading.Timer(float(page), respond, [connection.dup()]).start()
            else:
                respond(connection, answer(*request))
        except (OSError, TypeError):
            pass

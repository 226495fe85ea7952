"""The client of an installation (installations.py). It writes rows and files in turn, and prints each acknowledged write as JSON."""
import http.client
import itertools
import json
import socket
import sys
import time

import visitors

PAUSE = 0.1
TIMEOUT = 10


def write_to_wordpress(kind, name):
    visit = visitors.Visit(name)
    (visit.post if kind == "row" else visit.upload)()


def request(port, method, path):
    connection = http.client.HTTPConnection(visitors.ADDRESS, port)
    try:
        connection.request(method, path)
        if connection.getresponse().status != 200:
            raise visitors.Refused()
    finally:
        connection.close()


def write_to_notes(kind, name):
    request(8080, "POST", "/%s/%s" % (kind, name))


def write_to_compose(kind, name):
    request(80, "GET", "/%s?%s" % ("add" if kind == "row" else "upload", name.removeprefix("write")))


def write_to_redis(kind, name):
    with socket.create_connection((visitors.ADDRESS, 6379)) as connection:
        connection.sendall(b"SET %s 1\r\n" % name.encode())
        if connection.recv(100) != b"+OK\r\n":
            raise visitors.Refused()


def main():
    write = {"wordpress": write_to_wordpress, "notes": write_to_notes, "redis": write_to_redis, "compose": write_to_compose}[sys.argv[1]]
    socket.setdefaulttimeout(TIMEOUT)
    for number, kind in enumerate(itertools.cycle(sys.argv[2:])):
        time.sleep(PAUSE)
        try:
            write(kind, "write%d" % number)
        except (OSError, http.client.HTTPException, visitors.Refused):
            continue
        print(json.dumps({"name": "write%d" % number, "kind": kind, "at": visitors.now()}), flush=True)


if __name__ == "__main__":
    main()

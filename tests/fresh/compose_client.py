"""The client of compose_project.py's shop: `compose_client.py ADDRESS`. Prints a JSON object for each row that the shop has acknowledged,
and for each tick of a scheduler."""
import itertools
import json
import os
import socket
import sys
import threading
import time
import urllib.request


def record(**fields):
    os.write(1, (json.dumps({"at": time.clock_gettime(time.CLOCK_BOOTTIME), **fields}) + "\n").encode())


def listen():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as ticks:
        ticks.bind(("", 9999))
        while True:
            run, (node, _) = ticks.recvfrom(64)
            record(run=run.decode(), node=node)


def main():
    threading.Thread(target=listen, daemon=True).start()
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for row in itertools.islice(itertools.count(1), 100000):
        try:
            with opener.open("http://%s/add?%d" % (sys.argv[1], row), timeout=5) as reply:
                if reply.read() == b"ok\n":
                    record(row=row)
        except OSError:
            pass
        time.sleep(0.5)


main()

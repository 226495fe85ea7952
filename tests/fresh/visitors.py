"""The clients of the shop. Twice a second a visitor arrives, who reads, logs in, posts, uploads or fills a cart.

The visitors use Python's HTTP client with its defaults, so they have no timeout, and they repeat no request that has failed.
As a program, this file prints a line of JSON when a visit begins, and another when it ends."""
import hashlib
import http.client
import itertools
import json
import re
import sys
import threading
import time

ADDRESS = "192.168.0.111"
INTERVAL = 0.5
ROUND = ["read", "post", "read", "upload", "cart", "post", "read", "upload", "login", "post"]
CONNECT_LIMIT = 0.9  # A connection that takes longer has lost its first packet.
ANSWER_LIMIT = 5


def now():
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def content(name):
    return (name + " is a receipt.\n").encode() * 1000


def checksum(name):
    return hashlib.md5(content(name), usedforsecurity=False).hexdigest()


class Refused(Exception):
    pass


class Visit:
    editor = {}  # the headers of the last login
    logging_in = threading.Lock()  # WordPress forgets one of two simultaneous logins.

    def __init__(self, name):
        self.name, self.connect = name, 0.0

    def request(self, path, body=None, headers=None, expected=(200,)):
        connection, began = http.client.HTTPConnection(ADDRESS), now()
        try:
            connection.connect()
            self.connect = max(self.connect, now() - began)
            connection.request("GET" if body is None else "POST", path, body, headers or {})
            response = connection.getresponse()
            response.text = response.read().decode(errors="replace")
        finally:
            connection.close()
        if response.status not in expected:
            raise Refused("status %d" % response.status)
        return response

    def read(self):
        if "served by" not in self.request("/").text:
            raise Refused("an incomplete page")

    def cart(self):
        if not self.request("/?cart=" + self.name).text.startswith(self.name + " on "):
            raise Refused("a wrong cart")

    def login(self):
        """While a login is in progress, or hangs, the editor reads instead."""
        if not Visit.logging_in.acquire(blocking=False):
            self.read()
            return
        try:
            self.submit_password()
        finally:
            Visit.logging_in.release()

    def submit_password(self):
        form = {"Content-Type": "application/x-www-form-urlencoded"}
        response = self.request("/wp-login.php", "log=editor&pwd=secret", form, (302,))
        cookies = {"Cookie": "; ".join(line.partition(";")[0] for line in response.headers.get_all("Set-Cookie", []))}
        nonce = self.request("/wp-admin/admin-ajax.php?action=rest-nonce", headers=cookies).text
        if not re.fullmatch(r"\w+", nonce):
            raise Refused("no nonce")
        Visit.editor = {**cookies, "X-WP-Nonce": nonce}

    def create(self, kind, body, headers):
        """An editor whose login has ended logs in again."""
        path, used = "/?rest_route=/wp/v2/" + kind, Visit.editor
        if self.request(path, body, headers | used, (201, 401, 403)).status != 201:
            with Visit.logging_in:
                if Visit.editor is used:
                    self.submit_password()
            self.request(path, body, headers | Visit.editor, (201,))

    def post(self):
        self.create("posts", json.dumps({"title": self.name, "status": "publish"}), {"Content-Type": "application/json"})

    def upload(self):
        self.create("media", content(self.name),
                    {"Content-Type": "text/plain", "Content-Disposition": "attachment; filename=%s.txt" % self.name})


def visit(name, kind):
    record, visitor = {"name": name, "kind": kind, "began": now()}, Visit(name)
    sys.stdout.write(json.dumps(record) + "\n")
    try:
        getattr(visitor, kind)()
    except (OSError, http.client.HTTPException, Refused) as error:
        record["error"] = str(error)
    sys.stdout.write(json.dumps({**record, "ended": now(), "connect": visitor.connect}) + "\n")


def is_served(record):
    return "ended" in record and "error" not in record


def is_lost(record, patient=False):
    """Whether the visit has failed, or has taken so long that the visitor would have left."""
    if not is_served(record):
        return True
    return record["connect"] > CONNECT_LIMIT or (not patient and record["ended"] - record["began"] > ANSWER_LIMIT)


class Visitors:
    """Runs the visitors on a machine of the lab."""

    def __init__(self, machine):
        self.process = machine.serve("visitors", sys.executable, "-u", __file__)

    def since(self, instant=0):
        records = {record["name"]: record for record in map(json.loads, self.process.output().split("\n")[:-1])}
        return [record for record in records.values() if record["began"] >= instant]

    def are_served(self, instant):
        """Whether the last round that began after the instant was served. Its latest visits may still be in progress."""
        visits = self.since(instant)
        while visits and "ended" not in visits[-1]:
            visits.pop()
        return len(visits) >= len(ROUND) and all(map(is_served, visits[-len(ROUND):]))


def main():
    start = now()
    for number, kind in enumerate(itertools.cycle(ROUND)):
        time.sleep(max(0, start + number * INTERVAL - now()))
        threading.Thread(target=visit, args=("visit%d" % number, kind), daemon=True).start()


if __name__ == "__main__":
    main()

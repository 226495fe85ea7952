"""Receivers that record a cluster's notifications."""
import collections
import json
import os
import sys
from pathlib import Path

from .clock import from_wall, wait_for
from .files import program
from .watched import lines

HOOK = """
import http.server, socketserver, sys
class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        print(self.rfile.read(int(self.headers["Content-Length"])).decode(), flush=True)
        self.send_response(204)
        self.end_headers()
socketserver.TCPServer((sys.argv[1], 8000), Hook).serve_forever()  # HTTPServer looks its own name up first
"""
PAGER_BODY = ('{"action": "{{action}}", "key": "{{incident}}", "severity": "{{severity}}", "type": "{{alert}}", "subject": "{{subject}}", '
              '"time": "{{time}}"}')
# The file "reply" has the status, and optionally the value of Retry-After, or "after" and the seconds until the reply.
PAGER = """
import http.server, json, socketserver, sys, time
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status, *wait = open(sys.argv[1] + "/reply").read().split()
        with open(sys.argv[1] + "/requests", "a") as log:
            print(json.dumps({**request, "status": int(status), "at": time.time()}), file=log)
        if wait[:1] == ["after"]:
            time.sleep(int(wait.pop()))
            wait.clear()
        self.send_response(int(status))
        for value in wait:
            self.send_header("Retry-After", value)
        self.end_headers()
socketserver.ThreadingTCPServer(("", 8000), Handler).serve_forever(None)
"""
# Longer than a recovery takes to be confirmed and gathered, so that a further mail would have arrived.
AFTERMATH = 15

Notification = collections.namedtuple("Notification", "at type kind subject text")


def select(settings):
    """The settings of an alert, which reports only incidents unless they have `on`. None gives haven's default."""
    return "" if settings is None else settings if "on =" in settings else settings + "  on = incidents"


class Receiver:
    """An alert that records each notification with its time on the lab's clock. Add `section` to the configuration."""

    def __init__(self, lab, name="receiver", settings=""):
        self.path = os.path.join(lab.directory, name)
        script = program(lab, name + ".sh", '#!/bin/bash\necho "$EPOCHREALTIME $HAVEN_ALERT $HAVEN_EVENT ${HAVEN_SUBJECT:--} '
                         '${HAVEN_TEXT//$\'\\n\'/ }" >>%s\n' % self.path)
        self.section = "alert exec { name = %s  command = %s  %s }\n" % (name, script, select(settings))

    def all(self):
        return [Notification(from_wall(float(at)), *rest) for at, *rest in (line.split(" ", 4) for line in lines(self.path))]

    def summaries(self):
        """Each notification as "TYPE KIND SUBJECT"."""
        return [" ".join(n[1:4]) for n in self.all()]


class Pager:
    """A service that tracks incidents by their keys."""

    def __init__(self, lab, settings=""):
        self.machine = lab.add_client("pager")
        self.reply("202")
        self.machine.serve("pager", sys.executable, "-Ic", PAGER, self.machine.directory)
        self.section = "alert webhook { url = http://%s:8000/  body = '%s'  %s }\n" % (self.machine.address["front"], PAGER_BODY, settings)

    def reply(self, text):
        Path(self.machine.directory, "reply").write_text(text, encoding="ascii")

    def requests(self):
        return [json.loads(line) for line in lines(os.path.join(self.machine.directory, "requests"))]

    def accepted(self):
        return [r for r in self.requests() if r["status"] == 202]

    def open(self):
        """The open incidents, as "SEVERITY TYPE SUBJECT"."""
        latest = {r["key"]: r for r in self.accepted()}
        return sorted("%(severity)s %(type)s %(subject)s" % r for r in latest.values() if r["action"] != "resolve")

    def wait_open(self, incident, timeout):
        wait_for(lambda: incident in self.open(), timeout, lambda: "%s: %s" % (incident, self.open()))


def recorder(lab, name, settings=""):
    """Returns an alert section, and a function that returns its notifications as "TYPE KIND SUBJECT"."""
    path = os.path.join(lab.directory, name)
    command = "/bin/sh -c 'echo $HAVEN_ALERT $HAVEN_EVENT $HAVEN_SUBJECT >>%s'" % path
    return 'alert exec { name = %s  command = "%s"  %s }\n' % (name, command, select(settings)), lambda: lines(path)

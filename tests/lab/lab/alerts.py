"""Receivers that record a cluster's notifications."""
import collections
import os

from .clock import from_wall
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


def recorder(lab, name, settings=""):
    """Returns an alert section, and a function that returns its notifications as "TYPE KIND SUBJECT"."""
    path = os.path.join(lab.directory, name)
    command = "/bin/sh -c 'echo $HAVEN_ALERT $HAVEN_EVENT $HAVEN_SUBJECT >>%s'" % path
    return 'alert exec { name = %s  command = "%s"  %s }\n' % (name, command, select(settings)), lambda: lines(path)

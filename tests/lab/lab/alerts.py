"""Receivers that record a cluster's notifications."""
import os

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


def recorder(lab, name, settings=""):
    """Returns an alert section, and a function that returns its notifications as "TYPE KIND SUBJECT"."""
    path = os.path.join(lab.directory, name)
    command = "/bin/sh -c 'echo $HAVEN_ALERT $HAVEN_EVENT $HAVEN_SUBJECT >>%s'" % path
    return 'alert exec { name = %s  command = "%s"  %s }\n' % (name, command, settings), lambda: lines(path)

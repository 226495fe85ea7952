"""The group "web" of the servers, and a client that uses it."""
import json
import signal
import sys

from lab import wait_for
from lab.tools import ROOT

ADDRESS = "10.77.0.111"


def web(server):
    """(node, state, epoch) of the group, or None."""
    done = server.sh("haven status --json", check=False)
    if done.returncode != 0:
        return None
    [group] = [each for each in json.loads(done.stdout)["groups"] if each["name"] == "web"]
    return group["node"], group["state"], group["epoch"]


LATE = "timed out"  # no answer within 0.1 s
TOLD = "[Errno 104] Connection reset by peer"


class Client:
    """Fetches the page again and again while something happens to the servers. Who waits for an answer when the address
    leaves is TOLD, and asks again, as browsers do; so does who gets it LATE, for the machine may be busy."""

    def __init__(self, machine):
        self.process = machine.start("fetch", sys.executable, ROOT + "/demo/fetch", ADDRESS, 1000000, 0.02, 10, pipe=True)
        assert self.process.stdout.readline().startswith("100 ")

    def end(self):
        """Some more pages, and then what came of all."""
        for _ in range(3):
            self.process.stdout.readline()
        self.process.signal(signal.SIGTERM)
        return json.loads([line for line in self.process.stdout if line.startswith("{")][-1])


def served(server, by):
    wait_for(lambda: (web(server) or ("",))[:2] == (by, "started"), 60, lambda: "%s serves: %s" % (by, web(server)))

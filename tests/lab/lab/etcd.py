"""Debian's etcd on a machine of its own. It has a high priority, because the load of the nodes would not slow such a machine."""
import json
import os
import re
import shutil

from .clock import wait_for

SLOW = re.compile(r'"(?:error|message)":"etcdserver: (request timed out|leader changed|no leader|too many requests)')
KEY = {"key": "L2hhdmVuL2xhYg=="}  # /haven/lab
# Leases depend on etcd's answers. A kernel that schedules by session needs the nice level for the session too.
URGENT = ("sh", "-c", 'echo -15 >/proc/self/autogroup; exec nice -n -15 "$@"', "sh")


class Etcd:
    def __init__(self, lab):
        self.machine = lab.add_machine("etcd", 241, lab.networks)
        self.url = "http://%s:2379" % self.machine.address["front"]
        self.data = os.path.join(self.machine.directory, "data")
        self.daemon = None

    def arbiter(self):
        return "arbiter etcd { endpoint = {%s} }" % self.url

    def start(self, *more):
        self.daemon = self.machine.serve(
            "etcd", *URGENT, shutil.which("etcd"), "--data-dir", self.data, "--listen-client-urls", self.url,
            "--advertise-client-urls", self.url, "--listen-peer-urls", "http://127.0.0.1:2380",
            "--initial-advertise-peer-urls", "http://127.0.0.1:2380",
            "--initial-cluster", "default=http://127.0.0.1:2380", *more)
        wait_for(lambda: self.machine.run("curl", "-sf", self.url + "/health", check=False).returncode == 0, 30,
                 lambda: "etcd to answer\n" + self.daemon.output()[-2000:])

    def ask(self, what, **named):
        """About the lab's key, unless another is named."""
        return self.call("kv/" + what, **dict(KEY, **named))

    def call(self, what, **named):
        """The answer; RuntimeError: it refuses. One that was too slow is asked again."""
        said = []

        def answered():
            done = self.machine.run("curl", "-s", "%s/v3/%s" % (self.url, what), "-d", json.dumps(named), check=False)
            said.append(done.stdout)
            return done.returncode == 0 and not SLOW.search(done.stdout)
        wait_for(answered, 30, lambda: "etcd answers: " + said[-1])
        answer = json.loads(said[-1])
        refused = answer.get("error") or answer.get("message")  # each release has its own word
        if refused:
            raise RuntimeError("etcd: %s: %s" % (what, refused))
        return answer

"""Runs `haven setup` on web1, and types the commands that it prints on web2 and the witness."""
import itertools
import json
import re
import subprocess

from lab import wait_for
from unmodified import ENVIRONMENT

OWN_ADDRESS = "192.168.0.1"
ANSWERS = "--own-address %s --node-address 192.168.0.2 --witness-address 192.168.0.9" % OWN_ADDRESS
COMMAND = "haven setup web2 --witness --yes " + ANSWERS
INVITATION = r"(?m)^(the witness|web2) can join .*\s+(haven join \S+ \S+)"
PATIENCE = 600
NUMBERS = itertools.count()


class Session:
    """One run of the command, as in a terminal of its own. With `typed`, it has a terminal, and gets these answers."""

    def __init__(self, web1, others, command=COMMAND, typed=None):
        """`others` has the machines web2 and witness."""
        self.web1, self.others, self.joined = web1, others, 0
        line = "echo $$ >/run/setup.pid; exec " + command
        if typed is not None:
            web1.write("/run/setup.answers", "".join(answer + "\n" for answer in typed))
            line = "exec script -qec '%s' /dev/null </run/setup.answers" % line
        self.process = web1.start("setup%d" % next(NUMBERS), *ENVIRONMENT, "sh", "-c", line)

    def output(self):
        return self.process.output().replace("\r", "")

    def answer_invitation(self):
        for machine, command in re.findall(INVITATION, self.output())[self.joined:]:
            self.joined += 1
            self.others[machine.split()[-1]].sh(command + " --yes", timeout=PATIENCE)

    def run_until(self, pattern):
        """Returns when the command has printed this, or has ended."""
        def has_printed():
            if (pattern and re.search(pattern, self.output())) or self.process.wrapper.poll() is not None:
                return True
            self.answer_invitation()
            return False

        wait_for(has_printed, PATIENCE, self.output, 0.02)
        assert not pattern or re.search(pattern, self.output()), self.output()

    def kill_after(self, pattern):
        self.run_until(pattern)
        self.web1.sh("kill -KILL $(cat /run/setup.pid)")

    def finish(self):
        self.run_until(None)
        print(self.output())
        return subprocess.CompletedProcess([], self.process.wrapper.wait(), self.output(), "")


def change_network(web1, output):
    """Runs the command that `haven setup` has printed for the next boot."""
    [command] = re.findall(r"(?m)^ +(sed -i .*)", output)
    web1.sh(command + "; sync")
    web1.address["eth0"] = OWN_ADDRESS


def status(machine):
    return json.loads(machine.sh("haven status --json").stdout)

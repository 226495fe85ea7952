"""Runs `haven invite` in the background."""
import os
import re

from lab import wait_for

LINE = re.compile(r"^    (haven join (\S+) (\S+))$", re.MULTILINE)
CONFIG, KEY = "/etc/haven/haven.conf", "/etc/haven/key"


class Invitation:
    """`haven invite` in a terminal of its own."""

    def __init__(self, node, *words):
        log = os.path.join(node.machine.directory, "invite.log")
        if os.path.exists(log):
            os.unlink(log)
        self.process = node.machine.start("invite", "env", "-i", "PATH=/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin",
                                          "haven", "invite", *words)
        wait_for(lambda: LINE.search(self.said()) or not self.process.alive(), 10, "an invitation")
        assert LINE.search(self.said()), self.said()
        self.line, self.where, self.word = LINE.search(self.said()).groups()

    def said(self):
        return self.process.output()

    def end(self):
        """The exit status."""
        return self.process.wrapper.wait(60)

"""Two guests and a witness with a database of databases_haven.py. The data is in the guests' memory."""
import shlex

import databases
from databases_haven import ALL_ENGINES

from .volume_pair import VolumePair, group_text

SETTINGS = {"postgresql": {"ssl": "off"},  # TLS would hide the rows too.
            "mariadb": {"loose_innodb_buffer_pool_size_max": "64M"}}  # A guest's address space is smaller than the default.


class Commands:
    """Runs commands in a guest as Machine.run() does."""

    def __init__(self, guest):
        self.guest, self.name = guest, guest.name

    def run(self, *command, input=None):
        text = "" if input is None else " <<'END-OF-INPUT'\n%s\nEND-OF-INPUT" % input
        return self.guest.run(shlex.join(map(str, command)) + text, timeout=600)


class DatabasePair(VolumePair):
    """The group is named "files", as for the other pairs."""

    def __init__(self, lab, engine):
        self.engine, self.kind = engine, ALL_ENGINES[engine]
        self.groups = [group_text("files", self.kind.resource, "address %s/24 { device = front }" % lab.floating())]
        super().__init__(lab, self.groups, self.install, memory=1536)

    def install(self, guest):
        for place in self.kind.places.values():
            guest.run("mkdir -p %s; mount -t tmpfs -o mode=755,size=1G data %s; chown %s: %s" % (place, place, self.kind.user, place))
        self.kind.install(Commands(guest), SETTINGS.get(self.engine, {}))
        if guest.name == "alpha":
            self.kind.use(Commands(guest))

    def start_writer(self):
        writer = databases.Writer(self.lab.add_client(), self.engine, self.lab.floating(), interval=0.1, **self.kind.client)
        writer.wait_commit(timeout=120)
        return writer

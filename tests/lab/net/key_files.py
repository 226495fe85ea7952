"""Changes the key files of a running cluster."""
import os
import re

from lab.haven import haven_program, run


class Keys:
    """Two keys, and who has which of them in its file: the first seals, all are accepted."""

    def __init__(self, c):
        self.c = c
        self.path = {}
        with open(c.key_path, encoding="utf-8") as f:
            self.line = {1: f.read()}
        fresh = os.path.join(c.lab.directory, "fresh.key")
        run(haven_program(), "keygen", fresh)
        with open(fresh, encoding="utf-8") as f:
            self.line[2] = re.sub(r"(?m)^\d+ ", "2 ", f.read())

    @staticmethod
    def for_node(c):
        """A file of its own for each node."""
        for name in c.nodes:
            c.configure(name, c.text.replace(c.key_path, c.key_path + "." + name))

    def give(self, name, *numbers):
        path = self.c.key_path + "." + name
        with open(path, "w", encoding="utf-8") as f:
            f.write("".join(self.line[n] for n in numbers))
        os.chmod(path, 0o600)
        return path

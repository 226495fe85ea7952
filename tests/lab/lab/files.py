"""Reads and writes the files and small programs of a test."""
import os

DAEMON = "#!/bin/sh\nexec sleep infinity\n"
INIT_SCRIPT = """#!/bin/sh
case $1 in
start) touch /run/started ;;
stop) rm -f /run/started ;;
status) test -e /run/started || exit 3 ;;
esac
"""


def program(lab, name, text):
    """Writes an executable file in the lab's directory, and returns its path."""
    path = os.path.join(lab.directory, name)
    with open(path, "w", encoding="ascii") as f:
        f.write(text)
    os.chmod(path, 0o755)
    return path


def script(c, name, text):
    """As program(), for a shell script."""
    return program(c.lab, name, "#!/bin/sh\n" + text)


def write(path, text="", mode=0o600):
    """Replaces the file atomically."""
    with open(path + ".new", "w", encoding="ascii") as f:
        f.write(text)
    os.chmod(path + ".new", mode)
    os.rename(path + ".new", path)


def read(path):
    with open(path, encoding="utf-8") as f:
        return f.read()


def install(machine, path, text):
    machine.run("sh", "-ec", 'mkdir -p "${0%/*}"; cat >"$0"; chmod 755 "$0"', path, input=text)

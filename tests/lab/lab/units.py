"""Helpers for the systemd units of a server."""

SHUTDOWN = "systemctl start --no-block --job-mode=replace-irreversibly shutdown.target"  # as reboot.target does


def active(node, unit):
    return node.sh("systemctl is-active " + unit, check=False).stdout.strip()


def unit_of_debian(name):
    with open("/usr/lib/systemd/system/%s.service" % name, encoding="utf-8") as f:
        return f.read()

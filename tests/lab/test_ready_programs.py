"""Readiness matrix: programs, users, directories, systemd units and resource agents."""
from lab.hang import Hang
from lab.haven import CALM
from lab.health import wait_healthy, wait_problem

DAEMON = "#!/bin/sh\nexec sleep infinity\n"
INIT_SCRIPT = """#!/bin/sh
case $1 in
start) touch /run/started ;;
stop) rm -f /run/started ;;
status) test -e /run/started || exit 3 ;;
esac
"""
# called as heartbeat's script of that name: DEVICE DIRECTORY ACTION
MOUNT_SCRIPT = """#!/bin/sh
case $3 in
start) mount -t tmpfs -o mode=755 tmpfs $2 && cp /mnt/bin/daemon $2/ ;;
stop) umount $2 || true ;;
status) if mountpoint -q $2; then echo running; else echo stopped; fi ;;
esac
"""


def sh(c, name, text):
    c.machine(name).run("sh", "-ec", text)


def install(machine, path, text):
    machine.run("sh", "-ec", 'mkdir -p "${0%/*}"; cat >"$0"; chmod 755 "$0"', path, input=text)


def group(name, *resources):
    return "group %s {\n    nodes = {alpha, beta}\n%s}\n" % (name, "".join("    %s\n" % r for r in resources))


def private_files(machine):
    """Gives the machine its own /mnt and /etc/passwd, with the user "app"."""
    machine.run("sh", "-ec", """mount -t tmpfs -o mode=755 tmpfs /mnt
                                cp /etc/passwd /mnt/passwd
                                echo app:x:4711:4711::/:/bin/false >>/mnt/passwd
                                mount --bind /mnt/passwd /etc/passwd""")
    install(machine, "/mnt/bin/daemon", DAEMON)


def test_a_standby_that_cannot_run_a_program_is_reported(cluster):
    # resource: its settings, the fault, the problem's code, and a part of its cause
    rows = {
        "process home": ("directory = /mnt/bin/work", "rmdir work", "path-unusable", "/mnt/bin/work: No such file"),
        "process missing": ("", "rm missing", "program-unusable", "No such file"),
        "process mode": ("", "chmod -x mode", "program-unusable", "Permission denied"),
        "process private": ("user = nobody", "chmod 700 private", "program-unusable", "as user nobody: Permission denied"),
        "process crlf": ("", r"sed -i 's/$/\r/' crlf", "program-unusable", "carriage return"),
        "process env": ("", "echo '#!/usr/bin/env absent' >env", "program-unusable", "absent is not in the PATH"),
        "process empty": ("", ": >empty", "program-unusable", "does not begin with #!"),
        "process user": ("user = app", "grep -v ^app: /etc/passwd >/run/p; cat /run/p >/etc/passwd", "user-missing", "user app"),
        "script init": ("", "sed -i 1s,/bin/sh,/bin/absent, init", "program-unusable", "interpreter /bin/absent"),
    }
    c = cluster(timing=CALM, service=None, groups=[
        group("web", *('%s { command = "/mnt/bin/%s"  %s }' % (title, title.split()[1], row[0]) for title, row in rows.items()))])
    for machine in c.machines():
        private_files(machine)
        machine.run("mkdir", "/mnt/bin/work")
        for kind, name in map(str.split, rows):
            install(machine, "/mnt/bin/" + name, DAEMON if kind == "process" else INIT_SCRIPT)
    c.start()
    wait_healthy(c)
    standby = "beta" if c.owner() == "alpha" else "alpha"

    sh(c, standby, "cp -a /mnt/bin /mnt/saved; cp /etc/passwd /mnt/saved/; cd /mnt/bin\n" + "\n".join(row[1] for row in rows.values()))
    for title, (_, _, code, cause) in rows.items():
        problem = wait_problem(c, code, object=title, node=standby, group="web")
        assert cause in problem["cause"] and problem["severity"] == "redundancy-lost", problem
    sh(c, standby, "cp -a /mnt/saved/. /mnt/bin/; cat /mnt/saved/passwd >/etc/passwd")
    wait_healthy(c)


def test_files_that_an_earlier_resource_mounts_are_not_missed_and_a_hung_disk_is_reported(cluster):
    c = cluster(timing=CALM, service=None, groups=[
        group("known", 'script disk { command = "/mnt/bin/Filesystem none /mnt/known"  style = heartbeat }',
              'process linked { command = "/mnt/bin/link"  directory = /mnt/known }'),
        group("unknown", 'script own { command = "/mnt/bin/mount-data none /mnt/unknown"  style = heartbeat }',
              'process inside { command = "/mnt/unknown/daemon" }'),
        group("local", 'process slow { command = "/mnt/slow/daemon" }')])
    for machine in c.machines():
        private_files(machine)
        install(machine, "/mnt/bin/Filesystem", MOUNT_SCRIPT)
        install(machine, "/mnt/bin/mount-data", MOUNT_SCRIPT)
        install(machine, "/mnt/slow/daemon", DAEMON)
        machine.run("sh", "-ec", "mkdir /mnt/known /mnt/unknown; ln -s ../known/daemon /mnt/bin/link")
    c.start()
    wait_healthy(c)

    hang = Hang(c.machine("beta"), "/mnt/slow")
    wait_problem(c, "readiness-unknown", object="process slow", node="beta")
    assert Hang.waiting(c["beta"].pid("core")) == 1
    assert [p["object"] for p in c["beta"].status()["problems"]] == ["process slow"]
    hang.mend()
    wait_healthy(c)

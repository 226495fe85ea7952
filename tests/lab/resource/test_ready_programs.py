"""Readiness matrix: programs, users, directories, systemd units and resource agents."""
from lab import wait_for
from lab.configs import group
from lab.files import DAEMON, INIT_SCRIPT, install
from lab.hang import Hang
from lab.haven import CALM
from lab.health import DETECTION, problems, wait_healthy, wait_problem
from lab.server import SLEEP
from lab.switch import Switch

# called as heartbeat's script of that name: DEVICE DIRECTORY ACTION
MOUNT_SCRIPT = """#!/bin/sh
case $3 in
start) mount -t tmpfs -o mode=755 tmpfs $2 && cp /mnt/bin/daemon $2/ ;;
stop) umount $2 || true ;;
status) if mountpoint -q $2; then echo running; else echo stopped; fi ;;
esac
"""
# /run/NAME.answer replaces the result of the monitor action with an exit status and a reason; /run/NAME.hangs blocks that action;
# /run/NAME.takes delays it by a number of seconds
AGENT = """#!/bin/sh
[ $1 = meta-data ] && exec echo '<resource-agent name="lab"><parameters/><actions/></resource-agent>'
echo $OCF_RESOURCE_INSTANCE $1 $OCF_RESKEY_CRM_meta_interval >>/run/calls
it=/run/$OCF_RESOURCE_INSTANCE
case $1 in
start) [ -e $it.refuses ] && exit 1
       echo 0 >$it.runs
       [ -z "$OCF_RESKEY_CRM_meta_promotable" ] || crm_master -l reboot -v 5 ;;
promote) echo 8 >$it.runs ;;
demote) echo 0 >$it.runs ;;
stop) rm -f $it.runs ;;
monitor) while [ -e $it.hangs ]; do sleep 1; done
         [ -e $it.takes ] && sleep $(cat $it.takes)
         [ -e $it.answer ] && read -r status reason <$it.answer && echo "ocf-exit-reason:$reason" >&2 && exit $status
         exit $(cat $it.runs || echo 7) ;;
esac
"""


def sh(c, name, text):
    c.machine(name).run("sh", "-ec", text)


def private_files(machine):
    """Gives the machine its own /mnt and /etc/passwd, with the user "app"."""
    machine.run("sh", "-ec", """mount -t tmpfs -o mode=755 tmpfs /mnt
                                cp /etc/passwd /mnt/passwd
                                echo app:x:4711:4711::/:/bin/false >>/mnt/passwd
                                mount --bind /mnt/passwd /etc/passwd""")
    install(machine, "/mnt/bin/daemon", DAEMON)


def install_agents(c, names):
    for node in c.nodes.values():
        node.wrap = ["env", "OCF_ROOT=/mnt"]
        private_files(node.machine)
        for name in names:
            install(node.machine, "/mnt/resource.d/lab/" + name, AGENT)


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
        "process later": ("", "sed -i 1s,/bin/sh,/bin/missing, later", "program-unusable", "interpreter /bin/missing"),  # after a script
    }
    c = cluster(timing=CALM, service=None, groups=[
        group("web", "notify = /mnt/bin/notify",
              *('%s { command = "/mnt/bin/%s"  %s }' % (title, title.split()[1], row[0]) for title, row in rows.items()))])
    for machine in c.machines():
        private_files(machine)
        machine.run("mkdir", "/mnt/bin/work")
        install(machine, "/mnt/bin/notify", "#!/bin/sh\n")
        for kind, name in map(str.split, rows):
            install(machine, "/mnt/bin/" + name, DAEMON if kind == "process" else INIT_SCRIPT)
    c.start()
    wait_healthy(c)
    standby = "beta" if c.owner() == "alpha" else "alpha"

    sh(c, standby, "cp -a /mnt/bin /mnt/saved; cp /etc/passwd /mnt/saved/; cd /mnt/bin; rm notify\n"
       + "\n".join(row[1] for row in rows.values()))
    for title, (_, _, code, cause) in rows.items():
        problem = wait_problem(c, code, object=title, node=standby, group="web")
        assert cause in problem["cause"] and problem["severity"] == "redundancy-lost", problem
    assert "/mnt/bin/notify" in wait_problem(c, "program-unusable", object="group web", node=standby, severity="warning")["cause"]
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


def test_a_standby_that_cannot_start_a_unit_is_reported(servers):
    units = {"gone": "not-found", "masked": "masked", "broken": "bad-setting"}
    c = servers(timing=CALM, units=dict.fromkeys(units, SLEEP), groups=[group("web", *("service %s { }" % unit for unit in units))])
    c.start()
    c.wait_group("web", "alpha")
    wait_healthy(c)

    c["beta"].sh("""cd /usr/lib/systemd/system
                    rm gone.service; systemctl mask masked; sed -i /ExecStart/d broken.service; systemctl daemon-reload""")
    for unit, state in units.items():
        assert state in wait_problem(c, "unit-not-loadable", object="service " + unit, node="beta")["cause"]

    c["beta"].sh("kill -STOP $(systemctl show -P MainPID dbus | tee /run/dbus.pid)")
    wait_problem(c, "systemd-unreachable", object="program systemd", node="beta")
    for unit in units:
        c.server["beta"].add_unit(unit + ".service", SLEEP)
    c["beta"].sh("kill -CONT $(cat /run/dbus.pid); systemctl unmask masked; systemctl daemon-reload")
    wait_healthy(c)


def test_agents_that_cannot_work_are_reported(cluster):
    def ocf(name):
        return "ocf %s { agent = lab:%s  monitor-interval = 1s }" % (name, name)

    names = ["first", "shared", "command", "gone"]
    c = cluster(timing=CALM, service=None, groups=[group("web", *map(ocf, names))])
    install_agents(c, names)
    c.start()
    c.wait_group("web", "alpha")
    wait_healthy(c)

    sh(c, "alpha", "echo '190 one path of two' >/run/first.answer")
    sh(c, "beta", """echo '6 no license key' >/run/first.answer
                     echo '5 /srv/shared/app.conf not found' >/run/shared.answer
                     echo "5 Setup problem: couldn't find command: tool" >/run/command.answer
                     mv /mnt/resource.d/lab/gone /mnt/; : >/run/calls""")
    assert "one path of two" in wait_problem(c, "resource-degraded", object="ocf first", node="alpha")["cause"]
    wait_problem(c, "program-unusable", object="ocf gone", node="beta")
    assert "no license key" in wait_problem(c, "agent-cannot-run", object="ocf first", node="beta")["cause"]
    assert "command: tool" in wait_problem(c, "agent-cannot-run", object="ocf command", node="beta")["cause"]
    # an earlier resource may provide the file that "shared" misses
    assert set(c.machine("beta").run("cat", "/run/calls").stdout.splitlines()) == {name + " monitor 0" for name in names[:3]}
    status = c["beta"].status()
    assert not [p for p in status["problems"] + status["unconfirmed"] if p["object"] == "ocf shared"]

    sh(c, "alpha", "rm /run/first.answer")
    sh(c, "beta", "rm /run/first.answer /run/command.answer; mv /mnt/gone /mnt/resource.d/lab/")
    wait_healthy(c)


def test_an_agent_that_hangs_on_the_standby_is_reported(cluster):
    """The hangs begin right after a probe, which is the worst moment. An agent that is always slow does not hang."""
    c = cluster(timing=CALM, service=None, groups=[
        group("web", "ocf short { agent = lab:short }", "ocf long { agent = lab:long  monitor-timeout = 10m }"),
        group("other", "ocf slow { agent = lab:slow  monitor-timeout = 10m }")])
    install_agents(c, ["short", "long", "slow"])
    sh(c, "beta", "echo 23 >/run/slow.takes")
    c.start(wait=False)
    c.wait_status(lambda s: all(g["state"] == "started" for g in s["groups"]), "the groups have started", timeout=120)
    wait_healthy(c)
    c.move_when_fit("web", "alpha")
    wait_healthy(c)

    sh(c, "beta", ": >/run/calls")
    c["beta"].haven("reload")  # repeats the readiness checks at once
    wait_for(lambda: {"short", "long"} <= set(c.machine("beta").run("cat", "/run/calls").stdout.split()), 60, "the probes have run")
    sh(c, "beta", "touch /run/short.hangs /run/long.hangs")

    def names_both(status):
        assert not problems(status, object="ocf slow")
        return {p["object"] for p in problems(status, "agent-probe-failed", node="beta")} == {"ocf short", "ocf long"}

    c.wait_status(names_both, "both hangs are listed", timeout=DETECTION)
    sh(c, "beta", "rm /run/short.hangs /run/long.hangs")
    c["beta"].haven("reload")
    wait_healthy(c)


def test_a_replica_that_does_not_start_is_reported(cluster, lab):
    power = Switch(lab)
    try:
        c = power.cluster = cluster(timing=CALM, arbiter="none", service=None, extra=power.text(), groups=[
            group("db", "ocf db { agent = lab:db  promotable = yes  monitor-interval = 1s }")])
        install_agents(c, ["db"])
        c.reconfigure(c.text.replace("cluster lab {", "cluster lab {\n    accept = {instance-unverified}"))
        c.start()
        c.wait_group("db", "alpha")
        wait_healthy(c)
        sh(c, "beta", "touch /run/db.refuses; rm /run/db.runs")
        assert "not running as a replica" in wait_problem(c, "instance-not-promotable", object="ocf db", node="beta")["cause"]
        sh(c, "beta", "rm /run/db.refuses")
        wait_healthy(c)
    finally:
        power.end()

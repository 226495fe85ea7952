"""Command checks that run as root or as a named user, and a keepalived pair whose script and routes need them."""
import json
import os
import re

from lab import wait_for
from lab.haven import CALM, haven_program
from lab.health import wait_healthy, wait_problem

PROBE = '#!/bin/sh\necho "$(id -un) $(id -gn) $HOME" >"/mnt/seen/$1"\ntest ! -e "/mnt/$1.broken"\n'
KEEPALIVED = """global_defs {
    script_user root
}
vrrp_script private {
    script "/mnt/private/probe imported"
    interval 5
}
vrrp_instance web {
    interface front
    priority %d
    unicast_src_ip %s
    virtual_ipaddress {
        %s/24
    }
    virtual_routes {
        172.31.0.0/16 via %s dev front
    }
    track_script {
        private
    }
}
"""


def prepare(c):
    """Gives each machine the user "app", a probe that everybody can run, and one that only root can run."""
    for machine in c.machines():
        machine.run("sh", "-ec", """mount -t tmpfs -o mode=755 tmpfs /mnt; cd /mnt; mkdir -m 777 seen; mkdir -m 700 private
                                    cat >probe; chmod 755 probe; cp probe private/
                                    cp /etc/passwd without; (cat without; echo app:x:4711:65534::/home/app:/bin/false) >with
                                    cp with passwd; mount --bind passwd /etc/passwd""", input=PROBE)


def check(name, user, directory="/mnt"):
    return 'check command { name = %s  command = "%s/probe %s"  %s  interval = 5s  timeout = 5s  quick = 500ms  fall = 2  rise = 1 }' % (
        name, directory, name, "user = " + user if user else "")


def wait_seen(c, node, name, pattern):
    wait_for(lambda: re.match(pattern, c.machine(node).run("cat", "/mnt/seen/" + name, check=False).stdout), 30,
             "check %s runs as '%s' on %s" % (name, pattern, node))


def privileged_helpers(c, node):
    return c.machine(node).run("pgrep", "-u", "root", "-x", "haven-commands", check=False).stdout.split()


def test_checks_run_as_their_users_and_a_missing_user_is_a_problem(cluster):
    c = cluster(timing=CALM, service=None)
    prepare(c)
    plain = c.text.replace("group web {", "group web {\n%s\n" % check("plain", ""))
    checks = "\n%s\n%s\n" % (check("secret", "root", "/mnt/private"), check("named", "app:daemon"))
    c.reconfigure(re.sub(r"node \w+ \{", lambda m: m[0] + checks, plain).replace("group web {", "group web {\n%s\n" % check("own", "app")))
    c.start()
    c.wait_group("web", "alpha")
    for name, pattern in (("secret", "root root /root$"), ("named", "app daemon /home/app$"), ("own", "app "),
                          ("plain", "(haven|nobody) ")):
        wait_seen(c, "alpha", name, pattern)
    wait_healthy(c)

    c.machine("beta").run("sh", "-c", "cat /mnt/without >/etc/passwd")
    for subject in ("health checks", "group web"):
        assert "user app does not exist" in wait_problem(c, "user-missing", node="beta", object=subject)["cause"]
    tried = c.machine("beta").run(haven_program(), "checks", "--json", "--try", "command { command = /bin/true  user = app }", check=False)
    assert json.loads(tried.stdout)["reason"] == "local" and "user app does not exist" in tried.stdout, tried.stdout
    c.machine("beta").run("sh", "-c", "cat /mnt/with >/etc/passwd")
    wait_healthy(c)

    c.machine("alpha").run("touch", "/mnt/secret.broken")
    c.wait_group("web", "beta")

    assert len(privileged_helpers(c, "beta")) == 1
    c.reconfigure(plain)
    for name in c.nodes:
        c[name].haven("reload")
    wait_for(lambda: not privileged_helpers(c, "beta"), 30, "the privileged helper ends with the last check that needs it")


def test_an_imported_script_runs_as_root_and_a_route_of_the_node_survives(lab, cluster):
    c = cluster(service=None)
    prepare(c)
    files = []
    for name, priority in (("alpha", 150), ("beta", 100)):
        files.append("%s=%s" % (name, os.path.join(lab.directory, name + ".conf")))
        with open(files[-1].partition("=")[2], "w", encoding="utf-8") as f:
            f.write(KEEPALIVED % (priority, c.machine(name).address["front"], c.address, lab.gateway()))
    alpha = c.machine("alpha")
    alpha.run("ip", "route", "add", "172.31.0.0/16", "dev", "front")
    own = alpha.run("ip", "route", "show", "172.31.0.0/16").stdout
    c.reconfigure(alpha.run(haven_program(), "import", "keepalived", *files).stdout.replace("{", "{ key = %s " % c.key_path, 1))
    c.start()
    c.wait_group("web", "alpha")
    wait_seen(c, "alpha", "imported", "root ")
    assert "via " + lab.gateway() in alpha.run("ip", "route", "get", "172.31.0.1").stdout
    alpha.run("touch", "/mnt/imported.broken")
    c.wait_group("web", "beta")
    assert alpha.run("ip", "route", "show", "172.31.0.0/16").stdout == own


def test_a_node_check_with_a_timeout_above_its_interval_never_overlaps(cluster):
    c = cluster(timing=CALM, service=None)
    prepare(c)
    for machine in c.machines():
        machine.run("sh", "-c", "cat >/mnt/probe", input="#!/bin/sh\nexec >>/mnt/seen/slow\necho begin; sleep 0.5; echo end\n"
                                                         "test ! -e /mnt/broken\n")
    slow = "\ncheck command { command = /mnt/probe  interval = 100ms  timeout = 30s  fall = 1  rise = 1 }\n"
    c.reconfigure(re.sub(r"node \w+ \{", lambda m: m[0] + slow, c.text))
    c.start()
    wait_seen(c, "alpha", "slow", "(begin\nend\n){4}")
    c.wait_group("web", "alpha")
    wait_healthy(c)
    c.machine("alpha").run("touch", "/mnt/broken")
    c.wait_group("web", "beta")

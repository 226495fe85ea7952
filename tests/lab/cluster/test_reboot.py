"""An administrator forgets that haven is there: `reboot`, `poweroff` and needrestart, with Debian's units and haven's default timing."""
import glob
import os
import subprocess
import sys

import pytest

import databases
from lab import health, now, wait_for
from lab.haven import haven_program
from lab.server import SLEEP
from lab.tools import PG_VERSION, build, run
from lab.witness import Witness

ADDRESS = "10.77.0.111"
NGINX = "service nginx { }"
DATABASE = "postgresql main { data = /var/lib/postgresql/%s/main }" % PG_VERSION
INSTALL_POSTGRESQL = """rm -rf /etc/postgresql; ln -sfn /run /var/run
install -d -o postgres -g postgres /etc/postgresql /var/lib/postgresql /var/log/postgresql
pg_createcluster {0} main -o listen_addresses='*' -- --no-sync
echo 'host all all 10.77.0.0/16 trust' >>/etc/postgresql/{0}/main/pg_hba.conf
""".format(PG_VERSION)
INSTALL_PAGE = "hostname >/var/www/html/index.html\n"
# A visitor arrives every 50 ms for at most ten minutes, and prints when and by which node it was served.
VISITORS = """import os, threading, time, urllib.request
def visit():
    try:
        node = urllib.request.urlopen("http://%s/").read()
        os.write(1, b"%%f %%s" %% (time.clock_gettime(time.CLOCK_BOOTTIME), node))
    except Exception:
        pass
for _ in range(12000):
    threading.Thread(target=visit, daemon=True).start()
    time.sleep(0.05)
""" % ADDRESS
# A stop that lasts until the test ends it.
HELD_STOP = "ExecStop=/bin/sh -c 'until [ -e /run/released ]; do sleep 0.1; done'\nTimeoutStopSec=infinity\n"


def group(*lines):
    return ["group web {\n nodes = {alpha, beta}\n %s\n address %s/24 { }\n}\n" % ("\n ".join(lines), ADDRESS)]


def unit(dependencies="", service=""):
    return "[Unit]\nDefaultDependencies=yes\n" + dependencies + "\n" + SLEEP + service


def start(c):
    c.start(timeout=120)
    c.wait_group("web", "alpha")
    return c


def start_with_database(lab, servers, *resources, prepare=""):
    witness = Witness(lab)
    c = servers(timing={}, arbiter=witness.arbiter(), groups=group(DATABASE, *resources), prepare=INSTALL_POSTGRESQL + prepare)
    run(haven_program(), "keygen", c.key_path)
    witness.serve("lab", c.key_path)
    witness.start()
    health.wait_healthy(start(c))
    return c


def failures(node):
    return [event["text"] for event in node.events() if event["kind"] in ("group-failed", "group-restarted", "group-broken")]


class Visitors:
    def __init__(self, client):
        self.late = client.lab.late
        self.process = client.serve("visitors", "env", "no_proxy=*", sys.executable, "-c", VISITORS)

    def served(self):
        return [(float(at), node) for at, node in map(str.split, self.process.output().split("\n")[:-1])]

    def wait_served(self, node):
        after = now()
        return wait_for(lambda: next((at for at, by in self.served() if at > after and by == node), None), 60, node + " serves the page")

    def outage(self, action):
        """The longest time without a page while `action` moves the group to beta, without the delays of a busy computer."""
        began = self.wait_served("alpha")
        action()
        self.wait_served("beta")
        times = sorted(at for at, _ in self.served() if at >= began)
        first, last = max(zip(times, times[1:]), key=lambda gap: gap[1] - gap[0])
        return last - first - self.late.between(first, last)


def compare_shutdown_with_move(c, client, shut_down):
    visitors = Visitors(client)
    move = visitors.outage(lambda: c.haven("move", "web", "beta"))
    c.move_when_fit("web", "alpha")
    health.wait_healthy(c)
    shutdown = visitors.outage(shut_down)
    print("outage: move %.2f s, shutdown %.2f s" % (move, shutdown))
    assert shutdown <= move + 1
    assert "has stopped its groups and left the cluster" in c["alpha"].log() and not failures(c["beta"])


@pytest.mark.timing
@pytest.mark.parametrize("command", ["reboot", "poweroff"])
def test_shutdown_of_the_readme_example_is_a_switchover(lab, servers, command):
    c = start(servers(timing={}, arbiter="ping", groups=group(NGINX), prepare=INSTALL_PAGE))
    compare_shutdown_with_move(c, lab.add_client(), lambda: c.shut_down("alpha", command))
    c.power_on("alpha")
    c.wait_node("alpha", "online", names=c.nodes)
    health.wait_healthy(c)


@pytest.mark.timing
def test_reboot_with_a_database_and_a_mirror_is_a_switchover(lab, servers):
    c = start_with_database(lab, servers, "mirror /var/uploads { }", NGINX, prepare=INSTALL_PAGE + "mkdir /var/uploads")
    client = lab.add_client()
    writer = databases.Writer(client, "postgresql", ADDRESS)
    writer.wait_commit()

    def upload_and_reboot():
        c["alpha"].sh("echo last >/var/uploads/file")
        c.shut_down("alpha")
    compare_shutdown_with_move(c, client, upload_and_reboot)
    writer.wait_commit()
    assert c["beta"].sh("cat /var/uploads/file").stdout == "last\n"
    c.power_on("alpha")
    c.wait_node("alpha", "online", names=c.nodes)
    health.wait_healthy(c)
    databases.check([writer])


def test_groups_are_handed_over_when_the_bus_stops_first(servers):
    prepare = "sed -i 's/ dbus.service//' /usr/local/lib/systemd/system/havend.service; systemctl daemon-reload"
    after_the_bus = "ExecStop=/bin/sh -c 'while pgrep -x dbus-daemon; do sleep 0.1; done'\n"
    c = start(servers(units={"app": unit(service=after_the_bus)}, groups=group(NGINX, "service app { }"), prepare=prepare))
    c.shut_down("alpha", timeout=30)
    c.wait_group("web", "beta")
    assert "has stopped its groups and left the cluster" in c["alpha"].log()


def test_handover_does_not_wait_for_the_order_of_units(servers):
    """systemd would stop `app` only after `slow` and `proxy`, and `docker` only after havend."""
    units = {"docker": unit(), "proxy": unit("After=app.service"), "app": unit(), "slow": unit("After=app.service", HELD_STOP)}
    c = start(servers(units=units, groups=group("service docker { }", "service proxy { }", "service app { }"),
                      prepare="systemctl start slow"))
    c["alpha"].sh("systemctl reboot")
    c.wait_group("web", "beta", names=["beta"])
    assert c["alpha"].sh("systemctl show -P Result docker proxy app").stdout.split() == ["success"] * 3


def test_handover_waits_for_a_unit_that_requires_the_service(servers):
    units = {"app": unit(), "worker": unit("Requires=app.service\nAfter=app.service", HELD_STOP),
             "slow": unit("After=app.service", HELD_STOP.replace("released", "never"))}
    c = start(servers(units=units, groups=group("service app { }")))
    c["alpha"].sh("systemctl start worker slow; systemctl reboot")
    wait_for(lambda: c["alpha"].sh("systemctl show -P ActiveState haven-keeps-app").stdout == "inactive\n", 30, "haven stops app")
    c.wait_group("web", "beta", "starting")
    c["alpha"].sh("systemctl is-active app; touch /run/released")
    c.wait_group("web", "beta", names=["beta"])


def test_unit_that_goes_down_during_a_shutdown_has_not_failed(servers):
    """havend's own stop waits for `slow`."""
    c = start(servers(units={"app": unit(), "slow": unit("After=multi-user.target", HELD_STOP)}, groups=group("service app { }")))
    c["alpha"].sh("systemctl start slow; systemctl daemon-reload; systemctl reboot; systemctl is-active havend; systemctl kill app")
    c.wait_group("web", "beta", names=["beta"])
    c.wait_node("alpha", "offline", names=["beta"])
    assert not failures(c["beta"]) and "is down" not in c["alpha"].log()


@pytest.fixture
def needrestart():
    """The unpacked package. Its installation would make apt restart the services of this computer."""
    directory = os.path.join(build(), "needrestart")
    if not os.path.exists(directory + "/usr/sbin/needrestart"):
        os.makedirs(directory, exist_ok=True)
        if subprocess.run("apt-get download needrestart", shell=True, cwd=directory, capture_output=True, check=False).returncode != 0:
            pytest.skip("apt cannot provide needrestart")
        run("dpkg-deb", "-x", glob.glob(directory + "/*.deb")[0], directory)
    return directory


@pytest.mark.parametrize("maintenance", [False, True], ids=["normal", "maintenance"])
def test_library_upgrade_with_needrestart_stops_nothing(lab, servers, needrestart, maintenance):
    c = start_with_database(lab, servers, prepare="""cp -a %s/etc/needrestart /etc; mkdir /usr/local/lib/own
        cp -L /usr/lib/*/libxml2.so.2 /usr/lib/*/libsodium.so.23 /usr/local/lib/own
        echo /usr/local/lib/own >/etc/ld.so.conf.d/0.conf; ldconfig -X""" % needrestart)
    alpha = c["alpha"]

    def server_and_epoch():
        return alpha.sh("head -1 /var/lib/postgresql/*/main/postmaster.pid").stdout, c.wait_group("web", "alpha")["groups"][0]["epoch"]
    before, core = server_and_epoch(), alpha.pid("core")
    if maintenance:
        c.haven("maintenance", "on")
    alpha.sh("cd /usr/local/lib/own; for name in *; do cp $name new; mv new $name; done\n"
             "PERL5LIB={0}/usr/share/perl5 {0}/usr/sbin/needrestart -l -r a -u NeedRestart::UI::stdio".format(needrestart))
    assert alpha.pid("core") != core and server_and_epoch() == before
    assert "libxml2" in health.wait_problem(c, "data-restart-pending", node="alpha")["cause"]
    assert server_and_epoch() == before

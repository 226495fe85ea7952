"""The clusters from which record.py takes samples, and on which test_samples.py replays them."""
import concurrent.futures
import contextlib
import pathlib
import socket
import sys

from lab import wait_for
from lab.alerts import HOOK
from lab.haven import NO_DEATH, group_text, haven_program, process_text, run
from lab.rtnl import enter_namespace
from lab.witness import Witness

ADDRESS, SERVER = "10.77.0.111", "10.77.0.200"
BUSY = """
import http.server, socketserver
class Busy(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(503)
        self.send_header("Retry-After", "60")
        self.end_headers()
socketserver.TCPServer(("", 8080), Busy).serve_forever()
"""
MONITORING = """watch night {
    hosts = 10.77.0.200
    on = "group web"
    service backup { check trap { group = tapes  service = backup } }
    service ssh { check tcp { port = 22  interval = 1s } }
    service mail { check tcp { port = 25  interval = 1s } }
    service hook { check tcp { port = 8000  interval = 1s } }
}
group page {
    nodes = {alpha}
    process slow { command = "/bin/sleep infinity"  ready-after = 3s }
    check http { url = "http://10.77.0.200:8080/"  interval = 1s }
}
alert webhook {
    name = chat  url = http://10.77.0.200:8000/  header = {"X-Team: ops"}  body = '{"title": "{{summary}}"}'
    on = down  for = night:ssh  most = "20 in 1h"  gather = 1s
}
# The first delivery fails, so the leader passes its turn. The second one does not end.
alert exec { name = pager  command = "/bin/sh -c 'mkdir %s/paged || sleep 600; false'"  on = down  for = night:ssh  timeout = 10m }
"""
FILES = "mkdir -p /mnt/app/conf.d; cd /mnt/app; echo 'workers 4' >main.conf; chmod 640 main.conf; ln -s main.conf link"
OWN_ETC = """mkdir /run/etc /run/work; mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work etc /etc
mkdir -p /etc/haven"""
CAPABILITY = "setcap cap_net_bind_service=ep "
APPLICATION = r"""mkdir -p /var/lib/dpkg/info /usr/local/bin /etc/app; cd /var/lib/dpkg; echo 'workers 4' >/etc/app/app.conf
for name in app plugin; do
    printf 'Package: %s\nStatus: install ok installed\nArchitecture: all\nDepends: app\n\n' $name >>status
    echo /usr/local/bin/$name >info/$name.list; install /dev/null /usr/local/bin/$name
done
echo /lib/systemd/system/app.service >>info/app.list
ip route add 10.9.0.0/16 via 10.77.0.254
"""


def monitored_pair(lab, cluster):
    """Returns a pair with a witness, which are not started yet, and the machine that the pair monitors."""
    server, witness = lab.add_client("server"), Witness(lab)
    server.start("hook", sys.executable, "-c", HOOK, SERVER)
    server.start("busy", sys.executable, "-c", BUSY)
    wait_for(lambda: server.run("ss", "-Hltn").stdout.count(":80") == 2, 30, "the servers listen")
    web = group_text("web", ["alpha", "beta"], ADDRESS, failback="manual", first=process_text(), body="keep-connections = 10m")
    c = cluster(timing=NO_DEATH, arbiter=witness.arbiter(), groups=[web], service=None, watch=False, extra=MONITORING % lab.directory)
    run(haven_program(), "keygen", c.key_path)
    witness.serve("lab", c.key_path)
    return c, witness, server


def set_key(c, key):
    """`key` is the content of a recorded key file, or None for a new key."""
    run(haven_program(), "keygen", c.key_path)
    if key:
        pathlib.Path(c.key_path).write_bytes(key)
    return c


def administered_pair(cluster, key=None):
    """Returns a running pair whose configuration has no path of the lab. Only alpha has the files that both should have."""
    c = cluster(timing={**NO_DEATH, "key": "/mnt/key"}, service=None,
                groups=[group_text("web", ["alpha", "beta"], ADDRESS, failback="manual", body="same = {/mnt/app}")])
    set_key(c, key)
    for machine in c.machines():
        machine.run("sh", "-ec", "mount -t tmpfs -o mode=755 tmpfs /mnt; cp -p $0 $1 /mnt\n" + OWN_ETC, c.key_path,
                    c.config_path(machine.name))
    c.config_path = lambda name: "/mnt/haven.conf"
    c.machine("alpha").run("sh", "-ec", FILES)
    c.machine("beta").run("sh", "-ec", "mkdir /mnt/app; echo stray >/mnt/app/stray")
    c.start()
    c.move_when_fit("web", "alpha")
    return c


@contextlib.contextmanager
def immutable(machine, path):
    machine.run("chattr", "+i", path)
    yield
    machine.run("chattr", "-i", path)


def application_pair(servers, prepare=""):
    web = group_text("web", ["alpha", "beta"], ADDRESS, first="same = {/etc/app}\nservice app { }")
    return servers(timing=NO_DEATH, prepare=APPLICATION + prepare, groups=[web],
                   units={"app": "[Service]\nExecStart=/usr/bin/python3 -m http.server 80\n"})


def connect(machine, address, port):
    with concurrent.futures.ThreadPoolExecutor(1, initializer=enter_namespace, initargs=(machine.netns_path,)) as pool:
        return pool.submit(socket.create_connection, (address, port), 120).result()

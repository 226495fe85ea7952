"""A real server on a node gets clients again only when it listens."""
import sys

import pytest

from lab import sleep
from lab.files import program
from lab.health import wait_healthy

pytestmark = pytest.mark.simulated
SERVER = """#!%s -I
import socket, time
time.sleep(6)
listener = socket.create_server(("", 80))
while True:
    with listener.accept()[0] as connection:
        connection.send(socket.gethostname().encode() + b"\\n")
""" % sys.executable
CLIENT = "for i in $(seq 150); do read -r name </dev/tcp/10.77.0.111/80 || name=refused; echo $name; sleep 0.1; done"
FARM = """
group servers { nodes = {beta, gamma}  everywhere = yes  process pages { command = %s } }
group lb {
    nodes = {alpha}
    director farm {
        backend = nft
        masquerade = yes
        pool all { real 10.77.0.2:80 { }  real 10.77.0.3:80 { }  check tcp { } }
        virtual 10.77.0.111:80 { pool = all }
    }
    address 10.77.0.111/24 { device = front }
}
"""


def test_server_that_listens_late_refuses_no_client_after_a_short_standby(lab, cluster):
    c = cluster(nodes=3, arbiter="none", service=None, groups=[FARM % program(lab, "pages", SERVER)])
    client = lab.add_client()
    c.machine("alpha").run("sysctl", "-qw", "net.ipv4.ip_forward=1")
    c.start()
    sleep(10)
    wait_healthy(c)
    c.haven("standby", "gamma", "--wait")
    c.haven("online", "gamma")
    assert set(client.run("bash", "-c", CLIENT).stdout.split()) == {"beta", "gamma"}

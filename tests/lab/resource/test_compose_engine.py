"""The watcher of a compose project, with an imitated engine that systemd starts through docker.socket."""
import json
import os
import shutil

import pytest

import compose_imitation
from lab import wait_for
from lab.server import Server, install_haven

READY, START_FAILED = 0, 4


@pytest.fixture
def server(lab):
    made = Server(lab, "alpha", 1)
    install_haven(made.root)
    for path in ("bin/dockerd", "bin/watch", "lib/docker/cli-plugins/docker-compose"):
        os.makedirs(os.path.dirname("%s/usr/local/%s" % (made.root, path)), exist_ok=True)
        shutil.copy(compose_imitation.__file__, "%s/usr/local/%s" % (made.root, path))
    made.add_unit("docker.socket", "[Socket]\nListenStream=/run/docker.sock\n")
    made.add_unit("docker.service", "[Unit]\nRequires=docker.socket\nAfter=docker.socket\n[Service]\nExecStart=/usr/local/bin/dockerd\n")
    made.wait_up()
    made.sh("chmod -R a+x /usr/local; mkdir /var/shop; touch /var/shop/compose.yaml")
    made.sh("systemctl daemon-reload; systemctl start docker.socket")
    return made


def watch(server, **command):
    """Returns a function that returns the latest report."""
    program = server.sh("find /usr/local -type f -name haven-compose").stdout.strip()
    process = server.machine.start("watch", "/usr/local/bin/watch", program, json.dumps(command))
    wait_for(lambda: "}\n" in process.output(), 30, process.output)
    return lambda: json.loads([line for line in process.output().split("\n")[:-1] if line.startswith("{")][-1])


def test_stopped_engine_stays_stopped(server):
    report = watch(server, run=0, is_passive=True)
    assert report()["unusable"] == ""
    first = server.sh("systemctl show -P InvocationID docker").stdout
    server.sh("systemctl stop docker")
    wait_for(lambda: "Connection refused" in report()["unusable"] or server.sh("systemctl show -P MainPID docker").stdout != "0\n",
             30, report)
    assert server.sh("systemctl show -P ActiveState docker").stdout == "inactive\n"
    assert server.sh("systemctl show -P InvocationID docker").stdout in (first, "\n")
    server.sh("systemctl start docker")
    wait_for(lambda: report()["unusable"] == "", 30, report)


def test_failover_replaces_a_container_that_compose_1_cannot_recreate(server):
    server.write("/var/container", "outdated exited")
    report = watch(server, run=1, is_current=True)
    wait_for(lambda: report()["phase"] in (READY, START_FAILED), 30, report)
    assert (report()["phase"], server.sh("cat /var/container").stdout) == (READY, "new running"), report()

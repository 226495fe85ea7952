"""The on-up and on-down commands of a director, driven by an HTTP check with a digest."""
import hashlib
import sys
from pathlib import Path

import pytest

from lab import wait_for
from lab.haven import NO_DEATH, group_text

pytestmark = pytest.mark.memory
SERVE = """
import http.server, socketserver, sys, os
os.chdir(sys.argv[1])
socketserver.ThreadingTCPServer(("", 80), http.server.SimpleHTTPRequestHandler).serve_forever()
"""
RECORD = '#!/bin/sh\necho "$1 $HAVEN_STATE $HAVEN_ACTIVE $HAVEN_DIRECTOR $HAVEN_POOL $HAVEN_SERVER $HAVEN_VIRTUAL" >>%s\n'
DIRECTOR = """director front {{
backend = nft
pool farm {{
    on-up = "{record} pool"
    on-down = /bin/false
    real {server}:80 {{ on-down = "{record} 'a;b'" }}
    check http {{ url = "http://%h/page"  digest = {digest}  interval = 200ms  timeout = 30s  fall = 1  rise = 1 }}
}}
virtual 10.77.0.111:80 {{ pool = farm  on-down = "{record} virtual"  on-up = /bin/false }}
virtual 10.77.0.111:81 {{ pool = farm }}
}}"""


@pytest.mark.parametrize("algorithm, size", [("md5", 10), ("sha256", 2 << 20)])
def test_each_node_runs_the_commands_once_for_each_change(cluster, lab, algorithm, size):
    directory, server = Path(lab.directory), lab.add_client()
    record, log, good = directory / "record", directory / "calls", b"x" * size

    def publish(content):
        (directory / "new").write_bytes(content)
        (directory / "new").replace(directory / "page")

    def wait_calls(*kinds):
        expected = sorted(kind % active for kind in kinds for active in ("yes", "no"))
        wait_for(lambda: sorted(" ".join(line.split()) for line in log.read_text().splitlines()) == expected, 30, log.read_text)

    publish(good)
    log.touch()
    record.write_text(RECORD % log)
    record.chmod(0o755)
    server.serve("web", sys.executable, "-c", SERVE, directory)
    wait_for(lambda: ":80 " in server.run("ss", "-ltn").stdout, 30, "the web server")
    address = server.address["front"]
    director = DIRECTOR.format(record=record, server=address, digest=hashlib.new(algorithm, good).hexdigest().upper())
    c = cluster(groups=[group_text("lb", ["alpha", "beta"], "10.77.0.111", first=director)], arbiter="none", timing=NO_DEATH)
    c.start()

    def failures():
        return c["beta"].haven("events").stdout.count("the on-up command of tcp 10.77.0.111:80 failed: exit status 1")

    wait_for(lambda: failures() == 1, 30, "the service's on-up command at startup")
    publish(good[:-1] + b"y")
    down = ["a;b down %%s front farm %s:80" % address, "virtual down %s front tcp 10.77.0.111:80"]
    wait_calls(*down)
    assert hashlib.new(algorithm, good[:-1] + b"y").hexdigest() in c["alpha"].haven("events").stdout
    c.reconfigure(c.text.replace(":81 {", ":79 {"))
    for node in c.running():
        node.haven("reload")
    publish(good)
    wait_for(lambda: failures() == 2, 30, "the service's on-up command after the recovery")
    wait_calls(*down, "pool up %%s front farm %s:80" % address)

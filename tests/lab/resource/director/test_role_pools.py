"""Pools that select a database role report the servers that fail, and not those that have another role."""
import os

import pytest

from lab.haven import group_text
from lab.health import problems, wait_healthy, wait_problem
from lab.tools import PG_BIN, build

pytestmark = [pytest.mark.memory,
              pytest.mark.skipif(not os.path.exists(os.path.join(build(), "bin", "haven-nft")) or not os.path.exists(PG_BIN + "/initdb"),
                                 reason="needs libnftables and PostgreSQL")]
DIRECTOR = """director front {
    backend = nft
    pool primary {
        real 10.77.0.200:5432 { }  real 10.77.0.200:5433 { }
        check postgresql { user = postgres  query = "SELECT pg_is_in_recovery()"  expect = "^f"  interval = 1s }
    }
    pool replica {
        real 10.77.0.200:5432 { }  real 10.77.0.200:5433 { }
        check postgresql { user = postgres  query = "SELECT pg_is_in_recovery()"  expect = "^t"  interval = 1s }
    }
    pool leader {
        real 10.77.0.200:8200 { }  real 10.77.0.200:8503 { }
        check http { url = "http://%h:%p/primary"  strict = yes  interval = 1s }
    }
    virtual 10.77.0.111:5432 { pool = primary }
    virtual 10.77.0.111:5433 { pool = replica }
    virtual 10.77.0.111:8008 { pool = leader }
}"""
STATUS = """
import http.server, sys
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(int(sys.argv[2]))
        self.end_headers()
http.server.HTTPServer(("", int(sys.argv[1])), Handler).serve_forever()
"""


def test_only_a_failed_server_is_reported(cluster, lab):
    db = lab.add_client("db")
    as_postgres = ("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups")
    db.run("install", "-d", "-o", "postgres", "/run/db")
    db.run(*as_postgres, "sh", "-ec", "cd /run/db; %s/initdb -N 5432; echo 'host all all all trust' >>5432/pg_hba.conf;"
           "cp -a 5432 5433; touch 5433/standby.signal" % PG_BIN)
    for port in 5432, 5433:
        db.serve("postgres", *as_postgres, PG_BIN + "/postgres", "-D", "/run/db/%d" % port, "-p", port, "-h", "*", "-k", "")
    db.serve("leader", "python3", "-c", STATUS, 8200, 200)
    follower = db.start("follower", "python3", "-c", STATUS, 8503, 503)
    c = cluster(service=None, groups=[group_text("lb", ["alpha", "beta"], "10.77.0.111", first=DIRECTOR)])
    for machine in c.machines():
        machine.run("sysctl", "-qw", "net.ipv4.ip_forward=1")
    c.start()
    c.wait_status(lambda _: c[c.owner("lb")].haven("lvs").stdout.count("1 of 2 servers up") == 3, "each pool has chosen its server")
    wait_healthy(c)

    follower.kill()
    db.serve("broken", "python3", "-c", STATUS, 8503, 500)
    wait_problem(c, "real-server-down", object="real 10.77.0.200:8503")
    assert len(problems(c["alpha"].status())) == 1

    # A server that refuses the login with an error message has no role.
    db.run("sh", "-ec", "cd /run/db/5433; echo 'host all all all reject' >pg_hba.conf; kill -HUP $(head -n1 postmaster.pid)")
    wait_problem(c, "real-server-down", object="real 10.77.0.200:5433")

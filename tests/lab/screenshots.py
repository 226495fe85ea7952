"""Regenerates docs/dashboard-*.png: HAVEN_BUILD=build tests/lab/run tests/lab/screenshots.py"""
import os

from lab import dashboard
from lab.dashboard import PAGE
from lab.haven import group_text, process_text
from lab.health import wait_healthy, wait_problem
from lab.probe import ECHO_PORT

browser = dashboard.browser

DOCS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "docs")
NODES = ["web1", "web2", "web3"]
SERVERS = ["10.77.0.%d" % (i + 1) for i in range(len(NODES))]
TIMING = {"heartbeat": "200ms", "dead": "2s"}
DIRECTOR = """director http {
    backend = nft
    masquerade = yes
    pool shop { %s  check tcp { } }
    virtual 10.77.0.113:80 { pool = shop }
}""" % " ".join("real %s:%d { }" % (server, ECHO_PORT) for server in SERVERS[1:])


def served_group(name, nodes, address, program, port):
    return group_text(name, nodes, address, "check tcp { address = %s  port = %d }" % (address, port), first=process_text(port, program))


def test_take_screenshots(lab, cluster, browser):
    for name in NODES:
        lab.add_node(name).run("sysctl", "-qw", "net.ipv4.ip_forward=1")
    client = lab.add_client()
    c = cluster(nodes=NODES, timing=TIMING, arbiter="none", groups=[
        served_group("shop", NODES, "10.77.0.111", "nginx", 8080),
        served_group("mail", ["web2", "web1", "web3"], "10.77.0.112", "postfix", 2525),
        group_text("balancer", ["web3", "web1", "web2"], "10.77.0.113", first=DIRECTOR),
    ], extra="""watch network { hosts = {%s, %s}  service ping { check icmp { } } }
                web { address = {%s}  trusted = %s }
             """ % (lab.gateway(), client.address["front"], SERVERS[2], client.address["front"]))
    for name in NODES:
        c.configure(name, c.text.replace("cluster lab", "cluster shop"))
    c.start()
    c.let_others_in()
    wait_healthy(c)

    page = browser(client)
    page.size(1280, 760)
    page.open(PAGE % SERVERS[2])
    page.wait("document.querySelector('h1').textContent == 'Healthy' && document.querySelector('.foresight') && "
              "document.querySelector('#directors table') && !document.querySelector('.fresh')")
    page.picture(os.path.join(DOCS, "dashboard-well.png"))

    page.dark()
    c.power_cut("web1")
    c.wait_group("shop", "web2")
    wait_problem(c, "node-offline")
    page.wait("document.querySelector('#trouble .grave') && !document.querySelector('#trouble li:not(.grave)') && "
              "document.querySelector('.foresight b')")
    page.picture(os.path.join(DOCS, "dashboard-lost.png"))

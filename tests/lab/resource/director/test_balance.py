"""Directors that have nftables do the work, in namespaces: clients, two directors, real servers with nginx."""
import os
import signal
import subprocess

import nginx_farm
from lab import wait_for
from lab.files import read
from lab.haven import haven_program
from lab.health import problems
from lab.pauses import lasts
from nginx_farm import GATEWAY, VIP

farm = nginx_farm.farm

# who answers, each word by itself, from a port of its own
UDP_SERVER = """
import socket, sys
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind(("", 53))
while True:
    s.sendto(sys.argv[1].encode(), s.recvfrom(99)[1])
"""
# has the first word, once the file appears, and gives back what is said to it
TELLER = """
import os, socketserver, sys, time
class Tell(socketserver.StreamRequestHandler):
    def handle(self):
        while not os.path.exists(sys.argv[1]):
            time.sleep(0.05)
        self.wfile.write(b"told\\n")
        self.wfile.write(self.rfile.readline())
class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address, daemon_threads = True, True
Server(("", 81), Tell).serve_forever()
"""
LISTENER = """
import socket, sys
connection = socket.create_connection((sys.argv[1], 81), 60)
connection.settimeout(None)
f = connection.makefile("rwb")
print("connected", flush=True)
print(f.readline().decode(), end="", flush=True)
f.write(b"thanks\\n")
f.flush()
print(f.readline().decode(), end="", flush=True)
"""
# Prints the name of its server, and then waits for more data.
WAITER = """
import socket, sys
connection = socket.create_connection((sys.argv[1], 80))
connection.sendall(b"GET / HTTP/1.1\\r\\nHost: shop\\r\\n\\r\\n")
print(connection.recv(4096).split()[-1].decode(), flush=True)
connection.recv(1)
"""


def test_nftables_spreads_connections_over_who_works(farm):
    f = farm(more=True)
    c = f.cluster
    tell = os.path.join(f.lab.directory, "tell")
    for name, server in f.servers.items():
        server.serve("words", "python3", "-c", UDP_SERVER, name)
        server.serve("teller", "python3", "-c", TELLER, tell)
    c.wait_group("lb", "alpha")
    f.wait_share({"one": 4, "two": 4})
    f.check_more()
    # clients are who they are
    assert f.get("/who") == f.client.address["front"]
    lvs = f.lvs()
    assert (lvs["backend"], lvs["state"], lvs["trouble"]) == ("nft", "active", ""), lvs
    assert "active (nftables)" in c["alpha"].haven("lvs").stdout
    wait_for(lambda: f.server("one")["traffic"]["connections"] >= 4, 20, "connections are counted")

    # a weight, by a reload: nothing else changes
    counted = f.server("two")["traffic"]["connections"]
    c.reconfigure(c.text.replace("real 10.77.1.201:80 {  }", "real 10.77.1.201:80 { weight = 3 }"))
    c.haven("reload", node="alpha")
    c.haven("reload", node="beta")
    f.wait_share({"one": 6, "two": 2})
    assert f.server("two")["traffic"]["connections"] >= counted, "it was set up anew"

    # drained, it keeps what it has
    download = f.client.start("download", "curl", "-s", "-m", "600", "http://%s/slow" % VIP)
    wait_for(lambda: f.server("one")["active"] + f.server("two")["active"] == 1, 20, "it is counted")
    busy, other = ("one", "two") if f.server("one")["active"] else ("two", "one")
    c.haven("drain", "10.77.1.20%d" % (1 if busy == "one" else 2), node="alpha")
    f.wait_state(busy, "drained")
    f.wait_share({other: 8})
    assert f.server(busy)["active"] == 1 and f.server(busy)["weight"] == 0
    download.stop()
    c.haven("undrain", "10.77.1.20%d" % (1 if busy == "one" else 2), node="alpha")
    f.wait_share({"one": 6, "two": 2})

    # one stands still, and goes on
    f.servers["one"].kill(f.nginxes("one"), signal.SIGSTOP)
    f.wait_state("one", "down")
    f.wait_share({"two": 4}, 4)
    f.servers["one"].kill(f.nginxes("one"), signal.SIGCONT)
    f.wait_share({"one": 6, "two": 2})
    wait_for(lambda: f.server("one").get("weight") == 3, 20, "the table is known, too")

    # one dies, both die, one is back
    seen = os.path.join(f.lab.directory, "watched")
    with open(seen, "w", encoding="utf-8") as log:
        watching = subprocess.Popen([haven_program(), "-s", c["alpha"].socket, "watch"], stdout=log)
    f.lab.stopping.append(watching.kill)
    wait_for(lambda: "server 10.77.1.201:80: up, weight 3" in read(seen), 20, lambda: "it is watched: " + read(seen))
    f.end("one")
    f.wait_state("one", "down")
    f.wait_share({"two": 8})
    wait_for(lambda: any("server 10.77.1.201:80: " in line and line.endswith("-> down, not in the table")
                         for line in read(seen).splitlines()), 20, lambda: read(seen))
    watching.kill()
    watching.wait()
    f.end("two")
    f.wait_share({"none": 1}, 1)
    for name in ("alpha", "beta"):
        f.serve("sorry", c.machine(name), 8080)
    f.wait_share({"sorry": 2}, 2)
    f.serve("one")
    f.wait_share({"one": 4}, 4)
    f.serve("two")
    f.wait_share({"one": 6, "two": 2})

    # somebody changes the table: it is restored; another's stays
    alpha = c.machine("alpha")
    alpha.run("nft", "add table inet other; flush map inet haven.lb.front services4")
    wait_for(lambda: "was modified outside haven" in c["alpha"].log(), 60, "it is noticed")
    f.wait_share({"one": 6, "two": 2})
    # a reload of the firewall deletes the table; each time, haven restores it
    for _ in range(3):
        alpha.run("nft", "flush ruleset; add table inet other")
        wait_for(lambda: "haven.lb.front" in alpha.run("nft", "list", "tables").stdout, 60, "the table is restored")
    f.wait_share({"one": 6, "two": 2})
    # the next core goes on with what is there, unless the fallback server is still finishing its requests
    wait_for(lambda: "127.0.0.1" not in alpha.run("nft", "list", "table", "inet", "haven.lb.front").stdout, 20, "the fallback has left")
    before = f.server("two")["traffic"]["connections"]
    c["alpha"].kill("core")
    c.wait_well()
    f.wait_share({"one": 6, "two": 2})
    # a busy machine may bring it back only when its lease is over: then all was released, and began anew
    if "released by the supervisor" not in c["alpha"].log():
        assert f.server("two")["traffic"]["connections"] >= before, "it was set up anew"
    # it moves, and nothing of it is left; nobody is told of connections, but a server's next packet tells of its own
    listeners = [f.client.start("listener%d" % i, "python3", "-c", LISTENER, VIP, pipe=True) for i in range(3)]
    assert {l.stdout.readline() for l in listeners} == {"connected\n"}
    c.haven("move", "lb", "beta", node="alpha")
    c.wait_group("lb", "beta")
    f.wait_share({"one": 6, "two": 2})
    with open(tell, "w", encoding="ascii"):
        pass
    for l in listeners:
        assert [l.stdout.readline(), l.stdout.readline()] == ["told\n", "thanks\n"], l.output()
    f.check_more()
    wait_for(lambda: alpha.run("nft", "list tables").stdout.split() == ["table", "inet", "other"], 10, "nothing of haven's is left")


def test_with_a_hash_downloads_go_on_through_a_move_and_a_power_cut(farm):
    f = farm(virtual="scheduler = mh")
    c = f.cluster
    c.wait_group("lb", "alpha")
    wait_for(lambda: len(f.share(1)) == 1 and f.share(1) != {"none": 1}, 20, "it serves")
    f.wait_state("one", "up")  # the table is complete only after the first check of both servers
    f.wait_state("two", "up")
    assert len(f.share()) == 1, "a client has its server"
    server = f.get()
    download = f.client.start("download", "curl", "-sN", "-m", "600", "http://%s/slow" % VIP)
    wait_for(lambda: f.server(server)["active"] == 1, 20, "it runs")

    c.haven("move", "lb", "beta", node="alpha")
    c.wait_group("lb", "beta")
    f.goes_on(download, "a move")
    assert f.get() == server, "who takes over finds the same server"
    c.power_cut("beta")
    c.wait_group("lb", "alpha", names=["alpha"])
    f.goes_on(download, "a power cut")
    assert f.get() == server
    assert set(download.output()) == {"x"}
    download.stop()


def test_a_client_stays_with_its_server_and_servers_see_the_director(farm):
    backend = "nft" if os.path.exists("/proc/net/ip_vs") else "auto"
    f = farm(words="backend = %s  masquerade = yes" % backend, virtual="persistence = 5m")
    f.cluster.wait_group("lb", "alpha")
    wait_for(lambda: "none" not in f.share(2), 20, "it serves")
    f.wait_state("one", "up")
    f.wait_state("two", "up")
    assert len(f.share()) == 1
    assert f.get("/who") in (GATEWAY, f.cluster.machine("alpha").address["back"])
    server = f.get()
    other = "two" if server == "one" else "one"
    f.end(server)
    f.wait_state(server, "down")
    f.wait_share({other: 4}, 4)
    f.serve(server)
    f.wait_state(server, "up")
    assert f.share() == {other: 8}


def test_a_server_says_itself_how_much_it_takes(farm):
    f = farm(agent='check command { command = "/usr/bin/curl -s -m 20 http://%h/load"  weight = yes  interval = 500ms'
                   '  timeout = 30s }')
    c = f.cluster
    c.wait_group("lb", "alpha")
    c.reconfigure(c.text.replace("real 10.77.1.201:80 {  }", "real 10.77.1.201:80 { weight = 4 }"))
    c.haven("reload", node="alpha")
    f.says("one", "75% of what I am")
    wait_for(lambda: f.server("one")["weight"] == 3, 30, "it takes less")
    f.wait_share({"one": 6, "two": 2})
    f.says("one", "0%")
    f.wait_share({"two": 8})
    assert f.server("one")["state"] == "up"
    f.says("one", "ready")
    wait_for(lambda: f.server("one")["weight"] == 4, 30, "it takes all again")


def test_clients_that_wait_for_a_removed_server_are_reset(farm):
    f = farm()
    f.cluster.wait_group("lb", "alpha")
    f.wait_share({"one": 4, "two": 4})
    clients = [f.client.start("waiter%d" % number, "python3", "-c", WAITER, VIP, pipe=True) for number in range(2)]
    client_of = {client.stdout.readline().strip(): client for client in clients}
    f.lab.cut(f.servers["one"])
    wait_for(lambda: not client_of["one"].alive(), 30, "the client is reset")
    assert "ConnectionResetError" in client_of["one"].output() and client_of["two"].alive()


def test_connections_to_a_loopback_fallback_end_after_the_recovery(farm):
    """The director then joins the pool with the fallback's port, and keeps the connections that it has as a real server."""
    f = farm()
    c = f.cluster
    c.wait_group("lb", "alpha")
    f.serve("sorry", c.machine("alpha"), 8080)

    def replace(old, new):
        c.reconfigure(c.text.replace(old, new))
        for node in c.nodes.values():
            node.haven("reload")

    def connect(name):
        client = f.client.start(name, "python3", "-c", WAITER, VIP, pipe=True)
        assert client.stdout.readline() == "sorry\n"
        return client

    replace("fallback = 127.0.0.1", "fallback = 127.0.0.2")
    f.end("one")
    f.end("two")
    f.wait_share({"sorry": 2}, 2)
    client = connect("early")
    f.serve("one")
    wait_for(lambda: not client.alive(), 20, "the client is reset")
    assert "ConnectionResetError" in client.output()

    f.end("one")
    f.wait_share({"sorry": 2}, 2)
    replace("10.77.1.202:80", "10.77.0.1:8080")
    wait_for(lambda: f.server("two")["state"] == "up" and f.server("two").get("weight"), 20, "the director is in the pool")
    client = connect("late")
    wait_for(lambda: "127.0.0.2" not in c["alpha"].machine.run("nft", "list", "ruleset").stdout, 20, "the fallback has left")
    lasts(2)()
    assert client.alive()


def test_a_server_whose_replies_bypass_the_director_is_reported(farm):
    f = farm()
    c, two = f.cluster, f.servers["two"]
    c.wait_group("lb", "alpha")
    f.wait_share({"one": 4, "two": 4})

    def reported():
        f.client.run("curl", "-s", "-m", "1", "http://%s/" % VIP, check=False)
        return [p["object"] for p in problems(c["alpha"].status(), "real-server-no-replies")]

    two.run("ip", "route", "replace", "default", "via", two.address["back"])
    assert wait_for(reported, 60, "the server is reported") == ["real 10.77.1.202:80"]
    two.run("ip", "route", "replace", "default", "via", GATEWAY)
    wait_for(lambda: not reported(), 60, "the problem has cleared", 1)

"""A pair of directors that balances two nginx servers with nftables."""
import json
import os

import pytest

from lab import wait_for
from lab.tools import build

VIP, GATEWAY, PORT = "10.77.0.112", "10.77.1.9", 80
VIP6, GATEWAY6 = "fd77:0::112", "fd77:1::9"
NGINX = """user root; daemon off; pid %(dir)s/nginx.pid; error_log stderr; events { }
http {
    access_log off;
    client_body_temp_path %(dir)s/b; proxy_temp_path %(dir)s/p; fastcgi_temp_path %(dir)s/f;
    uwsgi_temp_path %(dir)s/u; scgi_temp_path %(dir)s/s;
    server {
        listen 80; listen [::]:80;
        root %(dir)s;
        location = / { return 200 "%(name)s\\n"; }
        location = /who { return 200 "$remote_addr\\n"; }
        location = /slow { limit_rate 20k; }
    }
}
"""
SLOW = 4000000  # bytes of /slow: minutes
UDP_ASKS = """
import socket, sys
for _ in range(int(sys.argv[2])):
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    s.settimeout(10)
    try:
        s.sendto(b"who", (sys.argv[1], 53))
        print(s.recv(99).decode())
    except OSError:
        print("none")
"""
# more services of the same servers, and the addresses that go with them
MORE = """
pool farm6 { real "[fd77:1::201]:80" { }  real "[fd77:1::202]:80" { } }
virtual "[%s]:80" { pool = farm6 }
pool words { real 10.77.1.201:53 { }  real 10.77.1.202:53 { } }
virtual %s:53 { protocol = udp  pool = words }
pool tellers { real 10.77.1.201:81 { }  real 10.77.1.202:81 { } }
virtual %s:81 { pool = tellers  scheduler = wrr }
""" % (VIP6, VIP, VIP)
MORE_ADDRESSES = """address "%s/64" { device = front }
address "%s/64" { device = back }
""" % (VIP6, GATEWAY6)


def director(words="backend = nft", virtual="scheduler = wrr", agent="", more=False):
    return """director front {
%s
pool farm {
    real 10.77.1.201:80 {  }
    real 10.77.1.202:80 { }
    check http { url = "http://%%h:%%p/"  interval = 2s  quick = 400ms  timeout = 2s  fall = 2  rise = 1 }
    %s
}
virtual %s:80 { pool = farm  fallback = 127.0.0.1:8080  %s }
%s}
address %s/24 { device = back }
%s""" % (words, agent, VIP, virtual, MORE if more else "", GATEWAY, MORE_ADDRESSES if more else "")


class Farm:
    def __init__(self, lab, cluster, **named):
        self.lab = lab
        self.client = lab.add_client()
        self.servers = {name: lab.add_client(name, networks=("back",)) for name in ("one", "two")}
        self.pages = {}
        self.named = named
        self.cluster = cluster(arbiter="none", groups=[self.group()])
        for server in self.servers.values():
            server.run("ip", "route", "replace", "default", "via", GATEWAY)
            server.run("ip", "-6", "route", "replace", "default", "via", GATEWAY6)
        for machine in self.cluster.machines():
            machine.run("sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
        for name in self.servers:
            self.serve(name)
        self.cluster.start()

    def group(self):
        return "group lb {\n    nodes = {alpha, beta}\n    failback = manual\n%s    address %s/24 { device = front }\n}\n" % (
            director(**self.named), VIP)

    def serve(self, name, machine=None, port=80):
        machine = machine or self.servers[name]
        directory = os.path.join(machine.directory, "nginx")
        os.makedirs(directory, exist_ok=True)
        with open(os.path.join(directory, "slow"), "w", encoding="ascii") as f:
            f.write("x" * SLOW)
        text = NGINX % {"dir": directory, "name": name}
        with open(os.path.join(directory, "nginx.conf"), "w", encoding="ascii") as f:
            f.write(text.replace("listen 80; listen [::]:80;", "listen %d; listen [::]:%d;" % (port, port)))
        os.chmod(directory, 0o755)
        self.pages[name] = machine.serve("nginx-" + name, "nginx", "-c", os.path.join(directory, "nginx.conf"), "-e", "stderr")
        wait_for(lambda: machine.run("curl", "-s", "http://127.0.0.1:%d/" % port, check=False).stdout == name + "\n", 20, name)

    def says(self, name, load):
        with open(os.path.join(self.servers[name].directory, "nginx", "load"), "w", encoding="ascii") as f:
            f.write(load + "\n")

    def nginxes(self, name):
        return [pid for pid, p in self.servers[name].processes().items() if "nginx" in p[1]]

    def end(self, name):
        self.pages[name].stop()

    def get(self, path="/"):
        done = self.client.run("curl", "-s", "-m", "20", "http://%s%s" % (VIP, path), check=False)
        return done.stdout.strip() if done.returncode == 0 else "none"

    def share(self, times=8):
        answers = [self.get() for _ in range(times)]
        return {name: answers.count(name) for name in set(answers)}

    def wait_share(self, share, times=8, timeout=30):
        wait_for(lambda: self.share(times) == share, timeout,
                 lambda: "%s; now %s\n%s" % (share, self.share(times), self.cluster["alpha"].haven("lvs", check=False).stdout))

    def check_more(self):
        """By IPv6, and by UDP."""
        def six():
            return [self.client.run("curl", "-gs", "-m", "20", "http://[%s]/" % VIP6, check=False).stdout.strip() for _ in range(4)]

        def words():
            return self.client.run("python3", "-c", UDP_ASKS, VIP, 4).stdout.split()

        for ask in (six, words):
            wait_for(lambda a=ask: sorted(a()) == ["one", "one", "two", "two"], 30, lambda a=ask: "both serve in turn: %s" % a())

    def goes_on(self, download, after):
        had = len(download.output())
        wait_for(lambda: len(download.output()) > had + 20000, 60, "the download goes on after " + after)

    def lvs(self, node="alpha"):
        return json.loads(self.cluster[node].haven("lvs", "--json").stdout)["directors"][0]

    def server(self, name, node="alpha"):
        servers = next(s for s in self.lvs(node)["services"] if s["service"] == "tcp %s:80" % VIP)["servers"]
        return servers[0 if name == "one" else 1]

    def wait_state(self, name, state, node="alpha"):
        """Also waits for the kernel's table, which haven-nft changes after the state has changed."""
        def is_applied():
            server = self.server(name, node)
            return server["state"] == state and server.get("weight") == server.get("weight_wanted")

        wait_for(is_applied, 30, lambda: "%s: %s" % (name, self.server(name, node)))


@pytest.fixture
def farm(lab, cluster):
    if not os.path.exists(os.path.join(build(), "bin", "haven-nft")):
        pytest.skip("haven is built without libnftables")
    return lambda **named: Farm(lab, cluster, **named)

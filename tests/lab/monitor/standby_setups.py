"""Four ordinary pairs with systemd: nginx, HAProxy, a router and PostgreSQL. alpha is active, and beta is the standby."""
import json
import os
import shutil

import pytest

from lab import wait_for
from lab.haven import NO_DEATH, haven_program, run
from lab.server import UNITS
from lab.tools import PG_VERSION, build
from lab.witness import Witness

VIP = "10.77.0.111"
SERVICE = "service %s { }\n    address 10.77.0.111/24 { }\n    check http { url = \"http://10.77.0.111/\"  interval = 3s  timeout = 3s }"
NGINX = """mkdir -p /var/www/shop; echo shop >/var/www/shop/index.html; echo 'p { }' >/var/www/shop/style.css
touch -d yesterday /var/www/shop/*
sed -i 's/^worker_processes.*/worker_processes 1;/' /etc/nginx/nginx.conf
rm -f /etc/nginx/sites-enabled/*; ln -s /etc/nginx/sites-available/shop /etc/nginx/sites-enabled
cat >/etc/nginx/sites-available/shop <<'END'
server {
    listen 80 default_server;
    listen 443 ssl default_server;
    ssl_certificate /etc/ssl/shop/cert.pem;
    ssl_certificate_key /etc/ssl/shop/key.pem;
    access_log /var/log/nginx/shop.log;
    root /var/www/shop;
    location /app/ { proxy_pass http://backend:8000/; }
}
END
"""
HAPROXY = """mkdir -p /var/lib/haproxy /run/haproxy; sysctl -qw net.ipv4.ip_nonlocal_bind=1
cat /etc/ssl/shop/cert.pem /etc/ssl/shop/key.pem >/etc/ssl/shop/shop.pem
cat >/etc/haproxy/haproxy.cfg <<'END'
global
    chroot /var/lib/haproxy
    stats socket /run/haproxy/admin.sock mode 660 level admin
    user haproxy
    group haproxy
    maxconn 1000
defaults
    mode http
    timeout connect 5s
    timeout client 50s
    timeout server 50s
    errorfile 503 /etc/haproxy/errors/503.http
frontend shop
    bind 10.77.0.111:80
    bind 10.77.0.111:443 ssl crt /etc/ssl/shop/shop.pem
    default_backend app
backend app
    server one backend:8000 check
END
"""
ROUTER = """sysctl -qw net.ipv4.ip_forward=1; ip route add 10.78.0.0/16 via 10.77.1.254
cat >/etc/nftables.conf <<'END'
table ip nat {
    chain prerouting { type nat hook prerouting priority dstnat; ip daddr 10.77.0.111 tcp dport 80 dnat to 10.77.1.200:8000; }
    chain postrouting { type nat hook postrouting priority srcnat; ip saddr 10.77.1.0/24 oifname "front" snat to 10.77.0.111; }
}
table inet filter {
    chain forward {
        type filter hook forward priority 0; policy drop;
        ct state established,related accept
        iifname "back" accept
        ct status dnat accept
    }
}
END
nft -f /etc/nftables.conf
"""
DATABASE = """rm -rf /etc/postgresql; ln -sfn /run /var/run
install -d -o postgres -g postgres /etc/postgresql /var/lib/postgresql /var/log/postgresql /run/postgresql
pg_createcluster VERSION main -- --no-sync
echo 'host shop shop 10.77.0.0/24 trust' >>/etc/postgresql/VERSION/main/pg_hba.conf
echo "listen_addresses = '*'" >>/etc/postgresql/VERSION/main/postgresql.conf
if [ $(hostname) = alpha ]; then
    cd /; printf 'create role shop login\\ncreate database shop owner shop\\n' | runuser -u postgres -- \\
        /usr/lib/postgresql/VERSION/bin/postgres --single -F -D /etc/postgresql/VERSION/main postgres
fi
""".replace("VERSION", str(PG_VERSION))
SETUPS = {
    "nginx": (NGINX, SERVICE % "nginx"),
    "haproxy": (HAPROXY, SERVICE % "haproxy"),
    "router": (ROUTER, "address 10.77.0.111/24 { }\n    address 10.77.1.111/24 { }"),
    "database": (DATABASE, "postgresql main { data = /var/lib/postgresql/%s/main }\n    address 10.77.0.111/24 { }" % PG_VERSION),
}
NFT = "nft 'add table inet f; add chain inet f c { type filter hook %s priority 0; %s }'"
needs_haproxy = pytest.mark.skipif(not os.path.exists("/usr/sbin/haproxy"), reason="haproxy is not installed")
SLEEPER = "[Service]\nExecStart=/usr/bin/sleep infinity\n"


def start_pair(lab, servers, name):
    """Returns the cluster once it is healthy. Its group is called "shop"."""
    prepare, resources = SETUPS[name]
    witness = Witness(lab)
    c = servers(prepare="echo 10.77.1.200 backend >>/etc/hosts\n" + prepare, timing=NO_DEATH, arbiter=witness.arbiter(),
                groups=["group shop {\n    nodes = {alpha, beta}\n    failback = manual\n    %s\n}\n" % resources])
    run(haven_program(), "keygen", c.key_path)
    witness.serve("lab", c.key_path)
    witness.start()
    backend = lab.add_machine("backend", 200, ["back"])
    backend.start("backend", "/usr/bin/python3", "-m", "http.server", "-d", "/usr/share/nginx/html", "8000")
    wait_for(lambda: ":8000 " in backend.run("ss", "-ltn").stdout, 60, "the back end listens")
    keys = os.path.join(lab.directory, "shop")
    os.mkdir(keys)
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=shop",
        "-keyout", keys + "/key.pem", "-out", keys + "/cert.pem")
    for server in c.server.values():
        shutil.copytree(keys, server.root + "/etc/ssl/shop")
        if name == "haproxy":
            with open(os.path.join(UNITS, "haproxy.service"), encoding="utf-8") as f:  # the lab has no /dev/log
                server.write("units/haproxy.service", "".join(line for line in f if "/dev/log" not in line))
    c.start(timeout=240)
    c.move_when_fit("shop", "alpha")
    c.wait_status(lambda s: s["health"] == "ok", "the cluster is healthy", None, 120)
    return c


def inspect(machine, **request):
    """Runs haven-inspect without havend, and returns its findings."""
    reply = machine.run("sh", "-c", os.path.join(build(), "bin", "haven-inspect") + " 3>&1",
                        input=json.dumps({"self": machine.name, **request})).stdout
    return json.loads(reply)["findings"]

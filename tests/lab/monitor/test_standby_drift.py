"""A standby whose files, firewall or network have drifted from those of the active node is reported."""
import json
import os
import random
import shutil
import struct
import time

import pytest

from databases_hand import missing
from lab import now, wait_for
from lab.configs import group
from lab.haven import CALM
from lab.health import DETECTION, wait_cause, wait_cleared, wait_healthy, wait_problem
from lab.seed import choose_seed
from lab.tools import PG_VERSION, build, tool
from standby_setups import NFT, SLEEPER, inspect, needs_haproxy, start_pair

pytestmark = pytest.mark.memory

needs_postgresql = pytest.mark.skipif(bool(missing("postgresql")), reason=missing("postgresql") or "")
FULL = "mount -t tmpfs -o size=64k,mode=755 tmpfs {0}; cat /dev/zero >{0}/filler || true"
APACHE = "LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so\nErrorLog /dev/null\nServerName shop"
DATA = "/var/lib/postgresql/%s/main" % PG_VERSION


def check_reported(c, rows):
    """Each row has a fault on beta, and the code, the object and a part of the cause of its problem. The faults are independent."""
    for fault, *_ in rows:
        c["beta"].sh(fault)
    for _, code, subject, text in rows:
        wait_cause(c, code, text, node="beta", object=subject)


def test_the_paths_and_servers_that_nginx_names_are_compared(lab, servers):
    check_reported(start_pair(lab, servers, "nginx"), [
        ("chmod 600 /var/www/shop/index.html", "service-file-differs", "file /var/www/shop/index.html", "mode 600"),
        ("echo >>/etc/ssl/shop/cert.pem", "service-file-differs", "file /etc/ssl/shop/cert.pem", "differs"),
        (FULL.format("/var/log/nginx"), "service-file-differs", "file /var/log/nginx", "is full"),
        ("sed -i s/10.77.1.200/10.77.1.201/ /etc/hosts", "backend-unreachable", "server backend:8000", "10.77.1.201"),
    ])


@needs_haproxy
def test_what_haproxy_depends_on_is_compared(lab, servers):
    check_reported(start_pair(lab, servers, "haproxy"), [
        ("rm -r /run/haproxy", "service-file-differs", "file /run/haproxy", "does not exist on beta"),
    ])


def test_the_network_of_a_router_is_compared(lab, servers):
    check_reported(start_pair(lab, servers, "router"), [
        ("nft flush ruleset", "firewall-differs", "chain nat", "beta has no NAT chain"),
        ("ip route del 10.78.0.0/16", "route-missing", "route 10.78.0.0/16", "via 10.77.1.254"),
    ])


@needs_postgresql
def test_the_directories_and_the_read_only_setting_of_a_replica_are_compared(lab, servers):
    check_reported(start_pair(lab, servers, "database"), [
        ("echo default_transaction_read_only = on >>/etc/postgresql/%s/main/postgresql.conf" % PG_VERSION,
         "data-settings-differ", "postgresql main", "default_transaction_read_only"),
        ("chown root %s/pg_twophase" % DATA, "service-file-differs", "file %s/pg_twophase" % DATA, "owner root:"),
        ("mv /run/postgresql /run/gone", "service-file-differs", "file /run/postgresql", "does not exist on beta"),
    ])


def test_what_equal_nodes_do_differently_is_not_reported(lab, servers):
    c = start_pair(lab, servers, "nginx")
    for name, other in (("alpha", "10.77.0.2"), ("beta", "10.77.0.1")):
        c[name].sh("hostname >/var/www/shop/index.html; touch -d yesterday /var/www/shop/index.html\n" +
                   NFT % ("input", "ip saddr %s counter accept; iifname \"back\" accept;" % other))
    c["alpha"].sh("touch /var/www/shop/deployed-just-now /var/log/nginx/shop.log.1; nft add table inet f2b-table\n"
                  "nft 'add chain inet f2b-table c { ip saddr 192.0.2.1 drop; }; add chain inet f DOCKER; add rule inet f c jump DOCKER'")
    c["alpha"].sh("sysctl -qw net.ipv4.ip_forward=1; ip route add 10.78.0.0/16 via 10.77.1.254; touch -d yesterday /var/www/shop/stray\n"
                  "cd /etc/nginx; cp sites-available/shop sites-available/old; echo '  # checked in May' >>sites-available/shop")
    c["beta"].sh("chmod 664 /var/www/shop/style.css; echo 'worker_rlimit_nofile 900;' >>/etc/nginx/nginx.conf")
    wait_problem(c, "service-file-differs", object="file /etc/nginx/nginx.conf")  # shows that the comparison has run
    status = c["alpha"].status()
    assert len(status["problems"] + status["unconfirmed"]) == 1, status


def test_an_inspection_that_cannot_run_is_reported(servers):
    c = servers(units={"named": "[Service]\nExecStart=/usr/local/bin/unbound infinity\n"}, timing=CALM,
                prepare="mkdir -p /usr/local/bin; cp /usr/bin/sleep /usr/local/bin/unbound\n"
                        "printf '#!/bin/sh\\n' >/usr/local/bin/unbound-checkconf; chmod +x /usr/local/bin/unbound-checkconf",
                groups=[group("dns", "service named { }")])
    c.start(timeout=120)
    wait_healthy(c)
    c["beta"].sh("printf '#!/bin/sh\\nsleep 60\\n' >/usr/local/bin/unbound-checkconf\n"
                 "mkdir -p /etc/unbound; cd /etc/unbound; seq 1001 | xargs touch")
    wait_cause(c, "service-test-unknown", "has not ended", node="beta")
    wait_cause(c, "inspection-incomplete", "only 1000 files", node="beta", object="inspection service named")


@pytest.mark.parametrize("checker, command, right, wrong", [
    ("apache2", "/usr/sbin/apache2 -f", APACHE, "Lisen 81"),
    ("doveconf", "/usr/sbin/dovecot -F -c", "listen = *", "Lisen {"),
    ("named-checkconf", "/usr/sbin/named -f -c", "options { };", "Lisen { };"),
    ("unbound-checkconf", "/usr/sbin/unbound -d -c", 'server:\n username: ""\n directory: "/"', "Lisen: 1"),
    ("php-fpm8.2", "/usr/sbin/php-fpm8.2 --nodaemonize --fpm-config",
     "[global]\nerror_log = /dev/null\n[www]\nuser = nobody\nlisten = 9000\npm = static\npm.max_children = 1", "pm.max_childs = 9"),
], ids=["apache", "dovecot", "bind", "unbound", "php-fpm"])
def test_a_default_test_finds_a_typing_error(lab, checker, command, right, wrong):
    if not shutil.which(checker, path="/usr/sbin:/usr/bin"):
        pytest.skip(checker + " is not installed")
    alpha, path = lab.add_node("alpha"), os.path.join(lab.directory, "server.conf")
    program = {"object": "process it", "argv": command.split() + [path]}
    for text, expected in ((right, []), (right + "\n" + wrong, ["service-test-failed"])):
        with open(path, "w", encoding="ascii") as f:
            f.write(text + "\n")
        found = [f for f in inspect(alpha, groups=[{"name": "it", "is_standby": True, "programs": [program]}]) if f["group"]]
        assert [f["code"] for f in found] == expected, found


PROGRAM_FILES = {
    "app.conf": "# the shop\ninclude sites/*.conf;\ninclude params;\nusers /etc/app/.htpasswd;\nroot /home/app;\n",
    "sites/shop.conf": "listen 80;\n", "params": "size 1;\n", ".htpasswd": "staff:x\n", "unused.conf": "a;\n"}


@pytest.mark.parametrize("change, expected", [
    ("sed -i 's/^/  /; s/80;/80; # http/; 1i# May' app.conf sites/shop.conf; echo b >>unused.conf; cp sites/shop.conf sites/shop.off\n"
     "rm /home/app/stray", set()),
    ("rm .htpasswd /home/app/index.php; echo 'size 2;' >params; cp sites/shop.conf sites/more.conf; mount -t tmpfs -o mode=755 none /tmp",
     {"/tmp", "/etc/app/.htpasswd", "/home/app/index.php", "/etc/app/params", "/etc/app/sites/more.conf"}),
], ids=["harmless", "faults"])
def test_only_the_files_that_a_program_reads_are_compared(lab, change, expected):
    alpha = lab.add_node("alpha")
    web = {"name": "web", "owner": "beta", "programs": [{"object": "process app", "argv": ["/bin/true", "-c", "/etc/app/app.conf"]}]}
    prepare = "mount -t tmpfs none /etc; mount -t tmpfs none /home; mkdir -p /etc/app/sites /home/app; cd /etc/app\n" \
              "touch /home/app/index.php /home/app/stray\n" + "".join("printf '%s' >%s\n" % (t, n) for n, t in PROGRAM_FILES.items())

    def run(script, **request):
        script = "exec 4<%s/bin/haven-inspect; %s%s\n/dev/fd/4 3>&1" % (build(), prepare, script)
        return json.loads(alpha.run("unshare", "-m", "sh", "-ec", script, input=json.dumps({"groups": [web], **request})).stdout)
    peers = {"beta": {"description": json.dumps(run("true", self="beta")["description"])}}
    assert {f["object"].split()[1] for f in run(change, self="alpha", peers=peers)["findings"] if f["group"]} == expected


def test_a_missing_module_and_a_missing_log_directory_are_reported(servers):
    """No file names the module, and the service before nginx might have created a missing directory."""
    app = "[Service]\nExecStart=/usr/bin/python3 -c 'import ctypes, time; ctypes.CDLL(\"/usr/local/lib/driver.so\"); time.sleep(3000)'\n"
    c = servers(units={"app": app}, groups=[group("web", "service app { }", "service nginx { }")], timing=CALM,
                prepare="mkdir -p /usr/local/lib; cp /usr/lib/*/libanl.so.1 /usr/local/lib/driver.so")
    c.start()
    wait_healthy(c)
    check_reported(c, [("rm /usr/local/lib/driver.so", "service-file-differs", "file /usr/local/lib/driver.so", "loaded this module"),
                       ("rm -r /var/log/nginx", "service-test-failed", "service nginx", "/var/log/nginx")])


def test_a_directory_that_systemd_creates_excuses_no_other(servers):
    app = "[Service]\nExecStart=/usr/bin/sleep infinity\nRuntimeDirectory=app\nStateDirectory=app\nStandardOutput=append:/var/log/app/out\n"
    c = servers(units={"app": app}, groups=[group("web", "service app { }")], timing=CALM, prepare="mkdir -p /var/log/app")
    c.start()
    wait_healthy(c)
    check_reported(c, [("rmdir /var/log/app", "service-file-differs", "file /var/log/app", "does not exist on beta")])
    assert len(c["alpha"].status()["problems"]) == 1


def test_a_failed_test_quotes_its_error(lab):
    test = ["/bin/sh", "-c", "seq 5000; echo 'app: Warning: old syntax' >&2; echo 'app: Fatal: line 7' >&2; false"]
    found = inspect(lab.add_node("alpha"), groups=[{"name": "it", "is_standby": True, "programs": [{"object": "app", "test": test}]}])
    assert [f["cause"].strip() for f in found if f["group"]] == ["the configuration test sh fails: app: Fatal: line 7"]


def test_processes_that_cannot_be_listed_are_reported(lab):
    program = {"object": "process app", "cgroup": "/dev/null"}
    found = inspect(lab.add_node("alpha"), groups=[{"name": "it", "owner": "alpha", "programs": [program]}])
    assert ("inspection-incomplete", "inspection process app") in {(f["code"], f["object"]) for f in found}


APPLICATION = r"""mkdir -p /var/lib/dpkg/info /usr/local/{bin,lib} /etc/app/{one/sites,two} /etc/cron.d; cd /var/lib/dpkg
package() {
    printf 'Package: %s\nStatus: install ok installed\nArchitecture: all\n%b\n\n' "$1" "$2" >>status
    echo /usr/local/bin/$1 >info/$1.list; install /dev/null /usr/local/bin/$1
}
package app 'Depends: absent | framework:any (>= 1), other\nRecommends: converter'; echo /lib/systemd/system/app@.service >>info/app.list
echo /etc/app >>info/app.list
package framework 'Depends: parser'; package plugin 'Depends: app (= 1)'; package editor 'Depends: parser'
package parser; package converter; package other; rm /usr/local/bin/other
cp /usr/lib/*/libanl.so.1 /usr/local/lib/libapp.so.1.$HOSTNAME; ln -s libapp.so.1.$HOSTNAME /usr/local/lib/libapp.so.1
cd /etc/app; printf 'include sites/*\nusers hash:/etc/users\n' >one/app.conf; touch -d yesterday /etc/users{,.db}
echo '* * * * * root /usr/local/bin/nightly' >/etc/cron.d/app; touch /usr/local/bin/nightly; systemctl enable --now cron
"""
WORKERS = "[Service]\nExecStart=/bin/sh -c 'for i in `seq 20`; do sleep 3000 & done; LD_PRELOAD=/usr/local/lib/libapp.so.1 sleep 3000; :'\n"
REMOVE = "sed -i '/^Package: %s$/{n;s/installed/config-files/}' /var/lib/dpkg/status"


def start_application(servers):
    c = servers(units={"app@": WORKERS, "cron": SLEEPER + "[Install]\nWantedBy=multi-user.target\n"}, prepare=APPLICATION, timing=CALM,
                groups=[group("app", "same = {/etc/app/one, /etc/cron.d/app}", "service app@one { }")])
    c.start(timeout=120)
    wait_healthy(c)
    return c


def wait_exactly(c, expected):
    def found():
        status = c["alpha"].status()
        return {"%(code)s %(object)s" % p for p in status["problems"] + status["unconfirmed"]}
    wait_for(lambda: found() == expected, DETECTION, lambda: "missing: %s; wrong: %s" % (expected - found(), found() - expected), 1)


def test_the_software_and_the_jobs_of_an_application_are_compared(servers):
    c = start_application(servers)
    c["beta"].sh(REMOVE % "plugin" + "; cd /usr/local; rm bin/parser bin/nightly lib/libapp.*; chmod -x bin/converter\n"
                 "systemctl disable cron; touch /etc/users /etc/app/one/sites/shop~")
    wait_exactly(c, {"cron-not-running unit cron.service", *("package-missing package " + p for p in ("plugin", "parser", "converter")),
                     *("service-file-differs file " + path for path in (
                         "/usr/local/bin/nightly", "/usr/local/lib/libapp.so.1", "/etc/users", "/etc/app/one/sites/shop~"))})


def test_backups_other_instances_and_unrelated_packages_are_not_reported(servers):
    c = start_application(servers)
    c["beta"].sh(REMOVE % "editor" + "; cd /etc/app; touch two/app.conf one/app.conf{~,.bak,.bak-2027-01-02,.orig,.ucf-dist}\n"
                 "echo >>/etc/cron.d/app")  # shows that the comparison has run
    wait_exactly(c, {"same-path-differs path /etc/cron.d/app"})
    assert "app.conf.bak" in c["alpha"].haven("copy", "--dry-run").stdout


NEEDS = r"""useradd -M app; groupadd secrets; usermod -aG secrets app; echo 10.77.0.25 relay.invalid >>/etc/hosts
cd /etc/app; printf 'host = relay.invalid\ncache = localhost:7001\n' >>one/app.conf; install -g secrets -m 640 /etc/users one/secret
install -d -o app /var/cache/pages; mkdir -p /usr/local/share/app/plugins/cart; cd /var/lib/dpkg
echo /usr/local/share/app/plugins >>info/app.list; echo x >/usr/local/bin/parser; md5sum /usr/local/bin/parser >info/parser.md5sums
sed -i 1i/usr/local/bin/absent-on-both info/parser.list; systemctl start cache"""


def test_access_plugins_hosts_and_local_units_are_compared(servers):
    units = {"app@": SLEEPER + "User=app\n", "cache": "[Service]\nExecStart=/usr/bin/python3 -m http.server 7001\n", "cron": SLEEPER}
    c = servers(units=units, prepare=APPLICATION + NEEDS, timing=CALM, groups=[group("app", "same = {/etc/nginx}", "service app@one { }")])
    c.start(timeout=120)
    wait_healthy(c)
    check_reported(c, [
        ("gpasswd -d app secrets", "service-file-differs", "file /etc/app/one/secret", "the user app of service app@one can read"),
        ("chown root /var/cache/pages", "service-file-differs", "file /var/cache/pages", "can write"),
        ("rmdir /usr/local/share/app/plugins/cart", "service-file-differs", "file /usr/local/share/app/plugins/cart", "plugin"),
        (": >/usr/local/bin/parser", "package-missing", "package parser", "/usr/local/bin/parser"),
        (REMOVE.replace("config-files", "half-configured") % "framework", "package-incomplete", "package framework", "half-configured"),
        ("sed -i /relay/d /etc/hosts", "backend-unreachable", "server relay.invalid", "/etc/hosts"),
        ("systemctl stop cache", "service-dependency-stopped", "unit cache.service", "port 7001"),
        ("true", "backend-unreachable", "server localhost:7001", "no server answers"),
        ("echo >>/etc/nginx/proxy_params", "same-path-differs", "path /etc/nginx", "/etc/nginx/proxy_params differs"),
    ])
    assert len(c["alpha"].status()["problems"]) == 9


LOCAL = r"""useradd -M app; groupadd secrets; usermod -aG secrets app; install -D -g secrets -m 640 /etc/users /etc/secrets/key
mkdir -p /var/www/cart /usr/local/share/{app/plugins,ca-certificates} /etc/ssl/certs; cd /usr/local/share
echo $PWD/app/plugins >>/var/lib/dpkg/info/app.list; ln -s /var/www/cart app/plugins; install /etc/users ../bin/notice
echo "<?php exec('/usr/local/bin/notice');" | tee /var/www/cart/{cart,commented,compiled}.php; chown daemon /var/www/cart/compiled.php
printf '#!/bin/sh\n# hidden\nif true; then exec commit -a; fi\n' >/var/www/cart/hook.sh; cp -p ../bin/notice ../bin/commit
cp -p ../bin/notice ../bin/hidden; echo x >ca-certificates/own.crt; ln -s $PWD/ca-certificates/own.crt /etc/ssl/certs/own.pem"""


def test_local_scripts_authorities_and_access_to_same_are_compared(servers):
    c = servers(units={"app@": SLEEPER + "User=app\n", "cron": SLEEPER}, prepare=APPLICATION + LOCAL, timing=CALM,
                groups=[group("app", "same = {/etc/secrets}", "service app@one { }")])
    c.start(timeout=120)
    wait_healthy(c)
    c["beta"].sh("cd /var/www/cart; echo '// reviewed' >>commented.php; echo x >>compiled.php; rm /usr/local/bin/hidden")
    check_reported(c, [
        ("gpasswd -d app secrets", "service-file-differs", "file /etc/secrets/key", "can read"),
        ("sed -i s/exec/run/ /var/www/cart/cart.php", "service-file-differs", "file /var/www/cart/cart.php", "differs"),
        ("chmod -x /usr/local/bin/notice", "service-file-differs", "file /usr/local/bin/notice", "can execute"),
        ("rm /etc/ssl/certs/own.pem", "service-file-differs", "file /etc/ssl/certs/own.pem", "does not exist"),
        ("rm /usr/local/bin/commit", "service-file-differs", "file /usr/local/bin/commit", "does not exist"),
    ])
    assert len(c["alpha"].status()["problems"]) == 5


UNPACKED = """mkdir -p /usr/local/shop/{bin,lib/plugins/{cart,search,__pycache__}} /var/www/blog/content/themes/dark
cd /usr/local; mkdir -p other/plugins/x; cp /usr/bin/sleep shop/bin/shopd; touch shop/lib/plugins/{pay.jar,pay.jar.bak,.index}"""


def test_plugins_of_software_without_a_package_are_compared(servers):
    c = servers(units={"shop": "[Service]\nExecStart=/usr/local/shop/bin/shopd infinity\n"}, prepare=UNPACKED, timing=CALM, groups=[
        group("app", "service shop { }", """process blog { command = "/bin/sh -c 'sleep infinity' /var/www/blog" }""")])
    c.start(timeout=120)
    c["beta"].sh("cd /usr/local; rm -r other/plugins/x shop/lib/plugins/{cart,pay.jar*,.index,__pycache__} /var/www/blog/content/themes\n"
                 "mkdir shop/lib/plugins/unused")
    wait_exactly(c, {"service-file-differs file " + path for path in (
        "/usr/local/shop/lib/plugins/cart", "/usr/local/shop/lib/plugins/pay.jar", "/var/www/blog/content/themes/dark")})
    c["beta"].sh("cd /usr/local/shop/lib/plugins; mkdir -p cart /var/www/blog/content/themes/dark; touch pay.jar")
    wait_exactly(c, set())


def test_a_wrong_clock_is_reported(cluster):
    c = cluster(timing=CALM)
    clock = c.machine("beta").directory + "/wallclock"
    with open(clock, "wb") as f:
        f.write(struct.pack("q", -7200))
    c["beta"].wrap = ["env", "LD_PRELOAD=" + tool("wallclock.so"), "LAB_WALLCLOCK=" + clock]
    c.start()
    wait_cause(c, "clock-differs", "the clock of alpha is about 120 min ahead of that of beta")


def test_a_changed_host_name_or_key_is_found_before_the_next_boot(servers):
    c = servers(units={"app": SLEEPER}, groups=[group("app", "service app { }")], timing=CALM)
    c.start(timeout=120)
    c["beta"].haven("restart")
    c["beta"].sh("echo standby >/etc/hostname")
    wait_cause(c, "havend-would-not-start", "the host name standby", node="beta")
    c["beta"].sh("echo beta.example.org >/etc/hostname")
    wait_cleared(c, "havend-would-not-start")
    os.rename(c.key_path, c.key_path + ".moved")
    wait_cause(c, "havend-would-not-start", c.key_path, node="beta")


def test_a_blocked_port_of_haven_apply_is_reported(pair):
    c = pair(timing=CALM)
    c.machine("beta").run("sh", "-c", NFT % ("input", "tcp dport 695 drop;"))
    wait_cause(c, "admin-port-filtered", "TCP port 695 of beta")


ROTATE = "find /var/log/nginx -name '*.log' -exec mv {} {}.1 ';'; test ! -e /run/nginx.pid || nginx -s reopen"
CHORES = {"nginx": ROTATE + "; systemctl try-reload-or-restart nginx", "haproxy": "systemctl try-reload-or-restart haproxy",
          "router": "(echo flush ruleset; cat /etc/nftables.conf) | nft -f -",
          "database": "cd /; runuser -u postgres -- psql -c 'select pg_reload_conf(), pg_rotate_logfile()'"}


@pytest.mark.parametrize("name", [pytest.param("haproxy", marks=needs_haproxy), "nginx", "router",
                                  pytest.param("database", marks=needs_postgresql)])
def test_moves_reloads_and_log_rotations_raise_no_problem(lab, servers, name):
    """Lasts HAVEN_SOAK_MINUTES, by default one."""
    c = start_pair(lab, servers, name)
    end = now() + 60 * float(os.environ.get("HAVEN_SOAK_MINUTES", "1"))
    choices = random.Random(choose_seed())
    while now() < end:
        action = choices.choice(["move", "reload", "chores"])
        if action == "move":
            c.move_when_fit("shop", "beta" if c.owner("shop") == "alpha" else "alpha")
        for node in c.running():
            node.sh({"reload": "haven reload", "chores": CHORES[name]}.get(action, "true"))
        quiet_until = now() + choices.choice([2, 10, 45])
        while now() < min(quiet_until, end):
            assert not any(node.status()["problems"] for node in c.running()), c["alpha"].haven("status").stdout
            time.sleep(1)

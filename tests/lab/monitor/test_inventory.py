"""The inventory finds what a service keeps, and haven says what a failover would lose."""
import json
import os
import shutil

import pytest

from lab import wait_for
from lab.configs import group
from lab.haven import CALM
from lab.health import problems, wait_cleared, wait_healthy, wait_problem
from lab.server import Server, install_haven

pytestmark = pytest.mark.memory

ADDRESS = "address 10.77.0.111/24 { }"
INSPECT = "/usr/local/libexec/haven/haven-inspect"
ACCOUNT = "useradd -u 4711 -M app; install -d -o app /var/lib/app /var/lib/app/{files,cache} /var/{log,cache}/app\n"
APP = "[Service]\nUser=app\nExecStart=/usr/bin/sleep infinity\n"
SOCKET = 'python3 -c "from socket import *; import signal; s = socket(%s); %s; signal.pause()" &\n' \
         'until ss -atxp | grep -E "(LISTEN|ESTAB).*pid=$!,"; do sleep 0.1; done'
REDIS = "[Service]\nUser=app\nExecStart=/usr/bin/redis-server /etc/app.conf\n"


@pytest.fixture
def server(lab):
    """A server without a cluster."""
    made = Server(lab, "alpha", 1)
    install_haven(made.root)
    made.wait_up()
    made.sh(ACCOUNT + "mkdir -p /usr/local/bin")
    return made


def start_script(server, name, script, settings=""):
    """Returns when the service has run the lines of bash."""
    server.write("/usr/local/bin/" + name, "#!/bin/bash -e\n%s\nexec sleep infinity\n" % script)
    server.add_unit(name + ".service", "[Service]\nExecStart=/usr/local/bin/%s\n%s\n" % (name, settings))
    server.sh("chmod +x /usr/local/bin/{0}; systemctl daemon-reload; systemctl start {0}".format(name))
    wait_for(lambda: server.sh("grep -a infinity /proc/$(systemctl show -P MainPID %s)/cmdline" % name, check=False).stdout, 30,
             name + " has done its work")


def inventory(server, unit):
    return json.loads(server.sh("%s --inventory %s" % (INSPECT, unit)).stdout)["programs"][0]


def state(program):
    return {path for path, directory in program["directories"].items() if directory["content"] == "state"}


def test_state_of_an_account_excludes_caches_logs_and_foreign_files(server):
    server.sh("install -d -o app /var/www/blog/a/b/uploads /var/lib/{thumbnails,unused,app.bak} /var/spool/jobs /var/guest/var/lib/app\n"
              "install -d -m 1733 /var/lib/{sessions,other}; install -d -g app -m 775 '/var/team files'\n"
              "install -D /etc/passwd /var/guest/etc/passwd; echo x >/var/lib/other/data")
    start_script(server, "app", "cd /var; echo x | tee www/blog/a/b/uploads/x lib/thumbnails/{x,CACHEDIR.TAG} lib/sessions/x 'team files'/x"
                 " {log,cache}/app/x lib/app/{cache/x,app.pid,error.log.2.gz} guest/var/lib/app/x lib/app.bak/x\n"
                 "exec >lib/app/output; echo started", "User=app")
    program = inventory(server, "app")
    assert state(program) == {"/var/www/blog/a/b/uploads", "/var/lib/sessions", "/var/team files", "/var/spool/jobs"}
    assert program["directories"]["/var/lib/unused"]["content"] == "empty"
    assert program["accounts"] == {"app": {"uid": 4711, "gid": 4711, "groups": {"app": 4711}}}


def test_state_of_root_is_found_by_its_writes(server):
    server.sh("mkdir /var/lib/{leases,queue,templates}; echo x >/var/lib/templates/x")
    start_script(server, "app", "cd /var/lib; exec 5>>leases/db 6>>single.db; cat '/var/lib/templates'/x >'/var/lib/queue'/job\n"
                 "echo x >$STATE_DIRECTORY/x", "StateDirectory=declared")
    assert state(inventory(server, "app")) == {"/var/lib/" + name for name in ("leases", "single.db", "queue", "declared")}
    assert "cannot load the unit absent.service" in server.sh(INSPECT + " --inventory absent", check=False).stderr


def test_state_of_root_is_found_by_the_name_of_the_service(server):
    server.sh("mkdir -p /var/lib/{shop,shop-tools} /var/spool/shop; echo x >/var/spool/shop/template")
    start_script(server, "shop", "cd /var; sleep 0.1; echo x >lib/$(basename $0)/orders")
    server.sh("echo x >/var/lib/shop-tools/x")
    assert state(inventory(server, "shop")) == {"/var/lib/shop"}


def test_numbered_journals_are_state_although_they_are_named_like_logs(server):
    start_script(server, "app", "cd /var; mkdir -p lib/{store,broker-logs/topic,daily} cache/index\n"
                 "exec 5>lib/store/000003.log 6>lib/broker-logs/topic/0000.log 7>lib/daily/20270103.log 8>cache/index/000003.log")
    assert state(inventory(server, "app")) == {"/var/lib/store", "/var/lib/broker-logs"}


def test_check_recommends_a_volume_where_one_can_work(server):
    start_script(server, "app", "echo x >/var/lib/app/x", "User=app")
    server.sh("mount -t tmpfs none /sys/module; mkdir -p /sys/module/drbd /etc/haven; rm -f /run/systemd/container; haven keygen")

    def check(*lines, arbiter="witness { address = 10.77.0.9 }"):
        server.write("/etc/haven/haven.conf", "cluster lab { }\nnode alpha { address = 10.77.0.1 }\nnode beta { address = 10.77.0.2 }\n"
                     "arbiter %s\n%s" % (arbiter, group("app", *lines, "service app { }")))
        return server.sh("haven check").stderr

    volume, mirror = "volume app { paths = {/var/lib/app} }", "mirror /var/lib/app { }"
    for lines, advice in (([], volume), (["mirror /var/www { }"], volume), (["mariadb main { data = /var/lib/mysql }"], mirror)):
        assert advice in check(*lines) and "nothing replicates" not in check(*lines, advice)
    assert "add /var/lib/app to the 'paths' of volume files" in check("volume files { paths = {/var/www} }")
    assert mirror in check(arbiter="none { }")
    server.sh("touch /run/systemd/container")
    assert mirror in check()


def test_local_units_are_found_by_connections_and_by_configuration(server):
    for name, address in {"cache": "('', 7001)", "search": "('', 7002)", "unused": "('', 7003)", "signer": "'/run/signer'"}.items():
        start_script(server, name, SOCKET % ("AF_UNIX" if "/" in address else "", "s.bind(%s); s.listen(); c = s.accept()" % address))
    server.sh("echo 'search = localhost:7002' >/etc/shop.conf")
    start_script(server, "app", "cat /etc/shop.conf; exec 5<>/dev/tcp/127.0.0.1/7001; cd /run\n" +
                 SOCKET % ("AF_UNIX", "s.connect('signer')"))
    wait_for(lambda: "python3" in server.sh("ss -xp src /run/signer").stdout, 30, "the connection is accepted")
    assert inventory(server, "app")["units"] == {
        "cache.service": "port 7001", "search.service": "port 7002", "signer.service": "/run/signer"}


def test_state_of_a_used_unit_is_reported(server):
    for name, port in {"store": 7001, "unused": 7002, "relay": 25}.items():
        start_script(server, name, "echo x >$STATE_DIRECTORY/x\n" + SOCKET % ("", "s.bind(('', %d)); s.listen()" % port),
                     "StateDirectory=" + name)
    start_script(server, "app", "exec 5<>/dev/tcp/127.0.0.1/7001 6<>/dev/tcp/127.0.0.1/25", "User=app")
    for units, subject in ("app", "store.service (used by service app)"), ("app store", "service store"):
        finding, = json.loads(server.sh("%s --inventory %s" % (INSPECT, units)).stdout)["findings"]
        assert finding["cause"].startswith(subject + " keeps data in /var/lib/store,")


def test_state_of_an_agent_is_reported(servers):
    c = servers(prepare=ACCOUNT + "ln -s /run /var/run; echo x >/var/lib/app/x; touch -d yesterday /var/lib/app/x", timing=CALM, groups=[
        group("app", "ocf app { agent = heartbeat:anything  binfile = /usr/bin/sleep  cmdline_options = 1d  user = app }")])
    c.start(timeout=120)
    assert "before ocf app" in wait_problem(c, "state-not-replicated", object="path /var/lib/app")["remedy"]


CONTENTS = """mkdir -p /var/tmp/p/{etc/shop,usr/local/{bin,share/shop}}; cd /var/tmp/p; cp /usr/bin/sleep usr/local/bin/shopd
echo x | tee etc/shop/{main,other}.conf usr/local/share/shop/code
"""
DEB = r"""mkdir -p DEBIAN /var/lib/ucf/cache; printf '/etc/shop/%s.conf\n' main other >DEBIAN/conffiles
printf 'Package: shop\nVersion: 1:2.0-3\nArchitecture: all\n' >DEBIAN/control; dpkg-deb -b . ../shop.deb; dpkg -i ../shop.deb
printf 'shop \t /etc/shop.ini\n' >/var/lib/ucf/registry; echo x >/etc/shop.ini; md5sum /etc/shop.ini >/var/lib/ucf/hashfile"""
RPM = r"""echo x >etc/shop.ini; export HOME=/var/tmp; mkdir -p /etc/rpm; echo '%_dbpath /var/lib/rpm' >/etc/rpm/macros
printf '%s\n' 'Name: shop' 'Epoch: 1' 'Version: 2.0' 'Release: 3' 'Summary: s' 'License: MIT' '%define _build_id_links none' \
    %description %install 'cp -a /var/tmp/p/. %{buildroot}' %files '%config /etc/shop*' '/usr/local/*/shop*' >../shop.spec
rpmbuild -bb ../shop.spec; rpm -i --nodeps ~/rpmbuild/RPMS/*/shop-2*.rpm"""


@pytest.mark.parametrize("install", [
    DEB, pytest.param(RPM, marks=pytest.mark.skipif(not shutil.which("rpmbuild"), reason="rpm is not installed"))], ids=["dpkg", "rpm"])
def test_packages_name_the_configuration_and_the_damage(server, install):
    server.add_unit("app.service", "[Service]\nExecStart=/usr/local/bin/shopd infinity\n")
    server.sh(CONTENTS + install + "\nsystemctl daemon-reload")
    intact = {"is_own": True, "version": "1:2.0-3", "state": "installed", "damaged": [], "changed": []}
    program = inventory(server, "app")
    assert program["packages"] == {"shop": intact}
    assert set(program["configuration"]) >= {"/etc/shop/main.conf", "/etc/shop/other.conf", "/etc/shop.ini"}
    server.sh("echo y | tee /etc/shop/main.conf /etc/shop.ini /usr/local/share/shop/code")
    package = inventory(server, "app")["packages"]["shop"]
    assert (package["damaged"], set(package["changed"])) == (["/usr/local/share/shop/code"], {"/etc/shop/main.conf", "/etc/shop.ini"})


@pytest.mark.parametrize("root", ["/usr/local/share/shop", "/var/lib/public", "/var/lib/shop"])
def test_configuration_of_a_packaged_document_root_is_found(server, root):
    server.sh("mkdir /var/lib/public; ln -s /usr/local/share/shop/index.php /var/lib/public")
    server.sh(CONTENTS + "mkdir -p var/lib/shop; touch {usr/local/share,var/lib}/shop/index.php\n" + DEB +
              "\necho 'root %s' >/etc/web.conf" % root)
    start_script(server, "web", "cat /etc/web.conf")
    assert set(inventory(server, "web")["configuration"]) >= {"/etc/web.conf", "/etc/shop/main.conf", "/etc/shop.ini"}


def test_files_of_another_package_are_not_state(server):
    server.sh(CONTENTS + "mkdir -p var/lib/shop; touch -d yesterday var/lib/shop/{a,b}.php\n" + DEB + "\nchown -R app /var/lib/shop")
    start_script(server, "web", "true", "User=app")
    assert state(inventory(server, "web")) == set()
    server.sh("echo x >/var/lib/shop/upload; touch -d yesterday /var/lib/shop/upload")
    assert state(inventory(server, "web")) == {"/var/lib/shop"}


def test_search_of_a_large_tree_continues_in_later_runs(server):
    start_script(server, "app", "true", "User=app")
    server.sh("mkdir /var/big; cd /var/big; mkdir -p {1..8}/{1..1000}; install -d -o app {1..8}/500/own; echo x | tee {1..8}/500/own/x")
    request = {"self": "alpha", "groups": [{"name": "app", "programs": [{"object": "service app", "unit": "app.service"}]}]}
    counts = []
    while not counts or request["memory"]["walk"]["cursor"]:
        reply = json.loads(server.machine.run("sh", "-c", INSPECT + " 3>&1", input=json.dumps(request)).stdout)
        request["memory"] = reply["memory"]
        counts.append(sum(finding["code"] == "state-not-replicated" for finding in reply["findings"]))
        assert len(counts) < 500
    assert counts[0] < counts[-1] == 8 and counts == sorted(counts)


def reload(c, old, new):
    c.reconfigure(c.text.replace(old, new))
    for node in c.running():
        node.haven("reload")


def test_unreplicated_state_is_named_until_it_is_mirrored_or_accepted(servers):
    c = servers(units={"app": APP}, prepare=ACCOUNT + "install -d -o app /var/lib/counters", timing=CALM,
                groups=[group("app", "failback = manual", "service app { }", ADDRESS)])
    c.start(timeout=120)
    wait_healthy(c)
    alpha = c["alpha"]
    alpha.sh("echo x | tee /var/lib/app/files/upload /var/lib/counters/x /var/{log,cache}/app/x")
    checked = alpha.haven("check").stderr
    problem = wait_problem(c, "state-not-replicated", object="path /var/lib/app", group="app")
    wait_problem(c, "state-not-replicated", object="path /var/lib/counters")
    assert "'mirror /var/lib/app { }'" in problem["remedy"] and len(problems(alpha.status())) == 2
    status = c["beta"].haven("status").stdout
    assert "would fail over to beta" in status and "would leave behind: /var/lib/app\n" in status
    assert "without the data in /var/lib/app," in alpha.haven("standby", "alpha", "--dry-run").stdout
    for text in (checked, c["beta"].haven("check").stderr, alpha.haven("drill", "app").stderr):
        assert text.count(problem["cause"]) == 1 and problem["remedy"] in text, text
    assert problems(alpha.status(), object="path /var/lib/app", since_us=problem["since_us"]), "the moves have not ended the problem"
    reload(c, "cluster lab {", 'cluster lab {\n    accept = {"state-not-replicated /var/lib/counters"}')
    reload(c, "service app", "mirror /var/lib/app/files { }\n    service app")
    assert "warning" not in alpha.haven("check").stderr
    wait_healthy(c)


@pytest.mark.skipif(not shutil.which("redis-server"), reason="redis-server is not installed")
def test_redis_is_reported_until_it_keeps_a_journal(servers):
    c = servers(units={"app": REDIS}, prepare=ACCOUNT + "echo 'dir /var/lib/app' >/etc/app.conf", timing=CALM,
                groups=[group("app", "failback = manual", "mirror /var/lib/app { }", "service app { }", ADDRESS)])
    c.start(timeout=120)
    wait_healthy(c)
    c["alpha"].sh("redis-cli set job 1")
    c.move_when_fit("app", "beta")
    problem = wait_problem(c, "state-saved-at-stop", object="path /var/lib/app")
    assert problem["cause"] in c["alpha"].haven("check").stderr
    assert "would lose: all changes that are not yet saved to /var/lib/app" in c["alpha"].haven("status").stdout
    c["beta"].sh("redis-cli config set appendonly yes")
    wait_cleared(c, "state-saved-at-stop")


@pytest.mark.parametrize("script, is_reported", [
    ("true", True), ("exec 5>>journal", False), ("echo x >new", False), ("echo x >busy; touch -d @1699999998 busy", False),
    ("touch -d @1600000000 dump", False)], ids=["only-at-stop", "journal", "after-start", "before-stop", "not-at-stop"])
def test_recorded_stop_is_judged_by_the_times_of_the_files(server, script, is_reported):
    start_script(server, "app", "cd /var/lib/app; echo x >dump; touch -d @1700000000.1 dump; " + script, "User=app")
    assert is_stop_reported(server) == is_reported


@pytest.mark.parametrize("owner", ["app", "nobody"])
def test_file_from_just_before_a_stop_counts_only_for_its_owner(server, owner):
    """The service that was stopped before this one has just written its file."""
    start_script(server, "app", "cd /var/lib/app; echo x >dump; touch -d @1699999999.995 dump", "User=app")
    server.machine.run("chown", owner + ":nogroup", "/var/lib/app/dump")
    assert is_stop_reported(server) == (owner == "app")


def is_stop_reported(server):
    with open(os.path.join(os.path.dirname(__file__), "description-6.json"), encoding="ascii") as f:
        request = {"self": "alpha", "peers": {"beta": {"description": f.read()}}, "replicated": {"/var/lib/app": "web"},
                   "groups": [{"name": "web", "owner": "alpha", "programs": [{"object": "process app", "unit": "app.service"}]}]}
    findings = json.loads(server.machine.run("sh", "-c", INSPECT + " 3>&1", input=json.dumps(request)).stdout)["findings"]
    return any(finding["code"] == "state-saved-at-stop" for finding in findings)

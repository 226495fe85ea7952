"""`haven import`, as a person types it: what comes out is taken by `haven check`, and nothing is lost in silence."""
import os
import re
import subprocess

import pytest

HAVEN = os.environ["HAVEN"]
DATA = os.path.join(os.path.dirname(os.path.abspath(__file__)), "data")


def haven(*words, **named):
    return subprocess.run([HAVEN, *map(str, words)], capture_output=True, text=True, timeout=200, check=False, **named)


def data(name):
    return os.path.join(DATA, name)


def check(text, tmp_path):
    """What `haven check` says of it, with addresses for the nodes that have none."""
    numbers = iter(range(1, 100))
    text = re.sub(r'"the address of [^"]*"', lambda _: "10.8.0.%d" % next(numbers), text)
    path = tmp_path / "haven.conf"
    path.write_text(text, encoding="utf-8")
    os.chmod(path, 0o644)
    return haven("check", path)


def imported(tmp_path, program, *words, good=True):
    done = haven("import", program, *words)
    assert done.returncode in (0, 1) and done.stdout, done.stderr
    assert "S3cr3t" not in done.stdout + done.stderr, "passwords stay where they are"
    if good:
        checked = check(done.stdout, tmp_path)
        assert checked.returncode == 0, checked.stderr + done.stdout
    return done.stdout, done.stderr


def test_a_pair_of_keepalived(tmp_path):
    text, report = imported(tmp_path, "keepalived", "web1=" + data("keepalived-1.conf"), "web2=" + data("keepalived-2.conf"))
    assert "node web1 {\n    address = {10.9.0.1}" in text and "address = {10.9.0.2}" in text
    assert text.count("\ngroup ") == 1 and "nodes = {web1, web2}\n    failback = manual" in text, "a sync group is one group"
    assert "# both addresses of the shop move together" in text or "group shop {" in text
    assert "address 10.9.0.111/24 { device = eth0  label = 1 }  # the shop" in text
    assert "address 10.9.0.112/32" in text and "address 192.168.9.1/24 { device = eth1 }" in text
    assert "check process {" in text and "program = nginx" in text and "check tcp {" in text
    assert "/usr/local/bin/weak" in text and "penalty = 1\n" in text and "preference = {" in text
    assert "heartbeat = 1s  dead = 3.7s" in text
    assert "forward = direct" in text and "url = \"http://%h:%p/health?a=1\"" in text
    assert "/usr/local/bin/look %h %p" in text and "fallback = 10.9.0.9:80" in text
    assert "ip route prepend proto 18 10.10.0.0/16 via 192.168.9.254 dev eth1" in text
    assert "to = {ops@example.org}" in text and "firewall.loc" in report
    assert re.search(r"keepalived-1\.conf:\d+.*authentication", report)


def test_heartbeat(tmp_path):
    text, report = imported(tmp_path, "heartbeat", data("ha.d"), good=False)
    assert "heartbeat = 2s" in text and "dead = 6s" in text and "deadtime: 6s" in report, "less than three heartbeats is raised"
    line = text.split("\n").index("    address 10.9.0.121/PREFIX { }") + 1
    assert "haven.conf:%d: replace PREFIX" % line in report
    assert ":%d: " % line in check(text, tmp_path).stderr, "haven check points there"
    checked = check(text.replace("/PREFIX", "/24").replace("arbiter ping", "arbiter witness { address = {10.9.0.250} } #"), tmp_path)
    assert checked.returncode == 0, checked.stderr
    assert "group mysql {\n    nodes = {alpha-x, beta-x}\n    failback = manual\n    exclusive = data" in text
    assert "agent = heartbeat:Filesystem" in text and "directory = /srv/data" in text
    assert "filesystem /srv/www { device = /dev/sdb1  type = ext4  options = noatime }" in text
    assert "filesystem /srv/mail { device = /dev/disk/by-label/mail  type = ext3 }" in text, "a disk, by whatever name"
    assert "filesystem /srv/news { device = /dev/disk/by-uuid/5b7e-1c1e  type = ext3 }" in text
    assert 'filesystem /srv/old { device = "/dev/disk/by-label/\\\\x2fold"  type = ext3 }' in text, "as udev writes it"
    assert "group files mounts a shared disk" in report
    assert 'command = "/etc/ha.d/resource.d/drbddisk r0"' in text
    assert "ldirectord = {/etc/ha.d/www.cf}" in text and 'address 2001:db8::7/64' in text
    assert "    # the line to beta is slow\n    heartbeat = 2s\n    dead = 6s  # seconds\n" in text
    assert "\n# the database, and what it needs\ngroup mysql {" in text and "\n# ask Anna first\ngroup archive {" in text
    assert "address 10.9.0.124/24 { device = eth0  label = 1 }" in text
    # what is no disk to be written stays the agent's
    assert re.search(r"options = ro\s", text) and re.search(r"fstype = none\s+options = bind", text)
    assert "gamma-x is not a node" in report and "stonith_host" in report and "ha.d/authkeys" in report
    assert "arbiter ping { target = {10.9.0.254} }" in text and "check icmp" in text


def test_heartbeat_on_three_nodes(tmp_path):
    (tmp_path / "ha.cf").write_text("node a-x b-x c-x\nping 10.9.0.254\nrespawn hacluster /usr/lib/heartbeat/ipfail\n", encoding="utf-8")
    (tmp_path / "haresources").write_text("a-x 10.9.0.120/24\n", encoding="utf-8")
    text, report = imported(tmp_path, "heartbeat", tmp_path)
    assert "arbiter" not in text and text.count("check icmp") == 3 and "a cluster of 3 nodes decides by majority" in report


def test_a_sync_group_goes_back_as_one(tmp_path):
    instance = """vrrp_instance %s {
    interface eth0
    virtual_router_id %d
    virtual_ipaddress { 10.9.0.%d/24 }
    %s
}
"""
    conf = tmp_path / "keepalived.conf"
    instances = instance % ("one", 1, 111, "") + instance % ("two", 2, 112, "nopreempt")
    conf.write_text("vrrp_sync_group both { group { one two } }\n" + instances, encoding="utf-8")
    text, report = imported(tmp_path, "keepalived", "web1=%s" % conf)
    assert "failback" not in text and "nopreempt setting of instance two is not imported" in report
    assert "does not know this keyword" not in report


def test_mon(tmp_path):
    text, report = imported(tmp_path, "mon", data("mon.cf"))
    assert "hosts = {10.9.0.11, 10.9.0.12, web.example.org}" in text
    assert 'period = "mon-fri 7:00-23:00"' in text and "period = 22:00-6:00" in text
    assert 'after = "2 in 30m"' in text and "on = {down, up, failing}" in text
    assert "url = http://%h:8080/health" in text and "depends = {routers:ping}" in text
    assert "own.monitor --fast a" in text and "style = mon" in text
    assert "path = /\n            free = 0\n            space = 500000K" in text
    assert re.search(r"mon\.cf:\d+: numalerts", report)


def test_ldirectord(tmp_path):
    text, report = imported(tmp_path, "ldirectord", data("ldirectord.cf"))
    assert 'expect = "(*PERL)All .* well"' in text and "real 10.9.0.11:80 { weight = 5 }" in text
    assert "password-file" in text and "the password that" in report
    assert "fallback-forward = direct" in text and "persistence = 600s" in text and "failed = quiesce" in text
    assert "virtual mark:7" in text and "emailalert" in report
    assert text.count("alert mail") == 1 and "ops@example.org" in text
    assert "set 'sync-interface'" in report


def test_heartbeat_imports_the_mail_settings_of_ldirectord(tmp_path):
    old = tmp_path / "ha.d"
    (old / "conf").mkdir(parents=True)
    (old / "ha.cf").write_text("node alpha beta\nucast eth0 10.9.0.2\n")
    (old / "haresources").write_text("alpha IPaddr::10.9.0.3/24 ldirectord::www ldirectord::mail ldirectord::lost\n")
    common = 'emailalert="ops@example.org, root"\nemailalertfrom=lb@example.org\nemailalertfreq=3600\nsmtp=mx.example.org\n'
    (old / "www").write_text(common + "virtual=10.9.0.3:80\nvirtual=10.9.0.3:443\n")
    (old / "conf" / "mail").write_text(common + 'virtual=10.9.0.3:25\nvirtual=10.9.0.3:110\n\temailalert="post@example.org"\n')
    text, report = imported(tmp_path, "heartbeat", old)
    first, second = re.findall(r"alert mail \{(.*?)\n\}", text.replace('"', ""), re.S)
    assert "to = {ops@example.org, root}" in first and "to = {post@example.org}" in second
    assert "from = lb@example.org" in first and "server = smtp://mx.example.org" in first and "every = 3600s" in first
    assert "for = {%s}" % re.search(r"^group (\S+)", text, re.M)[1] in first
    assert "ha.d/lost" in report and "if the file has 'emailalert'" in " ".join(report.split())
    assert report.count("set 'sync-interface'") == 1


def test_pacemaker_as_xml(tmp_path):
    text, report = imported(tmp_path, "pacemaker", data("cib.xml"))
    assert "group db {\n    nodes = {beta-x, alpha-x}" in text, "the preferred node comes first"
    assert 'directory = "/srv/Müller & Söhne"' in text and "monitor-interval = 20s" in text
    assert "address 10.9.0.130/24" in text and "service postgresql" in text and "command = /etc/init.d/nginx" in text
    assert "group web {\n    nodes = {beta-x}\n" in text and "restart-with = {db}" in text and "with = {everywhere}" in text
    assert "everywhere = yes" in text and "node = {alpha-x, beta-x}" in text and "password-file = /etc/haven/power.password" in text
    assert "promoted on the active node" in report and "promotable = yes" in text and "migration-threshold = 3" in report


def test_pacemaker_as_crm_shows_it(tmp_path):
    text, report = imported(tmp_path, "pacemaker", data("crm.conf"))
    assert "address 10.9.0.131/24 { device = eth0 }" in text and 'configfile = "/etc/nginx/my site.conf"' in text
    assert "nodes = {beta-x, alpha-x}" in text and "failback = manual" in text and "check icmp" in text
    assert "    # the web server\n    address" in text
    assert "node beta-x is in standby" in report and "location l2" in report


def test_pacemaker_as_a_script_typed_it_with_the_nodes_of_corosync(tmp_path):
    script = tmp_path / "setup.sh"
    script.write_text("# no device yet\nsudo crm configure property stonith-enabled=false\n\n# where clients go\n"
                      "crm configure primitive vip ocf:heartbeat:IPaddr2 \\\n  params ip=10.9.0.132 cidr_netmask=24\n"
                      "crm configure primitive site systemd:nginx\ncrm configure group web vip site\ncommit\n", encoding="utf-8")
    text, report = imported(tmp_path, "pacemaker", script, data("corosync.conf"))
    assert "node alpha-x { address = {10.9.0.1, 10.9.1.1} }\nnode beta-x { address = {10.9.0.2, 10.9.1.2} }" in text
    assert "group web {\n    nodes = {alpha-x, beta-x}\n    # where clients go\n    address 10.9.0.132/24 { }" in text
    assert "service nginx { }" in text and "To be completed" not in report


def test_what_pacemaker_does_otherwise_is_told(tmp_path):
    crm = tmp_path / "crm.conf"
    crm.write_text("""node alpha-x
node beta-x
node gamma-x
primitive ip IPaddr2 params ip=10.9.0.134 cidr_netmask=24 iflabel=web
primitive ip6 IPaddr2 params ip=fd00::134 cidr_netmask=64 iflabel=web
primitive old IPaddr2 params ip=10.9.0.135 cidr_netmask=24 nic=eth0:shop
primitive site ocf:heartbeat:nginx op monitor interval=20 OCF_CHECK_LEVEL=10 on-fail=fence meta is-managed=false
group web ip ip6 old site
location l web 50: beta-x
location spare web 0: gamma-x
property symmetric-cluster=false no-quorum-policy=freeze stonith-enabled=false
""", encoding="utf-8")
    text, report = imported(tmp_path, "pacemaker", crm)
    assert "nodes = {beta-x, gamma-x}\n" in text, "a resource runs where a location says so alone, with a score of 0 as well"
    assert text.count("label = web") == 1 and "label = shop" in text, "IPv6 has none"
    assert "check-level = 10" in text and "on-failure = stop" in text, "without fencing, Pacemaker stops the resource"
    for told in ("resource web is not managed by Pacemaker", "no-quorum-policy = freeze"):
        assert told in report, report


def test_pacemaker_with_drbd(tmp_path):
    """Its disk goes into the group that uses it, as DRBD's own file has it."""
    resource, crm = tmp_path / "r0.res", tmp_path / "crm.conf"
    resource.write_text("""resource r0 {
    device /dev/drbd1;  # of the shop
    disk { on-io-error detach; }
    disk "/dev/vg0/r0"; meta-disk internal;
    on alpha-x { address 10.9.0.1:7790; }
    on beta-x { address 10.9.0.2:7790; }
}
""", encoding="utf-8")
    crm.write_text("""node alpha-x
node beta-x
primitive disk ocf:linbit:drbd params drbd_resource=r0 op monitor interval=29s role=Master
primitive fs ocf:heartbeat:Filesystem params device="/dev/drbd1" directory="/srv/shop" fstype=xfs op start timeout=90s
primitive ip ocf:heartbeat:IPaddr2 params ip=10.9.0.133 cidr_netmask=24
group shop fs ip
ms ms-disk disk meta master-max=1 clone-max=2 notify=true
colocation c inf: shop ms-disk:Master
order o inf: ms-disk:promote shop:start
property stonith-enabled=false
""", encoding="utf-8")
    text, report = imported(tmp_path, "pacemaker", crm, resource)
    assert text.count("\ngroup ") == 1 and "ocf" not in text and "after" not in text
    assert "drbd r0 { disk = /dev/vg0/r0  device = /dev/drbd1  port = 7790 }" in text
    assert "filesystem /srv/shop { device = /dev/drbd1  type = xfs  start-timeout = 90s }" in text
    assert "out of /etc/drbd.d on both nodes" in report
    text, report = imported(tmp_path, "pacemaker", crm, good=False)
    assert "disk = DISK" in text and "the backing disk of DRBD resource r0" in report and report.startswith("To be completed")


def test_what_editors_do_to_a_file_changes_nothing(tmp_path):
    with open(data("keepalived-1.conf"), "rb") as f:
        plain = f.read()
    wanted = haven("import", "keepalived", "web1=" + data("keepalived-1.conf")).stdout
    for change in (lambda t: b"\xef\xbb\xbf" + t, lambda t: t.replace(b"\n", b"\r\n"), lambda t: t.replace(b"    ", b"\t"),
                   lambda t: t.decode().encode("latin-1")):
        path = tmp_path / "k.conf"
        path.write_bytes(change(plain))
        assert haven("import", "keepalived", "web1=%s" % path).stdout == wanted


@pytest.mark.parametrize("content, said", [
    (b"vrrp_instance a {\nstate\0 x\n}\n", "it contains a NUL byte on line 2"),
    (b"\xff\xfev\0r\0", "UTF-16"),
    (None, "No such file"),
], ids=["nul", "utf-16", "missing"])
def test_what_is_no_text_is_refused_with_its_place(tmp_path, content, said):
    path = tmp_path / "k.conf"
    if content is not None:
        path.write_bytes(content)
    done = haven("import", "keepalived", "a=%s" % path)
    assert done.returncode == 1 and not done.stdout and said in done.stderr, done


def test_a_file_that_another_includes_is_read_or_missed(tmp_path):
    (tmp_path / "conf.d").mkdir()
    path = tmp_path / "k.conf"
    path.write_text("include conf.d/*.conf\n", encoding="utf-8")
    done = haven("import", "keepalived", "a=%s" % path)
    assert "k.conf: add a group to the new configuration: nothing was imported, because the file has no vrrp_instance" in done.stderr
    assert done.stderr.index("Not imported") < done.stderr.index("k.conf:1: include"), "an empty directory is as it was"
    (tmp_path / "conf.d" / "a.conf").write_text("vrrp_instance V {\n virtual_ipaddress { 10.0.0.1/24 }\n}\n", encoding="utf-8")
    assert "address 10.0.0.1/24" in haven("import", "keepalived", "a=%s" % path).stdout
    path.write_text("include conf.d/a.conf\ninclude b.conf\n", encoding="utf-8")
    done = haven("import", "keepalived", "a=%s" % path)
    assert done.returncode == 1 and done.stderr.startswith("To be completed")
    assert "  %s:2: include %s: no such file on this machine" % (path, tmp_path / "b.conf") in done.stderr


@pytest.mark.parametrize("word", ["web1=", "=/dev/null"])
def test_a_word_without_a_node_or_a_file_is_refused(word):
    done = haven("import", "keepalived", word)
    assert done.returncode == 1 and done.stderr.startswith("haven: %s: this argument does not have the form NODE=FILE" % word)


def test_a_file_that_is_there_is_never_written_over(tmp_path):
    new = tmp_path / "haven.conf"
    words = ("import", "keepalived", "web1=" + data("keepalived-1.conf"), "-o", new)
    assert haven(*words).returncode in (0, 1) and "group shop" in new.read_text(encoding="utf-8")
    new.write_text("mine", encoding="utf-8")
    done = haven(*words)
    assert done.returncode == 1 and "already exists" in done.stderr and new.read_text(encoding="utf-8") == "mine"


@pytest.mark.parametrize("program, text", [
    ("keepalived", "".join("vrrp_instance v%d {\npriority 9\nvirtual_ipaddress {\n10.0.0.1\n}\ntrack_script {\nc%d\n}\n}\n" % (i, i)
                           for i in range(20000))),
    ("keepalived", "{ " * 100000), ("keepalived", "a " * 1000000), ("keepalived", "$A=$B$B\n$B=$A$A\n" + "x $A\n" * 10000),
    ("keepalived", "#x\n" * 300000), ("keepalived", "include *\n"),
    ("mon", "".join("watch w%d\nservice s\ninterval 1m\nmonitor x\nperiod\nalert a%d\n\n" % (i, i) for i in range(20000))),
    ("pacemaker", "".join("primitive p%d ocf:x:y params a=b\norder o%d inf: p%d p0\n" % (i, i, i) for i in range(20000))),
    ("pacemaker", "<a>" * 100000), ("pacemaker", "<!DOCTYPE x [<!ENTITY a 'b'>]><cib/>"),
    ("pacemaker", "group a b\ngroup b a\nclone c c\n"),
    ("ldirectord", "virtual=10.0.0.1:80\n\treal=10.0.0.1->10.0.200.1:80 masq\n"),
], ids=range(12))
def test_large_and_odd_files_end(tmp_path, program, text):
    path = tmp_path / "odd"
    path.write_text(text, encoding="utf-8")
    done = haven("import", program, path)
    assert done.returncode in (0, 1) and done.stderr, done.stderr[-300:]


@pytest.mark.parametrize("count, refused", [(2048, False), (2049, True)])
def test_the_number_of_pacemaker_resources_is_limited(tmp_path, count, refused):
    path = tmp_path / "large"
    path.write_text("".join("primitive p%d ocf:x:y\norder o%d inf: p%d p0\n" % (i, i, i) for i in range(count)), encoding="utf-8")
    done = haven("import", "pacemaker", path)
    assert done.returncode == 1
    assert ("large:4097: too many resources" in done.stderr) == refused, done.stderr[-300:]
    assert ("group p2047" in done.stdout) != refused


@pytest.mark.parametrize("count, refused", [(2048, False), (2049, True)])
def test_the_number_of_vrrp_instances_is_limited(tmp_path, count, refused):
    path = tmp_path / "large"
    path.write_text("".join("vrrp_instance v%d {\nvirtual_ipaddress {\n10.0.%d.%d\n}\n}\n" % (i, i // 200, i % 200 + 1)
                            for i in range(count)), encoding="utf-8")
    done = haven("import", "keepalived", path)
    assert done.returncode == 1
    assert ("large:10241: too many vrrp_instance blocks" in done.stderr) == refused, done.stderr[-300:]
    assert ("group v2047" in done.stdout) != refused

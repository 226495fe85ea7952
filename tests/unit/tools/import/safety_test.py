"""`haven import` keeps every resource, constraint and fencing setting, or reports it; a less safe result exits with 1."""
import os
import re
import subprocess

import pytest

HAVEN = os.path.abspath(os.environ["HAVEN"])
NAMES = ("a", "b", "c", "d", "ip-192-0-2-5.eu-central-1.compute.internal")
COROSYNC = "nodelist {\n%s}\n" % "".join("node {\nname: %s\nring0_addr: 192.0.2.%d\n}\n" % (name, i + 1) for i, name in enumerate(NAMES))
DRBD = "".join("resource r%d { device /dev/drbd%d; disk /dev/vg/d%d; on a { address 192.0.2.1:779%d; } }\n" % ((i,) * 4) for i in (0, 1))
PAIR, THREE, FOUR = ("".join("node %s\n" % name for name in NAMES[:count]) for count in (2, 3, 4))
DISK0, DISK1 = ("primitive disk%d ocf:linbit:drbd params drbd_resource=r%d\nms disks%d disk%d\n" % ((i,) * 4) for i in (0, 1))
MOUNT0, MOUNT1 = ("primitive mount%d Filesystem params device=/dev/drbd%d directory=/srv/%d fstype=ext4\n" % ((i,) * 3) for i in (0, 1))
VIP = "primitive vip IPaddr2 params ip=192.0.2.100 cidr_netmask=24\n"
X, Y, Z = ("primitive %s systemd:%s\n" % (name, name) for name in "xyz")
FENCE = "primitive power stonith:fence_virsh params ip=192.0.2.200 pcmk_host_list=a,b %s\n"
UNSAFE = "Less safe than the original configuration:"


@pytest.fixture(name="run")
def fixture_run(tmp_path):
    def run(*words, **files):
        for name, text in files.items():
            (tmp_path / name.replace("_", ".")).write_text(text, encoding="utf-8")
        return subprocess.run([HAVEN, "import", *words], cwd=tmp_path, capture_output=True, text=True, timeout=200, check=False)
    return run


@pytest.fixture(name="crm")
def fixture_crm(run):
    def crm(text, *words, corosync=COROSYNC, drbd=DRBD):
        return run("pacemaker", "old", "corosync.conf", "all.res", *words, old=text, corosync_conf=corosync, all_res=drbd)
    return crm


@pytest.fixture(name="keepalived")
def fixture_keepalived(run):
    def keepalived(head, body):
        text = "HEAD\nvrrp_instance web {\n interface eth0\n unicast_src_ip 192.0.2.%d\n virtual_ipaddress { 192.0.2.100/24 }\nBODY\n}\n"
        one, two = ((text % n).replace("HEAD", head).replace("BODY", body) for n in (1, 2))
        return run("keepalived", "a=one", "b=two", one=one, two=two)
    return keepalived


def sections(done, word):
    """The top-level sections of a successful import by title, each on one line."""
    assert done.returncode == 0, done.stderr + done.stdout
    found = re.findall(r"^%s (\S+) \{( [^\n]*|\n.*?^)\}$" % word, done.stdout, re.MULTILINE | re.DOTALL)
    return {title: " ".join(body.split()) for title, body in found}


def unsafe(done):
    """That part of the report."""
    assert done.returncode == 1 and done.stdout and UNSAFE in done.stderr, done.stderr + done.stdout
    return re.match(r"(?:\n  .*)*", done.stderr.split(UNSAFE)[1]).group(0)


def test_a_chain_of_resources_on_drbd(crm):
    groups = sections(crm(PAIR + DISK0 + MOUNT0 + X + Y + "colocation c1 inf: mount0 disks0:Master\ncolocation c2 inf: x mount0\n"
                          "colocation c3 inf: y x\norder o inf: disks0:promote mount0:start x y\nlocation l disks0 100: b\n"), "group")
    assert "drbd r0 { disk = /dev/vg/d0 port = 7790 } filesystem /srv/0 { device = /dev/drbd0" in groups["mount0"]
    assert groups["mount0"].startswith("nodes = {b, a}")
    assert "with = {mount0} restart-with = {mount0} service x" in groups["x"]
    assert "with = {x} restart-with = {x} service y" in groups["y"]


@pytest.mark.parametrize("device", ["/dev/drbd1", "/dev/drbd/by-res/r1/0"])
def test_each_file_system_keeps_its_drbd_device(crm, device):
    text = PAIR + DISK0 + DISK1 + MOUNT1.replace("/dev/drbd1", device) + MOUNT0 + "group g mount1 mount0\n"
    groups = sections(crm(text + "colocation c0 inf: g disks0:Master\ncolocation c1 inf: g disks1:Master\n"
                          "order o inf: ( disks0:promote disks1:promote ) g:start\n"), "group")
    assert "filesystem /srv/0 { device = /dev/drbd0" in groups["g"] and "device = %s directory = /srv/1" % device in groups["g"]
    assert "with = {disks1} restart-with = {disks1}" in groups["g"] and "drbd r1" in groups["disks1"]


@pytest.mark.parametrize("first, second", [("vip", "mount0"), ("mount0", "vip")])
def test_drbd_goes_to_the_group_that_mounts_it(crm, first, second):
    groups = sections(crm(PAIR + DISK0 + MOUNT0 + VIP + "colocation c1 inf: %s disks0:Master\n" % first +
                          "colocation c2 inf: %s disks0:Master\n" % second +
                          "order o1 inf: disks0:promote mount0:start\norder o2 inf: mount0 vip\n"), "group")
    assert "drbd r0" in groups["mount0"] and "with = {mount0} restart-with = {mount0}" in groups["vip"]


def test_drbd_stays_a_group_if_something_starts_between_it_and_its_user(crm):
    groups = sections(crm(PAIR + DISK0 + MOUNT0 + X + "colocation c inf: mount0 disks0:Master\n"
                          "order o inf: disks0:promote x:start mount0\n"), "group")
    assert "drbd r0" in groups["disks0"] and "restart-with = {disks0}" in groups["x"] and "restart-with = {x}" in groups["mount0"]


def test_further_drbd_volumes_are_reported(crm):
    done = crm(PAIR + DISK0, drbd="resource r0 { volume 0 { device minor 3; disk /dev/a; } volume 1 { device minor 4; disk /dev/b; } }")
    assert "only the first volume" in unsafe(done) and "disk = /dev/a  device = /dev/drbd3" in done.stdout


@pytest.mark.parametrize("members", ["ping power vip x", "power vip ping x"])
def test_ping_and_fence_devices_in_a_group(crm, members):
    done = crm(PAIR + VIP + X + FENCE % "" + "primitive ping ocf:pacemaker:ping params host_list=192.0.2.254\ngroup g %s\n" % members +
               "location l g rule -inf: not_defined pingd or pingd lte 0\n")
    assert sections(done, "group")["g"].endswith("address 192.0.2.100/24 { } service x { }")
    assert list(sections(done, "fence")) == ["power"] and done.stdout.count("check icmp") == 2 and "rule of location l" in done.stderr


def test_a_fenced_pair_gets_arbiter_fence_and_plugs(crm):
    done = crm(PAIR + VIP + FENCE % "")
    assert "fence" in sections(done, "arbiter") and "plug = {a=a, b=b}" in sections(done, "fence")["power"].replace('"', "")


def test_larger_clusters_fence_before_a_service_fails_over(crm):
    groups = sections(crm(THREE + VIP + X + FENCE.replace("a,b", "a,b,c") % ""), "group")
    assert "exclusive = data" in groups["x"] and "exclusive" not in groups["vip"]
    four = FOUR + VIP + FENCE.replace("a,b", "a,b,c,d") % ""
    assert "exclusive = data" in sections(crm(four + "property no-quorum-policy=ignore\n"), "group")["vip"]
    assert "majority" in sections(crm(four), "arbiter") and "exclusive" not in sections(crm(four), "group")["vip"]


@pytest.mark.parametrize("more, present, absent", [
    ('pcmk_host_map="A:1,2;b=3"', "plug = {a=1,2, b=3}", "action"),
    ("pcmk_host_argument=none", "node = {a, b}", "plug"),
    ("pcmk_reboot_action=off pcmk_off_timeout=90", "action = off timeout = 90s", "pcmk"),
    ("action=off", "action = off", "action=off"),
    ("\nproperty stonith-action=off stonith-timeout=2min", "action = off timeout = 2m", "level"),
    ("\nproperty fencing-action=poweroff", "action = off", "level"),
])
def test_fencing_options(crm, more, present, absent):
    fence = sections(crm(PAIR + VIP + FENCE % more), "fence")["power"].replace('"', "")
    assert present in fence and absent not in fence


@pytest.mark.parametrize("agent, meta, reported", [("fence_brocade", "meta provides=unfencing", "unfence = yes"),
                                                   ("fence_own", "meta provides=unfencing", "unfence = yes"),
                                                   ("fence_ifmib", "", "does not unfence")])
def test_fabric_fencing_is_not_undone(crm, agent, meta, reported):
    done = crm(THREE + VIP + FENCE.replace("fence_virsh", agent).replace("a,b", "a,b,c") % meta)
    assert "action = off" in sections(done, "fence")["power"] and reported in done.stderr


@pytest.mark.parametrize("device, keys", [("fence_scsi params pcmk_host_list=a,b,c", None),
                                          ('fence_mpath params pcmk_host_map="a:1;b:2;c:3"', "plug = {a=1, b=2, c=3}")])
def test_storage_fencing_unfences(crm, device, keys):
    done = crm(THREE + X + "primitive san stonith:%s devices=/dev/mapper/data\n" % device)
    fence = sections(done, "fence")["san"].replace('"', "")
    assert done.returncode == 0 and "unfence = yes" in fence and "exclusive = data" in done.stdout
    assert keys in fence if keys else "plug" not in fence


@pytest.mark.parametrize("nodes, device, reported", [
    (PAIR, "fence_scsi params pcmk_host_list=a,b devices=/dev/sdb", "use arbiter witness, disk or etcd"),
    (THREE, "fence_scsi params pcmk_host_list=a,b,c", "requires the list of shared disks"),
    (THREE, "fence_mpath params pcmk_host_list=a,b,c devices=/dev/mapper/data", "node a has no reservation key")])
def test_incomplete_storage_fencing_fails(crm, nodes, device, reported):
    done = crm(nodes + X + "primitive san stonith:%s\n" % device)
    assert done.returncode == 1 and reported in done.stderr


def test_a_group_waits_for_unfencing_beside_a_power_device(crm):
    done = crm(PAIR + X + FENCE % "" + "primitive san stonith:fence_scsi params pcmk_host_list=a,b devices=/dev/sdb\n"
               "fencing_topology power,san\n")
    assert done.returncode == 0 and "arbiter fence" in done.stdout and "exclusive = data" in done.stdout


def test_fabric_fencing_is_no_tiebreaker_for_a_pair(crm):
    done = crm(PAIR + VIP + FENCE.replace("fence_virsh", "fence_brocade") % "")
    assert done.returncode == 1 and "fence_brocade disconnects node a but leaves it running" in done.stderr


def test_a_fixed_plug_is_kept_and_reported_if_two_nodes_share_it(crm):
    devices = FENCE.replace("a,b", "a") % "port=7" + FENCE.replace("a,b", "b").replace("power", "other") % "port=8"
    fence = sections(crm(PAIR + VIP + devices), "fence")["power"]
    assert "port=7" in fence and "plug" not in fence
    done = crm(PAIR + VIP + FENCE % "port=7")
    assert done.returncode == 1 and "plug 7 is used for both a and b" in done.stderr


@pytest.mark.parametrize("text", [FENCE % "" + "property stonith-enabled=false\n", FENCE % "" + "property fencing-enabled=no\n"])
def test_disabled_fencing_stays_disabled(crm, text):
    done = crm(PAIR + VIP + text)
    assert not sections(done, "fence") and not sections(done, "arbiter") and "fence device power: fencing is disabled" in done.stderr


@pytest.mark.parametrize("stop", ["meta target-role=Stopped", "\nclone all old meta target-role=Stopped"])
def test_a_stopped_fence_device_is_left_out(crm, stop):
    done = crm(PAIR + VIP + FENCE % "" + FENCE.replace("power", "old") % stop)
    assert list(sections(done, "fence")) == ["power"] and "fence device old: the device is disabled" in done.stderr


@pytest.mark.parametrize("topology, expected", [
    ("", [("power", "a, b", "1"), ("pdu", "a, b", "2")]),
    ("fencing_topology power,pdu\n", [("power", "a, b", "1"), ("pdu", "a, b", "1")]),
    ("fencing_topology a: pdu power b: power\n", [("power", "b", "1"), ("power-2", "a", "2"), ("pdu", "a", "1")]),
])
def test_fencing_levels(crm, topology, expected):
    fences = sections(crm(PAIR + VIP + FENCE % "" + FENCE.replace("power", "pdu") % "" + topology), "fence")
    assert expected == [(name, re.search(r"node = \{(.*?)\}", body)[1], (re.findall(r"level = (\d)", body) or ["1"])[0])
                        for name, body in fences.items()]


@pytest.mark.parametrize("name", ["secret_key", "snmp_priv_passwd", "community", "apikey", "hexadecimal_kg", "api_token"])
def test_fence_secrets_are_never_printed(crm, name):
    done = crm(PAIR + VIP + FENCE % (name + "=S3cr3t"))
    assert done.returncode == 1 and "S3cr3t" not in done.stdout + done.stderr and name in done.stderr


def test_a_secret_in_a_comment_is_not_copied(crm):
    done = crm(PAIR + VIP + "# the hypervisor\n# params passwd=S3cr3t\n" + FENCE % "")
    assert "# the hypervisor" in done.stdout and "S3cr3t" not in done.stdout


@pytest.mark.parametrize("name, private", [("secret_key", True), ("anything_unknown", True), ("username", False)])
def test_a_file_with_fence_secrets_is_private(crm, tmp_path, name, private):
    mask = os.umask(0o022)
    done = crm(PAIR + VIP + FENCE % (name + "=S3cr3t"), "-o", "new")
    os.umask(mask)
    assert done.returncode == 0 and "S3cr3t" in (tmp_path / "new").read_text() and "S3cr3t" not in done.stderr
    assert (tmp_path / "new").stat().st_mode & 0o777 == (0o600 if private else 0o644)


STATEFUL = "primitive s Stateful\nms copies s\n"
LOSSES = {
    "promotable group": (THREE + X + Y + "group g x y\nms m g\n", "resource y is not imported"),
    "bundle": (THREE + VIP + X + "bundle box docker image=i primitive x\n", "bundle box is not imported"),
    "template": (THREE + VIP + "primitive x @t\n", "resource x is not imported"),
    "duplicate": (THREE + X + "primitive x Dummy\n", "resource x is not imported"),
    "unknown member": (THREE + X + "group g x y\n", "member y of g"),
    "recursive group": (THREE + X + "group g x" + " g" * 10 + "\n", "member g of g"),
    "parameter rule": (THREE + "primitive x Dummy params rule #uname eq a state=/a params state=/b\n", "parameters of resource x"),
    "parameter name": (THREE + "primitive x Dummy params 'a } process p { command'=/bin/true\n", "of resource x is not imported"),
    "raw xml": (THREE + X + "xml <rsc_order/>\n", "'xml'"),
    "order in a group": (THREE + X + Y + "group g x y\norder o inf: y x\n", "order o is not imported"),
    "stop before start": (THREE + X + Y + "order o inf: x:stop y:start\n", "order o is not imported"),
    "order of a tag": (THREE + X + Y + "tag t x\norder o inf: t y\n", "order o is not imported"),
    "with a replica": (THREE + VIP + STATEFUL + "colocation c inf: vip copies:Slave\n", "colocation c is not imported"),
    "apart from all instances": (THREE + VIP + STATEFUL + "colocation c -inf: vip copies\n", "colocation c is not imported"),
    "clone with a primitive": (THREE + X + Y + "clone xs x\ncolocation c 1000000: xs y\n", "colocation c is not imported"),
    "ban by attribute": (THREE + X + "location l x rule 5: #uname eq a rule -inf: site ne one\n", "location l is not imported"),
    "ticket": (THREE + X + "rsc_ticket t ticketA: x\n", "ticket constraint t"),
    "plug-in": (PAIR + X + "primitive f stonith:external/ssh params hostlist=a\n", "fence device f is not imported"),
    "one node unfenced": (PAIR + X + FENCE.replace("a,b", "a") % "", "can fence node b"),
    "only device stopped": (PAIR + X + FENCE % "meta target-role=Stopped", "can fence node a"),
    "watchdog": (PAIR + X + "property stonith-watchdog-timeout=10\n", "watchdog fencing"),
    "half a level": (PAIR + X + FENCE % "" + "fencing_topology power,pdu\n", "does not include fence device pdu"),
    "level by attribute": (PAIR + X + FENCE % "" + "fencing_topology attr:rack=1 power\n", "fencing level 1"),
    "on-fail": (PAIR + FENCE % "" + "primitive x Dummy op start on-fail=fence\n", "on-fail = fence"),
    "cloned address": (THREE + VIP + X + "clone vips vip\n", "resource vip is not imported"),
    "ping without hosts": (THREE + X + "primitive p ocf:pacemaker:pingd\n", "with ha.cf as an additional argument"),
}


@pytest.mark.parametrize("case", LOSSES)
def test_a_less_safe_result_fails(crm, case):
    text, reported = LOSSES[case]
    assert reported in unsafe(crm(text))


def test_a_lost_quorum_device_fails(crm):
    assert "quorum device" in unsafe(crm(PAIR + X + "property stonith-enabled=false\n", corosync=COROSYNC + "quorum {\n device {\n }\n}\n"))


@pytest.mark.parametrize("text, group, expected", [
    (X + Y + Z + "colocation c -inf: x y z\n", "z", "apart = {x, y}"),
    (X + Y + Z + "order o inf: ( x y ) z\n", "z", "restart-with = {x, y}"),
    (X + Y + "order o inf: x:stop y\n", "x", "restart-with = {y}"),
    (X + Y + "colocation c inf: x y\nlocation l x inf: c\n", "y", "nodes = {c, a, b}"),
    (X + "location l x rule -inf: #uname ne b and #uname ne c rule 9: #uname eq c\n", "x", "nodes = {c, b}"),
    (X + "clone xs x meta clone-max=1\n", "xs", "nodes = {a, b, c} service x"),
    ("primitive s Stateful\nclone copies s meta promotable=yes\n", "copies", "promotable = yes"),
    (X + Y + "group g x y\nlocation l g 150: a\nrsc_defaults resource-stickiness=100\n", "g", "failback = manual"),
    ("primitive x Dummy meta migration-threshold=2 op start timeout=PT5M\ngroup g x\n", "g", 'restart = "1 in 1h"'),
    ("primitive x Dummy op start timeout=PT5M\n", "x", "start-timeout = 300s"),
    ('primitive x nginx params status10regex="Active: \\d+"\n', "x", "\\\\d+"),
])
def test_placement_and_options_are_translated(crm, text, group, expected):
    assert expected in sections(crm(THREE + text), "group")[group]


@pytest.mark.parametrize("text, reported", [
    (X + Y + "colocation c 100: x y\n", "colocation c: "),
    (X + "location l x rule 100: site eq one\n", "location l: "),
    (X + Y + "clone xs x meta clone-max=2\ncolocation c inf: y xs\n", "clone-max = 2 of resource xs"),
    (X + "primitive y Dummy meta target-role=Stopped\ngroup g x y\n", "target-role = Stopped of resource y"),
    (X + "property no-quorum-policy=ignore\n", "no-quorum-policy = ignore"),
])
def test_a_harmless_loss_is_reported_and_succeeds(crm, text, reported):
    done = crm(THREE + text)
    assert done.returncode == 0 and reported in done.stderr, done.stderr


def test_resource_sets_in_xml(crm):
    primitives = "".join('<primitive id="%s" class="systemd" type="%s"/>' % (name, name) for name in "xyz")
    sets = '<resource_set sequential="false"><resource_ref id="x"/><resource_ref id="y"/></resource_set>' \
           '<resource_set><resource_ref id="z"/></resource_set>'
    groups = sections(crm('<cib><node uname="a"/><node uname="b"/>%s<rsc_order id="o">%s</rsc_order>'
                          '<rsc_colocation id="c" score="INFINITY">%s</rsc_colocation></cib>' % (primitives, sets, sets)), "group")
    assert "with = {z} service x" in groups["x"] and "with = {z} service y" in groups["y"]
    assert "restart-with = {x, y} service z" in groups["z"]


def test_a_long_node_name_loses_its_domain(crm):
    done = crm("node a\nnode %s\n" % NAMES[4] + VIP + FENCE.replace("a,b", "a," + NAMES[4]) % "" +
               "location l vip 9: %s\n" % NAMES[4])
    assert "nodes = {ip-192-0-2-5, a}" in sections(done, "group")["vip"]
    assert "ip-192-0-2-5=" + NAMES[4] in sections(done, "fence")["power"]


@pytest.mark.parametrize("line", ["stonith_host * apcmaster 192.0.2.9 apc S3cr3t", "stonith wti_nps /etc/wti", "quorum_server q", "crm on"])
def test_heartbeat_fails_if_it_loses_fencing_quorum_or_resources(run, line):
    done = run("heartbeat", ".", ha_cf="node a b\n%s\n" % line, haresources="a drbddisk::r0 192.0.2.100/24\n")
    assert "ha.cf:2: " in unsafe(done) and "accept-split" not in done.stdout and "S3cr3t" not in done.stderr


def test_keepalived_loses_no_address(keepalived):
    assert "192.0.2.101/24" in sections(keepalived("", " virtual_ipaddress {\n 192.0.2.101/24\n }"), "group")["web"]
    assert keepalived("", " virtual_ipaddress_excluded {\n fe80::1/64 dev eth0\n fe80::1/64 dev eth1\n }").stdout.count("fe80::1/64") == 2
    assert "192.0.2.102" in unsafe(keepalived("", " virtual_ipaddress_excluded { 192.0.2.101/24 192.0.2.102/24 }"))
    assert "192.0.2.103" in unsafe(keepalived("vrrp_instance web {\n}", " virtual_ipaddress_excluded {\n 192.0.2.103/24\n }"))


@pytest.mark.parametrize("script, expected", [
    ('"/usr/bin/curl -f http://localhost/?a=1&b=$X"', "command = \"/usr/bin/curl -f 'http://localhost/?a=1&b=\\$X'\""),
    ('"pgrep redis"', 'command = "/usr/bin/env pgrep redis"'),
    ('"killall -0 redis"', "program = redis"),
    ("/bin/true\n interval 1\n timeout 5", "interval = 1s timeout = 5s"),
])
def test_keepalived_scripts_keep_their_meaning(keepalived, script, expected):
    assert expected in sections(keepalived("vrrp_script s {\n script %s\n}" % script, " track_script {\n s\n }"), "node")["a"]


def test_a_keepalived_notify_script_gets_its_arguments(keepalived):
    group = sections(keepalived("global_defs {\n script_user root\n}",
                                ' notify_master "/bin/echo primary (site A); $HOME"'), "group")["web"]
    command = re.search(r'notify = "(.*?[^\\])"', group)[1]
    command = re.sub(r"\\(.)", r"\1", command)
    assert subprocess.check_output(command + " INSTANCE web MASTER 100", shell=True, text=True) == "primary (site A); $HOME\n"


def test_other_keepalived_settings_keep_their_meaning(keepalived):
    done = keepalived("virtual_server 192.0.2.100 80 {\n lb_algo loadbalance\n real_server 192.0.2.31 80 {\n }\n}",
                      " state MASTER\n nopreempt\n   @a priority 50\n   @b priority 150\n"
                      " virtual_routes {\n 10.0.0.0/8 via 192.0.2.9 no_track\n }")
    group = sections(done, "group")["web"]
    assert "nodes = {b, a}" in group and "failback" not in group and "loadbalance" not in group
    assert "ip route prepend proto 18 10.0.0.0/8 via 192.0.2.9 || exit 1" in group


def test_mon_passes_all_members_of_a_mixed_hostgroup(run):
    done = run("mon", "mon.cf", mon_cf="hostgroup g 192.0.2.9 /srv\n\nwatch g\n service s\n  monitor own.monitor\n")
    assert "own.monitor 192.0.2.9 /srv" in done.stdout


def test_m4_runs_no_program_and_creates_no_file(run, tmp_path):
    run("mon", "mon.m4", mon_m4="builtin(`syscmd', `touch one')debugfile(`two')mkstemp(`threeXXXXXX')\n")
    assert os.listdir(tmp_path) == ["mon.m4"]


TWO_RINGS = "nodelist {\n%s}\n" % "".join("node {\nname: %s\nring0_addr: 192.0.2.%d\nring1_addr: fd00::%d\n}\n" % (name, n, n)
                                          for n, name in ((1, "a"), (2, "b")))
RESOURCE = "resource r0 {\n device /dev/drbd0; disk /dev/vg/d0; meta-disk internal;\n %s\n}\n"


@pytest.mark.parametrize("hosts, link, reported", [
    ("on a { address 192.0.2.1:7789; } on b { address ipv4 192.0.2.2:7789; }", False, ""),
    ("on a { address ipv6 [fd00:0::1]:7789; } on b { address ipv6 [fd00::2]:7789; }", True, ""),
    ("floating ipv6 [fd00::1]:7789; floating ipv6 [fd00::2]:7789 { node-id 1; }", True, ""),
    ("connection { host a address ipv6 [fd00::1]:7789; host b address ipv6 [fd00::2]:7789; }", True, ""),
    ("on a { address 10.9.0.1:7789; } on b { address 10.9.0.2:7789; }", False, "instead of 10.9.0.1, 10.9.0.2"),
    ("on a { address 192.0.2.1:7789; } on b { address 10.9.0.2:7789; }", False, "instead of 192.0.2.1, 10.9.0.2"),
    ("on a { address 192.0.2.1:7789; } on b { address 192.0.2.2:7790; }", False, "port 7789 on both nodes"),
])
def test_drbd_keeps_its_network(crm, hosts, link, reported):
    done = crm(PAIR + DISK0, corosync=TWO_RINGS, drbd=RESOURCE % hosts)
    assert ("link = 2" in sections(done, "group")["disks0"]) == link
    assert reported in done.stderr if reported else "all.res" not in done.stderr, done.stderr


@pytest.mark.parametrize("text, reported", [
    (RESOURCE % "protocol A;", "all.res:3: protocol: haven always uses"),
    ("common { net { protocol B; } }\n" + RESOURCE % "", "all.res:1: protocol"),
    (RESOURCE % 'net { cram-hmac-alg sha1; shared-secret "S3cr3t"; }', "shared-secret"),
    (RESOURCE % "net { allow-two-primaries; }", "DRBD option allow-two-primaries"),
    (RESOURCE % "disk { on-io-error pass_on; }", "DRBD option on-io-error"),
    (RESOURCE % "protocol C; handlers { fence-peer /usr/lib/drbd/crm-fence-peer.sh; }", ""),
    ("global { usage-count no; }\nresource other { protocol A; }\n" + RESOURCE % "", ""),
])
def test_a_dropped_drbd_option_is_reported(crm, text, reported):
    done = crm(PAIR + DISK0, drbd=text)
    assert done.returncode == 0 and "S3cr3t" not in done.stdout + done.stderr
    assert reported in done.stderr if reported else "all.res" not in done.stderr, done.stderr


@pytest.mark.parametrize("fencing", [
    "primitive pill stonith:external/sbd params sbd_device=/dev/sdc\nproperty have-watchdog=true\n",
    "node c\nlocation l disks0 -inf: c\n" + (FENCE % "").replace("a,b", "a,b,c")], ids=["sbd", "three"])
def test_a_fenced_drbd_cluster_is_valid(crm, fencing):
    corosync = TWO_RINGS.replace("nodelist {", "nodelist {\nnode {\nname: c\nring0_addr: 192.0.2.3\nring1_addr: fd00::3\n}")
    done = crm("node a\nnode b\n" + DISK0 + MOUNT0 + "colocation c inf: mount0 disks0:Master\nproperty stonith-enabled=true\n" + fencing,
               corosync=corosync)
    assert "exclusive" not in sections(done, "group")["mount0"] and "does not wait for fencing" in done.stderr


def test_the_report_has_nothing_that_applies_to_every_cluster(crm, keepalived):
    plain = "node a\nproperty stonith-enabled=false\nprimitive x systemd:x\n"
    assert crm(plain).stderr == ""
    assert "corosync.conf:2: token" in crm(plain, corosync="totem {\n token: 9000\n}\n" + COROSYNC).stderr
    body = " state BACKUP\n virtual_router_id 51\n advert_int 1\n @a priority 150\n notify /bin/tell"
    assert keepalived("global_defs {\n router_id x\n}", body).stderr == ""

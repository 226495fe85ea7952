"""`haven import` follows keepalived's own rules for reading a file, and text from any old file stays text."""
import json
import os
import re
import shlex
import subprocess

import pytest

HAVEN = os.path.abspath(os.environ["HAVEN"])
INSTANCE = "vrrp_instance web {\n interface eth0\n unicast_src_ip 192.0.2.N\n virtual_ipaddress { 192.0.2.100/24 }\n%s\n}\n"
TRACK = "track_script {\n s\n}\n"
MAIL = "global_defs {\n notification_email { ops@example.org }\n %s\n}\n"
SERVER = "virtual_server 192.0.2.100 80 {\n delay_loop 2\n %s\n real_server 192.0.2.31 80 {\n %s\n }\n}\n"


@pytest.fixture(name="run")
def fixture_run(tmp_path):
    def run(*words, **files):
        for name, text in files.items():
            (tmp_path / name).write_text(text, encoding="utf-8")
        return subprocess.run([HAVEN, "import", *words], cwd=tmp_path, capture_output=True, text=True, timeout=200, check=False)
    return run


@pytest.fixture(name="pair")
def fixture_pair(run):
    """Imports two nodes, and returns the new file on one line, and the report."""
    def pair(head="", body="", status=0):
        one, two = ((head + INSTANCE % body).replace(".N", ".%d" % n) for n in (1, 2))
        done = run("keepalived", "a=one", "b=two", one=one, two=two)
        assert done.returncode == status, done.stderr + done.stdout
        return " ".join(done.stdout.split()), done.stderr
    return pair


def script(*lines):
    return "vrrp_script s {\n%s\n}\n" % "\n".join(lines)


def command_of(text, word="command"):
    value = re.search(word + r' = ("(?:\\.|[^"])*"|\S+)', text)[1]
    return shlex.split(json.loads(value.replace("\\$", "$")) if value[0] == '"' else value)


@pytest.mark.parametrize("defaults, own, user", [
    ("script_user root", "", "root"),
    ("script_user mysql adm", "", "mysql:adm"),
    ("script_user mysql adm", "user redis", "redis"),
    ("", "user redis staff", "redis:staff"),
    ("enable_script_security", "", "keepalived_script"),
])
def test_a_script_keeps_its_user(pair, defaults, own, user):
    head = "global_defs {\n%s\n}\n" % defaults
    text, _ = pair(head + script("script /bin/probe", own) + SERVER % ("", "MISC_CHECK {\n misc_path /bin/probe\n %s\n }" % own), TRACK)
    assert re.findall(r"user = (\S+)", text) == [user] * 3


def test_a_notify_script_keeps_its_user_and_group(pair):
    text, _ = pair(body='notify_master "/bin/tell a" redis staff')
    assert "runuser -u 'redis' -g 'staff' -- /bin/tell a" in command_of(text, "notify")[2]


@pytest.mark.parametrize("line, argv", [
    (r'"/bin/probe \x41\102 \"c d\" é;"', ["/bin/probe", "AB", "c d", "é;"]),
    ('"/opt/a(1)/probe x"', ["/opt/a(1)/probe", "x"]),
    ("/bin/probe ignored", ["/bin/probe"]),
])
def test_a_script_gets_the_arguments_that_keepalived_passed(pair, line, argv):
    assert command_of(pair(script("script " + line), TRACK)[0]) == argv


@pytest.mark.parametrize("head, body, present, absent, reported", [
    ("", "@a priority 200\n@a priority 50", "nodes = {b, a}", "", "more than once"),
    ("", "@b state MASTER", "nodes = {b, a}", "", ""),
    ("", "nopreempt\npreempt", "", "failback", "more than once"),
    ("", "priority 255\nnopreempt", "", "failback", "priority 255"),
    ("", "state MASTER\npreempt_delay 5", "", "failback", "preempt_delay: keepalived ignores"),
    ("global_defs {\n vrrp_strict\n}\n", "state MASTER\npriority 9\nnopreempt", "failback = manual", "", "drops packets"),
    ("", "virtual_ipaddress { 2001:db8::1/64 }", "", "2001:db8::1", "cannot mix"),
    ("", "virtual_ipaddress { 192.0.2.101/32 brd 192.0.2.255 }", "broadcast = 192.0.2.255", "", ""),
    ("", "virtual_ipaddress { 192.0.2.101/24 brd 192.0.2.255 }", "192.0.2.101/24", "broadcast", ""),
    ("", "virtual_ipaddress { 192.0.2.101/24 brd - }", "broadcast = 192.0.2.0", "", ""),
    ("global_defs {\n vrrp_garp_master_refresh 60\n}\n", "garp_master_refresh_repeat 2",
     "announce-interval = 60s announce-repeat = 2", "", ""),
    ("global_defs {\n vrrp_garp_master_refresh 60\n}\n", "garp_master_refresh 0", "", "announce", ""),
    ("", "@b garp_master_refresh 5", "announce-interval = 5s", "", "differs between the nodes"),
    ("", "track_interface {\n eth1\n}\ntrack_interface {\n eth2\n}", "device = eth2", "", ""),
    ("", "virtual_ipaddress { 192.0.2.100/32 }", "", "/32", "listed twice"),
    ("", "virtual_routes {\n 10.0.0./8 dev eth0\n 0.0.0.0/0 via 192.0.2.9\n}", "0.0.0.0/0 via", "10.0.0./8", "not a valid network"),
    (script("@b script /bin/probe"), TRACK, "/bin/probe", "/bin/sh", "no 'script' line"),
    ("", "notify_master /bin/tell -x", "", "/bin/tell", "never runs"),
    ("", "@a notify /bin/tell", "/bin/tell", "", "only some nodes"),
    (script("script /bin/probe", "weight 5"), "priority 255\n" + TRACK, "", "/bin/probe", "at priority 255"),
    (script("script /bin/probe", "weight 5") + "vrrp_sync_group g { group { web } }\n", TRACK, "", "/bin/probe", "in a sync group"),
    (script('script "exit 0"'), TRACK, "/bin/sh -c", "", "keepalived 2 does not"),
    (script('script "killall -0 redis"', "user redis"), TRACK, "user = redis", "check process", ""),
    (script("script /bin/probe", "interval 0", "fall 0"), TRACK, "interval = 1s timeout = 1s fall = 1", "", "out of range"),
    (script("script /bin/probe", "interval 0.5"), TRACK, "interval = 500ms", "", "whole seconds"),
    ("", "@a advert_int 5", "heartbeat = 1s", "", "advert_int differs"),
    (SERVER.replace(".31 80", ".31 8080") % ("lb_kind DR", "TCP_CHECK {\n }"), "", "port = 8080", "", ""),
    (SERVER.replace(".31 80", ".31") % ("hysteresis 1", "TCP_CHECK {\n }"), "", "real 192.0.2.31:80", "quorum", ""),
    (SERVER % ("", "MISC_CHECK {\n misc_path\n }"), "", "", "check command", "no 'misc_path' line"),
    (SERVER % ("", "HTTP_GET {\n url {\n path /\n status_code\n }\n }"), "", "200-299", "", ""),
    (MAIL % "smtp_server 192.0.2.25", "", "", "alert", "smtp_alert is not set"),
    (MAIL % "smtp_server 192.0.2.25", "smtp_alert", "ops@example.org", "", ""),
    (MAIL % "", "smtp_alert", "", "alert", "smtp_server is not set"),
    (SERVER % ("", "TCP_CHECK {\n }"), "", "interval = 2s timeout = 5s", "", ""),
    (SERVER % ("", "HTTP_GET {\n url {\n path /\n digest %s\n }\n }" % ("5a" * 16)), "", "digest = " + "5a" * 16, "", ""),
    (SERVER % ("", "HTTP_GET {\n url {\n path /\n digest 5a\n }\n }"), "", "check http", "digest", "32 hexadecimal digits"),
    (SERVER % ('quorum_up "/bin/tell a"', "notify_down /bin/tell redis"), "", 'on-up = "/bin/tell a"', "", "on every node"),
    (SERVER % ("ha_suspend", "notify_down /bin/tell redis"), "",
     "on-down = \"/usr/bin/env runuser -u 'redis' -- /bin/tell", "", "HAVEN_ACTIVE"),
    (SERVER % ("lb_algo sh\n sh-port", ""), "lvs_sync_daemon_interface eth1", "scheduler-flags = {port}", "", ""),
    (SERVER % ("", ""), "lvs_sync_daemon_interface eth1", "sync-interface = eth1", "", ""),
])
def test_what_keepalived_makes_of_a_setting(pair, head, body, present, absent, reported):
    text, report = pair(head, body)
    assert present in text and not (absent and absent in text) and reported in report, text + report
    assert "does not know this keyword" not in report


def test_the_interface_of_an_instance_is_tracked_if_it_has_no_virtual_ip(run):
    text = run("keepalived", "a=one", one=(INSTANCE % "").replace("/24", "/24 dev eth1")).stdout
    assert re.search(r"check interface \{[^}]*device = eth0", text), text


@pytest.mark.parametrize("more, renamed", [("", True), ("track_interface {\n eth0\n}", False)])
def test_an_interface_with_another_name_on_one_node(run, more, renamed):
    one, two = (INSTANCE % "").replace(".N", ".1"), (INSTANCE.replace("eth0", "ens18") % more).replace(".N", ".2")
    done = run("keepalived", "a=one", "b=two", one=one, two=two)
    text = " ".join(done.stdout.split())
    assert ("eth0=ens18" in text, "192.0.2.100/24 { device = eth0" in text, "names no interface" in done.stderr) == (
        renamed, renamed, not renamed), done.stdout + done.stderr


@pytest.mark.parametrize("body, mac", [
    ("virtual_router_id 51\nuse_vmac", "00:00:5e:00:01:33"),
    ("virtual_router_id 51\nuse_vmac vrrp.51\nvmac_xmit_base", "00:00:5e:00:01:33"),
    ("virtual_router_id 7\nuse_vmac vrrp.7 02:01:02:03:04:05", "02:01:02:03:04:05"),
    ("virtual_router_id 7\nuse_vmac 02:01:02:03:04:", "02:01:02:03:04:07"),
])
def test_use_vmac_keeps_the_mac_address(pair, body, mac):
    text, report = pair(body=body + "\nvirtual_ipaddress_excluded { 198.51.100.1/24 dev eth1 }")
    assert re.findall(r"mac = (\S+)", text) == [mac]
    assert report.count("update firewall rules") == 1


def test_use_vmac_of_an_ipv6_instance(run):
    text = (INSTANCE % "virtual_router_id 1\nuse_vmac").replace("192.0.2.100/24", "fd00::100/64").replace("192.0.2.", "fd00::")
    assert "00:00:5e:00:02:01" in run("keepalived", "a=one", "b=two", one=text.replace(":N", ":1"), two=text.replace(":N", ":2")).stdout


def test_a_script_of_all_instances_is_not_reported_as_shared(pair):
    second = (INSTANCE % TRACK).replace("web", "db").replace(".100", ".101")
    assert "only some" not in pair(script("script /bin/probe") + second, TRACK)[1]


@pytest.mark.parametrize("head, body, reported", [
    (script("script /bin/probe", "weight -5 reverse"), TRACK, "'reverse'"),
    (script(r'script "/bin/probe \"a\\033b\""'), TRACK, "control character"),
    (SERVER % ("", 'MISC_CHECK {\n misc_path "/bin/date +%h"\n }'), "", "%h or %p"),
])
def test_what_would_change_its_meaning_fails(pair, head, body, reported):
    assert reported in pair(head, body, status=1)[1]


@pytest.mark.parametrize("words", ["; /bin/other", "&& other", "-x", "root >log", "$1"])
def test_a_notify_script_with_an_impossible_account_is_not_imported(pair, words):
    text, report = pair(body="notify /bin/tell " + words)
    assert "/bin/tell" not in text and "never runs this script" in report


def test_an_unknown_account_of_a_notify_script_is_reported(pair):
    assert "account (MASTER) that does not exist" in pair(body="notify_master /bin/tell MASTER")[1]
    assert "does not exist" not in pair(body="notify_master /bin/tell root root")[1]


@pytest.mark.parametrize("head, body, reported", [
    ("vrrp_script {\n script /bin/probe\n}\n", "", "vrrp_script has no name or address; complete line 1 of one"),
    (script("script /bin/probe", "interval"), TRACK, "interval has no value"),
    ("", "priority # 100", "priority has no value"),
    (SERVER % ("", "TCP_CHECK {\n connect_port\n }"), "", "connect_port has no value"),
    (INSTANCE.replace("web", "") % "", "", "not exactly one word"),
    ("vrrp_sync_group a b { group { web } }\n", "", "not exactly one word"),
])
def test_an_incomplete_line_fails(pair, head, body, reported):
    assert reported in pair(head, body, status=1)[1]


@pytest.mark.parametrize("head, body, reported", [
    ("", "", "has no virtual_router_id"),
    ("vrrp_instance db {\n virtual_router_id 8\n virtual_ipaddress { 192.0.2.101/24 }\n}\n", "", "neither an interface nor"),
    (INSTANCE.replace("web", "db").replace(".100", ".101") % "virtual_router_id 7", "virtual_router_id 7", "same virtual_router_id"),
    (INSTANCE.replace("web", "db").replace(".100", ".101") % "virtual_router_id 8", "virtual_router_id 7", None),
])
def test_an_instance_that_keeps_keepalived_from_starting_is_reported(pair, head, body, reported):
    report = pair(head, body)[1]
    assert reported in report if reported else "does not start" not in report, report


def test_mon_arguments_reach_the_program(run):
    done = run("mon", "old", old='watch 192.0.2.9\n service s\n  monitor own.monitor -p a$b;c "two  words" \\"\n'
                                 "  period wd {Sun-Sat}\n   alert own.alert 'x|y'\n")
    # The node's address comes from this machine, which may have none. Nothing else may be left to complete.
    incomplete = re.findall(r"^  haven\.conf:\d+: (.*)", done.stderr, re.M)
    assert all(line.startswith("enter the IP address of node") for line in incomplete), done.stderr
    assert done.returncode == (1 if incomplete else 0), done.stderr
    monitor, alert = done.stdout.split("\nalert mon")
    assert command_of(monitor)[1:] == ["-p", "a$b;c", "two  words", '"'] and command_of(alert)[1:] == ["x|y"]


def test_a_program_that_m4_would_run_is_reported(run):
    done = run("mon", "old", old="define(H, esyscmd(`echo x'))\nwatch h\n service s\n  monitor own.monitor H\n")
    assert done.returncode == 1 and "esyscmd" in done.stderr, done.stderr


def test_a_name_cannot_add_a_section(run):
    done = run("pacemaker", "old", old='<cib><node uname="a"/><primitive id="x" class="ocf" provider="heartbeat" type="Dummy">'
               '<instance_attributes><nvpair name="fake = 1 } process extra { command" value="/bin/true"/></instance_attributes>'
               "</primitive></cib>")
    assert done.returncode == 1 and "process extra" not in re.sub(r'"[^"]*"', "", done.stdout), done.stdout


def test_an_external_check_of_ldirectord_runs_as_root(run):
    done = run("ldirectord", "old", old="virtual=192.0.2.100:80\n\treal=192.0.2.31:80 gate\n\tchecktype=external\n"
                                        "\tcheckcommand=/bin/true\n\tprotocol=tcp\n")
    assert "user = root" in done.stdout, done.stdout + done.stderr


def checks_by_node(text):
    """The penalty of each check of the nodes a and b, or 0 for a check without one."""
    nodes = re.search(r"node a (.*) node b (.*?) group ", text).groups()
    return [[int((re.findall(r"penalty = (\d+)", check) or [0])[0]) for check in re.findall(r"check \w+ \{[^}]*", node)] for node in nodes]


@pytest.mark.parametrize("weight, body, penalties, manual, reported", [
    (-20, "@a nopreempt", [[0], [20]], True, "node b, where nopreempt does not apply, takes over"),
    (20, "@a nopreempt", [[0], [20]], True, "takes over"),
    (-20, "nopreempt\n@b state MASTER", [[0], [20]], True, "takes over"),
    (-10, "@a nopreempt", [[10], [10]], True, "causes no failover from node a"),
    (-20, "nopreempt", [[20], [20]], True, "causes no failover from node a"),
    (-20, "@b nopreempt", [[20], [20]], False, "but haven moves the group"),
    (-20, "", [[20], [20]], False, ""),
])
def test_nopreempt_is_a_setting_of_each_node(pair, weight, body, penalties, manual, reported):
    text, report = pair(script("script /bin/probe", "weight %d" % weight), "@a priority 100\n@b priority 90\n%s\n%s" % (body, TRACK))
    assert (checks_by_node(text), "failback = manual" in text) == (penalties, manual), text
    assert reported in report if reported else "nopreempt" not in report, report


def test_weights_that_only_together_beat_nopreempt_are_reported(pair):
    head = script("script /bin/probe", "weight -6") + script("script /bin/other", "weight -6").replace(" s ", " t ")
    report = pair(head, "@a priority 100\n@a nopreempt\n@b priority 90\ntrack_script {\n s\n t\n}")[1]
    assert "node b takes over if several tracked items fail on a" in report


@pytest.mark.parametrize("a, b, preference, penalties", [
    (255, 252, "{255, 254}", [[], [2]]), (251, 248, "{254, 253}", [[3], [5]]), (254, 200, "{254, 205}", [[], [5]])])
def test_a_weight_raises_a_priority_to_at_most_254(pair, a, b, preference, penalties):
    text, _ = pair(script("script /bin/probe", "weight 5"), "@a priority %d\n@b priority %d\n%s" % (a, b, TRACK))
    assert "preference = " + preference in text and checks_by_node(text) == penalties, text


@pytest.mark.parametrize("definition, track", [(script("script /bin/probe"), TRACK),
                                               ("vrrp_track_process s {\n process probe\n}\n", "track_process {\n s\n}")])
@pytest.mark.parametrize("user", [INSTANCE, INSTANCE % "" + "vrrp_sync_group g {\n group { web }\n%s\n}\n"], ids=["instance", "group"])
def test_an_item_that_is_defined_after_its_use_is_not_tracked(run, user, definition, track):
    done = run("keepalived", "a=one", one=user % track + definition)
    assert "probe" not in done.stdout and "is defined after it" in done.stderr, done.stdout + done.stderr
    assert "probe" in run("keepalived", "a=one", one=definition + user % track).stdout


@pytest.mark.parametrize("entry", ["s weight", "s t", "s interval 2"])
def test_a_track_entry_with_an_unknown_option_is_not_tracked(pair, entry):
    text, report = pair(script("script /bin/probe"), "track_script {\n %s\n}" % entry)
    assert "probe" not in text and "only 'weight NUMBER'" in report


@pytest.mark.parametrize("checker, fall", [("TCP_CHECK {", 2), ("SMTP_CHECK {", 2), ("TCP_CHECK {\n retry 4", 5),
                                           ("HTTP_GET {\n url {\n path /\n }", 4)])
def test_nb_get_retry_counts_only_in_an_http_check(pair, checker, fall):
    assert "fall = %d " % fall in pair(SERVER % ("", checker + "\n nb_get_retry 3\n }"))[0]


def test_a_notify_script_that_moves_the_address_may_take_long(run):
    text = (INSTANCE % "notify_master /bin/claim").replace("virtual_ipaddress { 192.0.2.100/24 }", "")
    assert "start-timeout = 1h" in run("keepalived", "a=one", one=text).stdout


@pytest.mark.parametrize("more, check, reported", [("", "HTTP_GET { url { path / } }", True), ("", "SMTP_CHECK { }", True),
                                                   ("", "TCP_CHECK { }", False),
                                                   ("sorry_server 192.0.2.9 80", "HTTP_GET { url { path / } }", False)])
def test_use_of_failed_servers_is_reported(run, more, check, reported):
    done = run("keepalived", "a", a=(INSTANCE % "").replace(".N", ".1") + SERVER % (more, check))
    assert "virtual 192.0.2.100:80" in done.stdout and ("strict = yes" in " ".join(done.stderr.split())) == reported

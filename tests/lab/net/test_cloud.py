"""Virtual IPs that a cloud provider's API moves, against the doubles of lab/cloud.py."""
import os
import re
import signal

import pytest

from clouds import BUILT_IN, PROVIDERS, Site
from lab import Prober, now, wait_for
from lab.cloud import RETRY_AFTER
from lab.cloud_hetzner import HetznerAlias, HetznerFloating
from lab.haven import process_text
from lab.health import problems, wait_cleared, wait_healthy, wait_problem

pytestmark = pytest.mark.memory
OFTEN = "provider-interval = 2s"
RARELY = "provider-interval = 1h"
ONE_OF_EACH = ["hetzner-floating", "aws-route", "openstack-floating"]


def wait_calls(cloud, name, count):
    """Until the provider has answered this many more requests of the node. Returns them."""
    before = len(cloud.calls)

    def calls():
        return [c for c in cloud.calls[before:] if c.machine == name]
    wait_for(lambda: len(calls()) >= count, 60, "%d requests of %s" % (count, name))
    return calls()


def wait_quiet(cloud, seconds):
    """Until the reads after a start have become rare."""
    wait_for(lambda: now() - cloud.calls[-1].at > seconds, 90, "%d s without a request" % seconds)


def assert_no_failure(s):
    for node in s.c.running():
        assert not [e for e in node.events() if "restarting on this node" in e["text"] or "did not start" in e["text"]]
        assert not problems(node.status(), "failure-recorded")


@pytest.mark.parametrize("provider", PROVIDERS)
def test_the_address_follows_the_group(lab, cluster, provider):
    s = Site(lab, cluster, provider).start()
    c, cloud = s.c, s.cloud
    wait_healthy(c)
    assert re.fullmatch(r"the provider routes it to this node \(.+\), read \d+ s ago", s.address("alpha")["text"])
    untested = provider in ("aws-private", "openstack-floating")
    assert ("the provider's permissions and limits" in str(s.group("alpha"))) == untested

    cloud.move_time = 0.5
    moved = now()
    c.haven("move", "web", "beta")
    assert cloud.holder() == "beta" or provider in ("aws-elastic", "aws-route"), "'started' came before the assignment"
    s.wait_served("beta")
    assert {w.machine for w in cloud.writes(moved)} == {"beta"}

    c.power_cut("beta")
    s.wait_served("alpha")

    stopped = now()
    c.haven("stop", "web")
    c["alpha"].stop()
    assert not cloud.writes(stopped) and cloud.holder() == "alpha"
    assert not s.helpers("alpha")


def test_a_cluster_without_a_provider_has_no_helper(pair):
    c = pair()
    wait_healthy(c)
    for node in c.running():
        assert not node.machine.pids("haven-cloud")
        with open("/proc/%d/maps" % node.pid("core"), encoding="utf-8") as f:
            assert not re.search("libcurl|libexpat|libssl", f.read())


def test_the_helper_is_unprivileged_keeps_the_token_secret_and_is_replaced(lab, cluster):
    s = Site(lab, cluster, "hetzner-floating", OFTEN).start()
    [pid] = s.helpers("alpha")
    with open("/proc/%d/status" % pid, encoding="utf-8") as f:
        status = f.read()
    assert not re.search(r"Uid:\s+0\s", status) and re.search(r"CapEff:\s+0+\n", status) and re.search(r"NoNewPrivs:\s+1", status)
    for part in ("cmdline", "environ"):
        with open("/proc/%d/%s" % (pid, part), encoding="utf-8") as f:
            assert s.cloud.token not in f.read()

    old, s.cloud.token = s.cloud.token, "theNextTokenOfTheProject"
    assert "unauthorized: unable to authenticate with Bearer ***" in wait_problem(s.c, "provider-refused", node="beta")["cause"]
    assert all(old not in node.log() + str(node.status()) + str(node.events()) for node in s.c.running())
    s.cloud.write_credentials("\ufeff%s\r\n" % s.cloud.token)
    wait_healthy(s.c)

    for number in (signal.SIGKILL, signal.SIGSTOP):
        s.c.machine("alpha").kill(wait_for(lambda: s.helpers("alpha"), 30, "the helper"), number)
        s.cloud.move("beta")
        s.wait_served("alpha")
    assert_no_failure(s)


@pytest.mark.parametrize("provider", PROVIDERS)
def test_an_address_that_was_taken_away_comes_back(lab, cluster, provider):
    s = Site(lab, cluster, provider, OFTEN).start()
    epoch = s.group("alpha")["epoch"]
    for holder in ("beta", None):
        s.cloud.move(holder)
        s.wait_served("alpha")
    s.wait_event("alpha", "is not assigned to this node, because the provider routes it to")
    s.wait_event("alpha", "is assigned to this node again")
    assert s.group("alpha")["epoch"] == epoch
    assert_no_failure(s)


@pytest.mark.parametrize("provider", BUILT_IN)
def test_a_request_that_completes_after_its_sender_lost_the_lease_is_undone(lab, cluster, provider):
    s = Site(lab, cluster, provider, OFTEN).start()
    late = s.cloud.hold("beta")
    s.c.haven("move", "web", "beta", "--no-wait")
    late.wait_arrived()
    lab.partition([s.c.machine("beta")], [s.c.machine("alpha"), s.witness.machine])
    s.c.wait_group("web", "alpha", names=["alpha"])
    s.wait_served("alpha", ["alpha"])
    released = now()
    late.release()
    wait_for(lambda: any(w.machine == "alpha" for w in s.cloud.writes(released)), 60, "alpha assigns the address again")
    s.wait_text("alpha", "routes it to this node")
    s.wait_served("alpha", ["alpha"])
    assert {w.machine for w in s.cloud.writes(released)} == {"alpha"}, "beta began a request without a lease"


def test_a_healed_split_is_reconciled_at_once(lab, cluster):
    s = Site(lab, cluster, "aws-elastic", RARELY).start()
    lab.partition([s.c.machine("beta")], [s.c.machine("alpha"), s.witness.machine])
    s.c.wait_node("beta", "offline", ["alpha"])
    wait_quiet(s.cloud, 17)  # the next read is 15 s away
    s.cloud.move("beta")
    before = len(s.cloud.calls)
    lab.heal()
    s.wait_served("alpha")
    online = next(e for e in reversed(s.c["alpha"].events()) if "online" in e["text"])
    lost = next(e for e in s.c["alpha"].events() if "is not assigned to this node" in e["text"])
    assert len(s.cloud.calls) > before and lost["wall_us"] - online["wall_us"] < 10e6


@pytest.mark.parametrize("outage", [False, True])
def test_a_resumed_group_reconciles_at_once_and_does_not_wait_for_the_api(lab, cluster, outage):
    s = Site(lab, cluster, "hetzner-floating", RARELY, body="failover-delay = 40s\n" + process_text().replace("warm = yes", ""),
             service=None).start()
    pids = s.c.machine("alpha").pids("lab-echo")
    lab.silence(s.c.machine("alpha"))
    wait_for(lambda: any(r["state"] == "frozen" for r in s.group("alpha")["resources"]), 30, "the group is frozen")
    if outage:
        s.cloud.failing = 503
    else:
        s.cloud.move("beta")
    lab.heal()
    s.c.wait_group("web", "alpha")
    wait_for(lambda: s.cloud.holder() == "alpha" and s.client.node(), 30, "the client is served")
    assert s.c.machine("alpha").pids("lab-echo") == pids
    if outage:
        s.wait_text("alpha", "status 503")


@pytest.mark.parametrize("provider", ONE_OF_EACH)
@pytest.mark.parametrize("status", [429, 503])
def test_an_outage_of_the_api_is_no_failure_of_the_group(lab, cluster, provider, status):
    s = Site(lab, cluster, provider, OFTEN + "  provider-timeout = 5s").start()
    s.c.wait_status(lambda st: st["groups"][0]["survives"], "the group would fail over")
    epoch, began = s.group("alpha")["epoch"], now()
    s.cloud.failing = status
    wait_problem(s.c, "provider-unreachable", node="beta")
    s.c.wait_status(lambda st: st["groups"][0]["survives"] is False, "the forecast counts the problem")
    assert s.c.haven("move", "web", "beta", check=False).returncode != 0
    calls = wait_calls(s.cloud, "alpha", 2)
    if status == 429:
        assert calls[1].at - calls[0].at >= RETRY_AFTER
    assert re.search(r"this node .*, read \d+ s ago; .*status (429|503)", s.address("alpha")["text"])
    assert s.group("alpha")["epoch"] == epoch and s.client.node() == "alpha" and not s.cloud.writes(began)

    s.c.power_cut("alpha")
    wait_for(lambda: any("provider-timeout" in e["text"] for e in s.c["beta"].events()), 60, "the start takes too long")
    assert s.group("beta")["state"] == "starting"
    s.cloud.failing = None
    s.wait_served("beta")
    assert_no_failure(s)


def test_a_node_that_cannot_reach_the_api_gives_way(lab, cluster):
    s = Site(lab, cluster, "aws-private", "provider-timeout = 5s").start()
    stuck = s.cloud.hold("beta")
    s.c.haven("move", "web", "beta", "--no-wait")
    stuck.wait_arrived()
    s.cloud.unreachable.add("beta")
    s.wait_event("beta", "was not assigned to this node within 'provider-timeout'")
    s.wait_served("alpha")
    wait_problem(s.c, "provider-unreachable", node="beta")
    assert_no_failure(s)


def test_a_switchover_is_canceled_before_the_stop_if_the_target_cannot_assign(lab, cluster):
    s = Site(lab, cluster, "aws-route", RARELY).start()
    wait_healthy(s.c)
    began = now()
    s.cloud.read_only.add("beta")
    assert s.c.haven("move", "web", "beta", check=False).returncode != 0
    assert "UnauthorizedOperation" in wait_problem(s.c, "provider-refused", node="beta")["cause"]
    s.wait_served("alpha")
    assert s.c.watcher.none_held(s.cloud.address, began, now()) == 0 and not s.cloud.writes(began)
    assert "UnauthorizedOperation" in s.c.haven("standby", "alpha", check=False).stderr
    s.cloud.read_only.clear()
    s.c.haven("standby", "alpha", "--force")  # beta is still avoided, but the group has no other node
    s.wait_served("beta")


def test_a_refused_assignment_makes_the_group_prefer_another_node(lab, cluster):
    s = Site(lab, cluster, "aws-private").start()
    s.cloud.read_only.add("beta")
    s.c.haven("move", "web", "beta", check=False)
    s.wait_event("beta", "UnauthorizedOperation")
    s.wait_served("alpha")
    wait_problem(s.c, "provider-refused", node="beta")
    assert_no_failure(s)


def test_no_failback_interrupts_an_assignment(lab, cluster):
    s = Site(lab, cluster, "hetzner-floating", failback="auto").start()
    slow = s.cloud.hold("beta")
    s.c.power_cut("alpha")
    slow.wait_arrived()
    s.cloud.move_time = 20  # much longer than a returning node waits before a failback
    slow.release()
    s.c.power_on("alpha")
    s.c.wait_node("alpha", "online")
    s.cloud.move_time = 0
    wait_for(lambda: s.cloud.holder() == "beta" or s.c.owner() == "alpha", 60, "the assignment ends")
    wait_for(lambda: len(s.cloud.actions) == 3, 60, "the failback")
    s.wait_served("alpha")
    assert any(e.get("code") == "group-started" for e in s.c["beta"].events())


def test_a_restarted_core_adopts_the_address_and_completes_a_start(lab, cluster):
    s = Site(lab, cluster, "openstack-floating").start()
    began = now()
    s.cloud.failing = 503
    s.c["alpha"].kill("core")
    s.wait_text("alpha", "the provider's view is unknown")
    s.c.wait_group("web", "alpha")
    s.cloud.failing = None
    s.wait_text("alpha", "routes it to this node")
    assert not s.cloud.writes(began) and s.c.watcher.none_held(s.cloud.address, began, now()) == 0

    wait_healthy(s.c)
    slow = s.cloud.hold("beta")
    s.c.haven("move", "web", "beta", "--no-wait")
    slow.wait_arrived()
    again = s.cloud.hold("beta")
    s.c["beta"].kill("core")
    again.wait_arrived()
    assert s.group("beta")["state"] == "starting"
    again.release()
    s.wait_served("beta")


def test_maintenance_leaves_the_assignment_alone(lab, cluster):
    s = Site(lab, cluster, "aws-route", OFTEN).start()
    s.c.haven("maintenance", "on")
    began = now()
    s.cloud.move("beta")
    assert "eni-00000002" in wait_problem(s.c, "provider-unassigned", node="alpha")["cause"]
    assert not s.cloud.writes(began)
    s.c.haven("maintenance", "off")
    s.wait_served("alpha")
    wait_cleared(s.c, "provider-unassigned")


def check_refused(s, fault, repair, cause):
    fault()
    wait_for(lambda: any(cause in p["cause"] for p in problems(s.c["alpha"].status(), "provider-refused", node="beta")), 60,
             lambda: "'%s' in %s" % (cause, s.c["alpha"].status()["problems"]))
    repair()
    wait_healthy(s.c)


@pytest.mark.parametrize("provider", ["hetzner-floating", "hetzner-alias", "aws-elastic", "aws-route", "openstack-floating"])
def test_a_standby_that_could_not_assign_is_a_problem(lab, cluster, provider):
    s = Site(lab, cluster, provider, "provider-interval = 1s").start()
    cloud, began = s.cloud, now()

    def forbid():
        cloud.read_only.add("beta")
        getattr(cloud, "valid_tokens", set()).clear()  # OpenStack's tokens expire, and the new ones have other roles

    check_refused(s, forbid, cloud.read_only.clear,
                  {"hetzner": "token_readonly", "aws": "UnauthorizedOperation", "openstack": "role reader"}[provider.split("-")[0]])
    if provider == "aws-elastic":
        check_refused(s, lambda: cloud.other_elastic.add("beta"), cloud.other_elastic.clear, "already has the Elastic IP 203.0.113.99")
    if provider == "aws-route":
        check_refused(s, lambda: cloud.source_check.add("beta"), cloud.source_check.clear, "source/destination check")
        check_refused(s, cloud.tables.pop, lambda: cloud.tables.append("rtb-0000000b"), "rtb-0000000b has no route")
    if provider == "openstack-floating":
        check_refused(s, lambda: (cloud.regions.append("RegionTwo"), cloud.valid_tokens.clear()), cloud.regions.pop, "several regions")
    assert not cloud.writes(began) and s.client.node() == "alpha"


def test_aws_credentials_come_from_the_role_or_from_a_file(lab, cluster):
    s = Site(lab, cluster, "aws-private", "provider-interval = 1s").start()
    cloud = s.cloud

    def revoke():
        cloud.has_role, cloud.key = False, {"AccessKeyId": "AKIALABUSER", "SecretAccessKey": "secret/of+the/user"}

    def use_file():
        cloud.write_credentials("[default]\r\naws_access_key_id = AKIALABUSER\r\naws_secret_access_key = secret/of+the/user\r\n")
        s.c.reconfigure(s.c.text.replace("provider-interval", "provider-credentials = %s  provider-interval" % cloud.credentials))
        for node in s.c.running():
            node.haven("reload")

    def read_again():
        s.c.machine("beta").kill(s.helpers("beta"))

    began = now()
    check_refused(s, revoke, use_file, "does not provide an IAM role")
    check_refused(s, lambda: (os.chmod(cloud.credentials, 0o644), read_again()), lambda: os.chmod(cloud.credentials, 0o600), "0600")
    check_refused(s, lambda: (os.remove(cloud.credentials), read_again()),
                  lambda: cloud.write_credentials("AWS_ACCESS_KEY_ID=AKIALABUSER\nAWS_SECRET_ACCESS_KEY='secret/of+the/user'"),
                  "No such file")
    assert s.c.watcher.none_held(cloud.address, began, now()) == 0
    s.c.haven("move", "web", "beta")
    s.wait_served("beta")


def test_the_certificate_of_the_api_is_verified(lab, cluster):
    cloud = HetznerFloating(lab)
    certificate = cloud.use_tls()
    s = Site(lab, cluster, cloud, OFTEN).start(wait=False)
    assert "certificate" in wait_problem(s.c, "provider-unreachable", node="beta")["cause"]
    assert not cloud.calls
    s.c.reconfigure(s.c.text.replace(OFTEN, "provider-ca = " + certificate))
    for node in s.c.running():
        node.haven("reload")
    s.wait_served(s.c.owner())


def test_a_standby_without_room_for_the_alias_ips_is_a_problem(lab, cluster):
    cloud = HetznerAlias(lab)
    others = ["10.77.0.%d" % number for number in range(50, 54)]
    for address in others + ["10.77.0.112"]:
        cloud.add_address(address)
    s = Site(lab, cluster, cloud, OFTEN, body="address 10.77.0.112/32 { %s  %s }" % (cloud.settings(), OFTEN))
    for address in others[1:]:
        cloud.move("beta", address)
    s.start()
    check_refused(s, lambda: cloud.move("beta", others[0]), lambda: cloud.move("alpha", others[0]),
                  "has 4 of at most 5 alias IPs, and the group needs 2 more")


def test_several_alias_ips_share_a_helper_and_keep_the_aliases_of_others(lab, cluster):
    cloud = HetznerAlias(lab)
    more = ["10.77.0.%d" % number for number in range(112, 115)]
    for address in more + ["10.77.0.50"]:
        cloud.add_address(address)
    groups = ["group g%d {\n    nodes = {alpha, beta}\n    address %s/32 { %s }\n}\n" % (i, address, cloud.settings())
              for i, address in enumerate(more)]
    s = Site(lab, cluster, cloud, groups=groups)
    cloud.move("alpha", "10.77.0.50")
    cloud.move_time = 0.3
    s.start()
    assert len(s.helpers("alpha")) == 1
    s.c.power_cut("alpha")
    s.c.wait_status(lambda st: all(g["state"] == "started" and g["node"] == "beta" for g in st["groups"]), "all groups on beta", timeout=60)
    for address in more:
        Prober(cloud.client, address, interval=0.05).wait_answer("beta")
    assert cloud.holder("10.77.0.50") == "alpha"


SCRIPT = """#!/bin/sh
cd "${0%/*}/script" || exit 1
case $1 in
status) cat "status.$HAVEN_NODE";;
check) [ "$(id -u)" != 0 ] && [ "$HAVEN_DEVICE" = front ] && [ "$2" = 203.0.113.10 ] || exit 1
       [ ! -e refuse ] || { echo "$(cat) is wrong" >&2; exit 77; };;
assign) tail -f /dev/null;;
esac
"""


def test_a_script_is_told_the_credentials_and_ends_with_the_assignment(lab, cluster):
    s = Site(lab, cluster, "script", "provider-interval = 1s")
    directory = os.path.join(lab.directory, "script")
    os.mkdir(directory)

    def write(name, text):
        with open(os.path.join(directory, name), "w", encoding="utf-8") as f:
            f.write(text)

    write(s.cloud.script, SCRIPT)
    s.c.reconfigure(s.c.text.replace(" " + s.cloud.url, ""))
    write("status.alpha", "here\n")
    write("status.beta", "elsewhere alpha\n")
    s.cloud.move("alpha")
    s.start()
    check_refused(s, lambda: write("refuse", ""), lambda: os.remove(directory + "/refuse"), "exit status 77: *** is wrong")
    write("status.beta", "perhaps\n")
    assert "but printed 'perhaps'" in wait_problem(s.c, "provider-unreachable", node="beta")["cause"]

    write("status.alpha", "nowhere\n")
    alpha = s.c.machine("alpha")
    wait_for(lambda: alpha.pids("tail"), 30, "the assignment runs")
    killed = alpha.pids("tail")
    s.c["alpha"].kill("core")
    wait_for(lambda: alpha.pids("tail") and killed[0] not in alpha.pids("tail"), 30, "only the next haven-core's assignment runs")
    s.c.haven("stop", "web")
    wait_for(lambda: not alpha.pids("tail"), 30, "the assignment is killed")

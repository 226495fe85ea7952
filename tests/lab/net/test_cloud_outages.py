"""Failovers while a cloud provider's API fails in part, or for a while."""
import os

import pytest

from clouds import Site
from lab import now, wait_for
from lab.cloud import HANG
from lab.cloud_aws import TABLES, AwsPrivate
from lab.cloud_hetzner import HetznerAlias, HetznerFloating
from lab.cloud_openstack import OpenStack
from lab.haven import process_text
from lab.health import problems, wait_healthy, wait_problem

pytestmark = pytest.mark.memory
OFTEN = "provider-interval = 2s"
READS = "^GET |Action=Describe"


def add_addresses(cloud, addresses):
    for address in addresses:
        cloud.add_address(address)
    return "\n".join("address %s/%d { %s }" % (address, cloud.prefix, cloud.settings()) for address in addresses)


def wait_request(cloud, name, since, status):
    wait_for(lambda: any(c.machine == name and c.at >= since and c.status == status for c in cloud.calls), 60,
             "a request of %s gets the status %d" % (name, status))


@pytest.mark.parametrize("provider, failure", [("aws-route", 429), ("aws-elastic", 503), ("aws-private", 403), ("script", 429),
                                               ("hetzner-floating", HANG), ("openstack-floating", 503)])
def test_failover_needs_no_read(lab, cluster, provider, failure):
    """The service comes after the address, so clients are served only when the address has started."""
    s = Site(lab, cluster, provider, OFTEN, body=process_text().replace("warm = yes", ""), service=None).start()
    wait_healthy(s.c)
    began = now()
    s.cloud.failing_actions[READS] = failure
    wait_for(lambda: any(c.machine == "beta" and c.at >= began for c in s.cloud.calls), 60, "a read of beta fails")
    s.c.power_cut("alpha")
    s.wait_served("beta")
    assert "has accepted the assignment, but has not confirmed it" in s.address("beta")["text"]
    s.cloud.failing_actions.clear()
    s.wait_text("beta", "routes it to this node")


@pytest.mark.parametrize("fault", ["no route", "deleted", "forbidden"])
def test_one_broken_route_table_does_not_stop_the_others(lab, cluster, fault):
    s = Site(lab, cluster, "aws-route", OFTEN).start()
    if fault == "no route":
        s.cloud.tables.remove(TABLES[0])
    elif fault == "deleted":
        s.cloud.deleted_tables.add(TABLES[0])
    else:
        s.cloud.failing_actions["ReplaceRoute.*" + TABLES[0]] = 403
    s.c.power_cut("alpha")
    s.wait_served("beta")
    cause = wait_problem(s.c, "provider-refused", node="beta")["cause"]
    assert ("ReplaceRoute" if fault == "forbidden" else TABLES[0]) in cause


@pytest.mark.parametrize("provider", ["aws-private", "aws-route", "hetzner-floating", "openstack-floating"])
def test_identifiers_and_credentials_outlive_the_helper(lab, cluster, provider):
    s = Site(lab, cluster, provider, OFTEN).start()
    wait_healthy(s.c)
    s.cloud.metadata_failing = s.cloud.failing_actions["/auth/tokens"] = 503
    if os.path.exists(s.cloud.credentials):
        os.remove(s.cloud.credentials)
    s.c.machine("beta").kill(s.helpers("beta"))
    killed = now()
    wait_request(s.cloud, "beta", killed, 200)
    s.c.power_cut("alpha")
    s.wait_served("beta")
    s.wait_text("beta", "routes it to this node")


def test_identifier_is_renewed_after_a_refusal(lab, cluster):
    s = Site(lab, cluster, "hetzner-floating", OFTEN).start()
    wait_healthy(s.c)
    s.cloud.floating.pop(0)  # the address gets another ID
    s.c.power_cut("alpha")
    s.wait_served("beta")


@pytest.mark.parametrize("kind, more, calls", [(HetznerFloating, ["203.0.113.%d" % n for n in range(130, 137)], 8),
                                               (HetznerAlias, ["10.77.0.%d" % n for n in range(112, 115)], 4),
                                               (AwsPrivate, ["10.77.0.%d" % n for n in range(122, 129)], 4)],
                         ids=["floating", "alias", "private"])
def test_addresses_of_a_group_move_together(lab, cluster, kind, more, calls):
    cloud = kind(lab)
    s = Site(lab, cluster, cloud, body=add_addresses(cloud, more)).start()
    wait_healthy(s.c)
    cloud.move_time = 4
    cut = s.c.power_cut("alpha")
    s.wait_served("beta")
    assert all(cloud.holder(address) == "beta" for address in more)
    writes = [write for write in cloud.writes(cut) if write.status < 300]
    assert len(writes) <= calls  # a busy node can split the list once
    if kind is HetznerFloating:
        assert writes[-1].at < next(since for since, state in cloud.history if since > cut and "beta" in state.values())


def test_addresses_that_start_during_another_move_stay_together(lab, cluster):
    """The second group first starts a process. By then, the provider has locked the former owner for the first address."""
    cloud, more = HetznerAlias(lab), ["10.77.0.%d" % n for n in range(112, 115)]
    late = 'group late { nodes = {alpha, beta}  with = {web}\n process first { command = "/bin/sleep infinity" }\n%s\n}\n'
    s = Site(lab, cluster, cloud, groups=[late % add_addresses(cloud, more)]).start()
    wait_healthy(s.c)
    cloud.move_time = 5
    cut = s.c.power_cut("alpha")
    wait_for(lambda: all(cloud.holder(address) == "beta" for address in [cloud.address, *more]), 90, "all addresses have moved")
    assert len([write for write in cloud.writes(cut) if write.status < 300]) <= 4


def test_group_starts_when_the_refusals_end(lab, cluster):
    s = Site(lab, cluster, "openstack-floating", OFTEN).start()
    wait_healthy(s.c)
    s.cloud.failing = 401
    s.c.power_cut("alpha")
    wait_problem(s.c, "provider-refused", node="beta")
    wait_problem(s.c, "provider-unassigned", node="beta")
    assert s.c["beta"].status()["health"] == "critical"
    s.cloud.failing = None
    s.wait_served("beta")
    assert not problems(s.c["beta"].status(), "failure-recorded")


@pytest.mark.parametrize("absence", ["partition", "power cut"])
def test_group_returns_to_the_last_holder_without_the_api(lab, cluster, absence):
    s = Site(lab, cluster, "aws-route", OFTEN, body=process_text().replace("warm = yes", ""), service=None).start()
    wait_healthy(s.c)
    s.cloud.failing = 503
    wait_problem(s.c, "provider-unreachable", node="beta")
    began = now()
    lab.silence(s.c.machine("alpha")) if absence == "partition" else s.c.power_cut("alpha")
    wait_for(lambda: s.cloud.writes(began), 60, "beta tries to assign the address")
    lab.heal() if absence == "partition" else s.c.power_on("alpha")
    s.wait_served("alpha")


def test_move_to_the_last_holder_needs_no_api(lab, cluster):
    s = Site(lab, cluster, "hetzner-floating", OFTEN).start()
    wait_healthy(s.c)
    s.cloud.failing = 503
    wait_problem(s.c, "provider-unreachable", node="beta")
    s.c.haven("stop", "web")
    wait_problem(s.c, "provider-unreachable", node="alpha")
    s.c.haven("standby", "alpha")
    s.c.haven("start", "web", check=False)
    s.c.wait_group("web", "beta", state="starting")
    s.c.haven("online", "alpha")
    s.c.haven("move", "web", "alpha")
    s.wait_served("alpha")


@pytest.mark.parametrize("status", [503, 401])
def test_standby_is_undone_if_the_api_has_just_failed(lab, cluster, status):
    """No periodic check has noticed the failure, so the command is not refused."""
    s = Site(lab, cluster, "hetzner-floating", "provider-interval = 1h").start()
    wait_healthy(s.c)
    s.cloud.failing = status
    done = s.c.haven("standby", "alpha", "--timeout", "90s", check=False)
    assert done.returncode == 1 and "the standby was undone" in done.stderr and "status %d" % status in done.stderr
    s.wait_served("alpha")


class WithoutPrimaryIp(HetznerFloating):
    def server(self, name):
        return {**super().server(name), "public_net": {"ipv4": None if name == "beta" else {"id": 1}, "ipv6": {"id": 2}}}


def test_standby_without_a_primary_ip_is_a_problem(lab, cluster):
    s = Site(lab, cluster, WithoutPrimaryIp(lab)).start(wait=False)
    assert "no primary IP" in wait_problem(s.c, "provider-refused", node="beta")["cause"]


class WithSubports(OpenStack):
    """Each port is the parent of a trunk whose subport has the same MAC address."""
    status = None

    def api(self, request):
        status, body, headers = super().api(request)
        for port in list(body.get("ports", [])):
            body["ports"].insert(0, {**port, "id": "5" + port["id"][1:], "fixed_ips": [{"ip_address": "172.16.9.9"}]})
        return status, body, headers

    def floating_ip(self, state):
        entry = super().floating_ip(state)
        return {**entry, "status": self.status or entry["status"]}


def test_openstack_port_is_found_among_subports_and_its_status_is_quoted(lab, cluster):
    s = Site(lab, cluster, WithSubports(lab), "provider-interval = 3s").start()
    wait_for(s.client.node, 60, "the client is served")
    s.cloud.status = "ERROR"
    assert "ERROR" in wait_problem(s.c, "provider-unassigned")["cause"]


def test_openstack_address_that_stays_down_is_trusted(lab, cluster):
    cloud = WithSubports(lab)
    cloud.status = "DOWN"
    s = Site(lab, cluster, cloud, "provider-interval = 3s").start()
    wait_healthy(s.c)
    assert s.client.node()

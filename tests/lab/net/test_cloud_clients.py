"""Checks each double with the provider's own client. The clients run on a machine of the lab, with an empty environment, an
explicit endpoint, and no metadata lookup."""
import json
import os

import pytest

from lab import Prober, start_echo, wait_for
from lab.cloud_aws import ALLOCATION, REGION, TABLES, AwsElastic, AwsPrivate, AwsRoute
from lab.cloud_hetzner import NETWORK, HetznerAlias, HetznerFloating
from lab.cloud_openstack import CREDENTIAL_ID, FLOATING_ID, OpenStack


def set_up(lab, kind, program):
    """Two machines that both have the address and the service, so that only the double decides which one answers."""
    if not os.path.exists("/usr/bin/" + program):
        pytest.skip(program + " is not installed")
    cloud = kind(lab)
    for name in ("alpha", "beta"):
        machine = lab.add_node(name)
        machine.run("ip", "address", "add", cloud.address + "/32", "dev", "lo")
        start_echo(machine)
    return cloud, Prober(cloud.client, cloud.address, interval=0.02)


def client(cloud, environment, program, *words, check=True):
    variables = ["%s=%s" % pair for pair in {"HOME": cloud.client.directory, "PATH": "/usr/bin", **environment}.items()]
    done = cloud.client.run("env", "-i", *variables, program, *words, check=False)
    assert not cloud.crashes and (done.returncode == 0 or not check), done.stderr + cloud.story()
    return done


def hcloud(cloud, *words, token=None, **named):
    return client(cloud, {"HCLOUD_ENDPOINT": cloud.url + "/v1", "HCLOUD_TOKEN": token or cloud.token}, "hcloud", *words, **named)


def aws(cloud, *words, secret=None, **named):
    environment = {"AWS_EC2_METADATA_DISABLED": "true", "AWS_MAX_ATTEMPTS": "1", "AWS_PAGER": "",
                   "AWS_ACCESS_KEY_ID": cloud.key["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": secret or cloud.key["SecretAccessKey"],
                   "AWS_SESSION_TOKEN": cloud.key["Token"]}
    return client(cloud, environment, "aws", "--endpoint-url", cloud.url, "--region", REGION, "--output", "json", "ec2", *words, **named)


def openstack(cloud, *words, secret=None, **named):
    environment = {"OS_AUTH_TYPE": "v3applicationcredential", "OS_AUTH_URL": cloud.url + "/identity/v3",
                   "OS_APPLICATION_CREDENTIAL_ID": CREDENTIAL_ID, "OS_APPLICATION_CREDENTIAL_SECRET": secret or cloud.secret}
    return client(cloud, environment, "openstack", *words, **named)


def test_hcloud_moves_a_floating_ip(lab):
    cloud, prober = set_up(lab, HetznerFloating, "hcloud")
    cloud.move_time = 0.3
    for name, server in (("alpha", 1001), ("beta", 1002)):
        hcloud(cloud, "floating-ip", "assign", "3", server)
        assert cloud.holder() == name
        prober.wait_answer(name)
    assert json.loads(hcloud(cloud, "floating-ip", "describe", "3", "-o", "json").stdout)["server"] == 1002
    cloud.page_size = 50  # Debian 12's hcloud lists only the first page
    assert hcloud(cloud, "floating-ip", "list", "-o", "noheader", "-o", "columns=ip").stdout.split() == cloud.floating
    hcloud(cloud, "floating-ip", "update", "3")
    assert cloud.calls[-1].what.strip() == "PUT /v1/floating_ips/3 {}", "haven tests the token with the same update"
    assert "unauthorized" in hcloud(cloud, "floating-ip", "describe", "3", token="x" * 64, check=False).stderr
    cloud.read_only.add(cloud.client.name)
    assert "token_readonly" in hcloud(cloud, "floating-ip", "assign", "3", "1001", check=False).stderr


def test_hcloud_moves_an_alias_ip_in_two_steps(lab):
    cloud, prober = set_up(lab, HetznerAlias, "hcloud")
    change = ("server", "change-alias-ips", "--network", NETWORK)
    hcloud(cloud, *change, "--alias-ips", cloud.address, "1001")
    prober.wait_answer("alpha")
    assert "ip_not_available" in hcloud(cloud, *change, "--alias-ips", cloud.address, "1002", check=False).stderr
    hcloud(cloud, *change, "--clear", "1001")
    wait_for(lambda: prober.node() is None, 30, "nobody answers")
    hcloud(cloud, *change, "--alias-ips", cloud.address, "1002")
    prober.wait_answer("beta")


def test_awscli_moves_a_private_address(lab):
    cloud, prober = set_up(lab, AwsPrivate, "aws")
    cloud.move("alpha")
    prober.wait_answer("alpha")
    aws(cloud, "assign-private-ip-addresses", "--network-interface-id", "eni-00000002", "--private-ip-addresses", cloud.address,
        "--allow-reassignment")
    prober.wait_answer("beta")
    describe = ("describe-network-interfaces", "--filters", "Name=addresses.private-ip-address,Values=" + cloud.address)
    [interface] = json.loads(aws(cloud, *describe).stdout)["NetworkInterfaces"]
    assert (interface["NetworkInterfaceId"], interface["SourceDestCheck"]) == ("eni-00000002", False)
    assert "(AuthFailure)" in aws(cloud, *describe, secret="wrong", check=False).stderr
    cloud.failing = 429
    assert "(RequestLimitExceeded)" in aws(cloud, *describe, check=False).stderr


def test_awscli_moves_an_elastic_ip(lab):
    cloud, prober = set_up(lab, AwsElastic, "aws")
    cloud.move("alpha")
    prober.wait_answer("alpha")
    associate = ("associate-address", "--allocation-id", ALLOCATION, "--network-interface-id", "eni-00000002", "--allow-reassociation")
    assert "(DryRunOperation)" in aws(cloud, *associate, "--dry-run", check=False).stderr and not cloud.writes()
    aws(cloud, *associate)
    prober.wait_answer("beta")
    [address] = json.loads(aws(cloud, "describe-addresses", "--public-ips", cloud.address).stdout)["Addresses"]
    assert (address["NetworkInterfaceId"], address["AllocationId"]) == ("eni-00000002", ALLOCATION)


def test_awscli_replaces_a_route(lab):
    cloud, prober = set_up(lab, AwsRoute, "aws")
    aws(cloud, "replace-route", "--route-table-id", TABLES[-1], "--destination-cidr-block", cloud.address + "/32",
        "--network-interface-id", "eni-00000002")
    prober.wait_answer("beta")
    tables = json.loads(aws(cloud, "describe-route-tables", "--route-table-ids", *TABLES).stdout)["RouteTables"]
    assert [(t["Routes"][1]["State"], t["Routes"][1]["NetworkInterfaceId"]) for t in tables] == [
        ("blackhole", "eni-deleted"), ("active", "eni-00000002")]


def test_openstackclient_moves_a_floating_ip(lab):
    cloud, prober = set_up(lab, OpenStack, "openstack")
    cloud.move("alpha")
    prober.wait_answer("alpha")
    beta = lab.machines["beta"]
    [port] = json.loads(openstack(cloud, "port", "list", "--mac-address", cloud.mac(beta), "-f", "json").stdout)
    openstack(cloud, "floating", "ip", "set", "--port", port["ID"], "--fixed-ip-address", beta.address["front"], FLOATING_ID)
    prober.wait_answer("beta")
    shown = json.loads(openstack(cloud, "floating", "ip", "show", cloud.address, "-f", "json").stdout)
    assert (shown["port_id"], shown["status"]) == (port["ID"], "ACTIVE")
    assert "HTTP 401" in openstack(cloud, "floating", "ip", "list", secret="wrong", check=False).stderr

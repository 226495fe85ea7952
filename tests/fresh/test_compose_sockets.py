"""haven examines the queues and UDP replies of containers that have no health check, in a group without one."""
import json
import re

import compose_project as project
from lab import wait_for

CONFIG = """cluster shop { }
node web1 { address = {192.168.0.1} }
group shop {
    nodes = {web1}
    compose shop { file = /srv/shop/compose.yaml }
    address 192.168.0.111/24 { }
    address "fd77::111/64" { device = eth0 }
}
"""
# Both caches have the same port, each in its own network namespace. docker-proxy serves the IPv6 clients of a published port.
PROJECT = """services:
  cache: {image: localhost:5000/redis, command: redis-server --protected-mode no, ports: ["6379:6379"], stop_grace_period: 2s}
  other: {image: localhost:5000/redis, command: redis-server}
  host: {image: localhost:5000/app, command: perl /echo 2001, volumes: ["./echo:/echo:ro"], network_mode: host}
  published: {image: localhost:5000/app, command: perl /echo 53, volumes: ["./echo:/echo:ro"], ports: ["2002:53/udp"]}
  stuck: {image: localhost:5000/app, command: perl /stuck, volumes: ["./stuck:/stuck:ro"], ports: ["2003:80"]}
"""
ECHO = """use Socket; socket(my $s, AF_INET, SOCK_DGRAM, 0) or die; bind($s, pack_sockaddr_in($ARGV[0], INADDR_ANY)) or die;
while (my $client = recv($s, my $text, 99, 0)) { send($s, $text, 0, $client) }
"""
STUCK = "use Socket; socket(my $s, AF_INET, SOCK_STREAM, 0); bind($s, pack_sockaddr_in(80, INADDR_ANY)); listen($s, 99); sleep 1 while 1"


def test_sockets_of_containers_are_examined(debian):
    web = debian.add("web1", 1, project.PACKAGES)
    client = debian.lab.add_client(networks=debian.lab.networks)

    def runs():
        """The process ID of each running container. Docker shows 0 for one that has stopped since it was listed."""
        text = web.sh("docker ps -q | xargs -r docker inspect -f "
                      """'{{index .Config.Labels "com.docker.compose.service"}} {{.State.Pid}}'""").stdout
        return {service: pid for service, pid in map(str.split, text.splitlines()) if pid != "0"}

    def events():
        return web.sh("haven events -n 1000").stdout

    def ask(address, port, protocol="udp", code="udp-reply-source"):
        client.run("bash", "-c", "echo request >/dev/%s/%s/%d" % (protocol, address, port))
        health = json.loads(web.sh("haven health --json", check=False).stdout)
        return str([problem["cause"] for problem in health["problems"] if problem["code"] == code])

    web.write(project.DIRECTORY + "/echo", ECHO)
    web.write(project.DIRECTORY + "/stuck", STUCK)
    project.install(web, PROJECT)
    web.write("/etc/haven/haven.conf", CONFIG)
    web.sh("haven keygen; haven init; systemctl start havend")
    wait_for(lambda: "fd77::111" in web.sh("ip address").stdout, 120, "the group runs", 1)

    for _ in range(2):  # The restarted container has another network namespace.
        before = runs()
        web.sh("kill -STOP " + before["cache"])
        client.run("bash", "-c", "echo PING >/dev/tcp/192.168.0.111/6379")
        wait_for(lambda old=before["cache"]: runs().get("cache", old) != old, 40, events, 2)
        after = runs()
        assert {service for service in before if after[service] != before[service]} == {"cache"}
        wait_for(lambda: ask("192.168.0.111", 2002) == "[]" and "cache" not in web.sh("haven status", check=False).stdout, 30, events, 1)
    assert events().count("service cache is hung: clients are waiting at TCP port 6379") == 2

    wait_for(lambda: "port 2001 of 192.168.0.111 are answered from 192.168.0.1," in ask("192.168.0.111", 2001), 20, "the host's port", 1)
    # A resource reports only the port of its latest wrong reply.
    wait_for(lambda: "port 2002 of fd77::111 are answered from fd77::1," in ask("fd77::111", 2002), 20, "the published port", 1)

    cause = wait_for(lambda: ask("192.168.0.111", 2003, "tcp", "service-unresponsive").strip("[]"), 50, "the idle server is reported", 2)
    assert re.search("TCP port 80, but the container shop.stuck.1 has taken no request", cause)


PAIR = """cluster shop { }
node web1 { address = {192.168.0.1} }
node web2 { address = {192.168.0.2} }
arbiter none { }
group shop {
    nodes    = {web1, web2}
    failback = manual
    compose shop { file = /srv/shop/compose.yaml }
    address 192.168.0.111/24 { }
}
"""


def test_container_that_keeps_hanging_causes_a_move(debian):
    web1, web2 = nodes = [debian.add("web%d" % number, number, project.PACKAGES) for number in (1, 2)]
    client = debian.lab.add_client(networks=debian.lab.networks)
    project.install(web1, "".join(PROJECT.splitlines(keepends=True)[:2]).replace("redis-server", "redis-server --save ''"))
    project.prepare(web2)
    web2.sh("umask 077; base64 -d >/etc/haven/key", input=web1.sh("haven keygen >/dev/null; base64 /etc/haven/key").stdout)
    for machine in nodes:
        machine.write("/etc/haven/haven.conf", PAIR)
        machine.sh("haven init; systemctl start havend")

    def events():
        return web1.sh("haven events -n 1000; haven health", check=False).stdout

    def hang_until_moved():
        web1.sh("pkill -STOP -x redis-server", check=False)
        client.run("timeout", "2", "bash", "-c", "echo PING >/dev/tcp/192.168.0.111/6379", check=False)
        return "192.168.0.111" in web2.sh("ip address").stdout

    wait_for(lambda: web1.sh("haven copy --yes; haven health", check=False).returncode == 0, 200, events, 5)
    # A project that has never worked for 30 s is not moved.
    wait_for(lambda: json.loads(web1.sh("haven status --json").stdout)["groups"][0]["age_us"] > 40e6, 60, events, 2)
    # The container works for a while after each restart, as a server with a leak does.
    wait_for(hang_until_moved, 300, events, 15)
    assert events().count("service cache is hung") == 6 and "service cache keeps hanging" in events()

"""Resource agents of the Open Cluster Framework, as their package has them: real ones, run by havend.

tested-agents.md lists the agents, and explains how these tests update that list."""
import json
import os
import re

import pytest

from lab import wait_for
from lab.events import told, wait_told
from lab.haven import haven_program
from lab.status import resource
from lab.tools import run
from agents import RUN, Agent, chosen
from ocf_agents import AGENTS, needs_agents

pytestmark = needs_agents

# Some agents run `su - root`. The profile of the host's root user may hang, or leave a lock behind when a server loses power.
NO_PROFILE = "for f in /root/.bash_profile /root/.profile; do [ ! -f $f ] || mount --bind /dev/null $f; done"


def test_every_agent_describes_itself():
    """And haven understands it: what `haven check` and the core's times rest on."""
    names = [n for n in json.loads(run(haven_program(), "agents", "--json")) if n.startswith("heartbeat:")]
    assert len(names) == len([a for a in os.listdir(AGENTS) if not a.startswith(".")])
    assert "agent = " + names[0] in run(haven_program(), "agents", names[0])
    for name in names:
        says = json.loads(run(haven_program(), "agents", name, "--json"))
        assert {"start", "stop", "monitor"} <= {a["name"] for a in says["actions"]}, name
        assert all(p["name"] for p in says["parameters"]), name


@pytest.mark.parametrize("here", chosen(), ids=lambda here: "-".join(a.agent for a in here))
def test_agents_are_started_watched_mended_and_stopped(servers, here):
    """Beside each other."""
    c = servers(nodes=1, groups=[a.text() for a in here], prepare="\n".join([RUN, NO_PROFILE] + [a.prepare for a in here]))
    c.start(wait=False)
    alpha = c["alpha"]
    wrong = {}

    def each(step, text, do):
        for a in here:
            if a.agent not in wrong:
                try:
                    do(a)
                except (AssertionError, TimeoutError, RuntimeError) as error:
                    wrong[a.agent] = "%s: %s" % (step, text(a) or error)

    def said(a):
        return "; ".join(told(alpha, a.group))

    def is_up(a):
        return alpha.sh(a.up, check=False).returncode == 0

    each("start", said, lambda a: c.wait_group(a.group, "alpha", timeout=60))
    each("runs", said, lambda a: wait_for(lambda: is_up(a), 10, a.up))
    each("break", lambda a: "", lambda a: alpha.sh(a.breaks))
    each("mend", said, lambda a: wait_told(alpha, "group-restarted", a.group))
    each("runs again", said, lambda a: wait_for(lambda: is_up(a), 20, a.up))
    each("stop", said, lambda a: c.haven("stop", a.group))
    each("gone", said, lambda a: wait_for(lambda: not is_up(a), 20, a.up))
    write_list([a for a in here if a.agent not in wrong])
    assert wrong == {}


def write_list(here):
    """Into the table of the file, beside those of earlier runs."""
    path = os.environ.get("HAVEN_AGENTS_LIST")
    if not path:
        return
    with open(path, encoding="utf-8") as f:
        text = f.read()
    table = re.search(r"\| agent \| .*\n\|.*\n((\|.*\n)*)", text)
    rows = {row.split()[1]: row for row in table.group(1).splitlines(keepends=True)}
    rows.update({a.agent: "| %s | `%s` |\n" % (a.agent, a.breaks.replace("|", "\\|")) for a in here})
    text = text[:table.start(1)] + "".join(rows[name] for name in sorted(rows, key=str.lower)) + text[table.end(1):]
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)


def test_a_group_of_three_moves_and_survives_a_power_cut(servers):
    """A file system on a disk that both see, a server on it, and an address: the ordinary group of a Pacemaker cluster."""
    group = """group web {
    nodes = {alpha, beta}
    accept-split = yes
    ocf data { agent = heartbeat:Filesystem  device = %s  directory = /var/data  fstype = ext4  options = loop }
    ocf site { agent = heartbeat:anything  binfile = /usr/bin/python3  pidfile = /run/site.pid
        cmdline_options = "-m http.server -d /var/data 8000" }
    ocf vip { agent = heartbeat:IPaddr2  ip = 10.77.0.150  nic = front }
}
"""
    c = servers(groups=[], prepare=NO_PROFILE + "\nmkdir /var/data")
    disk = os.path.join(c.lab.directory, "shared")
    run("truncate", "-s", "16M", disk)
    run("mkfs.ext4", "-q", disk)
    c.text += group % disk
    for name in c.nodes:
        c.configure(name)
    c.start()
    c.wait_group("web", "alpha")
    alpha, beta = c["alpha"], c["beta"]
    page = "curl -fs --max-time 2 http://10.77.0.150:8000/page"
    alpha.sh("echo written on alpha >/var/data/page")
    wait_for(lambda: beta.sh(page, check=False).stdout == "written on alpha\n", 15, "alpha serves it")

    c.haven("move", "web", "beta")
    c.wait_group("web", "beta")
    assert alpha.sh("findmnt /var/data", check=False).returncode == 1
    wait_for(lambda: alpha.sh(page, check=False).stdout == "written on alpha\n", 15, "beta serves it")

    # a core that dies leaves all running, and the next one finds it
    site = beta.sh("cat /run/site.pid").stdout
    beta.kill("core")
    c.wait_group("web", "beta")
    wait_for(lambda: resource(beta, "site")["state"] == "started", 10, "the next core knows it")
    assert beta.sh("cat /run/site.pid").stdout == site
    assert not told(beta, "group-broken")

    c.power_cut("beta")
    c.wait_group("web", "alpha", names=["alpha"])
    assert alpha.sh("cat /var/data/page").stdout == "written on alpha\n"


@pytest.mark.parametrize("words, reason", [
    ("agent = heartbeat:Filesystem  device = /dev/nope  directory = /var/data  fstype = ext4", "/dev/nope"),
    ("agent = heartbeat:IPaddr2  ip = 10.99.0.1", "findif"),
    ("agent = heartbeat:nosuch", "No such file"),
])
def test_what_cannot_start_says_why_and_blocks_nothing(servers, words, reason):
    text = "group web {\n nodes = {alpha, beta}\n accept-split = yes\n exclusive = data\n ocf it { %s }\n}\n" % words
    c = servers(groups=[text], prepare="mkdir /var/data")
    c.start(wait=False)
    c.wait_group("web", state="failed")
    for node in c.nodes.values():
        assert told(node, "group-failed", reason), node.events()


def test_an_agent_is_tried_before_it_is_trusted(servers):
    c = servers(nodes=1, groups=[Agent("Dummy").text()])
    c.start()
    alpha = c["alpha"]
    done = alpha.haven("agents", "--try", "ocf a { agent = heartbeat:Dummy }")
    assert done.stdout.count("ok ") == 8, done.stdout
    # what the cluster runs is left alone
    done = alpha.haven("agents", "--try", "dummy", check=False)
    assert done.returncode == 1 and "haven stop --wait dummy" in done.stderr
    # one that says that it has stopped, and has not
    alpha.sh("""mkdir -p /usr/local/ocf/resource.d/own
cat >/usr/local/ocf/resource.d/own/liar <<'END'
#!/bin/sh
case $1 in
meta-data) echo '<resource-agent name="liar"><parameters/><actions/></resource-agent>';;
start) touch /run/liar;;
monitor) test -e /run/liar || exit 7;;
esac
END
chmod +x /usr/local/ocf/resource.d/own/liar""")
    done = alpha.sh("OCF_ROOT=/usr/local/ocf haven agents --try 'ocf a { agent = own:liar }'", check=False)
    assert done.returncode == 1 and "BAD   monitor" in done.stdout, done.stdout + done.stderr
    assert "is no longer running: FAILED: " in done.stdout


@pytest.mark.skipif(not os.path.exists(AGENTS + "/../pacemaker/Dummy"), reason="pacemaker-resource-agents is not installed")
def test_a_reloadable_parameter_is_applied_without_a_restart(servers):
    c = servers(nodes=1, groups=["group web {\n nodes = alpha\n ocf it { agent = pacemaker:Dummy  fake = one }\n}\n"], prepare=RUN)
    c.start()
    c.wait_group("web", "alpha")
    alpha = c["alpha"]
    assert "fake (reloadable)" in alpha.haven("agents", "pacemaker:Dummy").stdout
    c.text = c.text.replace("fake = one", "fake = two")
    c.configure("alpha")
    alpha.haven("reload")
    wait_told(alpha, "ocf it: the changed parameters were applied without a restart")
    assert resource(alpha, "it")["state"] == "started"
    assert not told(alpha, "group-restarted")


def test_check_asks_the_agents_on_request(servers):
    text = """group web {
    nodes = alpha
    ocf good { agent = heartbeat:Dummy }
    ocf bad { agent = heartbeat:anything  binfile = /usr/local/bin/missing }
}
"""
    c = servers(nodes=1, groups=[text], prepare="\n".join([RUN, NO_PROFILE]))
    c.start(wait=False)
    alpha, path = c["alpha"], c.config_path("alpha")
    assert "validate-all" not in alpha.haven("check", path).stderr
    done = alpha.haven("check", "--validate-agents", path, check=False)
    assert done.returncode == 1 and "is valid" not in done.stdout + done.stderr
    assert "ocf good: agent heartbeat:Dummy accepts the parameters" in done.stdout
    assert re.search(r":\d+: ocf bad: the agent's action validate-all failed: .*/usr/local/bin/missing", done.stderr), done.stderr
    alpha.sh("install -D /bin/true /usr/local/bin/missing")
    assert "ocf bad: agent heartbeat:anything accepts" in alpha.haven("check", "--validate-agents", path).stdout


def test_check_knows_the_parameters(tmp_path):
    path = tmp_path / "haven.conf"
    path.write_text("""cluster lab { }
node alpha { address = 10.0.0.1 }
group web {
    nodes = alpha
    ocf data { agent = heartbeat:Filesystem  devise = /dev/sdb1  directory = /srv  fstype = ext4  force_unmount = safe }
    ocf vip { agent = heartbeat:IPadr2  ip = 10.0.0.9 }
    ocf ip { agent = heartbeat:IPaddr2  ip = 10.0.0.9  arp_count = many  lvs_support = ture }
}
""")
    os.chmod(tmp_path, 0o755)
    said = run("sh", "-c", '%s check %s 2>&1; echo "status $?"' % (haven_program(), path))
    for words in ["conf:5: ocf data: heartbeat:Filesystem has no parameter 'devise': did you mean device?",
                  "conf:5: ocf data: heartbeat:Filesystem requires the parameter device: ",
                  "conf:6: ocf vip: agent heartbeat:IPadr2 is not installed on this machine; did you mean heartbeat:IPaddr2?",
                  "conf:7: ocf ip: arp_count: 'many' is not a number",
                  "conf:7: ocf ip: lvs_support: 'ture' is not yes or no", "status 1"]:
        assert words in said, said
    assert "is valid, but" not in said, said
    path.write_text(path.read_text().replace("devise", "device").replace("many", "3").replace("ture", "true"))
    assert run("sh", "-c", '%s check %s 2>/dev/null; echo "status $?"' % (haven_program(), path)).endswith("status 0\n")


def test_check_knows_what_two_of_one_agent_must_not_share(tmp_path):
    path = tmp_path / "haven.conf"
    target = ("group san%d {\n nodes = {alpha, beta}\n"
              " ocf target%d { agent = heartbeat:iSCSITarget  iqn = iqn.2026-01.lab:%d  tid = %d }\n}\n")
    start = "cluster lab { }\nnode alpha { address = 10.0.0.1 }\nnode beta { address = 10.0.0.2 }\n"
    os.chmod(tmp_path, 0o755)
    for second, said in ((1, True), (2, False)):
        path.write_text(start + target % (1, 1, 1, 1) + target % (2, 2, 2, second))
        told_of = "ocf target2: parameter tid has the same value as in ocf target1, but heartbeat:iSCSITarget requires a unique value"
        assert (told_of in run("sh", "-c", "%s check %s 2>&1 || true" % (haven_program(), path))) == said


SUBNET = "6f0e6b2c-52f5-4a8f-9c6d-0a1b2c3d4e5f"
# Stand-ins for the two programs through which the OpenStack agents would reach a network. A node's server and port have
# the last digits of its address as their ID.
METADATA_STUB = """#!/bin/sh
printf '{"uuid": "00000000-0000-0000-0000-%012d", "name": "x"}' $(cat $0.$(hostname))
"""
OPENSTACK_STUB = """#!/bin/sh
for last; do :; done
case "$*" in
"server show"*) echo small;;
"port list"*) echo 11111111${last#00000000};;
"port show"*fixed_ips*) printf '"subnet_id": "%s",\\n' """ + SUBNET + """;;
"port show"*mac_address*) echo 02:00:00:00:00:01;;
"port show"*allowed_address_pairs*) cat $0.port.$last 2>/dev/null;;
"port set"*) echo "$4" >$0.port.$last;;
"port unset"*) rm $0.port.$last;;
*) exit 1;;
esac
"""


def test_agents_that_are_not_promotable_share_node_attributes(lab, cluster):
    def write(name, text):
        path = os.path.join(lab.directory, name)
        with open(path, "w", encoding="ascii") as f:
            f.write(text)
        os.chmod(path, 0o755)
        return path

    def ports():
        return [name[-1] for name in os.listdir(lab.directory) if name.startswith("openstack.port.")]

    common = "openrc = %s  openstackcli = %s" % (write("openrc", "true\n"), write("openstack", OPENSTACK_STUB))
    write("metadata.alpha", "1")
    write("metadata.beta", "2")
    c = cluster(arbiter="none", service=None, groups=[
        "group info { nodes = {alpha, beta}  everywhere = yes\n ocf info { agent = heartbeat:openstack-info  curlcli = %s  %s } }\n" % (
            write("metadata", METADATA_STUB), common),
        "group web { nodes = {alpha, beta}  after = {info}  failback = manual\n"
        " ocf port { agent = heartbeat:openstack-virtual-ip  ip = 10.77.0.111  subnet_id = %s  %s } }\n" % (SUBNET, common)])
    c.start(timeout=90)
    for name, port in (("beta", "2"), ("alpha", "1")):
        c.move_when_fit("web", name)
        assert ports() == [port]
    assert c["alpha"].stop() == 0
    c.wait_group("web", "beta")
    assert ports() == ["2"]
    assert all("not found" not in node.log() for node in c.nodes.values())

"""`haven invite` and `haven join`: a new server becomes a node by one typed line, and nobody else learns anything."""
import os
import re
import shutil

import pytest

from invitations import CONFIG, KEY, Invitation
from lab import wait_for

NEXT = re.compile(r"^next, run on this node: (.*)$", re.MULTILINE)


def read(node, path):
    with open(node.server.root + path, encoding="utf-8") as f:
        return f.read()


def there(node, path):
    return os.path.exists(node.server.root + path)


def asked_nothing(node):
    """No program of haven listens on the net."""
    return "haven" not in node.sh("ss -Hltnp").stdout


def type_next(node, said):
    node.sh(NEXT.search(said).group(1))


@pytest.fixture
def c(servers):
    """Two servers with haven installed. alpha has a configuration of both; beta has nothing."""
    made = servers(groups=None)
    made.reconfigure(re.sub(r"(?m)^ *key = .*\n", "", made.text))
    shutil.rmtree(made.server["beta"].root + "/etc/haven")
    for server in made.server.values():
        server.wait_up()
        server.sh("systemctl daemon-reload")
    return made


def joined(c, *words):
    """beta joins by what alpha prints; what each of them said."""
    invitation = Invitation(c["alpha"], *words)
    said = c["beta"].sh(invitation.line)
    assert invitation.end() == 0, invitation.said()
    return invitation.said(), said.stdout


def test_two_new_servers_become_a_pair(c):
    alpha, beta = c["alpha"], c["beta"]
    at_alpha, at_beta = joined(c)
    assert "beta has received the configuration and the key" in at_alpha
    assert "this machine is now node beta of cluster lab" in at_beta
    assert read(beta, CONFIG) == read(alpha, CONFIG)
    assert read(beta, KEY) == read(alpha, KEY)
    modes = beta.sh("stat -c '%a %U' " + KEY + " " + CONFIG).stdout.splitlines()
    assert modes == ["600 root", "644 root"]
    assert asked_nothing(alpha)
    type_next(alpha, at_alpha)
    type_next(beta, at_beta)
    c.wait_well()
    c.wait_group("web", "alpha")
    c.power_cut("alpha")
    c.wait_group("web", "beta")


def test_join_lists_the_database_among_the_services(c):
    c.configure("alpha", c.text + "group db { nodes = {alpha, beta}  accept-split = yes  postgresql main { data = /srv/db } }\n")
    assert re.search(r"do not enable them.*the server of postgresql main", joined(c)[1])


def test_a_running_node_of_another_cluster_is_left_unchanged(c):
    beta, own = c["beta"], "cluster own { }\nnode beta { address = 10.77.0.2 }\n"
    beta.sh("mkdir /etc/haven && printf '%s' >%s && haven keygen && haven init && systemctl start havend" % (own, CONFIG))
    key = read(beta, KEY)
    invitation = Invitation(c["alpha"])
    refused = beta.sh(invitation.line, check=False)
    assert refused.returncode == 1 and "already a cluster node" in refused.stderr and invitation.end() == 1
    assert (read(beta, CONFIG), read(beta, KEY)) == (own, key)


def test_one_server_that_runs_becomes_a_pair(c):
    alpha, beta = c["alpha"], c["beta"]
    whole = c.text
    c.configure("alpha", re.sub(r"(?m)^node beta .*\n", "", whole).replace("alpha, beta", "alpha"))
    alpha.sh("haven keygen && haven init && systemctl enable --now havend")
    c.wait_group("web", "alpha", names=["alpha"])
    refused = alpha.sh("haven invite", check=False)
    assert refused.returncode == 1 and "haven invite web2 192.168.0.2" in refused.stderr
    refused = alpha.sh("haven invite beta", check=False)
    assert refused.returncode == 1 and "to add it, specify its address" in refused.stderr

    before = read(alpha, CONFIG)
    invitation = Invitation(alpha, "beta", "10.77.0.2", "10.77.1.2")
    assert read(alpha, CONFIG) == before, "nothing is written before anybody has come"
    at_beta = beta.sh(invitation.line).stdout
    assert invitation.end() == 0, invitation.said()
    assert "node beta: added" in invitation.said()
    assert read(alpha, CONFIG) == read(beta, CONFIG)
    assert "nodes = {alpha, beta}" in read(alpha, CONFIG)
    assert "haven init" not in at_beta, "the others give it its vote"
    type_next(beta, at_beta)
    c.wait_well()
    wait_for(lambda: any(e.get("code") == "voter-added" for e in alpha.events()), 20, "beta's vote")
    c.power_cut("alpha")
    c.wait_group("web", "beta")


def pair_and_a_third(servers, **more):
    """alpha and beta run; gamma has haven installed and nothing else."""
    c = servers(nodes=3, groups=None, **more)
    whole = re.sub(r"(?m)^ *key = .*\n", "", c.text)
    late = c.nodes.pop("gamma")
    shutil.rmtree(late.server.root + "/etc/haven")
    c.reconfigure(re.sub(r"(?m)^node gamma .*\n", "", whole).replace(", gamma", ""))
    c.server["alpha"].wait_up()
    c["alpha"].sh("haven keygen")
    shutil.copy2(c["alpha"].server.root + KEY, c["beta"].server.root + KEY)
    c.start()
    return c, late


def test_a_pair_that_runs_gets_a_third_node(servers):
    c, late = pair_and_a_third(servers)
    held = c.wait_group("web", "alpha")["groups"][0]["epoch"]
    invitation = Invitation(c["alpha"], "gamma", "10.77.0.3", "10.77.1.3")
    type_next(late, late.sh(invitation.line).stdout)
    assert invitation.end() == 0, invitation.said()
    assert "also needs" not in invitation.said() and "node gamma" in read(c["beta"], CONFIG)
    assert read(c["beta"], CONFIG) == read(c["alpha"], CONFIG)
    c.nodes["gamma"] = late
    wait_for(lambda: any(e["subject"] == "gamma" and e.get("code") == "voter-added"
                         for n in c.running() for e in n.events()), 20, "gamma's vote")
    assert c.wait_well()["groups"][0]["epoch"] == held
    invitation = Invitation(c["alpha"], "gamma")
    refused = late.sh(invitation.line, check=False)
    assert refused.returncode == 1 and "already online in the cluster" in refused.stderr


def test_a_pair_with_an_arbiter_gets_a_third_node_while_it_is_stopped(servers):
    c, late = pair_and_a_third(servers, arbiter="ping")
    alpha, beta = c["alpha"], c["beta"]
    before = read(alpha, CONFIG)
    refused = alpha.sh("haven invite gamma 10.77.0.3 10.77.1.3", check=False)
    assert refused.returncode == 1 and not refused.stdout
    assert "havend is running with arbiter ping, but 3 nodes require arbiter none" in refused.stderr
    assert read(alpha, CONFIG) == before and asked_nothing(alpha)

    # what it says
    alpha.stop()
    beta.stop()
    c.configure("alpha", re.sub(r"(?m)^arbiter .*\n", "", before))
    invitation = Invitation(alpha, "gamma", "10.77.0.3", "10.77.1.3")
    at_gamma = late.sh(invitation.line).stdout
    assert invitation.end() == 0, invitation.said()
    assert "&& ssh beta 'haven reload || systemctl start havend'" in invitation.said()
    shutil.copy2(alpha.server.root + CONFIG, beta.server.root + CONFIG)
    beta.sh("haven reload || systemctl start havend")
    type_next(alpha, invitation.said())
    type_next(late, at_gamma)
    c.nodes["gamma"] = late
    c.wait_well()
    wait_for(lambda: any(e["subject"] == "gamma" and e.get("code") == "voter-added"
                         for n in c.running() for e in n.events()), 20, "gamma's vote")
    c.wait_group("web", "alpha")


def test_a_wrong_word_gets_nothing_and_ends_the_invitation_after_five(c):
    alpha, beta = c["alpha"], c["beta"]
    stale = Invitation(alpha)
    stale.process.stop()
    wait_for(lambda: asked_nothing(alpha), 5, "nobody listens any more")
    refused = beta.sh(stale.line, check=False)
    assert refused.returncode == 1 and "no invitation is open" in refused.stderr

    invitation = Invitation(alpha)
    mistyped = invitation.word[:-1] + ("a" if invitation.word[-1] != "a" else "c")
    refused = beta.sh("haven join %s %s" % (invitation.where, mistyped), check=False)
    assert refused.returncode == 1 and "mistyped" in refused.stderr
    for _ in range(5):
        refused = beta.sh("haven join %s %s" % (invitation.where, stale.word), check=False)
        assert refused.returncode == 1 and "rejected the token" in refused.stderr
    assert invitation.end() == 1
    assert invitation.said().count("rejected a wrong token from 10.77.0.2") == 5
    assert "the invitation is canceled" in invitation.said()
    refused = beta.sh(invitation.line, check=False)
    assert refused.returncode == 1 and not there(beta, "/etc/haven")


def test_a_word_is_good_once_and_for_a_while(c):
    alpha, beta = c["alpha"], c["beta"]
    late = Invitation(alpha, "--within", "1s")
    assert late.end() == 1 and "no server joined within 1 s" in late.said()
    refused = beta.sh(late.line, check=False)
    assert refused.returncode == 1 and "no invitation is open" in refused.stderr and not there(beta, "/etc/haven")
    invitation = Invitation(alpha)
    beta.sh(invitation.line)
    assert invitation.end() == 0
    before = read(beta, CONFIG)
    again = beta.sh(invitation.line, check=False)
    assert again.returncode == 1 and "no invitation is open" in again.stderr
    assert read(beta, CONFIG) == before


def test_what_is_there_already_is_kept_aside(c):
    beta = c["beta"]
    beta.sh("mkdir -p /etc/haven && echo '# mine' >%s && haven keygen && haven init -n beta" % CONFIG)
    old_key = read(beta, KEY)
    said = joined(c)[1]
    assert "the previous %s was saved as %s.before-join" % (CONFIG, CONFIG) in said
    assert read(beta, CONFIG + ".before-join") == "# mine\n"
    assert read(beta, KEY + ".before-join") == old_key != read(beta, KEY)
    assert "/var/lib/haven/cluster.before-join" in said, "what another cluster was promised"

    # the same once more: nothing is new, so nothing is moved
    assert "was saved as" not in joined(c)[1]


def test_what_cannot_be_written_changes_nothing(c):
    alpha, beta = c["alpha"], c["beta"]
    c.configure("alpha", c.text.replace("cluster lab {\n", "cluster lab {\n    key = /usr/local/keys/key\n", 1))
    alpha.sh("mkdir /usr/local/keys")
    beta.sh("mkdir /usr/local/keys /etc/haven && mount -t tmpfs -o ro none /usr/local/keys && echo '# mine' >" + CONFIG)
    invitation = Invitation(alpha)
    refused = beta.sh(invitation.line, check=False)
    assert refused.returncode == 1
    assert "nothing was changed on this machine: /usr/local/keys/key: Read-only file system" in refused.stderr
    assert invitation.end() == 1 and "could not join: /usr/local/keys/key" in invitation.said()
    assert beta.sh("cd /etc/haven && head *").stdout == "# mine\n"


def test_included_files_come_too_over_ipv6_and_another_port(c):
    alpha, beta = c["alpha"], c["beta"]
    begin = c.text.index("group web")
    head = re.sub(r"10\.77\.(\d)\.(\d)", r"fd77:\1::\2", c.text[:begin]).replace("{\n", "{\n    port = 7694\n", 1)
    c.configure("alpha", head + 'include("groups/web.conf")\n')
    alpha.sh("mkdir -m 700 /etc/haven/groups && cat >/etc/haven/groups/web.conf <<'END'\n" + c.text[begin:] + "END")
    invitation = Invitation(alpha)
    assert invitation.where == "'[fd77::1]:7694'"
    beta.sh(invitation.line)
    assert invitation.end() == 0
    assert beta.sh("cat /etc/haven/groups/web.conf").stdout == c.text[begin:]
    assert beta.sh("stat -c %a /etc/haven/haven.conf /etc/haven/groups/web.conf").stdout.split() == ["644", "600"]


def test_the_address_is_typed_wrong_or_is_a_name(c):
    alpha, beta = c["alpha"], c["beta"]
    beta.sh("sed -i 's/^hosts:.*/hosts: files/' /etc/nsswitch.conf; echo '10.77.0.1 first' >>/etc/hosts")
    invitation = Invitation(alpha)
    for wrong, why in (("10.77.0.9", "No route to host"), ("nowhere.invalid", "use the IP address"),
                       ("10.77.0.1:7", "no invitation is open"), ("10.77.0.1:x", "not a valid address"), ("a b", "not a valid address"),
                       ("[fd00::1]:x", "not a valid address"), ("[fd00::1", "not a valid address")):
        refused = beta.sh("haven join '%s' %s" % (wrong, invitation.word), check=False)
        assert refused.returncode in (1, 2) and why in refused.stderr, refused
    beta.sh("echo '%s' | haven join first" % invitation.word.upper().replace("-", " ").replace("0", "O"))
    assert invitation.end() == 0 and read(beta, CONFIG) == read(alpha, CONFIG)


def test_a_machine_of_another_name_is_told_and_may_try_again(c):
    alpha, beta = c["alpha"], c["beta"]
    invitation = Invitation(alpha, "beta")
    beta.sh("hostname debian")
    refused = beta.sh(invitation.line, check=False)
    assert refused.returncode == 1 and "hostnamectl set-hostname beta" in refused.stderr, refused
    assert not there(beta, "/etc/haven")
    beta.sh("hostname beta")
    beta.sh(invitation.line)
    assert invitation.end() == 0


def test_what_is_typed_wrong_on_the_first_server_changes_nothing(c):
    alpha = c["alpha"]
    for words, why in (("-n nobody", "has no node 'nobody'"), ("10.77.0.3", "specify the name of the new server first"),
                       ("ALPHA.example.org", "it is the local node"), ("gamma 10.77.0", "is not an IP address"),
                       ("beta 10.77.0.9", "with a different address")):
        refused = alpha.sh("haven invite " + words, check=False)
        assert refused.returncode == 1 and why in refused.stderr and not refused.stdout, refused
    assert not there(alpha, KEY) and read(alpha, CONFIG) == c.text
    invitation = Invitation(alpha, "BETA.example.org")
    assert "beta can join" in invitation.said(), "it is in the file, by its short name"
    invitation.process.stop()


def test_who_says_nothing_keeps_nobody_out(c):
    alpha, beta = c["alpha"], c["beta"]
    invitation = Invitation(alpha)
    talkers = [beta.machine.start("talker%d" % i, "bash", "-c", "exec 3<>/dev/tcp/%s/694; sleep 60" % invitation.where)
               for i in range(20)]
    babble = beta.sh("head -c 4000 /dev/urandom >/dev/tcp/%s/694" % invitation.where, check=False)
    assert babble.returncode in (0, 1)
    beta.sh(invitation.line)
    assert invitation.end() == 0
    for process in talkers:
        process.stop()

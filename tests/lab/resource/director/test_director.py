"""Directors where the kernel has no IPVS, as namespaces mostly have none; with one they are tests/guest's."""
import os
import socket
import subprocess
import threading
import types

import pytest

from lab import wait_for
from lab.hang import Hang
from lab.haven import group_text, haven_program

DIRECTOR = """director front {
pool farm { real 10.77.0.201:80 { } }
virtual 10.77.0.112:80 { pool = farm }
}"""


def test_without_ipvs_a_group_fails_on_each_node_and_is_stuck_on_none(cluster, lab):
    c = cluster(groups=[group_text("web", ["alpha", "beta"], lab.floating()),
                        group_text("lb", ["alpha", "beta"], "10.77.0.112", first=DIRECTOR, body='restart = "0 in 5m"')])
    c.start(wait=False)
    seen = set()

    def tried(status):
        group = next(g for g in status["groups"] if g["name"] == "lb")
        seen.add(group["state"])
        return group["state"] == "started" or {"alpha", "beta"} <= set(group["failed_on"].replace(",", " ").split())

    c.wait_status(tried, "it has been tried on both")
    if os.path.exists("/proc/net/ip_vs"):  # The attempt has loaded the module, if there is one.
        pytest.skip("this kernel has IPVS")
    assert "started" not in seen
    assert "blocked" not in seen, "what was never set up need not be taken away"
    for node in c.nodes.values():
        assert "the kernel does not support IPVS" in node.haven("lvs").stdout
    c.wait_group("web", "alpha")


def write(path, text):
    """At once, as editors do: havend may read it at any moment."""
    with open(path + ".new", "wb") as f:
        f.write(text if isinstance(text, bytes) else text.encode())
    os.replace(path + ".new", path)


def standin_program():
    return os.path.abspath(os.path.join(os.environ["HAVEN_BUILD"], "bin/haven-ldirectord"))


def ask_standin(node, *words):
    return subprocess.run([standin_program(), *words], text=True, capture_output=True, env={**os.environ, "HAVEN_SOCKET": node.socket},
                          timeout=180, check=False)


def test_a_standby_without_the_file_of_ldirectord_is_no_place_for_its_group(cluster, lab):
    directory = os.path.join(lab.directory, "conf")
    www = os.path.join(directory, "www.cf")
    os.mkdir(directory)
    write(www, "virtual=10.77.0.112:80\n\treal=10.77.0.201:80 masq\n")
    c = cluster(groups=[group_text("lb", ["alpha", "beta"], "10.77.0.112", first="director front { ldirectord = %s }" % www)])
    c.machine("beta").run("mount", "-t", "tmpfs", "conf", directory)
    c.start(wait=False)

    def says(*words):
        return c["beta"].haven(*words, check=False).stdout

    wait_for(lambda: "2. beta: not ready" in says("explain", "lb"), 30, lambda: says("explain", "lb"))
    wait_for(lambda: "director front cannot start on this node: %s" % www in says("events", "lb"), 30, lambda: says("events", "lb"))
    c.machine("beta").run("sh", "-c", "echo virtual=10.77.0.112:80 >" + www)
    wait_for(lambda: "beta: not ready" not in says("explain", "lb"), 30, lambda: says("explain", "lb"))


def test_a_restart_that_would_lose_a_directors_table_is_refused(cluster, lab):
    www = os.path.join(lab.directory, "www.cf")
    good = "virtual=10.77.0.112:80\n\treal=10.77.0.201:80 masq\n"
    write(www, good)
    c = cluster(groups=[group_text("lb", ["alpha"], "10.77.0.112", first="director front { backend = nft  ldirectord = %s }" % www)], nodes=1, arbiter="none")
    c.start()
    node = c["alpha"]
    write(www, good + "\tquiescent=perhaps\n")
    refused = node.haven("restart", check=False)
    assert refused.returncode == 1, refused
    assert "director front of group lb runs on this node and could not continue after a restart: %s:3: " % www in refused.stderr, refused
    assert "tcp 10.77.0.112:80" in node.haven("lvs").stdout
    write(www, good)
    node.haven("restart")
    wait_for(lambda: "tcp 10.77.0.112:80" in node.haven("lvs").stdout, 30, lambda: "it goes on: " + node.haven("lvs").stdout)


def test_a_core_that_dies_while_a_file_of_ldirectord_is_wrong_takes_nothing_out(cluster, lab):
    www = os.path.join(lab.directory, "www.cf")
    good = "autoreload=yes\nvirtual=10.77.0.112:80\n\treal=10.77.0.201:80 masq\n"
    write(www, good)
    c = cluster(groups=[group_text("lb", ["alpha"], "10.77.0.112", first="director front { backend = nft  ldirectord = %s }" % www)], nodes=1, arbiter="none")
    c.start()
    node = c["alpha"]

    def wait_served(by):
        wait_for(lambda: by in node.haven("lvs").stdout, 30, lambda: node.haven("lvs").stdout + node.haven("events").stdout)

    wait_served("10.77.0.201:80")
    write(www, good + "\tquiescent=perhaps\n")
    core = node.pid("core")
    node.kill("core")
    wait_for(lambda: node.pid("core") not in (None, core), 30, "another core")
    c.wait_group("lb", "alpha")
    wait_served("10.77.0.201:80")
    wait_for(lambda: "'perhaps'; the previous configuration stays in effect" in node.haven("events").stdout, 30, lambda: node.haven("events").stdout)
    assert "10.77.0.112 . tcp . 80" in node.machine.run("nft", "list", "ruleset").stdout
    write(www, good.replace("201", "202"))
    wait_served("10.77.0.202:80")


def test_the_core_waits_for_no_disk_that_has_files_of_ldirectord(cluster, lab):
    disk, www = os.path.join(lab.directory, "disk"), os.path.join(lab.directory, "disk", "www.cf")
    closed = os.path.join(disk, "closed")
    os.makedirs(closed)
    text = "autoreload=yes\nmaintenancedir=%s\nvirtual=10.77.0.112:80\n\treal=10.77.0.201:80 masq\n\treal=10.77.0.202:80 masq\n" % closed
    write(www, text)
    c = cluster(groups=[group_text("web", ["alpha", "beta"], lab.floating()),
                        group_text("lb", ["alpha"], "10.77.0.112", first="director front { backend = nft  ldirectord = %s }" % www)])
    c.start()
    node = c["alpha"]

    def says(word, what="events"):
        wait_for(lambda: word in node.haven(what).stdout, 30, lambda: "%s: %s" % (word, node.haven(what).stdout))

    says("10.77.0.202:80", "lvs")
    write(os.path.join(closed, "10.77.0.202"), "")
    says("10.77.0.202:80 is in maintenance")
    for other in (text.replace("201", "204"), text):  # and stays so, whatever else changes
        write(www, other)
        says("10.77.0.204:80" if other != text else "10.77.0.201:80", "lvs")
    assert node.haven("events").stdout.count("10.77.0.202:80 is in maintenance") == 1
    core = node.pid("core")
    hang = Hang(node.machine, disk)
    wait_for(lambda: hang.waiting(core) == 2, 30, "both threads that look at files wait")
    node.haven("standby", "alpha", "--force")
    c.wait_group("web", "beta")
    node.haven("online", "alpha")
    c.wait_group("lb", "alpha")
    says("10.77.0.201:80", "lvs")
    assert node.pid("core") == core

    # gone, it is as a file that is wrong; the table stays
    hang.let_go()
    says("%s: Transport endpoint is not connected; the previous configuration stays in effect" % www)
    says("10.77.0.201:80", "lvs")
    assert "no longer in maintenance" not in node.haven("events").stdout
    hang.mend()
    write(www, text.replace("201", "203"))
    says("10.77.0.203:80", "lvs")
    assert node.pid("core") == core


def test_a_configuration_that_returns_waits_for_no_disk(cluster, lab):
    disk, www = os.path.join(lab.directory, "disk"), os.path.join(lab.directory, "disk", "www.cf")
    os.mkdir(disk)
    write(www, "virtual=10.77.0.112:80\n\treal=10.77.0.201:80 masq\n")
    front = "director front { backend = nft  ldirectord = %s }" % www
    c = cluster(groups=[group_text("lb", ["alpha"], "10.77.0.112", first=front)], nodes=1, arbiter="none")
    c.start()
    node = c["alpha"]
    core = node.pid("core")
    c.reconfigure(c.text.replace("backend = nft", "backend = nft  sweep = yes"))  # another director, that is
    node.haven("reload", "--confirm", "10s")
    hang = Hang(node.machine, disk)
    wait_for(lambda: "reverted to the previous configuration" in node.haven("events").stdout, 60, lambda: node.haven("events").stdout)
    c.wait_group("lb", "alpha")
    wait_for(lambda: "10.77.0.201:80" in node.haven("lvs").stdout, 30, lambda: node.haven("lvs").stdout + node.haven("events").stdout)
    assert hang.waiting(core) and node.pid("core") == core
    hang.mend()


def test_a_wrong_file_of_ldirectord_stops_its_director_alone_until_it_is_mended(cluster, lab):
    www = os.path.join(lab.directory, "www.cf")
    good = "autoreload=yes\nvirtual=10.77.0.112:80\n\treal=10.77.0.201:80 masq\n"
    write(www, good + "\tquiescent=perhaps\n")
    c = cluster(groups=[group_text("web", ["alpha", "beta"], lab.floating()),
                        "group odd { nodes = {alpha}  director side { ldirectord = %s/x.cf } }\n" % __file__,
                        group_text("lb", ["alpha"], "10.77.0.112", first="director front { ldirectord = %s }" % www,
                                   body='restart = "0 in 5m"')])
    c.start(wait=False)
    c.wait_group("web", "alpha")
    node = c["alpha"]
    c.wait_status(lambda s: "waiting for files on alpha" in next(g for g in s["groups"] if g["name"] == "lb")["text"],
                  "nobody can serve it", names=["alpha"])
    assert "%s:4: quiescent must be 'yes' or 'no'" % www in node.haven("events").stdout, node.haven("events").stdout
    assert node.haven("lvs", "--json").stdout.count(www) == 1
    checked = subprocess.run([haven_program(), "check", c.config_path("alpha")], capture_output=True, text=True, check=False)
    assert checked.returncode == 1 and "%s:4: quiescent must be" % www in checked.stderr, checked
    # mended, it is read by itself
    write(www, good)
    wait_for(lambda: "tcp 10.77.0.112:80" in node.haven("lvs").stdout, 30, lambda: "it is read: " + node.haven("lvs").stdout)
    # a power cut leaves zeros in the place of what was saved last: the table stays, and the good file is read when it is back
    write(www, bytes(len(good)))
    wait_for(lambda: "www.cf:1: the file contains a NUL byte" in node.haven("events").stdout, 30, lambda: "it is said: " + node.haven("events").stdout)
    assert "tcp 10.77.0.112:80" in node.haven("lvs").stdout
    good = good.replace("10.77.0.201:80", "10.77.0.202:80")
    write(www, good)
    wait_for(lambda: "10.77.0.202:80" in node.haven("lvs").stdout, 30, lambda: "it is read: " + node.haven("lvs").stdout)
    # spoilt again, what was read stays
    write(www, good + "\tquiescent=perhaps\n")
    wait_for(lambda: "www.cf:4: quiescent must be" in node.haven("events").stdout.rpartition("applied the changes")[2], 30,
             lambda: "it is said: " + node.haven("events").stdout)
    assert "tcp 10.77.0.112:80" in node.haven("lvs").stdout
    # who asks by ldirectord's command is told whose it is
    asked = ask_standin(node, www, "status")
    assert asked.returncode == 2 and "at line 4" in asked.stderr, asked
    write(www, "virtual=10.77.0.112:80\n\treal=10.77.0.201:80 masq\n")
    asked = ask_standin(node, www, "status")
    assert asked.returncode == 3 and "director front of group lb is standby here" in asked.stdout, asked
    # a large one, too, and a reload reads it at once
    large = "autoreload=yes\n" + "#" * (1 << 20) + "\nvirtual=10.77.0.112:80\n\treal=10.77.0.%d:80 masq\n"
    for server in (203, 204):
        write(www, large % server)
        if server == 204:
            node.haven("reload")
        wait_for(lambda s=server: "10.77.0.%d:80" % s in node.haven("lvs").stdout, 30, lambda: "it is read: " + node.haven("lvs").stdout)
    # who asks while there is no core waits for the next one; beta has no address that it would have to let go of
    node = c["beta"]
    core, supervisor = node.pid("core"), node.freeze("supervisor")
    node.machine.kill([core])
    asked = node.machine.start("standin", "env", "HAVEN_SOCKET=" + node.socket, standin_program(), www, "status")
    with pytest.raises(subprocess.TimeoutExpired):
        asked.wrapper.wait(1)
    node.thaw(supervisor)
    assert asked.wrapper.wait(60) == 3 and "director front of group lb is standby here" in asked.output(), asked.output()


@pytest.mark.parametrize("answer,reason", [(b"", ""), (b'{"ok": false, "error": "too many ask"}\n', ": too many ask")])
def test_nothing_is_done_while_havend_does_not_say_whether_it_balances(tmp_path, answer, reason):
    """A second director would fight with its own for the table."""
    www, havend = tmp_path / "www.cf", types.SimpleNamespace(socket=str(tmp_path / "haven.sock"))
    www.write_text("virtual=10.77.0.112:80\n\treal=10.77.0.201:80 masq\n", encoding="ascii")
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(havend.socket)
        listener.listen()

        def refuse():
            with listener.accept()[0] as client:
                client.recv(1000)
                client.sendall(answer)
        threading.Thread(target=refuse, daemon=True).start()
        asked = ask_standin(havend, str(www), "status")
    assert asked.returncode == 1 and asked.stderr.endswith("cannot determine whether havend uses %s%s\n" % (www, reason)), asked


def test_a_kernel_that_forwards_nothing_is_told(cluster, lab):
    """The table stands, the checks are up, and no client gets an answer."""
    c = cluster(groups=[group_text("lb", ["alpha"], "10.77.0.112", first=DIRECTOR.replace("{", "{\nbackend = nft", 1))], nodes=1, arbiter="none")
    c.machine("alpha").run("sysctl", "-qw", "net.ipv4.ip_forward=0")
    c.start()
    words = "net.ipv4.ip_forward is 0, so clients cannot reach 10.77.0.201"
    wait_for(lambda: words in c["alpha"].haven("lvs").stdout, 30, "haven lvs says so")
    assert words in c["alpha"].haven("status").stdout
    assert [e for e in c["alpha"].events() if words in e["text"]]
    c.machine("alpha").run("sysctl", "-qw", "net.ipv4.ip_forward=1")
    wait_for(lambda: words not in c["alpha"].haven("lvs").stdout, 60, "it is mended")

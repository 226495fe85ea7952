"""The lab measures what it says it measures: known faults with known lengths."""
import os
import re
import signal
import subprocess
import sys
import time

import pytest

from lab import Asker, Guard, Lab, Prober, Watcher, clock, now, start_echo, sweep, wait_for
from lab.daemons import DaemonFailed
from lab.haven import group_text
from lab.seed import choose_seed
from lab.tools import ROOT, run, tool

ADDRESS = "10.77.0.111"


@pytest.fixture
def pair(lab):
    """Two nodes and a client; alpha has the address; both serve."""
    a, b, client = lab.add_node("alpha"), lab.add_node("beta"), lab.add_client()
    watcher = Watcher(lab)
    for node in (a, b):
        start_echo(node)
    take(a)
    return a, b, client, watcher


def take(node):
    node.run("ip", "addr", "add", ADDRESS + "/24", "dev", "front")
    node.start("arping", "arping", "-q", "-c", "1", "-U", "-I", "front", "-s", ADDRESS, ADDRESS)


def release(node):
    node.run("ip", "addr", "del", ADDRESS + "/24", "dev", "front")


def ping(sender, address):
    """Whether one of some that are sent within a second is answered."""
    return sender.run("ping", "-n", "-q", "-c", "1", "-i", "0.2", "-w", "1", address, check=False).returncode == 0


def wait_ping(sender, address):
    """A busy computer may hold one up for longer than it waits."""
    wait_for(lambda: ping(sender, address), 30, "%s reaches %s" % (sender.name, address))


@pytest.mark.timing
def test_the_client_sees_an_outage_as_long_as_it_was(pair):
    a, b, client, watcher = pair
    prober = Prober(client, ADDRESS)
    prober.wait_answer("alpha")
    start = now()
    release(a)
    time.sleep(0.4)
    take(b)
    length = now() - start
    prober.wait_answer("beta")
    time.sleep(0.2)
    end = now()
    more = 0.15 + client.lab.late.between(start, end)  # until the switch has learned of it
    assert 0.39 < watcher.none_held(ADDRESS, start, end) <= length
    assert 0.39 < prober.longest(start, end) < length + more
    assert abs(prober.lost_time(start, end) - prober.longest(start, end)) < more
    assert watcher.both_held(ADDRESS, start, end) == 0


def test_a_refreshed_address_is_one_tenure(pair):
    a, _, _, watcher = pair
    for _ in range(3):
        a.run("ip", "addr", "replace", ADDRESS + "/24", "dev", "front", "valid_lft", "30", "preferred_lft", "30")
    wait_for(lambda: watcher.holders(ADDRESS) == ["alpha"], 2, "alpha holds it")
    assert len(watcher.tenures(a, ADDRESS)) == 1


def test_an_address_that_the_kernel_drops_by_itself_ends_its_tenure(pair):
    a, _, _, watcher = pair
    a.run("ip", "addr", "replace", ADDRESS + "/24", "dev", "front", "valid_lft", "1", "preferred_lft", "1")
    watcher.wait_holder(ADDRESS, None, 5)


def test_the_guard_fails_on_a_second_holder_and_takes_an_allowance(pair):
    a, b, _, watcher = pair
    guard = Guard(watcher)
    guard.add(ADDRESS)
    guard.check()
    take(b)
    time.sleep(1)  # longer than a busy computer is forgiven
    release(a)
    with pytest.raises(AssertionError, match="two holders"):
        guard.check()
    guard.allow(60, "this test made it so")
    guard.check()


def test_the_guard_accepts_a_second_holder_only_while_it_is_silent(pair):
    a, b, _, watcher = pair
    guard = Guard(watcher)
    guard.add(ADDRESS)
    guard.accept_blocked()
    wait_for(lambda: not a.pids("arping"), 10, "alpha has announced the address")
    a.run("sysctl", "-w", "net.ipv4.conf.all.arp_ignore=8")
    b.run("ip", "addr", "add", ADDRESS + "/24", "dev", "front")
    guard.askers[ADDRESS].wait_answer("beta", ("arp",), after=now() + 1)  # longer than a busy computer is forgiven
    guard.check()
    a.run("sysctl", "-w", "net.ipv4.conf.all.arp_ignore=0")
    for name in "alpha", "beta":
        guard.askers[ADDRESS].wait_answer(name, ("arp",), after=now())
    with pytest.raises(AssertionError, match="two holders"):
        guard.check()


def test_a_move_that_fails_is_not_repeated(lab, cluster):
    service = """process app { command = "/bin/sh -c 'hostname | grep -q alpha && exec sleep 1000'"  ready-after = 3s }"""
    c = cluster(groups=[group_text("web", ["alpha", "beta"], lab.floating(), "on-failure = move", first=service)], service=None)
    c.start()
    with pytest.raises(AssertionError, match="the move of web to beta failed"):
        c.move_when_fit("web", "beta")


def test_the_guard_fails_if_a_node_that_must_be_blocked_answers(pair):
    a, b, client, watcher = pair
    guard, asker = Guard(watcher), Asker(client, ADDRESS, "fd77::111", interval=0.01)
    guard.add(ADDRESS)
    take(b)
    asker.wait_answer("alpha", ("arp",), after=now() + 1)  # longer than a busy computer is forgiven
    release(a)
    guard.expect_blocked(ADDRESS, "alpha", asker, guard.start, float("inf"))
    with pytest.raises(AssertionError, match="two holders"):
        guard.check()


@pytest.mark.parametrize("fs", ["ext4", "xfs"])
def test_a_power_cut_loses_unsynced_data_and_changes_the_boot_id(lab, fs):
    def boot_id(machine):
        return machine.run("cat", "/proc/sys/kernel/random/boot_id").stdout

    machines = [lab.add_node(name) for name in ("alpha", "beta")]
    boot_ids = {boot_id(machines[0])}
    for machine in machines:
        machine.add_disk("/mnt", fs)
    for boot in range(2):
        for machine in machines:
            machine.run("sh", "-ec", f"cd /mnt; echo {boot} >>synced; sync synced .; echo lost >unsynced")
        lab.power_cut(*machines)
        for machine in machines:
            lab.power_on(machine)
            boot_ids.add(boot_id(machine))
            assert machine.run("cat", "/mnt/synced").stdout.split() == [str(n) for n in range(boot + 1)]
            assert "lost" not in machine.run("cat", "/mnt/unsynced", check=False).stdout
    assert len(boot_ids) == 5


@pytest.mark.parametrize("order", [("alpha", "beta"), ("beta", "alpha")])
def test_the_state_of_havend_survives_a_power_cut_of_all_nodes(cluster, order):
    c = cluster(nodes=2)
    for machine in c.machines():
        machine.add_disk("/mnt", mib=32)
    c.start()
    c.power_cut_all()
    for name in order:
        c.power_on(name)
        wait_for(c[name].status, 30, name + " answers")
    c.wait_well()


def test_a_power_cut_ends_the_tenure_and_every_process(pair):
    a, b, client, watcher = pair
    prober = Prober(client, ADDRESS)
    prober.wait_answer("alpha")
    at = pair[0].lab.power_cut(a)
    assert not a.powered
    time.sleep(0.2)
    take(b)
    length = now() - at
    prober.wait_answer("beta")
    end = now()
    assert watcher.both_held(ADDRESS, at - 0.1, end) == 0
    assert 0.2 < watcher.none_held(ADDRESS, at, end) <= length
    a.lab.power_on(a)
    time.sleep(0.1)
    assert watcher.holders(ADDRESS) == ["beta"], "a machine boots without its old floating addresses"
    wait_ping(client, a.address["front"])


def test_a_node_behind_a_pulled_cable_holds_nothing_for_the_world(pair):
    a, _, client, watcher = pair
    at = a.lab.cut(a, "front")
    assert run("ip", "-n", a.netns, "-o", "link", "show", "front").find("NO-CARRIER") > 0
    assert watcher.holders(ADDRESS) == []
    wait_ping(a, "10.77.1.2")  # the other cable is plugged
    a.lab.plug(a, "front")
    length = now() - at
    assert watcher.holders(ADDRESS) == ["alpha"]
    assert 0 < watcher.none_held(ADDRESS, at, now()) <= length


def test_a_silent_port_keeps_its_carrier(pair):
    a, _, client, _ = pair
    a.lab.silence(a, "front")
    assert run("ip", "-n", a.netns, "-o", "link", "show", "front").find("NO-CARRIER") < 0
    assert not ping(client, a.address["front"])
    a.lab.heal()
    wait_ping(client, a.address["front"])


def test_nodes_cut_from_each_other_are_heard_by_the_client(pair):
    a, b, client, _ = pair
    a.lab.cut_pair(a, b)
    assert not ping(a, b.address["front"])
    assert not ping(a, b.address["back"])
    for node in (a, b):
        wait_ping(client, node.address["front"])
    wait_ping(a, a.lab.gateway())
    a.lab.heal()
    wait_ping(a, b.address["front"])


def test_a_one_way_cut_stops_one_way_only(pair):
    a, b, _, _ = pair
    wait_ping(a, b.address["front"])
    heard = b.start("tcpdump", "tcpdump", "-n", "-l", "-i", "front", "icmp", pipe=True)
    wait_for(lambda: "listening on" in heard.output(), 5, "tcpdump listens")
    a.lab.cut_way(b, a)
    assert not ping(a, b.address["front"])
    assert "echo request" in heard.stdout.readline(), "beta hears alpha"
    heard.stop()


def test_the_gateway_alone_can_go(pair):
    a, b, _, _ = pair
    a.lab.cut_gateway(machine=a)
    assert not ping(a, a.lab.gateway())
    wait_ping(b, a.lab.gateway())
    a.lab.cut_gateway()
    assert not ping(b, a.lab.gateway())
    wait_ping(a, b.address["front"])


def test_a_lossy_network_loses_about_what_it_was_told(pair):
    a, b, client, _ = pair
    prober = Prober(client, ADDRESS)
    prober.wait_answer("alpha")
    start = a.lab.lossy(20)
    time.sleep(1)
    end = now()
    a.lab.lossy(0)
    prober.stop()
    lost = prober.lost_time(start, end) / (end - start)
    assert 0.1 < lost < 0.6, "a question and its answer: 36 %"


def test_what_a_busy_computer_holds_up_is_known(pair):
    a, b, _, _ = pair
    start = now()
    for i in range(os.cpu_count() + 1):
        b.start("loop%d" % i, "timeout", "30", "sh", "-c", "while :; do :; done")
    wait_for(lambda: a.lab.late.between(start, now()) > 0.2, 5, "somebody waits for a CPU")


def test_a_wait_ends_however_busy_the_computer_is(monkeypatch):
    monkeypatch.setattr(clock, "held_up", now)  # all the time
    with pytest.raises(TimeoutError, match="not within 0.1 s: a miracle"):
        wait_for(lambda: False, 0.1, "a miracle", exactly=True)


SLOW_WAITS = """from lab import clock, now, wait_for
def wait(monkeypatch, delay):
    monkeypatch.setattr(clock, "held_up", delay)
    monkeypatch.setattr(clock, "own_delay", lambda: 0)
    for limit in 0.01, 600, 0.02:
        wait_for(iter([0, 0, 0, 0, 1]).__next__, limit, "the fifth probe")
def test_idle(monkeypatch):
    wait(monkeypatch, lambda: 0)
def test_busy(monkeypatch):
    wait(monkeypatch, lambda: 2 * now())
"""


def test_exceeded_limits_fail_a_test_unless_the_computer_was_busy(tmp_path):
    (tmp_path / "test_slow.py").write_text(SLOW_WAITS)
    output = run("env", "-i", "PYTHONPATH=" + os.path.dirname(__file__), sys.executable, "-m", "pytest", "-v", "--tb=native",
                 "-p", "lab.fixtures", str(tmp_path), check=False)
    assert "test_idle FAILED" in output and "test_busy PASSED" in output
    assert re.search(r"test_slow.py:6 took \S+ s, limit 0.01 s; test_slow.py:6 took \S+ s, limit 0.02 s", output)


def test_a_havend_that_cannot_start_fails_the_test_without_a_timeout(cluster):
    c = cluster()
    c.configure("beta", c.text + "no such section { }\n")
    with pytest.raises(DaemonFailed, match=r"(?s)havend on beta exited with status \d+:.*haven.conf:\d+"):
        c.start()


def test_a_daemon_that_the_test_ends_has_not_failed(lab):
    alpha = lab.add_node("alpha")
    killed, stopped = (alpha.serve(name, "sh", "-c", "trap 'exit 1' TERM; echo up; sleep 100 & wait") for name in ("killed", "stopped"))
    wait_for(lambda: stopped.output() == "up\n", 10, "the trap is set")
    killed.kill()
    assert stopped.stop() == 1
    with pytest.raises(TimeoutError):
        wait_for(lambda: False, 0, "nothing", exactly=True)


def test_a_mount_does_not_hide_the_source_tree(lab):
    if ROOT.startswith(("/usr/", "/etc/")) or ROOT.count("/") < 2:
        pytest.skip("no program can run if the parent of %s is hidden" % ROOT)
    alpha = lab.add_node("alpha", mounts=["tmpfs:" + os.path.dirname(ROOT)])
    assert alpha.run("findmnt", "-no", "FSTYPE", os.path.dirname(ROOT)).stdout.split()[-1] == "tmpfs"
    alpha.run("test", "-x", tool("echo"), "-a", "-r", __file__, "-a", "!", "-w", __file__)


def test_seeds_are_fixed_unless_random_ones_are_requested(monkeypatch):
    monkeypatch.setattr("lab.seed.USED", [])
    monkeypatch.delenv("HAVEN_SEED", raising=False)
    assert choose_seed() == choose_seed()
    monkeypatch.setenv("HAVEN_SEED", "77")
    assert choose_seed() == 77
    monkeypatch.setenv("HAVEN_SEED", "random")
    assert len({choose_seed() for _ in range(4)}) > 1


def test_a_killed_command_takes_nothing_but_itself(pair):
    a, _, _, _ = pair
    shell = a.start("shell", "sh", "-c", "sleep 100 & sleep 101")
    wait_for(lambda: len(a.pids("sleep")) == 2, 2, "both children run")
    a.kill([shell.pid])
    assert len(a.pids("sleep")) == 2, "children of the killed command live on"
    a.kill(a.pids("sleep"), signal.SIGKILL)
    assert a.pids("sleep") == []


def test_a_query_of_settings_is_not_a_database_server(lab):
    alpha = lab.add_node("alpha")
    program = alpha.directory + "/postgres"
    run("cp", "/bin/sh", program)
    server, query = (alpha.start(name, program, "-c", "sleep 100; :", option) for name, option in (("server", "-D"), ("query", "-C")))
    wait_for(lambda: len(alpha.pids("sleep")) == 2, 10, "both programs run")
    assert query.alive() and alpha.pids("postgres") == [server.pid]


def test_nothing_of_a_lab_is_left():
    with pytest.raises(KeyError), Lab() as lab:
        lab.add_node("alpha")
        assert lab.prefix in run("ip", "netns", "list")
        raise KeyError("the test fails")
    assert lab.prefix not in run("ip", "netns", "list")
    assert not os.path.exists(lab.directory)


@pytest.mark.skipif(not sweep.CGROUPS, reason="cgroup v2 is not writable")
def test_concurrent_runs_remove_the_leftovers_of_a_killed_run():
    def start():
        code = "import sys; from lab import sweep; print(sweep.prefix(1), flush=True); sys.stdin.read(); sweep.leftovers()"
        process = subprocess.Popen([sys.executable, "-c", code], cwd=ROOT + "/tests/lab", text=True, stdin=subprocess.PIPE,
                                   stdout=subprocess.PIPE)
        return process, process.stdout.readline().strip()

    killed, prefix = start()
    runs = [start()[0] for _ in range(5)]
    cgroup = os.path.join(sweep.CGROUPS, prefix + "alpha")
    for i in range(200):
        os.makedirs("%s/service%d" % (cgroup, i))
    killed.kill()
    killed.wait()
    for process in runs:
        process.stdin.close()
    assert [process.wait() for process in runs] == [0] * len(runs)
    assert not os.path.exists(cgroup)


def test_short_moves_are_seen_without_an_overlap(pair):
    a, b, _, watcher = pair
    start = now()
    for _ in range(5):
        release(a)
        take(b)
        release(b)
        take(a)
    wait_for(lambda: watcher.holders(ADDRESS) == ["alpha"], 2, "alpha holds it")
    assert watcher.both_held(ADDRESS, start, now()) == 0


def test_a_server_has_an_ordinary_day(servers):
    c = servers(var="16M", groups=["group web { nodes = {alpha, beta}  service nginx { } }\n"])
    c.start()
    alpha = c["alpha"]

    def writes():
        return alpha.sh("head -c 10000 /dev/zero >/var/new && rm /var/new", check=False).returncode == 0

    alpha.sh("echo x >/var/note")
    assert writes()
    alpha.fill_var()
    assert not writes()
    alpha.free_var()
    assert writes()
    alpha.break_var()
    assert not writes()

    alpha.sh("ip addr add 10.77.0.99/24 dev front")
    alpha.restart_network()
    held = alpha.sh("ip -o addr show dev front").stdout
    assert "10.77.0.99/" not in held and "10.77.0.1/" in held

    c.power_cut("alpha")
    c.wait_group("web", "beta")
    c.power_on("alpha")
    assert alpha.sh("cat /var/note").stdout == "x\n"
    assert writes()
    c.wait_node("alpha", "online")


def test_the_gateway_stays_reachable_when_a_port_is_added(lab):
    alpha, beta = lab.add_node("alpha"), lab.add_node("beta")
    for machine in alpha, beta:
        machine.run("ping", "-c1", "-W3", lab.gateway())
    lab.batch(lab.room, ["link add name low address 02:00:00:00:00:01 type veth peer name far", "link set low master front"])
    for machine in alpha, beta:
        machine.run("ping", "-c1", "-W3", lab.gateway())

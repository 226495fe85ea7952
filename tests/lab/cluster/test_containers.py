"""havend under the restrictions of containers: a finite RLIMIT_MEMLOCK, few capabilities, read-only cgroups and /proc/sys, and user
namespaces. See "Running in a container" in havend(8)."""
import os
import re
import signal
import subprocess

import pytest

from lab.clock import wait_for
from lab.containers import DOCKER, HAVEN, KIB, MIB, PODMAN, container, limits
from lab.haven import group_text, haven_program, havend_program, process_text
from lab.health import wait_problem
from lab.machine import is_gone
from lab.tools import ROOT, run
from lab.witness import Witness

CAP_DAC_OVERRIDE = 1

# Enters a new user namespace that maps 65536 IDs and owns a new network namespace, as unprivileged LXC does. The child process
# stays outside to write the maps.
USER_NAMESPACE = """
import ctypes, os, sys
entered, signal_entered = os.pipe()
parent = os.getpid()
if os.fork() == 0:
    os.close(signal_entered)
    os.read(entered, 1)
    for name in ("uid_map", "gid_map"):
        with open("/proc/%d/%s" % (parent, name), "w") as f:
            f.write("0 0 65536")
    os._exit(0)
assert ctypes.CDLL(None).unshare(0x10000000 | 0x40000000) == 0  # CLONE_NEWUSER | CLONE_NEWNET
os.close(signal_entered)
assert os.wait()[1] == 0
os.system("ip link set lo up; ip link add front type veth peer name peer; ip link set peer up; ip link set front up;"
          "ip address add 10.77.0.1/24 dev front")
os.execvp(sys.argv[1], sys.argv[1:])
"""


def user_namespace(*command):
    if subprocess.run(["unshare", "--user", "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("user namespaces are not available here")
    return [*limits(8 * MIB), *command]


def start_single(cluster, wrap, *resources, wait=True, extra=""):
    """Starts a cluster of one node, with a virtual IP after `resources`."""
    c = cluster(nodes=1, arbiter="none", service=None, extra=extra,
                groups=[group_text("web", ["alpha"], "10.77.0.111", first="\n".join(resources))])
    c["alpha"].wrap = wrap
    c.start(wait=wait)
    return c["alpha"]


def unavailable(node):
    return {entry["name"]: entry["text"] for entry in wait_for(node.status, 30, node.log)["unavailable"]}


def wait_log(node, *phrases):
    """Waits for one line that contains all phrases."""
    wait_for(lambda: any(all(p in line for p in phrases) for line in node.log().splitlines()), 30,
             lambda: "a line with %s in:\n%s" % (phrases, node.log()))


def process_status(pid, key):
    with open("/proc/%d/status" % pid, encoding="utf-8") as f:
        return next(line.split()[1] for line in f if line.startswith(key + ":"))


def locked_mappings(pid):
    """The names of the locked mappings; anonymous memory has the empty name."""
    names, name = set(), ""
    with open("/proc/%d/smaps" % pid, encoding="utf-8") as f:
        for words in map(str.split, f):
            if not words[0].endswith(":"):
                name = os.path.basename(words[5]) if len(words) > 5 else ""
            elif words[0] == "VmFlags:" and "lo" in words:
                names.add(name)
    return names


def assert_only_code_is_locked(node):
    """A locked heap or stack cannot grow beyond the limit."""
    for role in ("supervisor", "core"):
        locked = locked_mappings(node.pid(role))
        assert locked and not locked & {"", "[heap]", "[stack]"}, (role, locked)


def stubborn_process(lab, settings=""):
    """A process resource that ignores SIGTERM, as does its child."""
    os.chmod(lab.directory, 0o755)
    path = os.path.join(lab.directory, "stubborn")
    with open(path, "w", encoding="ascii") as f:
        f.write("#!/bin/sh\ntrap '' TERM\nsleep 1000 &\nexec sleep 1001\n")
    os.chmod(path, 0o755)
    return 'process stubborn { command = "%s"  stop-timeout = 200ms  %s }' % (path, settings)


def wait_stubborn(node):
    return wait_for(lambda: len(pids := node.machine.pids("sleep")) == 2 and pids, 30, "both processes of the resource")


def test_a_pair_fails_over_under_the_restrictions_of_docker(lab, cluster, prober):
    check = "check tcp { address = 127.0.0.1  port = 7777 }"
    c = cluster(service=None, timing={"dead": "1s"},
                groups=[group_text("web", ["alpha", "beta"], lab.floating(), check, first=process_text())])
    for node in c.nodes.values():
        node.wrap = container(HAVEN)
    c.start()
    c.wait_group("web", "alpha")
    client = prober(c.address)
    client.wait_answer("alpha")
    c.power_cut("alpha")
    client.wait_answer("beta")
    c.wait_status(lambda s: [k["state"] for k in s["groups"][0]["checks"]] == ["up"], "the health check passes on beta")

    beta = c["beta"]
    missing = unavailable(beta)
    remedies = {"memory-lock": "--cap-add IPC_LOCK", "realtime-priority": "--cap-add SYS_NICE", "oom-protection": "--cap-add SYS_RESOURCE",
                "pid-namespace": "--cap-add SYS_ADMIN", "cgroup": "Delegate=yes"}
    assert set(missing) == set(remedies)
    for name, text in missing.items():
        lines = [line for line in beta.log().splitlines() if text.split(",")[0] in line]
        assert len(lines) == 1 and "warning" in lines[0] and remedies[name] in lines[0] and remedies[name] in text, (name, lines)
    assert beta.log().count("--cap-add BPF") == 1 and beta.status()["gate"]["state"] == "impossible"
    assert "memory-lock, realtime-priority, oom-protection, cgroup, pid-namespace" in beta.haven("status").stdout
    assert_only_code_is_locked(beta)


def test_the_documented_minimum_of_capabilities_is_enough_for_a_failover(lab, cluster, prober):
    with open(os.path.join(ROOT, "docs", "packages.md"), encoding="utf-8") as f:
        minimum = {name.lower() for name in re.findall(r"--cap-add (\w+)", f.read())}
    checks = 'check tcp { address = 127.0.0.1  port = 7777 }\ncheck command { command = "/bin/true" }'
    c = cluster(service=None, timing={"dead": "1s"},
                groups=[group_text("web", ["alpha", "beta"], lab.floating(), checks, first=process_text())])
    for node in c.nodes.values():
        node.wrap = container(minimum)
    c.start()
    c.wait_group("web", "alpha")
    client = prober(c.address)
    c.power_cut("alpha")
    client.wait_answer("beta")
    c.wait_status(lambda s: [k["state"] for k in s["groups"][0]["checks"]] == ["up", "up"], "the health checks pass on beta")
    assert set(unavailable(c["beta"])) == {"memory-lock", "realtime-priority", "oom-protection", "pid-namespace", "cgroup"}
    assert c["beta"].stop() == 0


@pytest.mark.parametrize("memlock", [0, 64 * KIB, 3 * MIB, 8 * MIB, 64 * MIB])
def test_any_finite_limit_of_locked_memory_works(cluster, memlock):
    node = start_single(cluster, container(HAVEN, memlock), process_text())
    assert "RLIMIT_MEMLOCK is %d KiB" % (memlock // KIB) in unavailable(node)["memory-lock"]
    if memlock:
        assert_only_code_is_locked(node)


def test_cap_ipc_lock_lifts_a_finite_limit(cluster):
    node = start_single(cluster, container(HAVEN | {"ipc_lock", "sys_nice"}, 64 * KIB))
    assert not {"memory-lock", "realtime-priority"} & set(unavailable(node))
    for role in ("supervisor", "core"):
        assert "[stack]" in locked_mappings(node.pid(role))
        with open("/proc/%d/limits" % node.pid(role), encoding="ascii") as f:
            assert ["Max", "locked", "memory", "65536", "65536", "bytes"] in map(str.split, f), "the limit is restored after the probe"


def test_the_optional_capabilities_restore_the_protections(cluster):
    node = start_single(cluster, container(HAVEN | {"ipc_lock", "sys_nice", "sys_admin"}), process_text())
    assert set(unavailable(node)) <= {"cgroup", "oom-protection"}
    assert "cannot create a PID namespace" not in node.log()


def test_cap_bpf_and_cap_perfmon_are_enough_for_the_lease_filter(cluster):
    node = start_single(cluster, [])
    expected = node.status()["gate"]["state"]
    assert node.stop() == 0
    node.wrap = container(HAVEN | {"bpf", "perfmon"})
    node.start()
    gate = node.cluster.wait_group("web", "alpha")["gate"]
    assert gate["state"] == expected, gate


def test_capabilities_in_a_user_namespace_do_not_lift_the_limits(cluster):
    node = start_single(cluster, user_namespace("/usr/bin/python3", "-c", USER_NAMESPACE), process_text())
    missing = unavailable(node)
    for name in ("memory-lock", "realtime-priority", "oom-protection"):
        assert "has no effect" in missing[name] and "user namespace" in missing[name]
    assert "user-switch" not in missing
    assert "user namespace" in node.status()["gate"]["text"]
    assert_only_code_is_locked(node)


def test_a_user_namespace_on_the_network_of_the_host_is_diagnosed(cluster):
    node = start_single(cluster, user_namespace("unshare", "--map-root-user"), wait=False)
    assert node.daemon.wrapper.wait(60) != 0
    wait_log(node, "error", "CAP_NET_RAW has no effect", "its own network namespace")
    wait_log(node, "switching to an unprivileged user", "/etc/subuid")


def test_the_default_capabilities_of_podman_are_not_enough(cluster):
    node = start_single(cluster, container(PODMAN), wait=False)
    assert node.daemon.wrapper.wait(60) != 0
    wait_log(node, "error", "ARP", "CAP_NET_RAW is missing", "--cap-add NET_RAW")
    wait_log(node, "virtual IPs", "CAP_NET_ADMIN is missing", "--cap-add NET_ADMIN")


def test_without_cap_net_admin_the_virtual_ip_names_it(cluster):
    node = start_single(cluster, container(DOCKER), wait=False)
    assert "--cap-add NET_ADMIN" in unavailable(node)["network-admin"]
    wait_log(node, "cannot add 10.77.0.111", "--cap-add NET_ADMIN")


def test_without_cap_net_bind_service_the_link_names_it(cluster):
    c = cluster(arbiter="none", service=None)
    c["alpha"].wrap = container(HAVEN - {"net_bind_service"})
    c.start(wait=False)
    wait_log(c["alpha"], "error", "port 694", "--cap-add NET_BIND_SERVICE")
    assert wait_for(c["alpha"].status, 30, c["alpha"].log)


def test_a_virtual_ip_needs_only_the_network_capabilities(cluster):
    node = start_single(cluster, container({"net_admin", "net_raw", "net_bind_service"}))
    missing = unavailable(node)
    assert "CAP_SETUID and CAP_SETGID" in missing["user-switch"]
    assert "CAP_KILL" in missing["signals"] and "CAP_SETPCAP" in missing["bounding-set"]
    assert "another user" in wait_problem(node.cluster, "connections-not-tracked")["cause"]
    core = node.pid("core")
    node.haven("restart")
    assert node.pid("core") != core and set(unavailable(node)) == set(missing)
    assert node.stop() == 0


@pytest.mark.parametrize("capability", ["setuid", "setgid"])
def test_a_process_with_a_user_names_the_missing_capability(lab, cluster, capability):
    node = start_single(cluster, container(HAVEN - {capability}), stubborn_process(lab, "user = nobody"), wait=False)
    assert "CAP_%s is missing" % capability.upper() in unavailable(node)["user-switch"]
    wait_log(node, "cannot become user nobody", "--cap-add " + capability.upper())


def test_a_process_that_ignores_sigterm_is_killed_without_cgroup_and_namespace(lab, cluster):
    node = start_single(cluster, container(HAVEN), stubborn_process(lab, "user = nobody"))
    pids = wait_stubborn(node)
    node.haven("stop", "web")
    wait_for(lambda: all(map(is_gone, pids)), 30, "the end of the processes")


def test_a_process_ends_with_its_guard_without_cgroup_and_namespace(cluster):
    node = start_single(cluster, container(HAVEN), process_text())
    echo = wait_for(lambda: node.machine.pids("lab-echo"), 30, "the process")[0]
    node.machine.kill(node.machine.pids("haven-guard"), signal.SIGKILL)
    wait_for(lambda: is_gone(echo), 30, "the end of the process")


def test_as_process_1_the_supervisor_ends_the_processes_of_a_frozen_core(cluster):
    c = cluster(arbiter="none", service="process", timing={"dead": "1s"})
    alpha = c["alpha"]
    alpha.wrap = ["unshare", "--pid", "--fork", "--mount-proc", *container(HAVEN)]
    c.start()
    c.wait_group("web", "alpha")
    echo = wait_for(lambda: alpha.machine.pids("lab-echo"), 30, "the process")[0]
    alpha.machine.kill(alpha.machine.pids("haven-core"), signal.SIGSTOP)
    os.kill(alpha.machine.pids("haven-guard")[0], signal.SIGSTOP)  # the next core cannot stop the process in an orderly way
    wait_log(alpha, "released by the supervisor")
    wait_for(lambda: is_gone(echo), 30, "the end of the process")
    assert "had to be killed" not in alpha.log()


def test_without_cap_kill_a_running_process_is_not_reported_as_stopped(lab, cluster):
    node = start_single(cluster, container(HAVEN - {"kill"}), stubborn_process(lab, "user = nobody"))
    wait_stubborn(node)
    node.haven("stop", "web", check=False)
    wait_log(node, "cannot kill the process", "--cap-add KILL")
    assert node.status()["groups"][0]["state"] != "stopped"


def start_mirror(lab, cluster, capabilities, wait):
    """Starts a pair that mirrors a directory, which is private to each machine. Returns the cluster and the directory."""
    site = os.path.join(lab.directory, "site")
    os.mkdir(site)
    group = "group web {\n nodes = {alpha, beta}\n mirror %s/www { }\n}\n" % site
    c = cluster(arbiter="none", service=None, groups=[group])
    for node in c.nodes.values():
        node.machine.run("sh", "-ec", 'mount -t tmpfs none "$0"; mkdir "$0/www"; touch "$0/www/first"', site)
        node.wrap = container(capabilities)
    c.start(wait=wait)
    return c, site + "/www"


def test_a_mirror_names_cap_sys_admin(lab, cluster):
    c, _ = start_mirror(lab, cluster, HAVEN, wait=False)
    wait_log(c["alpha"], "error", "trusted extended attribute", "--cap-add SYS_ADMIN")


def test_a_mirror_without_cap_dac_read_search_scans_for_changes(lab, cluster):
    c, directory = start_mirror(lab, cluster, HAVEN | {"sys_admin"}, wait=True)
    owner = c[c.owner()]
    replica = next(node for node in c.nodes.values() if node is not owner)
    wait_log(owner, "change notification is unavailable", "--cap-add DAC_READ_SEARCH")
    for path in (directory + "/first", directory + "/second"):
        owner.machine.run("touch", path)
        wait_for(lambda p=path: replica.machine.run("test", "-e", p, check=False).returncode == 0, 30, path + " on the replica", 0.2)


def test_the_file_reader_of_the_dashboard_drops_its_capabilities(lab, cluster):
    pem = os.path.join(lab.directory, "web.pem")
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=web",
        "-keyout", pem, "-out", pem)
    node = start_single(cluster, container(HAVEN), extra="web { address = 127.0.0.1  certificate = %s }\n" % pem)
    reader = wait_for(lambda: [pid for pid in node.machine.pids("haven-web") if node.comm(pid) == "haven-web-files"], 30, node.log)[0]
    assert int(process_status(reader, "CapPrm"), 16) == 1 << CAP_DAC_OVERRIDE


@pytest.mark.parametrize("capability", ["chown", "setuid"])
def test_the_witness_names_the_missing_capability(lab, capability):
    witness, key = Witness(lab), os.path.join(lab.directory, "key")
    run(haven_program(), "keygen", key)
    witness.serve("lab", key)
    done = witness.machine.run(*container(DOCKER - {capability}), havend_program(), "--witness", "-c", witness.config, "-f",
                               "--run-dir", witness.run_dir, "--state-dir", witness.state_dir, check=False, timeout=60)
    assert done.returncode != 0 and "--cap-add " + capability.upper() in done.stderr, done.stderr

"""Readiness matrix: the commands of systemd units, LUKS keys, what cannot be verified, and the test run of 'haven restart'."""
import os
import shutil

import pytest

import shared_disks
from lab import dashboard, sleep, wait_for
from lab.configs import group
from lab.dashboard import PAGE
from lab.files import DAEMON, INIT_SCRIPT, install
from lab.haven import CALM, group_text
from lab.health import wait_healthy, wait_problem
from lab.switch import Switch
from lab.tools import built, run

attach = shared_disks.attach
browser = dashboard.browser
web = dashboard.web

needs_cryptsetup = pytest.mark.skipif(not shutil.which("cryptsetup"), reason="cryptsetup-bin is not installed")


def test_the_program_and_the_user_of_a_unit_are_checked(servers):
    faulty = {"absolute": "ExecStart=/usr/local/bin/absolute",
              "relative": "ExecStart=relative",
              "prepared": "ExecStartPre=/bin/true\nExecStart=/usr/local/bin/prepared",
              "user": "User=app\nExecStart=/usr/bin/sleep infinity"}
    # These units can start, although their program, interpreter or user is not found in the usual place.
    sound = {"created": "ExecStartPre=/usr/bin/install -D /usr/bin/sleep /run/created/sleep\nExecStart=/run/created/sleep infinity",
             "optional": "Type=oneshot\nRemainAfterExit=yes\nExecStart=-/usr/local/bin/absent",
             "numeric": "User=65534\nExecStart=/usr/bin/sleep infinity",
             "path": "Environment=PATH=/usr/local/own:/usr/bin\nExecStart=/usr/local/bin/path"}
    unused = {"dynamic": "DynamicUser=yes\nUser=transient\nExecStart=/usr/bin/sleep infinity",
              "rooted": "RootDirectory=/var/jail\nUser=inmate\nExecStart=/usr/bin/absent",
              "bound": "BindReadOnlyPaths=/usr/bin:/usr/local/bound\nExecStart=/usr/local/bound/sleep infinity"}
    units = {**sound, **faulty, **unused}
    groups = [group(name, "service %s { }" % name) for name in {**sound, **faulty}]
    groups.append(group("unused", 'process slow { command = "/bin/sleep infinity"  ready-after = 1h  start-timeout = 1h }',
                        *("service %s { }" % name for name in unused)))
    c = servers(timing=CALM, units={name: "[Service]\n%s\n" % text for name, text in units.items()}, groups=groups)
    for machine in c.machines():
        for name in ("absolute", "relative", "prepared"):
            install(machine, "/usr/local/bin/" + name, DAEMON)
        install(machine, "/usr/local/bin/path", "#!/usr/bin/env own-shell\nexec sleep infinity\n")
        machine.run("sh", "-ec", "mkdir /usr/local/own; ln -s /bin/sh /usr/local/own/own-shell; "
                                 "echo app:x:4711:4711::/:/bin/false >>/etc/passwd")
    c.start(wait=False)
    c.wait_group("user", "alpha")
    c.haven("stop", "unused")
    wait_healthy(c)

    c["beta"].sh("cp /etc/passwd /run/; sed -i /^app:/d /etc/passwd; cd /usr/local/bin; mv absolute relative prepared ../own/")
    for name in ("absolute", "relative", "prepared"):
        assert name in wait_problem(c, "program-unusable", object="service " + name, node="beta")["cause"]
    assert "user app" in wait_problem(c, "user-missing", object="service user", node="beta")["cause"]
    c.wait_status(lambda s: {g["name"] for g in s["groups"] if g["survives"] is False} == set(faulty), "only these groups would stop")

    c["beta"].sh("cp /run/passwd /etc/; cd /usr/local/own; mv absolute relative prepared ../bin/")
    wait_healthy(c)


def write(path, text):
    with open(path, "w", encoding="ascii") as f:
        f.write(text)


def encrypt(device, key):
    write(key, "right")
    run("cryptsetup", "-q", "luksFormat", "--pbkdf", "pbkdf2", "--pbkdf-force-iterations", "1000", "--key-file", key, device)


@needs_cryptsetup
def test_a_luks_key_is_tested_once_per_change(lab, attach):
    device, machine = attach("secret", size="32M", mkfs=False), lab.add_node("alpha")
    key, wrapper = os.path.join(lab.directory, "luks.key"), os.path.join(lab.directory, "cryptsetup")
    encrypt(device, key)
    shutil.copy(shutil.which("cryptsetup"), wrapper + ".real")
    install(machine, wrapper, '#!/bin/sh\necho >>/run/calls\nexec %s.real "$@"\n' % wrapper)
    machine.run("mount", "--bind", wrapper, "/sbin/cryptsetup")

    def check():
        """The output of the readiness check, and the number of key tests so far."""
        done = machine.run("env", "HAVEN_TEST_KEY=1", "OCF_RESKEY_device=" + device, "OCF_RESKEY_directory=/run/secret",
                           "OCF_RESKEY_record=/run/record", "OCF_RESKEY_key=" + key, built("haven-mount"), "ready", check=False)
        assert (done.returncode == 0) == (done.stdout == ""), done
        return done.stdout, len(machine.run("cat", "/run/calls").stdout)

    before = run("md5sum", device)
    assert check() == check() == ("", 1)
    write(key, "not right")
    output, calls = check()
    assert "filesystem-key-unusable" in output and "No key available" in output and calls == 2
    assert check() == (output, 2)
    assert run("md5sum", device) == before

    write(key + ".old", "right")
    run("cryptsetup", "-q", "luksAddKey", "--pbkdf", "pbkdf2", "--pbkdf-force-iterations", "1000", "--key-file", key + ".old", device, key)
    assert check() == ("", 3)


@needs_cryptsetup
@pytest.mark.simulated
def test_an_inconclusive_key_test_is_repeated_after_a_minute(lab, attach):
    device, machine, key = attach("secret", size="32M", mkfs=False), lab.add_node("alpha"), os.path.join(lab.directory, "luks.key")
    encrypt(device, key)
    install(machine, "/run/cryptsetup", "#!/bin/sh\necho >>/run/calls\nexit 3\n")
    machine.run("mount", "--bind", "/run/cryptsetup", "/sbin/cryptsetup")
    for pause, calls in (0, 1), (59, 1), (1, 2):
        sleep(pause)
        machine.run("env", "HAVEN_TEST_KEY=1", "OCF_RESKEY_device=" + device, "OCF_RESKEY_directory=/run/secret",
                    "OCF_RESKEY_record=/run/record", "OCF_RESKEY_key=" + key, built("haven-mount"), "ready", check=False)
        assert len(machine.run("cat", "/run/calls").stdout) == calls


@needs_cryptsetup
def test_a_wrong_luks_key_is_a_problem(lab, cluster, attach):
    """A check that always fails keeps the group from starting, because the host may lack dm-crypt."""
    device, key = attach("secret", size="32M", mkfs=False), os.path.join(lab.directory, "luks.key")
    encrypt(device, key)
    switch = Switch(lab)
    never = "check command { command = /bin/false }"
    c = switch.cluster = cluster(timing=CALM, service=None, extra=switch.text(), links={"alpha": never, "beta": never},
                                 groups=[group("files", "filesystem /run/secret { device = %s  key = /run/key }" % device)])
    for name, text in (("alpha", "right"), ("beta", "wrong")):
        c.machine(name).run("sh", "-ec", "umask 077; printf %s >/run/key" % text)
    c.start(wait=False)
    assert "/run/key" in wait_problem(c, "filesystem-key-unusable", object="filesystem /run/secret", node="beta")["cause"]
    c.machine("beta").run("sh", "-ec", "printf right >/run/key")
    c.wait_status(lambda s: not [p for p in s["problems"] + s["unconfirmed"] if p["group"] == "files" and "filesystem" in p["object"]],
                  "the key is accepted on both nodes")


def test_what_cannot_be_tested_is_shown_as_not_verified(lab, cluster, attach):
    switch, script, pair = Switch(lab), os.path.join(lab.directory, "init"), ["alpha", "beta"]
    many = ["%s%d" % ("long-name-" * 2, i) for i in range(8)]

    def script_text(name):
        return 'script %s { command = "%s" }' % (name, script)

    c = switch.cluster = cluster(timing=CALM, service=None, extra=switch.text().replace("delay =", "confirm = no\n    delay ="), groups=[
        group_text("plain", pair, "10.77.0.111"),
        group("files", script_text("login"), "filesystem /run/files { device = %s }" % attach("files")),
        group("many", *map(script_text, many))])
    install(c.machine("alpha"), script, INIT_SCRIPT)
    c.start(timeout=120)
    wait_healthy(c)
    for node in c.running():
        plain, files, crowded = (next(g for g in node.status()["groups"] if g["name"] == name) for name in ("plain", "files", "many"))
        assert plain["survives"] and plain["survives_unverified"] == "", "its failover needs no fencing"
        assert files["survives"] and files["survives_unverified"].split("; ") == [
            "the device of fence switch", "any devices and files of script login", "the device and mount point of filesystem /run/files"]
        *listed, last = crowded["survives_unverified"].split("; ")
        assert listed == ["any devices and files of script " + name for name in many[:6]] and last == "and more"
        text = node.haven("status").stdout
        assert "not verified: " + files["survives_unverified"] in text and text.count("not verified") == 2


def test_the_dashboard_shows_neither_a_doomed_failover_nor_an_outdated_answer(lab, web, browser):
    client, directory = lab.add_client(), "/run/<img src=x>"
    for name in ("alpha", "beta"):
        lab.add_node(name).run("mkdir", directory)
    c = web(client=client, timing=CALM, service=None,
            groups=[group("web", 'process app { command = "/bin/sleep infinity"  directory = "%s" }' % directory)])
    c.wait_group("web", "alpha")
    page = browser(client).open(PAGE % "10.77.0.2" + "#group/web")
    forecast, details = "document.querySelector('[data-key=alpha] .foresight')", "document.querySelector('#details').textContent"
    page.wait(forecast + "?.textContent == 'If it fails: web → beta' && %s.includes('to beta')" % details)

    c.machine("beta").run("rmdir", directory)
    c["beta"].haven("clear", "web")  # repeats the readiness checks
    page.wait(forecast + "?.textContent == 'If it fails: web stops' && %s.includes('not possible: beta could not')" % details)
    assert directory in page.ask("document.querySelector('#trouble').textContent") and page.ask("document.images.length") == 0

    page.call("Network.enable")
    page.call("Network.setBlockedURLs", urls=["*/foresee"])
    page.wait("!%s && !document.body.classList.contains('old')" % forecast)
    c.power_cut("beta")
    page.wait(details + ".includes('No response; showing the state as of')")


def test_a_restart_is_refused_while_the_state_is_read_only(cluster):
    c = cluster(timing=CALM)
    c.start()
    alpha = c["alpha"]
    core = alpha.pid("core")
    for path in (alpha.state_dir, alpha.state_dir + "/events.log"):
        alpha.machine.run("mount", "-o", "bind,ro", path, path)
        refused = alpha.haven("restart", check=False)
        assert refused.returncode != 0 and "cannot write to %s: Read-only" % path in refused.stderr, refused
        assert "nothing was changed" in refused.stderr and alpha.pid("core") == core
        alpha.machine.run("mount", "-o", "remount,bind,rw", path)
    alpha.haven("restart")
    wait_for(lambda: alpha.pid("core") != core, 30, "a new haven-core runs")
    wait_healthy(c)

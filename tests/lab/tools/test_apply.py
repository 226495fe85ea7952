"""`haven apply`, `haven rotate-key` and `haven report`: changes and queries that involve the files of all nodes."""
import glob
import json
import os
import random
import signal
import tarfile

import apply_site
from apply_site import CONFIG, ETC, KEY
from lab import now, tool, wait_for
from lab.seed import choose_seed

site = apply_site.site


def test_a_change_reaches_all_nodes_and_can_be_restored(site):
    c = site()
    before = c.app()
    assert before[2]
    assert "haven" not in c.machine("beta").run("ss", "-Hltnp").stdout
    said = c.apply("beta", c.marked(1), "--dry-run").stdout
    assert "start-wait 10s -> 10002ms" in said and "group web is not interrupted" in said and c.is_unchanged()

    c.configure("beta", c.marked(1))
    result = json.loads(c.run("beta", "apply", "--json").stdout)
    assert (result["changed"], result["version"], result["waiting"], result["notes"]) == (True, 2, [], [])
    assert c.all_have(1)
    assert json.loads(c.run("alpha", "apply", "--json").stdout)["changed"] is False

    listed = json.loads(c.run("alpha", "apply", "--list", "--json").stdout)
    assert [(v["version"], v["state"], v["node"]) for v in listed["versions"]] == [(1, "found", ""), (2, "applied", "beta")]
    assert [(n["version"], n["installed"]) for n in listed["nodes"]] == [(2, True)] * 2
    assert "there is no version 9" in c.run("alpha", "apply", "--restore", "9", check=False).stderr
    assert "applied version 3" in c.run("alpha", "apply", "--restore", "1").stdout and c.is_unchanged()
    assert c.app() == before
    assert sorted(os.listdir(c.machine("alpha").path(ETC))) == ["haven.conf", "key", "lost+found"]


def test_the_effects_are_predicted(site):
    c = site()
    owner = c.app()[0]
    other = "beta" if owner == "alpha" else "alpha"

    def effects(text):
        return [(e["group"], e["effect"]) for e in json.loads(c.apply("alpha", text, "--dry-run", "--json").stdout)["effects"]]
    assert effects(c.text.replace("7001", "7002")) == [("web", "restarts")]
    assert effects(c.text.replace("{alpha, beta}", "{%s}" % other)) == [("web", "moves")]
    assert effects(c.text + "group more { nodes = {alpha} %s }\n" % c.process(7003, "more")) == [("more", "added"), ("web", "stays")]
    assert "restarts process app" in c.apply("alpha", c.text.replace("7001", "7002")).stdout
    wait_for(lambda: ":7002" in c.machine(owner).run("ss", "-Hltn").stdout, 30, "the changed process")


def test_a_slow_restart_of_a_dependent_group_is_predicted_and_is_no_failure(site):
    c = site()
    text = c.text + """group slow { nodes = {alpha, beta}  with = web  after = web
        process late { command = "%s - 7003"  ready-after = 4s }
        check tcp { address = 127.0.0.1  port = 7002  interval = 200ms }
        %s }\n""" % (tool("echo"), c.process(7002, "checked"))
    c.apply("alpha", text)
    c.wait_status(lambda s: [g.get("verification") for g in s["groups"]] == ["passed"] * 2, "both groups are verified")
    assert "group slow can restart, because it starts after group web" in c.apply("alpha", text.replace("7001", "7004")).stdout


def test_what_one_node_refuses_changes_no_node(site):
    c = site()

    def refused(text, *words):
        done = c.apply("alpha", text, check=False)
        assert done.returncode == 1 and all(word in done.stderr for word in (*words, "nothing was changed")), done.stderr
        assert c.is_unchanged()
    refused(c.text + "nonsense\n", "/run/new.conf:")
    refused(c.text.replace("group web", "group shop"), "cannot remove group web")
    c.write("alpha", c.read("alpha", KEY), ETC + "/other-key", 0o600)
    refused(c.text.replace(KEY, ETC + "/other-key"), "node beta:", "other-key")
    c.fill("beta")
    refused(c.marked(1), "node beta:", "No space left on device")
    wait_for(lambda: not [name for name in os.listdir(c.machine("alpha").path(ETC)) if name.startswith(".")], 10,
             "alpha deletes the staged file when the command has disconnected")
    c.free("beta")
    nobody = c.machine("alpha").run("setpriv", "--reuid=65534", *c.command("alpha", "apply"), check=False)
    assert nobody.returncode == 1 and "only root" in nobody.stderr

    c.text = c.text.replace("cluster lab {", "cluster lab {\n    apply = no")
    c.apply("alpha", c.text)
    assert "apply = no" in c.apply("beta", c.marked(2), check=False).stderr and c.is_unchanged()
    c.configure("alpha", c.text.replace("apply = no", ""))
    c.run("alpha", "reload")
    assert "node beta:" in c.apply("alpha", c.marked(2), check=False).stderr and c.read("beta") == c.text


def test_a_local_edit_is_not_overwritten(site):
    c = site(nodes=3)
    c.configure("beta", c.marked(7))
    assert "node beta: %s was edited" % CONFIG in c.apply("alpha", c.marked(1), check=False).stderr
    assert "node beta: saved" in c.apply("alpha", c.marked(1), "--force").stdout
    assert c.all_have(1) and c.read("beta", ETC + "/.haven.conf.before-2") == c.marked(7)

    edited = c.marked(1) + "# ask Ren\xe9 before you change this\n"
    c.configure("gamma", edited)
    assert "node gamma: %s was edited" % CONFIG in c.apply("alpha", c.marked(2), check=False).stderr
    c["gamma"].stop()
    c.wait_node("gamma", "offline")
    c.apply("alpha", c.marked(2))
    c["gamma"].start()
    wait_for(lambda: "cannot install configuration version 3" in c["gamma"].log(), 60, "gamma's refusal")
    assert c.read("gamma") == edited and "node gamma: cannot install" in c.run("alpha", "apply", "--list").stdout
    c.configure("gamma", c.marked(1))
    wait_for(lambda: c.all_have(2), 90, "the change on gamma")


def test_an_offline_node_receives_the_change_from_any_node(site):
    c = site(nodes=3)
    c.power_cut("gamma")
    c.wait_node("gamma", "offline")
    c.wait_well()
    assert "node gamma: the node is offline" in c.apply("alpha", c.marked(1)).stdout
    c.apply("alpha", c.marked(2))
    c.power_cut("alpha")
    c.power_on("gamma")
    wait_for(lambda: c["gamma"].status() and c.has("gamma", 2), 60, "the change on gamma")


def test_an_installation_that_was_not_recorded_is_repeated(site):
    """A directory in the record's place has the effect of a disk that fills up during the change."""
    c = site()
    c.apply("alpha", c.marked(1))
    [record] = glob.glob(c.machine("beta").path(c["beta"].state_dir) + "/**/installed.json", recursive=True)
    os.remove(record)
    os.mkdir(record)
    c.apply("alpha", c.marked(2))
    wait_for(lambda: c["beta"].log().count("version 3, which root applied on alpha, is in effect") >= 3, 60, "beta tries again")
    os.rmdir(record)
    wait_for(lambda: "not yet in effect" not in c.run("alpha", "apply", "--list").stdout, 90, "beta has recorded the version")
    assert c.all_have(2)


def test_an_unconfirmed_change_is_reverted(site):
    c = site()
    before = c.app()
    more = c.marked(1) + "group more { nodes = {beta} %s }\n" % c.process(7003, "more")
    c.apply("alpha", more, "--confirm", "8s")
    wait_for(c.is_unchanged, 90, "the rollback")
    assert ":7003" not in c.machine("beta").run("ss", "-Hltn").stdout
    assert c.run("alpha", "confirm", check=False).returncode == 1

    c.apply("alpha", c.marked(2), "--confirm", "10m")
    assert "waiting for confirmation" in c.apply("beta", c.marked(3), check=False).stderr
    confirmed = json.loads(c.run("beta", "confirm", "--json").stdout)
    assert confirmed["changed"] and "confirmed version 3" in confirmed["text"]
    assert not any(os.path.exists(os.path.join(node.run_dir, "apply.deadline")) for node in c.running())
    assert c.all_have(2) and c.app() == before

    c.apply("alpha", c.marked(4), "--confirm", "10m")
    c.power_cut("beta")
    c.power_on("beta")
    wait_for(lambda: c["beta"].status() and c.all_have(2), 90, "the rollback after a reboot")

    c.wait_well()
    c.apply("alpha", c.marked(5), "--confirm", "10m")
    assert "'haven apply' is waiting for confirmation" in c.run("beta", "detach", check=False).stderr
    c["beta"].stop()
    c["beta"].start()
    wait_for(lambda: c["beta"].status() and c.all_have(2), 90, "the rollback after a stop of havend")

    c.wait_well()
    c.apply("alpha", more)
    c.wait_group("more", "beta")


def test_a_single_node_applies_its_own_file(site):
    c = site(nodes=1)
    c.apply("alpha", c.marked(1))
    assert c.all_have(1)


def test_a_stopped_node_is_removed(site):
    c = site(nodes=3)
    c["gamma"].stop()
    c.wait_node("gamma", "offline")
    c.wait_well()
    before = c.app()
    text = "".join(line for line in c.text.replace(", gamma", "").splitlines(True) if "gamma" not in line)
    assert "without --confirm" in c.apply("alpha", text, "--confirm", "1m", check=False).stderr
    assert json.loads(c.apply("alpha", text, "--json").stdout)["waiting"] == []
    c.wait_status(lambda s: [n["name"] for n in s["nodes"]] == ["alpha", "beta"], "a cluster of two nodes")
    assert c.read("beta") == text and c.app() == before


def test_included_files_are_added_replaced_and_removed(site):
    c = site()
    main = c.text + 'include("conf.d/*.conf")\n'
    group = "group %s { nodes = {alpha} initial-state = stopped %s }\n"
    c.configure("alpha", main)
    c.write("alpha", group % ("one", c.process(7003, "one")) + "# caf\xe9\n", ETC + "/conf.d/one.conf", 0o600)
    c.run("alpha", "apply")
    assert c.read("beta") == main and c.read("beta", ETC + "/conf.d/one.conf").endswith("# caf\xe9\n")
    assert os.stat(c.machine("beta").path(ETC + "/conf.d/one.conf")).st_mode & 0o777 == 0o600

    os.unlink(c.machine("beta").path(ETC + "/conf.d/one.conf"))
    c.write("beta", group % ("two", c.process(7004, "two")), ETC + "/conf.d/two.conf")
    assert "would undo version" in c.run("beta", "apply", check=False).stderr
    c.run("beta", "apply", "--force")
    assert os.listdir(c.machine("alpha").path(ETC + "/conf.d")) == ["two.conf"] and "group two" in c.in_effect("alpha")

    c.write("alpha", group % ("stray", c.process(7005, "stray")), ETC + "/more.d/stray.conf")
    os.mkdir(c.machine("beta").path(ETC + "/more.d"))
    c.configure("beta", main + 'include("more.d/*.conf")\n')
    assert "with its includes expanded" in c.run("beta", "apply").stdout
    assert c.in_effect("alpha") == c.in_effect("beta")


def test_concurrent_changes_do_not_mix(site):
    c = site(nodes=3)
    for turn in range(3):
        numbers = dict(zip(c.nodes, range(3 * turn, 3 * turn + 3)))
        for name, number in numbers.items():
            c.write(name, c.marked(number), "/run/new.conf")
        calls = {name: c.machine(name).start("apply", *c.command(name, "apply", "/run/new.conf")) for name in c.nodes}
        succeeded = [numbers[name] for name, call in calls.items() if call.wrapper.wait(120) == 0]
        assert any(c.all_have(number) for number in succeeded), [call.output() for call in calls.values()]


def test_the_key_is_rotated_by_one_command(site):
    c = site(nodes=3)
    before, old = c.app(), c.read("alpha", KEY)
    c.run("beta", "keygen", "--rotate", KEY)  # an interrupted rotation
    assert "step 3 of 3" in c.run("beta", "rotate-key").stdout
    for _ in range(8):  # the steps fall on different moments of the heartbeat interval
        assert "step 1 of 3" in c.run("gamma", "rotate-key").stdout
    keys = {c.read(name, KEY) for name in c.nodes}
    assert len(keys) == 1 and old.split()[-1] not in keys.pop()
    assert c.app() == before and not any("rejecting packets" in node.log() for node in c.running())
    c["gamma"].stop()
    c.wait_node("gamma", "offline")
    assert "node gamma is offline" in c.run("alpha", "rotate-key", check=False).stderr


def test_a_report_has_all_nodes_and_no_secret(site):
    c = site(nodes=3, extra='''watch outside { hosts = {127.0.0.1}
        service page { check http { url = "http://user:Plant1ed@%h:9/health?api_key=Plant2ed" } }
        service login { check command { command = "/bin/ls /missing/Plant1ed" interval = 1s } } }
''')
    wait_for(lambda: "/missing/***" in c.run("alpha", "checks", check=False).stdout, 60, "a program that quotes the password")
    c["gamma"].stop()
    c.wait_node("gamma", "offline")
    assert "node gamma is missing" in c.run("alpha", "report", "/run/report.tar").stdout
    assert "File exists" in c.run("alpha", "report", "/run/report.tar", check=False).stderr
    with tarfile.open(c.machine("alpha").path("/run/report.tar")) as archive:
        files = {member.name.removeprefix("haven-report/"): archive.extractfile(member).read().decode() for member in archive}
    for name in "alpha", "beta":
        assert json.loads(files[name + "/status.json"])["self"] == name and "group web" in files[name + "/haven.conf"]
    assert "offline" in files["gamma/missing.txt"] and "/missing/***" in files["alpha/checks.txt"]
    secrets = "Plant1ed", "Plant2ed", c.read("alpha", KEY).split()[-1]
    assert not [name for name, text in files.items() for secret in secrets if secret in text]


def disturb(c, chance, caller, spared):
    """One fault, and a function that ends it. The node that runs the group is spared, unless only haven-admin is affected."""
    victim = chance.choice([name for name in c.nodes if name != spared])
    kind = chance.choice(["power", "partition", "full", "full state", "kill"])
    if kind == "power":
        c.power_cut(victim)
        return kind, victim, lambda: c.power_on(victim)
    if kind == "partition":
        c.lab.silence(c.machine(victim))
        return kind, victim, c.lab.heal
    if kind == "kill":
        victim = chance.choice([caller, victim, spared])
        c.machine(victim).kill(c.machine(victim).pids("haven-admin"), signal.SIGKILL)
        return kind, victim, lambda: None
    directory = ETC if kind == "full" else c[victim].state_dir
    c.fill(victim, directory)
    return kind, victim, lambda: c.free(victim, directory)


def test_random_faults_never_leave_different_configurations(site):
    chance = random.Random(choose_seed())
    c = site(nodes=3)
    before, number, applied = c.app(), 0, 0
    c.apply("alpha", c.marked(0))
    begin = now()
    c.apply("alpha", c.marked(1))
    duration, current = now() - begin, 1

    def settled():
        listed = c.run(before[0], "apply", "--list", "--json", check=False)
        nodes = json.loads(listed.stdout)["nodes"] if listed.returncode == 0 else []
        return nodes and all(n["installed"] and (n["version"], n["state"]) == (nodes[0]["version"], nodes[0]["state"]) for n in nodes)

    for number in range(2, 2 + int(os.environ.get("HAVEN_APPLY_FAULTS", "20"))):
        caller = chance.choice(list(c.nodes))
        c.write(caller, c.marked(number), "/run/new.conf")
        call = c.machine(caller).start("apply-%d" % number, *c.command(caller, "apply", "/run/new.conf"))
        at = now() + chance.uniform(0, 1.1 * duration)
        wait_for(lambda: now() >= at, 60, "the moment of the fault", 0.001)
        kind, victim, end = disturb(c, chance, caller, before[0])
        status = call.wrapper.wait(180)
        end()
        c.wait_well(90)
        wait_for(settled, 180, lambda: "the same version on all nodes:\n" + c.run(before[0], "apply", "--list", check=False).stdout)
        story = "%s on %s, called on %s: %s" % (kind, victim, caller, call.output())
        assert c.all_have(number) or status != 0 and c.all_have(current), story
        assert "nothing was changed" not in call.output() or c.all_have(current), story
        assert c.app() == before, story
        current = number if c.all_have(number) else current
        applied += current == number
    print("%d faults; %d changes took effect" % (number - 1, applied))

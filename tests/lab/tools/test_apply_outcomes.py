"""What `haven apply` and `haven rotate-key` report, and how they behave when a node differs or fails at a chosen moment."""
import fcntl
import json
import os
import re
import signal

import pytest

from apply_site import CONFIG, ETC, KEY, Site
from lab import tool, wait_for
from lab.health import wait_problem
from lab.upgrades import earlier_havend

PIPE_SIZE = 16 * os.sysconf("SC_PAGE_SIZE")


@pytest.fixture
def site(request, lab):
    """Makes a cluster that is not started yet."""
    made = request.node.haven_clusters = []

    def make(**more):
        made.append(Site(lab, **more))
        return made[-1]
    yield make
    for c in made:
        c.check_end()


def pause_before_commit(c, path, staged):
    """Starts `haven apply` on alpha with a full output pipe, so that the command blocks when it prints the changes. Returns when
    beta has staged the file `staged`. Reading the output lets the command continue."""
    call = c.machine("alpha").start("apply", "sh", "-c", 'head -c %d /dev/zero; exec "$@"' % PIPE_SIZE, "sh",
                                    *c.command("alpha", "apply", path), pipe=True)
    wait_for(lambda: os.path.exists(c.machine("beta").path(ETC + "/" + staged)), 60, call.output)
    return call


def finish(call):
    """Returns the exit status."""
    with call.stdout:
        call.stdout.read()
    return call.wrapper.wait(120)


def test_warnings_and_the_states_of_added_groups_are_reported(site):
    c = site()
    c.start()
    c.write("alpha", "#!/bin/sh\n", ETC + "/pager", 0o755)
    text = c.text + 'alert exec { command = "%s/pager" }\n' % ETC
    text = text.replace("failback = manual", "failback = manual#7")
    notes = json.loads(c.apply("alpha", text, "--dry-run", "--json").stdout)["notes"]
    assert len(notes) == 2 and re.match(r"warning: /run/new.conf:\d+: '#' starts a comment", notes[0]), notes
    assert notes[1].startswith("node beta: warning: alert ") and ETC + "/pager is missing" in notes[1]

    text += "group good { nodes = {beta} %s }\n" % c.process(7003, "good")
    said = c.apply("alpha", text).stdout
    assert [said.count(note) for note in notes] == [1, 1] and "group good is started on beta" in said, said

    c.write("beta", '#!/bin/sh\ncase $1 in start) exit 1;; status) exit 3;; esac\n', ETC + "/broken", 0o755)
    text += "group bad { nodes = {beta} script broken { command = %s/broken } }\n" % ETC
    done = c.apply("alpha", text, "--json", check=False)
    assert done.returncode == 1 and "group bad has not started" in done.stderr and "in effect as version 3" in done.stderr, done
    result = json.loads(done.stdout)
    assert result["changed"] and [(g["group"], g["state"]) for g in result["added"]] == [("bad", "failed")]
    assert c.read("beta") == text


def test_the_status_shows_a_pending_rollback(site):
    c = site()
    c.start()

    def warned():
        pattern = r"is reverted in \d+ min.* unless you run 'haven confirm'"
        return [name for name in c.nodes if re.search(pattern, c.run(name, "status").stdout)]
    c.apply("alpha", c.marked(1), "--confirm", "10m")
    assert warned() == ["alpha", "beta"]
    c.run("beta", "confirm")
    assert warned() == []
    c.configure("beta", c.marked(2))
    c.run("beta", "reload", "--confirm", "10m")
    assert warned() == ["beta"]
    c.run("beta", "confirm")
    assert warned() == []


@pytest.mark.parametrize("arbiter", ["ping", "none"])
def test_pair_becomes_a_single_node(site, arbiter):
    c = site()
    without_arbiter = re.sub(r"arbiter .*\n", "", c.text)
    if arbiter == "none":
        c.reconfigure(without_arbiter)
    c.start()
    c["beta"].stop()
    c.wait_status(lambda s: s["leader"] == "alpha" and s["nodes"][1]["state"] == "offline", "alpha leads alone")
    done = c.run("alpha", "apply", "--remove-node", "beta", "--dry-run", check=False)
    assert ("the arbiter needs two nodes" in done.stderr) if arbiter == "ping" else done.returncode == 0, done.stderr

    # The procedure of haven-apply(8).
    c["alpha"].stop()
    c.configure("alpha", re.sub(r"node beta .*\n|, beta", "", without_arbiter))
    c.run("alpha", "init", "--force", "-n", "alpha", "--state-dir", c["alpha"].state_dir)
    c["alpha"].start()
    c.wait_status(lambda s: s["quorum"]["needed"] == 1 and s["groups"][0]["state"] == "started", "a cluster of one node")


def test_a_node_is_removed_by_one_command(site):
    c = site(nodes=3)
    c.start()

    def refused(reason):
        done = c.run("alpha", "apply", "--remove-node", "gamma", check=False)
        assert done.returncode == 1 and reason in done.stderr and "nothing was changed" in done.stderr, done.stderr
        assert "node gamma" in c.in_effect("alpha") and "node gamma" in c.read("beta")
    refused("while it is online")
    c["gamma"].stop()
    c.wait_node("gamma", "offline")
    c.wait_well()
    before = c.app()
    c.configure("alpha", c.text + "group only { nodes = {gamma} initial-state = stopped %s }\n" % c.process(7003, "only"))
    refused("has changes that are not in effect")
    c.run("alpha", "apply")
    refused("%s:%d:" % (CONFIG, c.text.count("\n") + 1))
    c.apply("alpha", c.text)

    assert "split brain" in c.run("beta", "apply", "--remove-node", "gamma", "--dry-run").stdout and c.read("beta") == c.text
    assert json.loads(c.run("beta", "apply", "--remove-node", "gamma", "--json").stdout)["changed"]
    assert c.read("alpha") == c.read("beta") == re.sub(r"node gamma .*\n|, gamma", "", c.text)
    c.wait_status(lambda s: s["leader"] and [n["name"] for n in s["nodes"]] == ["alpha", "beta"], "a cluster of two nodes")
    wait_for(lambda: any(e.get("code") == "voter-removed" for n in c.running() for e in n.events()), 30, "the removal of the vote")
    assert "no change: the cluster has no node gamma" in c.run("alpha", "apply", "--remove-node", "gamma").stdout
    assert c.app() == before


def test_a_reload_that_fails_after_the_check_is_reverted_everywhere(site):
    c = site()
    c.start()
    before, moved = c.app(), ETC + "/moved-key"
    for name in c.nodes:
        c.write(name, c.read(name, KEY), moved, 0o600)
    c.write("alpha", c.marked(1).replace(KEY, moved), "/run/new.conf")
    call = pause_before_commit(c, "/run/new.conf", ".haven.conf.haven-new")
    os.unlink(c.machine("beta").path(moved))
    assert finish(call) == 1
    assert "node beta:" in call.output() and moved in call.output() and "the change was reverted on all nodes" in call.output()
    assert "configuration version 2, which" in c["alpha"].log() and c.is_unchanged() and c.app() == before
    nodes = json.loads(c.run("beta", "apply", "--list", "--json").stdout)["nodes"]
    assert [(n["state"], n["installed"]) for n in nodes] == [("reverted", True)] * 2
    c.apply("beta", c.marked(2))
    assert c.all_have(2)


def stop_at_rename(pid, directory):
    """Makes the kernel stop the process as soon as a file in the directory has been renamed. Returns a descriptor to close."""
    fd = os.open(directory, os.O_RDONLY)
    fcntl.fcntl(fd, fcntl.F_SETOWN, pid)
    fcntl.fcntl(fd, fcntl.F_SETSIG, signal.SIGSTOP)
    fcntl.fcntl(fd, fcntl.F_NOTIFY, fcntl.DN_RENAME)
    return fd


@pytest.mark.skipif(not os.path.exists("/proc/sys/fs/dir-notify-enable"), reason="the kernel has no dnotify")
def test_a_power_cut_between_two_included_files_leaves_a_whole_configuration(site):
    c = site()
    main = c.text + 'include("conf.d/*.conf")\n'
    old, new = ({name: "group %s { nodes = {alpha} initial-state = stopped %s }\n" % (name, c.process(port + i, name))
                 for i, name in enumerate(names)} for names, port in (("abc", 7100), ("abd", 7200)))

    def write(node, directory, files):
        c.write(node, main, directory + "/haven.conf")
        for name, text in files.items():
            c.write(node, text, "%s/conf.d/%s.conf" % (directory, name))

    def included(node):
        return {name.removesuffix(".conf"): c.read(node, ETC + "/conf.d/" + name)
                for name in os.listdir(c.machine(node).path(ETC + "/conf.d")) if not name.startswith(".")}
    for node in c.nodes:
        write(node, ETC, old)
    c.machine("beta").run("sync", "-f", ETC)
    c.start(wait=False)
    c.wait_status(lambda s: s["leader"] and all(n["state"] == "online" for n in s["nodes"]), "a leader, and both nodes online")
    write("alpha", "/run/new", new)
    call = pause_before_commit(c, "/run/new/haven.conf", ".haven.conf.haven-flat")
    [server] = c.machine("beta").pids("haven-admin")
    watched = stop_at_rename(server, c.machine("beta").path(ETC + "/conf.d"))
    try:
        call.stdout.read(PIPE_SIZE)
        wait_for(lambda: included("beta")["a"] == new["a"], 60, "the first included file")
        os.fsync(watched)
    finally:
        os.close(watched)
    c.power_cut("beta")
    c.power_on("beta", start=False)
    assert included("beta") == {**old, "a": new["a"]}
    assert finish(call) == 0, call.output()
    assert c.run("beta", "check", "--print", CONFIG).stdout == c.run("alpha", "check", "--print", CONFIG).stdout

    c["beta"].start()
    wait_for(lambda: c.read("beta") == main, 60, "the original main file on beta")
    assert included("alpha") == included("beta") == new and c.in_effect("beta") == c.in_effect("alpha")


def test_the_prediction_uses_the_present_state_of_the_cluster(site):
    c = site()
    c.reconfigure(c.text + "group mail { nodes = {alpha, beta}  failback = manual  %s }\n" % c.process(7003, "mail"))
    c.start()
    c.run("alpha", "standby", "--wait", "beta")
    before, apart = c.app(), c.text.replace("group web {", "group web {\n apart = mail")

    def refused(text, *options):
        done = c.apply("alpha", text, *options, check=False)
        assert done.returncode == 1 and "nothing was changed" in done.stderr and c.is_unchanged() and c.app() == before, done
        return done.stderr

    def effects(text, *options):
        return {e["group"]: e["text"] for e in json.loads(c.apply("alpha", text, "--dry-run", "--json", *options).stdout)["effects"]}
    for options in [["--dry-run"], []]:
        said = refused(apart, *options)
        assert "group web would stop" in said and "on alpha: its capacity or a constraint" in said and "on beta: in standby" in said, said
    assert "group web would stop" in refused(apart.replace("7001", "7002"))
    assert "on beta: in standby" in refused(c.text.replace("{alpha, beta}", "{beta}", 1))
    assert effects(apart, "--force")["web"] == "stops on alpha, and starts on no other node"

    # An added group displaces a running one, unless it starts out stopped.
    rival = c.text + "group rival { nodes = {alpha}  priority = 10  apart = web  %%s %s }\n" % c.process(7004, "rival")
    assert "group web would stop" in refused(rival % "")
    assert effects(rival % "initial-state = stopped")["web"] == "is not interrupted"
    # A preferred node in standby gets no group.
    assert effects(c.text.replace("{alpha, beta}", "{beta, alpha}").replace("manual", "auto"))["web"] == "is not interrupted"

    c.run("alpha", "online", "--wait", "beta")
    assert effects(apart) == {"mail": "is not interrupted", "web": "moves from alpha to beta"}
    c.apply("alpha", apart)
    assert (c.owner("mail"), c.owner("web")) == ("alpha", "beta")


def test_a_change_that_repairs_the_other_node_may_move_the_group_there(site):
    c = site()
    c.machine("alpha").run("cp", tool("echo"), "/run/only-here")
    working = c.text
    c.reconfigure(working.replace(tool("echo"), "/run/only-here"))
    c.start()
    wait_problem(c, "program-unusable", node="beta")
    done = c.apply("alpha", c.text.replace("{alpha, beta}", "{beta}"), check=False)
    assert done.returncode == 1 and "on beta: cannot run /run/only-here" in done.stderr and "nothing was changed" in done.stderr, done
    c.apply("alpha", working.replace("{alpha, beta}", "{beta}"))
    assert c.owner("web") == "beta"


@pytest.mark.parametrize("earlier", [["beta"], ["alpha"], ["alpha", "beta"]], ids="+".join)
def test_a_change_is_applied_beside_the_previous_release(site, earlier):
    """The command on alpha is always of this release."""
    c = site()
    for name in earlier:
        c[name].program = earlier_havend()
    c.start()
    c.run("alpha", "standby", "--wait", "beta")
    on_beta = c.text.replace("{alpha, beta}", "{beta}")
    assert "on beta: in standby" in c.apply("alpha", on_beta, check=False).stderr
    c.run("alpha", "online", "--wait", "beta")
    assert "group web moves " in c.apply("alpha", on_beta).stdout and c.owner("web") == "beta"


def test_third_node_instead_of_the_arbiter_predicts_no_move(site):
    c = site()
    c.start()
    c.haven("move", "web", "beta")
    arbiter = re.search(r"(?m)^arbiter ping \{[^{}]*(\{[^{}]*\}[^{}]*)*\}", c.text)[0]
    text = c.text.replace(arbiter, "node gamma { address = {10.77.0.3, 10.77.1.3} }")
    for name in c.nodes:
        assert "group web is not interrupted" in c.apply(name, text, "--dry-run").stdout

"""What a person orders: moves, stops, standby, maintenance; and what a reload changes."""
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from lab import now, sleep, wait_for
from lab.files import script
from lab.haven import NO_DEATH, group_text, haven_program, havend_program, process_text
from lab.tools import run, tool

SECOND = "10.77.0.112"


def group(status, name="web"):
    return next(g for g in status["groups"] if g["name"] == name)


@pytest.mark.timing
def test_a_planned_move_is_short(pair, prober):
    c = pair(service="process")
    client = prober(c.address)
    client.wait_answer("alpha")
    start = now()
    c.haven("move", "web", "beta")
    c.wait_group("web", "beta")
    client.wait_answer("beta")
    end = c.wait_quiet(client, 0.5)
    assert client.outage(start, end) < 1, "longer than a planned move may ever take"
    assert c.watcher.both_held(c.address, start, end) <= 0.002


def test_a_moved_group_stays_until_clear(pair):
    c = pair()
    c.haven("move", "web", "beta")
    c.wait_group("web", "beta")
    start = now()
    wait_for(lambda: now() > start + 1.5, 5, "time to pass in which it could fail back")
    c.wait_group("web", "beta")
    assert c.haven("clear", "web").stdout == "done: the failure records are cleared, so web can run on all its nodes again and moves to its preferred node\n"
    c.wait_group("web", "alpha")


def test_a_move_without_a_target_goes_to_the_next_node(pair):
    c = pair()
    c.haven("move", "web")
    c.wait_group("web", "beta")


def test_what_survives_counts_who_may_go_on(pair):
    """A node in standby has its vote, and is no help to the service."""
    c = pair()

    def wait_survives(text, stops):
        c.wait_status(lambda s: s["quorum"]["survives"] == text and s["quorum"]["stops"] == stops, text)
        wait_for(lambda: "\n  tolerance    %s\n" % text in c["alpha"].haven("status", "-v").stdout, 30, text)

    wait_survives("can tolerate 1 more node failure", "")
    c.haven("standby", "beta")
    wait_survives("failover is not assured: if alpha fails, web stops, although the quorum has enough votes",
                  "if alpha fails, web stops")
    c.haven("online", "beta")
    wait_survives("can tolerate 1 more node failure", "")


def test_explanation_does_not_refer_to_itself(pair):
    c = pair()
    for node in ("beta", "alpha"):
        c.haven("standby", "--force", node)
    c.wait_status(lambda s: s["groups"][0]["code"] == "no-eligible-node", "no node for the group")
    assert "see 'haven explain web'" in c.haven("status").stdout
    explanation = c.haven("explain", "web").stdout
    assert "'haven online alpha'" in explanation and "haven explain" not in explanation, explanation


def test_a_move_to_a_node_that_dies_on_the_way_has_failed(cluster):
    c = cluster(arbiter="none", service=None)
    dead = os.path.join(c.lab.directory, "beta-is-dead")
    program = script(c, "slow", "trap 'trap : TERM; until [ -e %s ]; do sleep 0.1; done; exit' TERM\nwhile :; do sleep 0.2; done\n" % dead)
    c.reconfigure(c.text.replace("    address 10.77.0.111",
                                 "    process slow { command = \"%s\"  stop-timeout = 60s }\n    address 10.77.0.111" % program))
    c.start()
    with ThreadPoolExecutor(1) as pool:
        moving = pool.submit(c["alpha"].haven, "move", "web", "beta", check=False)
        c.wait_status(lambda s: group(s)["node"] == "beta", "alpha is about to let go", ["alpha"])
        c.power_cut("beta")
        c.wait_node("beta", "offline", ["alpha"])
        with open(dead, "w", encoding="ascii"):
            pass
        moved = moving.result()
    assert moved.returncode == 1 and "web is back on alpha because beta did not take it over" in moved.stderr, moved
    c.wait_group("web", "alpha")


def test_impossible_orders_are_refused_with_a_reason(pair):
    c = pair()
    for words in (("move", "web", "nobody"), ("move", "nothing"), ("standby", "nobody"), ("explain", "nothing")):
        done = c.haven(*words, check=False)
        assert done.returncode == 1, words
        assert "there is no" in done.stderr, done.stderr
    for words, meant in ((("move", "wbe"), "web"), (("explain", "we"), "web"), (("standby", "apha"), "alpha")):
        done = c.haven(*words, check=False)
        assert done.returncode == 1 and done.stderr.endswith(f": did you mean {meant}?\n"), done.stderr
    c.power_cut("beta")
    c.wait_node("beta", "offline")
    done = c.haven("move", "web", "beta", check=False)
    assert done.returncode == 1 and done.stderr.strip()
    c.wait_group("web", "alpha")


def test_stop_holds_over_a_restart_until_start(pair):
    c = pair(service="process")
    c.haven("stop", "web")
    c.wait_group("web", state="stopped")
    assert c.watcher.holders(c.address) == []
    assert all(m.pids("lab-echo") == [] for m in c.machines())
    for node in c.nodes.values():
        assert node.stop() == 0
    for node in c.nodes.values():
        node.start()
    c.wait_status(lambda s: all(n["state"] == "online" for n in s["nodes"]) and s["leader"], "both online")
    c.wait_group("web", state="stopped")
    assert c.watcher.holders(c.address) == []
    c.haven("start", "web")
    c.wait_group("web", "alpha")


@pytest.mark.timing
def test_standby_empties_a_node_and_online_gives_it_back(pair, prober):
    c = pair()
    client = prober(c.address)
    client.wait_answer("alpha")
    start = now()
    c.haven("standby", "alpha", node="beta")
    c.wait_group("web", "beta")
    c.wait_node("alpha", "standby")
    c.haven("online", "alpha")
    c.wait_node("alpha", "online")
    c.wait_group("web", "alpha")
    client.wait_answer("alpha")
    assert client.outage(start, c.wait_quiet(client, 0.5)) < 2
    c.haven("standby", "alpha")
    assert c.haven("standby", "beta", "--force").stdout == "done; no online node is left to run web\n"


def test_standby_can_end_by_itself(pair):
    c = pair()
    start = now()
    c.haven("standby", "alpha", "for", "2s")
    # who looks on a busy computer may come when that is over
    wait_for(lambda: any(holders == ["beta"] for _, _, holders in c.watcher.timeline(c.address, start, now())), 30, "beta had it")
    c.wait_node("alpha", "online", timeout=15)
    c.wait_group("web", "alpha")


def test_in_maintenance_nothing_is_started_and_it_can_end_by_itself(pair):
    c = pair(service="process")
    c.haven("maintenance", "on", "1h", "new disks")
    start = now()
    c.wait_status(lambda s: s["maintenance"]["on"], "both know of it")
    alpha = c.machine("alpha")
    alpha.kill(alpha.pids("lab-echo"))
    wait_for(lambda: now() > start + 2, 5, "time to pass in which something could happen")
    assert alpha.pids("lab-echo") == [], "nothing is started in maintenance"
    c.haven("maintenance", "on", "1s")
    c.wait_status(lambda s: not s["maintenance"]["on"], "it is over", timeout=15)
    wait_for(lambda: alpha.pids("lab-echo"), 15, "the service is mended afterwards")


def test_in_maintenance_nothing_moves_and_it_can_end_by_itself(pair):
    c = pair()
    c.haven("maintenance", "on", "1h", "new disks")
    c.wait_status(lambda s: s["maintenance"]["on"], "both know of it")
    c.power_cut("alpha")
    c.wait_node("alpha", "offline")
    offline = now()
    wait_for(lambda: now() > offline + 1, 5, "time to pass in which beta could take it")
    assert c.watcher.holders(c.address) == []
    c.haven("maintenance", "on", "1s")
    c.wait_status(lambda s: not s["maintenance"]["on"], "it is over", timeout=15)
    c.wait_group("web", "beta")


def test_everybody_sees_who_wants_maintenance_and_why(pair):
    c = pair()
    c.haven("maintenance", "on", "1h", "new kernel, ask Ann")
    for node in c.nodes:
        s = c.wait_status(lambda s: s["maintenance"]["who"], "why, on every node", names=[node])["maintenance"]
        assert s["on"] and s["why"] == "new kernel, ask Ann"
        assert s["text"].startswith(f"new kernel, ask Ann, by {s['who']}, ") and s["text"].endswith(" remaining")
        assert "on: new kernel, ask Ann, by " in c.haven("status", node=node).stdout
    c.haven("maintenance", "off")
    told = [e["text"] for e in c["alpha"].events() if e["kind"] == "order" and e["text"].startswith("maintenance")]
    assert told == [f"maintenance is on for 1 h, by {s['who']}: new kernel, ask Ann", f"maintenance is off, by {s['who']}"]
    c.haven("maintenance", "on")
    assert c["alpha"].status()["maintenance"]["why"] == ""


def since(c):
    """When web came to where it is, as every node says."""
    def said():
        """0 until all say the same."""
        views = [node.status() for node in c.running()]
        seen = {group(v)["since_us"] if v and group(v)["state"] == "started" else 0 for v in views}
        return seen.pop() if len(seen) == 1 else 0
    return wait_for(said, 30, lambda: "since when it is there: %s" % [node.status() for node in c.running()])


def test_since_when_a_group_is_where_it_is_outlives_cores_and_leaders(pair):
    c = pair(service="process")
    before = time.time() * 1e6
    c.haven("move", "web", "beta")
    moved = since(c)
    assert before < moved < time.time() * 1e6
    assert " on beta for " in c.haven("status").stdout
    for restart in (lambda node: node.kill("core"), lambda node: node.haven("restart")):
        for node in c.nodes.values():
            core = node.pid("core")
            restart(node)
            wait_for(lambda: node.status() and node.pid("core") != core, 10, "another core")
            c.wait_well()
        assert since(c) == moved
    leader = c["beta"].status()["leader"]
    c["alpha"].stop()
    c.wait_status(lambda s: s["leader"] == "beta", f"another leader than {leader}", names=["beta"])
    assert since(c) == moved
    c["alpha"].start()
    c.wait_well()
    assert since(c) == moved
    c.haven("clear", "web")
    c.wait_group("web", "alpha")
    assert since(c) > moved


def test_since_when_is_found_in_the_journal_where_the_board_does_not_say_it(cluster):
    """As after an upgrade from a release that wrote none."""
    c = cluster(nodes=1, arbiter="none")
    c.start()
    node, started = c["alpha"], since(c)
    board = os.path.join(node.state_dir, "watch")
    wait_for(lambda: os.path.exists(board), 10, "the board is written")
    os.unlink(board)
    core = node.kill("core")
    wait_for(lambda: node.status() and since(c), 10, "another core")
    assert abs(since(c) - started) < 1e6, core


def test_explain_and_events_tell_why(pair):
    c = pair()
    why = c.haven("explain", "web").stdout
    assert "alpha" in why and "beta" in why
    c.haven("move", "web", "beta")
    c.wait_group("web", "beta")
    kinds = [(e["kind"], e["subject"]) for n in c.nodes.values() for e in n.events()]
    assert ("group-moved", "web") in kinds
    numbers = [e["number"] for e in c["alpha"].events()]
    assert numbers == sorted(set(numbers)) and numbers


def timeline(node, *words, silent=()):
    done = node.haven("events", "--all", "--json", *words)
    assert [line.split(":")[1].split()[-1] for line in done.stderr.splitlines()] == list(silent), done.stderr
    events = [json.loads(line) for line in done.stdout.splitlines()]
    assert [e["wall_us"] for e in events] == sorted(e["wall_us"] for e in events)
    return events


def test_the_events_of_all_nodes_are_one_timeline(cluster):
    c = cluster(nodes=3, arbiter="none")
    c.start()
    c.haven("move", "web", "beta")

    def told():
        """By one node, as each tells its own; something may happen between the questions."""
        events = timeline(c["gamma"], "-n", "200")
        own = [[{**e, "node": node.name} for e in node.events()][-10:] for node in c.nodes.values()]
        return [[e for e in events if e["node"] == name][-10:] for name in c.nodes] == own and events
    events = wait_for(told, 30, "the same events")
    assert {e["node"] for e in events} == set(c.nodes)
    moved = [e["node"] for e in events if e["kind"] == "group-started" and "beta" in e["text"]]
    assert moved == ["beta"] and len(timeline(c["alpha"], "-n", "7")) == 7
    for _ in range(40):  # more than fits one packet, and packets are lost
        c.haven("maintenance", "on", "1h", "a text that is as long as it may be, or nearly so long as that")
    c.haven("maintenance", "off")
    c["gamma"].kill("core")  # the next one's first question is another than its first
    wait_for(lambda: c["gamma"].status(), 10, "another core on gamma")
    c.wait_well()
    c.lab.lossy(20)
    for node in (c["beta"], c["gamma"]):
        assert sum(e["text"].startswith("maintenance is on") for e in timeline(node, "-n", "200")) == 40
    c.lab.heal()
    c.power_cut("beta")
    c.wait_node("beta", "offline")
    assert {e["node"] for e in timeline(c["alpha"], silent=["beta"])} == {"alpha", "gamma"}


def drill(c, name, *words):
    """On the machine itself: the client of a drill sends packets, which must not leave the lab."""
    return c.machine(name).run(haven_program(), "-s", c[name].socket, "drill", "web", *words, check=False, timeout=120)


def test_a_drill_fails_over_measures_dates_the_proof_and_goes_back(pair):
    c = pair(service="process")
    assert "10 s ago" in drill(c, "alpha").stderr
    c.wait_status(lambda s: group(s)["age_us"] > 10e6, "the group has settled")
    assert "run 'haven drill web' on that node" in drill(c, "beta").stderr
    c.haven("maintenance", "on")
    assert "maintenance mode is on" in drill(c, "alpha").stderr
    c.haven("maintenance", "off")
    assert "no response from" in drill(c, "alpha", "--port", "7778").stderr
    start = now()
    done = drill(c, "alpha", "--port", "7777")
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith("simulating a failure of web on alpha; failing over to beta\n") and "\nweb is back on alpha after " in done.stdout
    assert any("beta" in holders for _, _, holders in c.watcher.timeline(c.address, start, now()))
    for node in c.nodes:
        proof = group(c.wait_status(lambda s: "drill" in group(s), "the proof", names=[node]))["drill"]
        assert (proof["from"], proof["to"]) == ("alpha", "beta") and 0 < proof["outage_us"] / 1e6 < 5 + c.lab.late.between(start, now())
        assert "last failover drill " in c.haven("status", node=node).stdout
    assert group(c["alpha"].status())["failed_on"] == ""
    c.power_cut("beta")
    c.wait_node("beta", "offline")
    c.wait_status(lambda s: group(s)["age_us"] > 10e6, "the group has settled")
    assert "no other node can take over web" in drill(c, "alpha").stderr
    c.wait_group("web", "alpha")


def test_a_drill_without_a_port_succeeds_behind_a_dropping_firewall(cluster):
    c = cluster(service=None, groups=["group web {\n nodes = {alpha, beta}\n address 10.77.0.111/24 { }\n}\n"])
    for machine in c.machines():
        machine.run("nft", "table inet f { chain c { type filter hook input priority 0; iif != lo tcp dport 9 drop; }; }")
    c.start()
    c.wait_status(lambda s: group(s)["age_us"] > 10e6, "the group has settled")
    done = drill(c, "alpha")
    assert done.returncode == 0 and "add --port" in done.stdout and done.stdout.endswith("web is back on alpha\n"), done


def test_a_drill_that_the_other_node_cannot_take_over_is_undone(cluster):
    """The service starts on alpha alone: only a failover shows that."""
    only_alpha = "process echo { command = \"/bin/sh -c 'test $(uname -n) = alpha && exec %s - 7777'\" }" % tool("echo")
    c = cluster(arbiter="none", service="process",
                groups=[group_text("web", ["alpha", "beta"], "10.77.0.111", first=only_alpha)])
    c.start()
    c.wait_status(lambda s: group(s)["age_us"] > 10e6, "the group has settled")
    done = drill(c, "alpha", "--port", "7777")
    assert done.returncode == 1 and "beta could not take over web" in done.stderr and "the group is running again" in done.stderr
    web = group(c.wait_group("web", "alpha"))
    assert "drill" not in web and web["failed_on"] == "", "no proof, and nothing that somebody must clear"


def test_a_failed_drill_ends_when_the_checks_pass_again(cluster):
    """On beta, the service accepts connections, but fails its check."""
    check = "check command { command = \"/bin/sh -c 'test $(uname -n) = alpha'\" }"
    echo = "process echo { command = \"%s - 7777\"  start-timeout = 3s }" % tool("echo")
    c = cluster(arbiter="none", service="process", groups=[group_text("web", ["alpha", "beta"], "10.77.0.111", first=echo + "\n" + check)])
    c.start()
    c.wait_status(lambda s: group(s)["age_us"] > 10e6, "the group has settled")
    done = drill(c, "alpha", "--port", "7777")
    web = group(c["alpha"].status())
    assert done.returncode == 1 and (web["node"], web["verification"]) == ("alpha", "passed"), done.stderr
    assert done.stderr.endswith(" s\n"), "the outage includes the seconds on beta"


@pytest.mark.simulated
@pytest.mark.parametrize("failback", ["auto", "manual"])
@pytest.mark.parametrize("limit", [3, 60])
def test_a_failed_drill_is_undone_at_once_and_can_be_repeated(cluster, failback, limit):
    check = "check command { command = \"/bin/sh -c 'test $(uname -n) = alpha'\" }"
    echo = "process echo { command = \"%s - 7777\"  start-timeout = %ds }" % (tool("echo"), limit)
    c = cluster(arbiter="none", service="process",
                groups=[group_text("web", ["alpha", "beta"], "10.77.0.111", failback=failback, first=echo + "\n" + check)])
    c.start()
    for _ in range(2):
        sleep(20)
        start = now()
        assert "the group is running again" in drill(c, "alpha", "--port", "7777").stderr
        web = group(c["alpha"].status())
        assert now() - start < limit + 5 and (web["node"], web["verification"], web["failed_on"]) == ("alpha", "passed", "")


@pytest.mark.simulated
def test_a_drill_names_the_command_that_clears_a_recorded_failure(lab, cluster):
    broken = os.path.join(lab.directory, "broken")
    echo = "process echo { command = \"/bin/sh -c 'test -e %s-$(uname -n) || exec %s - 7777'\" }" % (broken, tool("echo"))
    c = cluster(arbiter="none", service="process", groups=[group_text("web", ["alpha", "beta"], "10.77.0.111", first=echo)])
    c.start()
    run("touch", broken + "-beta")
    assert c.haven("move", "web", "beta", check=False).returncode == 1
    os.remove(broken + "-beta")
    sleep(20)
    assert "run 'haven clear web'" in drill(c, "alpha", "--port", "7777").stderr
    c.haven("clear", "web")
    assert drill(c, "alpha", "--port", "7777").returncode == 0


def test_a_reload_changes_only_what_differs(pair):
    c = pair(service="process")
    held, echo, start = group(c["alpha"].status())["epoch"], c.machine("alpha").pids("lab-echo"), now()
    c.reconfigure(c.text + group_text("mail", ["beta", "alpha"], SECOND))
    c.guard.add(SECOND)
    for name in c.nodes:
        assert "mail" in c.haven("reload", node=name).stdout
    c.wait_group("mail", "beta")
    c.wait_group("web", "alpha")
    assert group(c["alpha"].status())["epoch"] == held
    assert c.machine("alpha").pids("lab-echo") == echo
    assert c.watcher.none_held(c.address, start, now()) == 0
    assert "no difference" in c.haven("reload").stdout


def test_a_bad_file_changes_nothing(pair):
    c = pair()
    start = now()
    good = c.text
    c.reconfigure(good.replace("failback = auto", "failbak = auto"))
    for name in c.nodes:
        done = c.haven("reload", node=name, check=False)
        assert done.returncode == 1
        assert "haven.conf:" in done.stderr and "failbak" in done.stderr, done.stderr
    c.wait_group("web", "alpha")
    assert c.watcher.none_held(c.address, start, now()) == 0
    c.reconfigure(good)
    c.haven("reload")


def test_a_new_mirror_without_a_directory_stops_nobody(pair):
    c = pair()
    start, good, place = now(), c.text, c.lab.directory + "/site"
    c.reconfigure(good.replace("    address 10.77.0.111", "    mirror %s { }\n    address 10.77.0.111" % place))
    refused = c.haven("reload", node="alpha", check=False)
    assert refused.returncode == 1 and "its new mirror %s is not a directory" % place in refused.stderr, refused
    c.wait_group("web", "alpha")
    assert c.watcher.none_held(c.address, start, now()) == 0
    c.reconfigure(good)


def test_a_reload_that_is_not_confirmed_is_taken_back(pair):
    c = pair()
    c.reconfigure(c.text + group_text("mail", ["beta", "alpha"], SECOND))
    c.guard.add(SECOND)
    for name in c.nodes:
        c.haven("reload", "--confirm", "10s", node=name)  # the order to stop it comes in time, also on a busy computer
    c.wait_status(lambda s: len(s["groups"]) == 2, "the new group is known")
    c.haven("stop", "mail")
    c.wait_status(lambda s: len(s["groups"]) == 1, "back to the old file", timeout=15)
    c.wait_group("web", "alpha")


def test_a_core_that_follows_takes_back_what_nobody_has_confirmed(pair):
    c = pair()
    alpha = c["alpha"]
    c.reconfigure(c.text.replace("failback = auto", "failback = manual"))
    c.haven("reload", "--confirm", "10s")  # the core dies in time, also on a busy computer
    # the way back is written down before anything of the new one could cost the core its life
    written = [os.stat(os.path.join(alpha.run_dir, name)).st_mtime_ns for name in ("unconfirmed.conf", "running.conf")]
    assert written == sorted(written)
    alpha.kill("core")
    wait_for(lambda: [e for e in alpha.events() if "reverted to the previous configuration" in e["text"]], 60, "it is taken back")
    assert "no reload is waiting" in c.haven("confirm", check=False).stderr
    assert "failback auto -> manual" in c.haven("reload").stdout
    c.wait_group("web", "alpha")


def test_no_core_begins_with_what_was_taken_back(pair):
    c = pair(timing=NO_DEATH)
    alpha = c["alpha"]

    def wait_taken_back(times):
        wait_for(lambda: alpha.log().count("reverted to the previous configuration") == times, 60, "it is taken back")

    c.reconfigure(c.text.replace("failback = auto", "failback = manual"))
    c.haven("reload", "--confirm", "1s")
    core = alpha.freeze()
    over = now() + 1.1
    wait_for(lambda: now() > over, 60, "its time to be over")
    alpha.machine.kill([core])
    wait_taken_back(1)
    alpha.kill("core")
    wait_taken_back(2)
    assert "failback auto -> manual" in c.haven("reload").stdout
    alpha.kill("core")
    wait_for(lambda: "no difference" in alpha.haven("reload", check=False).stdout, 60, "the file is in force for good")
    wait_taken_back(2)


def test_havend_refuses_a_bad_file(lab, tmp_path):
    machine = lab.add_node("alpha")
    path = tmp_path / "haven.conf"
    path.write_text("cluster lab { }\nnode alpha { adress = {10.77.0.1} }\ngroup web { nodes = {gamma} }\n")
    done = machine.run(havend_program(), "-c", path, "-n", "alpha", "-f", "--run-dir", tmp_path, "--state-dir",
                       tmp_path, check=False)
    assert done.returncode not in (0, None)
    said = done.stderr + done.stdout
    assert "haven.conf:2:" in said and "haven.conf:3:" in said, said
    with pytest.raises(RuntimeError, match="haven.conf:2:"):
        run(haven_program(), "check", str(path))


def test_differing_files_are_shown_and_not_acted_upon(pair):
    c = pair()
    start = now()
    c.configure("beta", c.text + group_text("mail", ["beta", "alpha"], SECOND))
    c.haven("reload", node="beta")
    c.wait_status(lambda s: any(n["config_differs"] for n in s["nodes"] if not n["self"]), "both say that they differ")
    c.wait_group("web", "alpha")
    assert c.watcher.none_held(c.address, start, now()) == 0
    c.configure("alpha", c.text + group_text("mail", ["beta", "alpha"], SECOND))
    c.haven("reload", node="alpha")
    c.wait_status(lambda s: not any(n["config_differs"] for n in s["nodes"]), "both agree")
    c.wait_group("mail", "beta")


def test_a_group_that_vanished_from_the_file_runs_on_until_it_is_stopped(pair):
    """The next core could not name it, let alone stop it. So it goes on with the file of before."""
    c = pair()
    short, both = c.text, c.text + group_text("mail", ["beta", "alpha"], SECOND)
    c.reconfigure(both)
    c.guard.add(SECOND)
    for name in c.nodes:
        c.haven("reload", node=name)
    c.wait_group("mail", "beta")
    c.configure("beta", short)
    c["beta"].kill("core")
    wait_for(lambda: "removes a running group" in c.haven("events", node="beta", check=False).stdout, 10, "it is told")
    c.wait_group("mail", "beta")
    c.haven("stop", "mail")
    wait_for(lambda: not c.machine("beta").holds(SECOND), 10, "beta lets go of its address")
    for name in c.nodes:
        c.configure(name, short)
        c.haven("reload", node=name)
    c.haven("move", "web", "beta")
    c.wait_group("web", "beta")


def test_two_groups_of_opposite_order_are_mutual_takeover(pair):
    c = pair(service=None, groups=[group_text("web", ["alpha", "beta"], "10.77.0.111", first=process_text()),
                                   group_text("mail", ["beta", "alpha"], SECOND)])
    c.wait_group("web", "alpha")
    c.wait_group("mail", "beta")
    c.power_cut("beta")
    c.wait_group("mail", "alpha")
    c.wait_group("web", "alpha")
    c.power_on("beta")
    c.wait_group("mail", "beta")
    c.wait_group("web", "alpha")

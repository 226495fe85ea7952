"""Runs one scenario, and judges it by the properties that README.md lists."""
import itertools
import os
import re
import subprocess

from lab import Lab, now, sleep
from lab.health_rule import is_healthy
from lab.simulated import SimulatedLab

from .expectation import Expectation
from .faults import ACTIONS
from .paging import CLOSING_TIME, RETRY_TIME
from .site import Site

RECOVERY_TIME = 60
REDUNDANCY_TIME = 120
TRUTH_TIME = 30
OK_TIME = 60
SETTLE_TIME = 10  # for haven to learn what the servers show
CATCH_UP_TIME = 40
RESET_TIME = 5  # from the first new connection until the old ones have been reset
TRACKING_TIME = 2  # for the other nodes to learn of a connection
NOTIFICATION_TIME = 10  # from the end of a short incident until haven reports it
AFTERMATH_TIME = 120  # for haven to report the last fault
FAILBACK_TIME = 900  # for a failback that haven has delayed
QUIET_INTERVAL = 20  # between two requests, and between two examinations of the status
DESCRIPTORS_SLACK = 20  # for the checks that happen to run
TICK = 0.5
# The states in which haven may wait for an operator after all faults have ended and all commands have been undone.
OPERATOR_CODES = {"release-unconfirmed", "waiting-for-latest-data", "data-in-doubt", "waiting-for-files", "mirror-diverged",
                  "instance-not-promotable"}


class Violation(Exception):
    def __init__(self, name, text):
        super().__init__(text)
        self.name = name


class Trial:
    def __init__(self, site):
        self.site, self.s, self.expect = site, site.s, Expectation(site)
        self.actions, self.loss_accepted = [], False
        self.excused = {workload: set() for workload in site.workloads}  # the writes that were lost where that is allowed
        self.changed_at = self.critical_at = self.observed_at = now()
        self.ok_since = self.current_since = self.began_at = None
        self.demanded = []  # whether service was demanded, for each group in each judged step

    # waiting

    def tick(self):
        sleep(TICK)
        self.site.attend()
        if now() > self.observed_at + 2:
            self.observe()
            self.observe_replicas()

    def wait(self, condition, seconds, start=None):
        """Returns whether the condition came true in time. A busy computer gets up to twice as long."""
        start = start or now()
        while not condition():
            if now() - start - min(self.site.lab.late.between(start, now()), seconds) > seconds:
                return False
            self.tick()
        return True

    def pause(self, seconds):
        end = now() + seconds
        while now() < end - TICK:
            self.tick()
        sleep(max(0, end - now()))

    def unserved(self, workloads=None):
        return [w for w in (self.site.workloads if workloads is None else workloads) if not self.site.clients[w].is_served(self.changed_at)]

    def require_service(self, name, workloads, text, is_demanded=lambda workload: True):
        """Each group must be served within its own bound."""
        start = now()
        for workload in sorted(workloads, key=self.expect.bound):
            bound = self.expect.bound(workload)
            if not self.wait(lambda: not is_demanded(workload) or not self.unserved([workload]), bound, start):
                self.fail(name, [workload], "not served within %d s %s" % (bound, text))

    def fail(self, name, workloads, text):
        raise Violation(name, "%s: %s (%s)" % (", ".join(w.name for w in workloads), text, self.site.clients[workloads[0]].error))

    # truth

    def observe(self):
        """If clients have not been served for 30 s, health is critical."""
        if now() > self.observed_at + 10:  # a command has taken long, and nobody has looked meanwhile
            self.critical_at = now()
        self.observed_at, statuses = now(), self.site.statuses()
        health = {status["health"] for status in statuses.values()}
        self.ok_since = (self.ok_since or now()) if health == {"ok"} and len(statuses) == self.s["nodes"] else None
        is_excused = self.expect.lasting("stop", "maintenance", "packet-loss") or any(map(self.expect.is_invisible, self.site.workloads))
        is_excused = is_excused or self.expect.is_split() or self.expect.commands_in_doubt()
        if "critical" in health or not health or is_excused:
            self.critical_at = now()
        for workload, client in self.site.clients.items():
            since = max(client.last_served(), self.critical_at)
            if client.acks and now() - since - min(self.site.lab.late.between(since, now()), 15) > TRUTH_TIME + 4:
                self.fail("truth", [workload], "not served for %d s, but health is %s" % (now() - since, " or ".join(health)))
        if self.site.paging and (silence := self.site.paging.find_silence(statuses, is_excused)):
            raise Violation("alerts", silence)

    def check_healthy_cluster_survives(self):
        """If health is OK, a power cut of the active node ends in a working service. A fault must be 60 s old."""
        workloads = [w for w in self.site.workloads if not w.needs_fencing or self.s["arbiter"] == "fence"]
        cut = self.begin({"do": "power", "id": -1, "on": "owner", "group": 0, "variant": 0})
        self.require_service("truth", workloads, "of a power cut of %s, although health was OK" % cut.nodes[0])
        self.check_waiting_clients(workloads)
        self.end(-1)
        self.recover()
        self.check_all_writes()

    # alerts

    def repair_pager(self):
        paging = self.site.paging
        paging.repair()
        if not self.wait(lambda: not paging.is_retrying(self.site.statuses()), RETRY_TIME + RECOVERY_TIME):
            raise Violation("alerts", "notifications are not delivered although the pager works")

    def check_incidents(self):
        """No outage was announced while clients were served, and no incident is open without a problem."""
        paging, end = self.site.paging, now() + CLOSING_TIME
        while len(paging.pager.open()) > max(len(status["problems"]) for status in self.site.statuses().values()):
            if now() >= end:
                raise Violation("alerts", "incidents stay open: " + ", ".join(paging.pager.open()))
            sleep(QUIET_INTERVAL)
        if not self.expect.may_have_split(self.actions) and (alarm := paging.find_false_alarm()):
            raise Violation("alerts", alarm)

    # availability

    def has_current_replicas(self):
        try:
            return not self.unserved() and all(client.call(w.has_current_replicas) for w, client in self.site.clients.items())
        except OSError:
            return False

    def observe_replicas(self):
        """Earlier faults are no excuse once the servers have shown current replicas for a while."""
        is_current = self.expect.recent and self.expect.can_settle() and self.has_current_replicas()
        since = self.current_since = max(self.current_since or now(), self.changed_at) if is_current else None
        if since and now() - since - self.site.lab.late.between(since, now()) > SETTLE_TIME:
            if not any(map(self.is_fencing_suspended, self.site.statuses().values())):
                self.site.note("the replicas are current")
                self.expect.recent.clear()

    def check_availability(self):
        expected = list(filter(self.expect.must_serve, self.site.workloads))
        self.demanded += [w in expected for w in self.site.workloads]
        self.site.note("must be served: " + (", ".join(w.name for w in expected) or "nothing"))
        self.pause(3)
        self.require_service("availability", self.site.workloads, "of the last event", self.expect.must_serve)
        self.check_waiting_clients(list(filter(self.expect.must_serve, expected)))
        # An outage lasts until the status has had time to show it, and haven to give up.
        self.wait(lambda: not self.unserved() or now() > self.changed_at + TRUTH_TIME + 8, TRUTH_TIME + 8)

    def check_waiting_clients(self, workloads):
        """After one fault of one node, a client that was waiting either still has its connection, or has been reset."""
        history = self.expect.history
        if len(history) != 1 or len(history[0].nodes) > 1 or self.expect.may_have_split(history):
            return
        start = now()
        for workload in workloads:
            waiter = self.site.clients[workload].waiter
            if (not self.wait(lambda: not waiter.has_waited_since(self.began_at - TRACKING_TIME), RESET_TIME, start) and
                    not self.unserved([workload]) and waiter.is_forgotten(self.wait)):
                self.fail("availability", [workload], "a client still waits on a connection that no server has")

    # no harm

    def check_no_harm(self, action, began):
        """An event that one server survives without a failed request causes none under haven."""
        self.site.note("no request may fail")
        while now() < self.changed_at + action.duration:
            if action.name == "slow":
                self.site.clients[action.workload].visit()
            self.tick()
        for workload, client in self.site.clients.items():
            since = self.changed_at if action.name == "service-restart" and workload is action.workload else began
            # A request may have timed out because the computer was busy.
            failures = [(begin, text) for begin, end, text in client.failures
                        if begin >= since and (end - begin < 1 or self.site.lab.late.between(begin, end) < (end - begin) / 2)]
            if failures:
                raise Violation("harm", "%s: %d requests failed after '%s', the first at %.1f s (%s)" % (
                    workload.name, len(failures), action.name, failures[0][0] - self.site.began, failures[0][1]))

    def check_nobody_is_notified(self, action, count):
        """The end of an earlier incident may still be reported."""
        for line in self.site.notifications()[count:]:
            if line.split()[0] not in ("up", "resolved"):
                raise Violation("harm", "'%s' has caused a notification: %s" % (action.name, line))

    # recovery

    def follow_remedies(self):
        """Runs the commands that the status prints for a listed reason. Returns whether there are any."""
        for name, status in self.site.statuses().items():
            texts = [g["text"] for g in status["groups"] if g["code"] in OPERATOR_CODES]
            texts += [p["remedy"] for p in status["problems"] if p["code"] in OPERATOR_CODES]
            for command in re.findall(r"'haven ((?:move|files) [^']*--accept-loss[^']*|confirm-off \w+)'", " ".join(texts))[:1]:
                self.loss_accepted |= "--accept-loss" in command
                command = command.replace(" NODE ", " %s " % name)  # haven has left the choice to the operator.
                if self.site.haven(*command.split(), *["--yes"] * command.startswith("confirm-off"), node=name) == 0:
                    return True
        return False

    def recover(self):
        """After the last fault, clients are served without a command, or else the printed command ends the outage."""
        if commands := self.expect.commands_in_doubt():
            self.pause(SETTLE_TIME)
            self.site.unfinished += commands
        if not self.wait(lambda: not self.site.unfinished, RECOVERY_TIME):
            raise Violation("recovery", "'haven %s' keeps failing" % " ".join(self.site.unfinished[0].undoing_words()))
        for _ in range(len(self.site.workloads) + 1):
            if self.wait(lambda: not self.unserved(), RECOVERY_TIME):
                return
            if not self.follow_remedies():
                break
        self.fail("recovery", self.unserved() or self.site.workloads, "not served after the last fault")

    def is_healthy(self):
        """An operator clears the failure records, stops what was started by hand, and chooses between diverged files."""
        statuses = self.site.statuses()
        problems = [p for status in list(statuses.values())[:1] for p in status["problems"]]
        for group in {p["group"] for p in problems if "'haven clear" in p["remedy"] and p["group"]}:
            self.site.haven("clear", group)
        for p in problems:
            if p["code"] == "resource-outside-haven" and any(a.name == "started-by-hand" and p["node"] in a.nodes for a in self.actions):
                self.site.nodes[p["node"]].sh("systemctl stop " + p["group"], check=False)
        if any(p["code"] == "mirror-diverged" for p in problems):
            self.loss_accepted = True
            owners = {p["group"]: g["node"] for p in problems for g in list(statuses.values())[0]["groups"] if g["name"] == p["group"]}
            for p in (p for p in problems if p["code"] == "mirror-diverged" and owners[p["group"]]):
                self.site.haven("files", "--accept-loss", p["object"].split()[-1], node=owners[p["group"]])
        return len(statuses) == self.s["nodes"] and all(map(self.is_acceptable, statuses.values())) and not self.unserved()

    def is_acceptable(self, status):
        """Two groups that are apart have no failover on two nodes, and exclusive data has none without fencing."""
        is_limited = (self.s["constraint"] == "apart" and self.s["nodes"] == 2) or any(w.needs_fencing for w in self.site.workloads)
        is_limited |= self.is_fencing_suspended(status)
        problems = [p for p in status["problems"] if not (is_limited and p["code"] in ("no-failover", "fence-limit-reached"))]
        return is_healthy({**status, "problems": problems})

    @staticmethod
    def is_fencing_suspended(status):
        """That lasts for ten minutes after three attempts."""
        return any(p["code"] == "fence-limit-reached" for p in status["problems"])

    def calm_down(self):
        self.recover()
        if self.site.paging:
            self.repair_pager()
        if not self.wait(self.is_healthy, REDUNDANCY_TIME):
            codes = {p["code"] for status in self.site.statuses().values() for p in status["problems"] + status["unconfirmed"]}
            raise Violation("recovery", "the cluster does not become healthy again: " + ", ".join(sorted(codes)))
        self.site.note("healthy")
        for client in self.site.clients.values():  # An event that was not judged may have left a waiter without its server.
            client.waiter.reconnect()
        self.pause(TRACKING_TIME + 0.5)
        self.observe()
        self.check_all_writes()
        self.loss_accepted = False
        if not any(map(self.is_fencing_suspended, self.site.statuses().values())):
            self.expect.history.clear()
            self.expect.recent.clear()

    # safety

    def check_safety(self):
        if self.expect.may_have_split(self.actions):
            return
        for workload, client in self.site.clients.items():
            claim = client.find_two_owners()
            if claim:
                self.fail("safety", [workload], "two nodes answered for the address at %.1f s" % (claim.at - self.site.began))

    def check_writes(self, workload):
        client, stored = self.site.clients[workload], []

        def read():
            try:
                stored.append(client.call(workload.read))
            except OSError:
                pass
            return stored
        acks = list(client.acks)
        if not self.wait(read, RECOVERY_TIME):
            self.fail("recovery", [workload], "the data cannot be read")
        if self.loss_accepted or self.expect.may_have_split(self.expect.history) or self.expect.may_lose_memory(workload):
            self.excused[workload] = {number for _, number in acks} - stored[0]
        kept = stored[0] | self.excused[workload]
        for is_lost, run in itertools.groupby(acks, lambda ack: ack[1] not in kept):
            times = [at for at, _ in run]
            if is_lost and (workload.loss == 0 or sum(min(b - a, 1) for a, b in zip(times, times[1:])) > workload.loss + 2):
                self.fail("safety", [workload], "%d acknowledged writes from %.1f s to %.1f s are lost" % (
                    len(times), times[0] - self.site.began, times[-1] - self.site.began))

    def check_all_writes(self):
        for workload in self.site.workloads:
            if workload.loss is not None:
                self.check_writes(workload)

    # quiet

    def survey(self):
        """What must stay the same while nothing happens: the leader, the groups' nodes and epochs, and haven-core's processes."""
        statuses = self.site.statuses()
        if len(statuses) != self.s["nodes"] or not all(map(self.is_acceptable, statuses.values())):
            codes = {p["code"] for status in statuses.values() for p in status["problems"] + status["unconfirmed"]}
            raise Violation("quiet", "the cluster has become unhealthy: " + ", ".join(sorted(codes)))
        return {name: (status["leader"], [(g["name"], g["node"], g["epoch"]) for g in status["groups"]])
                for name, status in statuses.items()}

    def count_descriptors(self):
        """Of each haven-core, by its PID."""
        return {pid: len(os.listdir("/proc/%d/fd" % pid)) for machine in self.site.c.machines() for pid in machine.pids("haven-core")}

    def end_faults(self):
        """The rest of the scenario is long, so the clients send few requests."""
        self.calm_down()
        self.check_safety()
        self.site.note("quiet time")
        for client in self.site.clients.values():
            client.slow_down(QUIET_INTERVAL)

    def stay_quiet(self, seconds):
        """Without a fault or a command, no request fails, nothing moves or restarts, and nobody is notified."""
        end = now() + seconds
        sleep(AFTERMATH_TIME)
        notified = len(self.site.notifications())
        is_away = any(g["node"] not in ("", "alpha") for g in self.site.nodes["alpha"].status()["groups"])
        sleep(min(FAILBACK_TIME, seconds / 2) if is_away and self.s["failback"] == "auto" else 0)
        began, before, descriptors = now(), self.survey(), self.count_descriptors()
        while now() < end:
            sleep(QUIET_INTERVAL)
            if (seen := self.survey()) != before:
                raise Violation("quiet", "the cluster has changed from %s to %s" % (before, seen))
        for workload, client in self.site.clients.items():
            if client.failures and client.failures[-1][0] >= began:
                self.fail("quiet", [workload], "a request failed at %.1f s" % (client.failures[-1][0] - self.site.began))
        for line in self.site.notifications()[notified:]:
            if line.split()[0] not in ("up", "resolved"):
                raise Violation("quiet", "a notification without a cause: " + line)
        later = self.count_descriptors()
        if later.keys() != descriptors.keys() or any(later[pid] > count + DESCRIPTORS_SLACK for pid, count in descriptors.items()):
            raise Violation("quiet", "haven-core has restarted or leaks descriptors: first %s, then %s" % (descriptors, later))

    # the history

    def resolve(self, step):
        names, workload = self.site.names, self.site.workloads[step["group"]]
        owner = names.index(self.site.clients[workload].owner() or names[0])
        if step["on"] in ("all", "none"):
            return names if step["on"] == "all" else []
        return [names[(owner + {"owner": 0, "other": 1, "third": 2 if len(names) > 2 else 1}[step["on"]]) % len(names)]]

    def begin(self, step):
        site = self.site
        action = ACTIONS[step["do"]](site, site.workloads[step["group"]], self.resolve(step), step["variant"])
        site.note("BEGIN %s %s of %s on %s" % (action.name, action.variant or "", action.workload.name, ", ".join(action.nodes) or "-"))
        served, files = set(site.workloads) - set(self.unserved()), site.configuration_files()
        is_settled = now() > self.changed_at + 3 and all(map(self.expect.must_serve, served))
        site.active[step["id"]] = action
        self.actions.append(action)
        self.expect.record(action)
        if site.paging and not action.is_work and step["id"] >= 0:
            site.paging.disturb()
        self.began_at = now()
        action.begin()
        self.changed_at = now()
        if action.is_command and action.status is not None and is_settled:
            self.check_command(action, served, files)
        return action

    def check_command(self, action, served, files):
        """A command leaves the groups running, or stopped as asked. One that fails has changed nothing."""
        if action.name == "stop" or self.expect.lasting("stop", "maintenance"):
            return
        self.require_service("planned", served, "after '%s' exited with %d" % (action.name, action.status))
        if action.status != 0 and not self.wait(lambda: self.site.configuration_files() == files, RECOVERY_TIME):
            lines = {line for a, b in zip(files, self.site.configuration_files()) for line in set(a.splitlines()) ^ set(b.splitlines())}
            raise Violation("planned", "'%s' failed, but has changed the configuration: %r" % (action.name, sorted(lines)))

    def end(self, key):
        action = self.site.active.pop(key)
        self.site.note("END %s on %s" % (action.name, ", ".join(action.nodes) or "-"))
        if action.name == "disk-failure":
            self.expect.record(action)
        action.end()
        self.site.attend()
        self.changed_at = now()

    def run(self):
        self.site.start()
        self.calm_down()
        for previous, step in zip([{}] + self.s["history"], self.s["history"]):
            if "calm" in step:
                self.calm_down()
                continue
            if "do" in step and previous.get("wait") == "judge":  # The other waits let a fault meet a cluster that is still recovering.
                self.wait(lambda: not self.expect.recent or not self.expect.can_settle(), CATCH_UP_TIME)
            if "calm" in previous and "do" in step and ACTIONS[step["do"]].is_work:
                self.pause(NOTIFICATION_TIME)
            began, was_at_rest, was_ok, notified = now(), self.expect.is_at_rest(), self.ok_since, len(self.site.notifications())
            action = self.begin(step) if "do" in step else self.end(step["end"])
            self.check_availability() if step["wait"] == "judge" else self.pause(step["wait"])
            if step["wait"] == "judge" and was_at_rest and action and action.is_routine:
                self.check_no_harm(action, began)
                if was_ok and action.is_work:
                    self.check_nobody_is_notified(action, notified)
            self.pause(step.get("lasts", 0))
            self.check_safety()
            if step["wait"] == "judge" and self.ok_since and self.site.actions("cannot-start", "disk-full", "disk-failure", "arbiter-down"):
                self.check_fault_is_seen()
        self.calm_down()
        if self.ok_since:
            self.check_healthy_cluster_survives()
        self.check_safety()
        if self.site.paging or self.s.get("quiet"):
            self.end_faults()
        if self.site.paging:
            self.check_incidents()
        if self.s.get("quiet"):
            self.stay_quiet(self.s["quiet"])
        self.site.c.check_end()

    def check_fault_is_seen(self):
        """Health is OK although something is broken, so a power cut must do no harm."""
        if self.wait(lambda: not self.ok_since, OK_TIME) or len(self.site.active) > 1:
            return
        workload = next(iter(self.site.active.values())).workload
        cut = self.begin({"do": "power", "id": -1, "on": "owner", "group": self.site.workloads.index(workload), "variant": 0})
        is_excused = workload.needs_fencing and self.s["arbiter"] != "fence"
        if not self.wait(lambda: is_excused or not self.unserved([workload]), self.expect.bound(workload)):
            self.fail("truth", [workload], "health was OK for 60 s, but the service did not survive a power cut of " + cut.nodes[0])
        self.end(-1)


def run_scenario(s, product=None):
    """Returns {"property", "text", "story"}. The property is None if the scenario passed, and "lab" if it could not be run.
    A scenario that passed also has "demanded"; see Trial."""
    with SimulatedLab(seed=s["seed"]) if s.get("simulated") else Lab(memory=True) as lab:
        site = Site(lab, s, product)
        try:
            trial = Trial(site)
            trial.run()
            return {"property": None, "text": "%d of %d judgments excused" % (trial.demanded.count(False), len(trial.demanded)),
                    "story": site.story(), "demanded": trial.demanded}
        except Violation as violation:
            return {"property": violation.name, "text": str(violation), "story": site.story()}
        except (AssertionError, OSError, RuntimeError, subprocess.TimeoutExpired) as error:
            return {"property": "lab", "text": repr(error)[:2000], "story": site.story()}
        finally:
            for machine in lab.machines.values():
                machine.stand_still(False)

"""Computes from the faults alone whether a group must be served. Where that depends on a race, it need not be."""
import itertools

from .scenario import is_strong

FAILURE_TIMEOUTS = {"dead = 3s": 3, "profile = default": 0.5, "profile = fast": 0.1, "profile = wan": 5, "profile = auto": 2}
CHECK_TIMES = {"none": 0, "default": 4, "slow": 18}
OTHER_NODE_INTERVAL = 600  # A group with storage that has failed everywhere tries another node only this often.
# These actions concern no node's copy of the data.
HARMLESS_TO_DATA = {"backend-down", "provider-down", "system-upgrade", "arbiter-down", "long-transaction", "started-by-hand",
                    "address-added", "typing-error", "slow", "maintenance-page", "service-restart"}
# These actions are over as soon as they have begun.
MOMENTARY = {"crash", "havend-crash", "network-restart", "move", "chore", "database-restart", "service-restart"}
NODE_FAULTS = ("power", "pause", "cable", "silence", "partition", "packet-loss", "disk-failure", "network-restart", "havend-crash")


class Expectation:
    """`history` has the actions that have begun since the cluster was last calm and healthy. `recent` has those that have begun since
    the servers themselves last showed current replicas, with no fault in effect."""

    def __init__(self, site):
        self.site, self.s, self.history, self.recent = site, site.s, [], []

    def record(self, action):
        self.history.append(action)
        self.recent.append(action)

    def can_settle(self):
        """Whether nothing keeps the replicas and the arbiter from catching up."""
        site = self.site
        return (all(action.name in (MOMENTARY | HARMLESS_TO_DATA) - {"arbiter-down"} for action in site.active.values()) and
                not site.unfinished and all(site.is_awake(name) and node.running() for name, node in site.nodes.items()))

    def lasting(self, *kinds):
        """The actions in effect. A command stays in effect until it has been undone."""
        return self.site.actions(*kinds) + [action for action in self.site.unfinished if action.name in kinds]

    def concerns(self, kind, workload):
        return [action for action in self.lasting(kind) if action.workload is workload]

    def reaches(self, name, net):
        return not self.site.is_cut(("cable", "silence"), name, net)

    def hears(self, a, b):
        return (any(self.reaches(a, net) and self.reaches(b, net) for net in self.site.networks) and
                not any(action.separates(a, b) or action.separates(b, a) for action in self.site.actions("partition")))

    def is_voting(self, name):
        return self.site.is_awake(name) and not self.site.affected("havend-stop", name)

    def sides(self):
        """The sets of nodes that hear each other, or None if the nodes do not fall into such sets."""
        voters = list(filter(self.is_voting, self.site.names))
        sides = {frozenset(b for b in voters if a == b or self.hears(a, b)) for a in voters}
        return None if any(a & b for a, b in itertools.combinations(sides, 2)) else sides

    def reaches_arbiter(self, side):
        networks = {"witness": self.site.networks, "etcd": ["front"], "ping": ["front"]}.get(self.s["arbiter"])
        return not networks or any(self.reaches(name, net) for name in side for net in networks)

    def sides_with_quorum(self):
        """The sides of which one certainly has the quorum. The arbiter may refuse a half that has missed a change."""
        sides = self.sides() or []
        majority = [side for side in sides if 2 * len(side) > self.s["nodes"]]
        halves = [side for side in sides if 2 * len(side) == self.s["nodes"] and self.reaches_arbiter(side)]
        disturbing = [action for action in self.recent
                      if action.name in NODE_FAULTS + ("arbiter-down", "havend-stop", "shutdown", "disk-full")]
        is_first_fault = len(disturbing) == 1 and (self.s["nodes"] == 2 or self.s["arbiter"] != "none")
        return majority or (halves if is_first_fault else [])

    def has_all_it_needs(self, workload, name):
        site = self.site
        is_full = any(name in action.nodes and action.variant == "/mnt" for action in site.actions("disk-full"))
        has_bad_disk = is_full or site.affected("disk-failure", name)
        is_in_cloud = site.cloud and workload is site.workloads[0]
        return (self.reaches(name, "front") and not (workload.is_replicated and has_bad_disk) and
                not any(name in action.nodes for action in self.concerns("cannot-start", workload) + self.lasting("standby")) and
                not (is_in_cloud and site.actions("provider-down") and site.cloud.holder() != name))

    def is_invisible(self, workload):
        """Whether the group has a fault that haven can notice only with a check that the group lacks."""
        site, is_checked = self.site, self.s["check"] != "none"
        is_in_cloud = site.cloud and workload is site.workloads[0]
        return bool((self.concerns("hang", workload) and not (workload.hang_detection or is_checked)) or
                    (workload.uses_backend and site.actions("backend-down") and not is_checked and workload.name != "director") or
                    (workload.is_replicated and any(action.variant == "/mnt" for action in site.actions("disk-full")) and
                     not workload.is_database) or
                    (is_in_cloud and site.actions("silence")))

    def faults_of_data(self, workload, actions):
        return [action for action in actions if action.name not in HARMLESS_TO_DATA and
                (action.workload is workload or action.name not in ("crash", "hang", "cannot-start") or self.s["constraint"] == "with")]

    def may_lose_memory(self, workload):
        """Data that is only in memory must survive one fault of one node."""
        return workload.is_volatile and sum(max(1, len(action.nodes)) for action in self.faults_of_data(workload, self.history)) > 1

    def has_current_data(self, workload):
        """After one fault of one node, another node has all writes."""
        relevant = self.faults_of_data(workload, self.recent)
        if not workload.is_replicated or not relevant:
            return True
        is_released = not workload.needs_fencing or self.s["arbiter"] == "fence" or relevant[0].name not in NODE_FAULTS
        is_released |= self.s["arbiter"] == "disk" and relevant[0].name == "cable"  # the node reports its stop through the disk
        return len(relevant) == 1 and len(relevant[0].nodes) <= 1 and is_released

    def is_prevented(self, workload):
        """Whether a single server would not serve either, or the operator has asked for that."""
        site = self.site
        lock_is_out_of_reach = workload.holds_lock and (len(self.sides() or []) != 1 or site.actions("pause"))
        return bool(self.concerns("stop", workload) or self.lasting("maintenance") or self.is_invisible(workload) or lock_is_out_of_reach or
                    (workload.uses_backend and any(action.variant == 2 for action in site.actions("backend-down"))) or
                    (workload.uses_dependency and site.actions("dependency-down")) or
                    any(action.status == 0 for action in self.lasting("apply-mistake")))

    def candidates(self, workload, side):
        if self.is_prevented(workload) or not self.has_current_data(workload):
            return set()
        return {name for name in side if self.has_all_it_needs(workload, name)}

    def can_serve(self, workload, side):
        own, constraint, index = self.candidates(workload, side), self.s["constraint"], self.site.workloads.index(workload)
        if index > 1 or constraint == "none":
            return bool(own)
        other = self.candidates(self.site.workloads[1 - index], side)
        if constraint == "apart":
            return len(own) > 1 and (not workload.is_replicated or own == set(self.site.names))
        return bool(own if index == 0 else own & other if constraint == "with" else own and other)

    def must_serve(self, workload):
        site = self.site
        if site.actions("packet-loss") or any(action.variant != "both ways" for action in site.actions("partition")):
            return False
        if any(action.variant == "/var/lib" for action in site.actions("disk-full")) and len(self.recent) > 1:
            return False
        results = [self.can_serve(workload, side) for side in self.sides_with_quorum()]
        return bool(results) and (all(results) if is_strong(self.s) else any(results))

    def may_hold_still(self, workload):
        """Whether the group has storage, may have failed on every node, and may be waiting on one that still cannot run it."""
        def is_failure(action):
            if action.name in ("crash", "hang", "cannot-start"):
                return action.workload is workload
            return (action.name == "disk-failure" or (action.name == "disk-full" and action.variant == "/mnt") or
                    (action.name == "dependency-down" and workload.uses_dependency))
        awake = set(filter(self.site.is_awake, self.site.names))
        failed = {name for action in self.history if is_failure(action) for name in action.nodes}
        return (workload.is_replicated and awake <= failed and
                any(action.name != "crash" and is_failure(action) and awake & set(action.nodes) for action in self.site.active.values()))

    def bound(self, workload):
        """The seconds for the failure timeout, the detection of the fault, the restart attempts and the start."""
        attempts = 1 + (int(self.s["restart"][0]) if self.s["on-failure"] == "restart" else 0)
        related = self.site.workloads[:2] if self.s["constraint"] != "none" else []
        start_time = sum(each.start_time for each in related) if workload in related else workload.start_time
        hang = max((action.workload.hang_detection or 0) + 10 for action in self.history) if any(
            action.name in ("hang", "disk-failure", "disk-full", "shared-memory-removed") for action in self.history) else 0
        silence = 20 if any(action.name == "silence" for action in self.history) else 0
        slow = max((action.page() for action in self.site.actions("slow")), default=0)
        return (15 + 3 * FAILURE_TIMEOUTS[self.s["timing"]] + (attempts + 1) * start_time + CHECK_TIMES[self.s["check"]] + hang + silence +
                slow + OTHER_NODE_INTERVAL * self.may_hold_still(workload))

    def is_at_rest(self):
        """Whether the cluster is healthy, and nothing but the next action could interrupt a client."""
        may_fail_back = self.s["failback"] == "auto" and any(client.owner() != self.site.names[0] for client in self.site.clients.values())
        return not self.history and not may_fail_back and self.s["timing"] != "profile = fast"

    def may_have_split(self, actions):
        """Whether a weak quorum has allowed two owners."""
        return not is_strong(self.s) and any(action.name in NODE_FAULTS[1:] for action in actions)

    def is_split(self):
        """Whether both sides may serve now. Neither knows that clients still send to the other one after it has stopped."""
        return not is_strong(self.s) and bool(self.site.actions("partition"))

    def commands_in_doubt(self):
        """The commands whose undoing may have been discarded with one side's state."""
        return [action for action in self.history if action.name in ("stop", "standby", "maintenance") and action.status is not None
                and self.may_have_split(self.history)]

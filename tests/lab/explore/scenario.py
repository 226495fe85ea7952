"""Generates a scenario from a seed. A scenario is a JSON object: the settings, the `workloads`, and a `history` of steps.

A step is {"do": FAULT or COMMAND, "id", "on", "group", "variant", "wait"}, {"end": ID, "wait"} or {"calm": true}. `on` is relative to the
node that serves the group at that moment. `wait` is a number of seconds, or "judge" to wait until the clients are served.
A scenario with `simulated` runs on the simulated clock, and ends with `quiet` seconds in which nothing may happen. With `pager`,
it has an unreliable receiver of notifications, and a step can have `lasts`, a further wait in seconds."""
import copy
import itertools
import random

from .faults import ACTIONS
from .paging import LOSSES_OF_A_NODE
from .workloads import WORKLOADS

# The first value is the one to which a failed scenario is shrunk.
SETTINGS = {
    "nodes": [2, 2, 3, 4],
    "links": [1, 2],
    "arbiter": ["witness", "none", "ping", "disk", "etcd", "fence"],
    "timing": ["dead = 3s", "profile = default", "profile = fast", "profile = wan", "profile = auto"],
    "family": [4, 6],
    "provider": ["none"] * 10 + ["hetzner-floating", "hetzner-alias", "aws-private", "aws-elastic", "aws-route", "openstack-floating"],
    "constraint": ["none", "none", "with", "apart", "after"],
    "check": ["none", "default", "slow"],
    "failback": ["manual", "auto"],
    "on-failure": ["restart", "move"],
    "restart": ["3 in 5m", "1 in 5m"],
    "freeze-timeout": ["45s", "0s"],
    "start-time": [0, 4],
    "editor": ["Linux", "Linux", "Linux", "Windows"],
}
# What can run on the simulated clock. etcd is a Go program, and the providers' servers are threads that keep the real time.
# Heartbeats take half of the processor time, so the profiles with short intervals are rare.
SIMULATED_SETTINGS = {**SETTINGS, "arbiter": ["witness", "none", "ping", "disk", "fence"], "provider": ["none"],
                      "timing": ["dead = 3s", "profile = auto"] * 3 + ["profile = default", "profile = wan"] * 6 + ["profile = fast"]}
SIMULATED_WORKLOADS = ["everywhere", "process", "warm"]
QUIET_TIME = 7200
WAITS = [0, 0.3, 1, 4, 12, "judge", "judge", "judge", "judge"]
OUTAGE_WAIT, REDUNDANCY_WAIT = 75, 930  # For the notification of an outage, and of a lost node.


def is_strong(s):
    return s["nodes"] % 2 == 1 or s["arbiter"] not in ("none", "ping")


def is_valid(s):
    workloads = [WORKLOADS[name] for name in s["workloads"]]
    return (len(workloads) > 0 and (s["nodes"] % 2 == 0 or s["arbiter"] == "none") and (s["arbiter"] != "fence" or s["nodes"] == 2) and
            (is_strong(s) or not any(w.needs_strong_quorum for w in workloads)) and
            (s["provider"] == "none" or (s["family"] == 4 and is_strong(s) and s["workloads"][0] != "director")) and
            (s["constraint"] == "none" or (len(workloads) > 1 and not (workloads[0].is_replicated and workloads[1].is_replicated))) and
            (s["provider"] == "none" or not workloads[0].keeps_connections) and
            (s["family"] == 4 or "mysql" not in s["workloads"]) and
            (s["constraint"] != "with" or "everywhere" not in s["workloads"][:2]) and
            all(step["group"] < len(workloads) and ACTIONS[step["do"]].applies(s, workloads[step["group"]])
                for step in s.get("history", []) if "do" in step))


def generate_action(chance, s, ids, wait):
    group = chance.randrange(len(s["workloads"]))
    actions = [a for a in ACTIONS.values() if a.applies(s, WORKLOADS[s["workloads"][group]])]
    action = chance.choices(actions, [a.weight for a in actions])[0]
    return {"do": action.name, "id": next(ids), "on": chance.choice(action.targets), "group": group,
            "variant": chance.choice(action.variants), "wait": wait}


def generate_episode(chance, s, ids):
    """One to three actions, which overlap or follow each other. All of them end."""
    steps, unfinished = [], []
    for _ in range(chance.choice([1, 2, 2, 3])):
        steps.append(generate_action(chance, s, ids, chance.choice(WAITS)))
        unfinished.append(steps[-1]["id"])
        if chance.random() < 0.25:
            steps.append({"end": unfinished.pop(chance.randrange(len(unfinished))), "wait": chance.choice(WAITS)})
    chance.shuffle(unfinished)
    return steps + [{"end": each, "wait": chance.choice(WAITS)} for each in unfinished]


def generate_history(chance, s):
    """Most is demanded after one fault in a healthy cluster, so some histories have only such faults, on the active node if possible."""
    ids, history = itertools.count(), []
    if chance.random() < 0.4:
        for _ in range(5):
            step = generate_action(chance, s, ids, "judge")
            step["on"] = "owner" if "owner" in ACTIONS[step["do"]].targets and chance.random() < 0.7 else step["on"]
            history += [step, {"end": step["id"], "wait": 0}, {"calm": True}]
        return history[:-1]
    for episode in range(chance.choice([2, 3])):
        history += [{"calm": True}] * (episode > 0 and chance.random() < 0.7) + generate_episode(chance, s, ids)
    return history


def generate(seed, simulated=False):
    chance = random.Random(seed)
    settings, workloads = (SIMULATED_SETTINGS, SIMULATED_WORKLOADS) if simulated else (SETTINGS, sorted(WORKLOADS.keys() - {"mysql"}))
    while True:
        s = {name: chance.choice(values) for name, values in settings.items()}
        s.update({"simulated": True, "quiet": QUIET_TIME, "pager": True} if simulated else {})
        s["arbiter"] = s["arbiter"] if s["nodes"] % 2 == 0 else "none"
        s["workloads"] = chance.sample(workloads, chance.choice([1, 1, 2, 2, 3]))
        # MySQL and MariaDB share their port and their option file, so they take turns.
        s["workloads"] = ["mysql" if name == "mariadb" and seed % 2 and s["family"] == 4 else name for name in s["workloads"]]
        if is_valid(s):
            history = generate_history(chance, s)
            if simulated:
                step = chance.choice([step for step in history if "do" in step])
                step["lasts"] = REDUNDANCY_WAIT if step["do"] in LOSSES_OF_A_NODE and chance.random() < 0.25 else OUTAGE_WAIT
            return {"seed": seed, **s, "history": history}


def choices(s):
    """The choices of which the pairs are counted."""
    return sorted({"%s=%s" % (name, s[name]) for name in SETTINGS} | {"groups=%d" % len(s["workloads"])} |
                  {"workload=" + name for name in s["workloads"]} | {"action=" + step["do"] for step in s["history"] if "do" in step})


def pairs(chosen):
    return set(itertools.combinations(chosen, 2))


def valid_pairs(simulated):
    """The pairs that the generator produces, estimated from a sample."""
    return set().union(*(pairs(choices(generate(seed, simulated))) for seed in range(10000)))


def choose_seed(chance, covered, simulated):
    """Returns the seed that covers most new pairs for the size of its cluster, of a few random ones."""
    def gain(seed):
        s = generate(seed, simulated)
        return len(pairs(choices(s)) - covered) / (s["nodes"] * len(s["workloads"]))

    return max((chance.randrange(1 << 32) for _ in range(40)), key=gain)


def without_actions(s, ids):
    return {**s, "history": [step for step in s["history"] if step.get("id", step.get("end")) not in ids]}


def without_group(s, index):
    smaller = copy.deepcopy(without_actions(s, {step["id"] for step in s["history"] if step.get("group") == index}))
    del smaller["workloads"][index]
    for step in smaller["history"]:
        if step.get("group", 0) > index:
            step["group"] -= 1
    return {**smaller, "constraint": s["constraint"] if index > 1 else "none", "provider": s["provider"] if index > 0 else "none"}


def simpler(s):
    """Valid scenarios with one action, group, pause or setting less."""
    candidates = [without_actions(s, {step["id"]}) for step in s["history"] if "do" in step]
    candidates += [{**s, "quiet": 0}] if s.get("quiet") else []
    candidates += [without_group(s, index) for index in range(len(s["workloads"]))]
    candidates += [{**s, "history": s["history"][:i] + s["history"][i + 1:]} for i, step in enumerate(s["history"]) if "calm" in step]
    candidates += [{**s, name: values[0]} for name, values in SETTINGS.items() if s[name] != values[0]]
    return [candidate for candidate in candidates if is_valid(candidate)]

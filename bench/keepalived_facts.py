"""Reduces keepalived's dump and a haven configuration to the same facts: a dictionary from (type, subject...) to a value.

A group is a sync group, or an instance outside of one. The two sides name a group by its lowest virtual IP. Not compared are the
details of VRRP itself (router ID, authentication, multicast, the skew time, which depends on the other nodes, and the number of
gratuitous ARP packets at a failover), the HTTP version of a check, which events are mailed, and the test of file permissions that
enable_script_security makes."""
import collections
import ipaddress
import math
import os
import re
import shlex

import keepalived_failover

STATES = {"Master": "MASTER", "Backup": "BACKUP", "Fault": "FAULT", "Stop": "STOP"}
FORWARDING = {"NAT": "masq", "DR": "direct", "TUN": "tunnel"}
# For each type of fact, what a remark must mention to explain a difference in it.
KEYWORDS = {
    "timing": r"advert_int|down_timer_adverts",
    "address": r"scope|address option|listed twice|use_vmac|virtual_ipaddress",
    "failback": r"preempt",
    "master": r"preempt|same priority|tracked by only some|tracked with different|limits the priority",
    "priority": r"tracked by only some|tracked with different",
    "tracked": r"tracked by only some|tracked with different|timeout: |init_fail|shell syntax|whole seconds|'process' line|"
               r"full_command|quorum_max|param_match|delay: |track_file|track_bfd|dont_track_primary|no_track",
    "routes": r"routes or rules|virtual_r",
    "notify": r"notify|name an account",
    "vmac": r"use_vmac|use_ipvlan",
    "drops packets": r"no_accept|vrrp_strict",
    "periodic ARP": r"garp_master_refresh",
    "static": r"static_",
    "mail": r"mail address|notification_email",
    "synchronization": r"lvs_sync_daemon",
    "virtual": r"virtual_server|inhibit_on_failure|persistence|scheduler|flag-",
    "quorum": r"quorum: ",
    "startup": r"alpha|omega",
    "real": r"real_server: |virtual_server",
    "server script": r"notify_up|notify_down|quorum_up|quorum_down",
    "checks": r"has no port|connect_ip|_CHECK: |misc_dynamic|delay_before_retry|regex_|bind_|fwmark|virtual_server",
}


def normal_call(argv, user):
    """A program by its base name if it is found in PATH, its arguments, and its user and group."""
    if argv[0] == "/usr/bin/env":
        argv = [os.path.normpath("/" + argv[1].lstrip("/")) if "/" in argv[1] else argv[1], *argv[2:]]
    return (re.sub(r"^(/usr)?/s?bin/", "", argv[0]), *argv[1:]), user


def normal_script(argv, user):
    """Commands that only test for a process or a port are the same as the native checks."""
    argv, user = normal_call(argv, user)
    if (argv[:2] == ("killall", "-0") and len(argv) == 3 and user == "root:root") or (argv[0] == "pidof" and len(argv) == 2):
        return "process", argv[-1], 1
    if match := re.fullmatch(r"<\s*/dev/tcp/([^/]+)/(\d+)", " ".join(argv)):
        return "tcp", match[1], match[2]
    return "command", argv, user


def normal_route(text):
    """The words of a route or rule without their order and without defaults."""
    for pattern, other in ((r"\b(inet6?|no_track|to|tos 0x0|from all)\b", ""), (r"default|::/0", "0.0.0.0/0"),
                           (r"\bprepend\b", "add"),  # both keep an existing route, unlike "replace"
                           (r"\blookup\b", "table"), (r"\bpref(erence)?\b", "priority"),
                           (r"priority 16[0-3]\d\d\b", "")):  # keepalived counts down from 16384
        text = re.sub(pattern, other, text)
    return tuple(sorted(re.sub(r"/(32|128)$", "", word) for word in text.split()))


def endpoint(address, port):
    return "%s:%s" % (ipaddress.ip_address(address.strip("[]")), port or 0)


def group_name(addresses, fallback):
    return min((str(address.ip) for address in addresses), default=fallback)


def weights_of(tracked):
    """Names each tracked thing without its timing."""
    return {thing[:3 if thing[0] == "tcp" else 2]: weight for thing, weight in sorted(tracked, key=lambda entry: -entry[1])}


# ---- keepalived ----

def blocks(dump, head):
    """Each block that begins with a line ' HEAD = NAME', as (NAME, text)."""
    return re.findall(r"^ %s = ([^,\n]+)(.*\n(?:  .*\n)*)" % head, dump, re.M)


def field(text, name, default=None):
    match = re.search(r"^\s*%s ?= ?(.*)" % re.escape(name), text, re.M)
    return match[1].strip() if match else default


def number(text, name, default=0):
    return float(field(text, name, str(default)).split()[0])


def entries(text, head):
    match = re.search(r"^( +)%s.*\n((?:\1 .*\n)*)" % head, text, re.M)
    return [line.strip() for line in match[2].splitlines()] if match else []


def arguments(quoted):
    return re.findall(r"'(.*?)'(?= '|$)", quoted) if quoted.startswith("'") else [quoted.replace("'", "")]


class Keepalived:
    def __init__(self, jail):
        self.jail, self.facts, self.members = jail, {}, {}
        self.log, self.vrrp, self.lvs = jail.dump()

    def account(self, ids):
        return ":".join(self.jail.accounts[int(n)] for n in ids.split(":"))

    def script(self, name):
        text = dict(blocks(self.vrrp, "VRRP Script"))[name]
        interval = number(text, "Interval")
        return (*normal_script(arguments(field(text, "Command")), self.account(field(text, "Script uid:gid"))), interval,
                number(text, "Timeout") or interval, number(text, "Fall"), number(text, "Rise"),
                *re.findall(r"vrrp_script\s+%s\s*\{[^}]*(init_fail)" % re.escape(name), self.jail.text))  # not in the dump after a run

    def process(self, name):
        """keepalived reacts at once; the closest check runs every second."""
        text = dict(blocks(self.vrrp, "VRRP Track process"))[name]
        options = re.findall(r"Parameters = .*|Max processes.*|Full command = true|delay = (?!0\.0+s).*", text)
        return ("process", field(text, "Process"), int(number(text, "Min processes")), 1, 1, 1, 1, *options)

    def tracked(self, text):
        """Each tracked thing with its weight."""
        describe = {"scripts": self.script, "process": self.process, "interfaces": lambda name: ("interface", name),
                    "files": lambda name: ("file", name), "BFDs": lambda name: ("bfd", name)}
        for kind, function in describe.items():
            for line in entries(text, "Tracked " + kind):
                name, weight, rest = re.match(r"([^ ,]+)\D*?(-?\d+)(.*)", line).groups()
                yield (*function(name), *rest.split()), int(weight)

    def addresses(self, text):
        for line in entries(text, r"Virtual IP \(") + entries(text, "Virtual IP Excluded"):
            first, *rest = line.split()
            address = ipaddress.ip_interface(first)
            options = dict(zip(rest[::2], rest[1::2] + [""]))
            device, label = options.pop("dev"), options.pop("label", "").partition(":")[2]
            usual = {"scope": "global", "brd": str(address.network.broadcast_address), "set": "", "preferred_lft": "forever"}
            yield address, (device, label, *(option for option in options.items() if usual.get(option[0]) != option[1]))

    def notifications(self, text, kind, name, priority):
        for state, command, ids in re.findall(r"(\w[\w ]*) state transition script = (.*), uid:gid (\S+)", text):
            for each in STATES.values() if state == "Generic" else [STATES.get(state, state)]:
                more = [kind, name, each, str(priority)] if state == "Generic" else []
                yield each, normal_call(arguments(command) + more, self.account(ids))

    def group(self, name, sync, instances):
        addresses = [entry for _, text in instances for entry in self.addresses(text)]
        key = group_name([address for address, _ in addresses], name)
        tracked, calls, priorities = {(("interface", options[0].split("@")[-1]), 0) for _, options in addresses}, [], set()
        for instance, text in instances:
            weights = set(self.tracked(text + sync))
            base = int(number(text, "Priority"))
            member = keepalived_failover.Member(base + sum(weight for _, weight in weights if weight > 0), {},
                                                field(text, "Preempt") != "disabled", base == keepalived_failover.OWNER_PRIORITY)
            self.members.setdefault(key, member)
            priority = keepalived_failover.keepalived_rank(member, 0)
            tracked |= {(thing, abs(weight)) for thing, weight in weights}
            if "interface tracking disabled" in text:
                tracked.add((("dont_track_primary",), 0))
            elif field(text, "Interface") != "not configured":
                tracked.add((("interface", field(text, "Interface").split()[-1]), 0))
            calls += self.notifications(text, "INSTANCE", instance, priority)
            priorities |= {priority} if any(weight for _, weight in weights) else set()
            delay = "manual" if field(text, "Preempt") == "disabled" else number(text, "Preempt delay")
            self.facts.setdefault(("failback", key), set()).add(delay)
            for fact, pattern in (("vmac", r"Use (VMAC|IPVLAN)"), ("drops packets", r"(?s)Priority = (?!255).*Accept = disabled")):
                if re.search(pattern, text):
                    self.facts[fact, key] = True
            if interval := number(text, "Gratuitous ARP refresh"):
                self.facts.update({("periodic ARP", str(address)): (interval, int(number(text, "Gratuitous ARP refresh repeat")))
                                   for address, _ in self.addresses(text)})
            rules = ["add " + rule.replace("protocol 18", "") for rule in entries(text, "Virtual Rules")]
            for line in entries(text, "Virtual Routes") + rules:
                self.facts.setdefault(("routes", key), set()).add(normal_route(line))
        self.facts.update({("address", key, str(address), options[0]): options[1:] or None for address, options in addresses})
        self.facts["tracked", key] = tracked
        self.members[key].weights = weights_of(tracked)
        self.facts["priority", key] = priorities or None
        self.facts["notify", key] = sorted(calls + list(self.notifications(sync, "GROUP", name, 0))) or None

    def groups(self):
        members, instances = collections.defaultdict(list), blocks(self.vrrp, "VRRP Instance")
        for name, text in instances:
            members[field(text, "Sync group", name)].append((name, text))
            advert = number(text, "Advert interval") / (1000 if "milli" in field(text, "Advert interval") else 1)
            self.facts.setdefault(("timing",), set()).add((advert, int(number(text, "Down timer adverts"))))
        for name, each in members.items():
            self.group(name, dict(blocks(self.vrrp, "VRRP Sync Group")).get(name, ""), each)
        if re.search(r"-< Static", self.vrrp):
            self.facts["static",] = True

    def checks(self, text):
        interval, retries = number(text, "Delay loop") / 1e6, int(number(text, "Retries"))
        rhythm = (interval, retries + 1, number(text, "Delay before retry") / 1e6 if retries else None)
        method = field(text, "Keepalive method").split(",")[0]
        if method == "MISC_CHECK":
            yield (*normal_call(arguments(field(text, "script")), self.account(field(text, "uid:gid"))),
                   number(text, "timeout") or interval, *rhythm, *re.findall("dynamic = YES", text))
            return
        address, _, port = field(text, "Dest").rpartition(":")
        source = field(text, "Bind to", "").rpartition("]")[0].strip("[")
        common = (endpoint(address, None if method == "PING_CHECK" else port), source, number(text, "Timeout"), *rhythm,
                  *re.findall(r"Bind i/f.*|Mark = .*", text))
        for url in re.split(r"^ +Checked url = ", text, flags=re.M)[1:]:
            yield ("https" if method == "SSL_GET" else "http", url.split("\n")[0], field(url, "Virtual host") or field(text, "Virtualhost"),
                   status_set(entries(url, "HTTP Status Code")), field(url, "Regex", '""')[1:-1], field(url, "digest"), *common,
                   *re.findall(r"Regex (?:no match|m.. offset.*|options: *\S.*)", url))
        if method == "DNS_CHECK":
            yield ("dns", field(text, "Name"), field(text, "Type"), *common)
        elif not method.endswith("_GET"):
            yield ({"PING_CHECK": "icmp"}.get(method, method[:-6].lower()), *common)

    def titles(self, text):
        """The virtual services of a virtual_server."""
        protocol = field(text, "protocol").lower()
        lines = [re.search(r"VS (.*)", text)[1]]
        if name := field(text, "VS GROUP"):
            lines = dict(blocks(self.lvs, "Virtual Server Group")).get(name.strip("[]").split("]")[0], "").splitlines()
        for line in lines:
            if match := re.search(r"FWMARK = (\d+)", line):
                yield "mark:" + match[1]
            elif match := re.search(r"VIP(?: Range)? = ([^-,]+)(?:-(\S+))?, VPORT = (\d+)", line):
                first = ipaddress.ip_address(match[1])
                count = int(match[2].split(".")[-1]) - first.packed[-1] + 1 if match[2] else 1
                yield from ("%s %s" % (protocol, endpoint(str(first + n), match[3])) for n in range(count))

    def hooks(self, text, prefix):
        """The scripts of a real or virtual server, by the state that triggers them."""
        return {state: normal_call(arguments(command), self.account(ids))
                for state, command, ids in re.findall(prefix + r" (\w+) notify script = (.*), uid:gid (\S+)", text)} or None

    def real_server(self, title, text, server, checkers):
        address, port, weight = re.search(r"RIP = (\S+), RPORT = (\d+), WEIGHT = (\d+)", text).groups()
        forward = FORWARDING[field(text, "forwarding method").split(",")[0].split()[0]]
        name = (title, endpoint(address, port if forward == "masq" else None))
        self.facts[("real", *name)] = (int(weight), forward, field(text, "connection limit range"))
        self.facts.setdefault(("virtual", title, "quiesces"), set()).add("Inhibit on failure is ON" in text)
        self.facts[("server script", *name)] = self.hooks(text, "RS")
        host = (field(text, "VirtualHost") or field(server, "VirtualHost", "")).strip("'") or None
        found = [check for real, checker in checkers if re.fullmatch(r"\[%s\].*:%s" % (re.escape(address), port), real)
                 for check in self.checks(checker)]
        found = [(*c[:2], c[2] or host, *c[3:]) if c[0] in ("http", "https") else c for c in found]
        self.facts[("checks", *name)] = sorted(found, key=str)

    def virtual_servers(self):
        topology, _, rest = self.lvs.partition("------< Health checkers >------")
        checkers = collections.defaultdict(list)
        for virtual, real, text in re.findall(r"^ (\S.*) -> (\S+)\n((?:  .*\n)*)", rest, re.M):
            checkers[virtual].append((real, text))
        for whole in topology.split("------< Virtual server >------")[1:]:
            text, *reals = whole.split("------< Real server >------")
            address = re.search(r"VS VIP = (\S+), VPORT = (\d+)", text)
            label = field(text, "VS GROUP") or ("[%s]:%s:%s" % (address[1], field(text, "protocol").lower(), address[2]) if address else
                                                "FWM " + field(text, "VS FWMARK"))
            quorum, slack = map(int, re.search(r"quorum = (\d+), hysteresis = (\d+)", text).groups())
            sorry = re.search(r"sorry server .*= \[(.*)\]\D*(\d*)\n +forwarding method = (\w+)", text)
            titles = list(self.titles(text))
            for title in titles:
                mask = field(text, "persistence granularity", "0")
                self.facts["virtual", title] = (
                    field(text, "lvs_sched"), sorted(re.findall(r"(port|fallback|flag-\d|packet) (?:scheduling )?= enabled", text)),
                    number(text, "persistence timeout"), ipaddress.ip_network("0.0.0.0/" + mask).prefixlen if "." in mask else int(mask),
                    sorry and (endpoint(sorry[1], sorry[2] if sorry[3] == "NAT" else None), FORWARDING[sorry[3]]))
                by_weight = (quorum > 1 or slack) and any(" WEIGHT = 1 " not in real for real in reals)
                self.facts["quorum", title] = ("by weight",) if by_weight else (max(quorum + slack, 1), max(quorum - slack, 1))
                self.facts["startup", title] = re.findall(r"([Aa]lpha|omega) is ON", whole) or None
                self.facts["server script", title] = self.hooks(text, "Quorum")
                # haven's commands run on every node, and for each virtual service.
                if ("notify script" in whole and "Using HA suspend" in text) or (self.hooks(text, "Quorum") and len(titles) > 1):
                    self.facts["server script", title, "runs less often"] = True
                for real in reals:
                    self.real_server(title, real, text, checkers[label])
            self.facts["synchronization",] = field(self.vrrp + self.lvs, "LVS syncd interface")

    def mail(self):
        both = self.vrrp + self.lvs
        server = field(both, "Smtp server")
        if server and "Using smtp notification = yes" in both and entries(both, "Email notification to"):
            self.facts["mail",] = (sorted(entries(both, "Email notification to")), self.jail.hosts.get(server, server),
                                   field(both, "Smtp server port"))


def status_set(ranges):
    """The accepted status codes: the ends of their ranges, and their number."""
    bounds = [[int(n) for n in text.split("-")] for text in ranges]
    codes = sorted({code for each in bounds for code in range(each[0], each[-1] + 1)})
    return tuple(code for code in codes if code - 1 not in codes or code + 1 not in codes), len(codes)


def of_keepalived(jail):
    """The facts of one node, and its keepalived_failover.Member for each group."""
    old = Keepalived(jail)
    old.groups()
    old.virtual_servers()
    old.mail()
    if not old.facts or "permanent error" in old.log:
        old.facts["running",] = "keepalived does not start with this file"
    return old.facts, old.members


# ---- haven ----

class Section(dict):
    """The settings of a section of `haven check --print`, and the sections in it."""

    def __init__(self, lines, word="", title=""):
        super().__init__()
        self.word, self.title, self.children = word, title, []
        for line in lines:
            words = [re.sub(r"\\(.)", r"\1", word[1:-1]) if word[0] == '"' else word
                     for word in re.findall(r'"(?:\\.|[^"])*"|[^\s,{}]+', line)]
            if line.strip() == "}":
                break
            if line.endswith("{"):
                self.children.append(Section(lines, *words))
            elif words:
                self[words[0]] = words[2:] if " = {" in line and line.endswith("}") else words[2]

    def all(self, word):
        return [child for child in self.children if child.word == word]


def seconds(text):
    value, unit = re.fullmatch(r"([\d.]+)(\D+)", text).groups()
    return float(value) * {"us": 1, "ms": 1e3, "s": 1e6, "m": 6e7, "h": 3.6e9, "d": 8.64e10}[unit] / 1e6


def account_of(user):
    """In the jail, each user has a primary group of the same name."""
    return user if ":" in user else "%s:%s" % (user, user)


def node_check(check):
    if check.title == "interface":
        return "interface", check["device"]
    if check.title == "command":
        thing = normal_script(shlex.split(check["command"]), account_of(check.get("user", "haven")))
    else:
        thing = ("tcp", check["address"], check["port"]) if check.title == "tcp" else ("process", check["program"], int(check["least"]))
    return (*thing, seconds(check["interval"]), seconds(check["timeout"]), int(check["fall"]), int(check["rise"]))


def calls_of(jail, command, *more):
    for argv in jail.calls(shlex.split(command.replace("/usr/bin/env runuser ", "runuser ")) + list(more)):
        user = "root"
        if os.path.basename(argv[0]) == "runuser":
            user, argv = ":".join(argv[2:argv.index("--"):2]), argv[argv.index("--") + 1:]
        if os.path.basename(argv[0]) != "rm":
            yield normal_call(argv, account_of(user))


def pool_check(check, address, port):
    def fill(text, own_port=port):
        return text.replace("%h", "[%s]" % address if "://%h" in text and ":" in address else address).replace("%p", own_port)

    rhythm = (seconds(check["interval"]), int(check["fall"]), seconds(check["quick"]) if check["fall"] != "1" else None)
    if check.title == "command":
        hosts = [] if check.get("hosts") == [] or "%h" in check["command"] else [address]
        return (*normal_call(shlex.split(fill(check["command"])) + hosts, account_of(check.get("user", "haven"))),
                seconds(check["timeout"]), *rhythm)
    what = (check.title, check["query"], check["type"]) if check.title == "dns" else (check.title,)
    port = None if check.title == "icmp" else fill(check.get("port", "%p"))
    if check.title == "http":
        scheme, port, path = re.fullmatch(r"(\w+)://%h(?::([^/]+))?(.*)", check["url"]).groups()
        port = fill(port) if port else {"http": "80", "https": "443"}[scheme]
        what = (scheme, path, check.get("host"), status_set(check["status"]), check.get("expect", "").replace("(*PERL)", ""),
                check.get("digest"))
    return (*what, endpoint(address, port), check.get("source", ""), seconds(check["timeout"]), *rhythm)


def split_endpoint(text):
    match = re.fullmatch(r"\[(.*)\]:(\d+)|([\d.]+):(\d+)", text)
    return (match[1] or match[3], match[2] or match[4]) if match else (text, "")


def hooks_of(jail, section):
    return {state: call for state in ("up", "down") if "on-" + state in section for call in calls_of(jail, section["on-" + state])} or None


def director_facts(director, jail, facts):
    pools = {pool.title: pool for pool in director.all("pool")}
    facts["synchronization",] = director.get("sync-interface")
    for virtual in director.all("virtual"):
        is_mark = virtual.title.startswith("mark:")
        title = virtual.title if is_mark else "%s %s" % (virtual["protocol"], endpoint(*split_endpoint(virtual.title)))
        address, port = split_endpoint(virtual.get("fallback", ""))
        forward = virtual.get("fallback-forward", "masq")
        flags = sorted(virtual.get("scheduler-flags", []) + ["packet"] * (virtual["one-packet"] == "yes"))
        facts["virtual", title] = (virtual["scheduler"], flags, seconds(virtual["persistence"]), int(virtual["persistence-mask"]),
                                   (endpoint(address, port if forward == "masq" else None), forward) if address else None)
        facts["virtual", title, "quiesces"] = {virtual["failed"] == "quiesce"}
        facts["quorum", title] = (int(virtual["quorum"]), int(virtual["quorum-down"]))
        facts["server script", title] = hooks_of(jail, virtual)
        for pool, real in ((pools[name], real) for name in virtual["pool"] for real in pools[name].all("real")):
            address, port = split_endpoint(real.title)
            name = (title, endpoint(address, port if real["forward"] == "masq" else None))
            facts[("real", *name)] = (int(real["weight"]), real["forward"], "%s -> %s" % (real["connections-again"], real["connections"]))
            facts[("server script", *name)] = hooks_of(jail, real)
            facts[("checks", *name)] = sorted((pool_check(check, address, port) for check in pool.all("check")), key=str)


def group_facts(group, node, jail, facts, members):
    addresses = {address.title + " " + address.get("device", ""): address for address in group.all("address")}
    key = group_name([ipaddress.ip_interface(address.title) for address in addresses.values()], group.title)
    tracked = {(node_check(check), int(check.get("penalty", 0))) for check in node.all("check")}
    renamed, position = dict(pair.split("=") for pair in node.get("interfaces", [])), group["nodes"].index(node.title)
    for address in addresses.values():
        name = str(ipaddress.ip_interface(address.title))
        broadcast = [("brd", address["broadcast"])] if "broadcast" in address else []
        device = renamed.get(address.get("device"), address.get("device"))
        facts["address", key, name, device] = (address.get("label", ""), *broadcast)
        if "announce-interval" in address:
            facts["periodic ARP", name] = (seconds(address["announce-interval"]), int(address.get("announce-repeat", 1)))
        tracked.add((("interface", device), 0))
    priority = group["preference"][position] if group.get("preference") else "0"
    members[key] = keepalived_failover.Member(int(priority), weights_of(tracked), group["failback"] != "manual", position=position)
    calls = [(state, call) for state in STATES.values() if "notify" in group
             for call in calls_of(jail, group["notify"], "INSTANCE", group.title, state, priority)]
    for script in group.all("script"):
        if script.title.startswith("routes-"):
            lines = [" ".join(argv[1:]).removeprefix("-6 ").split(" ", 1)[1] for argv, _ in calls_of(jail, script["command"], "start")]
            facts.setdefault(("routes", key), set()).update(normal_route(line) for line in lines if not line.startswith("del "))
        else:
            calls += [(state, call) for state, action in (("MASTER", "start"), ("BACKUP", "stop"))
                      for call in calls_of(jail, script["command"], action)]
    facts["notify", key] = sorted(calls) or None
    facts["tracked", key] = tracked
    facts["priority", key] = {int(priority)} if any(penalty for _, penalty in tracked) else None
    facts["failback", key] = {{"auto": 0, "manual": "manual"}.get(group["failback"]) if " " not in group["failback"]
                              else seconds(group["failback"].split()[1])}


def of_haven(text, jail):
    """As of_keepalived()."""
    root, facts, members = Section(iter(text.splitlines())), {}, {}
    node = next(node for node in root.all("node") if node.title == jail.host)
    for group in (group for group in root.all("group") if node.title in group["nodes"]):
        for director in group.all("director"):
            director_facts(director, jail, facts)
        if group.title != "lvs" or group.all("address"):  # the import's group for a file without a vrrp_instance
            group_facts(group, node, jail, facts, members)
            heartbeat, dead = (seconds(root.all("cluster")[0][word]) for word in ("heartbeat", "dead"))
            facts["timing",] = {(heartbeat, math.ceil(round(dead / heartbeat, 6)) - 1)}
    for alert in root.all("alert"):
        host, _, port = alert["server"].removeprefix("smtp://").partition(":")
        facts["mail",] = (sorted(alert["to"]), host, port or "25")
    return facts, members


def of_cluster(nodes):
    """Joins the nodes' results, a dictionary from the name to those of of_keepalived() and of_haven(), into the facts of the two
    sides. With several nodes, the resulting masters are compared instead of the priorities, weights and preemption."""
    if len(nodes) == 1:
        return [facts for facts, _ in next(iter(nodes.values()))]
    sides = [{}, {}]
    for name, results in nodes.items():
        for side, (facts, _) in zip(sides, results):
            side.update({(*key, name): {thing for thing, _ in value} if key[0] == "tracked" else value for key, value in facts.items()
                         if key[0] not in ("priority", "failback")})
    for key in {key for results in nodes.values() for _, members in results for key in members}:
        old, new = ({name: results[n][1][key] for name, results in nodes.items() if key in results[n][1]} for n in (0, 1))
        for n, facts in enumerate(keepalived_failover.facts(key, old, new)):
            sides[n].update(facts)
            sides[n]["failback", key] = nodes[max(old, key=lambda name, old=old: old[name].priority)][n][0].get(("failback", key)) \
                if old else None
    return sides

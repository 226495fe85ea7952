"""Reads a Pacemaker configuration (CIB), and asks crm_simulate where its resources run."""
import copy
import hashlib
import json
import os
import re
import subprocess
import tempfile
import xml.etree.ElementTree as ET
from pathlib import Path
from typing import Optional

Instances = dict[str, list[str]]  # primitive: sorted list of "NODE", or "NODE*" for a promoted instance
Cases = dict[str, Instances]  # failed node, or "" for the healthy cluster
Failure = tuple[str, tuple[str, ...]]  # a primitive, and the nodes on which it cannot start

CONTAINERS = ("group", "clone", "master", "bundle")
ROUNDS_MAX = 6
NOW, NOW_SECONDS = "2026-01-01 12:00:00Z", "1767268800"
INSTANCES_MAX = 16
PROMOTION_SCORE = "100"
HEARTBEAT_PING = "198.18.0.254"  # the ping target in ha.cf
VOLATILE = re.compile(r"fail-count-|last-failure-|master-|(shutdown|terminate|standby|maintenance|probe_complete)$|#")
PLACEHOLDER = re.compile(r"dummy|stateful|^(delay|pingd?|remote|ipaddr2?|type[a-z]|rsc1|world\dtest)$", re.IGNORECASE)
LOCK_MANAGER = re.compile(r"(controld|dlm|o2cb|clvmd?|lxclvmd|cmirrord|lvmlockd|cman)$")


class SimulationError(Exception):
    """crm_simulate gave no answer."""


def value(element: ET.Element, name: str, kind: str = "instance_attributes") -> Optional[str]:
    return next((pair.get("value") for pair in element.iterfind(kind + "/nvpair") if pair.get("name") == name), None)


def is_true(text: Optional[str]) -> bool:
    return (text or "").lower() in ("true", "yes", "on", "y", "1")


class Cib:
    def __init__(self, path: Path) -> None:
        self.path = path
        self.root = ET.parse(path).getroot()
        self.nodes = [node for node in self.root.iterfind("configuration/nodes/node") if node.get("uname")]
        self.members = [node.attrib["uname"] for node in self.nodes if node.get("type") != "remote"]
        self.templates = {t.get("id"): t for t in self.root.iterfind("configuration/resources/template")}
        self.primitives = {p.attrib["id"]: p for p in self.root.iterfind("configuration/resources//primitive")}
        self.parent = {child: element for element in self.root.iterfind("configuration//*") for child in element}

    def agent(self, primitive: ET.Element) -> tuple[str, str, str]:
        source = self.templates.get(primitive.get("template"), primitive)
        return source.get("class", ""), source.get("provider", ""), source.get("type", "")

    def parameter(self, primitive: ET.Element, name: str) -> Optional[str]:
        return value(primitive, name) or value(self.templates.get(primitive.get("template"), primitive), name)

    def is_ping(self, primitive: ET.Element) -> bool:
        return self.agent(primitive)[::2] in (("ocf", "ping"), ("ocf", "pingd"))

    def sensor(self, primitive: ET.Element) -> Optional[tuple[str, str]]:
        """The attribute that a ping, ethmonitor or diskd resource sets, and its value on a healthy node."""
        name, multiplier = self.parameter(primitive, "name"), int(self.parameter(primitive, "multiplier") or 1)
        if self.is_ping(primitive):
            return name or "pingd", str(len(self.ping_targets(primitive)) * multiplier)
        if self.agent(primitive)[2] == "ethmonitor" and self.parameter(primitive, "interface"):
            return name or f"ethmonitor-{self.parameter(primitive, 'interface')}", str(multiplier)
        return (name or "diskd", "normal") if self.agent(primitive)[2] == "diskd" and self.disk_operand(primitive) else None

    def disk_operand(self, primitive: ET.Element) -> str:
        """What a diskd resource reads or writes, as an operand of dd."""
        device, directory = self.parameter(primitive, "device"), self.parameter(primitive, "write_dir")
        return f"if={device}" if device else f"of={directory}/diskcheck" if directory else ""

    def ping_targets(self, primitive: ET.Element) -> list[str]:
        return (self.parameter(primitive, "host_list") or HEARTBEAT_PING * (self.agent(primitive)[2] == "pingd")).split()

    def external_pingd(self) -> Optional[str]:
        """The recorded value of the attribute pingd if no resource sets it, so that Heartbeat must have started the daemon."""
        values = [pair.get("value", "") for pair in self.root.iterfind("status//transient_attributes//nvpair[@name='pingd']")]
        owned = any((self.sensor(p) or ("",))[0] == "pingd" for p in self.primitives.values())
        return str(max(map(int, filter(str.isdigit, values)), default=0)) if values and not owned else None

    def lineage(self, primitive: ET.Element) -> list[ET.Element]:
        """The primitive, and the groups and clones that contain it."""
        found = [primitive]
        while self.parent[found[-1]].tag in CONTAINERS:
            found.append(self.parent[found[-1]])
        return found

    def is_promotable(self, primitive: ET.Element) -> bool:
        return any(e.tag == "master" or is_true(value(e, "promotable", "meta_attributes")) or
                   e.find("*[@promoted-max]") is not None or e.find("*[@masters]") is not None for e in self.lineage(primitive))

    def instance_names(self, name: str) -> list[str]:
        """The names of a primitive in node attributes. Each instance of a unique clone has its own."""
        unique = any(is_true(value(e, "globally-unique", "meta_attributes")) for e in self.lineage(self.primitives[name]))
        return [f"{name}:{number}" for number in range(INSTANCES_MAX)] if unique else [name]

    def is_out_of_scope(self) -> bool:
        """Whether the cluster uses remote or guest nodes, bundles, or the distributed lock manager."""
        return len(self.members) < len(self.nodes) or self.root.find(".//bundle") is not None or any(
            self.agent(p)[2] == "remote" or value(p, "remote-node", "meta_attributes") or LOCK_MANAGER.match(self.agent(p)[2]) or
            self.parameter(p, "fstype") in ("gfs", "gfs2", "ocfs2") for p in self.primitives.values())

    def services(self) -> frozenset[str]:
        """The agents that manage a real service. The suite uses apache without parameters as a placeholder."""
        return frozenset(self.agent(p)[2] for p in self.primitives.values()
                         if self.agent(p)[0] != "stonith" and not PLACEHOLDER.search(self.agent(p)[2]) and
                         (self.agent(p)[2] != "apache" or self.parameter(p, "configfile")))

    def is_real(self) -> bool:
        """A real cluster has several nodes and a real service, and none of the agents of Pacemaker's own test lab."""
        return len(self.members) > 1 and bool(self.services()) and not any("/cts/" in self.agent(p)[2] for p in self.primitives.values())

    def clear_initial_state(self) -> None:
        """Removes the settings that stop or unmanage a resource, or take a node out of service."""
        names = r"target[-_]role|is[-_]managed(-default)?|maintenance(-mode)?|standby|stop-all-resources"
        neutral = r"target.role=(started|#default)|is.managed.*=true|(maint|standby|stop).*=(false|off)"  # kept for the cache's sake
        for pair, parent in self.parent.items():
            if pair.tag == "nvpair" and re.fullmatch(names, pair.get("name", "")) and \
                    not re.fullmatch(neutral, f"{pair.get('name')}={pair.get('value')}".lower()):
                parent.remove(pair)


def healthy_attributes(cib: Cib, node: ET.Element) -> dict[str, str]:
    """The transient attributes that agents set: every ping target, interface and disk works, and all promotion scores are equal."""
    found = {pair.get("name", ""): pair.get("value", "") for state in cib.root.iterfind("status/node_state")
             if state.get("uname") == node.get("uname") for pair in state.iterfind("transient_attributes//nvpair")
             if not VOLATILE.match(pair.get("name", ""))}
    if pingd := cib.external_pingd():
        found["pingd"] = pingd
    for name, primitive in cib.primitives.items():
        if sensor := cib.sensor(primitive):
            found[sensor[0]] = sensor[1]
        elif cib.is_promotable(primitive):
            found.update({f"master-{instance}": PROMOTION_SCORE for instance in cib.instance_names(name)})
    return found


def cold_start(cib: Cib) -> ET.Element:
    """The configuration with a new status section: all nodes are online, and nothing has run or failed yet."""
    root = ET.Element("cib", {"epoch": "1", "num_updates": "0", "admin_epoch": "0", "have-quorum": "1"})
    schema = cib.root.get("validate-with", "none")
    root.set("validate-with", schema if re.match(r"pacemaker-[012]\.", schema) else "none")  # old schemas need their upgrade
    root.extend(copy.deepcopy(cib.root.findall("configuration")))
    for options in root.iterfind("configuration/crm_config/cluster_property_set"):
        for pair in options.findall("nvpair"):
            if pair.get("name", "").startswith("fencing-"):  # releases before 3.0.2 know only the old names
                ET.SubElement(options, "nvpair", {**pair.attrib, "id": pair.attrib["id"] + "-old",
                                                  "name": pair.attrib["name"].replace("fencing-", "stonith-")})
    status = ET.SubElement(root, "status")
    for number, node in enumerate(n for n in cib.nodes if n.get("type") != "remote"):
        state = ET.SubElement(status, "node_state", id=node.attrib["id"], uname=node.attrib["uname"], in_ccm="true", crmd="online",
                              join="member", expected="member")
        pairs = ET.SubElement(ET.SubElement(state, "transient_attributes", id=node.attrib["id"]), "instance_attributes", id=f"st-{number}")
        for index, (name, text) in enumerate(healthy_attributes(cib, node).items()):
            ET.SubElement(pairs, "nvpair", id=f"st-{number}-{index}", name=name, value=text)
    return root


def instances(status: Optional[ET.Element], failed: str) -> Instances:
    found: Instances = {}
    for resource in status.iterfind("resources//resource") if status is not None else ():
        promoted = "*" if resource.get("role") in ("Promoted", "Master") else ""
        for node in resource.iterfind("node"):
            if node.get("name") != failed:
                found.setdefault(re.sub(r":\d+$", "", resource.attrib["id"]), []).append(node.attrib["name"] + promoted)
    return {name: sorted(nodes) for name, nodes in found.items()}


def resource_failures(cib: Cib, healthy: Instances) -> list[Failure]:
    """Each running primitive fails on its node, and on all nodes. The node of a clone is the promoted or else the first one."""
    found: list[Failure] = []
    for name, primitive in cib.primitives.items():
        nodes = [node for node in healthy.get(name, []) if node.rstrip("*") in cib.members]
        if nodes and cib.agent(primitive)[0] != "stonith" and not cib.sensor(primitive):
            first = next((node[:-1] for node in nodes if node.endswith("*")), nodes[0])
            found += dict.fromkeys([(name, (first,)), (name, tuple(cib.members))])
    return found


def with_failure(cib: Cib, healthy: Path, failure: Failure) -> bytes:
    """The state of the cluster, with the attributes that Pacemaker sets after a failed start."""
    root, (name, nodes) = ET.parse(healthy).getroot(), failure
    root.set("crm_feature_set", "3.0.14")  # In an older CIB, the attributes name no operation.
    for number, state in enumerate(s for s in root.iterfind("status/node_state") if s.get("uname") in nodes):
        pairs = state.findall("transient_attributes/instance_attributes")[0]
        for instance in cib.instance_names(name):
            for prefix, text in (("fail-count", "INFINITY"), ("last-failure", NOW_SECONDS)):
                ET.SubElement(pairs, "nvpair", id=f"st-{number}-{len(pairs)}-f", name=f"{prefix}-{instance}#start_0", value=text)
    return bytes(ET.tostring(root))


class Simulator:
    def __init__(self, program: str, cache: Path) -> None:
        self.program, self.cache = program, cache
        self.version = subprocess.check_output([program, "--version"], text=True).splitlines()[0]
        cache.mkdir(parents=True, exist_ok=True)

    def settle(self, source: Path, result: Path, failed: str) -> Instances:
        """Executes transitions until the placement no longer changes. Like a live cluster, it tries again after an incomplete one."""
        result.unlink(missing_ok=True)
        event = ["--node-fail", failed] if failed else []
        for _ in range(ROUNDS_MAX):
            done = subprocess.run([self.program, "--simulate", "--output-as=xml", "--set-datetime=" + NOW, "--xml-file",
                                   str(source), "--save-output", str(result), *event], capture_output=True, check=False,
                                  env={**os.environ, "CIB_shadow_dir": str(result.parent)})
            if b"<revised_cluster_status" not in done.stdout or not result.exists():
                raise SimulationError(f"crm_simulate exited with status {done.returncode}")
            answer = ET.fromstring(done.stdout)
            after = instances(answer.find("revised_cluster_status"), failed)
            if done.returncode == 0 and source == result and after == instances(answer.find("cluster_status"), failed):
                return after
            source, event = result, []
        raise SimulationError("Pacemaker's placement does not settle")

    def cases(self, cib: Cib) -> Cases:
        text = ET.tostring(cold_start(cib))
        cached = self.cache / hashlib.sha256(self.version.encode() + text).hexdigest()
        if not cached.exists():
            with tempfile.TemporaryDirectory(dir=self.cache) as directory:
                cold, healthy, later = (Path(directory, name) for name in ("cold", "healthy", "later"))
                cold.write_bytes(text)
                found = {"": self.settle(cold, healthy, "")}
                found.update({node: self.settle(healthy, later, node) for node in cib.members if len(cib.members) > 1})
                later.write_text(json.dumps(found), encoding="utf-8")
                later.rename(cached)
        result: Cases = json.loads(cached.read_text(encoding="utf-8"))
        return result

    def failures(self, cib: Cib) -> dict[Failure, Instances]:
        """The placement after each of resource_failures()."""
        text, failures = ET.tostring(cold_start(cib)), resource_failures(cib, self.cases(cib)[""])
        cached = self.cache / hashlib.sha256(f"{self.version} failures {failures}".encode() + text).hexdigest()
        if not cached.exists():
            with tempfile.TemporaryDirectory(dir=self.cache) as directory:
                start, healthy, later = (Path(directory, name) for name in ("start", "healthy", "later"))
                start.write_bytes(text)
                self.settle(start, healthy, "")
                found = []
                for failure in failures:
                    start.write_bytes(with_failure(cib, healthy, failure))
                    found.append(self.settle(start, later, ""))
                later.write_text(json.dumps(found), encoding="utf-8")
                later.rename(cached)
        return dict(zip(failures, json.loads(cached.read_text(encoding="utf-8"))))

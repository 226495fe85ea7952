"""`haven import pacemaker` uses haven's native settings, and `haven prove` then places the groups as Pacemaker does."""
import json
import os
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Callable

import pytest

HAVEN = os.path.abspath(os.environ["HAVEN"])
COROSYNC = "nodelist {\n%s}\n" % "".join("node {\nname: %s\nring0_addr: 192.0.2.%d\n}\n" % (name, i + 1) for i, name in enumerate("abcd"))
PAIR, THREE = "node a\nnode b\n", "node a\nnode b\nnode c\n"
SITES = "node a attributes site=east rack=1\nnode b attributes site=west rack=2\nnode c attributes site=west rack=3\n"
X, Y, Z = ("primitive %s systemd:%s\n" % (name, name) for name in "xyz")
POWER = "primitive power stonith:fence_virsh params pcmk_host_list=a,b,c\n"


@dataclass
class Imported:
    status: int
    text: str
    report: str

    def section(self, head: str) -> str:
        found = re.search(r"^%s \{( [^\n]*|\n.*?^)\}$" % head, self.text, re.MULTILINE | re.DOTALL)
        assert found, self.text + self.report
        return " ".join(found[1].replace('"', "").split())

    def groups(self, failed: str = "") -> dict[str, Any]:
        """Each group's node, or the list of its instances, in the healthy cluster or after the failure of a node."""
        done = subprocess.run([HAVEN, "prove", "--json", "-"], input=self.text, capture_output=True, text=True, check=False)
        assert done.stdout, done.stderr + self.text
        case = next(case for case in json.loads(done.stdout)["cases"] if case["failed"] == list(failed))
        return {group["name"]: group.get("instances", group["node"]) for group in case["groups"]}


Importer = Callable[..., Imported]


@pytest.fixture(name="crm")
def fixture_crm(tmp_path: Path) -> Importer:
    def crm(text: str, ha_cf: str = "") -> Imported:
        files = {"old": text, "corosync.conf": COROSYNC, "sbd": '# SBD_DEVICE=/dev/no\nSBD_DEVICE="/dev/sdx;/dev/sdy"\n',
                 "r.res": "resource r { device /dev/drbd0; disk /dev/vg/r; }\n", "ha.cf": ha_cf}
        for name, content in files.items():
            (tmp_path / name).write_text(content, encoding="utf-8")
        done = subprocess.run([HAVEN, "import", "pacemaker", *files], cwd=tmp_path, capture_output=True, text=True, check=False)
        return Imported(done.returncode, done.stdout, done.stderr)
    return crm


def test_resources_without_preferences_are_spread_as_by_pacemaker(crm: Importer) -> None:
    done = crm(THREE + X + Y + Z + "primitive w systemd:w\n")
    assert done.groups() == {"x": "a", "y": "b", "z": "c", "w": "a"}
    assert done.groups("b") == {"x": "a", "y": "c", "z": "c", "w": "a"}
    assert "equal scores for x, y, z, w:" in done.report and "equal scores" not in crm(PAIR + X + "location l x 1: b\n").report


def test_a_negative_score_is_a_ban(crm: Importer) -> None:
    assert crm(PAIR + X + "location l x -10: a\n").groups("b") == {"x": ""}


def test_a_finite_colocation_chooses_the_nodes(crm: Importer) -> None:
    assert crm(THREE + X + Y + "location l x 500: c\ncolocation c 100: y x\n").groups() == {"x": "c", "y": "c"}


def test_the_dependent_of_an_anti_colocation_gives_way(crm: Importer) -> None:
    done = crm(PAIR + X + Y + "colocation c -inf: x y\n")
    assert done.groups("a") == {"x": "", "y": "b"} and done.groups("b") == {"x": "", "y": "a"}


@pytest.mark.parametrize("stickiness, manual", [(49, False), (50, True)])
def test_stickiness_counts_against_the_difference_of_the_scores(crm: Importer, stickiness: int, manual: bool) -> None:
    done = crm(PAIR + X + "location l x 150: a\nlocation m x 100: b\nrsc_defaults resource-stickiness=%d\n" % stickiness)
    assert ("failback = manual" in done.section("group x")) == manual


def test_rules_on_attributes(crm: Importer) -> None:
    done = crm(SITES + X + Y + Z + "location l x rule -inf: site ne west\nlocation m y rule 50: site eq west\n"
               "location n z rule -inf: not_defined rack or rack lt 3\n")
    assert done.status == 0 and "attributes = {site=west}" in done.section("node b")
    assert done.section("group x").startswith("nodes = {b, c, a} require = {site=west}")
    assert "prefer = {site=west}" in done.section("group y")
    assert done.groups() == {"x": "b", "y": "c", "z": "c"} and done.groups("c") == {"x": "b", "y": "b", "z": ""}


def test_a_mandatory_order_stops_the_dependent(crm: Importer) -> None:
    done = crm(THREE + X + Y + Z + "location l x -inf: b\nlocation m x -inf: c\norder o inf: x y\norder p inf: x z symmetrical=false\n")
    assert done.groups("a") == {"x": "", "y": "", "z": "c"}


PAF = ("primitive pg ocf:heartbeat:pgsqlms\nms db pg\nprimitive ip IPaddr2 params ip=192.0.2.50 cidr_netmask=24\n"
       "colocation c inf: front db:Master\norder up Mandatory: db:promote front:start symmetrical=false\n"
       "order down %s: db:demote front:stop symmetrical=false\n")


@pytest.mark.parametrize("kind", ["Mandatory", "0"])
def test_addresses_that_stop_after_a_demotion_join_the_promotable_group(crm: Importer, kind: str) -> None:
    done = crm(THREE + POWER + X + PAF % kind + "group front ip\norder o inf: front x\n")
    assert done.status == 0 and "order down" not in done.report, done.report
    assert re.search("ocf pg .*address 192.0.2.50/24", done.section("group db"))
    assert "restart-with = {db}" in done.section("group x") and set(done.groups()) == {"db", "x"}


def test_a_service_that_stops_after_a_demotion_is_reported_with_a_remedy(crm: Importer) -> None:
    done = crm(THREE + POWER + X + PAF % "Mandatory" + "group front ip x\n")
    assert done.status != 0 and "move the addresses into the group of the promotable resource" in " ".join(done.report.split())


def test_an_order_after_a_partial_clone_is_reported(crm: Importer) -> None:
    done = crm(THREE + X + Y + "clone xs x\nlocation l xs -inf: c\norder o inf: xs y\n")
    assert done.status == 0 and "after = {xs}" in done.section("group y") and "haven does not restart or stop group y" in done.report


def test_clones(crm: Importer) -> None:
    done = crm(THREE + X + Y + Z + "clone xs x meta clone-max=2\nclone ys y\nclone zs z\ncolocation c inf: zs ys\nlocation l ys -inf: a\n")
    assert done.status == 0 and "with = {ys}" in done.section("group zs") and "clone-max" not in done.report
    assert done.groups() == {"xs": ["a", "b"], "ys": ["b", "c"], "zs": ["b", "c"]}
    assert done.groups("b") == {"xs": ["a", "c"], "ys": ["c"], "zs": ["c"]}


def test_drbd_keeps_its_replica_where_its_user_is_banned(crm: Importer) -> None:
    done = crm(PAIR + X + "primitive d ocf:linbit:drbd params drbd_resource=r\nms ds d\ncolocation c inf: x ds:Master\n"
               "location l x -inf: a\n")
    assert done.section("group ds").startswith("nodes = {b, a}") and "can run ds alone on node a" in done.report
    assert done.groups() == {"ds": "b", "x": "b"}


def test_utilization(crm: Importer) -> None:
    text = ("node a utilization cpu=4 memory=900\nnode b utilization cpu=4 memory=900\n"
            "primitive x systemd:x utilization cpu=3 memory=1\nprimitive y systemd:y utilization cpu=2 meta priority=5\n" + Z)
    done = crm(text + "property placement-strategy=utilization\n")
    assert "capacity = 4" in done.section("node a") and "load = 0" in done.section("group z") and "its 'memory'" in done.report
    assert done.groups("a") == {"x": "", "y": "b", "z": "b"}
    assert "load" not in crm(text).text


def test_operation_defaults(crm: Importer) -> None:
    done = crm(PAIR + "primitive x Dummy op monitor interval=5 op stop timeout=2h\nop_defaults timeout=90 on-fail=standby\n")
    assert "monitor-interval = 5s monitor-timeout = 90s start-timeout = 90s stop-timeout = 1h" in done.section("group x")
    assert done.status == 0 and "on-failure = standby" in done.section("group x") and "shortened from 2h" in done.report


def test_a_default_with_a_rule_is_reported_and_not_applied(crm: Importer) -> None:
    done = crm(PAIR + X + "rsc_defaults rule date lt 2001 resource-stickiness=9\n")
    assert "failback" not in done.text and "resource-stickiness = 9: this default depends on a Pacemaker rule" in done.report


@pytest.mark.parametrize("operations, present, absent", [
    ("op monitor interval=9 on-fail=fence", "on-failure = fence on-stop-failure = fence", "block"),
    ("op monitor interval=9 on-fail=block op stop on-fail=block", "on-failure = block", "on-stop-failure"),
    ("op monitor interval=9 on-fail=fence\nproperty stonith-enabled=false", "on-failure = stop", "fence"),
])
def test_on_fail(crm: Importer, operations: str, present: str, absent: str) -> None:
    done = crm(THREE + POWER + "primitive x Dummy %s\n" % operations)
    assert done.status == 0 and present in done.section("group x") and absent not in done.section("group x")


def test_members_that_disagree_on_on_fail_are_reported(crm: Importer) -> None:
    done = crm(PAIR + "primitive x Dummy op monitor interval=9 on-fail=ignore\nprimitive y Dummy op monitor interval=9\ngroup g x y\n")
    assert "on-failure" not in done.text and "on-fail = ignore of the monitor operation of resource x" in done.report


IP = "primitive ip IPaddr2 params ip=192.0.2.9 cidr_netmask=24\n"
FS = "primitive fs Filesystem params device=/dev/sdb directory=/srv fstype=ext4\n"


def members(done: Imported) -> dict[str, list[str]]:
    """The names of each group's resources, followed by their settings `optional` and `stopped`."""
    checked = subprocess.run([HAVEN, "check", "-"], input=done.text, capture_output=True, text=True, check=False)
    assert done.status == 0 and checked.returncode == 0, done.text + done.report + checked.stderr
    return {group: [" ".join([name, *re.findall(r"(optional|stopped) = yes", body)]) for name, body in
                    re.findall(r"\b(?:address|service|ocf|drbd|filesystem) ([^ =]+) \{(.*?)\}", re.sub(r"#.*", "", text), re.DOTALL)]
            for group, text in re.findall(r"^group (\S+) \{(.*?)^\}", done.text, re.MULTILINE | re.DOTALL)}


@pytest.mark.parametrize("order, groups", [
    ("ip x", {"g": ["192.0.2.9/24", "x"]}), ("ip fs x", {"g": ["192.0.2.9/24", "fs", "x"]}),
    ("x y ip", {"g": ["x", "y", "192.0.2.9/24"]}), ("x y fs z", {"g": ["x", "y", "fs"], "z": ["z"]}),
    ("ip x y z", {"g": ["192.0.2.9/24", "x"], "y": ["y"], "z": ["z"]})])
def test_services_at_the_end_of_a_group_become_dependent_groups(crm: Importer, order: str, groups: dict[str, list[str]]) -> None:
    primitives = {"ip": IP, "fs": FS, "x": X, "y": Y, "z": Z}
    assert members(crm(THREE + POWER + "".join(primitives[name] for name in order.split()) + "group g %s\n" % order)) == groups


@pytest.mark.parametrize("order, more, stopped, held", [
    ("x", "", [], []), ("ip x", "", ["x"], []), ("ip x y", "", ["x"], []), ("fs x ip", "", [], ["ip"]), ("ip fs x", "", ["fs"], ["x"]),
    ("fs x", "op_defaults on-fail=standby\n", ["x"], [])])
def test_the_report_names_what_differs_if_a_member_starts_nowhere(crm: Importer, order: str, more: str, stopped: list[str],
                                                                  held: list[str]) -> None:
    primitives = {"ip": IP, "fs": FS, "x": X, "y": Y}
    text = "".join(primitives[name].rstrip() + " op monitor interval=9\n" for name in order.split())
    report = " ".join(crm(THREE + POWER + text + "group g %s\n" % order + more).report.split())
    remarks = re.findall(r"if resource (\S+) can start on no node, [^;]*; (haven stops them|so does haven)", report)
    assert remarks == [(name, "haven stops them") for name in stopped] + [(name, "so does haven") for name in held]


def test_a_dependent_member_keeps_the_placement_and_the_successors_of_its_group(crm: Importer) -> None:
    done = crm(PAIR + IP + X + Y + Z + "group g ip x y meta resource-stickiness=100\nlocation l g 50: b\norder o inf: g z\n")
    assert "nodes = {b, a} failback = manual with = {g} restart-with = {g}" in done.section("group y")
    assert "restart-with = {g, y}" in done.section("group z") and "resource y became group y" in done.report
    assert [done.groups(failed)[name] for failed in ("", "b") for name in "gy"] == ["b", "b", "a", "a"]


@pytest.mark.parametrize("text, groups", [
    ("primitive y systemd:y op monitor interval=9 on-fail=ignore\ngroup g x y ip", {"g": ["x", "y optional", "192.0.2.9/24"]}),
    ("primitive y systemd:y meta critical=false\ngroup g ip x y", {"g": ["192.0.2.9/24", "x", "y optional"]}),
    ("primitive y systemd:y meta critical=false\ngroup g x y ip", {"g": ["x", "y", "192.0.2.9/24"]}),
    ("primitive y systemd:y meta critical=false\ngroup g ip x\ncolocation c inf: y g", {"g": ["192.0.2.9/24", "x"], "y": ["y optional"]}),
    ("primitive y systemd:y meta target-role=Stopped\ngroup g x y ip", {"g": ["x", "y stopped", "192.0.2.9/24 stopped"]})])
def test_members_become_optional_or_stopped(crm: Importer, text: str, groups: dict[str, list[str]]) -> None:
    assert members(crm(PAIR + IP + "primitive x systemd:x op monitor interval=9\n" + text + "\n")) == groups


@pytest.mark.parametrize("influence, name", [("false", "y optional"), ("true", "y")])
def test_the_influence_of_a_colocation_decides_whether_its_dependent_is_optional(crm: Importer, influence: str, name: str) -> None:
    done = crm("""<cib><configuration><nodes><node id="1" uname="a"/><node id="2" uname="b"/></nodes><resources>
<primitive id="x" class="systemd" type="x"/><primitive id="y" class="systemd" type="y"/></resources><constraints>
<rsc_colocation id="c" rsc="y" with-rsc="x" score="INFINITY" influence="%s"/></constraints></configuration></cib>""" % influence)
    assert members(done) == {"x": ["x"], "y": [name]}


@pytest.mark.parametrize("option, remark", [("meta target-role=Stopped", "because it manages data"),
                                            ("meta critical=false", "cannot be optional")])
def test_a_file_system_becomes_neither_optional_nor_stopped(crm: Importer, option: str, remark: str) -> None:
    done = crm(THREE + POWER + X + FS.strip() + " " + option + "\ngroup g x fs\n")
    assert members(done) == {"g": ["x", "fs"]} and remark in done.report


def test_sbd_of_a_pair(crm: Importer) -> None:
    done = crm(PAIR + X + "primitive sbd stonith:external/sbd\n")
    assert done.status == 0 and done.section("fence sbd") == "agent = disk node = {a, b} option = {device=/dev/sdx}"
    assert done.section("arbiter disk") == "device = /dev/sdx" and "\nwatchdog { }" in done.text
    assert "exclusive = data" in done.section("group x") and "haven disk init /dev/sdx" in done.report and "several disks" in done.report


def test_sbd_without_a_disk(crm: Importer) -> None:
    done = crm(THREE + X + "property stonith-watchdog-timeout=10\n")
    assert done.status == 0 and "\nwatchdog { }" in done.text and "on-stop-failure = reset exclusive = data" in done.section("group x")


def test_fencing_levels_by_attribute(crm: Importer) -> None:
    done = crm(SITES + X + POWER + "primitive sbd stonith:fence_sbd params devices=/dev/sdz\n"
               "fencing_topology attr:site=west power sbd a: sbd\n")
    assert done.status == 0 and "node = {b, c}" in done.section("fence power") and "arbiter" not in done.text
    assert "node = {a} option" in done.section("fence sbd") and "node = {b, c} level = 2" in done.section("fence sbd-2")


def test_only_an_agent_that_selects_by_name_may_lack_a_host_list(crm: Importer) -> None:
    assert "plug = {a=a, b=b} list-nodes = yes" in crm(PAIR + X + "primitive f stonith:fence_xvm\n").section("fence f")
    for device in ("fence_ipmilan", "fence_xvm params port=a"):
        done = crm(PAIR + X + "primitive f stonith:%s\n" % device)
        assert done.status == 1 and "list the nodes that the device fences" in done.report


@pytest.mark.parametrize("text, reported", [
    ("primitive r ocf:pacemaker:remote\nnode r:remote\n", "does not support Pacemaker Remote"),
    ("primitive vm VirtualDomain meta remote-node=guest\n", "node guest is not imported"),
    ("primitive d ocf:pacemaker:controld\nclone ds d\n", "distributed lock manager"),
    ("bundle box docker image=i\n", "bundles are not supported"),
    ("primitive d Dummy params promotable=yes\n", "parameter promotable of resource d is not imported"),
    (Y + "location l y rule -inf: #uname ne z\n", "no node of the new configuration satisfies"),
])
def test_what_haven_cannot_do_is_named(crm: Importer, text: str, reported: str) -> None:
    done = crm(THREE + X + text)
    assert done.status == 1 and reported in done.report and "node r " not in done.text and done.groups()["x"]


VM = "primitive vm VirtualDomain params config=/vm.xml meta allow-migrate=true %s\n"


@pytest.mark.parametrize("timeout, expected", [("2h", "2h"), ("48h", "24h"), ("20ms", "1s")])
def test_live_migration(crm: Importer, timeout: str, expected: str) -> None:
    done = crm(THREE + X + VM % ("op migrate_to timeout=" + timeout) + "clone xs x\norder o inf: xs vm\ncolocation c inf: vm xs\n")
    assert "live-migration = yes migration-timeout = " + expected in done.section("group vm")
    assert "allow-migrate" not in done.report and done.groups()["vm"]


def test_live_migration_by_default_makes_the_data_exclusive(crm: Importer) -> None:
    done = crm(PAIR + "primitive d Dummy\nprimitive e Dummy meta allow-migrate=false\nrsc_defaults allow-migrate=true\n")
    assert "live-migration = yes" in done.section("group d") and "accept-split = yes" in done.section("group d")
    assert "live-migration" not in done.section("group e") and done.groups()["d"]


@pytest.mark.parametrize("text, cause", [
    ("group g x vm\n", "alone in its group"),
    ("clone vms vm\n", "instances of a clone"),
    ("order o inf: x vm\ncolocation c inf: vm x\n", "moves with it"),
    ("order o 0: x vm\ncolocation c inf: x vm\n", "moves with it"),
])
def test_an_impossible_live_migration_is_reported(crm: Importer, text: str, cause: str) -> None:
    done = crm(THREE + X + VM % "" + text)
    assert "live-migration" not in done.text and done.groups()
    assert re.search("allow-migrate = true of resource vm: [^:]*" + cause, " ".join(done.report.split()))


def test_the_output_of_pcs_config_is_refused(crm: Importer) -> None:
    done = crm("Cluster Name: shop\nCorosync Nodes:\n a b\n")
    assert done.status == 1 and not done.text and "pcs cluster cib" in done.report


def test_templates_and_patterns(crm: Importer) -> None:
    done = crm(PAIR + Z + "rsc_template t Dummy params state=/t fake=1 op start timeout=7 op stop timeout=8\n"
               "primitive vm1 @t params state=/own op stop timeout=9\nprimitive vm2 @t\nlocation l /^vm/ -inf: a\n")
    assert done.status == 0 and "Not imported" not in done.report and done.groups("b") == {"vm1": "", "vm2": "", "z": "a"}
    assert "agent = heartbeat:Dummy state = /own fake = 1 start-timeout = 7s stop-timeout = 9s" in done.section("group vm1")


def test_a_pattern_with_a_back_reference_is_reported(crm: Importer) -> None:
    for pattern, reported in ("(v)(m)m", False), (r"(v)(m)\1", True), (r"(v)(m)\2", True):
        done = crm('<cib><node uname="a"/><node uname="b"/><primitive id="vmm" class="systemd" type="x"/>'
                   '<rsc_location id="l" rsc-pattern="%s" node="a" score="-INFINITY"/></cib>' % pattern)
        assert ("unsupported pattern" in done.report) == reported, done.report


def test_references_and_location_sets(crm: Importer) -> None:
    resource = '<primitive id="%s" class="ocf" provider="heartbeat" type="Dummy">%s</primitive>'
    rule = '<rule id="r" score="-INFINITY"><expression attribute="#uname" operation="eq" value="a"/></rule>'
    done = crm('<cib><node uname="a"/><node uname="b"/>' +
               resource % ("x", '<instance_attributes id="i"><nvpair name="fake" value="1"/></instance_attributes>') +
               resource % ("y", '<instance_attributes id-ref="i"/>') + resource % ("z", "") +
               '<rsc_location id="l" rsc="x">%s</rsc_location>' % rule +
               '<rsc_location id="m"><resource_set><resource_ref id="y"/></resource_set><rule id-ref="r"/></rsc_location></cib>')
    assert done.status == 0 and "fake = 1" in done.section("group y") and done.groups("b") == {"x": "", "y": "", "z": "a"}


def test_circular_references_end(crm: Importer) -> None:
    rules = '<rule id="r">%s</rule><rule id="s">%s</rule>' % ('<rule id-ref="s"/>' * 9, '<rule id-ref="r"/>' * 9)
    done = crm('<cib><node uname="a"/><primitive id="x" class="systemd" type="x"/>'
               '<rsc_location id="l" rsc="x">%s</rsc_location></cib>' % rules)
    assert "location l: " in done.report


def test_a_resource_runs_with_its_container(crm: Importer) -> None:
    done = crm(PAIR + X + "primitive y systemd:y meta container=x\n")
    assert done.groups() == {"x": "a", "y": "a"} and "restart-with = {x}" in done.section("group y")


def test_constraints_on_a_later_member_are_reported(crm: Importer) -> None:
    done = crm(THREE + X + Y + Z + "group g x y\nlocation l y -inf: a\ncolocation c inf: y z\n")
    assert "location l bans only member y" in done.report
    assert "can run the members before y in its resource group on another node" in done.report


def test_sets_of_attributes_have_scores_and_rules(crm: Importer) -> None:
    pair = '<instance_attributes score="%d"><nvpair name="fake" value="%d"/>%s</instance_attributes>'
    done = crm('<cib><node uname="a">%s</node><primitive id="x" class="ocf" provider="heartbeat" type="Dummy">%s</primitive>'
               '<rsc_location id="l" rsc="x"><rule score="5"><expression attribute="fake" operation="defined"/></rule></rsc_location></cib>'
               % (pair % (0, 0, "<rule/>"), pair % (1, 1, "") + pair % (2, 2, "")))
    assert "fake = 2" in done.section("group x") and "location l: its rule depends" in done.report


def test_the_name_of_a_fenced_node_may_begin_with_a_digit(crm: Importer) -> None:
    done = crm("node 1: 7a\nnode b\n" + X + "primitive f stonith:fence_xvm\n")
    assert "plug = {7a=7a, b=b}" in done.section("fence f") and "NAME=VALUE" not in done.report


STOPPED = "primitive x systemd:x meta target-role=Stopped\n"
DRBD = "primitive d ocf:linbit:drbd params drbd_resource=r\nms ds d\ncolocation cd inf: x ds:Master\n"


@pytest.mark.parametrize("constraint, runs, own_setting", [
    ("order o inf: x y", False, False), ("order o 0: x y", True, False), ("colocation c inf: y x", False, True),
    ("colocation c inf: y x\norder o inf: x y", False, False), ("colocation c inf: x y", True, False)])
def test_what_a_stopped_resource_keeps_from_starting(crm: Importer, constraint: str, runs: bool, own_setting: bool) -> None:
    done = crm(PAIR + STOPPED + Y + constraint + "\n")
    assert done.status == 0 and "initial-state = stopped" in done.section("group x") and "'haven start x'" in done.report
    assert done.groups() == {"x": "", "y": "a" if runs else ""} and ("initial-state" in done.section("group y")) == own_setting


def test_drbd_runs_without_its_stopped_user(crm: Importer) -> None:
    assert crm(PAIR + STOPPED + DRBD).groups() == {"ds": "a", "x": ""}
    assert crm(PAIR + X + DRBD.replace("ds d", "ds d meta target-role=Stopped")).groups() == {"x": ""}


@pytest.mark.parametrize("text", ["primitive y Dummy meta is-managed=false\n", "primitive y Dummy meta maintenance=true\n",
                                  Y + "property maintenance-mode=true\n", Y + "rsc_defaults is-managed=no\n"])
def test_unmanaged_resources_start_out_in_maintenance(crm: Importer, text: str) -> None:
    done = crm(PAIR + X + text + "group g x y\n")
    assert "initial-state = maintenance" in done.section("group g") and ("whole group in maintenance" in done.report) == ("meta" in text)


def test_an_option_among_the_parameters_has_no_effect(crm: Importer) -> None:
    done = crm(PAIR + "primitive x Dummy params target-role=Stopped\n")
    assert done.groups() == {"x": "a"} and "ignore this option too" in done.report


def test_a_node_in_standby_keeps_its_place_in_the_lists(crm: Importer) -> None:
    done = crm("node a attributes standby=on\nnode b\nnode c\n" + X + Y + Z + "clone zs z\nlocation l x 9: a\n")
    assert "initial-state = standby" in done.section("node a") and done.section("group x").startswith("nodes = {a, b, c}")
    assert done.groups() == {"x": "b", "y": "c", "zs": ["b", "c"]}


def test_a_resource_that_an_opt_in_cluster_does_not_place_is_stopped(crm: Importer) -> None:
    done = crm(PAIR + X + Y + "location l x 0: b\nproperty symmetric-cluster=false\n")
    assert done.status == 0 and done.groups() == {"x": "b", "y": ""} and "y has no location constraint" in done.report


@pytest.mark.parametrize("policy, majority", [("stop", True), ("freeze", True), ("ignore", False)])
def test_four_nodes_need_a_majority(crm: Importer, policy: str, majority: bool) -> None:
    done = crm(THREE + "node d\n" + X + "property stonith-enabled=false no-quorum-policy=%s\n" % policy)
    assert done.status == 0 and ("\narbiter majority { }" in done.text) == majority and bool(done.groups("ab")["x"]) != majority


@pytest.mark.parametrize("sensor, rule, check", [
    ("ocf:heartbeat:ethmonitor params interface=ib0", "ethmonitor-ib0 ne 1", "check interface { name = s device = ib0 }"),
    ("ocf:pacemaker:diskd params name=disk device='/dev/a b'", "not_defined disk or disk eq ERROR", "/bin/dd 'if=/dev/a b' of=/dev/null"),
    ("ocf:pacemaker:diskd params write_dir=/srv", "diskd eq ERROR", "/bin/dd of=/srv/diskcheck if=/dev/zero oflag=nofollow"),
    ("ocf:pacemaker:pingd params multiplier=5", "not_defined pingd or pingd lt 10", "address = 192.0.2.253")])
def test_sensors_become_checks_of_the_nodes(crm: Importer, sensor: str, rule: str, check: str) -> None:
    done = crm(PAIR + X + "primitive s %s\nclone ss s\nlocation l x rule -inf: %s\n" % (sensor, rule), "ping 192.0.2.254 192.0.2.253 # x\n")
    assert done.status == 0 and check in done.section("node b") and done.groups() == {"x": "a"} and "location l is replaced" in done.report


def test_a_stopped_sensor_is_reported(crm: Importer) -> None:
    done = crm(PAIR + X + "primitive s ocf:pacemaker:ping params host_list=192.0.2.254\nclone ss s meta target-role=Stopped\n")
    assert "resource s is stopped in Pacemaker, but haven always runs the checks" in done.report


def test_pingd_of_heartbeat(crm: Importer) -> None:
    text = PAIR + X + "location l x rule -inf: not_defined net or net lt 100\n"
    done = crm(text, "ping 192.0.2.254\nrespawn root /usr/lib/heartbeat/pingd -m 100 -a net\n")
    assert done.status == 0 and "address = 192.0.2.254" in done.section("node a") and done.groups() == {"x": "a"}
    assert crm(text, "ping 192.0.2.254\n").status == 1


def test_a_promotion_that_needs_a_stopped_resource_is_reported(crm: Importer) -> None:
    done = crm(PAIR + STOPPED + "primitive y Stateful\nms m y\norder o inf: x:start m:promote\n")
    assert "placement of resource m: the resource needs a stopped resource" in done.report


def test_a_promotable_group(crm: Importer) -> None:
    done = crm(PAIR + "primitive x Stateful\nprimitive y Stateful\ngroup g x y\nms m g\n")
    assert done.status == 0 and done.section("group m").count("promotable = yes") == 2 and "independently" in done.report


def test_a_cloned_loopback_address_keeps_its_agent(crm: Importer) -> None:
    done = crm(PAIR + "primitive x IPaddr params ip=192.0.2.9 nic=lo\nclone xs x\n")
    assert done.status == 0 and "agent = heartbeat:IPaddr " in done.section("group xs")


def test_a_user_of_the_promoted_instance_is_apart_from_the_replica(crm: Importer) -> None:
    assert crm(PAIR + X + DRBD + "colocation c -inf: x ds:Slave\n").status == 0


def test_the_port_of_a_plugin_is_not_a_plug(crm: Importer) -> None:
    assert crm(PAIR + X + "primitive f stonith:apcmastersnmp params ipaddr=p port=161\n").status == 0


def test_stonith_plugins(crm: Importer) -> None:
    done = crm(PAIR + X + "primitive f stonith:external/rackpdu params hostlist='a b' pduip=p\n"
               "primitive g stonith:baytech params ipaddr=q\n")
    assert done.status == 0 and "\narbiter fence" in done.text and "keep the package cluster-glue" in done.report
    assert done.section("fence f") == "agent = stonith:external/rackpdu node = {a, b} option = {hostlist=a b, pduip=p}"
    assert done.section("fence g") == "agent = stonith:baytech node = {a, b} list-nodes = yes level = 2 option = {ipaddr=q}"


@pytest.mark.parametrize("text, reported", [
    (STOPPED + Y + Z + "order o inf: [ x y ] z\n", "order o: with require-all = false"),
    (STOPPED + Y + "order o inf: y:stop x:stop\n", "group y waits for group x, which is stopped"),
    (STOPPED + Y + Z + "order o inf: x y\ncolocation c inf: z y\n", "z: the resource must run with y, which waits")])
def test_a_stricter_dependency_is_reported(crm: Importer, text: str, reported: str) -> None:
    assert reported in crm(PAIR + text).report


@pytest.mark.parametrize("value, test", [("3.4", "integer:eq 3.6"), ("as2", "number:gt as10")])
def test_numbers_in_rules(crm: Importer, value: str, test: str) -> None:
    assert crm("node a attributes v=%s\nnode b\n%slocation l x rule -inf: v %s\n" % (value, X, test)).groups() == {"x": "b"}


@pytest.mark.parametrize("constraints, stops", [
    ("colocation c inf: y x", True), ("colocation c inf: y x\norder o inf: y x", True), ("clone xs x\ncolocation c inf: y xs", True),
    ("colocation c inf: y x\norder o inf: x y", False), ("colocation c 100: y x", False), ("colocation c -inf: y x", False)])
def test_a_colocated_resource_stops_with_its_primary(crm: Importer, constraints: str, stops: bool) -> None:
    done = crm(PAIR + X + Y + constraints + "\n")
    assert done.status == 0 and ("stop-with = {x" in done.section("group y")) == stops and done.text.count("stop-with") == stops
    if stops:
        done.text = re.sub(r"(?m)^group xs? \{$", r"\g<0> initial-state = stopped", done.text)
        assert done.groups()["y"] == ""


def test_the_last_members_of_a_group_add_no_load(crm: Importer) -> None:
    done = crm("node a utilization cpu=2\nnode b utilization cpu=2\nproperty placement-strategy=utilization\n" +
               (X + Y).replace("\n", " utilization cpu=1\n") + "group g x y\n")
    assert done.status == 0 and done.groups() == {"g": "a", "y": "a"}, done.report

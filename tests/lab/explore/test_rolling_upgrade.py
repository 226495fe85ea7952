"""A pair with a database and a mirror is upgraded from the previous release while its clients write."""
import filecmp
import os

import pytest

from explore import scenario
from explore.search import missing
from explore.site import Site
from explore.trial import Trial, Violation
from lab import now
from lab.server import installed
from lab.tools import run
from lab.upgrades import earlier_build

pytestmark = [pytest.mark.memory, pytest.mark.timing]


def replaced_programs(machine):
    """The programs of haven that still run from a deleted file. haven-guard lives as long as the program that it guards."""
    found = set()
    for pid, (_, program, _) in machine.processes().items():
        if program.startswith("haven") and program != "haven-guard" and os.path.realpath("/proc/%d/exe" % pid).endswith(" (deleted)"):
            found.add(program)
    return found


@pytest.mark.parametrize("engine, order", [("mariadb", ["beta", "alpha"]), ("postgresql", ["alpha", "beta"])],
                         ids=["mariadb-standby-first", "postgresql-active-first"])
def test_no_request_fails(lab, engine, order):
    s = {**{name: values[0] for name, values in scenario.SETTINGS.items()}, "timing": "profile = auto", "check": "default",
         "workloads": [engine, "mirror"]}
    if missing(s):
        pytest.skip(missing(s))
    site = Site(lab, s, earlier_build())
    trial, core = Trial(site), "/usr/local/libexec/haven/haven-core"
    try:
        site.start()
        trial.calm_down()
        began = now()
        for name in order:
            node = site.nodes[name]
            assert not filecmp.cmp(site.c.server[name].root + core, installed() + core, shallow=False)
            run("cp", "-a", "--remove-destination", installed() + "/.", site.c.server[name].root)
            node.sh("systemctl daemon-reload; haven restart")
            trial.changed_at = now()
            trial.calm_down()
            assert trial.wait(lambda: not replaced_programs(node.machine), 60), replaced_programs(node.machine)
        assert [failure for client in site.clients.values() for failure in client.failures if failure[0] > began] == []
        assert {claim.node for client in site.clients.values() for claim in client.claims() if claim.at > began} == {"alpha"}
        trial.check_healthy_cluster_survives()
        trial.check_safety()
    except (AssertionError, RuntimeError, Violation):
        print(site.story())
        raise

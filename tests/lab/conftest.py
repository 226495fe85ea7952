"""Fixtures of the lab's tests.

    lab       the switch room and nothing else; add machines
    cluster   a function that builds a haven cluster in the lab (lab/haven.py), not started; a node may be silent for 3 s
    pair      the same, started, of two nodes without an arbiter
    servers   the same as `cluster`, on machines with a real systemd where haven is installed (lab/server.py)
    prober    a function that starts a prober: prober(address)
    post      a machine with a mail server that keeps every mail (lab/post.py)
    switch    a power switch for fencing (lab/switch.py)

With the mark `simulated`, the lab runs on a simulated clock, and a cluster has haven's default timing.

Whatever a test leaves running, and however it ends, is gone after it. The addresses of a haven cluster are guarded:
a second holder fails the test, unless it asked for an allowance."""
import os
import pathlib

import pytest

from lab import Prober
from lab.fixtures import lab, pytest_addoption, pytest_configure
from lab.haven import CALM, OWN, Cluster
from lab.post import Post, SimulatedPost
from lab.server import Servers
from lab.switch import Switch

# A failed assertion in a helper module beside the tests shows its values, as one in a test does.
pytest.register_assert_rewrite(*(path.stem for path in pathlib.Path(__file__).parent.glob("*/**/*.py")
                                 if path.parent.name not in ("lab", "explore") and not path.stem.startswith(("test_", "conftest"))))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    outcome = yield
    report = outcome.get_result()
    setattr(item, "failed_in_" + report.when, report.failed)
    cluster = getattr(item, "haven_clusters", [])
    if report.when == "call" and report.failed:
        for c in cluster:
            report.sections.append(("haven", c.story()))


def cluster_maker(request, lab, kind):
    made = request.node.haven_clusters = []

    def make(*arguments, **named):
        made.append(kind(lab, *arguments, **{"timing": OWN if lab.simulated else CALM, **named}))
        return made[-1]

    yield make
    lab.final_checks += [c.check_end for c in made if not c.guard]  # A guarded cluster has added itself.


@pytest.fixture
def cluster(request, lab):
    """cluster(nodes=2, ...) -> lab.haven.Cluster; at the end of the test its guard is asked."""
    yield from cluster_maker(request, lab, Cluster)


@pytest.fixture
def servers(request, lab):
    """servers(nodes=2, units=..., ...) -> lab.server.Servers; at the end of the test its guard is asked."""
    yield from cluster_maker(request, lab, Servers)


@pytest.fixture
def pair(cluster):
    """pair(...) -> a started cluster of alpha and beta, no arbiter, everything well; takes what cluster() takes."""
    def make(**named):
        c = cluster(**{"arbiter": "none", **named})
        c.start()
        return c

    return make


@pytest.fixture
def prober(lab):
    """prober(address, **more) -> lab.Prober, running on the lab's first client."""
    def start(address, **named):
        return Prober(lab.clients[0] if lab.clients else lab.add_client(), address, **named)

    return start


@pytest.fixture
def post(lab):
    if not lab.simulated and not os.path.exists("/usr/sbin/exim4"):
        pytest.skip("exim4 is not installed")
    p = SimulatedPost(lab) if lab.simulated else Post(lab)
    p.start()
    return p


@pytest.fixture
def switch(lab):
    s = Switch(lab)
    yield s
    s.end()

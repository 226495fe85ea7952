"""What the tests of the lab and of the guests have in common; their conftest.py takes all of it."""
import resource
import signal

import pytest

from . import Lab, clock, seed
from .simulated import SimulatedLab


class Cost:
    """Tells at the end which tests had the most processor time: that is what `make test` lasts. All that a test has started counts
    once it has ended, and most of it has."""

    def __init__(self):
        self.tests = []

    @staticmethod
    def so_far():
        return sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_protocol(self, item):
        before = self.so_far()
        yield
        self.tests.append((self.so_far() - before, item.name))

    def pytest_terminal_summary(self, terminalreporter):
        terminalreporter.write_line("processor: %.1f s" % self.so_far())
        for cost, name in sorted(self.tests, reverse=True)[:5]:
            terminalreporter.write_line("  %6.1f s %s" % (cost, name))
        for spent, _, meant, where in clock.OVERDUE:
            terminalreporter.write_line("waited %.1f s, and not %g s, at %s" % (spent, meant, where))
        for test, number in seed.USED:
            terminalreporter.write_line("seed: HAVEN_SEED=%d %s" % (number, test))


class Limits:
    """Fails a test whose waits, or those of its fixtures' setup, have exceeded their limits."""

    def __init__(self):
        self.earlier = 0

    def pytest_runtest_logstart(self):
        self.earlier = len(clock.OVERDUE)

    @pytest.hookimpl(trylast=True)
    def pytest_runtest_call(self):
        overruns = ["%s took %.1f s, limit %g s" % (where, spent - delay, limit)
                    for spent, delay, limit, where in clock.OVERDUE[self.earlier:] if spent - delay > limit]
        assert not overruns, "waits exceeded their limits, not counting the CPU delay: " + "; ".join(overruns)


def pytest_configure(config):
    config.pluginmanager.register(Limits())
    config.pluginmanager.register(Cost())
    # a polite kill of the test run must clean up as Ctrl-C does
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    config.addinivalue_line("markers", "memory: the lab's directory is in memory, for databases (lab/sweep.py says why)")
    config.addinivalue_line("markers", "simulated: the lab runs on a simulated clock (lab/simulated.py); it takes the argument `seed`")
    config.addinivalue_line("markers", "real_time: an exception in a file of simulated tests")
    config.addinivalue_line("markers", "timing: asserts a short outage or duration, and runs while no compiler does")


def pytest_addoption(parser):
    parser.addoption("--keep", action="store_true", help="keep the machines' directories with their logs")


@pytest.fixture
def lab(request):
    keep, simulated = request.config.getoption("--keep"), request.node.get_closest_marker("simulated")
    simulated = None if request.node.get_closest_marker("real_time") else simulated
    memory = request.node.get_closest_marker("memory") is not None
    with SimulatedLab(keep=keep, **simulated.kwargs) if simulated else Lab(keep=keep, memory=memory) as made:
        yield made
        for check in made.final_checks:
            check()

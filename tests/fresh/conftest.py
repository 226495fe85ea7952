import pytest
from lab import Lab
from lab.fixtures import lab, pytest_addoption, pytest_configure  # noqa: F401
from lab.tools import ROOT, run
from packages import make_packages, make_server_root
from root import CLONE, HASTY, make_root, starts, typed
from server import BARE
from unmodified import Debian


@pytest.fixture
def debian(request):
    """Makes machines with an unmodified Debian on the network eth0, 192.168.0.0/24. `debian.lab` is their lab."""
    with Lab(networks=("eth0",), prefixes=("192.168.0",), keep=request.config.getoption("--keep"), memory=True) as made:
        yield Debian(made)


@pytest.fixture(scope="session")
def installed(request):
    """A minimal root with a clone of this repository, after `make install`. Tests change copies of it: own_disk()."""
    with Lab(keep=request.config.getoption("--keep")) as made:
        root = make_root(made, ["git", "make", "systemd", "dbus", "iproute2"], BARE)
        before = starts(root)
        run("git", "-c", "safe.directory=*", "clone", "-q", "file://" + ROOT, root + CLONE)
        typed(root, "CFLAGS=" + HASTY, "make", "-C", CLONE, "install")
        assert starts(root) == before, "nothing more starts at boot"
        yield root


@pytest.fixture(scope="session")
def packages(request, installed):
    """The Debian packages of the clone: make_packages()."""
    with Lab(keep=request.config.getoption("--keep")) as made:
        yield make_packages(made, installed)


@pytest.fixture(scope="session")
def server_root(request, packages):
    """A root on which the packages can be installed: make_server_root(). Tests change copies of it."""
    with Lab(keep=request.config.getoption("--keep")) as made:
        yield make_server_root(made, packages["now"])

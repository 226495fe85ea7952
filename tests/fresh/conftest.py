import pytest
from lab import Lab
from lab.fixtures import lab, pytest_addoption, pytest_configure  # noqa: F401
from lab.tools import ROOT, run
from root import CLONE, HASTY, make_root, starts, typed
from server import BARE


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

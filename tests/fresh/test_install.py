"""From a clone, as a user types it, on a Debian that has nothing of ours."""
import os

import pytest
from lab import Lab, wait_for
from lab.tools import ROOT, build, run
from root import CACHED, HASTY, make_root, typed
from server import BARE, Server, own_disk

CLONE = "/root/haven"
CONFIG = """cluster two { }
node alpha { address = {10.77.0.1} }
node beta { address = {10.77.0.2} }
group web { nodes = {alpha, beta}  address 10.77.0.111/24 { } }
"""


def starts(root):
    """What somebody or something has enabled there."""
    return run("find", root + "/etc/systemd/system", "-name", "*.service").split()


@pytest.fixture(scope="module")
def installed(request):
    """A lab, and a root in which somebody has typed `make install`."""
    with Lab(keep=request.config.getoption("--keep")) as lab:
        root = make_root(lab, ["git", "make", "systemd", "dbus", "iproute2"] + (["ccache"] if CACHED else []), BARE)
        before = starts(root)
        run("git", "-c", "safe.directory=*", "clone", "-q", "file://" + ROOT, root + CLONE)
        typed(root, "CFLAGS=" + ("" if CACHED else HASTY), "make", "-C", CLONE, "install")
        assert starts(root) == before, "nothing more starts at boot"
        yield lab, root


def test_it_runs_without_the_clone_and_is_gone_when_it_is_uninstalled(installed):
    lab, root = installed
    alpha = Server(lab, "alpha", 1, root)
    alpha.wait_up()
    listens = alpha.listens()
    alpha.sh("ldconfig -p | grep libhaven.so.1")  # by whoever builds a program with it
    alpha.sh("mv %s /root/moved; printf '%s' >/etc/haven/haven.conf; haven keygen; haven check; haven init"
             % (CLONE, CONFIG.replace("\n", "\\n")))
    alpha.sh("systemctl daemon-reload; systemctl enable --now havend")
    wait_for(lambda: "started" in alpha.sh("haven status | grep ' web '", check=False).stdout, 30, "it serves")
    assert "10.77.0.111" in alpha.sh("ip addr").stdout
    assert set(alpha.listens()) - set(listens) == {"udp 10.77.0.1:694"}, "it listens to the other nodes alone"

    refused = alpha.sh("make -C /root/moved uninstall", check=False)
    assert refused.returncode != 0 and "havend runs" in refused.stderr, refused
    alpha.sh("mv /root/moved %s; systemctl disable --now havend; make -C %s uninstall" % (CLONE, CLONE))
    left = alpha.sh("find / -xdev -name '*haven*' -not -path '%s*' -not -path '/etc/haven*' -not -path '/var/lib/haven*'" % CLONE)
    assert left.stdout == "", "only what is the user's is left: " + left.stdout


def test_all_that_the_tests_call_is_on_the_list(installed):
    """Other machines have this or that program by accident. test_kinds starts a real server of each kind, with all that
    Debian's scripts around them call."""
    lab, lower = installed
    root = own_disk(lab, "tester", lower, "6G")
    before = starts(root)
    typed(root, CLONE + "/packaging/install-dependencies", "build", "run", "demo", "test")
    assert starts(root) == before, "no server of the tests starts at boot"
    places = {path: root + path for path in (ROOT, build())}
    for path in places.values():
        os.makedirs(path, exist_ok=True)
    machine = lab.add_machine("tester", 2, lab.networks, mounts=["bind:%s:%s" % place for place in places.items()] + ["root:" + root])

    def said(*command, timeout):
        done = machine.run("env", "-i", "HOME=/root", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HAVEN_BUILD=" + build(),
                           *command, check=False, timeout=timeout)
        assert done.returncode == 0, (done.stdout + done.stderr)[-8000:]
        return done.stdout

    said("meson", "setup", "/tmp/build", ROOT, "--auto-features=enabled", timeout=600)
    kinds = said(ROOT + "/tests/lab/run", ROOT + "/tests/lab/test_kinds.py", timeout=1200)
    assert " skipped" not in kinds, kinds[-2000:]
    said(ROOT + "/tests/guest/run", ROOT + "/tests/guest/test_guest_itself.py", timeout=900)

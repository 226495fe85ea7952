"""From a clone, as a user types it, on a Debian that has nothing of ours."""
import json

from lab import wait_for
from lab.tools import run
from root import CLONE, starts, typed
from server import Server, own_disk

CONFIG = """cluster two { }
node alpha { address = {10.77.0.1} }
node beta { address = {10.77.0.2} }
group web { nodes = {alpha, beta}  address 10.77.0.111/24 { } }
"""


def test_it_runs_without_the_clone_and_is_gone_when_it_is_uninstalled(lab, installed):
    alpha = Server(lab, "alpha", 1, installed)
    alpha.wait_up()
    listens = alpha.listens()
    revision = run("git", "-C", installed + CLONE, "rev-parse", "--short=12", "HEAD").strip()
    assert "(revision %s)" % revision in alpha.sh("haven version").stdout
    alpha.sh("ldconfig -p | grep libhaven.so.1")  # by whoever builds a program with it
    alpha.sh("mv %s /root/moved; printf '%s' >/etc/haven/haven.conf; haven keygen; haven check; haven init"
             % (CLONE, CONFIG.replace("\n", "\\n")))
    alpha.sh("systemctl daemon-reload; systemctl enable --now havend")
    wait_for(lambda: "started" in alpha.sh("haven status | grep ' web '", check=False).stdout, 30, "it serves")
    assert json.loads(alpha.sh("haven status --json").stdout)["revision"] == revision
    assert "10.77.0.111" in alpha.sh("ip addr").stdout
    assert set(alpha.listens()) - set(listens) == {"udp 10.77.0.1:694"}, "it listens to the other nodes alone"

    refused = alpha.sh("make -C /root/moved uninstall", check=False)
    assert refused.returncode != 0 and "havend is running" in refused.stderr, refused
    alpha.sh("mv /root/moved %s; systemctl disable --now havend; make -C %s uninstall" % (CLONE, CLONE))
    left = alpha.sh("find / -xdev -name '*haven*' -not -path '%s*' -not -path '/etc/haven*' -not -path '/var/lib/haven*'" % CLONE)
    assert left.stdout == "", "only what is the user's is left: " + left.stdout


def test_the_demo_completes_its_failover(lab, installed):
    root = own_disk(lab, "demo", installed, "2G")
    typed(root, "make", "-C", CLONE, "deps-demo")  # the machine below has no route to the mirror
    machine = lab.add_machine("demo", 2, lab.networks, mounts=["root:" + root])
    machine.run("env", "-i", "HOME=/root", "PATH=/usr/sbin:/usr/bin", "make", "-C", CLONE, "demo", timeout=900)


def test_all_that_the_tests_call_is_on_the_list(lab, installed):
    """Other machines have this or that program by accident. test_kinds starts a real server of each kind, with all that
    Debian's scripts around them call."""
    root = own_disk(lab, "tester", installed, "8G")
    before = starts(root)
    typed(root, CLONE + "/packaging/install-dependencies", "build", "run", "demo", "test")
    assert starts(root) == before, "no server of the tests starts at boot"
    machine = lab.add_machine("tester", 2, lab.networks, mounts=["root:" + root])

    def said(*command, timeout):
        done = machine.run("env", "-i", "HOME=/root", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", *command, check=False, timeout=timeout)
        assert done.returncode == 0, (done.stdout + done.stderr)[-8000:]
        return done.stdout

    said("CC=clang-22", "meson", "setup", "/tmp/build", CLONE, "--auto-features=enabled", timeout=600)
    said("ninja", "-C", CLONE + "/build", "lab-tools", timeout=600)
    kinds = said(CLONE + "/tests/lab/run", CLONE + "/tests/lab/monitor/test_kinds.py", timeout=1200)
    assert " skipped" not in kinds, kinds[-2000:]
    said(CLONE + "/tests/guest/run", CLONE + "/tests/guest/test_guest_itself.py", timeout=900)

"""Other architectures: haven compiles without warnings, and passes its unit tests and the simulator."""
import os
import re

import pytest
from lab.tools import ROOT, build, run
from root import CLONE, make_root, typed

TOOLS = ["ccache", "clang-22", "meson", "ninja-build", "python3-pytest", "ca-certificates", "e2fsprogs", "git", "iproute2",
         "iputils-arping", "iputils-ping", "m4", "make", "mkdocs", "nftables", "openssl", "procps", "rsync", "scdoc"]
ARCHITECTURES = {"arm64": ["gcc-aarch64-linux-gnu", "qemu-user"], "i386": ["gcc-i686-linux-gnu"]}

# The tests start other programs of the build, so the kernel must hand those to qemu. The registration is private to a user
# namespace (Linux 6.7), and leaves this machine as it is.
EMULATED = """unshare --map-users=all --map-groups=all --net --pid --fork --kill-child --mount-binfmt \
--load-interp="$(cat /usr/share/qemu/binfmt.d/qemu-aarch64.conf)" sh -c 'ip link set lo up; exec "$@"' sh """
NOT_EMULATED = {
    "socket options and netlink families that qemu-user does not translate":
        ["heartbeat-transport", "takeover-asking", "takeover-kernel", "director-kernel", "director-nft"],
    "fanotify": ["mirror-program", "mirror-random", "mirror-random-damage", "mirror-random-slices", "mirror-random-writers",
                 "mirror-screen"],
    "loop devices": ["mount", "mount-busy"],
    "clone(2) with the flags that the core uses":
        ["alert-desk", "child", "child-supervised", "fence-agent", "monitor-checker", "monitor-commands", "monitor-kinds", "monitor-still",
         "monitor-patience", "resource-process"],
}


def libraries():
    """The development packages of the build, and cmocka."""
    with open(ROOT + "/packaging/debian-packages.txt", encoding="utf-8") as f:
        build = f.read().partition("\n[build]")[2].partition("\n[")[0]
    return re.findall(r"^\S+-dev$", build, re.M) + ["libcmocka-dev"]


@pytest.mark.parametrize("architecture", ARCHITECTURES)
def test_the_unit_tests_and_the_simulator_pass(lab, architecture):
    if os.uname().machine != "x86_64":
        pytest.skip("the cross files are for an x86-64 host")
    root = make_root(lab, TOOLS)
    run("git", "-c", "safe.directory=*", "clone", "-q", "file://" + ROOT, root + CLONE)
    packages = ARCHITECTURES[architecture] + ["%s:%s" % (name, architecture) for name in ["pkgconf", *libraries()]]
    typed(root, "DEBIAN_FRONTEND=noninteractive", "sh", "-ec", "dpkg --add-architecture %s; apt-get update -q\n"
          "apt-get install -y -q --no-install-recommends %s" % (architecture, " ".join(packages)))
    cache = os.path.join(build(), "cross-cache")  # compiling is half of this test's time
    os.makedirs(cache, exist_ok=True)
    typed(root, "PATH=/usr/lib/ccache:/usr/sbin:/usr/bin", "CCACHE_DIR=/mnt", "CCACHE_DEPEND=1", "sh", "-ec",
          "cd %s; meson setup /build --cross-file tests/fresh/%s.ini -Dwerror=true -Ddebug=false --auto-features=enabled\n"
          "ninja --quiet -k0 -C /build all meson-test-prereq >&2" % (CLONE, architecture), cache=cache)
    machine = lab.add_machine(architecture, 1, lab.networks, mounts=["root:" + root])

    def sh(text, check=True):
        done = machine.run("env", "-i", "HOME=/root", "PATH=/usr/sbin:/usr/bin", "sh", "-c", text, check=False, timeout=3000)
        assert done.returncode == 0 or not check, (done.stdout + done.stderr)[-8000:]
        return done

    # ext4 records the host name of the initial namespace, which a test compares with its own
    sh("hostname {0} && echo 127.0.0.1 {0} >>/etc/hosts".format(os.uname().nodename))
    wrap, left_out = (EMULATED, sum(NOT_EMULATED.values(), [])) if architecture == "arm64" else ("", [])
    left_out += ["dependencies"]  # looks for the libraries of a native build
    if wrap and sh(wrap + "true", check=False).returncode != 0:
        pytest.skip("this kernel has no binfmt_misc in user namespaces")
    unit = "meson test -C /build --no-rebuild --no-suite sim "
    names = [line.split()[-1] for line in sh(unit + "--list").stdout.splitlines()]
    assert set(left_out) < set(names)
    print(sh(wrap + unit + "-t 20 --print-errorlogs " + " ".join(name for name in names if name not in left_out)).stdout[-300:])
    print(sh(wrap + "timeout -s KILL 1200 /build/sim/haven-sim --scenario all --every 25").stdout[-300:])
    print(sh(wrap + "timeout -s KILL 1200 /build/sim/haven-sim --seeds 1:200 --arbiter all").stdout[-300:])

"""dpkg and rpm can install a package that writes to a mirrored directory on a standby, and the replica keeps the primary's files."""
import os
import shutil

import pytest

from lab import wait_for
from lab.configs import group
from lab.haven import CALM
from lab.health import wait_cause, wait_healthy

pytestmark = [pytest.mark.memory, pytest.mark.skipif(not os.path.isdir("/etc/dpkg/dpkg.cfg.d"), reason="dpkg is not installed")]

# The script waits while /run/hold exists. On a server, unlike in a container, systemd makes all mounts shared.
# Each version has its own date. Packages record whole seconds, and new content with the old size and time, but another owner, is taken
# for possible damage.
PACKAGES = r"""mount --make-rshared /; mkdir -p /var/tmp/p/{DEBIAN,var/lib/app/cache}; cd /var/tmp
printf '#!/bin/sh -e\ncd /var/lib/app; chown -R daemon .; rm -f upload; date +%%N | tee stamp cache/local; touch /run/configuring
while test -e /run/hold; do sleep 0.1; done\n' >p/DEBIAN/postinst; chmod +x p/DEBIAN/postinst
for version in 1 2; do
    printf 'Package: app\nVersion: %s\nArchitecture: all\n' $version >p/DEBIAN/control
    echo $version >p/var/lib/app/README; touch -d 202$version-01-01 p/var/lib/app/README; dpkg-deb -b p app$version.deb
done
dpkg -i app1.deb; rm /run/configuring /var/lib/app/stamp
"""
MOUNTS = "grep -e /var/lib/app -e scratch /proc/self/mountinfo | cut -d' ' -f3-6 | sort"
LIST = "cd /var/lib/app; stat -c %U .; for f in README new stamp upload; do test ! -e $f || echo $f $(stat -c %U $f) $(cat $f); done"


def start(servers, prepare=""):
    c = servers(prepare=prepare + PACKAGES, timing=CALM, var="200M",
                groups=[group("app", "failback = manual", "mirror /var/lib/app { exclude = {/cache/} }")])
    c.start(timeout=120)
    wait_healthy(c)
    c["alpha"].sh("echo precious >/var/lib/app/upload; haven mirror wait")
    return c


def begin_upgrade(node):
    node.sh("touch /run/hold; dpkg -i /var/tmp/app2.deb >/run/dpkg.log 2>&1 &")
    wait_for(lambda: os.path.exists(node.root() + "/run/configuring"), 30, lambda: node.sh("cat /run/dpkg.log").stdout)


@pytest.mark.parametrize("prepare", ["", "mkdir /var/lib/app; mount -t tmpfs -o mode=755 disk /var/lib/app\n"], ids=["plain", "mount"])
def test_upgrade_on_the_standby_succeeds_and_changes_no_replica(servers, prepare):
    c = start(servers, prepare)
    alpha, beta = c["alpha"], c["beta"]
    mounts = beta.sh(MOUNTS).stdout
    begin_upgrade(beta)
    local = beta.sh("cat /var/lib/app/cache/local").stdout
    alpha.sh("echo new >/var/lib/app/new; haven mirror wait")
    beta.sh("rm /run/hold")
    wait_for(lambda: beta.sh(MOUNTS).stdout == mounts, 30, lambda: "the mounts are\n%snot\n%s" % (mounts, beta.sh(MOUNTS).stdout))
    assert beta.sh("dpkg-query -Wf '${Version} ${Status}' app").stdout == "2 install ok installed"
    assert beta.sh(LIST).stdout == alpha.sh(LIST).stdout
    assert beta.sh("test ! -w /var/lib/app; cat /var/lib/app/cache/local").stdout == local
    wait_healthy(c)
    alpha.sh("dpkg -i /var/tmp/app2.deb; haven mirror wait")
    assert beta.sh("cat /var/lib/app/README").stdout == "2\n"


# The hook is installed outside the directories that a machine of the lab has for itself.
RPMS = r"""mkdir -p /etc/rpm; echo '%_dbpath /var/lib/rpm' >/etc/rpm/macros; export HOME=/var/tmp; cd /var/tmp
for version in 1 2; do
    printf '%s\n' 'Name: app' "Version: $version" 'Release: 1' 'Summary: s' 'License: MIT' 'BuildArch: noarch' %description %install \
        'mkdir -p %{buildroot}/var/lib/app %{buildroot}/etc; echo %{version} | tee %{buildroot}/var/lib/app/README %{buildroot}/etc/app' \
        'touch -d 202%{version}-01-01 %{buildroot}/var/lib/app/README' \
        %pre 'mkdir -p /var/lib/app; cd /var/lib/app; rm -f upload; chown -R daemon .' %files /var/lib/app/README /etc/app >app.spec
    rpmbuild -bb --define '_rpmfilename app%%{VERSION}.rpm' --define '_rpmdir /var/tmp' app.spec
done
rpm -i --nodeps app1.rpm
"""


@pytest.mark.skipif(not shutil.which("rpmbuild"), reason="rpm is not installed")
def test_upgrade_with_rpm_on_the_standby_succeeds_and_changes_no_replica(servers):
    c = start(servers, RPMS)
    alpha, beta = c["alpha"], c["beta"]
    mounts = beta.sh(MOUNTS).stdout
    for name, server in c.server.items():
        c[name].sh("cp %s/usr/lib/rpm/macros.d/macros.haven /etc/rpm" % server.root)
    assert beta.sh("(rpm -qi app; rpm --verify app; rpm -E %_netsharedpath) >/dev/null || true; " + MOUNTS).stdout == mounts
    beta.sh("rpm -Uvh --nodeps /var/tmp/app2.rpm")
    wait_for(lambda: beta.sh(MOUNTS).stdout == mounts, 30, "the overlay is removed")
    assert beta.sh("rpm -q app; cat /etc/app").stdout == "app-2-1.noarch\n2\n"
    assert beta.sh(LIST).stdout == alpha.sh(LIST).stdout
    alpha.sh("rpm -U --nodeps /var/tmp/app2.rpm; haven mirror wait")
    assert beta.sh("cat /var/lib/app/README").stdout == "2\n"
    wait_healthy(c)


@pytest.mark.parametrize("crashes", [False, True], ids=["running", "crashed"])
def test_move_during_an_upgrade_serves_the_replica(servers, crashes):
    c = start(servers)
    alpha, beta = c["alpha"], c["beta"]
    files = alpha.sh(LIST).stdout
    begin_upgrade(beta)
    if crashes:
        os.kill(beta.pid("haven-mirror"), 9)
        wait_for(lambda: beta.sh("test -e /var/lib/app/upload -a -w /var/lib/app", check=False).returncode == 0, 30,
                 "the next haven-mirror has mounted a new overlay")
    c.move_when_fit("app", "beta")
    assert beta.sh(LIST).stdout == files
    beta.sh("echo new >/var/lib/app/new; haven mirror wait")
    assert alpha.sh("cat /var/lib/app/new").stdout == "new\n"
    assert "Read-only" in beta.sh("touch /proc/$(pgrep -o app.postinst)/cwd/lost", check=False).stderr
    if not crashes:
        wait_cause(c, "mirror-program-read-only", "overlay")
    beta.sh("rm /run/hold")
    wait_healthy(c)


def test_file_that_stays_open_in_the_overlay_is_reported_after_a_move(servers):
    c = start(servers)
    beta = c["beta"]
    writer = beta.sh("dpkg -i /var/tmp/app2.deb >/dev/null; exec 5>/var/lib/app/journal; sleep 600 >&5 2>&5 & echo $!").stdout
    c.move_when_fit("app", "beta")
    wait_cause(c, "mirror-program-read-only", "still writes to the overlay")
    beta.sh("kill " + writer)
    wait_healthy(c)

"""Upgrades of packages whose services haven runs."""
import json

from lab import wait_for
from lab.pauses import lasts

CONFIG = """cluster shop { }
node alpha { address = {192.168.0.1} }
group app {
    nodes = {alpha}
    service app { }
    check command { command = "/usr/bin/test -e /run/app" }
}
"""
# The scripts make the calls of dh_installsystemd --no-restart-after-upgrade. The upgrade lasts until the test lets it continue.
PACKAGE = r"""mkdir -p app/DEBIAN app/lib/systemd/system; cd app
printf '[Service]\nExecStart=/usr/bin/sleep infinity\nRuntimeDirectory=app\n[Install]\nWantedBy=multi-user.target\n' \
    >lib/systemd/system/app.service
printf 'Package: app\nVersion: 1\nArchitecture: all\nMaintainer: root\nDescription: a service\n' >DEBIAN/control
printf '#!/bin/sh\ndeb-systemd-invoke stop app.service\n' >DEBIAN/prerm
printf '#!/bin/sh\nwhile [ -e /run/hold ]; do sleep 0.1; done; systemctl daemon-reload; deb-systemd-invoke start app.service\n' \
    >DEBIAN/postinst
printf '#!/bin/sh\n[ "$1" != remove ] || systemctl daemon-reload\n' >DEBIAN/postrm
chmod 755 DEBIAN DEBIAN/p*; cd ..; dpkg-deb -b app app.deb; dpkg -i app.deb"""
# dpkg unpacks and configures this package after Postfix. Each step lasts until the test deletes the file that it has created.
SLOW_PACKAGE = r"""mkdir -p slow/DEBIAN; cd slow/DEBIAN
printf 'Package: slow\nVersion: 1\nArchitecture: all\nDepends: postfix\nMaintainer: root\nDescription: a delay\n' >control
for step in preinst postinst; do printf '#!/bin/sh\n: >/run/%s; while [ -e /run/%s ]; do sleep 0.1; done\n' $step $step >$step; done
chmod 755 . p*; cd ../..; dpkg-deb -b slow slow.deb"""
SERVERS = {"redis-server": "redis", "bind9": "bind", "isc-dhcp-server": "dhcp", "mosquitto": "mosquitto", "postfix": "postfix"}


def test_a_package_may_stop_its_service_and_start_it_later(debian):
    def kinds():
        return [json.loads(line)["kind"] for line in alpha.sh("haven events --json -n 1000").stdout.splitlines()]

    def wait_check(state):
        wait_for(lambda: state in alpha.sh("haven checks", check=False).stdout, 60, "the check is" + state, 0.5)

    alpha = debian.add("alpha", 1)
    alpha.sh(PACKAGE)
    alpha.write("/etc/haven/haven.conf", CONFIG)
    alpha.sh("haven keygen; haven init; systemctl start havend")
    wait_check(" up ")

    alpha.sh("touch /run/hold; systemd-run -u upgrade dpkg -i /root/app.deb")
    wait_for(lambda: {"check-down", "group-broken"} & set(kinds()), 60, "haven notices the stop", 0.5)
    assert "group-broken" not in kinds()
    assert alpha.sh("systemctl is-active app", check=False).stdout == "inactive\n"
    alpha.sh("rm /run/hold")
    wait_check(" up ")
    wait_for(lambda: alpha.sh("systemctl is-enabled app", check=False).stdout == "disabled\n", 30, "the unit is disabled again", 0.5)
    assert "group-broken" not in kinds()

    alpha.sh("dpkg -r app")
    wait_for(lambda: "group-broken" in kinds(), 60, "a service that no package starts again has failed", 0.5)


def test_postfix_runs_again_as_soon_as_its_package_is_configured(debian):
    """Debian 12's package stops and starts only postfix.service, which is disabled. In Debian 13, that unit is the server, and the
    package restarts it at the end."""
    def succeeds(command):
        return alpha.sh(command, check=False).returncode == 0

    def serves():
        return succeeds("read -t 5 greeting </dev/tcp/127.0.0.1/25")

    unit = "postfix@-" if debian.release == "bookworm" else "postfix"
    alpha = debian.add("alpha", 1, list(SERVERS))
    alpha.sh("systemctl disable --now postfix; apt-get download postfix\n" + SLOW_PACKAGE)
    alpha.write("/etc/haven/haven.conf", CONFIG[:CONFIG.index("service")] + "service %s { } }\n" % unit)
    alpha.sh("haven keygen; haven init; systemctl start havend")
    wait_for(lambda: serves() and succeeds("systemctl is-active " + unit), 60, "Postfix runs", 1)
    lasts(2)()

    alpha.sh("systemd-run -u upgrade -E DEBIAN_FRONTEND=noninteractive dpkg -i /root/postfix_*.deb /root/slow.deb")
    wait_for(lambda: succeeds("test -e /run/preinst"), 60, "Postfix is unpacked", 0.5)
    lasts(4)()
    assert serves() == (unit == "postfix")
    alpha.sh("rm /run/preinst")
    wait_for(lambda: succeeds("test -e /run/postinst"), 60, "Postfix is configured", 0.5)
    wait_for(serves, 15, "Postfix runs while dpkg does", 0.5)
    alpha.sh("rm /run/postinst")
    wait_for(lambda: succeeds("haven events | grep 'was restarted'"), 60, "the unit is stable", 1)
    assert "group-broken" not in alpha.sh("haven events --json -n 1000").stdout


def test_servers_with_mirrored_directories_are_upgraded_on_the_standby(debian):
    """These packages write to their directories when they are configured."""
    alpha, beta = (debian.add(name, number, list(SERVERS)) for name, number in (("alpha", 1), ("beta", 2)))
    text = ("cluster shop { }\nnode alpha { address = 192.168.0.1 }\nnode beta { address = 192.168.0.2 }\narbiter none { }\n"
            "group app { nodes = {alpha, beta}  failback = manual\n%s service redis-server { } }\n"
            % "".join("mirror /var/lib/%s { }\n" % name for name in SERVERS.values()))
    key = alpha.sh("haven keygen >/dev/null; base64 /etc/haven/key").stdout
    beta.sh("umask 077; base64 -d >/etc/haven/key", input=key)
    for machine in alpha, beta:
        machine.sh("systemctl disable --now redis-server named isc-dhcp-server mosquitto postfix")
        machine.write("/etc/haven/haven.conf", text)
    beta.sh("cd /var/lib; find %s -mindepth 1 -delete" % " ".join(SERVERS.values()))
    for machine in alpha, beta:
        machine.sh("haven init; systemctl start havend")
    wait_for(lambda: alpha.sh("redis-cli set job 1 && haven mirror wait", check=False).returncode == 0, 120,
             lambda: alpha.sh("haven status").stdout, 2)
    debian.publish_updates(*SERVERS)
    assert "Setting up redis-server" in beta.sh("test ! -w /var/lib/redis; apt-get update; apt-get upgrade -y", timeout=600).stdout
    assert not beta.sh("dpkg --audit").stdout
    alpha.sh("haven move app beta")
    assert beta.sh("redis-cli get job").stdout == "1\n"

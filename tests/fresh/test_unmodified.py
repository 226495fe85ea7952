"""The machines of unmodified.py behave as real ones do, and cannot change the host."""
import os
import subprocess

from lab import wait_for
from virtual import UserModeMachine

MACHINES = os.path.join(os.path.dirname(os.path.abspath(__file__)), "machines")
BOOT_ID = "cat /proc/sys/kernel/random/boot_id"


def test_a_machine_boots_all_units_and_keeps_its_disk(debian):
    alpha = debian.add("alpha", 1)
    assert alpha.state() == "running", alpha.sh("systemctl --failed").stdout
    for unit in ("dbus", "systemd-journald", "systemd-logind", "cron", "logrotate.timer", "networking", "ssh"):
        alpha.sh("systemctl is-active " + unit)
    alpha.sh("systemctl is-enabled havend; dpkg -s needrestart; test ! -w /proc/sys/vm/swappiness -a ! -w /sys/kernel -a ! -e /dev/kmsg")
    assert os.stat(alpha.path("/tmp")).st_dev != os.stat("/tmp").st_dev

    first = alpha.sh(BOOT_ID).stdout
    alpha.sh("echo orderly >unsynced; nft add table inet old; ip address add 192.168.0.77/24 dev eth0")
    alpha.reboot()
    assert alpha.sh(BOOT_ID).stdout != first
    assert alpha.sh("cat unsynced; nft list tables").stdout == "orderly\n"
    assert alpha.holds("192.168.0.1") and not alpha.holds("192.168.0.77")
    assert "Stopped cron.service" in alpha.sh("journalctl -b -1 -u cron").stdout

    alpha.sh("echo kept >synced; sync -f .; echo lost >>synced")
    alpha.cut_power()
    alpha.switch_on()
    alpha.wait_up()
    assert alpha.sh("cat synced").stdout == "kept\n"

    alpha.sh("poweroff", check=False)
    wait_for(lambda: alpha.init is None, 60, "alpha is off")
    assert alpha.boots == 3


def test_apt_installs_and_upgrades_without_a_network(debian):
    alpha = debian.add("alpha", 1, available=["nginx"])
    alpha.sh("apt-get install -y nginx; curl -f http://192.168.0.1/")
    debian.publish_updates("nginx", "haven")
    alpha.sh("apt-get update; apt-get upgrade -y; curl -f http://192.168.0.1/")
    versions = alpha.sh("dpkg-query -W nginx nginx-common haven haven-mirror").stdout.splitlines()
    assert [line.endswith("+update1") for line in versions] == [True] * 4


def test_the_command_for_manual_tests():
    def machines(*words, check=True):
        return subprocess.run([MACHINES, "test%d" % os.getpid(), *words], capture_output=True, text=True, check=check)

    machines("up")
    try:
        machines("add", "alpha=1")
        assert machines("sh", "alpha", "hostname; exit 7", check=False).returncode == 7
        machines("sh", "alpha", "echo 'Subject: hello' | curl smtp://192.168.0.25 --crlf --mail-from a@lab --mail-rcpt b@lab -T -")
        wait_for(lambda: "Subject: hello" in machines("mail").stdout, 30, "the mail arrives")
        machines("off", "alpha")
        assert "alpha is off" in machines("sh", "alpha", "true", check=False).stderr
        machines("on", "alpha")
        machines("wait", "alpha")
        machines("remove", "alpha")
        machines("add", "alpha=1", "--haven", "haven-witness")
        machines("sh", "client", "ping -c 1 -w 60 192.168.0.1")
    finally:
        machines("down")
    assert "is not up" in machines("list", check=False).stderr


def test_a_user_mode_machine_has_modules_and_loses_its_cache(debian):
    machine = debian.add("alpha", 1, kind=UserModeMachine)
    machine.sh("modprobe -a drbd loop overlay veth bridge iptable_nat; echo a >before-reboot")
    machine.reboot()
    debian.publish_updates("psmisc")
    machine.sh("apt-get update; apt-cache policy psmisc | grep update1; sync; echo b >before-cut")
    machine.cut_power()
    machine.switch_on()
    assert machine.sh("cat before-*; systemctl --failed --no-legend").stdout == "a\n"

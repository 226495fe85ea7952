"""`haven join` on a plain Debian, and the way back with `haven teardown`. test_setup.py tests the set-up as a whole."""
import re

import pytest

import pairing
from installations import AVAILABLE, PATIENCE, Notes, Redis, WordPress
from lab import now, wait_for
from virtual import UserModeMachine

NETWORK = "cat /etc/network/interfaces /etc/hosts /etc/resolv.conf; ip -o -4 address"
SERVER = """systemctl list-unit-files --no-legend --state=enabled | grep -Ev '^haven(d|-mirror)' | tr -s ' '
        systemctl list-units --no-legend --plain --type=service,timer,socket --state=active | cut -d' ' -f1 | grep -Ev '^(user|systemd-)'
        nft --stateless list ruleset || true; cat /etc/nftables.conf || true; find /etc/systemd/system -type f -name '*haven*'"""
# Stands before a tool in the search path, and kills haven the first time that it is about to make each change.
SABOTEUR = r"""#!/bin/sh
case "$1" in show|is-*|list-*|-o|--json) ;; *)
    if [ $(cat /proc/$PPID/comm) = haven ] && ! grep -qsxF -- "$0 $*" /run/changes; then
        echo "$0 $*" >>/run/changes
        kill -KILL $PPID
        exit 1
    fi
esac
PATH=/usr/sbin:/usr/bin exec ${0##*/} "$@"
"""


def begin(site, command=pairing.COMMAND):
    return pairing.Session(site.web1, {"web2": site.web2, "witness": site.witness}, command)


def make_pair(site):
    done = begin(site).finish()
    assert done.returncode == 0
    return done.stdout


def wait_for_invitation(session):
    wait_for(lambda: re.search(pairing.INVITATION, session.output()), PATIENCE, session.output)
    session.joined = 1
    return re.search(pairing.INVITATION, session.output()).group(2)


def repeat_with_kills(machine, command, tools):
    """Each run gets one change further than the one before. Returns the output of the last run."""
    machine.write("/usr/local/sbin/saboteur", SABOTEUR)
    machine.sh("cd /usr/local/sbin; chmod +x saboteur; for tool in %s; do ln -s saboteur $tool; done" % tools)
    for kills in range(100):
        done = machine.sh(command + " 2>&1; exit", check=False, timeout=pairing.PATIENCE)
        if done.returncode != 137:
            machine.sh("cd /usr/local/sbin; rm /run/changes " + tools)
            print("killed %d times: %s" % (kills, done.stdout))
            assert done.returncode == 0 and kills >= 5
            return done.stdout
    raise AssertionError("the command does not end")


def wait_left(machine):
    wait_for(lambda: machine.sh("test -e /var/lib/haven", check=False).returncode == 1, PATIENCE,
             lambda: machine.sh("journalctl -n 50").stdout, 0.5)
    machine.sh("systemctl start havend; ! systemctl is-active havend")


def describe_server(machine):
    return set(machine.sh(SERVER).stdout.splitlines())


def describe_database(site, machine):
    if isinstance(site, WordPress):
        return machine.sh("mariadb -Ne 'select user, host from mysql.user order by 1, 2; show databases; show tables from mysql; "
                          "select @@read_only, @@log_bin'; find /var/lib/mysql /etc/mysql -name '*haven*'").stdout
    return machine.sh("cd /; runuser -u postgres -- psql -At; find /var/lib/postgresql /etc/postgresql -name '*haven*'\n"
                      "cat /var/lib/postgresql/*/main/postgresql.auto.conf",
                      input="select rolname from pg_roles order by 1; select slot_name from pg_replication_slots;\n"
                      "select pg_is_in_recovery(); show synchronous_standby_names;").stdout


def test_join_lists_asks_and_survives_kills(debian):
    site = Notes(debian)
    web1, web2 = site.web1, site.web2
    web1.write("/etc/systemd/system/notes.service.d/prepare.conf",
               "[Service]\nExecStartPre=/usr/local/bin/prepare\nExecStartPre=/usr/local/bin/announce\n")
    web1.sh("for name in prepare announce; do echo '#!/bin/sh' | install /dev/stdin /usr/local/bin/$name; done; systemctl daemon-reload")
    web2.sh("printf '#!/bin/sh\\n# own\\n' | install /dev/stdin /usr/local/bin/announce")
    web2.sh("useradd --system --uid %s squatter" % web1.sh("id -u notes").stdout.strip())
    web1.sh("haven setup web2 --print %s | sed 's/owners = name//' >/root/plan.conf" % pairing.ANSWERS)
    web2.sh("install -o squatter -m 4755 /dev/null /opt/own; systemd-run --unit=squat --uid=squatter sleep infinity")
    web2.sh("mkdir /data; mount -t tmpfs data /data; install -o squatter /dev/null /data/own")
    network, accounts = web2.sh(NETWORK).stdout, web2.sh("cat /etc/passwd").stdout
    session = begin(site, "haven setup web2 --yes --config /root/plan.conf")
    join = wait_for_invitation(session)

    refused = web2.sh(join, check=False)
    print(refused.stdout)
    assert refused.returncode == 1 and "--yes" in refused.stdout
    assert all(need in refused.stdout for need in ("user notes", "psycopg2", "/etc/notes", "/etc/postgresql", "/usr/local/bin/prepare"))
    assert web2.sh("echo n | script -qec '%s' /dev/null" % join, check=False).returncode == 1
    assert web2.sh("cat /etc/passwd").stdout == accounts
    web2.sh("test ! -e /etc/haven/haven.conf; test ! -e /etc/notes")
    stranger = site.witness.sh("hostname web2; %s --yes 2>&1 || true; hostname witness" % join)
    assert "the token has been used" in stranger.stdout

    assert "it has processes" in web2.sh(join + " --yes", check=False).stderr
    web2.sh("systemctl stop squat")

    web2.sh("mv /etc/apt/sources.list /root; apt-get update")
    unavailable = web2.sh(join + " --yes", check=False)
    assert unavailable.returncode == 1 and "do not offer the package postgresql-" in unavailable.stderr
    web2.sh("mv /root/sources.list /etc/apt")

    output = repeat_with_kills(web2, join + " --yes", "apt-mark groupadd mv systemctl useradd usermod")
    assert "/usr/local/bin/announce differs" in output
    assert web2.sh("stat -c '%U %a' /opt/own").stdout == "squatter 4755\n"
    assert web2.sh("stat -c %U /data/own").stdout == "squatter\n"
    assert "# own" in web2.sh("cat /usr/local/bin/announce").stdout
    same = "id postgres; id notes; stat -c '%U %G %a %n' /etc/notes/* /var/lib/notes\n" \
        "cat /etc/notes/* /etc/systemd/system/notes*.timer /usr/local/bin/prepare"
    assert web2.sh(same).stdout == web1.sh(same).stdout
    web2.sh("! journalctl | grep 'Starting postgresql'")
    web2.sh("! systemctl list-unit-files --state=enabled | grep -E 'postgresql|notes'")
    assert web2.sh(NETWORK).stdout == network

    assert session.finish().returncode == 0
    web1.sh("haven move web web2")
    site.wait_served()
    assert site.lost(site.web2) == []


@pytest.mark.parametrize("application", [WordPress, Notes])
def test_teardown_leaves_no_trace(debian, application):
    """The services have moved to web2, and the command is killed before each of its changes."""
    site = application(debian)
    web1, before = site.web1, describe_server(site.web1)
    database = describe_database(site, web1)
    make_pair(site)
    web1.sh("haven wait healthy --timeout 2m; haven move web web2")
    site.wait_served()
    assert web1.sh("haven teardown", check=False).returncode == 1

    repeat_with_kills(web1, "haven teardown --yes", "cp ip mv nft runuser systemctl")
    site.wait_served()
    assert site.lost(web1) == []
    assert describe_server(web1) ^ before == set(), describe_server(web1) ^ before
    assert describe_database(site, web1) == database
    wait_left(site.web2)
    site.web2.sh("systemctl start %s || true" % site.units[0])
    site.web2.sh("! pgrep -x 'postgres|mariadbd'")
    web1.reboot()
    site.wait_served()


def test_second_server_keeps_the_services_and_the_first_cannot_return(debian):
    site = Notes(debian)
    pairing.change_network(site.web1, make_pair(site))
    site.web1.sh("haven move web web2")
    site.web1.cut_power()
    site.wait_served()

    start = now()
    output = site.web2.sh("haven teardown --yes").stdout
    print(output, "an outage of %.1f s" % site.outage(start))
    assert "web1 cannot be reached" in output and "192.168.0.111/24 stays on eth0 only until the next boot" in output
    site.web2.sh("systemctl is-enabled notes postgresql notes-report.timer")
    site.web1.switch_on()
    site.web1.wait_up()
    assert site.web1.sh("haven wait group web started --timeout 15s", check=False).returncode == 1
    site.web1.sh("! ip address | grep -F 192.168.0.111")
    assert site.web1.sh("haven teardown --yes --force", check=False).returncode == 1
    site.wait_served()
    assert site.lost(site.web2) == []


def test_removing_the_packages_goes_back(debian):
    site = Notes(debian)
    before, database = describe_server(site.web1), describe_database(site, site.web1)
    site.witness.sh("apt-get purge -y haven-witness")  # haven join installs it again.
    make_pair(site)
    site.web2.sh("apt-get purge -y haven")
    site.web2.sh("! systemctl is-active notes")
    site.wait_served()
    print(site.web1.sh("apt-get purge -y haven").stdout)
    site.wait_served()
    assert site.lost(site.web1) == []
    assert describe_server(site.web1) ^ before == set(), describe_server(site.web1) ^ before
    assert describe_database(site, site.web1) == database


def test_volume_is_emptied(debian):
    site = Redis(debian, UserModeMachine)
    web1, web2 = site.web1, site.web2
    assert "volume web" in make_pair(site)
    web1.disconnect()  # Its first address is about to belong to web2.
    web1.address["eth0"] = pairing.OWN_ADDRESS

    web2.sh("haven teardown --yes", timeout=pairing.PATIENCE)
    site.wait_served()
    assert site.lost(web2) == []
    wait_left(web1)
    for machine in web1, web2:
        assert machine.sh("sed -n /drbd/p /proc/mounts; losetup -a\n"
                          "find /var/lib/haven-data /etc/drbd.d -name 'volume*' -o -name '*.res'").stdout == ""


def test_recorded_plan_is_carried_out(debian):
    """The plan is that of an interrupted teardown, with other units and without the database."""
    server = debian.add("web1", 1, available=AVAILABLE)
    server.sh("systemctl disable --now cron logrotate.timer; touch /etc/haven/key; mkdir -p /var/www/.haven/shop")
    server.write("/var/lib/haven/former", """{"has_saved_configuration":true,"teardown":{"databases":{},"projects":{},"volumes":{},
        "mirrors":{"/var/www/shop":true},"addresses":{"192.168.0.111/24":{"device":"","is_source":true}},
        "units":{"logrotate.timer":{"enabled":true,"running":false,"is_trigger":true},
        "cron.service":{"enabled":true,"running":true,"is_trigger":false}},"key":"/etc/haven/key","keeper":"web1"}}""")
    server.sh("haven teardown")
    assert server.sh("systemctl is-enabled cron logrotate.timer; systemctl is-active cron logrotate.timer").stdout.split() == [
        "enabled", "enabled", "active", "inactive"]
    assert "src 192.168.0.111" in server.sh("ip route show default").stdout
    server.sh("ls -d {/etc/haven/key,/var/www/.haven/shop,/var/lib/haven}.before-teardown")

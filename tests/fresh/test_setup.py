"""`haven setup` on an unmodified Debian, with a plain second server. The applications are those of installations.py."""
import re

import pytest

import pairing
from installations import AVAILABLE, PATIENCE, Compose, Notes, Redis, WordPress
from lab import wait_for
from lab.post import Post
from virtual import UserModeMachine

# The application, and the kind of its machines. bench/setup measures their outages.
SUBJECTS = {"wordpress": (WordPress, None), "postgresql": (Notes, None), "redis": (Redis, None),
            "postgresql-with-a-volume": (Notes, UserModeMachine), "redis-with-a-volume": (Redis, UserModeMachine),
            "compose": (Compose, UserModeMachine)}
UNSYNCED_LOSS = 5
MAIL = " --mail ops@example.org --mail-server 192.168.0.25"
# What the command prints at the beginning of each step.
STEPS = ["preparing web1", "web2 can join", "the witness can join", "handing the services over",
         "the services run under haven", "copying the data"]
# Some of systemd's own units are active only in the first boot.
STATE = """find /etc/systemd/system -type l -o -path '*.d/*' | sort
systemctl list-units --no-legend --plain --type=service,timer,socket --state=active | cut -d' ' -f1 |
    grep -Ev '^(user|ldconfig|systemd-(sysusers|update-done|journal-catalog-update))'"""


def begin(site, command=pairing.COMMAND, typed=None):
    return pairing.Session(site.web1, {"web2": site.web2, "witness": site.witness}, command, typed)


def wait_healthy(machine):
    wait_for(lambda: machine.sh("haven health", check=False).returncode == 0, PATIENCE,
             lambda: machine.sh("haven health; haven status", check=False).stdout, 1)


def check_power_cut(site, proposal):
    """Only the files of the last seconds may be lost, and only if the proposal has said so."""
    cut = site.web1.cut_power()
    site.wait_served()
    lost = site.lost(site.web2)
    print("the power cut: an outage of %.1f s, and %d lost writes" % (site.outage(cut), len(lost)))
    may_lose_files = "In a mirror" in proposal or (site.kinds != Redis.kinds and "In the volume" in proposal)
    excused = [write for write in lost if may_lose_files and write["kind"] == "file" and write["at"] >= cut - UNSYNCED_LOSS]
    assert lost == excused and all(write["at"] < cut + 1 for write in lost)
    return lost


def check_way_back(site, before, lost=()):
    site.web1.sh("haven teardown --yes", timeout=pairing.PATIENCE)
    site.wait_served()
    assert site.lost(site.web1) == list(lost)
    assert set(site.web1.sh(STATE).stdout.split()) ^ set(before.split()) == set()


@pytest.mark.timing
@pytest.mark.parametrize("application, kind", SUBJECTS.values(), ids=SUBJECTS)
def test_three_commands_make_a_pair(debian, application, kind):
    site = application(debian, kind)
    post = Post(site.lab, site.lab.add_machine("post", 25, site.lab.networks))
    post.start()
    before = site.web1.sh(STATE).stdout

    done = begin(site, pairing.COMMAND + MAIL).finish()
    proposal = done.stdout
    site.wait_served()
    print(site.web1.sh("haven events -n 100", check=False).stdout)
    assert done.returncode == 0
    assert ("volume web" in proposal) == bool(kind)
    assert not re.search(r"service (ssh|cron|dbus|systemd)", proposal)
    assert site.web1.sh("cat /etc/haven/haven.conf").stdout in proposal
    pairing.change_network(site.web1, done.stdout)
    wait_healthy(site.web1)
    assert site.lost(site.web1) == [] and post.mails() == []

    lost = check_power_cut(site, proposal)
    post.wait(1, "the mail about the power cut", PATIENCE)
    assert "flapping" not in str(post.mails())
    site.web1.switch_on()
    site.web1.wait_up()
    wait_for(lambda: all(group["survives"] is True for group in pairing.status(site.web2)["groups"]), PATIENCE, "web1 has caught up", 1)
    check_way_back(site, before, lost)


def slow_down_redis(machine):
    machine.write("/etc/systemd/system/redis-server.service.d/slow.conf", "[Service]\nExecStartPre=+/bin/sleep 90\nTimeoutStartSec=180\n")
    machine.sh("systemctl daemon-reload")


def test_slow_restart_for_a_volume_sends_no_mail(debian):
    """The service takes longer to start than the default start-timeout, and than the set-up waits for a problem to clear."""
    site = Redis(debian, UserModeMachine)
    post = Post(site.lab, site.lab.add_machine("post", 25, site.lab.networks))
    post.start()
    slow_down_redis(site.web1)
    assert begin(site, pairing.COMMAND + MAIL).finish().returncode == 0
    wait_healthy(site.web1)
    assert site.lost(site.web1) == [] and post.mails() == []


def test_set_up_fails_while_the_service_is_down(debian):
    site = Redis(debian)
    slow_down_redis(site.web1)
    assert begin(site).finish().returncode == 0
    site.web1.start("restart", "haven", "restart", "web", "redis-server")
    wait_for(lambda: "service down" in site.web1.sh("haven health", check=False).stdout, PATIENCE, "health reports the outage", 0.5)
    again = site.web1.sh("haven setup web2", check=False)
    assert again.returncode == 1 and "do not work" in again.stderr


def test_questions_and_drill_at_a_terminal(debian):
    """The server also survives a boot before its network configuration was changed."""
    site = Redis(debian)
    refused = site.web1.sh("haven setup web2 --witness", check=False)
    assert refused.returncode == 1 and "--node-address" in refused.stderr
    router = site.lab.gateway("eth0")
    taken = site.web1.sh(pairing.COMMAND.replace("--own-address 192.168.0.1", "--own-address " + router), check=False)
    assert taken.returncode == 1 and "already uses " + router in taken.stderr
    site.web1.sh("haven setup --print | grep -q 'service redis-server'; test ! -e /etc/haven/haven.conf; test ! -e /var/lib/haven/setup")

    done = begin(site, "haven setup web2 --witness", ["192.168.0.2", pairing.OWN_ADDRESS, "192.168.0.9", "", "y", "y"]).finish()
    assert done.returncode == 0 and "web is back on web1" in done.stdout
    again = site.web1.sh("haven setup web2 --json").stdout
    assert '"changed":false' in again.replace(" ", "")

    site.web1.reboot()
    wait_for(lambda: "would fail over to web1" in site.web2.sh("haven status").stdout, PATIENCE, "web1 is a standby", 1)
    site.wait_served()
    assert site.lost(site.web2) == []


def test_proposal_names_a_default_page_and_a_local_database(debian):
    web1 = debian.add("web1", 111, available=AVAILABLE)
    web1.sh("NEEDRESTART_SUSPEND=1 apt-get install -y -q --no-install-recommends nginx mariadb-server")
    proposal = web1.sh("haven setup --print").stdout
    assert "--check" in proposal and "mariadb accepts only local connections" in proposal and "MyISAM" in proposal
    assert "local = yes" in proposal

    web1.sh("echo shop >/var/www/html/index.html; sed -i 's/^bind-address.*//' /etc/mysql/mariadb.conf.d/*; systemctl restart mariadb")
    proposal = web1.sh("haven setup --print").stdout
    assert "check http" in proposal and "--check" not in proposal and "only local connections" not in proposal
    assert "local = yes" not in proposal


def test_proposal_gives_a_slow_service_its_time(debian):
    units = {"plain": ("", ""), "unlimited": ("TimeoutStartSec=infinity", ""), "limited": ("TimeoutStartSec=150", "3m"),
             "patient": ("TimeoutStartSec=26h", "1h"), "slow": ("ExecStartPre=/bin/sleep 31", "2m")}
    web1 = debian.add("web1", 111, available=AVAILABLE)
    for name, (setting, _) in units.items():
        web1.write("/etc/systemd/system/%s.service" % name, "[Service]\nExecStart=/bin/sleep infinity\n%s\n" % setting)
    web1.sh("systemctl daemon-reload; systemctl start " + " ".join(units))
    proposed = re.findall(r"service (\w+) { (?:start-timeout = (\w+) )?}", web1.sh("haven setup --print").stdout)
    assert dict(proposed) == {name: timeout for name, (_, timeout) in units.items()}


def test_mail_server_keeps_its_domain_and_aliases(debian):
    """Both are outside /etc/postfix. The package writes no /etc/mailname on a server whose host name has no domain."""
    witness = debian.add("witness", 9, available=["postfix"], haven=["haven-witness"])
    web1, web2 = (debian.add(name, number, available=["postfix"]) for name, number in (("web1", 111), ("web2", 2)))
    web1.sh("echo 'postfix postfix/mailname string example.org' | debconf-set-selections\n"
            "NEEDRESTART_SUSPEND=1 apt-get install -y -q --no-install-recommends postfix\n"
            "echo 'sales: /tmp/sales' >>/etc/aliases; newaliases; systemctl restart postfix")
    assert pairing.Session(web1, {"web2": web2, "witness": witness}).finish().returncode == 0
    web1.sh("haven move web web2")
    witness.sh("curl -sS smtp://192.168.0.111 --mail-from ops@example.net --mail-rcpt sales@example.org -T -", input="Subject: order\r\n")
    wait_for(lambda: web2.sh("grep -q order /tmp/sales", check=False).returncode == 0, PATIENCE, "web2 delivers the mail", 0.5)


def check_failed_handover(site, before):
    """The check of an edited proposal has a wrong port."""
    other = "ip -o -4 address | awk '{print $4}'; cd /; runuser -u postgres -- psql -Atc 'select rolname from pg_roles'"
    other_before, plan = site.web1.sh(other).stdout, site.web1.sh("haven setup web2 --print " + pairing.ANSWERS).stdout
    site.web1.write("plan.conf", plan.replace(":8080/", ":8081/").replace("service notes { }", "service notes { start-timeout = 5s }"))
    done = begin(site, "haven setup web2 --yes --config plan.conf").finish()
    assert done.returncode == 1 and "8081" in done.stdout and "serves without haven again" in done.stdout
    site.wait_served()
    assert site.lost(site.web1) == []
    assert (site.web1.sh(STATE).stdout, site.web1.sh(other).stdout) == (before, other_before)


def test_failed_and_killed_set_ups(debian):
    """One installation serves all attempts, because each must also leave web2 fit for the next."""
    site = Notes(debian)
    before = site.web1.sh(STATE).stdout
    check_failed_handover(site, before)
    for step in STEPS:
        print("undoing the set-up after: " + step)
        begin(site).kill_after(step)
        site.web1.sh("flock /run/haven-setup.lock true")  # The switch continues without the command.
        check_way_back(site, before)
    for step in STEPS[:-2] + STEPS[-1:]:  # The switch has ended meanwhile, and is not repeated.
        print("repeating the set-up after: " + step)
        begin(site).kill_after(step)
        site.wait_served()
    assert {"haven.conf", "prepared", "node-joined", "witness-joined", "switched", "admitted"} <= set(
        site.web1.sh("ls /var/lib/haven/setup").stdout.split())
    assert begin(site).finish().returncode == 0
    site.web1.sh("haven move web web2")
    site.wait_served()
    assert site.lost(site.web2) == []

"""haven-ldirectord beside Debian's ldirectord, in a kernel that has IPVS. What the original makes of every file in
ldirectord/ has been written down (ldirectord/recorded.json, by ldirectord/record); a few of them are tried here each time, and
tests/unit/resource/director has haven's side of all. LDIRECTORD_ALL=1 feeds all of them to haven-ldirectord (two minutes), and two to the
installed ldirectord, which in a guest takes longer to begin than all else here; beside it haven is tried in test_tables.py, too.

All tests have one machine, for its boot takes as long as a test. On a busy one a check may be late, and a server that works be
taken out and back: what is told of that is no fault."""
import json
import os
import re

import pytest

from guest import Guest
from lab import Lab, wait_for
from lab.haven import haven_program, havend_program
from lab.post import Post

HERE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "ldirectord")
FEW = ["marks.cf", "combined.cf", "external.cf", "fallback-forms.cf", "long-page.cf", "perl-patterns.cf", "ports.cf", "quiescent.cf",
       "schedulers.cf", "url-of-its-own.cf", "wrong-monitorfile.cf", "wrong-pair-parted.cf"]
FOR_REAL = ["marks.cf", "wrong-pair-parted.cf"]
# argued for in docs/internals/director.md
DIFFERENT = ["example-pop.cf", "leading-zero.cf", "no-servers.cf", "persistent-zero.cf", "sections.cf",
             "thresholds.cf", "wrong-comment-after-yes.cf", "wrong-crlf.cf", "wrong-logfile.cf", "wrong-two-colons.cf", "wrong-underscore.cf"]
WWW = """checkinterval=1
checktimeout=2
autoreload=yes
maintenancedir=/tmp/closed
fallbackcommand=/tmp/told
virtual=192.0.2.240:80
\treal=192.0.2.11:80 masq 2
\treal=192.0.2.21:80 masq
\tfallback=127.0.0.1:80
\trequest="index.html"
\treceive="Test Page"
"""
CLUSTER = """cluster c { key = /tmp/key  heartbeat = 300ms  dead = 5s }
node alpha { address = %s }
group lb { nodes = alpha  director front { ldirectord = /etc/ha.d/conf/www } }
"""
MAILED = """checkinterval=1
checktimeout=2
autoreload=yes
maintenancedir=/tmp/closed
emailalert="ops@post.lab, night@post.lab"
emailalertfrom=Directors <lb@post.lab>
emailalertfreq=2
emailalertstatus=running
smtp=%s
callback="/tmp/told"
execute=mail
execute=news
virtual=192.0.2.240:80
\treal=192.0.2.11:80 masq 2
\tservicename=Shop
\tcomment=call the night desk
\tmonitorfile=/tmp/watched
\trequest="index.html"
\treceive="Test Page"
"""
SENDMAIL = """#!/bin/sh
mkdir /tmp/told.first 2>/dev/null && sleep 1
(echo "$@"; cat) >>/tmp/told.mails
"""
ALWAYS = "virtual=192.0.2.%d:80\n\treal=192.0.2.12:80 gate\n\tchecktype=on\n"
UP = ["-A -t 192.0.2.240:80 -s wrr", "-a -t 192.0.2.240:80 -r 192.0.2.11:80 -m -w 2"]
FALLBACK = ["-A -t 192.0.2.240:80 -s wrr", "-a -t 192.0.2.240:80 -r 127.0.0.1:80 -g -w 1"]
# what a test leaves, also one that failed
CLEAN = """while all=$(pidof havend haven-core haven-ldirectord haven-checker); do kill -9 $all; sleep 0.1; done
ipvsadm -C
rm -rf /etc/ha.d/conf /run/haven-ldirectord /var/run/ldirectord.* /var/log/ldirectord.log /tmp/closed /tmp/told* /tmp/watched"""


@pytest.fixture(scope="module")
def machine(request):
    with Lab(keep=request.config.getoption("--keep"), memory=True) as lab:
        alpha = Guest(lab, "alpha", modules=["ip_vs"])
        alpha.boot()
        alpha.wait()
        alpha.run(os.path.join(HERE, "world"), timeout=120)
        yield alpha


@pytest.fixture
def alpha(request, machine):
    request.node.guests = [machine]
    yield machine
    machine.run(CLEAN)


@pytest.fixture(scope="module")
def post(machine):
    p = Post(machine.lab)
    p.start()
    return p


def program():
    return os.path.join(os.environ["HAVEN_BUILD"], "bin/haven-ldirectord")


def recorded():
    with open(os.path.join(HERE, "recorded.json"), encoding="utf-8") as f:
        return json.load(f)


def feed(alpha, what, names):
    """What came of these files: the table as it was written down, or what it became instead."""
    result = os.path.join(alpha.directory, "came.json")
    alpha.run("cd / && %s/feed --until %s/recorded.json %s %s %s >>%s/fed 2>&1; sync" % (
        HERE, HERE, what, result, " ".join(os.path.join(HERE, n) for n in names), alpha.directory), timeout=900)
    with open(result, encoding="utf-8") as f:
        return json.load(f)


def verdict(came):
    return came.get("exit") or came["table"]


def test_the_same_files_come_to_the_same_tables(alpha):
    golden = recorded()
    every = "LDIRECTORD_ALL" in os.environ
    ours = feed(alpha, program(), [n for n in golden if n not in DIFFERENT] if every else FEW)
    for name, came in ours.items():
        assert verdict(came) == verdict(golden[name]), "%s: %s, but ldirectord: %s" % (name, came, golden[name])
        assert came.get("left", []) == [], name
    for name, came in feed(alpha, "/usr/sbin/ldirectord", FOR_REAL).items() if every else ():
        assert verdict(came) == verdict(golden[name]), "%s: ldirectord makes %s of it, and not %s" % (name, came, golden[name])


class Standin:
    def __init__(self, alpha):
        self.alpha, self.socket = alpha, ""
        alpha.run("mkdir -p /etc/ha.d/conf /tmp/closed; rm -f /var/run/ldirectord.*; "
                  "printf '#!/bin/sh\\necho \"$@\" >>/tmp/told.log\\n' >/tmp/told; chmod 755 /tmp/told")

    def write(self, text, name="www"):
        """Atomically: on a slow guest, the daemon would see the truncated file as a change of its own."""
        self.alpha.run("cat >/etc/ha.d/new <<'END' && mv /etc/ha.d/new /etc/ha.d/conf/%s\n%sEND" % (name, text))

    def ask(self, *words):
        return self.alpha.run("cd / && %s %s %s" % (self.socket, program(), " ".join(words)), check=False)

    def table(self):
        return self.alpha.run("ipvsadm -Sn").stdout.splitlines()

    def log(self):
        return self.alpha.run("cat /var/log/ldirectord.log", check=False).stdout

    def told(self):
        """What the fallback's command and the callback were called with."""
        return self.alpha.run("cat /tmp/told.log", check=False).stdout

    def wait_table(self, lines):
        wait_for(lambda: sorted(self.table()) == sorted(lines), 60, lambda: "the table is %s, not %s\n%s" % (self.table(), lines, self.log()))

    def wait_log(self, pattern):
        wait_for(lambda: re.search(pattern, self.log()), 60, lambda: "%s in %s" % (pattern, self.log()))


def test_a_line_of_haresources_goes_on_without_a_cluster(alpha):
    s = Standin(alpha)
    s.write(WWW)
    # as heartbeat calls it: ldirectord::www
    assert s.ask("www", "status").returncode == 3
    assert s.ask("www", "reload").returncode == 1
    assert s.ask("www", "stop").returncode == 0
    assert s.ask("nothing", "start").stderr == "Config file nothing not found\n"
    assert s.ask("www", "begin").returncode == 1
    started = s.ask("www", "start")
    assert started.returncode == 0, started
    assert "-A -t 192.0.2.240:80 -s wrr" in s.table(), "the table is there before the address is"
    s.wait_table(UP)
    assert s.ask("www", "start").returncode == 0
    status = s.ask("www", "status")
    assert status.returncode == 0 and "ldirectord for /etc/ha.d/conf/www is running with pid: " in status.stderr, status
    s.wait_log(r"\|www\|[0-9]+\] Added real server: 192.0.2.11:80 \(192.0.2.240:80\) \(Weight set to 2\)")
    # a file with a server's name takes it out, and the fallback command is told
    alpha.run(": >/tmp/closed/192.0.2.11:80")
    s.wait_table(FALLBACK)
    alpha.run("rm /tmp/closed/192.0.2.11:80")
    s.wait_table(UP)
    wait_for(lambda: s.told().endswith("start 192.0.2.240:80 tcp\nstop 192.0.2.240:80 tcp\n"), 30, s.told)
    # a changed file counts at once, also where somebody else has been at the table; a wrong one never
    alpha.run("ipvsadm -d -t 192.0.2.240:80 -r 192.0.2.11:80")
    s.write(WWW.replace("masq 2", "masq 7"))
    s.wait_table([line.replace("-w 2", "-w 7") for line in UP])
    s.write(WWW + "\tcolour=blue\n")
    s.wait_log(r"Error \[[0-9]+\] reading file /etc/ha.d/conf/www at line 12: Unknown command colour=blue")
    assert s.ask("www", "restart").returncode == 2, "the daemon could not start again"
    s.wait_table([line.replace("-w 2", "-w 7") for line in UP])
    # another instance beside it, which leaves its table when it ends
    s.write("cleanstop=no\nvirtual=192.0.2.241:80\n\treal=192.0.2.12:80 gate\n\tchecktype=on\n", "mail")
    other = ["-A -t 192.0.2.241:80 -s wrr", "-a -t 192.0.2.241:80 -r 192.0.2.12:80 -g -w 1"]
    assert s.ask("mail", "start").returncode == 0
    s.write(WWW)
    s.wait_table(UP + other)
    assert s.ask("mail", "stop").returncode == 0
    wait_for(lambda: s.ask("mail", "status").returncode == 3, 30, "it has ended")
    s.wait_table(UP + other)
    assert s.ask("www", "restart").returncode == 0
    s.wait_table(UP + other)
    s.write(WWW + "\tcolour=blue\n")
    assert s.ask("www", "stop").returncode == 0, "an invalid file does not prevent a stop"
    s.wait_table(other)
    s.write(WWW)
    wait_for(lambda: s.ask("www", "status").returncode == 3, 30, "it has ended")
    # havend takes the same file, and the command says so
    alpha.run("ipvsadm -C; cd /tmp && cat >h.conf <<END\n%sEND\n%s keygen key && mkdir -p state && %s init -n alpha --state-dir /tmp/state" % (
        CLUSTER % alpha.address["front"], haven_program(), haven_program()))

    def start_havend():
        alpha.run("mkdir -p /tmp/run")
        alpha.serve("havend", havend_program() + " -c /tmp/h.conf -n alpha -f --run-dir /tmp/run --state-dir /tmp/state")

    def order(words):
        alpha.run("for i in $(seq 60); do %s -s /tmp/run/haven.sock %s && exit; sleep 0.5; done; exit 1" % (haven_program(), words),
                  timeout=120)
    start_havend()
    order("stop lb")
    alpha.run("kill $(pidof havend); while pidof havend; do sleep 0.2; done")
    # a daemon that is there first, as at a boot, goes on while havend keeps no table
    s.socket = "HAVEN_SOCKET=/tmp/run/haven.sock"
    assert s.ask("www", "start").returncode == 0
    s.wait_table(UP)
    daemon = alpha.run("cat /var/run/ldirectord.www.pid").stdout.strip()
    start_havend()
    order("lvs")
    alpha.run("sleep 3; kill -0 " + daemon)  # it looks each second
    s.wait_table(UP)
    # and gives way to one that does
    order("start lb")
    wait_for(lambda: alpha.run("kill -0 " + daemon, check=False).returncode != 0, 60, s.log)
    s.wait_log("www is now used by haven's director front of group lb; this daemon is exiting")
    s.wait_table(UP)
    # the table is there on standby, too
    wait_for(lambda: "director front of group lb is active here" in s.ask("www", "status").stderr, 60, lambda: s.ask("www", "status"))
    assert s.ask("www", "status").returncode == 0
    assert (s.ask("www", "start").returncode, s.ask("www", "stop").returncode) == (0, 1)
    s.write(WWW.replace("masq 2", "masq 9"))
    s.wait_table([line.replace("-w 2", "-w 9") for line in UP])


def test_mails_callback_and_others_that_go_with_it(alpha, post):
    s = Standin(alpha)
    text = MAILED % post.machine.address["front"]
    s.write(text)
    for number, name in enumerate(("mail", "news", "files")):
        s.write(ALWAYS % (241 + number), name)

    def running():
        return [name for name in ("mail", "news", "files") if s.ask(name, "status").returncode == 0]
    # who is named by `execute` starts with it; what happens while it starts is not mailed
    assert s.ask("www", "start").returncode == 0
    wait_for(lambda: running() == ["mail", "news"], 30, lambda: "these run: %s\n%s" % (running(), s.log()))
    s.wait_log(r"Added real server: 192.0.2.11:80 \(192.0.2.240:80\)")
    seen = alpha.run("cat /tmp/watched").stdout
    assert re.search(r"^\[[A-Z][a-z]{2} [A-Z][a-z]{2} [ 0-9:]+\] \[\d+\] negotiate http tcp 192.0.2.11 80 2 masq /index.html Test Page "
                     r"\[up\] http://", seen, re.M), seen
    gone, again = "[Shop] Deleted real server: 192.0.2.11:80 (192.0.2.240:80)", "[Shop] Inaccessible real server: 192.0.2.11:80 (192.0.2.240:80)"
    back = "[Shop] Added real server: 192.0.2.11:80 (192.0.2.240:80) (Weight set to 2)"

    def since_back():
        """The mails since the server came last."""
        mails = post.mails()
        return mails[max((i + 1 for i, m in enumerate(mails) if m[0] == back), default=0):]
    # a server that goes is told, and told again until it is back
    alpha.run(": >/tmp/closed/192.0.2.11:80")
    wait_for(lambda: UP[1] not in s.table(), 60, s.log)
    wait_for(lambda: [m[0] for m in since_back()][:3] == [gone, again, again], 60, lambda: "%s\n%s" % (post.mails(), s.log()))
    first = since_back()[0]
    assert first[1] == "ldirectord host: alpha\nLog-Message: %s\nDaemon-Status: running\n\nService name: Shop\nComment: call the night desk\n" % gone
    assert first[3].split() == ["ops@post.lab,", "night@post.lab"]
    with open(os.path.join(post.directory, "box"), encoding="utf-8") as f:
        assert "\nFrom: Directors <lb@post.lab>\n" in f.read()
    alpha.run("rm /tmp/closed/192.0.2.11:80")
    wait_for(lambda: post.mails()[-1][0] == back, 60, lambda: "%s\n%s" % (post.mails(), s.log()))
    # a changed file: the callback hears of it, and others go with it
    late = s.log().count(" is down: ")
    s.write(text.replace("execute=mail", "execute=files").replace("masq 2", "masq 5"))
    s.wait_table([line.replace("-w 2", "-w 5") for line in UP] + [
        line % number for number in (242, 243) for line in ("-A -t 192.0.2.%d:80 -s wrr", "-a -t 192.0.2.%d:80 -r 192.0.2.12:80 -g -w 1")])
    wait_for(lambda: running() == ["news", "files"], 30, lambda: "these run: %s\n%s" % (running(), s.log()))
    wait_for(lambda: s.told() == "/etc/ha.d/conf/www\n", 30, lambda: "the callback has heard of it: " + s.told())
    assert since_back() == [] or s.log().count(" is down: ") > late, "a new weight is no news for people, nor is a reload: %s" % since_back()
    # and all end together
    assert s.ask("www", "stop").returncode == 0
    s.wait_table([])
    wait_for(lambda: s.ask("www", "status").returncode == 3 and running() == [], 30, lambda: "these run: %s" % running())


def test_supervised_it_logs_to_its_output_and_its_mails_go_in_order(alpha):
    """In the foreground, without a pid file; without smtp, this machine sends the mail, and takes its time for the first."""
    s = Standin(alpha)
    s.write("supervised=yes\nemailalert=root\n" + ALWAYS % 240 + "\treal=192.0.2.13:80 gate\n")
    alpha.run("rm -f /usr/sbin/sendmail; cat >/usr/sbin/sendmail <<'END'\n%sEND\nchmod 755 /usr/sbin/sendmail; "
              "setsid %s www start >/tmp/out 2>&1 & echo $! >/tmp/pid" % (SENDMAIL, program()))
    s.wait_table(["-A -t 192.0.2.240:80 -s wrr"] + ["-a -t 192.0.2.240:80 -r 192.0.2.%d:80 -g -w 1" % i for i in (12, 13)])
    assert s.ask("www", "status").returncode == 3
    added = "Added real server: 192.0.2.%d:80 (192.0.2.240:80) (Weight set to 1)\n"

    def mailed():
        return alpha.run("cat /tmp/told.mails", check=False).stdout
    wait_for(lambda: mailed().count("Daemon-Status: starting\n") == 2, 30, mailed)
    assert mailed().startswith("-t -i\nTo: root\nSubject: " + added % 12), mailed()
    assert "-t -i\nTo: root\nSubject: " + added % 13 in mailed(), mailed()
    alpha.run("kill $(cat /tmp/pid); while kill -0 $(cat /tmp/pid); do sleep 0.1; done")
    assert s.table() == []
    out = alpha.run("cat /tmp/out").stdout
    assert "] " + added % 12 in out and "] Exiting with exit_status 0\n" in out, out


def test_a_mail_that_hangs_holds_up_no_restart(alpha):
    """The table is empty between the old daemon and the new one."""
    s = Standin(alpha)
    s.write("emailalert=root\n" + ALWAYS % 240)
    alpha.run("rm -f /usr/sbin/sendmail; printf '#!/bin/sh\n: >/tmp/told.first; while [ ! -e /tmp/told.go ]; do sleep 0.1; done\n' >/usr/sbin/sendmail; "
              "chmod 755 /usr/sbin/sendmail")
    assert s.ask("www", "start").returncode == 0
    wait_for(lambda: alpha.run("test -e /tmp/told.first", check=False).returncode == 0, 30, s.log)
    first = alpha.run("cat /var/run/ldirectord.www.pid").stdout.strip()
    assert s.ask("www", "restart").returncode == 0
    assert alpha.run("kill -0 " + first, check=False).returncode == 0, "its mail is on its way"
    s.wait_table(["-A -t 192.0.2.240:80 -s wrr", "-a -t 192.0.2.240:80 -r 192.0.2.12:80 -g -w 1"])
    alpha.run(": >/tmp/told.go; while kill -0 %s; do sleep 0.1; done" % first)
    assert s.ask("www", "status").returncode == 0, "who ends leaves the pid file of the next one"


def test_a_server_that_is_dead_from_the_start_is_told_of(alpha, post):
    s = Standin(alpha)
    s.write("checkinterval=1\nchecktimeout=2\nemailalert=ops@post.lab\nsmtp=%s\nemailalertfreq=2\nvirtual=192.0.2.240:80\n"
            "\treal=192.0.2.21:80 masq\n\treal=192.0.2.11:80 masq\n\tchecktype=connect\n" % post.machine.address["front"])
    gone, again = "Deleted real server: 192.0.2.21:80 (192.0.2.240:80)", "Inaccessible real server: 192.0.2.21:80 (192.0.2.240:80)"

    def told():
        return [m[0] for m in post.mails() if "192.0.2.21" in m[0]]
    assert s.ask("www", "start").returncode == 0
    wait_for(lambda: told()[:3] == [gone, again, again], 60, lambda: "%s\n%s" % (post.mails(), s.log()))
    assert s.ask("www", "restart").returncode == 0
    wait_for(lambda: gone in told()[3:] and told()[-1] == again, 60, lambda: "the next daemon says so, too: %s\n%s" % (post.mails(), s.log()))
    assert s.ask("www", "stop").returncode == 0


LOOK = """#!/bin/sh
[ $3 = 192.0.2.11 ] || exit 1
[ -e /tmp/told.dead ] || exit 0
echo >>/tmp/told.looks
exit 1
"""
# the log is a full pipe, until the check has failed for longer than its interval
HOLD_UP = """mkfifo /tmp/told.pipe; exec 3<>/tmp/told.pipe; head -c 65536 /dev/zero >&3
ln -sf /tmp/told.pipe /var/log/ldirectord.log
until ls -l /proc/$(cat /var/run/ldirectord.www.pid)/fd | grep -q told.pipe; do sleep 0.3; done
: >/tmp/told.dead
until [ $(wc -l </tmp/told.looks) -ge 3 ]; do sleep 0.3; done
rm /var/log/ldirectord.log"""


def test_a_server_that_dies_while_the_daemon_is_held_up_is_told_of_once(alpha, post):
    """It hears the check, and the time to look for missing servers has come, before it has changed the table. Its log holds it
    up, when it has something to say of the other server."""
    s = Standin(alpha)
    alpha.run("cat >/tmp/told.look <<'END'\n%sEND\nchmod 755 /tmp/told.look; install -m 666 /dev/null /tmp/told.looks" % LOOK)
    s.write("checkinterval=1\nchecktimeout=30\nemailalert=ops@post.lab\nsmtp=%s\nemailalertfreq=1\nvirtual=192.0.2.240:80\n"
            "\treal=192.0.2.21:80 masq\n\treal=192.0.2.11:80 masq 2\n\tchecktype=external\n\tcheckcommand=/tmp/told.look\n"
            % post.machine.address["front"])
    assert s.ask("www", "start").returncode == 0
    s.wait_table(UP)
    alpha.run(HOLD_UP, timeout=120)
    s.wait_log("emailalert: Inaccessible real server: 192.0.2.11:80")
    assert s.log().count("emailalert: Deleted real server: 192.0.2.11:80") == 1, s.log()

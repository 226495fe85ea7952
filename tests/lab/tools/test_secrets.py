"""A secret is planted in every setting that accepts one. The programs and servers fail and quote it, and haven must not repeat it."""
import glob
import json
import os
import re
import subprocess
import sys
import tarfile

from lab import wait_for
from lab.dashboard import fetch
from lab.files import read
from lab.haven import CALM, haven_program

SOURCE = os.path.join(os.path.dirname(__file__), "../../../src")
# Each @name@ becomes a secret of its own, and so a failure names the setting that has leaked.
MARK = "Zq7"
GROUPS = """group web { nodes = {alpha, beta}
    address VIP/24 { }
    process app { command = "/bin/sh -c 'exec sleep 1000' --token @process@"  environment = {"API_KEY=@processenv@"} }
    notify = "/bin/true --secret=@notify@"
    director shop { backend = nft
        pool farm { forward = masq  on-up = "/bin/true -p@poolup@"  on-down = "/bin/true -p@pooldown@"
            real 10.77.0.200:81 { on-up = "/bin/true -p@realup@"  on-down = "/bin/true -p@realdown@" }
            check command { command = "DIR/quote --password @poolcheck@" } }
        virtual VIP:80 { pool = farm  on-up = "/bin/true -p@virtualup@"  on-down = "/bin/true -p@virtualdown@" } }
}
group agent { nodes = {alpha, beta}
    ocf thing { agent = lab:thing  passwd = "@ocf@ a!"  options = "user=app,password=@ocfoptions@,vers=3"
                dsn = "postgres://app:@ocfurl@@db/shop" }
}
group files { nodes = {alpha, beta}  initial-state = stopped
    mirror DIR/mirrored { on-change = "/bin/true --token @onchange@" } }
group tested { nodes = {alpha, beta}  initial-state = stopped
    process tested { command = /bin/true  test = "DIR/quote --password @processtest@" }
    service unit { test = "DIR/quote --password @servicetest@" } }
group script { nodes = {alpha, beta}  script legacy { command = "DIR/script --password @script@"  style = heartbeat } }
group disk { nodes = {alpha, beta}  initial-state = stopped
    filesystem /mnt/secret { device = /dev/missing  options = "noatime,password=@mount@"
        key-command = "/bin/echo --passphrase @luks@" }
}
"""
COMMAND = "DIR/quote -H %h -p @short@ -C @community@ -a joe:@login@ '-p@attached@!' --password '@first@ @second@'"
CHECKS = {
    "command": 'command = "%s"  environment = {"DB_PASSWORD=@checkenv@", "DSN=mysql://app:@checkdsn@@db/shop"}' % COMMAND,
    "http": 'url = "http://joe:@httppassword@@%h:7100/?key=@httpquery@"  header = "X-Api-Key: @httpheader@"  method = POST  '
            'body = "user=joe&password=@httpbody@"  expect = welcome',
    "tcp": r'port = 7101  send = "AUTH @send@\n"  expect = welcome',
    "radius": "user = joe  password = @radius@  secret = @radiussecret@",
    "sip": 'uri = "sip:joe:@sip@@example.org"',
    "trap": "group = g  service = s  user = joe  password = @trap@",
    **{kind: "port = %d  user = joe  password = @%s@" % (port, kind)
       for kind, port in dict(ftp=7102, pop3=7103, redis=7104, smtp=7105, imap=7101, ldap=7101, postgresql=7101, mysql=7101).items()},
}
EXTRA = """web { }
watch outside { hosts = 127.0.0.1
%s
}
watch files { hosts = 127.0.0.1
    service more { check command {
        command = "DIR/quote -u joe:@curl@ PGPASSWORD=@variable@ redis://:@redisurl@@db -H 'Authorization: Bearer @bearer@'" } }
    service pgfile { check postgresql { port = 7101  user = joe  password-file = DIR/postgresql.secret } }
    service myfile { check mysql { port = 7101  user = joe  password-file = DIR/mysql.secret } }
}
fence power { agent = DIR/fence  node = {alpha, beta}  option = {"snmp_priv_passwd=@fence@", "community=@fencecommunity@"}
    password-file = DIR/fence.secret }
alert exec { command = "DIR/record --token @exec@" }
alert mon { command = "DIR/record --token @mon@" }
alert mail { to = root@example.org  server = smtp://127.0.0.1:7105  tls = require  user = joe  password-file = DIR/mail.secret }
alert webhook { name = direct  url = "http://127.0.0.1:7100/hooks/@hookpath@?key=@hookquery@"
    header = "X-Token: @hookheader@"  gather = 0s }
alert webhook { name = proxied  url = https://127.0.0.1:7100/
    proxy = "http://joe:@proxy@@127.0.0.1:7100"  token-file = DIR/token.secret }
""" % "\n".join("    service %s { check %s { %s } }" % (kind, kind, text) for kind, text in CHECKS.items())
ETCD = 'arbiter etcd { endpoint = {"http://joe:@etcd@@127.0.0.1:7100"} }'
# GlusterFS requires three nodes, so this is only one of the invalid configurations.
GLUSTER = 'group g { nodes = alpha  gluster pictures { mount = /srv/a  brick = /srv/b  options = "acl,password=@gluster@%s" } }' % (
    "x" * 256)
# This group is only printed, because starting it requires a provider.
CLOUD = """group cloud { nodes = {alpha}
    address 10.0.0.50/24 { provider = script  provider-command = "/bin/true --token @providercommand@" }
}"""
# A provider's URLs must not contain a login, so this is another invalid configuration.
CLOUD_URLS = """group cloud { nodes = {alpha}
    address 10.0.0.51/24 { provider = aws-private  provider-url = "https://joe:@providerurl@@127.0.0.1:7100"
                           provider-metadata-url = "http://joe:@metadata@@127.0.0.1:7100" }
}"""
SECRET_FILES = "postgresql", "mysql", "fence", "mail", "token"
PROGRAMS = {
    "quote": 'echo "quoted: $DB_PASSWORD $DSN $*"; exit 2',
    "script": 'case $* in *start) echo "script refuses $*"; exit 1;; *status) exit 3;; esac',
    "fence": 'echo "device refuses" $(grep -e passw -e community); exit 1',
    "record": '{ env; cat; } >>"$0.log"',
    "ocf/resource.d/lab/thing": """case $1 in
meta-data) echo '<resource-agent name="thing"><parameters><parameter name="passwd"/><parameter name="options"/><parameter name="dsn"/>
    </parameters></resource-agent>';;
start|validate-all) echo "ocf-exit-reason:agent refuses $OCF_RESKEY_passwd $OCF_RESKEY_options $OCF_RESKEY_dsn"; exit 1;;
monitor) exit 7;;
esac""",
}
# Servers that reject every login, and quote what they have received.
SERVERS = r"""
import socketserver, threading
DIALOGS = {7100: ("", "", "HTTP/1.0 403 Forbidden\r\n\r\nhook refuses %s"), 7101: ("", "", "echo %s"),
           7102: ("220 hello\r\n", "331 go on\r\n", "530 refused %s\r\n"), 7103: ("+OK hello\r\n", "+OK\r\n", "-ERR refused %s\r\n"),
           7104: ("", "", "-ERR refused %s\r\n"), 7105: ("220 hello\r\n", "", "554 refused %s\r\n")}
class Refuse(socketserver.BaseRequestHandler):
    def handle(self):
        greeting, proceed, refusal = DIALOGS[self.server.server_address[1]]
        self.request.sendall(greeting.encode())
        while text := self.request.recv(65536).decode("latin-1"):
            if not proceed or text.startswith("PASS"):
                quoted = " ".join(word for word in text.split() if "MARK" in word)
                self.request.sendall((refusal % quoted).encode("latin-1"))
                return
            self.request.sendall(proceed.encode())
class Server(socketserver.ThreadingTCPServer):
    def handle_error(self, *_):
        pass
for port in DIALOGS:
    threading.Thread(target=Server(("127.0.0.1", port), Refuse).serve_forever).start()
""".replace("MARK", MARK)
COMMANDS = ["status", "health --timeout 1s", "events -n 1000", "events --all -n 200", "checks", "lvs", "version", "prove", "files",
            "firewall -n alpha", "check", "check --print", "check --against-running -n alpha", "check --validate-agents -n alpha",
            "agents --try thing --yes", "move agent beta --no-wait", "explain web", "explain agent", "explain script", "explain disk"]
ROUTES = "", "status", "events", "timeline", "checks", "lvs", "explain?group=agent", "foresee", "metrics", "node", "group/web/active"
# The settings with free text that hold no secret, such as names and the paths of keys.
PUBLIC = """accept base bgp-socket brick ca cert cert-key certificate config data database device directory disk for group host hosts key
    key-prefix lease ldirectord mount path persistence-engine plug pool program programs provider-ca provider-credentials query
    replication-ca runs-in server-name service socket state type user users volume-group""".split()
FREE_TEXT = "text|string_list|line|string|command|mirror_command|path|file|url|allocated_url|endpoints|headers|environment|sip_uri"


def plant(text, version="a"):
    return re.sub(r"@([a-z3]+)@", MARK + r"\1" + version + "9", text)


def leaks(outputs):
    return ["%s: %s" % (name, line.strip()[:300]) for name, text in outputs.items() for line in text.splitlines() if MARK in line]


def write(path, text, mode=0o600):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="ascii") as f:
        f.write(text)
    os.chmod(path, mode)


def test_every_setting_that_accepts_text_is_planted_or_public():
    """If this fails for a new setting, plant a secret in that setting, or add it to PUBLIC."""
    patterns = ("/config/schema/*.[ch]", "/config/resource_section.h", "/resource/types/*/settings.c")
    tables = "".join(read(path) for pattern in patterns for path in glob.glob(SOURCE + pattern))
    rows = re.findall(r'(?:"([a-z0-9 ]+)",\s*)?"([a-z-]+)",[\s\\]*&?value_type_(?:%s)\b' % FREE_TEXT, tables)
    rows += [("", name) for name in re.findall(r'HOOK_SETTING\(section, "([a-z-]+)"', tables)]
    assert ("check radius", "secret") in rows and ("", "on-up") in rows, "the format of the tables has changed"
    planted = r'\b%s = (\{?"[^"]*@[a-z3]+@|@[a-z3]+@|DIR/[a-z]+\.secret)'
    text = GROUPS + EXTRA + ETCD + GLUSTER + CLOUD + CLOUD_URLS
    assert not [(section, name) for section, name in rows if name not in PUBLIC and not re.search(
        r"(?s)\b%s\b[^{]*\{((?!\b%s ).)*?%s" % (section, section.split(" ")[0] or "$", planted % name), text)]


def test_an_error_in_a_line_does_not_quote_its_secret(tmp_path):
    watch = "watch w { hosts = 127.0.0.1  service s { check %s\n} } }"
    mistakes = [watch % check for check in (
        "smtp { user = joe  password = two @space@ }", "smtp { user = joe  password = @hash@#@comment@",
        "smtp { password = @long@" + "x" * 200, "smtp { pasword = @misspelled@",
        "smtp { password: @colon@", 'smtp { password = "@unclosed@', "smtp { password = @sign@*@after@",
        "smtp { password = {@one@ @two@}", "smtp { password = @once@  password = @twice@", "tcp { password = @misplaced@",
        'http { url = "htp://joe:@scheme@@host/?key=@query@"', 'http { url = "http://joe:@slash@/@rest@@host/"',
        "http { url = http://host/?key=@fragment@#@more@", 'http { url = http://host/  header = "Bad Name: @header@"',
        'command { command = "relative --password @relative@"', "command { command = /bin/mysql -p@unquoted@ }",
        'command { command = "/bin/true --password @shell@ | cat"', 'command { command = /bin/true  environment = {"A=@a@", "A=@b@"}',
        'sip { uri = "zip:joe:@sip@@host"')]
    mistakes += ['alert webhook { url = "htps://chat.example.org/hooks/@path@" }',
                 'alert webhook { url = https://host/  proxy = "gopher://joe:@proxy@@host" }', ETCD.replace("http", "htp"),
                 'alert mail { to = a@example.org  server = "smtp://joe:@server@@host" }', GLUSTER, CLOUD_URLS]
    outputs = {}
    for number, mistake in enumerate(mistakes):
        path = tmp_path / ("%d.conf" % number)
        path.write_text("cluster lab { }\nnode alpha { address = 10.0.0.1 }\n" + plant(mistake) + "\n")
        for options in [], ["--json"]:
            done = subprocess.run([haven_program(), "check", *options, path], capture_output=True, text=True, check=False)
            outputs["%d %s" % (number, options)] = text = done.stdout + done.stderr
            assert re.search(r"\.conf:\d", text), mistake
    assert not leaks(outputs), "\n".join(leaks(outputs))


def test_the_printed_configuration_masks_the_secrets_of_cloud_providers(tmp_path):
    path = tmp_path / "haven.conf"
    path.write_text("cluster lab { }\nnode alpha { address = 10.0.0.1 }\n" + plant(CLOUD) + "\n")
    done = subprocess.run([haven_program(), "check", "--print", path], capture_output=True, text=True, check=False)
    assert "***" in done.stdout and MARK not in done.stdout + done.stderr, done


def start(lab, cluster):
    def complete(text):
        return plant(text).replace("DIR", lab.directory).replace("VIP", lab.floating())

    for name, text in PROGRAMS.items():
        write(os.path.join(lab.directory, name), "#!/bin/sh\n%s\n" % text, 0o755)
    for name in SECRET_FILES:
        write(os.path.join(lab.directory, name + ".secret"), plant("@%sfile@\n" % name), 0o644 if "sql" in name else 0o600)
    write(lab.directory + "/record.log", "")
    c = cluster(timing=CALM, service=None, arbiter=complete(ETCD), groups=[complete(GROUPS)], extra=complete(EXTRA))
    for node in c.nodes.values():
        node.machine.serve("servers", sys.executable, "-c", SERVERS)
        node.wrap = ["env", "OCF_ROOT=%s/ocf" % lab.directory, "HAVEN_CONFIG=" + c.config_path(node.name)]
    c.start(wait=False)
    c.let_others_in()
    return c


def haven(c, *words):
    done = c.machine("alpha").run(*c["alpha"].wrap, haven_program(), "-s", c["alpha"].socket, *words, check=False)
    assert done.returncode != 2 or words[0] == "health", done.stderr
    return done.stdout + done.stderr


def collect(c, outputs, *commands):
    for words in commands:
        for options in [], ["--json"]:
            outputs["%d %s" % (len(outputs), " ".join(words + options))] = haven(c, *words, *options)


def test_no_output_contains_a_secret(lab, cluster):
    c, outputs = start(lab, cluster), {}

    def logs():
        return "".join(node.log() for node in c.nodes.values())

    quoted = "quoted:", "agent refuses", "script refuses", "device refuses", "hook refuses", "not an etcd response", "quote fails"
    wait_for(lambda: all(text in logs() for text in quoted), 120, lambda: "%s in the logs" % [t for t in quoted if t not in logs()])
    c.wait_group("web", "alpha")

    def undecided():
        watched = json.loads(c["alpha"].haven("checks", "--json").stdout)["watched"]
        return [w["text"] for w in watched if w["state"] != "down" and w["service"] != "trap"]
    wait_for(lambda: not undecided(), 120, lambda: "failed checks: %s" % undecided())
    wait_for(lambda: "quoted:" in read(lab.directory + "/record.log"), 60, "an alert")
    collect(c, outputs, *(words.split() for words in COMMANDS))
    for kind in "command", "http", "tcp", "ftp", "redis":
        text = plant(CHECKS[kind]).replace("DIR", lab.directory).replace("%h", "127.0.0.1")
        address = "" if kind in ("http", "command") else "address = 127.0.0.1"
        collect(c, outputs, ["checks", "--try", "%s { %s %s }" % (kind, address, text)])
        assert "***" in list(outputs.values())[-1], kind
    for route in ROUTES:
        status, outputs["/" + route] = fetch(c.machine("alpha"), "http://127.0.0.1:6942/" + route)
        assert status == 200, route

    # Every secret changes, and then the configuration has an error.
    changed, new = re.sub(r"(%s[a-z3]+)a9" % MARK, r"\1b9", c.text), lab.directory + "/new.conf"
    write(new, changed)
    collect(c, outputs, ["apply", "--dry-run", new])
    assert "ocf thing: passwd: changed" in list(outputs.values())[-2]
    collect(c, outputs, ["apply", new], ["apply", "--list"], ["apply", "--dry-run", "--restore", "1"])
    wait_for(lambda: "changed by a reload" in logs(), 60, "the reload")
    c.configure("alpha", changed.replace("http://joe", "htp://joe"))
    collect(c, outputs, ["reload"], ["apply"], ["health", "--timeout", "1s"], ["events", "-n", "1000"])

    haven(c, "report", "/run/report.tar")
    with tarfile.open(c.machine("alpha").path("/run/report.tar")) as archive:
        outputs.update({member.name: archive.extractfile(member).read().decode() for member in archive})
    assert "secret = ***" in outputs["haven-report/beta/haven.conf"] and "quoted: ***" in outputs["haven-report/alpha/checks.txt"]
    outputs.update(logs=logs(), alerts=read(lab.directory + "/record.log"))
    assert not leaks(outputs), "\n".join(leaks(outputs))
    key = read(c.key_path).split()[-1]
    assert not [name for name, text in outputs.items() if key in text]
    assert MARK in haven(c, "check", "--print", "--secrets", new)

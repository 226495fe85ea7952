#!/usr/bin/python3
"""Small files of ldirectord, made by chance of what people write: the installed ldirectord and haven read the same in each.

beside_ldirectord.py DUMP DUMP.PL [COUNT [SEED]]"""
import os
import random
import re
import subprocess
import sys
import tempfile

SKIPPED = 77  # what Meson takes for "skipped"
ADDRESSES = ["192.0.2.11", "192.0.2.12", "web1", "web2"]
PORTS = ["80", "http", "ntp", "8080", "domain", "syslog", "0", "65535", "https"]
NUMBERS = ["7", "1", "5", "30", "0", "007", "3s", "2,5", "500ms", "abc", "x7y8", '"4"', "-3", "4 # four"]
TEXTS = ['"index.html"', '"a b"', '"/x?y=%20&z"', 'plain', '""', '"it"s"', '"two" # words', '"a" "b"', '"a", "b"', '"{"up": [1, 2]}"']
YES = ["yes", "no", "Yes", "yes,", '"yes"', "1", ""]


def real(r):
    place = r.choice(ADDRESSES) + r.choice(["", ":" + r.choice(PORTS)])
    if r.random() < 0.15:
        place = r.choice(["192.0.2.11->192.0.2.13:80", "192.0.2.11->192.0.2.12", "192.0.2.13->192.0.2.11:80"])
    parts = [often(r, ["gate", "masq", "ipip", "masq", "nat", '"gate"', "gate,", "GATE"]),
             often(r, ["3", "", "1", "-w 3", "weight 4", "w=5", "0", "what", "7 8"]),
             often(r, ["", '"index.html", "OK"', '"a" "b"', '"a b.html","[a-z]+ c"', '"x", "{"a": "b"}"', '"", "b"', 'then "a", "b"']),
             often(r, ["", "l:2", "u:9", "l:2 u:9", "u:9 l:2", "l:x", "rest", "rest l:4"])]
    if r.random() < 0.03:
        parts[2:] = ['"a" , "b"']  # with a limit behind, ldirectord forgets what it does not know
    return "real" + ("" if r.random() < 0.98 else "6"), place + " " + " ".join(p for p in parts if p)


def fallback(r):
    return r.choice(ADDRESSES) + r.choice(["", ":80"]) + often(r, ["", " gate", " masq", " nat", " masq 3"])


SECTION = {
    "checktype": ["connect", "negotiate", "ping", "on", "off", "external", "external-perl", "3", "every 5",
                  '"connect"', "connect,", "Connect", "none", ""],
    "service": ["http", "dns", '"http"', "http;", "https", "smtp", "none", "gopher", "HTTP", "http_proxy", "radius", "", "ftp # x"],
    "protocol": ["tcp", "udp", '"udp"', "fwm", "tcp,", "TCP", "icmp"],
    "scheduler": ["rr", "wlc", "Wlc", '"rr"', "WRR", "rr # x", "sh", ""],
    "httpmethod": ["GET", "head", '"HEAD"', "GETS", "POST", "get,"],
    "netmask": ["255.255.255.0", "24", "255.255.255.255"],
    "virtualhost": ["www.example.org", '"www.example.org"', "", '""', "a b"],
    "servicename": ["One", "", "a b"], "comment": ["x", ""],
    "persistent": NUMBERS, "checkport": NUMBERS, "checktimeout": NUMBERS, "negotiatetimeout": NUMBERS, "failurecount": NUMBERS,
    "checkinterval": NUMBERS, "request": TEXTS, "receive": TEXTS, "login": TEXTS, "passwd": TEXTS, "load": ['"x"', "x"],
    "quiescent": YES, "cleanstop": YES, "ops": YES, "smtp": ["localhost", '"localhost"', "", "mail.example.org:25"],
    "schedflags": ["sh-port", "flag-1,flag-2", "sh-port rest"],
    "emailalert": ["root", '"a@b.c, d@e.f"', "", '""'], "emailalertfreq": NUMBERS,
    "emailalertstatus": ["all", "none", "", "running, stopping", "none,all", "often"],
}
WIDE = {
    "checktimeout": NUMBERS, "negotiatetimeout": NUMBERS, "checkinterval": NUMBERS, "failurecount": NUMBERS, "checkcount": NUMBERS,
    "quiescent": YES,
    "cleanstop": YES, "autoreload": YES, "fork": YES, "readdquiescent": YES, "supervised": YES, "callback": ['""', '"/bin/true"', "x"],
    "fallbackcommand": ["/bin/true", '""', '"/bin/true"'], "maintenancedir": ["/tmp", ""], "emailalertfrom": ["a@b.c", ""],
    "emailalert": SECTION["emailalert"], "emailalertstatus": SECTION["emailalertstatus"], "smtp": SECTION["smtp"],
}


def often(r, values):
    """The first one mostly: what is written right, so that a file is not refused for its first line."""
    return values[0] if r.random() < 0.75 else r.choice(values)


def line(r, words):
    word = r.choice(sorted(words))
    return word, often(r, words[word])


def make(r):
    """Mostly right, so that one mistake does not hide the rest."""
    out = []
    for _ in range(r.choice([0, 0, 1, 2])):
        out.append("%s=%s" % (line(r, WIDE) if r.random() < 0.98 else ("timeout", "3")))
    if r.random() < 0.2:
        out.append("fallback=" + fallback(r))
    for number in range(r.choice([1, 1, 2, 3])):
        place = r.choice(["192.0.2.%d:%s" % (240 + number, r.choice(PORTS[:-1])), "www:8%d" % number, str(number + 1),
                          "192.0.2.24%d:80" % r.randrange(3)])
        out.append("virtual%s%s" % (r.choice(["=", " = "]), place))
        if r.random() < 0.1:
            out.append("\tfallback=" + fallback(r))
        for _ in range(r.choice([1, 2, 3, 5])):
            word, value = ("colour", "blue") if r.random() < 0.01 else real(r) if r.random() < 0.45 else line(r, SECTION)
            out.append(r.choice(["\t", "\t", "\t", "    ", "\t    ", "        "]) + word + r.choice(["=", "=", " = "]) + value)
            if r.random() < 0.05:
                out.append(r.choice(["# note", "\t# note", ""]))
    return "\n".join(line.rstrip() for line in out) + "\n"


def read(said):
    """By file: its lines, or that it is refused."""
    came, lines = {}, []
    for line in said.splitlines():
        if line.startswith("== "):
            lines = came[line[3:]] = []
        else:  # without persistence, and with none: ipvsadm refuses that
            lines.append(re.sub(" -p 0+(?= )( -M [0-9.]+)?", "", re.sub("(-p |checkport=)0+(?=[1-9])", r"\1", line)))
    return came


def is_refused(came):
    return came[:1] and came[0].startswith("refused")


def same(ours, theirs):
    # a server of a mark that has no port, and is to be connected to: ldirectord takes it, and never finds it up
    return ours == theirs or (is_refused(ours) and (is_refused(theirs) or ours[0].endswith("add a port or set checkport")))


def main():
    dump, perl = sys.argv[1:3]
    count, seed = (int(a) for a in (sys.argv[3:] + ["400", "1"][len(sys.argv[3:]):]))
    if not os.path.exists("/usr/sbin/ldirectord"):
        print("SKIP: this machine has no ldirectord (Debian: ldirectord)")
        return SKIPPED
    r = random.Random(seed)
    different = taken = 0
    with tempfile.TemporaryDirectory() as directory:
        names = [os.path.join(directory, "%d.cf" % i) for i in range(count)]
        for name in names:
            with open(name, "w", encoding="ascii") as f:
                f.write(make(r))
        theirs = subprocess.run(["perl", perl, *names], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, check=True,
                                env={**os.environ, "PERLIO": "perlio"})
        ours = read(subprocess.run([dump, *names], stdout=subprocess.PIPE, text=True, check=True).stdout)
        wanted = read(theirs.stdout)
        assert set(wanted) == set(names), theirs.stderr[-2000:]
        for name in names:
            taken += not is_refused(wanted[name])
            if not same(ours[name], wanted[name]):
                different += 1
                with open(name, encoding="ascii") as f:
                    print("--- %s\n%sldirectord: %s\nhaven:      %s"
                          % (os.path.basename(name), f.read(), *("\n            ".join(lines[name]) for lines in (wanted, ours))))
    print("%d files, %d of them taken, %d read otherwise" % (count, taken, different))
    return 1 if different or taken < count / 10 else 0


sys.exit(main())

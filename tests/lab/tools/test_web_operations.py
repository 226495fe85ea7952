"""Metrics and dashboard commands for locks, monitored hosts, real servers and the arbiter."""
import json
import os
import shutil

from lab import dashboard, wait_for
from lab.dashboard import ON, certificate, fetch, set_password
from lab.haven import CALM, group_text, haven_program
from lab.probe import ECHO_PORT
from lab.tools import run, tool
from lab.witness import Witness

browser = dashboard.browser

SERVER = "10.77.0.200:%d" % ECHO_PORT
DIRECTOR = """director shop { backend = nft
    pool farm { forward = masq  real %s { }  real 10.77.0.200:81 { }  check tcp { } }
    virtual %%s:80 { pool = farm }
}""" % SERVER
EXTRA = """web { address = {127.0.0.1, 10.77.0.1}  certificate = %s/web.pem  users = %s/users }
watch farm { hosts = 10.77.0.200  service echo { check tcp { port = %d } }  service gone { check tcp { port = 81 } } }
"""


def start(lab, cluster):
    """A cluster with a witness, a director, a watch, a check of alpha, and a lock that alpha holds and beta waits for."""
    client, witness, address = lab.add_client(), Witness(lab), lab.floating()
    client.serve("echo", tool("echo"), "-", str(ECHO_PORT))
    c = cluster(arbiter=witness.arbiter(), extra=EXTRA % (lab.directory, lab.directory, ECHO_PORT),
                links={"alpha": "check file { name = passwd  path = /etc/passwd }"},
                groups=[group_text("web", ["alpha", "beta"], address, first=DIRECTOR % address)])
    certificate(c)
    set_password(c, "correct horse")
    run(haven_program(), "keygen", c.key_path)
    witness.serve("lab", c.key_path)
    witness.start()
    c.start()
    c.let_others_in()
    for name in c.nodes:
        c.machine(name).start("lock", haven_program(), "-s", c[name].socket, "lock", "--wait", "1h", "nightly", "--", "sleep", "1000")
        wait_for(lambda: c.machine("alpha").pids("sleep"), 30, "alpha holds the lock")
    return c, client, witness, address


def wait_metrics(c, *lines):
    def scrape():
        return fetch(c.machine("alpha"), "http://127.0.0.1:6942/metrics")[1]
    wait_for(lambda: set(lines) <= set(scrape().splitlines()), 60,
             lambda: "%s in:\n%s" % (set(lines) - set(scrape().splitlines()), scrape()))
    return scrape()


def test_metrics_of_the_arbiter_checks_locks_real_servers_and_watched_hosts(lab, cluster):
    c, _, witness, address = start(lab, cluster)
    good, bad = ('{group="web",virtual="tcp %s:80",server="%s"}' % (address, server) for server in (SERVER, "10.77.0.200:81"))
    watched = '{watch="farm",service="%s",host="10.77.0.200"}'
    wait_metrics(c, 'haven_arbiter_up{type="witness"} 1', 'haven_node_check_up{check="passwd"} 1',
                 'haven_lock_held{lock="nightly",node="alpha"} 1', 'haven_lock_waiting_nodes{lock="nightly"} 1',
                 "haven_real_server_up%s 1" % good, "haven_real_server_up%s 0" % bad, "haven_real_server_weight%s 1" % good,
                 "haven_watched_up%s 1" % watched % "echo", "haven_watched_up%s 0" % watched % "gone")
    for words in (["drain", SERVER], ["ack", "farm:gone"], ["disable", "farm:echo"]):
        assert ['"changed":true' in c["alpha"].haven(*words, "--json").stdout for _ in range(2)] == [True, False], words
    witness.kill()
    metrics = wait_metrics(c, 'haven_arbiter_up{type="witness"} 0', "haven_real_server_drained%s 1" % good,
                           "haven_real_server_up%s 1" % good, "haven_watched_suppressed%s 1" % watched % "gone")
    if shutil.which("promtool"):
        run("promtool", "check", "metrics", input=metrics)


def test_an_operator_stops_starts_clears_acknowledges_and_drains_in_the_browser(lab, cluster, browser):
    c, client, _, _ = start(lab, cluster)
    wait_for(lambda: fetch(client, "https://10.77.0.1:6943/")[0] == 200, 30, "the dashboard")
    page = browser(client).open("https://10.77.0.1:6943/")
    page.wait("document.querySelector('#login')")
    page.ask("{ const form = document.querySelector('#login'); form.user.value = 'anna'; form.password.value = 'correct horse';"
             "form.querySelector('[type=submit]').click(); }")
    page.wait("document.querySelector('#locks li').innerText.match(/nightly.*waiting: beta.*held on alpha/s)")

    def give(link, title, answer):
        page.click(link)
        page.click("dialog[open] [data-title='%s']" % title)
        page.click("[data-do=order]")
        page.wait("document.querySelector('.wish [role=status]').textContent.includes('%s')" % answer)
        page.click("dialog .close")
        page.wait("!location.hash && !document.querySelector('dialog[open]')")

    page.wait("document.querySelector('[data-key=\"watch farm\"].down')")
    give("[data-key='watch farm'] a", "Acknowledge", "acknowledged")
    give("[data-key='watch farm'] a", "Resume alerts", "enabled again")
    give("tr[data-key='%s'] a" % SERVER, "Drain", "drained")
    give("tr[data-key='%s'] a" % SERVER, "Undrain", "accepts connections again")
    give("[data-key='group web'] a", "Stop", "Accepted")
    c.haven("wait", "group", "web", "stopped")
    give("[data-key='group web'] a", "Start", "Accepted")
    c.haven("wait", "group", "web", "started")
    give("[data-key='group web'] a", "Clear", "failure records are cleared")
    assert [e["text"].split()[2] for e in c["alpha"].events() if e["text"].startswith("anna (web): ")] == [
        "ack", "enable", "drain", "undrain", "stop", "start", "clear"]

    page.wait(ON % "alpha")
    page.ask("{ const field = document.querySelector('#filter'); field.value = 'NIGHTLY'; field.dispatchEvent(new Event('input')); }")
    page.wait("document.querySelector('#locks li') && !document.querySelector('#checks li, #cluster .group, #directors table')")
    assert page.ask("[...document.querySelectorAll('#timeline li')].every((e) => e.textContent.includes('nightly'))")
    assert page.ask("document.querySelector('#trouble .grave') !== null"), "problems are not filtered"


def test_the_dashboard_shows_the_checks_of_all_nodes(lab, cluster, browser):
    flag = os.path.join(lab.directory, "flag")
    run("touch", flag)
    group = group_text("web", ["beta", "alpha"], lab.floating(), "check file { name = hosts  path = /etc/passwd }", failback="manual")
    c = cluster(timing=CALM, extra="web { }\n", groups=[group],
                links={"beta": "check file { name = flag  path = %s  penalty = 1  interval = 1s }" % flag})
    c.let_others_in()
    c.start()
    if c.owner() != "beta":
        c.move_when_fit("web", "beta")

    def wait_others(*expected):
        def others():
            checks = json.loads(c["alpha"].haven("checks", "--json").stdout)
            return [(o["node"], o["group"], o["name"], o["state"]) for o in checks["others"]]
        wait_for(lambda: others() == list(expected), 60, lambda: "%s, not %s" % (expected, others()))

    wait_others(("beta", None, "flag", "up"), ("beta", "web", "hosts", "up"))
    wait_for(lambda: fetch(c.machine("alpha"), "http://127.0.0.1:6942/")[0] == 200, 30, "the dashboard")
    page = browser(c.machine("alpha")).open("http://127.0.0.1:6942/")
    rows = "[...document.querySelectorAll('#checks li')].map((li) => `${li.dataset.key}: ${li.className}`).sort().join() === '%s'"
    page.wait(rows % "beta flag: up,web on beta hosts: up")
    c.move_when_fit("web", "alpha")
    os.unlink(flag)
    page.wait(rows % "beta flag: down,web hosts: up")
    wait_others(("beta", None, "flag", "down"))
    c["beta"].stop()
    page.wait(rows % "beta flag: unknown,web hosts: up")
    run("touch", flag)
    c["beta"].start()
    wait_others(("beta", None, "flag", "up"))

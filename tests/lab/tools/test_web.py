"""What people see of a cluster, and order, over HTTP: the page in a real browser, live events, logins, HAProxy."""
import json
import os
import shutil
import sys

import pytest

from lab import dashboard, wait_for
from lab.dashboard import ON, PAGE, certificate, fetch, set_password
from lab.probe import ECHO_PORT
from lab.tools import run

browser = dashboard.browser
web = dashboard.web


def test_the_page_follows_what_happens(lab, web, browser):
    client = lab.add_client()
    c = web(client=client, service="process")
    page = browser(client).open(PAGE % "10.77.0.2")
    page.wait("document.querySelector('h1').textContent == 'Healthy'")
    page.wait(ON % "alpha")
    page.wait("document.querySelector('[data-key=alpha] .foresight')?.textContent == 'If it fails: web → beta'")
    c.machine("alpha").kill(c.machine("alpha").pids("lab-echo"), 9)
    page.wait("document.body.innerText.includes('echo was killed by SIGKILL')")
    c.haven("stop", "web")  # a notice, not a problem
    page.wait("document.querySelector('#trouble li:not(.grave)')?.textContent.includes('web is stopped')")
    c.haven("start", "web")
    c.haven("move", "web", "beta")
    page.wait(ON % "beta")
    c.haven("move", "web", "alpha")
    page.wait(ON % "alpha")
    c.power_cut("alpha")
    page.wait(ON % "beta")
    page.wait("document.querySelector('#trouble .grave')?.textContent.includes('alpha is offline')")
    page.wait("document.querySelector('[data-key=alpha] .leg.broken') && !document.querySelector('[data-key=beta] .leg.broken')")
    page.ask("location.hash = '#group/web'")
    page.wait("document.querySelector('dialog[open] pre')?.textContent.includes('alpha')")
    assert c["beta"].stop() == 0
    page.wait("document.querySelector('h1').textContent == 'No response'")


def test_who_has_logged_in_orders_and_nobody_else(lab, cluster):
    directory = lab.directory
    c = cluster(extra="web { address = {127.0.0.1, 10.77.0.1}  certificate = %s/web.pem  users = %s/users }\n" % (directory, directory))
    certificate(c)
    set_password(c, "correct horse")
    c.start()
    c.let_others_in()
    beta, secure = c.machine("beta"), "https://10.77.0.1:6943"
    own = ["-H", "X-Haven: page", "-b", directory + "/jar", "-c", directory + "/jar"]
    move = ["-d", '{"command": "move", "group": "web", "node": "beta"}']

    def log_in(password):
        return fetch(beta, secure + "/login", *own, "-d", json.dumps({"user": "anna", "password": password}))[0]

    wait_for(lambda: fetch(beta, secure + "/")[0] == 200, 30, "the page over TLS")
    assert fetch(beta, secure + "/status")[0] == 401
    assert log_in("wrong horse") == 403
    assert fetch(beta, secure + "/order", *own, *move)[0] == 401
    assert log_in("correct horse") == 200
    assert fetch(beta, secure + "/status", *own)[0] == 200
    assert fetch(beta, secure + "/order", *own[2:], *move)[0] == 403, "a foreign page cannot send our header"
    assert fetch(beta, secure + "/order", *own, *move, "-H", "Origin: https://elsewhere.example")[0] == 403
    assert fetch(beta, "http://10.77.0.1:6942/order", *own, *move)[0] == 403, "not in the clear"
    status, answer = fetch(beta, secure + "/order", *own, "-d", '{"command": "fence", "node": "beta"}')
    assert status == 200 and not json.loads(answer)["ok"], "what cannot be taken back is not ordered from here"
    status, answer = fetch(beta, secure + "/foresee?group=web&node=beta", *own)
    assert [(m["group"], m["to"]) for m in json.loads(answer)["cases"][0]["moves"]] == [("web", "beta")]
    status, answer = fetch(beta, secure + "/order", *own, *move)
    assert status == 200 and json.loads(answer)["ok"], answer
    c.wait_group("web", "beta")
    assert [e["text"] for e in c["alpha"].events() if e["kind"] == "order"] == ["anna (web): move web beta"]

    set_password(c, "battery staple")
    wait_for(lambda: fetch(beta, secure + "/status", *own)[0] == 401, 30, "the login to end with its password")
    certificate(c, "other.pem")
    os.replace(directory + "/other.pem", directory + "/web.pem")
    show = "openssl s_client -nameopt RFC2253 -connect 10.77.0.1:6943 </dev/null 2>&1"
    wait_for(lambda: "CN=other.pem" in beta.run("sh", "-c", show).stdout, 30, "the new certificate")


def test_an_operator_logs_in_and_moves_a_group_in_the_browser(lab, cluster, browser):
    directory = lab.directory
    c = cluster(extra="web { address = {127.0.0.1, 10.77.0.1}  certificate = %s/web.pem  users = %s/users }\n" % (directory, directory))
    certificate(c)
    set_password(c, "correct horse")
    c.start()
    c.let_others_in()
    client, secure = lab.add_client(), "https://10.77.0.1:6943/"
    wait_for(lambda: fetch(client, secure)[0] == 200, 30, "the dashboard over TLS")
    page = browser(client).open(secure)

    def log_in(password):
        page.wait("document.querySelector('#login')")
        page.ask("{ const form = document.querySelector('#login'); form.user.value = 'anna'; form.password.value = %s;"
                 "form.querySelector('[type=submit]').click(); }" % json.dumps(password))

    log_in("wrong horse")
    page.wait("document.querySelector('#login [role=alert]').textContent.length > 1")  # more than the progress mark
    assert "alpha" not in page.text(), "no cluster state is shown before the login"
    log_in("correct horse")
    page.wait("document.querySelector('[data-do=logout]') && " + ON % "alpha")
    page.ask("location.hash = '#group/web'")
    page.click("dialog[open] [data-title='Move to beta']")
    page.wait("document.querySelector('.wish li').textContent.includes('alpha → beta')")
    assert c.owner() == "alpha", "the preview moves nothing"
    page.click("[data-do=order]")
    page.wait(ON % "beta")
    c.wait_group("web", "beta")
    page.click("[data-do=logout]")
    page.wait("document.querySelector('#login')")


def test_a_login_outlives_reloads_and_another_core(lab, cluster):
    """Until the person logs out, or has another password; what has ended so does not come back."""
    directory = lab.directory
    c = cluster(extra="web { address = 10.77.0.1  certificate = %s/web.pem  users = %s/users }\n" % (directory, directory))
    certificate(c)
    set_password(c, "correct horse")
    c.start()
    c.let_others_in()
    alpha, secure, jar = c["alpha"], "https://10.77.0.1:6943", directory + "/jar"
    own = ["-H", "X-Haven: page", "-b", jar, "-c", jar]

    def ask(path, *options):
        return fetch(c.machine("beta"), secure + path, *own, *options)[0]

    def log_in(password):
        assert ask("/login", "-d", json.dumps({"user": "anna", "password": password})) == 200

    def answers():
        """The first that comes; 0 while nobody listens."""
        return wait_for(lambda: ask("/status"), 30, "an answer")

    def replaced(change):
        before = alpha.pid("haven-web")
        change()
        wait_for(lambda: alpha.machine.pids("haven-web") and before not in alpha.machine.pids("haven-web"), 30, "another haven-web")
        return answers()

    def reload(text):
        c.configure("alpha", text)
        assert alpha.haven("reload").stdout.rstrip().endswith("reloaded")

    wait_for(lambda: ask("/") == 200, 30, "the page over TLS")
    log_in("correct horse")
    same = alpha.pid("haven-web")
    reload(c.text.replace("failback = auto", "failback = manual"))
    assert (answers(), alpha.pid("haven-web")) == (200, same), "nothing of the web section has changed"
    assert replaced(lambda: reload(c.text.replace("users =", "hosts = elsewhere.example  users ="))) == 200
    assert replaced(lambda: alpha.kill("core")) == 200
    with open(jar, encoding="ascii") as file:
        cookie = file.read()
    assert ask("/logout", "-d", "{}") == 200
    with open(jar, "w", encoding="ascii") as file:
        file.write(cookie)
    assert replaced(lambda: alpha.kill("core")) == 401, "who has logged out is not in again"
    log_in("correct horse")
    set_password(c, "battery staple")
    assert replaced(lambda: alpha.kill("core")) == 401, "nor who has another password"
    # where they cannot be kept, people log in as ever, and again after the next
    assert os.stat(alpha.run_dir + "/web.logins").st_mode & 0o077 == 0
    os.unlink(alpha.run_dir + "/web.logins")
    os.mkdir(alpha.run_dir + "/web.logins")
    assert replaced(lambda: alpha.kill("core")) == 401
    log_in("battery staple")
    assert answers() == 200 and "users must log in again" in alpha.log()


HAPROXY = """
global
    stats socket %s/haproxy.sock
defaults
    mode tcp
    timeout connect 1s
    timeout client 10s
    timeout server 10s
listen echo
    bind 127.0.0.1:%d
    option httpchk OPTIONS /group/web/active
    http-check expect status 200
    default-server port 6942 inter 200ms fall 2 rise 1 on-marked-down shutdown-sessions
    server alpha 10.77.0.1:%d check
    server beta 10.77.0.2:%d check
"""


def test_haproxy_finds_the_group_through_a_failover(lab, web):
    if not shutil.which("haproxy"):
        pytest.skip("haproxy is not installed")
    client = lab.add_client()
    c = web(client=client)
    path = os.path.join(client.directory, "haproxy.cfg")
    with open(path, "w", encoding="ascii") as file:
        file.write(HAPROXY % (client.directory, ECHO_PORT, ECHO_PORT, ECHO_PORT))
    haproxy = client.serve("haproxy", "haproxy", "-db", "-f", path)

    def serving():
        asked = "import socket; s = socket.socket(socket.AF_UNIX); s.connect('%s/haproxy.sock'); s.sendall(b'show stat\\n'); " \
                "print(s.makefile().read())" % client.directory
        rows = [line.split(",") for line in client.run(sys.executable, "-c", asked, check=False).stdout.splitlines()]
        return [row[1] for row in rows if len(row) > 17 and row[1] in c.nodes and row[17] == "UP"]

    wait_for(lambda: serving() == ["alpha"], 30, "alpha to be found")
    c.power_cut("alpha")
    wait_for(lambda: serving() == ["beta"], 30, "beta to be found")
    assert haproxy.alive()


def test_listeners_are_bounded_and_slow_ones_harm_nobody(lab, web):
    client = lab.add_client()
    c = web(client=client)
    core, [pid] = c["alpha"].pid("core"), c.machine("alpha").pids("haven-web")
    crowd = client.start("crowd", sys.executable, "-c", CROWD)
    wait_for(lambda: "there" in crowd.output(), 60, "the crowd")
    listen = int(crowd.output().split()[1])
    assert 64 <= listen < 100, "the last ones were refused; who does not read for long makes room"
    c.haven("move", "web", "beta")
    c.wait_group("web", "beta")
    assert fetch(c.machine("alpha"), "http://127.0.0.1:6942/node")[0] == 200
    crowd.stop()
    wait_for(lambda: "data: " in client.run("curl", "-sN", "-m", "2", "http://10.77.0.1:6942/live", check=False).stdout, 60,
             "a place to listen")
    assert (c["alpha"].pid("core"), c.machine("alpha").pids("haven-web")) == (core, [pid]), "nothing had to be started anew"
    with open("/proc/%d/status" % pid, encoding="ascii") as f:
        said = dict(line.split(":", 1) for line in f)
    assert int(said["VmHWM"].split()[0]) < 64 * 1024


# a hundred who want to listen and never read more than the first line
CROWD = """
import socket, time
crowd, listen = [], 0
for i in range(100):
    one = socket.socket()
    one.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    one.settimeout(20)
    one.connect(("10.77.0.1", 6942))
    one.sendall(b"GET /live HTTP/1.1\\r\\nHost: alpha\\r\\n\\r\\n")
    listen += b" 200 " in one.recv(64)
    crowd.append(one)
print("there", listen, flush=True)
time.sleep(60)
"""


def test_prometheus_reads_the_metrics(lab, web):
    client = lab.add_client()
    c = web(client=client)
    c.haven("move", "web", "beta")
    c.wait_group("web", "beta")
    metrics = wait_for(lambda: [t for t in [fetch(client, "http://10.77.0.2:6942/metrics")[1]]
                                if 'haven_takeover_seconds_count{group="web",reason="planned"} 1\n' in t], 30, "the move to be counted")[0]
    assert 'haven_takeover_seconds_count{group="web",reason="lost"} 0\n' in metrics
    if not shutil.which("promtool"):
        pytest.skip("there is no promtool here")
    run("promtool", "check", "metrics", input=metrics)

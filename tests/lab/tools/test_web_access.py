"""Access to haven-web: reverse proxies, trusted networks, read-only users, API tokens and the log of logins."""
import json
import os
import re
import shutil

import pytest

from lab import dashboard, wait_for
from lab.dashboard import ON, certificate, fetch
from lab.haven import NO_DEATH, haven_program

browser = dashboard.browser

DIRECT, SECURE, PROXY = "http://10.77.0.1:6942", "https://10.77.0.1:6943", "https://10.77.0.1:8443"
GUIDE = os.path.join(os.path.dirname(__file__), "../../../docs/dashboard.md")
MOVE = ["-d", '{"command": "move", "group": "web", "node": "beta"}']
NGINX = """daemon off; pid {0}/nginx.pid; events {{ }}
http {{ access_log off; {1}
    server {{ listen 8443 ssl; listen 8080; ssl_certificate {0}/web.pem; ssl_certificate_key {0}/web.pem;
        {2}
        location /bare/ {{ proxy_pass http://127.0.0.1:6942/; }}
    }}
}}"""


def add_account(c, *words):
    """Runs `haven password` or `haven token`, and returns the token, if any."""
    done = c.machine("alpha").run(haven_program(), *words, input="correct horse\n")
    with open(c.lab.directory + "/users", "a", encoding="ascii") as file:
        file.write(done.stdout)
    return done.stderr.split()[-1] if done.stderr else None


def start(cluster, lab, settings):
    c = cluster(timing=NO_DEATH, extra="web { address = {127.0.0.1, 10.77.0.1}  users = %s/users  %s }\n" % (lab.directory, settings))
    certificate(c)
    add_account(c, "password", "anna")
    c.start()
    c.let_others_in()
    wait_for(lambda: fetch(c.machine("alpha"), DIRECT + "/node")[0] == 200, 30, "haven-web")
    return c


def start_nginx(c):
    """With the location that the guide recommends."""
    if not shutil.which("nginx"):
        pytest.skip("nginx is not installed")
    directory = c.lab.directory
    with open(GUIDE, encoding="utf-8") as file:
        location = re.findall(r"```nginx\n(.*?)```", file.read(), re.S)[0]
    paths = "".join("%s_temp_path %s/nginx; " % (kind, directory) for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    with open(directory + "/nginx.conf", "w", encoding="ascii") as file:
        file.write(NGINX.format(directory, paths, location))
    c.machine("alpha").serve("nginx", "nginx", "-e", "stderr", "-c", directory + "/nginx.conf")
    wait_for(lambda: fetch(c.machine("beta"), PROXY + "/haven/node")[0] == 200, 30, "nginx")


def log_in(machine, url, user, password="correct horse"):
    """Returns the status, and the options for curl that use the session."""
    jar = os.path.join(machine.directory, "jar")
    options = ["-H", "X-Haven: page", "-b", jar, "-c", jar]
    return fetch(machine, url + "/login", *options, "-d", json.dumps({"user": user, "password": password}))[0], options


def test_chromium_logs_in_and_moves_a_group_through_nginx_with_tls_and_a_sub_path(lab, cluster, browser):
    client = lab.add_client()
    c = start(cluster, lab, "proxies = 127.0.0.1")
    start_nginx(c)
    page = browser(client).open(PROXY + "/haven")
    page.wait("document.querySelector('#login')")
    assert "alpha" not in page.text(), "no cluster state is shown before the login"
    page.ask("{ const form = document.querySelector('#login'); form.user.value = 'anna'; form.password.value = 'correct horse';"
             "form.querySelector('[type=submit]').click(); }")
    page.wait("document.querySelector('[data-do=logout]') && " + ON % "alpha")
    page.ask("location.hash = '#group/web'")
    page.click("dialog[open] [data-title='Move to beta']")
    page.wait("document.querySelector('.wish li').textContent.includes('alpha → beta')")
    page.click("[data-do=order]")
    page.wait(ON % "beta")
    c.wait_group("web", "beta")
    loaded = page.ask("performance.getEntriesByType('resource').map((r) => r.name)")
    assert loaded and all(url.startswith(PROXY + "/haven/") for url in loaded), loaded
    assert "web: login from %s: user anna" % client.address["front"] in c["alpha"].log()
    page.click("[data-do=logout]")
    page.wait("document.querySelector('#login')")


def test_a_configured_proxy_reports_the_client(lab, cluster):
    client = lab.add_client()
    c = start(cluster, lab, "proxies = 127.0.0.1  trusted = 10.77.0.128/25")
    start_nginx(c)
    beta = c.machine("beta")
    assert fetch(client, PROXY + "/haven/status")[0] == 200 and fetch(client, DIRECT + "/status")[0] == 200
    assert fetch(beta, PROXY + "/haven/status")[0] == 401
    assert fetch(client, PROXY + "/bare/status")[0] == 403, "the proxy names no client"
    claim = ["-H", "X-Forwarded-For: 10.77.0.200", "-H", "X-Forwarded-Proto: https"]
    assert fetch(beta, PROXY + "/haven/status", *claim)[0] == 401 and fetch(beta, DIRECT + "/status", *claim)[0] == 403
    assert log_in(beta, "http://10.77.0.1:8080/haven", "anna")[0] == 403, "not without TLS"
    assert fetch(client, PROXY + "/haven/status", "-H", "Cookie: sso=" + "a" * 7000)[0] == 200
    assert "X-Accel-Buffering: no" in client.run("curl", "-si", "-m", "3", DIRECT + "/live", check=False).stdout
    stream = client.start("stream", "curl", "-ksN", PROXY + "/haven/live")
    wait_for(lambda: "data: " in stream.output(), 30, "the first view")


def test_a_forwarded_request_is_not_local_and_local_trust_can_be_turned_off(lab, cluster):
    c = start(cluster, lab, "certificate = %s/web.pem" % lab.directory)
    start_nginx(c)
    alpha = c.machine("alpha")
    status, text = fetch(c.machine("beta"), PROXY + "/haven/status")
    assert status == 403 and "'proxies'" in text
    assert fetch(alpha, "http://127.0.0.1:6942/status")[0] == 200
    c.configure("alpha", c.text.replace("users =", "trust-local = no  users ="))
    previous = c["alpha"].pid("haven-web")
    c["alpha"].haven("reload")
    wait_for(lambda: previous not in alpha.pids("haven-web"), 30, "the new haven-web")
    assert fetch(alpha, "http://127.0.0.1:6942/status")[0] == 403
    assert fetch(c.machine("beta"), PROXY + "/bare/status")[0] == 403
    assert fetch(alpha, "http://127.0.0.1:6942/node")[0] == 200


def test_logins_are_logged_and_a_stream_ends_with_its_login(lab, cluster):
    c = start(cluster, lab, "certificate = %s/web.pem" % lab.directory)
    beta = c.machine("beta")
    assert log_in(beta, SECURE, "anna", "wrong horse")[0] == 403 and log_in(beta, SECURE, "correct horse")[0] == 403
    for name in ("logout", "deleted"):
        status, session = log_in(beta, SECURE, "anna")
        assert status == 200
        stream = beta.start(name, "curl", "-ksN", *session[:4], SECURE + "/live")
        wait_for(lambda s=stream: "data: " in s.output(), 30, "the first view")
        if name == "logout":
            assert fetch(beta, SECURE + "/logout", *session, "-d", "{}")[0] == 200
        else:
            os.unlink(lab.directory + "/users")
        assert stream.wrapper.wait(30) == 0
    lines = re.findall(r"web: (.*log(?:in|out) from .*)", c["alpha"].log())
    assert [line.split("web: ")[-1].replace("warning: ", "") for line in lines] == [
        "failed login from 10.77.0.2: wrong password for user anna", "failed login from 10.77.0.2: unknown user",
        "login from 10.77.0.2: user anna", "logout from 10.77.0.2: user anna", "login from 10.77.0.2: user anna"]


def test_read_only_users_and_api_tokens(lab, cluster):
    c = start(cluster, lab, "certificate = %s/web.pem" % lab.directory)
    beta = c.machine("beta")
    add_account(c, "password", "--read-only", "helpdesk")
    reader, writer = add_account(c, "token", "--read-only", "prometheus"), add_account(c, "token", "deploy")

    def ask(token, path, *options, url=SECURE):
        return fetch(beta, url + path, "-H", "Authorization: Bearer " + token, *options)

    wait_for(lambda: ask(writer, "/status")[0] == 200, 30, "the users file is read again")
    status, session = log_in(beta, SECURE, "helpdesk")
    assert status == 200 and fetch(beta, SECURE + "/status", *session)[0] == 200
    assert json.loads(fetch(beta, SECURE + "/me", *session)[1])["read_only"]
    assert fetch(beta, SECURE + "/order", *session, *MOVE) == (403, "permission denied: this account is read-only\n")
    assert ask(reader, "/metrics")[0] == 200 and ask(reader, "/order", *MOVE)[0] == 403
    assert ask(writer + "0", "/status") == (401, "unknown API token\n")
    assert ask(writer, "/order", *MOVE, url=DIRECT) == (401, "an API token is accepted only over HTTPS\n")
    assert log_in(beta, SECURE, "deploy", writer)[0] == 403, "a token is not a password"
    assert c.owner() == "alpha"
    assert json.loads(ask(writer, "/order", *MOVE)[1])["ok"]
    c.wait_group("web", "beta")
    assert [e["text"] for e in c["alpha"].events() if e["kind"] == "order"] == ["deploy (web): move web beta"]
    add_account(c, "token", "deploy")
    wait_for(lambda: ask(writer, "/status")[0] == 401, 30, "the new token replaces the old one")
    with open(lab.directory + "/users", encoding="ascii") as file:
        assert writer[6:] not in file.read() + c["alpha"].log()

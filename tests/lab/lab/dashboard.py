"""Clusters that run haven-web, and clients for its pages."""
import os

import pytest

from .browser import CHROMIUM, Browser
from .clock import wait_for
from .haven import haven_program
from .tools import run

PAGE = "http://%s:6942/"
ON = "document.querySelector('[data-key=%s] [data-key=\"group web\"]')"
LOCAL = "http://127.0.0.1:6942"


def fetch(machine, url, *options):
    """(status, body)"""
    done = machine.run("curl", "-gksS", "-m", "30", "-w", "\n%{http_code}", *options, url, check=False)
    body, _, status = done.stdout.rpartition("\n")
    return int(status or 0), body


@pytest.fixture
def web(cluster):
    """web(words, nodes=2, ...) -> a started cluster whose client may read everything at the nodes' addresses."""
    def make(words="", **named):
        text = "web { address = {127.0.0.1, 10.77.0.1, 10.77.0.2}  trusted = {%s}  %s }\n"
        client = named.pop("client", None)
        more = named.pop("extra", "")
        c = cluster(extra=text % (client.address["front"], words) + more, **named)
        c.start()
        c.let_others_in()
        for machine in c.machines():
            wait_for(lambda m=machine: fetch(m, "http://127.0.0.1:6942/node")[0] == 200, 30, "haven-web to answer")
        return c

    return make


@pytest.fixture
def browser(lab):
    if not CHROMIUM:
        pytest.skip("there is no chromium here")
    opened = []

    def make(machine):
        opened.append(Browser(machine))
        return opened[-1]

    yield make
    for one in opened:
        one.close()


def certificate(c, name="web.pem"):
    path = os.path.join(c.lab.directory, name)
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
        "-subj", "/CN=" + name, "-keyout", path, "-out", path)
    return path


def set_password(c, password):
    line = c.machine("alpha").run(haven_program(), "password", "anna", input=password + "\n").stdout
    with open(os.path.join(c.lab.directory, "users"), "w", encoding="ascii") as file:
        file.write("# who may order\n" + line)


def wait_answer(machine, path, status):
    return wait_for(lambda: (answer := fetch(machine, LOCAL + path))[0] == status and answer[1], 90,
                    lambda: "%s answers %d on %s: %s" % (path, status, machine.name, fetch(machine, LOCAL + path)))

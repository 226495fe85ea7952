"""Body templates and `haven test-alert`. The manual's examples are sent to imitations of PagerDuty, Telegram and ntfy."""
import json
import os
import re
import sys
from pathlib import Path
from urllib.parse import parse_qs
from xml.etree import ElementTree

import pytest

from lab import wait_for
from lab.health import DETECTION, wait_healthy
from lab.watched import leader

pytestmark = pytest.mark.memory
MANUAL = Path(__file__).parents[3] / "man/haven-alerts.7.scd"
KEY, TOKEN = "0123456789abcdef0123456789abcdef", "123456:ABC-secret"
# Refuses what the documentation of each API forbids, and prints the requests that it accepts.
SERVICES = r"""
import datetime, http.server, json, re, socketserver, sys
def pagerduty(m):
    p = m["payload"]
    assert m["routing_key"] == sys.argv[2] and m["event_action"] in ("trigger", "acknowledge", "resolve") and 0 < len(m["dedup_key"]) <= 255
    assert 0 < len(p["summary"]) <= 1024 and p["source"] and p["severity"] in ("critical", "error", "warning", "info")
    datetime.datetime.strptime(p["timestamp"], "%Y-%m-%dT%H:%M:%S%z")
    return 202, {"status": "success", "message": "Event processed", "dedup_key": m["dedup_key"]}
def telegram(m):
    assert re.fullmatch(r"-?\d+|@\w+", str(m["chat_id"])) and 1 <= len(m["text"]) <= 4096 and "parse_mode" not in m
    return 200, {"ok": True, "result": {"message_id": 1}}
def ntfy(m):
    assert re.fullmatch(r"[-_A-Za-z0-9]{1,64}", m["topic"]) and len(m["message"].encode()) <= 4096 and isinstance(m["title"], str)
    return 200, {"event": "message", "topic": m["topic"]}
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        api = {"/v2/enqueue": pagerduty, "/bot%s/sendMessage" % sys.argv[3]: telegram, "/": ntfy}.get(self.path)
        types = self.headers.get_all("Content-Type")
        try:
            assert len(types) == 1 and (not api or types == ["application/json"])
            status, answer = api(json.loads(body)) if api else (200, {}) if self.path.startswith("/raw/") else (404, {"error": "Not Found"})
        except (AssertionError, KeyError, ValueError) as e:
            status, answer = 400, {"error": repr(e)}
        if status < 300:
            print(json.dumps([api.__name__ if api else self.path[5:], json.loads(body) if api else body]) + "\n", end="", flush=True)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())
server = socketserver.ThreadingTCPServer((sys.argv[1], 8000), Handler)
print("listening", flush=True)
server.serve_forever()
"""


@pytest.fixture
def services(lab):
    """Returns the URL of the imitations, and a function that returns the requests that one of them has accepted."""
    machine = lab.add_client("services")
    server = machine.serve("services", sys.executable, "-c", SERVICES, machine.address["front"], KEY, TOKEN)
    wait_for(lambda: "listening" in server.output(), 30, server.output)

    def accepted(name):
        requests = [json.loads(line) for line in server.output().split("\n")[:-1] if line.startswith("[")]
        return [body for api, body in requests if api == name]
    return "http://%s:8000" % machine.address["front"], accepted


def examples(url):
    text = re.search(r"(?s)```\n(alert webhook \{\n +name = pagerduty.*?)```", MANUAL.read_text())[1].replace("\\\\", "\\")
    text, count = re.subn(r"https://[a-z.]+", url, text)
    assert count == 3 == text.count("url ")
    return text.replace("KEY", KEY).replace("TOKEN", TOKEN).replace("CHAT", "-1001").replace("TOPIC", "ops")


def test_examples_of_the_manual_report_an_incident(cluster, services):
    url, accepted = services
    c = cluster(extra=examples(url))
    c.start()
    wait_healthy(c)
    printed = c["beta"].haven("test-alert").stdout
    assert sorted(printed.splitlines()) == ["alert %s: delivered" % n for n in ("ntfy", "pagerduty", "telegram")]
    assert accepted("ntfy")[0]["title"] == "[lab] test of alert ntfy from beta"

    def wait_requests(count):
        wait_for(lambda: all(len(accepted(name)) >= count for name in ("pagerduty", "telegram", "ntfy")), DETECTION, "the requests")

    c.power_cut("alpha")
    wait_requests(2)
    c["beta"].haven("ack", "alpha", 'a "new" \\ disk')
    wait_requests(3)
    c.power_on("alpha")
    wait_requests(4)
    summary, events = "[lab] alpha is offline; web now runs on beta", accepted("pagerduty")[1:]
    assert [e["event_action"] for e in events] == ["trigger", "acknowledge", "resolve"] and len({e["dedup_key"] for e in events}) == 1
    assert (events[0]["payload"]["summary"], events[0]["payload"]["severity"]) == (summary, "error")
    assert accepted("telegram")[1]["text"].startswith(summary + "\nnode-offline ")
    assert accepted("ntfy")[1]["title"] == summary and accepted("ntfy")[2]["message"].endswith(': a "new" \\ disk')


def test_values_are_escaped_and_a_failed_test_is_reported(lab, cluster, services):
    url, accepted = services
    templates = {"form": ("application/x-www-form-urlencoded", "text={{text}}&type={{alert}}"), "xml": ("text/xml", '<a b="{{text}}"/>'),
                 "plain": ("text/plain", "{{text}}")}
    told = os.path.join(lab.directory, "told")
    alerts = "".join("alert webhook { name = %s  url = %s/raw/%s  header = 'Content-Type: %s'  body = '%s' }\n"
                     % (name, url, name, *template) for name, template in templates.items())
    c = cluster(extra=alerts + "alert webhook { name = wrong  url = %s/botWRONG/sendMessage }\n" % url +
                "alert exec { on = split  command = \"/bin/sh -c 'echo $HAVEN_ALERT $HAVEN_EVENT >%s'\" }\n" % told)
    c.start()
    done = c["beta"].haven("test-alert", check=False)
    assert done.returncode == 1 and done.stdout.count("delivered\n") == 4
    assert "HTTP status 404" in done.stderr and "WRONG" not in done.stderr
    assert Path(told).read_text(encoding="ascii") == "problem test\n"
    assert c["beta"].haven("test-alert", "plain").stdout == "alert plain: delivered\n"
    assert "no such alert" in c["beta"].haven("test-alert", "absent", check=False).stderr

    comment = """<b> & "ü" 100%=+'{{id}}' \\"""
    c.power_cut("alpha")
    wait_for(lambda: any("node-offline" in body for body in accepted("plain")), DETECTION, "the failure")
    c[leader(c)].haven("ack", "alpha", comment)
    wait_for(lambda: all(len(accepted(name)) >= 3 for name in templates), 30, "the acknowledgment")
    wait_for(lambda: accepted("plain")[-1].endswith(comment), 30, lambda: str(accepted("plain")))
    assert parse_qs(accepted("form")[-1]) == {"text": [accepted("plain")[-1]], "type": ["acknowledged"]}
    assert ElementTree.fromstring(accepted("xml")[-1]).get("b") == accepted("plain")[-1]

"""A real browser on a machine of the lab: Chromium, spoken to by a pipe (its DevTools protocol), with nothing else installed.

    page = Browser(machine).open("http://10.77.0.1:6942/")
    page.wait("document.querySelector('h1').textContent == 'Healthy'")
"""
import base64
import json
import os
import select
import shutil
import subprocess
import tempfile

from .clock import now, wait_for

CHROMIUM = shutil.which("chromium") or shutil.which("chromium-browser")
# it asks nobody but the page; there is nobody else to ask in the lab
OPTIONS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
           "--disable-component-update", "--disable-sync", "--disable-default-apps", "--disable-dev-shm-usage",
           "--hide-scrollbars", "--ignore-certificate-errors", "--remote-debugging-pipe"]


def addresses_have_settled(machine):
    """Whether every interface has its link-local address. When one appears, Chromium aborts all requests (ERR_NETWORK_CHANGED)."""
    listed = machine.run("ip", "-6", "-o", "addr", "show", "scope", "link", "-tentative").stdout
    return {line.split()[1] for line in listed.splitlines()} >= set(machine.address)


class Browser:
    def __init__(self, machine):
        wait_for(lambda: addresses_have_settled(machine), 10, "duplicate address detection ends on " + machine.name, 0.1)
        self.profile = tempfile.mkdtemp(dir=machine.directory)
        hear, self.write = os.pipe()
        self.read, tell = os.pipe()
        null = os.open("/dev/null", os.O_WRONLY)
        root = ["--no-sandbox"] if os.geteuid() == 0 else []
        command = [CHROMIUM, *OPTIONS, *root, "--user-data-dir=" + self.profile, "about:blank"]
        with open(os.path.join(machine.directory, "browser.log"), "ab") as log:
            self.process = subprocess.Popen(
                machine.enter(null) + ["bash", "-c", 'exec "$@" 3<&%d 4>&%d' % (hear, tell), "bash", *command],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, pass_fds=(null, hear, tell), start_new_session=True)
        for fd in (hear, tell, null):
            os.close(fd)
        self.number, self.session, self.heard = 0, None, b""
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        self.size(1440, 900)

    def message(self, until):
        while b"\0" not in self.heard:
            if not select.select([self.read], [], [], max(0, until - now()))[0]:
                raise TimeoutError("the browser does not answer")
            some = os.read(self.read, 1 << 20)
            if not some:
                raise EOFError("the browser has ended")
            self.heard += some
        line, _, self.heard = self.heard.partition(b"\0")
        return json.loads(line)

    def call(self, method, timeout=180, **parameters):
        self.number += 1
        request = {"id": self.number, "method": method, "params": parameters}
        if self.session:
            request["sessionId"] = self.session
        os.write(self.write, json.dumps(request).encode() + b"\0")
        until = now() + timeout
        while True:
            answer = self.message(until)
            if answer.get("id") == self.number:
                assert "error" not in answer, "%s: %s" % (method, answer["error"])
                return answer["result"]

    def open(self, url):
        self.call("Page.navigate", url=url)
        return self

    def ask(self, expression):
        """The value of a line of JavaScript."""
        result = self.call("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in result, result["exceptionDetails"]
        return result["result"].get("value")

    def text(self):
        return self.ask("document.body.innerText")

    def wait(self, expression, timeout=60):
        tried = "(() => { try { return Boolean(%s); } catch { return false; } })()" % expression

        def holds():
            try:
                return self.ask(tried)
            except AssertionError as error:
                if "target navigated" not in str(error):
                    raise
                return False  # the browser is loading another page, as after a logout
        wait_for(holds, timeout, lambda: expression + "; there is: " + self.text())

    def click(self, selector):
        self.wait("document.querySelector(%s)" % json.dumps(selector))
        self.ask("document.querySelector(%s).click()" % json.dumps(selector))

    def size(self, width, height, scale=1):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=scale, mobile=False)

    def dark(self, dark=True):
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def picture(self, path):
        with open(path, "wb") as file:
            file.write(base64.b64decode(self.call("Page.captureScreenshot", format="png")["data"]))

    def close(self):
        os.close(self.write)  # it ends with its pipe
        try:
            self.process.wait(10)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        os.close(self.read)
        shutil.rmtree(self.profile, ignore_errors=True)

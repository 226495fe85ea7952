"""The common part of the doubles of cloud providers (cloud_hetzner.py, cloud_aws.py, cloud_openstack.py).

A double serves the provider's API and metadata on the gateway of the front network, inside the switch's namespace. It also
routes: its client reaches a virtual IP only through the gateway, and only on the machine to which the API has assigned it.

    cloud = HetznerFloating(lab)
    text = "address 203.0.113.10/32 { %s }" % cloud.settings()
    Prober(cloud.client, cloud.address)

Faults, as attributes: `latency` and `move_time` in seconds; `lag`, the age of the state that reads show; `failing`, a status
with which every API request is answered (429 or 5xx); `unreachable`, the names of machines whose API requests get no answer;
`read_only`, the names of machines whose writes are forbidden; `failing_actions`, which maps a regular expression for the method,
path and body of a request to a status, or to HANG; `metadata_failing`, the status of every response of the metadata service.
hold() keeps a write back, to complete it later."""
import collections
import contextlib
import http.server
import json
import os
import re
import socket
import ssl
import threading
import time
import urllib.parse

from .clock import now, wait_for
from .rtnl import socket_in
from .tools import run

RETRY_AFTER = 2
HANG = "hang"

Call = collections.namedtuple("Call", "at machine what status assigns")


class Refusal(Exception):
    """An error response: status, the provider's code, message."""


class Request:
    def __init__(self, handler, machine):
        url = urllib.parse.urlsplit(handler.path)
        self.method, self.path, self.headers, self.machine = handler.command, url.path, handler.headers, machine
        self.query = dict(urllib.parse.parse_qsl(url.query))
        self.body = handler.rfile.read(int(handler.headers.get("Content-Length", 0)))

    def __str__(self):
        return "%s %s %s" % (self.method, self.path, self.body.decode())

    def json(self):
        return json.loads(self.body)


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def serve(self):
        cloud = self.server.cloud
        status, body, headers = cloud.serve(Request(self, cloud.machine_at(self.client_address[0])))
        kind = "application/json" if isinstance(body, dict) else "text/xml" if body.startswith("<") else "text/plain"
        data = (json.dumps(body) if isinstance(body, dict) else body).encode()
        self.send_response(status)
        for name, value in {"Content-Type": kind, "Content-Length": len(data), **headers}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_POST = do_PUT = serve

    def handle(self):
        with contextlib.suppress(OSError):  # the sender has given up, or has lost its power
            super().handle()

    def finish(self):
        with contextlib.suppress(OSError):
            super().finish()

    def log_message(self, *_):
        pass


class Held:
    """A write that has reached the provider, and is carried out only after release()."""

    def __init__(self):
        self.arrived, self.released, self.done = threading.Event(), threading.Event(), threading.Event()

    def wait_arrived(self):
        wait_for(self.arrived.is_set, 30, "the write arrives at the provider")

    def release(self):
        self.released.set()
        if self.arrived.is_set():
            wait_for(self.done.is_set, 30, "the held write is carried out")


class Bucket:
    """A rate limit: `size` requests, refilled at `rate` per second."""

    def __init__(self, size, rate):
        self.size, self.rate, self.tokens, self.fewest, self.filled_at = size, rate, size, size, now()

    def take(self):
        self.tokens, self.filled_at = min(self.size, self.tokens + (now() - self.filled_at) * self.rate), now()
        self.fewest = min(self.fewest, self.tokens - 1)
        if self.tokens < 1:
            return False
        self.tokens -= 1
        return True


class Cloud:
    """A subclass sets `provider`, and implements options(), metadata(), api(), assigns() and error()."""

    provider = None
    address, prefix = "203.0.113.10", 32
    translates = False  # the address is translated to the machine's own
    limit = (50, 5.0)  # the token bucket of the API: its size, and tokens per second
    action_limits = {}  # further buckets, each for the requests that match a regular expression

    def __init__(self, lab):
        self.lab, self.lock, self.closed = lab, threading.RLock(), threading.Event()
        self.latency = self.lag = self.move_time = 0
        self.failing, self.unreachable, self.read_only = None, set(), set()
        self.holds, self.every_hold, self.calls, self.crashes = {}, [], [], []
        self.history = [(0, {})]  # (since, {address: name of the machine})
        self.routed, self.macs = {}, {}
        self.failing_actions, self.metadata_failing = {}, None
        self.bucket = Bucket(*self.limit)
        self.action_buckets = {pattern: Bucket(*limit) for pattern, limit in self.action_limits.items()}
        self.credentials = os.path.join(lab.directory, self.provider + ".credentials")
        self.client = lab.add_client("client%d" % len(lab.clients))
        self.client_address, self.table = "198.51.100.%d" % self.client.number, "cloud%d" % self.client.number
        self.servers = []
        self.url = self.plain_url = self.listen()
        self.set_up_router()
        self.add_address(self.address)
        lab.stopping.append(self.close)

    def listen(self, context=None):
        server = http.server.ThreadingHTTPServer(None, Handler, bind_and_activate=False)
        server.socket.close()
        server.socket = socket_in("/run/netns/" + self.lab.room, socket.AF_INET, socket.SOCK_STREAM)
        server.socket.bind((self.lab.gateway(), 0))
        server.socket.listen(64)
        if context:
            server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        server.cloud = self
        self.servers.append(server)
        threading.Thread(target=server.serve_forever, args=(0.1,), daemon=True).start()
        return "%s://%s:%d" % ("https" if context else "http", *server.socket.getsockname())

    def use_tls(self):
        """Serves the API over https from now on. Returns the path of the certificate."""
        certificate, key = (os.path.join(self.lab.directory, name) for name in ("cloud.crt", "cloud.key"))
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=cloud",
            "-addext", "subjectAltName=IP:" + self.lab.gateway(), "-days", "2", "-keyout", key, "-out", certificate)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, key)
        self.url = self.listen(context)
        return certificate

    def close(self):
        self.closed.set()
        for held in self.every_hold:
            held.released.set()
        for server in self.servers:
            server.shutdown()
            server.socket.close()
        with self.lock:  # a route that is being changed needs the namespace
            self.servers.clear()

    def write_credentials(self, text):
        with open(os.open(self.credentials + ".new", os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="utf-8", newline="") as f:
            f.write(text)
        os.replace(self.credentials + ".new", self.credentials)

    def settings(self):
        """The settings of an `address` section. They name every URL, so that no default is used."""
        options = {"device": "front", "provider": self.provider, **self.options()}
        return "  ".join("%s = %s" % pair for pair in options.items())

    # machines

    def machine_at(self, address):
        return next((m for m in self.lab.machines.values() if m.address.get("front") == address), None)

    def mac(self, machine):
        if machine.name not in self.macs:
            self.macs[machine.name] = machine.mac("front")
        return self.macs[machine.name]

    # the network

    def set_up_router(self):
        run("ip", "netns", "exec", self.lab.room, "sysctl", "-q", "net.ipv4.ip_forward=1",
            *("net.ipv4.conf.%s.%s=0" % (where, what) for where in ("all", "front") for what in ("send_redirects", "rp_filter")))
        self.lab.batch(self.client.netns, ["addr add %s/32 dev front" % self.client_address])
        self.lab.batch(self.lab.room, ["route add %s via %s" % (self.client_address, self.client.address["front"])])
        if self.translates:
            self.lab.nft("table ip %s { chain translate { type filter hook prerouting priority raw; }; }\n" % self.table)

    def add_address(self, address):
        self.lab.batch(self.client.netns, ["route add %s/32 via %s src %s" % (address, self.lab.gateway(), self.client_address)])
        self.route(address, None)

    def route(self, address, name):
        """Sends the traffic for the address to this machine, or to none."""
        own = name and self.lab.machines[name].address["front"]
        if self.translates and address == self.address:
            rules = ["ip daddr %s ip daddr set %s" % (address, own),
                     "ip saddr %s ip daddr %s ip saddr set %s" % (own, self.client_address, address)]
            chain = "ip %s translate" % self.table
            self.lab.nft("flush chain %s\n" % chain + "".join("add rule %s %s\n" % (chain, rule) for rule in rules if own))
        else:
            self.lab.batch(self.lab.room, ["route replace " + ("%s via %s" % (address, own) if own else "blackhole " + address)])
        self.routed[address] = name

    def later(self, action):
        """Carries out the action after `move_time`."""
        def work(delay):
            if not self.closed.wait(delay):
                with self.lock:
                    if not self.closed.is_set():
                        action()
        threading.Thread(target=work, args=(self.move_time,), daemon=True).start()

    # the assignments

    def state(self):
        return self.history[-1][1]

    def shown(self):
        """The state that a read shows."""
        return next(state for since, state in reversed(self.history) if since <= now() - self.lag)

    def record(self, key, name):
        self.history.append((now(), {**self.state(), key: name}))

    def move(self, name, address=None):
        """Assigns the address at once, as an operator could in the provider's console."""
        with self.lock:
            self.record(address or self.address, name)
            self.route(address or self.address, name)

    def holder(self, address=None):
        """The machine that gets the traffic."""
        return self.routed[address or self.address]

    def writes(self, since=0):
        return [c for c in self.calls if c.assigns and c.at >= since]

    # requests

    def hold(self, name):
        """Keeps the machine's next assignment back."""
        self.holds[name] = Held()
        self.every_hold.append(self.holds[name])
        return self.holds[name]

    @property
    def fewest_tokens(self):
        return min(bucket.fewest for bucket in [self.bucket, *self.action_buckets.values()])

    def take_token(self, request):
        return self.bucket.take() and all(b.take() for pattern, b in self.action_buckets.items() if re.search(pattern, str(request)))

    def injected(self, request):
        return next((status for pattern, status in list(self.failing_actions.items()) if re.search(pattern, str(request))), self.failing)

    def answer(self, request, allowed):
        try:
            failing = self.injected(request)
            if failing or not allowed:
                raise Refusal(failing or 429, None, "injected" if allowed else "the rate limit is exceeded")
            return self.api(request)
        except Refusal as refusal:
            status, body = self.error(*refusal.args)
            return status, body, {"Retry-After": RETRY_AFTER} if refusal.args[0] == 429 else {}
        except Exception as error:  # a fault of the double, or a request that the provider would not understand either
            self.crashes.append("%s %s: %r" % (request.method, request.path, error))
            return 500, "crashed", {}

    def serve(self, request):
        if request.path.startswith("/metadata/"):
            if self.metadata_failing:
                return self.metadata_failing, "", {}
            with self.lock:
                return (*self.metadata(request, request.path.removeprefix("/metadata/")), {})
        name, at, assigns = request.machine.name, now(), self.assigns(request)
        with self.lock:
            allowed = self.take_token(request)
            held = self.holds.pop(name, None) if assigns else None
        if self.injected(request) == HANG:
            self.calls.append(Call(at, name, str(request), 0, assigns))
            self.closed.wait()
        if name in self.unreachable or self.closed.is_set():
            raise ConnectionError("the connection is closed without an answer")
        if held:
            held.arrived.set()
            held.released.wait()
        time.sleep(self.latency)
        with self.lock:
            status, body, headers = self.answer(request, allowed)
            self.calls.append(Call(at, name, str(request), status, assigns))
        if held:
            held.done.set()
        return status, body, headers

    def story(self, count=40):
        return "\n".join(["%.2f %s %.150s: %d" % (c.at - now(), c.machine, c.what, c.status) for c in self.calls[-count:]] + self.crashes)

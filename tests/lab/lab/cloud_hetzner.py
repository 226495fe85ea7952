"""Doubles of Hetzner Cloud, and of the failover IPs of Hetzner's dedicated servers (Robot). See cloud.py."""
import base64
import os
import re
import shutil
import urllib.parse

from .cloud import Cloud, Refusal
from .tools import ROOT

NETWORK = 4711
CREATED = "2024-01-01T00:00:00+00:00"
LOCATION = {"id": 1, "name": "fsn1", "description": "", "country": "DE", "city": "", "latitude": 0, "longitude": 0,
            "network_zone": "eu-central"}
CODES = {401: "unauthorized", 403: "forbidden", 404: "not_found", 429: "rate_limit_exceeded", 502: "bad_gateway", 503: "maintenance"}


class Hetzner(Cloud):
    limit = (3600, 1.0)
    alias_limit = 5  # for each server and network
    page_size = 2  # fewer entries than a client asks for, so that it must follow the pages

    def __init__(self, lab):
        self.floating = ["203.0.113.1", "203.0.113.2"]  # addresses of other clusters come first
        self.actions, self.token = [], "hetznerTokenOfTheLab0123456789"
        super().__init__(lab)
        self.write_credentials(self.token + "\n")

    def options(self):
        return {"provider-credentials": self.credentials, "provider-url": self.url + "/v1",
                "provider-metadata-url": self.plain_url + "/metadata"}

    def metadata(self, request, path):
        return (200, str(1000 + request.machine.number)) if path == "instance-id" else (404, "")

    def assigns(self, request):
        return request.method == "POST"

    def error(self, status, code, message):
        return status, {"error": {"code": code or CODES[status], "message": message, "details": None}}

    def server_id(self, name):
        return name and 1000 + self.lab.machines[name].number

    def server_named(self, number):
        for machine in self.lab.nodes:
            if 1000 + machine.number == number:
                return machine.name
        raise Refusal(404, "not_found", "server not found")

    def floating_ip(self, number):
        if not 0 < number <= len(self.floating):
            raise Refusal(404, "not_found", "floating IP not found")
        address = self.floating[number - 1]
        return {"id": number, "name": "ip%d" % number, "description": None, "ip": address, "type": "ipv4", "dns_ptr": [],
                "server": self.server_id(self.shown().get(address)), "home_location": LOCATION, "blocked": False,
                "protection": {"delete": False}, "labels": {}, "created": CREATED}

    def aliases(self, state, name):
        return sorted(address for address, holder in state.items() if holder == name and address not in self.floating)

    def server(self, name):
        machine = self.lab.machines[name]
        private = {"network": NETWORK, "ip": machine.address["front"], "mac_address": self.mac(machine),
                   "alias_ips": self.aliases(self.shown(), name)}
        return {"id": self.server_id(name), "name": name, "status": "running" if machine.powered else "off", "created": CREATED,
                "private_net": [{"network": 1, "ip": "10.99.0.1", "mac_address": "86:00:00:00:00:01", "alias_ips": []}, private]}

    def network(self):
        subnet = {"type": "cloud", "ip_range": self.lab.prefixes[0] + ".0/24", "network_zone": "eu-central", "gateway": self.lab.gateway()}
        return {"id": NETWORK, "name": "front", "ip_range": "10.77.0.0/16", "subnets": [subnet], "routes": [], "created": CREATED,
                "servers": [self.server_id(m.name) for m in self.lab.nodes], "protection": {"delete": False}, "labels": {}}

    def page(self, request, name, entries):
        number, size = int(request.query.get("page", 1)), self.page_size
        more = number * size < len(entries)
        return {name: entries[(number - 1) * size:number * size],
                "meta": {"pagination": {"page": number, "per_page": size, "next_page": number + 1 if more else None}}}

    def begin(self, command, kind, number, effect):
        """Starts an action, which locks its resource."""
        resources = [{"id": number, "type": kind}]
        if any(a["status"] == "running" and a["resources"] == resources for a in self.actions):
            raise Refusal(423, "locked", "there is already an action running")
        action = {"id": len(self.actions) + 1, "command": command, "status": "running", "progress": 0, "started": CREATED,
                  "finished": None, "resources": resources, "error": None}
        self.actions.append(action)

        def finish():
            try:
                effect()
                action.update(status="success", progress=100, finished=CREATED)
            except Refusal as refusal:
                action.update(status="error", finished=CREATED, error={"code": refusal.args[1], "message": refusal.args[2]})
        self.later(finish)
        return 201, {"action": dict(action)}, {}

    def assign(self, number, body):
        address, name = self.floating_ip(number)["ip"], self.server_named(body["server"])
        return self.begin("assign_floating_ip", "floating_ip", number, lambda: self.move(name, address))

    def change_aliases(self, number, body):
        name = self.server_named(number)
        if body["network"] != NETWORK:
            raise Refusal(422, "server_not_attached_to_network", "the server is not attached to the network")
        if len(body["alias_ips"]) > self.alias_limit:
            raise Refusal(422, "invalid_input", "too many alias IPs")

        def check():
            if any(self.state().get(address) not in (None, name) for address in body["alias_ips"]):
                raise Refusal(422, "ip_not_available", "the IP is not available")

        def effect():
            check()
            before = set(self.aliases(self.state(), name))
            for address in before ^ set(body["alias_ips"]):
                self.move(None if address in before else name, address)
        check()
        return self.begin("change_alias_ips", "server", number, effect)

    def api(self, request):
        if request.headers.get("Authorization") != "Bearer " + self.token:
            # A real server might quote the token, so this one does.
            raise Refusal(401, "unauthorized", "unable to authenticate with " + request.headers.get("Authorization", ""))
        if request.method != "GET" and request.machine.name in self.read_only:
            raise Refusal(403, "token_readonly", "the token is only allowed to perform GET requests")
        found = re.search(r"/(\d+)", request.path)
        number, what = found and int(found[1]), (request.method, re.sub(r"/\d+", "/ID", request.path.removeprefix("/v1")))
        if what == ("POST", "/floating_ips/ID/actions/assign"):
            return self.assign(number, request.json())
        if what == ("POST", "/servers/ID/actions/change_alias_ips"):
            return self.change_aliases(number, request.json())
        assert request.method == "GET" or request.json() == {}, "only an update that changes nothing is expected"
        floating = range(1, len(self.floating) + 1)
        return 200, {
            "/floating_ips": lambda: self.page(request, "floating_ips", [self.floating_ip(i) for i in floating]),
            "/floating_ips/ID": lambda: {"floating_ip": self.floating_ip(number)},
            "/servers": lambda: self.page(request, "servers", [self.server(m.name) for m in self.lab.nodes]),
            "/servers/ID": lambda: {"server": self.server(self.server_named(number))},
            "/networks/ID": lambda: {"network": self.network()},
            "/actions": lambda: {"actions": [dict(self.actions[int(request.query["id"]) - 1])]},
            "/actions/ID": lambda: {"action": dict(self.actions[number - 1])},
        }[what[1]](), {"RateLimit-Limit": self.limit[0], "RateLimit-Remaining": int(self.bucket.tokens)}


class HetznerFloating(Hetzner):
    provider = "hetzner-floating"

    def add_address(self, address):
        self.floating.append(address)
        super().add_address(address)


class HetznerAlias(Hetzner):
    provider = "hetzner-alias"
    address = "10.77.0.111"


class Robot(Cloud):
    """The API that the example of a provider script uses."""
    provider = "script"
    action_limits = {"^GET ": (100, 100 / 3600), "^POST ": (50, 50 / 3600)}

    def __init__(self, lab):
        super().__init__(lab)
        self.login = "#ws+lab:robot password"
        self.write_credentials(self.login + "\n")
        self.script = shutil.copy(os.path.join(ROOT, "docs/examples/cloud/hetzner-robot"), lab.directory)
        os.chmod(lab.directory, 0o755)

    def options(self):
        return {"provider-credentials": self.credentials, "provider-command": '"%s %s"' % (self.script, self.url)}

    def assigns(self, request):
        return request.method == "POST"

    def error(self, status, code, message):
        status, code = (403, "RATE_LIMIT_EXCEEDED") if status == 429 else (status, code or "INTERNAL_ERROR")
        return status, {"error": {"status": status, "code": code, "message": message}}

    def api(self, request):
        if request.headers.get("Authorization") != "Basic " + base64.b64encode(self.login.encode()).decode():
            raise Refusal(401, "UNAUTHORIZED", "Unauthorized")
        if request.path != "/failover/" + self.address:
            raise Refusal(404, "NOT_FOUND", "Failover IP not found")
        if request.method == "POST":
            name = self.machine_at(dict(urllib.parse.parse_qsl(request.body.decode()))["active_server_ip"]).name
            if self.state().get(self.address) == name:
                raise Refusal(409, "FAILOVER_ALREADY_ROUTED", "The failover ip is already routed to the selected server")
            self.move(name)
        name = self.shown().get(self.address)
        return 200, {"failover": {"ip": self.address, "active_server_ip": name and self.lab.machines[name].address["front"]}}, {}

"""A double of OpenStack's identity service (Keystone) and network service (Neutron). See cloud.py."""
from .cloud import Cloud, Refusal

CREDENTIAL_ID, FLOATING_ID, PROJECT = "21dced0fd20347869b93710d2b98aae0", "2f245a7b-796b-4f26-9cf9-9e82d248fda7", "a" * 32


class OpenStack(Cloud):
    provider = "openstack-floating"
    address, translates = "203.0.113.12", True

    def __init__(self, lab):
        super().__init__(lab)
        self.secret, self.logins, self.valid_tokens, self.regions = "secret_of-the-Credential=", 0, set(), ["RegionOne"]
        self.write_credentials("#!/usr/bin/env bash\n\nexport OS_AUTH_TYPE=v3applicationcredential\n"
                               'export OS_APPLICATION_CREDENTIAL_ID=%s\nexport OS_APPLICATION_CREDENTIAL_SECRET="%s"\n'
                               % (CREDENTIAL_ID, self.secret))

    def options(self):
        return {"provider-credentials": self.credentials, "provider-url": self.url + "/identity/v3"}

    def assigns(self, request):
        return request.method == "PUT"

    def error(self, status, code, message):
        if status == 401:
            return status, {"error": {"code": status, "title": "Unauthorized", "message": message}}
        return status, {"NeutronError": {"type": code or "ServiceUnavailable", "message": message, "detail": ""}}

    def log_in(self, request):
        identity = request.json()["auth"]["identity"]
        if identity != {"methods": ["application_credential"], "application_credential": {"id": CREDENTIAL_ID, "secret": self.secret}}:
            raise Refusal(401, None, "The request you have made requires authentication.")
        self.logins += 1
        token = "gAAAAAtokenOfTheLab%d" % self.logins
        self.valid_tokens.add(token)
        endpoints = [{"id": "1", "interface": interface, "region": region, "region_id": region,
                      "url": self.url + ("/network/" if (interface, region) == ("public", "RegionOne") else "/elsewhere")}
                     for region in self.regions for interface in ("public", "internal")]
        roles = ["reader"] if request.machine.name in self.read_only else ["member", "reader"]
        domain = {"id": "default", "name": "Default"}
        return 201, {"token": {"methods": ["application_credential"], "expires_at": "2099-01-01T00:00:00.000000Z",
                               "user": {"id": "b" * 32, "name": "haven", "domain": domain},
                               "project": {"id": PROJECT, "name": "lab", "domain": domain},
                               "roles": [{"id": role, "name": role} for role in roles],
                               "catalog": [{"id": "1", "type": "network", "name": "neutron", "endpoints": endpoints}]}}, \
            {"X-Subject-Token": token}

    def port_id(self, name):
        return name and "fc861431-0e6c-4842-a0ed-%012d" % self.lab.machines[name].number

    def port(self, machine):
        return {"id": self.port_id(machine.name), "name": machine.name, "mac_address": self.mac(machine), "project_id": PROJECT,
                "status": "ACTIVE", "fixed_ips": [{"subnet_id": "6", "ip_address": machine.address6["front"]},
                                                  {"subnet_id": "4", "ip_address": machine.address["front"]}]}

    def floating_ip(self, state):
        name = state.get(self.address)
        return {"id": FLOATING_ID, "floating_ip_address": self.address, "port_id": self.port_id(name), "project_id": PROJECT,
                "fixed_ip_address": name and self.lab.machines[name].address["front"], "tags": [],
                "status": "ACTIVE" if name and self.holder() == name else "DOWN"}

    def associate(self, request):
        if request.machine.name in self.read_only:
            raise Refusal(403, "PolicyNotAuthorized", "rule:update_floatingip is disallowed by policy")
        wanted = request.json()["floatingip"]
        name = next((m.name for m in self.lab.nodes if self.port_id(m.name) == wanted.get("port_id")), None)
        if name and wanted.get("fixed_ip_address") not in (None, self.lab.machines[name].address["front"]):
            raise Refusal(400, "BadRequest", "the port does not have that fixed IP")
        self.record(self.address, name)
        self.later(lambda: self.route(self.address, self.state()[self.address]))
        return 200, {"floatingip": self.floating_ip(self.state())}, {}

    def api(self, request):
        path = request.path.rstrip("/")
        if (request.method, path) == ("POST", "/identity/v3/auth/tokens"):
            return self.log_in(request)
        if path == "/network":
            link = {"rel": "self", "href": self.url + path + "/v2.0/"}
            return 200, {"versions": [{"id": "v2.0", "status": "CURRENT", "links": [link]}]}, {}
        if request.headers.get("X-Auth-Token") not in self.valid_tokens:
            raise Refusal(401, None, "The request you have made requires authentication.")
        if (request.method, path) == ("PUT", "/network/v2.0/floatingips/" + FLOATING_ID):
            return self.associate(request)
        name, _, number = path.removeprefix("/network/v2.0/").partition("/")
        entries = {"ports": [self.port(m) for m in self.lab.nodes], "floatingips": [self.floating_ip(self.shown())]}[name]
        if not number:
            filters = [(key, value) for key, value in request.query.items() if key != "fields"]
            return 200, {name: [e for e in entries if all(e.get(key) == value for key, value in filters)]}, {}
        for entry in entries:
            if entry["id"] == number:
                return 200, {name[:-1]: entry}, {}
        raise Refusal(404, "NotFound", "%s could not be found" % number)

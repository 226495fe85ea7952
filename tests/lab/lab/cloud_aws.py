"""Doubles of the EC2 API and the instance metadata service of AWS. They verify each signature. See cloud.py.

As at AWS, the API shows a new assignment at once, and the traffic and the metadata follow after `move_time`."""
import hashlib
import hmac
import json
import re
import urllib.parse
from xml.sax.saxutils import escape

from .cloud import Cloud, Refusal

REGION, VPC, ROLE, ALLOCATION = "eu-central-1", "vpc-0a1b2c3d", "haven-node", "eipalloc-0a1b2c3d"
TABLES = ("rtb-0000000a", "rtb-0000000b")  # the client's subnet uses the last one
METADATA_TOKEN = "AQAEAtokenOfTheMetadata=="
READS = ("DescribeNetworkInterfaces", "DescribeAddresses", "DescribeRouteTables")
WRITES = ("AssignPrivateIpAddresses", "AssociateAddress", "ReplaceRoute")


def xml(value):
    if isinstance(value, dict):
        return "".join("<%s>%s</%s>\n" % (name, xml(member), name) for name, member in value.items() if member is not None)
    if isinstance(value, list):
        return "".join("<item>%s</item>" % xml(item) for item in value)
    return escape(value)


def sign(key, text):
    return hmac.new(key, text.encode(), hashlib.sha256).digest()


def values(form, prefix):
    return [value for name, value in form.items() if re.fullmatch(re.escape(prefix) + r"\.\d+", name)]


class Aws(Cloud):
    action_limits = {**{"Action=%s&" % action: (100, 20.0) for action in READS}, **{"Action=%s&" % action: (50, 5.0) for action in WRITES}}
    address_limit = 10  # private IPv4 addresses for each interface, including the primary one

    def __init__(self, lab):
        self.key = {"AccessKeyId": "ASIALABROLE1", "SecretAccessKey": "secret/of+the/role1", "Token": "session/token+of/the/role1=="}
        self.has_role, self.source_check, self.other_elastic = True, set(), set()
        self.tables, self.deleted_tables = list(TABLES), set()  # `tables` have the route
        super().__init__(lab)

    def options(self):
        return {"provider-url": self.url, "provider-metadata-url": self.plain_url + "/metadata"}

    def interface_id(self, name):
        return name and "eni-%08x" % self.lab.machines[name].number

    def interface_named(self, number):
        for machine in self.lab.nodes:
            if self.interface_id(machine.name) == number:
                return machine.name
        raise Refusal(400, "InvalidNetworkInterfaceID.NotFound", "The networkInterface ID '%s' does not exist" % number)

    def is_private(self, address):
        return isinstance(address, str) and address.startswith(self.lab.prefixes[0] + ".")

    def metadata(self, request, path):
        if (request.method, path) == ("PUT", "api/token"):
            return (200, METADATA_TOKEN) if request.headers.get("X-aws-ec2-metadata-token-ttl-seconds") else (400, "")
        if request.headers.get("X-aws-ec2-metadata-token") != METADATA_TOKEN:
            return 401, ""
        machine = request.machine
        interface = "network/interfaces/macs/%s/" % self.mac(machine)
        own = [machine.address["front"]] + [a for a, name in self.routed.items() if name == machine.name and self.is_private(a)]
        known = {"placement/region": REGION, interface + "interface-id": self.interface_id(machine.name), interface + "vpc-id": VPC,
                 interface + "local-ipv4s": "\n".join(own), interface + "subnet-ipv4-cidr-block": self.lab.prefixes[0] + ".0/24"}
        if self.has_role:
            known["iam/security-credentials/"] = ROLE
            known["iam/security-credentials/" + ROLE] = json.dumps({"Code": "Success", **self.key})
        key = path.removeprefix("meta-data/")
        return (200, known[key]) if key in known else (404, "")

    def assigns(self, request):
        form = dict(urllib.parse.parse_qsl(request.body.decode()))
        return form.get("Action") in WRITES and form.get("DryRun") != "true"

    def error(self, status, code, message):
        status, code = (503, "RequestLimitExceeded") if status == 429 else (status, code or "Unavailable")
        return status, "<Response>%s</Response>" % xml({"Errors": {"Error": {"Code": code, "Message": message}}, "RequestID": "1"})

    def verify(self, request):
        """Signature Version 4."""
        found = re.fullmatch(r"AWS4-HMAC-SHA256 Credential=(\w+)/((\d+)/%s/ec2/aws4_request), ?SignedHeaders=(\S+), ?Signature=(\w+)"
                             % REGION, request.headers.get("Authorization", ""))
        if found and found[1] == self.key["AccessKeyId"] and request.headers.get("X-Amz-Security-Token") == self.key.get("Token"):
            headers = "".join("%s:%s\n" % (name, request.headers[name].strip()) for name in found[4].split(";"))
            canonical = "\n".join([request.method, request.path, "", headers, found[4], hashlib.sha256(request.body).hexdigest()])
            key = ("AWS4" + self.key["SecretAccessKey"]).encode()
            for part in found[2].split("/"):
                key = sign(key, part)
            text = "\n".join(["AWS4-HMAC-SHA256", request.headers["X-Amz-Date"], found[2], hashlib.sha256(canonical.encode()).hexdigest()])
            if sign(key, text).hex() == found[5]:
                return
        raise Refusal(401, "AuthFailure", "AWS was not able to validate the provided access credentials")

    def reassign(self, key, name, address):
        self.record(key, name)
        if address:
            self.later(lambda: self.route(address, self.state()[key]))

    def interface(self, name):
        own, shown = self.lab.machines[name].address["front"], self.shown()
        addresses = [own] + [a for a, holder in shown.items() if holder == name and self.is_private(a)]
        public = "203.0.113.99" if name in self.other_elastic else self.address if self.translates and shown.get(self.address) == name \
            else None
        return {"networkInterfaceId": self.interface_id(name), "vpcId": VPC, "privateIpAddress": own, "tagSet": [],
                "description": "<a> & b", "sourceDestCheck": str(name in self.source_check).lower(),
                "association": public and {"publicIp": public, "allocationId": ALLOCATION},
                "privateIpAddressesSet": [{"privateIpAddress": a, "primary": str(a == own).lower()} for a in addresses]}

    def DescribeNetworkInterfaces(self, form):
        names = [self.interface_named(number) for number in values(form, "NetworkInterfaceId")] or [m.name for m in self.lab.nodes]
        found = [self.interface(name) for name in names]
        for prefix in [key.removesuffix(".Name") for key in form if key.endswith(".Name")]:
            has = {"vpc-id": lambda i: [i["vpcId"]],
                   "addresses.private-ip-address": lambda i: [a["privateIpAddress"] for a in i["privateIpAddressesSet"]]}
            found = [i for i in found if set(has[form[prefix + ".Name"]](i)) & set(values(form, prefix + ".Value"))]
        return {"networkInterfaceSet": found}

    def AssignPrivateIpAddresses(self, form):
        name = self.interface_named(form["NetworkInterfaceId"])
        own = {a for a, holder in self.state().items() if holder == name and self.is_private(a)}
        if len(own | set(values(form, "PrivateIpAddress"))) >= self.address_limit:
            raise Refusal(400, "PrivateIpAddressLimitExceeded", "Number of private addresses will exceed limit.")
        for address in values(form, "PrivateIpAddress"):
            if self.state().get(address) not in (None, name) and form.get("AllowReassignment") != "true":
                raise Refusal(400, "InvalidParameterValue", "%s is assigned, but move is not allowed" % address)
            self.reassign(address, name, address)
        return {"networkInterfaceId": form["NetworkInterfaceId"], "return": "true"}

    def DescribeAddresses(self, form):
        if values(form, "PublicIp") != [self.address]:
            raise Refusal(400, "InvalidAddress.NotFound", "Address '%s' not found." % values(form, "PublicIp")[0])
        return {"addressesSet": [{"publicIp": self.address, "allocationId": ALLOCATION, "domain": "vpc",
                                  "networkInterfaceId": self.interface_id(self.shown().get(self.address))}]}

    def AssociateAddress(self, form):
        name = self.interface_named(form["NetworkInterfaceId"])
        assert form["AllocationId"] == ALLOCATION
        if self.state().get(self.address) not in (None, name) and form.get("AllowReassociation") != "true":
            raise Refusal(400, "Resource.AlreadyAssociated", "the resource is already associated")
        self.reassign(self.address, name, self.address)
        return {"associationId": "eipassoc-0a1b2c3d", "return": "true"}

    def DescribeRouteTables(self, form):
        def routes(table):
            name = self.shown().get((table, self.address))
            own = {"destinationCidrBlock": self.address + "/32", "networkInterfaceId": self.interface_id(name) or "eni-deleted",
                   "state": "active" if name else "blackhole"}
            return [{"destinationCidrBlock": "10.77.0.0/16", "gatewayId": "local", "state": "active"}] + [own] * (table in self.tables)
        self.require_tables(values(form, "RouteTableId"))
        filtered = values(form, "Filter.1.Value") if form.get("Filter.1.Name") == "route-table-id" else []
        found = values(form, "RouteTableId") + [t for t in filtered if t not in self.deleted_tables]
        return {"routeTableSet": [{"routeTableId": t, "vpcId": VPC, "routeSet": routes(t)} for t in found]}

    def require_tables(self, tables):
        for table in self.deleted_tables.intersection(tables):
            raise Refusal(400, "InvalidRouteTableID.NotFound", "The routeTable ID '%s' does not exist" % table)

    def ReplaceRoute(self, form):
        table = form["RouteTableId"]
        self.require_tables([table])
        if table not in self.tables or form["DestinationCidrBlock"] != self.address + "/32":
            raise Refusal(400, "InvalidParameterValue", "There is no route defined for the destination in the route table.")
        self.reassign((table, self.address), self.interface_named(form["NetworkInterfaceId"]), table == TABLES[-1] and self.address)
        return {"return": "true"}

    def api(self, request):
        self.verify(request)
        form = dict(urllib.parse.parse_qsl(request.body.decode()))
        action = form["Action"]
        assert form["Version"] == "2016-11-15" and (action in WRITES or action.startswith("Describe"))
        if action in WRITES and request.machine.name in self.read_only:
            raise Refusal(403, "UnauthorizedOperation", "You are not authorized to perform this operation.")
        if form.get("DryRun") == "true":
            assert action != "AssignPrivateIpAddresses", "this action has no dry run"
            raise Refusal(412, "DryRunOperation", "Request would have succeeded, but DryRun flag is set.")
        members = xml({"requestId": "1", **getattr(self, action)(form)})
        return 200, '<?xml version="1.0" encoding="UTF-8"?>\n<%sResponse xmlns="http://ec2.amazonaws.com/doc/2016-11-15/">%s</%sResponse>' \
            % (action, members, action), {}


class AwsPrivate(Aws):
    provider = "aws-private"
    address, prefix = "10.77.0.121", 24


class AwsElastic(Aws):
    provider = "aws-elastic"
    address, translates = "203.0.113.11", True


class AwsRoute(Aws):
    provider = "aws-route"
    address = "192.168.250.10"

    def options(self):
        return {**super().options(), "provider-route-tables": "{%s}" % ", ".join(TABLES)}

    def move(self, name, address=None):
        with self.lock:
            for table in TABLES:
                self.record((table, self.address), name)
            self.route(self.address, name)

"""A cluster whose virtual IP is moved by the double of a cloud provider."""
from lab import Prober, wait_for
from lab.cloud_aws import AwsElastic, AwsPrivate, AwsRoute
from lab.cloud_hetzner import HetznerAlias, HetznerFloating, Robot
from lab.cloud_openstack import OpenStack
from lab.haven import haven_program
from lab.tools import run
from lab.witness import Witness

BUILT_IN = {kind.provider: kind for kind in (HetznerFloating, HetznerAlias, AwsPrivate, AwsElastic, AwsRoute, OpenStack)}
PROVIDERS = {**BUILT_IN, "script": Robot}


class Site:
    """alpha and beta with a witness, and the group "web". `first` and `body` come before and after the address in the group,
    and `more` is added to the address's settings."""

    def __init__(self, lab, cluster, cloud, more="", failback="manual", first="", body="", groups=(), **named):
        self.lab, self.cloud = lab, PROVIDERS[cloud](lab) if isinstance(cloud, str) else cloud
        self.witness = Witness(lab)
        group = "group web {\n    nodes = {alpha, beta}\n    failback = %s\n    %s\n    address %s/%d { %s  %s }\n    %s\n}\n" % (
            failback, first, self.cloud.address, self.cloud.prefix, self.cloud.settings(), more, body)
        self.c = cluster(arbiter=self.witness.arbiter(), groups=[group, *groups], **named)
        story = self.c.story
        self.c.story = lambda lines=60: story(lines) + "\n--- the provider\n" + self.cloud.story()
        self.client = None

    def start(self, wait=True):
        run(haven_program(), "keygen", self.c.key_path)
        self.witness.serve("lab", self.c.key_path)
        self.witness.start()
        self.c.start(wait=wait)
        self.client = Prober(self.cloud.client, self.cloud.address, interval=0.02)
        if wait:
            self.c.wait_status(lambda s: s["quorum"]["survives"].startswith("can tolerate 1 more"), "all votes are there")
            if self.c.owner() != "alpha":  # it was late on a busy computer
                self.c.move_when_fit("web", "alpha")
            self.wait_served("alpha")
        return self

    def wait_served(self, name, names=None):
        """Until the group is started on the node, and the provider sends the client there."""
        self.c.wait_group("web", name, names=names, timeout=60)
        wait_for(lambda: self.cloud.holder() == name, 60, "the provider routes the address to " + name)
        self.client.wait_answer(name)
        assert not self.cloud.crashes

    def group(self, name):
        return next(g for g in self.c[name].status()["groups"] if g["name"] == "web")

    def address(self, name):
        return next(r for r in self.group(name)["resources"] if r["kind"] == "address")

    def wait_text(self, name, text):
        wait_for(lambda: text in self.address(name)["text"], 60, lambda: "'%s' in %s" % (text, self.address(name)))

    def wait_event(self, name, text):
        wait_for(lambda: any(text in e["text"] for e in self.c[name].events()), 60, "the event '%s' on %s" % (text, name))

    def helpers(self, name):
        return self.c.machine(name).pids("haven-cloud")

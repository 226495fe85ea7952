"""The configurations in the guides for clouds. Those with a provider are only validated, because they name real APIs."""
import glob
import os
import re
import threading

import pytest

from lab import Prober, wait_for
from lab.cloud import Cloud
from lab.haven import haven_program, process_text
from lab.health import wait_healthy
from lab.tools import ROOT, run


def examples(path):
    with open(path, encoding="utf-8") as f:
        return re.findall(r"```haven\n(.*?)```", f.read(), re.S)


def completed(text):
    """Puts an example that has only `address` sections into the configuration of docs/cloud.md."""
    return re.sub(r"(?m)^    address .*\n", text, examples(ROOT + "/docs/cloud.md")[0]) if text.startswith("address ") else text


@pytest.mark.parametrize("path", sorted(glob.glob(ROOT + "/docs/cloud*.md")), ids=os.path.basename)
def test_the_examples_are_valid(lab, path):
    machine = lab.add_machine("alone", 1, [])
    key, config = machine.directory + "/key", machine.directory + "/haven.conf"
    run(haven_program(), "keygen", key)
    assert examples(path)
    for text in examples(path):
        with open(config, "w", encoding="utf-8") as f:
            f.write(completed(text).replace("cluster shop {", "cluster shop { key = " + key))
        machine.run(haven_program(), "check", config)


class Balancer(Cloud):
    """Sends the traffic for its frontend address to the node whose health endpoint answers with 200. As in Azure, the probes go to
    the nodes' own addresses; with `to_frontend`, they go to the frontend address, as in Google Cloud."""
    provider, address = "balancer", "10.0.0.100"

    def watch(self, to_frontend):
        self.prober = self.lab.add_client("probes")
        self.healthy, self.to_frontend = {}, to_frontend
        thread = threading.Thread(target=self.work, daemon=True)
        thread.start()
        self.lab.stopping.append(lambda: (self.closed.set(), thread.join()))

    def probe(self, machine):
        own = machine.address["front"]
        self.lab.batch(self.prober.netns, ["route replace %s via %s" % (self.address, own)])
        url = "http://%s:6942/group/web/active" % (self.address if self.to_frontend else own)
        return self.prober.run("curl", "-s", "-m", "1", "-o", "/dev/null", "-w", "%{http_code}", url, check=False).stdout

    def work(self):
        while not self.closed.wait(0.3):
            self.healthy = {machine.name: self.probe(machine) for machine in self.lab.nodes}
            self.move(next((name for name, status in self.healthy.items() if status == "200"), None))


@pytest.mark.parametrize("provider", ["azure", "google"])
def test_a_load_balancer_follows_the_group(lab, cluster, provider):
    [text] = examples(ROOT + "/docs/cloud-load-balancers.md")
    text = text[text.index("web {"):].replace("service nginx { }", process_text().replace("warm = yes", ""))
    for example, own in {"web1": "alpha", "web2": "beta", "10.0.0.11,": "10.77.0.1,", "10.0.0.12,": "10.77.0.2,"}.items():
        text = text.replace(example, own)
    balancer = Balancer(lab)
    c = cluster(nodes=3, arbiter="none", service=None, groups=[text])
    for directory in (lab.directory, *(m.directory for m in c.machines())):
        os.chmod(directory, 0o755)
    for machine in c.machines() if provider == "google" else []:
        lab.batch(machine.netns, ["route add local %s dev front table local proto 66" % balancer.address])  # as the guest agent does
    c.start()
    c.move_when_fit("web", "alpha")
    balancer.watch(provider == "google")
    client = Prober(balancer.client, balancer.address, interval=0.02)

    def wait_served(name, other, status):
        wait_for(lambda: (balancer.healthy.get(name), balancer.healthy.get(other)) == ("200", status) and balancer.holder() == name
                 and client.node(), 30, lambda: "%s serves; the probes say %s" % (name, balancer.healthy))

    wait_served("alpha", "beta", "503")
    wait_healthy(c)
    c.haven("move", "web", "beta")
    wait_served("beta", "alpha", "503")
    c.power_cut("beta")
    wait_served("alpha", "beta", "000")

"""`haven explain` names an obstacle that still exists."""
import pytest

from lab import sleep
from lab.haven import group_text

pytestmark = pytest.mark.simulated


def test_explain_names_the_interface_that_is_still_down(cluster):
    more = "address 10.88.1.9/24 { device = lan1 }  address 10.88.2.9/24 { device = lan2 }"
    c = cluster(groups=[group_text("web", ["alpha", "beta"], "10.77.0.111", more)])
    for machine in c.machines():
        machine.run("sh", "-ec", "for i in 1 2; do ip link add lan$i up type veth peer name port$i; ip link set port$i up; "
                    "ip address add 10.88.$i.1/24 dev lan$i; done")
    c.start()
    for device, state in (("lan1", "down"), ("lan2", "down"), ("lan2", "up")):
        c.machine("beta").run("ip", "link", "set", device, state)
        sleep(30)
    text = c["beta"].haven("explain", "web").stdout
    assert "lan1" in text and "lan2" not in text, text

"""Executes the quick start on complete virtual machines, and then reboots the active node."""
import concurrent.futures
import itertools
import json
import platform

import pytest
from guide import PATIENCE, Guide, page
from lab import Asker, wait_for
from virtual import VirtualMachine


@pytest.mark.timing
@pytest.mark.skipif(platform.machine() != "x86_64", reason="the virtual machines need an x86-64 host")
def test_quick_start(debian):
    def add(name):
        return debian.add(name, page.NAMES.index(name) + 1, available=["nginx"], kind=VirtualMachine)

    with concurrent.futures.ThreadPoolExecutor() as pool:  # A machine dies with the thread that started it.
        web1, web2 = pool.map(add, page.NAMES)
        guide = Guide({"web1": web1, "web2": web2}, debian.lab.add_client(networks=debian.lab.networks))
        asker = Asker(guide.client, page.ADDRESS, "2001:db8::1", "eth0", interval=0.1)
        try:
            guide.follow(page.steps())
            web2.reboot()
            wait_for(lambda: guide.status("web1")["health"] == "ok", PATIENCE, "the cluster is healthy", 2)
            assert guide.type("client", "curl http://%s/" % page.ADDRESS).stdout == "web1\n"
            events = map(json.loads, web1.sh("haven events --json -n 1000").stdout.splitlines())
            assert "node-left" in {event.get("code") for event in events}, "the rebooting node has handed over"
            # The power cut, the failback, the failed check and the reboot each move the address. `haven clear` can add a round trip.
            owners = [node for node, _ in itertools.groupby(claim.node for claim in asker.claims() if claim.kind == "arp")]
            assert owners in (page.NAMES * rounds + ["web1"] for rounds in (2, 3))
            for machine in (web1, web2):
                assert machine.sh("aa-enabled; systemctl is-system-running").stdout == "Yes\nrunning\n"
                assert 'apparmor="DENIED"' not in machine.sh("journalctl -q _TRANSPORT=kernel _TRANSPORT=audit").stdout
        except (AssertionError, RuntimeError, TimeoutError):
            print(guide.story())
            raise

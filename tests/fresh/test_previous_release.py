"""A shop with a database and two mirrors, which the previous release has set up, is upgraded with apt while visitors use it."""
import pairing
import repository
import year
from guide import PATIENCE, page
from lab import Lab, now, wait_for
from shop import PAGE, Pair, ShopGuide
from unmodified import Debian

PREVIOUS = "55e97e63"
SERVERS = "pidof -s mariadbd; cat /run/nginx.pid; pgrep -f '^php-fpm: master'"


class PreviousGuide(ShopGuide):
    """The guide as the previous release has published it."""

    def __init__(self, shop):
        super().__init__(shop)
        with open(shop.lab.directory + "/guide.md", "w", encoding="utf-8") as f:
            f.write(repository.git("show", PREVIOUS + ":" + PAGE))
        self.steps = page.steps(f.name)


def wait_until_it_would_fail_over(shop):
    for node in shop.nodes():
        wait_for(lambda n=node: all(group["survives"] is True for group in pairing.status(n)["groups"]), PATIENCE,
                 lambda n=node: n.sh("haven status", check=False).stdout, 1)


def upgrade(machine):
    before = machine.sh("dpkg-query -W 'haven*'").stdout
    machine.sh("apt-get update -q; NEEDRESTART_MODE=a apt-get upgrade -y -q --with-new-pkgs; sync -f /", timeout=900)
    assert machine.sh("dpkg-query -W 'haven*'").stdout != before


def test_upgrade_under_load_fails_no_request(request):
    with Lab(networks=("eth0",), prefixes=("192.168.0",), keep=request.config.getoption("--keep"), memory=True) as lab:
        shop = Pair(Debian(lab, commit=PREVIOUS), guide=PreviousGuide)
        shop.debian.publish_working_tree()
        with shop.guide.guarded():
            shop.set_up()
            standby, active = shop.nodes()
            servers, start, mails = active.sh(SERVERS).stdout, now(), len(shop.post.mails())
            for machine in (standby, shop.server["witness"], active):
                upgrade(machine)
                shop.wait_served()
                wait_until_it_would_fail_over(shop)
            outcome = year.outcome(shop, start, mails)
            print(len(shop.visitors.since(start)), "visits:", outcome, active.sh("haven health", check=False).stdout)
            assert (outcome.errors, outcome.damage, outcome.mails) == ({}, {}, [])
            assert active.sh(SERVERS).stdout == servers, "no server was restarted"
            for node in (standby, active):
                assert node.sh("readlink /proc/$(pidof -s haven-core)/exe").stdout.strip().endswith("/haven-core"), "the new program runs"

            shop.cut_power(active)
            shop.wait_served()
            assert shop.damage() == {}

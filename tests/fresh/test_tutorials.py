"""Executes the quick start, the manual set-up and the web shop guide on machines with an unmodified Debian."""
import visitors
import year
from guide import PATIENCE, Guide, page
from installations import AVAILABLE
from lab import now
from shop import Pair


def test_quick_start(debian):
    server = {name: debian.add(name, number, available=AVAILABLE) for name, number in (("web1", 111), ("web2", 2), ("witness", 9))}
    server["witness"].sh("apt-get install -y haven-witness")
    server["web1"].sh("apt-get install -y nginx; echo coffee >/var/www/html/index.html")
    guide = Guide(server, debian.lab.add_client(networks=debian.lab.networks))
    guide.follow(page.steps("docs/quickstart.md"))
    assert guide.client.run("curl", "-s", "--noproxy", "*", page.ADDRESS).stdout == "coffee\n"
    server["web1"].reboot()  # The package leaves havend enabled, but it needs a configuration.
    assert server["web1"].sh("systemctl is-active havend nginx", check=False).stdout.split() == ["inactive", "active"]


def test_manual_set_up(debian):
    server = {name: debian.add(name, number, available=["nginx"]) for number, name in enumerate(page.NAMES, 1)}
    guide = Guide(server, debian.lab.add_client(networks=debian.lab.networks))
    with guide.guarded():
        guide.follow(page.steps() + page.steps(page.CHECKS_PAGE))
    for machine in server.values():
        assert machine.sh("systemctl is-enabled havend nginx", check=False).stdout.split() == ["enabled", "disabled"]


def test_one_server_becomes_a_pair_and_one_server_again(debian):
    shop, start = Pair(debian), now()
    web1, web2 = shop.lab.nodes
    with shop.guide.guarded():
        assert shop.get("?cart=coffee") == "coffee on web1"
        shop.set_up()
        outcome = year.outcome(shop, start, 0)
        print("the set-up and the drill:", outcome)
        assert outcome.damage == {}
        assert [m.sh("systemctl is-active certbot.timer", check=False).stdout for m in (web1, web2)] == ["active\n", "inactive\n"]
        assert shop.get("?cart=tea") == "coffee,tea on web1"
        web1.sh("haven mirror wait")

        mails = len(shop.post.mails())
        shop.cut_power(web1)
        shop.wait_served()
        assert shop.get("?cart=water") == "coffee,tea,water on web2"
        shop.post.wait(mails + 1, "the mail about the failure", PATIENCE)
        shop.switch_on(web1)
        shop.wait_healthy()
        web2.sh("haven move shop web1")

        shop.guide.follow(shop.way_back)
        shop.wait_served()
        assert shop.get("?cart=wine") == "coffee,tea,water,wine on web1"
        assert shop.damage() == {}
        assert web1.holds(visitors.ADDRESS) and web1.state() == "running"

"""A year of the shop of docs/web-shop.md, with every setting of haven and of the clients at its default.

The events follow each other on one cluster. `-k` selects some. bench/year compares the lost seconds with those of one server."""
import pytest
import year
from lab import Lab
from shop import Pair
from unmodified import Debian

# On a busy machine, slow pages and long upgrades cause alerts. The latter is in docs/known-faults.md.
pytestmark = pytest.mark.timing


@pytest.fixture(scope="module")
def shop(request):
    with Lab(networks=("eth0",), prefixes=("192.168.0",), keep=request.config.getoption("--keep"), memory=True) as lab:
        pair = Pair(Debian(lab))
        with pair.guide.guarded():
            pair.set_up()
        yield pair


@pytest.mark.parametrize("name", year.EVENTS)
def test_event(shop, name):
    event = year.EVENTS[name]
    with shop.guide.guarded():
        outcome = year.happen(shop, name)
        print(outcome)
        assert outcome.damage == {}
        assert not (event.harmless and outcome.errors), "one server fails no request"
        assert not (event.routine and outcome.mails), "routine work notifies nobody"

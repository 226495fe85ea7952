"""When several obstacles count against a node, `haven explain` names the worst one that is still present."""
from pathlib import Path

import pytest

from lab import wait_for
from lab.haven import group_text

pytestmark = pytest.mark.memory


def flag_check(lab, name, more=""):
    """Returns a check that is down while the file `name` exists."""
    return ('check command { name = %s  command = "/usr/bin/test ! -e %s/%s"  user = root  timeout = 1s  interval = 1s  fall = 1  %s }'
            % (name, lab.directory, name, more))


def wait_explanation(c, text):
    def line():
        return next(line for line in c["beta"].haven("explain", "web").stdout.splitlines() if "beta:" in line)

    wait_for(lambda: text in line(), 20, lambda: "beta is explained with '%s'; now: %s" % (text, line()))


def test_explanation_follows_the_worst_present_obstacle(lab, cluster):
    web = group_text("web", ["alpha", "beta"], lab.floating(), flag_check(lab, "proxy", "everywhere = yes"))
    c = cluster(service=None, groups=[web], links={"beta": flag_check(lab, "uplink") + "  " + flag_check(lab, "storage")})
    c.start()
    flag = {name: Path(lab.directory, name) for name in ("uplink", "storage", "proxy")}

    flag["uplink"].touch()
    wait_explanation(c, "degraded: check uplink")
    flag["proxy"].touch()
    wait_explanation(c, "degraded: check proxy is down")
    flag["proxy"].unlink()
    wait_explanation(c, "degraded: check uplink")
    flag["storage"].touch()
    wait_for(lambda: "storage  down" in c["beta"].haven("checks", check=False).stdout, 20, "the second node check is down")
    flag["uplink"].unlink()
    wait_explanation(c, "degraded: check storage")

    # A group that is inserted before the other one changes the indices of the groups.
    c.configure("beta", c.text.replace("group web", group_text("api", ["alpha", "beta"], lab.floating(112)) + "\ngroup web"))
    c["beta"].haven("reload")
    wait_explanation(c, "degraded: check storage")
    flag["storage"].unlink()
    wait_explanation(c, "beta: eligible")

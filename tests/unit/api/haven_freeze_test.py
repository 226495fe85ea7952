"""The warnings of `haven check` about the settings freeze-timeout and failover-delay."""
import pytest

from haven_test import good, haven  # noqa: F401

APP = "process app { command = /usr/bin/true }  "
NO_EFFECT = "group web: freeze-timeout has no effect, because the group cannot be frozen: "


@pytest.mark.parametrize("words, more, warning", [
    (APP + "freeze-timeout = 1m  failover-delay = 1m", "", None),
    (APP + "freeze-timeout = 0s  failover-delay = 1m", "", None),
    ("failover-delay = 1m", "", None),
    (APP + "failover-delay = 46s", "", "group web: failover-delay (46s) is longer than freeze-timeout (45s)"),
    ("freeze-timeout = 1m", "", NO_EFFECT + "it has no service, process or database"),
    (APP + "freeze-timeout = 1m  script s { command = /usr/bin/true }", "",
     NO_EFFECT + "its resource s is of type script"),
    (APP + "freeze-timeout = 1m  with = other", "group other { nodes = {alpha, beta}  %s}" % APP,
     NO_EFFECT + "it runs with group other"),
])
def test_check_warns_of_freeze_settings_that_cannot_work(good, words, more, warning):  # noqa: F811
    good.write_text(good.read_text().replace("failback = auto", words) + more)
    checked = haven("check", str(good))
    assert checked.returncode == 0, checked.stderr
    warnings = [line for line in checked.stdout.splitlines() if "freeze-timeout" in line]
    assert len(warnings) == bool(warning) and all("haven.conf:6: " in line and warning in line for line in warnings), checked.stdout

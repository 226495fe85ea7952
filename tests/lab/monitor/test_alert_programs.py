"""A program without `on` can follow the location of a group, as in release 0.4.0."""
import os

import pytest

from lab import sleep
from lab.alerts import AFTERMATH, Receiver
from lab.files import program
from lab.haven import group_text
from lab.watched import leader, lines

pytestmark = pytest.mark.simulated


def test_program_is_called_for_every_start_and_move(lab, cluster):
    script, pager = Receiver(lab, "script", None), Receiver(lab, "pager", "on = incidents")
    move = ["moved group-moved web", "up group-started web"]
    c = cluster(extra=script.section + pager.section)
    c.start()
    sleep(5)
    assert script.summaries() == move
    c.haven("silence", "1h", "web")
    c.haven("move", "web", "beta")
    sleep(5)
    assert script.summaries() == 2 * move and pager.summaries() == []
    c.power_cut("beta")
    sleep(AFTERMATH)
    assert script.summaries()[-3:] == move + ["down node-down beta"] and script.summaries().count(move[1]) == 3
    assert pager.summaries() == ["down node-down beta", move[0]]


def test_end_of_an_outage_names_the_node_of_the_group(lab, cluster):
    record = os.path.join(lab.directory, "record")
    update = program(lab, "update", '#!/bin/sh\ncase $HAVEN_ALERT.$HAVEN_EVENT in up.group-*) echo $HAVEN_NODE >>%s;; esac\n' % record)
    server = program(lab, "server", "#!/bin/sh\ntest ! -e /run/broken && exec sleep 1d\n")
    c = cluster(extra="alert exec { command = %s }\n" % update,
                groups=[group_text("web", ["alpha", "beta"], "10.77.0.111", first="process app { command = %s }" % server)])
    c.start()
    sleep(5)
    c.machine("alpha").run("touch", "/run/broken")
    c.machine("alpha").kill(c.machine("alpha").pids("sleep", "1d"))
    c.wait_group("web", "beta")
    sleep(2 * AFTERMATH)
    assert leader(c) == "alpha" and lines(record)[-2:] == ["beta", "beta"]

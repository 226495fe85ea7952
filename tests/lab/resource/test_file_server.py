"""The file server guide on a shared disk. tests/guest/test_file_server.py adds the kernel's clients and DRBD."""
import pytest

import file_server
from file_server import FILES, wait_readable
from lab import wait_for
from lab.haven import CALM
from lab.health import wait_healthy

pytestmark = [pytest.mark.memory, pytest.mark.skipif(bool(file_server.MISSING), reason="not installed: %s" % file_server.MISSING)]


def test_daemons_and_passwords_move_with_the_data(lab):
    c, client = file_server.on_shared_disk(lab, timing=CALM), lab.add_client()
    wait_readable(client, "secret")
    wait_healthy(c)
    assert not c.machine("beta").pids("smbd")
    c["alpha"].sh("printf 'changed\\nchanged\\n' | smbpasswd -s anna")
    c.haven("move", "files", "beta")
    wait_readable(client, "changed")
    assert not c.machine("alpha").pids("smbd")
    c["beta"].sh("systemctl kill -s KILL smbd")
    wait_readable(client, "changed")
    c.power_cut("beta")
    wait_readable(client, "changed")


def test_changing_an_export_restarts_nothing(lab):
    c = file_server.on_shared_disk(lab, timing=CALM)
    servers = c.machine("alpha").pids("ganesha.nfsd")
    c.configure("alpha", c.text.replace("export = %s/home" % FILES, "export = {%s/home, %s/new}  read-only = yes" % (FILES, FILES)))
    assert "restart" not in c.haven("apply", node="alpha").stdout
    wait_for(lambda: "reloaded the exports" in c["alpha"].log(), 30, "the exports are reloaded")
    wait_healthy(c)  # The health check looks up each export.
    assert c.machine("alpha").pids("ganesha.nfsd") == servers
    c["alpha"].sh("test -d %s/new" % FILES)

"""Executes docs/manual-setup.md and docs/health-checks.md. See manual_page.py for the notation.

The pages show `service nginx`, so the servers have a real systemd, with Debian's unit of nginx and haven's own unit as `make install`
leaves it (lab/server.py)."""
import json
import os
import shutil

import pytest

from lab import Guard, Lab, Watcher, wait_for
from lab.tools import build, run
from manual_page import ADDRESS, CHECKS_PAGE, PAGE, PATIENCE, Play, edited, steps


@pytest.fixture
def play(request):
    options = json.loads(run("meson", "introspect", build(), "--buildoptions"))
    prefix = next(o["value"] for o in options if o["name"] == "prefix")
    if prefix != "/usr/local":
        pytest.skip("the page installs below /usr/local, this build below %s" % prefix)
    for program in ("systemctl", "nginx", "curl"):
        if not shutil.which(program):
            pytest.skip("there is no %s here" % program)
    # On a busy disk, saving a vote can outlast the failure timeout, which changes the order of the events that the page shows.
    with Lab(networks=("eth0",), prefixes=("192.168.0",), keep=request.config.getoption("--keep"), memory=True) as lab:
        made = Play(lab)
        for server in made.server.values():
            server.wait_up()
        yield made


def test_two_real_servers_in_ten_minutes(play):
    watcher = Watcher(play.lab, net="eth0")
    guard = Guard(watcher)
    guard.add(ADDRESS)
    kinds = {"sh": play.sh, "text": play.text, "haven": play.haven, "hand": play.hand}
    try:
        for step in steps() + steps(CHECKS_PAGE):
            kinds[step.kind](step)
        check_the_end(play)
    except (AssertionError, TimeoutError):
        print(play.story())
        raise
    guard.check()


@pytest.mark.parametrize("pages", [["README.md"], [PAGE, CHECKS_PAGE, "docs/load-balancing.md"]])
def test_all_that_it_writes_into_the_file_is_good(tmp_path, pages):
    """Also what is not played, since no namespace has the kernel's part of it."""
    text, path = "", tmp_path / "haven.conf"
    blocks = [(page, step) for page in pages for step in steps(page) if step.kind == "haven"]
    assert blocks
    for page, step in blocks:
        text = edited(text, step)
        path.write_text(text, encoding="utf-8")
        said = run(os.path.join(build(), "bin/haven"), "check", str(path))
        assert "is valid" in said, "%s:%d: %s" % (page, step.line, said)
    assert len(pages) == 1 or ("director" in text and "watch" in text and "alert" in text)


def check_the_end(play):
    """What the page does not show and its reader expects."""
    for server in play.server.values():
        enabled = server.sh("systemctl is-enabled havend nginx", check=False).stdout.split()
        assert enabled == ["enabled", "disabled"]
        assert server.sh("man -w haven havend haven.conf").stdout.count("/usr/local/share/man/") == 3
        rules = server.sh("nft list table inet haven", check=False).stdout
        assert "694" in rules or server.machine.boots > 1, "the rules of the first boot are loaded"
    other = [e for e in play.server["web2"].sh("haven events --json -n 1000").stdout.splitlines()
             if json.loads(e)["kind"] == "group-failed"]
    assert other and "on web1" in other[0], "the one that takes over says why, too: " + "\n".join(other)


def test_havend_ends_in_order_as_a_unit(play):
    """systemctl stop hands over first, and leaves nothing of it behind."""
    for step in steps():
        if step.kind == "hand":
            break
        {"sh": play.sh, "text": play.text, "haven": play.haven}[step.kind](step)
    play.server["web1"].sh("systemctl stop havend")
    assert play.server["web1"].sh("systemctl show -p Result,ActiveState havend").stdout.split() == \
        ["Result=success", "ActiveState=inactive"]
    web = play.status("web2")["groups"][0]
    assert web["node"] == "web2"
    wait_for(lambda: play.status("web2")["groups"][0]["state"] == "started", PATIENCE, "web2 serves")
    assert not play.server["web1"].machine.holds(ADDRESS)
    assert play.server["web1"].machine.pids("nginx") == []
    assert [p for p in play.server["web1"].machine.processes().values() if p[1].startswith("haven")] == []

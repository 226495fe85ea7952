"""Replication travels in IPsec. A capture at the switch looks for what clients have written."""
import json
import os

import pytest

import databases
from databases_haven import ALL_ENGINES, missing
from guest import drbd_pair
from guest.database_pair import DatabasePair
from guest.drbd_storm import STATE, why_not
from guest.rows import Rows, database
from guest.volume_pair import DATA, VolumePair, group_text
from lab import Lab, now, wait_for
from lab.capture import Capture
from lab.haven import havend_program

pytestmark = pytest.mark.skipif(why_not() is not None, reason=str(why_not()))
needs_earlier = pytest.mark.skipif("HAVEN_EARLIER_BUILD" not in os.environ,
                                   reason="HAVEN_EARLIER_BUILD does not name the build of the previous release")
EARLIER = os.path.join(os.environ.get("HAVEN_EARLIER_BUILD", ""), "bin/havend")
REDIS = DATA + "/redis"
MARKER = "confidential"
WRITE_MARKER = "mkdir -p %%s; yes %s | head -c 2M | dd of=%%s/secret conv=fsync status=none" % MARKER


def write_marker(guest, directory=REDIS):
    guest.run(WRITE_MARKER % (directory, directory))


def volume_group(lab):
    return group_text("files", "volume files { paths = {%s}  size = 48M }" % REDIS, 'process db { command = "%s" }' % database(REDIS),
                      "address %s/24 { device = front }" % lab.floating())


def block(lab, match="meta l4proto esp"):
    """Lab.heal() ends it."""
    lab.nft("add rule bridge lab lossy %s drop\n" % match)


def problems(c, word="encrypt"):
    report = json.loads(c.haven("health", "--json", check=False, timeout=60).stdout)
    return {(problem["code"], problem["node"]) for problem in report["problems"] if word in problem["code"]}


def wait_problems(c, *expected):
    c.wait(lambda: problems(c) == set(expected), "the problems of encryption are %s" % (expected,))


def wait_record(c, word):
    for name, peer in ("alpha", "beta"), ("beta", "alpha"):
        c.wait_command(name, "echo %s %s | cmp - %s/haven/encryption" % (peer, word, STATE))


def associations(c, name):
    return set(c.machine(name).run("ip -o xfrm state | grep -oP 'spi \\K\\w+' || :").stdout.split())


def wait_new_associations(c, former):
    """Both nodes have the same two, and have removed the others."""
    c.wait(lambda: len(found := associations(c, "alpha")) == 2 and not found & former and found == associations(c, "beta"),
           "a new session is in use")


def drbd_connections(c):
    return c.machine("alpha").run("dmesg | grep -c 'Handshake successful'").stdout


def set_encryption(c, value):
    c.cluster_settings["encryption"] = value
    c.change(volume_group(c.lab))


def upgrade(c, name):
    c[name].program = havend_program()
    c.machine(name).run("mount --bind %s %s" % (os.path.dirname(havend_program()), os.path.dirname(EARLIER)))
    c[name].haven("restart", timeout=120)


@pytest.fixture(scope="module")
def volume(request):
    """The group must start although a firewall blocks IPsec at first."""
    with Lab(keep=request.config.getoption("--keep"), memory=True) as lab:
        pair = VolumePair(lab, [volume_group(lab)], memory=256,
                          prepare=lambda guest: write_marker(guest) if (guest.name, guest.boots) == ("alpha", 1) else None)
        pair.capture = Capture(lab, MARKER)
        block(lab)
        pair.start(timeout=180)
        wait_problems(pair, ("encryption-blocked", "alpha"), ("encryption-blocked", "beta"))
        lab.heal()
        pair.wait_synchronous()
        pair.rows = Rows(lab.add_client(), lab.floating(), pause=0.1)
        yield pair


@pytest.fixture
def c(volume):
    volume.active, volume.standby = volume.wait_synchronous()
    volume.wait_command(volume.active, "mountpoint " + REDIS)
    yield volume
    volume.wait_synchronous()
    write_marker(volume.machine(volume.active))
    volume.rows.wait_more(volume.story, timeout=120)
    volume.rows.check()
    wait_problems(volume)
    assert volume.capture.take() == set()


def test_the_first_copy_and_a_resynchronization_are_encrypted(c):
    assert c.capture.esp_bytes > 2 << 20
    c.power_cut(c.standby)
    write_marker(c.machine(c.active))
    before = c.capture.esp_bytes
    c.power_on(c.standby)
    c.wait(lambda: c.capture.esp_bytes > before + (2 << 20), "the changed blocks are sent")


@pytest.mark.parametrize("command", ["rotate-key", "restart"])
def test_new_keys_do_not_interrupt_replication(c, command):
    former, connections = associations(c, "alpha"), drbd_connections(c)
    c[c.standby].haven(command, timeout=300)
    wait_new_associations(c, former)
    assert drbd_connections(c) == connections


@pytest.mark.parametrize("table", ["state", "policy"])
def test_what_another_program_removes_is_restored(c, table):
    count = "ip -o xfrm %s | wc -l" % table
    before = c.machine(c.standby).run(count).stdout.strip()
    c.machine(c.standby).run("ip xfrm %s flush" % table)
    c.wait_command(c.standby, "test $(%s) = %s" % (count, before))


def test_a_firewall_causes_a_problem_but_no_clear_text(c):
    block(c.lab)
    wait_problems(c, ("encryption-blocked", "alpha"), ("encryption-blocked", "beta"))
    write_marker(c.machine(c.active))
    c.rows.wait_more(c.story)
    c.lab.heal()


def test_unencrypted_packets_from_the_peer_are_dropped(c):
    """A stopped havend leaves nothing in the kernel, so its node sends in clear text."""
    c[c.standby].stop()
    assert c.machine(c.standby).run("ip xfrm state; ip xfrm policy").stdout == ""
    port = c.machine(c.active).run("grep -om1 -P 'address .*:\\K\\d+' /etc/drbd.d/files.res").stdout.strip()
    c.wait_command(c.active, "ss -Hltn sport = %s | grep ." % port)
    connect = "timeout 3 bash -c ': </dev/tcp/%s/%s'" % (c.machine(c.active).address["front"], port)
    assert c.machine(c.standby).run(connect, check=False).returncode == 124
    c[c.standby].start()


def test_the_setting_turns_encryption_off_and_on_without_an_interruption(c):
    connections = drbd_connections(c)
    set_encryption(c, "no")
    wait_record(c, "clear")
    write_marker(c.machine(c.active))
    c.wait(c.capture.take, "the capture finds the marker")
    assert associations(c, "alpha") == set() == problems(c)
    set_encryption(c, "yes")
    wait_record(c, "encrypted")
    c.capture.take()
    assert drbd_connections(c) == connections


def test_drbd_over_ipv6(lab):
    pair = drbd_pair.Pair(lab)
    capture = Capture(lab, MARKER)
    pair.wait_on("alpha")
    pair.wait_in_step("alpha")
    write_marker(pair.guests["alpha"], "/guest-data")
    wait_for(lambda: capture.esp_bytes > 2 << 20, 30, "the blocks are sent")
    assert capture.take() == set()
    assert capture.tcp_bytes < 1 << 20


@pytest.mark.parametrize("engine", ALL_ENGINES)
def test_databases(lab, engine):
    """The replica's kernel chooses the address of the second link as the source of its connections."""
    if missing(engine):
        pytest.skip(missing(engine))
    pair = DatabasePair(lab, engine)
    source, install = pair.machine("beta").address["back"], pair.prepare
    capture = Capture(lab, "customers", "haven_rows")

    def prepare(guest):
        install(guest)
        if guest.name == "beta":
            guest.run("ip route add %s dev front src %s" % (pair.machine("alpha").address["front"], source))

    pair.prepare = prepare
    pair.start(timeout=600)
    pair.wait_synchronous()
    writer = pair.start_writer()
    writer.stop()  # It opens a connection for each late reply, which overloads a guest that runs PostgreSQL.
    pair.haven("database", "rebuild", "files", "beta", timeout=600)
    pair.wait_synchronous()
    databases.check([writer])
    assert capture.take() == set()
    assert capture.esp_bytes > 10 << 20 and capture.tcp_bytes < 1 << 20
    assert problems(pair) == set()


def test_a_firewall_that_blocks_the_database_on_the_standby_is_still_noticed(lab):
    if missing("postgresql"):
        pytest.skip(missing("postgresql"))
    pair = DatabasePair(lab, "postgresql")
    pair.start(timeout=600)
    standby = pair.wait_synchronous()[1]
    pair.machine(standby).run("iptables-legacy -A INPUT ! -i lo -p tcp --dport 5432 -j DROP")
    pair.wait(lambda: problems(pair, "port-filtered") == {("port-filtered", standby)}, "the firewall is reported")


def change_over(c, write):
    """Upgrades both nodes behind a firewall that drops large IPsec packets, and then opens it."""
    active, standby = c.wait_synchronous()
    epochs = c.epochs()
    block(c.lab, "meta l4proto esp meta length > 1000")
    upgrade(c, standby)
    wait_problems(c, ("replication-not-encrypted", standby))
    upgrade(c, active)
    wait_problems(c, ("encryption-blocked", "alpha"), ("encryption-blocked", "beta"))
    c.capture.take()
    write()
    c.wait(c.capture.take, "replication continues in clear text")
    begun = now()
    c.lab.heal()
    wait_record(c, "encrypted")
    wait_problems(c)
    c.capture.take()
    write()
    assert c.capture.take() == set()
    assert c.epochs() == epochs
    return begun


def start_earlier(c, marker):
    for node in c.nodes.values():
        node.program = EARLIER
    c.capture = Capture(c.lab, marker)
    c.start(timeout=600)
    c.wait_synchronous()


@needs_earlier
def test_a_volume_of_the_previous_release_changes_over(lab):
    pair = VolumePair(lab, [volume_group(lab)], lambda guest: guest.run("mkdir -p " + REDIS), memory=256)
    start_earlier(pair, MARKER)
    rows = Rows(lab.add_client(), lab.floating())
    rows.wait_more(pair.story)
    begun = change_over(pair, lambda: write_marker(pair.machine(pair.wait_synchronous()[0])))
    print("longest time without a row: %.2f s" % rows.longest(begun, now()))
    rows.check()


@needs_earlier
def test_mariadb_of_the_previous_release_changes_over(lab):
    if missing("mariadb"):
        pytest.skip(missing("mariadb"))
    pair = DatabasePair(lab, "mariadb")
    start_earlier(pair, "haven_rows")
    writer = pair.start_writer()
    servers = [guest.run("pidof mariadbd").stdout for guest in pair.machines()]
    begun = change_over(pair, lambda: writer.wait_commit(timeout=120))
    print("longest time without a commit: %.2f s" % writer.longest(begun))
    databases.check([writer])
    assert [guest.run("pidof mariadbd").stdout for guest in pair.machines()] == servers

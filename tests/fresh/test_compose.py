"""A compose project on a pair of unmodified Debian machines with real Docker. The machines without a kernel have no DRBD, so a mirror has
the uploads there, and each node has its own database."""
import compose_project as project
import pytest
from compose_pair import CLUSTER, CONFIG, GROUP, PATIENCE, SERVICES, Pair
from guide import Guide, page
from lab import now, wait_for
from virtual import UserModeMachine

MIRRORED = GROUP % "mirror /srv/shop/uploads { }"
DATABASES = ["state-not-replicated /var/lib/docker/volumes/*"]


def hand_over(pair):
    """The containers keep running, and web2 needs nothing but `haven copy`."""
    before = pair.containers(pair.web1)
    assert sorted(before) == SERVICES
    pair.web2.sh("mkdir -p /srv/shop/uploads")
    pair.apply(MIRRORED)
    pair.wait_served(pair.web1)
    assert pair.containers(pair.web1) == before
    assert "/srv/shop/compose.yaml" in pair.wait_problem("compose-differs")["cause"]
    pair.web1.sh("haven copy --yes")
    assert "/var/lib/docker/volumes/shop_" in pair.wait_problem("state-not-replicated")["cause"]
    assert pair.web1.sh("haven move shop web2", check=False).returncode == 1, "web2 would start an empty database"
    pair.apply(MIRRORED, DATABASES)
    pair.wait_healthy()
    assert pair.containers(pair.web1) == before
    assert pair.get("upload?first") == "ok\n"
    pair.web1.sh("haven mirror wait; sync -f /")
    pair.web2.sh("sync -f /")


def fail_over(pair, fault):
    """Returns the former active node."""
    old, new = pair.active(), pair.standby()
    fault(old)
    pair.wait_served(new)
    assert "first" in pair.get("uploads")
    return old


def container_processes(machine):
    """A container's cgroup is named after its ID, and can vanish during the search."""
    return machine.sh("find /sys/fs/cgroup -regextype egrep -regex '.*[0-9a-f]{64}.*/cgroup.procs' -exec cat {} +", check=False).stdout


def assert_stopped(pair, machine):
    """The kernel must show it at once. Docker notices later that haven has killed a container."""
    assert container_processes(machine) == ""
    wait_for(lambda: pair.containers(machine) == {}, PATIENCE, "Docker has noticed the stop", 1)


def wait_back(pair, machine):
    machine.wait_up()
    pair.wait_healthy()
    assert_stopped(pair, machine)
    assert container_processes(pair.active()), "the search finds containers that run"
    pair.check_scheduler()


def isolate(machine, verb):
    """The client still hears the scheduler."""
    machine.sh("ip route {0} blackhole 192.168.0.{1}; ip route {0} blackhole 192.168.0.9".format(verb, 3 - machine.number))


def signal_unit(machine, unit, signal):
    machine.sh("systemctl kill -s %s --kill-who=main %s" % (signal, unit))


def wait_replaced(pair, machine, service, before):
    wait_for(lambda: pair.containers(machine).get(service, before[service]) != before[service], PATIENCE, service + " has restarted", 1)
    pair.wait_served(machine)
    assert {name for name, run in pair.containers(machine).items() if run != before[name]} == {service}


def restart_policies(machine):
    return sorted(machine.sh("docker ps -aq | xargs docker inspect -f '{{.HostConfig.RestartPolicy.Name}}'").stdout.split())


def wait_restart_policies(machine):
    wait_for(lambda: [policy for policy in restart_policies(machine) if policy != "no"] == ["always"] * 3 + ["unless-stopped"] * 2,
             PATIENCE, "the containers have the file's restart policies", 1)


# --- Faults ---

def power_cut(pair):
    old = fail_over(pair, lambda machine: machine.cut_power())
    old.switch_on()
    wait_back(pair, old)


def reboots(pair):
    wait_back(pair, fail_over(pair, lambda machine: machine.reboot()))
    standby = pair.standby()
    standby.reboot()
    wait_back(pair, standby)


def partition(pair):
    old = fail_over(pair, lambda machine: isolate(machine, "add"))
    isolate(old, "del")
    wait_back(pair, old)


def hung_engine(pair):
    """The engine is also the containers' name server, so the shop fails. Its containers must be stopped without the engine."""
    old = fail_over(pair, lambda machine: signal_unit(machine, "docker", "STOP"))
    assert pair.wait_problem("compose-unusable")["node"] == old.name
    signal_unit(old, "docker", "CONT")
    old.sh("haven clear shop")
    wait_back(pair, old)


def hung_engine_in_a_partition(pair):
    signal_unit(pair.active(), "docker", "STOP")
    old = fail_over(pair, lambda machine: isolate(machine, "add"))
    isolate(old, "del")
    signal_unit(old, "docker", "CONT")
    wait_back(pair, old)


def hung_haven(pair):
    old = fail_over(pair, lambda machine: machine.sh("systemctl kill -s STOP havend"))
    old.sh("systemctl kill -s CONT havend")
    wait_back(pair, old)


def live_restore(pair):
    active = pair.active()
    active.write("/etc/docker/daemon.json", '{"dns": ["127.0.0.1"], "live-restore": true}\n')
    active.sh("systemctl reload docker")
    wait_for(lambda: "Live Restore Enabled: true" in active.sh("docker info").stdout, PATIENCE, "Docker has reloaded", 1)
    standby = pair.standby()
    fail_over(pair, lambda machine: machine.sh("systemctl stop docker.socket docker; haven move shop " + standby.name))
    assert active.sh("pgrep -f 'shop tic[k]'", check=False).stdout == ""
    project.prepare(active)
    wait_back(pair, active)


def up_on_standby(pair):
    standby = pair.standby()
    for words in ("up -d", "up -d --force-recreate scheduler", "start scheduler"):
        pair.compose(standby, words, check=False)
    wait_back(pair, standby)
    fail_over(pair, lambda machine: machine.sh("haven move shop " + standby.name))
    assert pair.get("upload?second") == "ok\n"
    pair.wait_healthy()


FAULTS = [power_cut, reboots, partition, hung_engine, hung_engine_in_a_partition, hung_haven, live_restore, up_on_standby]


def test_project_never_runs_twice(debian):
    pair = Pair(debian)
    with pair.guarded():
        hand_over(pair)
        for fault in FAULTS:
            print(fault.__name__, flush=True)
            fault(pair)
    active = pair.active()
    active.write(CONFIG, CLUSTER % "")
    active.sh("haven stop --wait shop; haven apply")
    wait_restart_policies(active)


# --- Habits and failures of containers ---

def commands(pair):
    active = pair.active()
    for words in ("logs --tail 1", "exec -T app sleep 1", "restart", "pull || echo no registry", "up -d", "down", "up -d"):
        with pair.undisturbed(active):
            pair.compose(active, words)
    before = pair.containers(active)
    with pair.undisturbed(active):
        active.sh("haven restart")
    assert pair.containers(active) == before


def docker_upgrade(pair):
    active = pair.active()
    pair.debian.publish_updates("docker.io")
    migration = "docker ps -aq -f label=com.docker.compose.service=migrate | xargs docker inspect -f '{{.State.StartedAt}}'"
    before = active.sh(migration).stdout
    with pair.undisturbed(active):
        active.sh("apt-get update -q; apt-get upgrade -y -q; systemctl restart docker")
    assert active.sh(migration).stdout == before, "the containers return as Docker would start them, without Compose"


def failed_containers(pair):
    active = pair.active()
    for service, command in (("scheduler", "pkill -KILL -f 'shop tic[k]'"), ("proxy", project.COMPOSE + " stop proxy"),
                             ("app", project.COMPOSE + " exec -T app touch /broken")):
        before = pair.containers(active)
        with pair.undisturbed(active):
            active.sh(command)
            wait_replaced(pair, active, service, before)


def container_that_keeps_failing(pair):
    """A restart of the project and a move are tried once each, and the other containers then keep serving."""
    first, second = pair.active(), pair.standby()
    broken = "  broken:\n    image: localhost:5000/app\n    command: shop unknown\n    restart: always\n"
    first.sh("cp /srv/shop/compose.yaml /root/")
    first.write("/srv/shop/compose.yaml", first.sh("cat /root/compose.yaml").stdout.replace("services:\n", "services:\n" + broken))
    pair.compose(first, "up -d")
    first.sh("haven copy --yes")
    assert "service broken" in pair.wait_problem("compose-service-failing")["cause"]
    assert pair.active() is second
    pair.wait_served(second)
    second.sh("cat >/srv/shop/compose.yaml; haven copy --yes", input=first.sh("cat /root/compose.yaml").stdout)
    pair.compose(second, "up -d --remove-orphans")
    second.sh("haven clear shop")
    pair.wait_healthy()


def unlisted_service(pair):
    active = pair.active()
    active.write("/root/more.yaml", "services: {more: {image: localhost:5000/app, command: sleep 1000}}\n")
    pair.compose(active, "-f compose.yaml -f /root/more.yaml up -d --no-recreate more")
    assert "service more" in pair.wait_problem("compose-service-unlisted")["cause"]
    pair.compose(active, "-f compose.yaml -f /root/more.yaml kill more")
    pair.wait_healthy()


def single_files(pair):
    """Only the configuration file is no state. The database is not open, and the journal is no database."""
    active = pair.active()
    active.sh("cd /srv/shop; cp compose.yaml /root/; printf 'SQLite format 3\\0' >shop.db; echo a >journal; echo a >settings")
    service = """services:
  files: {image: localhost:5000/app, command: /bin/sh -c 'exec sleep 1000 >>/journal', stop_signal: SIGKILL,
          volumes: [./shop.db:/shop.db, ./journal:/journal, ./settings:/settings]}
"""
    active.write("/srv/shop/compose.yaml", active.sh("cat /root/compose.yaml").stdout.replace("services:\n", service))
    pair.compose(active, "up -d")

    def unreplicated():
        return sorted(each["object"] for each in pair.ask("health")["problems"] if each["code"] == "state-not-replicated")

    wait_for(lambda: unreplicated() == ["path /srv/shop/journal", "path /srv/shop/shop.db"], PATIENCE, unreplicated, 1)
    active.sh("cp /root/compose.yaml /srv/shop/")
    pair.compose(active, "up -d --remove-orphans")
    pair.wait_healthy()


def new_image(pair):
    active, standby = pair.active(), pair.standby()
    with pair.undisturbed(active):
        project.import_image(active, "redis")
        pair.compose(active, "up -d")
        assert "localhost:5000/redis" in pair.wait_problem("compose-differs")["cause"]
        before = pair.containers(active)
        assert active.sh("haven move shop " + standby.name, check=False).returncode == 1
        assert standby.sh("haven copy --yes", check=False).returncode == 1
        assert pair.containers(active) == before
        assert "copied the image localhost:5000/redis" in active.sh("haven copy --yes").stdout


def older_image_needs_an_operator(pair):
    active, standby = pair.active(), pair.standby()
    project.import_image(active, "redis")
    pair.compose(active, "up -d")
    pair.wait_problem("compose-differs")
    active.sh("sync -f /")
    active.cut_power()
    pair.wait_problem("group-not-running")
    assert pair.containers(standby) == {}
    assert "haven move shop %s --accept-loss" % standby.name in pair.problems()["compose-differs"]["remedy"]
    standby.sh("haven move shop %s --accept-loss" % standby.name)
    pair.wait_served(standby)
    active.switch_on()
    active.wait_up()
    assert "is not the image" in pair.wait_problem("compose-differs")["cause"]
    standby.sh("haven copy --yes")
    wait_back(pair, active)


def removal(pair):
    active = pair.active()
    pair.apply(MIRRORED.replace("compose shop", "# compose shop").replace("check http", "# check http"))
    wait_for(lambda: pair.containers(active) == {}, PATIENCE, "Docker has noticed the stop", 1)
    wait_restart_policies(active)
    assert restart_policies(pair.standby()) == ["no"] * len(restart_policies(pair.standby()))


HABITS = [commands, docker_upgrade, failed_containers, new_image, unlisted_service, single_files, older_image_needs_an_operator,
          container_that_keeps_failing, removal]


def test_habits_and_failed_containers(debian):
    pair = Pair(debian)
    with pair.guarded():
        hand_over(pair)
        for habit in HABITS:
            print(habit.__name__, flush=True)
            habit(pair)


# --- A slow engine ---

# Docker finds this before its own runtime. It delays one container.
SLOW_RUNTIME = """#!/bin/sh
case " $* " in *" create "*) rm /run/delay 2>/dev/null && sleep 90;; esac
PATH=/usr/sbin:/usr/bin exec runc "$@"
"""


def test_container_that_takes_long_to_start(debian):
    """Compose 1 normally gives up after 60 s. Docker also answers no question about the container while it starts it."""
    pair = Pair(debian)
    with pair.guarded():
        hand_over(pair)
        pair.web2.write("/usr/local/sbin/runc", SLOW_RUNTIME)
        pair.web2.sh("chmod +x /usr/local/sbin/runc; touch /run/delay")
        pair.web1.sh("haven move shop web2", timeout=900)
        pair.web2.sh("test ! -e /run/delay")
        pair.wait_served(pair.web2)
        assert [event for machine in pair.nodes for event in pair.events(machine)
                if event["kind"] == "group-failed" or "Docker does not answer" in event["text"]] == []


# --- A unit that runs Compose ---

UNIT = """[Service]
Type=oneshot
RemainAfterExit=yes
WorkingDirectory=/srv/shop
ExecStart=/usr/bin/docker-compose up -d
ExecStop=/usr/bin/docker-compose down
"""


def wrapping_unit(pair):
    for machine in pair.nodes:
        machine.write("/etc/systemd/system/shop.service", UNIT)
    pair.apply((GROUP % "").replace("compose shop { file = /srv/shop/compose.yaml }", "service shop { }"))
    active, standby = pair.active(), pair.standby()
    pair.wait_served(active)
    assert "use a 'compose' section instead" in active.sh("haven check").stderr
    assert "compose-outside-haven" not in pair.problems()
    project.import_image(standby, "redis")
    project.write_project(standby)
    pair.compose(standby, "up -d cache")
    assert pair.wait_problem("compose-outside-haven")["node"] == standby.name


def test_unit_that_runs_compose(debian):
    wrapping_unit(Pair(debian))


# --- With a volume ---

class ComposeGuide(Guide):
    def type(self, host, line):
        return super().type(host, line.replace("docker compose", project.COMPOSE.partition("; ")[2]))


def guide_parts():
    """The steps before and after the last section of the guide."""
    steps = page.steps("docs/compose.md")
    last = max(i for i, step in enumerate(steps) if step.kind == "haven")
    return steps[:last], steps[last:]


def cut_power_repeatedly(pair, count):
    for _ in range(count):
        old, new = pair.active(), pair.standby()
        for machine in pair.nodes:
            machine.sh("sync -f /")  # The test is faster than the kernel at writing the copied files.
        at = old.cut_power()
        print("served again after %.1f s" % (pair.wait_served(new, now() + 1) - at), flush=True)
        assert pair.lost_rows() == set()
        old.switch_on()
        wait_back(pair, old)
    assert pair.get("rows").startswith("0\n") and pair.get("uploads") == "first\n"


def new_directory(pair):
    """The volume follows the file."""
    active, standby = pair.active(), pair.standby()
    active.sh("cd /srv/shop; sed -i 's|- cache:/data|&\\n      - ./extra:/extra|' compose.yaml; mkdir extra; echo new >extra/file")
    pair.compose(active, "up -d")
    assert "other mounts" in pair.wait_problem("compose-differs")["cause"]
    active.sh("haven copy --yes")
    pair.wait_healthy()
    active.sh("haven move shop " + standby.name, timeout=900)
    assert standby.sh("cat /srv/shop/extra/file").stdout == "new\n"


def go_back(pair, guide, steps):
    pair.web1.sh("haven move shop web1", timeout=900)
    guide.follow(steps)
    pair.wait_served(pair.web1)
    rows = {each["row"] for each in pair.seen("row")}
    pair.web1.write(CONFIG, CLUSTER % "")
    pair.web1.sh("haven stop --wait shop; haven apply", timeout=900)
    wait_restart_policies(pair.web1)
    pair.compose(pair.web1, "up -d")
    pair.web1.reboot()
    stored = wait_for(lambda: pair.web1.sh("curl -sf 127.0.0.1/rows", check=False).stdout, PATIENCE, "the project serves alone", 2)
    assert rows <= set(map(int, stored.split()))


def follow_guide(pair):
    """Returns the guide, and its steps back to one server."""
    guide = ComposeGuide({machine.name: machine for machine in pair.nodes}, pair.client)
    set_up, way_back = guide_parts()
    wait_for(lambda: pair.web1.sh("curl -sf '127.0.0.1/add?0' && curl -sf '127.0.0.1/upload?first'", check=False).returncode == 0, PATIENCE,
             "the single server works", 1)
    guide.follow(set_up)
    assert [event for event in pair.events(pair.web1) if "must not run on this node" in event["text"]] == []
    pair.wait_served(pair.web1)
    pair.wait_healthy()
    return guide, way_back


@pytest.mark.timing
def test_power_cuts_with_a_volume(debian):
    pair = Pair(debian, UserModeMachine.with_memory(1536))
    with pair.guarded():
        follow_guide(pair)
        cut_power_repeatedly(pair, 3)


@pytest.mark.timing
def test_guide_with_a_volume(debian):
    pair = Pair(debian, UserModeMachine.with_memory(1536))
    with pair.guarded():
        guide, way_back = follow_guide(pair)
        cut_power_repeatedly(pair, 1)
        new_directory(pair)
        go_back(pair, guide, way_back)

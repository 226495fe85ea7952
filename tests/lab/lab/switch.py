"""A switch that cuts machines' power, and a fence agent that orders it to."""
import os
import threading

from .clock import Event, now

AGENT = """#!/bin/sh
# A fence agent by the fence-agents' convention; the switch is a thread of the test that watches this directory.
cd "${0%/*}" || exit 1
while IFS= read -r line; do
    case $line in action=*) action=${line#*=};; plug=*) plug=${line#*=};; esac
done
if [ "$action" = metadata ]; then
    echo '<resource-agent name="switch"><actions><action name="on"/><action name="off"/><action name="reboot"/></actions></resource-agent>'
    exit 0
fi
case $HAVEN_READINESS_CHECK$action in
1status|1monitor) echo "$action $plug" >> probes;;
*) echo "$action $plug" >> calls;;
esac
[ -e broken ] && { echo "no answer from the switch" >&2; exit 1; }
case $action in
off) : > "$plug.wanted"; i=0
     while [ ! -e "$plug.off" ] && [ $((i += 1)) -le 1000 ]; do sleep 0.05; done
     [ -e "$plug.off" ];;
on) exit 0;;
status) [ -e "$plug.off" ] && exit 2; exit 0;;
*) exit 1;;
esac
"""


class Switch:
    """Cuts the power of a machine when its file `wanted` appears; `at`: when it did."""

    def __init__(self, lab):
        self.directory = os.path.join(lab.directory, "switch")
        self.cluster, self.at, self.ended = None, {}, Event()
        self.interval = 0.2 if lab.simulated else 0.02  # Each wait is a step of the simulated clock.
        os.makedirs(self.directory)
        self.agent = os.path.join(self.directory, "agent")
        with open(self.agent, "w", encoding="ascii") as f:
            f.write(AGENT)
        os.chmod(self.agent, 0o755)
        self.thread = threading.Thread(target=self.work, daemon=True)
        self.thread.start()
        lab.stopping.append(self.end)  # for a test that fails before it does

    def path(self, name):
        return os.path.join(self.directory, name)

    def work(self):
        while not self.ended.wait(self.interval):
            for name in self.cluster.nodes if self.cluster else ():
                # In the opposite order, a release() between the two tests would look like a new request.
                if not os.path.exists(self.path(name + ".off")) and os.path.exists(self.path(name + ".wanted")):
                    self.cluster.power_cut(name)
                    self.at[name] = now()
                    self.touch(name + ".off")

    def touch(self, name):
        with open(self.path(name), "w", encoding="ascii"):
            pass

    def release(self, name):
        """Somebody has switched it on again."""
        for mark in (".wanted", ".off"):
            if os.path.exists(self.path(name + mark)):
                os.unlink(self.path(name + mark))

    def calls(self, log="calls"):
        """The agent's calls, except the queries of the readiness check, which are in the log "probes"."""
        try:
            with open(self.path(log), encoding="ascii") as f:
                return f.read().splitlines()
        except FileNotFoundError:
            return []

    def text(self, nodes=("alpha", "beta")):
        return "fence switch {\n    agent = %s\n    node = {%s}\n    plug = {%s}\n    delay = 500ms\n    timeout = 60s\n}\n" % (
            self.agent, ", ".join(nodes), ", ".join('"%s=%s"' % (n, n) for n in nodes))

    def end(self):
        self.ended.set()
        self.thread.join()

"""The power switch of guests: a box on the network, and the fence agent that speaks to it, haven's and Pacemaker's alike.

    power = Power(lab, [alpha, beta], "back")
    power.text()                          # of haven.conf
    power.proved("beta")                  # whether whoever switched it off knows that it is"""
import os
import socket
import threading
import time

from lab import now
from lab.rtnl import socket_in

PORT = 2300
AGENT = """#!/bin/bash
# A fence agent by the fence-agents' convention. The switch answers with what is true then: on or off.
action=off
while IFS='=' read -r word value; do
    case $word in action) action=$value ;; plug | port) plug=$value ;; esac
done
case $action in
metadata)
    cat <<'END'
<?xml version="1.0" ?>
<resource-agent name="fence_lab" shortdesc="The lab's power switch">
<parameters>
<parameter name="action" required="1"><content type="string" default="off"/></parameter>
<parameter name="port" required="1"><content type="string"/></parameter>
</parameters>
<actions><action name="on"/><action name="off"/><action name="status"/><action name="monitor"/><action name="metadata"/></actions>
</resource-agent>
END
    exit 0
    ;;
monitor | list | on) exit 0 ;;
esac
exec 3<>/dev/tcp/%s/%d || exit 1
[ "$HAVEN_READINESS_CHECK$action" = 1status ] && request=probe || request=$action
echo "$request $plug" >&3
read -r -t 20 answer <&3 || exit 1
[ "$action" = status ] || [ "$answer" = off ] || exit 1
[ "$action" = status ] && [ "$answer" = off ] && exit 2
exit 0
"""


class Power:
    def __init__(self, lab, guests, net):
        """Before the guests boot, for they see what was there then."""
        self.guests, self.ended = {g.name: g for g in guests}, threading.Event()
        self.ordered, self.told = dict.fromkeys(self.guests, 0), dict.fromkeys(self.guests, 0)
        self.offs = {g.name: [] for g in guests}  # when it was switched off, in seconds of the day
        self.agent = os.path.join(lab.directory, "fence_lab")
        with open(self.agent, "w", encoding="ascii") as f:
            f.write(AGENT % (lab.gateway(net), PORT))
        os.chmod(self.agent, 0o755)
        self.listener = socket_in("/run/netns/" + lab.room, socket.AF_INET, socket.SOCK_STREAM)
        self.listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.listener.bind((lab.gateway(net), PORT))
        self.listener.listen()
        self.listener.settimeout(0.2)
        self.thread = threading.Thread(target=self.work, daemon=True)
        self.thread.start()
        lab.stopping.append(self.stop)

    def work(self):
        while not self.ended.is_set():
            try:
                connection = self.listener.accept()[0]
            except socket.timeout:
                continue
            with connection:
                connection.settimeout(5)
                try:
                    connection.sendall(self.answer(connection.recv(100).decode().split()) + b"\n")
                except OSError:
                    pass  # who asked is gone

    def answer(self, words):
        action, name = words
        guest = self.guests[name]
        if action not in ("status", "probe"):  # a probe is the status query of a readiness check
            while not guest.kill_processes():
                self.ended.wait(0.005)
            self.offs[name].append(time.time())
            self.ordered[name] = now()
        if guest.pids():
            return b"on"
        if action == "status":
            self.told[name] = now()
        return b"off"

    def proved(self, name, since=0):
        """Whether who ordered it off, and who wants to know since that instant, was told that it is."""
        return self.told[name] >= max(self.ordered[name], since)

    def text(self, delay="0s"):
        names = ", ".join(self.guests)
        return "fence switch {\n    agent = %s\n    node = {%s}\n    plug = {%s}\n    delay = %s\n    timeout = 25s\n" \
               "    action = off\n}\n" % (self.agent, names, ", ".join('"%s=%s"' % (n, n) for n in self.guests), delay)

    def stop(self):
        self.ended.set()
        self.thread.join()
        self.listener.close()

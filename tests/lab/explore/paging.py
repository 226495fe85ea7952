"""Judges the notifications that reach a pager which fails, throttles or answers late."""
import datetime
import random

from lab import now
from lab.alerts import Pager
from lab.clock import from_wall

OUTAGE_TIME = 60
REDUNDANCY_TIME = 900
RETRY_TIME = 900  # The longest delay between two attempts.
CLOSING_TIME = 600  # For flapping to end.
ANNOUNCEMENT_TIME = 35  # haven waits this long for a failover before it reports the failure.
REPLIES = ["202", "202", "400", "503", "429 20", "202 after 8", "202 after 40"]
LOSSES_OF_A_NODE = ("power", "shutdown", "pause", "havend-stop", "standby")


class Paging:
    def __init__(self, site):
        self.site, self.chance, self.pager = site, random.Random(site.s["seed"]), Pager(site.lab)
        self.excused_at = self.redundant_at = now()

    def disturb(self):
        reply = self.chance.choice(REPLIES)
        self.site.note("the pager replies " + reply)
        self.pager.reply(reply)

    def repair(self):
        self.pager.reply("202")

    @staticmethod
    def is_retrying(statuses):
        return any(status["alerts"]["waiting"] for status in statuses.values())

    def find_silence(self, statuses, is_excused):
        """Returns the failure of which nobody is being notified, or None. `is_excused` is about outages."""
        for action in self.site.actions("maintenance-page"):
            self.site.clients[action.workload].look_for_maintenance_page()
        if is_excused or not statuses:
            self.excused_at = now()
        if not statuses or not self.site.actions(*LOSSES_OF_A_NODE):
            self.redundant_at = now()
        if self.is_retrying(statuses):
            return None
        for workload, client in self.site.clients.items():
            lasted = now() - max(client.last_served(), self.excused_at)
            if lasted > OUTAGE_TIME and not any(incident.startswith("critical") for incident in self.pager.open()):
                return "%s has not been served for %d s, but the open incidents are %s" % (workload.name, lasted, self.pager.open())
        if now() - self.redundant_at > REDUNDANCY_TIME and not self.pager.open():
            return "a node has been lost for 15 minutes, but no incident is open"
        return None

    def find_false_alarm(self):
        """Returns the report of an outage of a group whose clients were served, or None."""
        clients = {workload.name: client for workload, client in self.site.clients.items()}
        for request in self.pager.requests():
            if (request["action"], request["severity"], request["type"]) != ("trigger", "critical", "down"):
                continue
            at, client = from_wall(datetime.datetime.fromisoformat(request["time"]).timestamp()), clients.get(request["subject"])
            if not client or not client.acks:
                continue
            since = max(at - ANNOUNCEMENT_TIME, client.acks[0][0])
            failures = [(begin, end) for begin, end, _ in client.failures] + [(each, each) for each in client.closed_at]
            if not any(begin < at + 1 and end > since for begin, end in failures):
                return "an outage of %s was announced at %.0f s, but no request had failed" % (request["subject"], at - self.site.began)
        return None

    def timeline(self):
        return [(from_wall(r["at"]), "PAGER replies %(status)d: %(action)s %(severity)s %(type)s %(subject)s %(key)s" % r)
                for r in self.pager.requests()]

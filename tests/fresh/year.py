"""The events of a year in the life of the shop. Each is what an administrator types, whether or not haven runs the shop."""
import collections
import dataclasses
import time
import zipfile

import visitors
from guide import PATIENCE
from lab import now, wait_for
from lab.tools import run
from shop import FILES

PEAK_SECONDS, FULL_SECONDS = 25, 20
CERTIFICATE = "/etc/letsencrypt/live/shop.example.org/cert.pem"
EVENTS = {}


@dataclasses.dataclass
class Event:
    action: object
    routine: bool = True  # Nobody may be notified.
    harmless: bool = False  # One server fails no request.
    patient: bool = False  # A slow answer is not lost.


@dataclasses.dataclass
class Outcome:
    lost_seconds: float
    errors: dict  # how many visits have failed with each error
    mails: list
    damage: dict


def event(name, **properties):
    return lambda action: EVENTS.setdefault(name, Event(action, **properties)).action


def happen(shop, name, off_seconds=0):
    """Lets the event happen, and waits until all is well again. A failed machine stays off for at least `off_seconds`."""
    shop.off_seconds = off_seconds
    start, mails = now(), len(shop.post.mails())
    EVENTS[name].action(shop)
    shop.wait_healthy()
    shop.wait_served()
    return outcome(shop, start, mails, EVENTS[name].patient)


def outcome(shop, start, earlier_mails, patient=False):
    end = now()
    shop.wait_served()  # By then, each earlier visit has had its time.
    visits = [visit for visit in shop.visitors.since(start) if visit["began"] < end]
    return Outcome(visitors.INTERVAL * sum(visitors.is_lost(visit, patient) for visit in visits),
                   dict(collections.Counter(visit.get("error", "no answer") for visit in visits if not visitors.is_served(visit))),
                   [subject + "\n" + body for subject, body, _, _ in shop.post.mails()[earlier_mails:]], shop.damage())


@event("cron", harmless=True)
def run_cron_job(shop):
    earlier = len(shop.query("select host from jobs"))
    hosts = wait_for(lambda: shop.query("select host from jobs order by id")[earlier:], PATIENCE, "cron runs the job", 2)
    assert hosts == [shop.active().name]


@event("log-rotation", harmless=True)
def rotate_logs(shop):
    for node in shop.nodes():
        node.sh("logrotate --force /etc/logrotate.conf")


@event("session-cleanup", harmless=True)
def clean_sessions(shop):
    """Most sessions have expired during the night."""
    shop.active().sh("cd /var/lib/php/sessions; runuser -u www-data -- touch sess_night{1..500}")
    shop.wait_served()
    # The cleanup compares a file's ctime, which cannot be set, with the lifetime. This run alone sees a lifetime of zero.
    for node in shop.nodes():
        node.sh("""systemctl is-active phpsessionclean.timer || exit 0
            unshare --mount sh -ec 'for sapi in /etc/php/*/*/conf.d; do
            mount -t tmpfs night $sapi; echo session.gc_maxlifetime=0 >$sapi/night.ini; done; /usr/lib/php/sessionclean'""")
    assert "night" not in shop.active().sh("ls /var/lib/php/sessions").stdout


@event("certificate", harmless=True)
def renew_certificate(shop):
    def served():
        return shop.client.run("sh", "-c", "openssl s_client -connect %s:443 | openssl x509" % visitors.ADDRESS).stdout

    old = served()
    shop.active().sh("certbot renew -q --force-renewal --no-random-sleep-on-renew")
    new = wait_for(lambda: served() != old and served(), PATIENCE, "nginx presents the new certificate", 0.5)
    wait_for(lambda: {node.sh("openssl x509 -in " + CERTIFICATE).stdout for node in shop.nodes()} == {new}, PATIENCE,
             "all nodes have the new certificate", 0.5)


@event("deployment", harmless=True)
def deploy(shop):
    """Replaces every file of WordPress and the theme, and changes nginx and PHP."""
    shop.active().sh("""
        rsync -rL --ignore-times --chown=www-data:www-data -og /var/www/shop/wp-includes/ /var/tmp/release/
        rsync -a --ignore-times /var/tmp/release/ /var/www/shop/wp-includes/; rm -r /var/tmp/release
        sed -i 's/<footer>/<footer>new, /' /var/www/shop/wp-content/themes/shop/index.php
        echo 'client_max_body_size 32m;' >/etc/nginx/conf.d/shop.conf; systemctl reload nginx
        if command -v haven; then haven copy --yes; fi""")
    wait_for(lambda: "new, " in shop.get(""), PATIENCE, "the new theme is served", 0.5)


@event("plugin-update")
def update_plugin(shop):
    """WordPress shows its maintenance page meanwhile."""
    work = shop.lab.directory + "/plugin"
    shop.plugin_version += 1
    run(FILES + "/make-plugin", str(shop.plugin_version), work)
    with zipfile.ZipFile(shop.active().path("/var/tmp/catalog.zip"), "w") as archive:
        for name in run("find", work + "/catalog").split():
            archive.write(name, name.removeprefix(work))
    assert shop.get("?update=%d" % shop.plugin_version) == "updated"
    updated = shop.active().sh("grep -rlw 'of version %d' /var/www/shop/wp-content/plugins/catalog" % shop.plugin_version).stdout
    assert len(updated.splitlines()) == 4000


for service in ("nginx", "php", "mariadb"):
    event("restart-" + service)(lambda shop, unit=service: shop.active().sh("systemctl restart " + (shop.php if unit == "php" else unit)))


def upgrade(shop, packages):
    """needrestart restarts the services that use an upgraded library, as it does under unattended-upgrades."""
    shop.debian.publish_updates(*packages)
    for node in shop.nodes():
        node.sh("apt-get update -q; NEEDRESTART_MODE=a apt-get upgrade -y -q", timeout=900)
        shop.wait_healthy()


event("upgrade-nginx")(lambda shop: upgrade(shop, ["nginx"]))
event("upgrade-php")(lambda shop: upgrade(shop, [shop.php]))
event("upgrade-mariadb")(lambda shop: upgrade(shop, ["mariadb-server"]))
event("upgrade-openssl")(lambda shop: upgrade(shop, ["openssl"]))
event("upgrade-systemd")(lambda shop: upgrade(shop, ["systemd", "dbus"]))
event("upgrade-others", harmless=True)(lambda shop: upgrade(shop, ["certbot", "cron", "wordpress"]))
event("upgrade-haven", harmless=True)(lambda shop: upgrade(shop, ["haven"]))


@event("backup", harmless=True)
def back_up(shop):
    """During a restore, WordPress can add rows to a table that has just been created. Those must not conflict with the dump."""
    shop.backup_began = now()
    for node in shop.nodes():
        node.sh("""rm -f /var/backups/shop.*; $(command -v haven >/dev/null && echo haven run shop --) sh -ec '
            mariadb-dump --single-transaction --replace shop >/var/backups/shop.sql
            tar -cf /var/backups/shop.tar -C /var/www/shop wp-content'""",
                check=node is shop.active())
    for node in shop.standbys():
        node.sh("test ! -e /var/backups/shop.tar")


@event("restore")
def restore(shop):
    """An editor has deleted some posts and uploads. The restore discards the posts that are newer than the backup."""
    back_up(shop)
    shop.active().sh("""mariadb shop -e "delete from wp_posts where post_title like 'visit%1'"
        find /var/www/shop/wp-content/uploads -name 'visit*3.txt' ! -newer /var/backups/shop.sql -delete
        mariadb shop </var/backups/shop.sql; tar -xf /var/backups/shop.tar -C /var/www/shop wp-content/uploads""")
    shop.excused["post"].append((shop.backup_began, now()))


def reboot(machines):
    boots = {machine: machine.boots for machine in machines}
    for machine in machines:
        machine.sh("reboot", check=False)
    for machine in machines:
        machine.wait_up(boots[machine] + 1, 240)


event("reboot-standby", harmless=True)(lambda shop: reboot(shop.standbys()))
event("reboot-active")(lambda shop: reboot([shop.active()]))
event("reboot-both")(lambda shop: reboot(shop.nodes()))


# The events that may send mail come last, because a mail can arrive during the next event.
@event("traffic-peak", routine=False, harmless=True, patient=True)
def peak(shop):
    """Fifteen more clients with slow requests keep the five workers of PHP busy."""
    shop.client.run("bash", "-c", "for _ in {1..15}; do while ((SECONDS < %d)); do curl -s --noproxy '*' http://%s/?slow; done & done; wait"
                    % (PEAK_SECONDS, visitors.ADDRESS))


@event("reboot-witness", harmless=True)
def reboot_witness(shop):
    reboot([shop.server["witness"]] if shop.haven else [])


@event("full-disk", routine=False)
def fill_disk(shop):
    """A log fills the only file system of the active node, until the administrator deletes it."""
    node = shop.active()
    node.sh("""fallocate -l $(df --output=avail -B1 / | tail -n 1) /var/log/runaway || true
               for size in 1M 4k 4k; do dd if=/dev/zero bs=$size >>/var/log/runaway || true; sync -f /; done""")
    time.sleep(FULL_SECONDS)
    node.sh("rm /var/log/runaway")


def fail(shop):
    """Cuts the power of the active node, and returns that machine when its time off has passed."""
    node, mails = shop.active(), len(shop.post.mails())
    at = shop.cut_power(node)
    if shop.haven:
        shop.wait_served()
        shop.post.wait(mails + 1, "the mail about the failure", PATIENCE)
    time.sleep(max(0, at + shop.off_seconds - now()))
    return node


@event("power-cut", routine=False)
def cut_power(shop):
    shop.switch_on(fail(shop))


@event("replacement", routine=False)
def replace_node(shop):
    """The active node fails for good. The single server's disk is put into new hardware, and the pair gets a new, empty machine."""
    node = fail(shop)
    if shop.haven:
        shop.replace(node)
        shop.wait_healthy()
        shop.active().sh("haven move shop " + node.name)
    else:
        node.switch_on()

"""The servers of bench/inventory. Each has Debian's default configuration, except what its client needs in order to store something."""
from typing import NamedTuple


class Subject(NamedTuple):
    unit: str
    clients: str  # further packages
    set_up: str   # runs on both machines, while the unit is stopped
    work: str     # stores something
    verify: str   # succeeds if the server has it


ZONE = r"printf '$TTL 60\n@ SOA ns root 1 60 60 600 60\n@ NS ns\nns A 192.0.2.1\n'"
UPDATE = r"printf 'server 127.0.0.1\nzone shop.test\nupdate add new.shop.test 60 TXT precious\nsend\n' | nsupdate -t 3"
LOOK_UP = "dig +time=1 +tries=1 @127.0.0.1 new.shop.test TXT | grep precious"
USER = "useradd -m {0}; echo {0}:secret | chpasswd"
LDAP = "-x -D cn=admin,$(slapcat | sed -n '1s/dn: //p') -w secret"
IMAP = "curl -sf -u reader:secret imap://127.0.0.1/"
DHCP_NETWORK = """ip netns add guest; ip link add lan type veth peer name eth0 address 02:00:00:00:00:01 netns guest
ip address add 10.9.0.1/24 dev lan; ip link set lan up; ip -n guest link set eth0 up
"""
LEASE = "nsenter --net=/run/netns/guest busybox udhcpc -fnq -t 3 -T 2 -s /bin/true -r 10.9.0.77 -x 0x3d:%s 2>&1 | grep 'lease of'"
NATS = r"""(printf 'CONNECT {}\r\nSUB r 1\r\nPUB $JS.API.STREAM.%s r %d\r\n%s\r\n'; sleep 1) | busybox nc 127.0.0.1 4222 | grep created"""

SUBJECTS = {
    "apache2": Subject(
        "apache2", "", "a2enmod dav_fs; install -d -o www-data /var/www/html/team/files\n"
        r"printf '<Location /team/files>\nDav On\n</Location>\n' >/etc/apache2/conf-enabled/dav.conf",
        "curl -sf -T note 127.0.0.1/team/files/", "curl -sf 127.0.0.1/team/files/note"),
    "at": Subject("atd", "", "", "echo true | at now + 2 days", "atq | grep root"),
    "beanstalkd": Subject(
        "beanstalkd", "", """echo 'BEANSTALKD_EXTRA="-b /var/lib/beanstalkd"' >>/etc/default/beanstalkd""",
        r"printf 'put 0 0 60 8\r\nprecious\r\nquit\r\n' | busybox nc 127.0.0.1 11300 | grep INSERTED",
        r"printf 'peek-ready\r\nquit\r\n' | busybox nc 127.0.0.1 11300 | grep precious"),
    "bind9": Subject(
        "named", "bind9-dnsutils", ZONE + """ >/var/lib/bind/shop; cd /etc/bind
sed -i 's/dnssec-validation auto/recursion no; notify no; dnssec-validation no/' named.conf.options
echo 'zone "shop.test" { type primary; file "/var/lib/bind/shop"; allow-update { localhost; }; };' >>named.conf.local""", UPDATE, LOOK_UP),
    "cups-daemon": Subject(
        "cups", "cups-client", "systemctl start cups; lpadmin -p office -E -v file:/dev/null\n"
        "systemctl stop cups; rm -f /var/cache/cups/job.cache",  # cupsd trusts a cache of the same second as its queue.
        "lp -d office -H hold note", "lpstat -o | grep office"),
    "docker-registry": Subject(
        "docker-registry", "", "sed -i '/^auth:/,/path:/d' /etc/docker/registry/config.yml",
        "url=$(curl -sf -X POST -w '%header{location}' 127.0.0.1:5000/v2/app/blobs/uploads/)\n"
        'curl -sf -T note "$url&digest=sha256:$(sha256sum <note | cut -c-64)"',
        "curl -sf 127.0.0.1:5000/v2/app/blobs/sha256:$(sha256sum <note | cut -c-64)"),
    "dovecot-imapd": Subject("dovecot", "", USER.format("reader"), IMAP + " -X 'CREATE Orders'; " + IMAP + "Orders -T note",
                             IMAP + "'Orders;MAILINDEX=1' | grep precious"),
    "etcd-server": Subject("etcd", "etcd-client", "", "etcdctl put key precious", "etcdctl get key | grep precious"),
    "influxdb": Subject(
        "influxdb", "influxdb-client", "",
        "influx -execute 'create database shop'; influx -database shop -execute 'insert precious value=1'",
        "influx -database shop -execute 'select * from precious' | grep value"),
    "isc-dhcp-server": Subject(
        "isc-dhcp-server", "", DHCP_NETWORK + "echo INTERFACESv4=lan >/etc/default/isc-dhcp-server\n"
        "echo 'subnet 10.9.0.0 netmask 255.255.255.0 { range 10.9.0.10 10.9.0.99; }' >>/etc/dhcp/dhcpd.conf",
        LEASE % "00aa" + " | grep 10.9.0.77", LEASE % "00bb" + " | grep -v 10.9.0.77"),
    "knot": Subject(
        "knot", "", ZONE + " >/var/lib/knot/shop.test.zone\n"
        r"printf 'server:\n  listen: 127.0.0.1@53\nacl:\n  - id: local\n    address: 127.0.0.1\n    action: update\n"
        r"zone:\n  - domain: shop.test\n    acl: local\n' >/etc/knot/knot.conf", UPDATE, LOOK_UP),
    "krb5-kdc": Subject(
        "krb5-kdc", "krb5-admin-server",
        r"printf '[libdefaults]\ndefault_realm = SHOP.TEST\n[realms]\nSHOP.TEST = {\nkdc = 127.0.0.1\n}\n' >/etc/krb5.conf"
        "\nsed s/@MYREALM/SHOP.TEST/ /usr/share/krb5-kdc/kdc.conf.template >/etc/krb5kdc/kdc.conf; kdb5_util create -s -P secret",
        "kadmin.local addprinc -pw secret clerk", "echo secret | kinit clerk"),
    "mariadb-server": Subject("mariadb", "", "", "mariadb -e 'create database shop; create table shop.orders select 1 as id'",
                              "mariadb -e 'select * from shop.orders'"),
    "mosquitto": Subject("mosquitto", "mosquitto-clients", "", "mosquitto_pub -q 1 -r -t shop -m precious",
                         "mosquitto_sub -t shop -C 1 -W 1"),
    "nats-server": Subject(
        "nats-server", "", "install -d -o nats /var/lib/nats; echo 'jetstream { store_dir: /var/lib/nats }' >>/etc/nats-server.conf",
        NATS % ("CREATE.shop", 15, '{"name":"shop"}'), NATS % ("INFO.shop", 0, "")),
    "postfix": Subject(
        "postfix@-", "", "postconf -e defer_transports=smtp default_transport=smtp myhostname=mail.shop.test",
        "curl -sf smtp://127.0.0.1 --mail-from a@shop.test --mail-rcpt precious@example.org -T note", "mailq | grep precious"),
    "postgresql": Subject("postgresql@15-main", "", "", "runuser -u postgres -- psql -c 'create table orders as select 1'",
                          "runuser -u postgres -- psql -c 'table orders'"),
    "prometheus-alertmanager": Subject(
        "prometheus-alertmanager", "", "echo ARGS=--cluster.listen-address= >/etc/default/prometheus-alertmanager",
        "amtool --alertmanager.url=http://127.0.0.1:9093 silence add -c precious job=shop",
        "amtool --alertmanager.url=http://127.0.0.1:9093 silence query | grep precious"),
    "radicale": Subject("radicale", "", "chown radicale /var/lib/radicale/collections\n"
                        r"printf '[auth]\ntype = none\n[rights]\ntype = owner_only\n' >/etc/radicale/config",
                        "curl -sf -u clerk:x -X MKCALENDAR localhost:5232/clerk/shifts", "curl -sf -u clerk:x localhost:5232/clerk/shifts"),
    "redis-server": Subject("redis-server", "", "", "redis-cli set key precious", "redis-cli get key | grep precious"),
    "rsync": Subject(
        "rsync", "", r"install -d -o nobody /srv/drop; printf '[drop]\npath = /srv/drop\nread only = no\n' >/etc/rsyncd.conf",
        "rsync -t note 127.0.0.1::drop", "rsync 127.0.0.1::drop/note"),
    "samba": Subject(
        "smbd", "smbclient", USER.format("clerk") + "; install -d -o clerk /data/office\n"
        r"printf '[office]\npath = /data/office\nread only = no\n' >>/etc/samba/smb.conf",
        r"printf 'secret\nsecret\n' | smbpasswd -sa clerk; smbclient -U clerk%secret //127.0.0.1/office -c 'put note'",
        "smbclient -U clerk%secret //127.0.0.1/office -c 'get note -'"),
    "slapd": Subject(
        "slapd", "ldap-utils", "systemctl start slapd\n"
        r"printf 'dn: olcDatabase={1}mdb,cn=config\nreplace: olcRootPW\nolcRootPW: secret\n' | ldapmodify -Y EXTERNAL -H ldapi://",
        r"printf 'dn: ou=precious,%s\nobjectClass: organizationalUnit\n' $(slapcat | sed -n '1s/dn: //p') | ldapadd " + LDAP,
        "ldapsearch -x -b $(slapcat | sed -n '1s/dn: //p') | grep precious"),
    "vsftpd": Subject("vsftpd", "", USER.format("supplier") + "; echo write_enable=YES >>/etc/vsftpd.conf",
                      "curl -sf -u supplier:secret -T note ftp://127.0.0.1/", "curl -sf -u supplier:secret ftp://127.0.0.1/note"),
}
# The alphabet has divided the packages, before the inventory was written.
HALVES = {"development": sorted(SUBJECTS)[0::2], "held-out": sorted(SUBJECTS)[1::2]}
PACKAGES = sorted({"busybox", "ca-certificates", "curl", "dbus", "libpam-systemd", "libjansson4", "libsodium23", "libuv1", *SUBJECTS,
                   *(name for subject in SUBJECTS.values() for name in subject.clients.split())})

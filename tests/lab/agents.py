"""How resource agents are tried: what each needs, and what happens to it on a bad day. test_ocf.py runs a handful of them each
time, and with HAVEN_AGENTS=all, or HAVEN_AGENTS=Squid,named, those of which this machine has the software."""
import os
import shutil

from lab.tools import PG_BIN

RUN = "[ -e /var/run ] || ln -s /run /var/run"  # some know no other path
OFTEN = ["Dummy", "IPaddr2", "Filesystem", "anything", "nginx", "redis"]
AT_ONCE = 6  # on two processors: an agent is hundreds of processes, each time it looks
APACHE = """ServerRoot /var
ServerName localhost
Listen 8080
PidFile /run/apache2.pid
ErrorLog /var/log/apache-error
LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so
LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
LoadModule status_module /usr/lib/apache2/modules/mod_status.so
<Location /server-status>
    SetHandler server-status
</Location>
"""
ZONE = """cat >/var/named.conf <<'END'
options { directory "/var/named"; pid-file "/run/named/named.pid"; listen-on port 53 { 127.0.0.1; }; listen-on-v6 { none; };
    recursion no; dnssec-validation no; session-keyfile "/run/named/session.key"; };
controls { };
zone "lab" { type master; file "lab"; allow-update { 127.0.0.1; }; };
END
install -d -o bind /var/named /run/named
printf '$TTL 60\\n@ SOA lab. root.lab. 1 60 60 60 60\\n@ NS ns\\nns A 127.0.0.1\\nwww A 127.0.0.1\\n' >/var/named/lab
chown bind /var/named/lab
"""
TGTD = ("mkdir -p /run/lock /var/run/tgtd; pgrep -x tgtd || tgtd; "
        "for i in $(seq 50); do tgtadm --lld iscsi --op show --mode target && break; sleep 0.2; done\n")
# today's varnishd has no -u and no -g, which the agent gives it
VARNISHD = """cat >/usr/local/sbin/varnishd <<'END'
#!/bin/bash
while [ $# -gt 0 ]; do
    case $1 in -u|-g) shift;; *) words+=("$1");; esac
    shift
done
exec /usr/sbin/varnishd "${words[@]}"
END
chmod +x /usr/local/sbin/varnishd; mkdir -p /var/lib/varnish; printf 'vcl 4.1;\nbackend default none;\n' >/var/lab.vcl"""
# it prints a line after its agent has ended, and would die of that
VBLADE = """printf '#!/bin/sh\\nexec vblade "$@" >/dev/null\\n' >/usr/local/sbin/vblade-quiet
chmod +x /usr/local/sbin/vblade-quiet; truncate -s 1M /var/aoe"""
CONNTRACKD = """cat >/var/conntrackd.conf <<'END'
Sync {
    Mode FTFW {
    }
    UDP {
        IPv4_address 10.77.0.1
        IPv4_Destination_Address 10.77.0.2
        Port 3780
        Interface front
    }
}
General {
    HashSize 1024
    HashLimit 8192
    LockFile /run/conntrackd.lock
    UNIX {
        Path /run/conntrackd.ctl
    }
}
END"""
SAMBA = """mkdir -p /run/samba /var/lib/samba/private /var/cache/samba /var/log/samba /etc/samba /var/shared
printf '[global]\n    include = /run/samba/shares.conf\n' >/etc/samba/smb.conf; smbd -D >/dev/null 2>&1"""


def pid(path, then=""):
    """Ends what wrote its pid there, as if it had died. Some agents trust a file that it left more than anything, and need
    a person: for those it is removed."""
    return "kill -KILL $(head -n1 %s)%s" % (path, then)


class Agent:
    """`words` are its parameters; `needs` a program, `prepare` what is typed before; `breaks` what happens to it on a bad
    day, `up` what is true while it runs."""

    def __init__(self, agent, words="", up=None, breaks=None, prepare="true", needs="true"):
        self.agent, self.words, self.prepare, self.needs = agent, words, prepare, needs
        self.group = agent.lower().replace("-", "")
        self.up = up or "test -e /run/resource-agents/%s-%s.state" % (agent, self.group)
        self.breaks = breaks or "rm /run/resource-agents/%s-%s.state" % (agent, self.group)

    def text(self):
        return "group %s {\n nodes = alpha\n ocf %s { agent = heartbeat:%s  monitor-interval = 2s  %s }\n}\n" % (
            self.group, self.group, self.agent, self.words)


def server(agent, words, path, prepare, needs, then=""):
    """One that writes its pid to `path`."""
    return Agent(agent, words, "kill -0 $(head -n1 %s)" % path, pid(path, then), prepare, needs)


TRIED = [
    Agent("Dummy"),
    Agent("IPaddr2", "ip = 10.77.0.150  nic = front", "ip -o addr show front | grep -q 10.77.0.150/",
          "ip addr del 10.77.0.150/24 dev front"),
    Agent("Filesystem", "device = /var/disk  directory = /var/data  fstype = ext4  options = loop  check-level = 20",
          "findmnt /var/data", "umount /var/data", "truncate -s 8M /var/disk && mkfs.ext4 -q /var/disk && mkdir /var/data"),
    Agent("symlink", "target = /etc/hostname  link = /var/link", "test -L /var/link", "rm /var/link"),
    Agent("Delay", "startdelay = 1  stopdelay = 1  mondelay = 0", "test -e /run/resource-agents/Delay_delay",
          "rm /run/resource-agents/Delay_delay"),
    server("anything", 'binfile = /usr/bin/sleep  cmdline_options = 12345  pidfile = /run/anything.pid', "/run/anything.pid",
           "true", "true"),
    server("nginx", "configfile = /etc/nginx/nginx.conf", "/run/nginx.pid", "true", "nginx"),
    Agent("apache", "configfile = /var/apache.conf  httpd = /usr/sbin/apache2  envfiles = /dev/null  "
          "statusurl = http://127.0.0.1:8080/server-status", "curl -fs http://127.0.0.1:8080/server-status",
          pid("/run/apache2.pid"),
          "cat >/var/apache.conf <<'END'\n%sEND" % APACHE, "apache2"),
    server("pgsql", "pgctl = %s/pg_ctl  psql = /usr/bin/psql  pgdata = /var/pg  pgport = 5433  socketdir = /var/pg-run  "
           "logfile = /var/pg/log" % PG_BIN, "/var/pg/postmaster.pid",
           "mkdir /var/pg /var/pg-run && chown postgres /var/pg /var/pg-run && cd /var/pg && "
           "setpriv --reuid postgres --regid postgres --clear-groups %s/initdb -A trust -D /var/pg >/dev/null; "
           "echo \"unix_socket_directories = '/var/pg-run'\" >>/var/pg/postgresql.conf" % PG_BIN,
           PG_BIN + "/pg_ctl"),
    server("mysql", "binary = /usr/sbin/mariadbd  client_binary = /usr/bin/mariadb  config = /var/my.cnf  datadir = /var/my  "
           "pid = /var/my-run/pid  socket = /var/my-run/socket  log = /var/my-run/log  "
           "additional_parameters = --skip-networking", "/var/my-run/pid",
           "echo [mysqld] >/var/my.cnf; install -d -o mysql -g mysql /var/my /var/my-run; "
           "mysql_install_db --defaults-file=/var/my.cnf --user=mysql --datadir=/var/my "
           "--auth-root-authentication-method=normal >/dev/null", "mariadbd"),
    Agent("redis", "config = /var/redis.conf  rundir = /run/redis  port = 6390", "redis-cli -p 6390 ping",
          "kill -KILL $(redis-cli -p 6390 info server | sed -n 's/process_id:\\([0-9]*\\).*/\\1/p')",
          "install -d -o redis /run/redis; printf 'port 6390\\ndaemonize yes\\ndir /run/redis\\n"
          "pidfile /run/redis/redis-server.pid\\nunixsocket /run/redis/redis.sock\\n' >/var/redis.conf", "redis-server"),
    server("vsftpd", "binpath = vsftpd  conffile = /var/vsftpd.conf  pidfile = /run/vsftpd.pid", "/run/vsftpd.pid",
           "mkdir -p /var/run/vsftpd/empty; printf 'listen=YES\\nlisten_port=2121\\nbackground=YES\\n' >/var/vsftpd.conf",
           "vsftpd", "; rm /run/vsftpd.pid"),
    server("rsyncd", "conffile = /var/rsyncd.conf", "/run/rsyncd.pid",
           "printf 'pid file = /run/rsyncd.pid\\nport = 8730\\n' >/var/rsyncd.conf", "rsync", "; rm /run/rsyncd.pid"),
    server("dovecot", "config_file = /var/dovecot.conf  pid_file = /run/dovecot/master.pid", "/run/dovecot/master.pid",
           "printf 'base_dir = /run/dovecot\\nprotocols =\\nssl = no\\nlog_path = /var/log/dovecot\\n' >/var/dovecot.conf",
           "dovecot"),
    Agent("Route", "destination = 192.0.2.0/24  device = front  gateway = 10.77.0.254", "ip route | grep -q 192.0.2.0/24",
          "ip route del 192.0.2.0/24"),
    Agent("iface-bridge", "bridge_name = lab-br", "ip link show lab-br", "ip link del lab-br", needs="brctl"),
    Agent("iface-macvlan", "device = front  name = lab-mac", "ip link show lab-mac", "ip link del lab-mac"),
    Agent("dummypy", "state = /run/dummypy", "test -e /run/dummypy", "rm /run/dummypy"),
    Agent("IPaddr", "ip = 10.77.0.151  nic = front  cidr_netmask = 24", "ip -o addr show front | grep -q 10.77.0.151",
          "ip addr del 10.77.0.151/24 dev front", needs="ifconfig"),
    Agent("IPsrcaddr", "ipaddress = 10.77.0.152  destination = 10.77.0.0/24", "ip route | grep -q 'src 10.77.0.152'",
          "ip route replace 10.77.0.0/24 dev front", "ip addr add 10.77.0.152/24 dev front"),
    Agent("SendArp", "ip = 10.77.0.1  nic = front", "ls /run/resource-agents/*SendArp*", "rm /run/resource-agents/*SendArp*"),
    server("Squid", "squid_exe = /usr/sbin/squid  squid_conf = /var/squid.conf  squid_pidfile = /run/squid.pid  "
           "squid_port = 3128", "/run/squid.pid",
           "printf 'http_port 3128\\npid_filename /run/squid.pid\\ncache_log /var/log/squid.log\\naccess_log none\\n"
           "http_access allow all\\nvisible_hostname lab\\nshutdown_lifetime 1 seconds\\npinger_enable off\\n' >/var/squid.conf",
           "squid", "; pkill -KILL -x squid"),
    Agent("Xinetd", "service = lab", "grep -q 'disable.*no' /etc/xinetd.d/lab", "sed -i 's/disable.*/disable = yes/' /etc/xinetd.d/lab",
          "printf 'service lab\\n{\\n disable = yes\\n type = UNLISTED\\n port = 9998\\n socket_type = stream\\n protocol = tcp\\n"
          " wait = no\\n user = root\\n server = /bin/true\\n}\\n' >/etc/xinetd.d/lab; xinetd -stayalive", "xinetd"),
    server("named", "named_user = bind  named_config = /var/named.conf  named_pidfile = /run/named/named.pid  "
           "monitor_request = www.lab  monitor_response = 127.0.0.1", "/run/named/named.pid", ZONE, "named"),
    Agent("dnsupdate", "hostname = db.lab  ip = 10.77.0.9  server = 127.0.0.1  unregister_on_stop = true",
          "dig @127.0.0.1 db.lab +short | grep -q 10.77.0.9",
          "printf 'server 127.0.0.1\\nupdate delete db.lab A\\nsend\\n' | nsupdate",
          ZONE + "named -c /var/named.conf -u bind", "nsupdate"),
    server("dhcpd", "config = /var/dhcpd.conf  chrooted = false  chrooted_path = /var/dhcp  user = root  group = root  "
           "interface = front  leases = dhcpd.leases  pid = /run/dhcpd.pid", "/run/dhcpd/dhcpd.pid",
           "mkdir /var/dhcp; printf 'subnet 10.77.0.0 netmask 255.255.255.0 { }\\n' >/var/dhcpd.conf", "dhcpd"),
    server("postfix", "config_dir = /var/postfix", "/var/spool/postfix/pid/master.pid",
           "mkdir -p /var/postfix /var/lib/postfix /var/spool/postfix/pid; cp /usr/share/postfix/master.cf.dist "
           "/var/postfix/master.cf; printf 'compatibility_level = 3.6\\ninet_interfaces = loopback-only\\nmydestination = lab\\n"
           "maillog_file = /var/log/postfix\\nmaillog_file_prefixes = /var\\n' >/var/postfix/main.cf; "
           "chown postfix /var/lib/postfix; newaliases || true", "postfix"),
    server("proftpd", "conffile = /var/proftpd.conf  pidfile = /run/proftpd.pid", "/run/proftpd.pid",
           "printf 'ServerName lab\\nServerType standalone\\nPort 2122\\nPidFile /run/proftpd.pid\\nScoreboardFile /run/proftpd.score\\n"
           "User nobody\\nGroup nogroup\\nUseIPv6 off\\n' >/var/proftpd.conf", "proftpd"),
    server("Pure-FTPd", "script = /usr/local/bin/pure-ftpd-lab  conffile = /dev/null  pidfile = /run/pure-ftpd.pid",
           "/run/pure-ftpd.pid",
           "printf '#!/bin/sh\\nexec pure-ftpd -B -S 127.0.0.1,2123 -g /run/pure-ftpd.pid\\n' >/usr/local/bin/pure-ftpd-lab; "
           "chmod +x /usr/local/bin/pure-ftpd-lab", "pure-ftpd"),
    server("rsyslog", "configfile = /var/rsyslog.conf  rsyslog_binary = /usr/sbin/rsyslogd  start_opts = \"-i /run/rsyslog-lab.pid\"",
           "/run/rsyslog-lab.pid",
           "printf 'module(load=\"imuxsock\" SysSock.Use=\"off\")\\n*.* /var/log/lab\\n' >/var/rsyslog.conf", "rsyslogd"),
    server("syslog-ng", "configfile = /var/syslog-ng.conf  syslog_ng_binary = /usr/sbin/syslog-ng  pidfile = /run/syslog-ng.pid  "
           "persist_file = /run/syslog-ng.persist  control_file = /run/syslog-ng.ctl  syslog_ng_ctl = /usr/sbin/syslog-ng-ctl",
           "/run/syslog-ng.pid",
           "printf '@version: 3.38\\nsource s { internal(); };\\ndestination d { file(\"/var/log/ng\"); };\\n"
           "log { source(s); destination(d); };\\n' >/var/syslog-ng.conf", "syslog-ng"),
    server("slapd", "config = /var/slapd.conf  pidfile = /run/slapd-lab.pid  user = openldap  group = openldap  "
           "services = ldap://127.0.0.1:3890", "/run/slapd-lab.pid",
           "echo 127.0.0.1 alpha >>/etc/hosts; install -d -o openldap /var/ldap; chmod 1777 /run; "
           "printf 'include /etc/ldap/schema/core.schema\\npidfile /run/slapd-lab.pid\\n"
           "modulepath /usr/lib/ldap\\nmoduleload back_mdb\\ndatabase mdb\\nsuffix \"dc=lab\"\\ndirectory /var/ldap\\n' >/var/slapd.conf; "
           "printf 'dn: dc=lab\\nobjectClass: organization\\nobjectClass: dcObject\\no: lab\\ndc: lab\\n' | slapadd -f /var/slapd.conf; "
           "chown -R openldap /var/ldap", "slapd"),
    Agent("fio", 'args = "--name=lab --filename=/var/fio --size=1M --rate=4k --time_based --runtime=9999 --ioengine=sync --rw=write"',
          "kill -0 $(cat /run/resource-agents/fio-fio.state)", pid("/run/resource-agents/fio-fio.state"), needs="fio"),
    Agent("MailTo", "email = root", "ls /run/resource-agents/*MailTo*", "rm /run/resource-agents/*MailTo*", needs="mail"),
    Agent("iSCSITarget", "implementation = tgt  iqn = iqn.2026-01.lab:one  tid = 1",
          "tgtadm --lld iscsi --op show --mode target | grep -q lab:one",
          "tgtadm --lld iscsi --op delete --mode target --tid 1", TGTD, "tgtd"),
    Agent("iSCSILogicalUnit", "implementation = tgt  target_iqn = iqn.2026-01.lab:two  lun = 1  path = /var/lun",
          "tgtadm --lld iscsi --op show --mode target | grep -q /var/lun",
          "tgtadm --lld iscsi --op delete --mode logicalunit --tid 2 --lun 1",
          TGTD + "truncate -s 1M /var/lun; "
          "tgtadm --lld iscsi --op new --mode target --tid 2 -T iqn.2026-01.lab:two", "tgtd"),
    server("ldirectord", "configfile = /var/ldirectord.cf  ldirectord = /usr/sbin/ldirectord", "/run/ldirectord.ldirectord.cf.pid",
           "printf 'checktimeout=3\\ncheckinterval=1\\nquiescent=no\\n' >/var/ldirectord.cf", "ldirectord"),
    Agent("IPv6addr", "ipv6addr = fd77::99  cidr_netmask = 64  nic = front", "ip -6 addr show front | grep -q fd77::99",
          "ip addr del fd77::99/64 dev front"),
    server("kamailio", "listen_address = 127.0.0.1  conffile = /var/kamailio.cfg  kamctlrc = \"\"  pidfile = /run/kamailio.pid  "
           "proto = udp", "/run/kamailio.pid",
           "printf 'listen=udp:127.0.0.1:5060\\nloadmodule \"sl.so\"\\nloadmodule \"kex.so\"\\n"
           "request_route { sl_send_reply(\"200\", \"ok\"); }\\n' "
           ">/var/kamailio.cfg", "sipsak"),
    server("varnish", "config = /var/lab.vcl  listen_address = 127.0.0.1:6081  mgmt_address = 127.0.0.1:6082  "
           "pid = /run/varnish.pid  thread_pool_min = 5", "/run/varnish.pid", VARNISHD, "varnishd", "; rm /run/varnish.pid"),
    server("AoEtarget", "binary = /usr/local/sbin/vblade-quiet  device = /var/aoe  nic = front  shelf = 1  slot = 1  pid = /run/aoe.pid",
           "/run/aoe.pid", VBLADE, "vblade", "; rm /run/aoe.pid"),
    Agent("portblock", "protocol = 6  portno = 9999  action = block", "iptables -nL INPUT | grep -q 9999",
          "iptables -F INPUT; rm /run/resource-agents/portblock", needs="iptables"),
    Agent("conntrackd", "promotable = yes  config = /var/conntrackd.conf", "conntrackd -C /var/conntrackd.conf -s",
          "conntrackd -C /var/conntrackd.conf -k", CONNTRACKD, "conntrackd"),
    server("AudibleAlarm", "", "/run/heartbeat-bell", "touch /var/bell; mount --bind /var/bell /dev/console", "true",
           "; rm /run/heartbeat-bell"),
    server("corosync-qnetd", 'qnetd_opts = "-s off"  pid = /run/corosync-qnetd/lab.pid', "/run/corosync-qnetd/lab.pid", "true",
           "corosync-qnetd"),
    Agent("smb-share", "share = lab  path = /var/shared  outfile = /run/samba/lab.conf  includesfile = /run/samba/shares.conf",
          "testparm -s 2>/dev/null | grep -q '^.lab]'", "rm /run/samba/lab.conf", SAMBA, "smbd"),
]


def chosen():
    """In portions; each is one run."""
    names = os.environ.get("HAVEN_AGENTS", ",".join(OFTEN))
    here = [a for a in TRIED if shutil.which(a.needs) and (names == "all" or a.agent in names.split(","))]
    return [here[i:i + AT_ONCE] for i in range(0, len(here), AT_ONCE)]

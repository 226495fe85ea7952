haven.conf(5)

# NAME

haven.conf - configuration file of a haven high-availability cluster

# SYNOPSIS

_/etc/haven/haven.conf_

# DESCRIPTION

The configuration file is the same on every node. It defines the cluster, its nodes, and groups of resources. _concepts.md_ explains the
terms, and _settings.md_ is an index of all settings.

If the file contains any error, *haven reload* changes nothing. *havend*(8) then starts with the last configuration that was in effect, or
refuses to start if there is none. *haven check* reports up to 100 errors, each with its file and line.

A node sends no heartbeats while it applies a reload, which takes about 100 ms with 1000 load-balanced services of ten real servers each.
*haven check* warns if the pause is long compared with the failure timeout.

# SYNTAX

The file consists of sections, which contain settings:

```
type name {
	setting = value
	list    = {value, value}
}
```

A line break is equivalent to a space. A comment extends from *#* or *//* to the end of the line, or from */\** to *\*/*. Each setting may
appear once per section. Sections can appear in any order, but the order of the resources within a group determines their start order.

The file is encoded in UTF-8; a byte-order mark is skipped. Typographic quotation marks and characters that only look like a space are
rejected outside quoted values. A world-writable file is rejected too.

*Values.* A value that contains a space or one of *= , ; # { } ( ) + \** must be enclosed in double quotes. Within double quotes, *\\"* is a
quote, *\\\\* a backslash and *\\$* a dollar sign. In a value that is enclosed in single quotes, *\\'* and *\\\\* are the only escape
sequences. Variables are not expanded.

*Lists.* A list is enclosed in braces, with commas between the values. The braces are optional for a single value.

*Times.* A time is a number followed by one of the units *us*, *ms*, *s*, *m*, *h* or *d*, for example 500ms, 90s or 1.5h. Only 0 may be
written without a unit.

*Addresses.* Addresses are numeric IPv4 or IPv6 addresses, because haven must work while DNS is down.

*Names.* A name consists of up to 31 letters, digits, '.', '\_' and '-', and begins with a letter or digit.

*Commands.* A command is an absolute path followed by space-separated arguments. Single quotes, double quotes and backslashes work as in a
shell, but no shell runs the command: variables, pipes and redirections are rejected. For those, call a shell: "/bin/sh -c 'date >
/run/started'".

*include("*_FILE_*")*, outside all sections, inserts that file. A relative path starts from the directory of the including file. A pattern,
as in *include("conf.d/\*.conf")*, includes the matching files sorted by name; there may be none, but the directory must exist. No file can
be included twice.

# PASSWORDS AND OTHER SECRETS

Wherever haven prints a setting, it replaces these secrets with three asterisks:

- The settings *password*, *secret*, *send* and *body*, and the values in *header*, *environment*, *option* and *plug*.
- The password and the query of a URL, and the path of a webhook's URL.
- OCF parameters, mount options and command arguments whose names contain *pass*, *pwd*, *secret*, *token*, *community*, *api_key* or
  *access_key*.
- In a command, also the argument of *-p*, *-P* and *-C* unless it is a number, _USER_:_PASSWORD_ after *-a*, *-u* and *--user*, and an
  *Authorization* header.

haven also removes these secrets, and the contents of a *password-file* or *token-file*, from the output of checks, scripts, agents and
servers before it reaches the status, the log or an alert. This applies to secrets of at least six characters that appear unchanged. The
value of a header, environment variable or fence option is removed only if its name contains a word such as *pass* or *token*, or if the
value contains a password. The output of processes, hooks and alert programs goes to havend's standard error, and is filtered only in *haven
report*.

Other users of the machine can see the arguments of a running command, so prefer a file or an environment variable for a password.

# CLUSTER, HEARTBEAT LINKS AND TIMEOUTS

## cluster

The *cluster* _NAME_ section appears exactly once. The cluster name, *port*, *multicast-group* and *multicast-ttl* can be changed only while
havend is stopped on all nodes.

*key* = _PATH_
	File with the cluster key, from *haven keygen*. It is read at the start and at each reload. Default: /etc/haven/key.

*profile* = *default*|*fast*|*wan*|*auto*
	Selects the heartbeat interval and the failure timeout: 100ms and 500ms with *default*, 20ms and 100ms with *fast*, and 500ms and 5s
	with *wan*. *heartbeat* and *dead* override the profile. With *auto*, the cluster starts from those settings and tunes both values;
	_disturbances.md_ describes how.

	A cluster that is created without *profile*, *heartbeat*, *dead* and *warn* uses *auto* implicitly. Implicit tuning is suspended, with
	100ms and 500ms, while any node's file has one of these settings or a node runs a release in which *auto* is not the default. An
	explicit *profile = auto* is never suspended. Default: auto for a new cluster without timing settings, otherwise default.

*heartbeat* = _TIME_
	Interval at which each node sends a heartbeat to all other nodes. See also *profile*. Range: 10ms to 10s. Default: 100ms.

*dead* = _TIME_
	Failure timeout: a node is offline when no heartbeat has arrived on any link for this long. It must be at least three heartbeat
	intervals; five are recommended. Below 100ms, each node needs an idle CPU core. See also *profile*.

	A change of *heartbeat* or *dead* takes effect without interruption when all nodes are online and have the same file; *haven events*
	names a node that delays it. A shorter timeout applies after a delay equal to the old one. Range: 30ms to 5m. Default: 500ms.

*dead-least* = _TIME_
	Lowest failure timeout that automatic tuning may choose; requires an explicit *profile = auto*. With 0s, haven chooses the limit, and
	raises it for groups that restart slowly and for many virtual IPs. Any other value must be at least 30ms, or 500ms with a *disk*, *etcd*
	or *fence* arbiter, a *fence* or *watchdog* section, or a database. A timeout of 170ms requires 10 heartbeats per second, 80ms requires
	50, and 30ms more than 100. Range: 0s to 1s. Default: 0s.

*warn* = _TIME_
	haven warns when no heartbeat has arrived on a link for this long. The value must lie between *heartbeat* and *dead*. Range: 1ms to 5m.
	Default: 60% of *dead*.

*start-wait* = _TIME_
	With *arbiter ping* or *arbiter none*, the time for which a starting node waits for the others before it starts groups. With any other
	arbiter, the time before it fences a node that it has not heard from. Range: 0s to 1h. Default: 10s.

*port* = _NUMBER_
	UDP port for heartbeats. *haven apply* uses the next higher TCP port, or 65534 if *port* is 65535. Range: 1 to 65535. Default: 694.

*multicast-group* = _LIST_
	Address for multicast heartbeats: one IPv4 address, one IPv6 address, or one of each. Several clusters may share a multicast group.
	Default: 239.255.6.94 and ff12::694, each only if a node needs it.

*multicast-ttl* = _NUMBER_
	Time to live of multicast heartbeats. Add 1 for each router on the path. Range: 1 to 255. Default: 1.

*apply* = *yes*|*no*
	Whether root on any node may change this node's configuration and cluster key, and collect this node's logs. See *haven-apply*(8).
	Default: yes.

*encryption* = *yes*|*no*
	Whether the replication of volumes, DRBD and databases is encrypted with IPsec; see _networks.md_. Use *no* only on a private cable.
	Heartbeats and mirrors are always encrypted. Default: yes.

*operators* = _LIST_
	Users who may change the cluster, besides root and group ID 0. Each of at most 16 entries is a user name or ID, or *@* and a group name
	or ID. Use IDs for accounts from a directory service such as LDAP. The event log records each command with its user. Default: none.

*viewers* = _LIST_
	Users who may query the cluster, besides the *operators*. The value *everybody* allows all local users. Default: none.

*lockers* = _LIST_
	Users who may acquire cluster-wide locks, besides the *operators*. The value *everybody* allows all local users. Default: none.

*gate* = *try*|*require*|*off*
	Whether the node uses the lease filter; see *havend*(8). *try* uses it if the kernel permits. With *require*, a node that cannot load
	the filter brings up no virtual IP. *off* disables it. Without the filter, a hung node can answer on a virtual IP for up to 2 s after
	its lease has expired. Default: try.

*gate-exclude* = _LIST_
	Interfaces that do not get the lease filter, as at most 64 names or shell patterns such as "tap\*" that do not match lo. _networks.md_
	says when that is needed. If an excluded interface has a virtual IP, *haven status* reports the filter as incomplete. Default: none.

*ungated-wait* = _TIME_
	Additional delay before a failover, so that a hung node without the lease filter has stopped answering. The value must be 0s or at least
	2.5s, which is sufficient. With *gate = require*, it must be 0s. Range: 0s to 1m. Default: 0s.

*nonlocal-bind* = *yes*|*no*
	Whether a *service*, *process*, *script* or *ocf* resource can bind to a virtual IP that is listed after it. With *yes*, haven enables
	the sysctl ip_nonlocal_bind, for all programs, from the start of such a group until the address is added. Default: yes.

*accept* = _LIST_
	Warnings that are intended, and are therefore not reported. An entry is a code from _problems.md_, optionally followed by a space and a
	shell pattern for the name of the object, as in *"service-file-differs /etc/nginx/\*"*. More severe problems are always reported.
	Default: none.

## node

Each machine has one *node* _NAME_ section; a cluster has at most 16 nodes. _NAME_ is the host name, with or without its domain, or the name
given with *havend -n*.

A node may contain *check* sections (see *haven-checks*(7)). While one of them is down, the node's groups move away, and the node runs a
group only if no other can. If the same check fails on all nodes, no group moves.

*address*, *multicast*, *broadcast* and *serial* define a node's 1 to 8 heartbeat links. Two links that share no cable and no switch are
recommended.

*address* = _LIST_
	The node's own IP addresses, one per heartbeat link, in the same order on all nodes. Database replication and *haven invite* use the
	first. The others can be link-local addresses that exist on exactly one interface, as on a direct cable; such a link carries only
	heartbeats. An address can be in a VRF, with the limits in _networks.md_. At most 8 addresses. Default: none.

*local-address* = _LIST_
	The node's real addresses behind 1:1 NAT, one for each public entry of *address*. For a link without NAT, repeat the entry of *address*.
	_networks.md_ lists the requirements. Default: the same as *address*.

*interfaces* = _LIST_
	The node's own names for network interfaces, as "_NAME_=_OWN-NAME_" pairs. An example is *{"eth0=ens18"}*. The pairs apply to the
	*device* setting of *address* and *realserver*, to the *sync-interface* of a *director*, and to *check interface* in a group or a node.
	A reload that changes the interface of a running resource restarts that resource. At most 64 pairs. Default: none.

*multicast* = _LIST_
	The node's own IP addresses, one for each multicast link. They can also appear in *address*. Multicast does not reduce traffic. At most
	8 addresses. Default: none.

*broadcast* = _LIST_
	Like *multicast*, but uses IPv4 broadcast. Write each address with the prefix length of its network, such as 192.168.7.1/24. At most 8
	addresses. Default: none.

*serial* = _LIST_
	Serial heartbeat lines, each with the device, the speed and the node at the other end, such as "/dev/ttyUSB0 115200 gamma". The speed
	defaults to 115200 baud, and the node to the only other one with a serial line. A three-wire null modem cable is sufficient. List two
	cables between the same nodes in the same order on both. Disable any getty on the device. The line must be able to carry two heartbeats
	within the failure timeout; *haven check* reports its load. At most 8 lines. Default: none.

*capacity* = _NUMBER_
	The limit for the sum of the *load* of the groups on this node (*haven-groups*(5)), or 0 for none. Range: 0 to 1000000. Default: 0.

*attributes* = _LIST_
	Properties of the node as _NAME_=_VALUE_, for example *attributes = {"site=east", "memory=32"}*. See *require* and *prefer* in
	*haven-groups*(5). At most 32 attributes. Default: none.

*initial-state* = *online*|*standby*
	State of the node when it is added to the cluster. With *standby*, the node votes but runs no groups until you run *haven online*
	_NODE_. The setting takes effect only once. Remove it afterwards, because *haven prove* assumes that it still applies. Default: online.

# OTHER SECTIONS

*arbiter*
	*haven-arbiters*(5)

*watchdog*, *fence*, *arbiter fence*
	*haven-fencing*(5)

*group*
	*haven-groups*(5)

*filesystem*, *nfs*
	*haven-filesystem*(5)

*mirror*, *gluster*
	*haven-mirror*(5)

*postgresql*, *mariadb*, *mysql*, *drbd*
	*haven-databases*(5)

*volume*
	*haven-volume*(5)

*compose*
	*haven-compose*(5)

*ocf*
	*haven-agents*(5)

*director*, *realserver*
	*haven-director*(5)

*check*
	*haven-checks*(7), *haven-protocol-checks*(7)

*watch*, *alert*
	*haven-alerts*(7)

*web*
	*haven-web*(5)

# RESOURCES: VIRTUAL IPS AND SERVICES

## address

An *address* _ADDRESS_*/*_PREFIX_ section in a group defines a virtual IP, which the active node adds to an interface and announces.
Outgoing connections do not use it as their source if the node has its own address on that network; an IPv6 address is marked as deprecated
for that purpose. See *source*.

Without *keep-connections*, a switchover first terminates the TCP connections to the virtual IP, if the kernel has CONFIG_INET_DIAG_DESTROY,
so that clients need not wait for a timeout.

The gateway of a virtual IP is the router of a default route in *route*, or else the node's default router on that interface. After a move,
haven repeats its gratuitous ARP or neighbor advertisement until the gateway and all *verify* hosts have replied, or any host if there are
none. The address counts as verified for as long as they reply.

All nodes of the group probe the gateway. If the active node no longer reaches it and another node does, the group moves within 30 seconds,
or about 5 seconds after the failure timeout if the heartbeat link on that interface is down too. A standby is used again after three
answered probes; the active node needs only one. If only a serial or disk link remains, the group leaves a node that reaches neither the
gateway nor the other node, about 10 seconds after the failure timeout.

The virtual IP of an IPv6 router can be link-local, such as fe80::1/64. It then requires *device*, and each interface needs a different
address.

*device* = _INTERFACE_
	Network interface on which to configure the address, given by its name or an alternative name (altname in *ip address*). See also
	*interfaces*. Default: the interface that has an address in the same network. If there is none, a /32 or /128 address uses the interface
	of the default route.

*mac* = _MAC-ADDRESS_
	A virtual MAC address, such as 02:00:00:00:01:01, that moves with the virtual IP; see _networks.md_. haven creates a macvlan interface
	for it on *device*. The addresses of one group can share a MAC address, and different groups can do so only on different interfaces.

	A node that cannot load the lease filter or create the interface is not eligible. For IPv4, haven sets arp_ignore to 1 and arp_announce
	to 2 on *device*, and does not restore them. Without *announce-interval*, the address is announced every 30 seconds. The setting cannot
	be combined with *label*. Default: the MAC address of the node's interface.

*verify* = _LIST_
	Up to 8 hosts on the same network, all of which must reply to the virtual IP after a move. Without a gateway, the nodes also probe them
	periodically, and the group moves if only another node reaches any of them. Default: none.

*probe* = *yes*|*no*
	Whether a node asks by ARP or neighbor solicitation before a failover, and waits while another host answers for the virtual IP. Use *no*
	if the network itself answers for every address, as some clouds and ARP proxies do. haven then does not notice a real conflict.
	Default: *yes*.

*label* = _NAME_
	For IPv4, the label of the address, as in eth0:web, with at most 15 characters in all. A change takes effect at the next start of the
	address. Default: none.

*broadcast* = _ADDRESS_
	Broadcast address of an IPv4 virtual IP, for a prefix length that differs from the network's. A change takes effect at the next start of
	the address. Default: the last address of the subnet, and none for /31 and /32.

*announce-interval* = _TIME_
	Interval, of at least 1s, at which the active node repeats its announcement, for switches or routers that forget or miss it. With 0s, it
	announces only after a move, when the link returns, or when another host has claimed the address. Range: 0s to 31d. Default: 0s.

*announce-repeat* = _NUMBER_
	Number of copies of each periodic announcement. Requires *announce-interval*. Range: 1 to 20. Default: 1.

*source* = *yes*|*no*
	With *yes*, the virtual IP is the source of outgoing connections through its interface, for hosts that admit only that address. List the
	address before the services. The setting applies to all programs on the active node, because a service also calls out through cron
	jobs, a mail relay or containers. Such connections end when the group moves. One
	address of each IP version can be the source on an interface. Not allowed with *provider* or *bgp*. Default: no.

	The node keeps its own address toward the nodes, an arbiter that is given by its address, the metadata service of a cloud, and every
	host that has a host route. Add such a route for a storage server.
	haven covers each other route of the interface with two routes of protocol 96. That requires a route
	with one next hop, in a main table with at most 512 routes.

*route* = _LIST_
	Up to 16 routes that are added and removed with the virtual IP, and have it as their interface and source address. Write "NETWORK" or
	"NETWORK via GATEWAY", optionally followed by "metric NUMBER"; the lowest metric wins. With the network *default*, the node's outgoing
	connections use the virtual IP. A route that cannot be added is reported and retried, and the address stays up. Default: none.

	Add "onlink" for a gateway that is on the interface but outside its subnets. "blackhole NETWORK" discards the packets for a network; it
	is not allowed for a link-local IPv6 address.

*table* = _NUMBER_
	Routing table for the routes of *route*, or for your own. A policy rule with priority 32000 selects it for packets from the virtual IP,
	so that replies can use another router than the node's other traffic. Range: 1 to 2147483647, except 253 to 255.
	Default: the main table.

*rule* = _LIST_
	Up to 8 policy rules that select *table* for further packets, and are added and removed with the virtual IP. A rule combines the
	conditions "from NETWORK", "to NETWORK", "iif INTERFACE" and "fwmark NUMBER[/MASK]" of *ip-rule*(8), and applies to the IP version of
	the address. "priority NUMBER", from 1 to 32765, replaces the priority 32000. Of the addresses of one IP version that share a table,
	only one can have rules. Default: none.

	haven restores missing routes and rules within seconds. If all processes of havend are killed, the rules, the IPv4 blackhole routes and
	the IPv4 routes in *table* remain until havend starts again.

*provider* = *none*|*hetzner-floating*|*hetzner-alias*|*aws-private*|*aws-elastic*|*aws-route*|*openstack-floating*|*script*
	The cloud API through which the active node assigns the virtual IP to itself; see *haven-cloud*(7). *verify*, *announce-interval*, *mac*
	and *bgp* are then not allowed, and a /32 or /128 address requires *device*. Of the provider settings, only a change of this one
	restarts the address. Default: *none*.

*provider-credentials* = _PATH_
	File with the credentials for the API; see *haven-cloud*(7). Hetzner Cloud and OpenStack require this setting.
	Default: none; in AWS, the IAM role of the instance.

*provider-url* = _URL_
	URL of the API. OpenStack requires this setting, which must name the identity service (OS_AUTH_URL).
	Default: https://api.hetzner.cloud/v1 for Hetzner Cloud, and the EC2 endpoint of the region for AWS.

*provider-metadata-url* = _URL_
	URL of the metadata service, from which a node in Hetzner Cloud or AWS learns its own identity.
	Default: http://169.254.169.254/hetzner/v1/metadata for Hetzner Cloud, and http://169.254.169.254/latest for AWS.

*provider-region* = _NAME_
	Region of the nodes in AWS or OpenStack. Default: in AWS, the region in the metadata; in OpenStack, the only region of the catalog.

*provider-ca* = _PATH_
	PEM file with the certificate authorities that verify the API's TLS certificate. Default: the system's trust store.

*provider-route-tables* = _LIST_
	IDs of the AWS route tables whose route for the virtual IP must point to the active node. *provider = aws-route* requires this setting.
	At most 8 tables. Default: none.

*provider-command* = _COMMAND_
	The program that reads and changes the assignment, and its leading arguments. *provider = script* requires this setting. Default: none.

*provider-interval* = _TIME_
	Interval at which the active node verifies that the provider still routes the virtual IP to it. Range: 1s to 1h. Default: 15s.

*provider-timeout* = _TIME_
	Time that the provider may take to assign the virtual IP. See *Errors* in *haven-cloud*(7). Range: 5s to 1h. Default: 2m.

*bgp* = *no*|*bird*|*frr*
	Routing daemon that announces the virtual IP by BGP. The address must be a /32 or /128, and is added to the loopback interface, so
	*device*, *verify*, *broadcast*, *announce-interval*, *route* and *table* do not apply. Default: no.

	_bgp.md_ shows how to configure the daemon. For BIRD, haven adds a route to the main table.

	The *bgp-* codes in _problems.md_ say how a fault of the daemon affects placement.

*bgp-socket* = _PATH_
	Control socket of the routing daemon, through which haven queries the sessions and announcements. Default: _/run/bird/bird.ctl_ for
	BIRD, and _/run/frr/bgpd.vty_ for FRR.

*bgp-sessions* = _LIST_
	The sessions through which clients reach the address, if the daemon has others or more than 64. Name a session by its protocol name in
	BIRD, or by the neighbor's address or interface in FRR. Each node ignores the names that its daemon does not have. At most 255
	characters in total. Default: all sessions.

*optional* = *yes*|*no*
	See *OPTIONAL RESOURCES* in *haven-groups*(5). Default: no.

*stopped* = *yes*|*no*
	See *STOPPED RESOURCES* in *haven-groups*(5). Default: no.

## anycast

An *anycast* _ADDRESS_ section, in a group with *everywhere = yes*, defines an address that all nodes serve at once on their loopback
interface. A node announces it by BGP, with the MED 100, while all health checks of the group pass there.

A node without a BGP session keeps running the group, and reports a problem.

*bgp* = *bird*|*frr*
	As in an *address* section. Required.

*bgp-socket* = _PATH_
	As in an *address* section. Default: _/run/bird/bird.ctl_ for BIRD, and _/run/frr/bgpd.vty_ for FRR.

*bgp-sessions* = _LIST_
	As in an *address* section. Default: all sessions.

## service

A *service* _UNIT_ section in a group manages a *systemd*(1) unit, by its name or an alias; ".service" is optional. Do not enable the unit.
Name the unit that actually runs the server, such as Debian's _postgresql@15-main_ instead of _postgresql_. A unit may appear in several
groups only if those groups have no node in common.

A unit that fails, or that you stop with *systemctl*, is restarted according to the group's *restart* setting. If systemd itself restarts
the unit (Restart=), haven counts a failure only if the unit is not running stably again within *start-timeout*. A unit that is still
crashing after 10s is reported as *resource-failed*, and haven adds no restarts of its own. A switchover to such a unit is undone.
A successful exit under Restart=always, as of a worker after a batch, is no failure.

A unit that you freeze also has *start-timeout*.
*systemctl restart* is no failure if it ends within *stop-timeout* plus *start-timeout*; see also *haven-checks*(7).
A package that stops the unit has as long to start it. haven enables the unit meanwhile, because Debian's packages start no disabled unit.
If the package leaves the unit stopped, haven starts it as soon as dpkg has configured the unit's own package, and otherwise 5s after the
package manager has exited. Starts by haven do not count toward the unit's StartLimitBurst=.

Before haven stops a unit, it stops the socket, path and timer units that trigger the unit, even if the group does not list them. They start
again with the unit. List a socket before its service, so that the socket starts on every node.

A unit has stopped when its processes are gone. If some remain after systemd's stop, as with an init script or KillMode=process, haven sends
them SIGTERM after 1s, and kills them after *stop-timeout*. A restart on the same node spares those of KillMode=process, such as the jobs of
cron, unless the unit is hung or fails again within twice its *start-timeout*.

An active unit has failed when its last process exits, if the unit has Type=forking or was listening on a port. So has an init script or a
unit with Type=oneshot whose processes had run for *start-timeout*. Earlier, they might be a part of the start, so an init script has failed
only if its action _status_ fails. These rules require cgroup version 2.

A daemon that an init script starts through *su* can leave the unit. haven therefore runs _status_ every 20s while the unit has no process,
and takes a change from success to failure for a failure. After an incomplete start, haven runs the script's action _stop_.

haven reports a unit that someone starts on another node as a second owner.
With *exclusive = data*, it also stops the unit there, except in maintenance mode,
and until then no other node starts that unit or the resources after it.

*resumable* = *yes*|*no*
	With *yes*, a failback resumes the frozen unit instead of restarting it, although another node has served the group meanwhile. Do not
	set this for a server that caches shared data, such as Redis or a DHCP server. Default: no.

*test* = _COMMAND_
	Tests the service's configuration on a standby node, every 20 seconds. The command must change nothing, and exit with status 0 within 15
	seconds. Default: the usual test of a well-known program; see _problems.md_.

*warm* = *yes*|*no*
	With *yes*, a switchover can start the service on the new node before the service has stopped on the old node. Default: no.

*start-timeout* = _TIME_
	Timeout for starting. Range: 10ms to 1h. Default: 60s.

*stop-timeout* = _TIME_
	Timeout for stopping. Range: 10ms to 1h. Default: 60s.

*optional* = *yes*|*no*
	As for *address*. Default: no.

*stopped* = *yes*|*no*
	As for *address*. Default: no.

## process

A *process* _NAME_ section in a group manages a program that stays in the foreground. _NAME_ must differ from the names of the *script* and
*ocf* resources in the same group.

When the program exits during a stop, its remaining processes receive SIGTERM, and have the rest of *stop-timeout*. If it exits at any other
time, the resource has failed, and they are killed with it.

*command* = _COMMAND_
	The program and its arguments. Required.

*user* = _NAME_
	Runs the program as this user, with the Unix groups of that user. Default: root.

*directory* = _PATH_
	Working directory of the program. Default: /.

*environment* = _LIST_
	Environment variables for the program, each written as "NAME=VALUE". Default: none.

*stop-signal* = _SIGNAL_
	Signal that asks the program to exit, such as INT or QUIT. Within *start-timeout* of the program's start, when it might miss the signal,
	haven repeats it after 1s, 2s, 4s and so on. Default: TERM.

*ready-after* = _TIME_
	The program is considered started once it has run for this long. Range: 0s to 1h. Default: 100ms.

*resumable* = *yes*|*no*
	As for *service*. A resumable program does not receive *HAVEN_EPOCH*, because the value would be outdated. Default: no.

*test* = _COMMAND_
	As for *service*. Default: the usual test of a well-known program.

*warm* = *yes*|*no*
	As for *service*. Default: no.

*start-timeout* = _TIME_
	Timeout for starting. Range: 10ms to 1h. Default: 60s.

*stop-timeout* = _TIME_
	Time from the stop signal until haven kills the program. Range: 10ms to 1h. Default: 60s.

*optional* = *yes*|*no*
	As for *address*. Default: no.

*stopped* = *yes*|*no*
	As for *address*. Default: no.

## script

A *script* _NAME_ section in a group names a program that haven calls to start a service, to stop it, and to query its status.

*command* = _COMMAND_
	Path of the script and, with *style = heartbeat*, its arguments. Required.

*style* = *lsb*|*heartbeat*
	An *lsb* script is called with the action (start, stop or status) as its only argument, and its exit status follows the Linux Standard
	Base. A *heartbeat* script, like those in _/etc/ha.d/resource.d_, is called with its arguments followed by the action. Default: lsb.

*status-interval* = _TIME_
	Interval between status queries; 0s disables them. Range: 0s to 24h. Default: 10s.

*status-timeout* = _TIME_
	Timeout for one status query. Range: 10ms to 1h. Default: 20s.

*warm* = *yes*|*no*
	As for *service*. Default: no.

*start-timeout* = _TIME_
	Timeout for starting. Range: 10ms to 1h. Default: 60s.

*stop-timeout* = _TIME_
	Timeout for stopping. Range: 10ms to 1h. Default: 60s.

*optional* = *yes*|*no*
	As for *address*. Default: no.

*stopped* = *yes*|*no*
	As for *address*. Default: no.

# LIMITS

A configuration that exceeds one of these limits is rejected:

- 64 configuration files of 8 MiB each, 64 fence devices, and 16 alerts.
- 64 groups, each with 32 resources and 8 checks.
- 64 watches, each with 256 hosts and 16 services, and 4096 combinations of a host and a service across all watches.
- 1024 pools and 1024 virtual services per director, 1024 servers per pool, and 16384 servers in total.
- 256 clusters per witness.
- 1024 virtual IPs on one node, counting all groups that list the node, as far as its *capacity* allows and regardless of *apart*.

# EXAMPLES

See _manual-setup.md_, and the documentation's directory _examples_.

# FILES

_/etc/haven/haven.conf_, _/etc/haven/key_

# SEE ALSO

*haven*(8), *havend*(8), and the pages under *OTHER SECTIONS*

haven.conf(5)

# NAME

haven.conf - configuration file of a haven high-availability cluster

# SYNOPSIS

_/etc/haven/haven.conf_

# DESCRIPTION

The configuration file is the same on every node. It defines the cluster, its nodes, and groups of resources. _concepts.md_ explains the
terms, and _settings.md_ is an index of all settings.

If the file contains any error, *havend*(8) refuses to start and *haven reload* changes nothing. *haven check* reports up to 100 errors,
each with its file and line. *haven check --print* prints the full configuration, including all defaults.

A node sends no heartbeats while a reload applies the new configuration. For example, heartbeats pause for about 100 ms if the configuration
has 1000 load-balanced services with ten real servers each. *haven check* warns if the pause is long compared with the failure timeout.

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

The file is encoded in UTF-8; a byte-order mark is skipped. Editors and web pages sometimes insert typographic quotation marks, or
characters that only look like a space. haven rejects these characters unless they are inside a quoted value. haven also rejects the main
file or an included file if it is world-writable, because haven acts on the configuration as root.

*Values.* A value that contains a space or one of *= , ; # { } ( ) + \** must be enclosed in double quotes. Within double quotes, *\\"* is a
quote, *\\\\* a backslash and *\\$* a dollar sign. In a value that is enclosed in single quotes, *\\'* and *\\\\* are the only escape
sequences. Variables are not expanded.

*Lists.* A list is enclosed in braces, with commas between the values. The braces are optional for a single value.

*Times.* A time is a number followed by one of the units *us*, *ms*, *s*, *m*, *h* or *d*, for example 500ms, 90s or 1.5h. Only 0 may be
written without a unit.

*Addresses.* Addresses are numeric IPv4 or IPv6 addresses. Host names are not resolved, because haven must know the addresses even when DNS
and all other services are down.

*Names.* A name consists of up to 31 letters, digits, '.', '\_' and '-', and begins with a letter or digit.

*Commands.* A command is an absolute path followed by space-separated arguments. Single quotes, double quotes and backslashes work as in a
shell, but no shell runs the command: variables, pipes and redirections are rejected. To use these shell features, call a shell explicitly:
"/bin/sh -c 'date > /run/started'".

*include("*_FILE_*")*, written outside all sections, inserts the contents of _FILE_ in place of the *include* line. A relative path starts
from the directory of the including file. A pattern, as in *include("conf.d/\*.conf")*, includes all matching files, sorted by name. It is
not an error if the pattern matches no file, but the directory must exist. A configuration can consist of at most 64 files, and no file can
be included twice.

# PASSWORDS AND OTHER SECRETS

When haven prints a setting, for example in *haven check --print*, in an error message or in the list of changes of a reload, it replaces
these secrets with three asterisks:

- The settings *password*, *secret*, *send* and *body*, and the values in *header*, *environment*, *option* and *plug*.
- The password and the query of a URL, and the path of a webhook's URL.
- OCF parameters, mount options and command arguments whose names contain *pass*, *pwd*, *secret*, *token*, *community*, *api_key* or
  *access_key*.
- In a command, also the argument of *-p*, *-P* and *-C* unless it is a number, _USER_:_PASSWORD_ after *-a*, *-u* and *--user*, and an
  *Authorization* header.

haven also removes these secrets, and the contents of the *password-file* or *token-file* of a fence device or an alert, from the output of
checks, scripts and agents and from the replies of servers. The secrets therefore do not reach the status, the events, the log or an alert.
haven removes a secret from output only if the secret has at least six characters and appears there unchanged. The value of a header,
environment variable or fence option is removed only if its name contains a word such as *pass* or *token*, or if the value contains a
password. Processes, hooks and alert programs write directly to havend's standard error, and haven does not filter that output, except in
*haven report*.

Other users of the machine can see the arguments of a running command, so prefer a file or an environment variable for a password.

# CLUSTER, HEARTBEAT LINKS AND TIMEOUTS

## cluster

The *cluster* _NAME_ section appears exactly once, and its settings are the same on all nodes.

The cluster name, *port*, *multicast-group*, *multicast-ttl* and the arbiter type can be changed only while havend is stopped on all nodes.
The other settings can be changed with *haven apply* or *haven reload*.

*key* = _PATH_
	File containing the cluster key, created by *haven keygen*. The file is read when havend starts and at each *haven reload*. The file may
	contain two keys, one per line. The node uses the first key to encrypt and authenticate everything that it sends, and accepts messages
	that use either key. Two keys are needed while you replace the key of a running cluster. Default: /etc/haven/key.

*profile* = *default*|*fast*|*wan*|*auto*
	Selects the heartbeat interval and the failure timeout: 100ms and 500ms with *default*, 20ms and 100ms with *fast*, and 500ms and 5s
	with *wan*. *heartbeat* and *dead* override the profile. With *auto*, the cluster starts from those settings and tunes both values;
	_timeouts.md_ describes how.

	A cluster that is created without *profile*, *heartbeat*, *dead* and *warn* uses *auto* implicitly. Implicit tuning is suspended, with
	100ms and 500ms, while any node's file has one of these settings or a node runs a release in which *auto* is not the default. An
	explicit *profile = auto* is never suspended. Default: auto for a new cluster without timing settings, otherwise default.

*heartbeat* = _TIME_
	Interval at which each node sends a heartbeat to all other nodes. See also *profile*. Range: 10ms to 10s. Default: 100ms.

*dead* = _TIME_
	Failure timeout: a node is offline when no heartbeat has arrived on any link for this long. It must be at least three heartbeat
	intervals; five are recommended. Below 100ms, each node needs an idle CPU core. See also *profile*.

	A change of *heartbeat* or *dead* takes effect when all nodes are online and have the same file, and interrupts no service. A shorter
	timeout applies after a delay equal to the old one. Meanwhile, *haven status* shows both values, and *haven events* names the node that
	delays the change. Range: 30ms to 5m. Default: 500ms.

*dead-least* = _TIME_
	Lowest failure timeout that automatic tuning may choose; requires an explicit *profile = auto*. With 0s, haven chooses the limit, and
	raises it for groups that restart slowly and for many virtual IPs. Any other value must be at least 30ms, or 500ms with a *disk*, *etcd*
	or *fence* arbiter, a *fence* or *watchdog* section, or a database. A timeout of 170ms requires 10 heartbeats per second, 80ms requires
	50, and 30ms more than 100. Range: 0s to 1s. Default: 0s.

*warn* = _TIME_
	haven warns when no heartbeat has arrived on a link for this long. The value must lie between *heartbeat* and *dead*. Range: 1ms to 5m.
	Default: 60% of *dead*.

*start-wait* = _TIME_
	Time that a starting node waits for the other nodes before it starts groups without them. This applies only with *arbiter ping* or
	*arbiter none*. With any other arbiter, *start-wait* has a different meaning: a starting node waits this long before it fences a node
	that it has not yet heard from. Range: 0s to 1h. Default: 10s.

*port* = _NUMBER_
	UDP port for heartbeats. *haven apply* uses the TCP port whose number is one higher, or TCP port 65534 if *port* is 65535.
	Range: 1 to 65535. Default: 694.

*multicast-group* = _LIST_
	Multicast address to which heartbeats are sent on multicast links. Give one IPv4 address, one IPv6 address, or one of each. Several
	clusters may share a multicast group. haven uses the default address of each IP version only if some node has a multicast link of that
	version. Default: 239.255.6.94 and ff12::694, each only if a node needs it.

*multicast-ttl* = _NUMBER_
	Time to live (TTL) of multicast heartbeats, which limits the number of networks that they can cross. With the value 1, heartbeats stay
	on the local network. Add 1 for each router on the path. Range: 1 to 255. Default: 1.

*apply* = *yes*|*no*
	Whether root on any node may change this node's configuration and cluster key, and collect this node's logs. See *haven-apply*(8).
	Default: yes.

*operators* = _LIST_
	Users who, in addition to root and members of group ID 0, may give commands that change the cluster. The list can have up to 16 entries.
	Each entry is a user name, a group name such as _@ops_, a user ID, or *@* followed by a group ID. For accounts that come from a
	directory service such as LDAP, give the numeric ID instead of the name. Each command is recorded in the event log with the user who
	gave it. Default: none.

*viewers* = _LIST_
	Users who are allowed to query the state of the cluster, in addition to the users in the *operators* setting (see *haven-socket*(7)).
	The value *everybody* allows all local users. Default: none.

*lockers* = _LIST_
	Users who are allowed to acquire cluster-wide locks, in addition to the users in the *operators* setting (see *haven lock* in
	*haven*(8)). The value *everybody* allows all local users. Default: none.

*gate* = *try*|*require*|*off*
	Whether the node uses the lease filter; see *havend*(8). *try* uses it if the kernel permits. With *require*, a node that cannot load
	the filter brings up no virtual IP. *off* disables it. Without the filter, a hung node can answer on a virtual IP for up to 2 s after
	its lease has expired, until the kernel removes the address at the end of its lifetime. Default: try.

*gate-exclude* = _LIST_
	Interfaces that do not get the lease filter, as names or shell patterns such as "tap\*". On kernels before Linux 6.6, the
	filter occupies the ingress qdisc of each interface, so other programs cannot limit the bandwidth of that interface. Exclude such
	interfaces. If haven hangs, a virtual IP stays reachable through an excluded interface until the kernel removes the address. A pattern
	must not match lo. If an excluded interface has a virtual IP, *haven status* reports the filter as incomplete. At most 64 patterns.
	Default: none.

*ungated-wait* = _TIME_
	Additional delay before a failover, for nodes that might lack the lease filter. The delay ensures that a hung node has stopped answering
	on its virtual IPs. The value must be 0s or at least 2.5s, which is sufficient. With *gate = require*, it must be 0s. Range: 0s to 1m.
	Default: 0s.

*nonlocal-bind* = *yes*|*no*
	Whether a service can bind to a virtual IP that is listed after the service in its group. With *yes*, haven enables the sysctl
	net.ipv4.ip_nonlocal_bind (net.ipv6.ip_nonlocal_bind for IPv6) when such a group begins to start. haven restores the sysctl as soon as
	it has added the virtual IP. During that time, every program on the node can bind to addresses that the node does not have. The setting
	applies to *service*, *process*, *script* and *ocf* resources. With *no*, haven never changes the sysctl. Default: yes.

## node

Each machine has one *node* _NAME_ section; a cluster has at most 16 nodes. _NAME_ is the host name, with or without its domain, or the name
given with *havend -n*.

A node may contain *check* sections (see *haven-checks*(7)). While one of them is down, the node's groups move to a healthier node, and the
node runs a group only if no other can. If the same check fails on all nodes, no group moves.

The settings *address*, *multicast*, *broadcast* and *serial* define the heartbeat links. A node needs at least one link. Two links that
share no cable and no switch are recommended. A node can have at most 8 links of all types together. *haven status* shows each link.

*address* = _LIST_
	The node's own IP addresses, one per heartbeat link. The nodes use the first address in each node's list for the first link, the second
	address for the second link, and so on. All nodes must therefore list the same number of addresses, in the same order.

	Every address in the list except the first can be a link-local address, such as fe80::5054:ff:fe12:3456. This is useful for a direct
	cable whose interfaces have no other address. A link-local address must be configured on exactly one interface of the node. A link with
	link-local addresses carries only heartbeats. Database replication and *haven invite* use the first address in the list. File mirroring
	uses the first address at which the node answers.
	At most 8 addresses. Default: none.

	An address can be on an interface that belongs to a VRF (virtual routing and forwarding instance). haven finds the VRF and binds its
	sockets to that VRF. The replication of PostgreSQL, MariaDB, DRBD and GlusterFS requires an address in the default VRF.

*local-address* = _LIST_
	The addresses that are configured on the node itself, if the node is behind one-to-one network address translation (1:1 NAT). *address*
	then lists the public addresses at which the other nodes reach this node. Give one local address for each entry of *address*, in the
	same order. For a link without NAT, repeat the entry of *address*. The node binds its heartbeats and all other traffic between the nodes
	to the local addresses. The NAT must translate both directions and must not change port numbers. A *gluster* resource cannot be used
	behind NAT. Default: the same as *address*.

*interfaces* = _LIST_
	The node's own names for network interfaces, as "_NAME_=_OWN-NAME_" pairs. With *interfaces = {"eth0=ens18"}*, this node uses ens18
	wherever the configuration names eth0. The pairs apply to the *device* setting of *address* and *realserver*, to the *sync-interface* of
	a *director*, and to *check interface* in a group or a node. A reload that changes the interface of a running resource restarts that
	resource. At most 64 pairs. Default: none.

*multicast* = _LIST_
	The node's own IP addresses, one for each interface on which it sends multicast heartbeats (see *multicast-group*). As with the
	*address* setting, each position in the list defines one heartbeat link between the nodes. The same IP address can appear in both
	*address* and *multicast*. Use multicast if your network delivers multicast packets more reliably than unicast packets. Multicast does
	not reduce traffic, because the heartbeats contain separate information for each receiving node. At most 8 addresses. Default: none.

*broadcast* = _LIST_
	Like *multicast*, but uses IPv4 broadcast. Write each address with the prefix length of its network, such as 192.168.7.1/24. At most 8
	addresses. Default: none.

*serial* = _LIST_
	The node's serial heartbeat lines. Each entry gives the device, the speed, and the node at the other end. You can omit the speed if it
	is 115200 baud. You can omit the node name if only one other node has a serial line. Examples are "/dev/ttyS0", "/dev/ttyS0 38400" and
	"/dev/ttyUSB0 115200 gamma". A three-wire null modem cable is sufficient, because the modem control lines are ignored. If two cables
	connect the same two nodes, list the cables in the same order for both nodes. A getty (login prompt) must not run on the serial device;
	disable the getty with *systemctl disable --now serial-getty@ttyS0*. The configuration is rejected if the line is too slow to carry two
	heartbeats within the failure timeout. *haven check* reports how much of the line's capacity a heartbeat uses. At most 8 lines.
	Default: none.

*capacity* = _NUMBER_
	Limits how many groups this node runs: the sum of the *load* settings of the groups on the node cannot exceed this value. 0 means no
	limit. See *haven-groups*(5). Range: 0 to 1000000. Default: 0.

*attributes* = _LIST_
	Properties of the node as _NAME_=_VALUE_, for example *attributes = {"site=east", "memory=32"}*. Groups select nodes by these attributes
	with their *require* and *prefer* settings. At most 32 attributes. Default: none.

*initial-state* = *online*|*standby*
	State of the node when it is added to the cluster. With *standby*, the node votes but runs no groups until you run *haven online*
	_NODE_. The setting takes effect only once, because the cluster remembers the state across restarts. However, *haven prove*, which
	simulates node failures, always assumes that a node with *initial-state = standby* runs no groups. Remove the setting once the node is
	in service, so that the simulation matches the cluster. Default: online.

# QUORUM AND SPLIT BRAIN

The strong arbiters (*disk*, *witness*, *etcd*, *fence* and *majority*) prevent split brain. The weak arbiters (*ping* and *none*) do not.

## arbiter

See *haven-arbiters*(5) for the arbiters *none*, *majority*, *ping*, *disk*, *witness* and *etcd*.

# FENCING

## watchdog, fence, arbiter fence

See *haven-fencing*(5).

# GROUPS AND FAILOVER

## group

A *group* _NAME_ section contains resources and health checks that run together on one node and fail over together. See *haven-groups*(5)
for its settings, which determine where the group runs, how it depends on other groups, and what happens when it fails.

# RESOURCES: VIRTUAL IPS AND SERVICES

## address

An *address* _ADDRESS_*/*_PREFIX_ section in a group defines a virtual IP (VIP), also called a floating address. The node that runs the
group adds the address to an interface and announces the address to the other hosts on the network. Outgoing connections of the node do not
use the virtual IP as their source address, provided that the node has its own address on that network. To prevent the kernel from choosing
an IPv6 virtual IP as a source address, haven marks it as deprecated (RFC 4862).

In a switchover, haven first terminates the TCP connections to the virtual IP, so that clients get an error immediately
instead of waiting for a timeout. Terminating the connections requires kernel support (CONFIG_INET_DIAG_DESTROY). A configuration is
rejected if any combination of failures could place more than 1024 virtual IPs on one node; see *LIMITS*.

haven monitors the gateway of each virtual IP. If the *route* setting contains a default route, the gateway is the router of that route.
Otherwise it is the node's default router on the virtual IP's interface. After the virtual IP has moved, haven repeats its gratuitous ARP or
neighbor advertisement until the gateway and all hosts in the *verify* setting have replied. If there is no gateway and no *verify* host, a
reply from any host on the network is enough. *haven status* then shows the virtual IP as verified, with the age of the last replies. If the
gateway or one of the other hosts stops replying, the virtual IP is no longer shown as verified.

All nodes of the group probe the gateway periodically. If the active node no longer reaches the gateway and another node does, the group
moves within 30 seconds. The group moves within a few seconds if heartbeats have also stopped arriving on the virtual IP's
interface. If no node reaches the gateway, the group stays where it is.

If the cluster is the IPv6 router for other hosts, the virtual IP can be a link-local address, such as fe80::1/64. The hosts use this
address as their gateway, and it moves with the group. A link-local virtual IP requires the *device* setting. Use a different link-local
address for each interface.

*device* = _INTERFACE_
	Network interface on which to configure the address, given by its name or an alternative name (altname in *ip address*). If the
	name differs between the nodes, use the *interfaces* setting of the nodes. Default: the interface that has an address in the same
	network. If no interface is in that network and the prefix length is /32 (/128 for IPv6), the default is the interface of the default
	route.

*mac* = _MAC-ADDRESS_
	A virtual MAC address that moves with the virtual IP, such as 02:00:00:00:01:01. The other hosts then need not update their ARP or
	neighbor caches after a failover. haven creates a macvlan interface on *device* and adds the virtual IP to that interface. The addresses
	of one group can share a MAC address. Different groups require different MAC addresses, unless *device* names different interfaces.

	The setting requires the lease filter, which blocks the MAC address on a node without a lease. A node that cannot load the
	filter or create the macvlan interface is not eligible for the group. For an IPv4 address, haven sets the sysctls arp_ignore to 1 and
	arp_announce to 2 on *device*, and does not restore them. If *announce-interval* is 0s, haven announces the address every 30 seconds, so
	that switches remember the MAC address. The setting cannot be combined with *label*. Default: the MAC address of the node's interface.

*verify* = _LIST_
	Other hosts on the same network, such as the router. After the virtual IP has moved, haven probes these hosts to verify that they send
	its traffic to the new node. All of them must reply. If the virtual IP has no gateway, the nodes also probe these hosts periodically.
	The group then moves if the active node reaches none of them while another node reaches at least one. At most 8 addresses.
	Default: none.

*probe* = *yes*|*no*
	Whether a node verifies that the virtual IP is unused before taking it over from a failed node. The node asks by ARP or neighbor
	solicitation. While another host answers, the node does not add the address. Use *no* if the network itself answers for every address,
	as some cloud networks and ARP proxies do. On such a network, the address always seems to be in use, so *probe = yes* blocks every
	failover. A planned switchover still works. With *no*, haven does not notice if another host uses the virtual IP by mistake.
	Default: *yes*.

*label* = _NAME_
	For IPv4, the label that *ip address* shows after the interface name, as in eth0:web. The interface name and the label together are
	limited to 15 characters. If you change the label, the change takes effect the next time the virtual IP is started on a node.
	Default: none.

*broadcast* = _ADDRESS_
	Broadcast address of an IPv4 virtual IP. Use this setting if the prefix length of the virtual IP differs from that of the network, as
	with /32. A change takes effect the next time the virtual IP is started on a node. Default: the last address of the subnet, and none for
	/31 and /32.

*announce-interval* = _TIME_
	Interval at which the active node repeats its gratuitous ARP or neighbor advertisement for as long as it has the virtual IP. Use this
	setting if a switch or router forgets the location of the address, or misses the announcements after a failover. With 0s, haven
	announces the address only after the address has moved, the network link has come back up, or another host has claimed the address.
	Other values must be at least 1s. Range: 0s to 31d. Default: 0s.

*announce-repeat* = _NUMBER_
	Number of copies of each periodic announcement. Requires *announce-interval*. Range: 1 to 20. Default: 1.

*route* = _LIST_
	Routes that are added and removed with the virtual IP. The routes use the interface of the virtual IP, and have the virtual IP as their
	source address. Write "NETWORK via GATEWAY", or "NETWORK" for a directly connected network; the network *default* matches all
	destinations. If several routes have the same destination, the lowest metric wins. Set the metric with "NETWORK via GATEWAY metric
	NUMBER"; a route without a metric takes precedence over routes that have one. If you add a default route, such as
	"default via 10.0.0.254", outgoing connections of the node use the virtual IP as their source address. If a route cannot be added, haven
	reports the error in *haven events* and tries again; the virtual IP stays up in the meantime. At most 16 routes. Default: none.

*table* = _NUMBER_
	Routing table to which haven adds the routes of the *route* setting. haven also adds a policy rule (*ip rule*, priority 32000), so that
	the kernel uses this table first for packets whose source is the virtual IP. Replies from the virtual IP can therefore use the router of
	the virtual IP's network, while all other traffic uses the node's default route. If *route* is not set, you must add routes to the table
	yourself. Range: 1 to 2147483647, except 253 to 255. Default: the main table.

*provider* = *none*|*hetzner-floating*|*hetzner-alias*|*aws-private*|*aws-elastic*|*aws-route*|*openstack-floating*|*script*
	The cloud API through which the active node assigns the virtual IP to itself; see *haven-cloud*(7). With a provider, haven does not use
	ARP or neighbor discovery for the address, so *verify*, *announce-interval* and *mac* are not allowed, and neither is *bgp*. An address
	with the prefix length /32 or /128 requires *device*. Changing the provider restarts the address. The other provider settings change
	without a restart. Default: *none*.

*provider-credentials* = _PATH_
	File with the credentials for the API, in the format that *haven-cloud*(7) describes. The file must have the mode 0600. Hetzner Cloud
	and OpenStack require this setting. Default: none; in AWS, the IAM role of the instance.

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
	Interval at which the active node verifies that the provider still routes the virtual IP to it. Every node tests its access to the API
	at twice this interval. haven uses a longer interval if the provider's rate limit requires it. Range: 1s to 1h. Default: 15s.

*provider-timeout* = _TIME_
	Time that the provider may take to assign the virtual IP. After this time, the group moves to another node if one is healthy. Otherwise
	the node keeps trying. Range: 5s to 1h. Default: 2m.

*bgp* = *no*|*bird*|*frr*
	Routing daemon that announces the virtual IP by BGP, for a network in which ARP cannot move an address. The prefix length must be /32 or
	/128. haven adds the address to the loopback interface, so the settings *device*, *verify*, *broadcast*, *announce-interval*, *route*
	and *table* do not apply. Default: no.

	haven does not configure the daemon. haven marks the address in the kernel with a metric, which is lower after each move of the group.
	Configure the daemon to export the marked addresses, with the metric as the MED (multi-exit discriminator). For BIRD, the mark is a
	route in the main table that has protocol 94 and the address as its source. Import it with *learn* and *preference 200* if *krt_source =
	94 && krt_prefsrc = net.ip*, and export it with *bgp_med = krt_metric*. For FRR, the mark is the metric of the address itself.
	Redistribute its connected route, unless the metric is 1000001. The guide _bgp.md_ has complete configurations.

	A node is eligible for the group only while its daemon has an established session for the address family. If the daemon cannot be
	queried, or does not export the route within 5 seconds, the node runs the group only if no other node can. *haven status* shows whether
	the daemon announces the address.

*bgp-socket* = _PATH_
	Control socket of the routing daemon, through which haven queries the sessions and announcements. Default: _/run/bird/bird.ctl_ for
	BIRD, and _/run/frr/bgpd.vty_ for FRR.

*bgp-sessions* = _LIST_
	BGP sessions through which clients reach the address. haven ignores all other sessions. Use this setting if the daemon also has sessions
	for other purposes, or more than 64 sessions. Name a session by its protocol name in BIRD, or by the neighbor's address or interface in
	FRR. Each node ignores the names that its daemon does not have. At most 255 characters in total. Default: all sessions.

## anycast

An *anycast* _ADDRESS_ section defines an IPv4 or IPv6 address that all nodes of a group serve at the same time. The group must have
*everywhere = yes*. Each node adds the address to its loopback interface. The node announces the address by BGP once all health checks of
the group have passed there, and withdraws it while one of them is down. All nodes use the MED 100, so that a router can spread the traffic
over them.

If haven hangs or is killed, the address expires within 10 seconds and is withdrawn. For that reason, *haven detach* is refused on the nodes
of the group. A node without a BGP session keeps running the group, and reports a problem.

*bgp* = *bird*|*frr*
	Routing daemon that announces the address. Configure the daemon as described for the *bgp* setting of an *address*. Required.

*bgp-socket* = _PATH_
	As in an *address* section. Default: _/run/bird/bird.ctl_ for BIRD, and _/run/frr/bgpd.vty_ for FRR.

*bgp-sessions* = _LIST_
	As in an *address* section. Default: all sessions.

## service

A *service* _UNIT_ section in a group manages a *systemd*(1) unit. _UNIT_ is the name of the unit or one of its aliases; the suffix
".service" is optional. Do not enable the unit in systemd, because haven decides where and when it starts. Name the unit that actually runs
the server. On Debian, for example, use _postgresql@15-main_: the unit _postgresql_ only starts other units, and stays active when the
server fails. A unit may appear in several groups only if those groups have no node in common.

A unit that fails is restarted according to the group's *restart* setting. haven also restarts a unit that you stop with *systemctl*. To
keep a unit stopped, use *haven stop* or *haven maintenance* instead. If systemd itself restarts the unit (Restart=), haven counts a failure
only if the unit is not running stably again within *start-timeout*.

If someone starts the unit on a node that is not running its group, *haven events* and *haven status* report this. With *exclusive = data*,
haven also stops the unit on that node, except in maintenance mode. While the manually started unit is running, no other node starts that
unit. Because resources start in order, the other nodes do not start the resources that are listed after the unit either.

*resumable* = *yes*|*no*
	With *yes*, a failback after a pause or a network outage resumes the frozen unit instead of restarting it, so clients see no second
	outage. The server's memory then lacks the changes that another node has made in the meantime. Do not set this for a server that
	caches shared data, such as Redis or a DHCP server. Default: no.

*warm* = *yes*|*no*
	With *yes*, a switchover can start the service on the new node before the service has stopped on the old node. This shortens the
	switchover. Default: no.

*start-timeout* = _TIME_
	Timeout for starting. If starting the service takes longer, haven treats the start as failed. Range: 10ms to 1h. Default: 60s.

*stop-timeout* = _TIME_
	Timeout for stopping. If stopping the service takes longer, haven treats the stop as failed. Range: 10ms to 1h. Default: 60s.

## process

A *process* _NAME_ section in a group manages a program that stays in the foreground. haven starts the program and detects when it exits.
_NAME_ must differ from the names of the *script* and *ocf* resources in the same group.

*command* = _COMMAND_
	The program and its arguments. Required.

*user* = _NAME_
	Runs the program as this user, with the Unix groups of that user. Default: root.

*directory* = _PATH_
	Working directory of the program. Default: /.

*environment* = _LIST_
	Environment variables for the program, each written as "NAME=VALUE". Default: none.

*stop-signal* = _SIGNAL_
	Signal that asks the program to exit, such as INT or QUIT. A program that is still starting might miss the signal. Therefore, if the
	program has been running for less than *start-timeout*, haven repeats the signal after 1s, 2s, 4s and so on. Default: TERM.

*ready-after* = _TIME_
	The program is considered started once it has run for this long. Range: 0s to 1h. Default: 100ms.

*resumable* = *yes*|*no*
	With *yes*, a failback after a pause or a network outage resumes the frozen program instead of restarting it, so clients see no second
	outage. The program then continues although another node has run the group in the meantime. Such a program does not receive
	*HAVEN_EPOCH*, because the value would be outdated. The guide _disturbances.md_ has the details. Default: no.

*warm* = *yes*|*no*
	With *yes*, a switchover can start the program on the new node before the program has stopped on the old node. Default: no.

*start-timeout* = _TIME_
	Timeout for starting. If starting the program takes longer, haven treats the start as failed. Range: 10ms to 1h. Default: 60s.

*stop-timeout* = _TIME_
	Time that the program has to exit after the stop signal. If it is still running after this time, haven kills it. Range: 10ms to 1h.
	Default: 60s.

## script

A *script* _NAME_ section in a group names a program that haven calls to start a service, to stop it, and to query its status.

*command* = _COMMAND_
	Path of the script. With *style = heartbeat*, the path can be followed by arguments, to which haven appends the action (start, stop or
	status). Required.

*style* = *lsb*|*heartbeat*
	Calling convention. An *lsb* script, like those in _/etc/init.d_, is called with the action (start, stop or status) as its only
	argument, and its exit status is interpreted according to the Linux Standard Base. A *heartbeat* script, like those in
	_/etc/ha.d/resource.d_, is called with its arguments followed by the action. Default: lsb.

*status-interval* = _TIME_
	Interval between status queries; 0s disables them. Range: 0s to 24h. Default: 10s.

*status-timeout* = _TIME_
	Timeout for one status query. If a query takes longer, haven treats the query as failed. Range: 10ms to 1h. Default: 20s.

*warm* = *yes*|*no*
	With *yes*, a switchover can start the service on the new node before the service has stopped on the old node. Default: no.

*start-timeout* = _TIME_
	Timeout for starting. If starting the service takes longer, haven treats the start as failed. Range: 10ms to 1h. Default: 60s.

*stop-timeout* = _TIME_
	Timeout for stopping. If stopping the service takes longer, haven treats the stop as failed. Range: 10ms to 1h. Default: 60s.

# STORAGE, DATABASES, LOAD BALANCING AND HEALTH CHECKS

## filesystem, gluster, mirror, nfs, ocf, drbd, postgresql, mariadb

These sections appear in a group. For *filesystem* and *nfs*, see *haven-filesystem*(5); for *mirror* and *gluster*, *haven-mirror*(5); for
*ocf*, *haven-agents*(5); and for *drbd*, *postgresql* and *mariadb*, *haven-databases*(5).

## director, realserver

These sections appear in a group; see *haven-director*(5).

## check, watch, alert, web

For *check*, see *haven-checks*(7); for *watch* and *alert*, *haven-alerts*(7); and for *web*, *haven-web*(5).

# LIMITS

A configuration that exceeds one of the following limits is rejected, and the error message names the line:

- 64 configuration files of 8 MiB each, 64 fence devices, and 16 alerts.
- 64 groups, each with 32 resources and 8 checks.
- 64 watches, each with 256 hosts and 16 services, and 4096 combinations of a host and a service across all watches.
- 1024 pools and 1024 virtual services per director, 1024 servers per pool, and 16384 servers in total.
- 256 clusters per witness.

*Virtual IPs.* No node can have more than 1024 virtual IPs, even after all other nodes have failed. To enforce this limit, haven adds up the
virtual IPs of all groups that list the node in their *nodes* setting. If the node has a *capacity* setting, haven counts only as many
groups as the node can run at once. The virtual IPs of two groups both count toward the limit even if an *apart* setting keeps these groups
on different nodes.

# EXAMPLES

This example has two web servers, of which one is active. Clients use only the virtual IP 10.0.0.111. The nodes exchange heartbeats over the
client network and over a dedicated cable. If both links fail, each node that can still ping the router is allowed to run the group. The
group fails over to beta if nginx fails more than three times in five minutes, or if alpha fails. The group returns to alpha once alpha has
been healthy for one minute.

```
cluster shop { profile = auto }
node alpha { address = {10.0.0.1, 192.168.7.1} }
node beta  { address = {10.0.0.2, 192.168.7.2} }
arbiter ping { target = {10.0.0.254} }
group web {
	nodes    = {alpha, beta}
	failback = "after 60s"
	address 10.0.0.111/24 { device = eth0 }  service nginx { }
	check http { url = http://10.0.0.111/ }
}
alert exec { command = /usr/local/bin/page-me  on = {down, split, blocked} }
```

The documentation's directory _examples_ has more examples: two nodes that are each other's standby; clusters with a witness, a shared disk
or fence devices; and a director.

# FILES

_/etc/haven/haven.conf_, _/etc/haven/key_

# SEE ALSO

*haven-agents*(5), *haven-alerts*(7), *haven-arbiters*(5), *haven*(8), *havend*(8), *haven-checks*(7), *haven-cloud*(7),
*haven-databases*(5), *haven-director*(5), *haven-fencing*(5), *haven-filesystem*(5), *haven-groups*(5), *haven-mirror*(5),
*haven-postgresql*(5), *haven-protocol-checks*(7)

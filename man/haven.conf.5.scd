haven.conf(5)

# NAME

haven.conf - configuration file of a haven high-availability cluster

# SYNOPSIS

_/etc/haven/haven.conf_

# DESCRIPTION

The configuration file is the same on every node. It defines the cluster, its nodes, and groups of resources. Each group runs on one node,
called its owner. One node, the leader, makes the decisions for the cluster.

If the file contains any error, *havend*(8) refuses to start and *haven reload* changes nothing. *haven check* reports up to 100 errors,
each with its file and line. *haven check --print* prints the full configuration, including all defaults.

A node sends no heartbeats while a reload applies the new configuration. The pause lasts about 100 ms for a configuration of 1000 virtual
services of ten real servers each. *haven check* warns if the pause is long compared with the failure timeout (the *dead* setting).

# SYNTAX

The file consists of sections, which contain settings:

```
type name {
	setting = value
	list    = {value, value}
}
```

A line break is equivalent to a space. A comment extends from *#* or *//* to the end of the line, or from */\** to *\*/*. Each setting may
appear once per section. The order of sections does not matter, except for the resources of a group.

The file is encoded in UTF-8; a byte-order mark is skipped. Editors and web pages sometimes insert typographic quotation marks, or
characters that only look like a space. Both are rejected outside quoted values. A world-writable file is rejected, whether it is the main
file or an included one, because haven acts on its contents as root.

*Values.* A value that contains a space or one of *= , ; # { } ( ) + \** must be enclosed in double quotes. Within double quotes, *\\"* is a
quote, *\\\\* a backslash and *\\$* a dollar sign. Within single quotes, *\\'* and *\\\\* are the only escape sequences. Variables are not
expanded.

*Lists.* A list is enclosed in braces, with commas between the values. The braces are optional for a single value.

*Times.* A time is a number followed by one of the units *us*, *ms*, *s*, *m*, *h* or *d*, for example 500ms, 90s or 1.5h. Only 0 may be
written without a unit.

*Addresses.* Addresses are numeric IPv4 or IPv6 addresses. Host names are not resolved, because the addresses must be known even when no
other service works.

*Names.* A name consists of up to 31 letters, digits, '.', '\_' and '-', and begins with a letter or digit.

*Commands.* A command is an absolute path followed by space-separated arguments. Single quotes, double quotes and backslashes work as in a
shell, but no shell runs the command: variables, pipes and redirections are rejected. To use them, call a shell explicitly: "/bin/sh -c
'date > /run/started'".

*include("*_FILE_*")*, written outside all sections, inserts another file at that point. A relative path starts from the directory of the
including file. A pattern, as in *include("conf.d/\*.conf")*, includes all matching files, sorted by name. The pattern need not match any
file, but the directory must exist. At most 64 files are read, and each may be read only once.

# CLUSTER, HEARTBEAT LINKS AND TIMEOUTS

## cluster

The *cluster* _NAME_ section appears exactly once, and its settings are the same on all nodes.

The cluster name, *port*, *multicast-group*, *multicast-ttl* and the arbiter type can be changed only while havend is stopped on all nodes.
The other settings of this section can be changed with *haven reload*. A change of the heartbeat interval (*heartbeat*) or the failure
timeout (*dead*) takes effect on all nodes together, as described under *dead*. While the cluster runs, you can also add and remove nodes,
rotate the key in three steps, and change the links of a node one at a time. For these procedures, see *reload* in *haven*(8).

*key* = _PATH_
	File containing the cluster key, created by *haven keygen*. The file is read when havend starts and at each *haven reload*. The file may
	contain two keys, one per line. The node uses the first key to encrypt and authenticate everything that it sends, and accepts messages
	that use either key. Default: /etc/haven/key.

*profile* = *default*|*fast*|*wan*|*auto*
	Selects the heartbeat timing. Three profiles supply fixed values for the heartbeat interval (*heartbeat*) and the failure timeout
	(*dead*), unless you set these explicitly. The *default* profile uses an interval of 100ms and a timeout of 500ms. The *fast* profile
	uses an interval of 20ms and a timeout of 100ms. The *wan* profile uses an interval of 500ms and a timeout of 5s.

	With *auto*, the cluster tunes both values automatically, starting from the configured values or their defaults. The cluster keeps the
	failure timeout between 170ms (see *dead-least*) and 1s. Each node measures the delay of the messages from other nodes on each link, its
	own scheduling delay, and the delay of replies from a witness. It keeps these measurements for eight days. The target is that a delay is
	mistaken for a node failure less than once in ten years. As long as the measurements meet this target, the cluster lowers the failure
	timeout by one step per minute. It raises the timeout immediately when a delay is too long for the target. *haven status* shows what
	prevents a shorter timeout, and *haven events* shows each change. The timeout stays at 500ms or more if the configuration has
	a *disk*, *etcd* or *fence* arbiter, a *fence* or *watchdog* section, or a database. Tuning pauses while a node is offline.

	The profile of a new cluster defaults to *auto*, provided that its configuration contains none of the timing settings *profile*,
	*heartbeat*, *dead* and *warn*. In a cluster that uses this default, automatic tuning is suspended while the configuration of any node
	sets the timing, or while any node runs an old release in which *auto* is not the default. The cluster then uses a heartbeat interval of
	100ms and a failure timeout of 500ms.

	If *profile* is omitted, the fixed *default* profile is used instead of *auto* in these cases:

	- The configuration sets *heartbeat*, *dead* or *warn*, or it contained any of the four timing settings when the cluster was created.
	- The cluster was created by an old release in which *auto* is not the default.

	Default: auto for a new cluster without timing settings, otherwise default.

*heartbeat* = _TIME_
	Interval at which each node sends a heartbeat to all other nodes. A *profile* can change the default or tune the value. Range: 10ms to 10s.
	Default: 100ms.

*dead* = _TIME_
	Failure timeout. A node is declared offline when no heartbeat arrives on any link for this long. The timeout must be at least three
	heartbeat intervals. Five intervals are recommended, because a busy machine is occasionally delayed. A timeout below 100ms requires a
	spare CPU core.

	All nodes use the same heartbeat interval and the same failure timeout, even if their configuration files differ. A new value in one
	node's file does not take effect by itself. When all nodes are online and have reloaded the same file, the leader applies the new value
	in steps, without interrupting service. A lower failure timeout takes effect after a delay equal to the old timeout. Until the change is
	complete, *haven status* shows the old and the new value, and *haven events* shows which node the leader is waiting for.

	Range: 30ms to 5m. Default: 500ms. With the *auto* profile, which is the default for a new cluster, 500ms is only the initial value. The
	default is 100ms with the *fast* profile and 5s with the *wan* profile.

*dead-least* = _TIME_
	Lowest failure timeout (*dead*) that automatic tuning may choose. This setting requires an explicit *profile = auto*. A nonzero value
	must be at least 30ms. It must be at least 500ms in the configurations that have a 500ms minimum (see *profile*). A timeout of 30ms
	requires more than 100 heartbeats per second, and a timeout of 80ms requires the heartbeat rate of the *fast* profile. The value 0s
	selects a lower bound of 170ms, which requires only ten heartbeats per second. If there are more than about 170 virtual IPs, 0s selects
	a higher bound, up to 500ms. This gives a restarted haven-core process enough time to adopt all addresses. Range: 0s to 1s. Default: 0s.

*warn* = _TIME_
	A warning is issued when no heartbeat arrives on one link for this long. The value must lie between the heartbeat interval (*heartbeat*)
	and the failure timeout (*dead*). Range: 1ms to 5m. Default: 60% of *dead*.

*start-wait* = _TIME_
	Time that a starting node waits for the other nodes before it proceeds alone. This applies with a weak arbiter (*ping* or *none*).
	Range: 0s to 1h. Default: 10s.

*port* = _NUMBER_
	UDP port for heartbeats. Range: 1 to 65535. Default: 694.

*multicast-group* = _LIST_
	Destination of heartbeats on multicast links: one IPv4 group, one IPv6 group, or one of each. Several clusters may share a multicast group.
	Default: 239.255.6.94 and ff12::694, each only if a node needs it.

*multicast-ttl* = _NUMBER_
	Number of networks that a multicast heartbeat may cross. With the value 1, heartbeats stay on the local network. Add 1 for each router
	on the path. Range: 1 to 255. Default: 1.

*operators* = _LIST_
	Users who, in addition to root and members of group ID 0, may give commands that change the cluster. The list can have up to 16 entries.
	Each entry is a user name, a group name such as _@ops_, a user ID, or *@* followed by a group ID. Use IDs for accounts from a directory
	service. Each command is recorded in the event log with the user who gave it. Default: none.

*viewers* = _LIST_
	Users who, in addition to the operators, may query the cluster (see *haven-socket*(7)). The value *everybody* allows all local users.
	Default: none.

*lockers* = _LIST_
	Users who, in addition to the operators, may acquire locks (see *haven lock* in *haven*(8)). The value *everybody* allows all local users.
	Default: none.

*gate* = *try*|*require*|*off*
	Controls the lease gate, an eBPF filter in the kernel. A node may hold virtual IPs only while its cluster lease is valid. As soon as the
	lease expires, the filter drops packets to and from each virtual IP, and address resolution requests for it, even if no haven process is
	running. *try* uses the filter if the kernel permits it. Without the filter, an address is removed when its lifetime in the kernel expires.
	That lifetime counts whole seconds, so a node on which all haven processes hang might still answer on the address for up to 2 s after
	its lease has expired. *haven status* shows which method is in use. With *require*, a node does not bring up any virtual IP if the
	filter is unavailable. *off* disables the filter. See *havend*(8). Default: try.

*ungated-wait* = _TIME_
	Additional failover delay for clusters in which the eBPF lease filter (see *gate*) might be unavailable. After the lease of an
	unresponsive node has expired, another node waits this long before it takes over the groups, so that the old owner has stopped answering
	for their virtual IPs. 0s disables the wait. Any other value must be at least 2.5s, and 2.5s is long enough. With *gate = require*, the
	wait is unnecessary and is not allowed. Range: 0s to 1m. Default: 0s.

## node

Each machine has one *node* _NAME_ section; a cluster has at most 16. _NAME_ is the host name, with or without its domain, or the name given
with *havend -n*.

Like a group, a node may contain *check* sections (see *haven-checks*(7)). The node runs these health checks on itself. While one of these
checks is down, the node's groups move away, and groups that can run elsewhere are not placed on the node. A group moves only if another
node is better able to run it. Therefore, if a check fails on all nodes at once, no group moves. *haven status* on the affected node names
the check.

The settings *address*, *multicast*, *broadcast* and *serial* define the heartbeat links. A node needs at least one link. Two links that
share no cable and no switch are recommended, and at most 8 are allowed in total. *haven status* shows each link.

*address* = _LIST_
	The node's own addresses, one per link. The first addresses of all nodes form the first link, the second addresses the second link, and so
	on. All nodes must therefore list the same number of addresses, in the same order.

	Any address but the first may be link-local, such as fe80::5054:ff:fe12:3456 on a cable that has no other address. Exactly one interface
	must have that address. A link with link-local addresses carries only heartbeats; file mirroring, database replication and invitations
	use the first link. At most 8 addresses. Default: none.

*multicast* = _LIST_
	The node's own addresses on the interfaces that send heartbeats to *multicast-group*. These addresses form links in the same way as
	those of the *address* setting, and an address may appear in both settings. Use multicast if the network carries it better than unicast.
	Multicast does not reduce traffic, because the heartbeats contain separate information for each receiving node. At most 8 addresses.
	Default: none.

*broadcast* = _LIST_
	Like *multicast*, but uses IPv4 broadcast. Write each address with the prefix length of its network, such as 192.168.7.1/24. At most 8
	addresses. Default: none.

*serial* = _LIST_
	The node's serial heartbeat lines. Each entry gives the device, the speed, and the node at the other end. The speed may be omitted if it
	is 115200. The node may be omitted if only one other node has a serial line. Examples are "/dev/ttyS0", "/dev/ttyS0 38400" and
	"/dev/ttyUSB0 115200 gamma". A three-wire null modem cable is sufficient, because the modem control lines are ignored. If two cables
	connect the same two nodes, list the cables in the same order for both nodes. No getty may run on the device; disable it with *systemctl
	disable --now serial-getty@ttyS0*. The configuration is rejected if the line is too slow to carry two heartbeats within the failure
	timeout (*dead*). *haven check* reports how much of the line's capacity a heartbeat uses. At most 8 lines. Default: none.

*capacity* = _NUMBER_
	Maximum total *load* of the groups on this node; 0 means no limit. See *CAPACITY AND PLACEMENT*. Range: 0 to 1000000. Default: 0.

# QUORUM AND SPLIT BRAIN

An arbiter is the quorum tiebreaker of a cluster with an even number of nodes. The strong arbiters (*disk*, *witness*, *etcd* and *fence*)
prevent split brain, in which a group runs on both sides of a network partition. The weak arbiters (*ping* and *none*) do not.

## arbiter none

This is the default. A cluster with an odd number of nodes needs no arbiter, because the majority decides. In a two-node cluster, a node
continues alone when heartbeats stop on all links, so a network partition can cause a group to run on both nodes.

## arbiter ping

A weak arbiter for an even number of nodes. When the votes are tied, the nodes that can reach the targets continue. This makes a partition
less harmful, but both sides might still run the same group.

*target* = _LIST_
	Addresses that answer ping while the network is healthy, such as the router's. Node addresses and virtual IPs are not allowed. At most 8
	addresses. Required.

## arbiter disk

A strong arbiter for an even number of nodes that share a disk. A small area of the disk, initialized once with *haven disk init*, holds a
third vote. If two nodes cannot communicate, at most one obtains the vote, so a group never runs twice. Losing only the disk has no effect
as long as the nodes can communicate.

The disk's vote is requested when a voting node is missing. The first write and read must then complete before the cluster lease expires.
The time available is the duration of the lease minus one and a half heartbeat intervals, which is 290 ms by default. If the disk is slower,
the running groups stop until it responds. Each later write and read may take up to 2.4 s by default, because the *dead* setting of this
section is longer than the failure timeout of the cluster. *haven check* reports both time limits, and *haven disk measure* reports the
latency of the device. A separate process, _haven-disk_, reads the disk once per *heartbeat* interval and blocks no other process.

Nodes can be added and removed while the cluster runs, as long as the area has room for them; see *haven disk init --nodes*.

*device* = _PATH_
	The block device, under a name that is stable across reboots, such as _/dev/disk/by-id/..._. It can also be a file on a file system that
	all nodes mount and that supports direct I/O. Required.

*dead* = _TIME_
	Duration of the lease that the leader writes to the disk, which the other nodes must respect. A longer lease gives storage paths more time
	to fail over while a node is missing. The drawback appears after a second failure: if the leader fails while it depends on the disk's
	vote, the next leader must wait this long before it takes over the groups. Failover after the first failure still occurs within the
	cluster's failure timeout (*dead* in the *cluster* section). The value must not be less than that timeout. 0s selects 5s or the
	cluster's failure timeout, whichever is longer. This setting cannot be changed while the cluster runs. Range: 0s to 1h. Default: 0s.

*link* = yes|no
	Whether the disk also serves as a heartbeat link. If so, the nodes remain one cluster even when all networks between them fail.
	Default: yes.

## arbiter witness

A strong arbiter for an even number of nodes. The witness is a third machine that votes but runs none of the cluster's resources (see
*haven-witness* in *havend*(8)). No network failure can cause a group to run twice. Losing only the witness has no effect on the service,
but *haven status* then warns that the next failure will stop the service. A new cluster starts once a majority of its nodes have made
contact; in a two-node cluster, both are required.

*address* = _LIST_
	Addresses of the witness. Multiple addresses are alternative paths to one witness, not multiple witnesses. At most 8 addresses. Required.

*port* = _PORT_
	UDP port of the witness. Range: 1 to 65535. Default: 6941.

## arbiter etcd

A strong arbiter for an even number of nodes, using an external etcd cluster of version 3.4 or later. One etcd key holds the third vote. The
key is updated by compare-and-swap, so only a node that has seen its latest value can change it. A separate unprivileged process,
_haven-etcd_, communicates with etcd. While a node is down, haven keeps the vote in a second etcd key most of the time. The name of the
second key is the name of the first key followed by _!_.

If the key is deleted, etcd provides no vote until the key has been written again. Only a leader that has quorum without etcd's vote can
write it. If the key is restored from an old backup, haven treats it as deleted as soon as it is read by a node that has seen a newer value.
etcd authentication (users and roles) is not supported. An etcd cluster whose storage is full cannot grant a new vote, so enable automatic
compaction (_--auto-compaction-retention_).

*endpoint* = _LIST_
	URLs of members of one etcd cluster, such as https://10.0.0.9:2379. They are tried in turn. Required.

*key-prefix* = _TEXT_
	Prefix of the key name. The cluster name is appended to it. Default: /haven/.

*ca* = _PATH_
	With https, the file of CA certificates used to verify the etcd members. Default: the system's CA certificates.

*cert* = _PATH_
	This node's client certificate, if etcd requires one. Default: none.

*cert-key* = _PATH_
	Private key of the client certificate. Default: none.

# FENCING

## watchdog

With a *watchdog* { } section, every node uses a watchdog: a device that resets the machine when it stops receiving keepalives. *softdog*
works, but a hardware watchdog such as iTCO_wdt is better. haven sends keepalives as long as the node has a valid lease or holds no
exclusive resource. A node that hangs is therefore reset. The other nodes know whether the watchdog of the unresponsive node was armed. If
it was, they may start that node's groups with *exclusive = data* after a waiting period. This period is twice the *timeout* setting, plus
the *reset* setting, plus a margin for clock differences. The timeout counts twice because Linux sends one more keepalive when the process
that holds the device is killed.

Some drivers disarm the watchdog when the process that holds the device is killed. *haven status* reports such a driver, and the other nodes
then do not rely on the watchdog. To fix it, load the driver module with the option *nowayout=1*. With a weak arbiter (*ping* or *none*),
expiry of the timeout does not prove that a node was reset, because a node on the other side of a partition continues to send keepalives to
its own watchdog. The watchdog settings cannot be changed while havend runs. Once armed, the watchdog is disarmed only by a clean shutdown
of havend.

*device* = _PATH_
	The watchdog device. No other program may have it open; check RuntimeWatchdogSec in *systemd-system.conf*(5). Default: /dev/watchdog.

*timeout* = _TIME_
	The watchdog resets the machine if it gets no keepalive for this long. The value must be whole seconds, and the device may support only
	certain values. A node that has lost its lease also has this long to stop its data resources. If stopping takes longer, the watchdog
	resets the node. A shorter timeout lets data resources start sooner on another node. Range: 1s to 1h. Default: 10s.

*reset* = _TIME_
	Maximum time that the reset itself takes, until no more I/O from the machine reaches a disk or the network. Range: 0s to 1h. Default: 5s.

## fence

A *fence* _NAME_ section defines a fence device, which switches the power of nodes, and the agent that controls it. The agent follows the
fence-agents convention: it reads *KEY=VALUE* lines, including the action, from standard input. At most 64 devices can be defined.

If a node stops responding and might still be running a group with *exclusive = data*, the node is powered off. The group starts on another
node once the power-off is confirmed: the *off* action has succeeded, and a subsequent *status* query reports that the power is off. Special
rules apply to a node that has not been in contact since the local havend started. With a weak arbiter, that node is not fenced. Otherwise,
it is fenced only after *start-wait* has passed. A node is powered off automatically at most three times in ten minutes. Beyond that limit,
only *haven fence* powers it off.

*agent* = _PROGRAM_
	The fence agent: the name of a program in /usr/sbin, an absolute path, or *disk* for the poison pill described below. Required.

*node* = _LIST_
	Nodes whose power the device controls. Required.

*level* = _NUMBER_
	Order in which a node's devices are used. All devices of level 1 are used together, as is necessary for two power supplies. If one of them
	fails, the devices of the next level are tried. Range: 1 to 9. Default: 1.

*option* = _LIST_
	Quoted *KEY=VALUE* parameters for the agent, such as *"ip=192.168.7.21"* or *"lanplus=1"*. The agent's manual lists them. Default: none.

*plug* = _LIST_
	Entries of the form *NODE=PLUG*, which map each node to its plug, port or virtual machine on the device. A device that has only one plug
	needs no entry. Default: none.

*password-file* = _PATH_
	File whose first line is passed to the agent as *password*. It must be owned by root and not be readable by others. Default: none.

*user* = _NAME_
	Runs the agent as this user, without privileges. The user *nobody* is sufficient for agents that only use the network. Default: root.

*timeout* = _TIME_
	Timeout for one call of the agent. A call that takes longer counts as failed. Range: 1s to 1h. Default: 60s.

*delay* = _TIME_
	Delay that keeps two nodes from powering each other off at the same time, which is possible with a weak arbiter. In a two-node cluster,
	the node whose name sorts first fences immediately if it holds exclusive data. If it holds none, it waits for twice the delay. The node
	whose name sorts second waits for the delay once. In a larger cluster, the wait is a multiple of this value: nodes that hold exclusive
	data go first, and ties are broken by name. Range: 0s to 1h. Default: 5s.

*action* = *reboot*|*off*
	With *reboot*, the node is powered on again once it is confirmed to be off. With *off*, it stays off. Default: reboot.

	haven sends the *on* action only if the agent's metadata lists both the *reboot* and the *on* action and does not request unfencing.
	A node therefore stays fenced if the agent has no metadata, or if it is a storage or fabric agent such as fence_scsi, fence_mpath,
	fence_brocade or fence_ifmib. An event on the leader reports what each device has done. A storage or fabric agent disconnects the node
	but does not stop it, so reboot the node before you reconnect it. This type of agent protects only the data that the node can no longer
	reach. It is not sufficient for *arbiter fence* or for replicated data.

*confirm* = *yes*|*no*
	Whether a status query must confirm the *off* action. Use *no* for devices that have no status query. Default: yes.

With *agent* = *disk*, nodes that share a disk reset each other through it, as with sbd. To fence a node, another node writes a poison pill
for it to the disk. The disk is either the device of *arbiter disk* or the device named by *option* = *{"device=/dev/disk/by-id/..."}*,
initialized with *haven disk init*. On each node a separate process, _haven-pill_, reads the disk once per second, even if the network is
down or haven-core hangs. When it finds a pill, it resets the machine immediately. A pill is valid only until the target machine reboots, so
you do not have to clear it.

The reset is confirmed in one of two ways:

- The node has acknowledged the pill on the disk, and enough time has passed for its watchdog to expire. The watchdog gets no more
  keepalives after the acknowledgment.
- The node shows that it has rebooted since the pill was written.

A node that does not read its pill, because it has failed or has also lost the disk, is not considered fenced. The fence devices of the next
*level* are then tried. Groups for which the expiry of the node's watchdog is sufficient proof still fail over.

The poison pill requires a *watchdog* section. The *timeout* of the *fence* section must be at least twice the watchdog's *timeout*, plus
the watchdog's *reset* time, plus ten seconds. No hardware other than the disk is needed, and *device* is the only *option* that is used.
The poison pill cannot be used with *action* = off or *arbiter fence*, because the fenced node reboots instead of staying off.

## arbiter fence

A strong arbiter for two nodes that can both be powered off (see *fence*). When one node stops responding, the other powers it off and
continues once that is confirmed, so a partition never causes a group to run twice. The drawback is that whenever contact with the other
node is lost, all groups stop until that node is confirmed to be powered off. If all links fail, the node that was the leader fences first,
with a head start set by *delay*. A node that starts alone waits for the other node or for *haven confirm-off*. This arbiter has no
settings.

# GROUPS AND FAILOVER

## group

A *group* _NAME_ section contains resources and health checks. The resources run together on one node. They are started in the order listed
and stopped in reverse order. There can be at most 64 groups, each with up to 32 resources and 8 checks.

*nodes* = _LIST_
	Nodes that may run the group, in order of preference. Required.

*preference* = _LIST_
	A score for each entry of *nodes*, in the same order. For each check of a node that is down, the *penalty* of the check is subtracted
	from the node's score. The group runs on the node with the highest score. The *failback* setting controls when the group returns to that
	node. Without this setting, all scores are 0 and the order of *nodes* decides. Range: 0 to 10000 each. Default: none.

*failback* = *auto*|*manual*|*"after* _TIME_*"*
	Whether the group returns to a preferred node that has recovered: immediately (*auto*), never automatically (*manual*), or after the node
	has been healthy for _TIME_. Default: auto.

*restart* = *"*_NUMBER_ *in* _TIME_*"*
	Number of times within _TIME_ that a failed resource is restarted on the same node before the group fails over. Range: 0 to 100 times.
	Default: 3 in 5m.

*forgive* = _TIME_
	Time after which a node on which the group failed may run it again. With 0s, the node is excluded until *haven clear*. Range: 0s to 8760h.
	Default: 0s.

*exclusive* = *address*|*data*
	Specifies what must never be active on two nodes at once: only the group's addresses, or also its access to data. Use *address* if it is
	harmless for the group's services to run on two nodes briefly. Use *data* if running on two nodes is harmful, as with a database or a
	disk. If the owner of a group with exclusive data stops responding, the group starts elsewhere only after the owner has been powered
	off, reset by its watchdog, or declared off with *haven confirm-off*. The value *data* is rejected if a network partition could cause
	the group to run on two nodes. With an even number of nodes and a weak arbiter, *data* therefore requires either *fence* devices for all
	of the group's nodes or *accept-split*. Default: address.

*accept-split* = *yes*|*no*
	Accepts the risk of split brain for a group with exclusive data. Default: no.

*on-stop-failure* = *block*|*reset*
	Action to take if the group cannot be stopped. With *block*, the group stays on its node and is not started elsewhere, and the stop is
	retried. With *reset*, the node resets itself so that the group can start elsewhere. The node asks the kernel for an immediate reset,
	and relies on its watchdog if that fails. The reset also interrupts everything else that runs on the node. Default: block.

*load* = _NUMBER_
	Amount of its node's *capacity* that the group uses, in a unit of your choice, such as CPU cores, gigabytes or percent of a machine.
	Range: 0 to 65535. Default: 1.

*priority* = _NUMBER_
	When capacity is scarce, groups with a higher priority are placed first. See *CAPACITY AND PLACEMENT*. Range: 0 to 1000. Default: 0.

*with* = _LIST_
	Groups that must run on the same node as this group (colocation). All groups linked in this way form a unit and move together. The group
	that names no other group in *with* determines the placement: its node list, its failback setting and its move requests apply to the
	whole unit. If one group of the unit fails on a node, all of them leave that node. A group stopped with *haven stop* leaves the unit
	until it is started again. The list may also name a group that runs *everywhere*; this group is then placed only on nodes where the
	listed group has not failed. Default: none.

*apart* = _LIST_
	Groups that must never run on the same node as this group (anti-colocation), even if one of them then cannot run at all. The constraint
	applies to both groups, whichever declares it. Default: none.

*after* = _LIST_
	Groups that must be running, on any node, before this group starts. A listed group that runs *everywhere* must be running on the same node.
	The listed groups are stopped after this group: *haven stop* on one of them stops this group first. This setting controls only the order
	in which groups start and stop. If a listed group fails and restarts on another node, this group keeps running. If a reload restarts
	resources of a listed group on the same node, haven stops this group first and starts it again afterward (see *reload* in *haven*(8)).
	Default: none.

*everywhere* = *yes*|*no*
	Runs the group on all of its *nodes* at once, except those in standby. Such a group does not need quorum, and cannot contain a virtual IP
	or anything else that is exclusive. Use this setting for services that each node needs locally. It also suits warm standby services that
	another group needs; that group then names this group in its *with* setting.

	To change this setting, run *haven stop* for the group, *haven reload* on all nodes, and then *haven start*. A group that previously ran
	everywhere starts only after every node has reported that it runs no part of the group. If a node is gone, remove it from the
	configuration files and then declare it off with *haven confirm-off*. If that node were powered on with the old configuration file, it
	would start the group on its own. Default: no.

*notify* = _COMMAND_
	Command run as root on each of the group's *nodes* when that node's role in the group changes. As with keepalived's notify scripts, four
	arguments are appended: INSTANCE, the group name, the state, and the node's *preference*. The state is MASTER, BACKUP, FAULT (the node
	is not eligible to run the group) or STOP (havend is shutting down). haven does not wait for the command, and the last call always
	reports the current state. If the haven-core process is restarted, it might repeat the last call. Default: none.

*reads* = _NAME_
	Names a group that contains a database (see *haven-databases*(5)). This group then runs on a node that has a readable replica of the
	database. This group runs on the node of the primary only if no readable replica is available. Default: none.

*lag* = _TIME_
	Maximum replication lag of the replica that a group with the *reads* setting uses. Range: 5s to 1h. Default: 10s.

# RESOURCES: VIRTUAL IPS AND SERVICES

## address

An *address* _ADDRESS_*/*_PREFIX_ section in a group defines a virtual IP (VIP), also called a floating address. The group's owner
configures the address and announces it to its neighbors. Connections that the node initiates use the node's own addresses, as long as the
node has an address on that network. To achieve this, an IPv6 virtual IP is marked as deprecated (RFC 4862). In a switchover (a planned
move), TCP connections to the address are terminated first, so that clients with a request in progress get an error immediately. This
requires kernel support (CONFIG_INET_DIAG_DESTROY). A configuration is rejected if any combination of failures could place more than 1024
virtual IPs on one node; see *LIMITS*.

If the cluster is the IPv6 router for other hosts, the virtual IP may be link-local, such as fe80::1/64, and then requires *device*. The
router address that the hosts know then moves with the group. Use a different link-local address for each interface.

*device* = _INTERFACE_
	Network interface on which to configure the address, given by its name or an alternative name (altname in *ip address*). Default: the
	interface that has an address in the same network.

*verify* = _LIST_
	Neighbors that are probed after a move to verify that they have learned the new location of the address. At most 8 addresses.
	Default: none.

*label* = _NAME_
	For IPv4, the label that *ip address* shows after the interface name, as in eth0:web. The interface name and the label together are
	limited to 15 characters. A new label takes effect the next time a node acquires the address. Default: none.

*route* = _LIST_
	Routes that are added and removed with the virtual IP. They use its interface, and have the virtual IP as their source address. Write
	"NETWORK via GATEWAY", or "NETWORK" for a directly connected network; the network *default* matches all destinations. If several routes
	have the same destination, the lowest metric wins. Set the metric with "NETWORK via GATEWAY metric NUMBER"; a route without a metric
	takes precedence over routes that have one. With "default via 10.0.0.254", for example, connections that the node initiates come from
	the virtual IP. A route that cannot be added is reported in *haven events* and retried, and the address stays configured. At most 16
	routes. Default: none.

*table* = _NUMBER_
	Routing table for the entries of *route*. Packets from the virtual IP are looked up in this table first (*ip rule*, priority 32000).
	Replies therefore leave through the router of their own network, while the node keeps its default route. If *route* is not set, you must
	add routes to the table yourself. Range: 1 to 2147483647, except 253 to 255. Default: the main table.

## service

A *service* _UNIT_ section in a group manages a *systemd*(1) unit. Any name of the unit can be used, and ".service" may be omitted. The unit
should not be enabled, because haven starts it. Name the unit that actually runs the server: Debian's _postgresql_ only starts other units,
and stays active when _postgresql@15-main_ fails. A unit may appear in several groups only if those groups have no node in common.

A unit that fails is restarted according to the group's *restart* setting. A unit that is stopped manually is also restarted. To keep a unit
stopped, use *haven stop* or *haven maintenance* instead. If systemd restarts the unit itself (Restart=), the unit must come up and stay up
within *start-timeout*. A unit that is started on a node that does not own its group is reported in *haven events* and *haven status*. If
the group has *exclusive = data*, haven also stops that unit, except in maintenance mode. Until the unit has stopped, no other node takes
over the unit or the resources that follow it in the group.

*warm* = *yes*|*no*
	Allows the service to run on the new node before the old node has stopped it, which shortens a switchover. Default: no.

*start-timeout* = _TIME_
	Timeout for starting. A start that takes longer counts as failed. Range: 10ms to 1h. Default: 60s.

*stop-timeout* = _TIME_
	Timeout for stopping. A stop that takes longer counts as failed. Range: 10ms to 1h. Default: 60s.

## process

A *process* _NAME_ section in a group manages a program that stays in the foreground. haven starts the program and detects when it exits. No
*script* or *ocf* resource in the group may have the same name.

*command* = _COMMAND_
	The program and its arguments. Required.

*user* = _NAME_
	Runs the program as this user, with the user's groups. Default: root.

*directory* = _PATH_
	Working directory of the program. Default: /.

*environment* = _LIST_
	Environment variables for the program, each written as "NAME=VALUE". Default: none.

*stop-signal* = _SIGNAL_
	Signal that asks the program to exit, such as INT or QUIT. A program might miss a signal while it is starting. If the program was
	started less than *start-timeout* ago, haven therefore repeats the signal after 1s, 2s, 4s and so on. Default: TERM.

*ready-after* = _TIME_
	The program is considered started once it has run for this long. Range: 0s to 1h. Default: 100ms.

*warm* = *yes*|*no*
	Same as for a *service*. Default: no.

*start-timeout* = _TIME_
	Same as for a *service*. Range: 10ms to 1h. Default: 60s.

*stop-timeout* = _TIME_
	The program is killed if it has not exited after this time. Range: 10ms to 1h. Default: 60s.

## script

A *script* _NAME_ section in a group names a program that haven calls to start a service, to stop it, and to query its status.

*command* = _COMMAND_
	The script and, for the *heartbeat* style, the arguments that precede the action. Required.

*style* = *lsb*|*heartbeat*
	Calling convention. An *lsb* script, like those in _/etc/init.d_, is called with the action only, and its exit status is interpreted
	according to the Linux Standard Base. A *heartbeat* script, like those in _/etc/ha.d/resource.d_, is called with its arguments followed by
	the action. Default: lsb.

*status-interval* = _TIME_
	Interval between status queries; 0s disables them. Range: 0s to 24h. Default: 10s.

*status-timeout* = _TIME_
	Timeout for one status query. A query that takes longer counts as failed. Range: 10ms to 1h. Default: 20s.

*warm* = *yes*|*no*
	Same as for a *service*. Default: no.

*start-timeout* = _TIME_
	Same as for a *service*. Range: 10ms to 1h. Default: 60s.

*stop-timeout* = _TIME_
	Same as for a *service*. Range: 10ms to 1h. Default: 60s.

# STORAGE, DATABASES, LOAD BALANCING AND HEALTH CHECKS

## filesystem, gluster, mirror, nfs, ocf, drbd, postgresql, mariadb

These sections appear in a group. *filesystem* _PATH_ mounts a disk shared by all of the group's nodes, and *nfs* _NAME_ exports it; see
*haven-filesystem*(5). *mirror* _DIRECTORY_ replicates files to each node, and *gluster* _VOLUME_ lets every node write them; see
*haven-mirror*(5). *ocf* _NAME_ is managed by a resource agent, as under Pacemaker; see *haven-agents*(5). *drbd* _NAME_ replicates a disk
between two nodes, and *postgresql* _NAME_ and *mariadb* _NAME_ replicate a database to each node; see *haven-databases*(5).

## director, realserver

In a group, *director* _NAME_ { } balances load over pools of real servers, and *realserver* _ADDRESS_ { } makes the node a real server. See
*haven-director*(5) for the settings of both.

## check, watch, alert, web

In a group, *check* _KIND_ defines a health check that the owner runs to verify that the service works; see *haven-checks*(7). *watch*
_NAME_ lists machines to monitor, inside or outside the cluster, and *alert* _KIND_ defines who is notified of events; see
*haven-alerts*(7). *web* { } makes every node answer HTTP requests from load balancers and monitoring systems; see *haven-web*(5).

# CAPACITY AND PLACEMENT

The total *load* on a node never exceeds its *capacity*, regardless of which failures occur. All groups are placed together, in order of
descending *priority*. At equal priority, groups that are already on an eligible node come first; remaining ties are broken by name. Each
group keeps its node, returns to a preferred node according to *failback*, or goes to the first node in its list that is eligible and has
enough free capacity.

If no node has enough free capacity for a group, the group displaces groups of lower priority. If it still does not fit, it is *stopped*,
and *haven explain* shows what each node lacks. A failback or *haven move* never displaces another group, and a group never displaces a
group of equal priority. *haven prove* shows in advance where each group goes if one or two nodes fail.

# LIMITS

A configuration that exceeds one of the following limits is rejected, and the error message names the line:

- 64 configuration files of 8 MiB each, 64 fence devices, and 16 alerts.
- 64 groups, each with 32 resources and 8 checks.
- 64 watches, each with 256 hosts and 16 services, and 4096 pairs of host and service in total.
- 1024 pools and 1024 virtual services per director, 1024 servers per pool, and 16384 servers in total.
- 256 clusters per witness.

*Virtual IPs.* At most 1024 virtual IPs may end up on one node when other nodes fail. The count covers all groups that list the node in
*nodes*, up to the number of groups that fit into the node's *capacity*. Groups that are kept *apart* are still counted in full.

# EXAMPLES

This example has two web servers, of which one is active. Clients use only the virtual IP 10.0.0.111. The nodes exchange heartbeats over the
client network and over a dedicated cable. If both links fail, any node that can still reach the router continues. The group fails over to
beta if nginx fails more than three times in five minutes, or if alpha fails. It returns to alpha once alpha has been healthy for one
minute.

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

The directory _docs/examples_ has more examples: two nodes that are each other's standby; clusters with a witness, a shared disk or fence
devices; and a director.

# FILES

_/etc/haven/haven.conf_, _/etc/haven/key_

# SEE ALSO

*haven-agents*(5), *haven-alerts*(7), *haven*(8), *havend*(8), *haven-checks*(7), *haven-databases*(5), *haven-director*(5),
*haven-filesystem*(5), *haven-mirror*(5)

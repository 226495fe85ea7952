haven-fencing(5)

# NAME

haven-fencing - watchdogs and fence devices in a haven cluster

# DESCRIPTION

Fencing resets an unresponsive node or powers it off, so that another node can start its groups with *exclusive = data*. The sections on
this page belong at the top level of *haven.conf*(5).

# SECTIONS

## watchdog

With a *watchdog* { } section, every node uses a watchdog device. The kernel's *softdog* works, but a hardware watchdog such as iTCO_wdt is
better. haven sends keepalives unless the node's lease has expired while an exclusive resource is still running. A node that hangs sends
none, and is therefore reset.

If the watchdog of an unresponsive node was armed, the other nodes take over its groups with *exclusive = data* after twice *timeout*, plus
*reset*, plus a margin for clock drift. The timeout counts twice because Linux sends one last keepalive when the process that has the device
open is killed. With *arbiter ping* or *arbiter none*, the watchdog proves nothing, because the node might keep sending keepalives on the
other side of a partition.

Some drivers disarm the watchdog when that process is killed. haven then reports the problem *watchdog-unreliable*, and does not rely on the
watchdog; load the driver with *nowayout=1*. If havend cannot arm the watchdog, it reports *watchdog-not-armed* and tries again every 10 s.
Only a clean shutdown of havend or *haven detach* disarms the watchdog. Its settings cannot be changed while havend runs.

*device* = _PATH_
	The watchdog device. Other programs must not have the device open. In particular, make sure that systemd does not use it: see
	RuntimeWatchdogSec in *systemd-system.conf*(5). Default: /dev/watchdog.

*timeout* = _TIME_
	Time without a keepalive after which the machine is reset, in whole seconds. The device may support only certain values. A node whose
	lease has expired is reset unless it stops its groups with *exclusive = data* within this time. A shorter timeout gives a faster
	failover of those groups. Range: 1s to 1h. Default: 10s.

*reset* = _TIME_
	Maximum time from the moment the watchdog fires until the machine has stopped all disk and network I/O. Range: 0s to 1h. Default: 5s.

## fence

A *fence* _NAME_ section defines a device that powers nodes off and on, and the agent that controls it. The agent follows the convention of
fence-agents: it reads *KEY=VALUE* lines, including the action, from standard input. At most 64 devices can be defined.

haven powers off an unresponsive node that might still run a group with *exclusive = data*. The group starts elsewhere when the action *off*
has succeeded and a *status* query reports that the power is off.

A newly started havend fences a node that it has never heard from only after *start-wait*, and never with *arbiter ping* or *arbiter none*.
With *arbiter fence*, it never obtains a quorum by powering off such a node.

A node is powered off automatically at most three times in ten minutes, and after that only by *haven fence*. *haven health* then lists the
problem *fence-limit-reached*.

*agent* = _PROGRAM_
	The fence agent: the name of a program in /usr/sbin, an absolute path, *stonith:*_PLUGIN_ (see *STONITH PLUGINS*), or the keyword *disk*
	for fencing through a shared disk (the poison pill, described below). Required.

*node* = _LIST_
	Nodes whose power the device controls. Required.

*list-nodes* = *yes*|*no*
	With *yes*, haven runs the agent's *list* action before it uses the device. The device controls a node if a line of the output begins
	with the node's *plug*. A node without a plug is identified by its name, which haven also passes as the plug. Default: no.

	If a device does not list the node that is to be fenced, haven uses none of the devices at that *level*, and tries the next level. Give
	alternative devices different levels, for example two hypervisors between which the nodes can migrate. *haven health* reports a problem
	if a node cannot be fenced at any level.

*level* = _NUMBER_
	Order in which haven tries the devices of a node, starting with level 1. All devices of one level are used together, as a node with two
	power supplies requires. If any of them fails, haven tries the next level. If that level succeeds, haven switches the devices of the
	failed level on again, provided that their agents support it and the successful devices do not have *action* = off. Range: 1 to 9.
	Default: 1.

*option* = _LIST_
	Quoted *KEY=VALUE* parameters for the agent, such as *"ip=192.168.7.21"* or *"lanplus=1"*. See the manual page of the fence agent for
	its parameters. Default: none.

*plug* = _LIST_
	Entries of the form *NODE=PLUG*, which map each node to its plug, port or virtual machine on the device. A device that has only one plug
	needs no entry. Default: none.

	*haven check* refuses a file in which two nodes have the same plug of one device, or the same BMC (management controller), because
	fencing one node would power off the other. havend still starts with such a file, and reports the problem *fence-config-unsafe*.

*password-file* = _PATH_
	File whose first line is passed to the agent as *password*. The file must be owned by root and must not be readable by other users.
	Default: none.

*user* = _NAME_
	Runs the agent as this user, without privileges. The user *nobody* is sufficient for agents that only use the network. Default: root.

*timeout* = _TIME_
	Timeout for one call of the agent. A call that takes longer is treated as a failure of the device. Range: 1s to 1h. Default: 60s.

*delay* = _TIME_
	Keeps two nodes that have lost contact from powering each other off at the same time. The delay applies only with *arbiter ping*,
	*arbiter none* and *arbiter fence* (see that section); otherwise only one side of a partition can fence.

	With a weak arbiter and two nodes, the node whose name sorts second waits for *delay*. The other node fences immediately if it runs a
	group with *exclusive = data*, and otherwise after twice *delay*. With more nodes, each waits for a different multiple of *delay*: first
	those that run such a group, then the others, each in alphabetical order. Range: 0s to 1h. Default: 5s.

*action* = *reboot*|*off*
	With *reboot*, the node is powered on again once it is confirmed to be off. With *off*, the node stays powered off. Default: reboot.

	haven powers a node on only if the agent's metadata lists the actions *reboot* and *on*, and does not require unfencing. *haven events*
	on the leader shows what each device has done.

	A storage or fabric agent, such as fence_scsi, fence_mpath, fence_brocade or fence_ifmib, only disconnects the node, and the fencing
	node never reconnects it. Reboot the node before you reconnect it. Such an agent does not protect replicated data. With *arbiter fence*,
	no *level* may consist only of such agents.

*unfence* = *yes*|*no*
	With *yes*, each node runs the agent's *on* action for itself when havend starts, to obtain access to the storage (unfencing). Use this
	setting for storage and fabric agents; see *STORAGE FENCING*. Default: no.

*confirm* = *yes*|*no*
	Whether haven queries the power status after the *off* action, to confirm that the node is off. Use *no* for devices that have no status
	query. Default: yes.

With *agent* = *disk*, a node fences another by writing a poison pill to a shared disk, as with sbd. The disk is the device of *arbiter
disk*, or the one in *option = {"device=/dev/disk/by-id/..."}*, initialized with *haven disk init*. No other option is used. On each node,
_haven-pill_ reads the disk once per second, even if haven-core hangs, and resets the machine when it finds a pill. A pill is valid only
until its target reboots, so you need not remove it.

The target counts as fenced when it has acknowledged the pill and its watchdog has had time to expire, or when it reports that it has
rebooted since. A node that has crashed or lost the disk cannot acknowledge, so haven tries the next *level*. If all devices fail, the
groups can still fail over by the rules of *watchdog*.

The poison pill requires a *watchdog* section. The *timeout* of the *fence* section must be at least twice the watchdog's *timeout*, plus
its *reset*, plus ten seconds. The pill cannot be used with *action* = off or *arbiter fence*, because the node reboots.

## arbiter fence

The arbiter of a two-node cluster in which both nodes have a fence device. When the nodes lose contact, all groups stop. They start again
when one node has powered the other off. This arbiter has no settings.

The leader has a head start. Its peer waits for the device's *delay* if the peer's name sorts first, and otherwise for twice the *delay*. A
node that starts while the other is unreachable runs no groups until that node appears or you run *haven confirm-off*.

# STORAGE FENCING

A storage agent revokes a node's access to the shared disks instead of cutting its power. fence_scsi and fence_mpath do this with SCSI-3
persistent reservations: a disk accepts writes only from nodes that have registered a key, and fencing removes the key. Registering the key
is called unfencing, and is enabled by *unfence* = yes. The storage must support the SCSI operation PREEMPT AND ABORT, so test the
setup with *haven fence*.

```
fence san {
	agent   = fence_scsi
	node    = {alpha, beta}
	option  = "devices=/dev/disk/by-id/wwn-0x5000c500a1b2c3d4"
	unfence = yes
}
```

*Quorum*
	The fenced node stops its groups only when it loses its quorum, so the cluster needs an odd number of nodes, or *arbiter* witness, disk
	or etcd. With *arbiter* ping, none or fence, a device that cuts the power is required at the same *level*. With *arbiter* ping or none,
	a node without access to the storage fences no other node.

*Disks*
	The option *devices* must list every shared disk, separated by commas. Other data is not protected, so a replicated database or DRBD
	device also requires a fence device that cuts the power, with the same *level*. A node can fence others only if it has access to the
	disks itself, so list all nodes in *node*. Do not combine storage fencing with *guard* = reservation (see *haven-filesystem*(5)): a disk
	cannot use both. *guard* = reservation needs no fence agent, and is the simpler choice if the disk holds only *filesystem* resources.

*Keys*
	For fence_scsi, haven derives each node's reservation key from the names of the cluster and the node. To choose the keys, write *plug* =
	{"alpha=1", "beta=2"}. fence_mpath requires you to choose the keys, and each key must equal *reservation_key* in the node's
	_/etc/multipath.conf_. A key has up to 16 lowercase hexadecimal digits, without leading zeros. A section for a single node can use the
	option *key* instead.

*Unfencing*
	A node unfences itself once after havend has started. The node first stops any groups with *exclusive = data* that an earlier run of
	havend has left running, and stays fenced if it cannot stop them. The node also postpones the unfencing while it has no quorum, and
	while a node with a different configuration runs such a group. Groups with *exclusive = data* start on the node only after the
	unfencing, and only if they are still assigned to the node then. The first unfencing reserves the disks, so before you enable *unfence*,
	stop any use of the disks that haven does not manage.

	If the unfencing fails, haven assigns the node's groups with *exclusive = data* to other nodes, reports the problem *unfence-failed*,
	and tries again every 5 s. If the fence device has a password and has failed three times, haven tries only every 15 minutes. The groups
	are also assigned to other nodes if the unfencing takes over 15 s.

*Proof of fencing*
	fence_scsi and fence_mpath report that a node has been fenced whenever its key is not registered. However, a disk that has no
	reservation accepts writes even from a node without a key. haven therefore also verifies that every disk is reserved, with *sg_persist*
	or *mpathpersist*, and treats the fencing as failed if a disk is not reserved. The periodic check of the fence devices (see
	*READINESS CHECKS*) also verifies that the disks are reserved. Add the option *aptpl=1* for fence_scsi if the storage must keep its
	reservations through a power failure.

*After fencing*
	A fenced node keeps running, but it stays fenced until it is rebooted, or until havend is stopped and started on it. Each node checks
	its own access to the disks every 20 s, and before it receives a group in a switchover. A node without access declines the switchover,
	and reports the problem *storage-access-revoked*. Groups without *exclusive = data* are not affected. When a fenced node is reachable
	again, the leader logs the event *fenced-node-alive*. If a group fails to stop on a node that is still reachable, the group does not
	start on another node, even after storage fencing has cut the first node off from the disks.

*Changes*
	*haven reload* refuses to enable *unfence*, or to change the agent, disks or keys of a *fence* section with *unfence* = yes, while a
	group with *exclusive = data* is running. Stop these groups, reload on all nodes, and start the groups again. Do not apply such a change
	with *haven restart*. When you remove the section, clear the reservations with *sg_persist*(8).

# STONITH PLUGINS

With *agent* = *stonith:*_PLUGIN_, haven uses a STONITH plugin of the package cluster-glue, through the program _/usr/sbin/stonith_.
*stonith -L* lists the plugins, and *stonith -t* _PLUGIN_ *-n* lists the parameters of one plugin. Prefer an agent of the package
fence-agents if there is one for the device, because a plugin cannot confirm that a node is off.

```
fence ipmi-beta {
	agent         = stonith:external/ipmi
	node          = beta
	option        = {"hostname=beta", "ipaddr=192.168.7.22", "userid=admin", "interface=lanplus"}
	password-file = /etc/haven/ipmi-password
}
```

The settings of the *fence* section apply with these differences:

- The plugin gets the entries of *option* as environment variables. It gets the password of *password-file* as both *passwd* and *password*.
- The plugin's host list must contain the node, or the name that *plug* assigns to the node. Case is ignored. haven checks the list before
  every use, because many plugins power off or reset the machine that they control, regardless of which node the request names. With
  *list-nodes* = yes, a node that is missing from the list is not reported as a problem as long as a device at another *level* lists the
  node.
- *action* = reboot uses the plugin's *reset* operation, and *action* = off uses *off*. The node counts as fenced when that operation has
  succeeded.
- *confirm* only determines whether the readiness check tests the device (*stonith -S*).

The plugins *null*, *ssh* and *external/ssh* can report that a node has been fenced although it is still running, so use them only in tests.
With these plugins, *haven health* lists the problem *fence-test-plugin*, and *haven check* refuses *arbiter fence*.

# READINESS CHECKS

Each node periodically asks the fence devices for the power status of the other online nodes. *haven health* reports a problem if a query
fails twice within a few seconds, or takes 12 s or more to fail.

*Action*
	The query is the action *status*, with the settings of real fencing and the environment variable *HAVEN_READINESS_CHECK=1*. A device
	with *confirm* = no is never queried, because its agent might switch the power off whatever the action is. haven checks only that
	agent's program, user and password file, and *haven status* shows the device as "not verified". For a STONITH plugin or with
	*list-nodes* = yes, each check begins with the action *list*, even with *confirm* = no.

*Rate*
	Every 22 s, a node sends a fence device one query about each node that the device controls, one query at a time. In larger clusters the
	interval is longer, so that a device receives at most one query in 4 s on average from all nodes together. After a status query has
	failed, the node queries that fence device every 30 s, or at the normal query interval if that is longer.

*Refused logins*
	Many devices lock an account after several refused logins. If three consecutive queries of a password-protected fence device fail, the
	node therefore slows down to one query every 15 minutes. Timeouts and network errors do not count as such failures. A change of the
	password file causes a new query within 20 s, and *haven reload* causes one at once.

*Fencing has priority*
	When haven starts to fence a node, it kills any status queries of the readiness check that are still running. No queries start during
	fencing, or in the first 30 s after a node has gone offline.

*Poison pill*
	With *agent* = disk, the check reads a block of the local node and writes it back. It also verifies that haven-pill on the other node
	writes its heartbeat to the disk, and that the watchdog there is armed and would fire within the *timeout* of the *fence* section.

# EXAMPLES

Power two servers off through their IPMI interfaces, and use fencing as the arbiter:

```
arbiter fence { }
fence ipmi-alpha {
	agent         = fence_ipmilan
	node          = alpha
	option        = {"ip=192.168.7.21", "username=haven", "lanplus=1"}
	password-file = /etc/haven/ipmi.password
}
fence ipmi-beta {
	agent         = fence_ipmilan
	node          = beta
	option        = {"ip=192.168.7.22", "username=haven", "lanplus=1"}
	password-file = /etc/haven/ipmi.password
}
```

# SEE ALSO

*haven.conf*(5), *haven*(8), *havend*(8), *haven-filesystem*(5)

haven-fencing(5)

# NAME

haven-fencing - watchdogs and fence devices in a haven cluster

# DESCRIPTION

A node that stops responding might still be running and writing data. Fencing resets that node or powers it off, so that another node can
safely start the resource groups that must never run on two nodes (those with *exclusive = data*). This page describes the sections of
*haven.conf*(5) that configure fencing. They are written at the top level of the file, outside any group.

# SECTIONS

## watchdog

With a *watchdog* { } section, every node uses a watchdog: a device that resets the machine when it stops receiving keepalives. The kernel's
software watchdog (*softdog*) works, but a hardware watchdog such as iTCO_wdt is better. haven sends keepalives to the watchdog as long as
the node has a valid lease, which is the cluster's time-limited permission to run groups. Suppose that a node loses this permission while it
runs a resource that must never be active on two nodes. haven then stops sending keepalives until the resource has stopped or the node has a
lease again. A node that hangs sends no keepalives and is therefore reset.

When a node stops responding, the other nodes know whether its watchdog was armed. If the watchdog was armed, the other nodes wait until it
has certainly reset the unresponsive node. They can then take over the groups that must never run twice (*exclusive = data*). The other
nodes wait for twice the watchdog's *timeout* setting, plus its *reset* setting, plus a margin for clock differences. The wait includes the
*timeout* twice because the watchdog's countdown can restart once. The countdown restarts if the process that has the watchdog device open
is killed, because Linux then sends one last keepalive.

Some watchdog drivers disarm the watchdog when the process that has the device open is killed. If a node uses one of these drivers,
*haven status* reports the problem *watchdog-unreliable*, and the other nodes do not rely on that node's watchdog. To fix the problem, load
the driver module with the option *nowayout=1*. If havend cannot activate (arm) the watchdog, it reports the problem *watchdog-not-armed*
and tries again every 10 s.

In a cluster that uses *arbiter ping* or *arbiter none*, an unresponsive node has not necessarily been reset when its watchdog timeout has
passed. The node might be running on the other side of a network partition, where it continues to send keepalives to its own watchdog. The
watchdog settings cannot be changed while havend runs. Once armed, the watchdog is disarmed only by a clean shutdown of havend or by
*haven detach*, which stops havend and leaves the resources running.

*device* = _PATH_
	The watchdog device. Other programs must not have the device open. In particular, make sure that systemd does not use it: see
	RuntimeWatchdogSec in *systemd-system.conf*(5). Default: /dev/watchdog.

*timeout* = _TIME_
	The watchdog resets the machine if it gets no keepalive for this long. The value must be whole seconds, and the device may support only
	certain values. A node that has lost its permission to run groups (its lease) must stop its groups with *exclusive = data* within this
	timeout. If stopping takes longer, the watchdog resets the node. A shorter watchdog timeout lets another node take over groups with
	*exclusive = data* sooner after a failure. Range: 1s to 1h. Default: 10s.

*reset* = _TIME_
	Maximum time from the moment the watchdog fires until the machine has stopped all disk and network I/O. Range: 0s to 1h. Default: 5s.

## fence

A *fence* _NAME_ section defines a fence device, which can power nodes off and on. The section also names the fence agent, the program that
controls the device. The agent follows the fence-agents convention: it reads *KEY=VALUE* lines, including the action, from standard input.
At most 64 devices can be defined.

If a node stops responding and might still be running a group with *exclusive = data*, haven powers the node off. The group starts on
another node once the power-off is confirmed: the agent's *off* action has succeeded, and a subsequent *status* query reports that the power
is off.

A newly started havend does not immediately fence a node from which it has not yet received a heartbeat. With *arbiter ping* or
*arbiter none*, havend never automatically fences a node that it has not heard from since it started. With any other arbiter, a newly
started havend waits for the time in the *start-wait* setting, and can then fence a node that it has never heard from. However, with
*arbiter fence*, a node never obtains quorum by powering off a peer that it has not heard from since havend started.

haven powers a node off automatically at most three times in ten minutes. After the third time, the node is powered off only if you run
*haven fence*. If a node is online but has reached the limit, *haven health* lists the problem *fence-limit-reached*.

*agent* = _PROGRAM_
	The fence agent: the name of a program in /usr/sbin, an absolute path, *stonith:*_PLUGIN_ (see *STONITH PLUGINS*), or the keyword *disk*
	for fencing through a shared disk (the poison pill, described below). Required.

*node* = _LIST_
	Nodes whose power the device controls. Required.

*list-nodes* = *yes*|*no*
	With *yes*, haven asks the device which of the nodes in the *node* setting it currently controls. To do so, haven runs the agent's
	*list* action before it uses the device. The device controls a node if a line of the output begins with the node's *plug*, or with the
	node's name if it has no plug. For a node without a plug, haven passes the node's name to the agent as the plug. Default: no.

	If a device does not list the node that is to be fenced, haven uses none of the devices at that *level*, and tries the next level. Give
	alternative devices different levels, for example two hypervisors between which the nodes can migrate. *haven health* reports a problem
	if a node cannot be fenced at any level.

*level* = _NUMBER_
	Order in which haven tries the fence devices of a node, starting with level 1. All devices of the same level are used together, which is
	necessary for a node with two power supplies. If any device of a level fails, haven tries the devices of the next level. Range: 1 to 9.
	Default: 1.

	If several devices have the same level, one of them might fail after the others have already cut the power. haven then tries the devices
	with a higher *level* number. If they succeed in fencing the node, haven switches the power back on at the devices of the level that
	failed. Switching the power back on requires fence agents that support it (see *action*). If the devices that finally fenced the node
	have *action* = off, haven leaves the power off at all devices.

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
	Time to wait before fencing, so that two nodes that have lost contact do not power each other off at the same time. The following
	waiting times apply with *arbiter ping* or *arbiter none*. For *arbiter fence*, see its section below. In all other clusters, only one
	side of a network partition can fence, so haven does not wait.

	In a two-node cluster, the waiting time before a node fences the other node depends on the alphabetical order of the node names:

	- If the node whose name sorts first runs a group with *exclusive = data*, it fences the other node immediately.
	- If the node whose name sorts first runs no such group, it waits for twice the *delay* before it fences the other node.
	- The node whose name sorts second always waits for the *delay* before it fences.

	With more than two nodes, each node waits for a different multiple of the *delay* before it fences. Nodes that run a group with
	*exclusive = data* have the shortest waiting times, and the other nodes follow. Within each of these two sets of nodes, the waiting time
	increases in the alphabetical order of the node names. Range: 0s to 1h. Default: 5s.

*action* = *reboot*|*off*
	With *reboot*, the node is powered on again once it is confirmed to be off. With *off*, the node stays powered off. Default: reboot.

	haven powers a fenced node on again only if the fence agent's metadata lists both the *reboot* and the *on* action. haven does not power
	the node on if the metadata says that the agent requires unfencing (reconnecting a fenced node to its storage). haven also leaves a
	fenced node off if the fence agent provides no metadata at all. *haven events* on the cluster leader shows what each fence device has
	done.

	A storage or fabric agent disconnects a node from its storage or from a switch instead of cutting its power, so the node keeps running.
	Examples are fence_scsi, fence_mpath, fence_brocade and fence_ifmib. The node that performed the fencing never reconnects the fenced
	node. Reboot the fenced node before you reconnect it. A storage or fabric agent protects only the data on the storage from which the
	node was disconnected. Do not rely on such an agent for replicated data. With *arbiter fence*, *haven check* refuses a configuration in
	which all fence devices of one *level* use storage or fabric agents.

*unfence* = *yes*|*no*
	With *yes*, each node runs the agent's *on* action for itself when havend starts, to obtain access to the storage (unfencing). Use this
	setting for storage and fabric agents; see *STORAGE FENCING*. Default: no.

*confirm* = *yes*|*no*
	Whether haven queries the power status after the *off* action, to confirm that the node is off. Use *no* for devices that have no status
	query. Default: yes.

With *agent* = *disk*, nodes that share a disk reset each other through it, as with sbd. To fence a node, another node writes a poison pill
to the disk: a message that tells the target node to reset itself. The disk is either the device of *arbiter disk* or the device named by
*option = {"device=/dev/disk/by-id/..."}*, initialized with *haven disk init*. On each node a separate process, _haven-pill_, reads the
disk once per second, even if the network is down or haven-core hangs. When haven-pill finds a pill for its own node, it resets the machine
immediately. A pill is valid only until the target machine reboots, so you do not have to remove the pill from the disk afterward.

The other nodes consider the target node fenced when either of these conditions is true:

- The target node has acknowledged the reset request on the shared disk, and enough time has passed for its watchdog to expire. After a node
  has acknowledged a reset request, it sends no more keepalives to its watchdog.
- The node reports that it has rebooted since the reset request was written.

A node cannot read its poison pill if it has crashed or has lost access to the disk. If the node does not acknowledge the reset request,
haven does not consider it fenced, and tries the fence devices with the next higher *level* setting. If all fence devices fail, the node's
groups can still fail over after enough time has passed for its watchdog to reset it. The *watchdog* section above describes when the other
nodes can rely on a watchdog in this way.

Fencing through a shared disk (the poison pill) requires a *watchdog* section in the configuration. The *timeout* of the *fence* section
must be at least twice the watchdog's *timeout*, plus the watchdog's *reset* time, plus ten seconds. This fencing method needs no hardware
other than the shared disk. In the *option* setting, only the *device* parameter is used. The poison pill cannot be used with *action* = off
or *arbiter fence*, because the fenced node reboots instead of staying off.

## arbiter fence

A quorum tiebreaker for a two-node cluster in which both nodes have a fence device (see *fence* above). When one node stops responding, the
other node powers it off, and runs the groups once the power-off is confirmed. A network partition therefore never causes a group to run on
both nodes. The drawback of *arbiter fence* is that all groups stop whenever the two nodes lose contact. The groups start again when one
node is confirmed to be powered off.

If all links between the two nodes fail, the cluster leader gets a head start in powering off its peer. The peer must wait before it tries
to power off the leader. The wait is the fence device's *delay* setting if the waiting node's name comes first in the alphabet, and twice
the *delay* otherwise. A node that starts while the other node is unreachable runs no groups until the other node appears or you run
*haven confirm-off*. This arbiter has no settings.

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
	Storage fencing does not stop the fenced node's groups. The node stops them itself when it loses quorum, so only one side of a network
	partition may have quorum. The cluster therefore needs an odd number of nodes, or *arbiter* witness, disk or etcd. With *arbiter* ping,
	none or fence, *haven check* requires a second fence device that cuts the power and has the same *level* as the storage agent. With
	*arbiter* ping or none, a node that has no access to the storage fences no other node.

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

A readiness check finds a faulty fence device before a failover depends on it. For this check, each node periodically asks the fence devices
for the power status of the other online nodes. The results appear in the list of problems (see *haven health* in *haven*(8)). A failed
query is repeated after a few seconds, and haven reports a problem if it fails again. If a query takes 12 s or more to fail, haven reports
the problem without waiting for a second failure.

*Action*
	The query is the action *status*, with the same options, password, user and timeout as real fencing. The agent can recognize the query
	by the environment variable *HAVEN_READINESS_CHECK=1*. The readiness check never calls the agent of a device with *confirm* = no.
	Querying such a device would be dangerous: it has no status query, and a custom agent script might switch the power off whatever action
	haven requests. A fault in a device with *confirm* = no therefore goes unnoticed until haven tries to fence a node with it. haven checks
	only that the agent's program, user account and password file are usable. *haven status* shows such a device as "not verified" for each
	group whose failover depends on it.

	If a device uses a STONITH plugin or has *list-nodes* = yes, each readiness check of the device begins with the action *list*. As an
	exception, haven runs this action even if the device has *confirm* = no.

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
	With *agent* = disk, the check tests access to the shared disk: it reads a block that belongs to the local node and writes the same data
	back. The check then verifies that haven-pill, the process that reads reset requests, is running on the other node. For this purpose, it
	reads the heartbeat that haven-pill writes to the disk. Finally, the check verifies that the other node's watchdog is armed. The
	watchdog must be able to reset its machine within the time set by *timeout* in the *fence* section.

# EXAMPLES

Power two servers off through their IPMI interfaces, and use fencing as the quorum tiebreaker:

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

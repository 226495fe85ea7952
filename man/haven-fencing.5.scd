haven-fencing(5)

# NAME

haven-fencing - watchdogs and fence devices in a haven cluster

# DESCRIPTION

The sections on this page belong at the top level of *haven.conf*(5). _arbiters.md_ is the guide.

# SECTIONS

## watchdog

With a *watchdog* { } section, every node uses a watchdog device. The kernel's *softdog* works, but a hardware watchdog such as iTCO_wdt is
better. The node is reset if it hangs, or if its lease has expired while an exclusive resource is still running.

If the watchdog of an unresponsive node was armed, the other nodes take over its groups with *exclusive = data* after twice *timeout*, plus
*reset*, plus a margin for clock drift. With *arbiter ping* or *arbiter none*, the watchdog proves nothing.

If haven reports *watchdog-unreliable*, load the driver with *nowayout=1*. A failure to arm the watchdog is reported and retried every 10 s.
Only a clean shutdown of havend or *haven detach* disarms the watchdog. Its settings cannot be changed while havend runs.

*device* = _PATH_
	The watchdog device, which no other program may use; see RuntimeWatchdogSec in *systemd-system.conf*(5). Default: /dev/watchdog.

*timeout* = _TIME_
	Time without a keepalive after which the machine is reset, in whole seconds. The device may support only certain values. A node whose
	lease has expired has this long to stop its groups with *exclusive = data*. Range: 1s to 1h. Default: 10s.

*reset* = _TIME_
	Maximum time from the moment the watchdog fires until the machine has stopped all disk and network I/O. Range: 0s to 1h. Default: 5s.

## fence

A *fence* _NAME_ section defines a device that powers nodes off and on, and the agent that controls it. The agent follows the convention of
fence-agents: it reads *KEY=VALUE* lines, including the action, from standard input. At most 64 devices can be defined.

haven powers off an unresponsive node that might still run a group with *exclusive = data*. The group starts elsewhere when the action *off*
has succeeded and a *status* query reports that the power is off.

A newly started havend fences a node that it has never heard from only after *start-wait*, and never with *arbiter ping* or *arbiter none*.

A node is powered off automatically at most three times in ten minutes, and after that only by *haven fence*.

*agent* = _PROGRAM_
	The name of a program in /usr/sbin, an absolute path, *stonith:*_PLUGIN_ (see *STONITH PLUGINS*), or *disk* for the poison pill.
	Required.

*node* = _LIST_
	Nodes whose power the device controls. Required.

*list-nodes* = *yes*|*no*
	With *yes*, haven first runs the agent's *list* action, and skips the whole *level* unless a line begins with the node's *plug*, or else
	its name. Give alternative devices different levels, such as two hypervisors between which a node can migrate. Default: no.

*level* = _NUMBER_
	Order in which haven tries the devices of a node. All devices of one level are used together, as a node with two power supplies
	requires. If any of them fails, haven tries the next level. If that succeeds, the devices of the failed level are switched on again,
	where possible, unless *action* is off. Range: 1 to 9. Default: 1.

*option* = _LIST_
	Quoted *KEY=VALUE* parameters for the agent, such as *"ip=192.168.7.21"* or *"lanplus=1"*. Default: none.

*plug* = _LIST_
	*NODE=PLUG* entries with each node's plug, port or virtual machine, if the device has several. *haven check* refuses two nodes with the
	same plug or BMC; havend starts, and reports *fence-config-unsafe*. Default: none.

*password-file* = _PATH_
	File whose first line is passed to the agent as *password*. The file must be owned by root and must not be readable by other users.
	Default: none.

*user* = _NAME_
	Runs the agent as this user, without privileges. The user *nobody* is sufficient for agents that only use the network. Default: root.

*timeout* = _TIME_
	Timeout for one call of the agent. Range: 1s to 1h. Default: 60s.

*delay* = _TIME_
	Keeps two nodes from powering each other off at once, with *arbiter ping*, *none* or *fence*. With a weak arbiter and two nodes, the
	node whose name sorts second waits for *delay*. The other node fences immediately if it runs a group with *exclusive = data*, and
	otherwise after twice *delay*. With more nodes, each waits for a different multiple of *delay*: first those that run such a group, then
	the others, each in alphabetical order. Range: 0s to 1h. Default: 5s.

*action* = *reboot*|*off*
	With *reboot*, the node is powered on again once it is confirmed to be off, if the agent's metadata lists *reboot* and *on* and does not
	require unfencing. With *off*, the node stays powered off. Default: reboot.

	A storage or fabric agent, such as fence_scsi or fence_brocade, only disconnects the node. Reboot the node before you reconnect it. See
	*STORAGE FENCING*.

*unfence* = *yes*|*no*
	With *yes*, each node runs the agent's *on* action for itself when havend starts; see *STORAGE FENCING*. Default: no.

*confirm* = *yes*|*no*
	Whether haven queries the power status after the *off* action. Use *no* for devices without that query. Default: yes.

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

The arbiter of two nodes that both have a fence device. When they lose contact, all groups stop until one has powered the other off. This
arbiter has no settings.

The leader has a head start. Its peer waits for the device's *delay* if the peer's name sorts first, and otherwise for twice the *delay*. A
node that starts while the other is unreachable runs no groups until that node appears or you run *haven confirm-off*.

# STORAGE FENCING

A storage agent revokes a node's access to the shared disks instead of cutting its power. fence_scsi and fence_mpath remove the node's key
from a SCSI-3 persistent reservation. Registering the key is called unfencing. The storage must support PREEMPT AND ABORT, so test it with
*haven fence*.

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
	The option *devices* must list every shared disk, separated by commas. A replicated database or DRBD also requires a device of the same
	*level* that cuts the power. List all nodes in *node*, because a node needs access to the disks to fence others. A disk cannot also use
	*guard* = reservation (*haven-filesystem*(5)), which is simpler if it holds only *filesystem* resources.

*Keys*
	For fence_scsi, haven derives each node's reservation key from the names of the cluster and the node. To choose the keys, write *plug* =
	{"alpha=1", "beta=2"}. fence_mpath requires you to choose the keys, and each key must equal *reservation_key* in the node's
	_/etc/multipath.conf_. A key has up to 16 lowercase hexadecimal digits, without leading zeros. A section for a single node can use the
	option *key* instead.

*Unfencing*
	A node unfences itself once after havend has started, and starts groups with *exclusive = data* only afterwards. It first stops any such
	group that an earlier havend has left running. It waits while it has no quorum, and while a node with another configuration runs such a
	group. The first unfencing reserves the disks, so stop any other use of them before.

	If the unfencing fails or takes over 15 s, the groups go to other nodes. A failure is reported and retried every 5 s, or every 15
	minutes after three failures of a device with a password.

*Proof of fencing*
	A disk without a reservation accepts writes from a node without a key. haven therefore verifies with *sg_persist* or *mpathpersist* that
	every disk is reserved, both after fencing and in the readiness check. Add the option *aptpl=1* for fence_scsi if the storage must keep
	its reservations through a power failure.

*After fencing*
	A fenced node keeps running, but stays fenced until havend is stopped and started on it. Each node checks its access every 20 s and
	before a switchover, and reports *storage-access-revoked*. Groups without *exclusive = data* are not affected. Storage fencing does not
	release a group that has failed to stop on a reachable node.

*Changes*
	*haven reload* refuses to enable *unfence*, or to change the agent, disks or keys of a *fence* section with *unfence* = yes, while a
	group with *exclusive = data* is running. Stop these groups, reload on all nodes, and start the groups again. Do not apply such a change
	with *haven restart*. When you remove the section, clear the reservations with *sg_persist*(8).

# STONITH PLUGINS

With *agent* = *stonith:*_PLUGIN_, haven uses a STONITH plugin of the package cluster-glue, through the program _/usr/sbin/stonith_.
*stonith -L* lists the plugins, and *stonith -t* _PLUGIN_ *-n* lists the parameters of one plugin. Prefer an agent of fence-agents, because
a plugin cannot confirm that a node is off.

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
- The plugin's host list must contain the node or its *plug*, in any case. haven checks this before every use, because many plugins ignore
  the name in the request. With *list-nodes* = yes, it is enough that another *level* lists the node.
- *action* = reboot uses the plugin's *reset* operation, and *action* = off uses *off*. The node counts as fenced when that operation has
  succeeded.
- *confirm* only determines whether the readiness check tests the device (*stonith -S*).

The plugins *null*, *ssh* and *external/ssh* can report success falsely. Use them only in tests; they are refused with *arbiter fence*.

# READINESS CHECKS

Each node periodically asks the fence devices for the power status of the other online nodes. *haven health* reports a problem if a query
fails twice within a few seconds, or takes 12 s or more to fail.

*Action*
	The query is the action *status*, with the settings of real fencing and the environment variable *HAVEN_READINESS_CHECK=1*. A device
	with *confirm* = no is not queried; only its program, user and password file are checked. For a STONITH plugin or with
	*list-nodes* = yes, each check begins with the action *list*, even with *confirm* = no.

*Rate*
	A node asks a device about each of its nodes every 22 s, one query at a time, or less often so that a device gets at most one query in
	4 s from all nodes. After a failure, the interval is at least 30 s.

*Refused logins*
	Because many devices lock an account, three consecutive failures of a device with a password slow the queries to one in 15 minutes.
	Timeouts and network errors do not count. A change of the password file causes a new query within 20 s, and *haven reload* causes one at
	once.

*Fencing has priority*
	Fencing kills any running queries. No queries start during fencing, or in the first 30 s after a node has gone offline.

*Poison pill*
	With *agent* = disk, the check reads a block of the local node and writes it back. It also verifies that haven-pill on the other node
	writes its heartbeat to the disk, and that the watchdog there is armed and would fire within the *timeout* of the *fence* section.

*Severity*
	A faulty device is listed under the node that cannot be fenced. It is only a warning if all devices of another *level* work, except that
	*fence-outlet-off* always means lost redundancy.

# EXAMPLES

_examples/fence.conf_ powers two servers off through their IPMI interfaces.

# SEE ALSO

*haven.conf*(5), *haven*(8), *havend*(8), *haven-filesystem*(5)

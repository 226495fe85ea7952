haven-groups(5)

# NAME

haven-groups - placement, dependencies and failure handling of groups in a haven cluster

# DESCRIPTION

This page describes the *group* section of *haven.conf*(5).

# SECTIONS

## group

A *group* _NAME_ section contains up to 32 resources and 8 health checks. The resources start in the order listed, and stop in reverse
order.

*nodes* = _LIST_
	Nodes that are allowed to run the group, in order of preference. Required. With *require* or *prefer*, it can be omitted, and then means
	all nodes in alphabetical order.

*require* = _LIST_
	Limits the group to the nodes whose *attributes* meet all of up to 32 conditions, such as *{"ssd=yes", "memory>=16"}*. The operators =
	and != compare text, and <, <=, > and >= compare numbers. A name alone requires that the attribute exists. A missing attribute meets
	only !=. Default: none.

*prefer* = _LIST_
	Prefers the nodes whose *attributes* meet these conditions, written as in *require*. Each later condition, and finally the order of
	*nodes*, only breaks ties. This setting cannot be combined with *preference*. To prefer nodes with working connectivity, use a *check
	icmp* in the *node* sections. Default: none.

*preference* = _LIST_
	One score for each entry of *nodes*. The group runs on the node with the highest score, less the *penalty* of each of the node's checks
	that is down, and returns according to *failback*. Without scores, the order of *nodes* decides. Range: 0 to 10000 each. Default: none.

*initial-state* = *started*|*stopped*|*maintenance*
	State of the group when it is first added to the cluster. With *stopped*, the group does not run until you run *haven start*. With
	*maintenance*, haven leaves resources alone that are already running, for example under another cluster manager, until you run *haven
	maintenance group* _GROUP_ *off*. It then stops them and starts the group on the preferred node; systemd units and *warm* resources are
	stopped only with *exclusive = data*.

	The cluster remembers the state even if the group is removed and added again. Remove the setting once the group is in service, because
	*haven prove* assumes that it still applies. Default: started.

*failback* = *auto*|*manual*|*"after* _TIME_*"*
	Whether the group returns to a preferred node that has recovered: immediately (*auto*), never automatically (*manual*), or after the
	node has been healthy for _TIME_. The failback to a node that fails repeatedly is delayed further.

	A failback waits for the same conditions as *haven move*, and the first failure on the preferred node ends it. *haven check* says if a
	failback would restart a service or disconnect database clients. Default: auto.

*failover-delay* = _TIME_
	Time to wait for an unreachable active node, from its last heartbeat, before the group fails over. *haven move* and *haven confirm-off*
	end the wait. With *arbiter fence*, *ping* or *none*, the node can be fenced earlier. Groups that are linked by *with* use the longest
	of their delays. Range: 0s to 1h. Default: 0s.

*freeze-timeout* = _TIME_
	How long a node that has lost the cluster, or the carrier of a virtual IP's interface, keeps the group frozen before it stops the group;
	with 0s, the group is stopped at once. _disturbances.md_ says which groups can be frozen. Range: 0s to 1h. Default: 45s.

*keep-connections* = _TIME_
	How long established TCP connections continue on the former node after a switchover, a failback or *haven standby*. New connections go
	to the new node at once. The remaining connections are reset when the time has passed, when the former node loses its lease, or when its
	havend stops. They survive *haven restart*. Range: 0s to 24h. Default: 0s.

	Every resource of the group must be an address or have *warm = yes*. Warm resources, and a group with *everywhere = yes* that is named
	in *with*, keep running for those connections. The addresses cannot have *provider*, *bgp*, *mac*, *route* or *table*, and the cluster
	cannot have *gate = off*. While a node keeps connections, its own programs, containers and routed clients reach the virtual IP on that
	node, and their connections end with the others.

	Connections to a port with destination NAT are not kept. The former node also resets those from the new node. It resets all of them if
	one of its node checks or checks with *everywhere = yes* is down, or if the packets that the new node forwards do not arrive, as with a
	switch that filters source addresses. It then reports _connections-not-kept_ for a minute.

*reset-connections* = *yes*|*no*
	Whether haven resets the TCP connections that a failover, a restart or the removal of a real server has broken, so that clients that
	wait for a response reconnect at once. The active node sends the connections to the group's virtual IPs, up to 262,144, to the other
	nodes within 250 ms. The new node resets them when the service is ready, and logs their number. Connections that can continue are left
	alone: those that are kept or resumed, and those that a director or conntrackd has taken over.
	Tracking can cost a very busy service 6% of its throughput. Default: yes.

*restart* = *"*_NUMBER_ *in* _TIME_*"*
	Number of times within _TIME_ that a failed resource is restarted on the same node before the group fails over. Range: 0 to 100 times.
	Default: 3 in 5m.

	A failed check restarts the services after the group's last disk or file system. Databases, mirrors and addresses keep running. If the
	check has not passed since the last restart, or the group has no such service, the group fails over.

*forgive* = _TIME_
	Time after which the record of a failure on a node expires. Until then, the node is used only if no other can run the group. With 0s,
	the record lasts until *haven clear*, a change of the group's section, or until the group has run on that node for a minute.
	Range: 0s to 8760h. Default: 0s.

*give-up* = *yes*|*no*
	With *no*, a group that has failed on every node is started again on its nodes in turn, with a delay that doubles up to 10s, or up to 2s
	if its starts succeed. Each node sends one alert for the whole series. If only a check fails, and moving the group cannot help, the
	group keeps running with its addresses. A group with *everywhere = yes* is retried when no node without a failure record can run it.

	If a database, mirror, disk or file system runs before the failed resource, the group stays on the last node, and only that resource and
	those after it are retried. Another node is tried every 10 minutes, and after *haven clear*. It is also tried when havend has restarted
	there, or its standby or a failed readiness check has ended.

	With *yes*, a failure record excludes its node, and only *haven clear* or *forgive* removes the record. The same applies with
	*on-failure = stop*. Default: no.

*exclusive* = *address*|*data*
	What must never be active on two nodes at once. With *address*, the group's services can briefly run on both. With *data*, as for a
	database or a disk, the group leaves an unresponsive node only when that node has been fenced, reset by its watchdog, or declared off
	with *haven confirm-off*.

	With a weak arbiter, *data* requires *fence* devices for all nodes of the group, or *accept-split = yes*. Default: address.

*accept-split* = *yes*|*no*
	With *yes*, *exclusive = data* is allowed even if a network partition could cause split brain. Default: no.

*on-failure* = *restart*|*move*|*stop*|*block*|*ignore*|*fence*|*standby*
	Action when a resource or health check of the running group fails. If the group fails to start, it moves to another node, unless the
	action is *stop*. When maintenance ends or haven-core restarts, resources that are not running are started, whatever the action is.
	Default: restart.

	- *restart*: restart the resource, and fail over when the *restart* limit is reached.
	- *move*: fail over immediately.
	- *stop*: stop the group until *haven clear*, or for the time in *forgive*.
	- *block*: leave the group as it is, so that you can examine it. *haven clear* restarts the group, and *haven move*, *haven stop* and
	  *haven standby* work as usual. The group still fails over if its node fails.
	- *ignore*: only report the failure.
	- *fence*: power the node off without stopping the group, then fail over. Every node of the group needs a *fence* device. If fencing
	  fails twice or would cost the quorum, the group is stopped and moved instead.
	- *standby*: fail over, and put the node in standby so that its other groups leave too. haven never puts the last online node in
	  standby.

	A group with a replicated database or DRBD accepts only *restart* and *move*. In a group with *everywhere = yes*, *move* and *stop* both
	stop the group only on the node where it has failed, and *block* and *fence* are not allowed.

*on-stop-failure* = *block*|*reset*|*fence*
	Action if the group cannot be stopped. With *block*, the stop is retried, and the group is not started elsewhere. With *reset*, the node
	resets itself through the kernel, or else through its watchdog. With *fence*, the node is powered off, unless that would cost the
	quorum. Default: block.

*load* = _NUMBER_
	How much of a node's *capacity* the group uses, in a unit of your choice. Range: 0 to 65535. Default: 1.

*priority* = _NUMBER_
	Groups with a higher priority are placed first; see *CAPACITY AND PLACEMENT*. Range: 0 to 1000. Default: 0.

*with* = _LIST_
	Groups that must run on the same node as this group. If B has *with = A* and A has no *with*, both follow A's *nodes* and *failback*,
	and any move of A. If one of the linked groups fails on a node, they all leave that node. If no node can run all of them, A runs without
	the groups that have failed, and those are retried on A's node. A group that you have stopped is ignored.

	If A has *everywhere = yes*, B runs only on nodes where A has not failed. A node ranks last for B while A is not started there, or one
	of A's checks is not up. Default: none.

*apart* = _LIST_
	Groups that must never run on the same node as this group (anti-colocation), even if one of them then cannot run at all. It is enough to
	write the setting in one of the two groups. Default: none.

*after* = _LIST_
	Groups that must be running, on any node, before this group starts, and that stop after it. For a group with *everywhere = yes*, its
	instance on the same node counts. This group keeps running if such a group fails and restarts elsewhere; but see *reload* in *haven*(8).
	Default: none.

*restart-with* = _LIST_
	Like *after*, for a service that cannot reconnect by itself. If B has *restart-with = A*, B stops before a switchover of A and as soon
	as A fails or restarts, and starts again after A. B is not stopped in maintenance mode, or merely because its node has lost contact with
	A's. If A has *everywhere = yes*, it must run on all of B's nodes, and B follows the local instance. Default: none.

*stop-with* = _LIST_
	Groups whose *haven stop* also stops this group, until their *haven start*. Unlike *after*, which has the same effect, the setting does
	not order starts and stops. Use it for a virtual IP that is useless without a service, but must not wait for it. Default: none.

*everywhere* = *yes*|*no*
	With *yes*, the group runs on all of its nodes that are not in standby, even without a quorum. It cannot contain a virtual IP, other
	than an *anycast* address, or any other exclusive resource. To keep a service ready on the standby nodes, put it in such a group, and
	name that group in the *with* of the virtual IP's group.

	To change this setting, run *haven stop --wait* for the group, *haven reload* on all nodes, and then *haven start*. After a change to
	*no*, the group starts when every node has reported that it no longer runs it. If a node is permanently unavailable, remove it from the
	configuration, run *haven confirm-off*, and never boot it with its old file. Default: no.

*instances* = _NUMBER_
	With *everywhere = yes*, runs the group on only this many of its nodes. If an instance is lost, the first eligible node in the *nodes*
	list that has no instance starts a new one; this requires a quorum. An instance does not fail back, but it leaves a node that is degraded
	or lacks its network for a better one. A node without a quorum keeps its instance, so a partition can exceed the number. The group's
	*load* is reserved on all of its nodes. Other groups cannot name this group in *with*. Range: 1 to 16. Default: all nodes.

*notify* = _COMMAND_
	Command that each node of the group runs as root, without waiting, when its own state for the group changes. As in keepalived, four
	arguments are appended: INSTANCE, the group, the state, and the node's *preference*. The state is MASTER, BACKUP, FAULT (not eligible)
	or STOP (havend is shutting down). The last call always has the current state, and a state can be repeated. In particular, the active
	node repeats MASTER when another node returns or stops the group, so that the script can undo the other's changes after a split brain.

	A node runs one call at a time for each group, for as long as the call needs. haven kills a call only if it has run for a minute and the
	state has changed. A call that exceeds a minute raises *notify-slow*, and one that fails or is killed *notify-failed*. Default: none.

*same* = {_PATH_, ...}
	Up to 32 files and directories that must be equal on the group's nodes, such as _/etc/nginx_. haven reports a difference as
	*same-path-differs*, and a path that no node has as *same-path-missing*. It never copies by itself; see *EQUAL FILES*. Default: none.

*reads* = _NAME_
	Another group, which contains a database (*haven-databases*(5)). This group runs on a node with a readable replica of that database, or
	else on the primary. Default: none.

*lag* = _TIME_
	The greatest replication lag that is acceptable for *reads*. To use a delayed replica, it must exceed the delay. Range: 5s to 1h.
	Default: 10s.

# EQUAL FILES

For the paths in *same*, haven compares contents, modes, the names of owners, access control lists, file capabilities, and the targets of
symbolic links, which it never follows. Access and default lists are compared and copied by the names of their users and groups.
*haven copy* also compares and copies security labels, such as SELinux's; a file keeps its labels if the original has none.
Files named _.\*.lock_, _.\*.swp_, _.\*.swo_ or _\*.dpkg-\*_ are ignored. Times, hard links and other extended attributes are neither
compared nor copied.

*haven copy* lists and copies backup files, such as _\*~_, _\*.bak_, _\*.old_, _\*.orig_ and _\*.rpmnew_. Health reports them only if a
service's configuration includes them, as nginx's _sites-enabled/\*_ does.

A path cannot overlap a mirror, a database, or files that belong to one machine: its name, SSH host keys, network and disk configuration,
accounts, and haven's own files. It can hold 1 GiB in 10,000 entries, but no special files or mount points. Every inspection reads all of
it, so prefer a mirror for large paths. The directories above it must not be symbolic links.

While a node lacks a file that the active node has in these paths, it gets the group only in a failover or a shutdown. *haven move*,
*standby* and *drill* first compare the present files, and are refused without *--force*. An automatic failback waits; for that, the nodes
compare the names of their files every 10s, and when a node returns. The same holds if a path cannot be read or exceeds the limit of
entries. Backup files, different contents, and paths whose *same-path-differs* is in *accept* prevent no move.

*haven copy* lists the differences in the given paths, or in all, asks, and makes the other nodes equal to this one. It also removes files
that this node lacks, with the exception under *--yes*. The command shows changed lines only of files that every user can read on both
nodes. If it has changed a unit file or a drop-in, it runs *systemctl daemon-reload* on the nodes involved. It reloads no service. The
command needs root and the connection of *haven-apply*(8).

Every node first writes the new files under temporary names, and saves those that it will replace or remove in a new directory below
_/var/lib/haven/replaced_, which haven never deletes. Each file is then replaced atomically. If a step fails on any node, all nodes get
their former files back. After a power failure or a lost connection, some files can still be old; the problem remains until you repeat the
command. If a node is offline, the others are updated, and the exit status is 1.

The command changes nothing in these cases:

- A directory that it must remove contains an ignored file.
- A directory above the path protects the files on this node, but not on the other.
- The owner of a file, or an account in its access control list, does not exist on the other node, or is an ID that has a name only there.
- One of the nodes still has release 0.6.0.

*--dry-run*
	Only shows the differences.

*-y*, *--yes*
	Does not ask, and shows no contents. Use this option in hooks. A file is removed only if this node had it after an earlier copy. Any
	other file, such as one that the former node got before a failover, stays; the command names it, copies the rest, and exits with 1.

*--force*
	Also replaces the files of the node on which the group runs. The option is not needed if a group that lists the path runs on this node.
	With *--yes*, it also removes the files that this node never had.

*--if-missing*
	Only creates the files that a node lacks, also on the active node. Nothing is replaced or removed.

*--json*
	Prints *changed*, *saved* (the directory on each node) and *differences*, each with *node*, *path* and *change*, which is "create",
	"remove", "type", "content", "owner", "mode", "acl", "capabilities" or "labels".

# OPTIONAL RESOURCES

A resource with *optional = yes* starts and stops with its group, but the group does not need it. Use the setting for a helper, such as a
metrics exporter. Later resources wait at most one second for its start. If it fails, haven stops it and starts it again on the same node,
with a delay that doubles up to 10s, and lists the problem *optional-resource-failed*. No other resource is restarted, the group does not
move, and *restart* and *on-failure* do not apply. The health checks of the group still apply, so do not let them test an optional resource.
A node that lacks the program or the interface of an optional resource remains eligible.

If an optional resource cannot be stopped after its failure, haven keeps trying and lists the problem *resource-stop-failed*. If it cannot
be stopped when its group stops, the stop of the group fails.

The types *address*, *service*, *process*, *script* and *ocf* accept the setting. It is refused for mount units, promotable resources, and
OCF agents that haven knows to manage or protect data. Do not use it for a script on which the safety of data depends.

# STOPPED RESOURCES

To keep one resource stopped, add *stopped = yes* to its section and run *haven apply*. To start it again, remove the setting. All other
resources keep running, including those that are listed later. The resource stays stopped after a failover or a reboot, and *haven status*
shows it on every node. If the resource is a systemd unit that someone starts on the active node, haven stops the unit again.

A health check might test the stopped resource. Therefore the failed checks of the group are only reported meanwhile, unless that resource
also has *optional = yes*. The same resources accept both settings, and a failed stop is handled in the same way.

# MISSING INTERFACES

A group prefers a node that has an interface with a carrier for each of its addresses, and moves to such a node regardless of *failback*. If
there is none, the node that lacks the fewest addresses runs the group, provided that it can serve one address of the group or of a group
that *with* links to it. The other addresses are added when their interface returns. Until then, the problem *interface-down* or
*interface-missing* names them.

# CAPACITY AND PLACEMENT

The *load* of the groups on a node never exceeds its *capacity*. haven places the groups in one pass: by *priority*, then those that are
already running on an allowed node, then by name. A running group stays on its node unless its *failback* setting returns it to a preferred
node. A group that needs a new node goes to the first node in its *nodes* list that is eligible and has enough free capacity.

If there is none, the group displaces groups of lower priority. Failing that, one other group of any priority makes room if that group can
run on another node. Otherwise the group stays *stopped*; *haven explain* shows why. A failback or a *haven move* never displaces any group.
*haven prove* shows in advance where each group goes if one or two nodes fail.

# FREEZING

_disturbances.md_ says which groups haven freezes. Such a group is stopped instead if:

- The group has *exclusive = data*, or a database and a weak arbiter.
- The arbiter is weak, a service is not resumable, and another node of the group is offline or has restarted. That node might have served.
- The group depends (*with*, *after*) on another group on the same node that cannot be frozen.
- A resource is not running, or a systemd unit has no running process, as is the case with *Type=oneshot*.
- A systemd unit has *WatchdogSec=*, and systemd is older than 257.13. Those versions would abort the frozen unit.
- A frozen process dies, or a frozen unit is thawed or restarted outside haven. Before systemd 256, *systemctl reload* thaws a unit; later
  versions refuse the command.
- A node runs a release without freezing, or has not been heard from since haven-core started.
- haven-core hangs or is restarted, or havend is stopped. If havend crashes, a frozen systemd unit stays frozen until havend runs again.

After a pause, haven-core has up to 100 ms to freeze the groups, or their processes are killed. They are killed at once on a node that also
runs a group with *exclusive = data*, or that lacks the lease filter.

systemd 256 and later cannot start a unit whose process was killed while the unit was frozen. haven makes systemd forget the unit's state.
That fails if the unit has *Restart=* or another unit refers to it. haven then reports *unit-stuck-frozen*, and avoids the node until you
reboot it.

Other groups and links affect when a frozen group resumes:

- Groups that are linked by *with* resume together or not at all. Their failover is canceled only if all of them could fail back without a
  restart.
- A group with *restart-with* is restarted if a group that it names begins to fail over, unless both groups were frozen on the same node.
- A group with *after* resumes only when the groups that it names are running. If those groups run on the node that gives way, the group
  also waits until its services have stopped there.
- If the remaining heartbeat links fail during the move after a carrier loss, one of the two nodes may have to stop the group before it can
  resume.

# EXAMPLES

The database runs on a node with an SSD, preferably at the site _east_. The application runs on two nodes, and is restarted whenever the
database restarts or moves:

```
node alpha { address = 10.0.0.1  attributes = {"site=east", "ssd=yes"} }
node beta  { address = 10.0.0.2  attributes = {"site=west", "ssd=yes"} }
node gamma { address = 10.0.0.3  attributes = "site=west" }

group db {
    require = "ssd=yes"
    prefer = "site=east"
    on-failure = move
    service redis-server { }
    address 10.0.0.111/24 { }
}

group app {
    nodes = {gamma, beta, alpha}
    everywhere = yes
    instances = 2
    restart-with = db
    service shop { }
}
```

# SEE ALSO

*haven*(8), *haven.conf*(5), *haven-fencing*(5)

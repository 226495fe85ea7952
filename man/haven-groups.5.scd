haven-groups(5)

# NAME

haven-groups - placement, dependencies and failure handling of groups in a haven cluster

# DESCRIPTION

This page describes the *group* section of *haven.conf*(5). For the resources that a group can contain, see *haven.conf*(5).

# SECTIONS

## group

A *group* _NAME_ section contains resources and health checks. The resources run together on one node. They are started in the order listed
and stopped in reverse order. There can be at most 64 groups, each with up to 32 resources and 8 checks.

*nodes* = _LIST_
	Nodes that are allowed to run the group, in order of preference. Required. If the group has the *require* or *prefer* setting, you can
	omit *nodes*; the list then contains all nodes, in alphabetical order.

*require* = _LIST_
	Limits the group to the nodes whose *attributes* (set in the *node* section) meet all of these conditions, for example *require =
	{"ssd=yes", "memory>=16"}*. A condition is the name of an attribute, an operator and a value, without spaces. The operators = and !=
	compare text, and <, <=, > and >= compare numbers. A condition that consists only of a name is met by every node that has that
	attribute. If a node does not have the named attribute, the condition is true for the operator != and false otherwise. At most 32
	conditions. Default: none.

*prefer* = _LIST_
	Prefers the nodes whose *attributes* meet these conditions, for example *prefer = "site=east"*. The conditions have the same form as in
	*require*. List the most important condition first: haven ranks the nodes by the first condition, and uses each later condition only to
	break ties. Among nodes that meet the same conditions, the order of the *nodes* list decides. This setting cannot be combined with
	*preference*. To prefer nodes with working connectivity, use a *check icmp* in the *node* sections. Default: none.

*preference* = _LIST_
	One score for each node in the *nodes* setting, in the same order. The group runs on the node with the highest score. While a health
	check in a *node* section is down, the check's *penalty* setting is subtracted from the score of that node. When a node regains the
	highest score, the *failback* setting controls when the group moves back to it. If *preference* is not set, all scores are 0, and the
	group prefers the nodes in the order of the *nodes* list. Range: 0 to 10000 each. Default: none.

*initial-state* = *started*|*stopped*|*maintenance*
	State of the group when it is added to the cluster. With *stopped*, the group does not run until you run *haven start*. With
	*maintenance*, haven does not manage the group until you run *haven maintenance group* _GROUP_ *off* (see *haven-maintenance*(7)).

	Use *maintenance* if the group's resources are already running because you or another cluster manager started them. havend normally
	stops such resources when it starts or when the group is added, but with *maintenance* it leaves them running. When the maintenance
	ends, haven stops these resources and starts the group on the preferred node. However, systemd units and resources with *warm = yes* are
	stopped only if the group has *exclusive = data*.

	The value *maintenance* requires that all nodes run a release that supports it. Once this value has been used, the cluster cannot be
	downgraded to a release without this feature.

	*initial-state* takes effect only the first time that the group is added. From then on, the cluster remembers whether the group is
	started, stopped or in maintenance, even after a restart or if the group is removed and added again. Remove the value *stopped* or
	*maintenance* once the group is in service, because *haven prove* otherwise assumes that the group does not run, and does not simulate
	its failover. Default: started.

*failback* = *auto*|*manual*|*"after* _TIME_*"*
	Whether the group returns to a preferred node that has recovered: immediately (*auto*), never automatically (*manual*), or after the node
	has been healthy for _TIME_. The failback to a node that fails repeatedly is delayed further. If that node has kept the group frozen (see
	*freeze-timeout*), and all of its services and processes have *resumable = yes*, the failback resumes them instead of starting them.
	Default: auto.

*failover-delay* = _TIME_
	Time to wait for an unreachable active node before the group fails over, counted from that node's last heartbeat. If the node returns
	in time, the group stays there. *haven move* and *haven confirm-off* end the wait. In a cluster with *arbiter fence*, *arbiter ping* or
	*arbiter none*, the unreachable node can be fenced before the delay has ended. The setting never delays a move away from a reachable
	node. Groups that are linked by *with* use the longest of their delays. Range: 0s to 1h. Default: 0s.

*freeze-timeout* = _TIME_
	How long a node keeps the group frozen before it stops the group. A node freezes the group when it loses contact with the cluster, or
	when the network interface of a virtual IP loses its link (carrier). A frozen group has no virtual IPs, and its services and processes
	are paused. If the node returns before another node has taken over, the group resumes without a restart. With 0s, the group is stopped
	at once. A group is always stopped instead of frozen if it has no virtual IP, has *exclusive = data*, or contains scripts, OCF agents or
	file systems. The guide _disturbances.md_ has the details. Range: 0s to 1h. Default: 45s.

*restart* = *"*_NUMBER_ *in* _TIME_*"*
	Number of times within _TIME_ that a failed resource is restarted on the same node before the group fails over. Range: 0 to 100 times.
	Default: 3 in 5m.

*forgive* = _TIME_
	After the group has failed on a node, haven records the failure, and uses that node only if no other node can run the group. The record
	expires after this time. With 0s, it lasts until you run *haven clear*, until the group's section is changed, or until the group has run
	on that node for a minute. Range: 0s to 8760h. Default: 0s.

*give-up* = *yes*|*no*
	With *no*, a group that has failed on every node is started again on its nodes in turn, with a delay that doubles up to 10s. Each node
	sends one alert for the whole series. If only a check fails, and moving the group cannot help, the group keeps running with its
	addresses. A group with *everywhere = yes* is retried when no node without a failure record can run it.

	With *yes*, a failure record excludes its node, and only *haven clear* or *forgive* removes the record. The same applies with
	*on-failure = stop*, and while any node runs a release before 0.4.0. Default: no.

*exclusive* = *address*|*data*
	Specifies what must never be active on two nodes at once: only the group's addresses, or also its access to data. Use *address* if it is
	harmless for the group's services to run on two nodes briefly. Use *data* if running on two nodes is harmful, as with a database or a
	disk. If a node stops responding while it runs a group with *exclusive = data*, the group does not start elsewhere immediately. The node
	must first be powered off by a fence device, reset by its watchdog, or declared off with *haven confirm-off* (see *haven-fencing*(5)).

	haven rejects *exclusive = data* if a network partition could cause the group to run on two nodes. That risk exists with an even number of
	nodes and *arbiter ping* or *arbiter none*. To use *exclusive = data* in such a cluster, either define *fence* devices for all nodes of
	the group or set *accept-split = yes*. Default: address.

*accept-split* = *yes*|*no*
	With *yes*, haven allows *exclusive = data* even if a network partition could cause the group to run on two nodes at once (split brain).
	Default: no.

*on-failure* = *restart*|*move*|*stop*|*block*|*ignore*|*fence*|*standby*
	Action to take when a resource or health check of the running group fails. Only the action *restart* restarts resources on the same
	node, so the limit in the *restart* setting does not apply to the other actions. If the group fails to start, it moves to another node,
	unless the action is *stop*. When maintenance ends or haven-core (the main child process of havend) restarts, haven starts any resources
	that are not running, whatever the action is. Default: restart.

	- *restart*: restart the resource, and fail over when the *restart* limit is reached.
	- *move*: fail over immediately.
	- *stop*: stop the group. The group starts again when you run *haven clear*, or when the time in the *forgive* setting has passed.
	- *block*: leave the group as it is, so that you can examine it. *haven clear* restarts the group, and *haven move*, *haven stop* and
	  *haven standby* work as usual. The group still fails over if its node fails.
	- *ignore*: only report the failure.
	- *fence*: power the node off without stopping the group, then fail over. Every node of the group needs a *fence* device. If fencing
	  fails twice or would leave the cluster without a quorum, haven stops the group and moves it to another node without fencing.
	- *standby*: fail over, and put the node in standby so that its other groups leave too. haven never puts the last online node in
	  standby.

	A group with a replicated database or DRBD accepts only *restart* and *move*. In a group with *everywhere = yes*, *move* and *stop* both
	stop the group only on the node where it has failed, and *block* and *fence* are not allowed.

*on-stop-failure* = *block*|*reset*|*fence*
	Action to take if the group cannot be stopped. With *block*, the group stays on its node and is not started elsewhere, and the stop is
	retried. With *reset*, the node resets itself so that the group can start elsewhere. The node asks the kernel for an immediate reset. If
	that request fails, the watchdog resets the node. The reset also interrupts everything else that runs on the node. With *fence*,
	the node on which the stop failed is powered off through its *fence* device, unless that would leave the cluster without a quorum.
	Default: block.

*load* = _NUMBER_
	How much of a node's capacity (the *capacity* setting) the group uses while it runs there. *load* and *capacity* must use the same unit,
	which you can choose freely: for example CPU cores, gigabytes or percent of a machine. Range: 0 to 65535. Default: 1.

*priority* = _NUMBER_
	When the nodes do not have enough capacity for all groups, groups with a higher priority are placed first. See *CAPACITY AND PLACEMENT*.
	Range: 0 to 1000. Default: 0.

*with* = _LIST_
	Groups that must run on the same node as this group (colocation). Groups that are linked by *with* settings always move together. If
	group B has *with = A* and A has no *with* setting, A determines where both run: haven follows A's *nodes* and *failback* settings, and
	any *haven move* of A. If one of the linked groups fails on a node, they all leave that node. If no node can run all of them, A runs
	without the groups that have failed, and those are retried on A's node. A group that you have stopped with *haven stop* is ignored when
	haven places the groups linked to it.

	If group B has *with = A* and A runs on all nodes (*everywhere = yes*), haven places B only on nodes where A has not failed.
	If B has *everywhere = yes* too, B stops on a node where A has failed. Default: none.

*apart* = _LIST_
	Groups that must never run on the same node as this group (anti-colocation), even if one of them then cannot run at all. It is enough to
	write the setting in one of the two groups. Default: none.

*after* = _LIST_
	Groups that must be running, on any node, before this group starts. If group B has *after = A* and A runs on all nodes
	(*everywhere = yes*), B waits until A is running on the node where B is to start. Groups stop in the opposite order: if B has
	*after = A*, *haven stop A* stops B first.

	This setting controls only the order in which groups start and stop. Group B with *after = A* keeps running if A fails and restarts on
	another node. However, if *haven reload* restarts resources of A while B runs on the same node, haven stops B first and starts B again
	afterward (see *reload* in *haven*(8)). Default: none.

*restart-with* = _LIST_
	Groups whose restart or move also restarts this group. Use this setting for a service that cannot reconnect by itself. This group also
	starts after the listed groups, as if they were named in *after*. If group B has *restart-with = A*, B stops before a switchover of A,
	and as soon as A fails or restarts on its node. B starts again when A has started. A loss of contact between B's node and A's node does
	not by itself stop B. B is also not stopped in maintenance mode. If A has *everywhere = yes*, A must run on every node in B's *nodes*
	list, and B restarts when A restarts on the node where B is running. Default: none.

*everywhere* = *yes*|*no*
	With *yes*, the group runs on all nodes in its *nodes* list at the same time, except nodes that are in standby. The group then runs even
	without quorum. It cannot contain a virtual IP or any other resource that must be active on only one node; for an address on all nodes,
	see *anycast* in *haven.conf*(5). Use this setting for services
	that each node needs locally. You can also use it to keep a service running on the standby nodes, ready for the failover of another
	group. For example, if the group _proxy_ runs everywhere, write *with = proxy* in the group that contains the virtual IP.

	To change this setting, run *haven stop* for the group, *haven reload* on all nodes, and then *haven start*. After you change *everywhere*
	to *no*, the group starts only when every node has reported that it no longer runs any resource of the group. If the group waits for a node
	that is permanently unavailable, remove the node from the configuration files and then declare it off with *haven confirm-off*. Do not
	boot the removed node with its old configuration file: that file still says *everywhere = yes*, so the node would start the group too.
	Default: no.

*instances* = _NUMBER_
	With *everywhere = yes*, runs the group on only this many of its nodes. If an instance is lost, the first eligible node in the *nodes*
	list that has no instance starts a new one; this requires a quorum. A running instance does not move back when its original node
	recovers. During a network partition, more than _NUMBER_ instances can run: a node without a quorum keeps its instance, while the other
	nodes start a replacement. The group's full *load* is reserved on every node in *nodes*, whether or not an instance is running there.
	Other groups cannot name this group in *with*. Range: 1 to 16. Default: all nodes.

*notify* = _COMMAND_
	Command that a node runs, as root, when its own state for this group changes, for example from BACKUP to MASTER. This applies to every
	node in the group's *nodes* list. As with keepalived's notify scripts, four arguments are appended: the word INSTANCE, the group name,
	the new state, and the node's score from the *preference* setting. The state is MASTER, BACKUP, FAULT (the node is not eligible to run
	the group) or STOP (havend is shutting down). haven does not wait for the command to finish. If the state changes several times in quick
	succession, the last call always reports the current state. After haven-core restarts, the *notify* command might run again although the
	state is unchanged. The active node also runs the command again with MASTER whenever another node comes back online or stops the group.
	During a split brain, your script is called with MASTER on both nodes. The repeated call afterward lets the script on the remaining
	active node override any external changes that the other node's script made. Default: none.

*reads* = _NAME_
	Places this group on the node of a database replica, for example to provide a virtual IP for read-only queries. _NAME_ is another group,
	which contains the database (see *haven-databases*(5)). haven places this group on a node that has a readable replica of that database.
	If no readable replica is available, this group runs on the node of the primary. Default: none.

*lag* = _TIME_
	For a group with the *reads* setting, the maximum replication lag that is acceptable. The group does not use a replica that lags by more
	than this time. If the replica on one of the group's nodes is delayed on purpose (the database's *delay* setting), *lag* must be longer
	than that delay. Range: 5s to 1h. Default: 10s.

# CAPACITY AND PLACEMENT

The sum of the *load* settings of the groups on a node never exceeds the node's *capacity* setting, regardless of which failures occur.
haven chooses nodes for all groups in one pass, starting with the group that has the highest *priority*. Among groups of equal priority,
haven first places those that are already running on a node that is allowed to run them. Any remaining tie is decided by the alphabetical
order of the group names. A running group stays on its node unless its *failback* setting returns it to a preferred node. A group that needs
a new node goes to the first node in its *nodes* list that is eligible and has enough free capacity.

If no node has enough free capacity for a group, the group displaces groups of lower priority. If that does not free enough capacity, the
group remains in the state *stopped*, and *haven explain* shows why each node cannot run it. A group never displaces a group of equal
priority. A failback or a *haven move* never displaces any group. *haven prove* shows in advance where each group goes if one or two nodes
fail.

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

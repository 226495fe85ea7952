haven-maintenance(7)

# NAME

haven-maintenance - maintenance mode for a haven cluster, or for one of its groups, nodes or resources

# DESCRIPTION

In maintenance mode, haven keeps monitoring but does not react to failures, so that you can work on services manually. The mode lasts until
you turn it off or until _DURATION_ has passed, and survives restarts of the nodes. *haven status* shows it with the comment _TEXT_, and
*haven health* lists a warning.

# THE WHOLE CLUSTER

*haven maintenance on* [_DURATION_] [_TEXT_] | *off*

The cluster does not start, stop or move anything on any node, even after a failure.

A node refuses a reload that changes the resources of one of its groups. A rollback of *haven reload --confirm* that would do so is
postponed until maintenance ends.

To prevent split brain, haven still stops resources in three cases:

- You stop havend on a node. Its groups start again when maintenance ends. *haven restart* and *haven detach* leave them running.
- A node's lease expires. The node stops every group that must not run twice.
- havend starts, or a reload adds a group. havend stops the running resources of a group that it was not managing before, unless the group
  has *initial-state = maintenance* (see *haven-groups*(5)).

When maintenance ends, every online node stops or unmounts the resources that were started there although their group belongs elsewhere.
systemd units and resources with *warm = yes* are left running, unless the group has *exclusive = data*. The active node waits until the
other online nodes confirm that they are not running the group, and then restarts any stopped resources.

If a resource on the wrong node cannot be stopped, the active node reports the problem. Until the resource has stopped, the following
applies even if you turn maintenance on again:

- The active node starts neither that resource nor the resources after it, and refuses a reload that changes the group's resources.
- A switchover to a third node does not begin.
- A resource that has been running on the active node since maintenance ended is still restarted if it fails.

# ONE GROUP

*haven maintenance group* _GROUP_ *on* [_DURATION_] [_TEXT_] | *off*

haven does not start, stop, move or recover the group or those that run *with* it, even if its node fails. The rules above apply to these
groups. *haven move* is refused. *haven stop*, *haven start* and *haven standby* are recorded, and affect the group when the maintenance
ends. Ending it also ends the maintenance of a resource in the group.

# ONE NODE

*haven maintenance node* _NODE_ *on* [_DURATION_] [_TEXT_] | *off*

The groups on the node are left alone, even if the node fails, and no other group starts there. haven does not start or stop the node's
database replicas, or its instances of groups with *everywhere = yes*. Other nodes keep managing their own groups, so do not start resources
of those groups manually. The node still counts toward the quorum. It is not fenced automatically, except with *arbiter fence*, when the
other node must fence it to regain quorum. To reboot a node, use *haven standby* instead, which moves the groups away.

# ONE RESOURCE

*haven maintenance resource* _GROUP_ _RESOURCE_ *on* [_DURATION_] [_TEXT_] | *off*

Use this form to stop or restart one resource manually. _RESOURCE_ is the name of a *service*,
*process*, *script*, *ocf*, *filesystem* or *nfs* section; promotable agents are not supported. Only one resource of a group can be in
maintenance at a time.

haven only reports failures of the resource and of the group's health checks. It recovers another resource only if that is listed after this
one, and this one is running. There is no failback. The group still fails over and obeys *haven move*, *haven stop* and *haven standby*, and
the resource then stops and starts with it.

# STOPPING HAVEND WHILE RESOURCES KEEP RUNNING

*haven detach*

Stops havend on this node and leaves its groups running. When you start havend again, it adopts the resources without restarting them. To
upgrade haven, prefer *haven restart*, which keeps failover available.

While a node is detached:

- Its groups are not monitored and do not fail over. *haven move*, *haven stop* and *haven standby* do not affect them.
- The other nodes show the groups in the state *unknown*, and list the problem *node-detached*.
- The node does not vote, and its watchdog is disarmed. *haven active* reports no active group there, and the node serves no dashboard.
- Its virtual IPs do not expire. Nothing restores an address that is removed, for example by a restart of the network.
- Its groups and the node itself cannot be changed, renamed or removed. If the leader nevertheless loads a file that lacks such a group, all
  new and stopped groups are *blocked*, and the node stays detached, until you add the group again.
- For *after* and *restart-with* in other groups, its groups count as started, even if the node has since failed. Its own groups are not
  restarted by *restart-with*, not even later.
- Its instance of a group with *instances* does not count as started, and haven might start a replacement on another node.

*haven detach* is refused, and names the cause, unless all of the following are true:

- All nodes are online and can save their state, and no other node is detached.
- The other nodes have a quorum without this node.
- The cluster does not use *arbiter fence*.
- Every group that is assigned to this node is in the state *started*, and no group is moving to or from this node.
- No group that lists this node has a resource that depends on havend: *postgresql*, *mariadb*, *mysql*, *drbd*, *mirror*, *gluster*,
  *director*, *realserver*, *anycast*, or a promotable OCF agent.
- No program on this node holds a lock or runs under *haven run*, and no reload or *haven apply* is waiting for confirmation.
- Fencing of this node, if configured, cuts its power. A storage or fabric device must be combined with a power device at the same *level*.
- The watchdog, if there is one, can be disarmed. havend has a writable cgroup, and is not process 1 of a container.

Meanwhile, *haven-detached* keeps havend's shared memory; under systemd, it and the resources move to the unit haven-detached-_PID_.scope.
Do not kill it, and do not delete _/run/haven_ or the state directory, or the groups will be restarted. If havend cannot start, the node
stays detached. If havend starts but has no quorum, the groups keep running until it has one. haven can be upgraded on a detached node, but
not removed.

## If a detached node fails or reboots

The other nodes cannot detect that a detached node has failed, and never fence it automatically. Its groups therefore stay down until one of
the following happens:

- havend starts on the node again.
- You run *haven fence* _NODE_. A poison pill (*agent = disk*) does not work on a detached node.
- You power the node off and run *haven confirm-off* _NODE_. If the machine is still on, the groups then run on two nodes.

Start havend before you shut a detached node down. Otherwise systemd terminates all resources at once instead of in the order of their
group, and the groups do not move. If you stop havend again before it has rejoined, it stops the groups and tries for 5 seconds to tell the
leader; otherwise the node still counts as detached.

# EXAMPLES

See "Working on a service" in _operations.md_.

# SEE ALSO

*haven*(8), *haven-groups*(5), *havend*(8)

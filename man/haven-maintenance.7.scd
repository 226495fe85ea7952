haven-maintenance(7)

# NAME

haven-maintenance - maintenance mode for a haven cluster, or for one of its groups, nodes or resources

# DESCRIPTION

In maintenance mode, haven keeps monitoring but does not react to failures, so that you can work on services manually. The mode lasts until
you turn it off or until _DURATION_ has passed, and survives restarts of the nodes. In the commands below, _TEXT_ is a comment that appears
in the status.

*haven status* shows each group, node and resource that is in maintenance, and *haven health* lists it as a warning.

The first use of maintenance for a group, node or resource requires that all nodes are online and run a release that supports it.
Afterwards, the cluster cannot be downgraded to a release without this feature.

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

haven does not start, stop, move or recover the group, even if its node fails. All other groups are managed as usual. The rules in *THE
WHOLE CLUSTER* apply to the group in maintenance. While the group is assigned to a node, the maintenance includes
the groups that must run with it (setting *with*). *haven move* is refused. *haven stop*, *haven start* and *haven standby* are recorded,
and affect the group when the maintenance ends. Turning the group's maintenance off also ends the maintenance of any single resource in the
group.

# ONE NODE

*haven maintenance node* _NODE_ *on* [_DURATION_] [_TEXT_] | *off*

haven does not start, stop, move or recover the groups that run on the node, even if the node fails. No other group starts on the node.
haven does not start or stop the node's database replicas, or its instances of groups with *everywhere = yes*. Other nodes keep managing
their own groups, so do not start resources of those groups manually. The node still counts toward the quorum. It is not fenced
automatically, except with *arbiter fence*, when the other node must fence it to regain quorum. To reboot a node, use *haven standby*
instead, which moves the groups away.

# ONE RESOURCE

*haven maintenance resource* _GROUP_ _RESOURCE_ *on* [_DURATION_] [_TEXT_] | *off*

Use this form to stop or restart one resource manually. _RESOURCE_ is the name of a *service*,
*process*, *script*, *ocf*, *filesystem* or *nfs* section; promotable agents are not supported. Only one resource of a group can be in
maintenance at a time.

haven reports failures of the resource and of the group's health checks, but does not react to them. If another resource of the group fails,
haven recovers it only if it is listed after the resource in maintenance, and the resource in maintenance is running. The group does not
move back to a preferred node automatically (failback). Unlike a group that is in maintenance as a whole, the group still fails over and
obeys *haven move*, *haven stop* and *haven standby*. In these cases, haven stops and starts the resource in maintenance together with the
rest of the group.

# STOPPING HAVEND WHILE RESOURCES KEEP RUNNING

*haven detach*

Stops havend on this node and leaves the node's groups running. The node is then _detached_. When you start havend again, it adopts the
resources without restarting them, and haven manages the groups again. To upgrade haven, prefer *haven restart*, which keeps failover
available.

While a node is detached:

- Its groups are not monitored and do not fail over. *haven move*, *haven stop* and *haven standby* do not affect them.
- The other nodes show the groups in the state *unknown*, and list the problem *node-detached*.
- The node does not vote, and its watchdog is disarmed. *haven active* reports no active group there, and the node serves no dashboard.
- Its virtual IPs do not expire. Nothing restores an address that is removed, for example by a restart of the network.
- *haven apply* and *haven reload* refuse to change the resources of its groups, or to rename or remove those groups or the node. If the
  leader nevertheless loads a file that lacks such a group, for example at a restart, all new and stopped groups are *blocked*, because one
  might be the missing group under a new name. Add the group again and reload; until then, the node stays detached even if you start havend
  there.
- For *after* and *restart-with* in other groups, its groups count as started, even if the node has since failed. Its own groups are not
  restarted by *restart-with*, not even later.
- Its instance of a group with *instances* does not count as started, and haven might start a replacement on another node.

*haven detach* is refused, and names the cause, unless all of the following are true:

- All nodes are online, can save their state, and run a release that supports the command. Only one node can be detached at a time.
- The other nodes have a quorum without this node.
- The cluster does not use *arbiter fence*, with which the other node might power the detached node off to regain its quorum.
- Every group that is assigned to this node is in the state *started*, and no group is moving to or from this node.
- No group that lists this node has a resource that depends on havend: *postgresql*, *mariadb*, *drbd*, *mirror*, *gluster*, *director*,
  *realserver*, or a promotable OCF agent.
- No program on this node holds a lock or runs under *haven run*, and no reload or *haven apply* is waiting for confirmation.
- Fencing of this node, if configured, cuts its power. A storage or fabric device must be combined with a power device at the same *level*.
- The watchdog, if there is one, can be disarmed. havend has a writable cgroup, and is not process 1 of a container.

After the first use of *haven detach*, the cluster cannot be downgraded to a release without this feature.

A small process, *haven-detached*, keeps havend's shared memory while havend is stopped. Under systemd, that process and the resources'
processes move from havend.service to a scope unit named haven-detached-_PID_.scope. If havend cannot start, for example because of a
configuration error, the node stays detached. If havend starts but has no quorum, the groups keep running until it has one. If
*haven-detached* is killed, the *process* resources end, and the next havend stops the other resources before the groups start again. If the
state directory is lost, the next havend stops all resources before the groups start again. Do not delete _/run/haven_. The Debian package
and *make uninstall* refuse to remove haven from a detached node; an upgrade is allowed.

## If a detached node fails or reboots

A detached node sends no heartbeats, so the other nodes cannot detect that it has failed. Its groups therefore stay down until one of the
following happens:

- havend starts on the node again.
- You run *haven fence* _NODE_. A poison pill (*agent = disk*) does not work on a detached node.
- You power the node off and run *haven confirm-off* _NODE_. Do not run this command while the machine is on: a detached node sends no
  heartbeats, so haven cannot verify that the node is off, and the groups would run on two nodes.

haven does not fence a detached node automatically.

Start havend before you shut a detached node down. Otherwise systemd terminates all resources at once instead of in the order of their
group, and the groups do not move. If you start havend on a detached node and stop it again before it has rejoined the cluster, havend stops
the groups. It then waits up to 5 seconds for contact with the cluster leader, so that the leader can move the groups to other nodes. If no
leader responds, the other nodes still treat the node as detached.

# EXAMPLES

Upgrade nginx without causing a failover:

```
haven maintenance resource web nginx on 30m "nginx upgrade"
apt-get install nginx
haven maintenance resource web nginx off
```

Stop havend without interrupting the services, and start it again later:

```
haven detach
systemctl start havend
```

# SEE ALSO

*haven*(8), *haven-groups*(5), *havend*(8)

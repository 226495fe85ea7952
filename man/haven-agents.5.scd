haven-agents(5)

# NAME

haven-agents - running Open Cluster Framework (OCF) resource agents in a haven group

# SYNOPSIS

```
ocf NAME { agent = PROVIDER:TYPE  parameter = value ... }
```

# DESCRIPTION

OCF resource agents are the programs that Pacemaker uses to start, monitor and stop resources. haven runs them unmodified. Agents exist for
file systems, volumes, databases, virtual machines, addresses at cloud providers, and about a hundred other resources. Most are in the
package resource-agents, which must be installed on every node that will run one of these agents.

The command *haven agents* lists the agents on the local machine, describes an agent, or tests an agent before you use it in the cluster.

# SECTIONS

## ocf

An *ocf* _NAME_ { } section in a group defines one resource that an agent manages. Like the other resources of the group, the resource is
started in the order in which the group lists it, and stopped in the reverse order. haven passes _NAME_ to the agent as
OCF_RESOURCE_INSTANCE, and the agent uses that name to store its state. Two *ocf* resources that can run on the same node must therefore
have different names.

Any setting that is not listed below is passed to the agent as a parameter. Each parameter takes a single string. *haven check* validates
the parameters against the agent's metadata.

*agent* = _PROVIDER:TYPE_
	The resource agent, such as heartbeat:IPaddr2. Required.

*promotable* = *yes*|*no*
	With *yes*, every node of the group runs an instance of the resource. haven promotes the instance on the group's active node to primary.
	See *PROMOTABLE RESOURCES*. Default: no.

*runs-in* = _NAME_
	Declares that this resource can run only while the resource _NAME_ is running. For example, a container needs the Docker daemon. _NAME_
	is a *service*, *process*, *script* or *ocf* resource that is listed earlier in the group. Use this setting for an agent that returns an
	error while _NAME_ is stopped, such as heartbeat:docker. Without the setting, haven cannot confirm that the resource is stopped on a
	standby node, and therefore does not start the group (its state is *blocked*). With the setting, the resource counts as stopped when
	_NAME_ is confirmed to be stopped, unless the agent reports that the resource is running. If _NAME_ has failed and the agent cannot stop
	the resource, haven stops _NAME_, which also ends the resource.

	Do not use *runs-in* if the resource can keep running after _NAME_ has stopped, because haven could then mistake a running resource for
	a stopped one. Containers keep running with Docker's _live-restore_ option, and so do the virtual machines of libvirt. With Docker, also
	disable docker.socket, which would start the daemon whenever the agent runs.
	Default: none.

*live-migration* = *yes*|*no*
	With *yes*, a switchover moves the running resource, such as a virtual machine, to the other node without a restart. See *LIVE
	MIGRATION*. Default: no.

*migration-timeout* = _TIME_
	Time allowed for the agent's migrate_to action. Range: 1s to 24h. Default: 5m.

*monitor-interval* = _TIME_
	Time between health checks (the agent's monitor action). With 0s, haven uses the interval that the agent recommends for the current
	role, or 10s if the agent recommends none. The exit of the resource's last process triggers a check at once. Range: 0s to 24h.
	Default: 0s.

*monitor-timeout* = _TIME_
	Timeout of one monitor action. After two consecutive timeouts, haven treats the resource as failed. With 0s, haven uses the timeout that
	the agent recommends, or 20s if the agent recommends none. Range: 0s to 1h. Default: 0s.

*check-level* = _NUMBER_
	How thorough the agent's health check (the monitor action) is. Agents recognize the levels 0, 10 and 20. For example, at level 20
	heartbeat:Filesystem writes a file and reads it back. Range: 0 to 100. Default: 0.

*optional* = *yes*|*no*
	With *yes*, a failure of the resource stops and moves nothing; see *OPTIONAL RESOURCES* in *haven-groups*(5). Default: no.

*stopped* = *yes*|*no*
	With *yes*, the group runs without the resource; see *STOPPED RESOURCES* in *haven-groups*(5). Default: no.

*warm* = *yes*|*no*
	With *yes*, when the group moves to another node, haven may start the resource on the new node before the resource has stopped on the
	old node. This overlap shortens a switchover. Do not enable this setting for a resource that stores data. Default: no.

*start-timeout* = _TIME_
	Time allowed for the agent's start action. A start that takes longer is treated as failed. With 0s, haven uses the timeout that the
	agent recommends, or 60s if the agent recommends none. Range: 0s to 1h. Default: 0s.

*stop-timeout* = _TIME_
	Time allowed for the agent's stop action. If the action takes longer, haven kills the processes that the agent started, and then asks
	the agent whether the resource has stopped. With 0s, haven uses the timeout that the agent recommends, or 60s if the agent recommends
	none.
	Range: 0s to 1h. Default: 0s.

havend reads the recommended timeouts from the agent's metadata. If an action needs a recommended timeout before havend has read the
metadata, the action waits up to 5s for the metadata.

# CHANGING PARAMETERS

When *haven reload* changes a parameter, haven normally stops the resource with the old parameters and starts it with the new ones. The
resources that follow it in the group are restarted as well.

An agent can declare parameters as reloadable, which means that they can be changed while the resource runs. The command *haven agents*
_AGENT_ shows which parameters are reloadable. If only reloadable parameters are changed, added or removed, haven calls the agent's
*reload-agent* action with the new parameters, and no resource is restarted. *start-timeout* applies to this action. If the action fails,
haven treats the resource as failed, and recovers it with the new parameters.

A promotable resource is restarted even if only reloadable parameters change. haven does not use the older *reload* action, because its
meaning differs between agents.

# VALIDATING PARAMETERS

*haven check* compares the parameters with the agent's metadata, but does not ask the agent to validate them.
*haven check --validate-agents* also runs the agent's *validate-all* action as root, with check level 10. In this action, most agents check
that the required programs and files exist on the machine. Some agents also modify files.

Run *haven check --validate-agents* on each node. An agent that needs another resource, such as a configuration file on a shared disk,
passes the validation only on the node that runs the group. Promotable resources are not validated.

# SPLIT BRAIN PROTECTION

Some agents manage data that two nodes must never write at the same time. A group that contains such an agent gets the setting *exclusive =
data* by default, so that the group never runs on two nodes at once (see *haven-groups*(5)). An explicit *exclusive* setting in the group
overrides this default. The default also does not apply to a group that runs on all of its nodes at once (*everywhere = yes*). The agents
that haven recognizes as managing data are linbit:drbd and the following heartbeat:\* agents:

- Storage: Filesystem, LVM, LVM-activate, Raid1, mdraid, ManageRAID, ServeRAID, ZFS, crypt, vdo-vol, sfex, gcp-pd-move,
  openstack-cinder-volume, iSCSILogicalUnit, nvmet-namespace. The Filesystem agent does not cause *exclusive = data* for a type of file
  system that many nodes can mount at once, such as nfs.
- Databases and other servers: pgsql, pgsqlms, mysql, mariadb, oracle, db2, sybaseASE, SAPDatabase, redis, slapd, eDir88, ids, minio,
  rabbitmq-cluster, nfsserver.
- Virtual machines and containers: VirtualDomain, Xen, lxc, ManageVE, vmware.

A group that contains none of these agents has the default *exclusive = address*. With *exclusive = address*, haven prevents only the
virtual IPs from being active on two nodes. The group's services might briefly run on two nodes. If an agent that is not listed manages
data, set *exclusive = data* explicitly.

# LIVE MIGRATION

With *live-migration* = yes, a switchover moves the running resource to the other node. This applies to *haven move*, *haven standby*,
failback and the shutdown of havend. A failover always restarts the resource.

The resource must be the only one in its group, and the group gets the setting *exclusive = data* (see *SPLIT BRAIN PROTECTION*). The
resource cannot be *promotable* or *warm*. Anything that the resource needs, such as shared storage, must be available on both nodes at
once. Put such resources in a group with *everywhere = yes*, and name that group in the *after* setting of the migrating group.

```
group vm {
	nodes = {alpha, beta}
	ocf guest {
		agent = heartbeat:VirtualDomain
		config = /etc/vms/guest.xml
		migration_transport = ssh
		live-migration = yes
	}
}
```

The source of a migration is the node that the resource leaves, and the target is the node to which it moves. haven calls four actions of
the agent, in this order: *validate-all* on the target, *migrate_to* on the source, *migrate_from* on the target, and *stop* on the source.
The first three actions receive the names of the nodes in OCF_RESKEY_CRM_meta_migrate_source and OCF_RESKEY_CRM_meta_migrate_target.
*start-timeout* applies to *validate-all* and *migrate_from*. Health checks are suspended during the migration. Groups that leave a node
together are migrated in parallel. A shutdown of havend waits for the migration.

Live migration requires version 5 of the cluster protocol (feature level 5). The cluster enables that level as soon as a group uses
*live-migration* and all nodes support the level. Until then, a switchover stops the resource and starts it on the other node. Once the
level is enabled, a node cannot be downgraded to a release without live migration.

## Failed migrations

If *validate-all* or *migrate_to* fails, and the agent's monitor action finds the resource running on the source, the resource stays there.
If the target fails, or if haven's main process (haven-core) restarts on the source, haven aborts the migration. Here too, the resource
stays on the source if it is still running there. The source then becomes the group's preferred node until you run *haven clear*, so that
failback does not attempt the migration again. However, the source cannot keep the resource if that node is in standby, is shutting down or
is otherwise not allowed to run the group. In that case, the source stops the resource, and another node starts it.

If a migration fails in any other way, haven stops the resource on both nodes, and then starts it again. A node that becomes unreachable
during a migration might be running the resource. haven therefore does not start the resource before that node has returned, has been
fenced, or is otherwise known to be off (see *haven-fencing*(5)).

## Requirements for the agent

After haven has killed the agent's *migrate_to* action, the agent must not begin a new transfer of the resource to the target. The stop
action on the target must end a transfer that is still in progress.

haven relies on the agent's monitor action to find out whether the resource still runs on the source. If *migrate_to* is interrupted just
before it completes, libvirt can leave a paused guest on the source, which VirtualDomain reports as running. Add a *check* that connects to
the guest, so that haven detects a paused guest and restarts it. Do not resume the guest manually, because the instance on the target might
have written to its disks.

# PROMOTABLE RESOURCES

With *promotable* = yes, each node of the group runs an instance of the resource. The promoted instance is the primary. The other instances
are replicas (in JSON output, their state is "follows"). A group with a promotable resource gets the setting *exclusive = data*. haven
therefore promotes an instance only after the previous primary has been demoted, or after the previous primary's node is known to be off.
*haven standby* stops the instance on the node that you put in standby, and *haven stop* stops the instances on all nodes. In maintenance
mode, replicas are monitored but not started, stopped or demoted.

The agent sets a promotion score, with the commands that are described under *PACEMAKER COMMANDS*. An instance whose score is negative or
not set cannot become the primary. The exception is a switchover with heartbeat:mariadb, which gives only the primary a score.

haven calls the agent's *notify* action on all nodes before and after it starts, promotes, demotes or stops an instance. The group's
addresses stay until the demotion has ended, whatever their position in the group, unless the node's lease expires. That includes the
addresses of agents such as heartbeat:IPaddr2.

In *haven.conf*, give each node the same name as its host name, because some agents connect to the nodes by name.

## Replication

For heartbeat:redis, valkey, pgsql, pgsqlms, mysql and mariadb, haven asks each replica every 5s whether it replicates. haven uses the same
client program, socket and account as the agent. PostgreSQL must be version 10 or later. If a replica has not replicated for 15s, or cannot
be asked, *haven health* lists the problem *instance-not-replicating*.

For other agents, the status of the resource says "replication is not verified". A switchover can then lose the writes that the replica
lacks.

## Switchover

The target of a switchover is promoted even if another instance has a higher score. For the agents above, a switchover loses no write:

- haven refuses a switchover to a replica that does not replicate.
- The primary keeps serving until the target is less than 10s behind. If that takes longer than 60s, haven cancels the switchover.
- After the demotion, haven waits up to 30s until the target has applied the last write. If the target has not, the group returns to the
  former primary.

A replica that lacks the last write of a cleanly demoted primary is not promoted, even if that primary's node is in standby or shut down. To
accept the loss, run *haven move* _GROUP_ _NODE_ *--accept-loss*.

## Failover

When the primary fails, haven promotes a replica that has kept running, even if the group's *restart* setting allows a restart. Among
several such replicas, the highest score wins. The failed instance is restarted only after that promotion, because a restarted server can
be empty. If no running replica may be promoted, haven restarts the failed instance and promotes it again.

PostgreSQL, MySQL and MariaDB keep their data through a restart. haven therefore restarts such a primary if its replica was not replicating,
or has not been promoted within 60s.

A failover loses the writes that the replica has not received, unless the agent sets up synchronous replication.

# PACEMAKER COMMANDS

Pacemaker need not be installed. haven provides its own versions of the commands crm_master, crm_attribute, attrd_updater, crm_node, crm_mon
and crm_resource in a private directory that only the agents use. Agents use these commands to set node attributes and promotion scores. A
command that sets a value returns only after all reachable nodes have received the value. If one of these commands cannot determine the
value of an attribute, the command exits with status 124 (Pacemaker's status for a timeout). Status 124 lets an agent distinguish "the value
is currently unknown" from "the attribute is not set". As in Pacemaker, the other nodes discard a node's transient attributes (*-l reboot*)
when they lose contact with that node.

These commands are available to every agent that havend runs. The variable HA_SBIN_DIR names their directory. The commands are not
available to an agent that *haven check --validate-agents* or *haven agents --try* runs.

# EXIT STATUS AND FAILURE HANDLING

An agent reports its result through its exit status:

- 2 to 6 (not installed, not permitted, or invalid parameters): the start is not retried on that node, and the group fails over to the
  next node.
- 190 and 191 (degraded): the resource keeps running, and haven reports it as degraded.
- Any other failure: haven recovers the resource according to the group's *restart* setting.

*haven status* and *haven events* show the reason that the agent gives for a failure. If the agent gives no reason, they show the last error
that the agent logged.

If a stop fails, haven makes up to three attempts in total. If all three attempts to stop the resource fail, haven kills the processes that
the agent started, and asks the agent whether the resource has stopped. The group starts on another node only if the agent confirms that the
resource has stopped.

If the agent returns an error, haven normally does not assume that the resource is stopped. However, the agent might be unable to work on a
node at all, for example because it is not installed there. haven considers the resource stopped on such a node only if haven has never
started it or found it running there. In addition, one of these conditions must hold:

- The agent is not installed.
- The *monitor* action exits with status 5 (not installed).
- The *monitor* action exits with a status from 2 to 6. In addition, the subsequent *stop* action exits with status 2 (invalid arguments), 5
  (not installed) or 6 (not configured).

# READINESS CHECKS

To find out whether a standby node could start an *ocf* resource, haven probes the resource every 35s on each node where the resource is
stopped. In maintenance mode, haven suspends these periodic probes. Each probe is a single call of the agent's *monitor* action (with
interval 0 and check level 0). If the agent exits with status 5 (not installed) or 6 (not configured), *haven health* lists the problem
*agent-cannot-run*. haven then repeats the probe every 20s.

If a probe has not finished after 20s, *haven health* lists the problem *agent-probe-failed*. For a slow agent, haven extends this limit to
twice the duration of the agent's slowest earlier probe on that node. haven terminates a probe after *monitor-timeout* or 20s, whichever is
longer.

A probe can also fail on a healthy standby node. For example, the agent's configuration file might be on a shared disk that is mounted only
on the active node. haven therefore tolerates a failed probe of a resource that might need another resource. haven assumes such a dependency
if the resource is not the first in its group, or if its group depends on another group (setting *after* or *with*). For such a resource,
*haven health* reports a failed probe (as *agent-cannot-run*) only if the agent cannot find a system command. haven does not test standby
nodes with the agent's *validate-all* action, because some agents modify files in that action.

# ENVIRONMENT

As under Pacemaker, agents are given the following:

- Each parameter is passed as OCF_RESKEY_NAME.
- OCF_RESKEY_CRM_meta_timeout and OCF_RESKEY_CRM_meta_interval are set.
- OCF_ROOT is taken from the environment of havend, and defaults to _/usr/lib/ocf_.
- The directory _/run/resource-agents_ is available for state files.

# EXAMPLES

Both groups below get the setting *exclusive = data* automatically. A two-node cluster that runs these groups therefore needs fence devices
or a quorum tiebreaker (a witness, a shared disk or etcd) to prevent split brain.

A file system, a web server and a virtual IP that fail over together:

```
group web {
	nodes = {alpha, beta}
	ocf data { agent = heartbeat:Filesystem  device = /dev/sdb1  directory = /srv  fstype = ext4 }
	ocf site { agent = heartbeat:nginx }
	address 10.0.0.111/24 { }
}
```

A Redis primary with a replica on the other node:

```
group cache {
	nodes = {alpha, beta}
	ocf redis { agent = heartbeat:redis  promotable = yes  config = /etc/redis/redis.conf }
	address 10.0.0.111/24 { }
}
```

# SEE ALSO

*haven*(8), *haven.conf*(5)

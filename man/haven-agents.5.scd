haven-agents(5)

# NAME

haven-agents - running Open Cluster Framework (OCF) resource agents in a haven group

# SYNOPSIS

```
ocf NAME { agent = PROVIDER:TYPE  parameter = value ... }
```

# DESCRIPTION

haven runs Pacemaker's resource agents unmodified. _agents.md_ is the guide.

# SECTIONS

## ocf

An *ocf* _NAME_ { } section in a group defines one resource. The agent stores its state under _NAME_ (OCF_RESOURCE_INSTANCE), so two
resources that can run on the same node need different names. Any setting that is not listed below is a parameter of the agent, and takes a
single string.

*agent* = _PROVIDER:TYPE_
	The resource agent, such as heartbeat:IPaddr2. Required.

*promotable* = *yes*|*no*
	With *yes*, every node of the group runs an instance; see *PROMOTABLE RESOURCES*. Default: no.

*runs-in* = _NAME_
	An earlier *service*, *process*, *script* or *ocf* resource of the group without which this one cannot run, such as the Docker daemon
	for heartbeat:docker. Such an agent returns an error on a standby node, which would block the group. With this setting, the resource
	counts as stopped when _NAME_ is stopped, unless the agent reports it as running. If _NAME_ has failed and the agent cannot stop the
	resource, haven stops _NAME_.

	Do not use it if the resource can outlive _NAME_, as with libvirt or Docker's _live-restore_. With Docker, also disable docker.socket,
	which would start the daemon whenever the agent runs. Default: none.

*live-migration* = *yes*|*no*
	With *yes*, a switchover moves the running resource, such as a virtual machine, to the other node without a restart. See *LIVE
	MIGRATION*. Default: no.

*migration-timeout* = _TIME_
	Time allowed for the agent's migrate_to action. Range: 1s to 24h. Default: 5m.

*monitor-interval* = _TIME_
	Time between monitor actions. 0s selects the agent's recommendation for the current role, or else 10s. The exit of the resource's last
	process triggers a check at once. Range: 0s to 24h. Default: 0s.

*monitor-timeout* = _TIME_
	Timeout of a monitor action. Two consecutive timeouts are a failure. 0s selects the agent's recommendation, or else 20s.
	Range: 0s to 1h. Default: 0s.

*check-level* = _NUMBER_
	The depth of the monitor action. Agents recognize the levels 0, 10 and 20. For example, at level 20 heartbeat:Filesystem writes a file
	and reads it back. Range: 0 to 100. Default: 0.

*optional* = *yes*|*no*
	See *OPTIONAL RESOURCES* in *haven-groups*(5). Default: no.

*stopped* = *yes*|*no*
	See *STOPPED RESOURCES* in *haven-groups*(5). Default: no.

*warm* = *yes*|*no*
	With *yes*, a switchover may start the resource on the new node before it has stopped on the old one. Do not enable this setting for a
	resource that stores data. Default: no.

*start-timeout* = _TIME_
	Timeout of the start action. 0s selects the agent's recommendation, or else 60s. Range: 0s to 1h. Default: 0s.

*stop-timeout* = _TIME_
	Timeout of the stop action, after which haven kills the agent's processes and asks whether the resource has stopped. 0s selects the
	agent's recommendation, or else 60s. Range: 0s to 1h. Default: 0s.

An action waits up to 5s for the metadata that contains a recommended timeout.

# CHANGING PARAMETERS

When a parameter changes, haven stops the resource with the old parameters, and starts it with the new ones.

If only parameters change that the agent declares as reloadable (see *haven agents* _AGENT_), haven calls *reload-agent* instead, within
*start-timeout*. If that fails, haven recovers the resource with the new parameters.

A promotable resource is restarted even if only reloadable parameters change. haven does not use the older *reload* action, because its
meaning differs between agents.

# VALIDATING PARAMETERS

*haven check* compares the parameters with the agent's metadata, including those that must be unique. With *--validate-agents*, it also runs
*validate-all* as root with check level 10, in which some agents modify files. Run that command on each node; an agent that needs another
resource passes only on the active node. Promotable resources are not validated.

# SPLIT BRAIN PROTECTION

A group that contains an agent that manages data gets *exclusive = data* (*haven-groups*(5)), unless it sets *exclusive* or *everywhere =
yes*. These agents are linbit:drbd and the following of the provider heartbeat:

- Storage: Filesystem, LVM, LVM-activate, Raid1, mdraid, ManageRAID, ServeRAID, ZFS, crypt, vdo-vol, sfex, gcp-pd-move,
  openstack-cinder-volume, iSCSILogicalUnit, nvmet-namespace. Filesystem does not count for a type that many nodes can mount, such as nfs.
- Databases and other servers: pgsql, pgsqlms, mysql, mariadb, oracle, db2, sybaseASE, SAPDatabase, redis, slapd, eDir88, ids, minio,
  rabbitmq-cluster, nfsserver.
- Virtual machines and containers: VirtualDomain, Xen, lxc, ManageVE, vmware.

If another agent manages data, set *exclusive = data* yourself.

# LIVE MIGRATION

With *live-migration*, a move, standby, failback or shutdown of havend migrates the resource. A failover always restarts it.

The resource must be the only one in its group, which gets *exclusive = data*, and cannot be *promotable* or *warm*. Put what it needs on
both nodes, such as shared storage, in a group with *everywhere = yes*, and name that group in *after*.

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

haven calls *validate-all* on the target, *migrate_to* on the source, *migrate_from* on the target, and *stop* on the source. The first
three actions receive the names of the nodes in OCF_RESKEY_CRM_meta_migrate_source and OCF_RESKEY_CRM_meta_migrate_target. *start-timeout*
applies to *validate-all* and *migrate_from*. Health checks are suspended during the migration. Groups that leave a node together are
migrated in parallel.

## Failed migrations

If *validate-all*, *migrate_to* or the target fails, or haven-core restarts on the source, the resource stays on the source if it still runs
there. The source is then preferred until *haven clear*, so that failback does not try again. If the source may not keep the group, as in
standby, the resource is restarted on another node.

After any other failure, haven stops the resource on both nodes and starts it again. A node that became unreachable during the migration
must first return or be known to be off.

## Requirements for the agent

Once haven has killed *migrate_to*, the agent must not begin a new transfer. The stop action on the target must end a transfer that is still
in progress.

If *migrate_to* is interrupted just before it completes, libvirt can leave a paused guest on the source, which VirtualDomain reports as
running. Add a *check* that connects to the guest, so that haven detects a paused guest and restarts it. Do not resume the guest manually,
because the instance on the target might have written to its disks.

# PROMOTABLE RESOURCES

Each node of the group runs an instance. The promoted one is the primary, and the others are replicas ("follows" in JSON). The group gets
*exclusive = data*. *haven standby* stops the node's instance, and *haven stop* all instances. In maintenance mode, replicas are only
monitored.

The agent sets a promotion score; see *PACEMAKER COMMANDS*. An instance whose score is negative or not set cannot become the primary. The
exception is a switchover with heartbeat:mariadb, which gives only the primary a score.

haven calls the agent's *notify* action on all nodes before and after it starts, promotes, demotes or stops an instance. The group's
addresses stay until the demotion has ended, whatever their position in the group, unless the node's lease expires. That includes the
addresses of agents such as heartbeat:IPaddr2.

Name each node by its host name, because some agents connect to the nodes by name.

## Replication

For heartbeat:redis, valkey, pgsql, pgsqlms, mysql and mariadb, haven asks each replica every 5s whether it replicates. haven uses the same
client program, socket and account as the agent. PostgreSQL must be version 10 or later. The primary is asked too; see
*instance-not-replicating* and *instance-hung* in _problems.md_. If the monitor action of a hung primary times out, the primary has failed,
and haven kills it before the stop action. An instance of any agent that is suspended or deadlocked is killed in the same way; see *Unread
requests* in *haven-checks*(7).

For other agents, the status of the resource says "replication is not verified". haven then reports *instance-unverified* and refuses
planned switchovers; see _problems.md_. Exempt are the agents that have no data or replicate synchronously: linbit:drbd, Stateful, and
heartbeat:galera, conntrackd, sg_persist and mpathpersist.

## Switchover

The target is promoted even if another instance has a higher score. For the agents above, a switchover loses no write:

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

Unless the agent sets up synchronous replication, the replica can lack the last writes. *haven status* lists them as data at risk.

## Starting without a primary

An instance that has been restarted, or that was cut off while another instance became the primary, might lack acknowledged writes. If no
replica of the last primary has kept running, haven therefore promotes the last primary again, whatever the order of the nodes. A failback
follows as an ordinary switchover. There are three exceptions:

- A replica that has the last write of a cleanly demoted primary may be promoted instead.
- Another instance is promoted if the last primary is a Redis server that has lost its data.
- heartbeat:mariadb chooses among the running instances by their transactions.

A Redis replica that has not yet replicated from the last primary also waits for it, unless that server is known to have stopped.

The group waits while the last primary cannot start, and while a node is offline that might have had the last primary. haven knows these
nodes from the other nodes or the arbiter. After a forced quorum, or a boot alone with *arbiter fence*, it waits for all nodes of the group.
To continue with the data on _NODE_, run *haven move* _GROUP_ _NODE_ *--accept-loss*. The other instances then copy that data.

# PACEMAKER COMMANDS

Pacemaker need not be installed. haven provides crm_master, crm_attribute, attrd_updater, crm_node, crm_mon and crm_resource in the private
directory HA_SBIN_DIR, for node attributes and promotion scores. A command that sets a value returns only after all reachable nodes have
received the value. If a value is unknown rather than unset, the command exits with 124, Pacemaker's status for a timeout. As in Pacemaker,
the other nodes discard a node's transient attributes (*-l reboot*) when they lose contact with that node.

The commands are not available to an agent that *haven check --validate-agents* or *haven agents --try* runs.

# EXIT STATUS AND FAILURE HANDLING

An agent reports its result through its exit status:

- 2 to 6 (not installed, not permitted, or invalid parameters): the group fails over without another start on that node.
- 190 and 191 (degraded): the resource keeps running, and haven reports it as degraded.
- Any other failure: haven recovers the resource according to the group's *restart* setting.

*haven status* and *haven events* show the reason that the agent gives, or else the last error that it logged.

After three failed stops, haven kills the processes that the agent started, and asks the agent whether the resource has stopped. Unless it
has, the group is blocked; see *on-stop-failure* in *haven-groups*(5). Processes that remain after a successful stop are killed after two
seconds. That includes a server that the agent starts through *su*: when the action ends, haven moves the server from its login session to the
resource's cgroup.

An error does not mean that the resource is stopped. The exception is a node on which haven has never started or found the resource, if the
agent is not installed, or *monitor* exits with 5, or *monitor* exits with 2 to 6 and *stop* with 2, 5 or 6.

# READINESS CHECKS

Except in maintenance mode, haven calls *monitor* every 35s, with interval 0 and check level 0, on each node where the resource is stopped.
Exit status 5 or 6 raises *agent-cannot-run*, and the probe is then repeated every 20s.

A probe that takes longer than 20s, and than twice the slowest earlier probe, raises *agent-probe-failed*. haven terminates a probe after
*monitor-timeout* or 20s, whichever is longer.

A resource that is not the first in its group, or whose group has *after* or *with*, might need something that only the active node has. Its
failed probe is reported only if the agent cannot find a system command.

# ENVIRONMENT

As under Pacemaker, an agent gets OCF_RESKEY_NAME for each parameter, OCF_RESKEY_CRM_meta_timeout and OCF_RESKEY_CRM_meta_interval, and can
use _/run/resource-agents_. OCF_ROOT comes from the environment of havend, and defaults to _/usr/lib/ocf_.

For a disk of heartbeat:iSCSILogicalUnit with tgt's default backing store, *tgt_bsoflags* defaults to sync, so that tgt acknowledges a write
only when it is on the disk.

# SEE ALSO

*haven*(8), *haven.conf*(5)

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

An *ocf* _NAME_ { } section in a group defines one resource that an agent manages. The resource is started and stopped in its listed
position among the other resources of the group. The agent stores its state under _NAME_, so the name must be unique among the *ocf*
resources that can run on a node.

Any setting that is not listed below is passed to the agent as a parameter. Each parameter takes a single string. *haven check* validates
the parameters against the agent's metadata.

*agent* = _PROVIDER:TYPE_
	The resource agent, such as heartbeat:IPaddr2. Required.

*promotable* = *yes*|*no*
	Whether an instance of the resource runs on every node of the group, with the instance on the active node promoted to primary. See
	*PROMOTABLE RESOURCES*. Default: no.

*monitor-interval* = _TIME_
	Time between health checks (the agent's monitor action). With 0s, haven uses the interval that the agent recommends, or 10s if the agent
	recommends none. Range: 0s to 24h.
	Default: 0s.

*monitor-timeout* = _TIME_
	Timeout of one monitor action. After two consecutive timeouts, haven treats the resource as failed. With 0s, haven uses the timeout that
	the agent recommends, or 20s if the agent recommends none. Range: 0s to 1h. Default: 0s.

*check-level* = _NUMBER_
	How thorough the agent's health check (the monitor action) is. Agents recognize the levels 0, 10 and 20. For example, at level 20
	heartbeat:Filesystem writes a file and reads it back. Range: 0 to 100. Default: 0.

*warm* = *yes*|*no*
	Whether haven is allowed to start the resource on the new node while it is still running on the old node. This overlap shortens a
	switchover. Do not enable this setting for a resource that stores data. Default: no.

*start-timeout* = _TIME_
	Time allowed for the agent's start action. A start that takes longer is treated as failed. With 0s, haven uses the timeout that the
	agent recommends, or 60s if the agent recommends none. Range: 0s to 1h. Default: 0s.

*stop-timeout* = _TIME_
	Time allowed for the agent's stop action. When this time expires, haven kills the processes that the agent started, and then asks the
	agent whether the resource has stopped. With 0s, haven uses the timeout that the agent recommends, or 60s if the agent recommends none.
	Range: 0s to 1h. Default: 0s.

# SPLIT BRAIN PROTECTION

Some agents manage data that two nodes must never write at the same time. A group that contains such an agent gets the setting *exclusive =
data* by default, so that the group never runs on two nodes at once (see *haven.conf*(5)). This default is not applied if the group has its
own *exclusive* setting, or has *everywhere = yes*. haven applies the default to linbit:drbd and to the following agents of the provider
heartbeat:

- Storage: Filesystem, LVM, LVM-activate, Raid1, mdraid, ManageRAID, ServeRAID, ZFS, crypt, vdo-vol, sfex, gcp-pd-move,
  openstack-cinder-volume, iSCSILogicalUnit, nvmet-namespace. The default is not applied to the Filesystem agent if its file system type can
  be mounted by many nodes at once, such as nfs.
- Databases and other servers: pgsql, pgsqlms, mysql, mariadb, oracle, db2, sybaseASE, SAPDatabase, redis, slapd, eDir88, ids, minio,
  rabbitmq-cluster, nfsserver.
- Virtual machines and containers: VirtualDomain, Xen, lxc, ManageVE, vmware.

With any other agent, the group keeps the default *exclusive = address*, which keeps only the virtual IP addresses from being active on two
nodes. If an agent that is not listed manages data, set *exclusive = data* explicitly.

# PROMOTABLE RESOURCES

With *promotable* = yes, each node of the group runs an instance of the resource. The promoted instance is the primary. The other instances
are replicas (JSON output shows their state as *follows*). The group gets the setting *exclusive = data*, so an instance is promoted only
after the previous primary has been demoted or its node is known to be off. *haven standby* stops the instance on that node, and *haven
stop* stops the instances on all nodes. In maintenance mode, replicas are monitored but not started, stopped or demoted.

The agent sets a promotion score to indicate whether an instance may be promoted. A node with no score or a negative score is not eligible
to become the primary. While there is no primary, the node with the highest score is preferred. Both before and after an instance is
started, promoted, demoted or stopped, haven calls the agent on all nodes with the *notify* action.

Pacemaker need not be installed. haven provides its own versions of the commands crm_master, crm_attribute, attrd_updater, crm_node, crm_mon
and crm_resource in a private directory that only the agents use. When one of these commands returns after setting a value, all reachable
nodes have that value. If a command cannot query a value, the command fails with exit status 124, and does not falsely report that the value
is unset. As in Pacemaker, the other nodes discard a node's transient attributes (*-l reboot*) when they lose contact with that node.

In *haven.conf*, give each node the same name as its host name, because some agents connect to the nodes by name.

# EXIT STATUS AND FAILURE HANDLING

An agent reports its result through its exit status:

- 2 to 6 (not installed, not permitted, or invalid parameters): the start is not retried on that node, and the group fails over to the
  next node.
- 190 and 191 (degraded): the resource keeps running, and haven reports it as degraded.
- Any other failure: haven recovers the resource according to the group's *restart* setting.

*haven status* and *haven events* show the reason that the agent gives for a failure. If the agent gives no reason, they show the last error
that the agent logged.

If a stop fails, haven makes up to three attempts in total. If all three fail, haven kills the processes that the agent started, and asks
the agent whether the resource has stopped. The group starts on another node only if the agent confirms that the resource has stopped.

haven does not take an error from the agent as confirmation that the resource has stopped. There is one exception, for nodes on which the
agent cannot work at all. If haven has never started the resource on a node and has never found it running there, haven considers the
resource stopped on that node in any of these cases:

- The agent is not installed.
- The *monitor* action exits with status 5 (not installed).
- The *monitor* action exits with a status from 2 to 6, and the *stop* action then exits with status 2, 5 or 6.

# READINESS CHECKS

On a node where the resource is stopped, haven probes it every 45s, except during maintenance. The probe is the *monitor* action with
interval 0 and check level 0. If the agent exits with status 5 (not installed) or 6 (not configured), *haven health* lists the problem
*agent-cannot-run*, and haven repeats the probe every 20s.

An earlier resource might provide what the agent misses, such as a configuration file on a shared disk. If the resource is not the first in
its group, or the group has the setting *after* or *with*, haven therefore lists the problem only if the agent reports a missing system
command. haven does not call *validate-all*, because some agents modify files in that action.

# ENVIRONMENT

As under Pacemaker, agents are given the following:

- Each parameter is passed as OCF_RESKEY_NAME.
- OCF_RESKEY_CRM_meta_timeout and OCF_RESKEY_CRM_meta_interval are set.
- OCF_ROOT is taken from the environment of havend, and defaults to _/usr/lib/ocf_.
- The directory _/run/resource-agents_ is available for state files.

# EXAMPLES

Both groups below get the setting *exclusive = data* automatically. To prevent split brain in a two-node cluster, they therefore need a
witness, a shared disk, etcd or fence devices.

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

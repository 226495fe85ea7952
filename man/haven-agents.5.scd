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

The command *haven agents* lists the agents on the local machine, describes an agent, or tests one before the cluster relies on it.

# SECTIONS

## ocf

An *ocf* _NAME_ { } section in a group defines one resource that an agent manages. The resource is started and stopped in sequence with the
other resources of the group. The agent stores its state under _NAME_, so the name must be unique among the *ocf* resources that can run on
a node.

Any setting that is not listed below is passed to the agent as a parameter. Each parameter takes a single string. *haven check* validates
the parameters against the agent's metadata.

*agent* = _PROVIDER:TYPE_
	The resource agent, such as heartbeat:IPaddr2. Required.

*promotable* = *yes*|*no*
	Whether the resource runs on every node of the group and is promoted on the active node. See *PROMOTABLE RESOURCES*. Default: no.

*monitor-interval* = _TIME_
	Time between health checks (the agent's monitor action). 0s uses the agent's recommendation, or 10s if it has none. Range: 0s to 24h.
	Default: 0s.

*monitor-timeout* = _TIME_
	Timeout of one monitor action. Two consecutive timeouts count as a failure of the resource. 0s uses the agent's recommendation, or 20s
	if it has none. Range: 0s to 1h. Default: 0s.

*check-level* = _NUMBER_
	Depth of the monitor action. Agents recognize 0, 10 and 20. For example, at level 20 heartbeat:Filesystem writes a file and reads it
	back. Range: 0 to 100. Default: 0.

*warm* = *yes*|*no*
	Whether the resource may start on the new node before the old node has stopped it, which shortens a switchover. Do not use this for a
	resource that holds data. Default: no.

*start-timeout* = _TIME_
	Time after which a start counts as failed. 0s uses the agent's recommendation, or 60s if it has none. Range: 0s to 1h. Default: 0s.

*stop-timeout* = _TIME_
	Time allowed for a stop. When it expires, haven kills the processes that the agent started, and then asks the agent whether the resource
	has stopped. 0s uses the agent's recommendation, or 60s if it has none. Range: 0s to 1h. Default: 0s.

# SPLIT BRAIN PROTECTION

Some agents manage data that two nodes must never write at the same time. A group that contains such an agent defaults to
*exclusive = data*, unless the group sets *exclusive* itself or runs *everywhere* (see *haven.conf*(5)). This applies to linbit:drbd and to
these agents of the provider heartbeat:

- Storage: Filesystem, LVM, LVM-activate, Raid1, mdraid, ManageRAID, ServeRAID, ZFS, crypt, vdo-vol, sfex, gcp-pd-move,
  openstack-cinder-volume, iSCSILogicalUnit, nvmet-namespace. Filesystem is exempt if its file system type can be mounted by many nodes at
  once, such as nfs.
- Databases and other servers: pgsql, pgsqlms, mysql, mariadb, oracle, db2, sybaseASE, SAPDatabase, redis, slapd, eDir88, ids, minio,
  rabbitmq-cluster, nfsserver.
- Virtual machines and containers: VirtualDomain, Xen, lxc, ManageVE, vmware.

With any other agent, the group keeps the default *exclusive = address*. If an agent that is not listed manages data, set *exclusive = data*
explicitly.

# PROMOTABLE RESOURCES

With *promotable* = yes, each node of the group runs an instance of the resource. The promoted instance is the primary. The others are
replicas (the state *follows* in JSON output). The group is *exclusive = data*: an instance is promoted only after the previous primary
has been demoted or its node is known to be off. Putting a node in standby stops its instance, and *haven stop* also stops the instances.
During maintenance, replicas are monitored but not started, stopped or demoted.

The agent sets a promotion score to indicate whether an instance may be promoted. A node with no score or a negative score is not eligible
for the group. While there is no primary, the node with the highest score is preferred. Both before and after an instance is started,
promoted, demoted or stopped, haven calls the agent on all nodes with the *notify* action.

Pacemaker need not be installed. haven provides crm_master, crm_attribute, attrd_updater, crm_node, crm_mon and crm_resource in a private
directory that only the agents use. When one of these commands returns after setting a value, all reachable nodes have that value. If a
value cannot be queried, the command fails with exit status 124; it never reports the value as missing. As in Pacemaker, the other nodes
discard a node's transient attributes (*-l reboot*) when they lose contact with that node.

Use the host names as node names, because some agents connect to the nodes by name.

# EXIT STATUS AND FAILURE HANDLING

An agent reports its result through its exit status:

- 2 to 6 (not installed, not permitted, or invalid parameters): the start is not retried on that node, and the group fails over to the
  next node.
- 190 and 191 (degraded): the resource keeps running, and the condition is reported.
- Any other failure: haven recovers the resource according to the group's *restart* setting.

The reason that the agent gives appears in *haven status* and *haven events*. If the agent gives none, the last error that it logged is
shown.

If a stop fails, haven makes up to three attempts in total. It then kills the processes that the agent started, and asks the agent whether
the resource has stopped. The group starts on another node only if the agent confirms this.

An error from the agent does not count as confirmation that the resource has stopped. There is one exception, for nodes on which the agent
cannot work. If the resource was never started or found running on a node, it counts as stopped there in these cases:

- The agent is not installed.
- The *monitor* action exits with status 5.
- The *monitor* action exits with a status from 2 to 6, and the *stop* action then exits with status 2, 5 or 6.

# ENVIRONMENT

As under Pacemaker, agents are given the following:

- Each parameter is passed as OCF_RESKEY_NAME.
- OCF_RESKEY_CRM_meta_timeout and OCF_RESKEY_CRM_meta_interval are set.
- OCF_ROOT is taken from the environment of havend, and defaults to _/usr/lib/ocf_.
- The directory _/run/resource-agents_ is available for state files.

# EXAMPLES

Both groups below are *exclusive = data*. In a two-node cluster, they need a witness, a shared disk, etcd or fence devices.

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

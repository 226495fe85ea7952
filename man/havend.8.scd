havend(8)

# NAME

havend - high-availability cluster daemon

# SYNOPSIS

*havend* [*-c* _FILE_] [*-n* _NODE_] [*-f*] [*--run-dir* _DIR_] [*--state-dir* _DIR_]

*havend* *--witness* [*-c* _FILE_] [*-f*] [*--run-dir* _DIR_] [*--state-dir* _DIR_]

# DESCRIPTION

*havend* runs on every node of a cluster. The nodes exchange heartbeats, elect a leader, and keep each group of resources running on one
node. When a node fails, its groups fail over: another node takes over their virtual IPs and starts their services.

Before havend starts for the first time, the node needs the cluster key and its persistent state. See *keygen* and *init* in *haven*(8).

havend consists of several small processes. The _supervisor_ starts and restarts the others. The supervisor also releases the node's
resources when the node's _lease_ expires. The lease is a time-limited right to hold these resources, which the cluster renews continuously.
The _core_ communicates with the other nodes and runs the resources. If the core crashes, it is restarted before the lease expires, and the
services are not affected.

Work that can hang, or that parses responses from untrusted peers, runs in separate helper processes. A helper runs only if the
configuration needs it. The helpers include the following. All of them except *haven-nft* run without privileges.

*haven-checker*
	Runs health checks. Each director runs its own additional haven-checker process.

*haven-look*
	Runs checks of files, disks, load and processes.

*haven-alert*
	Sends one mail, request or log entry.

*haven-nft*
	Makes one change to the table of a director.

*haven-disk*, *haven-etcd*
	Access the disk arbiter and the etcd arbiter.

*haven-pill*
	Watches for a poison pill that is addressed to this node.

In addition, a *haven-guard* process supervises each *process* resource of a group.

# OPTIONS

*-c*, *--config* _FILE_
	The configuration file, which must be the same on every node. havend refuses to start if the file contains an error; *haven check*
	lists all errors. Default: _/etc/haven/haven.conf_.

*-n*, *--node* _NODE_
	The name of this machine's node in the configuration. Default: the host name.

*-f*, *--foreground*
	Stays in the foreground and logs to standard error.

*--run-dir* _DIR_
	The directory for runtime files, including the control socket _haven.sock_. Default: _/run/haven_.

*--state-dir* _DIR_
	The directory for state that must survive a reboot: the node's votes, the replicated state of the cluster, and the event log. Default:
	_/var/lib/haven_.

*-h*, *--help*
	Prints the options.

*--version*
	Prints the version.

*--can-take-over* _LAYOUT_
	Tests whether this havend program could replace the running havend, without replacing it. The test covers the configuration, the node's
	persistent state, and _LAYOUT_, the format version of the shared memory state (called the _ledger_ in messages). The exit status is 0 if
	the replacement is possible. *haven restart* runs this test on the program that it is about to start.

# WITNESS

*havend --witness* runs a quorum tiebreaker, which provides the deciding vote for clusters with an even number of nodes (see
*arbiter witness* in *haven.conf*(5)). Run it on a machine that is not a node of these clusters and that does not share a point of failure
with their nodes. A witness runs no resources and never becomes the leader. It drops root privileges after it has read the keys and bound
its sockets. One witness can serve up to 256 clusters.

The default configuration file is _/etc/haven/witness.conf_:

```
address = {10.0.0.9}
port    = 6941
cluster shop { key = /etc/haven/shop.key }
cluster mail { key = /etc/haven/mail.key }
```

*address* = _LIST_
	The numeric IP addresses to listen on, at most 8. Default: all addresses.

*port* = _NUMBER_
	The port to listen on. Range: 1 to 65535. Default: 6941.

*cluster* _NAME_ { *key* = _FILE_ }
	A cluster to serve, and the absolute path of its key file. The name and the key must be the same as on the cluster's nodes.

The witness saves its votes and commitments to disk before it sends any reply. It keeps one file per cluster in its state directory, by
default _/var/lib/haven-witness_. A witness without that file, including a new witness, cannot vote until the cluster leader has readmitted
it. The leader can do so only while it has quorum without the witness's vote. With all nodes up, readmission takes about one second.

Never restore a witness state file from a backup; delete it instead. The witness detects an outdated file if a node has received newer
information from the witness than the file contains. The witness then treats the file as lost and logs this.

*haven -s /run/haven/witness.sock status* shows which clusters the witness serves, when it last received a message from each cluster, and
which messages it rejected and why.

# UPGRADING

To perform a rolling upgrade, install the new release and run *haven restart* on one node at a time, in any order, including the leader.
The supervisor executes the new program in the same process, stops the old core, and starts the new one. The new core continues from the
shared memory state and adopts the running resources before the lease expires. Services, virtual IPs and group owners stay as they are.

The new program is tested first. The running havend is left unchanged if the new program does not start, if the configuration contains
errors, or if the new program cannot read the persistent state or the shared memory state. If the new core fails immediately, the previous
core is started again.

Nodes that run two different releases can work together for as long as necessary. New features that all nodes must support take effect when
the last node has been upgraded. *haven events* then shows "all nodes support feature level". From then on, a node that runs the previous
release no longer follows the cluster leader, and it reports the reason.

Until the last node has been upgraded, you can downgrade in the same way, provided that both releases use the same layout of the shared
memory state. If the layouts differ, *haven restart* refuses, and you must stop and start havend on the node.

*systemctl restart havend* is different. It stops havend and then starts it again, and havend moves its groups to other nodes before it
stops. Packages therefore use *haven restart*.

# THE LEASE GATE

A node holds its virtual IPs under a lease, which lasts less than half a second with the default timing and is renewed continuously by the
cluster. When the lease expires, havend releases all resources.

The lease gate is an eBPF filter in the kernel that protects against split brain if all havend processes are hung when the lease expires.
The filter consists of two programs on every interface. Once the lease has expired, these programs drop packets to and from each virtual IP,
as well as address resolution requests and replies for these addresses. *tc filter show dev* _DEVICE_ *ingress* shows the ingress program as
_haven_gate_in_. With *egress*, the command shows _haven_gate_out_.

The filter has these requirements:

- Linux 5.8 or later with CONFIG_BPF_SYSCALL, CONFIG_NET_CLS_BPF and CONFIG_NET_SCH_INGRESS. Debian's kernels have these options.
- The capabilities CAP_NET_ADMIN, CAP_BPF and CAP_PERFMON. CAP_SYS_ADMIN can replace the last two. With CAP_SYS_ADMIN, a restarted havend
  also finds the virtual IPs that an earlier havend left behind and that are missing from the current configuration.
- On kernels before 5.11, 100 kB of locked memory (_LimitMEMLOCK_).

The filter is not available in an unprivileged container. havend.service grants everything that the filter needs. If you restrict the
service further, check the line *gate* in *haven status*. For the behavior without the filter, see *gate* and *ungated-wait* in
*haven.conf*(5).

# RUNNING IN A CONTAINER

*havend* runs with any *RLIMIT_MEMLOCK*, with read-only cgroups and _/proc/sys_, and without the optional capabilities below.
At startup it logs one warning for each protection or feature that is unavailable, with the cause and the remedy.
*haven status* lists their names in the line *privileges*, and *haven status --json* includes the full text.

The container must be on the network of the virtual IPs: use the host's network, or a bridged or macvlan interface. Keep
_/var/lib/haven_ on a persistent volume. For Docker, add CAP_NET_ADMIN to the default set; for Podman, also add CAP_NET_RAW.
The following command also adds the most important optional capabilities:

```
docker run --init --network host --stop-timeout 100 \\
    --cap-add NET_ADMIN --cap-add NET_RAW \\
    --cap-add IPC_LOCK --cap-add SYS_NICE --cap-add BPF --cap-add PERFMON \\
    -v /etc/haven:/etc/haven -v /var/lib/haven:/var/lib/haven \\
    IMAGE havend -f -n NODE
```

Under systemd, capabilities are granted by *CapabilityBoundingSet=* and, for a user other than root, *AmbientCapabilities=*.

## Required capabilities

havend does not start without CAP_NET_RAW. If any other capability in this table is missing, havend starts, but the features that need that
capability fail.

[[ *Capability*
:[ *Name in the status*
:< *Needed for*
|  CAP_NET_RAW
:  -
:  ARP and IPv6 neighbor discovery; always required
|  CAP_NET_ADMIN
:  network-admin
:  Virtual IPs, routes and directors
|  CAP_NET_BIND_SERVICE
:  -
:  Heartbeats on the default port 694, and any other port below _net.ipv4.ip_unprivileged_port_start_
|  CAP_SETUID, CAP_SETGID
:  user-switch
:  Health checks, alerts, the dashboard, disk and etcd arbiters, poison pills, the witness, and resources with a *user*
|  CAP_KILL
:  signals
:  Stopping hung helpers and resources with a *user*
|  CAP_CHOWN
:  -
:  The state directories of the witness and of databases; file ownership in mirrors
|  CAP_SYS_ADMIN
:  -
:  *filesystem*, *nfs* and *mirror* resources

## Optional capabilities and limits

[[ *Capability or limit*
:[ *Name in the status*
:< *Effect if it is missing*
|  CAP_IPC_LOCK, or an unlimited RLIMIT_MEMLOCK
:  memory-lock
:  Only program code is locked, up to the limit. Paging can delay heartbeats.
|  CAP_SYS_NICE, or an RLIMIT_RTPRIO of at least 3
:  realtime-priority
:  CPU load can delay heartbeats.
|  CAP_SYS_RESOURCE
:  oom-protection
:  The OOM killer may choose the supervisor.
|  CAP_BPF with CAP_PERFMON, or CAP_SYS_ADMIN
:  the line *gate*
:  There is no eBPF lease filter; see THE LEASE GATE. With *gate = require*, no virtual IP starts.
|  CAP_SYS_ADMIN
:  pid-namespace
:  A *process* resource has no PID namespace. If its *haven-guard* is killed, the command ends, but its children might keep running.
|  Writable cgroup v2
:  cgroup
:  A process that detaches from its parent might keep running after its group has stopped.
|  CAP_SETPCAP
:  bounding-set
:  A check command can gain privileges from a setuid program.
|  CAP_DAC_READ_SEARCH
:  -
:  A *mirror* is not notified of changes and finds them by scanning.

Without a cgroup, run *havend* under an init process (*--init*). If havend itself runs as process 1, it cannot distinguish the descendants
of its resources from other orphaned processes in the container. If a lease then expires while the core hangs, havend kills only the main
commands of *process* resources. Their child processes, and processes that scripts have started, keep running.

If _/proc/sys_ is read-only, set these parameters on the host or with *--sysctl*: _promote_secondaries_ for the interfaces of
IPv4 virtual IPs, _arp_ignore_ and _arp_announce_ for *realserver* resources, and _net.ipv4.vs_ settings for IPVS directors.

## User namespaces

In a user namespace (unprivileged LXC, rootless Podman), capabilities apply only to what the namespace owns. CAP_IPC_LOCK,
CAP_SYS_NICE, CAP_SYS_RESOURCE and CAP_BPF have no effect. havend therefore cannot raise RLIMIT_MEMLOCK and RLIMIT_RTPRIO; set these
limits from outside the container. A *mirror* cannot run in a user namespace. The container needs its own network namespace, because
CAP_NET_RAW and CAP_NET_ADMIN do not apply to the host's network.
The namespace must also map the user *haven* or *nobody*, which the helper processes run as.

# SIGNALS

*SIGTERM*
	Shuts down gracefully. havend hands all groups over to the other nodes, notifies them that it is leaving, and exits.

*SIGHUP*
	Reloads the configuration, as *haven reload* does.

# FILES

_/etc/haven/haven.conf_
	The configuration.

_/etc/haven/key_
	The cluster key. It must be readable only by root.

_/run/haven/haven.sock_
	The control socket. Root, members of root's group, and the *operators* of *haven.conf*(5) may send commands. Each line is one JSON
	object.

_/run/haven/view.sock_, _/run/haven/locks.sock_
	The read-only socket, and the socket for cluster-wide locks. See *haven-socket*(7).

_/run/haven/running.conf_
	The configuration that is in effect. If the core is restarted after a crash and the configuration file lacks a group that runs on this
	node, the core uses this copy instead. In maintenance mode, any newly started core also uses this copy if the configuration file would
	change the resources of a group on this node. An event reports that the copy is in use.

_/run/haven/unconfirmed.conf_
	The configuration that *haven reload --confirm* rolls back to, and the time of the rollback. A core that is restarted after a crash
	still obeys this file. The file stops applying at the next reload, when the configuration file changes, or when havend is started again.

_/run/haven/web.logins_
	The login sessions of the dashboard (see *haven-web*(5)). Only root can read this file.

_/etc/haven/witness.conf_, _/run/haven/witness.sock_, _/var/lib/haven-witness_
	The configuration, control socket and state directory of *havend --witness*.

_/run/haven/checks_, and files whose names begin with _/run/haven/director._
	The latest health check results, the virtual services that a director has set up, and the drained servers. A restarted core reads
	these files. They are valid only until the machine reboots.

_/run/haven/disk.lock_, _/run/haven/pill.lock_, _/run/haven/pill.taken_
	The lock files of the processes that access the shared disk, and a marker file that records that this machine has accepted a poison
	pill.

_/var/lib/haven/boot_, _/var/lib/haven/cluster_
	The node's persistent state: the number of times that havend has started, the node's votes and commitments, and the replicated state of
	the cluster.

_/var/lib/haven/watch_
	The known failures and the pending alerts.

_/var/lib/haven/events.log_
	The event log, with one JSON object per line. _events.log.old_ holds older events. Use *haven events* to read them.

# EXAMPLES

Start havend for the first time on a node of a new cluster, after installing the configuration and the key:

```
haven init && systemctl enable --now havend
```

Run havend in the foreground as the node web1:

```
havend -f -n web1
```

Run a witness in the foreground:

```
havend --witness -f -c /etc/haven/witness.conf
```

Switch to a newly installed release without moving any group, and verify the running version:

```
haven restart && haven version
```

# SEE ALSO

*haven*(8), *haven.conf*(5), *haven-checks*(7), *haven-alerts*(7), *haven-director*(5)

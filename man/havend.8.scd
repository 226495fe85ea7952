havend(8)

# NAME

havend - high-availability cluster daemon

# SYNOPSIS

*havend* [*-c* _FILE_] [*-n* _NODE_] [*-f*] [*--run-dir* _DIR_] [*--state-dir* _DIR_]

*havend* *--witness* [*-c* _FILE_] [*-f*] [*--run-dir* _DIR_] [*--state-dir* _DIR_]

# DESCRIPTION

*havend* runs on every node of a cluster. The nodes exchange heartbeats, elect a leader, and keep each group of resources running on one
node. When a node fails, its groups fail over: another node takes over their virtual IPs and starts their services.

Before havend starts for the first time, the node needs the cluster key, which *haven keygen* creates, and the files for its persistent
state, which *haven init* creates. See *haven*(8).

havend consists of several small processes. The _supervisor_ starts and restarts the others. The supervisor also stops the node's resources
when the node's _lease_ expires. The lease is the node's time-limited permission to run these resources, and the cluster renews it
continuously. The _core_ (the haven-core process) communicates with the other nodes and manages the resources. If haven-core crashes, the
supervisor restarts it so quickly that the lease does not expire and the services are not affected.

Separate helper processes perform tasks that might hang or that parse data from untrusted hosts. A helper is started only if the
configuration needs it. The main helpers are listed below; all of them except *haven-nft* run without privileges.

*haven-checker*
	Runs health checks. Each director (load balancer) runs its own additional haven-checker process.

*haven-look*
	Runs checks of files, disks, load and processes.

*haven-alert*
	Delivers one alert as a mail, a webhook request or a log entry.

*haven-nft*
	Reads and updates the nftables rules of a director (load balancer). Each run of haven-nft applies one update.

*haven-disk*, *haven-etcd*
	Communicate with the quorum tiebreaker: haven-disk accesses the shared disk of *arbiter disk*, and haven-etcd connects to the servers of
	*arbiter etcd*.

*haven-cloud*
	Calls the API of a cloud provider for the virtual IPs that have the setting *provider*; see *haven-cloud*(7).

*haven-pill*
	Reads the shared disk and resets this node if another node has written a reset request (a poison pill) for it. See *haven-fencing*(5).

In addition, a *haven-guard* process supervises each *process* resource of a group. *haven-admin* carries out *haven apply*, *haven
rotate-key* and *haven report*. After *haven detach*, which stops havend but leaves the resources running, *haven-detached* preserves
havend's shared memory until havend starts again. These three programs run as root.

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
	The directory for state that must survive a reboot: the node's votes in leader elections, its copy of the cluster state, and the event
	log. Default: _/var/lib/haven_.

*-h*, *--help*
	Prints the options.

*--version*
	Prints the version.

*--can-take-over* _LAYOUT_
	Performs a dry run of an upgrade: tests whether this havend executable could replace the havend that is running. The executable verifies
	that it can use the configuration, the files in the state directory, and the data that the running havend keeps in shared memory.
	_LAYOUT_ is the format version of that shared memory. Error messages call the shared memory the _ledger_. The exit status is 0 if the
	replacement is possible. *haven restart* runs this test on the program that it is about to start.

# WITNESS

*havend --witness* runs a quorum tiebreaker, which provides the deciding vote for clusters with an even number of nodes (see
*haven-arbiters*(5)). Run the witness on a machine that is not a node of any cluster that it serves. The machine should not
share a point of failure, such as a power supply, with the nodes. A witness runs no resources and never becomes the leader. It drops root
privileges after it has read the keys and bound its sockets. One witness can serve up to 256 clusters.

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
	Makes the witness serve the cluster _NAME_. _FILE_ is the absolute path of that cluster's key file. The name and the key must be the
	same as on the cluster's nodes.

The witness saves each vote to disk before it sends the vote to a node. The witness keeps one state file per cluster in its state directory,
by default _/var/lib/haven-witness_. A witness that has no state file for a cluster, such as a new witness, does not know how it voted
before. Such a witness does not vote until the cluster's leader permits it. The leader permits the witness to vote only while more than half
of the nodes are online. If all nodes are up, the witness gets permission to vote automatically, in about one second.

Never restore a witness state file from a backup. If restoring the witness machine has brought back an old state file, delete that file. The
nodes tell the witness which data they have already received from it. If that data is newer than the state file, the witness logs that the
file is outdated. The witness then discards the outdated state, and does not vote until the cluster's leader permits it.

*haven -s /run/haven/witness.sock status* shows which clusters the witness serves, when it last received a message from each cluster, and
which messages it rejected and why.

# UPGRADING

To perform a rolling upgrade, install the new release and run *haven restart* on one node at a time, in any order, including the leader. On
each node, havend's main process (the supervisor) replaces itself with the new executable. The supervisor then stops the old haven-core
process and starts a new one. The new haven-core process reads the state that the old process left in shared memory. It takes control of the
running resources before the node's time-limited permission to run them (its lease) expires. No service is restarted, and no virtual IP or
group moves.

Before it replaces anything, *haven restart* tests the newly installed havend program. The test fails if the new program does not start,
finds errors in the configuration, or cannot read havend's state files or shared memory. If the test fails, the old havend keeps running
unchanged. If the new haven-core process fails immediately after it starts, the supervisor starts the previous version of haven-core again.

Nodes that run two different releases can work together for as long as necessary. Some features of a new release work only if every node
runs that release. After the last node has been upgraded, the cluster enables such a feature when the configuration or a command first needs
it. *haven events* then shows "all nodes support feature level". Once the new features are enabled, a node that runs the previous release
can no longer take part in the cluster. Such a node reports that it must be upgraded.

Until the last node has been upgraded, you can downgrade a node by installing the previous release and running *haven restart*. A downgrade
with *haven restart* works only if both releases store their data in shared memory in the same format. If the two releases use different
formats, *haven restart* refuses to run, and you must stop and start havend on the node instead.

Unlike *haven restart*, *systemctl restart havend* stops havend completely before starting it again, so the node's groups move to other
nodes. To avoid moving the groups, a package upgrade runs *haven restart* and not *systemctl restart*.

# THE LEASE FILTER

A node is allowed to use its virtual IPs only while it has a lease from the cluster. With the default timing, the lease is valid for less
than half a second, and the cluster renews it continuously. If the lease expires, havend removes the virtual IPs and stops or freezes the
node's other resources (see *freeze-timeout* in *haven-groups*(5)).

The _lease filter_ is an eBPF packet filter that haven loads into the kernel. Its setting is *gate*, and its line in *haven status* is
*VIP filter*. If all havend processes hang and cannot remove the virtual IPs, the packet filter blocks these addresses and so prevents split
brain. The filter consists of two eBPF programs on every interface, one for incoming and one for outgoing packets. When the node's
permission to use its virtual IPs has expired, the filter drops all packets to and from these addresses. It also drops ARP and neighbor
discovery requests and replies for them. The programs are named _haven_gate_in_ and _haven_gate_out_.

On Linux 6.6 and later, haven attaches the programs through TCX, which leaves the traffic control settings of the interfaces to other
software. *bpftool net* (version 7.3 or later) lists the programs. On older kernels, or without CAP_SYS_ADMIN, haven attaches the programs
to a clsact qdisc. *tc filter show dev* _DEVICE_ *ingress* then lists the program for incoming packets. See *gate-exclude* in
*haven.conf*(5) if that qdisc conflicts with other software.

The filter has these requirements:

- Linux 5.8 or later with CONFIG_BPF_SYSCALL, CONFIG_NET_CLS_BPF and CONFIG_NET_SCH_INGRESS. Debian's kernels have these options.
- The capabilities CAP_NET_ADMIN, CAP_BPF and CAP_PERFMON. CAP_SYS_ADMIN can replace CAP_BPF and CAP_PERFMON. CAP_SYS_ADMIN also lets a
  restarted havend find leftover virtual IPs, which are still on an interface although you have removed them from the configuration file.
- On kernels before 5.11, 100 kB of locked memory (_LimitMEMLOCK_).

In an unprivileged container, haven cannot load the eBPF packet filter. The systemd unit havend.service grants all privileges that the
packet filter needs. If you restrict the unit further, check the *VIP filter* line of *haven status* to see whether the filter still works.
Without the filter, a hung node can keep answering on its virtual IPs for a short time; see the settings *gate* and *ungated-wait* in
*haven.conf*(5).

# RUNNING IN A CONTAINER

*havend* can run in a restricted container. havend works with any *RLIMIT_MEMLOCK* limit, with read-only cgroups, with a read-only
_/proc/sys_, and without the optional capabilities listed below. At startup, havend logs one warning for each protection or feature that is
unavailable, with the cause and the remedy. *haven status* lists the unavailable features by name in its *privileges* line, and
*haven status --json* includes the full warnings.

The container must be on the network of the virtual IPs: use the host's network, or a bridged or macvlan interface. Keep _/var/lib/haven_ on
a persistent volume. With Docker, add CAP_NET_ADMIN to the default capabilities. With Podman, add both CAP_NET_ADMIN and CAP_NET_RAW. The
following command also adds the most important optional capabilities:

```
docker run -d --init --restart unless-stopped --network host \\
    --stop-timeout 100 --tmpfs /run \\
    --cap-add NET_ADMIN --cap-add NET_RAW \\
    --cap-add IPC_LOCK --cap-add SYS_NICE --cap-add BPF --cap-add PERFMON \\
    -v /etc/haven:/etc/haven -v /var/lib/haven:/var/lib/haven \\
    IMAGE havend -f -n NODE
```

Podman needs a systemd unit to start the container at boot; _packages.md_ has a Quadlet file. Under systemd, capabilities are granted by
*CapabilityBoundingSet=* and, for a user other than root, *AmbientCapabilities=*.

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
:  the line *VIP filter*
:  There is no eBPF lease filter; see THE LEASE FILTER. With *gate = require*, no virtual IP starts.
|  CAP_SYS_ADMIN
:  pid-namespace
:  A *process* resource has no PID namespace. If its *haven-guard* is killed, its main process ends, but children might keep running.
|  Writable cgroup v2
:  cgroup
:  A process that detaches from its parent might keep running after its group has stopped.
|  CAP_SETPCAP
:  bounding-set
:  A check command can gain privileges from a setuid program.
|  CAP_DAC_READ_SEARCH
:  -
:  A *mirror* is not notified of changes and finds them by scanning.

If the container has no writable cgroup, run *havend* under an init process (the *--init* option of Docker and Podman). Without an init
process, havend runs as process 1 and inherits all orphaned processes in the container. As process 1, havend cannot tell which orphaned
processes belong to its resources. If haven-core hangs until the node's permission to run resources expires, havend must kill the resources'
processes. When havend runs as process 1, it can kill only the main process of each *process* resource. The children of those processes, and
any processes that *script* resources have started, keep running.

If _/proc/sys_ is read-only, havend cannot set kernel parameters. Set the following parameters yourself, on the host or with the container's
*--sysctl* option:

- _promote_secondaries_ on the interfaces that have IPv4 virtual IPs.
- _arp_ignore_ and _arp_announce_, if you use *realserver* resources.
- The parameters under _net.ipv4.vs_, if you use IPVS directors.

## User namespaces

In a user namespace (unprivileged LXC, rootless Podman), capabilities apply only to kernel objects that belong to that namespace.
CAP_IPC_LOCK, CAP_SYS_NICE, CAP_SYS_RESOURCE and CAP_BPF have no effect. havend therefore cannot raise RLIMIT_MEMLOCK and RLIMIT_RTPRIO; set
these limits from outside the container. File mirroring (a *mirror* resource) does not work in a user namespace. The container needs its own
network namespace, because CAP_NET_RAW and CAP_NET_ADMIN do not apply to the host's network. havend's helper processes run as the user
*haven* or *nobody*, so the user namespace must also map the ID of that user.

# SIGNALS

*SIGTERM*
	Shuts down gracefully. havend hands all groups over to the other nodes, notifies them that it is leaving, and exits. Each resource
	gets its full *stop-timeout* or *migration-timeout*, and havend extends the stop timeout of its systemd unit accordingly. havend
	abandons the graceful shutdown if it receives a second SIGTERM, or if 90 seconds pass in which no resource is being stopped or migrated.
	havend then kills the remaining processes of its groups and exits with status 1. If the machine is shutting down, systemd waits at most
	30 minutes before it forces the reboot or power-off (_JobTimeoutSec_ of reboot.target and poweroff.target).

*SIGHUP*
	Reloads the configuration, as *haven reload* does.

# EXIT STATUS

havend exits with status 0 after a graceful shutdown, 1 after a failure, 2 if an administrator must fix the cause before it can start, and
3 after *haven detach* (see *haven-maintenance*(7)). systemd does not restart havend after status 2 or 3.

# FILES

_/etc/haven/haven.conf_
	The configuration.

_/etc/haven/key_
	The cluster key. It must be readable only by root.

_/run/haven/haven.sock_
	The control socket. Root, members of root's group, and the users in the *operators* setting of *haven.conf*(5) are allowed to send
	commands. Each request and each response is one line that contains a JSON object.

_/run/haven/view.sock_, _/run/haven/locks.sock_
	Programs use _view.sock_ to query the state of the cluster, and _locks.sock_ to acquire cluster-wide locks. See *haven-socket*(7).

_/run/haven/running.conf_
	A copy of the configuration that is in effect. When haven-core starts, it normally reads the configuration file. In the following
	cases, haven-core reads _running.conf_ instead and logs an event:

	- haven-core was restarted after a crash, and a group that runs on this node is missing from the configuration file.
	- You have edited a group that must never run on two nodes at once (*exclusive = data*), and the group is running on this node or might
	  have been left running by a crash of havend. The edits that count are removing the group, and removing or changing any of its
	  resources other than a virtual IP. Even *haven restart* does not apply such an edit. Use *haven reload*, which first stops the
	  resource under its old configuration.
	- The cluster is in maintenance mode, and the configuration file would change the resources of a group on this node.

_/run/haven/unconfirmed.conf_
	The previous configuration, saved by *haven reload --confirm*. The file also records the time at which haven restores that configuration
	unless you run *haven confirm*. The previous configuration is restored even if haven-core crashes and is restarted in the meantime.
	haven does not restore the previous configuration if you first reload again, edit the configuration file, or stop and start havend.

_/run/haven/restart-times_
	The measured start and stop times of slow groups, from which automatic tuning derives the failure timeout. The file preserves these
	times across *haven restart*.

_/run/haven/web.logins_
	The login sessions of the dashboard (see *haven-web*(5)). Only root can read this file.

_/etc/haven/witness.conf_, _/run/haven/witness.sock_, _/var/lib/haven-witness_
	The configuration, control socket and state directory of *havend --witness*.

_/run/haven/checks_, and files whose names begin with _/run/haven/director._
	These files record the latest health check results. For each load balancer, they also record the virtual services that haven has set up,
	and the real servers that are being drained of connections. A restarted haven-core process reads these files to recover its state. The
	files are valid only until the machine reboots.

_/run/haven/disk.lock_, _/run/haven/pill.lock_, _/run/haven/pill.taken_
	The two _.lock_ files are the lock files of the processes that access the shared disk. Another node can fence this machine by writing a
	reset request (a poison pill) to the shared disk. The file _pill.taken_ records that this machine has read such a request and is about
	to reset itself.

_/var/lib/haven/detached_, _/run/haven/detached_
	These files exist after *haven detach* has stopped havend and left the resources running. When havend starts again, it uses the files to
	find those resources.

_/var/lib/haven/boot_, _/var/lib/haven/cluster_
	The data that the node must remember across reboots (its persistent state). The files record how many times havend has been started, and
	how the node has taken part in leader elections, including its votes. They also hold a copy of the data that all nodes share, such as
	which node runs each group.

_/var/lib/haven/watch_
	The current failures of monitored services, and the alerts that have not been delivered yet.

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

*haven*(8), *haven.conf*(5), *haven-checks*(7), *haven-alerts*(7), *haven-director*(5), *haven-fencing*(5)

havend(8)

# NAME

havend - high-availability cluster daemon

# SYNOPSIS

*havend* [*-c* _FILE_] [*-n* _NODE_] [*-f*] [*--run-dir* _DIR_] [*--state-dir* _DIR_]

*havend* *--witness* [*-c* _FILE_] [*-f*] [*--run-dir* _DIR_] [*--state-dir* _DIR_]

# DESCRIPTION

*havend* runs on every node of a cluster. Before its first start, a node needs the cluster key (*haven keygen*) and its state files (*haven
init*); see *haven*(8).

Its first process, the _supervisor_, starts the others, and stops the node's resources when the lease expires. *haven-core* communicates
with the other nodes and manages the resources. If haven-core crashes, the supervisor restarts it before the lease expires, so the services
are not affected.

Helpers perform the tasks that might hang or that parse untrusted data. A helper starts only if the configuration needs it.

[[ *Program*
:< *Task*
|  haven-checker
:  Health checks; each director has its own process
|  haven-look
:  Checks of files, disks, load and processes; haven-look-mysql and haven-look-postgresql check databases
|  haven-alert
:  Delivers one alert as a mail, a webhook request or a log entry
|  haven-disk, haven-etcd
:  The votes of *arbiter disk* and *arbiter etcd*
|  haven-witness
:  The witness
|  haven-pill, haven-fence-disk
:  Read and write poison pills
|  haven-tcp
:  Tracks the TCP connections of virtual IPs, and resets those that a failover has broken
|  haven-bgp
:  Queries BIRD or FRR
|  haven-agent, haven-crm
:  Read an OCF agent's metadata, and ask a promotable resource about its replication; emulate Pacemaker's tools for agents
|  haven-inspect
:  Takes the inventory of services, tests their configuration, and compares the node with the others
|  haven-cloud
:  Calls the API of a cloud provider
|  haven-guard
:  Supervises one *process* resource
|  haven-data
:  Manages one PostgreSQL, MariaDB or MySQL server, or one DRBD device
|  haven-data-copy, haven-unit, haven-drbd
:  Copy a MariaDB server's data; run a database server in its systemd unit; answer DRBD's *fence-peer* call
|  haven-unit-env, haven-standalone
:  Keep the environment of a database's unit from root; make the databases work without haven when it is removed
|  haven-mount, haven-volume, haven-nfs, haven-gluster
:  Manage file systems, volumes, NFS servers and GlusterFS volumes
|  haven-compose
:  Starts and watches a compose project, and stops its containers
|  haven-mirror
:  Replicates one directory
|  haven-nft
:  Applies one update of a director's nftables rules
|  haven-web
:  The dashboard and the HTTP endpoints
|  haven-admin, haven-join
:  Carry out *haven apply*, *rotate-key* and *report*; accept a server for *haven invite*
|  haven-sentinel
:  Under systemd, suspends the groups' programs if all of havend hangs, and later ends them; see _disturbances.md_
|  haven-follow
:  Keeps the servers that a script or an agent starts through *su* in the cgroup of their resource
|  haven-replies
:  Finds UDP replies that leave from the wrong address
|  haven-detached
:  Keeps the shared memory after *haven detach*

_internals/processes.md_ lists the privileges of each process.

# OPTIONS

*-c*, *--config* _FILE_
	The configuration file. Default: _/etc/haven/haven.conf_.

*-n*, *--node* _NODE_
	The name of this machine's node in the configuration. Default: the host name.

*-f*, *--foreground*
	Stays in the foreground and logs to standard error.

*--run-dir* _DIR_
	The directory for runtime files, including the control socket _haven.sock_. Default: _/run/haven_.

*--state-dir* _DIR_
	The directory for state that must survive a reboot. Default: _/var/lib/haven_.

*-h*, *--help*
	Prints the options.

*--version*
	Prints the version.

*--can-take-over* _LAYOUT_
	Exits with status 0 if this executable could replace the running havend, that is, use its configuration, state directory and shared
	memory. _LAYOUT_ is the format version of the shared memory. *haven restart* runs this test.

# WITNESS

*havend --witness* runs the arbiter of up to 256 clusters; see *haven-arbiters*(5). Its machine must not be a node of one of them. The
witness drops root privileges after it has read the keys and bound its sockets.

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
	A cluster to serve, with the absolute path of its key file, which *haven join* or *haven keygen --witness* has written.

The file has a _voting key_. It is derived from the cluster key, and only authenticates the requests for votes and their replies. The
witness also accepts the cluster key itself, but the nodes then report *witness-has-cluster-key*.

During a key rotation, the leader sends the new voting key, and the witness saves it in its state directory as _CLUSTER.key-ID_. That file
takes the place of the key file until another key file is installed. A witness that has missed a rotation or has lost that file cannot vote
(*arbiter-key-mismatch*), and needs a new key file.

The witness saves each vote before it sends it, in one file per cluster in _/var/lib/haven-witness_. Without that file, the witness does not
vote until the leader permits it. That requires more than half of the nodes, and takes about a second after the witness has run for the
failure timeout. Never restore such a file from a backup; delete it instead.

*haven -s /run/haven/witness.sock status* shows each cluster's last contact, and why messages were rejected.

# THE LEASE FILTER

The lease filter (setting *gate*) consists of two eBPF programs on every interface, _haven_gate_in_ and _haven_gate_out_. When the lease has
expired, they drop all packets to and from the virtual IPs, even if havend hangs.

On Linux 6.6 and later, with CAP_SYS_ADMIN, the programs are attached through TCX, and *bpftool net* (7.3 or later) lists them. Otherwise
they are in a clsact qdisc, and *tc filter show dev* _DEVICE_ *ingress* lists one; see *gate-exclude* in *haven.conf*(5).

The filter has these requirements:

- Linux 5.8 or later with CONFIG_BPF_SYSCALL, CONFIG_NET_CLS_BPF and CONFIG_NET_SCH_INGRESS. Debian's kernels have these options.
- CAP_NET_ADMIN, and either CAP_BPF with CAP_PERFMON, or CAP_SYS_ADMIN.
- On kernels before 5.11, 100 kB of locked memory (_LimitMEMLOCK_).

havend.service grants these privileges, but an unprivileged container does not. See *gate* and *ungated-wait* in *haven.conf*(5) for the
consequences.

# RUNNING IN A CONTAINER

*havend* can run with any *RLIMIT_MEMLOCK*, with read-only cgroups and _/proc/sys_, and without the optional capabilities below. It logs a
warning for each protection that is unavailable, and *haven status* lists them in its *privileges* line.

The container must be on the network of the virtual IPs: use the host's network, or a bridged or macvlan interface. Keep _/var/lib/haven_ on
a persistent volume. _packages.md_ has the commands for Docker and Podman. Under systemd, capabilities are granted by
*CapabilityBoundingSet=* and, for a user other than root, *AmbientCapabilities=*.

## Required capabilities

havend does not start without CAP_NET_RAW. Without another of these capabilities, only the features that need it fail.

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
:  Health checks, alerts, connection resets, the dashboard, disk and etcd arbiters, poison pills, the witness, and resources with a *user*
|  CAP_KILL
:  signals
:  Stopping hung helpers and resources with a *user*
|  CAP_CHOWN
:  -
:  The state directories of the witness and of databases; file ownership in mirrors
|  CAP_SYS_ADMIN
:  -
:  *filesystem*, *nfs* and *mirror* resources
|  CAP_DAC_OVERRIDE
:  -
:  Files that do not belong to root, such as the control socket of a routing daemon; mount that socket's directory too

## Optional capabilities and limits

[[ *Capability or limit*
:[ *Name in the status*
:< *Effect if it is missing*
|  CAP_IPC_LOCK, or an unlimited RLIMIT_MEMLOCK
:  memory-lock
:  Only program code is locked, up to the limit. Paging can delay heartbeats.
|  CAP_SYS_NICE, or an RLIMIT_RTPRIO of at least 3
:  realtime-priority
:  CPU load can delay heartbeats. If only real-time scheduling is refused, haven runs with the nice value -20.
|  CAP_SYS_RESOURCE
:  oom-protection
:  The OOM killer may choose the supervisor.
|  CAP_BPF with CAP_PERFMON, or CAP_SYS_ADMIN
:  the line *VIP filter*
:  There is no lease filter.
|  CAP_SYS_ADMIN
:  pid-namespace
:  A *process* resource has no PID namespace. If its *haven-guard* is killed, its main process ends, but children might keep running.
|  Writable cgroup v2
:  cgroup
:  A process that detaches from its parent might keep running after its group has stopped.
|  CAP_SETPCAP
:  bounding-set
:  A check command can gain privileges from a setuid program.
|  CAP_SYS_PTRACE
:  -
:  Health cannot compare the modules of other users' processes, and reports that.
|  CAP_DAC_READ_SEARCH
:  -
:  A *mirror* is not notified of changes and finds them by scanning.

Without a writable cgroup, run *havend* under an init process (*--init*). As process 1, it cannot tell which orphans belong to its
resources, and could kill only the main process of each *process* resource when haven-core hangs.

If _/proc/sys_ is read-only, havend cannot set kernel parameters. Set the following parameters yourself, on the host or with the container's
*--sysctl* option:

- _promote_secondaries_ on the interfaces that have IPv4 virtual IPs.
- _arp_ignore_ and _arp_announce_, if you use *realserver* resources.
- The parameters under _net.ipv4.vs_, if you use IPVS directors.

## User namespaces

In a user namespace (unprivileged LXC, rootless Podman), CAP_IPC_LOCK, CAP_SYS_NICE, CAP_SYS_RESOURCE and CAP_BPF have no effect, so set
RLIMIT_MEMLOCK and RLIMIT_RTPRIO from outside. A *mirror* does not work. The container needs its own network namespace, and must map the ID
of the user *haven* or *nobody*.

# SIGNALS

*SIGTERM*
	Hands all groups over to the other nodes, and exits. Each resource gets its full *stop-timeout* or *migration-timeout*, and havend
	extends the stop timeout of its systemd unit accordingly. After a second SIGTERM, or 90 seconds in which no resource is being stopped or
	migrated, havend kills the remaining processes and exits with status 1. At a shutdown of the machine, systemd waits at most 30 minutes.

*SIGHUP*
	Reloads the configuration, as *haven reload* does.

# EXIT STATUS

havend exits with status 0 after a graceful shutdown, 1 after a failure, 2 if an administrator must fix the cause before it can start, and
3 after *haven detach* (see *haven-maintenance*(7)). systemd does not restart havend after status 2 or 3.

# FILES

_/run/haven/running.conf_
	A copy of the configuration that is in effect. haven-core starts with this file instead, and logs an event, in these cases:

	- haven-core was restarted after a crash, and a group that runs on this node is missing from the configuration file.
	- You have removed a group with *exclusive = data*, or changed one of its resources other than a virtual IP, and the group might be
	  running on this node. Even *haven restart* does not apply such an edit; *haven reload* first stops the resource under its old
	  configuration.
	- The cluster is in maintenance mode, and the configuration file would change the resources of a group on this node.

_/run/haven/unconfirmed.conf_
	The configuration that *haven reload --confirm* restores, and the time at which it does. The rollback survives a crash of haven-core. It
	is canceled if you reload again, edit the configuration file, or stop and start havend.

_ports-and-files.md_ lists the other files.

# SEE ALSO

*haven*(8), *haven.conf*(5), *haven-checks*(7), *haven-alerts*(7), *haven-director*(5), *haven-fencing*(5)

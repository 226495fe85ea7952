havend(8)

# NAME

havend - keeps services available on a cluster of machines

# SYNOPSIS

*havend* [*-c* _FILE_] [*-n* _NODE_] [*-f*] [*--run-dir* _DIR_] [*--state-dir* _DIR_]

*havend* *--witness* [*-c* _FILE_] [*-f*] [*--run-dir* _DIR_] [*--state-dir* _DIR_]

# DESCRIPTION

*havend* runs on every node of a cluster. The nodes exchange heartbeats, agree on a leader, and keep each group of
resources running on one of them: when a node fails, another takes its addresses and starts its services.

It is a family of small processes. The supervisor starts the others and restarts them, and releases what the node holds
when its lease has run out. The core speaks to the other nodes and runs the resources; when it dies, it is restarted
within its lease and the services do not notice. What reads strangers' answers, or may hang, runs apart and without
privileges, and only where the configuration wants it: *haven-checker* (checks; one more for each director; *haven-look* for those of files, disks, load and processes),
*haven-alert* (one mail, request or entry of the log), *haven-nft* (one change of a director's table), *haven-disk* and *haven-etcd* (the ways to the arbiter) and
*haven-pill* (the poison pill for this node). *haven-guard* stands over each *process* of a group.

Before it is first started, a node needs the cluster's key and a state directory: see *keygen* and *init* in *haven*(8).

# OPTIONS

*-c*, *--config* _FILE_
	The configuration, the same on every node. Default: _/etc/haven/haven.conf_. On any mistake in it havend refuses
	to start; *haven check* names them all.

*-n*, *--node* _NODE_
	Which node of the configuration this machine is. Default: the host name.

*-f*, *--foreground*
	Stay in the foreground and log to standard error.

*--run-dir* _DIR_
	Where the control socket is, _haven.sock_. Default: _/run/haven_.

*--state-dir* _DIR_
	Where the node keeps what must survive a reboot: its votes, the cluster's document, and the events. Default:
	_/var/lib/haven_.

*-h*, *--help*
	Prints the options.

*--version*
	Prints the version.

*--can-take-over* _LAYOUT_
	Does nothing but say whether this havend could go on in the place of a running one: with that layout of the
	ledger, this configuration and the node's state. Exit status 0 if so. *haven restart* asks this of the program
	that is to be started.

# WITNESS

*havend --witness* is the third vote of clusters with an even number of nodes (*arbiter witness* in *haven.conf*(5)). It
belongs on a machine that is none of their nodes and fails for other reasons than they do. It runs nothing, leads
nothing, gives up root once it has read the keys and bound its sockets, and serves many clusters. Its configuration,
by default _/etc/haven/witness.conf_:

```
address = {10.0.0.9}          # where it listens; all addresses, if left out
port    = 6941
cluster shop { key = /etc/haven/shop.key }
cluster mail { key = /etc/haven/mail.key }
```

Name and key of a cluster are those of its nodes. What it has promised stands in one file for each cluster in its state
directory, by default _/var/lib/haven-witness_, before any answer leaves. A witness without that file, a new one among
them, has no vote until a leader that holds its lease without it has readmitted it: with all nodes up, that takes
about a second. So never copy such a file back from a backup; delete it. An older copy is noticed where a node was told
more than it knows, and counts as lost then; the log says so.

*haven -s /run/haven/witness.sock status* tells whom it serves, when each was last heard, and what was refused and why.

# UPGRADING

Install the new release, then run *haven restart* on one node after the other, in any order, the leader included. The
supervisor becomes the new program in the same process, ends the core and starts the new one, which goes on from the
ledger and adopts what runs within its lease: services, addresses and owners stay as they are.

The new program is tried before: a program that does not start, a configuration with mistakes, a state or a ledger that
it cannot read leave the running havend as it is. A new core that dies at once is followed by the one from before.

Nodes of two releases run side by side for as long as it takes. What is new and must be understood by all comes into
force when the last node has it (*events* tell: "every member understands feature level"); from then on a node with the
older release is not followed and says so. Going back to an older release works in the same way until then, where the
layout of the ledger is the same; where it is not, *restart* refuses and the node has to be stopped and started.

*systemctl restart havend* is not the same: it stops havend, which moves its groups to other nodes first, and starts it
again. Packages therefore call *haven restart*.

# THE LEASE GATE

A node holds its addresses by a lease of less than half a second (with the default timing) that the cluster renews all
the time. When it is over havend lets go of everything. In case all of havend stands still by then, each address stands
behind a gate in the kernel: two eBPF programs at every interface that drop whatever is sent to the address, asks for it,
comes from it or answers for it once the lease is over. *tc filter show dev* _DEVICE_ *ingress* shows them as
_haven_gate_in_, egress as _haven_gate_out_.

It needs Linux 5.8 or later with CONFIG_BPF_SYSCALL, CONFIG_NET_CLS_BPF and CONFIG_NET_SCH_INGRESS, as Debian's
kernels have, and the capabilities CAP_NET_ADMIN, CAP_BPF and CAP_PERFMON. CAP_SYS_ADMIN can replace the last two; with CAP_SYS_ADMIN a restarted havend also
finds out which addresses an earlier one left behind that its configuration no longer names. Kernels before 5.11 count
its 100 kB as locked memory (_LimitMEMLOCK_). Inside an unprivileged container it cannot be had. havend.service
grants all of this; who restricts the service further should look at the line *gate* of *haven status*. See *gate* and
*ungated-wait* in *haven.conf*(5) for what happens without it.

# RUNNING IN A CONTAINER

*havend* runs with any *RLIMIT_MEMLOCK*, with read-only cgroups and _/proc/sys_, and without the optional capabilities below.
At startup it logs one warning for each protection or feature that is unavailable, with the cause and the remedy.
*haven status* lists their names in the line *unavailable*, and *haven status --json* includes the full text.

The container must be on the network of the virtual IPs: use the host's network, or a bridged or macvlan interface. Keep
_/var/lib/haven_ on a persistent volume. For Docker, add CAP_NET_ADMIN to the default set; for Podman, also add CAP_NET_RAW.
This command adds the optional capabilities that matter most, too:

```
docker run --init --network host --stop-timeout 100 \\
    --cap-add NET_ADMIN --cap-add NET_RAW \\
    --cap-add IPC_LOCK --cap-add SYS_NICE --cap-add BPF --cap-add PERFMON \\
    -v /etc/haven:/etc/haven -v /var/lib/haven:/var/lib/haven \\
    IMAGE havend -f -n NODE
```

Under systemd, capabilities are granted by *CapabilityBoundingSet=* and, for a user other than root, *AmbientCapabilities=*.

## Required capabilities

Only a missing CAP_NET_RAW prevents the start. Without any other capability in this table, the features that need it fail.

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
:  A *process* resource has no PID namespace. If its *haven-guard* is killed, the command ends but its children may not.
|  Writable cgroup v2
:  cgroup
:  A process that detaches from its parent can outlive its group.
|  CAP_SETPCAP
:  bounding-set
:  A check command can gain privileges from a setuid program.
|  CAP_DAC_READ_SEARCH
:  -
:  A *mirror* is not notified of changes and finds them by scanning.

Without a cgroup, run *havend* under an init process (*--init*). As process 1 it cannot distinguish the descendants of its
resources from other orphans in the container. When a lease expires while the core hangs, it then kills only the commands of
*process* resources, and not their children or what scripts have started.

If _/proc/sys_ is read-only, set these parameters on the host or with *--sysctl*: _promote_secondaries_ for the interfaces of
IPv4 virtual IPs, _arp_ignore_ and _arp_announce_ for *realserver* resources, and _net.ipv4.vs_ settings for IPVS directors.

## User namespaces

In a user namespace (unprivileged LXC, rootless Podman), capabilities apply only to what the namespace owns. CAP_IPC_LOCK,
CAP_SYS_NICE, CAP_SYS_RESOURCE and CAP_BPF have no effect. A *mirror* cannot run. Raise RLIMIT_MEMLOCK and RLIMIT_RTPRIO from outside instead. The
container needs its own network namespace, because CAP_NET_RAW and CAP_NET_ADMIN do not apply to the host's network. The
namespace must also map the user *haven* or *nobody*, which the helper processes run as.

# SIGNALS

*SIGTERM*
	Leave gracefully: hand all groups to the other nodes, tell them goodbye, and end.

*SIGHUP*
	Read the configuration again, as *haven reload* does.

# FILES

_/etc/haven/haven.conf_
	The configuration.

_/etc/haven/key_
	The cluster's key. Only root may read it.

_/run/haven/haven.sock_
	The control socket. Root and its group may give orders; each line is one object of JSON.

_/run/haven/running.conf_
	The configuration in force. A core that follows one that died goes on with it where the file no longer names a group
	that runs here; the events say so.

_/run/haven/unconfirmed.conf_
	What *haven reload --confirm* returns to, and when. A core that follows one that died keeps to it until there is
	another reload, another file, or a new start of havend.

_/run/haven/web.logins_
	Who is logged in to the page of *haven-web*(5). Only root can read it.

_/etc/haven/witness.conf_, _/run/haven/witness.sock_, _/var/lib/haven-witness_
	Of *havend --witness*.

_/run/haven/checks_, and what begins with _/run/haven/director._
	What the checks have last said, which virtual services a director has set up and which servers are drained: for
	the next core of this boot.

_/run/haven/disk.lock_, _/run/haven/pill.lock_, _/run/haven/pill.taken_
	Of the processes at the shared disk, and the mark of a machine that has taken a poison pill.

_/var/lib/haven/boot_, _/var/lib/haven/cluster_
	The node's memory: how often havend was started, its votes and promises, and the cluster's document.

_/var/lib/haven/watch_
	What is known of failures and what waits to be told.

_/var/lib/haven/events.log_
	The events, one object of JSON a line; _events.log.old_ holds the older ones. Read them with *haven events*.

# SEE ALSO

*haven*(8), *haven.conf*(5), *haven-checks*(7), *haven-alerts*(7), *haven-director*(5)

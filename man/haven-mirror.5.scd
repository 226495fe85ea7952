haven-mirror(5)

# NAME

haven-mirror - replication of directories to every node of a group

# SYNOPSIS

```
group web {
	nodes = {alpha, beta}
	mirror /srv/www { }
	service nginx { }
	address 10.0.0.111/24 { }
}
```

# DESCRIPTION

A *mirror* section replicates a directory asynchronously. Files are changed on the node that runs the group: the primary.
Every other node of the group is a replica and writes the same changes to its own disk shortly afterward. When the primary fails, a replica
takes over with its copy of the files. Neither a shared disk nor fencing is required. Any changes that a former primary makes after the
failover are quarantined when that node returns (see *QUARANTINED FILES*).

Each file is replaced atomically on a replica. Permissions, owners, timestamps, links, ACLs and user extended attributes are replicated
with it. Changes to several files are not applied atomically, so databases are not mirrored. To replicate a database, see
*haven-databases*(5).

The kernel notifies the primary of changes. Some changes cause no notification, such as a write through a hard link outside the
directory or through a memory mapping of a file that stays open. A periodic full scan finds these changes. The scan runs once a minute,
and less often in large trees: for a million files, once every half hour. The interval exceeds half an hour only if a scan takes more
than three minutes. The primary also scans the directory before every switchover. Replicas scan it at the same intervals, and continue
to receive changes, except while they scan one very large directory. After a read error, the primary scans again within a second, and then
at growing intervals.

# SECTIONS

## mirror

*mirror* _DIRECTORY_ in a group replicates the directory tree at _DIRECTORY_. The directory must exist on every node of the group. User
and group IDs must be the same on all nodes.

*loss* = _TIME_
	The maximum replication lag with which a replica may take over. The lag is measured from the last time the replica was up to date
	to the last contact with the primary. If the lag is greater, the group waits, and *haven status* shows what it is waiting for.

	Changes that the primary has not been able to read also count toward the lag. This applies to a file that is rewritten faster than it
	can be read, and to changes that might have been missed because of a read error. Where change notification is unavailable, the lag
	includes the time since the last scan.
	A file that grows continuously, such as a log, is read again after a second, or after ten times what reading it took. Rotate logs
	before they reach a few hundred megabytes, or raise *loss*.

	A new file of one megabyte or more that is still being written counts toward the lag when it is closed, or after ten seconds at
	the latest.

	If several replicas are within the limit, the group moves to the one with the newest files. If that node cannot run the group,
	another replica is chosen.

	Range: 0s to 720h. Default: 5s.

*port* = _NUMBER_
	The TCP port on which replicas connect to the primary, at the first address of its node. All mirrors can share one port.
	Range: 1 to 65535. Default: 6694.

*rate* = _NUMBER_
	The bandwidth limit for each replica, in bytes per second, such as 2M. Use it to leave capacity for heartbeats and clients on a
	slow link. While files change faster than this rate, replicas fall behind (see *loss*).
	Range: 10K or more, or 0 for no limit. Default: 0.

*receivers* = _LIST_
	The names of up to 16 servers that receive the files but are not cluster nodes. See *haven-mirror*(8). Default: none.

*start-timeout* = _TIME_
	Timeout for becoming the primary. The start fails if it takes longer. The same timeout, but no more than one minute, limits how long the
	target of a switchover may take to catch up (see *SWITCHOVER*). Range: 1s to 1h. Default: 30s.

*stop-timeout* = _TIME_
	Timeout for stopping. The stop fails if it makes no progress for this long. A primary that stops waits for up to a third of this
	time for all connected nodes to catch up. If the group is moving to another node, the primary waits for that node until the
	transfer has stalled for a third of this time. Range: 1s to 1h. Default: 30s.

## check mirror

This health check verifies that a server's copy of a *mirror* is up to date with the primary. In a *pool*, it keeps clients away from a
server whose files lag. The primary never lags, so one server always passes the check.

The check queries the haven-mirror process on the server without encryption. The reply contains numbers, but no file names. Anyone who can
reach the port can therefore find out whether a directory is mirrored there and how far it lags. If that is a concern, restrict access to
the port. *haven firewall* (see *haven*(8)) generates the rules, provided that no *receivers* are configured.

*address* = _HOST_
	The address of the server. For a cluster node, use its first address. Required.

*port* = _NUMBER_
	The port of the mirror. In a pool, the check does not inherit the port of the real server. Range: 1 to 65535. Default: 6694.

*path* = _PATH_
	The mirrored directory. Required.

*behind* = _TIME_
	How long the server may be missing changes, or have no contact with the primary, before the check fails.
	Range: 0s to 720h. Default: 10s.

*files* = _NUMBER_
	The check still passes if no more than this many files are missing, regardless of how long they have been missing.
	Range: 0 to 1000000000. Default: 0.

## gluster

*gluster* _VOLUME_ in a group defines a GlusterFS volume, for cases in which a single writer is not enough. Every node has the volume
mounted and can write to it at any time. The group needs *everywhere = yes* and at least three nodes, each with the package
_glusterfs-server_.

Three nodes each store a replica of every file. These are the first three nodes in the group's node list at the time the volume is created.
Two of these nodes must be available for reading and writing (quorum). Every write waits for all available replicas, and writing a small
file takes 10 ms or more. The volume is therefore suited to large files that are mostly read, and not to databases.

All nodes of the group must be online for the first start. The first node creates the storage pool and the volume. haven starts glusterd
if it is not already running, so you can either leave its service enabled or run *systemctl disable --now glusterd*. *haven status*
reports replicas that are offline, files that are being healed, and files in split brain (the replicas differ, and GlusterFS cannot tell
which is correct).

Before a node leaves (*haven standby*, a stop of havend, or a shutdown), it waits until all other replicas are online and healed. A
rolling upgrade therefore neither loses files nor makes the volume unavailable. The wait is limited to two thirds of *stop-timeout*. After
that, the node leaves anyway, and *haven events* reports which replicas were not online or not healed.

To replace a node, reinstall it with the same name, address, packages, configuration and key. Then run *haven init* and
*systemctl enable --now havend*. The other nodes then admit the node and copy the files to it. The node's *brick* directory must be empty,
and a majority of the other nodes must already have that brick in their volume configuration. Otherwise, *haven events* on the new node
explains what to do. The node is reported as being healed until it has all files.

If only the disk that holds *brick* was replaced, haven cannot know whether it is the intended disk. Mount it, and run these commands on
that node, with the node's own address:

```
gluster volume reset-brick pictures 10.0.0.3:/var/lib/gluster/pictures start
gluster volume reset-brick pictures 10.0.0.3:/var/lib/gluster/pictures \
	10.0.0.3:/var/lib/gluster/pictures commit force
```

When a node stops responding, writes block for the cluster's failure timeout (*dead*), rounded up to whole seconds and at least two
seconds. haven sets the GlusterFS option _network.ping-timeout_ to this value.

GlusterFS traffic is not encrypted. Give the nodes a private network, and block access from other hosts to ports 24007 and 49152 to 60999.

*mount* = _PATH_
	The mount point on every node. Default: /srv/ followed by the name of the volume.

*brick* = _PATH_
	The directory that stores the node's replica, on a local disk. Nothing else may write to it. The setting takes effect only when
	the volume is created. Default: /var/lib/gluster/ followed by the name of the volume.

*arbiter* = _YES_
	Whether the third node is a GlusterFS arbiter, which stores file names but no contents. The setting takes effect only when the
	volume is created. Default: no.

*monitor-interval* = _TIME_
	The interval between health checks. Range: 1s to 24h. Default: 30s.

*monitor-timeout* = _TIME_
	Timeout for one health check. The volume counts as failed after two consecutive checks that time out or give no clear
	result. Range: 1s to 1h. Default: 2m.

*start-timeout* = _TIME_
	Timeout for starting. The start fails if it takes longer. Range: 1s to 1h. Default: 5m.

*stop-timeout* = _TIME_
	Timeout for stopping. The stop fails if it takes longer. When havend itself is stopped, all of its resources are terminated after 90s,
	regardless of this timeout. If healing takes longer than that, run *haven standby* first. Range: 1s to 1h. Default: 1m.

# SWITCHOVER

A switchover loses no files. This applies to *haven move*, failback, *haven standby*, *haven stop* and stopping havend. When the group
leaves a node because of a failure, recent changes can be lost, up to the limit in the *loss* setting.

The primary keeps serving until the target has all changes that the primary had read when the switchover began. If this takes longer than
*start-timeout*, *haven move* fails, and the group moves later, when the target has caught up. *haven clear* withdraws the request. If the
primary is being put in standby or is shutting down, it stops the group when that timeout expires, even if the target has not caught up.

The primary then stops the group, scans the whole directory, and sends the remaining changes. A node that has not received these changes
does not take over. If no node receives them, the group returns to the former primary, or waits for that node (see *MANUAL RECOVERY*).

A file that the group's service rewrites faster than it can be read does not prevent a switchover, because it is sent after the service has
stopped. Meanwhile, *haven status* reports that the replica "is not ready for a failover". If the file cannot be read after the stop either,
the group returns, and does not move again until the replica has received the file.

*haven stop* waits for the replicas for at most a third of *stop-timeout*. A restart on the same node, or a stop after a failure, sends the
changes that the kernel has reported, and does not scan the whole directory.

In maintenance mode, stopping havend does not move the group. When maintenance ends, the *loss* setting determines whether a replica may
take over. *haven events* reports changes that were not replicated.

# WRITE PROTECTION ON REPLICAS

Only the primary may write to a mirrored directory. While one node runs the group, the directory is read-only on all other nodes, even
for root. haven enforces this with a read-only bind mount of the directory onto itself. When havend stops on a replica, the directory
becomes writable again.

A program that already had a file open for writing can continue to write. *haven status* reports the program, and its changes are
quarantined.

The directory stays writable if another file system is mounted inside it, or if its path is a symbolic link. Changes made there are still
quarantined.

# INITIAL SYNCHRONIZATION

A new mirror starts once all nodes of the group have reported that they have no existing replica of it. The files of the first primary
become the initial contents. When haven chooses the first primary, it prefers a node that has files in the directory to a node whose
directory is empty. If another node has different files at the same paths, those files are quarantined on that node.

# QUARANTINED FILES

haven does not discard conflicting changes. It quarantines them. This applies to:

- changes made on a node that was not the primary;
- changes that a former primary had not yet sent when it failed.

The files are stored in _.haven_ next to the mirrored directory, or inside it if the directory is a mount point. *haven files* lists them.
They are never removed automatically.

# MANUAL RECOVERY

## Unmounted or replaced disk

haven marks each mirrored directory. A directory without its mark is not treated as a replica, so that a disk that is not mounted cannot
cause the files on the other nodes to be deleted. If the disk is new, run *haven files --force* _DIRECTORY_ to copy the files from the
primary again.

## Replacing the whole directory

If the directory is not a mount point, you can deploy a new release of all files by renaming another directory into its place. Create the
new directory by copying the mirrored directory with *cp -a*. This preserves the extended attribute by which haven recognizes a mirrored
directory. Files that are not in the new directory are deleted on the
other nodes.

## Permanent loss of the newest files

If the node with the newest files will not return, run *haven files --accept-loss* _DIRECTORY_ on another node. The group then continues
with the files of that node.

## Starting after all nodes were down

A node that starts alone cannot know whether another node has been the primary in the meantime. When all nodes were down, either start all
of them, or first start the node that ran the group last.

A power failure can destroy files that the primary had not yet synced to disk, even though a replica has them. After a reboot, the last
primary therefore verifies its most recent changes. If files are missing or incomplete, it waits for the other nodes. The node with the
newest files on disk then becomes the primary, and changes that exist only on a different node are quarantined on that node. If the last
primary starts while the other nodes are down, it cannot detect the loss of files that were written in the last second before the failure.

# VIRTUAL MACHINES

The disk image of a running virtual machine keeps changing while it is read, so haven does not replicate it until the machine has stopped.
*haven status* and *haven check* report such images. Until then, the replicas keep the image from the last time the machine was stopped,
and a node that takes over continues with that image.

A virtual machine that must fail over needs its disk on shared storage (*haven-filesystem*(5)) or on a disk that DRBD replicates (*drbd*
in *haven-databases*(5)).

This applies to QEMU and to everything that uses QEMU, such as libvirt, with any image format. The images of other hypervisors are
replicated whenever they can be read completely. While an image cannot be read completely, *haven status* reports it, and no replica counts
as complete.

# LIMITS

The following are not replicated and are left unchanged on each node: the data directories of PostgreSQL and MariaDB, device files,
sockets, FIFOs, file systems mounted
inside the directory, and the entries _.haven_ and _lost+found_ in the directory.

A database that haven manages (*haven-databases*(5)) must be outside
the mirrored directory, because that directory is read-only on the replicas.

btrfs subvolumes inside the directory are replicated as ordinary directories.

An SQLite file is replicated like any other file, so it may be copied in the middle of a transaction. A large SQLite file that is written
continuously is not replicated until the writes pause, and the replicas count as lagging until then (see *loss*). *haven check* names SQLite
files of one megabyte or more. Use *sqlite3 shop.db ".backup shop-copy.db"* to write a backup from which the next primary can start.

# EXAMPLES

A mirror that accepts a lag of 30 seconds at failover, sends at most 2 MB per second to each server, and also supplies a server outside
the cluster:

```
group web {
	nodes = {alpha, beta}
	mirror /srv/www { loss = 30s  rate = 2M  receivers = {web3} }
	service nginx { }
	address 10.0.0.111/24 { }
}
```

A GlusterFS volume that three nodes mount at _/srv/pictures_:

```
group shared {
	nodes = {alpha, beta, gamma}
	everywhere = yes
	gluster pictures { }
}
```

# SEE ALSO

*haven*(8), *haven-mirror*(8), *haven.conf*(5), *haven-databases*(5), *haven-filesystem*(5)

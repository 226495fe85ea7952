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

A *mirror* section replicates a directory asynchronously. The node that runs the group is called the primary, and applications change the
files only on that node. Every other node of the group is a replica and writes the same changes to its own disk shortly afterward. When the
primary fails, a replica takes over with its copy of the files. Neither a shared disk nor fencing is required. If a former primary changes
files after the failover, the changed files are set aside (quarantined) when that node returns (see *QUARANTINED FILES*).

Each file is replaced atomically on a replica, except that appends and changes of attributes are applied in place. Renaming a file or
directory copies no content. Permissions, owners, timestamps, links, ACLs and user extended attributes are replicated with
the file. Changes that span several files are not applied atomically, so a mirror cannot replicate a database other than SQLite. To
replicate other databases, see *haven-databases*(5).

At most 64 extended attributes and ACLs of a file are replicated, with at most 32 KiB in all. A file whose attribute names alone exceed 8
KiB is replicated without attributes. haven does not report attributes that exceed these limits.

On the primary, haven learns of changed files from kernel notifications. The kernel does not report every change. For example, it does not
report a write through a hard link outside the directory, or a write to a memory-mapped file that stays open. A periodic full scan of the
directory finds these changes. The scan runs once a minute in small trees and less often in large trees: with a million files, once every
half hour. The interval between scans exceeds half an hour only if a single scan takes more than three minutes.

The primary also scans the directory before every switchover. If the primary gets an error while reading the mirrored files, it scans the
directory again within a second, and then at increasing intervals. Each replica also scans its own copy of the directory periodically, as
often as the primary does. A replica continues to receive changes from the primary while it scans. Replication pauses only while the scan
lists the files of a single very large directory.

# SECTIONS

## mirror

A *mirror* _DIRECTORY_ section in a group replicates the directory tree at _DIRECTORY_. The directory must exist on every node of the group.
User and group IDs must be the same on all nodes, unless you set *owners = name*.

*loss* = _TIME_
	The maximum replication lag at which a replica is allowed to take over automatically. The lag is the time between two moments: when the
	replica last had all of the primary's changes, and the primary's last heartbeat or the stop of its services. If the lag exceeds this
	limit, the group does not start on the replica, and *haven status* shows what the group is waiting for.

	If haven cannot read a changed file on the primary, it cannot send the change, and the lag of all replicas grows. For example, haven
	cannot read a complete file while a program keeps rewriting it faster than haven reads. After a read error on the primary, haven might
	have missed a change, and also counts the replicas as lagging. If the kernel cannot notify haven of changed files, haven finds changes
	only by scanning the directory. The time since the last full scan then counts as replication lag. haven replicates a continuously
	growing file, such as a log, at intervals and not after every write. The interval is ten times as long as haven last needed to read the
	file, and at least one second. If a server keeps its log open for appending, haven usually reads only the new part. If a program reopens
	its log for each write, haven reads the whole log each time, which increases the replication lag. Rotate such logs before they reach a
	gigabyte, or increase the *loss* setting.

	While a program is still writing a new file of one megabyte or more, the replicas do not immediately count as lagging for lack of that
	file. The missing file begins to add to the lag when the program closes it, or after ten seconds, whichever comes first.

	If the lag of several replicas is within the *loss* limit, the group fails over to the replica with the newest files. If the replica
	with the newest files cannot run the group, haven chooses another replica.

	Range: 0s to 720h. Default: 5s.

*port* = _NUMBER_
	The TCP port to which replicas connect on the primary. Replicas use the first heartbeat link on which the primary answers, and change
	to another link when that one fails. All mirrors can share one port.
	Range: 1 to 65535. Default: 6694.

*rate* = _NUMBER_
	The bandwidth limit for each replica, in bytes per second, such as 2M. Use it to leave capacity for heartbeats and clients on a
	slow link. While files change faster than this rate, the replication lag grows (see the *loss* setting).
	Range: 10K or more, or 0 for no limit. Default: 0.

*receivers* = _LIST_
	The names of up to 16 servers that receive the files but are not cluster nodes. See *haven-mirror*(8). Default: none.

*exclude* = _LIST_
	Patterns of paths that are neither sent nor deleted (see *EXCLUDED PATHS*). The setting can be repeated. Up to 512 patterns of
	8 kB in total are allowed. Default: none.

*scrub* = _TIME_
	The interval between the starts of two background verifications of the files (see *VERIFICATION*). The first verification starts within
	ten minutes. Range: 1s to 365d, or *off*. Default: 7d.

*scrub-rate* = _NUMBER_
	The number of bytes per second that the background verification reads, or 0 for no limit. Each file that is opened counts as 16K toward
	this limit. Default: 10M.

*keep-deleted* = _TIME_
	The time for which replicas keep deleted files, so that *haven mirror restore* can bring them back; see *COMMANDS*. Renamed files and
	the old contents of overwritten files are not kept. Range: 1s to 365d, or *off*. Default: 1d.

*keep-deleted-size* = _NUMBER_
	The space, in bytes, that deleted files can use on each replica. To decide which files to remove at this limit, haven divides the
	deleted files into shares. A share consists of one user's files in one top-level directory. haven first removes the oldest files of the
	largest share, so that one user's deletions do not displace the files of other users. haven tracks the sizes of the shares in a hash
	table with 1024 entries, so two shares are occasionally counted as one. A deleted file is not kept if it is larger than the limit. Nor
	is it kept if haven could make room only by shrinking another share to less than the size of that file. Kept files are also removed
	while less than 5% of the file system's space (at most 8 GiB) or inodes is free, and when replication needs the space. Default: 1G.

*on-change* = _COMMAND_
	A command that runs as root on each replica and receiver after that server has applied changes. The environment variable *HAVEN_MIRROR*
	contains the directory, and *HAVEN_NODE* contains the server's name. Only one run is active at a time, and a run is killed after five
	minutes. A failed run is repeated after 10 seconds, and then at growing intervals of up to ten minutes. On a cluster node,
	*haven health* reports a failure as *mirror-on-change-failed*. On a receiver, the failure appears in the log and in *systemctl status
	haven-mirror*. Default: none.

*on-change-delay* = _TIME_
	The time without further changes after which the *on-change* command runs. If the changes never pause, the command runs after 15 times
	this delay. Range: 0s to 1h. Default: 2s.

*owners* = _KEYWORD_
	Whether the owner and group of a file are replicated by *number* or by *name*. With *number*, files have the same numeric IDs on all
	nodes. *haven health* then reports a problem if a user or group that owns files has a different ID on a replica, or does not exist
	there. With *name*, each replica looks up the user or group name and gives the file its local ID for that name. The IDs in ACLs are
	translated in the same way. An ID that has no name on the primary is replicated unchanged. The ID also stays unchanged if its name does
	not exist on the replica, and *haven health* reports that name. After you create or renumber a user, the replica updates the IDs of the
	affected files. With *name*, replication pauses if haven has to look up a user or group for the first time and the name service (such as
	LDAP) does not answer. With *number*, haven checks at most 65536 user and group IDs for differences between the nodes. With *name*, once
	haven has seen 65536 IDs, it does not track further IDs that have no name. If you later create a user or group for such an ID, a replica
	might update the ownership of those files only when it reconnects to the primary. Default: number.

*security-attributes* = _KEYWORD_
	Whether to *report* or to *replicate* extended attributes in the _security_ namespace, such as SELinux labels and Samba's
	_security.NTACL_. With *report*, replicas do not receive these attributes, *haven health* reports a problem, and *haven mirror list*
	shows up to 1000 of the files that have such attributes. File capabilities are always replicated. _security.ima_, _security.evm_ and the
	attributes of symbolic links are never replicated. Default: report.

*start-wait* = _TIME_
	With *arbiter ping* or *arbiter none*, the time for which a former primary that boots alone waits for the other nodes, which might have
	newer files. The node then starts the group with its own files (see *Diverged files*). Range: 0s to 1h. Default: 45s.

*start-timeout* = _TIME_
	Time allowed for a node to become the primary. A start that takes longer is treated as failed. In a switchover, haven waits for the
	target node to catch up for this long or for one minute, whichever is shorter (see *SWITCHOVER*).
	Range: 1s to 1h. Default: 30s.

*stop-timeout* = _TIME_
	If stopping the mirror makes no progress for this long, haven treats the stop as failed. Before the mirror stops on the primary, the
	primary waits for all connected replicas to receive its last changes. This wait is limited to one third of *stop-timeout* (10 seconds by
	default), after which the mirror stops even if a replica has not caught up. In a switchover, there is no fixed limit for sending the
	last changes to the node that will take over. The primary gives up on that node only if the transfer stalls for one third of
	*stop-timeout*. Once that node has all changes, the primary waits at most one second for the others. Range: 1s to 1h. Default: 30s.

## check mirror

This health check verifies that a server's copy of a *mirror* is up to date with the primary. In a load balancer's *pool*, the check keeps
clients away from a server whose files are out of date. The primary always passes the check, because its files are up to date by definition.

The check queries the haven-mirror process on the server without encryption. The reply describes the replication lag, but contains no file
names. Anyone who can reach the port can therefore find out whether a directory is mirrored on that server and how far the server lags. If
that is a concern, restrict access to the port. *haven firewall* (see *haven*(8)) generates firewall rules that restrict access to the
mirror's port. However, these rules do not restrict the port if the mirror replicates to servers outside the cluster (the *receivers*
setting).

*address* = _HOST_
	The address of the server. If the server is a cluster node, use the first address that is listed in its *node* section. Required.

*port* = _NUMBER_
	The TCP port of the mirror (the *port* setting of the *mirror* section). In a load balancer's pool, other checks use the real server's
	port by default, but this check does not. Range: 1 to 65535. Default: 6694.

*path* = _PATH_
	The mirrored directory. Required.

*behind* = _TIME_
	The check fails if the server's files have been out of date for longer than this time. It also fails if the server has had no contact
	with the primary for that long.
	Range: 0s to 720h. Default: 10s.

*files* = _NUMBER_
	The number of missing files that the check tolerates. Up to this many files can be missing on the server without failing the check, even
	for longer than the time limit in *behind*.
	Range: 0 to 1000000000. Default: 0.

## gluster

A *gluster* _VOLUME_ section in a group defines a GlusterFS volume. Use a GlusterFS volume instead of a *mirror* section if several nodes
must write to the files. Every node has the volume mounted and can write to it at any time. The group needs *everywhere = yes* and at least
three nodes, each with the package _glusterfs-server_.

Three nodes each store a replica of every file. These are the first three nodes in the group's node list at the time the volume is created.
The volume can be read and written only while at least two of these three nodes are available (quorum). Every write waits for all available
replicas, and writing a small file takes 10 ms or more. The volume is therefore suited to large files that are mostly read, and not to
databases.

All nodes of the group must be online when the volume is started for the first time. The first node in the group's node list then creates
the GlusterFS trusted storage pool and the volume. haven starts glusterd if it is not already running. You can therefore leave the glusterd
unit enabled, or disable it with *systemctl disable --now glusterd*. *haven status* reports replicas that are offline, files that are being
healed, and files in split brain (the replicas differ, and GlusterFS cannot tell which is correct).

Before a node stops using the volume, it waits until the GlusterFS replicas on all other nodes are online and healed (up to date). This wait
applies when you put the node in standby, stop havend on it, or shut it down. A rolling upgrade therefore neither loses files nor makes the
volume unavailable. The stopping node waits for the other GlusterFS replicas for at most two thirds of *stop-timeout* (40 seconds by
default). After that time, the node stops using the volume even if another replica is still offline or out of date. *haven events* then
reports which replicas were not online or not healed.

To replace a node, reinstall it with the same name, address, packages, configuration and key. Then run *haven init* and
*systemctl enable --now havend*. The other nodes then accept the reinstalled node and copy the volume's files to it. The reinstalled node is
accepted and refilled automatically only if two conditions are met. The directory that stores the replica on the reinstalled node (setting
*brick*) must be empty. In addition, a majority of the other nodes must still list that directory as part of the GlusterFS volume. If either
condition is not met, *haven events* on the new node explains what to do. *haven status* reports the new node as being healed until the node
has all files.

If you replaced only the disk that stores a node's replica (the *brick* directory), haven does not copy the files to the new disk
automatically. The reason is that haven cannot know whether the right disk is mounted. Mount the new disk, and run these commands on that
node, with the node's own address:

```
gluster volume reset-brick pictures 10.0.0.3:/var/lib/gluster/pictures start
gluster volume reset-brick pictures 10.0.0.3:/var/lib/gluster/pictures \
	10.0.0.3:/var/lib/gluster/pictures commit force
```

When a node stops responding, writes to the volume block until the GlusterFS option _network.ping-timeout_ expires. haven sets this option
to the cluster's failure timeout (the setting *dead*), rounded up to whole seconds, with a minimum of two seconds.

GlusterFS traffic is not encrypted. Give the nodes a private network, and block access from other hosts to ports 24007 and 49152 to 60999.

*mount* = _PATH_
	The mount point on every node. Default: /srv/ followed by the name of the volume.

*brick* = _PATH_
	The directory that stores the node's replica, on a local disk. Only GlusterFS is allowed to write to this directory. The setting takes
	effect only when the volume is created. Default: /var/lib/gluster/ followed by the name of the volume.

*arbiter* = _YES_
	Whether the third node is a GlusterFS arbiter, which stores file names but no contents. The setting takes effect only when the
	volume is created. Default: no.

*options* = _TEXT_
	Additional mount options, separated by commas (see *mount.glusterfs*(8)). Use _acl_ to enable POSIX ACLs. If you change this setting,
	*haven reload* unmounts the volume and mounts it again. Default: none.

*monitor-interval* = _TIME_
	The interval between health checks. A check that finds a new fault is repeated after at most 15s, to confirm the fault.
	Range: 1s to 24h. Default: 30s.

*monitor-timeout* = _TIME_
	Timeout for one health check. haven treats the volume as failed after two consecutive checks that time out or give no clear
	result. Range: 1s to 1h. Default: 2m.

*start-timeout* = _TIME_
	Time allowed for the volume to start. A start that takes longer is treated as failed. Range: 1s to 1h. Default: 5m.

*stop-timeout* = _TIME_
	Time allowed for the volume to stop. A stop that takes longer is treated as failed. Range: 1s to 1h. Default: 1m.

# COMMANDS

Run *haven mirror* as root on any node of the mirror's group. _PATH_ is a mirrored directory, or a file or directory inside one. Without
_PATH_, an operation applies to all mirrors. The exit status is 1 if the operation fails or a node does not answer, and 3 if this machine
does not run the mirror. With *--json*, each line of output is one JSON object with the members *mirror* and *changed* (see
*haven-scripts*(7)). If a file name is not printable
UTF-8, the member *path* contains a printable form of the name, and *path_hex* contains the exact bytes. The command uses a socket in the
directory of havend's control socket, so specify *-s* if havend runs with *--run-dir*.

*haven mirror list* [_PATH_...] [*--json*]
	Lists the files that are not replicated, with the node and the reason. A file is *pending* if it will be replicated without
	intervention, *failed* if an attempt has failed, and *skipped* if haven does not replicate files of its kind. The JSON members are
	*state*, *node*, *path*, *reason* and *since* (seconds since 1970, or null).

*haven mirror wait* [_PATH_...] [*--timeout* _DURATION_] [*--json*]
	Waits until all nodes and receivers have on disk everything that was written to the mirror before the call. _PATH_ selects the mirror,
	but the command always waits for all files of that mirror. The primary first scans the whole directory. The command fails if _DURATION_
	(default: 5m) expires, if a replica is disconnected for 10 seconds, if the primary changes, or if the primary skips files at or below
	_PATH_ (see *LIMITS*). It does not wait for the *on-change* command. The JSON members are *node*, *current* and *text*.

*haven mirror deleted* [_PATH_...] [*--since* _DURATION_] [*--json*]
	Lists the deleted files that the nodes keep, with the time of the deletion, the size and the node. *--since* selects the files that were
	deleted within _DURATION_. The JSON members are *path*, *type* (*file*, *directory* or *link*), *size*, *node* and *deleted* (seconds
	since 1970).

*haven mirror quarantined* [_PATH_...] [*--since* _DURATION_] [*--json*]
	Lists the quarantined files of all nodes, in the format of *haven mirror deleted*. The time is that of the move into the quarantine.

*haven mirror restore* _PATH_... [*--since* _DURATION_] [*--quarantined* [*--force*]] [*--json*]
	Restores the deleted and quarantined files at and below _PATH_ on the primary, from whichever node keeps them. *--quarantined* leaves
	out the deleted files. Files get back their owner, mode, modification time and extended attributes. If a path has several versions, the
	latest is restored. A restored file leaves the quarantine.

	An existing file is replaced only with *--force*, and is then quarantined on the primary. An empty file never replaces a file with
	content. Lock files are restored only if _PATH_ names them: files named _\*.lock_ in a Git directory, and empty files named _\*.lock_ or
	_\*.lck_.

	The command fails if nothing was restored, if a deleted file was not kept, if a file could not be restored, if an existing file is in
	the way of a quarantined one, or if a node did not answer. The JSON members are *path*, *node*, *state* (*restored*, *exists*, *skipped*
	or *failed*) and *reason*.

	A missing parent directory is created with the attributes that it had when the file was deleted. If no node has recorded these
	attributes, the new directory is accessible only to root, and the command reports this.

	With *owners = name*, haven records the names of a file's users and groups when the file is deleted, and restores the file with the IDs
	that these names have now. The file is not restored if a recorded name does not exist on the primary, or if an ID that had no name at
	the deletion has one now. Nor is it restored if two different owners on the primary were mapped to the file's ID on the replica, because
	haven cannot tell which of them owned the file. In these cases, create the user or group, or copy the file manually from the node that
	*haven mirror deleted* shows. That node keeps the files of _/srv/www_ in _/srv/.haven/www/deleted_, or in _/srv/www/.haven/deleted_ if
	the directory is a mount point or a subvolume.

*haven mirror discard* _PATH_... [*--json*]
	Permanently deletes the quarantined files at and below _PATH_ on all nodes. The JSON members are *path*, *node* and *state*
	(*discarded*).

*haven mirror verify* [_PATH_...] [*--repair*] [*--json*]
	Compares the files of all nodes by checksum. *--repair* replaces damaged files. See *VERIFICATION*.

# SWITCHOVER

A switchover loses no files. All files are preserved with *haven move*, automatic failback, *haven standby* and *haven stop*, and when you
stop havend. When the group leaves a node because of a failure, recent changes can be lost, up to the limit in the *loss* setting.

The primary keeps serving until the target node has received all changes that were known when the switchover began. If the target node needs
longer than the mirror's *start-timeout* setting to catch up, *haven move* reports a failure. Despite the reported failure, the move request
stays in effect, and the group moves as soon as the target node has caught up. To cancel the pending move, run *haven clear*. A primary that
is being put in standby or is shutting down does not wait indefinitely for the target node. In these two cases, the primary stops the group
as soon as the wait for the target node times out, even if the target node has not caught up.

After the target node of a switchover has caught up, the primary stops the group, scans the whole directory, and sends the remaining
changes. A replica can take over only after it has received these final changes. If no replica receives these final changes, the switchover
fails, and the group starts again on the node that was the primary. If the former primary is unavailable, the group stays stopped until that
node returns (see *MANUAL RECOVERY*).

A service in the group might rewrite a file faster than haven can read it. Such a file does not prevent a switchover, because haven sends
the file after the service has stopped. As long as the service keeps rewriting the file, *haven status* reports that the replica "is not
ready for a failover". If haven cannot read the file even after the service has stopped, the switchover fails, and the group starts again on
the same node. The group then stays on that node until a replica has received the file that haven could not read.

*haven stop* waits for the replicas to receive the primary's last changes. If they have not caught up after a third of the mirror's
*stop-timeout* setting, the group stops anyway. The primary skips its final scan of the whole directory in two cases: when the group
restarts on the same node, and when the group stops after a failure. In these cases, the primary sends only the file changes that the kernel
has reported to haven.

If you stop havend on the primary in maintenance mode, no switchover takes place. If havend is still stopped when maintenance mode ends, a
replica can take over only if its replication lag is within the *loss* limit. *haven events* reports any changes on the former primary that
were not replicated.

# WRITE PROTECTION ON REPLICAS

Only the primary is allowed to write to a mirrored directory. While one node runs the group, the directory is read-only on all other nodes,
even for root. haven enforces this with a read-only bind mount of the directory onto itself. When havend stops on a replica, the directory
becomes writable again.

If a program already had a file open for writing when the directory became read-only, that program can continue to write. *haven status*
reports the program, and haven moves the files that it changes to a quarantine directory (see *QUARANTINED FILES*).

haven cannot make the directory read-only on a replica if another file system is mounted inside the directory, or if its path is a symbolic
link. If a program changes files on such a writable replica, haven moves the changed files to a quarantine directory (see *QUARANTINED
FILES*).

A program that was started while the node was a replica might still see the read-only mount after the node has become the primary. If the
program is a systemd service that lists the directory, or a path in it, in *ReadWritePaths=* or *BindPaths=*, haven restores the service's
write access with *systemctl bind* just after the promotion. This requires systemd 248. haven does not restore write access if the mount
that *systemctl bind* creates would hide another mount or override a *NoExecPaths=* restriction.

haven does not change the bind mounts of containers and other programs, because it cannot tell which of them are meant to be read-only. If a
program's working directory was in the mirrored directory before the promotion, the program can write afterwards, but its calls to
_getcwd_(3) fail. On the primary, *haven health* reports each program that has lost its working directory in this way. It also reports each
program that still sees the directory as read-only, even if the program's mount is meant to be read-only. Restart the program. To avoid the
problem, make the program a resource of the group. If the program must run on all nodes, list the parent directory in *ReadWritePaths=*, or
bind-mount the parent directory with the mount propagation _rslave_.

# EXCLUDED PATHS

The patterns of the *exclude* setting follow the rules of *gitignore*(5). Write each pattern in double quotes.

```
exclude = {"\*.log", "!audit.log"}
exclude = "/var/cache/\*"
```

- A pattern with a slash at the beginning or in the middle is relative to the mirrored directory. Any other pattern matches a name at
  any depth.
- A pattern that ends with a slash matches only directories.
- An asterisk, a question mark and a set such as [a-z] match within one path component. Two asterisks between slashes match any number of
  directories.
- A leading exclamation mark includes a path that an earlier pattern excluded, unless a directory above the path is excluded. The last
  matching pattern decides.

An excluded directory is not created on the replicas. If an application needs the directory after a failover, exclude only its contents,
as in the example. Like the rest of the mirrored directory, excluded paths are read-only on the replicas.

When you add a pattern, each node keeps the matching files that it has. When you remove a pattern, the primary's files are replicated, and
the replicas quarantine their own files where these differ. A replica cannot take over until it has received the files that are no longer
excluded. While the patterns of two nodes differ, a replica neither updates nor deletes a path if either its own patterns or the primary's
patterns exclude the path.

If a directory is deleted or renamed on the primary, a replica keeps the directory as long as it contains excluded files. The primary might
later create a file that is not excluded at the path of that directory, or at an excluded path. The replica then quarantines the excluded
files that are in the way.

Upgrade all nodes and receivers before you add the first pattern. A release without the *exclude* setting treats the excluded files as
deleted.

# INITIAL SYNCHRONIZATION

A newly configured mirror does not start until haven has heard from every node of the group. Each node must first confirm that it has no
files from an earlier use of this mirror. The files on the node that first becomes the primary are then replicated to the other nodes. When
haven chooses the first primary, it prefers a node that has files in the directory to a node whose directory is empty. If another node has
different files at the same paths, those files are quarantined on that node.

# QUARANTINED FILES

haven does not discard file changes that conflict with the primary's files. Instead, haven quarantines the changed files: it moves them to a
separate directory, where you can inspect them. This applies to:

- changes made on a node that was not the primary;
- changes that a former primary had not yet sent when it failed.

Quarantined files are stored in a directory named _.haven_ next to the mirrored directory. If the mirrored directory is a mount point or
a btrfs subvolume, _.haven_ is inside the mirrored directory instead. *haven files* lists them. They are never removed automatically.

A node with quarantined files has the problem *mirror-files-quarantined*. The problem ends when *haven mirror restore* or *haven mirror
discard* has removed the last file, or when you delete the files manually. These commands do not reach a receiver. A node that has no space
to quarantine a file leaves the file in place, and reports the change as failed.

# VERIFICATION

Every node and receiver records the checksum of each file in its manifest (file index). A background scrub reads all files from the disk,
compares them with these checksums, and repairs the mismatches. After a restart, the scrub resumes where it stopped. *haven mirror verify*
runs the same check immediately, but repairs files only with *--repair*. Files that are being written are skipped.

*haven mirror verify* checks the nodes one after another at full speed, the primary first. The command does not check servers outside the
cluster (*receivers*); only their own background scrub verifies their files. The exit status is 0 only if every node was verified, no
difference remains, and no node skips files at or below _PATH_ (see *LIMITS*).

With *--json*, each object has the members *node* and *type*. An object of type *file* also has *path*, *state*,
*reason* and *repaired*. An object of type *summary* also has *primary*, *files*, *bytes*, *skipped*, *mismatches*, *repaired*, *compared*
(false if a replica was not connected), *missing* (files that a replica has not received) and *last_scrub* (seconds since 1970, or 0).

A repair always quarantines the version that it replaces. Until a file is repaired, *haven health* and *haven mirror list* report it, and
its content is not replicated. A mismatch has one of these states:

*damaged*, *unreadable*
	The content has changed on ext4 or XFS although no program wrote to the file, or the disk reports an error. A replica fetches the file
	from the primary, and the primary fetches it from a node that has an intact copy. If there is no intact copy, restore the file from a
	backup. To accept the content as it is, copy the file on the primary and rename the copy to the original name.

*unrecorded*
	The checksums of btrfs prove that the file is intact, so the manifest is wrong. Earlier releases could confuse two files in different
	subvolumes, and then replicated the content of the wrong one. If the primary has a file in this state, it replicates the file again. If
	a replica has a file in this state, that node was the primary earlier and probably has the correct version. The scrub therefore does not
	replace the file. To keep that version, copy it to the primary. To keep the primary's version, run *haven mirror verify --repair*.

*ambiguous*
	The file is either damaged or was written without a new timestamp. haven cannot distinguish the two causes if a process has the file
	open for writing. Nor can it do so on btrfs without data checksums, on ext4 with 128-byte inodes, or on file systems other than ext4,
	XFS and btrfs. A replica is repaired from the primary. On the primary, you must decide: *touch* the file to replicate its content, or
	overwrite it with the copy from a replica.

When a file's permissions, owner or name change, the primary reads the file again, and might find that the content no longer matches the
recorded checksum. On Linux 5.17 and later, the primary can tell from kernel notifications that no program wrote to the file, and therefore
recognizes changed content as damage. If the primary cannot rule out a write, it replicates the changed content. Because that content might
be damaged, the replicas keep their previous versions in quarantine if the permissions or the owner changed together with the content. If a
program writes to or touches a file whose damage has not been found yet, haven cannot tell the damage from the change, and replicates both.

If a program changes a file that is known to be damaged, the new content is replicated, and the replicas quarantine their versions. The
replicas also quarantine their versions if a damaged file is deleted, or if the existing content of a large log changes although programs
only append to the log. After each of these events, haven scans the whole directory, and replication waits until that scan has finished.

If a program changes a file on the primary or opens it for writing just as haven repairs the file, haven undoes the repair. In rare cases, a
program writes to the version of the file that haven is replacing at that moment. That version is quarantined, so the newly written data is
in the quarantine directory and not in the mirrored directory.

A damaged manifest (file index) is rebuilt from the files, without a failover and without copying the files again. After the primary has
rebuilt its manifest, each replica quarantines those of its files that differ from the primary's files. Files that were found damaged remain
marked as damaged.

# MANUAL RECOVERY

## Unmounted or replaced disk

haven marks each mirrored directory with an extended attribute, and does not replicate a directory that lacks this mark. If the disk that
holds the directory is not mounted, the empty mount point lacks the extended attribute. haven therefore does not conclude that all files
were deleted, and the other nodes keep their files. If you have replaced the disk, run *haven files --force* _DIRECTORY_ to copy the files
from the primary again.

## Deployments with rsync or tar

*rsync -X* and *tar --xattrs* can remove or overwrite the extended attribute that marks the mirrored directory. While havend runs, haven
restores the attribute at once. If the attribute was removed while havend was stopped, haven restores it provided that the directory has the
same file system, inode and creation time. If _.haven_ is inside the mirrored directory, *rsync --delete* removes it. haven creates _.haven_
again, but the quarantined and deleted files that it contained are lost. To prevent this, run rsync with *--exclude=/.haven*.

## Replacing the whole directory

You can replace all files at once, for example to deploy a new version of a web site. To do so, rename another directory to the path of the
mirrored directory. This works only if the mirrored directory is not a mount point. Create the new directory by copying the mirrored
directory with *cp -a*. *cp -a* preserves the extended attribute by which haven recognizes a mirrored directory. Files that are not in the
new directory are deleted on the other nodes.

## Permanent loss of the newest files

If the node with the newest files will not return, run *haven files --accept-loss* _DIRECTORY_ on another node. The group then starts with
the files of the node on which you ran the command.

## Starting after all nodes were down

With *arbiter ping* or *arbiter none*, a node that starts alone cannot know whether another node has been the primary in the meantime. A
former primary therefore waits for *start-wait*. A former replica waits for the former primary or for *haven files --accept-loss*.

If no online node has the newest files of all mirrors of the group, the nodes first fetch the missing files from each other.

A power failure can destroy files that the primary had not yet synced to disk, even though a replica has them. After a reboot, the node that
was last the primary therefore verifies that its most recent changes are on its disk. If files are missing or incomplete, that node does not
start the group until the other nodes are online. The node with the newest files on disk then becomes the primary. If any other node has
changes that the new primary lacks, those changes are quarantined on the node that has them. If the former primary starts while the other
nodes are still down, it might not notice that the power failure destroyed some files. This risk applies to files that were written in the
last second before the power failure.

## Diverged files

A returning node does not give up the changes that it made as the primary if the present primary started without knowing of them. If the
present primary has not changed any file since, the group moves to the returning node. Otherwise both nodes keep their files, replication
between them pauses, and *haven health* reports *mirror-diverged*.

Run *haven files --accept-loss* _DIRECTORY_ on the node whose files you want to keep. The group continues there, and the other node
quarantines its changes. *haven files --force* _DIRECTORY_ on the node that does not replicate gives up that node's changes in the same way.

If either node runs a release without this comparison, the group does not move by itself. The problem's remedy names the commands.

## Failed file system

If the file system of the directory returns I/O errors or becomes read-only, the mirror fails on that node, and the group fails over.
Replication resumes when you have repaired and mounted the file system.

# VIRTUAL MACHINES

The disk image of a running virtual machine keeps changing while it is read, so haven does not replicate it until the virtual machine has
stopped. *haven status* and *haven check* report such images. While the virtual machine runs, the replicas keep the image as it was when the
virtual machine last stopped. After a failover, the new primary has only that older image.

A virtual machine that must fail over needs its disk on shared storage (*haven-filesystem*(5)) or on a disk that DRBD replicates (*drbd*
in *haven-databases*(5)).

haven can tell that a disk image belongs to a running virtual machine only if QEMU runs the machine, directly or through software such as
libvirt. haven recognizes a QEMU disk image that is in use regardless of the image's format. With other hypervisors, haven does not wait for
the virtual machine to stop, and replicates the image whenever it manages to read the whole file. Until haven has managed to read the whole
disk image, no replica counts as up to date, and *haven status* shows the name of the image.

# LIMITS

haven does not replicate the data directories of PostgreSQL and MariaDB, or file systems that are mounted inside the mirrored directory. It
also skips device files, sockets, FIFOs, and the entries _.haven_ and _lost+found_ in the directory. All of these are left unchanged on each
node.

A skipped mount point, database directory, overlong path or disk image raises the problem *mirror-path-skipped* until the path is excluded.
Except for an overlong path, it also makes *haven mirror wait* and *haven mirror verify* fail. A single mounted file counts as a mount
point. While the primary has such a mount point, a switchover is postponed, because its files would be left behind. A failover is
still possible.

If the primary replicates a path at which a replica has a mount point, a database directory or a special file, the replica is incomplete. It
cannot take over until that entry is removed or the path is excluded.

A database that haven manages (*haven-databases*(5)) must be outside
the mirrored directory, because that directory is read-only on the replicas.

A directory counts as a PostgreSQL data directory if it contains the file _PG_VERSION_ and the directories _base_ and _global_. It counts as
a MariaDB data directory if it contains the file _ibdata1_ and the directory _mysql_. Paths of more than 4095 bytes, counted from the
mirrored directory, are skipped too. There is no other limit on the depth of directories. *haven mirror list* shows each skipped path.

If a program truncates a file and then rewrites it, haven might replicate the file while it is incomplete. To replace a file
atomically, write a new file and rename it.

File flags (*chattr*(1)) are not replicated. If the immutable or append-only flag keeps a replica from applying a change, haven removes the
flag on that replica and logs a warning.

Hard links between symbolic links are replicated as separate symbolic links.

btrfs subvolumes inside the directory are replicated as ordinary directories, and the project IDs used for quotas are not replicated.
Subvolumes and project IDs that exist on a replica are kept. Updating a file in such a subvolume or project is slower, and briefly uses a
temporary name that begins with _.haven-_.

An SQLite database is replicated as one file that contains only committed transactions, without its _-wal_, _-shm_ and _-journal_ files.
Files that have these suffixes but do not belong to an SQLite database are replicated unless they are empty. A transaction over several
attached databases is not replicated atomically. To send a database or another file that changes continuously, the primary makes a temporary
snapshot. On a file system without reflinks, such as ext4, the snapshot needs free space of up to twice the file's size. If a file changes
too often for a consistent snapshot, the replication lag grows (see the *loss* setting), and *haven health* reports the file.

# EXAMPLES

The following mirror accepts a lag of 30 seconds at failover, sends at most 2 MB per second to each server, and also replicates to a server
outside the cluster:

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
